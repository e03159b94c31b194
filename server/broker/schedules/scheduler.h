/* scheduler.h - shared by scheduler.c and deliveries.c only.
 *
 * The leader of group 0 takes due schedules from its replica's queue, delivers their
 * firings with internal.deliver, logs their next firing times, and releases them to the
 * queue. A crash between the delivery and the log entry makes the next leader deliver
 * again. The destination drops that copy, because the scheduled time is the sequence number
 * of its origin. */
#ifndef RK_BROKER_SCHEDULER_H
#define RK_BROKER_SCHEDULER_H

#include "broker/module.h"
#include "broker/schedules/backoff.h"
#include "broker/schedules/firings.h"

enum {
    RK_SCHEDULER_DEADLINE_MS = 2000, /* of its requests */
    RK_SCHEDULER_RETRY_MS = 100,
    RK_DELIVERY_BYTES_MAX = 1 << 20,
};

/* A schedule that was taken from the queue, with its due firings. */
struct rk_due {
    const struct rk_schedule *schedule; /* valid during the tick that took it */
    uint64_t id, revision, next_at;
    uint64_t size; /* rk_firing_size */
    uint64_t *times;
    uint32_t count;
    bool has_missed;
    bool is_smaller; /* than the message that its topic rejected, so it skips the backoff */
};

struct rk_record;

struct rk_scheduler {
    struct rk_broker *broker;
    struct rk_zones zones;
    struct rk_backoff backoff;
    struct rk_arena arena; /* of one tick */

    uint64_t term;         /* in which this node leads group 0, or 0 */
    uint64_t confirmed_at; /* it was still the leader at this group time */
    uint64_t asked_at;     /* the same for the confirmation in flight, or 0 */
    uint64_t asked_term;
    uint64_t ask_after;

    struct rk_list deliveries; /* in flight */
    uint64_t delivery_count, delivery_messages, delivery_bytes;
    struct rk_list records; /* in flight, and the open one */
    struct rk_record *open_record;

    uint64_t firings, missed, delivery_errors, zone_errors;
    uint64_t warn_after, zone_error_after; /* rate limits of log messages */
};

/* About how many bytes one firing adds to a delivery. */
static inline uint64_t rk_firing_size(const struct rk_schedule *schedule)
{
    return schedule->message.size + schedule->name.size + 128;
}

/* Each function takes over the duty to release the schedules that it is given. */

/* Delivers the firings of schedules with the same topic and is_smaller, in one request. */
void rk_scheduler_deliver(struct rk_scheduler *scheduler, const struct rk_due *due,
                          uint32_t count);
/* Adds the schedule's first `delivered` firings to the next log entry. `skipped` is as in
 * struct rk_schedule_advance. */
void rk_scheduler_record(struct rk_scheduler *scheduler, const struct rk_due *due,
                         uint32_t delivered, const uint8_t *skipped);
/* Sends that log entry, if there is one. */
void rk_scheduler_flush(struct rk_scheduler *scheduler);
/* Frees what is in flight, when the broker closes. */
void rk_scheduler_abandon(struct rk_scheduler *scheduler);
#endif
