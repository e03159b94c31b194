#include "base/alloc.h"
#include "state/caches/caches.h"
#include "api/delivery_id.h"

/* Notes a read for the next batch of recency, where that may change what is evicted: in a
 * cache that fills up, for an entry whose counter can still rise. */
static void sample(struct rk_machine *machine, struct rk_cache *cache,
                   struct rk_entry *entry)
{
    if (!rk_cache_evicts(cache)) return;
    if (rk_cache_bytes(cache) < cache->bytes_max / RK_CACHE_SAMPLE_DIVISOR) return;
    if (cache->policy == RK_CACHE_S3FIFO && entry->frequency == RK_CACHE_FREQUENCY_MAX)
        return;
    rk_cache_sample_add(machine, entry);
}

static struct rk_entry *read_one(struct rk_machine *machine, struct rk_cache *cache,
                                 struct rk_slice key, uint64_t now,
                                 struct rk_entry_out *out)
{
    *out = (struct rk_entry_out){.key = key};
    struct rk_entry *entry = cache != NULL ? rk_entry_find(cache, key) : NULL;
    if (entry == NULL || rk_entry_is_gone(entry, now)) {
        if (cache != NULL) cache->misses++;
        return NULL;
    }
    cache->hits++;
    sample(machine, cache, entry);
    out->found = true;
    out->stale = entry->soft_at != 0 && now >= entry->soft_at;
    out->value =
        (struct rk_value){rk_slice_of(entry->value, entry->value_size), entry->encoding};
    out->version = entry->version;
    out->is_blob = true;
    return entry;
}

enum rk_cache_need rk_machine_cache_need(const struct rk_machine *machine,
                                         struct rk_slice cache, struct rk_slice key,
                                         uint64_t now)
{
    const struct rk_cache *found = rk_cache_find(machine, cache);
    const struct rk_entry *entry = found != NULL ? rk_entry_find(found, key) : NULL;
    if (entry == NULL || rk_entry_is_gone(entry, now)) return RK_CACHE_MISSING;
    return entry->soft_at != 0 && now >= entry->soft_at ? RK_CACHE_STALE : RK_CACHE_FRESH;
}

/* The token says what the group had applied when it was given: whatever happens to the key
 * after that makes it void. Who gets it and who waits is the leader's to decide. */
static enum rk_status give_token(const struct rk_machine *machine,
                                 const struct rk_request *request, struct rk_slice key,
                                 struct rk_arena *arena, struct rk_reply *reply)
{
    struct rk_fill_token token = {
        .key_hash = rk_cache_key_hash(rk_cache_name_of(request), key),
        .history = machine->history,
        .index = machine->index,
    };
    char text[RK_DELIVERY_ID_SIZE];
    size_t size = rk_fill_token_print(text, &token);
    reply->fill_token = rk_arena_copy(arena, rk_slice_of(text, size));
    return reply->fill_token.size != 0 ? RK_OK : RK_ENOMEM;
}

enum rk_status rk_cache_get(struct rk_machine *machine, const struct rk_request *request,
                            uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    struct rk_cache *cache = rk_cache_find(machine, rk_cache_name_of(request));
    uint32_t count = request->keys.count;
    if (cache != NULL) {
        rk_caches_count_down(machine, RK_UNCOUNTED_MAX);
        rk_cache_uncount(machine, cache); /* for its hits and misses */
    }
    const struct rk_slice *keys = request->keys.items;
    if (count == 0) { /* the single form, made without decoding */
        keys = &request->key;
        count = 1;
    }
    reply->is_bulk = request->is_bulk;
    reply->entries = rk_arena_calloc(arena, count, sizeof(*reply->entries));
    if (reply->entries == NULL) return RK_ENOMEM;
    reply->entry_count = count;
    const struct rk_entry *last = NULL;
    for (uint32_t i = 0; i < count; i++) {
        last = read_one(machine, cache, keys[i], now, &reply->entries[i]);
        if (last == NULL || !last->is_tagged) continue;
        struct rk_slice *names =
            rk_arena_alloc(arena, rk_entry_tag_count(last) * sizeof(*names));
        if (names == NULL) return RK_ENOMEM;
        reply->entries[i].tags = rk_entry_tags(last, names);
    }
    const struct rk_entry_out *first = &reply->entries[0];
    if (request->is_bulk) return RK_OK;
    reply->found = first->found;
    reply->stale = first->stale;
    reply->value = first->value;
    reply->version = first->version;
    reply->tags = first->tags;
    if (last != NULL && rk_entry_expires_at(last) != 0)
        reply->ttl_ms = rk_entry_expires_at(last) - now;
    if (last != NULL && last->soft_at > now) reply->lease_ms = last->soft_at - now;
    bool is_filling = request->fill_ms != 0 && (!first->found || first->stale);
    return is_filling ? give_token(machine, request, keys[0], arena, reply) : RK_OK;
}
