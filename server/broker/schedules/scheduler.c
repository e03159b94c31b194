/* Decides when schedules fire, on the leader of group 0. */
#include "broker/schedules/scheduler.h"

#include "base/alloc.h"
#include "state/calendar.h"

#include <stdlib.h>

enum {
    /* These keep one tick short. */
    TICK_SCHEDULES_MAX = 1000,
    TICK_STEPS_MAX = 4000,
    TICK_BYTES_MAX = 2 << 20,
    /* Of the deliveries in flight. With more, a slow engine would miss the deadlines of all
     * of them, and of their retries. */
    FLIGHT_COUNT_MAX = 512,
    FLIGHT_MESSAGES_MAX = 2000,
    FLIGHT_BYTES_MAX = 16 << 20,
    CALENDAR_OFF_MS = 10000,
    CORRECTION_WAIT_MS = 1000,
    ZONE_RETRY_MS = 2000,
    ZONE_ERROR_EVERY_MS = 60000,
};

/* The schedules that one tick has taken. */
struct round {
    struct rk_due *due;
    uint32_t count;
    uint64_t steps, bytes;
};

static void report_zone(struct rk_scheduler *scheduler, const struct rk_schedule *schedule,
                        const char *error)
{
    uint64_t now = rk_broker_time(scheduler->broker);
    scheduler->zone_errors++;
    if (now < scheduler->zone_error_after) return;
    scheduler->zone_error_after = now + ZONE_ERROR_EVERY_MS;
    rk_broker_log(scheduler->broker, RK_LOG_ERROR, "schedule \"%.*s\" cannot fire: %s",
                  (int)(schedule->name.size < 200 ? schedule->name.size : 200),
                  (const char *)schedule->name.data, error);
}

/* Adds a schedule's due firings to the round. Returns 0, or when to try it again. */
static uint64_t plan(struct rk_scheduler *scheduler, struct round *round,
                     const struct rk_schedule *schedule)
{
    uint64_t now = rk_broker_time(scheduler->broker);
    uint64_t retry_at = rk_backoff_until(&scheduler->backoff, schedule->topic);
    uint64_t size = rk_firing_size(schedule);
    bool is_smaller = size < rk_backoff_size(&scheduler->backoff, schedule->topic);
    if (retry_at > now && !is_smaller) return retry_at;
    char error[RK_ZONES_ERROR_SIZE];
    struct rk_timetable timetable;
    if (rk_timetable_init(&timetable, &schedule->timing, &scheduler->zones,
                          rk_broker_now(scheduler->broker), error) != RK_OK) {
        report_zone(scheduler, schedule, error);
        return now + ZONE_RETRY_MS;
    }
    struct rk_firings firings;
    uint64_t max = RK_DELIVERY_BYTES_MAX / size;
    if (max > RK_SCHEDULE_FIRINGS_MAX) max = RK_SCHEDULE_FIRINGS_MAX;
    uint64_t until = rk_schedule_clock(rk_broker_definitions(scheduler->broker),
                                       &schedule->timing, scheduler->confirmed_at);
    if (schedule->step.before_ms != 0)
        until = schedule->step.before_ms + (scheduler->confirmed_at - schedule->step.at_ms);
    rk_firings_due(&firings, &timetable, schedule, until, (uint32_t)max);
    round->steps += timetable.steps;
    round->bytes += firings.count * size;
    struct rk_due due = {.schedule = schedule,
                         .id = schedule->timing.id,
                         .revision = schedule->timing.revision,
                         .next_at = firings.next_at,
                         .size = size,
                         .count = firings.count,
                         .has_missed = firings.has_missed,
                         .is_smaller = is_smaller};
    if (due.count == 0) {
        rk_scheduler_record(scheduler, &due, 0, NULL);
        return 0;
    }
    due.times = rk_arena_alloc(&scheduler->arena, due.count * sizeof(*due.times));
    if (due.times == NULL) return now + RK_SCHEDULER_RETRY_MS;
    memcpy(due.times, firings.times, due.count * sizeof(*due.times));
    round->due[round->count++] = due;
    return 0;
}

