/* Disk space: when publishing stops, and when a snapshot is worth the space that it frees.
 */
#include "host/backlog/backlog_internal.h"

#include <inttypes.h>

enum {
    MARGIN_SHARE = 8, /* of the disk, for the WAL and for messages already in flight */
    MARGIN_MAX = 256 << 20,
    DEAD_SHARE = 8, /* of the live segments, which dead ones may take beyond the slack */
    QUIET_MS = 5000,
    /* A snapshot must free this part of its own size, normally and if the disk is low. */
    GAIN_SHARE = 2,
    SHORT_GAIN_SHARE = 8,
};

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* Draining frees space only through a snapshot, which needs every segment on disk. So all
 * that is in memory must still fit when publishing stops, beside the largest snapshot. */
static uint64_t pending_bytes(const struct rk_backlog *backlog)
{
    uint64_t spillable = 0, largest = 0;
    for (uint32_t id = 0; id <= backlog->loop->group_count; id++) {
        struct rk_machine *machine = backlog->groups[id].machine;
        struct rk_backlog_totals totals;
        if (machine == NULL) continue;
        rk_machine_backlog_totals(machine, &totals);
        spillable += totals.all.spillable_bytes;
        if (rk_machine_bytes(machine) > largest) largest = rk_machine_bytes(machine);
    }
    return backlog->totals.unwritten_bytes + spillable + largest;
}

static uint64_t required_bytes(const struct rk_backlog *backlog)
{
    const struct rk_host_metrics *metrics = &backlog->loop->metrics;
    uint64_t margin = smaller(backlog->space.total_bytes / MARGIN_SHARE, MARGIN_MAX);
    uint64_t log_growth =
        metrics->log_limit - smaller(metrics->log_space, metrics->log_limit);
    uint64_t hysteresis = backlog->is_disk_low ? margin / 8 : 0;
    return backlog->reserve_bytes + pending_bytes(backlog) + margin +
           smaller(log_growth, margin) + hysteresis;
}

void rk_space_review(struct rk_backlog *backlog)
{
    uint64_t required = required_bytes(backlog);
    /* Without a backlog the disk reserve alone decides. */
    bool is_low = backlog->totals.file_count > 0 && backlog->space.free_bytes < required;
    backlog->loop->metrics.backlog_required_bytes =
        backlog->totals.file_count > 0 ? required : 0;
    if (is_low == backlog->is_disk_low) return;
    backlog->is_disk_low = is_low;
    if (is_low)
        rk_loop_log(backlog->loop, RK_LOG_WARN,
                    "disk is almost full (%" PRIu64 " bytes free, %" PRIu64
                    " required); rejecting new messages and cache entries until consumers "
                    "drain the backlog or space is added",
                    backlog->space.free_bytes, required);
    else
        rk_loop_log(backlog->loop, RK_LOG_INFO,
                    "the backlog has enough disk space again (%" PRIu64 " bytes free)",
                    backlog->space.free_bytes);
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
    uint64_t live = totals->file_bytes - smaller(totals->dead_bytes, totals->file_bytes);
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
        bool is_quiet = now - group->removed_ms >= QUIET_MS;
        bool is_worth = gain >= rk_machine_bytes(group->machine) /
                                    (is_short ? SHORT_GAIN_SHARE : GAIN_SHARE) ||
                        (is_short && is_quiet);
        if (gain <= best || !is_worth || !(is_over || is_quiet || gain == UINT64_MAX))
            continue;
        best = gain;
        *out = id;
    }
    return best != 0;
}
