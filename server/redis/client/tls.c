/* TLS to Redis: whom to trust, and whom to expect. */
#include "redis/client/redis_internal.h"

#include "pem/trust.h"

#include <event2/bufferevent_ssl.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <stdlib.h>

enum rk_status rk_redis_tls_new(struct rk_trust **out, const struct rk_redis_url *url,
                                struct rk_redis_error *err)
{
    const struct rk_trust_options options = {
        .ca = url->ca, .cert = url->cert, .key = url->key, .is_blind = url->is_insecure};
    char why[RK_TRUST_WHY_MAX];
    enum rk_status status = rk_trust_new(out, &options, why);
    if (status == RK_EINVAL && err != NULL)
        (void)snprintf(err->text, sizeof(err->text), "%s", why);
    return status;
}

SSL *rk_redis_tls_start(struct rk_redis *redis, const char *host)
{
    const char *name = redis->url->server_name;
    char why[RK_TRUST_WHY_MAX];
    if (rk_trust_refresh(redis->trust, why) != RK_OK) {
        ERR_clear_error();
        rk_redis_log(redis, RK_REDIS_ERROR,
                     "cannot load the new TLS files; keeping the previous certificates: %s",
                     why);
    }
    SSL *ssl = rk_trust_begin(redis->trust, name[0] != '\0' ? name : host);
    if (ssl == NULL) return NULL;
    /* After a partial write, libevent 2.1 continues with the next chunk of its buffer,
     * which corrupts the stream. */
    (void)SSL_clear_mode(ssl, SSL_MODE_ENABLE_PARTIAL_WRITE);
    /* A few connections that carry all: their buffers are always in use. */
    (void)SSL_clear_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
    return ssl;
}

void rk_redis_tls_reason(char *out, size_t size, struct bufferevent *bev, bool *is_denied)
{
    SSL *ssl = bufferevent_openssl_get_ssl(bev);
    unsigned long code;
    /* libevent also stores the result of SSL_get_error, which belongs to no library. */
    do {
        code = bufferevent_get_openssl_error(bev);
    } while (code != 0 && ERR_GET_LIB(code) != ERR_LIB_SSL);
    const char *text = ERR_reason_error_string(code);
    if (text == NULL) text = "unknown error";
    long verdict = ssl == NULL ? X509_V_OK : SSL_get_verify_result(ssl);
    if (verdict != X509_V_OK) {
        (void)snprintf(out, size, "TLS: cannot verify the server's certificate: %s",
                       X509_verify_cert_error_string(verdict));
        *is_denied = true;
    } else if (rk_trust_is_rejection(ERR_GET_REASON(code))) {
        (void)snprintf(out, size,
                       "TLS: the server rejects the client certificate: %s; check cert "
                       "and key in the URL",
                       text);
        *is_denied = true;
    } else if (ERR_GET_REASON(code) == SSL_R_UNEXPECTED_EOF_WHILE_READING) {
        (void)snprintf(out, size, "closed by the server");
    } else if (code != 0) {
        (void)snprintf(out, size, "TLS: %s", text);
    }
    ERR_clear_error();
}
