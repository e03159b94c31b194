/* Cache statistics for metrics, cache.stats and cache.top. They are not replicated.
 *
 * A cache is subtracted from the totals before it changes, and added again on demand. */
#include "state/caches/caches.h"
#include "state/resources.h"

#include "state/figures.h"
#include "state/search.h"

/* sign is 1 to add, or UINT64_MAX to subtract. */
static void stats_add(struct rk_cache_stats *sum, const struct rk_cache *cache,
                      uint64_t sign)
{
    sum->entries += sign * cache->entries.count;
    sum->bytes += sign * rk_cache_bytes(cache);
    sum->bytes_max += sign * cache->bytes_max;
    sum->hits += sign * cache->hits;
    sum->misses += sign * cache->misses;
    sum->evicted += sign * cache->evicted;
    sum->expired += sign * cache->expired;
}

static uint64_t evictable_bytes(const struct rk_cache *cache)
{
    if (rk_cache_has_default_policy(cache))
        return rk_cache_bytes(cache) - cache->queue_bytes[RK_CACHE_COUNTERS];
    return rk_cache_evicts(cache) ? rk_cache_bytes(cache) : 0;
}

void rk_cache_uncount(struct rk_machine *machine, struct rk_cache *cache)
{
    struct rk_caches *caches = machine->caches;
    if (rk_list_is_linked(&cache->changed)) return;
    stats_add(&caches->totals, cache, UINT64_MAX);
    caches->evictable_bytes -= evictable_bytes(cache);
    rk_list_push_back(&caches->changed, &cache->changed);
    caches->changed_count++;
}

void rk_caches_count_down(struct rk_machine *machine, uint32_t most)
{
    struct rk_caches *caches = machine->caches;
    for (; caches->changed_count > most; caches->changed_count--) {
        struct rk_cache *cache =
            RK_CONTAINER(caches->changed.next, struct rk_cache, changed);
        stats_add(&caches->totals, cache, 1);
        caches->evictable_bytes += evictable_bytes(cache);
        rk_ranks_put(&caches->by_evictable, &cache->by_evictable, evictable_bytes(cache));
        rk_list_remove(&cache->changed);
    }
}

uint64_t rk_machine_evictable_bytes(struct rk_machine *machine)
{
    rk_caches_count_down(machine, 0);
    return machine->caches->evictable_bytes;
}

uint64_t rk_machine_cache_table_bytes(const struct rk_machine *machine)
{
    uint64_t all = machine->kind_bytes[RK_OBJECT_CACHE];
    uint64_t bare = machine->caches->by_name.count * (uint64_t)RK_CACHE_BYTES;
    return all > bare ? all - bare : 0;
}

enum rk_status rk_cache_top(struct rk_machine *machine, const struct rk_request *request,
                            uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    uint32_t limit = (uint32_t)rk_list_limit(request);
    reply->is_bulk = true;
    reply->caches = rk_arena_calloc(arena, limit, sizeof(*reply->caches));
    if (reply->caches == NULL) return RK_ENOMEM;
    reply->cache_count = rk_machine_largest_caches(machine, limit, reply->caches);
    return RK_OK;
}

static void cache_show(const struct rk_cache *cache, struct rk_cache_line *out)
{
    *out = (struct rk_cache_line){.name = rk_cache_name(cache), .fills = cache->fills};
    stats_add(&out->stats, cache, 1);
}

uint32_t rk_machine_largest_caches(struct rk_machine *machine, uint32_t max,
                                   struct rk_cache_line *out)
{
    const struct rk_ranks *ranks = &machine->caches->by_size;
    uint32_t count = 0;
    struct rk_rank *rank = rk_ranks_next(ranks, NULL);
    for (; rank != NULL && count < max; rank = rk_ranks_next(ranks, rank))
        cache_show(RK_CONTAINER(rank, struct rk_cache, by_size), &out[count++]);
    return count;
}

bool rk_machine_cache_figures(const struct rk_machine *machine, struct rk_slice name,
                              struct rk_cache_line *out)
{
    const struct rk_cache *cache = rk_cache_find(machine, name);
    if (cache != NULL) cache_show(cache, out);
    return cache != NULL;
}

void rk_machine_cache_totals(struct rk_machine *machine, struct rk_cache_stats *out)
{
    rk_caches_count_down(machine, 0);
    *out = machine->caches->totals;
    out->hits += machine->caches->hits;
    out->misses += machine->caches->misses;
    out->evicted += machine->gone.cache_evicted;
    out->expired += machine->gone.cache_expired;
}

void rk_machine_cache_add(const struct rk_machine *machine, struct rk_slice name,
                          struct rk_cache_stats *sum, struct rk_cache_fullest *fullest)
{
    const struct rk_cache *cache = rk_cache_find(machine, name);
    if (cache == NULL) return;
    stats_add(sum, cache, 1);
    if (!rk_cache_evicts(cache))
        rk_cache_fullest_merge(
            fullest, (struct rk_cache_fullest){rk_cache_bytes(cache), cache->bytes_max});
}

enum rk_status rk_cache_stats_read(struct rk_machine *machine,
                                   const struct rk_request *request, uint64_t now,
                                   struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    struct rk_cache_stats *stats = rk_arena_calloc(arena, 1, sizeof(*stats));
    if (stats == NULL) return RK_ENOMEM;
    reply->cache_stats = stats;
    if (request->cache.size != 0) {
        const struct rk_cache *cache = rk_cache_find(machine, request->cache);
        if (cache != NULL) stats_add(stats, cache, 1);
        reply->policy =
            rk_cache_policy_name(cache != NULL ? cache->policy : RK_CACHE_S3FIFO);
        return RK_OK;
    }
    rk_machine_cache_totals(machine, stats);
    return RK_OK;
}
