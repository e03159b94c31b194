#include "rukund/net/wire.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

static bool can_wait(void)
{
    return errno == EAGAIN || errno == EINTR;
}

static int wire_read(BIO *bio, char *to, size_t size, size_t *done)
{
    struct rk_wire *wire = BIO_get_data(bio);
    ssize_t result = recv(wire->fd, to, size, 0);
    BIO_clear_retry_flags(bio);
    if (result < 0 && can_wait()) BIO_set_retry_read(bio);
    wire->is_at_end |= result == 0;
    *done = result > 0 ? (size_t)result : 0;
    return result > 0;
}

static int wire_write(BIO *bio, const char *from, size_t size, size_t *done)
{
    struct rk_wire *wire = BIO_get_data(bio);
    ssize_t result = -1;
    if (wire->sealed != NULL) {
        rk_buf_append(wire->sealed, from, size);
        errno = ENOMEM;
        if (!wire->sealed->is_failed) result = (ssize_t)size;
    } else if (rk_wire_drain(wire)) {
        result = send(wire->fd, from, size, MSG_NOSIGNAL);
    }
    BIO_clear_retry_flags(bio);
    if (result < 0 && can_wait()) BIO_set_retry_write(bio);
    *done = result > 0 ? (size_t)result : 0;
    return result > 0;
}

/* OpenSSL tells an end of file from an error by asking, and gives up where a flush fails.
 */
static long wire_control(BIO *bio, int command, long number, void *pointer)
{
    (void)number;
    (void)pointer;
    if (command != BIO_CTRL_EOF) return command == BIO_CTRL_FLUSH;
    const struct rk_wire *wire = BIO_get_data(bio);
    return wire->is_at_end;
}

BIO_METHOD *rk_wire_method_new(void)
{
    BIO_METHOD *method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "wire");
    if (method != NULL && BIO_meth_set_read_ex(method, wire_read) == 1 &&
        BIO_meth_set_write_ex(method, wire_write) == 1 &&
        BIO_meth_set_ctrl(method, wire_control) == 1)
        return method;
    BIO_meth_free(method);
    return NULL;
}

enum rk_status rk_wire_init(struct rk_wire *wire, const BIO_METHOD *method, SSL *ssl,
                            int fd)
{
    BIO *bio = BIO_new(method);
    if (bio == NULL) return RK_ENOMEM;
    *wire = (struct rk_wire){.fd = fd};
    rk_buf_init(&wire->rest);
    BIO_set_data(bio, wire);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl, bio, bio);
    return RK_OK;
}

int rk_wire_seal(struct rk_wire *wire, SSL *ssl, struct rk_slice plain, struct rk_buf *to,
                 size_t *done)
{
    wire->sealed = to;
    int result = SSL_write_ex(ssl, plain.data, plain.size, done);
    wire->sealed = NULL;
    return result;
}

void rk_wire_send(struct rk_wire *wire, struct rk_slice records)
{
    ssize_t result = 0;
    if (records.size > 0 && rk_wire_drain(wire))
        result = send(wire->fd, records.data, records.size, MSG_NOSIGNAL);
    size_t done = result > 0 ? (size_t)result : 0;
    if (done < records.size)
        rk_buf_append(&wire->rest, records.data + done, records.size - done);
}

bool rk_wire_drain(struct rk_wire *wire)
{
    struct rk_buf *rest = &wire->rest;
    if (rest->is_failed) {
        errno = ENOMEM; /* a record is lost, so none may follow */
        return false;
    }
    while (rest->size > 0) {
        ssize_t done = send(wire->fd, rest->data, rest->size, MSG_NOSIGNAL);
        if (done < 0) return false;
        rest->size -= (size_t)done;
        memmove(rest->data, rest->data + done, rest->size);
        if (rest->size == 0) rk_buf_fini(rest);
    }
    return true;
}

void rk_wire_fini(struct rk_wire *wire)
{
    rk_buf_fini(&wire->rest);
}
