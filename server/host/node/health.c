#include "host/node/health.h"

#include "host/node/node_internal.h"

#include <stdio.h>

enum {
    REPORT_MS = 1000, /* between two node status sections */
    FLAG_STOPPING = 1,
    LAG_MAX = 1024, /* entries; used if the leader reports only the lag */
};

static const struct {
    const char *name, *text, *remedy;
    bool is_replaced; /* the remedy ends with the command that replaces the node */
} conditions[] = {
    [RK_HEALTH_OK] = {"ok", "", "", false},
    [RK_HEALTH_EMPTY] = {"empty", "has lost its data", "run", true},
    [RK_HEALTH_DOWN] = {"down", "is down", "start it, or if its data is lost, run", true},
    [RK_HEALTH_ONE_WAY] = {"one_way", "is reachable in one direction only",
                           "check its peer address and the firewalls", false},
    [RK_HEALTH_CORRUPT] = {"corrupt", "has corrupt data", "run", true},
    [RK_HEALTH_OUTDATED] = {"outdated", "has lost writes and has not caught up yet",
                            "start all other voters", false},
    [RK_HEALTH_STOPPING] = {"stopping", "is stopping", "start it again", false},
    [RK_HEALTH_DISK_HUNG] = {"disk_hung", "cannot write because its disk hangs",
                             "check its disk", false},
    [RK_HEALTH_PAUSED] = {"paused", "has stopped replicating for lack of memory or disk",
                          "free space on it", false},
    [RK_HEALTH_DISK_LOW] = {"disk_low", "is low on disk space", "free space on it", false},
    [RK_HEALTH_DISK_SLOW] = {"disk_slow", "has a slow disk", "check its disk", false},
    [RK_HEALTH_THROTTLED] = {"throttled", "keeps stalling", "check its CPU and swap",
                             false},
    [RK_HEALTH_BEHIND] = {"behind", "is not up to date", "wait until it has caught up",
                          false},
    [RK_HEALTH_PARTITIONED] = {"partitioned", "cannot exchange messages with node ",
                               "check the network between them", false},
    [RK_HEALTH_LINK_SLOW] = {"link_slow", "has a slow link to node ",
                             "check the network between them", false},
};

bool rk_numbers_have(const struct rk_numbers *set, uint64_t number)
{
    for (uint32_t i = 0; i < set->count; i++)
        if (set->numbers[i] == number) return true;
    return false;
}

void rk_numbers_add(struct rk_numbers *set, uint64_t number)
{
    if (set->count < RK_HOST_PEERS_MAX) set->numbers[set->count++] = number;
}

/* Returns whether the set has changed. */
static bool numbers_update(struct rk_numbers *set, const struct rk_numbers *next)
{
    if (set->count == next->count &&
        memcmp(set->numbers, next->numbers, set->count * sizeof(set->numbers[0])) == 0)
        return false;
    *set = *next;
    return true;
}

/* --- round trips --------------------------------------------------------------------- */

/* Two followers exchange nothing but their status sections. */
uint64_t rk_health_window_ms(const struct rk_node *node)
{
    return (uint64_t)REPORT_MS + node->loop->heartbeat_ms + node->loop->election_timeout_ms;
}

static bool is_recent(const struct rk_node *node, uint64_t time_ms)
{
    return time_ms != 0 && rk_loop_now(node->loop) - time_ms <= rk_health_window_ms(node);
}

bool rk_health_hears(const struct rk_node *node, const struct rk_member *member)
{
    return member == node->self || is_recent(node, member->heard_ms);
}

static bool is_empty(const struct rk_node *node, const struct rk_member *member)
{
    return member->health.empty_ms > member->heard_ms &&
           is_recent(node, member->health.empty_ms);
}

static bool is_reached(const struct rk_node *node, const struct rk_member *member)
{
    return is_recent(node, member->heard_ms) && !is_empty(node, member) &&
           member->links[RK_LINK_CONTROL].is_up && member->links[RK_LINK_BULK].is_up;
}

