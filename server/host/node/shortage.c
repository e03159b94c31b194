/* shortage.c - keeps a minority that is short of memory or disk from stopping the cluster.
 *
 * Leaders normally reject writes when any running member is short, because every member has
 * to store them. A learner, or a member that is catching up, is exempt for as long as the
 * other voters form a majority. Such a spare member has to protect itself: when it is full,
 * it pauses, which means that it drops the entries that leaders send. It then misses the
 * entries that free data too, so leaders compact their logs and send it snapshots instead.
 * A member whose disk stays full makes itself spare.
 */
#include "host/node/node_internal.h"

enum {
    /* The flags of the NODE section. Older nodes know only the first. */
    FLAG_DAMAGED = 1,
    FLAG_CATCHING_UP = 2,
    FLAG_PAUSED = 4,
    FLAG_SUPPORTS_PAUSE = 8,
    FLAG_DISK_HUNG = 16,
    FLAG_UNHEARD = 32,

    COMPACT_MS = 2000,   /* between two compactions for paused members */
    OVERSIZE_MS = 15000, /* a node stays paused after a snapshot did not fit */
    WITHDRAW_MS = 5000,  /* with a full disk, while a majority has space */
    FOLLOWER_SILENCE_MS = 2000,
    ANY_LEVEL = -1,
};

/* --- spare members ------------------------------------------------------------------- */

static bool is_in(const struct rk_raft_members *members, uint64_t number)
{
    for (uint32_t i = 0; i < members->count; i++)
        if (members->ids[i] == number) return true;
    return false;
}

static bool is_learner(const struct rk_node *node, const struct rk_member *member)
{
    for (uint32_t id = 0; id <= node->loop->group_count; id++)
        if (!is_in(&rk_group_conf(node->groups[id].of)->voters, member->number))
            return true;
    return false;
}

/* Followers hear from each other only once a second. A node that took its peer for down in
 * between would end its pause. */
static bool is_running(const struct rk_node *node, const struct rk_member *member)
{
    uint64_t silent_ms = rk_loop_now(node->loop) - member->heard_ms;
    for (uint32_t id = 0; id <= node->loop->group_count; id++)
        if (rk_group_is_leader(node->groups[id].of)) return rk_member_is_up(node, member);
    return rk_member_is_up(node, member) ||
           (member->heard_ms != 0 && silent_ms <= FOLLOWER_SILENCE_MS);
}

/* Whether a majority is running and up to date without `member`. Unless `room` is
 * ANY_LEVEL, members that are full in that resource do not count. */
static bool has_majority(const struct rk_node *node, const struct rk_raft_members *voters,
                         const struct rk_member *member, int room)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < voters->count; i++) {
        const struct rk_member *other = rk_node_member_by_number(node, voters->ids[i]);
        count += other != NULL && other != member && is_running(node, other) &&
                 !other->is_catching_up &&
                 (room == ANY_LEVEL || other->levels[room] < RK_LEVEL_FULL);
    }
    return voters->count == 0 || count > voters->count / 2;
}

static bool others_suffice(const struct rk_node *node, const struct rk_member *member,
                           int room)
{
    for (uint32_t id = 0; id <= node->loop->group_count; id++) {
        const struct rk_raft_conf_state *conf = rk_group_conf(node->groups[id].of);
        if (!has_majority(node, &conf->voters, member, room) ||
            !has_majority(node, &conf->voters_outgoing, member, room))
            return false;
    }
    return true;
}

static bool is_spare(const struct rk_node *node, const struct rk_member *member, int room)
{
    if (!member->is_catching_up && !is_learner(node, member)) return false;
    for (uint32_t id = 0; id <= node->loop->group_count; id++)
        if (rk_node_leader(node, node->groups[id].of) == member) return false;
    return others_suffice(node, member, room);
}

