#include "rukund/runtime/calls.h"

#include "base/assert.h"
#include "rukund/auth/access.h"
#include "rukund/runtime/call_log.h"
#include "rukund/metrics/callers.h"
#include "rukund/runtime/documents.h"
#include "rukund/runtime/search.h"
#include "rukund/runtime/worker.h"

#include <stdarg.h>
#include <stdio.h>

struct slot {
    struct rk_call *call; /* NULL: free */
    uint32_t generation;
    uint32_t next_free;
};

static struct slot *slot_at(const struct rk_calls *calls, uint32_t place)
{
    return &RK_ARRAY_AT(&calls->slots, struct slot, place);
}

void rk_calls_init(struct rk_calls *calls)
{
    memset(calls, 0, sizeof(*calls));
    rk_list_init(&calls->held);
}

void rk_calls_fini(struct rk_calls *calls)
{
    rk_array_fini(&calls->slots);
    memset(calls, 0, sizeof(*calls));
}

uint32_t rk_calls_count(const struct rk_calls *calls)
{
    return calls->slot_count - calls->free_count;
}

static enum rk_status grow(struct rk_calls *calls)
{
    if (calls->slot_count == RK_CALLS_MAX) return RK_EBUSY;
    if (rk_array_reserve(&calls->slots, calls->slot_count + 1, sizeof(struct slot)) !=
        RK_OK)
        return RK_ENOMEM;
    calls->first_free = calls->slot_count++;
    calls->free_count = 1;
    *slot_at(calls, calls->first_free) = (struct slot){0};
    return RK_OK;
}

static enum rk_status add(struct rk_calls *calls, struct rk_call *call)
{
    if (calls->free_count == 0) {
        enum rk_status status = grow(calls);
        if (status != RK_OK) return status;
    }
    struct slot *slot = slot_at(calls, calls->first_free);
    slot->call = call;
    call->number = (uint64_t)slot->generation << 32 | (calls->first_free + 1);
    calls->first_free = slot->next_free;
    calls->free_count--;
    return RK_OK;
}

static struct rk_call *find(const struct rk_calls *calls, uint64_t number)
{
    uint32_t place = (uint32_t)number - 1;
    if (place >= calls->slot_count) return NULL;
    const struct slot *slot = slot_at(calls, place);
    return slot->generation == number >> 32 ? slot->call : NULL;
}

static void remove_call(struct rk_worker *worker, struct rk_call *call)
{
    struct rk_calls *calls = &worker->calls;
    uint32_t place = (uint32_t)call->number - 1;
    struct slot *slot = slot_at(calls, place);
    *slot =
        (struct slot){.generation = slot->generation + 1, .next_free = calls->first_free};
    calls->first_free = place;
    calls->free_count++;
    call->number = 0;
    worker->buffers.under_way -= call->size;
    rk_held_answer_free(call->held);
    call->held = NULL;
}

void rk_reply_problem(struct rk_reply *reply, enum rk_op op, enum rk_status status,
                      const char *field, const char *format, ...)
{
    va_list arguments;
    memset(reply, 0, sizeof(*reply));
    reply->op = op;
    reply->status = status;
    if (field != NULL) reply->field = rk_slice_of_string(field);
    va_start(arguments, format);
    (void)vsnprintf(reply->text, sizeof(reply->text), format, arguments);
    va_end(arguments);
}

