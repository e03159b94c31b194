#include "host/shard/shard_internal.h"

#include "state/calendar.h"

/* Group time is the last stamp plus this node's boot clock since then. At takeover it moves
 * forward at most to the median of a majority's wall clocks, so one node with a wrong clock
 * cannot end delays and TTLs early. Calendar time follows that median in both directions.
 */

enum { CALENDAR_CHECK_MS = 250, CALENDAR_TOLERANCE_MS = 1000 };

/* A lower bound of the last leader's time: its stamp was made before it was applied here.
 */
static uint64_t followed_time(const struct rk_group *group)
{
    return group->stamp_ms + (rk_loop_now(group->loop) - group->stamp_boot_ms);
}

void rk_group_clock_lead(struct rk_group *group)
{
    const struct rk_shard_outside *outside = &group->shard->outside;
    struct rk_loop *loop = group->loop;
    int64_t lead;
    /* The time since the last stamp counts even if the wall clocks were set back. */
    rk_group_clock_applied(group);
    group->lead_boot_ms = rk_loop_now(loop);
    group->lead_base_ms = followed_time(group);
    if (!outside->median_lead(outside->context, &lead)) return;
    /* A negative offset may stem from a slow clock that is right again. Counting it as
     * downtime would end TTLs early, so the calendar makes up for that instead. */
    uint64_t median = loop->now.wall_ms + (uint64_t)lead;
    if (rk_calendar_offset(group->machine) > 0)
        median = rk_calendar_group_time(group->machine, median);
    if (median > group->lead_base_ms) group->lead_base_ms = median;
    group->calendar_after_ms = 0;
}

/* A new leader's time can be behind its predecessor's by as long as a commit takes. A step
 * back at such a time would not cover the last cron firings, so they would repeat. */
static bool may_be_behind(const struct rk_group *group)
{
    const struct rk_loop *loop = group->loop;
    return group->id == 0 &&
           rk_loop_now(loop) - group->lead_boot_ms < loop->election_timeout_ms;
}

/* Frames that waited for a busy node make the other clocks look slow. So the leader's own
 * clock must show the error too. A leader that disagrees with the median gives way. */
void rk_group_calendar_check(struct rk_group *group)
{
    const struct rk_shard_outside *outside = &group->shard->outside;
    struct rk_loop *loop = group->loop;
    int64_t lead;
    if (rk_group_has_applied(group, &group->correction_index)) group->correction_index = 0;
    if (rk_loop_now(loop) < group->calendar_after_ms ||
        rk_machine_version(group->machine) < RK_RECOVERY_VERSION)
        return;
    group->calendar_after_ms = rk_loop_now(loop) + CALENDAR_CHECK_MS;
    group->defers_correction = false;
    if (!outside->median_lead(outside->context, &lead)) return;
    uint64_t time = rk_group_time(group), median = loop->now.wall_ms + (uint64_t)lead;
    uint64_t calendar = rk_calendar_time(group->machine, time);
    uint64_t low = lead < 0 ? median : loop->now.wall_ms;
    uint64_t high = lead < 0 ? loop->now.wall_ms : median;
    if (calendar + CALENDAR_TOLERANCE_MS >= low && calendar <= high + CALENDAR_TOLERANCE_MS)
        return;
    group->defers_correction = median < calendar && may_be_behind(group);
    if (group->defers_correction || !rk_group_has_contact(group)) return;
    rk_buf_reset(&loop->scratch);
    rk_calendar_request((int64_t)(median - time), &loop->scratch);
    rk_group_own(group, &loop->scratch);
    group->correction_index = RK_INDEX_UNKNOWN;
    group->calendar_after_ms = rk_loop_now(loop) + loop->election_timeout_ms;
    rk_loop_log(loop, group->id == 0 ? RK_LOG_WARN : RK_LOG_DEBUG,
                "group %u: correcting calendar time by %lld ms to follow the nodes' clocks",
                group->id, (long long)(median - calendar));
}

bool rk_group_is_correcting(const struct rk_group *group)
{
    return group->defers_correction || group->correction_index != 0;
}

uint64_t rk_group_time(const struct rk_group *group)
{
    if (!group->is_serving) return followed_time(group);
    return group->lead_base_ms + (rk_loop_now(group->loop) - group->lead_boot_ms);
}

void rk_group_clock_applied(struct rk_group *group)
{
    uint64_t stamp = rk_machine_time(group->machine);
    if (stamp == group->stamp_ms) return;
    group->stamp_ms = stamp;
    group->stamp_boot_ms = rk_loop_now(group->loop);
}
