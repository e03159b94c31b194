/* The grace period after an outage, in which visibility timeouts do not expire.
 *
 * Every node sends a heartbeat to lua/grace.lua, which starts a grace period when no node
 * was ready for GAP_MS. The node passes the result to each script of a topic.
 *
 * A request can wait in a queue or a socket for the whole outage, and then run before the
 * next heartbeat. It therefore also carries the Redis time until which that result is
 * valid. A script that runs later postpones visibility timeouts briefly. */
#include "redis/queues/queues_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    BEAT_MS = 500,
    GAP_MS = 2000,
    ELECTION_MS = 1500, /* a node that lacks a quorum for less than this counts as ready */
    GRACE_MS = 10000,
    LIMIT_MS = 60000, /* of consecutive grace periods */
    BEAT_DEADLINE_MS = 5000,
};

static void time_seen(struct rk_grace *grace, uint64_t redis_ms)
{
    if (redis_ms > grace->latest_ms) grace->latest_ms = redis_ms;
}

static void beat_heard(void *context, const struct rk_redis_result *result)
{
    struct rk_store *store = context;
    struct rk_grace *grace = &store->grace;
    const struct redisReply *reply = result->reply;
    uint64_t now = rk_store_now();
    grace->beat_id = 0;
    if (result->status != RK_OK || reply->type != REDIS_REPLY_ARRAY ||
        reply->elements != RK_BEAT_OUT_END) {
        /* The other masters of a Cluster may work without the one that has the key. */
        if (rk_redis_is_cluster(store->redis) && now - grace->heard_ms >= LIMIT_MS)
            grace->is_at_limit = true;
        return;
    }
    long long left_ms = reply->element[RK_BEAT_OUT_LEFT_MS]->integer;
    if (left_ms > 0 && grace->ends_ms <= now)
        rk_store_log(store, RK_REDIS_INFO,
                     "outage detected; visibility timeouts are suspended until %d s after "
                     "it ends",
                     GRACE_MS / 1000);
    time_seen(grace, (uint64_t)reply->element[RK_BEAT_OUT_NOW]->integer);
    /* A slow connection delays the requests as much as the heartbeat. */
    grace->valid_until = grace->latest_ms + GAP_MS + 2 * (now - grace->sent_ms);
    grace->is_at_limit = left_ms < 0;
    grace->ends_ms = left_ms > 0 ? now + (uint64_t)left_ms : 0;
    grace->id = (uint64_t)reply->element[RK_BEAT_OUT_ENDS_AT]->integer;
    grace->heard_ms = now;
}

static void beat(struct rk_store *store)
{
    struct rk_grace *grace = &store->grace;
    grace->sent_ms = rk_store_now();
    if (store->io.has_quorum(store->io.context))
        grace->ready_until_ms = grace->sent_ms + ELECTION_MS;
    bool is_ready = grace->sent_ms < grace->ready_until_ms && !grace->lacks_master;
    const uint64_t numbers[] = {[RK_BEAT_HISTORY] = store->last_history,
                                [RK_BEAT_IS_READY] = is_ready,
                                [RK_BEAT_GAP_MS] = GAP_MS,
                                [RK_BEAT_GRACE_MS] = GRACE_MS,
                                [RK_BEAT_LIMIT_MS] = LIMIT_MS};
    enum { COUNT = sizeof(numbers) / sizeof(numbers[0]) };
    char texts[COUNT][24];
    struct rk_slice args[COUNT], key = rk_buf_slice(&store->meta_key);
    for (int i = 0; i < COUNT; i++) {
        (void)snprintf(texts[i], sizeof(texts[i]), "%" PRIu64, numbers[i]);
        args[i] = rk_slice_of_string(texts[i]);
    }
    const struct rk_redis_eval eval = {
        .script = &store->scripts[RK_SCRIPT_GRACE],
        .keys = &key,
        .key_count = 1,
        .args = args,
        .arg_count = COUNT,
        .ask = {.done = beat_heard,
                .context = store,
                .deadline_ms = BEAT_DEADLINE_MS,
                .may_repeat = true},
    };
    grace->beat_id = rk_redis_eval(store->redis, &eval);
}

