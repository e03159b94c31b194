#include "net/channel.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "net/endpoint.h"
#include "pem/trust.h"

enum { RECORD_MAX = 16384 }; /* plaintext bytes in one TLS record */

struct rk_channel {
    struct bufferevent *stream;
    struct evbuffer *input;
    SSL *ssl;
    BIO *from_node; /* owned by ssl, as the next */
    BIO *to_node;
    char reason[RK_CHANNEL_ERROR_MAX];
    bool is_mismatch;
};

/* Whose certificate it must be. */
static SSL *begin(const struct rk_trust *trust, const char *address)
{
    char host[RK_ADDRESS_SIZE];
    const char *port;
    if (!rk_address_split(address, host, &port)) return NULL;
    host[strcspn(host, "%")] = '\0'; /* an interface is no part of the name */
    return rk_trust_begin(trust, host);
}

/* What is to go to the node leaves with the stream. */
static bool flush(struct rk_channel *channel)
{
    char *data = NULL;
    long size = BIO_get_mem_data(channel->to_node, &data);
    if (size <= 0) return true;
    bool is_written = bufferevent_write(channel->stream, data, (size_t)size) == 0;
    (void)BIO_reset(channel->to_node);
    return is_written;
}

struct rk_channel *rk_channel_new(struct rk_trust *trust, const char *address,
                                  struct bufferevent *stream)
{
    char ignored[RK_TRUST_WHY_MAX];
    struct rk_channel *channel = rk_calloc(1, sizeof(*channel));
    if (channel == NULL) return NULL;
    if (rk_trust_refresh(trust, ignored) != RK_OK) ERR_clear_error(); /* the former ones */
    channel->stream = stream;
    channel->input = evbuffer_new();
    channel->ssl = begin(trust, address);
    channel->from_node = BIO_new(BIO_s_mem());
    channel->to_node = BIO_new(BIO_s_mem());
    if (channel->ssl == NULL || channel->from_node == NULL || channel->to_node == NULL) {
        BIO_free(channel->from_node);
        BIO_free(channel->to_node);
        rk_channel_free(channel);
        return NULL;
    }
    SSL_set_bio(channel->ssl, channel->from_node, channel->to_node);
    if (channel->input == NULL || rk_channel_read(channel) == RK_EPROTO) {
        rk_channel_free(channel);
        return NULL;
    }
    return channel;
}

void rk_channel_free(struct rk_channel *channel)
{
    if (channel == NULL) return;
    if (channel->input != NULL) evbuffer_free(channel->input);
    SSL_free(channel->ssl);
    rk_free(channel);
}

static const char *verify_remedy(long verdict)
{
    switch (verdict) {
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return "use a host from the certificate in RUKUN_ENDPOINTS";
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID: return "check the clock, or renew the certificate";
    default: return "set RUKUN_CA to the cluster's CA certificate";
    }
}

static void note_reason(struct rk_channel *channel)
{
    unsigned long code = ERR_peek_last_error();
    long verdict = SSL_get_verify_result(channel->ssl);
    int reason = ERR_GET_LIB(code) == ERR_LIB_SSL ? ERR_GET_REASON(code) : 0;
    const char *text = code != 0 ? ERR_reason_error_string(code) : NULL;
    if (text == NULL) text = "connection closed by the node";
    channel->is_mismatch = verdict != X509_V_OK || reason == SSL_R_WRONG_VERSION_NUMBER ||
                           rk_trust_is_rejection(reason);
    if (verdict != X509_V_OK)
        (void)snprintf(channel->reason, sizeof(channel->reason),
                       "the node's certificate is not accepted: %s; %s",
                       X509_verify_cert_error_string(verdict), verify_remedy(verdict));
    else if (rk_trust_is_rejection(reason))
        (void)snprintf(channel->reason, sizeof(channel->reason),
                       "the node requires a valid client certificate (%s); set RUKUN_CERT "
                       "and RUKUN_KEY",
                       text);
    else if (reason == SSL_R_WRONG_VERSION_NUMBER)
        (void)snprintf(
            channel->reason, sizeof(channel->reason),
            "the port does not use TLS; use tcp:// or http:// in RUKUN_ENDPOINTS");
    else if (reason == SSL_R_TLSV1_ALERT_USER_CANCELLED)
        (void)snprintf(
            channel->reason, sizeof(channel->reason),
            "too many unauthenticated connections from this address; retry later");
    else
        (void)snprintf(channel->reason, sizeof(channel->reason), "TLS: %s", text);
    ERR_clear_error();
}

