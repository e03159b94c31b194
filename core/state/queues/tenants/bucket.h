/* bucket.h - the state behind a limit on the rate of deliveries.
 *
 * A delivery needs two things. The current period must have some of its allowance left. A
 * period starts with the first delivery after the previous one has ended, so a backlog gets
 * its allowance once per period. A token bucket must also have a token. Otherwise the end
 * of one period and the start of the next could deliver two allowances at once.
 *
 * A bucket stores what was taken, and only a delivery writes it. The rate is applied when
 * it is read, so no change of a setting refills it.
 *
 * server/redis/lua/topic/queue_rates.lua has the same rules. */
#ifndef RK_STATE_BUCKET_H
#define RK_STATE_BUCKET_H

#include "base/bytes.h"

struct rk_rate {
    uint64_t max;       /* deliveries per period; 0: no limit */
    uint64_t period_ms; /* see rk_period_stored */
};

/* Zeroed, it is full. A token has as many units as its period has milliseconds, so a bucket
 * gains `max` units per millisecond. */
struct rk_bucket {
    uint64_t used; /* units that were missing at at_ms */
    uint64_t at_ms;
    uint32_t period_ms; /* as in the rate at that time */
    uint32_t fill_ms;   /* with period_ms: how long that rate takes to fill it */
    uint32_t count;     /* deliveries in the period that at_ms lies in; 0: there is none */
    uint32_t age_ms;    /* of that period at at_ms */
};

/* From this time on, the bucket is full under any rate. */
uint64_t rk_bucket_full_at(const struct rk_bucket *bucket);

/* These need a rate with a limit. */
uint64_t rk_bucket_tokens(const struct rk_bucket *bucket, struct rk_rate rate,
                          uint64_t now);
void rk_bucket_take(struct rk_bucket *bucket, struct rk_rate rate, uint64_t now,
                    uint64_t count);
/* Counts the delivery of the preceding rk_bucket_take in its period. Before machine version
 * 26, nothing does, and only the token bucket applies. */
static inline void rk_bucket_count(struct rk_bucket *bucket)
{
    bucket->count++;
}
/* Takes back one delivery. The result does not depend on when this is called. */
void rk_bucket_refund(struct rk_bucket *bucket);
bool rk_bucket_is_full(const struct rk_bucket *bucket, struct rk_rate rate, uint64_t now);

/* When to look again at a bucket that is empty at `now`. 0: it is not, or has no limit. */
uint64_t rk_bucket_wake_at(const struct rk_bucket *bucket, struct rk_rate rate,
                           uint64_t now);
#endif
