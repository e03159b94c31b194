#include "rukund/runtime/call_log.h"

#include "base/alloc.h"
#include "base/token.h"
#include "rukund/auth/access.h"
#include "rukund/metrics/callers.h"
#include "rukund/runtime/worker.h"

/* What the request said and the answer does not. */
struct rk_call_notes {
    char subject[RK_SUBJECT_MAX + 1];
    char trace[RK_TRACE_SIZE + 1];
};

struct rk_slice rk_call_subject(const struct rk_request *request)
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

/* Masked before it is cut short, which could make a secret unrecognizable. */
void rk_call_subject_put(char out[RK_SUBJECT_MAX + 1], const struct rk_access *access,
                         struct rk_slice subject)
{
    uint8_t text[RK_NAME_MAX];
    size_t whole = subject.size < sizeof(text) ? subject.size : sizeof(text);
    size_t size = whole < RK_SUBJECT_MAX ? whole : RK_SUBJECT_MAX;
    out[0] = '\0';
    if (whole == 0) return;
    memcpy(text, subject.data, whole);
    rk_access_mask(access, text, whole);
    (void)rk_token_mask(text, whole);
    while (size > 0 && size < whole && (text[size] & 0xc0) == 0x80)
        size--;
    memcpy(out, text, size);
    out[size] = '\0';
}

static bool is_hex(const uint8_t *text, size_t size)
{
    for (size_t i = 0; i < size; i++)
        if (strchr("0123456789abcdef", text[i]) == NULL || text[i] == '\0') return false;
    return true;
}

/* Later versions of the standard begin with the same fields. */
static void trace_put(char out[RK_TRACE_SIZE + 1], struct rk_slice text)
{
    static const uint8_t parts[] = {2, 32, 16, 2};
    size_t at = 0;
    out[0] = '\0';
    if (text.size < RK_TRACE_SIZE) return;
    for (size_t i = 0; i < sizeof(parts); i++) {
        if (!is_hex(text.data + at, parts[i])) return;
        at += parts[i];
        if (at < text.size && text.data[at++] != '-') return;
    }
    memcpy(out, text.data, RK_TRACE_SIZE);
    out[RK_TRACE_SIZE] = '\0';
}

static struct rk_slice trace_of(struct rk_headers headers)
{
    for (uint32_t i = 0; i < headers.count; i++)
        if (rk_slice_is_equal(headers.items[i].name, RK_SLICE_LITERAL("traceparent")))
            return headers.items[i].value;
    return RK_SLICE_EMPTY;
}

bool rk_call_is_traced(const struct rk_worker *worker, enum rk_op op)
{
    return worker->log.level == RK_LOG_DEBUG || rk_op_info(op)->is_noted;
}

void rk_call_trace_put(char out[RK_TRACE_SIZE + 1], const struct rk_call *call,
                       const struct rk_request *request)
{
    struct rk_slice text = RK_SLICE_EMPTY;
    if (request->message_count > 0) text = trace_of(request->messages[0].headers);
    if (text.size == 0 && call->trace != NULL) text = rk_slice_of_string(call->trace);
    trace_put(out, text);
}

void rk_call_log_begin(struct rk_worker *worker, struct rk_call *call,
                       const struct rk_request *request)
{
    if (worker->log.level != RK_LOG_DEBUG) return;
    call->notes = rk_calloc(1, sizeof(*call->notes));
    if (call->notes == NULL) return;
    rk_call_subject_put(call->notes->subject, worker->access, rk_call_subject(request));
    rk_call_trace_put(call->notes->trace, call, request);
}

/* Those that are handed out, each with the trace of who published it. */
static void log_messages(struct rk_worker *worker, const struct rk_call *call,
                         const struct rk_reply *reply)
{
    char trace[RK_TRACE_SIZE + 1], id[RK_SUBJECT_MAX + 1];
    if (call->op != RK_OP_QUEUE_CONSUME || reply->status != RK_OK) return;
    for (uint32_t i = 0; i < reply->message_count; i++) {
        trace_put(trace, trace_of(reply->messages[i].headers));
        if (trace[0] == '\0') continue;
        rk_call_subject_put(id, worker->access, reply->messages[i].message_id);
        rk_log_event(&worker->log, RK_LOG_DEBUG, "message delivered",
                     RK_LOG_TEXT("name", call->notes->subject), RK_LOG_TEXT("id", id),
                     RK_LOG_TEXT("traceparent", trace));
    }
}

void rk_call_log_end(struct rk_worker *worker, struct rk_call *call,
                     const struct rk_reply *reply)
{
    struct rk_call_notes *notes = call->notes;
    if (notes == NULL) return;
    const struct rk_who *who = call->login->who;
    const char *answer = reply == NULL            ? "none: the client disconnected"
                         : reply->status == RK_OK ? "ok"
                                                  : rk_status_text(reply->status);
    char client[RK_SUBJECT_MAX + 1];
    rk_call_subject_put(client, worker->access,
                        rk_slice_of_string(call->client != NULL ? call->client->name : ""));
    const struct rk_log_field fields[] = {
        RK_LOG_TEXT("operation", rk_op_info((enum rk_op)call->op)->name),
        RK_LOG_TEXT("name", notes->subject),
        RK_LOG_TEXT("client", client),
        RK_LOG_TEXT("token", who->name),
        RK_LOG_TEXT("answer", answer),
        RK_LOG_NUMBER("us", rk_worker_us() - call->started_us),
        RK_LOG_TEXT("traceparent", notes->trace)};
    size_t count = sizeof(fields) / sizeof(fields[0]);
    rk_log_write(&worker->log, RK_LOG_DEBUG, "call", fields,
                 notes->trace[0] != '\0' ? count : count - 1);
    if (reply != NULL) log_messages(worker, call, reply);
    rk_free(notes);
    call->notes = NULL;
}