/* To clear goes through all errors that there can be, to look does not. */
static void forget_errors(void)
{
    if (ERR_peek_error() != 0) ERR_clear_error();
}

static enum rk_status fail_without_memory(struct rk_channel *channel)
{
    (void)snprintf(channel->reason, sizeof(channel->reason), "out of memory");
    return RK_EPROTO;
}

static enum rk_status decrypt(struct rk_channel *channel, struct rk_buf *plain)
{
    for (;;) {
        if (rk_buf_reserve(plain, RECORD_MAX) != RK_OK) return fail_without_memory(channel);
        size_t size = 0;
        forget_errors();
        int result =
            SSL_read_ex(channel->ssl, plain->data + plain->size, RECORD_MAX, &size);
        if (result == 1) {
            plain->size += size;
            continue;
        }
        if (SSL_get_error(channel->ssl, result) == SSL_ERROR_WANT_READ) return RK_OK;
        note_reason(channel);
        return RK_EPROTO;
    }
}

enum rk_status rk_channel_open(struct rk_channel *channel, struct rk_slice wire,
                               struct rk_buf *plain)
{
    if (wire.size > 0 &&
        BIO_write(channel->from_node, wire.data, (int)wire.size) != (int)wire.size)
        return fail_without_memory(channel);
    enum rk_status status = decrypt(channel, plain);
    /* An alert that says why is to reach the node, too. */
    if (!flush(channel)) status = RK_EPROTO;
    if (status != RK_OK) return status;
    return SSL_is_init_finished(channel->ssl) ? RK_OK : RK_EBUSY;
}

enum rk_status rk_channel_read(struct rk_channel *channel)
{
    struct evbuffer *wire = bufferevent_get_input(channel->stream);
    size_t size = evbuffer_get_length(wire);
    const uint8_t *data = evbuffer_pullup(wire, -1);
    if (size > 0 && data == NULL) return fail_without_memory(channel);
    struct rk_buf plain;
    rk_buf_init(&plain);
    enum rk_status status = rk_channel_open(channel, rk_slice_of(data, size), &plain);
    (void)evbuffer_drain(wire, size);
    if (plain.size > 0 && evbuffer_add(channel->input, plain.data, plain.size) != 0)
        status = fail_without_memory(channel);
    rk_buf_fini(&plain);
    return status;
}

struct evbuffer *rk_channel_input(struct rk_channel *channel)
{
    return channel->input;
}

bool rk_channel_write(struct rk_channel *channel, const void *data, size_t size)
{
    size_t written = 0;
    ERR_clear_error();
    return SSL_write_ex(channel->ssl, data, size, &written) == 1 && flush(channel);
}

bool rk_channel_seal(struct rk_channel *channel, struct rk_buf *bytes)
{
    size_t written = 0;
    char *sealed = NULL;
    forget_errors();
    if (SSL_write_ex(channel->ssl, bytes->data, bytes->size, &written) != 1) return false;
    long size = BIO_get_mem_data(channel->to_node, &sealed);
    rk_buf_reset(bytes);
    return rk_buf_extend(bytes, (size_t)size) != NULL &&
           BIO_read(channel->to_node, bytes->data, (int)size) == size;
}

bool rk_channel_is_mismatch(const struct rk_channel *channel)
{
    return channel->is_mismatch;
}

const char *rk_channel_reason(const struct rk_channel *channel)
{
    return channel->reason;
}
