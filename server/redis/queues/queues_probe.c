/* internal.topic_watch with `value`: what the topics of one consume have.
 *
 * Asking a topic costs a script, which also finds the response to an earlier attempt. With
 * wait_ms, the node uses its recent readings instead, if it can prove that there was no
 * such attempt. For that, each master stores the highest seq with which a client has taken
 * messages. The proof needs a lower seq on the masters of all topics, so a master that is
 * missing or has lost its data only makes the node ask every topic.
 *
 * A request with target_client and without wait_ms stores that seq, and reports nothing. */
#include "redis/queues/queues_internal.h"

#include "api/table.h"
#include "base/hash.h"

enum { SEQ_BUCKETS = 32 };

struct probed {
    struct rk_slice topic, client;
    uint64_t count, size;
    uint32_t master;
    bool is_read; /* `count` is a recent reading */
    bool is_found;
};

/* In the call's arena. */
struct probe {
    bool may_be_retry;
    struct rk_reply failure;
    uint32_t count;
    struct probed topics[RK_CONSUME_TOPICS_MAX];
};

static void respond(struct rk_ask *call)
{
    struct probe *probe = call->gathered;
    struct rk_buf *out = &call->store->scratch;
    rk_buf_reset(out);
    for (uint32_t i = 0; i < probe->count; i++) {
        rk_buf_varint(out, probe->topics[i].count);
        rk_buf_varint(out, probe->topics[i].is_found);
        rk_buf_varint(out, probe->topics[i].size);
    }
    struct rk_slice bytes = rk_arena_copy(&call->arena, rk_buf_slice(out));
    if (call->has_failed)
        rk_ask_answer(call, &probe->failure);
    else if (out->is_failed || bytes.size == 0)
        rk_ask_unreadable(call, RK_ENOMEM);
    else
        rk_ask_answer(call, &(struct rk_reply){.value = {bytes, RK_ENCODING_RAW}});
}

static struct rk_ask *part_new(struct rk_ask *call, uint32_t at)
{
    const struct probed *probed = &((struct probe *)call->gathered)->topics[at];
    struct rk_request request;
    rk_request_init(&request, RK_OP_TOPIC_WATCH);
    request.topic = probed->topic;
    request.target_client = probed->client;
    request.target_seq = call->request.target_seq;
    request.may_skip = call->request.may_skip;
    RK_SET(&request, TOPIC);
    return rk_ask_part_new(call, &request, at);
}

static void topic_answered(struct rk_ask *call, struct rk_ask *part,
                           const struct rk_reply *reply, bool is_last)
{
    struct probe *probe = call->gathered;
    probe->topics[part->part].count = reply->count;
    probe->topics[part->part].is_found = reply->found;
    if (reply->status != RK_OK) rk_ask_part_failed(call, &probe->failure, reply);
    if (is_last) respond(call);
}

static void topics_ask(struct rk_ask *call)
{
    struct probe *probe = call->gathered;
    call->part_done = topic_answered;
    call->open_parts++; /* so that no part is the last one before all have started */
    for (uint32_t i = 0; i < probe->count && !call->has_failed; i++) {
        if (probe->topics[i].is_read && !probe->may_be_retry) continue;
        struct rk_ask *part = part_new(call, i);
        if (part != NULL)
            rk_ask_begin(part);
        else
            rk_ask_part_failed(call, &probe->failure, NULL);
    }
    if (--call->open_parts == 0) respond(call);
}

static void masters_done(struct rk_ask *call)
{
    if (call->request.wait_ms != 0)
        topics_ask(call);
    else
        rk_ask_answer(call, &(struct rk_reply){.status = RK_OK});
}

static void master_answered(struct rk_ask *call, struct rk_ask *part,
                            const struct rk_reply *reply, bool is_last)
{
    struct probe *probe = call->gathered;
    (void)part;
    if (!reply->ok) probe->may_be_retry = true;
    if (is_last) masters_done(call);
}

