#include "base/containers/blob.h"
#include "base/mutant.h"
#include "state/caches/caches.h"
#include "api/delivery_id.h"

#include <stdio.h>
#include "base/slot.h"

/* An invalidation by prefix reports up to this many keys one by one, which older clients
 * need to keep their other copies. Many more would overflow the feed of events. */
enum { KEY_EVENTS_MAX = 256 };

/* What a write leaves in the entry. */
struct content {
    struct rk_slice key;
    struct rk_value value;
    struct rk_strings tags; /* of a put; cache.add keeps those of the entry */
    uint64_t expires_at;
    uint64_t soft_at;
    bool is_counter; /* that must not be evicted */
};

/* The cache of the request, touched, entered if it is new; NULL if there are too many. */
static enum rk_status cache_ensure(struct rk_machine *machine, struct rk_slice name,
                                   struct rk_cache **out)
{
    *out = rk_cache_find(machine, name);
    if (*out != NULL) return rk_object_touch(machine, &(*out)->object);
    if (machine->version < 2 && machine->caches->by_name.count >= RK_CACHES_MAX)
        return RK_OK;
    return rk_cache_enter(machine, name, 0, out);
}

static enum rk_status refuse_cache(struct rk_apply *apply)
{
    return rk_refuse(apply->reply, RK_ERROR(CACHES_MAX), RK_CACHES_MAX);
}

/* The entry as the time of this log entry has it: an expired one is none. */
static struct rk_entry *live_find(const struct rk_cache *cache, struct rk_slice key,
                                  uint64_t now)
{
    struct rk_entry *entry = cache != NULL ? rk_entry_find(cache, key) : NULL;
    return entry != NULL && !rk_entry_is_gone(entry, now) ? entry : NULL;
}

static void time_entry(struct rk_machine *machine, struct rk_entry *entry,
                       uint64_t expires_at)
{
    if (expires_at != 0) {
        rk_timer_start_at(machine, &entry->object, expires_at);
    } else {
        rk_timer_stop(machine, &entry->object);
        entry->object.timer.duration_ms = 0;
    }
}

static enum rk_status entry_new(struct rk_machine *machine, struct rk_cache *cache,
                                const struct content *content, struct rk_entry **out)
{
    enum rk_status status = rk_entry_enter(machine, content->key, content->value.bytes,
                                           content->tags.count != 0, 0, out);
    if (status != RK_OK) return status;
    (*out)->cache = cache;
    status = rk_map_insert(&cache->entries, &(*out)->node);
    if (status != RK_OK) return status;
    rk_cache_admit(cache, *out);
    return rk_cache_index_add(*out);
}

/* A new value in its place: the queue and the position there stay. */
static enum rk_status entry_replace(struct rk_machine *machine, struct rk_entry *entry,
                                    struct rk_slice value)
{
    enum rk_status status = rk_object_touch(machine, &entry->object);
    if (status == RK_OK) status = rk_cache_note_use(machine, entry);
    if (status != RK_OK) return status;
    uint8_t *copy = rk_blob_new(value);
    if (copy == NULL) return RK_ENOMEM;
    rk_blob_leave(entry->value);
    entry->value = copy;
    entry->value_size = (uint32_t)value.size;
    uint64_t *bytes = &entry->cache->queue_bytes[entry->queue];
    *bytes -= entry->object.bytes;
    rk_entry_count(machine, entry);
    *bytes += entry->object.bytes;
    return RK_OK;
}

/* Writes the key in a touched cache, tells near caches, and evicts what is over. */
static enum rk_status store(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_cache *cache, const struct content *content)
{
    struct rk_entry *entry = rk_entry_find(cache, content->key);
    enum rk_status status = RK_OK;
    bool changes_kind = entry != NULL && apply->request->op != RK_OP_CACHE_ADD &&
                        ((entry->queue == RK_CACHE_COUNTERS && !content->is_counter) ||
                         entry->is_tagged != (content->tags.count != 0));
    if (entry != NULL && (changes_kind || rk_entry_is_gone(entry, apply->now))) {
        if (rk_entry_is_expired(entry, apply->now)) cache->expired++;
        status = rk_entry_remove(machine, apply, entry, 0);
        entry = NULL;
    }
    if (status == RK_OK)
        status = entry == NULL ? entry_new(machine, cache, content, &entry)
                               : entry_replace(machine, entry, content->value.bytes);
    if (status == RK_OK && content->tags.count != 0)
        status = rk_entry_tag(machine, entry, content->tags);
    if (status != RK_OK) return status;
    if (content->is_counter && entry->queue != RK_CACHE_COUNTERS)
        rk_cache_admit_counter(entry);
    entry->encoding = content->value.encoding;
    entry->version = apply->index;
    entry->soft_at = content->soft_at;
    time_entry(machine, entry, content->expires_at);
    rk_cache_tell_stored(apply, entry);
    apply->reply->ok = true;
    apply->reply->version = entry->version;
    return rk_cache_shrink(machine, apply, cache, entry);
}