void rk_calls_finish(struct rk_worker *worker, struct rk_call *call,
                     const struct rk_reply *reply)
{
    struct rk_reply named, seen;
    if (call->is_filtered || reply->status != RK_OK) {
        seen = *reply;
        /* First, so that filtering and masking see the text that the client gets. */
        rk_error_reword(&seen, &call->error_context);
        if (call->is_filtered) rk_access_filter(worker->access, call, &seen);
        rk_access_mask(worker->access, seen.text, strlen(seen.text));
        reply = &seen;
    }
    if (rk_op_info((enum rk_op)call->op)->is_noted)
        rk_access_note_end(worker->access, call, reply->status);
    if (rk_access_is_of_secrets(call->op)) {
        named = *reply;
        rk_access_finish(worker->access, call, &named);
        reply = &named;
    }
    bool is_stats = call->op == RK_OP_QUEUE_STATS || call->op == RK_OP_CACHE_STATS;
    if (is_stats && reply->status == RK_OK) {
        named = *reply;
        rk_buf_reset(&worker->scratch);
        worker->engine->print_durability(worker, &worker->scratch);
        named.durability = rk_buf_slice(&worker->scratch);
        reply = &named;
    }
    if (call->number != 0) remove_call(worker, call);
    rk_access_leave(call);
    uint64_t duration_us = rk_worker_us() - call->started_us;
    rk_metrics_call(&worker->metrics, (enum rk_door)call->door, (enum rk_op)call->op,
                    reply->status, duration_us);
    rk_caller_count(call->client, reply->status, duration_us, call->is_wait);
    rk_caller_count(call->login->who->caller, reply->status, duration_us, call->is_wait);
    rk_call_log_end(worker, call, reply);
    bool has_secret = rk_access_is_of_secrets(call->op);
    call->done(call, reply);
    if (has_secret) rk_access_forget(worker->access, call);
}

static bool refuse_right(struct rk_worker *worker, struct rk_call *call,
                         struct rk_request *request)
{
    struct rk_reply reply;
    bool is_allowed = rk_access_allows(worker->access, call, request, &reply);
    if (is_allowed && rk_access_is_of_secrets(request->op))
        is_allowed = rk_access_prepare(worker->access, call, request, &reply);
    if (is_allowed)
        is_allowed = rk_access_own(worker->access, call->login, request, &reply);
    if (is_allowed) is_allowed = rk_access_admit(worker->access, call, &reply);
    if (!is_allowed)
        rk_calls_finish(worker, call, &reply);
    else if (rk_op_info(request->op)->is_noted)
        rk_access_note(worker->access, call, request);
    return !is_allowed;
}

/* What the node answers or refuses by itself; true if it did. */
static bool answer_here(struct rk_worker *worker, struct rk_call *call,
                        const struct rk_request *request)
{
    struct rk_reply reply;
    if (request->op == RK_OP_CLUSTER_INFO) {
        rk_reply_problem(&reply, request->op, RK_OK, NULL, "%s", "");
        rk_buf_reset(&worker->scratch);
        rk_document_cluster(&worker->scratch, worker, false);
        reply.document.bytes = rk_buf_slice(&worker->scratch);
        reply.document.encoding = RK_ENCODING_JSON;
    } else if (worker->is_stopping) {
        rk_reply_problem(&reply, request->op, RK_EUNAVAILABLE, NULL,
                         "node %s is stopping; use another node", worker->config->name);
    } else if (rk_host_is_removed(worker->host)) {
        rk_reply_problem(&reply, request->op, RK_EUNAVAILABLE, NULL,
                         "node %s was removed from the cluster; use another node",
                         worker->config->name);
    } else if (!rk_search_answer(worker, request, &reply)) {
        return false;
    }
    rk_calls_finish(worker, call, &reply);
    return true;
}

/* The table bounds what the log can hold, the setting what this node takes. */
static bool refuse_size(struct rk_worker *worker, struct rk_call *call,
                        const struct rk_request *request)
{
    uint64_t bound = worker->config->max_value_bytes;
    const char *field = "value";
    size_t size = request->value.bytes.size;
    char item[32];
    for (uint32_t i = 0; size <= bound && i < request->message_count; i++) {
        size = request->messages[i].data.bytes.size;
        if (size <= bound) continue;
        (void)snprintf(item, sizeof(item), request->is_bulk ? "messages[%u].data" : "data",
                       i);
        field = item;
    }
    if (size <= bound) return false;
    struct rk_reply reply;
    rk_reply_problem(
        &reply, request->op, RK_ESIZE, field,
        "%s: %zu bytes exceeds the limit of %llu (--max-value-bytes); send a smaller value",
        field, size, (unsigned long long)bound);
    rk_calls_finish(worker, call, &reply);
    return true;
}

