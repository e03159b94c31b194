/* The queue of requests that modules make. Callbacks run inside the host and the Redis
 * client, which are not reentrant, so a request is copied here and started later. */
#include "broker/broker_internal.h"

#include "base/alloc.h"
#include "base/hash.h"

#include <inttypes.h>
#include <stdio.h>

struct pending {
    struct rk_map_node node; /* in broker->requests, unless it is a client's */
    struct rk_list link;     /* in broker->queued or broker->started */
    uint64_t number;
    enum rk_op op;
    rk_broker_done done;
    void *context;
    bool is_started;
    bool is_cancelled;
    bool may_be_retried; /* cancelled by rk_broker_abandon */
    bool is_admitted;    /* a module has passed it on */
    struct rk_buf bytes; /* until it is started */
};

/* A client ID that fits is kept whole. The IDs of a restricted token always fit, so no
 * choice of `part` lets it produce the ID of another token. */
struct rk_slice rk_broker_derive_client(char out[static RK_BROKER_CLIENT_SIZE],
                                        struct rk_slice client, uint64_t part)
{
    enum { SUFFIX_SIZE = 17 }; /* "~" and 16 hex digits */
    size_t size = client.size;
    if (size + SUFFIX_SIZE <= RK_CLIENT_NAME_MAX)
        memcpy(out, client.data, size);
    else
        size = (size_t)snprintf(out, RK_CLIENT_NAME_MAX, "%016" PRIx64 "%016" PRIx64,
                                rk_hash_seeded(client, 1), rk_hash_seeded(client, 2));
    out[size] = '~';
#pragma GCC unroll 16
    for (size_t i = SUFFIX_SIZE - 1; i > 0; i--, part >>= 4)
        out[size + i] = "0123456789abcdef"[part & 15];
    return rk_slice_of(out, size + SUFFIX_SIZE);
}

bool rk_broker_watch_init(struct rk_request *out, const struct rk_request *request)
{
    rk_request_init(out, RK_OP_TOPIC_WATCH);
    out->topic = request->topic;
    out->target_client = request->client;
    out->target_seq = request->seq;
    RK_SET(out, TOPIC);
    RK_SET(out, TARGET_CLIENT);
    RK_SET(out, TARGET_SEQ);
    return request->topic.size != 0 && request->client.size != 0 && request->seq != 0;
}

/* The log form has no room for the fields that describe the call. */
void rk_broker_request_encode(struct rk_buf *out, const struct rk_request *request)
{
    enum { USUAL_SIZE = 192 }; /* without the value; saves growing the buffer in steps */
    if (rk_buf_reserve(out, USUAL_SIZE + request->value.bytes.size) != RK_OK)
        out->is_failed = true;
    rk_buf_blob(out, request->client);
    rk_buf_blob(out, request->caller);
    rk_buf_varint(out, request->seq);
    rk_buf_varint(out, request->first_unanswered);
    rk_buf_varint(out, request->deadline_ms);
    rk_buf_u8(out, request->forward);
    rk_buf_u8(out, request->is_kept);
    rk_buf_varint(out, request->fingerprint);
    rk_buf_u8(out, request->may_skip);
    rk_buf_u8(out, request->use_reserve);
    rk_buf_u8(out, request->traffic);
    rk_buf_u8(out, request->consistency);
    rk_buf_varint(out, request->scope.count);
    for (uint32_t i = 0; i < request->scope.count; i++)
        rk_buf_blob(out, request->scope.items[i]);
    rk_buf_varint(out, request->position.history);
    rk_buf_varint(out, request->position.count);
    for (uint32_t i = 0; i < request->position.count; i++) {
        rk_buf_varint(out, request->position.items[i].group);
        rk_buf_varint(out, request->position.items[i].index);
    }
    rk_request_encode(out, request);
}

