/* Keeps schedules right when the calendar is corrected.
 *
 * An interval is a duration, so it runs on group time and is not affected. A cron schedule
 * continues from the corrected time, and leaves out the times that it has fired. */
#include "state/schedules/schedules_internal.h"

#include "base/hash.h"

enum { UNPLANNED_DUE_VERSION = 14 };

uint64_t rk_schedule_clock(const struct rk_machine *machine,
                           const struct rk_schedule_timing *timing, uint64_t group_ms)
{
    return timing->every_ms != 0 ? group_ms : rk_calendar_time(machine, group_ms);
}

uint64_t rk_schedule_timestamp(const struct rk_machine *machine,
                               const struct rk_schedule_timing *timing, uint64_t time)
{
    return timing->every_ms != 0 ? rk_calendar_timestamp(machine, time) : time;
}

const struct rk_fired_span *rk_fired_spans_find(const struct rk_fired_spans *spans,
                                                uint64_t time)
{
    for (uint32_t i = 0; i < spans->count; i++)
        if (spans->items[i].from <= time && time <= spans->items[i].until)
            return &spans->items[i];
    return NULL;
}

static void span_add(struct rk_fired_spans *spans, struct rk_fired_span added)
{
    struct rk_fired_span all[RK_SCHEDULE_SPANS_MAX + 1];
    uint32_t count = 0, at = 0;
    for (; at < spans->count && spans->items[at].until < added.from; at++)
        all[count++] = spans->items[at];
    for (; at < spans->count && spans->items[at].from <= added.until; at++) {
        if (spans->items[at].from < added.from) added.from = spans->items[at].from;
        if (spans->items[at].until > added.until) added.until = spans->items[at].until;
    }
    all[count++] = added;
    for (; at < spans->count; at++)
        all[count++] = spans->items[at];
    uint32_t excess = count > RK_SCHEDULE_SPANS_MAX;
    all[excess].from = all[0].from;
    spans->count = (uint8_t)(count - excess);
    memcpy(spans->items, all + excess, spans->count * sizeof(*all));
}

/* Older versions did not record which times they fired. */
static void assume_past(struct rk_schedule *schedule)
{
    if (schedule->spans.count == 0 && schedule->last_at != 0)
        span_add(&schedule->spans, (struct rk_fired_span){0, schedule->last_at});
}

void rk_schedule_note_firing(struct rk_schedule *schedule, uint64_t time, bool is_planned)
{
    bool continues = is_planned && schedule->spans.is_open;
    assume_past(schedule);
    span_add(&schedule->spans,
             (struct rk_fired_span){continues ? schedule->last_at : time, time});
    schedule->spans.is_open = true;
}

/* A topic drops a firing whose time is below that of an earlier one from the same stream.
 */
static void start_stream(struct rk_schedule *schedule)
{
    schedule->history = rk_hash_mix(schedule->history, schedule->timing.revision) | 1;
}

void rk_schedule_change_clock(const struct rk_machine *machine,
                              struct rk_schedule *schedule)
{
    if (rk_calendar_offset(machine) == 0) return;
    start_stream(schedule);
    if (schedule->last_at == 0) return;
    schedule->last_at = schedule->timing.every_ms != 0
                            ? rk_calendar_time(machine, schedule->last_at)
                            : rk_calendar_group_time(machine, schedule->last_at);
}

/* A firing that is due may have been delivered, although it is not recorded yet. While none
 * is planned, that can be any after `since`. */
static uint64_t first_unrecorded(const struct rk_machine *machine,
                                 const struct rk_schedule_timing *timing)
{
    bool is_unplanned = timing->next_at == 0 && machine->version >= UNPLANNED_DUE_VERSION;
    return is_unplanned ? timing->since + 1 : timing->next_at;
}

