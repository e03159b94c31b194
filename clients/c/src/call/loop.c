/* loop.c - the event loop, which takes calls in, sends them and ends them. */
#include "call/call.h"
#include "topology/discovery.h"

#include <event2/event.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"

enum { IGNORED_MS = 300 };

static bool deadline_before(const struct rk_heap_node *a, const struct rk_heap_node *b)
{
    const struct rk_call *left = RK_CONTAINER_CONST(a, struct rk_call, timer);
    const struct rk_call *right = RK_CONTAINER_CONST(b, struct rk_call, timer);
    return left->deadline_ms < right->deadline_ms;
}

void rk_calls_init(struct rk_calls *calls, const struct rk_features *features,
                   uint64_t seed)
{
    rk_order_init(&calls->order, seed);
    calls->features = features;
    calls->next_seq = 1;
    rk_list_init(&calls->submitted);
    rk_list_init(&calls->batched.calls);
    rk_list_init(&calls->abandoned);
    rk_list_init(&calls->unanswered);
    rk_list_init(&calls->queued);
    rk_heap_init(&calls->deadlines, deadline_before);
}

void rk_calls_fini(struct rk_calls *calls)
{
    rk_order_fini(&calls->order);
    rk_heap_fini(&calls->deadlines);
    rk_buf_fini(&calls->spare_body);
    rk_free(calls->by_id);
    rk_free(calls->left);
}

/* Leaves all of the thread's books, then wakes the caller or runs done. */
void rk_io_queue_in_turn(struct rk_call *call)
{
    if (call->turns.missing_count == 0) {
        rk_io_queue(call);
        return;
    }
    call->state = RK_CALL_HELD;
    rk_list_remove(&call->link);
    rk_list_push_back(&call->client->calls->order.held, &call->link);
}

static void release_held(struct rk_call *call)
{
    if (call->state != RK_CALL_HELD) return;
    /* Redis forgets the request IDs of a client by their age, so it gets a recent one. */
    pthread_mutex_lock(&call->client->lock);
    rk_call_number(call);
    pthread_mutex_unlock(&call->client->lock);
    rk_io_queue(call);
}

static void call_end(struct rk_call *call)
{
    struct rukun_client *client = call->client;
    rk_call_detach(call);
    rk_list_remove(&call->link);
    if (rk_heap_has(&call->timer)) rk_heap_remove(&client->calls->deadlines, &call->timer);
    call->state = RK_CALL_DONE;
    if (call->merging.carrier != NULL) client->calls->features->left_carrier(call);
    if (call->turns.count != 0) rk_order_leave(call, release_held);
    pthread_mutex_lock(&client->lock);
    call->is_done = true;
    rk_list_remove(&call->abandon);
    rk_list_remove(&call->submit);
    if (call->waiter != NULL) {
        rk_latch_open(call->waiter, client);
        return;
    }
    rk_call_done done = call->done;
    pthread_mutex_unlock(&client->lock);
    if (done != NULL) done(call, call->done_context);
}

void rk_io_finish(struct rk_call *call, enum rk_status status, const char *text)
{
    call->status = status;
    (void)snprintf(call->text, sizeof(call->text), "%.255s", text);
    call->client->calls->features->failed(call);
    call_end(call);
}

/* The application may keep a response for long, so the spare must not be much larger. */
static void take_spare_body(struct rk_call *call, size_t size)
{
    struct rk_buf *spare = &call->client->calls->spare_body;
    pthread_mutex_lock(&call->client->lock);
    if (spare->capacity >= size && spare->capacity / 2 < size) {
        call->body = *spare;
        rk_buf_reset(&call->body);
        rk_buf_init(spare);
    }
    pthread_mutex_unlock(&call->client->lock);
}

void rk_io_answer(struct rk_call *call, bool is_problem, struct rk_slice body)
{
    if (body.size >= RK_CALL_LARGE && call->body.data == NULL)
        take_spare_body(call, body.size);
    rk_buf_append_slice(&call->body, body);
    call->is_problem = is_problem;
    call->status = rk_buf_check(&call->body);
    if (call->status == RK_OK)
        call->status = call->client->calls->features->responded(call);
    if (call->status != RK_OK)
        (void)snprintf(call->text, sizeof(call->text), "out of memory");
    call_end(call);
}

