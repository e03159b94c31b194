/* limiters.h - the rate limiters that a data group stores, from RK_SAFE_DEFAULTS_VERSION.
 *
 * The leader proposes a limit.take only if its limiter is slow to refill. The others exist
 * only in the leader's memory; see host/shard/services/takes.c. */
#ifndef RK_STATE_LIMITERS_H
#define RK_STATE_LIMITERS_H

#include "policy/bucket.h"
#include "state/machine.h"

/* False: the request's numbers are not those of a valid limit.take. */
bool rk_rate_limit_of(struct rk_rate_limit *out, const struct rk_request *request);

/* The buckets of one name that are not full. */
struct rk_periods {
    struct rk_limit_bucket bucket; /* that of the period in question, or all zero */
    uint32_t other_count;
};

struct rk_periods rk_machine_periods(const struct rk_machine *machine, struct rk_slice name,
                                     uint64_t per_ms, uint64_t now);
/* Logical bytes of the limiters that one access token has created, and of all of them. */
uint64_t rk_machine_owner_limiter_bytes(const struct rk_machine *machine, uint64_t owner);
uint64_t rk_machine_limiter_bytes(const struct rk_machine *machine);
uint64_t rk_machine_limiter_count(const struct rk_machine *machine);

/* --- Snapshot records
 *
 * A later row for a record adds to the earlier ones. docs/internals/storage-format.md
 * has the fields that all records share.
 *
 * Record | From machine version | Fields:
 * - Rate limiter (kind 57) | 24 | `blob name, varint token`, then for up to four periods
 *   `varint per_ms, varint used, varint taken, varint full` */

#endif
