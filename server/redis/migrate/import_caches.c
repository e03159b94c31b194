/* Caches, their entries and fences. */
#include "redis/migrate/import_internal.h"

#include "redis/keys/names.h"

#include <inttypes.h>
#include <stdio.h>

enum { VERSIONS_AHEAD_MS = 60000 }; /* of Redis's clock, at most */

/* What means nothing to Redis stays with the cache, for the way back: its bound is the sum
 * of those of the groups. */
static enum rk_status carry(struct rk_import *import, const char *command, const char *what,
                            struct rk_slice name, struct rk_slice value)
{
    struct rk_slice key = rk_import_plain_key(import, "cache:carried");
    rk_buf_reset(&import->text);
    rk_buf_append_string(&import->text, what);
    rk_buf_append(&import->text, name.data, name.size);
    if (rk_buf_check(&import->keys) != RK_OK || rk_buf_check(&import->text) != RK_OK)
        return rk_import_memory(import);
    const struct rk_slice args[] = {rk_slice_of_string(command), key,
                                    rk_buf_slice(&import->text), value};
    const struct rk_redis_command send = {.args = args, .arg_count = 4, .key = key};
    return rk_offline_send(import->offline, &send, NULL, NULL);
}

static enum rk_status cache_carry(struct rk_import *import,
                                  const struct rk_content *content)
{
    char bytes[24];
    enum rk_status status = RK_OK;
    int size = snprintf(bytes, sizeof(bytes), "%" PRIu64, content->cache.bytes_max);
    if (content->cache.bytes_max != 0)
        status = carry(import, "HINCRBY", "bytes_max ", content->name,
                       rk_slice_of(bytes, (size_t)size));
    if (status == RK_OK && content->cache.policy != RK_CACHE_S3FIFO)
        status = carry(import, "HSET", "policy ", content->name,
                       rk_cache_policy_name(content->cache.policy));
    return status;
}

enum rk_status rk_import_cache(struct rk_import *import, const struct rk_content *content)
{
    const struct rk_content_cache *cache = &content->cache;
    enum rk_status status = import->is_dry ? RK_OK : cache_carry(import, content);
    if (status != RK_OK) return status;
    if (rk_map_find(&import->caches, content->name) != NULL) return RK_OK;
    if (rk_import_name_enter(import, &import->caches, content->name, 0) != RK_OK)
        return import->offline->status;
    import->stats.taken[RK_CONTENT_CACHE] += cache->ttl_ms != 0;
    import->stats.left[RK_IMPORT_CACHE_BOUND] += cache->bytes_max != 0;
    import->stats.left[RK_IMPORT_CACHE_POLICY] += cache->policy == RK_CACHE_LRU;
    bool is_set =
        cache->ttl_ms != 0 || cache->bytes_max != 0 || cache->policy != RK_CACHE_S3FIFO;
    if (import->is_dry || !is_set) return RK_OK;
    struct rk_slice key = rk_import_plain_key(import, "cache:settings");
    struct rk_slice ttl = rk_number_text(&import->arena, cache->ttl_ms);
    if (import->keys.is_failed || ttl.size == 0) return rk_import_memory(import);
    const struct rk_slice args[] = {RK_SLICE_LITERAL("HSET"), key, content->name, ttl};
    const struct rk_redis_command command = {.args = args, .arg_count = 4, .key = key};
    return rk_offline_send(import->offline, &command, NULL, NULL);
}

/* suffix: follows the name in the first key. */
static enum rk_status cache_run(struct rk_import *import, const struct rk_args *args,
                                struct rk_slice cache, struct rk_slice name,
                                const char *suffix)
{
    if (rk_slice_is_equal(cache, RK_SLICE_LITERAL("default"))) cache = RK_SLICE_EMPTY;
    rk_buf_reset(&import->keys);
    rk_redis_cache_key(&import->keys, import->prefix, cache, name);
    struct rk_args keys;
    rk_args_init(&keys, &import->arena, 3, 0);
    rk_import_key(import, &keys, 0, suffix);
    rk_import_key(import, &keys, 1, ":fences");
    rk_import_key(import, &keys, 2, ":none");
    return rk_import_eval(import, &import->cache, &keys, args, NULL);
}

