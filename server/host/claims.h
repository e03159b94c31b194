/* claims.h - detects a node that runs at the address of another cluster's member.
 *
 * A rebuilt machine that starts without --peers becomes a cluster of one. Clients reach it
 * at the member's address, and would get locks that are held in the real cluster. A claim
 * is a connection or frame with which a member of that cluster addresses this node as its
 * peer. While claims keep arriving, a cluster of one is misplaced and serves no client.
 *
 * A node that was set up on purpose only reports the claims: one that was restored from a
 * backup, has --peers, or has another cluster name than the dialer. */
#ifndef RK_HOST_CLAIMS_H
#define RK_HOST_CLAIMS_H

#include "host/host.h"

/* The caller authenticates the sender before it passes on a claim. */
struct rk_host_dialer {
    const char *name;
    bool
        has_other_cluster_name; /* this node has a cluster name, and the dialer's differs */
};

/* The node dialed this address for its member `to`, and was rejected. `cluster` is what
 * rk_host_claim_encode wrote there, or empty if that node is too old to say. */
void rk_host_claim_dial(struct rk_host *host, struct rk_host_dialer from, const char *to,
                        struct rk_slice cluster);
/* Looks for a claim in a frame that was given to rk_host_receive. */
void rk_host_claim_frame(struct rk_host *host, struct rk_host_dialer from,
                         struct rk_slice frame);

/* Appends this node's cluster ID if `to` is a member of it, and otherwise zeros. */
void rk_host_claim_encode(const struct rk_host *host, const char *to, struct rk_buf *out);

/* Why this node serves no client, as words that follow its name: it was removed, or it is
 * misplaced or a duplicate. NULL: it serves. The text is valid until the next call of the
 * host. */
const char *rk_host_out_of_service(const struct rk_host *host);
#endif
