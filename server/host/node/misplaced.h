/* misplaced.h - decides from the claims of another cluster that this node is misplaced.
 * host/claims.h explains the terms. */
#ifndef RK_HOST_NODE_MISPLACED_H
#define RK_HOST_NODE_MISPLACED_H

#include "host/claims.h"
#include "host/node/node.h"

enum { RK_MISPLACED_TEXT_SIZE = 288 };

/* A series of claims without a long gap. Times are boot times. */
struct rk_claims {
    uint64_t first_ms, last_ms;
    uint64_t counted_ms;
    uint32_t count; /* of claims that were well apart; 0: there is no series */
    bool began_before_bootstrap;
    bool is_only_reported; /* the node was set up on purpose */
    char from[RK_HOST_NAME_MAX + 1], to[RK_HOST_NAME_MAX + 1]; /* of the last one */
    char verdict[RK_MISPLACED_TEXT_SIZE];                      /* "": none yet */
};

/* cluster is NULL if the sender did not name it. */
void rk_node_claimed(struct rk_node *node, struct rk_host_dialer from, const char *to,
                     const struct rk_cluster_id *cluster);
/* With each heartbeat, and when the node has bootstrapped. */
void rk_node_claims_check(struct rk_node *node);
/* See rk_host_out_of_service. NULL: the node is not misplaced. */
const char *rk_node_misplaced(const struct rk_node *node);
/* The same text for a node that keeps serving, or NULL. */
const char *rk_node_dialed(const struct rk_node *node);

/* See host/claims.h. */
void rk_node_claim_encode(const struct rk_node *node, const char *to, struct rk_buf *out);
void rk_node_claim_frame(struct rk_node *node, struct rk_host_dialer from,
                         struct rk_slice frame);
#endif
