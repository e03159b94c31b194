#include "host/node/node_internal.h"

/* The clocks of the nodes, as far as they are heard. */

enum { CLOCK_STEP_MS = 250 }; /* more than clocks drift between two frames */

/* After a step of this node's clock, an older sample would make the peer seem to have
 * stepped too. */
static bool has_stepped_since_frame(const struct rk_loop *loop,
                                    const struct rk_member *member)
{
    uint64_t step = loop->now.wall_ms - rk_loop_now(loop) - member->own_epoch_ms;
    return step > CLOCK_STEP_MS && 0 - step > CLOCK_STEP_MS;
}

/* The median of (wall clock - ours) over the nodes heard lately, this one included. False
 * if these are no majority, or this node's clock has just stepped. The lower one of two
 * middles: never ahead of half of them. */
bool rk_node_median_lead(const struct rk_node *node, int64_t *out)
{
    const struct rk_loop *loop = node->loop;
    int64_t leads[RK_HOST_PEERS_MAX];
    uint32_t count = 0, members = 0;
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *member = node->members[i];
        if (member->number == 0 || member->disk == 0) continue;
        members++;
        if (member != node->self &&
            (member->heard_ms == 0 ||
             rk_loop_now(loop) - member->heard_ms > 2 * loop->election_timeout_ms))
            continue;
        if (member != node->self && has_stepped_since_frame(loop, member)) return false;
        int64_t lead = member == node->self ? 0 : member->wall_lead_ms;
        uint32_t at = count++;
        for (; at > 0 && leads[at - 1] > lead; at--)
            leads[at] = leads[at - 1];
        leads[at] = lead;
    }
    if (count <= members / 2) return false;
    *out = leads[(count - 1) / 2];
    return true;
}

/* Unsigned, since a peer may say what it likes. */
static bool is_near(int64_t a, int64_t b)
{
    uint64_t apart = a > b ? (uint64_t)a - (uint64_t)b : (uint64_t)b - (uint64_t)a;
    return apart <= RK_HOST_CLOCK_MAX_MS;
}

bool rk_node_is_clock_fit(const struct rk_node *node, const struct rk_member *member)
{
    int64_t median;
    int64_t lead = member == node->self ? 0 : member->wall_lead_ms;
    return !rk_node_median_lead(node, &median) || is_near(lead, median);
}

void rk_node_clock_check(struct rk_node *node)
{
    struct rk_loop *loop = node->loop;
    int64_t lead;
    if (!rk_node_median_lead(node, &lead)) return;
    bool is_off = !is_near(lead, 0);
    if (is_off != node->is_clock_off) {
        if (is_off)
            rk_loop_log(loop, RK_LOG_ERROR,
                        "this node's clock is %lld ms off the median of the other nodes; "
                        "it will not lead until the clock is synchronized",
                        (long long)-lead);
        else
            rk_loop_log(loop, RK_LOG_INFO,
                        "this node's clock is back in sync with the other nodes");
    }
    node->is_clock_off = is_off;
}
