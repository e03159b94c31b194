/* Frees the entries of invalidated tags, and the tags of emptied caches.
 *
 * A tag does not list its entries, and a cache does not list its tags. Such a request
 * therefore stores a task for its cache before it responds. One node reads all tasks, and
 * serves them with one pass of cache.find over all keys, whose scripts delete what is
 * unused. A task ends after a whole pass that began later, so it outlasts the loss of a
 * node. */
#include "redis/caches/caches_internal.h"
#include "redis/keys/names.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    POLL_MS = 1000,
    PAGE_KEYS = 500,
    BUSY_COUNT = 50, /* a page that frees so many keys is followed without a pause */
    VALUE_SIZE = 48,
};

struct task {
    struct rk_map_node node; /* by cache */
    uint64_t emptied_us;
    char value[VALUE_SIZE];
};

extern const char rk_lua_cache_reclaims[], rk_lua_cache_tag_free[];

enum rk_status rk_cache_reclaim_open(struct rk_redis_caches *caches)
{
    struct rk_cache_reclaim *reclaim = &caches->reclaim;
    reclaim->script = RK_REDIS_SCRIPT(cache_reclaims);
    reclaim->tag_free = RK_REDIS_SCRIPT(cache_tag_free);
    rk_redis_script_init(&reclaim->script);
    rk_redis_script_init(&reclaim->tag_free);
    int size = snprintf(reclaim->key, sizeof(reclaim->key), "%s%s", caches->prefix,
                        RK_REDIS_RECLAIM_TASKS);
    return (size_t)size < sizeof(reclaim->key) ? RK_OK : RK_ESIZE;
}

static void pass_end(struct rk_cache_reclaim *reclaim)
{
    rk_map_fini(&reclaim->tasks);
    rk_map_init(&reclaim->tasks);
    rk_arena_fini(&reclaim->arena);
    reclaim->after_size = 0;
}

void rk_cache_reclaim_close(struct rk_redis_caches *caches)
{
    rk_redis_forget(caches->redis, caches->reclaim.poll_id);
    pass_end(&caches->reclaim);
}

/* --- requests --------------------------------------------------------------------------
 */

static uint64_t task_send(struct rk_redis_caches *caches, const char *operation,
                          struct rk_slice cache, struct rk_slice value,
                          struct rk_redis_ask ask)
{
    const struct rk_slice key = rk_slice_of_string(caches->reclaim.key);
    const struct rk_slice args[RK_CACHE_TASK_END] = {[RK_INDEX_OP] =
                                                         rk_slice_of_string(operation),
                                                     [RK_CACHE_TASK_NAME] = cache,
                                                     [RK_CACHE_TASK_VALUE] = value};
    ask.may_repeat = ask.is_optional = true;
    return rk_redis_eval(caches->redis,
                         &(struct rk_redis_eval){.script = &caches->reclaim.script,
                                                 .keys = &key,
                                                 .key_count = 1,
                                                 .args = args,
                                                 .arg_count = RK_CACHE_TASK_END,
                                                 .ask = ask});
}

/* The request has taken effect, so it succeeds even if the shard of the tasks is missing.
 */
static void on_stored(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    (void)result;
    part->eval = 0;
    part->call->open_count--;
    rk_cache_call_check(part->call);
}

bool rk_cache_reclaim_store(struct rk_cache_call *call)
{
    struct rk_cache_part *part = &call->attempt.part;
    struct rk_cache_number emptied;
    uint64_t now = rk_redis_caches_now();
    if (!call->needs_reclaim) return false;
    call->needs_reclaim = false;
    part->call = call;
    part->eval = task_send(
        call->caches, "add", rk_cache_call_cache(call),
        rk_cache_number(&emptied, call->emptied_us),
        (struct rk_redis_ask){.done = on_stored,
                              .context = part,
                              .deadline_ms = call->deadline_ms > now + 2
                                                 ? (uint32_t)(call->deadline_ms - now) / 2
                                                 : 1});
    call->open_count += part->eval != 0;
    return part->eval != 0;
}

/* --- passes ----------------------------------------------------------------------------
 */

bool rk_cache_reclaim_selects(struct rk_cache_part *out, struct rk_slice text)
{
    struct rk_redis_caches *caches = out->call->caches;
    bool is_entry = false;
    bool is_tag = rk_cache_suffix_strip(&text, RK_SLICE_LITERAL(RK_REDIS_TAG_SUFFIX));
    out->key = rk_cache_key_split(caches, text, &out->cache, &is_entry);
    if (out->key.size == 0 || !is_entry) return false;
    struct rk_map_node *node = rk_map_find(&caches->reclaim.tasks, out->cache);
    if (node == NULL) return false;
    out->cache = node->key;
    if (is_tag) out->emptied_us = RK_CONTAINER(node, struct task, node)->emptied_us;
    return !is_tag || out->emptied_us != 0;
}

static void on_tag_freed(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    if (rk_cache_part_came(part, result))
        part->call->removed += rk_cache_reply_number(result->reply, 0);
    rk_cache_call_check(part->call);
}

