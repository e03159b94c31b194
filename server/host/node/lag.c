/* Replication lag. Only a leader can measure it, and one node usually leads all groups, so
 * nodes share their measurements in the node status section. */
#include "host/node/node_internal.h"

/* The highest lag of the member in the groups that this node leads. */
static uint64_t measure(const struct rk_node *node, const struct rk_member *member)
{
    uint64_t highest = UINT64_MAX;
    for (uint32_t id = 0; id <= node->loop->group_count; id++) {
        struct rk_raft_status status;
        if (!rk_group_is_leader(node->groups[id].of)) continue;
        rk_raft_status(rk_group_raft(node->groups[id].of), &status);
        for (uint32_t k = 0; k < status.progress_count; k++) {
            uint64_t match = status.progress[k].match;
            uint64_t lag = status.last_index > match ? status.last_index - match : 0;
            if (status.progress[k].id != member->number) continue;
            if (highest == UINT64_MAX || lag > highest) highest = lag;
        }
    }
    return highest;
}

uint64_t rk_member_lag(const struct rk_node *node, const struct rk_member *member)
{
    if (!node->loop->is_running) return UINT64_MAX;
    uint64_t lag = measure(node, member);
    if (lag != UINT64_MAX) return lag;
    if (rk_loop_now(node->loop) < member->lag_until_ms) return member->lag;
    /* Until the first report arrives, only the lag of a leader is known. */
    return member == rk_node_leader(node, node->groups[0].of) ? 0 : UINT64_MAX;
}

void rk_node_lags_encode(const struct rk_node *node, struct rk_buf *out)
{
    rk_buf_varint(out, node->member_count);
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *member = node->members[i];
        rk_buf_varint(out, member->number);
        /* UINT64_MAX wraps to 0, which means unknown. */
        rk_buf_varint(out, node->loop->is_running ? measure(node, member) + 1 : 0);
    }
}

void rk_node_lags_receive(struct rk_node *node, struct rk_reader *in)
{
    enum { FRESH_MS = 3000 };
    uint64_t count = rk_read_varint(in);
    for (uint64_t i = 0; i < count && !in->is_failed; i++) {
        struct rk_member *member = rk_node_member_by_number(node, rk_read_varint(in));
        uint64_t code = rk_read_varint(in);
        if (in->is_failed || member == NULL || code == 0) continue;
        member->lag = code - 1;
        member->lag_until_ms = rk_loop_now(node->loop) + FRESH_MS;
    }
}
