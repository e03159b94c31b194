/* merge.c - builds the carrier of merged writes, and divides its result. */
#include "call/call.h"

#include <string.h>

#include "base/hash.h"

enum {
    BATCH_SIZE_MAX = 1 << 20,
    PUTS_MAX = 4096,
    ALWAYS_ACCEPTED_SIZE = 1024, /* the lowest max-value-bytes of a node */
};

static uint64_t put_shape(const struct rk_request *request)
{
    if (request->entry_count != 0 || RK_HAS(request, IF_VERSION) || request->if_absent ||
        RK_HAS(request, FILL_TOKEN) || RK_HAS(request, FENCE))
        return 0;
    /* A node can reject tags without a TTL, and a put without use_reserve. */
    return 1 | (rk_request_needs_cache_ttl(request) ? 2 : 0) |
           (request->use_reserve ? 4 : 0) |
           (request->soft_ttl_ms != 0 && request->ttl_ms == 0 ? request->soft_ttl_ms << 3
                                                              : 0);
}

static uint64_t publish_shape(const struct rk_request *request)
{
    if (RK_HAS(request, JOBSET_OFFSET) || RK_HAS(request, JOBSET_INCARNATION) ||
        RK_HAS(request, JOBSET_KEYS) || RK_HAS(request, JOBSET_HASHES))
        return 0;
    for (uint32_t i = 0; i < request->message_count; i++)
        if (request->messages[i].group.size == 0) return 0;
    uint64_t shape = request->fence << 2 | (request->report_duplicates ? 2 : 0) |
                     (request->use_reserve ? 1 : 0);
    if (request->fence_name.size != 0) shape = rk_hash_seeded(request->fence_name, shape);
    if (request->jobset.size != 0) shape = rk_hash_seeded(request->jobset, ~shape);
    return shape << 1 | 1;
}

void rk_merging_init(struct rk_call *call, const struct rk_request *request)
{
    struct rk_merging *merging = &call->merging;
    if (call->turns.count != 1) return;
    if (call->op == RK_OP_CACHE_PUT) merging->shape = put_shape(request);
    if (call->op == RK_OP_QUEUE_PUBLISH) merging->shape = publish_shape(request);
    merging->value_size = request->value.bytes.size;
    merging->message_count = request->message_count;
    merging->is_bulk = request->is_bulk;
}

/* The held call behind `last`, if it can join the request of `first`. */
static struct rk_call *neighbor(const struct rk_call *first, const struct rk_call *last)
{
    struct rk_call *next = rk_order_next(last);
    bool is_alike = next != NULL && next->op == first->op &&
                    next->merging.shape == first->merging.shape &&
                    next->retry == first->retry && next->has_caller == first->has_caller;
    return is_alike && !next->is_abandoned ? next : NULL;
}

/* --- the carrier */

/* A put absorbs only values that a node would accept if it accepts this one. */
static struct rk_call *last_put(struct rk_call *first)
{
    struct rk_call *last = first, *at = first;
    size_t largest = first->merging.value_size;
    for (int count = 1; count < PUTS_MAX && (at = neighbor(first, at)) != NULL; count++) {
        if (at->merging.value_size >= largest || largest <= ALWAYS_ACCEPTED_SIZE) last = at;
        if (at->merging.value_size > largest) largest = at->merging.value_size;
    }
    return last;
}

static struct rk_call *put_carrier(const struct rk_call *last)
{
    struct rk_call *carrier = rk_call_alloc(last->client, last->op, RK_SLICE_EMPTY);
    if (carrier == NULL) return NULL;
    rk_buf_append_slice(&carrier->fields, rk_buf_slice(&last->fields));
    if (rk_buf_check(&carrier->fields) != RK_OK) {
        rk_call_free(carrier);
        return NULL;
    }
    carrier->field_count = last->field_count;
    carrier->depth = last->depth;
    carrier->is_write = true;
    pthread_mutex_lock(&last->client->lock);
    rk_call_number(carrier);
    pthread_mutex_unlock(&last->client->lock);
    return carrier;
}

