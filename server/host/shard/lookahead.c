/* lookahead.c - finds the internal.salvage entries that affect earlier entries.
 *
 * Such an entry can exist only behind one that has waited for a corrupt segment. The log is
 * therefore searched during such a wait, and once after a start, because the page may be
 * readable again by then. A node that misses one anyway gets a peer's snapshot. */
#include "host/shard/shard_internal.h"

#include "host/backlog/backlog.h"

enum { READ_SIZE = 1 << 20 };

/* An entry that is not durable here may still be replaced in the entry log. */
static uint64_t settled_index(const struct rk_group *group)
{
    struct rk_raft_status raft;
    rk_raft_status(group->raft, &raft);
    uint64_t committed = rk_raft_committed(group->raft);
    return committed < raft.durable_index ? committed : raft.durable_index;
}

static enum rk_status examine(struct rk_group *group, const struct rk_raft_entry *entry,
                              bool is_settled, uint64_t *held_index)
{
    struct rk_slice data =
        entry->type == RK_RAFT_ENTRY_NORMAL ? entry->data : RK_SLICE_EMPTY;
    if (!is_settled) {
        uint64_t affected = rk_salvage_affected(data);
        if (affected != 0 && (*held_index == 0 || affected < *held_index))
            *held_index = affected;
        return RK_OK;
    }
    enum rk_status status = rk_machine_foresee(group->machine, entry->index, data);
    if (status == RK_OK) group->lookahead.index = entry->index;
    return status;
}

/* False: the search is incomplete and must be repeated. */
static bool search(struct rk_group *group)
{
    struct rk_lookahead *ahead = &group->lookahead;
    struct rk_storage_error error = {""};
    struct rk_arena arena;
    uint64_t applied = rk_machine_index(group->machine), settled = settled_index(group);
    uint64_t next = (ahead->index > applied ? ahead->index : applied) + 1;
    uint64_t end = rk_entry_log_last(group->log) + 1, held_index = 0;
    enum rk_status status = RK_OK;
    rk_arena_init(&arena);
    while (status == RK_OK && next < end) {
        const struct rk_raft_entry *entries = NULL;
        size_t count = 0;
        rk_arena_reset(&arena);
        status = rk_entry_log_entries(group->log, next, end, READ_SIZE, &arena, &entries,
                                      &count, &error);
        for (size_t i = 0; status == RK_OK && i < count; i++, next++)
            status = examine(group, &entries[i], next <= settled, &held_index);
    }
    rk_arena_fini(&arena);
    if (status != RK_OK && status != RK_ENOMEM)
        rk_loop_fatal(group->loop, status, "%s", error.message);
    if (status != RK_OK) return false;
    /* A leader's own proposal reaches the entry log only with the next ready. */
    if (held_index != 0 || end > rk_raft_last_index(group->raft))
        ahead->held_index = held_index;
    ahead->has_begun = true;
    return true;
}

bool rk_group_awaits_salvage(const struct rk_group *group)
{
    struct rk_segment_id segment;
    uint32_t page;
    uint64_t thaw_count;
    if (group->suspension.index == 0) return false;
    if (rk_machine_awaited(group->machine, &segment, &page, &thaw_count) &&
        rk_backlog_is_wanted(group->loop->backlog, &segment))
        return true;
    return group->lookahead.held_index != 0 || !group->lookahead.has_begun;
}

static bool is_held(const struct rk_group *group, uint64_t index)
{
    return group->lookahead.held_index != 0 && index >= group->lookahead.held_index;
}

bool rk_group_look_ahead(struct rk_group *group, uint64_t index)
{
    struct rk_segment_info first;
    bool is_due =
        is_held(group, index) || rk_group_awaits_salvage(group) ||
        (!group->lookahead.has_begun && rk_machine_next_segment(group->machine, 0, &first));
    return !is_due || (search(group) && !is_held(group, index));
}

uint64_t rk_group_applied_max(const struct rk_group *group)
{
    uint64_t applied = rk_machine_index(group->machine);
    return applied > group->start_index ? applied : group->start_index;
}

/* The leader holds the affected entry from now on, so at least one node sees the plan in
 * time. */
uint64_t rk_group_salvage(struct rk_group *group, const struct rk_salvage_plan *plan)
{
    struct rk_buf request, entry;
    uint64_t index = 0;
    if (plan->entry != 0 && (!search(group) || group->lookahead.held_index != 0)) return 0;
    if (rk_machine_missed(group->machine) != 0) return 0;
    rk_buf_init(&request);
    rk_buf_init(&entry);
    rk_salvage_request(plan, &request);
    const struct rk_command command = {.stamp_ms = rk_machine_time(group->machine),
                                       .request = rk_buf_slice(&request)};
    rk_command_encode(&entry, &command);
    const struct rk_slice data = rk_buf_slice(&entry);
    if (rk_buf_check(&request) != RK_OK || rk_buf_check(&entry) != RK_OK ||
        rk_raft_propose(rk_group_mutable_raft(group), &data, 1, &index) != RK_OK)
        index = 0;
    if (index != 0 && plan->entry != 0) group->lookahead.held_index = plan->entry;
    group->loop->has_more = true;
    rk_buf_fini(&request);
    rk_buf_fini(&entry);
    return index;
}
