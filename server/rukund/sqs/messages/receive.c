/* ReceiveMessage: one queue.consume, which also does the long polling.
 *
 * The consume has no request ID, because its idempotency record would keep the messages in
 * memory, and the visibility timeout already covers a lost response. The exception is a
 * ReceiveRequestAttemptId, which becomes the request ID. A retry then gets the stored
 * response, so an extend checks which of its deliveries are still in flight and restarts
 * their timeouts. The receive starts again without the ID if none is, or if one has timed
 * out: the later messages of its group must not overtake it. */
#include "base/hash.h"
#include "rukund/sqs/messages/actions.h"
#include "rukund/sqs/messages/batch.h"
#include "rukund/sqs/messages/delivery.h"
#include "rukund/sqs/messages/message.h"
#include "rukund/sqs/messages/text.h"
#include "rukund/sys/clock.h"

#include <inttypes.h>
#include <stdio.h>

#define VISIBILITY_OF_QUEUE UINT64_MAX

struct receive {
    const struct rk_sqs_queue *queue;
    uint32_t max, wait_s;
    uint64_t visibility_ms;
    struct rk_slice attempt_id; /* empty if there is none */
    json_t *messages;           /* kept by the exchange */
};

/* A data group rejects all sends once its idempotency records reach their limit, so a node
 * stores only so many bytes of responses per lifetime of a record. Beyond that it ignores
 * attempt IDs, and the visibility timeout covers a lost response. */
enum { BUDGET_SIZE = 32 << 20, BUDGET_PERIOD_MS = 70000, DELIVERY_SIZE = 512 };

struct budget {
    uint64_t ends_ms, used_size;
};

const struct rk_sqs_module rk_sqs_attempt_budget = {.state_size = sizeof(struct budget)};

static struct budget *budget_of(struct rk_sqs_exchange *exchange)
{
    struct budget *budget = rk_sqs_module_state(exchange->node, &rk_sqs_attempt_budget);
    uint64_t now_ms = rk_clock_us() / 1000;
    if (now_ms >= budget->ends_ms) *budget = (struct budget){now_ms + BUDGET_PERIOD_MS, 0};
    return budget;
}

static void charge(struct budget *budget, const struct rk_reply *reply)
{
    for (uint32_t i = 0; i < reply->message_count; i++) {
        const struct rk_delivery_out *delivery = &reply->messages[i];
        budget->used_size += DELIVERY_SIZE + delivery->message.bytes.size;
        for (uint32_t j = 0; j < delivery->headers.count; j++)
            budget->used_size += delivery->headers.items[j].name.size +
                                 delivery->headers.items[j].value.size;
    }
}

static void consume(struct rk_sqs_exchange *exchange);

static void respond_with(struct rk_sqs_exchange *exchange, json_t *messages)
{
    json_t *output = json_object();
    if (json_array_size(messages) != 0 &&
        json_object_set_nocheck(output, "Messages", messages) != 0) {
        json_decref(output);
        output = NULL;
    }
    rk_sqs_respond(exchange, output);
}

static bool is_queue_deleted(struct rk_sqs_exchange *exchange)
{
    const struct receive *receive = exchange->state;
    struct rk_sqs_queue now;
    return !rk_sqs_queue_find(&now, exchange, receive->queue->name) ||
           now.created_index != receive->queue->created_index;
}

static void on_definitions_changed(struct rk_sqs_exchange *exchange)
{
    if (is_queue_deleted(exchange)) respond_with(exchange, NULL);
}

static void on_returned(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    (void)reply; /* after a failure, the visibility timeout returns the messages */
    respond_with(exchange, NULL);
}

static void on_extended(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    struct receive *receive = exchange->state;
    if (reply->status != RK_OK) {
        rk_sqs_fail_reply(exchange, reply);
        return;
    }
    for (uint32_t i = reply->result_count; i-- > 0;) {
        if (reply->results[i].status == RK_ESTALE)
            (void)json_array_clear(receive->messages);
        else if (reply->results[i].status != RK_OK)
            (void)json_array_remove(receive->messages, i);
    }
    if (json_array_size(receive->messages) != 0) {
        respond_with(exchange, receive->messages);
        return;
    }
    receive->attempt_id = RK_SLICE_EMPTY;
    consume(exchange);
}

/* Runs a return or an extend on the deliveries that the caller was allowed to consume. */
static void call_on_deliveries(struct rk_sqs_exchange *exchange, struct rk_request *request,
                               const struct rk_reply *consumed, rk_sqs_done done)
{
    struct rk_slice ids[RK_SQS_BATCH_MAX];
    uint32_t count = 0;
    for (; count < consumed->message_count && count < RK_SQS_BATCH_MAX; count++)
        ids[count] = consumed->messages[count].id;
    request->ids = (struct rk_strings){ids, count};
    request->is_bulk = true;
    rk_sqs_call_internal(exchange, request, done);
}

static json_t *messages_of(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    const struct receive *receive = exchange->state;
    json_t *messages = rk_sqs_keep(exchange, json_array());
    for (uint32_t i = 0; messages != NULL && i < reply->message_count; i++)
        if (json_array_append_new(messages,
                                  rk_sqs_delivery_to_json(exchange, receive->queue,
                                                          &reply->messages[i])) != 0)
            return NULL;
    return messages;
}

