#include "policy/admission.h"

#include "base/assert.h"
#include "base/mutant.h"

enum { ANY = 0 };

/* In percent of the limit, by standing. A missing row sets no ceiling. */
#define ROW(resource, purpose) [RK_RESOURCE_##resource][RK_FOR_##purpose]
static const uint16_t ceilings[RK_RESOURCE_COUNT][RK_PURPOSE_COUNT][RK_STANDING_COUNT] = {
    ROW(MEMORY, DRAINING) = {RK_NEAR_HIGH, RK_DRAINING_END, ANY},
    ROW(MEMORY, MOVING) = {RK_HIGH, RK_NEAR_FULL, ANY},
    ROW(MEMORY, SPLITTING) = {RK_HIGH, RK_NEAR_FULL - RK_MARGIN, ANY},
    ROW(MEMORY, LOCKING) = {RK_FULL, RK_FULL, RK_FULL},
    ROW(MEMORY, SETTINGS) = {RK_NEAR_FULL, RK_NEAR_FULL, RK_NEAR_FULL},
    ROW(MEMORY, STORING) = {RK_HIGH, RK_HIGH, RK_HIGH},
    ROW(MEMORY, SET_RESULTS) = {RK_NEAR_FULL - RK_MARGIN, RK_NEAR_FULL, RK_NEAR_FULL},
    ROW(MEMORY, REASONS) = {RK_HIGH, RK_NEAR_FULL, RK_NEAR_FULL},
    ROW(MEMORY, RETRIES) = {RK_PAST_FULL, ANY, ANY},
    ROW(MEMORY, BOOKKEEPING) = {RK_BOOKKEEPING_END, RK_BOOKKEEPING_END, RK_BOOKKEEPING_END},
    ROW(SPILLABLE, MOVING) = {RK_BUSY, ANY, ANY},
    ROW(SPILLABLE, STORING) = {RK_BUSY, ANY, ANY},
    ROW(IN_FLIGHT, DRAINING) = {RK_BUSY, RK_SHARE_PERCENT, RK_SHARE_PERCENT},
    ROW(RECORDS, FREEING) = {125, ANY, ANY},
    ROW(RECORDS, DRAINING) = {100, ANY, ANY},
    ROW(RECORDS, MOVING) = {125, ANY, ANY},
    ROW(RECORDS, LOCKING) = {100, 175, 175},
    ROW(RECORDS, SETTINGS) = {100, 150, 150},
    ROW(RECORDS, STORING) = {100, 150, 150},
    ROW(RECORDS, RESULTS) = {125, ANY, ANY},
    ROW(RECORDS, SET_RESULTS) = {125, ANY, ANY},
    ROW(RECORDS, REASONS) = {125, ANY, ANY},
    ROW(PROPOSED, FREEING) = {150, ANY, ANY},
    ROW(PROPOSED, DRAINING) = {100, 200, 200},
    ROW(PROPOSED, MOVING) = {100, 200, 200},
    ROW(PROPOSED, LOCKING) = {150, ANY, ANY},
    ROW(PROPOSED, SETTINGS) = {100, 200, 200},
    ROW(PROPOSED, STORING) = {100, 200, 200},
    ROW(PROPOSED, RESULTS) = {150, ANY, ANY},
    ROW(PROPOSED, SET_RESULTS) = {100, 200, 200},
    ROW(PROPOSED, REASONS) = {100, 200, 200},
    ROW(QUOTA, DRAINING) = {100, 100, 100},
    ROW(QUOTA, MOVING) = {200, 300, 325},
    ROW(QUOTA, SPLITTING) = {175, 250, 250},
    ROW(QUOTA, LOCKING) = {100, 100, 100},
    ROW(QUOTA, STORING) = {100, 200, 200},
    ROW(WAITING, DRAINING) = {100, 200, 200},
    ROW(WAITING, MOVING) = {100, 200, ANY},
    ROW(WAITING, STORING) = {100, 200, 200},
};

bool rk_disk_admits(enum rk_disk_use use, enum rk_purpose purpose,
                    enum rk_standing standing)
{
    /* The step from which those who hold much are rejected, and then all others. */
    static const uint8_t steps[RK_PURPOSE_COUNT][2] = {
        [RK_FOR_DRAINING] = {RK_DISK_TIGHT, ANY},
        [RK_FOR_MOVING] = {RK_DISK_LOW, ANY},
        [RK_FOR_LOCKING] = {RK_DISK_EXHAUSTED, RK_DISK_EXHAUSTED},
        [RK_FOR_SETTINGS] = {RK_DISK_FULL, RK_DISK_FULL},
        [RK_FOR_STORING] = {RK_DISK_LOW, RK_DISK_TIGHT},
        [RK_FOR_RESULTS] = {RK_DISK_FULL, RK_DISK_FULL},
        [RK_FOR_SET_RESULTS] = {RK_DISK_TIGHT, RK_DISK_FULL},
        [RK_FOR_REASONS] = {RK_DISK_TIGHT, RK_DISK_TIGHT},
    };
    if (RK_MUTANT(relay_without_reserve) && purpose == RK_FOR_MOVING)
        standing = RK_HOLDS_MUCH;
    uint8_t step = steps[purpose][standing != RK_HOLDS_MUCH];
    return step == ANY || use < step;
}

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
    /* Reservations are upper bounds, so only a measurement can justify a rejection. */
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
        OWNERS_MIN = 4,
        QUOTA_FACTOR = 2, /* for the reserve of a quota; its outboxes can move to disk */
    };
    RK_ASSERT(quota_count != 0 || quota_bytes == 0);
    uint64_t most = rk_percent(limit, RK_SHARE_PERCENT);
    uint64_t least = rk_percent(limit, RK_RECORDS_LEAST_PERCENT);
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
    if (used < rk_percent(limit, RK_NEAR_HIGH)) return limit / 2;
    return used < rk_percent(limit, RK_NEAR_FULL) ? limit / 4 : limit / 32;
}

uint64_t rk_polls_share(uint64_t limit, uint64_t used)
{
    return used < rk_percent(limit, RK_BOOKKEEPING_END) ? limit / 2 : limit / 32;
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
