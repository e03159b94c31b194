/* The operations on the routes and outboxes of one topic. See queue_relay.lua. */
#include "redis/queues/queues_internal.h"

/* --- waking the relay --- */

void rk_outbox_wake(struct rk_store *store, struct rk_slice topic, struct rk_slice to)
{
    if (store->io.outbox != NULL &&
        store->io.leads(store->io.context, rk_slot_of_topic(topic)))
        store->io.outbox(store->io.context, topic, to);
}

/* Takes a NUL and the name after it. */
static struct rk_slice name_take(struct rk_slice *rest)
{
    size_t end = 1;
    while (end < rest->size && rest->data[end] != '\0')
        end++;
    struct rk_slice name = rk_slice_of(rest->data + 1, end - 1);
    *rest = rk_slice_of(rest->data + end, rest->size - end);
    return name;
}

void rk_outbox_announced(struct rk_store *store, struct rk_slice payload)
{
    struct rk_slice topic = name_take(&payload);
    while (topic.size != 0 && payload.size != 0) {
        struct rk_slice to = name_take(&payload);
        if (to.size != 0) rk_outbox_wake(store, topic, to);
    }
}

/* --- routes --- */

static void routes_stored(struct rk_ask *call, const struct redisReply *reply)
{
    if (!rk_script_ok(call, reply)) return;
    if (rk_answer_number(reply, RK_RESULT_VALUE) != 0)
        rk_topic_changed(call->store, call->topic);
    rk_ask_answer(call, &(struct rk_reply){.ok = true});
}

void rk_routes_start(struct rk_ask *call)
{
    const struct rk_request *request = &call->request;
    struct rk_routes routes;
    struct rk_args args;
    enum rk_status status = rk_routes_decode(&routes, request->value.bytes, &call->arena);
    if (status == RK_ENOMEM) {
        rk_ask_fail(call, status, NULL, "out of memory");
        return;
    }
    if (status != RK_OK) {
        rk_ask_fail(call, RK_EINVAL, "value", "the routes are malformed");
        return;
    }
    rk_args_begin(&args, call, "routes", RK_ROUTING_END, 0);
    rk_args_made(&args, call, call->topic);
    rk_args_number(&args, RK_ROUTING_VERSION, request->number);
    rk_args_set(&args, RK_ROUTING_ENCODED, request->value.bytes);
    rk_args_set(&args, RK_ROUTING_DEAD_TOPIC, routes.dead_topic);
    rk_args_number(&args, RK_ROUTING_COUNT, routes.count);
    rk_args_eval(&args, call, RK_SCRIPT_RELAY, NULL, routes_stored);
}

/* --- reading --- */

/* A decimal number and the byte after it. Unless `end` is NULL, that can also be a plus. */
static uint64_t number_take(struct rk_reader *reader, uint8_t *end)
{
    uint64_t number = 0;
    uint8_t byte;
    while ((byte = rk_read_u8(reader)) >= '0' && byte <= '9')
        number = number * 10 + (uint8_t)(byte - '0');
    if (byte != ' ' && (byte != '+' || end == NULL)) reader->is_failed = true;
    if (end != NULL) *end = byte;
    return number;
}

enum rk_status rk_outbox_entry_parse(struct rk_message_in *out, struct rk_slice bytes,
                                     struct rk_arena *arena)
{
    struct rk_slice *const texts[] = {&out->group, &out->tenant, &out->publish_id,
                                      &out->unique_key};
    enum { TEXTS = sizeof(texts) / sizeof(texts[0]) };
    uint64_t sizes[TEXTS];
    struct rk_reader reader;
    rk_reader_init(&reader, bytes);
    memset(out, 0, sizeof(*out));
    out->origin.stream = number_take(&reader, NULL);
    out->origin.is_dead_letter = number_take(&reader, NULL) != 0;
    out->priority = (uint8_t)number_take(&reader, NULL);
    uint8_t end;
    out->unique_scope = (uint8_t)number_take(&reader, &end);
    out->replaces = end == '+';
    if (out->replaces) out->delay_max_ms = number_take(&reader, NULL);
    out->deliver_at = number_take(&reader, NULL);
    out->ttl_ms = number_take(&reader, NULL);
    for (size_t i = 0; i < TEXTS; i++)
        sizes[i] = number_take(&reader, NULL);
    for (size_t i = 0; i < TEXTS; i++)
        *texts[i] = rk_read_bytes(&reader, sizes[i]);
    if (out->replaces) out->group = RK_SLICE_EMPTY; /* it follows from the key */
    struct rk_slice body = rk_read_bytes(&reader, rk_reader_left(&reader));
    if (reader.is_failed) return RK_EPROTO;
    return rk_body_decode(&out->data, &out->headers, body, arena);
}

static enum rk_status entries_encode(struct rk_buf *out, uint64_t *count,
                                     const struct rk_ask *call,
                                     const struct redisReply *reply)
{
    for (size_t at = RK_REPLY_END; at + 1 < reply->elements; at += 2) {
        struct rk_message_in message;
        size_t before = out->size;
        enum rk_status status = rk_outbox_entry_parse(
            &message, rk_answer_text(reply->element[at + 1]), &call->store->replies);
        if (status != RK_OK) return status;
        message.origin.source = call->topic->name;
        message.origin.seq = rk_answer_number(reply, at);
        rk_outbox_age(&message, rk_answer_number(reply, RK_REPLY_TIME_US) / 1000);
        rk_message_encode(out, &message);
        if (before != 0 && out->size > RK_OUTBOX_READ_MAX) {
            out->size = before;
            break;
        }
        ++*count;
    }
    return rk_buf_check(out);
}

