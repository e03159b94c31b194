#include "redis/migrate/import_internal.h"

#include "redis/queues/queues_internal.h"

#include <event2/event.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

extern const char rk_lua_import[], rk_lua_store_topics[], rk_lua_queue_import[],
    rk_lua_cache_import[], rk_lua_watch[];

static const char *const kinds[] = {
    [RK_CONTENT_TOPIC] = "topics",
    [RK_CONTENT_MESSAGE] = "messages",
    [RK_CONTENT_WINDOW] = "deduplication IDs and unique keys",
    [RK_CONTENT_TOPIC_FENCE] = "topic fencing tokens",
    [RK_CONTENT_CACHE] = "cache settings",
    [RK_CONTENT_ENTRY] = "cache entries",
    [RK_CONTENT_CACHE_FENCE] = "cache key fencing tokens",
    [RK_CONTENT_ROUTES] = "topic routes",
    [RK_CONTENT_OUTBOX] = "outbox entries",
    [RK_CONTENT_WATERMARK] = "relay watermarks",
    [RK_CONTENT_JOBSET] = "job sets",
    [RK_CONTENT_JOBSET_ROW] = "jobs in sets",
    [RK_CONTENT_CONTROL] = "plans and pauses",
    [RK_CONTENT_BUCKET] = "used delivery rates",
};

static const char *const reasons[] = {
    [RK_IMPORT_ENTRY_EXPIRED] = "expired cache entries",
    [RK_IMPORT_WINDOW_OVER] = "expired deduplication IDs and unique keys",
    [RK_IMPORT_CACHE_BOUND] = "cache size limits (bytes_max): inactive until you migrate "
                              "back; Redis uses maxmemory",
    [RK_IMPORT_CACHE_POLICY] = "cache eviction policies (policy): inactive until you "
                               "migrate back; Redis does not evict",
    [RK_IMPORT_CACHE_FENCE] =
        "named cache fencing tokens (fence_name): their hash tags are not known",
};

const char *rk_import_kind(enum rk_content_kind kind)
{
    return kinds[kind];
}

const char *rk_import_why(enum rk_import_left left)
{
    return reasons[left];
}

const struct rk_import_stats *rk_import_stats(const struct rk_import *import)
{
    return &import->stats;
}

/* --- arguments ------------------------------------------------------------------------ */

void rk_import_key(struct rk_import *import, struct rk_args *keys, uint32_t at,
                   const char *suffix)
{
    size_t size = import->keys.size;
    rk_buf_append_string(&import->keys, suffix);
    rk_args_buf(keys, at, &import->keys);
    import->keys.size = size;
}

enum rk_status rk_import_eval(struct rk_import *import, struct rk_redis_script *script,
                              const struct rk_args *keys, const struct rk_args *args,
                              void (*heard)(void *, const struct redisReply *))
{
    if (keys->items == NULL || args->items == NULL || import->text.is_failed)
        return rk_import_memory(import);
    const struct rk_redis_eval eval = {.script = script,
                                       .keys = keys->items,
                                       .key_count = keys->count,
                                       .args = args->items,
                                       .arg_count = args->count};
    return rk_offline_eval(import->offline, &eval, heard, import);
}

enum rk_status rk_import_memory(struct rk_import *import)
{
    return rk_offline_fail(import->offline, RK_ENOMEM, "out of memory");
}

struct rk_slice rk_import_plain_key(struct rk_import *import, const char *name)
{
    rk_buf_reset(&import->keys);
    rk_buf_printf(&import->keys, "%s%s", import->prefix, name);
    return rk_buf_slice(&import->keys);
}

/* --- begin and end -------------------------------------------------------------------- */

static void on_whose(void *context, const struct redisReply *reply)
{
    struct rk_import *import = context;
    (void)snprintf(import->whose, sizeof(import->whose), "%.*s",
                   reply->type == REDIS_REPLY_STRING ? (int)reply->len : 1,
                   reply->type == REDIS_REPLY_STRING ? reply->str : "?");
}

void rk_import_on_number(void *context, const struct redisReply *reply)
{
    struct rk_import *import = context;
    import->answer = reply->type == REDIS_REPLY_INTEGER && reply->integer > 0
                         ? (uint64_t)reply->integer
                         : 0;
}

static void on_time(void *context, const struct redisReply *reply)
{
    struct rk_import *import = context;
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2) return;
    import->clock_us = strtoull(reply->element[0]->str, NULL, 10) * 1000000 +
                       strtoull(reply->element[1]->str, NULL, 10);
}

