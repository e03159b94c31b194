/* The grace period after an outage, in which visibility timeouts do not expire.
 *
 * Every node sends a heartbeat to grace.lua, which starts a grace period when no node
 * was ready for GAP_MS. The node passes the result to each script of a topic. In a
 * Cluster, each master has its own heartbeat, in its copy of rukun:meta.
 *
 * A request can wait in a queue or a socket for the whole outage, and then run before the
 * next heartbeat. It therefore also carries the Redis time until which that result is
 * valid. A script that runs later postpones visibility timeouts briefly.
 *
 * The heartbeat also exchanges the index of the last permission change, which lets a node
 * confirm its permissions without a quorum. */
#include "redis/queues/queues_internal.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    BEAT_MS = 500,
    GAP_MS = 2000,
    ELECTION_MS = 1500, /* a node that lacks a quorum for less than this counts as ready */
    GRACE_MS = 10000,
    LIMIT_MS = 60000, /* of consecutive grace periods */
    BEAT_DEADLINE_MS = 5000,
};

static bool is_missing(const struct rk_grace *grace)
{
    const struct rk_redis *redis = grace->store->redis;
    return rk_redis_shard_problem(redis, rk_redis_shard_of_slot(redis, grace->slot)) !=
           NULL;
}

/* A restart or a promotion changes the replication ID. A replica that is gone may have been
 * promoted, and then gets the changes instead of this master. */
static bool note_replication(struct rk_grace *grace, const struct redisReply *reply)
{
    uint64_t replid = rk_answer_number(reply, RK_BEAT_OUT_REPLID);
    uint64_t replicas = rk_answer_number(reply, RK_BEAT_OUT_REPLICAS);
    bool is_unbroken =
        replid != 0 && replid == grace->replid && replicas >= grace->replicas;
    grace->replid = replid;
    grace->replicas = replicas;
    return is_unbroken;
}

static void note_permissions(struct rk_grace *grace, const struct redisReply *reply)
{
    struct rk_stored_permissions *known = &grace->store->permissions;
    if (rk_answer_number(reply, RK_BEAT_OUT_IS_FOREIGN) != 0) {
        grace->stored_index = grace->stored_ms = 0;
        known->since_ms = rk_store_now();
        return;
    }
    uint64_t index = rk_answer_number(reply, RK_BEAT_OUT_PERMISSIONS);
    if (!note_replication(grace, reply) || index < grace->stored_index)
        known->since_ms = rk_store_now();
    if (index > known->newest) known->newest = index;
    known->has_tokens |= rk_answer_number(reply, RK_BEAT_OUT_HAS_TOKENS) != 0;
    grace->stored_index = index;
    grace->stored_ms = grace->sent_ms;
    if (grace->sent_index < grace->store->changed_index) {
        grace->next_ms = 0;
        rk_store_tick_by(grace->store, rk_store_now());
    }
}

static void beat_heard(void *context, const struct rk_redis_result *result)
{
    struct rk_grace *grace = context;
    struct rk_store *store = grace->store;
    const struct redisReply *reply = result->reply;
    uint64_t now = rk_store_now();
    grace->beat_id = 0;
    if (result->status != RK_OK || reply->type != REDIS_REPLY_ARRAY ||
        reply->elements != RK_BEAT_OUT_END) {
        /* The other slots of the master may work without the one that has the key. */
        if (is_missing(grace)) grace->heard_ms = now;
        if (rk_redis_is_cluster(store->redis) && now - grace->heard_ms >= LIMIT_MS)
            grace->is_at_limit = true;
        return;
    }
    note_permissions(grace, reply);
    rk_redis_note_scripts(store->redis, rk_redis_shard_of_slot(store->redis, grace->slot),
                          rk_answer_number(reply, RK_BEAT_OUT_HAS_INFO) != 0);
    long long left_ms = reply->element[RK_BEAT_OUT_LEFT_MS]->integer;
    if (left_ms > 0 && grace->ends_ms <= now)
        rk_store_log(store, RK_REDIS_INFO,
                     "outage detected; visibility timeouts are suspended until %d s after "
                     "it ends",
                     GRACE_MS / 1000);
    bool is_foreign = rk_answer_number(reply, RK_BEAT_OUT_IS_FOREIGN) != 0;
    if (is_foreign) rk_store_forget(store); /* no cache request would notice a loss */
    if (is_foreign && rk_redis_is_cluster(store->redis)) {
        /* The master is new or has lost its data, which may include the topic index. */
        store->are_copies_stale = true;
        rk_scan_want(store);
    }
    /* A slow connection delays the requests as much as the heartbeat. */
    grace->valid_until =
        rk_answer_number(reply, RK_BEAT_OUT_NOW) + GAP_MS + 2 * (now - grace->sent_ms);
    /* Nobody can renew a delivery on an impaired master, however long that lasts. */
    grace->is_at_limit = left_ms < 0 && !is_missing(grace);
    if (left_ms < 0 && !grace->is_at_limit) grace->valid_until = 0;
    grace->ends_ms = left_ms > 0 ? now + (uint64_t)left_ms : 0;
    grace->id = (uint64_t)reply->element[RK_BEAT_OUT_ENDS_AT]->integer;
    grace->heard_ms = now;
}

