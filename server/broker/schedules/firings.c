#include "broker/schedules/firings.h"

#include "base/hash.h"

#include <inttypes.h>
#include <stdio.h>

#define NAME_HEADER RK_SLICE_LITERAL("rukun-schedule")
#define TIME_HEADER RK_SLICE_LITERAL("rukun-scheduled-at")

enum rk_status rk_timetable_init(struct rk_timetable *out,
                                 const struct rk_schedule_timing *timing,
                                 struct rk_zones *zones, uint64_t now_ms,
                                 char error[RK_ZONES_ERROR_SIZE])
{
    *out = (struct rk_timetable){.every_ms = timing->every_ms};
    if (timing->every_ms != 0) {
        out->phase_ms = timing->next_at % timing->every_ms;
        return RK_OK;
    }
    enum rk_status status = rk_cron_parse_stored(&out->cron, timing->cron, error);
    if (status != RK_OK) return status;
    return rk_zones_find(&out->zone, zones, timing->timezone, now_ms, error);
}

/* The time itself, or the first later one that has not fired. */
static uint64_t first_unfired(const struct rk_timetable *timetable, uint64_t time)
{
    const struct rk_fired_span *span;
    while (timetable->fired != NULL && time != 0 &&
           (span = rk_fired_spans_find(timetable->fired, time)) != NULL)
        time = rk_cron_next(&timetable->cron, timetable->zone, span->until);
    return time != 0 ? time : RK_SCHEDULE_NEVER;
}

uint64_t rk_timetable_next(struct rk_timetable *timetable, uint64_t after)
{
    uint64_t every_ms = timetable->every_ms;
    timetable->steps++;
    if (every_ms != 0)
        return after + every_ms - (after + every_ms - timetable->phase_ms) % every_ms;
    return first_unfired(timetable, rk_cron_next(&timetable->cron, timetable->zone, after));
}

/* Whether more than `count` firings are due, if `first` is the first one. */
static bool has_more(struct rk_timetable *timetable, uint64_t first, uint64_t now,
                     uint32_t count)
{
    for (; count > 0 && first <= now; count--)
        first = rk_timetable_next(timetable, first);
    return first <= now;
}

/* The first of the latest `count` due firings. A binary search keeps the cost independent
 * of how many were missed. */
static uint64_t first_of_latest(struct rk_timetable *timetable, uint64_t first,
                                uint64_t now, uint32_t count)
{
    if (!has_more(timetable, first, now, count)) return first;
    uint64_t low = first, high = now;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        uint64_t next = rk_timetable_next(timetable, middle);
        if (has_more(timetable, next, now, count))
            low = next;
        else
            high = middle;
    }
    return rk_timetable_next(timetable, low);
}

void rk_firings_due(struct rk_firings *out, struct rk_timetable *timetable,
                    const struct rk_schedule *schedule, uint64_t now, uint32_t max)
{
    /* The time since a deferred step adds no firings, but makes the due ones later. */
    uint64_t until = schedule->step.before_ms != 0 ? schedule->step.before_ms : now;
    const struct rk_schedule_timing *timing = &schedule->timing;
    if (timing->every_ms == 0) timetable->fired = &schedule->spans;
    uint64_t first = timing->next_at != 0 ? first_unfired(timetable, timing->next_at)
                                          : rk_timetable_next(timetable, timing->since);
    uint64_t time = first;
    if (first <= until && now - first > RK_MISSED_AFTER_MS) {
        uint32_t kept = schedule->missed == RK_MISSED_ALL ? RK_CATCH_UP_MAX : 1;
        time = first_of_latest(timetable, first, until, kept);
        if (schedule->missed == RK_MISSED_SKIP && time + RK_MISSED_AFTER_MS < now)
            time = rk_timetable_next(timetable, time);
    }
    out->has_missed = time != first;
    for (out->count = 0; out->count < max && time <= until; out->count++) {
        out->times[out->count] = time;
        time = rk_timetable_next(timetable, time);
    }
    out->next_at = time;
}

bool rk_firing_sets_header(struct rk_slice name)
{
    return rk_slice_is_equal(name, NAME_HEADER) || rk_slice_is_equal(name, TIME_HEADER);
}

enum rk_status rk_firing_message(struct rk_message_in *message, struct rk_slice name,
                                 enum rk_overlap overlap, uint64_t time,
                                 struct rk_arena *arena)
{
    struct texts {
        char time[24], key[32];
    } *texts = rk_arena_alloc(arena, sizeof(*texts));
    uint32_t count = message->headers.count;
    struct rk_header *headers = rk_arena_calloc(arena, count + 2, sizeof(*headers));
    if (texts == NULL || headers == NULL) return RK_ENOMEM;
    if (count != 0) memcpy(headers, message->headers.items, count * sizeof(*headers));
    (void)snprintf(texts->time, sizeof(texts->time), "%" PRIu64, time);
    headers[count] = (struct rk_header){NAME_HEADER, name};
    headers[count + 1] = (struct rk_header){TIME_HEADER, rk_slice_of_string(texts->time)};
    message->headers = (struct rk_headers){headers, count + 2};
    if (overlap != RK_OVERLAP_SKIP) return RK_OK;
    /* The name itself may be too long for a key with a prefix. */
    (void)snprintf(texts->key, sizeof(texts->key), "rukun-schedule:%016" PRIx64,
                   rk_hash(name));
    message->unique_key = rk_slice_of_string(texts->key);
    message->unique_scope = RK_UNIQUE_ACKED;
    return RK_OK;
}