static enum rk_status meta_run(struct rk_import *import, const char *what)
{
    struct rk_args keys, args;
    rk_args_init(&keys, &import->arena, 1, 0);
    (void)rk_import_plain_key(import, "rukun:meta");
    rk_args_buf(&keys, 0, &import->keys);
    rk_args_init(&args, &import->arena, RK_CLAIM_END, 0);
    rk_args_set(&args, RK_INDEX_OP, rk_slice_of_string(what));
    rk_args_number(&args, RK_CLAIM_FORMAT, RK_STORE_FORMAT);
    rk_args_number(&args, RK_CLAIM_HISTORY, import->history);
    rk_args_set(&args, RK_CLAIM_CLUSTER, rk_slice_of_string(RK_STORE_UNFINISHED));
    enum rk_status status = rk_import_eval(import, &import->meta, &keys, &args, on_whose);
    return status == RK_OK ? rk_offline_drain(import->offline) : status;
}

static enum rk_status exists(struct rk_import *import, const char *name)
{
    const struct rk_slice args[] = {RK_SLICE_LITERAL("EXISTS"),
                                    rk_import_plain_key(import, name)};
    const struct rk_redis_command command = {.args = args, .arg_count = 2, .key = args[1]};
    if (rk_buf_check(&import->keys) != RK_OK) return rk_import_memory(import);
    enum rk_status status =
        rk_offline_send(import->offline, &command, rk_import_on_number, import);
    if (status == RK_OK) status = rk_offline_drain(import->offline);
    if (status != RK_OK || import->answer == 0) return status;
    return rk_offline_fail(
        import->offline, RK_EEXIST,
        "Redis already contains data (%.160s%s); migrate into an empty prefix or database",
        import->prefix, name);
}

static enum rk_status clock_read(struct rk_import *import)
{
    const struct rk_slice args[] = {RK_SLICE_LITERAL("TIME")};
    const struct rk_redis_command command = {.args = args, .arg_count = 1};
    enum rk_status status = rk_offline_send(import->offline, &command, on_time, import);
    return status == RK_OK ? rk_offline_drain(import->offline) : status;
}

static enum rk_status refused(struct rk_import *import)
{
    if (import->whose[0] == '\0') return RK_OK;
    if (strcmp(import->whose, RK_STORE_UNFINISHED) == 0)
        return rk_offline_fail(import->offline, RK_EEXIST,
                               "Redis contains data from an incomplete migration; delete "
                               "all keys under this prefix or database and start again");
    return rk_offline_fail(import->offline, RK_EEXIST,
                           "Redis contains the data of cluster %.64s; migrate into an "
                           "empty prefix or database",
                           import->whose);
}

static void script(struct rk_redis_script *out, struct rk_redis_script embedded)
{
    *out = embedded;
    rk_redis_script_init(out);
}

static void scripts_init(struct rk_import *import)
{
    script(&import->meta, RK_REDIS_SCRIPT(import));
    script(&import->list, RK_REDIS_SCRIPT(store_topics));
    script(&import->queue, RK_REDIS_SCRIPT(queue_import));
    script(&import->watch, RK_REDIS_SCRIPT(watch));
    script(&import->cache, RK_REDIS_SCRIPT(cache_import));
}

enum rk_status rk_import_begin(struct rk_import **out, struct rk_offline *offline,
                               uint64_t history, bool is_dry)
{
    struct rk_import *import = rk_calloc(1, sizeof(*import));
    if (import == NULL) return rk_offline_fail(offline, RK_ENOMEM, "out of memory");
    *out = import;
    import->offline = offline;
    import->prefix = offline->url.prefix;
    import->history = history;
    import->is_dry = is_dry;
    rk_map_init(&import->topics);
    rk_map_init(&import->caches);
    rk_buf_init(&import->keys);
    rk_buf_init(&import->text);
    rk_arena_init(&import->arena);
    scripts_init(import);
    enum rk_status status = clock_read(import);
    if (status == RK_OK) status = meta_run(import, "look");
    if (status == RK_OK) status = refused(import);
    if (status == RK_OK) status = exists(import, "{q:topics}");
    if (status == RK_OK) status = exists(import, "rukun:{lock}:meta");
    if (status != RK_OK || is_dry) return status;
    status = meta_run(import, "begin");
    return status == RK_OK ? refused(import) : status;
}