/* Starts the timer of its deadline. False: the call has ended. */
static bool admit(struct rk_call *call)
{
    struct rk_heap *deadlines = &call->client->calls->deadlines;
    if (deadlines->count >= RK_CALLS_MAX)
        rk_io_finish(call, RK_EBUSY,
                     "too many requests in flight on this client; retry later");
    else if (rk_heap_push(deadlines, &call->timer) != RK_OK)
        rk_io_finish(call, RK_ENOMEM, "out of memory");
    else
        return true;
    return false;
}

void rk_io_queue(struct rk_call *call)
{
    struct rukun_client *client = call->client;
    if (!rk_heap_has(&call->timer) && !admit(call)) return;
    call->state = RK_CALL_QUEUED;
    rk_list_remove(&call->link);
    rk_list_push_back(&client->calls->queued, &call->link);
}

void rk_io_visit(struct rk_list *calls, void (*visit)(struct rk_call *call, void *context),
                 void *context)
{
    struct rk_list rest, *link;
    rk_list_init(&rest);
    rk_list_splice_back(&rest, calls);
    while ((link = rk_list_first(&rest)) != NULL) {
        rk_list_remove(link);
        rk_list_push_back(calls, link);
        visit(RK_CONTAINER(link, struct rk_call, link), context);
    }
}

void rk_io_visit_unsent(struct rk_calls *calls,
                        void (*visit)(struct rk_call *call, void *context), void *context)
{
    rk_io_visit(&calls->order.held, visit, context);
    rk_io_visit(&calls->queued, visit, context);
}

static void take_call(struct rk_call *call)
{
    if (!admit(call)) return;
    if (call->turns.count == 0 || rk_order_enter(call) == RK_OK)
        rk_io_queue_in_turn(call);
    else
        rk_io_finish(call, RK_ENOMEM, "out of memory");
}

static void take_submitted(struct rukun_client *client)
{
    struct rk_list taken;
    rk_list_init(&taken);
    pthread_mutex_lock(&client->lock);
    struct rk_buf *spare = &client->calls->spare_body;
    if (spare->data != NULL && rk_now_ms() >= client->calls->spare_until_ms)
        rk_buf_fini(spare);
    if (client->is_closing || client->is_closed)
        rk_list_splice_back(&taken, &client->calls->batched.calls);
    while (!rk_list_is_empty(&client->calls->submitted)) {
        struct rk_list *link = client->calls->submitted.next;
        rk_list_remove(link);
        rk_list_push_back(&taken, link);
    }
    pthread_mutex_unlock(&client->lock);
    rk_list_each_safe (link, &taken) {
        struct rk_call *call = RK_CONTAINER(link, struct rk_call, submit);
        rk_list_remove(link);
        take_call(call);
    }
}

static void take_abandoned(struct rukun_client *client)
{
    for (;;) {
        pthread_mutex_lock(&client->lock);
        struct rk_list *link = rk_list_first(&client->calls->abandoned);
        if (link != NULL) rk_list_remove(link);
        pthread_mutex_unlock(&client->lock);
        if (link == NULL) return;
        struct rk_call *call = RK_CONTAINER(link, struct rk_call, abandon);
        rk_link_abandon(call);
        rk_io_finish(call, RK_ECANCELLED, "cancelled by the caller");
    }
}

/* Ends a call that has not been served. `event` starts its error message. */
static void give_up(struct rk_call *call, const char *event)
{
    if (call->state == RK_CALL_HELD) rk_order_explain(call);
    const char *connect_text = call->client->transport->failure.text;
    bool is_unknown = call->was_sent && call->is_write && !rk_route_is_held_back(call);
    bool is_in_flight = call->state == RK_CALL_SENT;
    enum rk_status status = is_unknown ? RK_EUNKNOWN : call->last_status;
    if (status == RK_OK) status = is_in_flight ? RK_EUNAVAILABLE : RK_ECONNECT;
    const char *why = call->last_text, *detail = "";
    if (why[0] == '\0' && !is_unknown && is_in_flight) {
        why = "the node did not respond";
    } else if (why[0] == '\0' && !is_unknown) {
        why = "no node that can serve it is reachable";
        detail = connect_text;
    }
    char text[600];
    (void)snprintf(text, sizeof(text), "%.60s%s%s%s%s", event, why[0] != '\0' ? ": " : "",
                   why, detail[0] != '\0' ? ": " : "", detail);
    /* A consume is repeated under its ID, so its deliveries must stay valid. */
    if (call->op != RK_OP_QUEUE_CONSUME)
        rk_link_abandon(call);
    else if (call->via != NULL)
        call->via->is_suspect = true;
    rk_io_finish(call, status, text);
}

