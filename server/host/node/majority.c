#include "host/node/majority.h"

#include "host/node/node_internal.h"

#include <stdio.h>

uint64_t rk_majority_probe(struct rk_node_group *group)
{
    const struct rk_slice empty = RK_SLICE_EMPTY;
    uint64_t index = 0;
    return rk_raft_propose(rk_group_mutable_raft(group->of), &empty, 1, &index) == RK_OK
               ? index
               : 0;
}

bool rk_majority_counts(const struct rk_majority *check, uint64_t number)
{
    const struct rk_member *member = rk_node_member_by_number(check->group->node, number);
    return member != NULL && member != check->absent &&
           (check->is_repair || !member->is_damaged) &&
           (check->confirmed == NULL || rk_numbers_have(check->confirmed, number)) &&
           rk_health_is_acking(check->group, member);
}

bool rk_majority_is_without(const struct rk_node_group *group,
                            const struct rk_member *member)
{
    return member != rk_node_leader(group->node, group->of) &&
           (member->is_damaged || !rk_health_is_acking(group, member));
}

/* The size of the largest subset whose members all reach each other. One member that
 * reaches a majority is not enough, because its log may be too short to win an election. */
static uint32_t linked_count(const struct rk_node *node,
                             const struct rk_member *const *members, uint32_t count)
{
    uint32_t links[RK_HOST_PEERS_MAX] = {0}, largest = 0;
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t k = 0; k < count; k++)
            if (rk_health_can_elect(node, members[i], members[k])) links[i] |= 1u << k;
    for (uint32_t set = (1u << count) - 1; set != 0 && largest < count; set--) {
        uint32_t common = set, size = (uint32_t)__builtin_popcount(set);
        for (uint32_t i = 0; i < count; i++)
            if ((set >> i & 1) != 0) common &= links[i];
        if (common == set && size > largest) largest = size;
    }
    return largest;
}

/* --- reasons ------------------------------------------------------------------------- */

/* Names the voter that is in the worst condition. False: all of them are healthy. */
static bool explain_health(char *out, const struct rk_majority *check,
                           const struct rk_raft_members *voters)
{
    const struct rk_node *node = check->group->node;
    const struct rk_member *worst = NULL;
    enum rk_health worst_health = RK_HEALTH_OK;
    for (uint32_t i = 0; i < voters->count; i++) {
        const struct rk_member *member = rk_node_member_by_number(node, voters->ids[i]);
        if (member == NULL || member == check->absent) continue;
        enum rk_health health = rk_health_of(node, member);
        if (health != RK_HEALTH_PARTITIONED && health != RK_HEALTH_LINK_SLOW &&
            rk_majority_counts(check, member->number))
            continue;
        if (health == RK_HEALTH_OK && rk_group_has_leader(check->group->of) &&
            !rk_majority_counts(check, member->number))
            health = RK_HEALTH_BEHIND;
        if (health == RK_HEALTH_OK || (worst != NULL && health >= worst_health)) continue;
        worst = member;
        worst_health = health;
    }
    if (worst != NULL) rk_health_print(out, node, worst, worst_health, true);
    return worst != NULL;
}

static bool explain_change(char *out, const struct rk_majority *check)
{
    const struct rk_raft_conf_state *conf = rk_group_conf(check->group->of);
    for (uint32_t i = 0; i < check->table->count; i++) {
        const struct rk_member_row *row = &check->table->rows[i];
        if (row->wish != RK_MEMBER_LEAVING || !rk_conf_has_voter(conf, row->number) ||
            (check->absent != NULL && row->number == check->absent->number))
            continue;
        bool is_replaced = rk_member_table_find(check->table, row->name) != NULL;
        (void)snprintf(out, RK_HOST_WHY_SIZE, "node %.*s is being %s", (int)row->name.size,
                       (const char *)row->name.data,
                       is_replaced ? "replaced; start it with an empty data directory and "
                                     "wait until it is a voter"
                                   : "removed; wait until that is complete");
        return true;
    }
    return false;
}

static void explain(char *why, const struct rk_majority *check,
                    const struct rk_raft_members *voters, uint32_t working)
{
    char cause[RK_HOST_WHY_SIZE] = "add a voter first";
    if (!explain_health(cause, check, voters) && !explain_change(cause, check) &&
        !rk_group_has_leader(check->group->of))
        (void)snprintf(cause, sizeof(cause), "group %u has no leader; retry",
                       check->group->id);
    (void)snprintf(why, RK_HOST_WHY_SIZE,
                   "the remaining voters would not form a majority (%u of %u): %.180s",
                   working, voters->count, cause);
}

/* --- checks -------------------------------------------------------------------------- */