bool rk_member_limits_writes(const struct rk_node *node, const struct rk_member *member)
{
    /* A node that admits writes leads, even if it was spare at the last review. */
    if (member == node->self) return true;
    /* A follower with a hung disk takes no further entries, and so never frees anything. */
    if (member->is_disk_hung) return false;
    return rk_member_is_up(node, member) && !member->is_spare;
}

bool rk_member_is_fuller(const struct rk_node *node, const struct rk_member *member)
{
    for (int room = 0; room < RK_ROOM_COUNT; room++)
        if (member->levels[room] > node->self->levels[room]) return true;
    return member->is_paused;
}

/* --- this node ----------------------------------------------------------------------- */

/* An older leader would wait for the space of a paused node forever. */
static bool all_support_pause(const struct rk_node *node)
{
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *member = node->members[i];
        if (member != node->self && rk_member_is_up(node, member) &&
            !member->supports_pause)
            return false;
    }
    return true;
}

/* If the others are full too, the node has to follow them to apply what frees data. */
bool rk_node_may_pause(const struct rk_node *node, enum rk_host_room room)
{
    return all_support_pause(node) && is_spare(node, node->self, (int)room);
}

void rk_node_fell_behind(struct rk_node *node)
{
    node->is_behind = true;
    for (uint32_t id = 0; id <= node->loop->group_count; id++)
        node->groups[id].catch_up_round = 0;
}

void rk_node_snapshot_is_oversize(struct rk_node *node)
{
    node->oversize_until_ms = rk_loop_now(node->loop) + OVERSIZE_MS;
}

/* If only a minority is full, something else has taken its space, and deleting data may not
 * help. The node gives up its groups and falls behind, so that it can pause. */
static void withdraw_check(struct rk_node *node)
{
    uint64_t now = rk_loop_now(node->loop);
    if (node->self->levels[RK_ROOM_DISK] != RK_LEVEL_FULL || !node->loop->is_running ||
        !all_support_pause(node) || !others_suffice(node, node->self, RK_ROOM_DISK)) {
        node->withdraw_ms = 0;
        return;
    }
    if (node->withdraw_ms == 0) node->withdraw_ms = now + WITHDRAW_MS;
    if (now < node->withdraw_ms) return;
    rk_node_fell_behind(node);
    for (uint32_t id = 0; id <= node->loop->group_count; id++)
        rk_node_give_up_lead(&node->groups[id]);
}

static void catch_up_check(struct rk_node *node)
{
    bool is_behind = false;
    for (uint32_t id = 0; id <= node->loop->group_count; id++) {
        uint64_t *round = &node->groups[id].catch_up_round;
        if (*round == 0) *round = rk_shard_fresh_ask(node->shard, id);
        is_behind |= rk_shard_fresh_seen(node->shard, id) < *round;
    }
    node->is_behind = is_behind;
}

/* Why the node must pause, and the remedy. NULL: it need not. */
static const char *pause_reason(const struct rk_node *node)
{
    const uint8_t *levels = node->self->levels;
    if (levels[RK_ROOM_DISK] == RK_LEVEL_FULL && rk_node_may_pause(node, RK_ROOM_DISK))
        return "its disk is full; free disk space";
    bool is_full = levels[RK_ROOM_MEMORY] == RK_LEVEL_FULL ||
                   rk_loop_now(node->loop) < node->oversize_until_ms;
    if (is_full && rk_node_may_pause(node, RK_ROOM_MEMORY))
        return "the data does not fit into its memory; raise --memory-bytes";
    return NULL;
}

static void pause_set(struct rk_node *node, const char *reason)
{
    struct rk_loop *loop = node->loop;
    node->self->is_paused = reason != NULL;
    rk_shard_pause(node->shard, reason != NULL);
    if (reason != NULL)
        rk_loop_log(loop, RK_LOG_ERROR,
                    "this node stops replicating and falls behind the cluster, because %s "
                    "or delete data",
                    reason);
    else
        rk_loop_log(loop, RK_LOG_INFO, "this node is replicating again");
}

