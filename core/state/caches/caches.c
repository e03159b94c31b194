#include "state/caches/caches.h"

#include "base/alloc.h"
#include "base/containers/blob.h"
#include "base/hash.h"

_Static_assert(sizeof(struct rk_entry) + 16 <= 224,
               "with a short key, an entry stays in this size class of jemalloc");
_Static_assert(sizeof(struct rk_cache) <= RK_CACHE_BYTES, "logical bytes follow memory");

void rk_caches_init(struct rk_caches *caches)
{
    rk_map_init(&caches->by_name);
    rk_list_init(&caches->sampled);
    rk_ranks_init(&caches->by_size);
    rk_ranks_init(&caches->by_evictable);
    rk_list_init(&caches->changed);
}

/* The objects are freed by the machine, before or after: neither looks at the other. */
void rk_caches_fini(struct rk_caches *caches)
{
    rk_map_fini(&caches->by_name);
}

struct rk_cache *rk_cache_find(const struct rk_machine *machine, struct rk_slice name)
{
    struct rk_map_node *node = rk_map_find(&machine->caches->by_name, name);
    return node != NULL ? RK_CONTAINER(node, struct rk_cache, node) : NULL;
}

struct rk_entry *rk_entry_find(const struct rk_cache *cache, struct rk_slice key)
{
    struct rk_map_node *node = rk_map_find(&cache->entries, key);
    return node != NULL ? RK_CONTAINER(node, struct rk_entry, node) : NULL;
}

uint32_t rk_cache_key_hash(struct rk_slice cache, struct rk_slice key)
{
    return (uint32_t)rk_hash_seeded(key, rk_hash(cache));
}

void rk_cache_count(struct rk_machine *machine, struct rk_cache *cache)
{
    size_t bytes = RK_CACHE_BYTES + cache->name_size + cache->prefix_floors.size +
                   cache->tag_floors.count * sizeof(struct rk_tag_floor) +
                   rk_removals_tag_bytes(cache);
    if (cache->floors.is_used) bytes += RK_FLOORS * 8; /* as all versions count them */
    if (cache->ghosts != NULL) bytes += RK_CACHE_GHOSTS * 8;
    rk_object_count(machine, &cache->object, (uint32_t)bytes);
}

enum rk_status rk_cache_enter(struct rk_machine *machine, struct rk_slice name, uint64_t id,
                              struct rk_cache **out)
{
    struct rk_cache *cache = rk_calloc(1, sizeof(*cache) + name.size);
    if (cache == NULL) return RK_ENOMEM;
    memcpy(cache->name, name.data, name.size);
    cache->name_size = name.size;
    cache->node.key = rk_cache_name(cache);
    cache->bytes_max = RK_CACHE_BYTES_MAX;
    rk_map_init(&cache->entries);
    rk_map_init(&cache->tags);
    for (int i = 0; i < RK_CACHE_QUEUES; i++) {
        rk_list_init(&cache->queues[i]);
        rk_list_init(&cache->purged[i]);
    }
    rk_list_init(&cache->sweeps);
    cache->name_node.name = rk_cache_name(cache);
    if (id == 0) cache->floor_all = machine->gone.cache_floor;
    enum rk_status status = rk_map_insert(&machine->caches->by_name, &cache->node);
    if (status == RK_OK) {
        status = rk_object_enter(machine, &cache->object, RK_OBJECT_CACHE, id);
        if (status != RK_OK) rk_map_remove(&machine->caches->by_name, &cache->node);
    }
    if (status != RK_OK) {
        rk_free(cache);
        return status == RK_EEXIST ? RK_EPROTO : status;
    }
    rk_names_insert(&machine->caches->names, &cache->name_node);
    rk_list_push_back(&machine->caches->changed, &cache->changed);
    machine->caches->changed_count++;
    rk_cache_count(machine, cache);
    rk_cache_rank(machine, cache);
    if (id == 0) rk_cache_watch(machine, cache);
    *out = cache;
    return RK_OK;
}

uint32_t rk_entry_cost(size_t key_size, size_t value_size)
{
    return (uint32_t)(RK_ENTRY_BYTES + (key_size + 15) / 16 * 16 +
                      (value_size + 15) / 16 * 16);
}

void rk_entry_count(struct rk_machine *machine, struct rk_entry *entry)
{
    uint32_t bytes = rk_entry_cost(rk_entry_key(entry).size, entry->value_size);
    if (entry->is_tagged) bytes += rk_tag_links_cost(rk_entry_tag_count(entry));
    rk_object_count(machine, &entry->object, bytes);
}

enum rk_status rk_entry_enter(struct rk_machine *machine, struct rk_slice key,
                              struct rk_slice value, bool is_tagged, uint64_t id,
                              struct rk_entry **out)
{
    struct rk_entry *entry =
        rk_calloc(1, sizeof(*entry) + key.size + (is_tagged ? sizeof(void *) : 0));
    if (entry == NULL) return RK_ENOMEM;
    entry->is_tagged = is_tagged;
    if (key.size != 0) memcpy(entry->key, key.data, key.size);
    entry->node.key = rk_slice_of(entry->key, key.size);
    entry->value = rk_blob_new(value);
    entry->value_size = (uint32_t)value.size;
    enum rk_status status = entry->value != NULL ? RK_OK : RK_ENOMEM;
    if (status == RK_OK)
        status = rk_object_enter(machine, &entry->object, RK_OBJECT_ENTRY, id);
    if (status != RK_OK) {
        rk_blob_leave(entry->value);
        rk_free(entry);
        return status;
    }
    rk_entry_count(machine, entry);
    *out = entry;
    return RK_OK;
}

