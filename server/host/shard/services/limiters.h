/* limiters.h - the rate limiters of limit.take, in the memory of one node.
 *
 * An unused limiter takes no memory.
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
#include "policy/bucket.h"

enum {
    RK_LIMITERS_DIVISOR = 8,               /* of the node's memory limit */
    RK_LIMITERS_BYTES_DEFAULT = 128 << 20, /* if that is unknown */
    RK_LIMITERS_LATE_MS = 1000,      /* how far the time of a take may be behind a sweep */
    RK_LIMITERS_RECEIPT_MS = 60000,  /* how long a granted request ID is remembered */
    RK_LIMITERS_RECEIPTS_MAX = 4096, /* per client */
};

struct rk_limiters {
    struct rk_map by_name;
    struct rk_heap by_expiry;
    struct rk_map owners;
    struct rk_map clients;
    struct rk_list clients_by_use;
    uint64_t bytes;        /* of the limiters */
    uint64_t stored_bytes; /* of the limiters in the log, which share bytes_max */
    uint64_t receipt_bytes;
    uint64_t bytes_max; /* for the limiters; receipts get up to a quarter more */
};

struct rk_take {
    struct rk_slice name;
    struct rk_rate_limit limit;
    uint64_t owner;         /* identifies the access token; 0 without authentication */
    struct rk_slice client; /* with seq, the request ID; empty: it is never retried */
    uint64_t seq, first_unanswered;
    uint64_t now_ms;
};

void rk_limiters_init(struct rk_limiters *limiters, uint64_t bytes_max);
void rk_limiters_fini(struct rk_limiters *limiters);

/* Takes `cost` tokens if the limiter has them. A retry of a granted take gets the same
 * result and takes nothing. RK_EFULL: the owner cannot add a limiter. RK_ERANGE: the name
 * has too many other periods. RK_ENOMEM. Nothing is taken after an error. */
RK_MUST_CHECK enum rk_status rk_limiters_take(struct rk_take_result *out,
                                              struct rk_limiters *limiters,
                                              const struct rk_take *take);

/* Counts the limiters of the take's name that are in use with another period. *has_own says
 * whether that of its own period is. */
uint32_t rk_limiters_other_periods(bool *has_own, const struct rk_limiters *limiters,
                                   const struct rk_take *take);
/* Whether an owner can add a limiter, given the bytes of those that it has in the log. */
bool rk_limiters_admit(const struct rk_limiters *limiters, uint64_t owner,
                       uint64_t stored_bytes);

/* Frees up to `steps` refilled limiters, and as many expired clients. */
void rk_limiters_sweep(struct rk_limiters *limiters, uint64_t now_ms, uint32_t steps);
#endif
