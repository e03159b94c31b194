/* acks.c - merges a worker's acks, and gives each its own result. */
#include "queue/acks.h"
#include "queue/queue.h"

#include "api/delivery_id.h"
#include "base/alloc.h"

enum {
    BATCH_MAX = 256, /* IDs per request, about 8 KiB */
    /* Ends a hold if no consume follows, as when a handler blocks its worker. */
    HOLD_MAX_MS = 5,
};

struct batch {
    struct rk_list members; /* in the order of the IDs; a cancelled call leaves it */
};

enum rk_status rk_ack_batched_call(struct rk_call **out, struct rukun_client *client,
                                   const char *id, rukun_error *err)
{
    rukun_retry retry = rukun_retry_use(RUKUN_RETRY_UNTIL_SETTLED);
    uint64_t deadline_ms = rukun_deadline_use(0);
    enum rk_status status = rk_settle_call(out, client, RK_OP_QUEUE_ACK, id, 0, err);
    (void)rukun_deadline_use(deadline_ms);
    (void)rukun_retry_use(retry);
    struct rk_delivery_id parsed;
    if (status == RK_OK && rk_delivery_id_parse(&parsed, rk_slice_of_string(id)) == RK_OK) {
        (*out)->is_batched = true;
        (*out)->slot = parsed.slot;
    }
    return status;
}

/* (lock) The acks that are already held keep their limit. */
static void hold(struct rk_batched *batched)
{
    if (rk_list_is_empty(&batched->calls))
        batched->held_until_ms = rk_now_ms() + HOLD_MAX_MS;
}

void rk_acks_hold(struct rukun_client *client)
{
    pthread_mutex_lock(&client->lock);
    hold(&client->calls->batched);
    pthread_mutex_unlock(&client->lock);
}

void rk_acks_hold_if_expected(struct rukun_client *client)
{
    struct rk_batched *batched = &client->calls->batched;
    pthread_mutex_lock(&client->lock);
    bool must_wake = batched->expects_consume && batched->held_until_ms == 0;
    if (batched->expects_consume) hold(batched);
    batched->expects_consume = false;
    pthread_mutex_unlock(&client->lock);
    if (must_wake) rk_client_wake(client);
}

void rk_acks_call_begin(const struct rk_call *call)
{
    if (call->op != RK_OP_QUEUE_CONSUME) return;
    call->client->calls->batched.held_until_ms = 0;
    call->client->calls->batched.expects_consume = false;
}

void rk_acks_responded(const struct rk_call *call)
{
    if (call->op != RK_OP_QUEUE_CONSUME || call->keepalives.count == 0) return;
    struct rk_batched *batched = &call->client->calls->batched;
    pthread_mutex_lock(&call->client->lock);
    hold(batched);
    batched->expects_consume = call->keepalives.count == 1;
    pthread_mutex_unlock(&call->client->lock);
}

/* Searches from *at, because the members are in the order of the results. */
static bool is_confirmed(const struct rk_call *member, const struct rk_reply *reply,
                         uint32_t *at)
{
    struct rk_slice id = rk_slice_of_string(member->subject);
    while (*at < reply->result_count && !rk_slice_is_equal(reply->results[*at].id, id))
        (*at)++;
    return *at < reply->result_count && reply->results[(*at)++].status == RK_OK;
}

static void batch_done(struct rk_call *call, void *context)
{
    static const uint8_t acked[] = {0x81, 0xa3, 'a', 'c', 'k', 0xc3}; /* {"ack": true} */
    struct batch *batch = context;
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    bool is_ok = rk_call_result(call, &arena, &reply, NULL) == RK_OK;
    uint32_t at = 0;
    struct rk_list *link;
    while ((link = rk_list_first(&batch->members)) != NULL) {
        struct rk_call *member = RK_CONTAINER(link, struct rk_call, link);
        member->unsure_count = call->unsure_count;
        if (is_ok && is_confirmed(member, &reply, &at))
            rk_io_answer(member, false, rk_slice_of(acked, sizeof(acked)));
        else
            rk_io_queue(member);
    }
    rk_arena_fini(&arena);
    rk_call_free(call);
    rk_free(batch);
}

