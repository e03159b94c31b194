/* call.c - the callers' side of a call: build, hand over, wait, decode. */
#include "call/drive.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/alloc.h"
#include "base/slot.h"
#include "net/envelope.h"
#include "util/unwind.h"

enum { SPARE_KEPT_MS = 1000 };

/* Removes the header of a msgpack map, because more fields join its entries when it is
 * sent.
 */
static enum rk_status remove_header(struct rk_buf *map, uint32_t *count)
{
    if (map->size == 0) return RK_ENOMEM;
    struct rk_slice pairs = rk_buf_slice(map);
    if (!rk_take_header(&pairs, RK_IN_MAP, count)) return RK_EPROTO;
    memmove(map->data, pairs.data, pairs.size);
    map->size = pairs.size;
    return RK_OK;
}

/* Why the request has no msgpack form: the first value that is not what it is said to be.
 */
static enum rk_status explain(const struct rk_request *request, enum rk_status status,
                              rukun_error *err)
{
    struct rk_api_error problem;
    char name[32] = "value";
    struct rk_value value = request->value;
    for (uint32_t i = 0; i <= request->message_count; i++) {
        if (value.encoding != RK_ENCODING_NONE && rk_value_check(value, &problem) != RK_OK)
            return rk_error_set(err, problem.status, "%s: %s", name, problem.text);
        if (i == request->message_count) break;
        value = request->messages[i].data;
        (void)snprintf(name, sizeof(name),
                       request->op == RK_OP_QUEUE_ACK ? "publish[%u]"
                       : request->is_bulk             ? "messages[%u]"
                                                      : "message",
                       i);
    }
    if (status == RK_ESIZE)
        return rk_error_set(err, status,
                            "request exceeds the limit of %d bytes; send less at once",
                            RK_MSGPACK_MAX);
    return rk_error_set(err, status, "request cannot be encoded");
}

static enum rk_status fields_fill(struct rk_call *call, const struct rk_request *request,
                                  rukun_error *err)
{
    struct rk_buf *map = &call->fields;
    (void)rk_request_to_msgpack_exact(map, request);
    enum rk_status status = rk_buf_check(map);
    if (status == RK_OK) {
        call->depth = rk_msgpack_depth(rk_buf_slice(map));
        status =
            call->depth == UINT32_MAX ? RK_ESIZE : remove_header(map, &call->field_count);
    }
    return status == RK_OK ? RK_OK : explain(request, status, err);
}

static enum rk_status fields_fill_without_wait(struct rk_call *call,
                                               const struct rk_request *request,
                                               rukun_error *err)
{
    struct rk_request rest = *request;
    rest.wait_ms = 0;
    RK_UNSET(&rest, WAIT_MS);
    return fields_fill(call, &rest, err);
}

static _Thread_local uint64_t thread_deadline_ms; /* 0: the client's counts */
static _Thread_local rukun_retry thread_retry;

uint64_t rukun_deadline_use(uint64_t deadline_ms)
{
    uint64_t before = thread_deadline_ms;
    thread_deadline_ms = deadline_ms;
    return before;
}

rukun_retry rukun_retry_use(rukun_retry retry)
{
    rukun_retry before = thread_retry;
    thread_retry = retry;
    return before;
}

uint64_t rk_deadline_ms(const struct rukun_client *client)
{
    return thread_deadline_ms != 0 ? thread_deadline_ms : client->default_deadline_ms;
}

static uint64_t later(uint64_t time_ms, uint64_t span_ms)
{
    return span_ms < UINT64_MAX - time_ms ? time_ms + span_ms : UINT64_MAX;
}

