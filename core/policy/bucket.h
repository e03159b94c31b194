/* bucket.h - the token bucket of a rate limiter.
 *
 * The algorithm is GCRA. A bucket stores how much of its burst is in use instead of a
 * theoretical arrival time. The unit is 1/per_ms of a token, so that `rate` units return
 * each millisecond and all arithmetic is exact. */
#ifndef RK_POLICY_BUCKET_H
#define RK_POLICY_BUCKET_H

#include <stdbool.h>
#include <stdint.h>

enum { RK_LIMIT_PERIODS_MAX = 4 }; /* in use under one name */

/* All zero is a full bucket. */
struct rk_limit_bucket {
    uint64_t used;     /* as of taken_ms */
    uint64_t per_ms;   /* distinguishes the buckets of one name */
    uint64_t taken_ms; /* the time of the last granted take */
    uint64_t full_ms;  /* when the parameters of that take have refilled it */
};

/* The numbers are within the ranges of limit.take, and cost is at most burst. */
struct rk_rate_limit {
    uint64_t rate, per_ms, burst, cost;
};

struct rk_take_result {
    bool is_allowed;
    uint64_t remaining;
    uint64_t retry_after_ms;
};

/* Takes `cost` tokens if the bucket has them. A cost of 0 asks whether it has one. A bucket
 * of another period must be full. Returns whether the bucket has changed. */
bool rk_limit_bucket_take(struct rk_take_result *out, struct rk_limit_bucket *bucket,
                          const struct rk_rate_limit *limit, uint64_t now_ms);
#endif