/* Ends a call of a client that has never reached its cluster. */
static void give_up_connecting(struct rk_call *call)
{
    rukun_error err;
    rukun_error_init(&err);
    uint64_t span_ms = call->client->must_connect ? call->connect_ms
                                                  : call->deadline_ms - call->started_ms;
    enum rk_status status =
        rk_failure_report(&call->client->transport->failure, span_ms, &err);
    rk_io_finish(call, status, err.message);
}

static void time_out(struct rk_call *call, uint64_t now)
{
    struct rk_link *link = call->is_wait ? NULL : call->via;
    bool is_unknown = call->was_sent && call->is_write && !rk_route_is_held_back(call);
    /* A deadline that is too short for any response says nothing about the node. */
    bool is_ignored = link != NULL && now - call->sent_ms >= IGNORED_MS;
    char event[64];
    (void)snprintf(event, sizeof(event), "%s %llu ms",
                   is_unknown ? "no response within" : "timed out after",
                   (unsigned long long)(now - call->started_ms));
    give_up(call, event);
    if (is_ignored) rk_health_failed(link, "the node does not respond to requests");
}

static void expire(struct rukun_client *client, uint64_t now)
{
    struct rk_heap_node *top;
    while ((top = rk_heap_top(&client->calls->deadlines)) != NULL) {
        struct rk_call *call = RK_CONTAINER(top, struct rk_call, timer);
        if (call->deadline_ms > now) return;
        if (client->transport->failure.has_cluster)
            time_out(call, now);
        else
            give_up_connecting(call);
    }
}

static void give_up_with_fallback(struct rk_call *call, void *context)
{
    (void)context;
    if (call->retry == RUKUN_RETRY_WHILE_AVAILABLE && call->has_caller)
        give_up(call, "the cluster is unavailable");
}

static void give_up_before_contact(struct rk_call *call, void *context)
{
    const struct rukun_client *client = call->client;
    uint64_t now = *(const uint64_t *)context;
    bool is_late = client->must_connect && now > call->started_ms &&
                   now - call->started_ms >= call->connect_ms;
    if (is_late || rk_failure_is_final(&client->transport->failure, call->started_ms))
        give_up_connecting(call);
}

/* Ends the calls that are not to wait for their deadline. */
static void give_up_early(struct rukun_client *client, uint64_t now)
{
    const struct rk_transport *transport = client->transport;
    if (!transport->failure.has_cluster)
        rk_io_visit_unsent(client->calls, give_up_before_contact, &now);
    if (client->health->connection.state != RUKUN_STATE_UNAVAILABLE) return;
    rk_io_visit_unsent(client->calls, give_up_with_fallback, NULL);
    for (uint32_t i = 0; i < transport->link_count; i++)
        rk_io_visit(&transport->links[i]->sent, give_up_with_fallback, NULL);
}

uint64_t rk_io_next_callback(struct rukun_client *client)
{
    return client->health->is_unreported ? 0
                                         : client->calls->features->next_callback(client);
}

uint64_t rk_io_next(struct rukun_client *client, uint64_t now)
{
    uint64_t next = now + 1000;
    struct rk_heap_node *top = rk_heap_top(&client->calls->deadlines);
    if (top != NULL) {
        const struct rk_call *call = RK_CONTAINER(top, struct rk_call, timer);
        if (call->deadline_ms < next) next = call->deadline_ms;
    }
    next = rk_sooner(next, client->calls->features->next(client));
    next = rk_sooner(next, rk_io_next_callback(client));
    next = rk_sooner(next, rk_nodes_next(client, now));
    next = rk_sooner(next, rk_watch_next(client));
    /* Queued calls are polled, except those that pause on purpose. */
    rk_list_each_safe (at, &client->calls->queued) {
        const struct rk_call *call = RK_CONTAINER(at, struct rk_call, link);
        uint64_t soon = now + RK_RETRY_FIRST_MS;
        if (!call->is_delayed || call->retry_ms <= soon) return soon < next ? soon : next;
        if (call->retry_ms < next) next = call->retry_ms;
    }
    return next;
}

void rk_io_turn(struct rukun_client *client, bool is_thread)
{
    uint64_t now = rk_now_ms();
    take_submitted(client);
    take_abandoned(client);
    rk_lookup_take(client);
    expire(client, now);
    rk_watch_tick(client, now);
    rk_discovery_tick(client, now);
    rk_health_update(client, now);
    if (is_thread) rk_health_report(client);
    give_up_early(client, now);
    client->calls->features->tick(client, now, is_thread);
    rk_nodes_tick(client, now);
    rk_route_pump(client, now);
}

