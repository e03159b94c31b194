/* One connection with TLS: its first bytes, shaking hands, reading and writing. */
#include "rukund/net/tls_internal.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <errno.h>
#include <openssl/err.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

enum {
    RECORD_HEAD = 5,
    RECORD_MAX = 16384, /* of TLS: what one write takes at most */
    WARM_MAX = 256,     /* links that keep OpenSSL's buffers: 33 KiB each */
    SEAL_EXTRA = 512,   /* more than TLS adds to a small write */
};

/* --- memory --------------------------------------------------------------------------- */

/* False: something is still in its buffers. */
static bool cool(struct rk_tls_link *link)
{
    /* OpenSSL before 3.0.14 would free a buffer with a partly read record (CVE-2024-4741).
     */
    if (SSL_has_pending(link->ssl) == 1 || strcmp(SSL_rstate_string(link->ssl), "RB") == 0)
        return false;
    if (SSL_free_buffers(link->ssl) != 1) return false;
    rk_list_remove(&link->warm);
    link->tls->warm_count--;
    return true;
}

/* Who speaks keeps its buffers, so that not each record costs two allocations. */
static void use(struct rk_tls_link *link)
{
    struct rk_tls *tls = link->tls;
    link->is_used = true;
    if (rk_list_is_linked(&link->warm) || !link->is_ready) return;
    rk_list_push_back(&tls->warm, &link->warm);
    if (++tls->warm_count <= WARM_MAX) return;
    rk_list_each_safe (first, &tls->warm)
        if (cool(RK_CONTAINER(first, struct rk_tls_link, warm))) return;
}

void rk_tls_rest(struct rk_tls *tls)
{
    rk_list_each_safe (at, &tls->warm) {
        struct rk_tls_link *link = RK_CONTAINER(at, struct rk_tls_link, warm);
        if (!link->is_used) (void)cool(link);
        link->is_used = false;
    }
}

/* --- a connection --------------------------------------------------------------------- */

static void await_bytes(int fd, int count)
{
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &count, sizeof(count));
}

/* Half a hello stays with the system: one that never ends costs no more than silence. */
static bool is_whole(int fd, const uint8_t *head, ssize_t size)
{
    int length = size == RECORD_HEAD ? head[3] << 8 | head[4] : 0, there = 0;
    if (size == RECORD_HEAD && (length > RECORD_MAX || ioctl(fd, FIONREAD, &there) != 0 ||
                                there >= RECORD_HEAD + length))
        return true;
    await_bytes(fd, RECORD_HEAD + length);
    return false;
}

static bool is_at_end(int fd)
{
    struct pollfd asked = {fd, POLLRDHUP, 0};
    return poll(&asked, 1, 0) != 0;
}

/* A hello is a record of type 22 and version 3. A peer frame can also start with 22. */
static bool is_hello(struct rk_slice first)
{
    return first.data[0] == 22 && (first.size == 1 || first.data[1] == 3);
}

enum rk_tls_first rk_tls_peek(int fd)
{
    uint8_t head[RECORD_HEAD] = {0};
    ssize_t size = recv(fd, head, sizeof(head), MSG_PEEK);
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) return RK_TLS_FIRST_NONE;
    if (size <= 0) return RK_TLS_FIRST_END;
    bool is_tls = is_hello(rk_slice_of(head, (size_t)size));
    /* After a burst of connections, many clients have given up before their turn. */
    if (is_tls && is_at_end(fd)) return RK_TLS_FIRST_END;
    if (is_tls && !is_whole(fd, head, size)) return RK_TLS_FIRST_NONE;
    if (head[0] == 22) await_bytes(fd, 1);
    return is_tls ? RK_TLS_FIRST_TLS : RK_TLS_FIRST_PLAIN;
}

