/* Clears a cache, or a prefix of it, in a time that does not depend on the number of keys.
 *
 * If finding and deleting the entries takes too long, the request stores a rule instead:
 * "entries with this prefix and a version up to now are gone". Every script on an entry
 * applies the rules first. A script sees only one slot, so on a Cluster the rule is stored
 * in each slot (caches_rules.c), and moves with it.
 *
 * The request also stores a task. One node then runs a sweep for it, which is the same scan
 * without a deadline. It deletes the entries, then the rules, and last the task. If a sweep
 * fails or its node stops, another one starts over, and the rules hold meanwhile. */
#include "redis/caches/caches_internal.h"
#include "redis/keys/names.h"

#include <inttypes.h>
#include <stdio.h>

enum { POLL_MS = 1000, BEGIN_AGAIN_MS = 1000 };

extern const char rk_lua_cache_sweep[], rk_lua_cache_rule[], rk_lua_cache_tasks[];

enum rk_status rk_cache_clears_open(struct rk_redis_caches *caches)
{
    struct rk_cache_clears *clears = &caches->clears;
    rk_list_init(&clears->writers);
    rk_arena_init(&clears->args);
    clears->sweep = RK_REDIS_SCRIPT(cache_sweep);
    clears->rule = RK_REDIS_SCRIPT(cache_rule);
    clears->tasks = RK_REDIS_SCRIPT(cache_tasks);
    rk_redis_script_init(&clears->sweep);
    rk_redis_script_init(&clears->rule);
    rk_redis_script_init(&clears->tasks);
    int size = snprintf(clears->tasks_key, sizeof(clears->tasks_key), "%s%s",
                        caches->prefix, RK_REDIS_CLEAR_TASKS);
    return (size_t)size < sizeof(clears->tasks_key) ? RK_OK : RK_ESIZE;
}

void rk_cache_clears_close(struct rk_redis_caches *caches)
{
    rk_redis_forget(caches->redis, caches->clears.poll_id);
    rk_arena_fini(&caches->clears.args);
}

/* --- the steps of a request or a sweep -------------------------------------------------
 */

struct rk_slice rk_cache_clear_start(struct rk_cache_call *call)
{
    struct rk_slice key =
        rk_caches_key(call->caches, 0, rk_cache_call_cache(call), call->request.prefix, "");
    if (call->caches->keys[0].is_failed) return RK_SLICE_EMPTY;
    return rk_slice_of(key.data, key.size - 1); /* without the brace */
}

bool rk_cache_parts_renew(struct rk_cache_call *call, uint32_t count)
{
    rk_free(call->batch);
    call->parts = call->batch = rk_calloc(count, sizeof(*call->batch));
    call->part_count = call->batch != NULL ? count : 0;
    for (uint32_t i = 0; i < call->part_count; i++)
        call->parts[i].call = call;
    if (call->batch == NULL) rk_cache_call_fail(call, RK_ENOMEM, NULL, "out of memory");
    return call->batch != NULL;
}

static struct rk_slice tasks_channel(struct rk_redis_caches *caches)
{
    return rk_redis_channel_for(caches->shard_channel, caches->redis, caches->channel,
                                rk_slice_of_string(caches->clears.tasks_key));
}

static void on_task(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    struct rk_cache_call *call = part->call;
    if (rk_cache_part_came(part, result)) {
        call->clear.task_id = rk_cache_reply_number(result->reply, 0);
        if (call->clear.task_id == 0) { /* there are too many tasks, so it scans on */
            call->clear.step = RK_CLEAR_SCANNING;
            call->clear.scan_until_ms = rk_redis_caches_now() + BEGIN_AGAIN_MS;
        } else if (call->clear.step == RK_CLEAR_RULES) {
            rk_cache_rules_join(call);
        }
    }
    rk_cache_call_check(call);
}

/* How many tasks like this one, with their rules, fit the share of each master's memory. */
static uint64_t tasks_max_of(const struct rk_redis *redis, size_t start_size)
{
    enum { MAXMEMORY_SHARE = 64, TASKS_MIN = 8, TASK_SIZE = 200, RULE_SIZE = 40 };
    uint64_t maxmemory = UINT64_C(4) << 30; /* also counts for a master without a limit */
    uint32_t master_count = rk_redis_node_count(redis);
    for (uint32_t i = 1; i <= master_count; i++) {
        const struct rk_redis_server *master = rk_redis_master(redis, i);
        if (master != NULL && master->maxmemory != 0 && master->maxmemory < maxmemory)
            maxmemory = master->maxmemory;
    }
    uint64_t rule_count =
        rk_redis_has_slots(redis) && master_count != 0 ? RK_REDIS_SLOTS / master_count : 1;
    uint64_t size = TASK_SIZE + 2 * start_size + rule_count * (RULE_SIZE + start_size);
    uint64_t count = maxmemory / MAXMEMORY_SHARE / size;
    return count > TASKS_MIN ? count : TASKS_MIN;
}

