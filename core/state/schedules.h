/* schedules.h - the schedules in group 0, as the scheduler sees them.
 *
 * The state machine never evaluates a cron expression, because nodes may have different
 * zone data. A new or resumed cron schedule is unplanned until a node has computed its
 * first firing time and logged it with internal.schedule_advance. */
#ifndef RK_STATE_SCHEDULES_H
#define RK_STATE_SCHEDULES_H

#include "state/machine.h"

enum {
    RK_SCHEDULES_MAX = 100000,
    RK_SCHEDULES_BYTES_MAX = 128 << 20,
    RK_SCHEDULE_MESSAGE_MAX = 256 << 10, /* bytes of the encoded message */
    RK_SCHEDULE_FIRINGS_MAX = 100,       /* in one rk_schedule_advance */
    RK_SCHEDULE_SPANS_MAX = 4,
    RK_SCHEDULE_PLAN_WAIT_MS = 1000, /* then the leader plans an unplanned schedule */
};

/* When a schedule fires. Times are calendar time for cron, and group time for an interval.
 */
struct rk_schedule_timing {
    uint64_t id;       /* of the schedule */
    uint64_t revision; /* rises with each change of the timing, and each resume */
    uint64_t since;    /* when that happened; only later times fire */
    uint64_t next_at;  /* 0: unplanned. RK_SCHEDULE_NEVER: there is no further firing. */
    uint64_t every_ms; /* 0: it has a cron expression */
    struct rk_slice cron, timezone;
};
#define RK_SCHEDULE_NEVER UINT64_MAX

/* The times that a cron schedule must not fire again if the calendar goes back. Each span
 * is a series of firings without a missed one. The oldest two are merged to make room. */
struct rk_fired_spans {
    uint8_t count;
    bool is_open; /* the next planned firing continues the span of the last one */
    struct rk_fired_span {
        uint64_t from, until; /* both included; the spans are ascending and disjoint */
    } items[RK_SCHEDULE_SPANS_MAX];
};

/* The span that contains the time, or NULL. */
const struct rk_fired_span *rk_fired_spans_find(const struct rk_fired_spans *spans,
                                                uint64_t time);

/* A step back of the calendar that found firings due. The schedule stays at the time before
 * it until they are recorded, so that its topic still recognizes a repeated one. */
struct rk_deferred_step {
    uint64_t before_ms, after_ms; /* calendar time; 0: there is none */
    uint64_t at_ms;               /* group time */
};

struct rk_schedule {
    struct rk_schedule_timing timing;
    uint64_t
        history; /* in which it was created; with the ID it is unique across restores */
    struct rk_slice name, topic;
    struct rk_slice message; /* for rk_message_decode */
    uint8_t missed;          /* enum rk_missed */
    uint8_t overlap;         /* enum rk_overlap */
    bool is_paused;
    bool is_blocked; /* `overlap` has dropped the last firing */
    uint64_t last_at, fired, skipped;
    struct rk_fired_spans spans; /* empty before RK_RECOVERY_VERSION */
    uint64_t former_since; /* the latest `since` that a step back has replaced, or 0 */
    struct rk_deferred_step step; /* from RK_SAFE_DEFAULTS_VERSION */
};

/* Converts group time to the clock of a schedule, and that to the time to report. */
uint64_t rk_schedule_clock(const struct rk_machine *machine,
                           const struct rk_schedule_timing *timing, uint64_t group_ms);
uint64_t rk_schedule_timestamp(const struct rk_machine *machine,
                               const struct rk_schedule_timing *timing, uint64_t time);

/* The response to schedule.set and schedule.resume has the timing in `value` if the
 * schedule is unplanned. The result borrows from `bytes`. */
bool rk_schedule_timing_decode(struct rk_schedule_timing *out, struct rk_slice bytes);

/* One item of the `value` of internal.schedule_advance. Applying it twice changes nothing.
 * `next_at` is ignored if the revision is outdated, but the firings still count. */
struct rk_schedule_advance {
    uint64_t id, revision, next_at;
    const uint64_t *fired; /* the scheduled times that were delivered, ascending */
    uint32_t fired_count;
    /* For each of those, whether `overlap` dropped it. NULL before RK_WORKERS_VERSION, and
     * may be NULL if it dropped none. */
    const uint8_t *skipped;
};
void rk_schedule_advance_encode(struct rk_buf *out, const struct rk_schedule_advance *item);

uint64_t rk_schedules_count(const struct rk_machine *machine);
/* Whether the first unrecorded firing of an active cron schedule is in this period of
 * calendar time. A step back over the period would delay it, or before
 * RK_SAFE_DEFAULTS_VERSION count it as fired. */
bool rk_schedules_are_due_between(const struct rk_machine *machine, uint64_t after_ms,
                                  uint64_t until_ms);

/* Each replica has a queue of the active schedules, ordered by due time. It is local to the
 * node and not part of the replicated state, so these functions take a const machine. */

/* The group time at which the first schedule of the queue is due, or UINT64_MAX. */
uint64_t rk_schedules_next_due(const struct rk_machine *machine);
/* Removes the first schedule from the queue if it is due at `now`, or returns NULL. The
 * result is valid until the next apply. The caller must release it later. */
const struct rk_schedule *rk_schedules_take(const struct rk_machine *machine, uint64_t now);
/* Returns a schedule to the queue, due no earlier than `not_before` unless it is changed.
 * An ID that does not exist any more is ignored. */
void rk_schedules_release(const struct rk_machine *machine, uint64_t id,
                          uint64_t not_before);

/* --- Snapshot records
 *
 * A later row for a record adds to the earlier ones. docs/internals/storage-format.md
 * has the fields that all records share.
 *
 * Record | From machine version | Fields:
 * - Schedule (kind 46) | 8 | `blob name, varint history, varint revision, varint since,
 *   varint next, varint interval, blob cron, blob zone, blob topic, blob message, u8
 *   missed, u8 overlap, u8 paused, varint last, varint fired`. `next` is 0 until the
 *   first firing time after `since` is logged. The message has the form of request
 *   (core/api/log/request_log.c) version 3.
 * - Schedule (kind 46), trailing fields | 12 | `varint former since, u8 open`, then up
 *   to four pairs `varint from, varint until`: the periods in which a cron schedule has
 *   fired. `former since` is the latest `since` that a step back of the calendar
 *   replaced. Absent if there is neither.
 * - Schedule | 24 | Flag 8, and after `skipped` a deferred step back: `varint before,
 *   varint after, varint group time`
 *
 * From machine version 13, a schedule's `paused` byte has bit 1 if `varint skipped`
 * follows `fired`, and bit 2 if it is blocked. */

#endif
