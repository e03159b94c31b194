/* Calls by message or delivery id: ack, nack, extend, progress, return, delete. The ids
 * name their topics by number; those of several topics are settled topic by topic. */
#include "redis/queues/queues_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct line {
    uint64_t topic; /* identity; 0: the line has its status already */
    uint64_t number;
    uint64_t history;
    uint16_t slot;
    uint32_t attempt;
    uint32_t part; /* of the whole */
};

/* In the call's arena. */
struct settling {
    struct rk_result *results;
    struct line *lines;
    uint32_t count;
    uint64_t topic;          /* of all lines that have one; 0: of several */
    bool has_topics;         /* some line has one */
    struct rk_reply failure; /* of a part */
};

static const char *reason_of(enum rk_op op, enum rk_status status)
{
    switch (status) {
    case RK_ERANGE:
        return op == RK_OP_QUEUE_DELETE ? "this is no message or delivery id"
                                        : "this is no delivery id";
    case RK_ESTALE: return "a later delivery exists, or this one was given back";
    case RK_EGONE: return "the message is gone";
    default: return "refused";
    }
}

static void settled_answer(struct rk_ask *call)
{
    const struct rk_request *request = &call->request;
    const struct settling *settling = call->gathered;
    struct rk_reply out = {0};
    bool is_all = true;
    for (uint32_t i = 0; i < settling->count; i++)
        is_all = is_all && settling->results[i].status == RK_OK;
    if (!request->is_bulk && settling->count == 1 && !is_all && call->whole == NULL) {
        enum rk_status status = settling->results[0].status;
        rk_ask_fail(call, status, "id", "%s", reason_of(request->op, status));
        return;
    }
    out.is_bulk = request->is_bulk;
    out.ack = request->op == RK_OP_QUEUE_ACK && is_all;
    out.deleted = request->op == RK_OP_QUEUE_DELETE && is_all;
    out.ok = is_all && !out.ack && !out.deleted;
    if (request->op == RK_OP_QUEUE_EXTEND) out.visibility_ms = request->visibility_ms;
    out.results = settling->results;
    out.result_count = settling->count;
    rk_ask_answer(call, &out);
}

static void set_status(struct rk_ask *call, struct settling *settling, uint32_t line,
                       enum rk_status status)
{
    settling->results[line].status = status;
    settling->results[line].deleted =
        call->request.op == RK_OP_QUEUE_DELETE && status == RK_OK;
}

/* --- one topic --------------------------------------------------------------------- */

static void settled(struct rk_ask *call, const struct redisReply *reply)
{
    struct settling *settling = call->gathered;
    if (!rk_script_ok(call, reply)) return;
    size_t at = RK_REPLY_END;
    while (at < reply->elements && reply->element[at]->integer == RK_EGONE)
        at++;
    if (at == reply->elements && rk_index_doubt(call)) return;
    at = RK_REPLY_END;
    for (uint32_t i = 0; i < settling->count; i++) {
        if (settling->lines[i].topic == 0) continue;
        int64_t status = at < reply->elements ? reply->element[at]->integer : RK_EIO;
        set_status(call, settling, i, (enum rk_status)status);
        at++;
    }
    rk_topic_changed(call->store, call->topic);
    settled_answer(call);
}

static void add_receipt(struct rk_args *args, const struct line *line)
{
    uint32_t at = rk_args_grow(args, RK_RECEIPT_END);
    struct rk_delivery_id id = {
        .slot = line->slot, .history = line->history, .message = line->number};
    rk_args_id(args, at + RK_RECEIPT_ID, &id);
    rk_args_number(args, at + RK_RECEIPT_ATTEMPT, line->attempt);
}

static struct rk_slice flags_of(char out[3], const struct rk_request *request)
{
    bool is_delete = request->op == RK_OP_QUEUE_DELETE;
    size_t size = 0;
    if (request->dead) out[size++] = is_delete ? RK_SETTLING_ONLY_DEAD : RK_SETTLING_BURY;
    if (request->if_in_flight) out[size++] = RK_SETTLING_IF_IN_FLIGHT;
    if (request->snooze) out[size++] = RK_SETTLING_SNOOZE;
    return rk_slice_of(out, size);
}

void rk_args_value(struct rk_args *args, uint32_t at, struct rk_value value,
                   struct rk_buf *scratch)
{
    if (value.encoding == RK_ENCODING_NONE) return;
    rk_buf_reset(scratch);
    rk_buf_u8(scratch, value.encoding);
    rk_buf_append_slice(scratch, value.bytes);
    rk_args_buf(args, at, scratch);
}

static void set_results(struct rk_args *args, const struct rk_ask *call,
                        struct rk_buf *text)
{
    const struct settling *settling = call->gathered;
    rk_buf_reset(text);
    for (uint32_t i = 0; i < settling->count; i++) {
        if (settling->lines[i].topic == 0) continue;
        rk_buf_u8(text, RK_ENCODING_JSON);
        rk_buf_append_slice(text, call->request.results.items[i]);
        rk_buf_u8(text, '\0');
    }
    rk_args_buf(args, RK_SETTLE_RESULTS, text);
}

