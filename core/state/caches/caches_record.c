#include "base/alloc.h"
#include "base/containers/blob.h"
#include "base/mutant.h"
#include "state/caches/caches.h"
#include "state/kernel/snapshot.h"

enum { CHOSEN_POLICY = 0x80 }; /* a flag beside the policy, since machine version 24 */

static void floors_encode(struct rk_buf *out, const struct rk_floors *floors)
{
    rk_buf_u8(out, floors->is_used);
    for (uint32_t i = 0; floors->is_used && i < RK_FLOORS; i++)
        rk_buf_varint(out, rk_floors_at(floors, i));
}

static enum rk_status floors_decode(struct rk_reader *body, struct rk_floors *floors)
{
    uint8_t is_there = rk_read_u8(body);
    if (is_there > 1) return RK_EPROTO;
    if (is_there == 0) return RK_OK;
    enum rk_status status = RK_OK;
    for (uint32_t i = 0; status == RK_OK && i < RK_FLOORS; i++) {
        uint64_t index = rk_read_varint(body);
        if (index != 0) status = rk_floors_raise(floors, i, index);
    }
    floors->is_used = true;
    return status;
}

/* The table of machine version 25, which may be empty, and the fields of version 26. */
static void tags_encode(struct rk_buf *out, const struct rk_cache *cache)
{
    rk_tag_floors_encode(out, &cache->tag_floors);
    if (cache->removal_floor == 0) return;
    rk_buf_varint(out, cache->removal_floor);
    rk_buf_u8(out, (uint8_t)cache->invalidation_count);
    floors_encode(out, &cache->hashed_tags);
}

static enum rk_status tags_decode(struct rk_reader *body, struct rk_cache *cache)
{
    enum rk_status status = rk_tag_floors_decode(&cache->tag_floors, body);
    if (status != RK_OK) return status;
    if (rk_reader_left(body) == 0) return cache->tag_floors.count != 0 ? RK_OK : RK_EPROTO;
    cache->removal_floor = rk_read_varint(body);
    cache->invalidation_count = rk_read_u8(body);
    if (cache->removal_floor == 0 || cache->invalidation_count > RK_FLOORS_FEW + 1)
        return RK_EPROTO;
    return floors_decode(body, &cache->hashed_tags);
}

static void ghosts_encode(struct rk_buf *out, const struct rk_cache *cache)
{
    uint32_t count = 0;
    for (int i = 0; cache->ghosts != NULL && i < RK_CACHE_GHOSTS; i++)
        count += cache->ghosts[i].at != 0;
    rk_buf_varint(out, count);
    for (uint32_t i = 0; count != 0 && i < RK_CACHE_GHOSTS; i++) {
        if (cache->ghosts[i].at == 0) continue;
        rk_buf_varint(out, i);
        rk_buf_u32(out, cache->ghosts[i].fingerprint);
        rk_buf_u32(out, cache->ghosts[i].at);
    }
}

static enum rk_status ghosts_decode(struct rk_reader *body, struct rk_cache *cache)
{
    uint64_t count = rk_read_varint(body);
    if (count > RK_CACHE_GHOSTS) return RK_EPROTO;
    if (count == 0) return RK_OK;
    cache->ghosts = rk_calloc(RK_CACHE_GHOSTS, sizeof(*cache->ghosts));
    if (cache->ghosts == NULL) return RK_ENOMEM;
    for (; count > 0; count--) {
        uint64_t place = rk_read_varint(body);
        struct rk_ghost ghost;
        ghost.fingerprint = rk_read_u32(body);
        ghost.at = rk_read_u32(body);
        if (place >= RK_CACHE_GHOSTS || ghost.at == 0) return RK_EPROTO;
        cache->ghosts[place] = ghost;
    }
    return RK_OK;
}

static void cache_encode(const struct rk_machine *machine, const struct rk_object *object,
                         struct rk_buf *out)
{
    (void)machine;
    const struct rk_cache *cache = (const void *)object;
    rk_buf_blob(out, rk_cache_name(cache));
    rk_buf_varint(out, cache->bytes_max);
    rk_buf_varint(out, cache->ttl_ms);
    rk_buf_u8(out, cache->policy | (cache->has_chosen_policy ? CHOSEN_POLICY : 0));
    rk_buf_varint(out, cache->order);
    rk_buf_varint(out, cache->evicted);
    rk_buf_varint(out, cache->expired);
    rk_buf_u32(out, cache->evictions);
    rk_buf_varint(out, cache->floor_all);
    floors_encode(out, &cache->floors);
    ghosts_encode(out, cache);
    /* The record ends with the last of these fields that is in use. */
    const struct rk_prefix_floors *prefixes = &cache->prefix_floors;
    bool has_tags = cache->tag_floors.count != 0 || cache->removal_floor != 0;
    bool has_index = cache->indexing != RK_INDEXING_NONE || has_tags;
    bool has_prefixes = prefixes->size != 0 || has_index;
    bool has_purged = cache->purged_order != 0 || has_prefixes;
    if (cache->mark != 0 || has_purged) rk_buf_varint(out, cache->mark);
    if (has_purged) rk_buf_varint(out, cache->purged_order);
    if (has_prefixes) rk_buf_blob(out, rk_slice_of(prefixes->records, prefixes->size));
    if (has_index) rk_buf_u8(out, cache->indexing);
    if (has_tags) tags_encode(out, cache);
}

