/* Checks a membership command on the leader of group 0, before it enters the log.
 *
 * The check uses what this node observes, so it cannot be part of the state machine. The
 * command waits for the members to store a probe entry. It is rejected only after they have
 * had time for that, so a recent election or restart does not fail it. */
#include "host/node/majority.h"
#include "host/node/node_internal.h"

#include "base/mutant.h"

/* The member whose vote the command takes away, or NULL. A promotion takes none. Adding a
 * name that is still being removed does: the old node then stops at once, as if replaced.
 */
static const struct rk_member *loser_of(const struct rk_node *node,
                                        struct rk_member_table *table,
                                        const struct rk_request *request)
{
    const struct rk_member *member = rk_node_member_by_name(node, request->name);
    bool is_member = rk_member_table_find(table, request->name) != NULL;
    if (member == NULL || member->number == 0 || request->op == RK_OP_CLUSTER_PROMOTE)
        return NULL;
    return is_member == (request->op != RK_OP_CLUSTER_ADD) ? member : NULL;
}

/* The state machine rejects the removal of the last voter, with its own message. */
static bool is_last_voter(const struct rk_member_table *table, uint64_t number)
{
    for (uint32_t i = 0; i < table->count; i++) {
        const struct rk_member_row *row = &table->rows[i];
        if (row->number != number && row->wish == RK_MEMBER_VOTER && row->disk != 0)
            return false;
    }
    return true;
}

/* has_waited: no leader can still be taking a step that counts on a member which has failed
 * to store the probe. */
static bool is_safe(const struct rk_node *node, const struct rk_request *request,
                    const struct rk_numbers *confirmed, bool has_waited, char *why)
{
    struct rk_member_table table;
    if (rk_member_table_decode(&table, rk_buf_slice(&node->table)) != RK_OK) return true;
    const struct rk_member *loser = loser_of(node, &table, request);
    bool is_removal = request->op == RK_OP_CLUSTER_REMOVE;
    if (loser == NULL || (is_removal && is_last_voter(&table, loser->number))) return true;
    bool has_failed =
        has_waited && (loser->is_damaged || !rk_numbers_have(confirmed, loser->number));
    for (uint32_t id = 0; id <= node->loop->group_count; id++) {
        const struct rk_majority check = {
            .group = &node->groups[id],
            .table = &table,
            .absent = loser,
            .confirmed = confirmed,
            .is_repair = has_failed && rk_majority_is_without(&node->groups[id], loser),
        };
        if (is_removal ? !rk_majority_survives_removal(&check, why)
                       : !rk_majority_survives_loss(&check, true, why))
            return false;
    }
    return true;
}

/* A rejection with its reason must arrive before the caller's deadline. */
static bool is_wait_over(const struct rk_node *node, const struct rk_call *call)
{
    uint64_t waited_ms = rk_loop_now(node->loop) - call->led_ms;
    return waited_ms > rk_health_window_ms(node) ||
           call->led_ms + 2 * waited_ms >= call->deadline_ms;
}

bool rk_node_approve_change(struct rk_node *node, struct rk_call *call,
                            const struct rk_request *request)
{
    struct rk_node_group *group = &node->groups[0];
    struct rk_numbers confirmed = {0};
    char why[RK_HOST_WHY_SIZE];
    if (RK_MUTANT(majority_by_table)) return true;
    /* A leader that has just replaced itself leaves further commands to its successor. */
    if (node->is_removed) return false;
    if (call->led_ms == 0 || call->led_ms < rk_group_changed_ms(group->of)) {
        call->led_ms = rk_loop_now(node->loop);
        call->min_index = 0;
    }
    if (call->min_index != 0) confirmed = rk_health_holders(group, call->min_index);
    bool has_waited = call->min_index != 0 && is_wait_over(node, call);
    if (is_safe(node, request, &confirmed, has_waited, why)) return true;
    if (call->min_index == 0) call->min_index = rk_majority_probe(group);
    if (has_waited)
        rk_call_fail(call, RK_EINVAL, "cannot %s node %.*s: %s",
                     request->op == RK_OP_CLUSTER_ADD      ? "add"
                     : request->op == RK_OP_CLUSTER_REMOVE ? "remove"
                                                           : "replace",
                     (int)request->name.size, (const char *)request->name.data, why);
    return false;
}
