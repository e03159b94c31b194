/* Confirms replication with WAIT. replicas.h says for how many replicas.
 *
 * Since Redis 7.2, WAIT covers the replication stream only up to the connection's own last
 * write. A retry or a duplicate writes nothing, but its response relies on a write of
 * another connection. A marker write therefore precedes each WAIT.
 *
 * Each WAIT also tells whether the master has enough replicas. An idle or impaired master
 * gets no writes, so its link sends a WAIT of its own as a probe.
 *
 * With `wait` in the URL, a write fails if its WAIT is short. Otherwise it stays held until
 * a probe succeeds, the missing replica stops counting, or its deadline passes. */
#include "redis/client/redis_internal.h"

#include <stdio.h>

enum { REDIRECTS_MAX = 8, PROBE_PAUSE_US = 250000 };

/* A full Redis checks only the first write, and accepts a DEL. */
static const char MARKER[] = "redis.call('DEL',KEYS[1]) redis.call('SET',KEYS[1],'') "
                             "return redis.call('DEL',KEYS[1])";

static bool waits_for_all(const struct rk_redis_link *link)
{
    return link->redis->url->wait == RK_REDIS_WAIT_ALL;
}

static bool is_foreign(const struct rk_redis_link *link, uint32_t slot)
{
    struct rk_redis_link *const *slots = link->redis->slots;
    return slots != NULL && slot != CALL_ANY_SLOT && slots[slot] != link;
}

static bool send_pair(struct rk_redis_link *link, uint32_t replicas, uint32_t slot)
{
    char key[RK_REDIS_OWN_KEY_SIZE], count[16], ms[16];
    (void)rk_redis_slot_key(key, link->redis, slot, "wait");
    (void)snprintf(count, sizeof(count), "%u", replicas);
    (void)snprintf(ms, sizeof(ms), "%u", link->redis->url->wait_ms);
    if ((is_foreign(link, slot) &&
         !rk_redis_link_say(link, CALL_SKIP, 1, (const char *const[]){"ASKING"})) ||
        !rk_redis_link_say(link, CALL_MARKER, 4,
                           (const char *const[]){"EVAL", MARKER, "1", key}) ||
        !rk_redis_link_say(link, CALL_WAIT, 3, (const char *const[]){"WAIT", count, ms}))
        return false;
    RK_CONTAINER(link->sent.prev, struct rk_redis_call, link_in)->wait_replicas = replicas;
    link->wait_count++;
    return true;
}

static void probe_by(struct rk_redis_link *link, uint64_t at_us)
{
    if (at_us < link->probe_us) link->probe_us = at_us;
    if (link->probe_us < link->timer.at_us)
        rk_redis_wake_at(link->redis, &link->timer, link->probe_us);
}

void rk_redis_wait_send(struct rk_redis_link *link)
{
    if (send_pair(link, link->wait_most, link->wait_slot)) link->wait_most = 0;
}

void rk_redis_wait_probe(struct rk_redis_link *link, uint64_t now)
{
    if (now < link->probe_us) return;
    uint32_t required = rk_redis_replicas_required(link);
    link->probe_us = now + SECOND_US;
    if (link->is_leaving) return;
    /* A server that has hidden its run ID allows no INFO. */
    if (link->server.run_id[0] != '\0')
        (void)rk_redis_link_say(link, CALL_REPLICATION, 2,
                                (const char *const[]){"INFO", "replication"});
    if (required != 0 && link->wait_count == 0)
        (void)send_pair(link, required, link->own_slot);
}

static void note_lack(struct rk_redis_link *link, bool lacks_replicas)
{
    link->lacks_replicas = lacks_replicas;
    if (rk_redis_link_judge(link)) rk_redis_drain_queue(link->redis);
}

void rk_redis_wait_recount(struct rk_redis_link *link)
{
    if (link->state != LINK_UP || !waits_for_all(link)) return;
    if (link->replicas.is_syncing) probe_by(link, rk_redis_now() + PROBE_PAUSE_US);
    if (rk_redis_replicas_required(link) != 0) return;
    note_lack(link, false);
    rk_redis_answer_held(link, link->sent_number, 0, 0);
}

/* A probe blocks the connection while replicas are missing. Reads run in the pauses. */
static void count_replicas(struct rk_redis_link *link, bool lacks_replicas)
{
    if (link->redis->url->wait == 0) return;
    if (lacks_replicas) {
        link->probe_us = link->last_in_us + PROBE_PAUSE_US;
        probe_by(link, link->probe_us);
    }
    /* Each Sentinel has a vote on the missing replica. */
    if (lacks_replicas && waits_for_all(link) && !rk_redis_is_cluster(link->redis))
        rk_redis_ask_guide(link->redis);
    if (lacks_replicas || link->lacks_replicas) note_lack(link, lacks_replicas);
}