static enum rk_status cache_restore(struct rk_machine *machine, struct rk_reader *body,
                                    uint64_t id, struct rk_object **out)
{
    struct rk_slice name = rk_read_blob(body);
    if (name.size == 0 || name.size > RK_NAME_MAX) return RK_EPROTO;
    struct rk_cache *cache;
    enum rk_status status = rk_cache_enter(machine, name, id, &cache);
    if (status != RK_OK) return status;
    *out = &cache->object;
    cache->bytes_max = rk_read_varint(body);
    cache->ttl_ms = rk_read_varint(body);
    uint8_t policy = rk_read_u8(body);
    cache->policy = policy & (CHOSEN_POLICY - 1);
    cache->has_chosen_policy = (policy & CHOSEN_POLICY) != 0;
    cache->order = rk_read_varint(body);
    cache->evicted = rk_read_varint(body);
    cache->expired = rk_read_varint(body);
    cache->evictions = rk_read_u32(body);
    cache->floor_all = rk_read_varint(body);
    status = floors_decode(body, &cache->floors);
    if (status == RK_OK) status = ghosts_decode(body, cache);
    bool has_mark = rk_reader_left(body) != 0; /* since machine version 2 */
    if (has_mark) cache->mark = rk_read_varint(body);
    bool has_purged = rk_reader_left(body) != 0; /* since machine version 3 */
    if (has_purged) cache->purged_order = rk_read_varint(body);
    bool has_prefixes = rk_reader_left(body) != 0; /* since machine version 20 */
    struct rk_slice prefixes = has_prefixes ? rk_read_blob(body) : RK_SLICE_EMPTY;
    bool has_index = rk_reader_left(body) != 0; /* since machine version 21 */
    if (has_index) cache->indexing = rk_read_u8(body);
    bool has_tags = rk_reader_left(body) != 0; /* since machine version 25 */
    if (status == RK_OK && has_tags) status = tags_decode(body, cache);
    if (status == RK_OK && has_prefixes && (prefixes.size != 0 || !has_index))
        status = rk_prefix_floors_restore(&cache->prefix_floors, prefixes);
    if (status == RK_OK) status = rk_reader_check(body, true);
    if (status == RK_OK && (has_purged != (cache->purged_order != 0 || has_prefixes) ||
                            has_mark != (cache->mark != 0 || has_purged)))
        status = RK_EPROTO;
    if (status != RK_OK) return status;
    if (cache->policy > RK_CACHE_NO_EVICTION || cache->bytes_max < RK_CACHE_BYTES_MIN ||
        cache->purged_order > cache->order || cache->indexing > RK_INDEXING_COMPLETE ||
        has_index != (cache->indexing != RK_INDEXING_NONE || has_tags))
        return RK_EPROTO;
    rk_cache_count(machine, cache);
    return RK_OK;
}

void rk_cache_free(struct rk_object *object)
{
    struct rk_cache *cache = RK_CONTAINER(object, struct rk_cache, object);
    rk_map_fini(&cache->entries);
    rk_cache_index_discard(cache);
    rk_cache_index_release(cache, UINT64_MAX);
    rk_floors_fini(&cache->floors);
    rk_prefix_floors_fini(&cache->prefix_floors);
    rk_cache_forget_tags(cache);
    rk_map_fini(&cache->tags);
    rk_array_fini(&cache->samples);
    rk_free(cache->ghosts);
    rk_free(cache);
}

static void entry_encode(const struct rk_machine *machine, const struct rk_object *object,
                         struct rk_buf *out)
{
    const struct rk_entry *entry = (const void *)object;
    rk_buf_varint(out, entry->cache->object.id);
    rk_buf_varint(out, entry->order);
    rk_buf_varint(out, entry->version);
    rk_buf_varint(out, rk_entry_expires_at(entry));
    rk_buf_varint(out, entry->soft_at);
    rk_buf_u8(out, entry->encoding);
    rk_buf_u8(out, entry->queue);
    rk_buf_u8(out, entry->frequency);
    rk_buf_blob(out, rk_entry_key(entry));
    rk_record_value(machine, out, rk_slice_of(entry->value, entry->value_size),
                    entry->value);
    if (entry->is_tagged) rk_entry_tags_encode(out, entry);
}

