/* Confirms that the node has heard every notification up to now.
 *
 * It publishes a barrier on each master, which arrives after all that the master has
 * published before. On a Cluster, each master also returns its slot map. That reveals a
 * master or a shard channel to which the node does not listen yet. */
#include "redis/caches/caches_internal.h"
#include "redis/client/shards.h"

#include <inttypes.h>

enum { TIMEOUT_MS = 3000 };

static void step_finish(struct rk_redis_caches *caches)
{
    struct rk_cache_barrier *barrier = &caches->index.barrier;
    RK_ASSERT(barrier->open_count != 0);
    if (--barrier->open_count == 0) rk_caches_index_passed(caches);
}

static void on_map(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_barrier_part *part = context;
    struct rk_redis_caches *caches = part->caches;
    uint32_t master = (uint32_t)(part - caches->index.barrier.parts) + 1;
    part->map_id = 0;
    if (result->status == RK_OK && rk_redis_map_check(caches->redis, master, result->reply))
        step_finish(caches);
    else
        rk_caches_index_gap(caches);
}

static void on_published(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_barrier_part *part = context;
    part->message_id = 0;
    if (result->status == RK_OK)
        step_finish(part->caches);
    else
        rk_caches_index_gap(part->caches);
}

static bool message_send(struct rk_redis_caches *caches, uint32_t master)
{
    struct rk_cache_barrier *barrier = &caches->index.barrier;
    struct rk_cache_barrier_part *part = &barrier->parts[master - 1];
    struct rk_slice channel = rk_slice_of_string(caches->channel);
    char key[RK_REDIS_OWN_KEY_SIZE];
    if (rk_redis_is_cluster(caches->redis))
        channel =
            rk_redis_channel_for(caches->shard_channel, caches->redis, caches->channel,
                                 rk_redis_shard_key(key, caches->redis, master, ""));
    rk_buf_reset(&caches->text);
    rk_buf_printf(&caches->text,
                  "{\"op\":\"barrier\",\"node\":\"%s\",\"number\":%" PRIu64
                  ",\"database\":%" PRIu32 ",\"master\":%" PRIu32 "}",
                  caches->node, barrier->number, caches->database, master);
    const struct rk_slice args[] = {
        [RK_CHANGE_CHANNEL] = channel, [RK_CHANGE_MESSAGE] = rk_buf_slice(&caches->text)};
    const struct rk_redis_eval eval = {.script = &caches->barrier,
                                       .args = args,
                                       .arg_count = RK_CHANGE_MESSAGE + 1,
                                       .ask = {.done = on_published,
                                               .context = part,
                                               .deadline_ms = TIMEOUT_MS,
                                               .node = master}};
    *part = (struct rk_cache_barrier_part){.caches = caches, .is_awaited = true};
    barrier->open_count += 2; /* the response and the message */
    if (!caches->text.is_failed) part->message_id = rk_redis_eval(caches->redis, &eval);
    return part->message_id != 0;
}

static bool map_ask(struct rk_redis_caches *caches, uint32_t master)
{
    struct rk_cache_barrier *barrier = &caches->index.barrier;
    struct rk_cache_barrier_part *part = &barrier->parts[master - 1];
    const struct rk_slice args[] = {RK_SLICE_LITERAL("CLUSTER"), RK_SLICE_LITERAL("SLOTS")};
    const struct rk_redis_command command = {.args = args,
                                             .arg_count = 2,
                                             .ask = {.done = on_map,
                                                     .context = part,
                                                     .deadline_ms = TIMEOUT_MS,
                                                     .may_repeat = true,
                                                     .node = master}};
    part->map_id = rk_redis_send(caches->redis, &command);
    barrier->open_count++;
    return part->map_id != 0;
}

bool rk_cache_barrier_send(struct rk_redis_caches *caches)
{
    struct rk_cache_barrier *barrier = &caches->index.barrier;
    uint32_t count = rk_redis_node_count(caches->redis);
    uint64_t now = rk_redis_caches_now();
    RK_ASSERT(barrier->open_count == 0);
    /* The clock keeps it above the numbers that the node sent before a restart. */
    if (++barrier->number < now * 1000) barrier->number = now * 1000;
    barrier->deadline_ms = now + TIMEOUT_MS;
    for (uint32_t master = 1; master <= count; master++)
        if (!message_send(caches, master) ||
            (rk_redis_is_cluster(caches->redis) && !map_ask(caches, master)))
            return false;
    return count != 0;
}

void rk_cache_barrier_hear(struct rk_redis_caches *caches, uint64_t number, uint32_t master)
{
    struct rk_cache_barrier *barrier = &caches->index.barrier;
    RK_ASSERT(master >= 1 && master <= RK_REDIS_NODES_MAX);
    if (number != barrier->number || !barrier->parts[master - 1].is_awaited) return;
    barrier->parts[master - 1].is_awaited = false;
    step_finish(caches);
}

bool rk_cache_barrier_is_overdue(const struct rk_redis_caches *caches, uint64_t now_ms)
{
    const struct rk_cache_barrier *barrier = &caches->index.barrier;
    return barrier->open_count != 0 && now_ms >= barrier->deadline_ms;
}

void rk_cache_barrier_cancel(struct rk_redis_caches *caches)
{
    struct rk_cache_barrier *barrier = &caches->index.barrier;
    for (uint32_t i = 0; i < RK_REDIS_NODES_MAX; i++) {
        rk_redis_forget(caches->redis, barrier->parts[i].message_id);
        rk_redis_forget(caches->redis, barrier->parts[i].map_id);
        barrier->parts[i] = (struct rk_cache_barrier_part){0};
    }
    barrier->open_count = 0;
}
