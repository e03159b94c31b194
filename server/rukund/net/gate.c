#include "rukund/net/gate.h"

#include <errno.h>

static enum rk_gate_verdict close_with(int error_number)
{
    errno = error_number;
    return RK_GATE_CLOSE;
}

static bool is_outgoing(const struct rk_gate *gate)
{
    return gate->tls != NULL && gate->role == RK_TLS_CALLS_PEER;
}

static bool allows(const struct rk_gate *gate, struct rk_identity identity)
{
    switch (identity.kind) {
    case RK_IDENTITY_NONE: break;
    case RK_IDENTITY_PLAINTEXT: return gate->allows_plaintext;
    case RK_IDENTITY_ANONYMOUS: return !rk_tls_requires_certificate(gate->tls, gate->role);
    case RK_IDENTITY_CERTIFIED:
        return !is_outgoing(gate) || rk_tls_names(identity.certificate, gate->node);
    }
    return false;
}

/* The only source of RK_GATE_ADMIT. OpenSSL has been set up to enforce the same policy, but
 * admission does not depend on that. */
static enum rk_gate_verdict admit(struct rk_identity *out, const struct rk_gate *gate,
                                  struct rk_identity identity)
{
    if (!allows(gate, identity))
        return identity.kind == RK_IDENTITY_PLAINTEXT ? RK_GATE_NO_PLAINTEXT
                                                      : close_with(EACCES);
    *out = identity;
    return RK_GATE_ADMIT;
}

static enum rk_gate_verdict handshake(struct rk_identity *out, struct rk_tls_link *link,
                                      const struct rk_gate *gate)
{
    if (!rk_tls_shake(link)) return errno == EAGAIN ? RK_GATE_WAIT : RK_GATE_CLOSE;
    return admit(out, gate,
                 rk_tls_is_verified(link)
                     ? (struct rk_identity){RK_IDENTITY_CERTIFIED, link}
                     : (struct rk_identity){RK_IDENTITY_ANONYMOUS, NULL});
}

enum rk_status rk_gate_begin(struct rk_tls_link **link, const struct rk_gate *gate, int fd)
{
    return is_outgoing(gate) ? rk_tls_begin(link, gate->tls, gate->role, fd, gate->node)
                             : RK_OK;
}

enum rk_gate_verdict rk_gate_check(struct rk_identity *out, struct rk_tls_link **link,
                                   const struct rk_gate *gate, int fd)
{
    static const struct rk_identity plaintext = {RK_IDENTITY_PLAINTEXT, NULL};
    if (*link != NULL) return handshake(out, *link, gate);
    if (gate->tls == NULL && gate->allows_plaintext) return admit(out, gate, plaintext);
    switch (rk_tls_peek(fd)) {
    case RK_TLS_FIRST_NONE: return RK_GATE_WAIT;
    case RK_TLS_FIRST_PLAIN: return admit(out, gate, plaintext);
    case RK_TLS_FIRST_TLS:
        if (gate->tls == NULL) return RK_GATE_NO_TLS;
        if (rk_tls_begin(link, gate->tls, gate->role, fd, NULL) != RK_OK)
            return close_with(ENOMEM);
        return handshake(out, *link, gate);
    case RK_TLS_FIRST_END: break;
    }
    return close_with(ECONNRESET);
}

bool rk_identity_may_be_node(struct rk_identity identity, const char *node)
{
    return identity.kind == RK_IDENTITY_PLAINTEXT ||
           (identity.kind == RK_IDENTITY_CERTIFIED &&
            rk_tls_names(identity.certificate, node));
}