static struct rk_call *last_publish(struct rk_call *first)
{
    struct rk_call *last = first, *next;
    size_t size = first->fields.size, count = first->merging.message_count;
    while ((next = neighbor(first, last)) != NULL &&
           (size += next->fields.size) <= BATCH_SIZE_MAX &&
           (count += next->merging.message_count) <= RK_BATCH_MAX)
        last = next;
    return last;
}

static void batch_init(struct rk_request *out, const struct rk_request *one)
{
    rk_request_init(out, RK_OP_QUEUE_PUBLISH);
    out->is_bulk = true;
    out->topic = one->topic;
    out->fence = one->fence;
    out->fence_name = one->fence_name;
    out->jobset = one->jobset;
    out->report_duplicates = one->report_duplicates;
    out->use_reserve = one->use_reserve;
    RK_SET(out, MESSAGES);
}

static struct rk_call *publish_carrier(const struct rk_call *first,
                                       const struct rk_call *last)
{
    struct rk_request one, batch;
    struct rk_call *carrier = NULL;
    struct rk_arena arena;
    rk_arena_init(&arena);
    uint32_t count = last->merging.message_count;
    for (const struct rk_call *at = first; at != last; at = rk_order_next(at))
        count += at->merging.message_count;
    struct rk_message_in *messages = rk_arena_alloc(&arena, count * sizeof(*messages));
    uint32_t filled = 0;
    for (const struct rk_call *at = first;
         messages != NULL && filled < count && rk_call_request(&one, at, &arena);
         at = rk_order_next(at)) {
        memcpy(messages + filled, one.messages, one.message_count * sizeof(*messages));
        filled += one.message_count;
    }
    if (filled == count) {
        batch_init(&batch, &one);
        batch.messages = messages;
        batch.message_count = count;
        if (rk_call_new(&carrier, first->client, &batch, 0, NULL) == RK_OK)
            rk_turns_fini(&carrier->turns); /* the members hold the lane */
    }
    rk_arena_fini(&arena);
    return carrier;
}

/* --- the results */

/* False: the response lacks the member's messages. */
static bool narrow_to(struct rk_reply *reply, const struct rk_call *member)
{
    const struct rk_merging *own = &member->merging;
    if (member->op == RK_OP_CACHE_PUT) {
        reply->version -= own->offset;
        return true;
    }
    uint32_t end = own->offset + own->message_count;
    if (reply->ids.count < end || (reply->result_count != 0 && reply->result_count < end))
        return false;
    reply->is_bulk = own->is_bulk;
    reply->ids = (struct rk_strings){reply->ids.items + own->offset, own->message_count};
    reply->id = reply->ids.items[0];
    if (reply->result_count != 0) {
        struct rk_request request = {.is_bulk = own->is_bulk,
                                     .message_count = own->message_count};
        rk_reply_duplicates(reply, &request, reply->results + own->offset);
    }
    return true;
}

static void succeed(struct rk_call *member, struct rk_reply reply, struct rk_buf *body,
                    struct rk_arena *arena)
{
    rk_buf_reset(body);
    enum rk_status status =
        narrow_to(&reply, member) ? rk_reply_to_msgpack(body, &reply, arena) : RK_EPROTO;
    if (status == RK_OK)
        rk_io_answer(member, false, rk_buf_slice(body));
    else
        rk_io_finish(member, status, "cannot divide the response to a batch");
}

static void send_singly(struct rk_call *member, const struct rk_call *carrier)
{
    member->merging.shape = 0;
    member->was_sent = false;
    if (carrier->last_status == RK_EBUSY) {
        member->last_status = RK_EBUSY;
        memcpy(member->last_text, carrier->last_text, sizeof(member->last_text));
    }
    rk_io_queue_in_turn(member);
}

