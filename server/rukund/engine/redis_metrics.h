/* redis_metrics.h - what the redis engine tells of Redis and of itself. Loop thread only.
 */
#ifndef RK_RUKUND_REDIS_METRICS_H
#define RK_RUKUND_REDIS_METRICS_H

#include "host/host.h"

struct rk_figures;
struct rk_lock_store;
struct rk_redis;
struct rk_redis_caches;
struct rk_store;

struct rk_redis_sources { /* all borrowed */
    struct rk_redis *redis;
    struct rk_redis_caches *caches;
    struct rk_store *store;
    struct rk_lock_store *locks;
    struct rk_host *host;
};

/* What an answered write is worth, one line: the least that any master promises. */
void rk_redis_print_durability(const struct rk_redis_sources *from, struct rk_buf *out);
/* The engine's part of /metrics. */
void rk_redis_print_metrics(const struct rk_redis_sources *from, struct rk_buf *out);
/* The statistics of the largest `max` topics and caches. */
void rk_redis_figures(const struct rk_redis_sources *from, struct rk_figures *out,
                      uint32_t max);
#endif
