/* limiters.h - the rate limiters of limit.take, in the memory of one node.
 *
 * The algorithm is GCRA. A limiter stores how much of its burst is in use instead of a
 * theoretical arrival time. The unit is 1/per_ms of a token, so that `rate` units return
 * each millisecond and all arithmetic is exact. An unused limiter takes no memory.
 *
 * A name has one limiter for each period, so that a limit per second cannot refill the
 * limit per day of the same name.
 *
 * A limiter that is in use is never evicted. Instead, an owner cannot add a limiter once it
 * uses as much memory as is left for all owners. */
#ifndef RK_HOST_LIMITERS_H
#define RK_HOST_LIMITERS_H

#include "base/containers/heap.h"
#include "base/containers/list.h"
#include "base/containers/map.h"

enum {
    RK_LIMITERS_DIVISOR = 8,               /* of the node's memory limit */
    RK_LIMITERS_BYTES_DEFAULT = 128 << 20, /* if that is unknown */
    RK_LIMITERS_LATE_MS = 1000,      /* how far the time of a take may be behind a sweep */
    RK_LIMITERS_RECEIPT_MS = 60000,  /* how long a granted request ID is remembered */
    RK_LIMITERS_RECEIPTS_MAX = 4096, /* per client */
    RK_LIMITERS_PERIODS_MAX = 4,     /* in use under one name */
};

struct rk_limiters {
    struct rk_map by_name;
    struct rk_heap by_expiry;
    struct rk_map owners;
    struct rk_map clients;
    struct rk_list clients_by_use;
    uint64_t bytes; /* of the limiters */
    uint64_t receipt_bytes;
    uint64_t bytes_max; /* for the limiters; receipts get up to a quarter more */
};

/* The numbers are within the ranges of limit.take, and cost is at most burst. */
struct rk_take {
    struct rk_slice name;
    uint64_t rate, per_ms, burst, cost;
    uint64_t owner;         /* identifies the access token; 0 without authentication */
    struct rk_slice client; /* with seq, the request ID; empty: it is never retried */
    uint64_t seq, first_unanswered;
    uint64_t now_ms;
};

struct rk_take_result {
    bool is_allowed;
    uint64_t remaining;
    uint64_t retry_after_ms;
};

void rk_limiters_init(struct rk_limiters *limiters, uint64_t bytes_max);
void rk_limiters_fini(struct rk_limiters *limiters);

/* Takes `cost` tokens if the limiter has them. A retry of a granted take gets the same
 * result and takes nothing. RK_EFULL: the owner cannot add a limiter. RK_ERANGE: the name
 * has too many other periods. RK_ENOMEM. Nothing is taken after an error. */
RK_MUST_CHECK enum rk_status rk_limiters_take(struct rk_take_result *out,
                                              struct rk_limiters *limiters,
                                              const struct rk_take *take);

/* Frees up to `steps` refilled limiters, and as many expired clients. */
void rk_limiters_sweep(struct rk_limiters *limiters, uint64_t now_ms, uint32_t steps);
#endif
