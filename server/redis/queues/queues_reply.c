#include "redis/queues/queues_internal.h"

#include <stdlib.h>

/* --- what scripts answer ----------------------------------------------------------- */

uint64_t rk_answer_number(const struct redisReply *reply, size_t at)
{
    if (at >= reply->elements) return 0;
    const struct redisReply *one = reply->element[at];
    return one->type == REDIS_REPLY_INTEGER && one->integer > 0 ? (uint64_t)one->integer
                                                                : 0;
}

struct rk_slice rk_answer_text(const struct redisReply *reply)
{
    if (reply->type != REDIS_REPLY_STRING) return RK_SLICE_EMPTY;
    return rk_slice_of(reply->str, reply->len);
}

struct rk_slice rk_answer_text_at(const struct redisReply *reply, size_t at)
{
    return at < reply->elements ? rk_answer_text(reply->element[at]) : RK_SLICE_EMPTY;
}

struct rk_value rk_answer_value(const struct redisReply *reply)
{
    struct rk_slice text = rk_answer_text(reply);
    if (text.size == 0) return (struct rk_value){.encoding = RK_ENCODING_NONE};
    return (struct rk_value){rk_slice_of(text.data + 1, text.size - 1), text.data[0]};
}

size_t rk_answer_rest(const struct redisReply *reply, size_t from)
{
    return reply->elements > from ? reply->elements - from : 0;
}

bool rk_answer_is(const struct redisReply *reply, enum rk_status status)
{
    return reply->elements >= RK_REPLY_END &&
           reply->element[RK_REPLY_STATUS]->type == REDIS_REPLY_INTEGER &&
           reply->element[RK_REPLY_STATUS]->integer == status;
}

static void refused(struct rk_ask *call, const struct redisReply *reply, int64_t status)
{
    struct rk_reply out = {.status = (enum rk_status)status};
    struct rk_slice text = rk_answer_text_at(reply, RK_REFUSAL_TEXT);
    out.field = rk_answer_text_at(reply, RK_REFUSAL_FIELD);
    if (status == RK_ENOENT && rk_slice_is_equal(out.field, RK_SLICE_LITERAL("topic")) &&
        rk_idle_look_up(call))
        return;
    /* Too many markers of job sets are no reason to evict results. */
    if (status == RK_EFULL && !rk_slice_is_equal(out.field, RK_SLICE_LITERAL("keep_ms")))
        rk_allowances_rejected(call->store, call->topic);
    if (text.size > sizeof(out.text) - 1) text.size = sizeof(out.text) - 1;
    if (text.size != 0) memcpy(out.text, text.data, text.size);
    if (status == RK_EFULL) out.retry_after_ms = 1000;
    if (status == RK_EFENCE) out.fence = rk_answer_number(reply, RK_REFUSAL_NUMBER);
    rk_ask_answer(call, &out);
}

bool rk_script_ok(struct rk_ask *call, const struct redisReply *reply)
{
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements < RK_REPLY_END ||
        reply->element[RK_REPLY_STATUS]->type != REDIS_REPLY_INTEGER) {
        rk_ask_fail(call, RK_EIO, NULL, "unexpected response from a Redis script");
        return false;
    }
    int64_t status = reply->element[RK_REPLY_STATUS]->integer;
    rk_topic_follow(call->store, call->topic, reply);
    if (status == RK_NEEDS_LISTING)
        rk_topic_list_first(call);
    else if (status == RK_NEEDS_HISTORY)
        rk_ask_again(call);
    else if (status == RK_NEEDS_WATCH && reply->elements == RK_UNWATCHED_END)
        rk_watch_first(call, reply);
    else if (status != RK_OK)
        refused(call, reply, status);
    return status == RK_OK;
}

/* --- messages ---------------------------------------------------------------------- */

/* u8 encoding, blob data, then as in the embedded engine's records: varint count of headers
 * and two blobs each; nothing if there are none. */