static void times_set(struct rk_call *call, uint64_t wait_ms)
{
    call->ends_if_full = thread_retry == RUKUN_RETRY_UNTIL_FULL;
    call->retry = call->ends_if_full ? RUKUN_RETRY_UNTIL_SETTLED : thread_retry;
    if (call->retry == RUKUN_RETRY_UNTIL_SETTLED &&
        (thread_deadline_ms != 0 || !rk_op_settles(call->op)))
        call->retry = RUKUN_RETRY_UNTIL_DEADLINE;
    call->connect_ms = rk_deadline_ms(call->client);
    call->started_ms = rk_now_ms();
    call->wait_until_ms = later(call->started_ms, wait_ms > 0 ? wait_ms : call->wait_ms);
    call->deadline_ms = call->retry == RUKUN_RETRY_UNTIL_SETTLED
                            ? UINT64_MAX
                            : later(later(call->started_ms, wait_ms), call->connect_ms);
}

static struct rk_slice subject_of(const struct rk_request *request)
{
    if (request->op == RK_OP_QUEUE_CONSUME) return request->topic;
    bool has_id = rk_op_settles(request->op) && request->ids.count == 1;
    return has_id ? request->ids.items[0] : RK_SLICE_EMPTY;
}

struct rk_call *rk_call_alloc(struct rukun_client *client, enum rk_op op,
                              struct rk_slice subject)
{
    struct rk_call *call = rk_calloc(1, sizeof(*call) + subject.size + 1);
    if (call == NULL) return NULL;
    if (subject.size > 0) memcpy(call->subject, subject.data, subject.size);
    call->client = client;
    rk_client_retain(client);
    rk_buf_init(&call->fields);
    rk_buf_init(&call->body);
    call->op = op;
    return call;
}

