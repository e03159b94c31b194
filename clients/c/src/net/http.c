#include "net/http.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

static size_t format(char out[RK_GET_REQUEST_SIZE], bool is_post, const char *address,
                     const char *path, const char *token)
{
    char safe[256];
    (void)snprintf(safe, sizeof(safe), "%s", token);
    /* A line break would end the header. No valid token has one, so the node rejects it. */
    for (char *at = safe; *at != '\0'; at++)
        if ((unsigned char)*at < ' ') *at = '?';
    return (size_t)snprintf(
        out, RK_GET_REQUEST_SIZE,
        "%s %.200s HTTP/1.1\r\nHost: %.263s%s%s%s\r\nConnection: close\r\n\r\n",
        is_post ? "POST" : "GET", path, address,
        safe[0] != '\0' ? "\r\nAuthorization: Bearer " : "", safe,
        is_post ? "\r\nContent-Length: 0" : "");
}

size_t rk_get_format(char out[RK_GET_REQUEST_SIZE], const char *address, const char *path,
                     const char *token)
{
    return format(out, false, address, path, token);
}

size_t rk_post_format(char out[RK_GET_REQUEST_SIZE], const char *address, const char *path,
                      const char *token)
{
    return format(out, true, address, path, token);
}

/* Returns the text after the number and its trailing spaces, or NULL if it is invalid. */
static const char *take_size(uint64_t *out, const char *text, int base)
{
    char *end;
    text += strspn(text, " \t");
    *out = strtoull(text, &end, base);
    if (!isxdigit((unsigned char)text[0]) || end == text || *out == UINT64_MAX) return NULL;
    return end + strspn(end, " \t");
}

static bool has_chunked(const char *codings)
{
    for (; *codings != '\0'; codings++)
        if (strncasecmp(codings, "chunked", 7) == 0) return true;
    return false;
}

/* RFC 9112, section 6.3. */
static void end_headers(struct rk_get_response *response)
{
    if (response->status / 100 == 1) { /* an interim response precedes the final one */
        response->is_chunked = response->has_length = false;
        response->state = RK_GET_STATUS_LINE;
    } else if (response->status == 204 || response->status == 304) {
        response->state = RK_GET_DONE;
    } else {
        response->state = response->is_chunked      ? RK_GET_CHUNK_SIZE
                          : !response->has_length   ? RK_GET_BODY_UNTIL_CLOSE
                          : response->left_size > 0 ? RK_GET_BODY
                                                    : RK_GET_DONE;
    }
}

static const char *parse_header(struct rk_get_response *response, const char *line)
{
    if (strncasecmp(line, "Transfer-Encoding:", 18) == 0) {
        response->is_chunked = has_chunked(line + 18);
    } else if (strncasecmp(line, "Content-Length:", 15) == 0) {
        const char *rest = take_size(&response->left_size, line + 15, 10);
        if (rest == NULL || *rest != '\0')
            return "invalid HTTP response: malformed Content-Length";
        response->has_length = true;
    } else if (line[0] == '\0') {
        end_headers(response);
    }
    return NULL;
}

static const char *parse_line(struct rk_get_response *response, const char *line)
{
    static const char malformed[] = "invalid HTTP response: malformed chunk";
    const char *rest;
    switch (response->state) {
    case RK_GET_STATUS_LINE:
        response->is_http_1_0 = strncmp(line, "HTTP/1.0 ", 9) == 0;
        if (!response->is_http_1_0 && strncmp(line, "HTTP/1.1 ", 9) != 0)
            return RK_GET_NOT_HTTP;
        response->status = (int)strtol(line + 9, NULL, 10);
        response->state = RK_GET_HEADERS;
        return NULL;
    case RK_GET_HEADERS: return parse_header(response, line);
    case RK_GET_CHUNK_SIZE: /* RFC 9112, section 7.1 */
        rest = take_size(&response->left_size, line, 16);
        if (rest == NULL || (*rest != '\0' && *rest != ';')) return malformed;
        response->state = response->left_size > 0 ? RK_GET_BODY : RK_GET_DONE;
        return NULL;
    default:
        if (line[0] != '\0') return malformed;
        response->state = RK_GET_CHUNK_SIZE;
        return NULL;
    }
}

const char *rk_get_parse(struct rk_get_response *response, struct rk_slice *input,
                         struct rk_slice *body)
{
    *body = rk_slice_of(input->data, 0);
    if (response->state == RK_GET_BODY || response->state == RK_GET_BODY_UNTIL_CLOSE) {
        body->size = input->size;
        if (response->state == RK_GET_BODY) {
            if (body->size > response->left_size) body->size = (size_t)response->left_size;
            response->left_size -= body->size;
            if (response->left_size == 0)
                response->state = response->is_chunked ? RK_GET_CHUNK_END : RK_GET_DONE;
        }
        *input = rk_slice_of(input->data + body->size, input->size - body->size);
        return NULL;
    }
    while (input->size > 0) {
        char c = (char)input->data[0];
        *input = rk_slice_of(input->data + 1, input->size - 1);
        if (c == '\n') {
            size_t size = response->line_size;
            if (size > 0 && response->line[size - 1] == '\r') size--;
            response->line[size] = '\0';
            response->line_size = 0;
            return parse_line(response, response->line);
        }
        /* A proxy may add long headers, of which the beginning is enough. */
        if (response->line_size < RK_GET_LINE_MAX - 1)
            response->line[response->line_size++] = c;
        else if (response->state != RK_GET_HEADERS)
            return "invalid HTTP response: a line is too long";
    }
    return NULL;
}