/* Takes the members. False: no memory. */
static bool batch_send(struct rk_list *members, struct rk_strings ids)
{
    const struct rk_call *first = RK_CONTAINER(members->next, struct rk_call, link);
    struct rk_request request = {
        .op = RK_OP_QUEUE_ACK, .forward = true, .ids = ids, .is_bulk = true};
    RK_SET(&request, IDS);
    struct rk_call *call = NULL;
    struct batch *batch = rk_malloc(sizeof(*batch));
    if (batch == NULL || rk_call_new(&call, first->client, &request, 0, NULL) != RK_OK) {
        rk_free(batch);
        return false;
    }
    rk_list_each_safe (at, members)
        RK_CONTAINER(at, struct rk_call, link)->unsure_count = 1;
    rk_list_init(&batch->members);
    rk_list_splice_back(&batch->members, members);
    call->group = first->group;
    call->switches = first->switches;
    call->deadline_ms = UINT64_MAX;
    call->retry = RUKUN_RETRY_UNTIL_DEADLINE;
    call->has_caller = true; /* so that closing the client cancels it instead of waiting */
    call->done = batch_done;
    call->done_context = batch;
    rk_io_queue(call);
    return true;
}

/* Sends the first ack with the others of its slot, which share its group and shard. */
static void send_first(struct rk_list *due)
{
    uint16_t slot = RK_CONTAINER(due->next, struct rk_call, link)->slot;
    struct rk_slice items[BATCH_MAX];
    struct rk_strings ids = {items, 0};
    struct rk_list members;
    rk_list_init(&members);
    rk_list_each_safe (at, due) {
        const struct rk_call *call = RK_CONTAINER(at, struct rk_call, link);
        if (call->slot != slot) continue;
        rk_list_remove(at);
        rk_list_push_back(&members, at);
        items[ids.count++] = rk_slice_of_string(call->subject);
        if (ids.count == BATCH_MAX) break;
    }
    if (ids.count > 1 && batch_send(&members, ids)) return;
    rk_list_each_safe (at, &members)
        rk_io_queue(RK_CONTAINER(at, struct rk_call, link));
}

void rk_acks_tick(struct rukun_client *client, uint64_t now)
{
    struct rk_batched *batched = &client->calls->batched;
    struct rk_list due, others;
    rk_list_init(&due);
    pthread_mutex_lock(&client->lock);
    if (batched->held_until_ms <= now) {
        batched->held_until_ms = 0;
        rk_list_each_safe (at, &batched->calls) {
            struct rk_call *call = RK_CONTAINER(at, struct rk_call, submit);
            call->was_sent = true; /* a cancellation can no longer prevent it */
            rk_list_remove(at);
            rk_list_push_back(&due, &call->link);
        }
    }
    pthread_mutex_unlock(&client->lock);
    if (rk_list_is_empty(&due)) return;
    /* A consume that follows the acks can get the next jobs of their ordering groups. */
    rk_list_init(&others);
    rk_list_splice_back(&others, &client->calls->queued);
    while (!rk_list_is_empty(&due))
        send_first(&due);
    rk_list_splice_back(&client->calls->queued, &others);
}

uint64_t rk_acks_next(struct rukun_client *client)
{
    const struct rk_batched *batched = &client->calls->batched;
    pthread_mutex_lock(&client->lock);
    bool is_idle = batched->held_until_ms == 0 && rk_list_is_empty(&batched->calls);
    uint64_t next_ms = is_idle ? UINT64_MAX : batched->held_until_ms;
    pthread_mutex_unlock(&client->lock);
    return next_ms;
}
