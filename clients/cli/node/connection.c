#include "cli/node/connection.h"

#include <errno.h>
#include <netdb.h>
#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/text/token.h"
#include "c/src/net/http.h"
#include "c/src/net/token_file.h"
#include "pem/pem.h"

static bool take_token(char out[CONNECTION_TOKEN_SIZE], char error[CONNECTION_ERROR_SIZE])
{
    _Static_assert((int)CONNECTION_ERROR_SIZE >= (int)RK_TOKEN_FILE_WHY_SIZE,
                   "the reason must fit");
    _Static_assert((int)CONNECTION_TOKEN_SIZE > (int)RK_TOKEN_SIZE_MAX, "a token must fit");
    const char *typed = getenv("RUKUN_TOKEN"), *file = rk_token_file_of_environment();
    if (file != NULL) return rk_token_file_read(out, file, error);
    struct rk_slice token;
    const char *why =
        rk_token_parse(&token, rk_slice_of_string(typed != NULL ? typed : ""));
    if (why == NULL && token.size > RK_TOKEN_SIZE_MAX) why = "is longer than 255 bytes";
    if (why == NULL)
        (void)snprintf(out, CONNECTION_TOKEN_SIZE, "%.*s", (int)token.size,
                       (const char *)token.data);
    else
        (void)snprintf(error, CONNECTION_ERROR_SIZE, "RUKUN_TOKEN %s", why);
    return why == NULL;
}

static bool is_set(const char *variable)
{
    return variable != NULL && variable[0] != '\0';
}

bool connection_settings_init(struct connection_settings *out, const char *endpoints,
                              char error[CONNECTION_ERROR_SIZE])
{
    const struct rk_trust_options files = {
        .ca = getenv("RUKUN_CA"), .cert = getenv("RUKUN_CERT"), .key = getenv("RUKUN_KEY")};
    struct rk_slice list = rk_slice_of_string(endpoints);
    struct rk_endpoint endpoint;
    struct rk_endpoint_error invalid;
    bool said[RK_TLS_NO + 1] = {false};
    enum rk_status status;
    memset(out, 0, sizeof(*out));
    while ((status = rk_endpoint_take(&endpoint, &list, &invalid)) == RK_OK)
        said[endpoint.tls] = true;
    if (status == RK_EINVAL || (said[RK_TLS_YES] && said[RK_TLS_NO])) {
        (void)snprintf(error, CONNECTION_ERROR_SIZE,
                       "invalid --endpoints or RUKUN_ENDPOINTS: %.200s",
                       status == RK_EINVAL ? invalid.text
                                           : "TLS and plaintext schemes cannot be mixed");
        return false;
    }
    if (!take_token(out->token, error)) return false;
    bool has_files = is_set(files.ca) || is_set(files.cert) || is_set(files.key);
    if (said[RK_TLS_NO] || (!said[RK_TLS_YES] && !has_files)) return true;
    if (rk_trust_new(&out->trust, &files, error) == RK_OK) return true;
    size_t size = strlen(error);
    if (strstr(error, "RUKUN_") == NULL)
        (void)snprintf(error + size, CONNECTION_ERROR_SIZE - size, " (check %s)",
                       strncmp(error, "ca", 2) == 0 ? "RUKUN_CA"
                                                    : "RUKUN_CERT and RUKUN_KEY");
    return false;
}

void connection_settings_fini(struct connection_settings *settings)
{
    rk_trust_free(settings->trust);
    settings->trust = NULL;
}

bool connection_fail(struct connection *connection, enum connection_failure failure,
                     const char *error)
{
    if (connection->failure != CONNECTION_OK) return false;
    connection->failure = failure;
    (void)snprintf(connection->error, sizeof(connection->error), "%.255s", error);
    return false;
}

