/* http.c - one GET whose answer is written to a file as it comes. */
#include "cli.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "connection.h"

enum { SILENCE_S = 60, BUFFER_SIZE = 64 << 10, LINE_MAX_SIZE = 4096 };

struct answer {
    struct connection *connection;
    size_t at, end; /* of the bytes in buffer */
    char buffer[BUFFER_SIZE];
};

static bool fail(struct answer *answer, const char *text)
{
    return connection_fail(answer->connection, CONNECTION_BROKEN, text);
}

static bool fill(struct answer *answer)
{
    answer->at = 0;
    answer->end = connection_read(answer->connection, answer->buffer, BUFFER_SIZE);
    return answer->end > 0;
}

/* Without the line's end. */
static bool read_line(struct answer *answer, char line[LINE_MAX_SIZE])
{
    for (size_t size = 0; size < LINE_MAX_SIZE;) {
        if (answer->at == answer->end && !fill(answer)) return false;
        char c = answer->buffer[answer->at++];
        if (c != '\n') {
            line[size++] = c;
            continue;
        }
        if (size > 0 && line[size - 1] == '\r') size--;
        line[size] = '\0';
        return true;
    }
    return fail(answer, "invalid HTTP response: a line is too long");
}

static bool pass_on(struct answer *answer, uint64_t size, FILE *out, uint64_t *total)
{
    while (size > 0) {
        if (answer->at == answer->end && !fill(answer)) return false;
        size_t part = answer->end - answer->at;
        if (part > size) part = (size_t)size;
        if (fwrite(answer->buffer + answer->at, 1, part, out) != part)
            return fail(answer, strerror(errno));
        answer->at += part;
        size -= part;
        *total += part;
    }
    return true;
}

/* Chunks (RFC 9112, section 7.1): only the last one, of size 0, says that all came. */
static bool read_chunks(struct answer *answer, FILE *out, uint64_t *total)
{
    char line[LINE_MAX_SIZE];
    for (;;) {
        char *end;
        if (!read_line(answer, line)) return false;
        uint64_t size = strtoull(line, &end, 16);
        if (end == line || (*end != '\0' && *end != ';'))
            return fail(answer, "invalid HTTP response: malformed chunk");
        if (size == 0) return true;
        if (!pass_on(answer, size, out, total) || !read_line(answer, line)) return false;
    }
}

struct head {
    int status;
    bool is_chunked;
    bool has_size;
    uint64_t size; /* Content-Length */
};

static bool read_head(struct answer *answer, struct head *head)
{
    char line[LINE_MAX_SIZE];
    memset(head, 0, sizeof(*head));
    if (!read_line(answer, line)) return false;
    if (strncmp(line, "HTTP/1.1 ", 9) != 0)
        return fail(answer, "the response is not HTTP; use the node's HTTP port");
    head->status = (int)strtol(line + 9, NULL, 10);
    for (;;) {
        if (!read_line(answer, line)) return false;
        if (line[0] == '\0') return true;
        if (strncasecmp(line, "Transfer-Encoding:", 18) == 0)
            head->is_chunked = strstr(line, "chunked") != NULL;
        if (strncasecmp(line, "Content-Length:", 15) != 0) continue;
        head->has_size = true;
        head->size = strtoull(line + 15, NULL, 10);
    }
}

static bool read_body(struct answer *answer, const struct head *head, FILE *out,
                      uint64_t *total)
{
    if (head->is_chunked) return read_chunks(answer, out, total);
    if (head->has_size || head->status != 400)
        return pass_on(answer, head->size, out, total);
    /* A TLS port rejects plaintext with a body that ends when the connection closes. */
    (void)pass_on(answer, LINE_MAX_SIZE, out, total);
    answer->connection->failure = CONNECTION_OK;
    answer->connection->error[0] = '\0';
    return true;
}

int connection_get(struct connection *connection,
                   const struct connection_settings *settings, const char *address,
                   const char *path, FILE *out, uint64_t *size)
{
    char request[1024];
    struct head head = {0};
    struct answer answer = {.connection = connection};
    int length = snprintf(request, sizeof(request),
                          "GET %.200s HTTP/1.1\r\nHost: %.263s%s%.255s\r\n"
                          "Connection: close\r\n\r\n",
                          path, address,
                          settings->token[0] != '\0' ? "\r\nAuthorization: Bearer " : "",
                          settings->token);
    *size = 0;
    bool is_ok = connection_write(connection, request, (size_t)length) &&
                 read_head(&answer, &head) && read_body(&answer, &head, out, size);
    return is_ok ? head.status : 0;
}

int cli_http_get(const struct cli *cli, const char *address, const char *path, FILE *out,
                 uint64_t *size, char error[CLI_HTTP_ERROR_SIZE])
{
    struct connection_settings settings;
    struct connection connection;
    struct rk_endpoint endpoint;
    struct rk_endpoint_error invalid;
    struct rk_slice typed = rk_slice_of_string(address);
    const char *endpoints = cli->endpoints;
    int status = 0;
    *size = 0;
    if (rk_endpoint_take(&endpoint, &typed, &invalid) != RK_OK) {
        (void)snprintf(error, CLI_HTTP_ERROR_SIZE,
                       "invalid address: expected HOST:PORT or a URL");
        return 0;
    }
    if (endpoints == NULL) endpoints = getenv("RUKUN_ENDPOINTS");
    if (endpoints == NULL || endpoint.tls != RK_TLS_UNSAID) endpoints = address;
    if (!connection_settings_init(&settings, endpoints, error)) return 0;
    (void)signal(SIGPIPE, SIG_IGN); /* OpenSSL writes without MSG_NOSIGNAL */
    if (connection_open(&connection, &settings, endpoint.address, SILENCE_S))
        status = connection_get(&connection, &settings, endpoint.address, path, out, size);
    (void)snprintf(error, CLI_HTTP_ERROR_SIZE, "%s", connection.error);
    connection_close(&connection);
    connection_settings_fini(&settings);
    return status;
}
