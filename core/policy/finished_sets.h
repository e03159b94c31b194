/* finished_sets.h - decides what finished job sets give up for a write that does not fit.
 *
 * They give way only if they are the cause of the shortage, which means that they hold over
 * half of the capacity. server/redis/lua/jobsets/retention.lua has the same rule. */
#ifndef RK_POLICY_FINISHED_SETS_H
#define RK_POLICY_FINISHED_SETS_H

#include <stdbool.h>
#include <stdint.h>

/* The logical bytes of the sets that eviction can reach. */
struct rk_finished_sets {
    uint64_t spare_bytes;  /* sets that have their results */
    uint64_t shrunk_bytes; /* sets of which only the name and the counts remain */
};

struct rk_set_eviction {
    uint64_t bytes; /* 0: the sets are not the cause */
    bool retain;    /* shrink spare sets, instead of deleting shrunk ones */
};

/* The next step to free `wanted` bytes. It leaves the sets half of `capacity`, and deletes
 * only shrunk sets that exceed this half alone. */
struct rk_set_eviction rk_set_eviction_of(struct rk_finished_sets held, uint64_t capacity,
                                          uint64_t wanted);
#endif
