#include "policy/bucket.h"

#include "base/assert.h"

static uint64_t divide_up(uint64_t dividend, uint64_t divisor)
{
    return (dividend + divisor - 1) / divisor;
}

/* What is in use at a time, at the rate of this take. The products stay below 2^63, because
 * per_ms is at most 30 days and a count of tokens at most 10^9. */
static uint64_t used_at(const struct rk_limit_bucket *bucket,
                        const struct rk_rate_limit *limit, uint64_t now_ms)
{
    if (now_ms >= bucket->full_ms) return 0;
    RK_ASSERT(bucket->per_ms == limit->per_ms);
    uint64_t elapsed_ms = now_ms - bucket->taken_ms;
    return elapsed_ms >= divide_up(bucket->used, limit->rate)
               ? 0
               : bucket->used - elapsed_ms * limit->rate;
}

bool rk_limit_bucket_take(struct rk_take_result *out, struct rk_limit_bucket *bucket,
                          const struct rk_rate_limit *limit, uint64_t now_ms)
{
    RK_ASSERT(limit->rate != 0 && limit->per_ms != 0 && limit->cost <= limit->burst);
    if (now_ms < bucket->taken_ms) now_ms = bucket->taken_ms;
    uint64_t capacity = limit->burst * limit->per_ms;
    uint64_t used = used_at(bucket, limit, now_ms);
    uint64_t needed = used + (limit->cost == 0 ? 1 : limit->cost) * limit->per_ms;
    *out = (struct rk_take_result){
        .is_allowed = needed <= capacity,
        .remaining = used < capacity ? (capacity - used) / limit->per_ms : 0,
    };
    if (!out->is_allowed) {
        uint64_t wait_ms = divide_up(needed - capacity, limit->rate);
        uint64_t refill_ms = bucket->full_ms - now_ms;
        out->retry_after_ms = wait_ms < refill_ms ? wait_ms : refill_ms;
    }
    if (!out->is_allowed || limit->cost == 0) return false;
    *bucket = (struct rk_limit_bucket){.used = needed,
                                       .per_ms = limit->per_ms,
                                       .taken_ms = now_ms,
                                       .full_ms = now_ms + divide_up(needed, limit->rate)};
    out->remaining -= limit->cost;
    return true;
}
