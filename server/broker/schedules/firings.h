/* firings.h - the times at which a schedule fires, and the message of a firing. */
#ifndef RK_BROKER_FIRINGS_H
#define RK_BROKER_FIRINGS_H

#include "broker/schedules/zones.h"
#include "state/schedules.h"

enum {
    RK_MISSED_AFTER_MS = 5000,
    RK_CATCH_UP_MAX = 1000, /* firings, with missed=all */
    RK_SCHEDULE_HEADERS_MAX = 62,
};

/* A timing that is ready for evaluation. It is valid until `zones` is used again. */
struct rk_timetable {
    uint64_t every_ms, phase_ms;
    struct rk_cron cron;
    const struct rk_zone *zone;
    const struct rk_fired_spans *fired; /* times to leave out, or NULL */
    uint64_t steps;                     /* how many times were computed */
};

/* Fails like rk_cron_parse_stored and rk_zones_find. */
RK_MUST_CHECK enum rk_status rk_timetable_init(struct rk_timetable *out,
                                               const struct rk_schedule_timing *timing,
                                               struct rk_zones *zones, uint64_t now_ms,
                                               char error[RK_ZONES_ERROR_SIZE]);
/* The first firing time after `after`, or RK_SCHEDULE_NEVER. */
uint64_t rk_timetable_next(struct rk_timetable *timetable, uint64_t after);

struct rk_firings {
    uint64_t times[RK_SCHEDULE_FIRINGS_MAX];
    uint32_t count;
    uint64_t next_at; /* the firing time after these */
    bool has_missed;  /* earlier firings are dropped */
};

/* The first firings that are due at `now` on the schedule's clock, at most `max`, after the
 * schedule's `missed` policy has been applied. */
void rk_firings_due(struct rk_firings *out, struct rk_timetable *timetable,
                    const struct rk_schedule *schedule, uint64_t now, uint32_t max);

/* Whether the scheduler adds a header of this name to each message. */
bool rk_firing_sets_header(struct rk_slice name);
/* Turns a schedule's message into that of one firing. The result borrows from `name` and
 * the arena. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_firing_message(struct rk_message_in *message,
                                               struct rk_slice name,
                                               enum rk_overlap overlap, uint64_t time,
                                               struct rk_arena *arena);
#endif
