/* queue.c - publish, consume, and what becomes of a delivery. */
#include "queue/queue.h"
#include "shared/options.h"

#include <stdio.h>
#include <string.h>

#include "api/table.h"
#include "base/alloc.h"
#include "base/hash.h"

enum { HEADERS_MAX = 64 };

struct delivery {
    char id[RUKUN_ID_SIZE];
    char message_id[RUKUN_ID_SIZE];
    struct rk_slice data;
    rukun_encoding encoding;
    uint32_t attempt, failures;
    uint8_t priority;
    bool is_alone, is_last_attempt;
    const char *group;           /* in the arena, or NULL */
    const char *tenant, *jobset; /* likewise */
    const char *topic;           /* in the arena or in the call */
    rukun_header *headers;       /* in the arena; the last one has no name */
    size_t header_count;
};

struct rukun_deliveries {
    struct rk_call *call; /* holds the bytes */
    struct rk_arena arena;
    size_t count;
    struct delivery items[];
};

/* Every text and struct that comes from outside, before anything is built of it. */
static enum rk_status begin(struct rk_request *request, enum rk_op op, rukun_client *client,
                            const char *name, const char *text, rukun_error *err)
{
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return status;
    if (text == NULL) return rk_error_set(err, RK_EINVAL, "%s is NULL", name);
    memset(request, 0, sizeof(*request));
    request->op = op;
    request->forward = true;
    return RK_OK;
}

static enum rk_status publish_opts_take(rukun_publish_opts *own,
                                        const rukun_publish_opts *opts, rukun_error *err)
{
    rukun_publish_opts_init(own);
    return RK_OPTIONS_TAKE(own, opts, "opts", err);
}

