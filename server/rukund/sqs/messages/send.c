/* SendMessage and SendMessageBatch. The valid entries go into one queue.publish, which
 * keeps their order. */
#include "rukund/sqs/messages/actions.h"
#include "rukund/sqs/messages/attributes.h"
#include "rukund/sqs/messages/batch.h"
#include "rukund/sqs/messages/message.h"
#include "rukund/sqs/queues/queue.h"

#include <inttypes.h>
#include <openssl/sha.h>
#include <stdio.h>

#define WRONG_QUEUE_TYPE                                                                   \
    "The request include parameter that is not valid for this queue type."

enum { PUBLISH_ID_SIZE = 320, TRACE_SIZE_MAX = 4096 };

struct outgoing {
    struct rk_slice body, group, deduplication_id;
    struct rk_sqs_attributes attributes;
    struct rk_sqs_attribute trace; /* AWSTraceHeader; its name is empty if there is none */
    uint32_t delay_s;
    struct rk_slice native_id; /* borrowed from the reply */
};

struct send {
    const struct rk_sqs_queue *queue;
    struct rk_sqs_batch batch;
    struct outgoing messages[]; /* one per entry */
};

static bool reject_no_memory(struct rk_sqs_failure *failure)
{
    return rk_sqs_reject(failure, RK_SQS_E_SERVICE_UNAVAILABLE,
                         "The node is out of memory. Retry later.");
}

/* A missing FIFO parameter fails a whole batch, not only its entry. */
static bool has_fifo_parameters(const struct rk_sqs_queue *queue,
                                const struct rk_sqs_batch *batch,
                                struct rk_sqs_failure *failure)
{
    for (uint32_t i = 0; i < batch->count; i++) {
        const json_t *input = batch->entries[i].input;
        if (json_object_get(input, "MessageGroupId") == NULL)
            return rk_sqs_reject(failure,
                                 batch->is_single ? RK_SQS_E_MISSING_PARAMETER
                                                  : RK_SQS_E_INVALID_PARAMETER_VALUE,
                                 "The request must contain the parameter MessageGroupId.");
        if (!queue->has_content_deduplication &&
            json_object_get(input, "MessageDeduplicationId") == NULL)
            return rk_sqs_reject(failure, RK_SQS_E_INVALID_PARAMETER_VALUE,
                                 "The queue should either have ContentBasedDeduplication "
                                 "enabled or MessageDeduplicationId provided explicitly");
    }
    return true;
}

static bool read_content(struct outgoing *out, struct rk_sqs_exchange *exchange,
                         const json_t *input, struct rk_sqs_failure *failure)
{
    out->body = rk_sqs_member(input, "MessageBody");
    if (out->body.size == 0)
        return rk_sqs_reject(failure, RK_SQS_E_MISSING_PARAMETER,
                             "The request must contain the parameter MessageBody.");
    struct rk_sqs_attribute_error error;
    enum rk_status status = rk_sqs_attributes_parse(
        &out->attributes, json_object_get(input, "MessageAttributes"), &exchange->arena,
        &error);
    if (status == RK_EINVAL)
        return rk_sqs_reject(failure, RK_SQS_E_INVALID_PARAMETER_VALUE, "%s", error.text);
    if (status != RK_OK) return reject_no_memory(failure);

    const struct send *send = exchange->state;
    uint64_t size_max = exchange->services->config->max_value_bytes;
    if (size_max > send->queue->message_size_max) size_max = send->queue->message_size_max;
    if (out->body.size + out->attributes.size > size_max)
        return rk_sqs_reject(
            failure, RK_SQS_E_INVALID_PARAMETER_VALUE,
            "One or more parameters %s. Reason: Message must be shorter than %" PRIu64
            " bytes.",
            send->batch.is_single ? "are invalid" : "cannot be validated", size_max);
    if (!rk_sqs_is_text(out->body))
        return rk_sqs_reject(
            failure, RK_SQS_E_INVALID_MESSAGE_CONTENTS,
            "Invalid characters found. Valid unicode characters are #x9 | #xA | #xD | "
            "#x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF");
    return true;
}

static bool read_system_attributes(struct outgoing *out, const json_t *input,
                                   struct rk_sqs_failure *failure)
{
    const json_t *map = json_object_get(input, "MessageSystemAttributes");
    if (json_object_size(map) == 0) return true;
    const json_t *trace = json_object_get(map, "AWSTraceHeader");
    if (trace == NULL || json_object_size(map) > 1)
        return rk_sqs_reject(failure, RK_SQS_E_INVALID_PARAMETER_VALUE,
                             "A message system attribute name is invalid. The only valid "
                             "name is AWSTraceHeader.");
    struct rk_slice value = rk_sqs_member(trace, "StringValue");
    out->trace = (struct rk_sqs_attribute){RK_SLICE_LITERAL("AWSTraceHeader"),
                                           rk_sqs_member(trace, "DataType"), value, value};
    if (rk_slice_is_equal(out->trace.type, RK_SLICE_LITERAL("String")) && value.size != 0 &&
        value.size <= TRACE_SIZE_MAX && rk_sqs_is_text(value))
        return true;
    return rk_sqs_reject(
        failure, RK_SQS_E_INVALID_PARAMETER_VALUE,
        "Message system attribute 'AWSTraceHeader' must contain a value of type "
        "'String' with 1 to %d bytes of valid characters.",
        TRACE_SIZE_MAX);
}

