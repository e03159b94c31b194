/* fill_wait.h - how long a cache.get waits while another client fills its key.
 *
 * The SDKs send the same value as wait_ms and fill_ms, and compute the value themselves if
 * they get neither a value nor a token. In a stampede, all their waits would thus end just
 * as the token passes to one of them. So the others also wait for that successor.
 *
 * A client whose computation fails releases its token. The first failure passes the token
 * to one waiter, and each further failure in a row gives tokens to twice as many. The last
 * of n waiters thus waits for about log n computations. lua/caches/cache_get.lua has the
 * same rule for the Redis engine. */
#ifndef RK_API_FILL_WAIT_H
#define RK_API_FILL_WAIT_H

#include "api/request.h"

enum {
    RK_FILL_SLOW_MS = 10000,  /* with a shorter fill_ms, wait_ms is a strict limit */
    RK_FILL_MARGIN_MS = 1000, /* for the response to arrive before the deadline */
    RK_FILL_STREAK_MS = 1000, /* failures are forgotten if nobody fills for this long */
};

/* How many waiters get a token after this many failures in a row. */
static inline uint32_t rk_fill_fan_out(uint32_t failure_count)
{
    return failure_count == 0   ? 0
           : failure_count > 32 ? UINT32_MAX
                                : 1u << (failure_count - 1);
}

/* Points in time on one clock, in milliseconds. */
struct rk_fill_times {
    uint64_t wait_ms;     /* the request's wait ends */
    uint64_t deadline_ms; /* the request's deadline */
    uint64_t token_ms;    /* the current token passes on */
};

/* When the wait ends: never before times.wait_ms. Apply it once per request. */
static inline uint64_t rk_fill_wait_end(const struct rk_request *request,
                                        struct rk_fill_times times)
{
    /* SDKs subtract the time already spent from wait_ms, and the token may have been issued
     * just after this request arrived. */
    uint64_t slack_ms = request->fill_ms / 10;
    if (request->fill_ms < RK_FILL_SLOW_MS ||
        request->wait_ms + slack_ms < request->fill_ms ||
        times.wait_ms + slack_ms < times.token_ms ||
        times.deadline_ms <= times.wait_ms + RK_FILL_MARGIN_MS)
        return times.wait_ms;
    uint64_t end_ms = times.token_ms + request->fill_ms;
    if (end_ms > times.deadline_ms - RK_FILL_MARGIN_MS)
        end_ms = times.deadline_ms - RK_FILL_MARGIN_MS;
    return end_ms > times.wait_ms ? end_ms : times.wait_ms;
}
#endif