static void time_heard(void *context, const struct rk_redis_result *result)
{
    struct rk_store *store = context;
    struct rk_grace *grace = &store->grace;
    const struct redisReply *reply = result->reply;
    if (result->status == RK_OK && reply->type == REDIS_REPLY_ARRAY &&
        reply->elements == 2 && reply->element[0]->type == REDIS_REPLY_STRING)
        time_seen(grace, (strtoull(reply->element[0]->str, NULL, 10) + 1) * 1000);
    else
        grace->lacks_master = true;
    if (--grace->times_open == 0) beat(store);
}

/* In a Cluster, a node is ready only if every master responds. Their clocks may differ, so
 * the one that is furthest ahead decides how long the result is valid. */
static void times_ask(struct rk_store *store)
{
    struct rk_grace *grace = &store->grace;
    const struct rk_slice name = RK_SLICE_LITERAL("TIME");
    grace->time_count = rk_redis_node_count(store->redis);
    for (uint32_t i = 0; i < grace->time_count; i++) {
        const struct rk_redis_command command = {
            .args = &name,
            .arg_count = 1,
            .ask = {.done = time_heard,
                    .context = store,
                    .deadline_ms = GAP_MS,
                    .may_repeat = true,
                    .node = i + 1},
        };
        grace->time_ids[i] = rk_redis_send(store->redis, &command);
        grace->times_open += grace->time_ids[i] != 0;
    }
}

void rk_grace_tick(struct rk_store *store, uint64_t now)
{
    struct rk_grace *grace = &store->grace;
    if (store->io.has_quorum == NULL || grace->beat_id != 0 || grace->times_open != 0 ||
        now < grace->next_ms)
        return;
    grace->next_ms = now + BEAT_MS;
    grace->latest_ms = 0;
    grace->lacks_master = false;
    if (rk_redis_is_cluster(store->redis)) times_ask(store);
    if (grace->times_open == 0) beat(store);
}

void rk_grace_connected(struct rk_store *store)
{
    store->grace.is_at_limit = false;
    store->grace.heard_ms = rk_store_now();
    store->grace.next_ms = 0;
}

void rk_grace_close(struct rk_store *store)
{
    const struct rk_grace *grace = &store->grace;
    if (grace->beat_id != 0) rk_redis_forget(store->redis, grace->beat_id);
    for (uint32_t i = 0; i < grace->time_count; i++)
        if (grace->time_ids[i] != 0) rk_redis_forget(store->redis, grace->time_ids[i]);
}

struct rk_slice rk_grace_argument(struct rk_store *store, struct rk_slice key)
{
    const struct rk_grace *grace = &store->grace;
    char text[96];
    int size;
    if (store->io.has_quorum == NULL ||
        (grace->is_at_limit && rk_redis_server_of(store->redis, key) != NULL)) {
        size = snprintf(text, sizeof(text), "%zu", store->prefix_size);
    } else {
        uint64_t now = rk_store_now();
        size = snprintf(text, sizeof(text), "%zu %" PRIu64, store->prefix_size,
                        grace->is_at_limit ? 0 : grace->valid_until);
        if (now < grace->ends_ms)
            size += snprintf(text + size, sizeof(text) - (size_t)size,
                             "+%" PRIu64 " %" PRIu64, grace->ends_ms - now, grace->id);
    }
    bool is_packed = store->format >= RK_STORE_FORMAT_PACKED;
    if (is_packed) text[size++] = 'p';
    if (is_packed || (store->io.has_worker_forms != NULL &&
                      store->io.has_worker_forms(store->io.context)))
        text[size++] = 'w';
    return rk_arena_copy(&store->args, rk_slice_of(text, (size_t)size));
}