enum rk_status rk_tls_begin(struct rk_tls_link **out, struct rk_tls *tls,
                            enum rk_tls_role role, int fd, const char *node)
{
    struct rk_tls_link *link = rk_calloc(1, sizeof(*link));
    SSL *ssl = link != NULL ? SSL_new(tls->roles[role]) : NULL;
    if (ssl == NULL || rk_wire_init(&link->wire, tls->wires, ssl, fd) != RK_OK) {
        SSL_free(ssl);
        rk_free(link);
        return RK_ENOMEM;
    }
    link->tls = tls;
    link->ssl = ssl;
    link->role = role;
    link->node = node;
    (void)SSL_set_app_data(ssl, link);
    if (role == RK_TLS_CALLS_PEER)
        SSL_set_connect_state(ssl);
    else
        SSL_set_accept_state(ssl);
    rk_list_push_back(&tls->links, &link->link);
    *out = link;
    return RK_OK;
}

static void note_reason(struct rk_tls_link *link, int error_number)
{
    if (link->has_failed) return; /* what follows from it says less */
    link->has_failed = true;
    long verdict = SSL_get_verify_result(link->ssl);
    unsigned long code = ERR_peek_last_error();
    const char *reason = code != 0 ? ERR_reason_error_string(code) : NULL;
    if (verdict != X509_V_OK)
        (void)snprintf(link->reason, sizeof(link->reason),
                       "certificate verification failed: %s",
                       X509_verify_cert_error_string(verdict));
    else if (reason != NULL)
        (void)snprintf(link->reason, sizeof(link->reason), "TLS: %s", reason);
    else
        (void)snprintf(link->reason, sizeof(link->reason), "%s",
                       error_number != 0 ? strerror(error_number) : "closed");
    ERR_clear_error();
}

/* 0: closed; -1 with errno. */
static ssize_t explain(struct rk_tls_link *link, int result, int error_number,
                       bool is_write)
{
    switch (SSL_get_error(link->ssl, result)) {
    case SSL_ERROR_WANT_READ:
        link->awaits_read = is_write;
        errno = EAGAIN;
        return -1;
    case SSL_ERROR_WANT_WRITE: errno = EAGAIN; return -1;
    case SSL_ERROR_ZERO_RETURN: return 0;
    case SSL_ERROR_SYSCALL: note_reason(link, error_number); break;
    default: note_reason(link, 0); break;
    }
    errno = EPROTO;
    return -1;
}

/* What is left of others would be taken for this connection's. To clear goes through all
 * that there can be, to look does not. */
static void forget_errors(void)
{
    if (ERR_peek_error() != 0) ERR_clear_error();
    errno = 0;
}

bool rk_tls_shake(struct rk_tls_link *link)
{
    forget_errors();
    int result = SSL_do_handshake(link->ssl);
    link->is_ready = result == 1;
    if (link->is_ready) (void)SSL_clear_mode(link->ssl, SSL_MODE_RELEASE_BUFFERS);
    /* The files were reloaded during the handshake, which used the previous CAs. */
    if (link->is_ready && SSL_get_SSL_CTX(link->ssl) != link->tls->roles[link->role]) {
        rk_list_remove(&link->link);
        rk_list_push_back(&link->tls->review, &link->link);
    }
    if (result != 1 && explain(link, result, errno, false) == 0) errno = ECONNRESET;
    return link->is_ready;
}

ssize_t rk_tls_read(struct rk_tls_link *link, void *to, size_t size)
{
    uint8_t *at = to;
    size_t done = 0;
    use(link);
    link->has_more = false;
    while (done < size) {
        size_t got = 0;
        forget_errors();
        int result = SSL_read_ex(link->ssl, at + done, size - done, &got);
        if (result != 1) {
            /* What came before the end is handed over first: it is found again. */
            if (done > 0) {
                int why = SSL_get_error(link->ssl, result);
                link->has_more = why != SSL_ERROR_WANT_READ && why != SSL_ERROR_WANT_WRITE;
                return (ssize_t)done;
            }
            return explain(link, result, errno, false);
        }
        done += got;
        /* What is in the socket it tells of by itself: to ask would cost a call for each
         * message. */
        if (SSL_has_pending(link->ssl) != 1) return (ssize_t)done;
    }
    link->has_more = true;
    return (ssize_t)done;
}

