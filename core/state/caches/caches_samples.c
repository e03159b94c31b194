/* The entries that this node has read since its last batch of recency. They are not part of
 * the replicated state. */
#include "state/caches/caches.h"

#include "base/assert.h"

#define SAMPLE_AT(cache, at) RK_ARRAY_AT(&(cache)->samples, struct rk_entry *, at)

struct rk_entry *rk_cache_sample_at(const struct rk_cache *cache, uint32_t at)
{
    RK_ASSERT(at < cache->sample_count);
    return SAMPLE_AT(cache, at);
}

void rk_cache_sample_add(struct rk_machine *machine, struct rk_entry *entry)
{
    struct rk_cache *cache = entry->cache;
    if (entry->sample != 0 || cache->sample_count == RK_CACHE_SAMPLES_MAX ||
        rk_array_reserve(&cache->samples, cache->sample_count + 1,
                         sizeof(struct rk_entry *)) != RK_OK)
        return;
    if (cache->sample_count == 0)
        rk_list_push_back(&machine->caches->sampled, &cache->sampled_link);
    entry->sample = (uint16_t)++cache->sample_count;
    rk_cache_sample_relink(entry);
}

void rk_cache_sample_relink(struct rk_entry *entry)
{
    if (entry->sample != 0) SAMPLE_AT(entry->cache, entry->sample - 1u) = entry;
}

void rk_cache_sample_remove(struct rk_entry *entry)
{
    struct rk_cache *cache = entry->cache;
    if (entry->sample == 0) return;
    struct rk_entry *last = rk_cache_sample_at(cache, cache->sample_count - 1);
    last->sample = entry->sample;
    rk_cache_sample_relink(last);
    entry->sample = 0;
    if (--cache->sample_count == 0) rk_cache_samples_clear(cache);
}

void rk_cache_samples_clear(struct rk_cache *cache)
{
    for (uint32_t i = 0; i < cache->sample_count; i++)
        SAMPLE_AT(cache, i)->sample = 0;
    cache->sample_count = 0;
    rk_array_fini(&cache->samples);
    rk_list_remove(&cache->sampled_link);
}