static bool read_options(struct outgoing *out, const struct rk_sqs_queue *queue,
                         const json_t *input, struct rk_sqs_failure *failure)
{
    static const struct rk_sqs_range delay = {"DelaySeconds", 0, 900,
                                              "DelaySeconds must be >= 0 and <= 900."};
    static const struct rk_sqs_range fifo_delay = {"DelaySeconds", 0, 0, WRONG_QUEUE_TYPE};
    out->delay_s = queue->delay_s;
    if (!rk_sqs_range_read(&out->delay_s, input, queue->is_fifo ? &fifo_delay : &delay,
                           failure) ||
        !rk_sqs_token_read(&out->group, input, "MessageGroupId", failure) ||
        !rk_sqs_token_read(&out->deduplication_id, input, "MessageDeduplicationId",
                           failure))
        return false;
    if (queue->is_fifo)
        out->delay_s = queue->delay_s;
    else if (out->deduplication_id.size != 0)
        return rk_sqs_reject_value(failure, "MessageDeduplicationId", out->deduplication_id,
                                   WRONG_QUEUE_TYPE);
    return true;
}

/* Sets the publish ID, by which the engine deduplicates, and a missing deduplication ID. */
static bool deduplicate(struct rk_message_in *out, struct outgoing *message,
                        const struct rk_sqs_queue *queue, struct rk_arena *arena)
{
    if (message->deduplication_id.size == 0) {
        uint8_t digest[SHA256_DIGEST_LENGTH];
        char *text = rk_arena_alloc(arena, 2 * sizeof(digest) + 1);
        if (text == NULL || SHA256(message->body.data, message->body.size, digest) == NULL)
            return false;
        *rk_hex_encode(text, digest, sizeof(digest), RK_HEX_LOWER) = '\0';
        message->deduplication_id = rk_slice_of_string(text);
    }
    /* Neither ID contains a space, so different pairs give different texts. */
    struct rk_slice scope =
        queue->has_group_deduplication ? message->group : RK_SLICE_EMPTY;
    char *id = rk_arena_alloc(arena, PUBLISH_ID_SIZE);
    if (id == NULL) return false;
    (void)snprintf(id, PUBLISH_ID_SIZE, "sqs %" PRIx64 " %.*s %.*s", queue->dedup_epoch,
                   RK_SQS_QUOTE(scope), RK_SQS_QUOTE(message->deduplication_id));
    out->publish_id = rk_slice_of_string(id);
    return true;
}

static void add_header(struct rk_headers *headers, const char *name, struct rk_slice value)
{
    if (value.size != 0)
        headers->items[headers->count++] =
            (struct rk_header){rk_slice_of_string(name), value};
}

/* Without the system attribute, the X-Amzn-Trace-Id header of the request applies. */
static struct rk_slice trace_of(const struct outgoing *message,
                                const struct rk_sqs_exchange *exchange)
{
    if (message->trace.name.size != 0) return message->trace.text;
    struct rk_slice header = exchange->trace_id;
    return header.size <= TRACE_SIZE_MAX && rk_sqs_is_text(header) ? header
                                                                   : RK_SLICE_EMPTY;
}

/* Returns false without memory. */
static bool to_native(struct rk_message_in *out, struct outgoing *message,
                      struct rk_sqs_exchange *exchange)
{
    const struct rk_sqs_queue *queue = ((const struct send *)exchange->state)->queue;
    struct rk_arena *arena = &exchange->arena;
    *out = (struct rk_message_in){.delay_ms = message->delay_s * UINT64_C(1000)};
    if (queue->is_fifo)
        out->group = message->group;
    else
        out->tenant = message->group;
    if (rk_sqs_body_encode(&out->data, message->body, arena) != RK_OK ||
        rk_sqs_attributes_to_headers(&out->headers, &message->attributes, arena) != RK_OK ||
        (queue->is_fifo && !deduplicate(out, message, queue, arena)))
        return false;
    add_header(&out->headers, RK_SQS_HEADER_DEDUPLICATION_ID, message->deduplication_id);
    add_header(&out->headers, RK_SQS_HEADER_TRACE, trace_of(message, exchange));
    if (out->headers.count == 0) out->headers.items = NULL;
    return true;
}