static uint64_t size_of(const struct rk_request *request)
{
    uint64_t size = request->value.bytes.size;
    for (uint32_t i = 0; i < request->message_count; i++)
        size += request->messages[i].data.bytes.size;
    return size >= RK_BUFFERS_REQUEST ? size : 0;
}

void rk_calls_start(struct rk_worker *worker, struct rk_call *call, enum rk_door door,
                    struct rk_request *request)
{
    RK_ASSERT(call->number == 0);
    call->door = (uint8_t)door;
    call->op = (uint8_t)request->op;
    call->is_wait = request->wait_ms > 0 || request->fill_ms > 0;
    call->started_us = rk_worker_us();
    rk_error_context_init(&call->error_context, request);
    rk_call_log_begin(worker, call, request);
    rk_worker_pace(worker, call->started_us);
    if (!worker->config->forward) request->forward = false;
    if (refuse_right(worker, call, request) || answer_here(worker, call, request) ||
        refuse_size(worker, call, request))
        return;

    enum rk_status status = add(&worker->calls, call);
    if (status != RK_OK) {
        struct rk_reply reply;
        rk_reply_problem(
            &reply, request->op, status, NULL,
            "cannot accept the request with %u requests in flight; retry later",
            rk_calls_count(&worker->calls));
        rk_calls_finish(worker, call, &reply);
        return;
    }
    call->size = size_of(request);
    worker->buffers.under_way += call->size;
    if (rk_access_is_delegated(worker->access, call))
        rk_access_delegate(worker->access, call, request);
    else
        worker->engine->call(worker, call->number, request);
}

void rk_calls_drop(struct rk_worker *worker, struct rk_call *call)
{
    if (call->number == 0) return;
    uint64_t number = call->number;
    if (rk_access_is_of_secrets(call->op)) rk_access_forget(worker->access, call);
    /* It may be done all the same. */
    if (rk_op_info((enum rk_op)call->op)->is_noted)
        rk_access_note_end(worker->access, call, RK_EUNKNOWN);
    rk_call_log_end(worker, call, NULL);
    remove_call(worker, call);
    rk_access_leave(call);
    worker->metrics.dropped++;
    worker->engine->drop(worker, number);
}

void rk_calls_tell(struct rk_worker *worker, const struct rk_request *request)
{
    /* No call has such a place, so its answer goes to nobody. */
    worker->engine->call(worker, ++worker->calls.told << 32 | UINT32_MAX, request);
}

void rk_calls_answer(struct rk_worker *worker, uint64_t number,
                     const struct rk_reply *reply)
{
    struct rk_call *call = find(&worker->calls, number);
    if (call != NULL && !rk_calls_hold(worker, call, reply))
        rk_calls_finish(worker, call, reply);
}

static void abort_call(struct rk_worker *worker, struct rk_call *call, const char *why)
{
    struct rk_reply reply;
    const struct rk_op_info *info = rk_op_info((enum rk_op)call->op);
    rk_reply_problem(&reply, (enum rk_op)call->op,
                     info->is_write ? RK_EUNKNOWN : RK_EUNAVAILABLE, NULL, "node %s %s",
                     worker->config->name, why);
    reply.outcome = info->is_write ? RK_OUTCOME_UNKNOWN : RK_OUTCOME_NOT_DONE;
    rk_calls_finish(worker, call, &reply);
}

void rk_calls_turn_away(struct rk_worker *worker)
{
    struct rk_calls *calls = &worker->calls;
    for (uint32_t i = 0; i < calls->slot_count && rk_calls_count(calls) > 0; i++) {
        struct rk_call *call = slot_at(calls, i)->call;
        if (call == NULL || call->held != NULL) continue;
        uint64_t number = call->number;
        abort_call(worker, call, "was removed from the cluster; use another node");
        worker->engine->drop(worker, number);
    }
}

void rk_calls_end(struct rk_worker *worker)
{
    struct rk_calls *calls = &worker->calls;
    for (uint32_t i = 0; i < calls->slot_count; i++) {
        struct rk_call *call = slot_at(calls, i)->call;
        if (call != NULL) abort_call(worker, call, "stopped before the request completed");
    }
}
