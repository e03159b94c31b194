/* Frees the entries of invalidated tags, and the tags that no entry has.
 *
 * A tag does not list its entries, and a cache does not list its tags. A request that may
 * leave either unused therefore stores a task for its cache. One node reads all tasks, and
 * serves them with passes of cache.find over all keys. The first pass visits the entries,
 * which deletes the invalid ones, and marks the tags of the others in a bitmap. The last
 * pass deletes the tags without a mark, unless they were used after the task was stored.
 * A task ends after passes that began later, so it outlasts the loss of a node. */
#include "redis/caches/caches_internal.h"
#include "redis/keys/names.h"

#include "base/hash.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    POLL_MS = 1000,
    PAGE_KEYS = 500,
    BUSY_COUNT = 50, /* a page that frees so many keys is followed without a pause */
    VALUE_SIZE = 48,
    MARK_BITS = 1 << 23, /* a collision only keeps a tag until later passes */
    NOTES_SIZE_MAX = 64 << 10,
};

struct task {
    struct rk_map_node node; /* by cache */
    uint64_t stored_us, emptied_us;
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
    reclaim->marks = NULL;
    reclaim->after_size = 0;
}

void rk_cache_reclaim_close(struct rk_redis_caches *caches)
{
    rk_redis_forget(caches->redis, caches->reclaim.poll_id);
    pass_end(&caches->reclaim);
    rk_buf_fini(&caches->reclaim.notes);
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

void rk_cache_reclaim_note(struct rk_cache_call *call)
{
    struct rk_buf *notes = &call->caches->reclaim.notes;
    const struct rk_slice cache = rk_cache_call_cache(call);
    struct rk_reader reader;
    rk_reader_init(&reader, rk_buf_slice(notes));
    while (rk_reader_left(&reader) != 0 && !reader.is_failed)
        if (rk_slice_is_equal(rk_read_blob(&reader), cache)) return;
    if (notes->size < NOTES_SIZE_MAX) rk_buf_blob(notes, cache);
}

static void notes_store(struct rk_redis_caches *caches, uint64_t now_ms)
{
    struct rk_cache_reclaim *reclaim = &caches->reclaim;
    struct rk_reader reader;
    if (reclaim->notes.size == 0 || now_ms < reclaim->notes_ms) return;
    rk_reader_init(&reader, rk_buf_slice(&reclaim->notes));
    while (rk_reader_left(&reader) != 0 && !reclaim->notes.is_failed)
        (void)task_send(caches, "add", rk_read_blob(&reader), RK_SLICE_LITERAL("0"),
                        (struct rk_redis_ask){.is_bulk = true});
    rk_buf_reset(&reclaim->notes);
    reclaim->notes_ms = now_ms + POLL_MS;
}

/* --- passes ----------------------------------------------------------------------------
 */

static const struct task *task_of(const struct rk_cache_reclaim *reclaim,
                                  struct rk_slice cache)
{
    struct rk_map_node *node = rk_map_find(&reclaim->tasks, cache);
    return node != NULL ? RK_CONTAINER(node, struct task, node) : NULL;
}

/* `name` is escaped. The seed changes with the task, so that collisions do not repeat. */
static size_t mark_of(const struct task *task, struct rk_slice name)
{
    return rk_hash_seeded(name, task->stored_us) % MARK_BITS;
}

void rk_cache_reclaim_mark(const struct rk_cache_part *part, struct rk_slice tags)
{
    struct rk_cache_reclaim *reclaim = &part->call->caches->reclaim;
    const struct task *task = task_of(reclaim, part->cache);
    struct rk_redis_tag tag;
    while (reclaim->marks != NULL && rk_redis_tag_take(&tag, &tags)) {
        size_t bit = mark_of(task, tag.name);
        reclaim->marks[bit / 8] |= (uint8_t)(1U << bit % 8);
    }
}

/* `key` is that of a tag without its suffix, so it ends with the name in braces. */
static bool is_marked(const struct rk_cache_reclaim *reclaim, const struct task *task,
                      struct rk_slice key)
{
    size_t start = key.size;
    while (start > 0 && key.data[start - 1] != '{')
        start--;
    size_t bit = mark_of(task, rk_slice_of(key.data + start, key.size - start - 1));
    return reclaim->marks == NULL || (reclaim->marks[bit / 8] >> bit % 8 & 1) != 0;
}

bool rk_cache_reclaim_selects(struct rk_cache_part *out, struct rk_slice text)
{
    struct rk_redis_caches *caches = out->call->caches;
    const struct rk_cache_reclaim *reclaim = &caches->reclaim;
    bool is_entry = false;
    out->is_tag = rk_cache_suffix_strip(&text, RK_SLICE_LITERAL(RK_REDIS_TAG_SUFFIX));
    if (out->is_tag != (reclaim->passes_left == 0)) return false;
    out->key = rk_cache_key_split(caches, text, &out->cache, &is_entry);
    const struct task *task =
        out->key.size != 0 && is_entry ? task_of(reclaim, out->cache) : NULL;
    if (task == NULL) return false;
    out->cache = task->node.key;
    out->is_marked = out->is_tag && is_marked(reclaim, task, text);
    return !out->is_marked || task->emptied_us != 0;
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
    const struct task *task = task_of(&caches->reclaim, part->cache);
    struct rk_cache_number emptied, unused;
    const struct rk_slice key =
        rk_caches_key(caches, 0, part->cache, part->key, RK_REDIS_TAG_SUFFIX);
    const struct rk_slice args[RK_TAG_FREE_END] = {
        [RK_TAG_FREE_EMPTIED_US] = rk_cache_number(&emptied, task->emptied_us),
        [RK_TAG_FREE_UNUSED_US] =
            rk_cache_number(&unused, part->is_marked ? 0 : task->stored_us)};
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
    char *rest;
    task->stored_us = strtoull(task->value, &rest, 10);
    task->emptied_us = strtoull(rest, NULL, 10);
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
    if (reclaim->tasks.count == 0 || !caches->is_verified) {
        pass_end(reclaim);
        return;
    }
    /* An entry can move to a master that a pass has searched already. */
    reclaim->passes_left = rk_redis_node_count(caches->redis) > 1 ? 2 : 1;
    /* An older node does not record when it uses a tag. Without marks, all tags stay. */
    if (caches->io.is_upgraded != NULL && caches->io.is_upgraded(caches->io.context))
        reclaim->marks = rk_arena_calloc(&reclaim->arena, MARK_BITS / 8, 1);
    page_start(caches);
}

void rk_cache_reclaim_run(struct rk_redis_caches *caches, uint64_t now_ms)
{
    struct rk_cache_reclaim *reclaim = &caches->reclaim;
    notes_store(caches, now_ms);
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
    } else if (reply->after.size == 0 && reclaim->passes_left != 0) {
        reclaim->passes_left--;
        reclaim->after_size = 0;
        page_start(caches);
    } else if (reply->after.size == 0) {
        tasks_finish(caches);
        pass_end(reclaim);
    } else {
        memcpy(reclaim->after, reply->after.data, reply->after.size);
        reclaim->after_size = reply->after.size;
        if (reply->count >= BUSY_COUNT) page_start(caches);
    }
}