ssize_t rk_tls_write(struct rk_tls_link *link, const void *from, size_t size)
{
    size_t done = link->ahead_size;
    if (done > 0) {
        if (!rk_wire_drain(&link->wire)) return -1;
        link->ahead_size = 0;
        return (ssize_t)done;
    }
    use(link);
    forget_errors();
    link->awaits_read = false;
    int result =
        SSL_write_ex(link->ssl, from, size < RECORD_MAX ? size : RECORD_MAX, &done);
    if (result == 1) return (ssize_t)done;
    ssize_t why = explain(link, result, errno, true);
    if (why == 0) errno = EPROTO; /* ended before it began */
    return -1;
}

static void seal(struct rk_tls_link *link, struct rk_slice bytes, struct rk_buf *to)
{
    if (!link->is_ready || link->ahead_size > 0 ||
        rk_buf_reserve(to, bytes.size + SEAL_EXTRA) != RK_OK)
        return;
    use(link);
    link->awaits_read = false;
    int result = rk_wire_seal(&link->wire, link->ssl, bytes, to, &link->ahead_size);
    if (result == 1) return;
    link->ahead_size = 0;
    (void)explain(link, result, errno, true); /* rk_tls_write finds it again */
}

void rk_tls_write_ahead(const struct rk_tls_piece *pieces, size_t count)
{
    size_t ends[RK_TLS_AHEAD_COUNT_MAX];
    RK_ASSERT(count > 0 && count <= RK_TLS_AHEAD_COUNT_MAX);
    struct rk_buf *sealed = &pieces[0].link->tls->sealed;
    rk_buf_reset(sealed);
    forget_errors();
    for (size_t i = 0; i < count; i++) {
        seal(pieces[i].link, pieces[i].bytes, sealed);
        ends[i] = sealed->size;
    }
    for (size_t i = 0, at = 0; i < count; at = ends[i++])
        if (ends[i] > at)
            rk_wire_send(&pieces[i].link->wire,
                         rk_slice_of(sealed->data + at, ends[i] - at));
}

bool rk_tls_has_more(const struct rk_tls_link *link)
{
    return link->has_more;
}

bool rk_tls_awaits_read(const struct rk_tls_link *link)
{
    return link->awaits_read;
}

bool rk_tls_is_ready(const struct rk_tls_link *link)
{
    return link->is_ready;
}

bool rk_tls_is_verified(const struct rk_tls_link *link)
{
    /* The result is also X509_V_OK if there is no certificate. */
    return link->is_ready && SSL_get0_peer_certificate(link->ssl) != NULL &&
           SSL_get_verify_result(link->ssl) == X509_V_OK;
}

bool rk_tls_names(const struct rk_tls_link *link, const char *node)
{
    X509 *cert = SSL_get0_peer_certificate(link->ssl);
    return cert != NULL && rk_tls_has_name(cert, node);
}

void rk_tls_subject(const struct rk_tls_link *link, char out[RK_TLS_SUBJECT_MAX])
{
    X509 *cert = SSL_get0_peer_certificate(link->ssl);
    out[0] = '\0';
    if (cert != NULL) rk_pem_common_name(cert, out, RK_TLS_SUBJECT_MAX);
}

const char *rk_tls_reason(const struct rk_tls_link *link)
{
    return link->reason;
}

void rk_tls_finish(struct rk_tls_link *link)
{
    ERR_clear_error();
    if (!link->has_failed && rk_tls_is_ready(link)) (void)SSL_shutdown(link->ssl);
    ERR_clear_error();
}

void rk_tls_free_link(struct rk_tls_link *link)
{
    if (link == NULL) return;
    rk_tls_finish(link);
    if (rk_list_is_linked(&link->warm)) link->tls->warm_count--;
    rk_list_remove(&link->warm);
    rk_list_remove(&link->link);
    SSL_free(link->ssl);
    rk_wire_fini(&link->wire);
    rk_free(link);
}
