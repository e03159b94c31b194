#include "host/shard/shard_internal.h"

#include "state/calendar.h"
#include "state/schedules.h"

/* Group time is the last stamp plus this node's boot clock since then. At takeover it moves
 * forward at most to the median of a majority's wall clocks, so one node with a wrong clock
 * cannot end delays and TTLs early. Calendar time follows that median in both directions.
 */

enum { CALENDAR_CHECK_MS = 250, CALENDAR_TOLERANCE_MS = 1000 };
/* Enough for the election of a topic's leader, and for the retry of a delivery to it. */
enum { FIRINGS_WAIT_TIMEOUTS = 3, FIRINGS_WAIT_MS = 3000 };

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
    group->delayed_checks = 0;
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

/* A step back counts the cron times up to its entry's time as fired. It would lose a firing
 * that is not delivered yet, and repeat one that is later than the entry. */
static bool must_delay_step_back(const struct rk_group *group, uint64_t from_ms,
                                 uint64_t to_ms)
{
    const struct rk_loop *loop = group->loop;
    if (group->id != 0) return false;
    /* A transfer would delay the entry, and a new leader's time can be behind its
     * predecessor's by as long as a commit takes. */
    if (rk_raft_transferee(group->raft) != RK_RAFT_NONE ||
        rk_loop_now(loop) - group->lead_boot_ms < loop->election_timeout_ms)
        return true;
    /* A topic can stay full, so the wait is limited. Time in a pause does not count. */
    return (uint64_t)group->delayed_checks * CALENDAR_CHECK_MS <
               FIRINGS_WAIT_TIMEOUTS * loop->election_timeout_ms + FIRINGS_WAIT_MS &&
           rk_schedules_are_due_between(group->machine, to_ms, from_ms);
}

/* Frames that waited for a busy node make the other clocks look slow. So the leader's own
 * clock must show the error too. A leader that disagrees with the median gives way. */
static bool needs_correction(const struct rk_group *group, uint64_t calendar,
                             uint64_t *median)
{
    const struct rk_shard_outside *outside = &group->shard->outside;
    uint64_t wall = group->loop->now.wall_ms;
    int64_t lead;
    if (!outside->median_lead(outside->context, &lead)) return false;
    *median = wall + (uint64_t)lead;
    uint64_t low = lead < 0 ? *median : wall, high = lead < 0 ? wall : *median;
    return calendar + CALENDAR_TOLERANCE_MS < low ||
           calendar > high + CALENDAR_TOLERANCE_MS;
}

void rk_group_calendar_check(struct rk_group *group)
{
    struct rk_loop *loop = group->loop;
    if (rk_group_has_applied(group, &group->correction_index)) group->correction_index = 0;
    if (rk_loop_now(loop) < group->calendar_after_ms ||
        !rk_machine_can_serve(group->machine))
        return;
    group->calendar_after_ms = rk_loop_now(loop) + CALENDAR_CHECK_MS;
    uint64_t time = rk_group_time(group), median;
    uint64_t calendar = rk_calendar_time(group->machine, time);
    if (!needs_correction(group, calendar, &median) || !rk_group_has_contact(group)) {
        group->delayed_checks = 0;
        return;
    }
    if (median < calendar && must_delay_step_back(group, calendar, median)) {
        group->delayed_checks++;
        return;
    }
    rk_buf_reset(&loop->scratch);
    rk_calendar_request((int64_t)(median - time), &loop->scratch);
    rk_group_own(group, &loop->scratch);
    group->correction_index = RK_INDEX_UNKNOWN;
    group->delayed_checks = 0;
    group->calendar_after_ms = rk_loop_now(loop) + loop->election_timeout_ms;
    rk_loop_log(loop, group->id == 0 ? RK_LOG_WARN : RK_LOG_DEBUG,
                "group %u: correcting calendar time by %lld ms to follow the nodes' clocks",
                group->id, (long long)(median - calendar));
}

bool rk_group_is_correcting(const struct rk_group *group)
{
    return group->correction_index != 0;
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
