/* Decides when a node that has started can accept every operation. The node must have
 * applied what was committed before its start, and the machine version that all members
 * support.
 *
 * The result is kept until the process exits, so the last step of a rolling upgrade does
 * not make the nodes that were upgraded earlier unready. */
#include "host/node/node_internal.h"

/* In election timeouts. A member may be down, and a leader may be cut off from a member
 * that this node hears. Neither may keep a working node unready forever. */
enum { SILENT_MEMBER_WAIT = 1, VERSION_WAIT = 10 };

bool rk_node_has_applied(struct rk_node *node)
{
    bool has_applied = true;
    for (uint32_t id = 0; id <= node->loop->group_count; id++) {
        uint64_t *round = &node->groups[id].catch_up_round;
        if (*round == 0) *round = rk_shard_fresh_ask(node->shard, id);
        has_applied &= rk_shard_fresh_seen(node->shard, id) >= *round;
    }
    return has_applied;
}

static bool expects_version(const struct rk_node_group *group, uint64_t waited_ms)
{
    const struct rk_loop *loop = group->loop;
    uint32_t version;
    bool is_known = rk_node_version_common(group, &version);
    if (!rk_machine_can_serve(rk_group_machine(group->of))) return true;
    if (version <= rk_machine_version(rk_group_machine(group->of))) return false;
    return waited_ms < (uint64_t)loop->election_timeout_ms *
                           (is_known ? VERSION_WAIT : SILENT_MEMBER_WAIT);
}

void rk_node_readiness_check(struct rk_node *node)
{
    const struct rk_loop *loop = node->loop;
    if (node->is_caught_up || node->is_removed) return;
    if (node->self->condition.is_paused || !rk_node_has_applied(node) ||
        rk_machine_members(rk_group_machine(node->groups[0].of)).size == 0)
        return;
    if (node->applied_ms == 0) node->applied_ms = rk_loop_now(loop);
    for (uint32_t id = 0; id <= loop->group_count; id++)
        if (expects_version(&node->groups[id], rk_loop_now(loop) - node->applied_ms))
            return;
    node->is_caught_up = true;
}

bool rk_node_is_caught_up(const struct rk_node *node)
{
    return node->is_caught_up;
}