static bool reaches(const struct rk_node *node, const struct rk_member *from,
                    const struct rk_member *to)
{
    if (from == node->self) return is_reached(node, to);
    return !from->health.has_report || rk_numbers_have(&from->health.reached, to->number);
}

bool rk_health_are_linked(const struct rk_node *node, const struct rk_member *one,
                          const struct rk_member *other)
{
    return one == other || (reaches(node, one, other) && reaches(node, other, one));
}

bool rk_health_can_elect(const struct rk_node *node, const struct rk_member *one,
                         const struct rk_member *other)
{
    return rk_health_are_linked(node, one, other) && !rk_latency_is_slow(node, one, other);
}

void rk_health_check(struct rk_node *node)
{
    struct rk_member_health *own = &node->self->health;
    struct rk_numbers reached = {0};
    if (node->is_removed) return;
    for (uint32_t i = 0; i < node->member_count; i++)
        if (node->members[i] != node->self && is_reached(node, node->members[i]))
            rk_numbers_add(&reached, node->members[i]->number);
    if (!numbers_update(&own->reached, &reached) && own->is_stopping == node->is_stopping)
        return;
    own->is_stopping = node->is_stopping;
    rk_node_tell(node);
}

/* --- acknowledgments ----------------------------------------------------------------- */

struct rk_numbers rk_health_holders(const struct rk_node_group *group, uint64_t index)
{
    struct rk_numbers holders = {0};
    struct rk_raft_status status;
    rk_raft_status(rk_group_raft(group->of), &status);
    for (uint32_t i = 0; i < status.progress_count; i++) {
        const struct rk_raft_progress *progress = &status.progress[i];
        const struct rk_member *member =
            rk_node_member_by_number(group->node, progress->id);
        if (member != NULL && rk_member_is_up(group->node, member) &&
            progress->state == RK_RAFT_REPLICATE && progress->match >= index)
            rk_numbers_add(&holders, member->number);
    }
    return holders;
}

/* A member has one to two election timeouts to store a committed entry. A new leader counts
 * only those that have stored its first entry. Returns whether the result has changed. */
static bool measure(struct rk_node_group *group)
{
    struct rk_group_health *health = &group->health;
    const struct rk_raft *raft = rk_group_raft(group->of);
    uint64_t now = rk_loop_now(group->loop), commit = rk_raft_committed(raft);
    bool is_new = health->term != rk_raft_term(raft);
    if (is_new || now >= health->next_ms) {
        health->due_index = is_new ? commit : health->next_index;
        health->next_index = commit;
        health->next_ms = now + group->loop->election_timeout_ms;
        health->term = rk_raft_term(raft);
    }
    const struct rk_numbers acking = rk_health_holders(group, health->due_index);
    return numbers_update(&health->acking, &acking) || is_new;
}

static bool is_measured_here(const struct rk_node_group *group)
{
    return rk_raft_has_committed_in_term(rk_group_raft(group->of));
}

static bool keeps_up(const struct rk_node_group *group, const struct rk_member *member)
{
    const struct rk_node *node = group->node;
    const struct rk_member *leader = rk_node_leader(node, group->of);
    if (leader == NULL || !rk_health_are_linked(node, node->self, leader)) return false;
    if (leader == node->self || leader->health.has_report)
        return group->health.term == rk_raft_term(rk_group_raft(group->of)) &&
               rk_numbers_have(&group->health.acking, member->number);
    return rk_node_group_knows(group, member->number) &&
           !member->condition.is_catching_up &&
           (rk_loop_now(node->loop) >= member->lag_until_ms || member->lag <= LAG_MAX);
}

/* The flags matter in an idle group, where such a member has every entry. */
bool rk_health_is_acking(const struct rk_node_group *group, const struct rk_member *member)
{
    return rk_health_are_linked(group->node, group->node->self, member) &&
           !rk_member_is_impaired(member) && !member->condition.is_disk_hung &&
           !member->health.is_stopping && !member->is_outdated && keeps_up(group, member);
}

