/* figures.h - the largest topics, caches and locks of a node's groups, put together. */
#ifndef RK_RUKUND_FIGURES_H
#define RK_RUKUND_FIGURES_H

#include "base/arena.h"
#include "state/figures.h"

struct rk_worker;

struct rk_figures {
    struct rk_topic_line *topics; /* the largest first */
    uint32_t topic_count;
    struct rk_topic_stats topic_totals; /* of all, those that are gone included */
    uint64_t topics_all;
    struct rk_cache_line *caches;
    uint32_t cache_count;
    struct rk_cache_stats cache_totals;
    struct rk_listed *locks; /* those with most waiters */
    uint32_t lock_count;
    struct rk_lock_totals lock_totals;
    bool has_locks; /* group 0 is among the groups */
};

/* At most max of each kind, of the groups that this node leads, so that the sum over all
 * nodes is right. Hits and misses of caches are those of all reads at this node. Names are
 * lent until the next apply or turn, arrays stand in the arena. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_figures_take(struct rk_figures *out,
                                             struct rk_worker *worker, uint32_t max,
                                             struct rk_arena *arena);
/* Appends them to /metrics: of the groups led here. */
void rk_metrics_print_state(struct rk_buf *out, struct rk_worker *worker);
#endif