static bool has_size(struct rk_reply *reply, const struct rk_cache *cache, uint64_t cost)
{
    uint64_t share = cache != NULL ? cache->bytes_max : RK_CACHE_BYTES_MAX;
    if (cost <= share / RK_CACHE_ITEM_DIVISOR) return true;
    (void)rk_refuse(reply, RK_ERROR(ENTRY_SIZE), (unsigned long long)cost,
                    (unsigned long long)(share / RK_CACHE_ITEM_DIVISOR));
    return false;
}

/* The key's old entry counts as free space even if it has expired: the write removes it. */
static bool has_space(struct rk_reply *reply, const struct rk_cache *cache,
                      struct rk_slice key, uint64_t cost)
{
    if (cache == NULL || rk_cache_evicts(cache)) return has_size(reply, cache, cost);
    const struct rk_entry *old = rk_entry_find(cache, key);
    uint64_t freed = old != NULL ? old->object.bytes : 0;
    if (cost <= freed) return true; /* also above a limit that was lowered */
    if (!has_size(reply, cache, cost)) return false;
    if (rk_cache_bytes(cache) - freed + cost <= cache->bytes_max) return true;
    (void)rk_refuse(reply, RK_ERROR(CACHE_FULL), (unsigned long long)rk_cache_bytes(cache),
                    (unsigned long long)cache->bytes_max);
    return false;
}

/* A whole decimal number as JSON writes it. */
static bool parse_number(struct rk_slice text, int64_t *out)
{
    size_t at = 0;
    bool is_negative = text.size != 0 && text.data[0] == '-';
    if (is_negative) at = 1;
    if (at == text.size) return false;
    int64_t value = 0;
    for (; at < text.size; at++) {
        int digit = text.data[at] - '0';
        if (digit < 0 || digit > 9) return false;
        if (__builtin_mul_overflow(value, (int64_t)10, &value)) return false;
        if (__builtin_sub_overflow(value, (int64_t)digit, &value)) return false;
    }
    if (!is_negative && __builtin_sub_overflow((int64_t)0, value, &value)) return false;
    *out = value;
    return true;
}

static bool number_of(struct rk_value value, struct rk_arena *arena, int64_t *out)
{
    if (value.encoding == RK_ENCODING_MSGPACK &&
        rk_value_convert(&value, value, RK_ENCODING_JSON, arena) != RK_OK)
        return false;
    return value.encoding == RK_ENCODING_JSON && parse_number(value.bytes, out);
}

/* --- cache.put */

bool rk_machine_may_fill(const struct rk_machine *machine, struct rk_slice cache_name,
                         struct rk_slice key, uint64_t index)
{
    const struct rk_cache *cache = rk_cache_find(machine, cache_name);
    const struct rk_entry *entry = cache != NULL ? rk_entry_find(cache, key) : NULL;
    uint64_t floor = cache != NULL ? rk_cache_floor(cache, key) : machine->gone.cache_floor;
    if (RK_MUTANT(void_token_taken)) return true;
    return floor <= index && (entry == NULL || rk_entry_floor(entry) <= index) &&
           (cache == NULL || !rk_removals_void(machine, cache, RK_REMOVED_KEY, key, index));
}

static bool has_token(const struct rk_machine *machine, struct rk_apply *apply,
                      const struct rk_cache *cache)
{
    const struct rk_request *request = apply->request;
    if (!RK_HAS(request, FILL_TOKEN)) return true;
    struct rk_fill_token token;
    if (rk_fill_token_parse(&token, request->fill_token) != RK_OK) {
        (void)rk_refuse(apply->reply, RK_ERROR(BAD_FILL_TOKEN));
        return false;
    }
    struct rk_slice name = rk_cache_name_of(request);
    bool is_void = token.key_hash != rk_cache_key_hash(name, request->key) ||
                   token.history != machine->history ||
                   !rk_machine_may_fill(machine, name, request->key, token.index);
    if (is_void) {
        (void)rk_refuse(apply->reply, RK_ERROR(FILL_VOID));
        return false;
    }
    for (uint32_t i = 0; cache != NULL && i < request->tags.count; i++) {
        struct rk_slice tag = request->tags.items[i];
        if (!rk_tag_floors_void(&cache->tag_floors, tag, token.index) &&
            !rk_removals_void(machine, cache, RK_REMOVED_TAG, tag, token.index))
            continue;
        (void)rk_refuse(apply->reply, RK_ERROR(TAG_VOID));
        return false;
    }
    return true;
}

