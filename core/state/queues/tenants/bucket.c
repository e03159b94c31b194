#include "state/queues/tenants/bucket.h"

#include "api/topic_settings.h"
#include "base/assert.h"

enum { WAKE_MIN_MS = 20 }; /* limits the log entries for timers at high rates */

static uint64_t min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t max(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static uint64_t divided_up(uint64_t a, uint64_t b)
{
    return (a + b - 1) / b;
}

/* From this time on, no token is missing under any rate. */
static uint64_t refilled_at(const struct rk_bucket *bucket)
{
    if (bucket->used == 0) return 0;
    return bucket->at_ms +
           (bucket->period_ms != 0 ? bucket->fill_ms : RK_PERIOD_DEFAULT_MS);
}

/* The end of the last period, if a rate with this period applies now. It never gets longer.
 */
static uint64_t period_end(const struct rk_bucket *bucket, uint64_t period_ms)
{
    if (bucket->count == 0) return 0;
    return bucket->at_ms - bucket->age_ms +
           min(rk_period_ms(bucket->period_ms), rk_period_ms(period_ms));
}

uint64_t rk_bucket_full_at(const struct rk_bucket *bucket)
{
    return max(refilled_at(bucket), period_end(bucket, bucket->period_ms));
}

/* The deliveries of the period that runs at `now`. */
static uint32_t count_of(const struct rk_bucket *bucket, struct rk_rate rate, uint64_t now)
{
    return now < period_end(bucket, rate.period_ms) ? bucket->count : 0;
}

/* The units of `rate` that are missing at `now`. */
static uint64_t debt_of(const struct rk_bucket *bucket, struct rk_rate rate, uint64_t now)
{
    RK_ASSERT(rate.max != 0);
    if (now >= refilled_at(bucket)) return 0;
    uint64_t from = rk_period_ms(bucket->period_ms), to = rk_period_ms(rate.period_ms);
    uint64_t used = bucket->used;
    if (from != to) used = used / from * to + divided_up(used % from * to, from);
    used = min(used, rate.max * to); /* the rate may have been lowered */
    return used - min(used, now > bucket->at_ms ? (now - bucket->at_ms) * rate.max : 0);
}

uint64_t rk_bucket_tokens(const struct rk_bucket *bucket, struct rk_rate rate, uint64_t now)
{
    uint64_t missing = divided_up(debt_of(bucket, rate, now), rk_period_ms(rate.period_ms));
    return rate.max - max(missing, min(count_of(bucket, rate, now), rate.max));
}

bool rk_bucket_is_full(const struct rk_bucket *bucket, struct rk_rate rate, uint64_t now)
{
    return debt_of(bucket, rate, now) == 0;
}

void rk_bucket_take(struct rk_bucket *bucket, struct rk_rate rate, uint64_t now,
                    uint64_t count)
{
    uint64_t used = debt_of(bucket, rate, now) + count * rk_period_ms(rate.period_ms);
    uint32_t counted = count_of(bucket, rate, now);
    uint64_t started_ms = counted != 0 ? min(bucket->at_ms - bucket->age_ms, now) : now;
    *bucket = (struct rk_bucket){
        .count = counted,
        .age_ms = (uint32_t)(now - started_ms),
        .used = used,
        .at_ms = now,
        .period_ms = (uint32_t)rate.period_ms,
        .fill_ms = rate.period_ms != 0 ? (uint32_t)divided_up(used, rate.max) : 0};
}

void rk_bucket_refund(struct rk_bucket *bucket)
{
    bucket->used -= min(bucket->used, rk_period_ms(bucket->period_ms));
    if (bucket->count != 0) bucket->count--;
    if (bucket->count == 0) bucket->age_ms = 0;
}

uint64_t rk_bucket_wake_at(const struct rk_bucket *bucket, struct rk_rate rate,
                           uint64_t now)
{
    if (rate.max == 0) return 0;
    uint64_t debt = debt_of(bucket, rate, now);
    uint64_t allowed = (rate.max - 1) * rk_period_ms(rate.period_ms);
    uint64_t at =
        count_of(bucket, rate, now) >= rate.max ? period_end(bucket, rate.period_ms) : 0;
    if (debt > allowed)
        at = max(at, min(now + divided_up(debt - allowed, rate.max), refilled_at(bucket)));
    return at != 0 ? max(at, now + WAKE_MIN_MS) : 0;
}