static bool lags(const struct rk_node *node, const struct rk_member *member)
{
    for (uint32_t id = 0; id <= node->loop->group_count; id++) {
        const struct rk_node_group *group = &node->groups[id];
        if (rk_group_has_leader(group->of) && rk_node_group_knows(group, member->number) &&
            !keeps_up(group, member))
            return true;
    }
    return false;
}

void rk_health_beat(struct rk_node *node)
{
    bool has_changed = false;
    for (uint32_t id = 0; id <= node->loop->group_count; id++)
        if (is_measured_here(&node->groups[id])) has_changed |= measure(&node->groups[id]);
    for (uint32_t i = 0; i < node->member_count; i++) {
        struct rk_member *member = node->members[i];
        if (!lags(node, member))
            member->health.behind_ms = 0;
        else if (member->health.behind_ms == 0)
            member->health.behind_ms = rk_loop_now(node->loop);
    }
    if (has_changed) rk_node_tell(node);
}

/* --- reports ------------------------------------------------------------------------- */

void rk_numbers_encode(struct rk_buf *out, const struct rk_numbers *set)
{
    rk_buf_varint(out, set->count);
    for (uint32_t i = 0; i < set->count; i++)
        rk_buf_varint(out, set->numbers[i]);
}

struct rk_numbers rk_numbers_decode(struct rk_reader *in)
{
    struct rk_numbers set = {0};
    for (uint64_t left = rk_read_varint(in); left > 0 && !in->is_failed; left--)
        rk_numbers_add(&set, rk_read_varint(in));
    return set;
}

static bool is_reported(const struct rk_node_group *group)
{
    return group->loop->is_running && is_measured_here(group) &&
           group->health.term == rk_raft_term(rk_group_raft(group->of));
}

void rk_health_encode(const struct rk_node *node, struct rk_buf *out)
{
    uint32_t count = 0;
    rk_buf_varint(out, node->self->health.is_stopping ? FLAG_STOPPING : 0);
    rk_numbers_encode(out, &node->self->health.reached);
    for (uint32_t id = 0; id <= node->loop->group_count; id++)
        count += is_reported(&node->groups[id]);
    rk_buf_varint(out, count);
    for (uint32_t id = 0; id <= node->loop->group_count; id++) {
        if (!is_reported(&node->groups[id])) continue;
        rk_buf_varint(out, id);
        rk_buf_varint(out, node->groups[id].health.term);
        rk_numbers_encode(out, &node->groups[id].health.acking);
    }
}

void rk_health_receive(struct rk_node *node, struct rk_member *from, struct rk_reader *in)
{
    from->health.has_report = true;
    from->health.is_stopping = (rk_read_varint(in) & FLAG_STOPPING) != 0;
    from->health.reached = rk_numbers_decode(in);
    for (uint64_t left = rk_read_varint(in); left > 0; left--) {
        uint64_t id = rk_read_varint(in);
        uint64_t term = rk_read_varint(in);
        const struct rk_numbers acking = rk_numbers_decode(in);
        if (in->is_failed || id > node->loop->group_count) return;
        /* A deposed leader may not know it yet. */
        if (term < rk_raft_term(rk_group_raft(node->groups[id].of))) continue;
        node->groups[id].health = (struct rk_group_health){.term = term, .acking = acking};
    }
}

/* --- what operators see -------------------------------------------------------------- */

/* A third member that this node reaches and `member` does not, or NULL. */
static const struct rk_member *unlinked_from(const struct rk_node *node,
                                             const struct rk_member *member)
{
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *other = node->members[i];
        if (rk_health_are_linked(node, node->self, other) &&
            !rk_health_are_linked(node, member, other))
            return other;
    }
    return NULL;
}

/* This node, or a member near it, to which `member` has a slow link. NULL: there is none.
 */
static const struct rk_member *distant_from(const struct rk_node *node,
                                            const struct rk_member *member)
{
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *other = node->members[i];
        if (rk_health_can_elect(node, node->self, other) &&
            rk_latency_is_slow(node, member, other))
            return other;
    }
    return NULL;
}