/* Its headers are made once and lent to all messages of the call. */
static enum rk_status headers_fill(struct rk_headers *out, const rukun_publish_opts *opts,
                                   struct rk_arena *arena, rukun_error *err)
{
    *out = (struct rk_headers){NULL, 0};
    if (opts->headers == NULL) return RK_OK;
    while (opts->headers[out->count].name != NULL && out->count <= HEADERS_MAX)
        out->count++;
    out->items = rk_arena_calloc(arena, out->count + 1, sizeof(*out->items));
    if (out->items == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    for (uint32_t i = 0; i < out->count; i++) {
        const rukun_header *header = &opts->headers[i];
        if (header->value == NULL)
            return rk_error_set(err, RK_EINVAL, "header %.64s: value is NULL",
                                header->name);
        out->items[i] = (struct rk_header){rk_slice_of_string(header->name),
                                           rk_slice_of_string(header->value)};
    }
    return RK_OK;
}

static enum rk_status unique_fill(struct rk_message_in *out, const rukun_publish_opts *opts,
                                  rukun_error *err)
{
    static const uint8_t scopes[] = {RK_UNIQUE_ACKED, RK_UNIQUE_QUEUED, RK_UNIQUE_WINDOW};
    if (opts->unique == NULL) return RK_OK;
    if (opts->unique_scope < 0 || opts->unique_scope > RUKUN_UNIQUE_WINDOW)
        return rk_error_set(err, RK_ERANGE, "unique_scope: %d is out of range (0 to 2)",
                            (int)opts->unique_scope);
    out->unique_key = rk_slice_of_string(opts->unique);
    out->unique_scope = scopes[opts->unique_scope];
    return RK_OK;
}

static void request_opts_fill(struct rk_request *request, const rukun_publish_opts *opts)
{
    if (opts->jobset != NULL) {
        request->jobset = rk_slice_of_string(opts->jobset);
        RK_SET(request, JOBSET);
    }
    request->fence = opts->fence;
    if (opts->fence != 0) RK_SET(request, FENCE);
    if (opts->fence_name == NULL) return;
    request->fence_name = rk_slice_of_string(opts->fence_name);
    RK_SET(request, FENCE_NAME);
}

static enum rk_status message_fill(struct rk_message_in *out, const rukun_message *message,
                                   const rukun_publish_opts *opts, rukun_error *err)
{
    memset(out, 0, sizeof(*out));
    if (message == NULL || (message->data == NULL && message->size != 0))
        return rk_error_set(err, RK_EINVAL, "message is NULL");
    if (message->encoding < RUKUN_JSON || message->encoding > RUKUN_RAW)
        return rk_error_set(
            err, RK_ERANGE,
            "encoding: must be RUKUN_JSON, RUKUN_MSGPACK or RUKUN_RAW, got %d",
            (int)message->encoding);
    out->data.bytes = rk_slice_of(message->data, message->size);
    out->data.encoding = (uint8_t)message->encoding;
    if (opts->priority < 0 || opts->priority > 9)
        return rk_error_set(err, RK_ERANGE, "priority: %d is out of range (0 to 9)",
                            opts->priority);
    if (opts->publish_id != NULL) out->publish_id = rk_slice_of_string(opts->publish_id);
    if (opts->group != NULL) out->group = rk_slice_of_string(opts->group);
    if (opts->tenant != NULL) out->tenant = rk_slice_of_string(opts->tenant);
    out->delay_ms = opts->delay_ms;
    out->ttl_ms = opts->ttl_ms;
    out->priority = (uint8_t)opts->priority;
    out->deliver_at = opts->deliver_at_ms;
    return unique_fill(out, opts, err);
}

enum rk_status rk_message_fill(struct rk_message_in *out, const rukun_message *message,
                               const rukun_publish_opts *opts, struct rk_arena *arena,
                               rukun_error *err)
{
    rukun_publish_opts own;
    enum rk_status status = publish_opts_take(&own, opts, err);
    if (status != RK_OK) return status;
    if (own.fence != 0)
        return rk_error_set(err, RK_EINVAL,
                            "fence: only a publish can have one; remove it");
    status = message_fill(out, message, &own, err);
    if (own.jobset != NULL) out->jobset = rk_slice_of_string(own.jobset);
    return status == RK_OK ? headers_fill(&out->headers, &own, arena, err) : status;
}

/* One publish id for many messages: each gets one of its own made of it, so that all are
 * stored, and a repeat of the call adds none. The first keeps it as it is, as a single
 * message does. The separator is none that people write, so that "a" with its second
 * message does not meet "a/1". */
static enum rk_status publish_id_number(struct rk_message_in *item, size_t index,
                                        struct rk_arena *arena, rukun_error *err)
{
    enum { TAIL_MAX = 4 }; /* RK_BATCH_MAX messages */
    if (index == 0 || item->publish_id.size == 0) return RK_OK;
    size_t size = item->publish_id.size;
    if (size > RK_NAME_MAX - TAIL_MAX)
        return rk_error_set(
            err, RK_ERANGE,
            "publish_id: %zu bytes is too long for a batch; the limit is %d", size,
            RK_NAME_MAX - TAIL_MAX);
    char tail[24];
    size_t tail_size = (size_t)snprintf(tail, sizeof(tail), "\x1f%zu", index);
    uint8_t *bytes = rk_arena_alloc(arena, size + tail_size);
    if (bytes == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    memcpy(bytes, item->publish_id.data, size);
    memcpy(bytes + size, tail, tail_size);
    item->publish_id = rk_slice_of(bytes, size + tail_size);
    return RK_OK;
}

enum rk_status rk_id_take(char *out, struct rk_slice id, rukun_error *err)
{
    if (id.size >= RUKUN_ID_SIZE)
        return rk_error_set(err, RK_EPROTO,
                            "the node's response has an invalid message ID");
    if (id.size > 0) memcpy(out, id.data, id.size);
    out[id.size] = '\0';
    return RK_OK;
}

enum rk_status rk_publish_call(struct rk_call **out, struct rukun_client *client,
                               const char *topic, const rukun_message *message,
                               const rukun_publish_opts *opts, bool is_detailed,
                               rukun_error *err)
{
    struct rk_request request;
    struct rk_message_in item;
    enum rk_status status =
        begin(&request, RK_OP_QUEUE_PUBLISH, client, "topic", topic, err);
    rukun_publish_opts own;
    if (status == RK_OK) status = publish_opts_take(&own, opts, err);
    if (status == RK_OK) status = message_fill(&item, message, &own, err);
    if (status != RK_OK) return status;
    struct rk_arena arena;
    rk_arena_init(&arena);
    status = headers_fill(&item.headers, &own, &arena, err);
    request.topic = rk_slice_of_string(topic);
    RK_SET(&request, TOPIC);
    request.messages = &item;
    request.message_count = 1;
    request.report_duplicates = is_detailed;
    if (is_detailed) RK_SET(&request, REPORT_DUPLICATES);
    request_opts_fill(&request, &own);
    if (status == RK_OK) status = rk_call_new(out, client, &request, 0, err);
    rk_arena_fini(&arena);
    return status;
}

rukun_status rukun_queue_publish(rukun_client *client, const char *topic,
                                 const rukun_message *message,
                                 const rukun_publish_opts *opts, char *id, rukun_error *err)
{
    return rukun_queue_publish_detailed(client, topic, message, opts, id, NULL, err);
}

rukun_status rukun_queue_publish_detailed(rukun_client *client, const char *topic,
                                          const rukun_message *message,
                                          const rukun_publish_opts *opts, char *id,
                                          int *duplicate, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status =
        rk_publish_call(&call, client, topic, message, opts, duplicate != NULL, err);
    if (status != RK_OK) return (rukun_status)status;
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    status = rk_call_wait(call, &arena, &reply, err);
    if (status == RK_OK) {
        if (duplicate != NULL) *duplicate = reply.found;
        if (id != NULL) status = rk_id_take(id, reply.id, err);
        if (status != RK_OK) rk_error_set_unknown(err);
        rk_call_free(call);
    }
    rk_arena_fini(&arena);
    return (rukun_status)status;
}

enum rk_status rk_publish_many_call(struct rk_call **out, struct rukun_client *client,
                                    const char *topic, const rukun_message *messages,
                                    size_t count, const rukun_publish_opts *opts,
                                    rukun_error *err)
{
    struct rk_request request;
    enum rk_status status =
        begin(&request, RK_OP_QUEUE_PUBLISH, client, "topic", topic, err);
    rukun_publish_opts own;
    if (status == RK_OK) status = publish_opts_take(&own, opts, err);
    if (status != RK_OK) return status;
    if (messages == NULL || count == 0 || count > RK_BATCH_MAX)
        return rk_error_set(err, RK_ERANGE, "messages: %zu is out of range (1 to %d)",
                            count, RK_BATCH_MAX);
    if (own.unique != NULL)
        return rk_error_set(
            err, RK_EINVAL,
            "unique: one key would drop all messages of the batch but the "
            "first; publish them one by one, or give the batch a publish ID");
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_message_in *items = rk_arena_calloc(&arena, count, sizeof(*items));
    status = items != NULL ? RK_OK : rk_error_set(err, RK_ENOMEM, "out of memory");
    struct rk_headers headers = {NULL, 0};
    if (status == RK_OK) status = headers_fill(&headers, &own, &arena, err);
    request_opts_fill(&request, &own);
    for (size_t i = 0; status == RK_OK && i < count; i++) {
        status = message_fill(&items[i], &messages[i], &own, err);
        items[i].headers = headers;
        if (status == RK_OK) status = publish_id_number(&items[i], i, &arena, err);
    }
    request.topic = rk_slice_of_string(topic);
    RK_SET(&request, TOPIC);
    RK_SET(&request, MESSAGES);
    request.messages = items;
    request.message_count = (uint32_t)count;
    request.is_bulk = true;
    if (status == RK_OK) status = rk_call_new(out, client, &request, 0, err);
    rk_arena_fini(&arena);
    return status;
}

rukun_status rukun_queue_publish_many(rukun_client *client, const char *topic,
                                      const rukun_message *messages, size_t count,
                                      const rukun_publish_opts *opts, char *ids,
                                      rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status =
        rk_publish_many_call(&call, client, topic, messages, count, opts, err);
    if (status != RK_OK) return (rukun_status)status;
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    status = rk_call_wait(call, &arena, &reply, err);
    if (status != RK_OK) call = NULL; /* not ours any more */
    if (status == RK_OK && ids != NULL && reply.ids.count != count)
        status = rk_error_set(err, RK_EPROTO,
                              "the node's response has the wrong number of message IDs");
    for (size_t i = 0; status == RK_OK && ids != NULL && i < count; i++)
        status = rk_id_take(ids + i * RUKUN_ID_SIZE, reply.ids.items[i], err);
    if (status != RK_OK && call != NULL) rk_error_set_unknown(err);
    rk_call_free(call);
    rk_arena_fini(&arena);
    return (rukun_status)status;
}

static char *text_copy(struct rk_arena *arena, struct rk_slice text)
{
    char *copy = rk_arena_alloc(arena, text.size + 1);
    if (copy == NULL) return NULL;
    if (text.size != 0) memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    return copy;
}

static enum rk_status headers_take(struct delivery *to, const struct rk_headers *from,
                                   struct rk_arena *arena, rukun_error *err)
{
    if (from->count == 0) return RK_OK;
    to->headers = rk_arena_calloc(arena, from->count, sizeof(*to->headers));
    for (uint32_t i = 0; to->headers != NULL && i < from->count; i++) {
        char *name = text_copy(arena, from->items[i].name);
        char *value = text_copy(arena, from->items[i].value);
        to->headers[i] = (rukun_header){name, value};
        if (name == NULL || value == NULL) to->headers = NULL;
    }
    to->header_count = from->count;
    return to->headers != NULL ? RK_OK : rk_error_set(err, RK_ENOMEM, "out of memory");
}

/* Leaves *out as it is if the text is empty. */
static enum rk_status name_take(const char **out, struct rk_slice text,
                                struct rk_arena *arena, rukun_error *err)
{
    if (text.size == 0) return RK_OK;
    *out = text_copy(arena, text);
    return *out != NULL ? RK_OK : rk_error_set(err, RK_ENOMEM, "out of memory");
}

enum rk_status rk_deliveries_take(rukun_deliveries **out, struct rk_call *call,
                                  struct rk_arena *arena, const struct rk_reply *reply,
                                  rukun_error *err)
{
    size_t count = reply->message_count;
    rukun_deliveries *deliveries =
        rk_calloc(1, sizeof(*deliveries) + count * sizeof(deliveries->items[0]));
    if (deliveries == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    for (size_t i = 0; i < count; i++) {
        struct rk_delivery_out *from = &reply->messages[i];
        struct delivery *to = &deliveries->items[i];
        enum rk_status status = rk_call_value(call->client, &from->message, arena);
        if (status == RK_OK) status = rk_call_terminate(call, &from->message.bytes, arena);
        if (status != RK_OK) (void)rk_error_set(err, status, "out of memory");
        if (status == RK_OK) status = rk_id_take(to->id, from->id, err);
        if (status == RK_OK) status = rk_id_take(to->message_id, from->message_id, err);
        if (status == RK_OK) status = headers_take(to, &from->headers, arena, err);
        to->topic = call->subject;
        if (status == RK_OK) status = name_take(&to->topic, from->topic, arena, err);
        if (status == RK_OK) status = name_take(&to->group, from->group, arena, err);
        if (status == RK_OK) status = name_take(&to->tenant, from->tenant, arena, err);
        if (status == RK_OK) status = name_take(&to->jobset, from->jobset, arena, err);
        if (status != RK_OK) {
            rk_free(deliveries);
            return status;
        }
        to->data = from->message.bytes;
        to->encoding = (rukun_encoding)from->message.encoding;
        to->attempt = from->attempt;
        to->failures = from->failures;
        to->priority = from->priority;
        to->is_alone = from->alone;
        to->is_last_attempt = from->last_attempt;
    }
    deliveries->count = count;
    deliveries->call = call;
    deliveries->arena = *arena; /* moved */
    rk_arena_init(arena);
    *out = deliveries;
    return RK_OK;
}

static enum rk_status topics_fill(struct rk_request *request,
                                  struct rk_slice names[RK_CONSUME_TOPICS_MAX + 1],
                                  const rukun_consume_opts *opts, rukun_error *err)
{
    static const uint8_t orders[] = {RK_ORDER_STRICT, RK_ORDER_ROUND_ROBIN,
                                     RK_ORDER_ROTATE};
    if ((unsigned)opts->order > RUKUN_ORDER_ROTATE)
        return rk_error_set(err, RK_ERANGE, "order: %d is out of range (0 to 2)",
                            (int)opts->order);
    uint32_t count = 0;
    for (; count <= RK_CONSUME_TOPICS_MAX && opts->topics[count] != NULL; count++)
        names[count] = rk_slice_of_string(opts->topics[count]);
    if (count == 0 || count > RK_CONSUME_TOPICS_MAX)
        return rk_error_set(err, RK_ERANGE, "topics: pass 1 to %d topics",
                            RK_CONSUME_TOPICS_MAX);
    request->topics = (struct rk_strings){names, count};
    RK_SET(request, TOPICS);
    request->order = orders[opts->order];
    RK_SET(request, ORDER);
    return RK_OK;
}

/* Equal for consumes that can use each other's deliveries. Never 0. */
static uint64_t selection_of(const struct rk_request *request)
{
    uint64_t hash = rk_hash_seeded(request->consumer, request->visibility_ms);
    hash = rk_hash_seeded(request->topic, hash);
    for (uint32_t i = 0; i < request->topics.count; i++)
        hash = rk_hash_seeded(request->topics.items[i], hash);
    return hash | 1;
}

enum rk_status rk_consume_call(struct rk_call **out, struct rukun_client *client,
                               const char *topic, const rukun_consume_opts *given,
                               rukun_error *err)
{
    rukun_consume_opts own, *opts = &own;
    rukun_consume_opts_init(opts);
    struct rk_request request;
    struct rk_slice names[RK_CONSUME_TOPICS_MAX + 1];
    enum rk_status status = RK_OPTIONS_TAKE(opts, given, "opts", err);
    if (status == RK_OK)
        status = begin(&request, RK_OP_QUEUE_CONSUME, client, "topic",
                       opts->topics != NULL ? "" : topic, err);
    if (status == RK_OK && opts->topics != NULL)
        status = topics_fill(&request, names, opts, err);
    if (status != RK_OK) return status;
    if (opts->keepalive && opts->visibility_ms == 0)
        return rk_error_set(
            err, RK_EINVAL,
            "keepalive: visibility_ms is 0; set it to the timeout to renew");
    if (topic != NULL) {
        request.topic = rk_slice_of_string(topic);
        RK_SET(&request, TOPIC);
    }
    request.consumer =
        rk_slice_of_string(opts->consumer != NULL ? opts->consumer : client->name);
    RK_SET(&request, CONSUMER);
    request.max = opts->max;
    RK_SET(&request, MAX);
    request.is_bulk = true;
    if (opts->visibility_ms != 0) {
        request.visibility_ms = opts->visibility_ms;
        RK_SET(&request, VISIBILITY_MS);
    }
    request.report_failures = true;
    RK_SET(&request, REPORT_FAILURES);
    request.wait_ms = rk_sooner(opts->wait_ms, RK_DEADLINE_MAX_MS / 2);
    if (request.wait_ms != 0) RK_SET(&request, WAIT_MS);
    status = rk_call_new(out, client, &request, opts->wait_ms, err);
    if (status != RK_OK) return status;
    if (opts->keepalive) (*out)->keepalives.visibility_ms = opts->visibility_ms;
    (*out)->consume.selection = selection_of(&request);
    (*out)->consume.max = opts->max;
    return RK_OK;
}

uint32_t rk_consume_count(const struct rk_call *call)
{
    struct rk_arena arena;
    struct rk_reply reply;
    rk_arena_init(&arena);
    bool is_read = call->status == RK_OK && !call->is_problem &&
                   rk_reply_from_msgpack(&reply, call->op, false, rk_buf_slice(&call->body),
                                         &arena) == RK_OK;
    rk_arena_fini(&arena);
    return is_read ? reply.message_count : 0;
}

static enum rk_status consume_once(rukun_deliveries **out, struct rk_call *call,
                                   rukun_error *err)
{
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    enum rk_status status = rk_call_wait(call, &arena, &reply, err);
    if (status == RK_OK) {
        status = rk_deliveries_take(out, call, &arena, &reply, err);
        if (status != RK_OK) {
            rk_error_set_unknown(err);
            rk_call_free(call);
        }
    }
    rk_arena_fini(&arena);
    return status;
}

rukun_status rukun_queue_consume(rukun_deliveries **out, rukun_client *client,
                                 const char *topic, const rukun_consume_opts *opts,
                                 rukun_error *err)
{
    if (out == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "out is NULL");
    *out = NULL;
    rukun_consume_opts rest;
    rukun_consume_opts_init(&rest);
    enum rk_status status = RK_OPTIONS_TAKE(&rest, opts, "opts", err);
    while (status == RK_OK) {
        struct rk_call *call = NULL;
        status = rk_consume_call(&call, client, topic, &rest, err);
        if (status == RK_OK) status = consume_once(out, call, err);
        if (status != RK_OK || (*out)->count > 0 || !rk_call_has_wait_left(call)) break;
        uint64_t now = rk_now_ms();
        if (rest.wait_ms != RUKUN_WAIT_FOREVER)
            rest.wait_ms = call->wait_until_ms > now ? call->wait_until_ms - now : 0;
        rukun_deliveries_free(*out);
        *out = NULL;
    }
    return (rukun_status)status;
}

struct rk_call *rk_deliveries_call(const rukun_deliveries *deliveries)
{
    return deliveries->call;
}

size_t rukun_deliveries_count(const rukun_deliveries *deliveries)
{
    return deliveries != NULL ? deliveries->count : 0;
}

static const struct delivery *delivery_at(const rukun_deliveries *deliveries, size_t index)
{
    static const struct delivery none;
    if (deliveries == NULL || index >= deliveries->count) return &none;
    return &deliveries->items[index];
}

const char *rukun_delivery_id(const rukun_deliveries *deliveries, size_t index)
{
    return delivery_at(deliveries, index)->id;
}

const char *rukun_delivery_message_id(const rukun_deliveries *deliveries, size_t index)
{
    return delivery_at(deliveries, index)->message_id;
}

uint32_t rukun_delivery_attempt(const rukun_deliveries *deliveries, size_t index)
{
    return delivery_at(deliveries, index)->attempt;
}

uint32_t rukun_delivery_failures(const rukun_deliveries *deliveries, size_t index)
{
    return delivery_at(deliveries, index)->failures;
}

int rukun_delivery_priority(const rukun_deliveries *deliveries, size_t index)
{
    return delivery_at(deliveries, index)->priority;
}

const char *rukun_delivery_group(const rukun_deliveries *deliveries, size_t index)
{
    return delivery_at(deliveries, index)->group;
}

const char *rukun_delivery_topic(const rukun_deliveries *deliveries, size_t index)
{
    return delivery_at(deliveries, index)->topic;
}

const char *rukun_delivery_tenant(const rukun_deliveries *deliveries, size_t index)
{
    return delivery_at(deliveries, index)->tenant;
}

const char *rukun_delivery_jobset(const rukun_deliveries *deliveries, size_t index)
{
    return delivery_at(deliveries, index)->jobset;
}

int rukun_delivery_alone(const rukun_deliveries *deliveries, size_t index)
{
    return delivery_at(deliveries, index)->is_alone;
}

int rukun_delivery_last_attempt(const rukun_deliveries *deliveries, size_t index)
{
    return delivery_at(deliveries, index)->is_last_attempt;
}

const void *rukun_delivery_data(const rukun_deliveries *deliveries, size_t index,
                                size_t *size)
{
    const struct delivery *delivery = delivery_at(deliveries, index);
    if (size != NULL) *size = delivery->data.size;
    return delivery->data.data != NULL ? (const void *)delivery->data.data : "";
}

rukun_encoding rukun_delivery_encoding(const rukun_deliveries *deliveries, size_t index)
{
    return delivery_at(deliveries, index)->encoding;
}

const char *rukun_delivery_header_name(const rukun_deliveries *deliveries, size_t index,
                                       size_t at)
{
    const struct delivery *delivery = delivery_at(deliveries, index);
    return at < delivery->header_count ? delivery->headers[at].name : NULL;
}

const char *rukun_delivery_header_value(const rukun_deliveries *deliveries, size_t index,
                                        size_t at)
{
    const struct delivery *delivery = delivery_at(deliveries, index);
    return at < delivery->header_count ? delivery->headers[at].value : NULL;
}

const char *rukun_delivery_header(const rukun_deliveries *deliveries, size_t index,
                                  const char *name)
{
    const struct delivery *delivery = delivery_at(deliveries, index);
    for (size_t at = 0; name != NULL && at < delivery->header_count; at++)
        if (strcmp(delivery->headers[at].name, name) == 0)
            return delivery->headers[at].value;
    return NULL;
}

void rukun_deliveries_free(rukun_deliveries *deliveries)
{
    if (deliveries == NULL) return;
    rk_call_free(deliveries->call);
    rk_arena_fini(&deliveries->arena);
    rk_free(deliveries);
}