/* After a failed read, write or handshake; errno was 0 before it. */
static bool explain(struct connection *connection)
{
    int number = errno;
    char text[CONNECTION_ERROR_SIZE];
    unsigned long code = ERR_peek_last_error();
    int reason = ERR_GET_LIB(code) == ERR_LIB_SSL ? ERR_GET_REASON(code) : 0;
    const char *words = reason != 0 ? ERR_reason_error_string(code) : NULL;
    long verdict =
        connection->ssl != NULL ? SSL_get_verify_result(connection->ssl) : X509_V_OK;
    ERR_clear_error();
    if (verdict != X509_V_OK) {
        (void)snprintf(text, sizeof(text),
                       "the node's certificate is not accepted: %s (RUKUN_CA must be the "
                       "CA that issued it)",
                       X509_verify_cert_error_string(verdict));
        return connection_fail(connection, CONNECTION_UNTRUSTED, text);
    }
    if (reason == SSL_R_WRONG_VERSION_NUMBER)
        return connection_fail(connection, CONNECTION_BROKEN,
                               "the port does not use TLS: use tcp:// or http:// in "
                               "RUKUN_ENDPOINTS, or unset RUKUN_CA and RUKUN_CERT");
    if (words != NULL && reason != SSL_R_UNEXPECTED_EOF_WHILE_READING) {
        bool is_rejected = rk_trust_is_rejection(reason);
        (void)snprintf(text, sizeof(text), "%s: %s%s",
                       is_rejected ? "the client certificate is not accepted" : "TLS error",
                       words, is_rejected ? " (check RUKUN_CERT and RUKUN_KEY)" : "");
        return connection_fail(connection,
                               is_rejected ? CONNECTION_REJECTED : CONNECTION_BROKEN, text);
    }
    if (number == EAGAIN)
        return connection_fail(connection, CONNECTION_SILENT, "no response");
    return connection_fail(connection, CONNECTION_BROKEN,
                           number != 0 ? strerror(number)
                                       : "the node closed the connection; see its log");
}

/* On a socket with a timeout, even SIGSTOP and SIGCONT interrupt a system call. */
static bool connect_to(int fd, const struct addrinfo *address)
{
    while (connect(fd, address->ai_addr, address->ai_addrlen) != 0)
        if (errno != EINTR) return false;
    return true;
}

static bool dial(struct connection *connection, const char *host, const char *port,
                 int timeout_s)
{
    const struct timeval timeout = {timeout_s, 0};
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found = NULL;
    int code = getaddrinfo(host, port, &hints, &found), number = 0;
    if (code != 0)
        return connection_fail(connection, CONNECTION_UNREACHABLE, gai_strerror(code));
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next) {
        int fd = socket(at->ai_family, at->ai_socktype | SOCK_CLOEXEC, at->ai_protocol);
        if (fd >= 0 &&
            setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) == 0 &&
            setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) == 0 &&
            connect_to(fd, at)) {
            connection->fd = fd;
            break;
        }
        number = errno == EINPROGRESS || errno == EALREADY ? ETIMEDOUT : errno;
        if (fd >= 0) (void)close(fd);
    }
    freeaddrinfo(found);
    return connection->fd >= 0 ||
           connection_fail(connection, CONNECTION_UNREACHABLE, strerror(number));
}

void connection_describe(struct connection_certificate *out, const X509 *cert)
{
    rk_pem_common_name(cert, out->name, sizeof(out->name));
    out->begin = rk_pem_seconds(X509_get0_notBefore(cert));
    out->end = rk_pem_seconds(X509_get0_notAfter(cert));
}

/* Only records the chain: OpenSSL's verdict stands. */
static int on_verified(int is_valid, X509_STORE_CTX *store)
{
    const SSL *ssl =
        X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct connection *connection = SSL_get_app_data(ssl);
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(store);
    int count = 0;
    for (; count < sk_X509_num(chain) && count < CONNECTION_CHAIN_MAX; count++)
        connection_describe(&connection->chain[count], sk_X509_value(chain, count));
    connection->chain_count = count;
    return is_valid;
}

bool connection_open(struct connection *out, const struct connection_settings *settings,
                     const char *address, int timeout_s)
{
    char host[RK_ADDRESS_SIZE];
    const char *port;
    *out = (struct connection){.fd = -1};
    if (!rk_address_split(address, host, &port))
        return connection_fail(out, CONNECTION_UNREACHABLE,
                               "invalid address: expected HOST:PORT");
    if (!dial(out, host, port, timeout_s)) return false;
    if (settings->trust == NULL) return true;
    host[strcspn(host, "%")] = '\0'; /* an IPv6 zone is not part of the name */
    out->ssl = rk_trust_begin(settings->trust, host);
    if (out->ssl == NULL || SSL_set_fd(out->ssl, out->fd) != 1)
        return connection_fail(out, CONNECTION_BROKEN, "out of memory");
    (void)SSL_set_app_data(out->ssl, out);
    SSL_set_verify(out->ssl, SSL_VERIFY_PEER, on_verified);
    ERR_clear_error();
    do {
        errno = 0;
        if (SSL_connect(out->ssl) == 1) return true;
    } while (errno == EINTR);
    return explain(out);
}

