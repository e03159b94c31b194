/* offers.h - decides whether a newer member table from a peer belongs to this history.
 *
 * After all nodes have returned to volume snapshots, a member that joined later still has
 * the cluster's ID, and a table with a higher version. A node therefore takes tables from
 * its log or from the leader of group 0. It takes another peer's only when it has long had
 * no leader, because it may then not know the leader's name. */
#ifndef RK_HOST_NODE_OFFERS_H
#define RK_HOST_NODE_OFFERS_H

#include "host/host.h"

struct rk_node;
struct rk_member;

/* A newer table that a peer has sent while this node had a leader. */
struct rk_offer {
    uint64_t digest;   /* 0: unused */
    uint64_t since_ms; /* boot time */
    bool is_abandoned; /* the leader has long been without it, so it is never taken */
};

struct rk_offers {
    uint64_t led_ms; /* the last boot time with a leader */
    /* The last one after an election timeout without a leader. A transfer takes less. */
    uint64_t outage_ms;
    struct rk_offer recent[RK_HOST_PEERS_MAX];
    uint32_t next; /* the place that is reused next */
};

void rk_offers_beat(struct rk_node *node);
/* `from` is the sender, or NULL if it is not a member. The table is newer than this
 * node's. */
bool rk_offers_accept(struct rk_node *node, const struct rk_member *from,
                      struct rk_slice table);
#endif
