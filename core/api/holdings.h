/* holdings.h - the kinds of data by which memory use is reported and limited. */
#ifndef RK_API_HOLDINGS_H
#define RK_API_HOLDINGS_H

#include <stdint.h>

enum rk_holding {
    RK_HOLDS_MESSAGES, /* in memory, and the index of those on disk */
    RK_HOLDS_CACHES,
    RK_HOLDS_LOCKS,

    /* Retained records, which quotas do not count. These belong to a name. */
    RK_HOLDS_PUBLISH_IDS,
    RK_HOLDS_JOBS,
    RK_HOLDS_WATERMARKS,
    RK_HOLDS_FENCES,
    RK_HOLDS_SETTINGS, /* topics, caches, subscriptions and schedules */

    /* These belong to the owner that their request named. */
    RK_HOLDS_SESSIONS,
    RK_HOLDS_KEYED_RESPONSES, /* stored under an Idempotency-Key */
    RK_HOLDS_RESPONSES,       /* stored for the retry window of a request ID */

    RK_HOLDING_COUNT,
    RK_HOLDS_FIRST_RECORD = RK_HOLDS_PUBLISH_IDS,
    RK_HOLDS_FIRST_OWNED = RK_HOLDS_SESSIONS,
};

/* Logical bytes. */
struct rk_holdings {
    uint64_t bytes[RK_HOLDING_COUNT];
};

static inline uint64_t rk_holdings_sum(const struct rk_holdings *holdings,
                                       enum rk_holding first, enum rk_holding end)
{
    uint64_t sum = 0;
    for (unsigned kind = first; kind < end; kind++)
        sum += holdings->bytes[kind];
    return sum;
}

static inline uint64_t rk_holdings_records(const struct rk_holdings *holdings)
{
    return rk_holdings_sum(holdings, RK_HOLDS_FIRST_RECORD, RK_HOLDING_COUNT);
}

#endif