static void on_consumed(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    struct receive *receive = exchange->state;
    struct rk_request request;
    if (reply->status != RK_OK) {
        rk_sqs_fail_reply(exchange, reply);
    } else if (receive->attempt_id.size != 0 && reply->found &&
               (reply->count != 0 || reply->message_count == 0)) {
        /* The engine has left out the deliveries that have ended. */
        receive->attempt_id = RK_SLICE_EMPTY;
        consume(exchange);
    } else if (reply->message_count == 0) {
        respond_with(exchange, NULL);
    } else if (receive->wait_s != 0 && is_queue_deleted(exchange)) {
        rk_request_init(&request, RK_OP_QUEUE_RETURN);
        call_on_deliveries(exchange, &request, reply, on_returned);
    } else if ((receive->messages = messages_of(exchange, reply)) == NULL) {
        rk_sqs_respond(exchange, NULL);
    } else if (receive->attempt_id.size == 0) {
        respond_with(exchange, receive->messages);
    } else {
        charge(budget_of(exchange), reply);
        rk_request_init(&request, RK_OP_QUEUE_EXTEND);
        request.visibility_ms = receive->visibility_ms;
        RK_SET(&request, VISIBILITY_MS);
        request.if_in_flight = true;
        call_on_deliveries(exchange, &request, reply, on_extended);
    }
}

static void consume(struct rk_sqs_exchange *exchange)
{
    struct receive *receive = exchange->state;
    const struct rk_sqs_queue *queue = receive->queue;
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_CONSUME);
    request.topic = queue->name;
    request.max = receive->max;
    RK_SET(&request, MAX);
    request.wait_ms = receive->wait_s * UINT64_C(1000);
    request.details = true;
    request.group_batch = queue->is_fifo;
    if (receive->visibility_ms != VISIBILITY_OF_QUEUE) {
        request.visibility_ms = receive->visibility_ms;
        RK_SET(&request, VISIBILITY_MS);
    }
    /* With a timeout of 0, nothing stays in flight for a retry to find. */
    if (receive->visibility_ms == 0) receive->attempt_id = RK_SLICE_EMPTY;
    char client[48];
    if (receive->attempt_id.size != 0) {
        uint64_t seed = rk_hash_seeded(queue->name, queue->created_index);
        (void)snprintf(client, sizeof(client), "sqs-receive-%016" PRIx64 "%016" PRIx64,
                       rk_hash_seeded(receive->attempt_id, seed),
                       rk_hash_seeded(receive->attempt_id, ~seed));
        request.client = rk_slice_of_string(client);
        request.seq = 1;
    }
    rk_sqs_call(exchange, &request, on_consumed);
}

static void on_stats(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    struct receive *receive = exchange->state;
    if (reply->status != RK_OK && reply->status != RK_ENOENT) {
        rk_sqs_fail_reply(exchange, reply);
        return;
    }
    if (reply->status == RK_OK && reply->topic_stats != NULL)
        receive->visibility_ms = reply->topic_stats->settings.visibility_ms;
    else
        receive->attempt_id = RK_SLICE_EMPTY;
    consume(exchange);
}

static bool read_input(struct receive *out, const json_t *input,
                       struct rk_sqs_failure *failure)
{
    static const struct rk_sqs_range max = {"MaxNumberOfMessages", 1, RK_SQS_BATCH_MAX,
                                            "Must be between 1 and 10, if provided."};
    static const struct rk_sqs_range wait = {"WaitTimeSeconds", 0, 20,
                                             "Must be >= 0 and <= 20, if provided."};
    static const struct rk_sqs_range visibility = {
        "VisibilityTimeout", 0, RK_SQS_VISIBILITY_MAX_S,
        "Must be >= 0 and <= 43200, if provided."};
    uint32_t visibility_s = UINT32_MAX;
    if (!rk_sqs_range_read(&out->max, input, &max, failure) ||
        !rk_sqs_range_read(&out->wait_s, input, &wait, failure) ||
        !rk_sqs_range_read(&visibility_s, input, &visibility, failure))
        return false;
    out->visibility_ms =
        visibility_s != UINT32_MAX ? visibility_s * UINT64_C(1000) : VISIBILITY_OF_QUEUE;
    return !out->queue->is_fifo ||
           rk_sqs_token_read(&out->attempt_id, input, "ReceiveRequestAttemptId", failure);
}

static void on_queue(struct rk_sqs_exchange *exchange, const struct rk_sqs_queue *queue)
{
    struct receive *receive = rk_arena_alloc(&exchange->arena, sizeof(*receive));
    if (receive == NULL) {
        rk_sqs_respond(exchange, NULL);
        return;
    }
    *receive = (struct receive){.queue = queue, .max = 1, .wait_s = queue->wait_s};
    exchange->state = receive;
    struct rk_sqs_failure failure;
    if (!read_input(receive, exchange->input, &failure)) {
        rk_sqs_fail(exchange, failure.error, "%s", failure.text);
        return;
    }
    if (receive->attempt_id.size != 0 && budget_of(exchange)->used_size >= BUDGET_SIZE)
        receive->attempt_id = RK_SLICE_EMPTY;
    if (receive->wait_s != 0) rk_sqs_watch(exchange, on_definitions_changed);
    if (receive->attempt_id.size == 0 || receive->visibility_ms != VISIBILITY_OF_QUEUE) {
        consume(exchange);
        return;
    }
    /* The extend needs the queue's visibility timeout. */
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_STATS);
    request.topic = queue->name;
    rk_sqs_call_internal(exchange, &request, on_stats);
}

void rk_sqs_receive_message(struct rk_sqs_exchange *exchange)
{
    rk_sqs_with_queue(exchange, RK_OP_QUEUE_CONSUME, on_queue);
}
