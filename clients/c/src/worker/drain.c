/* drain.c - the graceful stop. The signal handler only sets a flag and wakes the event
 * loop, which then ends the calls. */
#include "worker/worker.h"

#include <errno.h>
#include <unistd.h>

enum { CLOSE_CHECK_MS = 200 };

void rk_workers_init(struct rk_workers *workers)
{
    workers->pid = getpid();
    atomic_init(&workers->drain_end_ms, UINT64_MAX);
    atomic_init(&workers->ready_check_ms, UINT64_MAX);
    rk_cond_init(&workers->changed);
    rk_list_init(&workers->pools);
    rk_list_init(&workers->works);
}

void rk_workers_fini(struct rk_workers *workers)
{
    pthread_cond_destroy(&workers->changed);
}

void rk_drain_call_begin(struct rk_call *call, const struct rk_request *request)
{
    bool is_campaign =
        request->op == RK_OP_LOCK_ACQUIRE &&
        rk_slice_has_prefix(request->resource, RK_SLICE_LITERAL(RK_ELECTION_PREFIX));
    call->is_drainable =
        rk_handler_current() == NULL && (is_campaign || request->op == RK_OP_QUEUE_CONSUME);
}

/* The object of a call that has failed can be reused to undo it, which must continue. */
static bool take_drainable(struct rk_call *call)
{
    bool is_drainable = call->is_drainable && !call->consume.is_repeat &&
                        (call->op == RK_OP_QUEUE_CONSUME || call->op == RK_OP_LOCK_ACQUIRE);
    call->is_drainable = false;
    return is_drainable;
}

bool rk_drain_ends(struct rk_call *call)
{
    if (!rukun_client_is_draining(call->client)) return false;
    if (!call->is_abandoned && take_drainable(call)) {
        pthread_mutex_lock(&call->client->lock);
        rk_call_abandon(call);
        pthread_mutex_unlock(&call->client->lock);
        rk_client_wake(call->client);
    }
    return call->is_abandoned;
}

void rk_drain_tick(struct rukun_client *client, uint64_t now)
{
    if (!rukun_client_is_draining(client)) return;
    struct rk_heap *heap = &client->calls->deadlines;
    for (size_t i = 0; i < heap->count; i++)
        (void)rk_drain_ends(RK_CONTAINER(rk_heap_at(heap, i), struct rk_call, timer));
    /* An earlier deadline moves a call only among those that the loop has visited. */
    for (size_t i = 0; i < heap->count; i++) {
        struct rk_call *call = RK_CONTAINER(rk_heap_at(heap, i), struct rk_call, timer);
        if (!rk_op_settles(call->op) || !call->has_caller ||
            call->deadline_ms != UINT64_MAX)
            continue;
        call->deadline_ms = now + client->default_deadline_ms;
        rk_heap_update(heap, &call->timer);
    }
    if (client->workers->has_announced_drain) return;
    client->workers->has_announced_drain = true;
    pthread_mutex_lock(&client->lock);
    pthread_cond_broadcast(&client->workers->changed);
    pthread_mutex_unlock(&client->lock);
}

enum rk_status rk_runner_stop_reason(const struct rk_runner *runner)
{
    const struct rukun_client *client = runner->client;
    if (client->is_closing) return RK_ECLOSED;
    bool is_cancelled =
        rukun_client_is_draining(client) || client->interrupts != runner->interrupts;
    return is_cancelled ? RK_ECANCELLED : RK_OK;
}

void rk_runner_cancel_point(const struct rk_runner *runner)
{
    rk_cancel_restore(runner->cancel_state);
    rk_cancel_point();
    (void)rk_cancel_disable();
}

bool rk_runner_pause(const struct rk_runner *runner, uint64_t ms)
{
    struct rukun_client *client = runner->client;
    uint64_t now = rk_now_ms(), until = now + ms;
    for (;; now = rk_now_ms()) {
        rk_runner_cancel_point(runner);
        pthread_mutex_lock(&client->lock);
        bool continues = rk_runner_stop_reason(runner) == RK_OK;
        if (continues && now < until)
            rk_cond_wait_ms(&client->workers->changed, &client->lock,
                            rk_sooner(until - now, CLOSE_CHECK_MS));
        pthread_mutex_unlock(&client->lock);
        if (!continues || now >= until) return continues;
    }
}

/* Unlike rukun_process_id, getpid is safe in a signal handler. */
void rukun_client_drain(rukun_client *client)
{
    if (client == NULL || client->workers->pid != getpid()) return;
    int saved = errno;
    atomic_store(&client->workers->is_draining, true);
    rk_wakeup_signal(&client->wakeup);
    errno = saved;
}

int rukun_client_is_draining(const rukun_client *client)
{
    return client != NULL && atomic_load(&client->workers->is_draining);
}