/* The last frames of a process can arrive after the link to it has closed. */
static bool is_still_heard(const struct rk_node *node, const struct rk_member *member)
{
    return is_recent(node, member->heard_ms) &&
           member->heard_ms > member->down_ms + node->loop->heartbeat_ms;
}

enum rk_health rk_health_of(const struct rk_node *node, const struct rk_member *member)
{
    const struct rk_loop *loop = node->loop;
    uint64_t behind_ms = member->health.behind_ms;
    if (is_empty(node, member)) return RK_HEALTH_EMPTY;
    if (!rk_health_are_linked(node, node->self, member))
        return is_still_heard(node, member) ? RK_HEALTH_ONE_WAY : RK_HEALTH_DOWN;
    if (member->is_damaged) return RK_HEALTH_CORRUPT;
    if (member->is_outdated) return RK_HEALTH_OUTDATED;
    if (member->health.is_stopping) return RK_HEALTH_STOPPING;
    if (member->condition.is_disk_hung) return RK_HEALTH_DISK_HUNG;
    if (member->condition.is_paused) return RK_HEALTH_PAUSED;
    if (member->condition.impairment == RK_SYMPTOM_DISK_LOW) return RK_HEALTH_DISK_LOW;
    if (member->condition.impairment == RK_SYMPTOM_DISK_SLOW) return RK_HEALTH_DISK_SLOW;
    if (member->condition.impairment == RK_SYMPTOM_THROTTLED) return RK_HEALTH_THROTTLED;
    /* Every member lags for a moment after an election. */
    if (member->condition.is_catching_up ||
        (behind_ms != 0 && rk_loop_now(loop) - behind_ms >= loop->election_timeout_ms))
        return RK_HEALTH_BEHIND;
    if (unlinked_from(node, member) != NULL) return RK_HEALTH_PARTITIONED;
    return distant_from(node, member) != NULL ? RK_HEALTH_LINK_SLOW : RK_HEALTH_OK;
}

/* A voter that is down counts, because the operator can start it. */
static bool has_replacing_majority(const struct rk_node *node,
                                   const struct rk_member *member)
{
    const struct rk_raft_members *voters = &rk_group_conf(node->groups[0].of)->voters;
    uint32_t count = 0;
    for (uint32_t i = 0; i < voters->count; i++) {
        const struct rk_member *other = rk_node_member_by_number(node, voters->ids[i]);
        count += other != NULL && other != member && !is_empty(node, other) &&
                 !other->is_damaged && !other->is_outdated;
    }
    return count > voters->count / 2 || voters->count == 0;
}

void rk_node_replacement_print(char out[RK_HOST_WHY_SIZE], const struct rk_node *node,
                               const struct rk_member *member)
{
    if (has_replacing_majority(node, member))
        (void)snprintf(out, RK_HOST_WHY_SIZE, "replace it with: rukun cluster replace %s",
                       member->name);
    else
        (void)snprintf(out, RK_HOST_WHY_SIZE,
                       "no majority is left to replace it; see "
                       "docs/operations/troubleshooting.md#no-majority");
}

const char *rk_health_name(enum rk_health health)
{
    return conditions[health].name;
}

void rk_health_print(char out[RK_HOST_WHY_SIZE], const struct rk_node *node,
                     const struct rk_member *member, enum rk_health health, bool has_remedy)
{
    RK_ASSERT(health != RK_HEALTH_OK);
    const struct rk_member *other =
        health == RK_HEALTH_PARTITIONED ? unlinked_from(node, member)
        : health == RK_HEALTH_LINK_SLOW ? distant_from(node, member)
                                        : NULL;
    bool has_command = has_remedy && conditions[health].is_replaced;
    (void)snprintf(out, RK_HOST_WHY_SIZE, "node %s %s%s%s%s%s%s", member->name,
                   conditions[health].text, other != NULL ? other->name : "",
                   has_remedy ? "; " : "", has_remedy ? conditions[health].remedy : "",
                   has_command ? ": rukun cluster replace " : "",
                   has_command ? member->name : "");
}
