/* DeleteMessage, ChangeMessageVisibility and their batches: one queue.ack, or one
 * queue.extend per distinct timeout. A retry is harmless, so they have no request ID.
 *
 * A FIFO queue accepts a receipt handle only while its delivery is in flight. A standard
 * queue accepts any handle that the message ever had. The engine rejects all but the
 * latest, so for an old one a peek finds the message, and the action is applied to that. */
#include "rukund/sqs/messages/actions.h"
#include "rukund/sqs/messages/batch.h"
#include "rukund/sqs/messages/message.h"
#include "rukund/sqs/messages/text.h"
#include "rukund/sqs/queues/queue.h"

enum stage {
    STAGE_DONE,
    STAGE_PENDING,
    STAGE_SENT,  /* part of the native request in flight */
    STAGE_STALE, /* waits for the peek */
};

struct target {
    struct rk_slice id; /* of the delivery */
    uint32_t visibility_s;
    enum stage stage;
    bool was_stale;
};

struct settle {
    const struct rk_sqs_queue *queue;
    bool is_delete;
    struct rk_sqs_batch batch;
    struct target targets[RK_SQS_BATCH_MAX];
};

static void advance(struct rk_sqs_exchange *exchange);

/* The index of the first target in that stage, or the number of targets. */
static uint32_t find(const struct settle *settle, enum stage stage)
{
    uint32_t index = 0;
    while (index < settle->batch.count && settle->targets[index].stage != stage)
        index++;
    return index;
}

static void take_status(struct rk_sqs_exchange *exchange, uint32_t index,
                        enum rk_status status)
{
    struct settle *settle = exchange->state;
    struct target *target = &settle->targets[index];
    struct rk_sqs_entry *entry = &settle->batch.entries[index];
    if (status == RK_ESTALE && !settle->queue->is_fifo && !target->was_stale) {
        target->stage = STAGE_STALE;
        target->was_stale = true;
        return;
    }
    target->stage = STAGE_DONE;
    if (status == RK_OK || (status == RK_EGONE && settle->is_delete)) return;
    struct rk_sqs_failure failure;
    if (status == RK_ESTALE || status == RK_EGONE)
        (void)rk_sqs_reject_value(
            &failure, "ReceiptHandle", rk_sqs_member(entry->input, "ReceiptHandle"),
            settle->is_delete ? "The receipt handle has expired."
                              : "Message does not exist or is not available for visibility "
                                "timeout change.");
    else
        (void)rk_sqs_reject(&failure, rk_sqs_error_of_status(status, false), "%s",
                            rk_status_text(status));
    rk_sqs_entry_fail(entry, exchange, &failure);
}

static void on_settled(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    const struct settle *settle = exchange->state;
    if (reply->status != RK_OK) {
        rk_sqs_fail_reply(exchange, reply);
        return;
    }
    uint32_t used = 0;
    for (uint32_t i = 0; i < settle->batch.count; i++)
        if (settle->targets[i].stage == STAGE_SENT)
            take_status(exchange, i,
                        used < reply->result_count ? reply->results[used++].status
                                                   : RK_EUNKNOWN);
    advance(exchange);
}

/* Sends all pending targets that have the timeout of the first one. */
static void send_pending(struct rk_sqs_exchange *exchange, uint32_t first)
{
    struct settle *settle = exchange->state;
    uint32_t visibility_s = settle->targets[first].visibility_s;
    struct rk_slice ids[RK_SQS_BATCH_MAX];
    struct rk_request request;
    rk_request_init(&request, settle->is_delete ? RK_OP_QUEUE_ACK : RK_OP_QUEUE_EXTEND);
    request.ids.items = ids;
    request.is_bulk = true;
    request.if_in_flight = settle->queue->is_fifo;
    if (!settle->is_delete) {
        request.visibility_ms = visibility_s * UINT64_C(1000);
        RK_SET(&request, VISIBILITY_MS);
    }
    for (uint32_t i = first; i < settle->batch.count; i++) {
        struct target *target = &settle->targets[i];
        if (target->stage != STAGE_PENDING || target->visibility_s != visibility_s)
            continue;
        target->stage = STAGE_SENT;
        ids[request.ids.count++] = target->id;
    }
    rk_sqs_call(exchange, &request, on_settled);
}

/* The caller needs no permission for queue.delete: it may acknowledge the queue's messages,
 * and the peek has shown that this is one of them. */
static void delete_found(struct rk_sqs_exchange *exchange, struct target *target)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_DELETE);
    request.ids = (struct rk_strings){&target->id, 1};
    request.is_bulk = true;
    target->stage = STAGE_SENT;
    rk_sqs_call_internal(exchange, &request, on_settled);
}