static bool has_version(struct rk_apply *apply, const struct rk_entry *live)
{
    const struct rk_request *request = apply->request;
    uint64_t version = live != NULL ? live->version : 0;
    if (!RK_HAS(request, IF_VERSION) || request->if_version == version ||
        RK_MUTANT(version_unchecked))
        return true;
    apply->reply->version = version;
    (void)rk_refuse(apply->reply, RK_ERROR(VERSION_DIFFERS), (unsigned long long)version,
                    (unsigned long long)request->if_version);
    return false;
}

static bool may_put(const struct rk_machine *machine, struct rk_apply *apply,
                    const struct rk_cache *cache)
{
    const struct rk_request *request = apply->request;
    const struct rk_entry *live = live_find(cache, request->key, apply->now);
    if (request->if_absent && live != NULL) {
        apply->reply->version = live->version;
        (void)rk_refuse(apply->reply, RK_ERROR(KEY_EXISTS),
                        (unsigned long long)live->version);
        return false;
    }
    return has_version(apply, live) && has_token(machine, apply, cache);
}

static bool fits(struct rk_reply *reply, const struct rk_cache *cache,
                 const struct rk_entry_in *in)
{
    uint64_t cost = rk_entry_cost(in->key.size, in->value.bytes.size);
    if (in->tags.count != 0) cost += rk_tags_cost(cache, in->tags);
    return has_space(reply, cache, in->key, cost);
}

/* Whether the put corrects a counter, which must not become evictable by that. */
static bool sets_counter(const struct rk_machine *machine, struct rk_apply *apply,
                         const struct rk_cache *cache, const struct rk_entry_in *in)
{
    enum { INTEGER_SIZE_MAX = 20 };
    int64_t number;
    if (machine->version < RK_COMPOSITION_VERSION || in->tags.count != 0 ||
        cache->queue_bytes[RK_CACHE_COUNTERS] == 0 ||
        in->value.bytes.size > INTEGER_SIZE_MAX)
        return false;
    const struct rk_entry *live = live_find(cache, in->key, apply->now);
    return live != NULL && live->queue == RK_CACHE_COUNTERS &&
           number_of(in->value, apply->arena, &number);
}

static enum rk_status put_entry(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_cache *cache, const struct rk_entry_in *in)
{
    bool has_ttl = in->ttl_ms != 0 || RK_HAS(apply->request, TTL_MS);
    uint64_t ttl_ms = has_ttl ? in->ttl_ms : cache->ttl_ms;
    const struct content content = {
        .key = in->key,
        .value = in->value,
        .tags = in->tags,
        .expires_at = ttl_ms != 0 ? apply->now + ttl_ms : 0,
        .soft_at = in->soft_ttl_ms != 0 ? apply->now + in->soft_ttl_ms : 0,
        .is_counter = sets_counter(machine, apply, cache, in),
    };
    return store(machine, apply, cache, &content);
}

static enum rk_status put_batch(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_reply *reply = apply->reply, refusal = {.op = RK_OP_CACHE_PUT};
    struct rk_cache *cache;
    enum rk_status status = cache_ensure(machine, rk_cache_name_of(request), &cache);
    if (status != RK_OK) return status;
    if (cache == NULL) return refuse_cache(apply);
    reply->results =
        rk_arena_calloc(apply->arena, request->entry_count, sizeof(*reply->results));
    if (reply->results == NULL) return RK_ENOMEM;
    for (uint32_t i = 0; status == RK_OK && i < request->entry_count; i++) {
        struct rk_result *result = &reply->results[reply->result_count++];
        result->id = request->entries[i].key;
        if (fits(&refusal, cache, &request->entries[i])) {
            result->version = apply->index;
            status = put_entry(machine, apply, cache, &request->entries[i]);
        } else {
            result->status = refusal.status;
        }
    }
    reply->is_bulk = true;
    reply->ok = refusal.status == RK_OK;
    reply->version = 0;
    return status;
}