void rk_node_shortage_check(struct rk_node *node)
{
    struct rk_member *self = node->self;
    uint64_t flags = rk_node_flags(node, node->self);
    if (node->is_removed) return;
    if (node->is_behind && !self->is_paused) catch_up_check(node);
    withdraw_check(node);
    self->is_catching_up = node->is_behind || !node->is_caught_up;
    const char *reason = pause_reason(node);
    if ((reason != NULL) != self->is_paused) pause_set(node, reason);
    if (self->is_paused) rk_node_fell_behind(node);
    if (rk_node_flags(node, node->self) != flags) rk_node_tell(node);
}

/* --- leaders ------------------------------------------------------------------------- */

/* The index up to which the group's log is to be compacted for a paused member, or 0. */
static uint64_t compaction_index(const struct rk_node *node, const struct rk_group *group)
{
    struct rk_raft_status status;
    uint64_t applied = rk_machine_index(rk_group_machine(group)), index = applied;
    bool is_wanted = false;
    if (!rk_group_is_serving(group)) return 0;
    rk_raft_status(rk_group_raft(group), &status);
    for (uint32_t i = 0; i < status.progress_count; i++) {
        const struct rk_raft_progress *progress = &status.progress[i];
        const struct rk_member *member = rk_node_member_by_number(node, progress->id);
        if (member == NULL || !rk_member_is_up(node, member)) continue;
        if (member->is_paused)
            is_wanted |= progress->match < applied;
        else if (progress->match < index)
            index = progress->match; /* the others keep following the log */
    }
    return is_wanted && index >= status.first_index ? index : 0;
}

static void compact_for_paused(struct rk_node *node)
{
    uint32_t count = node->loop->group_count + 1;
    uint64_t now = rk_loop_now(node->loop);
    if (now < node->compact_ms) return;
    node->compact_ms = now + COMPACT_MS;
    for (uint32_t i = 0; i < count; i++) {
        node->compact_at = (node->compact_at + 1) % count;
        struct rk_group *group = node->groups[node->compact_at].of;
        uint64_t index = compaction_index(node, group);
        if (index == 0) continue;
        node->outside.compact(node->outside.context, group, index);
        return;
    }
}

static void spares_review(struct rk_node *node)
{
    for (uint32_t i = 0; node->loop->is_running && i < node->member_count; i++)
        node->members[i]->is_spare = is_spare(node, node->members[i], ANY_LEVEL);
}

void rk_node_shortage_beat(struct rk_node *node)
{
    spares_review(node);
    compact_for_paused(node);
}

/* --- the NODE section ---------------------------------------------------------------- */

uint64_t rk_node_flags(const struct rk_node *node, const struct rk_member *to)
{
    const struct rk_member *self = node->self;
    return FLAG_SUPPORTS_PAUSE | (self->is_damaged ? FLAG_DAMAGED : 0) |
           (self->is_catching_up || !node->loop->is_running ? FLAG_CATCHING_UP : 0) |
           (self->is_paused ? FLAG_PAUSED : 0) | (self->is_disk_hung ? FLAG_DISK_HUNG : 0) |
           (rk_member_is_up(node, to) ? 0 : FLAG_UNHEARD);
}

void rk_node_flags_receive(struct rk_node *node, struct rk_member *from, uint64_t flags)
{
    from->is_damaged = (flags & FLAG_DAMAGED) != 0;
    from->is_catching_up = (flags & FLAG_CATCHING_UP) != 0;
    from->is_paused = (flags & FLAG_PAUSED) != 0;
    from->is_disk_hung = (flags & FLAG_DISK_HUNG) != 0;
    from->supports_pause = (flags & FLAG_SUPPORTS_PAUSE) != 0;
    rk_member_report_hearing(node, from, (flags & FLAG_UNHEARD) == 0);
    spares_review(node);
}
