/* Caches that go, by themselves or because somebody says so; as topics do, see
 * queues_gone.c. */
#include "base/alloc.h"
#include "base/assert.h"
#include "base/mutant.h"
#include "state/caches/caches.h"

enum { PASS_MAX = 64 };

/* Rises with all that leaves a trace in it; never 0. */
static uint64_t activity_of(const struct rk_cache *cache)
{
    return 1 + cache->order + cache->evicted + cache->expired + cache->floor_all +
           rk_prefix_floors_highest(&cache->prefix_floors) +
           rk_tag_floors_highest(&cache->tag_floors) + cache->removal_floor;
}

static bool is_configured(const struct rk_cache *cache)
{
    return cache->ttl_ms != 0 || !rk_cache_has_default_policy(cache) ||
           cache->bytes_max != RK_CACHE_BYTES_MAX;
}

void rk_cache_watch(struct rk_machine *machine, struct rk_cache *cache)
{
    if (machine->version < 2 || rk_timer_is_armed(&cache->object)) return;
    if (cache->mark == 0) cache->mark = activity_of(cache);
    rk_timer_start(machine, &cache->object, machine->time_ms, RK_NAMES_IDLE_MS);
}

static enum rk_status pass_on(struct rk_machine *machine, const struct rk_cache *from)
{
    struct rk_slice after = from != NULL ? rk_cache_name(from) : RK_SLICE_EMPTY;
    struct rk_cache *cache = NULL;
    for (int i = 0; i < PASS_MAX; i++) {
        struct rk_name_node *node =
            rk_names_next(&machine->caches->names, RK_SLICE_EMPTY, after);
        if (node == NULL) return RK_OK;
        cache = RK_CONTAINER(node, struct rk_cache, name_node);
        if (cache->mark == 0) break;
        after = node->name;
    }
    enum rk_status status = rk_object_touch(machine, &cache->object);
    if (status != RK_OK) return status;
    cache->mark = 0;
    rk_timer_start(machine, &cache->object, machine->time_ms, 0);
    return RK_OK;
}

enum rk_status rk_caches_begin(struct rk_machine *machine)
{
    return pass_on(machine, NULL);
}

/* --- very many entries */

bool rk_cache_is_vast(const struct rk_machine *machine, const struct rk_cache *cache)
{
    return machine->version >= 3 &&
           cache->entries.count > rk_machine_step(machine, RK_PURGE_SLICE);
}

void rk_cache_purge(struct rk_machine *machine, struct rk_cache *cache, uint64_t now)
{
    rk_cache_samples_clear(cache);
    rk_map_fini(&cache->entries);
    rk_map_fini(&cache->tags);
    cache->tag_bytes = 0;
    rk_cache_index_discard(cache);
    for (int i = 0; i < RK_CACHE_QUEUES; i++) {
        rk_list_splice_back(&cache->purged[i], &cache->queues[i]);
        cache->queue_bytes[i] = 0;
    }
    cache->purged_order = cache->order;
    rk_timer_start(machine, &cache->object, now, 0);
}

enum rk_status rk_entry_sweep(struct rk_machine *machine, struct rk_entry *entry)
{
    enum rk_status status = rk_object_touch(machine, &entry->object);
    if (status == RK_OK && entry->is_tagged) status = rk_entry_untag(machine, entry);
    if (status != RK_OK) return status;
    rk_list_remove(&entry->queue_link);
    rk_cache_index_release(entry->cache, 1);
    rk_object_leave(machine, &entry->object);
    rk_entry_free(&entry->object);
    return RK_OK;
}

/* In the order that a restore gives them, too. */
static struct rk_entry *first_purged(const struct rk_cache *cache)
{
    struct rk_list *link = NULL;
    for (int i = 0; link == NULL && i < RK_CACHE_QUEUES; i++)
        link = rk_list_first(&cache->purged[i]);
    return link != NULL ? RK_CONTAINER(link, struct rk_entry, queue_link) : NULL;
}

static enum rk_status sweep(struct rk_machine *machine, struct rk_cache *cache)
{
    enum rk_status status = RK_OK;
    for (uint32_t i = 0; status == RK_OK && i < rk_machine_step(machine, RK_PURGE_SLICE);
         i++) {
        struct rk_entry *entry = first_purged(cache);
        if (entry == NULL) break;
        status = rk_entry_sweep(machine, entry);
    }
    return status;
}

/* --- caches */