uint64_t rk_body_encode(struct rk_buf *out, const struct rk_message_in *in)
{
    rk_buf_u8(out, in->data.encoding);
    rk_buf_blob(out, in->data.bytes);
    size_t headers_at = out->size;
    if (in->headers.count != 0) rk_buf_varint(out, in->headers.count);
    for (uint32_t i = 0; i < in->headers.count; i++) {
        rk_buf_blob(out, in->headers.items[i].name);
        rk_buf_blob(out, in->headers.items[i].value);
    }
    return RK_STORE_COST(in->data.bytes.size + out->size - headers_at +
                         rk_stored_group_size(in) + in->tenant.size);
}

enum rk_status rk_body_decode(struct rk_value *data, struct rk_headers *headers,
                              struct rk_slice bytes, struct rk_arena *arena)
{
    struct rk_reader reader;
    rk_reader_init(&reader, bytes);
    data->encoding = rk_read_u8(&reader);
    data->bytes = rk_read_blob(&reader);
    if (data->encoding > RK_ENCODING_RAW) return RK_EPROTO;
    if (rk_reader_left(&reader) == 0) return rk_reader_check(&reader, true);
    uint64_t count = rk_read_varint(&reader);
    if (count > bytes.size) return RK_EPROTO;
    headers->items = rk_arena_calloc(arena, count + 1, sizeof(*headers->items));
    if (headers->items == NULL) return RK_ENOMEM;
    headers->count = (uint32_t)count;
    for (uint64_t i = 0; i < count; i++) {
        headers->items[i].name = rk_read_blob(&reader);
        headers->items[i].value = rk_read_blob(&reader);
    }
    return rk_reader_check(&reader, true);
}

static struct rk_slice state_text(struct rk_slice state, bool is_dead)
{
    if (rk_slice_is_equal(state, RK_SLICE_LITERAL("F")))
        return RK_SLICE_LITERAL("in_flight");
    if (rk_slice_is_equal(state, RK_SLICE_LITERAL("D"))) return RK_SLICE_LITERAL("delayed");
    return is_dead ? RK_SLICE_LITERAL("dead") : RK_SLICE_LITERAL("ready");
}

enum rk_status rk_message_read(const struct rk_ask *call, const struct redisReply *line,
                               bool is_delivery, bool is_dead, struct rk_delivery_out *out)
{
    if (line->type != REDIS_REPLY_ARRAY || line->elements <= RK_LINE_BODY) return RK_EPROTO;
    struct rk_store *store = call->store;
    bool has_failures = call->request.report_failures;
    struct rk_delivery_id id;
    char text[RK_DELIVERY_ID_SIZE];
    *out = (struct rk_delivery_out){
        .message_id = rk_answer_text_at(line, RK_LINE_ID),
        .attempt = (uint32_t)rk_answer_number(line, RK_LINE_ATTEMPT),
        .priority = (uint8_t)rk_answer_number(line, RK_LINE_PRIORITY),
        .group = rk_answer_text_at(line, RK_LINE_GROUP),
        .tenant = rk_answer_text_at(line, RK_LINE_TENANT),
        .unique_key = rk_answer_text_at(line, RK_LINE_UNIQUE),
    };
    if (line->elements > RK_LINE_STATE) {
        out->state = state_text(rk_answer_text_at(line, RK_LINE_STATE), is_dead);
        out->published_at = rk_answer_number(line, RK_LINE_PUBLISHED_AT);
        out->due_at = rk_answer_number(line, RK_LINE_DUE_AT);
        out->first_delivered_at = rk_answer_number(line, RK_LINE_FIRST_AT);
        out->deliveries = (uint32_t)rk_answer_number(line, RK_LINE_DELIVERIES);
        if (has_failures)
            out->failures = (uint32_t)rk_answer_number(line, RK_LINE_FAILURES);
        out->alone =
            (is_delivery || has_failures) && rk_answer_number(line, RK_LINE_ALONE) != 0;
        out->is_final = rk_answer_number(line, RK_LINE_IS_FINAL) != 0;
        out->last_attempt = out->is_final && out->alone;
    }
    out->id = out->message_id;
    enum rk_status status =
        rk_body_decode(&out->message, &out->headers, rk_answer_text_at(line, RK_LINE_BODY),
                       &store->replies);
    if (status == RK_OK) status = rk_line_reveal(out, is_delivery, &store->replies);
    if (status == RK_OK) status = rk_delivery_id_parse(&id, out->message_id);
    if (status != RK_OK || !is_delivery) return status;
    id.attempt = (uint32_t)rk_answer_number(line, RK_LINE_ATTEMPT);
    out->id =
        rk_arena_copy(&store->replies, rk_slice_of(text, rk_delivery_id_print(text, &id)));
    /* As the embedded engine: a delivery has the state that it is in. */
    out->state = RK_SLICE_LITERAL("in_flight");
    return out->id.data != NULL ? RK_OK : RK_ENOMEM;
}