static void entries_read(struct rk_ask *call, const struct redisReply *reply)
{
    struct rk_reply out = {.value.encoding = RK_ENCODING_RAW};
    struct rk_buf bytes;
    if (!rk_script_ok(call, reply)) return;
    rk_buf_init(&bytes);
    enum rk_status status = entries_encode(&bytes, &out.count, call, reply);
    out.value.bytes = rk_buf_slice(&bytes);
    if (status == RK_OK)
        rk_ask_answer(call, &out);
    else
        rk_ask_unreadable(call, status);
    rk_buf_fini(&bytes);
}

void rk_outbox_read_start(struct rk_ask *call)
{
    const struct rk_request *request = &call->request;
    struct rk_args args;
    rk_args_begin(&args, call, "outbox_read", RK_LANE_END, 0);
    rk_args_set(&args, RK_LANE_TO, request->to);
    rk_args_number(&args, RK_LANE_SEQ, request->number);
    rk_args_number(&args, RK_LANE_LIMIT,
                   request->limit != 0 ? request->limit : RK_BATCH_MAX);
    rk_args_number(&args, RK_LANE_BYTES, RK_OUTBOX_READ_MAX);
    rk_args_eval(&args, call, RK_SCRIPT_RELAY, NULL, entries_read);
}

/* --- trimming --- */

static void trimmed(struct rk_ask *call, const struct redisReply *reply)
{
    if (!rk_script_ok(call, reply)) return;
    rk_topic_changed(call->store, call->topic);
    /* Entries that arrived after the relay's last read were not announced. */
    if (rk_answer_number(reply, RK_TRIMMED_LEFT) != 0)
        rk_outbox_wake(call->store, call->request.topic, call->request.to);
    rk_ask_answer(
        call, &(struct rk_reply){.ok = true,
                                 .more = rk_answer_number(reply, RK_TRIMMED_MORE) != 0});
}

void rk_outbox_trim_start(struct rk_ask *call)
{
    struct rk_args args;
    rk_args_begin(&args, call, "outbox_trim", RK_LANE_END, 0);
    rk_args_set(&args, RK_LANE_TO, call->request.to);
    rk_args_number(&args, RK_LANE_SEQ, call->request.number);
    rk_args_eval(&args, call, RK_SCRIPT_RELAY, NULL, trimmed);
}

static void raised(struct rk_ask *call, const struct redisReply *reply)
{
    if (rk_script_ok(call, reply)) rk_ask_answer(call, &(struct rk_reply){.ok = true});
}

void rk_watermark_start(struct rk_ask *call)
{
    struct rk_args args;
    rk_args_begin(&args, call, "watermark", RK_MARK_END, 0);
    rk_args_set(&args, RK_MARK_SOURCE, call->request.name);
    rk_args_number(&args, RK_MARK_SEQ, call->request.number);
    rk_args_number(&args, RK_MARK_HISTORY, call->store->history);
    rk_args_eval(&args, call, RK_SCRIPT_RELAY, NULL, raised);
}

/* --- queue.outbox --- */

static void page_read(struct rk_ask *call, const struct redisReply *reply)
{
    struct rk_reply out = {.is_bulk = true};
    if (!rk_script_ok(call, reply)) return;
    size_t count = rk_answer_rest(reply, RK_RESULT_END);
    out.outboxes = rk_arena_calloc(&call->store->replies, count + 1, sizeof(*out.outboxes));
    if (out.outboxes == NULL) {
        rk_ask_unreadable(call, RK_ENOMEM);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const struct redisReply *line = reply->element[RK_RESULT_END + i];
        if (line->type != REDIS_REPLY_ARRAY || line->elements != RK_LANE_OUT_END) {
            rk_ask_unreadable(call, RK_EPROTO);
            return;
        }
        out.outboxes[out.outbox_count++] = (struct rk_outbox_line){
            .topic = call->topic->name,
            .to = rk_answer_text_at(line, RK_LANE_OUT_TO),
            .count = rk_answer_number(line, RK_LANE_OUT_COUNT),
            .bytes = rk_answer_number(line, RK_LANE_OUT_BYTES),
            .oldest_ms = rk_answer_number(line, RK_LANE_OUT_AGE_MS),
            .seq = rk_answer_number(line, RK_LANE_OUT_SEQ),
        };
    }
    if (rk_answer_number(reply, RK_RESULT_VALUE) != 0 && count != 0)
        out.after = out.outboxes[count - 1].to;
    rk_ask_answer(call, &out);
}

void rk_outbox_page_start(struct rk_ask *call)
{
    const struct rk_request *request = &call->request;
    struct rk_args args;
    rk_args_begin(&args, call, "outbox", RK_LANES_END, 0);
    rk_args_set(&args, RK_LANES_AFTER, request->after);
    rk_args_number(&args, RK_LANES_LIMIT, request->limit != 0 ? request->limit : 100);
    /* The whole is an internal.outbox_list. */
    rk_args_set(&args, RK_LANES_TO,
                call->whole != NULL ? call->whole->request.to : RK_SLICE_EMPTY);
    rk_args_eval(&args, call, RK_SCRIPT_RELAY, NULL, page_read);
}