enum rk_status rk_cache_put(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_slice name = rk_cache_name_of(request);
    struct rk_cache *cache = rk_cache_find(machine, name);
    if ((rk_request_needs_cache_ttl(request) || RK_HAS(request, NUMBER)) &&
        (cache == NULL || cache->ttl_ms == 0))
        return rk_refuse(apply->reply, RK_ERROR(TAGS_NEED_TTL));
    if (request->entry_count != 0) return put_batch(machine, apply);
    bool is_passed;
    enum rk_status status =
        rk_fence_check(machine, apply, RK_FENCE_CACHE, name, request->key, &is_passed);
    if (status != RK_OK || !is_passed) return status;
    /* Such keys are in different groups, which share no tokens. A token that is stale by
     * what an earlier version stored has still been reported as stale. */
    if (machine->version >= RK_SAFEGUARDS_VERSION && RK_HAS(request, FENCE_NAME) &&
        rk_tag_of_name(request->key).size == 0)
        return rk_refuse(apply->reply, RK_ERROR(UNTAGGED_KEY));
    const struct rk_entry_in in = rk_request_entry(request, 0);
    if (!may_put(machine, apply, cache) || !fits(apply->reply, cache, &in)) return RK_OK;
    status = cache_ensure(machine, name, &cache);
    if (status != RK_OK) return status;
    if (cache == NULL) return refuse_cache(apply);

    status = put_entry(machine, apply, cache, &in);
    cache->fills += rk_machine_is_counting(machine) && RK_HAS(request, FILL_TOKEN);
    if (status != RK_OK) return status;
    return rk_fence_note(machine, apply, RK_FENCE_CACHE, name, request->key);
}

/* --- cache.add */

/* Counters leave half of the cache to the entries that can be evicted. */
static bool may_add_counter(struct rk_apply *apply, const struct rk_cache *cache)
{
    const struct rk_entry *old =
        cache != NULL ? rk_entry_find(cache, apply->request->key) : NULL;
    if (cache == NULL || (old != NULL && old->queue == RK_CACHE_COUNTERS) ||
        cache->queue_bytes[RK_CACHE_COUNTERS] < cache->bytes_max / 2)
        return true;
    (void)rk_refuse(apply->reply, RK_ERROR(COUNTERS_FULL),
                    (unsigned long long)cache->queue_bytes[RK_CACHE_COUNTERS],
                    (unsigned long long)cache->bytes_max);
    return false;
}

enum rk_status rk_cache_add(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_slice name = rk_cache_name_of(request);
    struct rk_cache *cache = rk_cache_find(machine, name);
    const struct rk_entry *live = live_find(cache, request->key, apply->now);
    int64_t number = request->initial;
    if (live != NULL &&
        !number_of(
            (struct rk_value){rk_slice_of(live->value, live->value_size), live->encoding},
            apply->arena, &number))
        return rk_refuse(apply->reply, RK_ERROR(NOT_INTEGER));
    if (__builtin_add_overflow(number, request->delta, &number))
        return rk_refuse(apply->reply, RK_ERROR(OVERFLOW));
    char text[24];
    int size = snprintf(text, sizeof(text), "%lld", (long long)number);
    bool is_counter = rk_cache_keeps_counters(machine, cache);
    uint64_t cost = rk_entry_cost(request->key.size, (size_t)size) +
                    rk_tag_links_cost(live != NULL ? rk_entry_tag_count(live) : 0);
    if (!has_space(apply->reply, cache, request->key, cost) ||
        (is_counter && !may_add_counter(apply, cache)))
        return RK_OK;
    enum rk_status status = cache_ensure(machine, name, &cache);
    if (status != RK_OK) return status;
    if (cache == NULL) return refuse_cache(apply);

    uint64_t ttl_ms = RK_HAS(request, TTL_MS) ? request->ttl_ms : cache->ttl_ms;
    struct content content = {
        .key = request->key,
        .value = {rk_slice_of(text, (size_t)size), RK_ENCODING_JSON},
        .expires_at = ttl_ms != 0 ? apply->now + ttl_ms : 0,
        .is_counter = is_counter,
    };
    if (live != NULL) {
        content.expires_at = rk_entry_expires_at(live);
        content.soft_at = live->soft_at;
    }
    apply->reply->number_value = number;
    return store(machine, apply, cache, &content);
}

/* --- cache.delete, cache.touch */