static enum rk_status entry_restore(struct rk_machine *machine, struct rk_reader *body,
                                    uint64_t id, struct rk_object **out)
{
    uint64_t numbers[5];
    for (int i = 0; i < 5; i++)
        numbers[i] = rk_read_varint(body);
    uint8_t encoding = rk_read_u8(body);
    uint8_t queue = rk_read_u8(body);
    uint8_t frequency = rk_read_u8(body);
    struct rk_slice key = rk_read_blob(body);
    struct rk_slice value = rk_read_blob(body);
    bool is_tagged = rk_reader_left(body) != 0; /* since machine version 25 */
    enum rk_status status = rk_reader_check(body, false);
    if (status != RK_OK) return status;
    if (key.size > RK_NAME_MAX || encoding > RK_ENCODING_RAW || queue >= RK_CACHE_QUEUES ||
        frequency > RK_CACHE_FREQUENCY_MAX || numbers[1] == 0)
        return RK_EPROTO;
    struct rk_entry *entry;
    status = rk_entry_enter(machine, key, value, is_tagged, id, &entry);
    if (status != RK_OK) return status;
    entry->restored.cache_id = numbers[0];
    entry->order = numbers[1];
    entry->version = numbers[2];
    entry->restored.expires_at = numbers[3];
    entry->soft_at = numbers[4];
    entry->encoding = encoding;
    entry->queue = queue & 3u;
    entry->frequency = RK_MUTANT(recency_not_restored) ? 0 : frequency & 3u;
    *out = &entry->object;
    if (is_tagged) status = rk_entry_tags_restore(machine, body, entry);
    return status == RK_OK ? rk_reader_check(body, true) : status;
}

void rk_entry_free(struct rk_object *object)
{
    struct rk_entry *entry = RK_CONTAINER(object, struct rk_entry, object);
    if (entry->is_tagged) rk_entry_tags_free(entry);
    rk_blob_leave(entry->value);
    rk_free(entry);
}

/* --- after a restore */

static int by_cache_queue_order(const void *a, const void *b)
{
    const struct rk_entry *left = *(struct rk_entry *const *)a;
    const struct rk_entry *right = *(struct rk_entry *const *)b;
    if (left->restored.cache_id != right->restored.cache_id)
        return left->restored.cache_id < right->restored.cache_id ? -1 : 1;
    if (left->queue != right->queue) return left->queue < right->queue ? -1 : 1;
    if (left->order != right->order) return left->order < right->order ? -1 : 1;
    return 0;
}

static enum rk_status attach_restored(struct rk_machine *machine,
                                      struct rk_object *restored)
{
    struct rk_entry *entry = RK_CONTAINER(restored, struct rk_entry, object);
    struct rk_object *object =
        rk_object_find(machine, RK_OBJECT_CACHE, entry->restored.cache_id);
    if (object == NULL || entry->restored.expires_at != rk_entry_expires_at(entry))
        return RK_EPROTO;
    entry->queue_link = (struct rk_list){0};
    struct rk_cache *cache = RK_CONTAINER(object, struct rk_cache, object);
    if (entry->order > cache->order) return RK_EPROTO;
    bool is_purged = entry->order <= cache->purged_order;
    struct rk_list *queue =
        is_purged ? &cache->purged[entry->queue] : &cache->queues[entry->queue];
    if (!rk_list_is_empty(queue) &&
        RK_CONTAINER(queue->prev, struct rk_entry, queue_link)->order >= entry->order)
        return RK_EPROTO;
    enum rk_status status =
        is_purged ? RK_OK : rk_map_insert(&cache->entries, &entry->node);
    if (status != RK_OK) return status == RK_EEXIST ? RK_EPROTO : status;
    entry->cache = cache;
    rk_list_push_back(queue, &entry->queue_link);
    if (is_purged) return RK_OK;
    cache->queue_bytes[entry->queue] += entry->object.bytes;
    rk_cache_rank(machine, cache);
    return rk_cache_index_add(entry);
}

static enum rk_status entries_restored(struct rk_machine *machine)
{
    enum rk_status status =
        rk_restore_attach(machine, RK_OBJECT_ENTRY, by_cache_queue_order, attach_restored);
    rk_caches_count_down(machine, 0); /* now, so that it does not stall the event loop */
    return status;
}

static void cache_touch(struct rk_machine *machine, struct rk_object *object)
{
    rk_cache_uncount(machine, RK_CONTAINER(object, struct rk_cache, object));
}

static void entry_touch(struct rk_machine *machine, struct rk_object *object)
{
    rk_cache_uncount(machine, RK_CONTAINER(object, struct rk_entry, object)->cache);
}

const struct rk_object_class rk_cache_classes[] = {
    {RK_OBJECT_CACHE, "cache", cache_encode, cache_restore, .due = rk_cache_due,
     .free = rk_cache_free, .touch = cache_touch, .relocate = rk_cache_relocate},
    {RK_OBJECT_ENTRY, "entry", entry_encode, entry_restore, .due = rk_entry_due,
     .free = rk_entry_free, .restored = entries_restored, .touch = entry_touch,
     .relocate = rk_entry_relocate},
    {0},
};