/* The last change that a right to fill could have missed. */
static uint64_t floor_of(const struct rk_cache *cache)
{
    uint64_t floor = rk_floors_highest(&cache->floors);
    uint64_t prefix_floor = rk_prefix_floors_highest(&cache->prefix_floors);
    if (floor < prefix_floor) floor = prefix_floor;
    uint64_t tag_floor = rk_tag_floors_highest(&cache->tag_floors);
    if (floor < tag_floor) floor = tag_floor;
    if (floor < cache->removal_floor) floor = cache->removal_floor;
    return floor > cache->floor_all ? floor : cache->floor_all;
}

/* Which of its keys were invalidated is forgotten with it: a right to fill from before
 * `floor` is void in every cache that is made later. */
static enum rk_status cache_remove(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_cache *cache, uint64_t floor)
{
    struct rk_gone *gone = &machine->gone;
    enum rk_status status = cache->mark == 0 ? pass_on(machine, cache) : RK_OK;
    RK_ASSERT(cache->tag_count == 0);
    if (status == RK_OK) status = rk_cache_sweeps_end(machine, apply, cache);
    if (status == RK_OK) status = rk_object_touch(machine, &cache->object);
    if (status != RK_OK) return status;
    gone->cache_evicted += cache->evicted;
    gone->cache_expired += cache->expired;
    if (gone->cache_floor < floor) gone->cache_floor = floor;
    machine->caches->hits += cache->hits;
    machine->caches->misses += cache->misses;
    rk_list_remove(&cache->sampled_link);
    rk_ranks_remove(&cache->by_size);
    rk_ranks_remove(&cache->by_evictable);
    rk_list_remove(&cache->changed);
    machine->caches->changed_count--;
    rk_names_remove(&machine->caches->names, &cache->name_node);
    rk_map_remove(&machine->caches->by_name, &cache->node);
    rk_object_leave(machine, &cache->object);
    rk_cache_free(&cache->object);
    return machine->caches->by_name.count == 0 ? rk_removals_clear(machine) : RK_OK;
}

enum rk_status rk_cache_due(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_object *object)
{
    struct rk_cache *cache = RK_CONTAINER(object, struct rk_cache, object);
    uint64_t activity = activity_of(cache);
    enum rk_status status = cache->mark == 0 ? pass_on(machine, cache) : RK_OK;
    if (status == RK_OK) status = sweep(machine, cache);
    if (status != RK_OK) return status;
    if (first_purged(cache) != NULL) {
        if (cache->mark == 0) cache->mark = activity;
        rk_timer_start(machine, &cache->object, apply->now, 0);
        return RK_OK;
    }
    if (cache->mark == activity && cache->entries.count == 0 && !is_configured(cache))
        return cache_remove(machine, apply, cache, floor_of(cache));
    cache->mark = activity;
    if (!is_configured(cache)) rk_cache_watch(machine, cache);
    return RK_OK;
}

/* It goes when the memory of its entries is given back, unless somebody uses the name
 * again: who finds it until then finds a new one. */
static void renew(struct rk_machine *machine, struct rk_cache *cache, uint64_t floor)
{
    struct rk_gone *gone = &machine->gone;
    gone->cache_evicted += cache->evicted;
    gone->cache_expired += cache->expired;
    machine->caches->hits += cache->hits;
    machine->caches->misses += cache->misses;
    cache->evicted = cache->expired = cache->hits = cache->misses = 0;
    cache->ttl_ms = 0;
    cache->policy = RK_CACHE_S3FIFO;
    cache->has_chosen_policy = false;
    cache->bytes_max = RK_CACHE_BYTES_MAX;
    cache->floor_all = floor;
    rk_floors_fini(&cache->floors);
    rk_prefix_floors_fini(&cache->prefix_floors);
    rk_cache_forget_tags(cache);
    rk_free(cache->ghosts);
    cache->ghosts = NULL;
    cache->evictions = 0;
    rk_cache_count(machine, cache);
    if (cache->mark != 0) cache->mark = activity_of(cache);
}

enum rk_status rk_cache_drop(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_cache *cache = rk_cache_find(machine, rk_cache_name_of(apply->request));
    apply->reply->ok = true;
    if (cache == NULL) {
        /* Who was about to fill it in this group is as late as anywhere else. */
        machine->gone.cache_floor = apply->index;
        return RK_OK;
    }
    enum rk_status status = rk_object_touch(machine, &cache->object);
    if (status == RK_OK) status = rk_cache_clear(machine, apply, cache);
    if (status != RK_OK) return status;
    rk_cache_tell(apply, cache, RK_SLICE_EMPTY, apply->index);
    if (first_purged(cache) == NULL)
        return cache_remove(machine, apply, cache, apply->index);
    renew(machine, cache, apply->index);
    return RK_OK;
}
