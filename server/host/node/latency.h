/* latency.h - which links are too slow to elect a leader.
 *
 * A follower behind such a link still replicates, so the log does not reveal it. Each node
 * status section therefore has a timestamp, which the receiver returns in its own. */
#ifndef RK_HOST_NODE_LATENCY_H
#define RK_HOST_NODE_LATENCY_H

#include "host/node/health.h"

struct rk_member_latency {
    uint64_t stamp_ms;      /* its last timestamp, in its own boot time; 0: none */
    uint64_t received_ms;   /* boot time at which that arrived */
    uint64_t late_ms;       /* boot time since which every round trip was late, or 0 */
    bool is_slow;           /* they have been late for longer than a pause can explain */
    struct rk_numbers slow; /* the members for which it reports the same */
};

/* The last fields of the node status section. `in` may be at its end. */
void rk_latency_encode(const struct rk_node *node, const struct rk_member *to,
                       struct rk_buf *out);
void rk_latency_receive(const struct rk_node *node, struct rk_member *from,
                        struct rk_reader *in);

/* Whether round trips between two members keep taking rk_loop_quorum_ticks or more. */
bool rk_latency_is_slow(const struct rk_node *node, const struct rk_member *one,
                        const struct rk_member *other);
#endif
