/* io.c - the I/O thread: one loop that takes calls in, drives links, and ends calls. */
#include "drive.h"

#include <event2/buffer.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"

static bool deadline_before(const struct rk_heap_node *a, const struct rk_heap_node *b)
{
    const struct rk_call *left = RK_CONTAINER_CONST(a, struct rk_call, timer);
    const struct rk_call *right = RK_CONTAINER_CONST(b, struct rk_call, timer);
    return left->deadline_ms < right->deadline_ms;
}

/* Leaves all of the thread's books, then wakes the caller or runs done. */
static void call_end(struct rk_call *call)
{
    struct rukun_client *client = call->client;
    rk_call_detach(call);
    rk_list_remove(&call->link);
    if (rk_heap_has(&call->timer)) {
        rk_heap_remove(&client->deadlines, &call->timer);
        client->call_count--;
    }
    call->state = RK_CALL_DONE;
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
    (void)snprintf(call->text, sizeof(call->text), "%s", text);
    call_end(call);
}

void rk_io_answer(struct rk_call *call, bool is_problem, struct rk_slice body)
{
    rk_buf_append_slice(&call->body, body);
    call->is_problem = is_problem;
    call->status = rk_buf_check(&call->body);
    if (call->status == RK_OK) call->status = rk_keepalive_start(call);
    if (call->status != RK_OK)
        (void)snprintf(call->text, sizeof(call->text), "out of memory");
    call_end(call);
}

void rk_io_queue(struct rk_call *call)
{
    struct rukun_client *client = call->client;
    if (!rk_heap_has(&call->timer)) {
        if (client->call_count >= RK_CALLS_MAX) {
            rk_io_finish(call, RK_EBUSY,
                         "too many requests in flight on this client; retry later");
            return;
        }
        if (rk_heap_push(&client->deadlines, &call->timer) != RK_OK) {
            rk_io_finish(call, RK_ENOMEM, "out of memory");
            return;
        }
        client->call_count++;
    }
    call->state = RK_CALL_QUEUED;
    rk_list_remove(&call->link);
    rk_list_push_back(&client->queued, &call->link);
    client->is_pump_wanted = true;
}

static void take_submitted(struct rukun_client *client)
{
    struct rk_list taken;
    rk_list_init(&taken);
    pthread_mutex_lock(&client->lock);
    while (!rk_list_is_empty(&client->submitted)) {
        struct rk_list *link = client->submitted.next;
        rk_list_remove(link);
        rk_list_push_back(&taken, link);
    }
    pthread_mutex_unlock(&client->lock);
    rk_list_each_safe (link, &taken) {
        struct rk_call *call = RK_CONTAINER(link, struct rk_call, submit);
        rk_list_remove(link);
        rk_io_queue(call);
    }
}

static void take_abandoned(struct rukun_client *client)
{
    for (;;) {
        pthread_mutex_lock(&client->lock);
        struct rk_list *link = rk_list_first(&client->abandoned);
        if (link != NULL) rk_list_remove(link);
        pthread_mutex_unlock(&client->lock);
        if (link == NULL) return;
        struct rk_call *call = RK_CONTAINER(link, struct rk_call, abandon);
        rk_link_abandon(call);
        rk_io_finish(call, RK_ECANCELLED, "cancelled by the caller");
    }
}

static void expire(struct rukun_client *client, uint64_t now)
{
    for (;;) {
        struct rk_heap_node *top = rk_heap_top(&client->deadlines);
        if (top == NULL) return;
        struct rk_call *call = RK_CONTAINER(top, struct rk_call, timer);
        if (call->deadline_ms > now) return;
        char text[256];
        uint64_t span = now - call->started_ms;
        if (call->was_sent && call->is_write && !rk_route_is_held_back(call)) {
            (void)snprintf(text, sizeof(text), "no response within %llu ms%s%.200s",
                           (unsigned long long)span, call->last_text[0] != '\0' ? ": " : "",
                           call->last_text);
            rk_link_abandon(call);
            rk_io_finish(call, RK_EUNKNOWN, text);
            continue;
        }
        bool is_in_flight = call->state == RK_CALL_SENT;
        enum rk_status status = call->last_status;
        if (status == RK_OK) status = is_in_flight ? RK_EUNAVAILABLE : RK_ECONNECT;
        const char *why = call->last_text;
        /* Without a word about this call: why the last connection came to nothing. */
        bool is_known = why[0] != '\0' || is_in_flight || client->open_text[0] == '\0';
        if (why[0] == '\0')
            why = is_in_flight ? "the node did not respond"
                               : "no node that can serve it is reachable";
        (void)snprintf(text, sizeof(text), "timed out after %llu ms: %.200s%s",
                       (unsigned long long)span, why, is_known ? "" : ": ");
        size_t size = strlen(text);
        if (!is_known)
            (void)snprintf(text + size, sizeof(text) - size, "%.200s", client->open_text);
        rk_link_abandon(call);
        rk_io_finish(call, status, text);
    }
}