static void carrier_done(struct rk_call *carrier, void *context)
{
    struct rk_arena arena;
    struct rk_reply reply;
    struct rk_buf body;
    (void)context;
    rk_arena_init(&arena);
    rk_buf_init(&body);
    bool is_decoded = rk_call_decode(carrier, &arena, &reply) == RK_OK;
    bool is_rejected = reply.outcome != RK_OUTCOME_UNKNOWN && reply.status != RK_ECLOSED &&
                       !rk_status_is_outage(reply.status);
    for (struct rk_list *link; (link = rk_list_first(&carrier->merging.members)) != NULL;) {
        struct rk_call *member = RK_CONTAINER(link, struct rk_call, link);
        member->merging.carrier = NULL;
        member->unsure_count = carrier->unsure_count;
        memcpy(member->last_node, carrier->last_node, sizeof(member->last_node));
        if (is_decoded && reply.status == RK_OK) {
            succeed(member, reply, &body, &arena);
        } else if (is_decoded && is_rejected) {
            member->unsure_count = 0;
            send_singly(member, carrier);
        } else if (carrier->status == RK_OK) {
            rk_io_answer(member, carrier->is_problem, rk_buf_slice(&carrier->body));
        } else {
            rk_io_finish(member, carrier->status, carrier->text);
        }
    }
    rk_buf_fini(&body);
    rk_arena_fini(&arena);
    rk_call_free(carrier);
}

/* --- merging */

/* In this order, a caller who gives up either sees was_sent, or is seen here. */
static bool claim(struct rk_call *first, const struct rk_call *last)
{
    bool is_wanted = true;
    for (struct rk_call *at = first;; at = rk_order_next(at)) {
        at->was_sent = true;
        is_wanted = is_wanted && !at->is_abandoned;
        if (at == last) break;
    }
    for (struct rk_call *at = first; !is_wanted; at = rk_order_next(at)) {
        at->was_sent = false;
        if (at == last) break;
    }
    return is_wanted;
}

static void board(struct rk_call *carrier, struct rk_call *first,
                  const struct rk_call *last)
{
    carrier->merging = (struct rk_merging){.is_carrier = true};
    rk_list_init(&carrier->merging.members);
    carrier->group = first->group;
    carrier->switches = first->switches;
    carrier->retry = first->retry;
    carrier->has_caller = first->has_caller;
    carrier->started_ms = first->started_ms;
    carrier->connect_ms = first->connect_ms;
    carrier->deadline_ms = 0;
    carrier->done = carrier_done;
    uint32_t offset = 0;
    for (struct rk_call *at = first;; at = rk_order_next(at)) {
        at->state = RK_CALL_MERGED;
        at->unsure_count = 1;
        at->merging.carrier = carrier;
        at->merging.offset = at->op == RK_OP_CACHE_PUT ? at != last : offset;
        offset += at->merging.message_count;
        rk_list_remove(&at->link);
        rk_list_push_back(&carrier->merging.members, &at->link);
        if (at->deadline_ms > carrier->deadline_ms) carrier->deadline_ms = at->deadline_ms;
        if (at == last) break;
    }
}

struct rk_call *rk_merge(struct rk_call *first)
{
    if (first->unsure_count != 0 || first->last_status == RK_EBUSY ||
        neighbor(first, first) == NULL)
        return NULL;
    bool is_put = first->op == RK_OP_CACHE_PUT;
    const struct rk_call *last = is_put ? last_put(first) : last_publish(first);
    struct rk_heap *deadlines = &first->client->calls->deadlines;
    if (last == first || deadlines->count >= RK_CALLS_MAX ||
        rk_heap_reserve(deadlines, deadlines->count + 1) != RK_OK)
        return NULL;
    struct rk_call *carrier = is_put ? put_carrier(last) : publish_carrier(first, last);
    if (carrier == NULL || !claim(first, last)) {
        rk_call_free(carrier);
        return NULL;
    }
    board(carrier, first, last);
    rk_io_queue(carrier);
    return carrier;
}

void rk_merge_leave(struct rk_call *member)
{
    struct rk_call *carrier = member->merging.carrier;
    member->merging.carrier = NULL;
    if (!rk_list_is_empty(&carrier->merging.members)) return;
    pthread_mutex_lock(&carrier->client->lock);
    rk_call_abandon(carrier);
    pthread_mutex_unlock(&carrier->client->lock);
    rk_client_wake(carrier->client);
}