static void beat(struct rk_grace *grace, struct rk_slice key)
{
    struct rk_store *store = grace->store;
    grace->sent_ms = rk_store_now();
    if (store->io.has_quorum(store->io.context))
        store->ready_until_ms = grace->sent_ms + ELECTION_MS;
    bool is_ready = grace->sent_ms < store->ready_until_ms && !is_missing(grace);
    bool has_tokens =
        store->io.has_tokens != NULL && store->io.has_tokens(store->io.context);
    bool has_consumers =
        store->stats.parked > 0 || grace->sent_ms < store->consumed_ms + GRACE_MS;
    grace->sent_index = store->changed_index;
    const uint64_t numbers[] = {
        [RK_BEAT_HISTORY] = store->last_history,
        [RK_BEAT_IS_READY] = is_ready,
        [RK_BEAT_GAP_MS] = GAP_MS,
        [RK_BEAT_GRACE_MS] = GRACE_MS,
        [RK_BEAT_LIMIT_MS] = LIMIT_MS,
        [RK_BEAT_HAS_TOKENS] = has_tokens,
        [RK_BEAT_PERMISSIONS] = grace->sent_index,
        [RK_BEAT_IS_IDLE] = grace->sent_ms >= store->ready_until_ms && !has_consumers};
    enum { COUNT = sizeof(numbers) / sizeof(numbers[0]) };
    char texts[COUNT][24];
    struct rk_slice args[COUNT];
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
                .context = grace,
                /* A missed deadline is how the node notices a frozen shard. */
                .deadline_ms =
                    rk_redis_is_cluster(store->redis) ? GAP_MS : BEAT_DEADLINE_MS,
                .may_repeat = true},
    };
    grace->beat_id = rk_redis_eval(store->redis, &eval);
}

void rk_grace_tick(struct rk_store *store, uint64_t now)
{
    char text[RK_REDIS_OWN_KEY_SIZE];
    if (store->io.has_quorum == NULL) return;
    for (uint32_t number = 1; number <= rk_redis_node_count(store->redis); number++) {
        struct rk_grace *grace = &store->graces[number];
        struct rk_slice key =
            rk_redis_is_cluster(store->redis)
                ? rk_redis_shard_key(text, store->redis, number, store->meta_mirror.name)
                : rk_buf_slice(&store->meta_key);
        if (key.size == 0) { /* not a master, or one without slots */
            rk_redis_forget(store->redis, grace->beat_id);
            *grace = (struct rk_grace){0};
            continue;
        }
        if (grace->store == NULL || grace->slot != rk_redis_slot(key)) {
            rk_redis_forget(store->redis, grace->beat_id);
            *grace = (struct rk_grace){
                .store = store, .slot = rk_redis_slot(key), .heard_ms = now};
        }
        if (grace->beat_id != 0 || now < grace->next_ms) continue;
        grace->next_ms = now + BEAT_MS;
        beat(grace, key);
    }
}

void rk_store_permissions_publish(struct rk_store *store, uint64_t index)
{
    if (index <= store->changed_index) return;
    store->changed_index = index;
    for (uint32_t number = 1; number <= rk_redis_node_count(store->redis); number++)
        store->graces[number].next_ms = 0;
    rk_store_tick_by(store, rk_store_now());
}

void rk_store_permissions(struct rk_stored_permissions *out, const struct rk_store *store)
{
    *out = store->permissions;
    out->published = out->asked_ms = UINT64_MAX;
    for (uint32_t number = 1; number <= rk_redis_node_count(store->redis); number++) {
        const struct rk_grace *grace = &store->graces[number];
        if (grace->store == NULL) continue;
        if (grace->stored_index < out->published) out->published = grace->stored_index;
        if (grace->stored_ms < out->asked_ms) out->asked_ms = grace->stored_ms;
    }
    if (out->asked_ms == UINT64_MAX) out->published = out->asked_ms = 0;
}

void rk_grace_connected(struct rk_store *store)
{
    for (uint32_t number = 1; number <= rk_redis_node_count(store->redis); number++) {
        store->graces[number].is_at_limit = false;
        store->graces[number].heard_ms = rk_store_now();
        store->graces[number].next_ms = 0;
    }
}

void rk_grace_close(struct rk_store *store)
{
    for (uint32_t number = 1; number <= RK_REDIS_NODES_MAX; number++)
        rk_redis_forget(store->redis, store->graces[number].beat_id);
}

/* A failover renumbers the masters. Entry 0 is never valid, and stands in until the next
 * tick. */
static const struct rk_grace *grace_of(const struct rk_store *store, struct rk_slice key)
{
    uint32_t number = rk_redis_shard_of(store->redis, key);
    bool is_same =
        rk_redis_shard_of_slot(store->redis, store->graces[number].slot) == number;
    return &store->graces[is_same ? number : 0];
}

void rk_args_grace(struct rk_args *args, const struct rk_store *store, struct rk_slice key)
{
    const struct rk_grace *grace = grace_of(store, key);
    if (store->io.has_quorum == NULL ||
        (grace->is_at_limit && rk_redis_server_of(store->redis, key) != NULL))
        return;
    uint64_t now = rk_store_now();
    rk_args_number(args, RK_ARG_VALID_UNTIL, grace->is_at_limit ? 0 : grace->valid_until);
    if (now >= grace->ends_ms) return;
    rk_args_number(args, RK_ARG_GRACE_MS, grace->ends_ms - now);
    rk_args_number(args, RK_ARG_GRACE_ID, grace->id);
}
