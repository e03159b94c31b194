/* containment.c - keeps an impaired minority from degrading the cluster.
 *
 * A member that is slow, impaired, catching up or a learner is set aside while the other
 * voters form a majority. It then limits no writes, and has to protect itself: when it is
 * full, it pauses, which means that it drops the entries that leaders send. It misses the
 * entries that free data too, so it asks for snapshots instead; see snapshot_demand.c.
 */
#include "host/node/node_internal.h"

#include "base/mutant.h"

#include <inttypes.h>

/* In the units of struct rk_observation. Creating, syncing and deleting a large file count
 * as writes, and can take seconds on a healthy disk. */
enum { SNAPSHOT_HANG_UNITS = 10 };

/* --- the majority -------------------------------------------------------------------- */

static bool has_majority(const struct rk_node *node, const struct rk_raft_members *voters,
                         const struct rk_member *member, enum rk_need need)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < voters->count; i++) {
        const struct rk_member *other = rk_node_member_by_number(node, voters->ids[i]);
        count += other != NULL && other != member && rk_health_hears(node, other) &&
                 !other->is_deaf &&
                 rk_can_replace(&other->condition, &member->condition, need);
    }
    return voters->count == 0 || count > voters->count / 2;
}

static bool others_suffice(const struct rk_node *node, const struct rk_member *member,
                           enum rk_need need)
{
    for (uint32_t id = 0; id <= node->loop->group_count; id++) {
        const struct rk_raft_conf_state *conf = rk_group_conf(node->groups[id].of);
        if (!has_majority(node, &conf->voters, member, need) ||
            !has_majority(node, &conf->voters_outgoing, member, need))
            return false;
    }
    return true;
}

void rk_node_judge_members(struct rk_node *node)
{
    for (uint32_t i = 0; node->loop->is_running && i < node->member_count; i++) {
        struct rk_member *member = node->members[i];
        bool is_unfit = member->condition.is_catching_up;
        for (uint32_t id = 0; id <= node->loop->group_count; id++)
            is_unfit |= !rk_members_have(&rk_group_conf(node->groups[id].of)->voters,
                                         member->number);
        /* The buffers of a slow member would evict cache entries before it is impaired. */
        member->is_aside =
            (is_unfit || member->condition.is_slow) &&
            others_suffice(node, member, is_unfit ? RK_NEED_SERVICE : RK_NEED_SPEED);
    }
}

bool rk_node_needs_hung_member(const struct rk_node *node)
{
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *member = node->members[i];
        if (member->condition.is_disk_hung &&
            member->condition.impairment != RK_SYMPTOM_NONE && !member->is_aside &&
            rk_health_hears(node, member) && !others_suffice(node, member, RK_NEED_WRITES))
            return true;
    }
    return false;
}

/* A node that admits writes still leads. A member with a hung disk takes no entries. */
static bool limits_writes(const struct rk_node *node, const struct rk_member *member)
{
    bool is_exempt = (member->is_aside && !RK_MUTANT(aside_limits_writes)) ||
                     member->condition.is_disk_hung || !rk_member_is_up(node, member);
    return (member == node->self || !is_exempt) && !RK_MUTANT(full_ignored);
}

struct rk_outlook rk_node_outlook(const struct rk_node *node)
{
    struct rk_outlook out = {.limit_bytes = UINT64_C(1) << 50,
                             .disk_bytes = UINT64_MAX,
                             .by_memory.node = node->loop->name,
                             .by_disk.node = node->loop->name};
    uint64_t state_bytes = rk_shard_bytes(node->shard);
    for (uint32_t i = 0; i < node->member_count; i++) {
        uint64_t limit = node->members[i]->condition.usage.figures[RK_FIGURE_MEMORY_BOUND];
        if (limit != 0 && limit < out.limit_bytes && limits_writes(node, node->members[i]))
            out.limit_bytes = limit;
    }
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *member = node->members[i];
        uint64_t settled = out.settled_bytes;
        struct rk_usage usage = member->condition.usage;
        /* Each snapshot can make a disk low, too briefly to impair the member. */
        if (rk_disk_use_of(&usage) == RK_DISK_LOW &&
            others_suffice(node, member, RK_NEED_MORE_DISK))
            usage.levels[RK_ROOM_DISK] = RK_LEVEL_CALM;
        if (limits_writes(node, member))
            rk_outlook_add(&out, member->name, &usage, state_bytes);
        if (member->is_aside) out.settled_bytes = settled; /* even while it still leads */
    }
    return out;
}

