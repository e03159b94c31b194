/* unreceived.c - repeats consumes with an unknown outcome, and passes their deliveries on.
 */
#include "queue/unreceived.h"
#include "queue/queue.h"

#include <string.h>

#include "base/alloc.h"

struct repeat {
    struct rk_list link;
    struct rk_call *call; /* owned */
    const struct rk_link *cancelled_on;
};

void rk_unreceived_init(struct rk_unreceived *unreceived)
{
    rk_list_init(&unreceived->cancelled);
    rk_list_init(&unreceived->repeating);
}

static void repeat_free(struct repeat *repeat)
{
    rk_list_remove(&repeat->link);
    rk_call_free(repeat->call);
    rk_free(repeat);
}

static bool waits_for(const struct rk_call *call, const struct rk_call *repeated)
{
    return call->consume.selection != 0 && !call->was_sent &&
           call->consume.selection == repeated->consume.selection;
}

static void pass_on(const struct rk_call *repeated)
{
    uint32_t count = rk_consume_count(repeated);
    if (count == 0) return;
    rk_list_each_safe (at, &repeated->client->calls->queued) {
        struct rk_call *call = RK_CONTAINER(at, struct rk_call, link);
        if (!waits_for(call, repeated) || call->consume.max < count) continue;
        call->unsure_count = repeated->unsure_count; /* its keepalives are due at once */
        rk_io_answer(call, false, rk_buf_slice(&repeated->body));
        return;
    }
    (void)rk_queue_hand_back(repeated->client, rk_buf_slice(&repeated->body), NULL, NULL);
}

static void repeat_done(struct rk_call *call, void *context);

/* Each round has a deadline, which moves it away from a node that does not respond. */
static void repeat_start(struct repeat *repeat)
{
    struct rk_call *call = repeat->call;
    rk_list_remove(&repeat->link);
    rk_list_push_back(&call->client->unreceived->repeating, &repeat->link);
    call->is_done = false;
    call->started_ms = rk_now_ms();
    rk_call_start_background(call, repeat_done, repeat);
}

static void repeat_done(struct rk_call *call, void *context)
{
    if (call->status == RK_EUNKNOWN) {
        call->retry_ms = rk_now_ms() + RK_RETRY_FIRST_MS;
        repeat_start(context);
        return;
    }
    pass_on(call);
    repeat_free(context);
}

/* The same request without its wait. It keeps the request ID open. NULL: no memory. */
static struct rk_call *copy_of(struct rk_call *call)
{
    struct rk_call *copy = rk_call_alloc(call->client, call->op, RK_SLICE_EMPTY);
    if (copy == NULL) return NULL;
    rk_buf_append_slice(&copy->fields, rk_buf_slice(&call->fields));
    if (rk_buf_check(&copy->fields) != RK_OK) {
        rk_call_free(copy);
        return NULL;
    }
    copy->field_count = call->field_count;
    copy->depth = call->depth;
    copy->group = call->group;
    copy->switches = call->switches;
    copy->unsure_count = call->unsure_count;
    copy->is_write = copy->consume.is_repeat = true;
    copy->was_sent = true;
    /* After a cancellation, the node may requeue the deliveries that it reports. */
    if (call->consume.cancelled_on == NULL)
        copy->consume.selection = call->consume.selection;
    pthread_mutex_lock(&call->client->lock);
    copy->open.seq = call->open.seq;
    rk_list_insert_between(&copy->open.link, &call->open.link, call->open.link.next);
    pthread_mutex_unlock(&call->client->lock);
    return copy;
}

void rk_unreceived_adopt(struct rk_call *call)
{
    bool is_unanswered = call->status == RK_EUNKNOWN || call->status == RK_ECANCELLED;
    if (call->op != RK_OP_QUEUE_CONSUME || !is_unanswered || call->unsure_count == 0 ||
        call->consume.is_repeat || rk_client_is_closing(call->client))
        return;
    /* Without memory, the visibility timeout requeues the deliveries. */
    struct repeat *repeat = rk_calloc(1, sizeof(*repeat));
    if (repeat == NULL) return;
    repeat->call = copy_of(call);
    repeat->cancelled_on = call->consume.cancelled_on;
    if (repeat->call == NULL)
        rk_free(repeat);
    else if (repeat->cancelled_on != NULL && call->unsure_count == 1)
        rk_list_push_back(&call->client->unreceived->cancelled, &repeat->link);
    else
        repeat_start(repeat);
}

bool rk_unreceived_holds_back(struct rk_call *call)
{
    if (call->consume.selection == 0 || call->was_sent) return false;
    rk_list_each_safe (at, &call->client->unreceived->repeating) {
        const struct rk_call *repeated = RK_CONTAINER(at, struct repeat, link)->call;
        if (!waits_for(call, repeated)) continue;
        call->last_status = RK_EUNAVAILABLE;
        memcpy(call->last_text, repeated->last_text, sizeof(call->last_text));
        return true;
    }
    return false;
}

void rk_unreceived_closed(const struct rk_link *link)
{
    rk_list_each_safe (at, &link->client->unreceived->cancelled) {
        struct repeat *repeat = RK_CONTAINER(at, struct repeat, link);
        if (repeat->cancelled_on == link) repeat_start(repeat);
    }
}

void rk_unreceived_tick(struct rukun_client *client)
{
    rk_list_each_safe (at, &client->unreceived->cancelled) {
        struct repeat *repeat = RK_CONTAINER(at, struct repeat, link);
        if (!repeat->cancelled_on->is_suspect) repeat_free(repeat);
    }
}
