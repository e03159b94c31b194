/* publish.c - publishes one message or a batch. */
#include "queue/queue.h"

#include <stdio.h>
#include <string.h>

#include "api/table.h"
#include "shared/options.h"
#include "util/unwind.h"

enum { HEADERS_MAX = 64, CHUNK_BYTES = 512 << 10 };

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
    if (opts->delay_max_ms != 0 && opts->replace == 0)
        return rk_error_set(err, RK_EINVAL, "delay_max_ms: requires replace");
    if (opts->replace != 0 && (opts->unique == NULL || opts->unique[0] == '\0'))
        return rk_error_set(err, RK_EINVAL, "replace: requires a unique key");
    if (opts->unique == NULL) return RK_OK;
    out->replaces = opts->replace != 0;
    out->delay_max_ms = opts->delay_max_ms;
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
    if (opts->tenant != NULL && strcmp(opts->tenant, RUKUN_NO_TENANT) != 0)
        out->tenant = rk_slice_of_string(opts->tenant);
    out->delay_ms = opts->delay_ms;
    out->ttl_ms = opts->ttl_ms;
    out->priority = (uint8_t)opts->priority;
    out->deliver_at = opts->deliver_at_ms;
    return unique_fill(out, opts, err);
}

enum rk_status rk_message_fill(struct rk_message_in *out, const rukun_message *message,
                               const rukun_publish_opts *opts, const char *inherited,
                               struct rk_arena *arena, rukun_error *err)
{
    rukun_publish_opts own;
    enum rk_status status = publish_opts_take(&own, opts, err);
    if (status != RK_OK) return status;
    if (own.fence != 0)
        return rk_error_set(err, RK_EINVAL,
                            "fence: only a publish can have one; remove it");
    if (own.tenant == NULL) own.tenant = inherited;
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

int rk_publish_outcome(const struct rk_reply *reply)
{
    if (reply->replaced) return RUKUN_REPLACED;
    return reply->found ? RUKUN_DUPLICATE : 0;
}

enum rk_status rk_publish_call(struct rk_call **out, struct rukun_client *client,
                               const char *topic, const rukun_message *message,
                               const rukun_publish_opts *opts, bool is_detailed,
                               rukun_error *err)
{
    struct rk_request request;
    struct rk_message_in item;
    enum rk_status status =
        rk_queue_request(&request, RK_OP_QUEUE_PUBLISH, client, "topic", topic, err);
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
        if (duplicate != NULL) *duplicate = rk_publish_outcome(&reply);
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
        rk_queue_request(&request, RK_OP_QUEUE_PUBLISH, client, "topic", topic, err);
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

/* Waits for a batch's call, and takes it. `ids` may be NULL. */
static enum rk_status batch_wait(char *ids, size_t count, struct rk_call *call,
                                 rukun_error *err)
{
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    enum rk_status status = rk_call_wait(call, &arena, &reply, err);
    if (status != RK_OK) call = NULL; /* not ours any more */
    if (status == RK_OK && ids != NULL && reply.ids.count != count)
        status = rk_error_set(err, RK_EPROTO,
                              "the node's response has the wrong number of message IDs");
    for (size_t i = 0; status == RK_OK && ids != NULL && i < count; i++)
        status = rk_id_take(ids + i * RUKUN_ID_SIZE, reply.ids.items[i], err);
    if (status != RK_OK && call != NULL) rk_error_set_unknown(err);
    rk_call_free(call);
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
    return (rukun_status)(status == RK_OK ? batch_wait(ids, count, call, err) : status);
}

static bool is_same_text(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

/* Validates and converts all messages. *shared gets the options of the first. */
static enum rk_status messages_fill(struct rk_message_in *out, rukun_publish_opts *shared,
                                    const char *topic, const rukun_follow_up *messages,
                                    size_t count, struct rk_arena *arena, rukun_error *err)
{
    for (size_t i = 0; i < count; i++) {
        rukun_publish_opts own;
        enum rk_status status = publish_opts_take(&own, messages[i].opts, err);
        if (status != RK_OK) return status;
        if (i == 0) *shared = own;
        if (messages[i].topic != NULL && strcmp(messages[i].topic, topic) != 0)
            return rk_error_set(
                err, RK_EINVAL,
                "messages[%zu] is for topic \"%.64s\"; publish it separately", i,
                messages[i].topic);
        if (own.fence != shared->fence ||
            !is_same_text(own.fence_name, shared->fence_name) ||
            !is_same_text(own.jobset, shared->jobset))
            return rk_error_set(
                err, RK_EINVAL,
                "messages[%zu]: all messages of a call need the same fence, "
                "fence_name and jobset",
                i);
        status = message_fill(&out[i], &messages[i].message, &own, err);
        if (status == RK_OK) status = headers_fill(&out[i].headers, &own, arena, err);
        if (status != RK_OK) return status;
    }
    return RK_OK;
}

/* How many of the messages share the next request of a call that is not atomic. */
static size_t chunk_count(const struct rk_message_in *items, size_t count)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        size += items[i].data.bytes.size;
        for (uint32_t at = 0; at < items[i].headers.count; at++)
            size += items[i].headers.items[at].name.size +
                    items[i].headers.items[at].value.size;
        if (i == RK_BATCH_MAX || (i != 0 && size > CHUNK_BYTES)) return i;
    }
    return count;
}

static void arena_fini(void *context)
{
    rk_arena_fini(context);
}

/* Validates the arguments of rukun_queue_publish_messages, and builds one request with all
 * messages. Its memory is in the arena. */
static enum rk_status messages_request(struct rk_request *out, rukun_client *client,
                                       const char *topic, const rukun_follow_up *messages,
                                       size_t count, bool is_atomic, struct rk_arena *arena,
                                       rukun_error *err)
{
    enum rk_status status =
        rk_queue_request(out, RK_OP_QUEUE_PUBLISH, client, "topic", topic, err);
    if (status != RK_OK || (count == 0 && !is_atomic)) return status;
    if (messages == NULL) return rk_error_set(err, RK_EINVAL, "messages is NULL");
    if (is_atomic && (count == 0 || count > RK_BATCH_MAX))
        return rk_error_set(err, RK_ERANGE,
                            "messages: %zu is out of range (1 to %d) for an atomic batch",
                            count, RK_BATCH_MAX);
    struct rk_message_in *items = rk_arena_calloc(arena, count, sizeof(*items));
    if (items == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    rukun_publish_opts shared = {0};
    status = messages_fill(items, &shared, topic, messages, count, arena, err);
    if (status != RK_OK) return status;
    request_opts_fill(out, &shared);
    out->topic = rk_slice_of_string(topic);
    RK_SET(out, TOPIC);
    RK_SET(out, MESSAGES);
    out->messages = items;
    out->message_count = (uint32_t)count;
    out->is_bulk = true;
    return RK_OK;
}

enum rk_status rk_publish_messages_call(struct rk_call **out, struct rukun_client *client,
                                        const char *topic, const rukun_follow_up *messages,
                                        size_t count, rukun_error *err)
{
    struct rk_request request;
    struct rk_arena arena;
    rk_arena_init(&arena);
    enum rk_status status =
        messages_request(&request, client, topic, messages, count, true, &arena, err);
    if (status == RK_OK) status = rk_call_new(out, client, &request, 0, err);
    rk_arena_fini(&arena);
    return status;
}

rukun_status rukun_queue_publish_messages(rukun_client *client, const char *topic,
                                          const rukun_follow_up *messages, size_t count,
                                          int atomic, char *ids, rukun_error *err)
{
    struct rk_arena arena;
    rk_arena_init(&arena);
    RK_GUARD(guard, arena_fini, &arena);
    struct rk_request all;
    enum rk_status status =
        messages_request(&all, client, topic, messages, count, atomic != 0, &arena, err);
    for (size_t sent = 0, next; status == RK_OK && sent < count; sent += next) {
        next = atomic ? count : chunk_count(all.messages + sent, count - sent);
        struct rk_request request = all;
        request.messages += sent;
        request.message_count = (uint32_t)next;
        struct rk_call *call = NULL;
        status = rk_call_new(&call, client, &request, 0, err);
        if (status == RK_OK)
            status = batch_wait(ids != NULL ? ids + sent * RUKUN_ID_SIZE : NULL, next, call,
                                err);
        if (status != RK_OK && sent != 0) rk_error_set_unknown(err);
    }
    return (rukun_status)status;
}