/* --- this node ----------------------------------------------------------------------- */

/* If the others are full too, the node has to follow them to apply what frees data. */
bool rk_node_may_pause(const struct rk_node *node, enum rk_host_room room)
{
    for (uint32_t id = 0; id <= node->loop->group_count; id++)
        if (rk_group_is_leader(node->groups[id].of)) return false;
    return node->self->is_aside && others_suffice(node, node->self, (enum rk_need)room);
}

void rk_node_fell_behind(struct rk_node *node)
{
    node->is_behind = true;
    for (uint32_t id = 0; id <= node->loop->group_count; id++)
        node->groups[id].catch_up_round = 0;
}

/* Each snapshot can end the level for a moment, so the symptom needs more space to end. */
static bool is_disk_low(struct rk_node *node)
{
    const struct rk_usage *own = rk_node_usage(node);
    uint64_t required = node->loop->metrics.backlog_required_bytes;
    node->is_disk_low &= own->figures[RK_FIGURE_DISK_SIZE] != 0 &&
                         own->figures[RK_FIGURE_DISK_FREE] <
                             required + rk_disk_margin(own->figures[RK_FIGURE_DISK_SIZE]);
    node->is_disk_low |= own->levels[RK_ROOM_DISK] != RK_LEVEL_CALM;
    return node->is_disk_low && others_suffice(node, node->self, RK_NEED_MORE_DISK);
}

static enum rk_symptom find_symptom(struct rk_node *node, const struct rk_observation *seen)
{
    const struct rk_loop *loop = node->loop;
    uint64_t now = rk_loop_now(loop), slow_ms = seen->unit_ms / RK_SLOW_DIVISOR;
    bool lags = node->is_behind || node->self->health.behind_ms != 0;
    for (uint32_t id = 0; id <= loop->group_count; id++) {
        struct rk_node_group *group = &node->groups[id];
        lags |= group->applying_ms != 0 && now - group->applying_ms >= seen->unit_ms;
        if (rk_machine_index(rk_group_machine(group->of)) < group->applying_index) continue;
        group->applying_index = rk_raft_committed(rk_group_raft(group->of));
        group->applying_ms = now;
    }
    if (!node->is_caught_up) return RK_SYMPTOM_NONE;
    /* Shorter gaps are normal for a busy loop, but not for one that hardly runs. */
    bool is_starved = node->self->placement.cpu.used_permille < RK_STARVED_CPU_PERMILLE;
    uint64_t gap_ms = is_starved ? loop->tick_ms + slow_ms / RK_SLOW_DIVISOR : slow_ms;
    if (now - node->iteration_ms >= gap_ms + loop->rest_ms) return RK_SYMPTOM_THROTTLED;
    if (loop->is_snapshot_hung ||
        (loop->writing != NULL &&
         (loop->last_write_ms >= slow_ms || now - loop->writing_ms >= slow_ms)))
        return RK_SYMPTOM_DISK_SLOW;
    if (lags) return RK_SYMPTOM_LAG;
    return is_disk_low(node) ? RK_SYMPTOM_DISK_LOW : RK_SYMPTOM_NONE;
}

/* The log can keep working meanwhile, but it is not compacted and so fills the disk. */
static void snapshot_check(struct rk_loop *loop, uint64_t unit_ms)
{
    uint64_t limit_ms = SNAPSHOT_HANG_UNITS * unit_ms;
    bool is_hung = loop->snapshot_write_ms != 0 &&
                   rk_loop_now(loop) - loop->snapshot_write_ms >= limit_ms;
    if (is_hung && !loop->is_snapshot_hung)
        rk_loop_log(loop, RK_LOG_ERROR,
                    "a snapshot write has not finished within %" PRIu64
                    " ms, so the log cannot be compacted; check the disk",
                    limit_ms);
    loop->is_snapshot_hung = is_hung;
}

