/* wire.h - the socket under a TLS connection.
 *
 * OpenSSL reads and writes it as it would with its own socket BIO. Besides, records can be
 * made now and sent later: those of many connections cost less in a row than with a system
 * call after each, which pushes OpenSSL out of the processor's caches. */
#ifndef RK_RUKUND_WIRE_H
#define RK_RUKUND_WIRE_H

#include "base/bytes.h"

#include <openssl/ssl.h>

struct rk_wire {
    int fd;
    bool is_at_end;
    struct rk_buf *sealed; /* during rk_wire_seal */
    struct rk_buf rest;    /* of rk_wire_send; it leaves before anything else */
};

/* One serves many wires, and is freed after them by BIO_meth_free. NULL: no memory. */
BIO_METHOD *rk_wire_method_new(void);
/* ssl speaks through the wire from now on, which must not move. The socket stays the
 * caller's. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_wire_init(struct rk_wire *wire, const BIO_METHOD *method,
                                          SSL *ssl, int fd);
/* As SSL_write_ex once hands are shaken, but the records are appended to `to`. They are to
 * be given to rk_wire_send before ssl is used again, also after a failure. */
int rk_wire_seal(struct rk_wire *wire, SSL *ssl, struct rk_slice plain, struct rk_buf *to,
                 size_t *done);
/* Keeps what the socket does not take. Errors are rk_wire_drain's to tell. */
void rk_wire_send(struct rk_wire *wire, struct rk_slice records);
/* Sends what was kept. False: not all has left, as errno says. */
bool rk_wire_drain(struct rk_wire *wire);
/* After ssl was freed. */
void rk_wire_fini(struct rk_wire *wire);
#endif