/* A topic accepts messages until one does not fit. The oldest firings go first. Those that
 * skip the backoff go by size, so that one attempt finds all that fit. */
static int compare_due(const void *a, const void *b)
{
    const struct rk_due *x = a, *y = b;
    int order = rk_slice_compare(x->schedule->topic, y->schedule->topic);
    if (order != 0) return order;
    if (x->is_smaller != y->is_smaller) return x->is_smaller ? 1 : -1;
    if (x->is_smaller && x->size != y->size) return x->size < y->size ? -1 : 1;
    if (x->times[0] != y->times[0]) return x->times[0] < y->times[0] ? -1 : 1;
    return (x->id > y->id) - (x->id < y->id);
}

/* How many of the schedules fit in one delivery with the first. */
static uint32_t batch_length(const struct rk_due *due, uint32_t count)
{
    uint64_t messages = 0, bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        messages += due[i].count;
        bytes += due[i].count * due[i].size;
        if (messages > RK_BATCH_MAX || bytes > RK_DELIVERY_BYTES_MAX ||
            due[i].is_smaller != due->is_smaller ||
            !rk_slice_is_equal(due[i].schedule->topic, due->schedule->topic))
            return i;
    }
    return count;
}

static void fire(struct rk_scheduler *scheduler, const struct rk_machine *machine)
{
    struct round round = {
        .due = rk_arena_alloc(&scheduler->arena, TICK_SCHEDULES_MAX * sizeof(*round.due))};
    if (round.due == NULL) return;
    for (uint32_t taken = 0; taken < TICK_SCHEDULES_MAX && round.steps < TICK_STEPS_MAX &&
                             round.bytes < TICK_BYTES_MAX;
         taken++) {
        const struct rk_schedule *schedule =
            rk_schedules_take(machine, scheduler->confirmed_at);
        if (schedule == NULL) break;
        uint64_t retry_at = plan(scheduler, &round, schedule);
        if (retry_at != 0) rk_schedules_release(machine, schedule->timing.id, retry_at);
    }
    qsort(round.due, round.count, sizeof(*round.due), compare_due);
    for (uint32_t at = 0, length; at < round.count; at += length) {
        length = batch_length(&round.due[at], round.count - at);
        rk_scheduler_deliver(scheduler, &round.due[at], length);
    }
    rk_arena_reset(&scheduler->arena);
}

static void on_confirmed(void *context, const struct rk_reply *reply)
{
    struct rk_scheduler *scheduler = context;
    if (reply->status != RK_OK)
        scheduler->ask_after = rk_broker_time(scheduler->broker) + RK_SCHEDULER_RETRY_MS;
    else if (scheduler->asked_term == scheduler->term)
        scheduler->confirmed_at = scheduler->asked_at;
    scheduler->asked_at = 0;
}

/* A deposed leader must not fire a schedule that was paused or deleted under its successor.
 * A linearizable read proves that this replica was current at the time of the request. */
static void confirm(struct rk_scheduler *scheduler, uint64_t now)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_SCHEDULE_LIST);
    request.limit = 1;
    request.deadline_ms = RK_SCHEDULER_DEADLINE_MS;
    RK_SET(&request, LIMIT);
    scheduler->asked_term = scheduler->term;
    if (rk_broker_send(scheduler->broker, &request, on_confirmed, scheduler) != 0)
        scheduler->asked_at = now;
    else
        scheduler->ask_after = now + RK_SCHEDULER_RETRY_MS;
}

static bool may_fire(const struct rk_scheduler *scheduler, const struct rk_machine *machine)
{
    return rk_schedules_next_due(machine) <= scheduler->confirmed_at &&
           scheduler->delivery_count < FLIGHT_COUNT_MAX &&
           scheduler->delivery_messages < FLIGHT_MESSAGES_MAX &&
           scheduler->delivery_bytes < FLIGHT_BYTES_MAX;
}

