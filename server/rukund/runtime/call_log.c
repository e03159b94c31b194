#include "rukund/runtime/call_log.h"

#include "base/alloc.h"
#include "rukund/runtime/services.h"

/* What the request said and the answer does not. */
struct rk_call_notes {
    char subject[RK_SUBJECT_MAX + 1];
    char trace[RK_TRACE_SIZE + 1];
};

/* Never the session ID, which is a credential. */
static struct rk_slice subject_of(const struct rk_request *request)
{
    const struct rk_slice names[] = {
        request->name,
        request->topic,
        request->key,
        request->cache,
        request->resource,
        request->to,
        request->resource_count > 0 ? request->resources[0].resource : RK_SLICE_EMPTY,
        request->ids.count > 0 ? request->ids.items[0] : RK_SLICE_EMPTY,
        request->keys.count > 0 ? request->keys.items[0] : RK_SLICE_EMPTY};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        if (names[i].size > 0) return names[i];
    return RK_SLICE_EMPTY;
}

bool rk_call_is_traced(const struct rk_services *services, enum rk_op op)
{
    return services->log->level == RK_LOG_DEBUG || rk_op_info(op)->is_noted;
}

void rk_call_log_begin(const struct rk_services *services, struct rk_call *call,
                       const struct rk_request *request)
{
    if (services->log->level != RK_LOG_DEBUG) return;
    call->notes = rk_calloc(1, sizeof(*call->notes));
    if (call->notes == NULL) return;
    rk_call_subject_put(call->notes->subject, services->access, subject_of(request));
    rk_call_trace_put(call->notes->trace, call, request);
}

/* Those that are handed out, each with the trace of who published it. */
static void log_messages(const struct rk_services *services, const struct rk_call *call,
                         const struct rk_reply *reply)
{
    char trace[RK_TRACE_SIZE + 1], id[RK_SUBJECT_MAX + 1];
    if (call->op != RK_OP_QUEUE_CONSUME || reply->status != RK_OK) return;
    for (uint32_t i = 0; i < reply->message_count; i++) {
        rk_trace_of_headers(trace, reply->messages[i].headers);
        if (trace[0] == '\0') continue;
        rk_call_subject_put(id, services->access, reply->messages[i].message_id);
        rk_log_event(services->log, RK_LOG_DEBUG, "message delivered",
                     RK_LOG_TEXT("name", call->notes->subject), RK_LOG_TEXT("id", id),
                     RK_LOG_TEXT("traceparent", trace));
    }
}

void rk_call_log_end(const struct rk_services *services, struct rk_call *call,
                     const struct rk_reply *reply)
{
    struct rk_call_notes *notes = call->notes;
    if (notes == NULL) return;
    const struct rk_who *who = call->login->who;
    const char *answer = reply == NULL            ? "none: the client disconnected"
                         : reply->status == RK_OK ? "ok"
                                                  : rk_status_text(reply->status);
    char client[RK_SUBJECT_MAX + 1];
    rk_call_subject_put(client, services->access,
                        rk_slice_of_string(call->client != NULL ? call->client->name : ""));
    const struct rk_log_field fields[] = {
        RK_LOG_TEXT("operation", rk_op_info((enum rk_op)call->op)->name),
        RK_LOG_TEXT("name", notes->subject),
        RK_LOG_TEXT("client", client),
        RK_LOG_TEXT("token", who->name),
        RK_LOG_TEXT("answer", answer),
        RK_LOG_NUMBER("us", rk_clock_us() - call->started_us),
        RK_LOG_TEXT("traceparent", notes->trace)};
    size_t count = sizeof(fields) / sizeof(fields[0]);
    rk_log_write(services->log, RK_LOG_DEBUG, "call", fields,
                 notes->trace[0] != '\0' ? count : count - 1);
    if (reply != NULL) log_messages(services, call, reply);
    rk_free(notes);
    call->notes = NULL;
}
