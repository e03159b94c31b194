/* rukun/stats.h - the counters of topics and caches. Part of rukun.h, which is the one to
 * include. Call a struct's _init before its first use. Later versions may append members.
 */
#ifndef RUKUN_STATS_H
#define RUKUN_STATS_H

#include "../rukun.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct rukun_queue_statistics {
    uint32_t struct_size;
    uint64_t ready;     /* messages that wait for a consumer */
    uint64_t delayed;   /* messages that are scheduled, or wait for a retry */
    uint64_t in_flight; /* messages that are delivered, but not yet acked */
    uint64_t dead;      /* dead letters */
    uint64_t bytes;     /* of all these, with their overhead */
    /* Totals. `failed` counts the nacks and timeouts, and `expired` the TTLs. */
    uint64_t published, delivered, acked, failed, expired;
    uint64_t plans;  /* tenants with a plan */
    uint64_t pauses; /* paused tenants and ordering groups */
} rukun_queue_statistics;

static inline void rukun_queue_statistics_init(rukun_queue_statistics *stats)
{
    if (stats == NULL) return;
    memset(stats, 0, sizeof(*stats));
    stats->struct_size = (uint32_t)sizeof(*stats);
}

/* topic: NULL for the sums over all topics. RUKUN_ENOENT: the topic does not exist. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_stats(rukun_client *client,
                                                          const char *topic,
                                                          rukun_queue_statistics *stats,
                                                          rukun_error *err);

typedef struct rukun_cache_statistics {
    uint32_t struct_size;
    uint64_t entries;
    uint64_t bytes;     /* of the entries, with their overhead */
    uint64_t bytes_max; /* 0: no limit */
    /* On the embedded engine, these two count only the reads of the responding node. */
    uint64_t hits, misses;
    uint64_t evicted, expired;
} rukun_cache_statistics;

static inline void rukun_cache_statistics_init(rukun_cache_statistics *stats)
{
    if (stats == NULL) return;
    memset(stats, 0, sizeof(*stats));
    stats->struct_size = (uint32_t)sizeof(*stats);
}

/* cache: NULL or "" for the default cache. All counters are 0 if it does not exist. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_cache_stats(rukun_client *client,
                                                          const char *cache,
                                                          rukun_cache_statistics *stats,
                                                          rukun_error *err);

#ifdef __cplusplus
}
#endif
#endif
