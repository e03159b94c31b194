/* queue.c - consumes messages, and reads their deliveries. */
#include "queue/queue.h"
#include "shared/options.h"

#include <string.h>

#include "api/table.h"
#include "base/alloc.h"
#include "base/hash.h"

struct delivery {
    char id[RUKUN_ID_SIZE];
    char message_id[RUKUN_ID_SIZE];
    struct rk_slice data;
    rukun_encoding encoding;
    uint32_t attempt, failures;
    uint8_t priority;
    bool is_alone, is_last_attempt, is_final;
    uint64_t published_at_ms;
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

enum rk_status rk_queue_request(struct rk_request *request, enum rk_op op,
                                rukun_client *client, const char *name, const char *text,
                                rukun_error *err)
{
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return status;
    if (text == NULL) return rk_error_set(err, RK_EINVAL, "%s is NULL", name);
    memset(request, 0, sizeof(*request));
    request->op = op;
    request->forward = true;
    return RK_OK;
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
        to->is_final = from->is_final;
        to->published_at_ms = from->published_at;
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
        status = rk_queue_request(&request, RK_OP_QUEUE_CONSUME, client, "topic",
                                  opts->topics != NULL ? "" : topic, err);
    if (status == RK_OK && (unsigned)opts->order > RUKUN_ORDER_ROTATE)
        return rk_error_set(err, RK_ERANGE, "order: %d is out of range (0 to 2)",
                            (int)opts->order);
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

uint64_t rukun_delivery_published_at_ms(const rukun_deliveries *deliveries, size_t index)
{
    return delivery_at(deliveries, index)->published_at_ms;
}

int rukun_delivery_is_final(const rukun_deliveries *deliveries, size_t index)
{
    return delivery_at(deliveries, index)->is_final;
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