/* A delete counts for fill tokens and near caches also where there is no entry. */
static enum rk_status delete_one(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_cache *cache, struct rk_slice key,
                                 bool *is_deleted)
{
    enum rk_status status = rk_cache_raise_floor(machine, apply, cache, key, apply->index);
    if (status != RK_OK) return status;
    struct rk_entry *entry = rk_entry_find(cache, key);
    *is_deleted = entry != NULL && !rk_entry_is_gone(entry, apply->now);
    if (entry != NULL) return rk_entry_remove(machine, apply, entry, apply->index);
    rk_cache_tell(apply, cache, key, apply->index);
    return RK_OK;
}

static enum rk_status delete_all(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_cache *cache, struct rk_strings keys)
{
    const struct rk_request *request = apply->request;
    struct rk_result *results =
        rk_arena_calloc(apply->arena, keys.count + 1, sizeof(*results));
    if (results == NULL) return RK_ENOMEM;
    for (uint32_t i = 0; i < keys.count; i++) {
        struct rk_slice key = keys.items[i];
        const struct rk_entry *live = live_find(cache, key, apply->now);
        uint64_t version = live != NULL ? live->version : 0;
        results[i] = (struct rk_result){.id = key, .version = version};
        if (RK_HAS(request, IF_VERSION) && request->if_version != version) {
            results[i].status = RK_EVERSION;
            continue;
        }
        results[i].version = apply->index;
        if (cache == NULL) continue;
        enum rk_status status = delete_one(machine, apply, cache, key, &results[i].deleted);
        if (status != RK_OK) return status;
    }
    apply->reply->is_bulk = request->is_bulk;
    apply->reply->results = results;
    apply->reply->result_count = keys.count;
    apply->reply->deleted = results[0].deleted;
    apply->reply->version = results[0].version;
    return RK_OK;
}

enum rk_status rk_cache_delete(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_slice key = request->key;
    struct rk_strings keys = request->keys;
    if (keys.count == 0) keys = (struct rk_strings){&key, 1};
    struct rk_slice name = rk_cache_name_of(request);
    if (!request->is_bulk) {
        const struct rk_entry *live =
            live_find(rk_cache_find(machine, name), keys.items[0], apply->now);
        if (!has_version(apply, live)) return RK_OK;
    }
    struct rk_cache *cache;
    enum rk_status status = cache_ensure(machine, name, &cache);
    return status == RK_OK ? delete_all(machine, apply, cache, keys) : status;
}

enum rk_status rk_cache_touch(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_cache *cache = rk_cache_find(machine, rk_cache_name_of(request));
    struct rk_entry *entry = live_find(cache, request->key, apply->now);
    if (entry == NULL) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &cache->object);
    if (status == RK_OK) status = rk_object_touch(machine, &entry->object);
    if (status == RK_OK) status = rk_cache_note_use(machine, entry);
    if (status != RK_OK) return status;
    time_entry(machine, entry, request->ttl_ms != 0 ? apply->now + request->ttl_ms : 0);
    /* Near caches count the remaining life: they must ask again. */
    rk_cache_tell(apply, cache, rk_entry_key(entry), entry->version);
    apply->reply->touched = true;
    apply->reply->version = entry->version;
    return RK_OK;
}

enum rk_status rk_entry_due(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_object *object)
{
    struct rk_entry *entry = RK_CONTAINER(object, struct rk_entry, object);
    if (rk_entry_is_purged(entry)) return rk_entry_sweep(machine, entry);
    enum rk_status status = rk_object_touch(machine, &entry->cache->object);
    if (status != RK_OK) return status;
    entry->cache->expired++;
    return rk_entry_remove(machine, apply, entry, entry->version);
}

/* --- whole caches */

/* event_version: of an event for each key, or 0 for none. */
static enum rk_status clear_keys(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_cache *cache, uint64_t event_version)
{
    for (int queue = RK_CACHE_SMALL; queue < RK_CACHE_QUEUES; queue++) {
        rk_list_each_safe (link, &cache->queues[queue]) {
            struct rk_entry *entry = RK_CONTAINER(link, struct rk_entry, queue_link);
            if (!rk_slice_has_prefix(rk_entry_key(entry), apply->request->prefix)) continue;
            if (!rk_entry_is_gone(entry, apply->now)) apply->reply->count++;
            enum rk_status status =
                rk_entry_invalidate(machine, apply, entry, event_version);
            if (status != RK_OK) return status;
        }
    }
    return RK_OK;
}

