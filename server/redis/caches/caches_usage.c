/* internal.cache_usage: counts the entries whose name, CACHE/KEY, has a prefix.
 *
 * Redis has no index of them, so a pass scans all keys. One pass serves all calls that were
 * waiting when it started. */
#include "redis/caches/caches_internal.h"
#include "redis/keys/names.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { PAGE_KEYS = 500 };

/* An entry of the current page whose size is being read. */
struct rk_cache_sizing {
    struct rk_cache_sizing *next;
    struct rk_redis_caches *caches;
    struct rk_slice name;
    size_t key_size;
    uint64_t id;
    bool is_tag;
};

enum { TAG_BYTES = 256 }; /* as core/state counts it */

static void pass_continue(struct rk_redis_caches *caches);

static void page_clear(struct rk_redis_caches *caches)
{
    struct rk_cache_usage *usage = &caches->usage;
    for (struct rk_cache_sizing *one = usage->sizings; one != NULL; one = one->next)
        if (one->id != 0) rk_redis_forget(caches->redis, one->id);
    if (usage->scan_id != 0) rk_redis_forget(caches->redis, usage->scan_id);
    usage->sizings = NULL;
    usage->scan_id = 0;
    usage->open_count = 0;
    rk_arena_reset(&usage->arena);
}

/* Appends CACHE/KEY, or the key of the default cache. False: the Redis key is no entry, nor
 * a tag without its suffix. */
static bool name_of(struct rk_buf *out, size_t *key_size, struct rk_slice text, size_t head)
{
    if (text.size <= head) return false;
    text = rk_slice_of(text.data + head, text.size - head);
    const uint8_t *open = memchr(text.data, '{', text.size);
    const uint8_t *close = memchr(text.data, '}', text.size);
    if (open == NULL || close != text.data + text.size - 1) return false;
    if (open != text.data) {
        struct rk_slice cache = rk_slice_of(text.data, (size_t)(open - text.data) - 1);
        if (open[-1] != ':' || rk_redis_name_unescape(out, cache) != RK_OK) return false;
        rk_buf_u8(out, '/');
    }
    size_t before = out->size;
    if (rk_redis_name_unescape(out, rk_slice_of(open + 1, (size_t)(close - open) - 1)) !=
        RK_OK)
        return false;
    *key_size = out->size - before;
    return true;
}

static void on_sized(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_sizing *one = context;
    struct rk_cache_usage *usage = &one->caches->usage;
    bool is_read = result->status == RK_OK && result->reply->type == REDIS_REPLY_INTEGER;
    one->id = 0;
    usage->has_failed = usage->has_failed || !is_read;
    rk_list_each (link, &usage->served) {
        struct rk_cache_call *call = RK_CONTAINER(link, struct rk_cache_call, link);
        if (!is_read || !rk_slice_has_prefix(one->name, call->request.prefix)) continue;
        size_t size = (size_t)result->reply->integer;
        if (one->is_tag && size == 0) continue; /* it was invalidated */
        call->entry_count++;
        call->value_bytes += one->is_tag ? TAG_BYTES + (one->key_size + 15) / 16 * 16
                                         : rk_cache_entry_cost(one->key_size, size);
    }
    if (--usage->open_count == 0) pass_continue(one->caches);
}

static bool is_wanted(struct rk_cache_usage *usage, struct rk_slice name)
{
    rk_list_each (link, &usage->served)
        if (rk_slice_has_prefix(
                name, RK_CONTAINER(link, struct rk_cache_call, link)->request.prefix))
            return true;
    return false;
}

/* False: no memory. */
static bool size_ask(struct rk_redis_caches *caches, struct rk_slice key)
{
    struct rk_cache_usage *usage = &caches->usage;
    size_t key_size;
    struct rk_slice entry = key;
    bool is_tag = rk_cache_suffix_strip(&entry, RK_SLICE_LITERAL(RK_REDIS_TAG_SUFFIX));
    rk_buf_reset(&caches->text);
    if (!name_of(&caches->text, &key_size, entry,
                 strlen(caches->prefix) + strlen("cache:")) ||
        !is_wanted(usage, rk_buf_slice(&caches->text)))
        return !caches->text.is_failed;
    struct rk_cache_sizing *one = rk_arena_alloc(&usage->arena, sizeof(*one));
    struct rk_slice name = rk_arena_copy(&usage->arena, rk_buf_slice(&caches->text));
    if (one == NULL || name.data == NULL) return false;
    const struct rk_slice args[] = {RK_SLICE_LITERAL("HSTRLEN"), key,
                                    rk_slice_of_string(is_tag ? "generation" : "value")};
    const struct rk_redis_command command = {
        .args = args,
        .arg_count = 3,
        .key = key,
        .ask = {.done = on_sized, .context = one, .may_repeat = true}};
    *one = (struct rk_cache_sizing){
        usage->sizings, caches, name, key_size, rk_redis_send(caches->redis, &command),
        is_tag};
    usage->sizings = one;
    if (one->id != 0) usage->open_count++;
    return one->id != 0;
}