static bool add_result(json_t *out, struct rk_sqs_exchange *exchange, uint32_t index)
{
    struct send *send = exchange->state;
    struct outgoing *message = &send->messages[index];
    struct rk_sqs_attributes system = {&message->trace, message->trace.name.size != 0, 0};
    char id[RK_SQS_MESSAGE_ID_SIZE], number[RK_SQS_SEQUENCE_NUMBER_SIZE],
        md5[RK_SQS_MD5_SIZE];
    bool is_of_redis = !exchange->services->engine->ops->has_host_data;
    rk_sqs_md5(md5, message->body);
    return rk_sqs_add_member(out, "MessageId", rk_sqs_message_id(id, message->native_id)) &&
           rk_sqs_add_member(out, "MD5OfMessageBody", rk_slice_of_string(md5)) &&
           rk_sqs_attributes_add_md5(out, "MD5OfMessageAttributes", &message->attributes) &&
           rk_sqs_attributes_add_md5(out, "MD5OfMessageSystemAttributes", &system) &&
           (!send->queue->is_fifo ||
            rk_sqs_add_member(
                out, "SequenceNumber",
                rk_sqs_sequence_number(number, message->native_id, is_of_redis)));
}

static void on_published(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    struct send *send = exchange->state;
    if (reply->status != RK_OK) {
        rk_sqs_fail_reply(exchange, reply);
        return;
    }
    uint32_t used = 0;
    for (uint32_t i = 0; i < send->batch.count; i++) {
        if (send->batch.entries[i].error != RK_SQS_E_NONE) continue;
        if (used == reply->ids.count) {
            rk_sqs_fail(exchange, RK_SQS_E_INTERNAL_FAILURE,
                        "The messages were stored, but their IDs are unknown.");
            return;
        }
        send->messages[i].native_id = reply->ids.items[used++];
    }
    rk_sqs_batch_respond(&send->batch, exchange, add_result);
}

static void publish(struct rk_sqs_exchange *exchange)
{
    struct send *send = exchange->state;
    struct rk_message_in natives[RK_SQS_BATCH_MAX];
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_PUBLISH);
    request.topic = send->queue->name;
    request.messages = natives;
    request.is_bulk = true;
    for (uint32_t i = 0; i < send->batch.count; i++) {
        if (send->batch.entries[i].error != RK_SQS_E_NONE) continue;
        if (!to_native(&natives[request.message_count++], &send->messages[i], exchange)) {
            rk_sqs_respond(exchange, NULL);
            return;
        }
    }
    if (request.message_count == 0) {
        rk_sqs_batch_respond(&send->batch, exchange, NULL);
        return;
    }
    /* On a FIFO queue, deduplication already makes a retry harmless. */
    if (!send->queue->is_fifo) rk_sqs_identify(exchange, &request);
    rk_sqs_call(exchange, &request, on_published);
}

/* Marks the invalid entries. Returns false if the whole request is invalid. */
static bool read_entries(struct rk_sqs_exchange *exchange, struct rk_sqs_failure *failure)
{
    struct send *send = exchange->state;
    size_t size = 0;
    for (uint32_t i = 0; i < send->batch.count; i++) {
        struct rk_sqs_entry *entry = &send->batch.entries[i];
        struct outgoing *message = &send->messages[i];
        if (!read_content(message, exchange, entry->input, failure) ||
            !read_system_attributes(message, entry->input, failure) ||
            !read_options(message, send->queue, entry->input, failure)) {
            /* Skipping an entry that the SDK will retry would break the FIFO order. */
            if (send->batch.is_single || failure->error == RK_SQS_E_SERVICE_UNAVAILABLE)
                return false;
            rk_sqs_entry_fail(entry, exchange, failure);
        }
        size += message->body.size + message->attributes.size;
    }
    if (size > RK_SQS_MESSAGE_SIZE_MAX)
        return rk_sqs_reject(
            failure, RK_SQS_E_BATCH_REQUEST_TOO_LONG,
            "Batch requests cannot be longer than %d bytes. You have sent %zu bytes.",
            RK_SQS_MESSAGE_SIZE_MAX, size);
    return !send->queue->is_fifo || has_fifo_parameters(send->queue, &send->batch, failure);
}

static void on_queue(struct rk_sqs_exchange *exchange, const struct rk_sqs_queue *queue)
{
    struct rk_sqs_batch batch;
    if (!rk_sqs_batch_init(&batch, exchange)) return;
    struct send *send = rk_arena_calloc(
        &exchange->arena, 1, sizeof(*send) + batch.count * sizeof(send->messages[0]));
    if (send == NULL) {
        rk_sqs_respond(exchange, NULL);
        return;
    }
    send->queue = queue;
    send->batch = batch;
    exchange->state = send;
    struct rk_sqs_failure failure;
    if (read_entries(exchange, &failure))
        publish(exchange);
    else
        rk_sqs_fail(exchange, failure.error, "%s", failure.text);
}

void rk_sqs_send_message(struct rk_sqs_exchange *exchange)
{
    rk_sqs_with_queue(exchange, RK_OP_QUEUE_PUBLISH, on_queue);
}
