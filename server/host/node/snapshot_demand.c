#include "host/node/snapshot_demand.h"

#include "host/node/node_internal.h"

enum {
    COMPACT_MS = 2000, /* between two compactions for paused members */
    BACKOFF_MIN_MS = 5000,
    BACKOFF_MAX_MS = 600000,
    GAIN_DIVISOR = 32, /* data that has shrunk by this part is worth a snapshot */
};

/* --- members ------------------------------------------------------------------------- */

static uint64_t segment_bytes(const struct rk_node *node)
{
    uint64_t bytes = 0;
    for (uint32_t id = 1; node->loop->is_running && id <= node->loop->group_count; id++) {
        struct rk_backlog_totals totals;
        rk_machine_backlog_totals(rk_group_machine(node->groups[id].of), &totals);
        bytes += totals.segment_bytes;
    }
    return bytes;
}

void rk_demand_encode(const struct rk_node *node, struct rk_buf *out)
{
    rk_buf_varint(out, segment_bytes(node));
}

void rk_demand_receive(struct rk_member *from, struct rk_reader *in)
{
    from->segment_bytes = rk_read_varint(in);
}

static uint64_t own_bytes(const struct rk_node *node, enum rk_host_room room)
{
    uint64_t files = segment_bytes(node) + node->loop->metrics.backlog_dead_bytes;
    return rk_shard_bytes(node->shard) + (room == RK_ROOM_DISK ? files : 0);
}

/* What the data takes on the members that are up to date. */
static uint64_t cluster_bytes(const struct rk_node *node, enum rk_host_room room)
{
    uint64_t most = 0;
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *member = node->members[i];
        if (member == node->self || member->is_aside || !rk_health_hears(node, member))
            continue;
        uint64_t bytes = member->condition.usage.figures[RK_FIGURE_STATE_BYTES] +
                         (room == RK_ROOM_DISK ? member->segment_bytes : 0);
        if (bytes > most) most = bytes;
    }
    return most;
}

static bool is_cluster_below(const struct rk_node *node, enum rk_host_room room,
                             uint64_t bytes)
{
    return cluster_bytes(node, room) < bytes - bytes / GAIN_DIVISOR;
}

static uint64_t free_bytes(const struct rk_node *node, enum rk_host_room room)
{
    const uint64_t *figures = rk_node_usage(node)->figures;
    if (room == RK_ROOM_DISK) return figures[RK_FIGURE_DISK_FREE];
    return rk_excess(figures[RK_FIGURE_MEMORY_BOUND], figures[RK_FIGURE_MEMORY_USED]);
}

void rk_node_snapshot_did_not_fit(struct rk_node *node, enum rk_host_room room)
{
    struct rk_demand *demand = &node->demand;
    if (demand->retry_ms != 0) return; /* that of another group has just failed */
    demand->lacked = room;
    demand->cluster_bytes = cluster_bytes(node, room);
    demand->free_bytes = free_bytes(node, room);
    demand->backoff_ms = demand->backoff_ms == 0
                             ? BACKOFF_MIN_MS
                             : rk_smaller(2 * demand->backoff_ms, BACKOFF_MAX_MS);
    demand->retry_ms = rk_loop_now(node->loop) + demand->backoff_ms;
}

bool rk_demand_lacks_memory(const struct rk_node *node)
{
    return node->demand.retry_ms != 0 && node->demand.lacked == RK_ROOM_MEMORY;
}

/* Removing the failed snapshot frees up to its size, so that much is no news. */
static bool may_retry(const struct rk_node *node)
{
    const struct rk_demand *demand = &node->demand;
    return rk_loop_now(node->loop) >= demand->retry_ms ||
           is_cluster_below(node, demand->lacked, demand->cluster_bytes) ||
           free_bytes(node, demand->lacked) >
               demand->free_bytes + cluster_bytes(node, RK_ROOM_MEMORY);
}

void rk_demand_check(struct rk_node *node)
{
    struct rk_demand *demand = &node->demand;
    struct rk_member *self = node->self;
    enum rk_host_room room = self->condition.usage.levels[RK_ROOM_DISK] == RK_LEVEL_FULL
                                 ? RK_ROOM_DISK
                                 : RK_ROOM_MEMORY;
    if (!node->is_behind) demand->retry_ms = demand->backoff_ms = 0;
    if (demand->retry_ms != 0 && may_retry(node)) demand->retry_ms = 0;
    /* A member that the majority needs takes whatever it can get. */
    self->declines_snapshots =
        self->is_aside &&
        (demand->retry_ms != 0 || (self->condition.is_paused &&
                                   !is_cluster_below(node, room, own_bytes(node, room))));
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
        if (member->condition.is_paused)
            is_wanted |= progress->match < applied && !member->declines_snapshots;
        else if (progress->match < index)
            index = progress->match; /* the others keep following the log */
    }
    return is_wanted && index >= status.first_index ? index : 0;
}

void rk_demand_serve(struct rk_node *node)
{
    uint32_t count = node->loop->group_count + 1;
    uint64_t now = rk_loop_now(node->loop);
    if (now < node->demand.compact_ms) return;
    node->demand.compact_ms = now + COMPACT_MS;
    for (uint32_t i = 0; i < count; i++) {
        node->demand.compact_at = (node->demand.compact_at + 1) % count;
        struct rk_group *group = node->groups[node->demand.compact_at].of;
        uint64_t index = compaction_index(node, group);
        if (index == 0) continue;
        node->outside.compact(node->outside.context, group, index);
        return;
    }
}