static void on_page(void *context, const struct rk_redis_result *result)
{
    struct rk_redis_caches *caches = context;
    struct rk_cache_usage *usage = &caches->usage;
    const struct redisReply *reply = result->reply;
    usage->scan_id = 0;
    usage->has_failed = result->status != RK_OK || reply->type != REDIS_REPLY_ARRAY ||
                        reply->elements != 2 ||
                        reply->element[1]->type != REDIS_REPLY_ARRAY;
    if (!usage->has_failed) {
        char text[24] = "";
        struct rk_slice cursor = rk_cache_reply_text(reply, 0);
        if (cursor.size > 0 && cursor.size < sizeof(text))
            memcpy(text, cursor.data, cursor.size);
        usage->cursor = strtoull(text, NULL, 10);
        if (usage->cursor == 0) usage->node++;
    }
    for (size_t i = 0; !usage->has_failed && i < reply->element[1]->elements; i++)
        usage->has_failed = !size_ask(caches, rk_cache_reply_text(reply->element[1], i));
    if (usage->open_count == 0) pass_continue(caches);
}

static bool page_ask(struct rk_redis_caches *caches)
{
    struct rk_cache_usage *usage = &caches->usage;
    struct rk_buf *pattern = &caches->text;
    char cursor[24], count[12];
    rk_buf_reset(pattern);
    rk_cache_pattern_begin(pattern, caches);
    rk_buf_append_string(pattern, "*[}g]"); /* entries and tags */
    (void)snprintf(cursor, sizeof(cursor), "%" PRIu64, usage->cursor);
    (void)snprintf(count, sizeof(count), "%d", PAGE_KEYS);
    const struct rk_slice args[] = {
        RK_SLICE_LITERAL("SCAN"), rk_slice_of_string(cursor), RK_SLICE_LITERAL("MATCH"),
        rk_buf_slice(pattern),    RK_SLICE_LITERAL("COUNT"),  rk_slice_of_string(count),
    };
    const struct rk_redis_command command = {.args = args,
                                             .arg_count = 6,
                                             .ask = {.done = on_page,
                                                     .context = caches,
                                                     .may_repeat = true,
                                                     .is_optional = true,
                                                     .node = usage->node}};
    usage->scan_id = pattern->is_failed ? 0 : rk_redis_send(caches->redis, &command);
    return usage->scan_id != 0;
}

static void pass_finish(struct rk_cache_usage *usage)
{
    while (!rk_list_is_empty(&usage->served)) {
        struct rk_cache_call *call =
            RK_CONTAINER(usage->served.next, struct rk_cache_call, link);
        const struct rk_topic_stats stats = {.bytes = call->value_bytes};
        struct rk_reply reply = {
            .ok = true, .count = call->entry_count, .topic_stats = &stats};
        if (usage->has_failed)
            rk_cache_call_fail(call, RK_EUNAVAILABLE, NULL,
                               "cannot count the cache entries in Redis; retry later");
        rk_cache_call_answer(call, usage->has_failed ? &call->failure : &reply);
    }
}

/* Reads the next page, or finishes the pass and starts another one. */
static void pass_continue(struct rk_redis_caches *caches)
{
    struct rk_cache_usage *usage = &caches->usage;
    page_clear(caches);
    for (;;) {
        /* The cursor of one master means nothing to its successor. */
        if (usage->masters_seen != rk_redis_masters_seen(caches->redis) ||
            rk_redis_node_count(caches->redis) == 0)
            usage->has_failed = true;
        /* Writes under a quota wait for this count, so it leaves out missing shards. */
        while (usage->cursor == 0 && usage->node <= rk_redis_node_count(caches->redis) &&
               rk_redis_shard_problem(caches->redis, usage->node) != NULL)
            usage->node++;
        if (!usage->has_failed && !rk_list_is_empty(&usage->served) &&
            usage->node <= rk_redis_node_count(caches->redis)) {
            if (page_ask(caches)) return;
            usage->has_failed = true;
        }
        pass_finish(usage);
        usage->is_running = !rk_list_is_empty(&usage->waiting);
        if (!usage->is_running) return;
        rk_list_splice_back(&usage->served, &usage->waiting);
        usage->masters_seen = rk_redis_masters_seen(caches->redis);
        usage->has_failed = false;
        usage->node = 1;
        usage->cursor = 0;
    }
}

void rk_cache_usage_start(struct rk_cache_call *call)
{
    struct rk_cache_usage *usage = &call->caches->usage;
    rk_list_push_back(&usage->waiting, &call->link);
    if (!usage->is_running) pass_continue(call->caches);
}

void rk_cache_usage_init(struct rk_redis_caches *caches)
{
    rk_list_init(&caches->usage.waiting);
    rk_list_init(&caches->usage.served);
    rk_arena_init(&caches->usage.arena);
}

void rk_cache_usage_fini(struct rk_redis_caches *caches)
{
    page_clear(caches);
    rk_arena_fini(&caches->usage.arena);
}
