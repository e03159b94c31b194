/* Consumes from the chosen topics, and responds to the client when the batch is complete.
 */
#include "broker/multi_topic/consume.h"

#include "api/table.h"
#include "base/alloc.h"
#include "base/assert.h"

void rk_multi_topic_free(struct consume *consume)
{
    for (uint32_t i = 0; i < consume->source_count; i++) {
        rk_broker_cancel(consume->topics->broker, consume->sources[i].request_id);
        rk_kept_drop(&consume->sources[i].reply);
    }
    if (consume->node.key.size != 0)
        rk_map_remove(&consume->topics->consumes, &consume->node);
    rk_arena_fini(&consume->arena);
    rk_buf_fini(&consume->bytes);
    rk_buf_fini(&consume->list);
    rk_free(consume);
}

static void take_init(struct rk_request *out, char client[static RK_BROKER_CLIENT_SIZE],
                      const struct source *source)
{
    const struct rk_request *original = &source->consume->request;
    rk_request_init(out, RK_OP_QUEUE_CONSUME);
    out->is_bulk = true;
    out->max = source->asked;
    RK_SET(out, MAX);
    out->visibility_ms = original->visibility_ms;
    if (RK_HAS(original, VISIBILITY_MS)) RK_SET(out, VISIBILITY_MS);
    out->order = original->order;
    if (takes_turns(source->consume)) RK_SET(out, ORDER);
    out->group_batch = original->group_batch;
    out->details = original->details;
    out->report_failures = original->report_failures;
    out->consumer = original->consumer.size != 0 ? original->consumer : original->client;
    if (out->consumer.size != 0) RK_SET(out, CONSUMER);
    if (has_request_id(source->consume)) {
        out->client = client_for(source, client);
        out->seq = original->seq;
        out->first_unanswered = original->first_unanswered;
        out->is_kept = original->is_kept;
        out->fingerprint = original->fingerprint;
        out->caller = original->caller;
    }
}

static void on_collected(void *broker, const struct rk_reply *reply)
{
    if (reply->status == RK_OK)
        rk_broker_return(broker, reply->messages, reply->message_count);
}

/* The client gets a success and will not retry, so the node repeats this topic's consume
 * and requeues what it took. Without memory, the visibility timeout does that. */
static void collect(const struct source *source)
{
    struct rk_broker *broker = source->consume->topics->broker;
    struct rk_request request;
    char client[RK_BROKER_CLIENT_SIZE];
    take_init(&request, client, source);
    request.topic = source->topic;
    RK_SET(&request, TOPIC);
    request.deadline_ms = RK_DEADLINE_MAX_MS;
    (void)!rk_broker_send(broker, &request, on_collected, broker);
}

static void finish(struct consume *consume)
{
    struct rk_broker *broker = consume->topics->broker;
    uint32_t max = (uint32_t)consume->request.max;
    struct rk_reply reply = {.op = RK_OP_QUEUE_CONSUME,
                             .is_bulk = RK_HAS(&consume->request, MAX)};
    if (rk_multi_topic_merge(&reply, consume) != RK_OK) {
        rk_broker_error(&reply, RK_OP_QUEUE_CONSUME, RK_ENOMEM, NULL, "out of memory");
        reply.outcome = RK_OUTCOME_UNKNOWN;
    }
    /* Two attempts that ran at the same time can have taken more between them. The surplus
     * stays in flight, because the other attempt may have delivered it. */
    if (reply.message_count > max) reply.message_count = max;
    for (uint32_t i = 0; reply.status == RK_OK && i < consume->source_count; i++)
        if (consume->sources[i].is_unknown) collect(&consume->sources[i]);
    if (is_round_robin(consume) && consume->taken > 1) rk_multi_topic_pass_batch(consume);
    rk_broker_respond(broker, consume->number, &reply);
    rk_multi_topic_free(consume);
}

void rk_multi_topic_fail(struct consume *consume, const struct rk_reply *error)
{
    if (consume->taken > 0) {
        finish(consume);
        return;
    }
    struct rk_reply reply = *error;
    reply.op = RK_OP_QUEUE_CONSUME;
    rk_broker_respond(consume->topics->broker, consume->number, &reply);
    rk_multi_topic_free(consume);
}

bool rk_multi_topic_send(struct source *source, struct rk_request *request,
                         rk_broker_done done)
{
    struct consume *consume = source->consume;
    struct rk_broker *broker = consume->topics->broker;
    struct rk_reply error;
    uint64_t now = rk_broker_now(broker);
    request->topic = source->topic;
    RK_SET(request, TOPIC);
    /* A replay is no success without this topic's deliveries. */
    request->may_skip = !source->is_replay;
    request->deadline_ms = consume->deadline_ms > now ? consume->deadline_ms - now : 1;
    source->request_id = rk_broker_send(broker, request, done, source);
    if (source->request_id != 0) return true;
    rk_broker_error(&error, RK_OP_QUEUE_CONSUME, RK_ENOMEM, NULL, "out of memory");
    rk_multi_topic_fail(consume, &error);
    return false;
}

