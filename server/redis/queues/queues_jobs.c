/* queue.job and internal.message_usage. Both ask the topic that created the message, whose
 * number is in its ID. */
#include "redis/queues/queues_internal.h"

/* Where things stand in the script's answer. */
enum {
    TOPIC = 3,
    STATE,
    ATTEMPTS,
    FAILURES,
    PUBLISHED,
    REASON,
    CONSUMER,
    TAKEN,
    ENDED,
    PROGRESS,
    RESULT,
    TRIES,
};

/* Each: when it began and ended, how, who had it, why. */
enum { TRY_TAKEN, TRY_ENDED, TRY_HOW, TRY_CONSUMER, TRY_REASON, TRY_PARTS };

static struct rk_value value_read(const struct redisReply *reply)
{
    struct rk_slice text = rk_answer_text(reply);
    if (text.size == 0) return (struct rk_value){.encoding = RK_ENCODING_NONE};
    return (struct rk_value){rk_slice_of(text.data + 1, text.size - 1), text.data[0]};
}

static void job_read(const struct redisReply *reply, struct rk_job_out *out)
{
    *out = (struct rk_job_out){
        .topic = rk_answer_text(reply->element[TOPIC]),
        .state = rk_answer_text(reply->element[STATE]),
        .attempts = (uint32_t)rk_answer_number(reply, ATTEMPTS),
        .failures = (uint32_t)rk_answer_number(reply, FAILURES),
        .published_at = rk_answer_number(reply, PUBLISHED),
        .reason = rk_answer_text(reply->element[REASON]),
        .consumer = rk_answer_text(reply->element[CONSUMER]),
        .taken_at = rk_answer_number(reply, TAKEN),
        .ended_at = rk_answer_number(reply, ENDED),
        .progress = value_read(reply->element[PROGRESS]),
        .result = value_read(reply->element[RESULT]),
    };
}

static enum rk_status tries_read(struct rk_store *store, const struct redisReply *reply,
                                 struct rk_reply *out)
{
    size_t count = reply->elements - TRIES;
    out->tries = rk_arena_calloc(&store->replies, count + 1, sizeof(*out->tries));
    if (out->tries == NULL) return RK_ENOMEM;
    for (size_t i = 0; i < count; i++) {
        const struct redisReply *one = reply->element[TRIES + i];
        if (one->type != REDIS_REPLY_ARRAY || one->elements != TRY_PARTS) return RK_EPROTO;
        out->tries[out->try_count++] = (struct rk_try_out){
            .taken_at = rk_answer_number(one, TRY_TAKEN),
            .ended_at = rk_answer_number(one, TRY_ENDED),
            .end = rk_answer_text(one->element[TRY_HOW]),
            .consumer = rk_answer_text(one->element[TRY_CONSUMER]),
            .reason = rk_answer_text(one->element[TRY_REASON]),
        };
    }
    return RK_OK;
}

static void answered(struct rk_ask *call, const struct redisReply *reply)
{
    struct rk_slice asked = call->request.topic;
    struct rk_job_out job;
    struct rk_reply out;
    bool needs_listing;
    if (!rk_script_ok(call, reply, &needs_listing)) return;
    memset(&out, 0, sizeof(out));
    enum rk_status status =
        reply->elements >= TRIES ? tries_read(call->store, reply, &out) : RK_EPROTO;
    if (status != RK_OK) {
        rk_ask_unreadable(call, status);
        return;
    }
    job_read(reply, &job);
    /* Whoever may ask about some topics only has to name one, and hears of no other. */
    if (asked.size != 0 &&
        !rk_slice_is_equal(rk_topic_base(job.topic), rk_topic_base(asked))) {
        rk_ask_fail(call, RK_ENOENT, "id", "there is no such job of that topic");
        return;
    }
    out.job = &job;
    rk_ask_answer(call, &out);
}

static void usage_read(struct rk_ask *call, const struct redisReply *reply)
{
    struct rk_reply out = {0};
    bool needs_listing;
    if (!rk_script_ok(call, reply, &needs_listing)) return;
    out.found = reply->elements > 4;
    if (out.found) out.topic = rk_answer_text(reply->element[TOPIC]);
    out.count = rk_answer_number(reply, 4);
    rk_ask_answer(call, &out);
}

static void ask_topic(struct rk_ask *call, struct rk_slice name)
{
    struct rk_delivery_id id;
    char text[RK_DELIVERY_ID_SIZE];
    struct rk_args args;
    bool is_usage = call->request.op == RK_OP_MESSAGE_USAGE;
    if (name.size == 0 && is_usage) {
        rk_ask_answer(call, &(struct rk_reply){.found = false});
        return;
    }
    if (name.size == 0) {
        rk_ask_fail(call, RK_ENOENT, "id",
                    "there is no such job, or it is not kept any more");
        return;
    }
    enum rk_status status = rk_delivery_id_parse(&id, call->request.id);
    RK_ASSERT(status == RK_OK); /* see rk_job_start */
    if (rk_topic_hold(call, name) == NULL) {
        rk_ask_fail(call, RK_ENOMEM, NULL, "out of memory");
        return;
    }
    id.attempt = 0;
    rk_args_begin(&args, call, rk_op_info(call->request.op)->verb, 1);
    rk_args_add(&args, rk_slice_of(text, rk_delivery_id_print(text, &id)));
    rk_args_eval(&args, call, RK_SCRIPT_READ, NULL, is_usage ? usage_read : answered);
}

static void named(struct rk_ask *call, const struct redisReply *reply)
{
    ask_topic(call, rk_answer_text(reply));
}

void rk_job_start(struct rk_ask *call)
{
    struct rk_store *store = call->store;
    struct rk_delivery_id id;
    if (rk_delivery_id_parse(&id, call->request.id) != RK_OK) {
        rk_ask_fail(call, RK_ERANGE, "id", "this is no message or delivery id");
        return;
    }
    /* Of a history that may have begun since this node asked: see queues_ids.c. */
    if ((id.history | RK_HISTORY_BY_TOPIC) != store->history && rk_ask_doubt(call)) {
        rk_ask_begin(call);
        return;
    }
    uint64_t number = id.message >> RK_NUMBER_BITS;
    const struct rk_store_topic *topic = rk_topic_of_number(store, number);
    if (topic != NULL) {
        ask_topic(call, topic->name);
        return;
    }
    rk_arena_reset(&store->args);
    const struct rk_slice args[] = {RK_SLICE_LITERAL("HGET"), store->queues->topics_keys[1],
                                    rk_store_text(store, number)};
    if (args[2].size == 0)
        rk_ask_fail(call, RK_ENOMEM, NULL, "out of memory");
    else
        rk_ask_command(call, args, 3, named);
}
