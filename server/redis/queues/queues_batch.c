/* Encodes the requests of the batch script, as lua/operations/queue_batch.lua describes. */
#include "redis/queues/queues_internal.h"

#include "api/encoding/pack.h"
#include "base/hash.h"

enum {
    FLAT_MAX = 1000,
    IDS_BYTES_MAX = 256 << 10,
    /* A Lua function takes and returns at most 8,000 values, and 64 requests can merge. A
     * larger request has little to gain. */
    MERGED_ARGS_MAX = 8 * RK_MSG_END,
    MERGED_DELIVERIES_MAX = 32,
};

/* The arguments that are the request's messages or receipts. */
struct items {
    uint32_t from, to;
};

static bool is_consume(const struct rk_ask *call)
{
    return call->request.op == RK_OP_QUEUE_CONSUME;
}

/* False: the request does not merge. */
static bool items_find(struct items *out, const struct rk_args *args,
                       const struct rk_ask *call)
{
    const struct rk_request *request = &call->request;
    *out = (struct items){args->count, args->count};
    /* cmsgpack reads larger integers as negative ones. */
    if (request->op == RK_OP_TOPIC_WATCH || request->first_unanswered > INT64_MAX)
        return false;
    if (is_consume(call)) return request->max <= MERGED_DELIVERIES_MAX;
    if (request->op == RK_OP_QUEUE_PUBLISH)
        out->from = RK_ENTER_END;
    else
        *out = (struct items){RK_SETTLE_END, args->count - (request->scope.count > 0)};
    return out->to - out->from <= MERGED_ARGS_MAX;
}

/* The requests of one client to one topic keep their order. Without a request ID, only
 * those of one operation do. */
static uint64_t line_of(const struct rk_ask *call)
{
    bool has_id = call->lane == 0 && (call->whole == NULL || call->whole->lane == 0);
    uint64_t topic = (uintptr_t)call->topic;
    return has_id ? rk_hash_seeded(rk_slice_of(call->client, call->client_size), topic)
                  : rk_hash_mix(topic, call->request.op);
}

/* Returns the offset at which they end. */
static size_t pack_texts(struct rk_buf *out, const struct rk_slice *texts, uint32_t from,
                         uint32_t to)
{
    for (uint32_t i = from; i < to; i++)
        rk_pack_text(out, texts[i]);
    return out->size;
}

/* Appends the head without the arguments that differ between merged requests, and then
 * those. Returns the offset at which they start. */
static size_t pack_merging(struct rk_buf *out, const struct rk_args *args,
                           const struct rk_ask *call, struct items items)
{
    const struct rk_request *request = &call->request;
    for (uint32_t i = 0; i < items.from; i++) {
        bool is_own =
            (i >= RK_ARG_CLIENT && i <= RK_ARG_KEEP_MS) ||
            (is_consume(call) && (i == RK_CONSUME_MAX || i == RK_CONSUME_CONSUMER));
        if (i == RK_ARG_FINGERPRINT && request->fingerprint != 0)
            rk_pack_string(out, "1");
        else
            rk_pack_text(out, is_own ? RK_SLICE_EMPTY : args->items[i]);
    }
    size_t member_at = out->size;
    rk_pack_uint(out, items.from);
    rk_pack_uint(out, items.to - items.from);
    rk_pack_text(out, args->items[RK_ARG_CLIENT]);
    rk_pack_text(out, args->items[RK_ARG_SEQ]);
    rk_pack_uint(out, request->first_unanswered);
    rk_pack_text(out, args->items[RK_ARG_KEEP_MS]);
    rk_pack_text(out, args->items[RK_ARG_FINGERPRINT]);
    rk_pack_uint(out, !is_consume(call) ? 0 : RK_HAS(request, MAX) ? request->max : 1);
    rk_pack_text(out, is_consume(call) ? args->items[RK_CONSUME_CONSUMER] : RK_SLICE_EMPTY);
    rk_pack_bool(out, true);
    return member_at;
}

void rk_args_batch(const struct rk_args *args, struct rk_ask *call,
                   const struct rk_slice *keys, uint32_t key_count, rk_ask_heard *answered)
{
    struct rk_buf *out = &call->store->scratch;
    struct rk_redis_merging merging = {.line = line_of(call)};
    struct items items;
    bool merges = items_find(&items, args, call);
    rk_buf_reset(out);
    if (args->count > FLAT_MAX) rk_pack_array(out, args->count + key_count + 1);
    size_t items_at = pack_texts(out, args->items, 0, items.from);
    size_t tail_at = pack_texts(out, args->items, items.from, items.to);
    pack_texts(out, args->items, items.to, args->count);
    pack_texts(out, keys, 0, key_count);
    rk_pack_uint(out, key_count);
    if (merges) {
        merging.items_at = items_at;
        merging.tail_at = tail_at;
        merging.shared_at = out->size;
        merging.member_at = pack_merging(out, args, call, items);
    }
    if (rk_buf_check(out) != RK_OK) {
        rk_ask_fail(call, RK_ENOMEM, NULL, "out of memory");
        return;
    }
    /* A watch gets the deliveries of a consume that it repeats. */
    bool has_bodies = is_consume(call) || call->request.op == RK_OP_TOPIC_WATCH;
    uint32_t reply_size = IDS_BYTES_MAX + (has_bodies ? 4 * RK_CONSUME_BYTES_MAX : 0);
    rk_ask_batch(call, keys, key_count, rk_buf_slice(out), reply_size, merging, answered);
}