/* --- floors */

static uint32_t floor_place(struct rk_slice key)
{
    return (uint32_t)(rk_hash(key) % RK_FLOORS);
}

uint64_t rk_cache_floor(const struct rk_cache *cache, struct rk_slice key)
{
    uint64_t floor = rk_floors_at(&cache->floors, floor_place(key));
    uint64_t prefix_floor = rk_prefix_floors_at(&cache->prefix_floors, key);
    if (floor < prefix_floor) floor = prefix_floor;
    return floor > cache->floor_all ? floor : cache->floor_all;
}

enum rk_status rk_cache_raise_floor(struct rk_machine *machine,
                                    const struct rk_apply *apply, struct rk_cache *cache,
                                    struct rk_slice key, uint64_t index)
{
    if (machine->version >= RK_COMPOSITION_VERSION)
        return rk_removals_add(machine, apply, cache, RK_REMOVED_KEY, key, index);
    bool was_used = cache->floors.is_used;
    enum rk_status status = rk_floors_raise(&cache->floors, floor_place(key), index);
    if (!was_used && status == RK_OK) rk_cache_count(machine, cache);
    return status;
}

void rk_cache_forget_tags(struct rk_cache *cache)
{
    rk_tag_floors_fini(&cache->tag_floors);
    rk_floors_fini(&cache->hashed_tags);
    cache->invalidation_count = 0;
}

void rk_cache_tell(struct rk_apply *apply, const struct rk_cache *cache,
                   struct rk_slice key, uint64_t version)
{
    struct rk_event event = {
        .kind = RK_EVENT_INVALIDATE,
        .cache = rk_cache_name(cache),
        .key = key,
        .version = version,
    };
    rk_event_emit(apply, &event);
}

void rk_cache_tell_stored(struct rk_apply *apply, const struct rk_entry *entry)
{
    struct rk_event event = {
        .kind = RK_EVENT_INVALIDATE,
        .cache = rk_cache_name(entry->cache),
        .key = rk_entry_key(entry),
        .version = entry->version,
        .is_stored = true,
    };
    rk_event_emit(apply, &event);
}

/* --- removal */

static enum rk_status remove_entry(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_entry *entry, uint64_t version,
                                   bool needs_floor)
{
    struct rk_cache *cache = entry->cache;
    enum rk_status status = rk_object_touch(machine, &entry->object);
    if (status == RK_OK && needs_floor)
        status = rk_cache_raise_floor(machine, apply, cache, rk_entry_key(entry),
                                      rk_entry_floor(entry));
    if (status == RK_OK && !rk_list_is_empty(&cache->sweeps))
        status = rk_cache_sweeps_count(machine, cache, entry, apply->now);
    if (status == RK_OK && entry->is_tagged) status = rk_entry_untag(machine, entry);
    if (status != RK_OK) return status;
    if (version != 0) rk_cache_tell(apply, cache, rk_entry_key(entry), version);
    rk_cache_sample_remove(entry);
    rk_cache_index_remove(entry);
    rk_map_remove(&cache->entries, &entry->node);
    rk_cache_sweeps_unlink(cache, entry);
    rk_list_remove(&entry->queue_link);
    cache->queue_bytes[entry->queue] -= entry->object.bytes;
    rk_object_leave(machine, &entry->object);
    rk_entry_free(&entry->object);
    return RK_OK;
}

enum rk_status rk_entry_remove(struct rk_machine *machine, struct rk_apply *apply,
                               struct rk_entry *entry, uint64_t version)
{
    return remove_entry(machine, apply, entry, version, true);
}

enum rk_status rk_entry_invalidate(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_entry *entry, uint64_t version)
{
    return remove_entry(machine, apply, entry, version,
                        machine->version < RK_PREFIXES_VERSION);
}

/* --- tables */

const struct rk_op_handler rk_cache_handlers[] = {
    {RK_OP_CACHE_PUT, rk_cache_put, NULL},
    {RK_OP_CACHE_ADD, rk_cache_add, NULL},
    {RK_OP_CACHE_DELETE, rk_cache_delete, NULL},
    {RK_OP_CACHE_TOUCH, rk_cache_touch, NULL},
    {RK_OP_CACHE_INVALIDATE, rk_cache_invalidate, NULL},
    {RK_OP_CACHE_CONFIGURE, rk_cache_configure, NULL},
    {RK_OP_CACHE_DROP, rk_cache_drop, NULL},
    {RK_OP_TOUCH, rk_cache_touch_batch, NULL},
    {RK_OP_CACHE_GET, NULL, rk_cache_get},
    {RK_OP_CACHE_STATS, NULL, rk_cache_stats_read},
    {RK_OP_CACHE_TOP, NULL, rk_cache_top},
    {RK_OP_NONE, NULL, NULL},
};