/* When something is to be done without an event. */
static uint64_t next_wake(struct rukun_client *client, uint64_t now)
{
    uint64_t next = now + 1000;
    struct rk_heap_node *top = rk_heap_top(&client->deadlines);
    if (top != NULL) {
        const struct rk_call *call = RK_CONTAINER(top, struct rk_call, timer);
        if (call->deadline_ms < next) next = call->deadline_ms;
    }
    uint64_t session = rk_session_next(client);
    if (session < next) next = session;
    uint64_t keepalive = rk_keepalive_next(client);
    if (keepalive < next) next = keepalive;
    if (client->refresh_ms < next) next = client->refresh_ms;
    uint64_t told = rk_told_next(client);
    if (told < next) next = told;
    uint64_t lost = rk_lost_next(client);
    if (lost < next) next = lost;
    uint64_t watch = rk_watch_next(client);
    if (watch < next) next = watch;
    /* Queued calls are polled, except those that wait for a rate limiter. */
    rk_list_each_safe (at, &client->queued) {
        const struct rk_call *call = RK_CONTAINER(at, struct rk_call, link);
        uint64_t soon = now + RK_RETRY_FIRST_MS;
        if (call->denied_until_ms == 0 || call->retry_ms <= soon)
            return soon < next ? soon : next;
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
    rk_session_tick(client, now);
    rk_keepalive_tick(client, now);
    rk_watch_tick(client, now);
    rk_learn_tick(client, now);
    rk_told_tick(client, now);
    if (is_thread) rk_lost_tick(client, now);
    rk_route_refresh(client, now);
    rk_route_pump(client, now);
}

static void on_wake(evutil_socket_t fd, short what, void *context)
{
    const struct rukun_client *client = context;
    (void)fd;
    (void)what;
    rk_wakeup_clear(&client->wakeup);
}

static void on_timer(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    (void)context;
}

/* Ends what callers wait for; what runs in the background (releases) may still go out. */
static void end_callers(struct rukun_client *client)
{
    struct rk_heap *heap = &client->deadlines;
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

void rk_io_once(struct rukun_client *client, uint64_t until, bool is_thread)
{
    for (uint32_t i = 0; i < client->link_count; i++)
        rk_link_flush(client->links[i]);
    uint64_t now = rk_now_ms();
    uint64_t next = next_wake(client, now);
    if (next > until) next = until;
    uint64_t left = next > now ? next - now : 0;
    struct timeval span = {(time_t)(left / 1000), (suseconds_t)(left % 1000) * 1000};
    event_add(client->timer, &span);
    event_base_loop(client->base, EVLOOP_ONCE);
    rk_io_turn(client, is_thread);
}

bool rk_io_is_closing(struct rukun_client *client)
{
    pthread_mutex_lock(&client->lock);
    bool result = client->is_closing;
    pthread_mutex_unlock(&client->lock);
    return result;
}

static void shut_down(struct rukun_client *client)
{
    take_submitted(client);
    end_callers(client);
    rk_session_close(client);
    uint64_t until = rk_now_ms() + RK_CLOSE_MS;
    take_submitted(client);
    rk_route_pump(client, rk_now_ms());
    while (rk_now_ms() < until && client->deadlines.count > 0)
        rk_io_once(client, until, true);
    /* What is under way yet is to be done, and would be refused after this. */
    pthread_mutex_lock(&client->lock);
    bool is_done = client->deadlines.count == 0 && client->next_seq > 1;
    pthread_mutex_unlock(&client->lock);
    for (uint32_t i = 0; i < client->link_count && is_done; i++)
        rk_link_say_closed(client->links[i]);
    pthread_mutex_lock(&client->lock);
    client->is_closed = true;
    pthread_mutex_unlock(&client->lock);
    take_submitted(client);
    take_abandoned(client);
    while (rk_heap_top(&client->deadlines) != NULL) {
        struct rk_heap_node *top = rk_heap_top(&client->deadlines);
        rk_io_finish(RK_CONTAINER(top, struct rk_call, timer), RK_ECLOSED,
                     "client is closed");
    }
    for (uint32_t i = 0; i < client->link_count; i++)
        rk_link_close(client->links[i], "closed");
    rk_learn_stop(client);
    rk_lookup_take(client);
}

void *rk_io_main(void *context)
{
    struct rukun_client *client = context;
    rk_thread_name("rukun-io");
    rk_heap_init(&client->deadlines, deadline_before);
    rk_list_init(&client->fills);
    client->refresh_ms = 0;
    struct event_config *config = event_config_new();
    if (config != NULL) {
        event_config_set_flag(config, EVENT_BASE_FLAG_NOLOCK);
        client->base = event_base_new_with_config(config);
        event_config_free(config);
    }
    if (client->base == NULL) goto fail;
    client->wake_event =
        event_new(client->base, client->wakeup.fd, EV_READ | EV_PERSIST, on_wake, client);
    client->timer = event_new(client->base, -1, 0, on_timer, client);
    if (client->wake_event == NULL || client->timer == NULL) goto fail;
    if (event_add(client->wake_event, NULL) != 0) goto fail;
    rk_io_turn(client, true);
    while (!rk_io_is_closing(client)) {
        rk_io_once(client, UINT64_MAX, true);
        rk_drive_lend(client);
    }
    shut_down(client);

fail:
    pthread_mutex_lock(&client->lock);
    client->is_closed = true;
    if (client->base == NULL) {
        client->open_status = RK_ENOMEM;
        (void)snprintf(client->open_text, sizeof(client->open_text),
                       "cannot create the event loop");
    }
    pthread_cond_broadcast(&client->changed);
    pthread_mutex_unlock(&client->lock);
    if (client->timer != NULL) event_free(client->timer);
    if (client->wake_event != NULL) event_free(client->wake_event);
    if (client->base != NULL) event_base_free(client->base);
    rk_heap_fini(&client->deadlines);
    rk_buf_fini(&client->told.after);
    rk_fills_fini(client);
    rk_free(client->by_id);
    rk_free(client->left);
    client->by_id = NULL;
    client->left = NULL;
    return NULL;
}
