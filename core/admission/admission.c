#include "admission/admission.h"

#include "base/assert.h"
#include "base/mutant.h"

enum { ANY = 0 };

/* In percent of the limit, by standing. A missing row sets no ceiling. */
static const uint16_t ceilings[RK_RESOURCE_COUNT][RK_PURPOSE_COUNT][RK_STANDING_COUNT] =
    {
        [RK_RESOURCE_MEMORY] =
            {
                [RK_FOR_DRAINING] = {76, 94, ANY},
                [RK_FOR_MOVING] = {80, 86, ANY},
                [RK_FOR_LOCKING] = {90, 90, 90},
                [RK_FOR_SETTINGS] = {88, 88, 88},
                [RK_FOR_STORING] = {80, 80, 80},
                [RK_FOR_REASONS] = {80, 86, 86},
                [RK_FOR_RETRIES] = {92, ANY, ANY},
            },
        [RK_RESOURCE_SPILLABLE] =
            {
                [RK_FOR_MOVING] = {50, ANY, ANY},
                [RK_FOR_STORING] = {50, ANY, ANY},
            },
        [RK_RESOURCE_IN_FLIGHT] =
            {
                [RK_FOR_DRAINING] = {50, 56, 56},
            },
        [RK_RESOURCE_RECORDS] =
            {
                [RK_FOR_FREEING] = {125, ANY, ANY},
                [RK_FOR_DRAINING] = {100, ANY, ANY},
                [RK_FOR_MOVING] = {125, ANY, ANY},
                [RK_FOR_LOCKING] = {100, 175, 175},
                [RK_FOR_SETTINGS] = {100, 150, 150},
                [RK_FOR_STORING] = {100, 150, 150},
                [RK_FOR_RESULTS] = {125, ANY, ANY},
                [RK_FOR_REASONS] = {125, ANY, ANY},
            },
        [RK_RESOURCE_PROPOSED] =
            {
                [RK_FOR_FREEING] = {150, ANY, ANY},
                [RK_FOR_DRAINING] = {100, 200, 200},
                [RK_FOR_MOVING] = {100, 200, 200},
                [RK_FOR_LOCKING] = {150, ANY, ANY},
                [RK_FOR_SETTINGS] = {100, 200, 200},
                [RK_FOR_STORING] = {100, 200, 200},
                [RK_FOR_RESULTS] = {150, ANY, ANY},
                [RK_FOR_REASONS] = {100, 200, 200},
            },
        [RK_RESOURCE_DISK] =
            {
                [RK_FOR_DRAINING] = {RK_DISK_TIGHT, ANY, ANY},
                [RK_FOR_MOVING] = {RK_DISK_LOW, ANY, ANY},
                [RK_FOR_LOCKING] = {RK_DISK_EXHAUSTED, RK_DISK_EXHAUSTED,
                                    RK_DISK_EXHAUSTED},
                [RK_FOR_SETTINGS] = {RK_DISK_FULL, RK_DISK_FULL, RK_DISK_FULL},
                [RK_FOR_STORING] = {RK_DISK_LOW, RK_DISK_TIGHT, RK_DISK_TIGHT},
                [RK_FOR_RESULTS] = {RK_DISK_FULL, RK_DISK_FULL, RK_DISK_FULL},
                [RK_FOR_REASONS] = {RK_DISK_TIGHT, RK_DISK_TIGHT, RK_DISK_TIGHT},
            },
        [RK_RESOURCE_QUOTA] =
            {
                [RK_FOR_DRAINING] = {100, 100, 100},
                [RK_FOR_MOVING] = {200, 300, 325},
                [RK_FOR_LOCKING] = {100, 100, 100},
                [RK_FOR_STORING] = {100, 200, 200},
            },
        [RK_RESOURCE_WAITING] =
            {
                [RK_FOR_DRAINING] = {100, 200, 200},
                [RK_FOR_MOVING] = {100, 200, ANY},
                [RK_FOR_STORING] = {100, 200, 200},
            },
};

uint64_t rk_claim_ceiling(const struct rk_claim *claim)
{
    uint64_t percent = ceilings[claim->resource][claim->purpose][claim->standing];
    if (RK_MUTANT(relay_without_reserve) && claim->purpose == RK_FOR_MOVING)
        percent = ceilings[claim->resource][RK_FOR_STORING][RK_HOLDS_MUCH];
    if (percent == ANY || claim->limit == 0 || claim->limit == UINT64_MAX)
        return UINT64_MAX;
    return claim->limit / 100 * percent + claim->limit % 100 * percent / 100;
}

enum rk_verdict rk_admit(const struct rk_claim *claim)
{
    if (claim->amount == 0) return RK_PROCEED;
    uint64_t ceiling = rk_claim_ceiling(claim);
    uint64_t expected = claim->used + claim->reserved;

    if (claim->used + claim->amount > ceiling)
        return claim->is_being_freed ? RK_WAIT : RK_REJECT;
    /* Reservations are upper bounds, so only the next measurement can justify a rejection.
     */
    if (expected + claim->amount > ceiling) return RK_WAIT;
    bool is_ahead = claim->pace != 0 && expected > claim->pace;
    return is_ahead && claim->is_being_freed && claim->standing == RK_HOLDS_MUCH
               ? RK_WAIT
               : RK_PROCEED;
}

/* Records cannot be taken back before they expire, so what a quota can use is held back in
 * advance: its data, and its guarantee of records. */
struct rk_record_share rk_record_share(uint64_t limit, uint32_t quota_count,
                                       uint64_t quota_bytes)
{
    enum {
        MOST_PERCENT = 56,
        LEAST_PERCENT = 24,
        OWNERS_MIN = 4,
        QUOTA_FACTOR = 2, /* for the reserve of a quota; its outboxes can move to disk */
    };
    RK_ASSERT(quota_count != 0 || quota_bytes == 0);
    uint64_t most = limit / 100 * MOST_PERCENT, least = limit / 100 * LEAST_PERCENT;
    uint64_t left =
        quota_bytes < most / QUOTA_FACTOR ? most - QUOTA_FACTOR * quota_bytes : 0;
    /* Half of the share is divided equally among the quotas and everyone else. */
    uint64_t parts =
        2 * (quota_count < OWNERS_MIN ? OWNERS_MIN : (uint64_t)quota_count + 1);
    uint64_t bytes = left / (parts + quota_count) * parts;
    if (bytes < least) bytes = least;
    const struct rk_record_share share = {.bytes = bytes, .guarantee = bytes / parts};
    RK_ASSERT(share.bytes + quota_count * share.guarantee <= most);
    return share;
}

/* The largest share ends below the use at which publishes are rejected. Waiting consumers
 * could otherwise keep out the messages that they wait for. */
uint64_t rk_waiters_share(uint64_t limit, uint64_t used)
{
    if (used < limit / 100 * 78) return limit / 2;
    return used < limit / 100 * 88 ? limit / 4 : limit / 32;
}

bool rk_waiters_reserve_admits(uint64_t limit, uint32_t count, uint32_t own)
{
    enum { FEW = 16, LIMIT_PER_REQUEST = 64 << 10 };
    return own < FEW && count < limit / LIMIT_PER_REQUEST;
}

/* One value must always pass, also in base64, or a pipeline could not move. */
bool rk_request_fits(uint64_t size, uint64_t value_size_max, uint64_t limit, uint64_t used)
{
    enum { COPIES = 6 }; /* as read, as decoded, and on the way to the leader */
    return size <= value_size_max / 2 * 3 || used + COPIES * size <= limit;
}