enum rk_status rk_call_new(struct rk_call **out, struct rukun_client *client,
                           struct rk_request *request, uint64_t wait_ms, rukun_error *err)
{
    *out = NULL;
    struct rk_api_error problem;
    memset(&problem, 0, sizeof(problem));
    enum rk_status status = rk_request_check(request, &problem);
    if (status != RK_OK) {
        problem.status = status;
        return rk_error_of_api(err, &problem);
    }
    const struct rk_op_info *info = rk_op_info(request->op);
    struct rk_call *call = rk_call_alloc(client, request->op, subject_of(request));
    if (call == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    call->is_write = info->is_write || request->op == RK_OP_LIMIT_TAKE;
    call->is_wait = request->wait_ms > 0 || request->fill_ms > 0;
    call->wait_ms = request->wait_ms;
    times_set(call, wait_ms);
    status = call->wait_ms > 0 ? fields_fill_without_wait(call, request, err)
                               : fields_fill(call, request, err);
    if (status == RK_OK && call->is_write && rk_turns_init(call, request) != RK_OK)
        status = rk_error_set(err, RK_ENOMEM, "out of memory");
    if (status != RK_OK) {
        rk_call_free(call);
        return status;
    }
    pthread_mutex_lock(&client->lock);
    call->group = rk_topology_group(client, request, info);
    if (request->topics.count > 0)
        call->preferred_group =
            client->topology->slots[rk_slot_of_topic(request->topics.items[0])];
    call->switches = client->topology->switches;
    client->calls->features->created(call, request);
    rk_call_number(call);
    pthread_mutex_unlock(&client->lock);
    *out = call;
    return RK_OK;
}

bool rk_call_request(struct rk_request *out, const struct rk_call *call,
                     struct rk_arena *arena)
{
    uint32_t count = call->field_count;
    const uint8_t map16[] = {0xde, (uint8_t)(count >> 8), (uint8_t)count};
    size_t size = sizeof(map16) + call->fields.size;
    uint8_t *body = rk_arena_alloc(arena, size);
    if (body == NULL) return false;
    memcpy(body, map16, sizeof(map16));
    memcpy(body + sizeof(map16), call->fields.data, call->fields.size);
    struct rk_api_error problem;
    return rk_request_from_msgpack(out, call->op, rk_slice_of(body, size), arena,
                                   &problem) == RK_OK;
}

/* (lock) */
static void keep_body(struct rk_call *call)
{
    struct rk_calls *calls = call->client->calls;
    struct rk_buf older = calls->spare_body;
    calls->spare_body = call->body;
    calls->spare_until_ms = rk_now_ms() + SPARE_KEPT_MS;
    call->body = older;
}

void rk_call_free(struct rk_call *call)
{
    if (call == NULL) return;
    struct rukun_client *client = call->client;
    /* In the child of a fork: a thread that is not here may have had the lock. */
    if (rk_client_check(client, NULL) != RK_OK) return;
    client->calls->features->freed(call);
    pthread_mutex_lock(&client->lock);
    rk_list_remove(&call->open.link);
    if (call->body.capacity >= RK_CALL_LARGE && !client->is_closed) keep_body(call);
    pthread_mutex_unlock(&client->lock);
    rk_turns_fini(&call->turns);
    rk_buf_fini(&call->fields);
    rk_buf_fini(&call->body);
    rk_free(call);
    rk_client_release(client);
}

bool rk_call_try_submit(struct rk_call *call)
{
    struct rukun_client *client = call->client;
    pthread_mutex_lock(&client->lock);
    if (client->is_closed) {
        pthread_mutex_unlock(&client->lock);
        return false;
    }
    struct rk_calls *calls = client->calls;
    struct rk_list *list = call->is_batched ? &calls->batched.calls : &calls->submitted;
    if (call->ends_hold) calls->batched.held_until_ms = 0;
    bool is_held = call->is_batched && calls->batched.held_until_ms != 0;
    bool is_first = (rk_list_is_empty(list) || call->ends_hold) && !is_held &&
                    !client->drive.is_starting;
    rk_list_push_back(list, &call->submit);
    if (call->has_caller && client->drive.callers == 0) /* a non-blocking call */
        atomic_store(&client->drive.has_lone_caller, false);
    pthread_mutex_unlock(&client->lock);
    if (is_first) rk_client_wake(client);
    return true;
}

void rk_call_submit(struct rk_call *call)
{
    if (!rk_call_try_submit(call)) rk_io_finish(call, RK_ECLOSED, "client is closed");
}

void rk_call_abandon(struct rk_call *call)
{
    bool is_known = call->is_abandoned;
    call->is_abandoned = true;
    if (!call->is_done && !is_known)
        rk_list_push_back(&call->client->calls->abandoned, &call->abandon);
}

bool rk_call_has_wait_left(const struct rk_call *call)
{
    return call->wait_until_ms > later(call->started_ms, call->wait_ms) &&
           call->wait_until_ms > rk_now_ms();
}

void rk_call_again(struct rk_call *call)
{
    struct rukun_client *client = call->client;
    uint64_t now = rk_now_ms();
    call->started_ms = now;
    call->was_sent = false;
    call->attempts = 0;
    call->unsure_count = 0;
    call->retry_ms = 0;
    call->last_status = RK_OK;
    call->last_text[0] = '\0';
    rk_buf_reset(&call->body);
    pthread_mutex_lock(&client->lock);
    call->is_done = false;
    bool is_abandoned = call->is_abandoned; /* as it ended */
    if (is_abandoned) rk_list_push_back(&client->calls->abandoned, &call->abandon);
    rk_call_number(call);
    client->calls->features->repeated(call);
    pthread_mutex_unlock(&client->lock);
    rk_io_queue(call);
    if (is_abandoned) rk_client_wake(client);
}

static void left_done(struct rk_call *call, void *context);

/* The call keeps its number, so the cluster applies it at most once. */
bool rk_call_resume(struct rk_call *call)
{
    if (call == NULL || !call->is_resumable) return false;
    struct rukun_client *client = call->client;
    bool is_unanswered = call->status == RK_ECANCELLED || call->status == RK_EUNKNOWN ||
                         call->status == RK_EUNAVAILABLE || call->status == RK_ECONNECT;
    bool is_token_late = call->status == RK_EAUTH && rk_token_may_be_late(client);
    if (!is_unanswered && !is_token_late) return false;
    pthread_mutex_lock(&client->lock);
    call->is_resumable = call->is_done = call->has_caller = false;
    call->is_abandoned = false;
    call->waiter = NULL;
    client->calls->features->repeated(call);
    pthread_mutex_unlock(&client->lock);
    call->started_ms = rk_now_ms();
    rk_call_start_persistent(call, left_done, NULL);
    return true;
}

/* Ends a cancelled call. Messages or a fill token that arrived meanwhile are released. */
static void left_done(struct rk_call *call, void *context)
{
    (void)context;
    if (rk_call_resume(call)) return;
    if (call->status == RK_OK && !call->is_problem)
        call->client->calls->features->discarded(call);
    rk_call_free(call);
}

/* (lock) */
static void end_waiting(const struct rk_call *call)
{
    if (!call->leaves_with_next) rk_drive_end(call->client);
}

/* (lock) The caller stops waiting, and the I/O thread frees the call. Unlocks. */
static void leave(struct rk_call *call, const struct rk_latch *waiter)
{
    struct rukun_client *client = call->client;
    bool is_done = waiter->is_done;
    end_waiting(call);
    call->waiter = NULL;
    call->done = left_done;
    rk_call_abandon(call);
    pthread_mutex_unlock(&client->lock);
    if (is_done)
        left_done(call, NULL);
    else
        rk_client_wake(client);
}

struct waiting {
    struct rk_call *call;
    struct rk_latch waiter;
};

static void leave_unwound(void *context)
{
    struct waiting *waiting = context;
    pthread_mutex_lock(&waiting->call->client->lock);
    leave(waiting->call, &waiting->waiter);
}

static enum rk_status run(struct rk_call *call, rukun_error *err)
{
    struct rukun_client *client = call->client;
    struct waiting waiting = {.call = call};
    call->waiter = &waiting.waiter;
    call->has_caller = true;
    pthread_mutex_lock(&client->lock);
    uint64_t interrupts = client->interrupts;
    pthread_mutex_unlock(&client->lock);
    /* A driving caller returns only with the response, so nothing could join its ack. An
     * ack that leaves with the next call lets that call drive. */
    bool is_driving = !call->leaves_with_next && rk_drive_begin(client);
    if (is_driving && call->meanwhile != NULL) call->ends_hold = true;
    rk_call_submit(call);
    if (is_driving) rk_drive_run(client, call, &waiting.waiter);
    RK_GUARD(guard, leave_unwound, &waiting);
    if (call->meanwhile != NULL) call->meanwhile(call->meanwhile_context);
    rk_cancel_point();
    pthread_mutex_lock(&client->lock);
    bool is_undoable = call->op == RK_OP_QUEUE_CONSUME || rk_call_is_fill(call);
    bool is_taken = rk_latch_wait(&waiting.waiter, client, interrupts, is_undoable);
    rk_guard_dismiss(&guard);
    if (is_taken) {
        end_waiting(call);
        pthread_mutex_unlock(&client->lock);
        return RK_OK;
    }
    bool is_unknown = call->was_sent || call->is_resumable;
    leave(call, &waiting.waiter);
    (void)rk_error_set(err, RK_ECANCELLED, "cancelled by the caller");
    if (is_unknown) rk_error_set_unknown(err);
    return RK_ECANCELLED;
}

/* What this client has seen: later reads are not older. */
static void position_take(struct rukun_client *client, const struct rk_reply *reply)
{
    struct rk_position_item one;
    struct rk_position position = rk_reply_position(reply, &one);
    if (position.history == 0) return;
    pthread_mutex_lock(&client->lock);
    if (client->calls->position_history != reply->position_history) {
        memset(client->calls->positions, 0, sizeof(client->calls->positions));
        client->calls->position_history = reply->position_history;
    }
    for (uint32_t i = 0; i < position.count; i++) {
        if (position.items[i].group >= RK_GROUPS_MAX) continue;
        uint64_t *at = &client->calls->positions[position.items[i].group];
        if (position.items[i].index > *at) *at = position.items[i].index;
    }
    pthread_mutex_unlock(&client->lock);
}

/* Whether this rejection comes from applying the request. The cluster gives every attempt
 * under one number the same result, so it also covers earlier attempts. Any other error,
 * such as a revoked token or a full node, describes the last attempt only. */
static bool is_result_of_apply(enum rk_status status)
{
    switch (status) {
    case RK_EEXIST:
    case RK_EHELD:
    case RK_ETIMEOUT:
    case RK_EDEADLOCK:
    case RK_ENOTOWNER:
    case RK_ESTALE:
    case RK_EGONE:
    case RK_ESESSION:
    case RK_EVERSION:
    case RK_EFENCE:
    case RK_EVOID:
    case RK_EPAUSED: return true;
    default: return false;
    }
}

enum rk_status rk_call_decode(struct rk_call *call, struct rk_arena *arena,
                              struct rk_reply *reply)
{
    memset(reply, 0, sizeof(*reply));
    reply->op = call->op;
    if (call->status != RK_OK) {
        reply->status = call->status;
        (void)snprintf(reply->text, sizeof(reply->text), "%s", call->text);
        reply->outcome =
            call->status == RK_EUNKNOWN ? RK_OUTCOME_UNKNOWN : RK_OUTCOME_NOT_DONE;
    } else {
        enum rk_status status = rk_reply_from_msgpack(reply, call->op, call->is_problem,
                                                      rk_buf_slice(&call->body), arena);
        if (status != RK_OK) return status;
        position_take(call->client, reply);
    }
    if (reply->status != RK_OK && call->is_write && call->unsure_count > 0 &&
        !is_result_of_apply(reply->status))
        reply->outcome = RK_OUTCOME_UNKNOWN;
    call->client->calls->features->decoded(call, reply);
    return RK_OK;
}

enum rk_status rk_call_value(const struct rukun_client *client, struct rk_value *value,
                             struct rk_arena *arena)
{
    bool is_document =
        value->encoding == RK_ENCODING_JSON || value->encoding == RK_ENCODING_MSGPACK;
    if (!is_document || value->encoding == client->values) return RK_OK;
    struct rk_value converted;
    enum rk_status status = rk_value_convert(&converted, *value, client->values, arena);
    if (status == RK_OK) *value = converted;
    return status == RK_ECONVERT ? RK_OK : status;
}

enum rk_status rk_call_terminate(struct rk_call *call, struct rk_slice *bytes,
                                 struct rk_arena *arena)
{
    uintptr_t offset = (uintptr_t)bytes->data - (uintptr_t)call->body.data;
    if (call->op == RK_OP_CACHE_GET && offset < call->body.size &&
        offset + bytes->size < call->body.capacity) {
        call->body.data[offset + bytes->size] = '\0';
        return RK_OK;
    }
    uint8_t *copy = rk_arena_alloc(arena, bytes->size + 1);
    if (copy == NULL) return RK_ENOMEM;
    if (bytes->size != 0) memcpy(copy, bytes->data, bytes->size);
    copy[bytes->size] = '\0';
    bytes->data = copy;
    return RK_OK;
}

rukun_status rukun_message_check(const rukun_message *message, rukun_error *err)
{
    if (message == NULL || (message->data == NULL && message->size != 0) ||
        message->encoding < RUKUN_JSON || message->encoding > RUKUN_RAW)
        return (rukun_status)rk_error_set(err, RK_EINVAL,
                                          "message is NULL or has an invalid encoding");
    struct rk_api_error problem;
    struct rk_value value = {rk_slice_of(message->data, message->size),
                             (uint8_t)message->encoding};
    if (rk_value_check(value, &problem) == RK_OK) return RUKUN_OK;
    return (rukun_status)rk_error_of_api(err, &problem);
}

enum rk_status rk_error_of_reply(rukun_error *err, const struct rk_call *call,
                                 const struct rk_reply *reply)
{
    enum rk_status status = reply->status;
    (void)rk_error_set(err, status, "%s",
                       reply->text[0] != '\0' ? reply->text
                                              : rk_status_info(status)->title);
    if (err == NULL) return status;
    err->request_id = call->open.seq;
    err->outcome =
        reply->outcome == RK_OUTCOME_UNKNOWN ? RUKUN_OUTCOME_UNKNOWN : RUKUN_NOT_DONE;
    err->retry_after_ms = reply->retry_after_ms;
    (void)snprintf(err->node, sizeof(err->node), "%s", call->last_node);
    (void)snprintf(err->field, sizeof(err->field), "%.*s", (int)reply->field.size,
                   (const char *)reply->field.data);
    return status;
}

enum rk_status rk_call_result(struct rk_call *call, struct rk_arena *arena,
                              struct rk_reply *reply, rukun_error *err)
{
    enum rk_status status = rk_call_decode(call, arena, reply);
    if (status == RK_OK && reply->status == RK_OK) return RK_OK;
    if (status == RK_OK) {
        status = rk_error_of_reply(err, call, reply);
        if (status == RK_EAUTH && err != NULL)
            err->retryable = rk_token_may_be_late(call->client);
        return status;
    }
    (void)rk_error_set(err, status, "cannot decode the node's response");
    if (call->is_write) rk_error_set_unknown(err);
    return status;
}

static enum rk_status finish(struct rk_call *call, struct rk_arena *arena,
                             struct rk_reply *reply, rukun_error *err)
{
    enum rk_status status = run(call, err);
    if (status != RK_OK) return status; /* abandoned: not ours any more */
    status = rk_call_result(call, arena, reply, err);
    if (status == RK_OK) return RK_OK;
    if (rk_call_resume(call))
        rk_error_set_unknown(err);
    else
        rk_call_free(call);
    return status;
}

enum rk_status rk_call_wait(struct rk_call *call, struct rk_arena *arena,
                            struct rk_reply *reply, rukun_error *err)
{
    struct rukun_client *client = call->client;
    if (client->on_call == NULL) return finish(call, arena, reply, err);
    enum rk_op op = call->op;
    uint64_t began_us = rk_hook_begin_call(call);
    rukun_error own;
    enum rk_status status = finish(call, arena, reply, &own);
    if (status != RK_OK) rk_error_copy(err, &own);
    int state = rk_cancel_disable(); /* the result may hold jobs or a fill token */
    rk_hook_report(client, op, began_us, status, &own);
    rk_cancel_restore(state);
    return status;
}

enum rk_status rk_call_wait_numbers(struct rk_call *call, struct rk_reply *reply,
                                    rukun_error *err)
{
    struct rk_arena arena;
    rk_arena_init(&arena);
    enum rk_status status = rk_call_wait(call, &arena, reply, err);
    if (status == RK_OK) rk_call_free(call);
    rk_arena_fini(&arena);
    return status;
}

enum rk_status rk_call_wait_status(struct rk_call *call, rukun_error *err)
{
    struct rk_reply reply;
    return rk_call_wait_numbers(call, &reply, err);
}

enum rk_status rk_call_run(struct rk_call **out, struct rukun_client *client,
                           struct rk_request *request, uint64_t wait_ms,
                           struct rk_arena *arena, struct rk_reply *reply, rukun_error *err)
{
    *out = NULL;
    struct rk_call *call = NULL;
    enum rk_status status = rk_call_new(&call, client, request, wait_ms, err);
    if (status != RK_OK) return status;
    status = rk_call_wait(call, arena, reply, err);
    if (status == RK_OK) *out = call;
    return status;
}

/* The call is the library's own, whatever the thread has set for its calls. */
static void start(struct rk_call *call, uint64_t deadline_ms, rk_call_done done,
                  void *context)
{
    call->deadline_ms = deadline_ms;
    call->retry = RUKUN_RETRY_UNTIL_DEADLINE;
    call->done = done;
    call->done_context = context;
    rk_call_submit(call);
}

void rk_call_start_background(struct rk_call *call, rk_call_done done, void *context)
{
    start(call, call->started_ms + call->client->default_deadline_ms, done, context);
}

void rk_call_start_persistent(struct rk_call *call, rk_call_done done, void *context)
{
    start(call, UINT64_MAX, done, context);
}

enum rk_status rk_call_background(struct rukun_client *client, struct rk_request *request,
                                  rk_call_done done, void *context)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_call_new(&call, client, request, 0, NULL);
    if (status == RK_OK) rk_call_start_background(call, done, context);
    return status;
}