bool rk_schedules_are_due_between(const struct rk_machine *machine, uint64_t after_ms,
                                  uint64_t until_ms)
{
    if (rk_schedules_count(machine) == 0) return false;
    struct rk_names_walk walk;
    const struct rk_slice none = {0};
    rk_names_walk_begin(&walk, &machine->schedules->names, none, none);
    for (struct rk_name_node *node; (node = rk_names_walk_next(&walk)) != NULL;) {
        const struct rk_schedule *schedule =
            &RK_CONTAINER(node, struct rk_schedule_object, order)->schedule;
        if (schedule->timing.every_ms != 0 || schedule->is_paused) continue;
        uint64_t due_at = first_unrecorded(machine, &schedule->timing);
        if (after_ms < due_at && due_at <= until_ms) return true;
    }
    return false;
}

static void step_back(const struct rk_machine *machine, struct rk_schedule *schedule,
                      struct rk_calendar_step step)
{
    const struct rk_schedule_timing *timing = &schedule->timing;
    uint64_t back_ms = step.before_ms - step.after_ms;
    uint64_t due_at = first_unrecorded(machine, timing);
    bool is_due = due_at != 0 && due_at <= step.before_ms;
    assume_past(schedule);
    if (timing->since > step.after_ms && timing->since > schedule->former_since)
        schedule->former_since = timing->since;
    if (is_due && !schedule->is_paused)
        span_add(&schedule->spans, (struct rk_fired_span){due_at, step.before_ms});
    if (is_due || schedule->last_at > step.after_ms) start_stream(schedule);
    if (schedule->last_at > step.after_ms)
        schedule->last_at = schedule->last_at > back_ms ? schedule->last_at - back_ms : 0;
}

static void plan_again(struct rk_schedule *schedule, uint64_t since)
{
    schedule->spans.is_open = false;
    schedule->timing.revision++;
    schedule->timing.since = since;
    schedule->timing.next_at = 0;
}

void rk_schedule_finish_step(const struct rk_machine *machine, struct rk_schedule *schedule)
{
    struct rk_calendar_step step = {schedule->step.before_ms, schedule->step.after_ms};
    if (step.before_ms == 0) return;
    schedule->step = (struct rk_deferred_step){0};
    step_back(machine, schedule, step);
    plan_again(schedule, step.after_ms);
}

static bool must_defer(const struct rk_machine *machine, const struct rk_schedule *schedule,
                       struct rk_calendar_step step)
{
    return machine->version >= RK_SAFE_DEFAULTS_VERSION && !schedule->is_paused &&
           first_unrecorded(machine, &schedule->timing) <= step.before_ms;
}

enum rk_status rk_schedule_calendar_moved(struct rk_machine *machine,
                                          struct rk_object *object,
                                          struct rk_calendar_step step)
{
    struct rk_schedule_object *stored =
        RK_CONTAINER(object, struct rk_schedule_object, object);
    const struct rk_schedule_timing *timing = &stored->schedule.timing;
    uint64_t planned = timing->next_at != 0 ? timing->next_at : timing->since;
    if (timing->every_ms != 0) return RK_OK;
    bool is_back = step.after_ms < step.before_ms;
    /* When a slow clock is corrected, the times before the schedule began are not missed.
     */
    uint64_t since = is_back ? step.after_ms : stored->schedule.former_since;
    struct rk_deferred_step *deferred = &stored->schedule.step;
    if (deferred->before_ms != 0) {
        enum rk_status status = rk_object_touch(machine, object);
        if (status != RK_OK) return status;
        if (step.after_ms < deferred->after_ms) deferred->after_ms = step.after_ms;
    } else if (is_back ? planned > since : planned < since && since <= step.after_ms) {
        enum rk_status status = rk_object_touch(machine, object);
        if (status != RK_OK) return status;
        if (is_back && must_defer(machine, &stored->schedule, step)) {
            *deferred = (struct rk_deferred_step){step.before_ms, since, machine->time_ms};
        } else {
            if (is_back) step_back(machine, &stored->schedule, step);
            plan_again(&stored->schedule, since);
        }
    }
    rk_schedule_requeue(machine, stored, 0);
    return RK_OK;
}
