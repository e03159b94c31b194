/* tls_internal.h - what tls.c (files, whom to trust) and tls_link.c (a connection) share.
 */
#ifndef RK_RUKUND_TLS_INTERNAL_H
#define RK_RUKUND_TLS_INTERNAL_H

#include "base/list.h"
#include "pem/pem.h"
#include "rukund/net/tls.h"
#include "rukund/net/wire.h"

struct rk_tls {
    struct rk_tls_files files; /* of own */
    char *own[RK_TLS_FILES];
    struct rk_pem_seen seen[RK_TLS_FILES];
    SSL_CTX *roles[RK_TLS_ROLES];
    struct rk_tls_life life;
    struct rk_list links;  /* struct rk_tls_link */
    struct rk_list review; /* those that are still to be looked at */
    struct rk_list warm;   /* those that have buffers, who began to speak first is first */
    uint32_t warm_count;
    BIO_METHOD *wires;
    struct rk_buf sealed; /* during rk_tls_write_ahead */
};

struct rk_tls_link {
    SSL *ssl;
    struct rk_tls *tls;
    struct rk_list warm; /* in tls->warm */
    size_t ahead_size;   /* written ahead, and not yet told by rk_tls_write */
    bool is_used;        /* since the last rk_tls_rest */
    bool is_ready;       /* hands were shaken */
    bool has_failed;
    bool has_more;
    bool awaits_read;
    struct rk_wire wire;
    struct rk_list link; /* in tls->links or tls->review */
    enum rk_tls_role role;
    const char *node; /* that was called, while shaking hands; or NULL */
    char reason[160];
};

/* Whether it is a certificate of that node. */
bool rk_tls_has_name(X509 *cert, const char *node);
#endif