enum rk_status rk_import_end(struct rk_import *import)
{
    enum rk_status status = rk_offline_drain(import->offline);
    if (status == RK_OK) status = rk_import_versions_check(import);
    if (status != RK_OK || import->is_dry) return status;
    /* A version that Redis gives next is above those that came along, also of a key that is
     * deleted first: versions are its clock. */
    for (;;) {
        struct timeval pause = {0, 100000};
        status = clock_read(import);
        if (status != RK_OK || import->clock_us > import->highest) break;
        (void)event_base_loopexit(import->offline->base, &pause);
        if (event_base_dispatch(import->offline->base) < 0) return RK_EIO;
    }
    if (status == RK_OK) status = meta_run(import, "end");
    return status == RK_OK ? refused(import) : status;
}

enum rk_status rk_import_name_enter(struct rk_import *import, struct rk_map *map,
                                    struct rk_slice name, uint64_t number)
{
    struct rk_import_name *topic = rk_calloc(1, sizeof(*topic) + name.size);
    if (topic == NULL) return rk_import_memory(import);
    topic->number = number;
    memcpy(topic->name, name.data, name.size);
    topic->node.key = rk_slice_of(topic->name, name.size);
    if (rk_map_insert(map, &topic->node) == RK_OK) return RK_OK;
    rk_free(topic);
    return rk_import_memory(import);
}

static void names_free(struct rk_map *map)
{
    struct rk_map_cursor cursor;
    struct rk_map_node *node = rk_map_first(map, &cursor);
    while (node != NULL) {
        struct rk_import_name *topic = RK_CONTAINER(node, struct rk_import_name, node);
        node = rk_map_next(map, &cursor);
        rk_free(topic);
    }
    rk_map_fini(map);
}

void rk_import_free(struct rk_import *import)
{
    if (import == NULL) return;
    names_free(&import->topics);
    names_free(&import->caches);
    rk_buf_fini(&import->keys);
    rk_buf_fini(&import->text);
    rk_arena_fini(&import->arena);
    rk_free(import);
}

/* --- one thing ------------------------------------------------------------------------ */

/* Why it stays behind, or RK_IMPORT_LEFTS. */
static enum rk_import_left left_of(const struct rk_import *import,
                                   const struct rk_content *content)
{
    uint64_t now_ms = import->clock_us / 1000;
    switch (content->kind) {
    case RK_CONTENT_ENTRY:
        if (content->entry.expires_at != 0 && content->entry.expires_at <= now_ms)
            return RK_IMPORT_ENTRY_EXPIRED;
        break;
    case RK_CONTENT_WINDOW:
        if (content->window.expires_at <= now_ms) return RK_IMPORT_WINDOW_OVER;
        break;
    case RK_CONTENT_CACHE_FENCE:
        if (content->fence.is_named) return RK_IMPORT_CACHE_FENCE;
        break;
    default: break;
    }
    return RK_IMPORT_LEFTS;
}

enum rk_status rk_import_take(void *context, const struct rk_content *content)
{
    struct rk_import *import = context;
    enum rk_import_left left = left_of(import, content);
    if (left != RK_IMPORT_LEFTS) {
        import->stats.left[left]++;
        return RK_OK;
    }
    if (content->kind != RK_CONTENT_CACHE) import->stats.taken[content->kind]++;
    rk_arena_reset(&import->arena);
    switch (content->kind) {
    case RK_CONTENT_TOPIC: return rk_import_topic(import, content);
    case RK_CONTENT_MESSAGE: return rk_import_message(import, content);
    case RK_CONTENT_WINDOW: return rk_import_window(import, content);
    case RK_CONTENT_TOPIC_FENCE: return rk_import_topic_fence(import, content);
    case RK_CONTENT_ROUTES: return rk_import_routes(import, content);
    case RK_CONTENT_OUTBOX: return rk_import_outbox(import, content);
    case RK_CONTENT_WATERMARK: return rk_import_watermark(import, content);
    case RK_CONTENT_JOBSET: return rk_import_jobset(import, content);
    case RK_CONTENT_JOBSET_ROW: return rk_import_jobset_row(import, content);
    case RK_CONTENT_CONTROL: return rk_import_control(import, content);
    case RK_CONTENT_BUCKET: return rk_import_bucket(import, content);
    case RK_CONTENT_CACHE: return rk_import_cache(import, content);
    case RK_CONTENT_ENTRY: return rk_import_entry(import, content);
    default: return rk_import_cache_fence(import, content);
    }
}