static void task_send(struct rk_cache_call *call, const char *operation)
{
    struct rk_cache_clears *clears = &call->caches->clears;
    char id[24], left_ms[24], tasks_max[24];
    const struct rk_slice start = rk_cache_clear_start(call);
    uint64_t now = rk_redis_caches_now();
    (void)snprintf(id, sizeof(id), "%" PRIu64, call->clear.task_id);
    (void)snprintf(left_ms, sizeof(left_ms), "%" PRIu64,
                   call->deadline_ms > now ? call->deadline_ms - now : 0);
    (void)snprintf(tasks_max, sizeof(tasks_max), "%" PRIu64,
                   tasks_max_of(call->caches->redis, start.size));
    const struct rk_slice key = rk_slice_of_string(clears->tasks_key);
    const struct rk_slice args[RK_CLEAR_END] = {
        [RK_INDEX_OP] = rk_slice_of_string(operation),
        [RK_CLEAR_CHANNEL] = tasks_channel(call->caches),
        [RK_CLEAR_START] = start,
        [RK_CLEAR_ID] = rk_slice_of_string(id),
        [RK_CLEAR_CACHE] = rk_cache_call_cache(call),
        [RK_CLEAR_PREFIX] = call->request.prefix,
        [RK_CLEAR_LEFT_MS] = rk_slice_of_string(left_ms),
        [RK_CLEAR_TASKS_MAX] = rk_slice_of_string(tasks_max),
    };
    if (start.size == 0)
        rk_cache_call_fail(call, RK_ENOMEM, NULL, "out of memory");
    else if (rk_cache_parts_renew(call, 1))
        (void)rk_cache_script_eval(call->parts, &clears->tasks, &key, 1, args, RK_CLEAR_END,
                                   on_task);
}

void rk_cache_clear_begin(struct rk_cache_call *call)
{
    RK_ASSERT(call->clear.step == RK_CLEAR_SCANNING);
    call->clear.step = RK_CLEAR_RULES;
    rk_list_remove(&call->link); /* it may be waiting for the index */
    if (rk_cache_is_sweep(call))
        rk_cache_rules_join(call);
    else
        task_send(call, "begin");
}

bool rk_cache_clear_continue(struct rk_cache_call *call)
{
    if (call->clear.step == RK_CLEAR_DONE) return false;
    RK_ASSERT(call->clear.step == RK_CLEAR_RULES && call->clear.task_id != 0);
    if (rk_cache_rules_continue(call)) return true;
    call->clear.step = RK_CLEAR_DONE;
    if (!rk_cache_is_sweep(call))
        rk_lru_clear(&call->caches->lru, rk_cache_call_cache(call), call->request.prefix);
    task_send(call, rk_cache_is_sweep(call) ? "finish" : "ready");
    return true;
}

/* --- sweeps ----------------------------------------------------------------------------
 */

static void on_next(void *context, const struct rk_redis_result *result)
{
    struct rk_redis_caches *caches = context;
    struct rk_cache_clears *clears = &caches->clears;
    struct rk_request request;
    clears->poll_id = 0;
    clears->sweep_id =
        result->status == RK_OK ? rk_cache_reply_number(result->reply, 0) : 0;
    if (clears->sweep_id == 0 || !caches->is_verified) {
        clears->sweep_id = 0;
        return;
    }
    rk_request_init(&request, RK_OP_CACHE_INVALIDATE);
    request.cache = rk_cache_reply_text(result->reply, 1);
    request.prefix = rk_cache_reply_text(result->reply, 2);
    if (request.cache.size != 0) RK_SET(&request, CACHE);
    if (request.prefix.size != 0) RK_SET(&request, PREFIX);
    request.traffic = RK_TRAFFIC_BULK;
    rk_redis_caches_call(caches, RK_CACHE_SWEEP_NUMBER, &request, RK_CACHE_SWEEP_STEP_MS);
}

/* After a failure, the task is still there for the next sweep. */
void rk_cache_clears_swept(struct rk_redis_caches *caches, enum rk_status status)
{
    caches->clears.sweep_id = 0;
    if (status != RK_OK) return;
    caches->clears.poll_ms = 0;
    rk_cache_clears_run(caches, rk_redis_caches_now());
}

void rk_cache_clears_run(struct rk_redis_caches *caches, uint64_t now_ms)
{
    struct rk_cache_clears *clears = &caches->clears;
    if (now_ms < clears->poll_ms || clears->poll_id != 0 || clears->sweep_id != 0 ||
        !caches->is_verified || !caches->io.leads(caches->io.context))
        return;
    clears->poll_ms = now_ms + POLL_MS;
    const struct rk_slice key = rk_slice_of_string(clears->tasks_key);
    const struct rk_slice args[] = {[RK_INDEX_OP] = RK_SLICE_LITERAL("next"),
                                    [RK_CLEAR_CHANNEL] = tasks_channel(caches)};
    const struct rk_redis_eval eval = {
        .script = &clears->tasks,
        .keys = &key,
        .key_count = 1,
        .args = args,
        .arg_count = RK_CLEAR_CHANNEL + 1,
        .ask = {.done = on_next, .context = caches, .is_optional = true}};
    clears->poll_id = rk_redis_eval(caches->redis, &eval);
}