static bool has_other_unblocked(const struct source *source)
{
    const struct consume *consume = source->consume;
    for (uint32_t i = 0; i < consume->source_count; i++)
        if (&consume->sources[i] != source && !consume->sources[i].is_blocked) return true;
    return false;
}

static uint64_t expected_bytes(const struct source *source)
{
    return source->size == 0 || source->is_replay ? BATCH_BYTES
                                                  : source->asked * source->size;
}

/* Starts no more requests, and fails once the open consumes have responded. */
static void fail_later(struct consume *consume, const struct rk_reply *error)
{
    if (consume->takes_open == 0 && consume->error.status == RK_OK) {
        rk_multi_topic_fail(consume, error);
        return;
    }
    if (consume->error.status == RK_OK || error->outcome == RK_OUTCOME_UNKNOWN) {
        rk_broker_error(&consume->error, error->op, error->status, NULL, "%s", error->text);
        consume->error.outcome = error->outcome;
        consume->error.retry_after_ms = error->retry_after_ms;
    }
    rk_multi_topic_advance(consume);
}

static void on_taken(void *context, const struct rk_reply *reply)
{
    struct source *source = context;
    struct consume *consume = source->consume;
    struct rk_reply error;
    source->request_id = 0;
    consume->takes_open--;
    consume->asked -= source->asked;
    consume->asked_bytes -= expected_bytes(source);
    source->size = 0;
    /* A lost message blocks only its own topic. */
    if (reply->status == RK_ECORRUPT && has_other_unblocked(source)) {
        source->is_blocked = true;
        source->is_replay = false;
        rk_multi_topic_advance(consume);
        return;
    }
    if (reply->status != RK_OK) {
        source->is_unknown =
            reply->outcome == RK_OUTCOME_UNKNOWN && has_request_id(consume);
        /* An incomplete replay fails as a whole, so that the client repeats it. */
        if (source->is_replay && rk_status_info(reply->status)->is_retryable)
            consume->taken = 0;
        fail_later(consume, reply);
        return;
    }
    if (reply->message_count > 0 && rk_reply_keep(&source->reply, reply) != RK_OK) {
        if (!has_request_id(consume))
            rk_broker_return(consume->topics->broker, reply->messages,
                             reply->message_count);
        rk_broker_error(&error, RK_OP_QUEUE_CONSUME, RK_ENOMEM, NULL, "out of memory");
        fail_later(consume, &error);
        return;
    }
    source->taken = reply->message_count;
    source->position =
        (struct rk_position_item){reply->position_group, reply->position_index};
    consume->history = reply->position_history;
    consume->taken += source->taken;
    if (source->taken > 0) consume->taken_bytes += rk_kept_size(&source->reply);
    /* A replayed response is complete: it gets no messages from other topics. */
    for (uint32_t i = 0;
         source->is_replay && source->taken > 0 && i < consume->source_count; i++)
        consume->sources[i].ready = 0;
    source->is_replay = false;
    rk_multi_topic_advance(consume);
}

static bool take(struct source *source, uint64_t max)
{
    struct consume *consume = source->consume;
    struct rk_request request;
    char client[RK_BROKER_CLIENT_SIZE];
    if (consume->owes_seq) rk_multi_topic_store_seq(consume);
    source->ready = 0;
    source->asked = max;
    take_init(&request, client, source);
    consume->takes_open++;
    consume->asked += max;
    consume->asked_bytes += expected_bytes(source);
    return rk_multi_topic_send(source, &request, on_taken);
}

void rk_multi_topic_advance(struct consume *consume)
{
    uint64_t now = rk_broker_now(consume->topics->broker), count;
    if (consume->probes_open > 0) return;
    for (struct source *source; (source = rk_multi_topic_choose(consume, &count)) != NULL;)
        if (!take(source, count)) return;
    if (consume->takes_open == 0 || consume->taken + consume->asked >= consume->request.max)
        rk_multi_topic_pass_turns(consume);
    if (consume->takes_open > 0) return;
    RK_ASSERT(consume->asked == 0 && consume->asked_bytes == 0);
    if (consume->error.status != RK_OK) {
        rk_multi_topic_fail(consume, &consume->error);
        return;
    }
    if (consume->taken > 0 || now >= consume->wait_end_ms) {
        finish(consume);
        return;
    }
    rk_multi_topic_watch(consume, consume->wait_end_ms - now);
}
