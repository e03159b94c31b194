/* gate.h - decides whether a connection may speak to a protocol, and who its other end is.
 *
 * Every stream passes a gate before a protocol sees any of its bytes. The gate tells TLS
 * from plaintext, completes the handshake, and compares the result with the listener's
 * policy. It consumes no byte that is meant for the protocol. Loop thread only. */
#ifndef RK_RUKUND_GATE_H
#define RK_RUKUND_GATE_H

#include "rukund/net/tls.h"

/* The policy of one listener or outgoing connection. A zeroed gate admits nobody. */
struct rk_gate {
    struct rk_tls *tls; /* NULL: TLS is not offered */
    enum rk_tls_role role;
    bool allows_plaintext;
    const char *node; /* with RK_TLS_CALLS_PEER: the name that the other end must prove */
};

enum rk_identity_kind {
    RK_IDENTITY_NONE,      /* the connection has not passed a gate */
    RK_IDENTITY_PLAINTEXT, /* unknown, which the gate allows */
    RK_IDENTITY_ANONYMOUS, /* TLS without a certificate */
    RK_IDENTITY_CERTIFIED, /* TLS with a verified certificate */
};

/* Who the other end is. It is valid until the stream closes. */
struct rk_identity {
    enum rk_identity_kind kind;
    const struct rk_tls_link *certificate; /* NULL unless RK_IDENTITY_CERTIFIED */
};

enum rk_gate_verdict {
    RK_GATE_WAIT,
    RK_GATE_ADMIT,
    RK_GATE_NO_PLAINTEXT, /* not allowed here; a fixed response can still be sent */
    RK_GATE_NO_TLS,       /* not offered here; likewise */
    RK_GATE_CLOSE,        /* errno has the reason; EPROTO: see rk_tls_reason */
};

/* Starts the handshake of an outgoing connection, so that nothing is sent in plaintext.
 * It does nothing for other gates. The caller owns *link. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_gate_begin(struct rk_tls_link **link,
                                           const struct rk_gate *gate, int fd);
/* Call this whenever the socket is readable, until the verdict is not RK_GATE_WAIT. *link
 * is set when a handshake begins, and *out only with RK_GATE_ADMIT. */
enum rk_gate_verdict rk_gate_check(struct rk_identity *out, struct rk_tls_link **link,
                                   const struct rk_gate *gate, int fd);

/* Whether the other end may speak as that node. */
bool rk_identity_may_be_node(struct rk_identity identity, const char *node);
#endif