/* The marker's slot is moving away, so another slot of this master has to serve. */
static bool send_again(struct rk_redis_link *link, uint32_t replicas)
{
    if (rk_list_is_empty(&link->held) || !rk_redis_is_cluster(link->redis)) return false;
    struct rk_redis_call *first =
        RK_CONTAINER(link->held.next, struct rk_redis_call, link_in);
    if (++first->redirects > REDIRECTS_MAX) return false;
    uint32_t own_count = 0, slot = first->slot;
    for (uint32_t i = 0; i < RK_REDIS_SLOTS; i++)
        if (!is_foreign(link, i) && rk_random_below(&link->redis->random, ++own_count) == 0)
            slot = i;
    return send_pair(link, replicas, slot);
}

static enum marker_result result_of(const struct redisReply *reply)
{
    enum rk_status status;
    if (reply->type != REDIS_REPLY_ERROR) return MARKER_WRITTEN;
    enum rk_redis_verdict verdict = rk_redis_judge(rk_redis_text(reply), &status);
    return verdict == RK_REDIS_MOVED || verdict == RK_REDIS_ASK ? MARKER_REDIRECTED
                                                                : MARKER_REJECTED;
}

static bool is_rejection(const struct redisReply *reply)
{
    return reply->type == REDIS_REPLY_ERROR &&
           (rk_slice_has_prefix(rk_redis_text(reply), RK_SLICE_LITERAL("ERR")) ||
            rk_slice_has_prefix(rk_redis_text(reply), RK_SLICE_LITERAL("NOPERM")));
}

/* The server has become a replica without closing the connection, as after FAILOVER. */
static bool shows_replica(const struct rk_redis_call *call, const struct redisReply *reply)
{
    if (call->kind == CALL_REPLICATION)
        return rk_redis_is_text(reply) &&
               rk_slice_is_equal(rk_redis_info_field(rk_redis_text(reply), "role"),
                                 RK_SLICE_LITERAL("slave"));
    return reply->type == REDIS_REPLY_ERROR &&
           rk_slice_has_prefix(rk_redis_text(reply),
                               RK_SLICE_LITERAL("ERR WAIT cannot be used with"));
}

static void take_count(struct rk_redis_link *link, const struct rk_redis_call *wait,
                       int32_t replicas)
{
    uint32_t required = wait->wait_replicas;
    if (waits_for_all(link) && rk_redis_replicas_required(link) < required)
        required = rk_redis_replicas_required(link);
    bool is_short = replicas < (int32_t)required;
    count_replicas(link, is_short);
    if (is_short && waits_for_all(link)) return;
    if (link->marker == MARKER_WRITTEN)
        rk_redis_answer_held(link, wait->sent_number, replicas, required);
    else if (link->marker == MARKER_REJECTED || !send_again(link, wait->wait_replicas))
        rk_redis_answer_held(link, wait->sent_number, 0, required);
}

void rk_redis_wait_read(struct rk_redis_link *link, const struct rk_redis_call *call,
                        const struct redisReply *reply)
{
    if (shows_replica(call, reply)) {
        rk_redis_master_demoted(link);
    } else if (call->kind == CALL_MARKER) {
        link->marker = result_of(reply);
    } else if (call->kind == CALL_REPLICATION) {
        if (rk_redis_is_text(reply))
            rk_redis_replicas_read_info(link, rk_redis_text(reply));
        rk_redis_wait_recount(link);
    } else {
        link->wait_count--;
        link->replicas.is_wait_rejected = is_rejection(reply);
        if (link->replicas.is_wait_rejected && waits_for_all(link)) note_lack(link, true);
        if (reply->type == REDIS_REPLY_INTEGER)
            take_count(link, call, (int32_t)reply->integer);
        else
            rk_redis_answer_held(link, call->sent_number, -1, call->wait_replicas);
    }
}

uint32_t rk_redis_wait_ms(const struct rk_redis *redis)
{
    for (uint32_t i = 0; i < redis->node_count; i++)
        if (rk_redis_replicas_required(redis->nodes[i]) != 0) return redis->url->wait_ms;
    return 0;
}

uint32_t rk_redis_wait_count(const struct rk_redis *redis, uint32_t number)
{
    if (number != 0 && number <= redis->node_count)
        return rk_redis_replicas_required(redis->nodes[number - 1]);
    return redis->url->wait != RK_REDIS_WAIT_ALL ? redis->url->wait : 0;
}
