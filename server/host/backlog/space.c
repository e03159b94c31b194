/* Disk space: when publishing stops, and when a snapshot is worth the space that it frees.
 */
#include "host/backlog/backlog_internal.h"

#include <inttypes.h>

enum {
    DEAD_SHARE = 8, /* of the live segments, which dead ones may take beyond the slack */
    QUIET_MS = 5000,
    /* A snapshot must free this part of its own size, normally and if the disk is low. */
    GAIN_SHARE = 2,
    SHORT_GAIN_SHARE = 8,
};

/* Deleting data frees space only through a snapshot, so the largest one must always fit.
 * With a backlog, it needs every segment on disk, so the messages in memory must fit too.
 */
static uint64_t required_space(const struct rk_backlog *backlog, uint64_t *out_messages)
{
    const struct rk_host_metrics *metrics = &backlog->loop->metrics;
    uint64_t messages = backlog->totals.unwritten_bytes, snapshot = 0;
    for (uint32_t id = 0; id <= backlog->loop->group_count; id++) {
        struct rk_machine *machine = backlog->groups[id].machine;
        struct rk_backlog_totals totals;
        if (machine == NULL) continue;
        rk_machine_backlog_totals(machine, &totals);
        messages += totals.all.spillable_bytes;
        if (rk_machine_bytes(machine) > snapshot) snapshot = rk_machine_bytes(machine);
    }
    uint64_t margin = rk_disk_margin(backlog->space.total_bytes);
    uint64_t log_growth = rk_excess(metrics->log_limit, metrics->log_space);
    uint64_t required = backlog->reserve_bytes + snapshot;
    *out_messages = messages;
    if (backlog->totals.file_count == 0)
        return required + rk_snapshot_margin(margin, snapshot) +
               rk_smaller(backlog->hysteresis_bytes, snapshot / 8);
    return required + messages + margin + rk_smaller(log_growth, margin) +
           backlog->hysteresis_bytes;
}

/* The figure can be older than the backlog's own, so it only triggers a measurement. */
void rk_backlog_note_free_space(struct rk_backlog *backlog, uint64_t free_bytes)
{
    if (backlog->is_disk_low) return;
    uint64_t messages, required = required_space(backlog, &messages);
    backlog->loop->metrics.backlog_required_bytes = required;
    if (free_bytes < required || backlog->space.total_bytes == 0)
        backlog->is_space_due = true;
}

void rk_space_review(struct rk_backlog *backlog)
{
    uint64_t messages, required = required_space(backlog, &messages);
    uint64_t margin = rk_disk_margin(backlog->space.total_bytes);
    backlog->loop->metrics.backlog_required_bytes = required;
    bool is_low = backlog->space.free_bytes < required;
    if (is_low == backlog->is_disk_low) return;
    backlog->is_disk_low = is_low;
    /* The waiting messages now leave memory, and so the current and the next snapshots.
     * That gain must not end the level, because new messages would undo it at once. */
    backlog->hysteresis_bytes = is_low ? rk_smaller(margin / 8 + 2 * messages, margin) : 0;
    if (is_low)
        rk_loop_log(backlog->loop, RK_LOG_WARN,
                    "disk is almost full (%" PRIu64 " bytes free, %" PRIu64
                    " required); unless this node is set aside, new messages and cache "
                    "entries are rejected until consumers "
                    "drain the backlog, data is deleted or space is added",
                    backlog->space.free_bytes, required);
    else
        rk_loop_log(backlog->loop, RK_LOG_INFO,
                    "the backlog has enough disk space again (%" PRIu64 " bytes free)",
                    backlog->space.free_bytes);
}

static uint64_t group_release(struct rk_backlog_group *group, uint64_t size, bool is_spare)
{
    struct rk_backlog *backlog = group->backlog;
    uint64_t freed = 0;
    for (size_t at = group->count; at-- > 0 && freed < size;) {
        struct rk_copy *segment = group->segments[at];
        if (segment->is_live || segment->is_spare != is_spare || !segment->has_file ||
            rk_backlog_file_remove(backlog->fs, backlog->dir, &segment->id, NULL) != RK_OK)
            continue;
        freed += segment->file_size;
        rk_copy_forget(backlog, segment);
    }
    return freed;
}

uint64_t rk_backlog_release(struct rk_backlog *backlog, uint64_t size)
{
    uint64_t freed = 0;
    for (uint32_t id = 0; id <= backlog->loop->group_count; id++)
        freed += group_release(&backlog->groups[id], UINT64_MAX, false);
    for (uint32_t id = 0; id <= backlog->loop->group_count && freed < size; id++)
        freed += group_release(&backlog->groups[id], size - freed, true);
    return freed;
}

bool rk_backlog_is_disk_low(const struct rk_backlog *backlog)
{
    return backlog->is_disk_low || backlog->totals.is_failing;
}

bool rk_backlog_wants_snapshot(struct rk_backlog *backlog, uint32_t *out)
{
    const struct rk_host_backlog *totals = &backlog->totals;
    uint64_t now = rk_loop_now(backlog->loop), best = 0;
    if (totals->dead_bytes == 0 && totals->corrupt_count == 0) return false;
    uint64_t live = totals->file_bytes - rk_smaller(totals->dead_bytes, totals->file_bytes);
    bool is_short = rk_backlog_is_disk_low(backlog);
    bool is_over =
        is_short || totals->dead_bytes > backlog->slack_bytes + live / DEAD_SHARE;
    for (uint32_t id = 0; id <= backlog->loop->group_count; id++) {
        const struct rk_backlog_group *group = &backlog->groups[id];
        if (group->marked_bytes == 0 || rk_machine_suspended(group->machine) != 0 ||
            !rk_backlog_may_snapshot(backlog, id))
            continue;
        /* A restart would stop at a corrupt segment that only the old snapshot needs. */
        uint64_t gain = group->marked_corrupt > 0 ? UINT64_MAX : group->marked_bytes;
        uint64_t quiet_count = (now - group->removed_ms) / QUIET_MS;
        bool is_quiet = quiet_count != 0;
        /* The longer the group is quiet, the smaller a gain will do. */
        uint64_t share =
            is_short ? SHORT_GAIN_SHARE : GAIN_SHARE * (is_quiet ? quiet_count : 1);
        bool is_worth =
            gain >= rk_machine_bytes(group->machine) / share || (is_short && is_quiet);
        if (gain <= best || !is_worth || !(is_over || is_quiet || gain == UINT64_MAX))
            continue;
        best = gain;
        *out = id;
    }
    return best != 0;
}