bool rk_import_is_ahead(const struct rk_import *import, uint64_t version)
{
    return version > import->clock_us + VERSIONS_AHEAD_MS * UINT64_C(1000);
}

enum rk_status rk_import_versions_check(struct rk_import *import)
{
    if (!rk_import_is_ahead(import, import->highest)) return RK_OK;
    uint64_t seconds = (import->highest - import->clock_us) / 1000000 + 1;
    return rk_offline_fail(import->offline, RK_ERANGE,
                           "cache versions are %" PRIu64 " s ahead of the Redis clock; if "
                           "that clock is slow, correct it; if the cluster was restored "
                           "under a fast clock, wait %" PRIu64 " s and migrate again",
                           seconds, seconds);
}

/* Every later generation of a tag is a time. */
#define FIRST_GENERATION "1"

static enum rk_status tags_import(struct rk_import *import,
                                  const struct rk_content *content)
{
    const struct rk_strings tags = content->entry.tags;
    enum rk_status status = RK_OK;
    for (uint32_t i = 0; status == RK_OK && i < tags.count; i++) {
        struct rk_args args;
        rk_args_init(&args, &import->arena, RK_CACHED_END, 0);
        rk_args_set(&args, RK_INDEX_OP, RK_SLICE_LITERAL("tag"));
        rk_args_set(&args, RK_CACHED_VALUE, RK_SLICE_LITERAL(FIRST_GENERATION));
        rk_args_number(&args, RK_CACHED_EXPIRES_AT, content->entry.expires_at);
        status =
            cache_run(import, &args, content->name, tags.items[i], RK_REDIS_TAG_SUFFIX);
    }
    return status;
}

enum rk_status rk_import_entry(struct rk_import *import, const struct rk_content *content)
{
    static const char *const encodings[] = {"json", "json", "msgpack", "raw"};
    const struct rk_content_entry *entry = &content->entry;
    struct rk_args args;
    if (entry->version > import->highest) import->highest = entry->version;
    if (import->is_dry) return RK_OK; /* rk_import_end checks the highest version */
    enum rk_status status = rk_import_versions_check(import);
    if (status == RK_OK) status = tags_import(import, content);
    if (status != RK_OK) return status;
    rk_args_init(&args, &import->arena, RK_CACHED_END, 0);
    rk_args_set(&args, RK_INDEX_OP, RK_SLICE_LITERAL("entry"));
    rk_args_set(&args, RK_CACHED_VALUE, content->value);
    rk_args_set(&args, RK_CACHED_ENCODING,
                rk_slice_of_string(encodings[content->encoding]));
    rk_args_number(&args, RK_CACHED_VERSION, entry->version);
    rk_args_number(&args, RK_CACHED_EXPIRES_AT, entry->expires_at);
    rk_args_number(&args, RK_CACHED_SOFT_US, entry->soft_at * 1000);
    rk_buf_reset(&import->text);
    rk_redis_tags_print(&import->text, entry->tags.items, entry->tags.count,
                        FIRST_GENERATION);
    rk_args_set(&args, RK_CACHED_TAGS, rk_buf_slice(&import->text));
    return cache_run(import, &args, content->name, content->key, "");
}

enum rk_status rk_import_cache_fence(struct rk_import *import,
                                     const struct rk_content *content)
{
    struct rk_args args;
    if (import->is_dry) return RK_OK;
    rk_args_init(&args, &import->arena, RK_CACHED_END, 0);
    rk_args_set(&args, RK_INDEX_OP, RK_SLICE_LITERAL("fence"));
    rk_args_number(&args, RK_CACHED_VALUE, content->fence.highest);
    return cache_run(import, &args, content->name, content->key, "");
}