size_t connection_read(struct connection *connection, void *to, size_t size)
{
    ssize_t got;
    do {
        errno = 0;
        got = connection->ssl != NULL ? SSL_read(connection->ssl, to, (int)size)
                                      : recv(connection->fd, to, size, 0);
    } while (got < 0 && errno == EINTR);
    if (got > 0) return (size_t)got;
    (void)explain(connection);
    return 0;
}

bool connection_write(struct connection *connection, const void *data, size_t size)
{
    ssize_t sent;
    do {
        errno = 0;
        sent = connection->ssl != NULL ? SSL_write(connection->ssl, data, (int)size)
                                       : send(connection->fd, data, size, MSG_NOSIGNAL);
    } while (sent < 0 && errno == EINTR);
    if (sent == (ssize_t)size) return true;
    /* With TLS 1.3, the alert that rejects a client certificate comes after the handshake.
     */
    char byte;
    if (connection->ssl != NULL && (errno == EPIPE || errno == ECONNRESET)) {
        ERR_clear_error();
        (void)connection_read(connection, &byte, 1);
    }
    return explain(connection);
}

void connection_close(struct connection *connection)
{
    SSL_free(connection->ssl);
    if (connection->fd >= 0) (void)close(connection->fd);
    connection->ssl = NULL;
    connection->fd = -1;
}

/* Reads until the response is complete, or until its end is known to be undetectable. */
static bool read_response(struct connection *connection, struct rk_get_response *response,
                          FILE *out, uint64_t *size)
{
    enum { UNFRAMED_SIZE_MAX = 4096 };
    char buffer[64 << 10];
    while (response->state != RK_GET_DONE) {
        size_t read_size = connection_read(connection, buffer, sizeof(buffer));
        if (read_size == 0) return false;
        rk_buf_reset(&response->body);
        const char *error = rk_get_parse(response, rk_slice_of(buffer, read_size));
        if (response->is_http_1_0 || (error != NULL && strcmp(error, RK_GET_NOT_HTTP) == 0))
            error = RK_GET_NOT_HTTP "; use the node's HTTP port";
        /* Only a TLS port's rejection of plaintext has a body without framing. */
        if (error == NULL && response->state == RK_GET_BODY_UNTIL_CLOSE &&
            (response->status != 400 || *size >= UNFRAMED_SIZE_MAX))
            break;
        struct rk_slice body = rk_buf_slice(&response->body);
        if (error == NULL && body.size == 0) continue;
        if (error == NULL && connection->consume != NULL && response->status == 200) {
            if (!connection->consume(connection->context, body))
                error = "cannot write the response";
        } else if (error == NULL && fwrite(body.data, 1, body.size, out) != body.size) {
            error = strerror(errno);
        }
        if (error != NULL) return connection_fail(connection, CONNECTION_BROKEN, error);
        if (connection->received != NULL) connection->received(*size, *size + body.size);
        *size += body.size;
    }
    return true;
}

static int exchange(struct connection *connection, const char *request, size_t request_size,
                    FILE *out, uint64_t *size)
{
    struct rk_get_response response;
    *size = 0;
    if (!connection_write(connection, request, request_size)) return 0;
    rk_get_init(&response);
    bool is_read = read_response(connection, &response, out, size) ||
                   (response.state == RK_GET_BODY_UNTIL_CLOSE && !response.is_http_1_0);
    rk_get_fini(&response);
    if (!is_read) return 0;
    connection->failure = CONNECTION_OK;
    connection->error[0] = '\0';
    return response.status;
}

int connection_get(struct connection *connection,
                   const struct connection_settings *settings, const char *address,
                   const char *path, FILE *out, uint64_t *size)
{
    char request[RK_GET_REQUEST_SIZE];
    size_t request_size = rk_get_format(request, address, path, settings->token);
    return exchange(connection, request, request_size, out, size);
}

int connection_post(struct connection *connection,
                    const struct connection_settings *settings, const char *address,
                    const char *path, FILE *out, uint64_t *size)
{
    char request[RK_GET_REQUEST_SIZE];
    size_t request_size = rk_post_format(request, address, path, settings->token);
    return exchange(connection, request, request_size, out, size);
}