static void seq_compared(struct rk_ask *part, const struct redisReply *reply)
{
    rk_ask_answer(part, &(struct rk_reply){.ok = reply->integer == 1});
}

/* Empty if there is no memory, or the master has no slot. */
static struct rk_slice bucket_key(struct rk_ask *call, uint32_t master)
{
    struct rk_store *store = call->store;
    char text[RK_REDIS_OWN_KEY_SIZE];
    const struct rk_slice base =
        rk_redis_is_cluster(store->redis)
            ? rk_redis_shard_key(text, store->redis, master, "consumers")
            : store->queues->consumers_key;
    struct rk_buf *key = &store->scratch;
    rk_buf_reset(key);
    rk_buf_append_slice(key, base);
    rk_buf_printf(key, ":table:seq:%u",
                  (unsigned)(rk_hash(call->request.target_client) % SEQ_BUCKETS));
    if (base.size == 0 || key->is_failed) return RK_SLICE_EMPTY;
    return rk_arena_copy(&call->arena, rk_buf_slice(key));
}

/* False: the master cannot be asked. */
static bool master_ask(struct rk_ask *call, uint32_t at, uint32_t master)
{
    const struct rk_slice key = bucket_key(call, master);
    const struct rk_slice args[RK_CONSUMER_END] = {
        [RK_INDEX_OP] = rk_slice_of_string(call->request.wait_ms != 0 ? "check" : "store"),
        [RK_CONSUMER_CLIENT] = call->request.target_client,
        [RK_CONSUMER_SEQ] = rk_number_text(&call->arena, call->request.target_seq),
        [RK_CONSUMER_KEEP_MS] = rk_number_text(&call->arena, RK_STORE_KEEP_MS)};
    struct rk_ask *part = key.size != 0 ? part_new(call, at) : NULL;
    if (part == NULL) return false;
    part->is_optional = part->request.may_skip;
    rk_ask_eval(part, RK_SCRIPT_CONSUMERS, &key, 1, args, RK_CONSUMER_END, seq_compared);
    return true;
}

static void masters_ask(struct rk_ask *call)
{
    struct probe *probe = call->gathered;
    bool is_asked[RK_REDIS_NODES_MAX + 1] = {false};
    call->part_done = master_answered;
    call->open_parts++;
    for (uint32_t i = 0; i < probe->count; i++) {
        uint32_t master = probe->topics[i].master;
        if (!is_asked[master] && !master_ask(call, i, master)) probe->may_be_retry = true;
        is_asked[master] = true;
    }
    if (--call->open_parts == 0) masters_done(call);
}

/* False: there is no memory. */
static bool list_read(struct rk_ask *call, struct probe *probe)
{
    struct rk_reader in;
    uint64_t now = rk_store_now();
    rk_reader_init(&in, call->request.value.bytes);
    while (rk_reader_left(&in) != 0) {
        RK_ASSERT(probe->count < RK_CONSUME_TOPICS_MAX); /* the list is this node's own */
        struct probed *probed = &probe->topics[probe->count++];
        probed->topic = rk_read_blob(&in);
        probed->client = rk_read_blob(&in);
        const struct rk_store_topic *topic = rk_topic_make(call->store, probed->topic);
        if (topic == NULL) return false;
        probed->master = rk_redis_shard_of(call->store->redis, topic->key);
        probed->size = topic->body_size != 0 ? RK_STORE_COST(topic->body_size) : 0;
        probed->count = topic->reading.count;
        probed->is_read = call->request.wait_ms != 0 && now < topic->reading.expires_ms;
    }
    return true;
}

void rk_probe_start(struct rk_ask *call)
{
    struct probe *probe = call->gathered = rk_arena_calloc(&call->arena, 1, sizeof(*probe));
    if (probe == NULL || !list_read(call, probe)) {
        rk_ask_unreadable(call, RK_ENOMEM);
    } else if (call->request.target_client.size != 0) {
        masters_ask(call);
    } else {
        probe->may_be_retry = call->request.target_seq != 0;
        topics_ask(call);
    }
}