static void observe(struct rk_node *node)
{
    const struct rk_loop *loop = node->loop;
    struct rk_member *self = node->self;
    struct rk_observation seen = {.elapsed_ms = rk_loop_now(loop) - node->observed_ms,
                                  .unit_ms = loop->election_timeout_ms};
    if (seen.unit_ms < RK_HEALTH_UNIT_MS) seen.unit_ms = RK_HEALTH_UNIT_MS;
    node->observed_ms = rk_loop_now(loop);
    snapshot_check(node->loop, seen.unit_ms);
    seen.symptom = find_symptom(node, &seen);
    seen.is_shared =
        seen.symptom > RK_SYMPTOM_DISK_LOW && !others_suffice(node, self, RK_NEED_SPEED);
    rk_detect(&node->detector, &self->condition, &seen);
}

bool rk_node_has_symptoms(const struct rk_node *node)
{
    return node->detector.score_ms != 0;
}

void rk_node_hangs_check(struct rk_node *node)
{
    _Static_assert(RK_HOST_GROUPS_MAX <= 64, "one bit per data group");
    const struct rk_loop *loop = node->loop;
    struct rk_member *self = node->self;
    bool is_hung = loop->writing != NULL &&
                   rk_loop_now(loop) - loop->writing_ms >= loop->election_timeout_ms;
    uint64_t stalled = 0;
    for (uint32_t id = 1; id <= loop->group_count; id++)
        stalled |= (uint64_t)rk_group_is_stalled(node->groups[id].of) << (id - 1);
    if (is_hung == self->condition.is_disk_hung && stalled == self->stalled_groups) return;
    self->condition.is_disk_hung = is_hung;
    self->stalled_groups = stalled;
    rk_node_tell(node);
}

static void pause_check(struct rk_node *node)
{
    struct rk_condition *own = &node->self->condition;
    const char *reason = NULL;
    if (own->usage.levels[RK_ROOM_DISK] == RK_LEVEL_FULL &&
        rk_node_may_pause(node, RK_ROOM_DISK))
        reason = "its disk is full; free disk space";
    else if ((own->usage.levels[RK_ROOM_MEMORY] == RK_LEVEL_FULL ||
              rk_demand_lacks_memory(node)) &&
             rk_node_may_pause(node, RK_ROOM_MEMORY))
        reason = "the data does not fit into its memory; raise --memory-bytes";
    if (reason != NULL && !own->is_paused)
        rk_loop_log(node->loop, RK_LOG_ERROR,
                    "this node stops replicating and falls behind the cluster, because %s "
                    "or delete data",
                    reason);
    if (reason == NULL && own->is_paused)
        rk_loop_log(node->loop, RK_LOG_INFO, "this node is replicating again");
    if (own->is_paused != (reason != NULL)) rk_shard_pause(node->shard, reason != NULL);
    own->is_paused = reason != NULL;
    if (own->is_paused) rk_node_fell_behind(node);
    RK_ASSERT(!own->is_paused || node->self->is_aside);
}

void rk_node_containment_check(struct rk_node *node)
{
    struct rk_loop *loop = node->loop;
    struct rk_condition *own = &node->self->condition;
    uint64_t flags = rk_node_flags(node, node->self);
    bool is_due = rk_loop_now(loop) - node->observed_ms >= loop->heartbeat_ms;
    if (node->is_removed) return;
    if (node->is_behind && !own->is_paused) node->is_behind = !rk_node_has_applied(node);
    if (is_due) observe(node);
    node->iteration_ms = rk_loop_now(loop);
    own->is_catching_up =
        node->is_behind || !node->is_caught_up || own->impairment != RK_SYMPTOM_NONE;
    if (is_due || own->is_catching_up) rk_node_judge_members(node);
    pause_check(node);
    rk_demand_check(node);
    if (rk_node_flags(node, node->self) != flags) rk_node_tell(node);
    if (loop->is_impaired == rk_member_is_impaired(node->self)) return;
    loop->is_impaired = !loop->is_impaired;
    rk_loop_log(loop, loop->is_impaired ? RK_LOG_WARN : RK_LOG_INFO,
                "this node is %s (health: %s)",
                loop->is_impaired ? "set aside and not ready" : "no longer set aside",
                rk_health_name(rk_health_of(node, node->self)));
}