enum rk_status rk_broker_request_decode(struct rk_request *out, struct rk_slice bytes,
                                        struct rk_arena *arena)
{
    struct rk_reader in;
    struct rk_strings scope;
    struct rk_position position;
    rk_reader_init(&in, bytes);
    struct rk_slice client = rk_read_blob(&in);
    struct rk_slice caller = rk_read_blob(&in);
    uint64_t seq = rk_read_varint(&in);
    uint64_t first_unanswered = rk_read_varint(&in);
    uint64_t deadline_ms = rk_read_varint(&in);
    bool forward = rk_read_u8(&in) != 0;
    bool is_kept = rk_read_u8(&in) != 0;
    uint32_t fingerprint = (uint32_t)rk_read_varint(&in);
    bool may_skip = rk_read_u8(&in) != 0;
    bool use_reserve = rk_read_u8(&in) != 0;
    uint8_t traffic = rk_read_u8(&in);
    uint8_t consistency = rk_read_u8(&in);
    scope.count = (uint32_t)rk_read_varint(&in);
    scope.items = rk_arena_calloc(arena, scope.count + 1, sizeof(*scope.items));
    if (scope.items == NULL) return RK_ENOMEM;
    for (uint32_t i = 0; i < scope.count; i++)
        scope.items[i] = rk_read_blob(&in);
    position.history = rk_read_varint(&in);
    position.count = (uint32_t)rk_read_varint(&in);
    position.items = rk_arena_calloc(arena, position.count + 1, sizeof(*position.items));
    if (position.items == NULL) return RK_ENOMEM;
    for (uint32_t i = 0; i < position.count; i++) {
        position.items[i].group = (uint32_t)rk_read_varint(&in);
        position.items[i].index = rk_read_varint(&in);
    }
    enum rk_status status =
        rk_request_decode(out, rk_slice_of(in.at, rk_reader_left(&in)), arena);
    out->client = client;
    out->caller = caller;
    out->seq = seq;
    out->first_unanswered = first_unanswered;
    out->deadline_ms = deadline_ms;
    out->forward = forward;
    out->is_kept = is_kept;
    out->fingerprint = fingerprint;
    out->may_skip = may_skip;
    out->use_reserve = use_reserve;
    out->traffic = traffic;
    out->consistency = consistency;
    out->scope = scope;
    out->position = position;
    return status;
}

static void pending_free(struct rk_broker *broker, struct pending *pending)
{
    if (pending->node.key.size != 0) rk_map_remove(&broker->requests, &pending->node);
    rk_list_remove(&pending->link);
    rk_buf_fini(&pending->bytes);
    rk_free(pending);
}

static struct pending *enqueue(struct rk_broker *broker, uint64_t number,
                               const struct rk_request *request)
{
    struct pending *pending = rk_calloc(1, sizeof(*pending));
    if (pending == NULL) return NULL;
    pending->number = number;
    pending->op = request->op;
    rk_list_push_back(&broker->queued, &pending->link);
    rk_broker_request_encode(&pending->bytes, request);
    enum rk_status status = rk_buf_check(&pending->bytes);
    if (status == RK_OK && rk_broker_is_own(number)) {
        pending->node.key = rk_slice_of(&pending->number, sizeof(pending->number));
        status = rk_map_insert(&broker->requests, &pending->node);
    }
    if (status == RK_OK) return pending;
    pending->node.key = RK_SLICE_EMPTY;
    pending_free(broker, pending);
    return NULL;
}

static struct pending *find(const struct rk_broker *broker, uint64_t id)
{
    struct rk_map_node *node = rk_map_find(&broker->requests, rk_slice_of(&id, sizeof(id)));
    return node == NULL ? NULL : RK_CONTAINER(node, struct pending, node);
}

void rk_broker_requests_init(struct rk_broker *broker)
{
    rk_map_init(&broker->requests);
    rk_list_init(&broker->queued);
    rk_list_init(&broker->started);
    rk_arena_init(&broker->arena);
}

void rk_broker_requests_fini(struct rk_broker *broker)
{
    rk_list_splice_back(&broker->started, &broker->queued);
    rk_list_each_safe (link, &broker->started)
        pending_free(broker, RK_CONTAINER(link, struct pending, link));
    rk_map_fini(&broker->requests);
    rk_arena_fini(&broker->arena);
}

uint64_t rk_broker_send(struct rk_broker *broker, const struct rk_request *request,
                        rk_broker_done done, void *context)
{
    uint64_t count = ++broker->request_count;
    uint64_t id = count >> 30 << 32 | UINT64_C(2) << 30 | (count & ((1 << 30) - 1));
    struct pending *pending = enqueue(broker, id, request);
    if (pending == NULL) return 0;
    pending->done = done;
    pending->context = context;
    return id;
}

/* A module's request keeps its ID and its callback. */
static bool enqueue_admitted(struct rk_broker *broker, uint64_t id,
                             const struct rk_request *request)
{
    struct pending *pending = find(broker, id);
    if (pending == NULL || pending->is_cancelled) return true;
    rk_broker_request_encode(&pending->bytes, request);
    pending->is_admitted = true;
    rk_list_remove(&pending->link);
    rk_list_push_back(&broker->queued, &pending->link);
    return rk_buf_check(&pending->bytes) == RK_OK;
}

