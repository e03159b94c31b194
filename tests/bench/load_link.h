/* load_link.h - one connection of the load generator, with TLS or without.
 *
 * Whatever fails ends the program. */
#ifndef RK_BENCH_LOAD_LINK_H
#define RK_BENCH_LOAD_LINK_H

#include "rukund/net/wire.h"

struct trust {
    SSL_CTX *context; /* NULL: plain text */
    BIO_METHOD *wires;
};

struct link {
    int fd;
    SSL *ssl; /* NULL: plain text */
    struct rk_wire wire;
    struct rk_buf in;
    struct rk_buf out;
    struct rk_buf sealed; /* what was in out, as records of TLS */
    size_t sent_size;     /* of sealed; without TLS of out */
};

__attribute__((noreturn)) void die(const char *what, const char *why);

/* ca: the file of the authority. */
void trust_init(struct trust *trust, const char *ca);
/* address: "IPv4:port". The socket blocks, and hands are shaken. */
void link_init(struct link *link, const struct trust *trust, const char *address);
/* Appends to `in` what has come. False: the node has closed. */
bool link_read(struct link *link);
/* Makes records of `out`; for many links in a row it costs less than in link_flush. */
void link_seal(struct link *link);
/* Sends `out`. False: the socket is full. */
bool link_flush(struct link *link);
void link_fini(struct link *link);
#endif