/* Ends what callers wait for; what runs in the background (releases) may still go out. */
void rk_io_end_callers(struct rukun_client *client)
{
    take_submitted(client);
    struct rk_heap *heap = &client->calls->deadlines;
    for (size_t i = 0; i < heap->count;) {
        struct rk_call *call = RK_CONTAINER(rk_heap_at(heap, i), struct rk_call, timer);
        if (!call->has_caller) {
            i++;
            continue;
        }
        rk_link_abandon(call);
        rk_io_finish(call, RK_ECLOSED, "client is closed");
        i = 0;
    }
}

void rk_io_flush(struct rukun_client *client)
{
    for (uint32_t i = 0; i < client->transport->link_count; i++)
        rk_link_flush(client->transport->links[i]);
}

/* Each descriptor on the standby has one event. A write, a timeout or a deferred callback
 * adds to the count. */
bool rk_io_only_reads(struct rukun_client *client)
{
    unsigned kinds = EVENT_BASE_COUNT_ADDED | EVENT_BASE_COUNT_ACTIVE;
    return event_base_get_num_events(client->base, kinds) == client->drive.standby.count;
}

/* A caller's caches are cold, so leaving libevent out saves it much of its time. */
static void read_directly(struct rukun_client *client, uint64_t wait_ms)
{
    int fd = rk_standby_next(&client->drive.standby, wait_ms);
    if (fd == client->wakeup.fd) rk_wakeup_clear(&client->wakeup);
    for (uint32_t i = 0; i < client->transport->link_count; i++) {
        struct rk_link *link = client->transport->links[i];
        if (!link->input.is_on_standby || link->input.fd != fd) continue;
        rk_link_read(link);
        return;
    }
}

bool rk_io_read_alone(struct rk_call *call, uint64_t now, uint64_t until)
{
    struct rukun_client *client = call->client;
    uint64_t message_count = client->transport->message_count;
    until = rk_sooner(until, call->deadline_ms);
    if (call->op != RK_OP_CACHE_GET || call->is_wait || until <= now ||
        client->health->trouble_ms != 0)
        return false;
    take_submitted(client);
    if (client->calls->deadlines.count != 1) return false;
    uint64_t refresh_ms = rk_nodes_next(client, now);
    rk_route_pump(client, now);
    struct rk_link *link = call->via;
    if (link == NULL) return false;
    rk_link_flush(link);
    /* The choice of a node can start a connection or a refresh of the topology. */
    if (!rk_io_only_reads(client) || rk_nodes_next(client, now) != refresh_ms) return false;
    read_directly(client, until - now);
    return call->state == RK_CALL_DONE && call->status == RK_OK && !call->is_problem &&
           client->transport->message_count == message_count + 1 &&
           link->state == RK_LINK_READY;
}

static void run_libevent(struct rukun_client *client, uint64_t wait_ms, bool is_thread)
{
    /* libevent writes without MSG_NOSIGNAL. The I/O thread blocks all signals. */
    sigset_t before;
    bool is_guarded = !is_thread && rk_sigpipe_block(&before);
    struct timeval span = {(time_t)(wait_ms / 1000), (suseconds_t)(wait_ms % 1000) * 1000};
    event_add(client->timer, &span);
    event_base_loop(client->base, EVLOOP_ONCE);
    event_del(client->timer);
    if (is_guarded) rk_sigpipe_restore(&before);
}

void rk_io_once(struct rukun_client *client, uint64_t until, bool is_thread)
{
    rk_io_flush(client);
    uint64_t now = rk_now_ms();
    uint64_t next = rk_sooner(rk_io_next(client, now), until);
    uint64_t wait_ms = next > now ? next - now : 0;
    if (!is_thread && rk_io_only_reads(client))
        read_directly(client, wait_ms);
    else
        run_libevent(client, wait_ms, is_thread);
    rk_io_turn(client, is_thread);
}

void rk_io_end_all(struct rukun_client *client)
{
    struct rk_heap_node *top;
    take_submitted(client);
    take_abandoned(client);
    while ((top = rk_heap_top(&client->calls->deadlines)) != NULL)
        rk_io_finish(RK_CONTAINER(top, struct rk_call, timer), RK_ECLOSED,
                     "client is closed");
}