void rk_cache_reclaim_tag(struct rk_cache_part *part)
{
    struct rk_redis_caches *caches = part->call->caches;
    struct rk_cache_number emptied;
    const struct rk_slice key =
        rk_caches_key(caches, 0, part->cache, part->key, RK_REDIS_TAG_SUFFIX);
    const struct rk_slice args[RK_TAG_FREE_END] = {
        [RK_TAG_FREE_EMPTIED_US] = rk_cache_number(&emptied, part->emptied_us)};
    if (caches->keys[0].is_failed)
        rk_cache_call_fail(part->call, RK_ENOMEM, NULL, "out of memory");
    else
        (void)rk_cache_script_eval(part, &caches->reclaim.tag_free, &key, 1, args,
                                   RK_TAG_FREE_END, on_tag_freed);
}

static void page_start(struct rk_redis_caches *caches)
{
    struct rk_cache_reclaim *reclaim = &caches->reclaim;
    struct rk_request request;
    rk_request_init(&request, RK_OP_CACHE_FIND);
    if (reclaim->after_size != 0)
        request.after = rk_slice_of(reclaim->after, reclaim->after_size);
    request.limit = PAGE_KEYS;
    request.traffic = RK_TRAFFIC_BULK;
    reclaim->is_in_flight = true;
    rk_redis_caches_call(caches, RK_CACHE_RECLAIM_NUMBER, &request, RK_CACHE_SWEEP_STEP_MS);
}

/* A task that finds no memory waits for the next pass. */
static void task_take(struct rk_cache_reclaim *reclaim, struct rk_slice cache,
                      struct rk_slice value)
{
    struct task *task = rk_arena_calloc(&reclaim->arena, 1, sizeof(*task));
    if (task == NULL || value.size == 0 || value.size >= sizeof(task->value)) return;
    memcpy(task->value, value.data, value.size);
    task->emptied_us = strtoull(task->value + strcspn(task->value, " "), NULL, 10);
    task->node.key = rk_arena_copy(&reclaim->arena, cache);
    if (task->node.key.size == cache.size)
        (void)!rk_map_insert(&reclaim->tasks, &task->node);
}

static void on_tasks(void *context, const struct rk_redis_result *result)
{
    struct rk_redis_caches *caches = context;
    struct rk_cache_reclaim *reclaim = &caches->reclaim;
    reclaim->poll_id = 0;
    if (result->status != RK_OK || result->reply->type != REDIS_REPLY_ARRAY) return;
    for (size_t i = 0; i + 1 < result->reply->elements; i += 2)
        task_take(reclaim, rk_cache_reply_text(result->reply, i),
                  rk_cache_reply_text(result->reply, i + 1));
    reclaim->masters_seen = rk_redis_masters_seen(caches->redis);
    if (reclaim->tasks.count != 0 && caches->is_verified)
        page_start(caches);
    else
        pass_end(reclaim);
}

void rk_cache_reclaim_run(struct rk_redis_caches *caches, uint64_t now_ms)
{
    struct rk_cache_reclaim *reclaim = &caches->reclaim;
    if (reclaim->is_in_flight || reclaim->poll_id != 0 || now_ms < reclaim->next_ms) return;
    if (!caches->is_verified || !caches->io.leads(caches->io.context)) {
        pass_end(reclaim);
    } else if (reclaim->tasks.count != 0) {
        page_start(caches);
    } else {
        const struct rk_slice args[] = {RK_SLICE_LITERAL("HGETALL"),
                                        rk_slice_of_string(reclaim->key)};
        reclaim->next_ms = now_ms + POLL_MS;
        reclaim->poll_id = rk_redis_send(
            caches->redis,
            &(struct rk_redis_command){
                .args = args,
                .arg_count = 2,
                .key = args[1],
                .ask = {.done = on_tasks, .context = caches, .is_optional = true}});
    }
}

static void tasks_finish(struct rk_redis_caches *caches)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &caches->reclaim.tasks, &cursor)
        (void)task_send(caches, "finish", node->key,
                        rk_slice_of_string(RK_CONTAINER(node, struct task, node)->value),
                        (struct rk_redis_ask){.is_bulk = true});
}

/* After a failure, the tasks are still there for the next pass. So they are after a change
 * of masters, whose keys have another order. */
void rk_cache_reclaim_found(struct rk_redis_caches *caches, const struct rk_reply *reply)
{
    struct rk_cache_reclaim *reclaim = &caches->reclaim;
    RK_ASSERT(reply->after.size <= sizeof(reclaim->after));
    reclaim->is_in_flight = false;
    reclaim->next_ms = rk_redis_caches_now() + RK_CACHES_TICK_MS / 2;
    if (reply->status != RK_OK ||
        reclaim->masters_seen != rk_redis_masters_seen(caches->redis)) {
        pass_end(reclaim);
    } else if (reply->after.size == 0) {
        tasks_finish(caches);
        pass_end(reclaim);
    } else {
        memcpy(reclaim->after, reply->after.data, reply->after.size);
        reclaim->after_size = reply->after.size;
        if (reply->count >= BUSY_COUNT) page_start(caches);
    }
}