enum rk_status rk_cache_clear(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_cache *cache)
{
    if (apply->request->prefix.size == 0 && rk_cache_is_vast(machine, cache)) {
        apply->reply->count += cache->entries.count;
        enum rk_status status = rk_cache_sweeps_end(machine, apply, cache);
        if (status == RK_OK) rk_cache_purge(machine, cache, apply->now);
        return status;
    }
    return clear_keys(machine, apply, cache, 0);
}

/* Voids the fill tokens of the keys that the request covers. */
static enum rk_status void_tokens(struct rk_machine *machine, const struct rk_apply *apply,
                                  struct rk_cache *cache)
{
    struct rk_slice prefix = apply->request->prefix;
    enum rk_status status = RK_OK;
    if (machine->version >= RK_PREFIXES_VERSION && prefix.size != 0) {
        status = rk_prefix_floors_raise(&cache->prefix_floors, prefix, apply->index);
    } else {
        cache->floor_all = apply->index;
        rk_prefix_floors_fini(&cache->prefix_floors);
        rk_cache_forget_tags(cache);
    }
    rk_cache_count(machine, cache);
    return status;
}

static bool has_few_keys(const struct rk_cache *cache, struct rk_slice prefix)
{
    uint32_t count = 0;
    for (int queue = RK_CACHE_SMALL; queue < RK_CACHE_QUEUES; queue++) {
        rk_list_each (link, &cache->queues[queue]) {
            const struct rk_entry *entry = RK_CONTAINER(link, struct rk_entry, queue_link);
            count += rk_slice_has_prefix(rk_entry_key(entry), prefix);
        }
    }
    return count <= KEY_EVENTS_MAX;
}

enum rk_status rk_cache_invalidate(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_cache *cache;
    enum rk_status status = cache_ensure(machine, rk_cache_name_of(apply->request), &cache);
    if (status != RK_OK) return status;
    apply->reply->ok = true;
    if (cache == NULL) return RK_OK;
    apply->reply->is_bulk = apply->request->tags.count != 0;
    if (apply->reply->is_bulk) return rk_cache_invalidate_tags(machine, apply, cache);
    status = void_tokens(machine, apply, cache);
    if (status != RK_OK) return status;
    struct rk_slice prefix = apply->request->prefix;
    bool names_prefix = machine->version >= RK_PREFIXES_VERSION;
    if (prefix.size != 0 && machine->version >= 4 && rk_cache_is_vast(machine, cache))
        status = rk_cache_sweep(machine, apply, cache);
    else if (prefix.size != 0 && (!names_prefix || has_few_keys(cache, prefix)))
        return clear_keys(machine, apply, cache, apply->index);
    else
        status = rk_cache_clear(machine, apply, cache);
    struct rk_event event = {
        .kind = RK_EVENT_INVALIDATE,
        .cache = rk_cache_name(cache),
        .prefix = names_prefix ? prefix : RK_SLICE_EMPTY,
        .version = apply->index,
    };
    if (status == RK_OK) rk_event_emit(apply, &event);
    return status;
}

enum rk_status rk_cache_configure(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    uint8_t policy = RK_CACHE_S3FIFO;
    if (RK_HAS(request, POLICY) &&
        (!rk_cache_policy_parse(&policy, request->policy) ||
         (policy == RK_CACHE_NO_EVICTION && machine->version < 7)))
        return rk_refuse(apply->reply, RK_ERROR(BAD_POLICY));
    struct rk_cache *cache;
    enum rk_status status = cache_ensure(machine, rk_cache_name_of(request), &cache);
    if (status != RK_OK) return status;
    if (cache == NULL) return refuse_cache(apply);
    if (RK_HAS(request, POLICY)) {
        cache->policy = policy;
        cache->has_chosen_policy = machine->version >= RK_SAFE_DEFAULTS_VERSION;
    }
    if (RK_HAS(request, TTL_MS)) cache->ttl_ms = request->ttl_ms;
    if (RK_HAS(request, BYTES_MAX)) {
        uint64_t bytes = request->bytes_max != 0 ? request->bytes_max : RK_CACHE_BYTES_MAX;
        cache->bytes_max = bytes < RK_CACHE_BYTES_MIN ? RK_CACHE_BYTES_MIN : bytes;
    }
    rk_cache_watch(machine, cache);
    apply->reply->ok = true;
    return rk_cache_shrink(machine, apply, cache, NULL);
}
