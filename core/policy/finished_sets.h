/* finished_sets.h - decides what finished job sets give up when memory or a quota runs out.
 *
 * They give way only as far as they are the cause. finished_sets.def has the rules. */
#ifndef RK_POLICY_FINISHED_SETS_H
#define RK_POLICY_FINISHED_SETS_H

#include <stdbool.h>
#include <stdint.h>

/* The logical bytes of the sets that eviction can reach. */
struct rk_finished_sets {
    uint64_t spare_bytes;  /* sets that have their results */
    uint64_t shrunk_bytes; /* sets of which only the name and the counts remain */
};

/* A quota, node or Redis master whose writes are about to be rejected. */
struct rk_set_shortage {
    uint64_t limit;
    uint64_t capacity; /* the part of the limit that data can fill */
    struct rk_finished_sets held;
    uint64_t live_bytes; /* of the topics' messages and other sets */
    bool is_rejected;    /* a write does not fit already */
};

struct rk_set_eviction {
    uint64_t bytes; /* 0: the sets are not the cause */
    bool retain;    /* shrink spare sets, instead of deleting shrunk ones */
};

/* The most that the sets keep of each kind, which may be more than they hold. */
struct rk_finished_sets rk_sets_kept(const struct rk_set_shortage *shortage);
/* The next step to free `wanted` bytes. */
struct rk_set_eviction rk_set_eviction_of(const struct rk_set_shortage *shortage,
                                          uint64_t wanted);
/* Markers of evicted sets cannot be evicted. While they hold over a quarter of the
 * capacity, new sets are rejected, which leaves another quarter for other writes. */
bool rk_markers_are_full(uint64_t marker_bytes, uint64_t capacity);
#endif