void rk_broker_pass(struct rk_broker *broker, uint64_t number,
                    const struct rk_request *request)
{
    struct rk_reply reply;
    if (rk_broker_is_own(number) ? enqueue_admitted(broker, number, request)
                                 : enqueue(broker, number, request) != NULL)
        return;
    rk_broker_error(&reply, request->op, RK_ENOMEM, NULL, "out of memory");
    rk_broker_respond(broker, number, &reply);
}

void rk_broker_cancel(struct rk_broker *broker, uint64_t id)
{
    struct pending *pending = find(broker, id);
    if (pending == NULL) return;
    if (!pending->is_started) {
        pending_free(broker, pending);
        return;
    }
    pending->is_cancelled = true;
    rk_list_remove(&pending->link);
    rk_list_push_back(&broker->queued, &pending->link);
}

void rk_broker_abandon(struct rk_broker *broker, uint64_t id)
{
    struct pending *pending = find(broker, id);
    if (pending != NULL) pending->may_be_retried = true;
    rk_broker_cancel(broker, id);
}

void rk_broker_requests_drop(struct rk_broker *broker, uint64_t number)
{
    rk_list_each_safe (link, &broker->queued) {
        struct pending *pending = RK_CONTAINER(link, struct pending, link);
        if (pending->number == number) pending_free(broker, pending);
    }
}

void rk_broker_return(struct rk_broker *broker, const struct rk_delivery_out *messages,
                      uint32_t count)
{
    struct rk_slice ids[RK_BATCH_MAX];
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_RETURN);
    request.ids.items = ids;
    request.is_bulk = true;
    RK_SET(&request, IDS);
    for (uint32_t i = 0; i < count; i++) {
        ids[request.ids.count++] = messages[i].id;
        if (request.ids.count < RK_BATCH_MAX && i + 1 < count) continue;
        if (rk_broker_send(broker, &request, NULL, NULL) == 0)
            rk_broker_log(
                broker, RK_LOG_WARN,
                "out of memory: cannot return the messages of an abandoned request");
        request.ids.count = 0;
    }
}

void rk_broker_requests_reply(struct rk_broker *broker, uint64_t id,
                              const struct rk_reply *reply)
{
    struct pending *pending = find(broker, id);
    if (pending == NULL) return;
    struct pending copy = *pending;
    pending_free(broker, pending);
    if (!copy.is_cancelled && copy.done != NULL) copy.done(copy.context, reply);
    /* The engine does the same for a consume that it was told to drop in time. */
    if (copy.is_cancelled && !copy.may_be_retried && copy.op == RK_OP_QUEUE_CONSUME &&
        reply->status == RK_OK)
        rk_broker_return(broker, reply->messages, reply->message_count);
}

static void start(struct rk_broker *broker, struct pending *pending)
{
    struct rk_request request;
    struct rk_reply reply;
    struct rk_buf bytes = pending->bytes;
    uint64_t number = pending->number;
    enum rk_op op = pending->op;
    bool needs_admission =
        rk_broker_is_own(number) && !pending->is_admitted &&
        (rk_op_info(op)->effect == RK_EFFECT_STORES || op == RK_OP_QUEUE_REDRIVE);
    rk_buf_init(&pending->bytes);
    pending->is_started = true;
    rk_list_remove(&pending->link);
    rk_list_push_back(&broker->started, &pending->link);
    if (!rk_broker_is_own(number)) pending_free(broker, pending);
    enum rk_status status =
        rk_broker_request_decode(&request, rk_buf_slice(&bytes), &broker->arena);
    if (status == RK_OK) {
        if (!needs_admission || !rk_broker_offer(broker, number, &request))
            broker->io.call(broker->io.context, number, &request);
    } else {
        rk_broker_error(&reply, op, status, NULL, "cannot start %s: %s",
                        rk_op_info(op)->name, rk_status_text(status));
        rk_broker_reply(broker, number, &reply);
    }
    rk_arena_reset(&broker->arena);
    rk_buf_fini(&bytes);
}

bool rk_broker_requests_start(struct rk_broker *broker)
{
    struct rk_list batch;
    if (rk_list_is_empty(&broker->queued)) return false;
    /* Requests that the callbacks make wait for the next run, so a retry cannot loop. */
    rk_list_init(&batch);
    rk_list_splice_back(&batch, &broker->queued);
    while (!rk_list_is_empty(&batch)) {
        struct pending *pending = RK_CONTAINER(batch.next, struct pending, link);
        uint64_t number = pending->number;
        if (pending->is_cancelled) {
            bool is_final = !pending->may_be_retried;
            pending_free(broker, pending);
            rk_broker_modules_drop(broker, number, is_final);
            broker->io.drop(broker->io.context, number, is_final);
        } else {
            start(broker, pending);
        }
    }
    return true;
}