static void on_job(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    struct settle *settle = exchange->state;
    uint32_t index = find(settle, STAGE_STALE);
    struct target *target = &settle->targets[index];
    struct rk_delivery_id id;
    if (reply->status != RK_OK && reply->status != RK_ENOENT) {
        rk_sqs_fail_reply(exchange, reply);
    } else if (reply->status == RK_ENOENT ||
               rk_delivery_id_parse(&id, target->id) != RK_OK) {
        take_status(exchange, index, RK_EGONE);
        advance(exchange);
    } else {
        char latest[RK_DELIVERY_ID_SIZE];
        id.attempt = (uint32_t)reply->job->attempts;
        target->id = rk_arena_copy(&exchange->arena,
                                   rk_slice_of(latest, rk_delivery_id_print(latest, &id)));
        target->stage = STAGE_PENDING;
        if (target->id.data != NULL)
            advance(exchange);
        else
            rk_sqs_respond(exchange, NULL);
    }
}

static void on_peeked(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    struct settle *settle = exchange->state;
    uint32_t index = find(settle, STAGE_STALE);
    if (reply->status != RK_OK && reply->status != RK_ENOENT) {
        rk_sqs_fail_reply(exchange, reply);
    } else if (reply->status == RK_ENOENT || reply->message_count == 0 ||
               reply->messages[0].attempt == 0) {
        take_status(exchange, index, RK_EGONE);
        advance(exchange);
    } else if (settle->is_delete) {
        delete_found(exchange, &settle->targets[index]);
    } else {
        /* Unlike the peek, a delivery ID also counts the attempts before a redrive. */
        struct rk_request request;
        rk_request_init(&request, RK_OP_QUEUE_JOB);
        request.id = settle->targets[index].id;
        rk_sqs_call_internal(exchange, &request, on_job);
    }
}

static void advance(struct rk_sqs_exchange *exchange)
{
    const struct settle *settle = exchange->state;
    uint32_t pending = find(settle, STAGE_PENDING), stale = find(settle, STAGE_STALE);
    if (pending < settle->batch.count) {
        send_pending(exchange, pending);
    } else if (stale < settle->batch.count) {
        struct rk_request request;
        rk_request_init(&request, RK_OP_QUEUE_PEEK);
        request.topic = settle->queue->name;
        request.id = settle->targets[stale].id;
        rk_sqs_call_internal(exchange, &request, on_peeked);
    } else {
        rk_sqs_batch_respond(&settle->batch, exchange, NULL);
    }
}

static bool read_target(struct target *out, const struct settle *settle,
                        const json_t *input, struct rk_sqs_failure *failure)
{
    static const struct rk_sqs_range visibility = {
        "VisibilityTimeout", 0, RK_SQS_VISIBILITY_MAX_S,
        "VisibilityTimeout must be an integer between 0 and 43200."};
    struct rk_slice handle = rk_sqs_member(input, "ReceiptHandle");
    if (handle.size == 0)
        return rk_sqs_reject(failure, RK_SQS_E_MISSING_PARAMETER,
                             "The request must contain the parameter ReceiptHandle.");
    if (!rk_sqs_handle_parse(&out->id, settle->queue->name, handle))
        return rk_sqs_reject(
            failure, RK_SQS_E_RECEIPT_HANDLE_IS_INVALID,
            "The input receipt handle \"%.*s\" is not a valid receipt handle.",
            RK_SQS_QUOTE(handle));
    if (settle->is_delete) return true;
    if (json_object_get(input, visibility.name) == NULL)
        return rk_sqs_reject(failure, RK_SQS_E_MISSING_PARAMETER,
                             "The request must contain the parameter VisibilityTimeout.");
    return rk_sqs_range_read(&out->visibility_s, input, &visibility, failure);
}

static void start(struct rk_sqs_exchange *exchange, const struct rk_sqs_queue *queue,
                  bool is_delete)
{
    struct settle *settle = rk_arena_calloc(&exchange->arena, 1, sizeof(*settle));
    if (settle == NULL) {
        rk_sqs_respond(exchange, NULL);
        return;
    }
    settle->queue = queue;
    settle->is_delete = is_delete;
    exchange->state = settle;
    if (!rk_sqs_batch_init(&settle->batch, exchange)) return;
    for (uint32_t i = 0; i < settle->batch.count; i++) {
        struct rk_sqs_entry *entry = &settle->batch.entries[i];
        struct rk_sqs_failure failure;
        if (read_target(&settle->targets[i], settle, entry->input, &failure))
            settle->targets[i].stage = STAGE_PENDING;
        else
            rk_sqs_entry_fail(entry, exchange, &failure);
    }
    advance(exchange);
}

static void start_delete(struct rk_sqs_exchange *exchange, const struct rk_sqs_queue *queue)
{
    start(exchange, queue, true);
}

static void start_change(struct rk_sqs_exchange *exchange, const struct rk_sqs_queue *queue)
{
    start(exchange, queue, false);
}

void rk_sqs_delete_message(struct rk_sqs_exchange *exchange)
{
    rk_sqs_with_queue(exchange, RK_OP_QUEUE_ACK, start_delete);
}

void rk_sqs_change_message_visibility(struct rk_sqs_exchange *exchange)
{
    rk_sqs_with_queue(exchange, RK_OP_QUEUE_EXTEND, start_change);
}