static void settle(struct rk_ask *call)
{
    const struct rk_request *request = &call->request;
    struct settling *settling = call->gathered;
    struct rk_buf *text = &call->store->scratch;
    struct rk_args args;
    uint32_t follow_ups = request->message_count;
    rk_args_begin(&args, call, rk_op_info(request->op)->verb, RK_SETTLE_END,
                  follow_ups * RK_FOLLOW_UP_END + settling->count * RK_RECEIPT_END + 1);
    if (request->op == RK_OP_QUEUE_ACK || request->op == RK_OP_QUEUE_DELETE)
        rk_args_allowance(&args, RK_SETTLE_ALLOWANCE, call, RK_RESERVE_JOBS);
    if (RK_HAS(request, DELAY_MS))
        rk_args_number(&args, RK_SETTLE_DELAY_MS, request->delay_ms);
    char flags[3];
    rk_args_set(&args, RK_SETTLE_FLAGS, flags_of(flags, request));
    rk_args_number(&args, RK_SETTLE_FOLLOW_UPS, follow_ups);
    if (request->op == RK_OP_QUEUE_EXTEND)
        rk_args_number(&args, RK_SETTLE_VISIBILITY_MS, request->visibility_ms);
    uint8_t key[RK_JOBSET_KEY_MAX];
    if (request->op == RK_OP_QUEUE_WAIT_FOR)
        rk_args_copy(&args, RK_SETTLE_REASON,
                     rk_jobset_key(key, request->to, request->jobset));
    else
        rk_args_set(&args, RK_SETTLE_REASON, request->reason);
    rk_args_value(&args, RK_SETTLE_VALUE, request->value, text);
    if (request->results.count != 0) set_results(&args, call, text);
    for (uint32_t i = 0; i < follow_ups; i++) {
        uint32_t at = rk_args_grow(&args, RK_FOLLOW_UP_END);
        rk_args_message(&args, at, &request->messages[i], text);
        rk_args_set(&args, at + RK_FOLLOW_UP_TOPIC, request->messages[i].topic);
        if (request->messages[i].jobset.size != 0)
            rk_args_joining(&args, at + RK_FOLLOW_UP_JOBSET, call,
                            request->messages[i].jobset);
    }
    for (uint32_t i = 0; i < settling->count; i++)
        if (settling->lines[i].topic != 0) add_receipt(&args, &settling->lines[i]);
    if (request->scope.count > 0)
        rk_args_scope(&args, rk_args_grow(&args, 1), request->scope, text);
    rk_args_eval(&args, call, RK_SCRIPT_BATCH, NULL, settled);
}

/* Lines of another slot than their topic's are no ids that were given out. */
static void topic_known(struct rk_ask *call, struct rk_slice name)
{
    struct settling *settling = call->gathered;
    struct rk_store_topic *topic = name.size != 0 ? rk_topic_hold(call, name) : NULL;
    bool has_some = false;
    if (name.size != 0 && topic == NULL) {
        rk_ask_fail(call, RK_ENOMEM, NULL, "out of memory");
        return;
    }
    if (topic != NULL)
        rk_topic_numbered(call->store, topic, settling->topic / RK_SLOT_COUNT);
    for (uint32_t i = 0; i < settling->count; i++) {
        struct line *line = &settling->lines[i];
        if (line->topic == 0) continue;
        if (topic != NULL && line->slot == topic->slot) {
            has_some = true;
            continue;
        }
        line->topic = 0;
        set_status(call, settling, i, RK_EGONE);
    }
    if (has_some)
        settle(call);
    else
        settled_answer(call);
}

/* --- several ----------------------------------------------------------------------- */

static void part_done(struct rk_ask *whole, struct rk_ask *part,
                      const struct rk_reply *reply, bool is_last)
{
    struct settling *settling = whole->gathered;
    uint32_t at = 0;
    if (part != NULL && reply->status != RK_OK)
        rk_ask_part_failed(whole, &settling->failure, reply);
    for (uint32_t i = 0; part != NULL && i < settling->count; i++) {
        if (settling->lines[i].topic == 0 || settling->lines[i].part != part->part)
            continue;
        if (at < reply->result_count)
            set_status(whole, settling, i, reply->results[at].status);
        at++;
    }
    if (!is_last) return;
    if (!whole->has_failed) {
        settled_answer(whole);
        return;
    }
    /* Done elsewhere: nobody can say it was not. */
    if (whole->has_done) {
        settling->failure.outcome = RK_OUTCOME_UNKNOWN;
        if (settling->failure.status == RK_EUNAVAILABLE)
            settling->failure.status = RK_EUNKNOWN;
    }
    rk_ask_answer(whole, &settling->failure);
}