bool rk_majority_holds(const struct rk_majority *check,
                       const struct rk_raft_members *voters, char *why)
{
    const struct rk_node *node = check->group->node;
    const struct rk_member *members[RK_HOST_PEERS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < node->member_count; i++)
        if (rk_members_have(voters, node->members[i]->number) &&
            rk_majority_counts(check, node->members[i]->number))
            members[count++] = node->members[i];
    uint32_t working = linked_count(node, members, count);
    if (working > voters->count / 2) return true;
    if (why != NULL) explain(why, check, voters, working);
    return false;
}

static void voters_add(struct rk_raft_members *voters, uint64_t number)
{
    if (voters->count < RK_RAFT_MEMBERS_MAX) voters->ids[voters->count++] = number;
}

/* The group's leader may be proposing a step at this moment. These are the voters if the
 * steps that weaken the group take effect, and those that strengthen it do not. */
static struct rk_raft_members weakest_voters(const struct rk_majority *check,
                                             bool has_promotions)
{
    const struct rk_raft_members *now = &rk_group_conf(check->group->of)->voters;
    struct rk_raft_members voters = {0};
    for (uint32_t i = 0; i < now->count; i++) {
        const struct rk_member_row *row = rk_member_table_number(check->table, now->ids[i]);
        if (row == NULL || row->wish != RK_MEMBER_LEAVING ||
            !rk_majority_counts(check, row->number))
            voters_add(&voters, now->ids[i]);
    }
    for (uint32_t i = 0; has_promotions && i < check->table->count; i++) {
        const struct rk_member_row *row = &check->table->rows[i];
        if (row->wish == RK_MEMBER_VOTER && row->disk != 0 &&
            !rk_members_have(now, row->number) && !rk_majority_counts(check, row->number) &&
            rk_node_predecessor(check->group, check->table, row) == 0)
            voters_add(&voters, row->number);
    }
    return voters;
}

bool rk_majority_survives_loss(const struct rk_majority *check, bool is_final, char *why)
{
    const struct rk_raft_conf_state *conf = rk_group_conf(check->group->of);
    const struct rk_raft_members voters =
        check->is_repair ? conf->voters : weakest_voters(check, is_final);
    uint64_t number = check->absent->number;
    return (!rk_members_have(&voters, number) || rk_majority_holds(check, &voters, why)) &&
           (!rk_members_have(&conf->voters_outgoing, number) ||
            rk_majority_holds(check, &conf->voters_outgoing, why));
}

bool rk_majority_survives_removal(const struct rk_majority *check, char *why)
{
    const struct rk_node *node = check->group->node;
    const struct rk_raft_members *now = &rk_group_conf(check->group->of)->voters;
    struct rk_raft_members voters = {0};
    if (!rk_members_have(now, check->absent->number)) return true;
    /* Removing an unreachable voter always helps, even if it is not enough by itself. */
    if (check->is_repair && !rk_health_are_linked(node, node->self, check->absent))
        return true;
    for (uint32_t i = 0; i < check->table->count; i++) {
        const struct rk_member_row *row = &check->table->rows[i];
        if (row->wish != RK_MEMBER_VOTER || row->number == check->absent->number) continue;
        uint64_t predecessor = rk_node_predecessor(check->group, check->table, row);
        /* A node gets no vote before it works, but a replaced one keeps its vote so long.
         */
        if (rk_members_have(now, row->number) || rk_majority_counts(check, row->number))
            voters_add(&voters, row->number);
        else if (predecessor != 0)
            voters_add(&voters, predecessor);
    }
    return rk_majority_holds(check, &voters, why);
}

bool rk_node_can_stop(const struct rk_node *node, const struct rk_member *member,
                      char why[RK_HOST_WHY_SIZE])
{
    struct rk_member_table table;
    if (!node->loop->is_running || node->is_removed ||
        rk_member_table_decode(&table, rk_buf_slice(&node->table)) != RK_OK) {
        (void)snprintf(why, RK_HOST_WHY_SIZE, "node %s is not a member; ask another node",
                       node->loop->name);
        return false;
    }
    if (member->is_tls_unusable && rk_health_hears(node, member)) {
        (void)snprintf(
            why, RK_HOST_WHY_SIZE,
            "node %s has unusable TLS files, and would not work after a restart; "
            "its log has the cause",
            member->name);
        return false;
    }
    for (uint32_t id = 0; id <= node->loop->group_count; id++) {
        /* A new node has no configuration, or an old one, until it finds itself in it. */
        const struct rk_raft_conf_state *conf = rk_group_conf(node->groups[id].of);
        if (!node->is_caught_up && member != node->self &&
            !rk_conf_has_voter(conf, node->self->number) &&
            !rk_members_have(&conf->learners, node->self->number)) {
            (void)snprintf(why, RK_HOST_WHY_SIZE,
                           "node %s is still joining; ask another node", node->loop->name);
            return false;
        }
        const struct rk_majority check = {
            .group = &node->groups[id],
            .table = &table,
            .absent = member,
            .is_repair = rk_majority_is_without(&node->groups[id], member),
        };
        if (!rk_majority_survives_loss(&check, false, why)) return false;
    }
    return true;
}