void rk_ask_unreadable(struct rk_ask *call, enum rk_status status)
{
    if (status == RK_ENOMEM)
        rk_ask_fail(call, RK_ENOMEM, NULL, "out of memory");
    else
        rk_ask_fail(call, RK_EIO, NULL, "Redis returned a malformed message");
}

void rk_stats_read(const struct redisReply *reply, struct rk_topic_line *out)
{
    out->stats = (struct rk_topic_stats){
        .ready = rk_answer_number(reply, RK_INFO_READY),
        .delayed = rk_answer_number(reply, RK_INFO_DELAYED),
        .in_flight = rk_answer_number(reply, RK_INFO_IN_FLIGHT),
        .dead = rk_answer_number(reply, RK_INFO_DEAD),
        .bytes = rk_answer_number(reply, RK_INFO_BYTES),
        .published = rk_answer_number(reply, RK_INFO_PUBLISHED),
        .delivered = rk_answer_number(reply, RK_INFO_DELIVERED),
        .acked = rk_answer_number(reply, RK_INFO_ACKED),
        .failed = rk_answer_number(reply, RK_INFO_FAILED),
        .expired = rk_answer_number(reply, RK_INFO_EXPIRED),
        .paused = rk_answer_number(reply, RK_INFO_PAUSED) != 0,
        .outbox = rk_answer_number(reply, RK_INFO_OUTBOX),
        .outbox_bytes = rk_answer_number(reply, RK_INFO_OUTBOX_BYTES),
        .unrouted = rk_answer_number(reply, RK_INFO_UNROUTED),
        .subscriptions = rk_answer_number(reply, RK_INFO_SUBSCRIPTIONS),
        .tenants = rk_answer_number(reply, RK_INFO_TENANTS),
        .jobsets_open = rk_answer_number(reply, RK_INFO_SETS_OPEN),
        .jobsets_running = rk_answer_number(reply, RK_INFO_SETS_RUNNING),
        .plans = rk_answer_number(reply, RK_INFO_PLANS),
        .pauses = rk_answer_number(reply, RK_INFO_PAUSES),
        .resume_at = rk_answer_number(reply, RK_INFO_RESUME_AT),
        .dead_topic = rk_answer_text_at(reply, RK_INFO_DEAD_TOPIC),
    };
    size_t at = RK_INFO_END;
#define READ(FIELD, name, ...) out->stats.settings.name = rk_answer_number(reply, at++);
    RK_TOPIC_SETTINGS(READ)
    uint64_t now_ms = rk_answer_number(reply, RK_REPLY_TIME_US) / 1000;
    uint64_t since_ms = rk_answer_number(reply, RK_INFO_SINCE);
    out->oldest_ms = since_ms != 0 && since_ms < now_ms ? now_ms - since_ms : 0;
    since_ms = rk_answer_number(reply, RK_INFO_LIMITED_SINCE);
    out->limited_ms = since_ms != 0 && since_ms < now_ms ? now_ms - since_ms : 0;
    out->limited_tenant = rk_answer_text_at(reply, RK_INFO_LIMITED_TENANT);
    out->limit = rk_answer_text_at(reply, RK_INFO_LIMIT);
}