/* `ids` has space for the IDs, and then for their results. */
static bool part_start(struct rk_ask *whole, uint32_t part, struct rk_slice *ids)
{
    const struct settling *settling = whole->gathered;
    struct rk_request share = whole->request;
    uint32_t count = 0;
    struct rk_slice *results = ids + settling->count;
    for (uint32_t i = 0; i < settling->count; i++) {
        if (settling->lines[i].topic == 0 || settling->lines[i].part != part) continue;
        if (share.results.count != 0) results[count] = share.results.items[i];
        ids[count++] = whole->request.ids.items[i];
    }
    if (share.results.count != 0) share.results = (struct rk_strings){results, count};
    share.ids = (struct rk_strings){ids, count};
    share.is_bulk = true;
    RK_UNSET(&share, ID);
    RK_SET(&share, IDS);
    struct rk_ask *call = rk_ask_part_new(whole, &share, part);
    if (call == NULL) return false;
    rk_ask_begin(call);
    return true;
}

static uint32_t deal(struct settling *settling)
{
    uint32_t parts = 0;
    for (uint32_t i = 0; i < settling->count; i++) {
        struct line *line = &settling->lines[i];
        if (line->topic == 0) continue;
        uint32_t before = 0;
        while (before < i && settling->lines[before].topic != line->topic)
            before++;
        line->part = before < i ? settling->lines[before].part : parts++;
    }
    return parts;
}

static void settle_parts(struct rk_ask *call)
{
    struct settling *settling = call->gathered;
    struct rk_slice *ids = rk_arena_calloc(&call->arena, settling->count, 2 * sizeof(*ids));
    uint32_t parts = deal(settling);
    call->part_done = part_done;
    call->open_parts++; /* so that no answer is the last one before all have begun */
    for (uint32_t i = 0; i < parts; i++) {
        if (ids != NULL && part_start(call, i, ids)) continue;
        rk_ask_part_failed(call, &settling->failure, NULL);
    }
    call->open_parts--;
    if (call->open_parts == 0) part_done(call, NULL, NULL, true);
}

/* --- ids --------------------------------------------------------------------------- */

static enum rk_status line_read(const struct rk_ask *call, struct settling *settling,
                                uint32_t at)
{
    struct rk_delivery_id id;
    struct line *line = &settling->lines[at];
    enum rk_status status = rk_delivery_id_parse(&id, call->request.ids.items[at]);
    if (status != RK_OK) return status;
    settling->results[at].id = call->request.ids.items[at];
    uint64_t number = id.message >> RK_NUMBER_BITS;
    uint64_t topic = rk_topic_identity(id.slot, number);
    bool is_delete = call->request.op == RK_OP_QUEUE_DELETE;
    if (id.attempt == 0 && !is_delete)
        settling->results[at].status = RK_ERANGE;
    else if (number == 0)
        settling->results[at].status = RK_EGONE;
    else
        line->topic = topic;
    if (line->topic == 0) return RK_OK;
    line->number = id.message;
    line->history = id.history;
    line->slot = id.slot;
    line->attempt = id.attempt;
    if (!settling->has_topics)
        settling->topic = topic;
    else if (settling->topic != topic)
        settling->topic = 0;
    settling->has_topics = true;
    return RK_OK;
}

/* Of a history that may have begun since this node asked, which then knows topics by
 * numbers that are others' now. Which messages there are Redis alone knows. */
static bool has_foreign(const struct rk_ask *call)
{
    struct rk_delivery_id id;
    for (uint32_t i = 0; i < call->request.ids.count; i++)
        if (rk_delivery_id_parse(&id, call->request.ids.items[i]) == RK_OK &&
            (id.history | RK_HISTORY_BY_TOPIC) != call->store->history)
            return true;
    return false;
}

void rk_ids_start(struct rk_ask *call)
{
    const struct rk_request *request = &call->request;
    uint32_t count = request->ids.count;
    struct settling *settling = rk_arena_calloc(&call->arena, 1, sizeof(*settling));
    if (settling != NULL) {
        settling->count = count;
        settling->results =
            rk_arena_calloc(&call->arena, count + 1, sizeof(*settling->results));
        settling->lines =
            rk_arena_calloc(&call->arena, count + 1, sizeof(*settling->lines));
    }
    if (settling == NULL || settling->results == NULL || settling->lines == NULL) {
        rk_ask_fail(call, RK_ENOMEM, NULL, "out of memory");
        return;
    }
    call->gathered = settling;
    if (has_foreign(call) && rk_ask_doubt(call)) {
        rk_ask_begin(call);
        return;
    }
    const char *field = request->is_bulk ? "ids" : "id";
    for (uint32_t i = 0; i < count; i++) {
        enum rk_status status = line_read(call, settling, i);
        if (status == RK_OK) continue;
        rk_ask_fail(call, status, field,
                    "%s: invalid message or delivery ID; pass an id that queue.publish or "
                    "queue.consume returned",
                    field);
        return;
    }
    if (!settling->has_topics)
        settled_answer(call);
    else if (settling->topic == 0)
        settle_parts(call);
    else
        rk_index_find(call, settling->topic, topic_known);
}