/* Returns the ms until the next tick, or UINT64_MAX if a response or an entry causes it. */
static uint64_t lead(struct rk_scheduler *scheduler, const struct rk_machine *machine)
{
    uint64_t now = rk_broker_time(scheduler->broker);
    rk_backoff_expire(&scheduler->backoff, now);
    if (may_fire(scheduler, machine)) fire(scheduler, machine);
    if (may_fire(scheduler, machine)) return 0;
    uint64_t due_at = rk_schedules_next_due(machine);
    if (due_at <= scheduler->confirmed_at || scheduler->asked_at != 0) return UINT64_MAX;
    if (due_at < scheduler->ask_after) due_at = scheduler->ask_after;
    if (due_at > now) return due_at - now;
    /* A correction accounts only for the firings up to the time of its entry. */
    if (!rk_host_is_correcting(rk_broker_host(scheduler->broker), 0))
        confirm(scheduler, now);
    return RK_SCHEDULER_RETRY_MS;
}

/* A new leader may be about to correct the calendar, which decides what was missed. */
static uint64_t first_tick_time(struct rk_broker *broker)
{
    uint64_t now = rk_broker_time(broker);
    uint64_t calendar = rk_calendar_time(rk_broker_definitions(broker), now);
    uint64_t wall = rk_host_now(rk_broker_host(broker)).wall_ms;
    bool is_off = (calendar > wall ? calendar - wall : wall - calendar) > CALENDAR_OFF_MS;
    return is_off ? now + CORRECTION_WAIT_MS : 0;
}

static uint64_t tick(void *state)
{
    struct rk_scheduler *scheduler = state;
    struct rk_broker *broker = scheduler->broker;
    const struct rk_machine *machine = rk_broker_definitions(broker);
    if (rk_schedules_count(machine) == 0 && scheduler->open_record == NULL)
        return UINT64_MAX;
    uint64_t term = rk_broker_leads(broker, 0);
    if (term != scheduler->term) {
        scheduler->confirmed_at = 0;
        scheduler->ask_after = first_tick_time(broker);
    }
    scheduler->term = term;
    uint64_t wait_ms = term != 0 ? lead(scheduler, machine) : UINT64_MAX;
    rk_scheduler_flush(scheduler);
    return wait_ms > INT32_MAX ? UINT64_MAX : rk_broker_now(broker) + wait_ms;
}

static void metrics(void *state, rk_broker_emit emit, void *context)
{
    const struct rk_scheduler *scheduler = state;
    const struct rk_machine *machine = rk_broker_definitions(scheduler->broker);
    const struct rk_broker_sample samples[] = {
        {"rukun_schedules", .value = machine != NULL ? rk_schedules_count(machine) : 0},
        {"rukun_schedule_firings_total", .value = scheduler->firings},
        {"rukun_schedule_misses_total", .value = scheduler->missed},
        {"rukun_schedule_delivery_errors_total", .value = scheduler->delivery_errors},
        {"rukun_schedule_zone_errors_total", .value = scheduler->zone_errors},
    };
    for (size_t i = 0; i < sizeof(samples) / sizeof(samples[0]); i++)
        emit(context, &samples[i]);
}

static enum rk_status open_scheduler(void **state, struct rk_broker *broker)
{
    struct rk_scheduler *scheduler = rk_calloc(1, sizeof(*scheduler));
    if (scheduler == NULL) return RK_ENOMEM;
    scheduler->broker = broker;
    rk_zones_init(&scheduler->zones, rk_broker_zone_reader(broker));
    rk_backoff_init(&scheduler->backoff);
    rk_arena_init(&scheduler->arena);
    rk_list_init(&scheduler->deliveries);
    rk_list_init(&scheduler->records);
    *state = scheduler;
    return RK_OK;
}

static void close_scheduler(void *state)
{
    struct rk_scheduler *scheduler = state;
    rk_scheduler_abandon(scheduler);
    rk_zones_fini(&scheduler->zones);
    rk_backoff_fini(&scheduler->backoff);
    rk_arena_fini(&scheduler->arena);
    rk_free(scheduler);
}

static void reload(void *state)
{
    struct rk_scheduler *scheduler = state;
    rk_zones_expire(&scheduler->zones);
}

const struct rk_broker_module rk_scheduler_module = {.open = open_scheduler,
                                                     .close = close_scheduler,
                                                     .reload = reload,
                                                     .tick = tick,
                                                     .metrics = metrics};
