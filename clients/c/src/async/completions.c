/* completions.c - the queue on which calls end that nobody blocks for. */
#include "async/completions.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"

/* Its lock is taken before that of a client, never within. */
struct rukun_completions {
    atomic_int references;
    uint64_t process;
    struct rk_wakeup wakeup;
    pthread_mutex_t lock;
    struct rk_list under_way;
    struct rk_list ended;
    bool is_signalled; /* the descriptor is readable */
};

rukun_status rukun_completions_new(rukun_completions **out, rukun_error *err)
{
    if (out == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "out is NULL");
    *out = NULL;
    struct rukun_completions *queue = rk_calloc(1, sizeof(*queue));
    if (queue == NULL) return (rukun_status)rk_error_set(err, RK_ENOMEM, "out of memory");
    if (!rk_wakeup_init(&queue->wakeup)) {
        rk_free(queue);
        return (rukun_status)rk_error_set(
            err, RK_ELIMIT, "cannot open a file descriptor: %s", strerror(errno));
    }
    atomic_init(&queue->references, 1);
    queue->process = rukun_process_id();
    pthread_mutex_init(&queue->lock, NULL);
    rk_list_init(&queue->under_way);
    rk_list_init(&queue->ended);
    *out = queue;
    return RUKUN_OK;
}

static void queue_release(struct rukun_completions *queue)
{
    if (atomic_fetch_sub(&queue->references, 1) != 1) return;
    rk_wakeup_fini(&queue->wakeup);
    pthread_mutex_destroy(&queue->lock);
    rk_free(queue);
}

int rukun_completions_fd(const rukun_completions *queue)
{
    return queue != NULL && queue->process == rukun_process_id() ? queue->wakeup.fd : -1;
}

/* --- the end of a call */

/* (to) */
static void tell(struct rukun_pending *pending)
{
    struct rukun_completions *queue = pending->to;
    rk_list_remove(&pending->link);
    if (pending->is_forgotten) return;
    pending->has_ended = true;
    rk_list_push_back(&queue->ended, &pending->link);
    if (!queue->is_signalled) rk_wakeup_signal(&queue->wakeup);
    queue->is_signalled = true;
}

void rk_pending_fail(struct rukun_pending *pending, enum rk_status status,
                     const rukun_error *err)
{
    pending->status = status;
    if (pending->err == NULL) pending->err = rk_malloc(sizeof(*err));
    if (pending->err != NULL) *pending->err = *err;
}

static void end_cancelled(struct rukun_pending *pending)
{
    rukun_error err;
    rukun_error_init(&err);
    enum rk_status status = rk_error_set(&err, RK_ECANCELLED, "cancelled by the caller");
    rk_error_set_unknown(
        &err); /* a release goes on; a grant or a delivery is being undone */
    rk_pending_fail(pending, status, &err);
    pthread_mutex_lock(&pending->to->lock);
    bool is_forgotten = pending->is_forgotten;
    tell(pending);
    pthread_mutex_unlock(&pending->to->lock);
    if (is_forgotten) rk_pending_destroy(pending);
}

static void undone(struct rk_call *call, void *context)
{
    rk_call_free(call);
    end_cancelled(context);
}

/* Whether there is something that its caller, who has left, must not keep. */
static bool has_got(const struct rukun_pending *pending)
{
    if (pending->gives == RK_GIVES_LOCK) return pending->status == RK_OK;
    return pending->gives == RK_GIVES_DELIVERIES && rk_consume_count(pending->call) > 0;
}

/* Gives it back; the end comes after that. */
static void undo(struct rukun_pending *pending)
{
    bool is_started = false;
    if (pending->gives == RK_GIVES_LOCK) {
        struct rukun_lock *lock = pending->lock;
        pending->lock = NULL;
        is_started = rk_lock_let_go(lock, undone, pending);
        rk_lock_destroy(lock);
    } else {
        struct rk_call *call = pending->call;
        pending->call = NULL;
        is_started =
            rk_queue_hand_back(pending->client, rk_buf_slice(&call->body), undone, pending);
        rk_call_free(call);
    }
    if (!is_started) end_cancelled(pending);
}

static void end(struct rukun_pending *pending)
{
    struct rukun_completions *queue = pending->to;
    pthread_mutex_lock(&queue->lock);
    bool is_undone = pending->is_cancelled && has_got(pending);
    bool is_forgotten = pending->is_forgotten;
    if (!is_undone) tell(pending);
    pthread_mutex_unlock(&queue->lock);
    if (is_undone)
        undo(pending);
    else if (is_forgotten)
        rk_pending_destroy(pending);
}

/* Whether a wait needs another request. */
static bool is_unfinished(const struct rukun_pending *pending, const struct rk_call *call)
{
    if (call->status != RK_OK || call->is_problem || pending->steps != NULL) return false;
    return call->op == RK_OP_QUEUE_CONSUME && rk_call_has_wait_left(call) &&
           rk_consume_count(call) == 0;
}

static void call_done(struct rk_call *call, void *context)
{
    if (is_unfinished(context, call))
        rk_call_again(call);
    else
        end(context);
}

static void put_done(struct rk_call *call, void *context)
{
    struct rukun_pending *pending = context;
    (void)call;
    if (atomic_fetch_sub(&pending->puts_left, 1) == 1) end(pending);
}

static void loss_done(struct rk_loss_wait *wait, enum rk_status status,
                      const rukun_error *err)
{
    struct rukun_pending *pending = RK_CONTAINER(wait, struct rukun_pending, loss);
    if (status != RK_OK) rk_pending_fail(pending, status, err);
    end(pending);
}

void rk_pending_acquired(void *context, enum rk_status status, const rukun_error *err)
{
    struct rukun_pending *pending = context;
    pthread_mutex_lock(&pending->client->lock);
    pending->acquire = NULL; /* it goes now */
    pthread_mutex_unlock(&pending->client->lock);
    if (status != RK_OK) {
        rk_pending_fail(pending, status, err);
        rk_lock_destroy(pending->lock);
        pending->lock = NULL;
    }
    end(pending);
}

/* --- life */

enum rk_status rk_pending_new(struct rukun_pending **out, struct rukun_client *client,
                              struct rukun_completions *to, void *context, rukun_error *err)
{
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return status;
    if (to == NULL) return rk_error_set(err, RK_EINVAL, "completions is NULL");
    if (to->process != rukun_process_id())
        return rk_error_set(err, RK_EFORK,
                            "completion queue was created in process %ld and used in "
                            "process %ld; create a new one after fork()",
                            rk_process_pid(to->process), (long)getpid());
    struct rukun_pending *pending = rk_calloc(1, sizeof(*pending));
    if (pending == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    pending->to = to;
    atomic_fetch_add(&to->references, 1);
    pending->client = client;
    rk_client_retain(client);
    pending->context = context;
    *out = pending;
    return RK_OK;
}

static void submit(struct rukun_pending *pending, struct rk_call *call, rk_call_done done)
{
    call->done = done;
    call->done_context = pending;
    call->has_caller = call->op != RK_OP_LOCK_RELEASE; /* closing waits for these */
    rk_call_submit(call);
}

/* The operation can end, and be freed, as soon as its last call is submitted. */
static void submit_puts(struct rukun_pending *pending, size_t count)
{
    atomic_init(&pending->puts_left, count);
    for (size_t i = 0; i < count; i++)
        submit(pending, pending->puts->calls[i], put_done);
}

void rk_pending_start(struct rukun_pending *pending)
{
    struct rukun_completions *queue = pending->to;
    struct rk_call *call = pending->call;
    size_t put_count = pending->puts != NULL ? pending->puts->call_count : 0;
    bool has_request = call != NULL || pending->acquire != NULL || put_count != 0;
    bool is_under_way = has_request || pending->loss.lock != NULL;
    pending->op = put_count != 0 ? RK_OP_CACHE_PUT : RK_OP_LOCK_ACQUIRE;
    if (call != NULL) pending->op = call->op;
    if (has_request) pending->began_us = rk_hook_begin(pending->client);
    pthread_mutex_lock(&queue->lock);
    if (is_under_way)
        rk_list_push_back(&queue->under_way, &pending->link);
    else
        tell(pending);
    pthread_mutex_unlock(&queue->lock);
    if (call != NULL) {
        submit(pending, call, call_done);
    } else if (put_count != 0) {
        submit_puts(pending, put_count);
    } else if (has_request) {
        rk_acquire_start(pending->acquire);
    } else if (is_under_way) {
        pending->loss.done = loss_done;
        rk_loss_wait_start(&pending->loss);
    }
}

/* (to) True: nothing is under way any more, and its end is to be told. So it is with a
 * release: the lock goes all the same, and nobody waits for that. */
static bool cancel(struct rukun_pending *pending)
{
    struct rukun_client *client = pending->client;
    if (pending->is_cancelled) return false;
    pending->is_cancelled = true;
    pthread_mutex_lock(&client->lock);
    struct rk_call *call = pending->call;
    bool is_left = call != NULL && !call->is_done && call->op == RK_OP_LOCK_RELEASE;
    if (is_left) {
        call->done = rk_lock_released;
        pending->call = NULL;
    } else if (call != NULL) {
        rk_call_abandon(call);
    } else if (pending->acquire != NULL) {
        rk_acquire_cancel(pending->acquire);
    } else if (pending->loss.lock != NULL) {
        is_left = rk_loss_wait_cancel(&pending->loss);
    }
    for (size_t i = 0; pending->puts != NULL && i < pending->puts->call_count; i++)
        rk_call_abandon(pending->puts->calls[i]);
    pthread_mutex_unlock(&client->lock);
    if (!is_left) rk_client_wake(client);
    return is_left;
}

void rukun_pending_cancel(rukun_pending *pending)
{
    if (pending == NULL || rk_client_check(pending->client, NULL) != RK_OK) return;
    struct rukun_completions *queue = pending->to;
    pthread_mutex_lock(&queue->lock);
    bool is_taken = pending->has_ended && !rk_list_is_linked(&pending->link);
    bool is_undone = !is_taken && pending->has_ended && has_got(pending);
    bool is_left = false;
    if (is_undone) { /* it ended, and nobody knows */
        pending->has_ended = false;
        pending->is_cancelled = true;
        rk_list_remove(&pending->link);
        rk_list_push_back(&queue->under_way, &pending->link);
    } else if (!pending->has_ended) {
        is_left = cancel(pending);
    } else {
        pending->is_cancelled = true; /* no further request may follow */
    }
    pthread_mutex_unlock(&queue->lock);
    if (is_undone) undo(pending);
    if (is_left) end_cancelled(pending);
}

void rk_pending_destroy(struct rukun_pending *pending)
{
    struct rukun_client *client = pending->client;
    rukun_lock_free(pending->lock);
    rukun_lock_free(pending->pinned);
    struct rk_call *call = pending->call;
    if (pending->deliveries != NULL) call = rk_deliveries_call(pending->deliveries);
    if (call != NULL && call->op == RK_OP_QUEUE_CONSUME && call->is_done &&
        call->status == RK_OK && !call->is_problem)
        (void)rk_queue_hand_back(client, rk_buf_slice(&call->body), NULL, NULL);
    if (!rk_call_resume(pending->call)) rk_call_free(pending->call);
    rukun_deliveries_free(pending->deliveries);
    rukun_value_free(pending->value);
    rukun_values_free(pending->values);
    rukun_text_free(pending->text);
    rukun_list_free(pending->list);
    if (pending->read != NULL) rk_near_release(pending->read->near);
    rk_free(pending->read);
    rk_resign_free(pending->resign);
    rk_puts_free(pending->puts);
    if (pending->steps != NULL) rk_steps_fini(pending->steps);
    rk_free(pending->steps);
    rk_free(pending->ids);
    rk_free(pending->err);
    queue_release(pending->to);
    rk_free(pending);
    rk_client_release(client);
}

void rukun_pending_free(rukun_pending *pending)
{
    if (pending == NULL || rk_client_check(pending->client, NULL) != RK_OK) return;
    rk_pending_destroy(pending);
}

void rukun_completions_free(rukun_completions *queue)
{
    if (queue == NULL || queue->process != rukun_process_id()) return;
    struct rk_list left;
    rk_list_init(&left);
    pthread_mutex_lock(&queue->lock);
    rk_list_each_safe (at, &queue->under_way) {
        struct rukun_pending *pending = RK_CONTAINER(at, struct rukun_pending, link);
        pending->is_forgotten = true;
        if (pending->resign != NULL) rk_resign_abandon(pending->resign);
        if (!cancel(pending)) continue;
        rk_list_remove(at);
        rk_list_push_back(&left, at);
    }
    rk_list_each_safe (at, &queue->ended) {
        struct rukun_pending *pending = RK_CONTAINER(at, struct rukun_pending, link);
        if (pending->resign != NULL) rk_resign_abandon(pending->resign);
        rk_list_remove(at);
        rk_list_push_back(&left, at);
    }
    pthread_mutex_unlock(&queue->lock);
    rk_list_each_safe (at, &left) {
        rk_list_remove(at);
        rk_pending_destroy(RK_CONTAINER(at, struct rukun_pending, link));
    }
    queue_release(queue);
}

/* --- taking what has ended */

/* Submits another call for an operation that has ended. The queue stays locked, so that a
 * concurrent cancellation finds either the ended operation or the submitted call. Takes the
 * call, also after an error. */
static enum rk_status resubmit(struct rukun_pending *pending, struct rk_call *call,
                               rukun_error *err)
{
    struct rukun_completions *queue = pending->to;
    call->done = call_done;
    call->done_context = pending;
    call->has_caller = true;
    pthread_mutex_lock(&queue->lock);
    enum rk_status status = pending->is_cancelled ? RK_ECANCELLED : RK_OK;
    if (status == RK_OK && !rk_call_try_submit(call)) status = RK_ECLOSED;
    if (status == RK_OK) {
        pending->call = call;
        pending->has_ended = false;
        rk_list_push_back(&queue->under_way, &pending->link);
    }
    pthread_mutex_unlock(&queue->lock);
    if (status == RK_OK) return RK_OK;
    rk_call_free(call);
    return rk_error_set(err, status, "%s",
                        status == RK_ECLOSED ? "client is closed"
                                             : "cancelled by the caller");
}

/* Starts the next request of an upgrade. Returns false if the operation has ended. */
static bool continue_upgrade(struct rukun_pending *pending)
{
    if (pending->extend.lock == NULL || pending->extend.is_done) return false;
    rk_free(pending->err);
    pending->err = NULL;
    pending->status = RK_OK;
    rukun_error err;
    rukun_error_init(&err);
    struct rk_call *call = NULL;
    enum rk_status status = rk_extend_call(&call, &pending->extend, &err);
    if (status == RK_OK) {
        status = resubmit(pending, call, &err);
        if (status == RK_OK) return true;
        if (pending->extend.is_upgraded) rk_error_set_unknown(&err);
    }
    rk_pending_fail(pending, status, &err);
    return false;
}

/* Starts the release of a resignation. Returns false if the operation has ended. */
static bool continue_resign(struct rukun_pending *pending)
{
    struct rk_resign *resign = pending->resign;
    if (resign == NULL || resign->is_done) return false;
    if (pending->status != RK_OK) { /* cancelled while the release continues */
        rk_resign_abandon(resign);
        return false;
    }
    rukun_error err;
    rukun_error_init(&err);
    struct rk_call *call = NULL;
    enum rk_status status = rk_resign_call(&call, resign, &err);
    if (status == RK_OK) {
        status = resubmit(pending, call, &err);
        if (status == RK_OK) return true;
        (void)rk_resign_finish(resign, status, NULL, &err);
    }
    rk_pending_fail(pending, status, &err);
    return false;
}

/* Starts the request that a step has built. Returns false if the operation has ended. */
static bool continue_steps(struct rukun_pending *pending)
{
    struct rk_steps *steps = pending->steps;
    if (steps == NULL || steps->call == NULL || pending->status != RK_OK) return false;
    struct rk_call *call = steps->call;
    steps->call = NULL;
    pending->began_us = rk_hook_begin_call(call);
    enum rk_status status = resubmit(pending, call, &steps->err);
    if (status == RK_OK) return true;
    rukun_error err;
    pending->began_us = 0;
    rk_pending_fail(pending, rk_steps_end(steps, status, &err), &err);
    return false;
}

/* A lock can also be lost while its completion waits in the queue. */
static void check_lock(struct rukun_pending *pending)
{
    rukun_error err;
    rukun_error_init(&err);
    enum rk_status status = rk_acquire_check(pending->lock, &err);
    if (status == RK_OK) return;
    rk_pending_fail(pending, status, &err);
    rk_lock_destroy(pending->lock);
    pending->lock = NULL;
}

static struct rukun_pending *take_ended(struct rukun_completions *queue)
{
    pthread_mutex_lock(&queue->lock);
    struct rk_list *first = rk_list_first(&queue->ended);
    if (first != NULL) rk_list_remove(first);
    if (first == NULL && queue->is_signalled) {
        rk_wakeup_clear(&queue->wakeup);
        queue->is_signalled = false;
    }
    pthread_mutex_unlock(&queue->lock);
    if (first == NULL) return NULL;
    struct rukun_pending *pending = RK_CONTAINER(first, struct rukun_pending, link);
    rk_pending_read(pending);
    if (pending->lock != NULL) check_lock(pending);
    return pending;
}

rukun_pending *rukun_completions_next(rukun_completions *queue)
{
    if (queue == NULL || queue->process != rukun_process_id()) return NULL;
    struct rukun_pending *pending = take_ended(queue);
    while (pending != NULL && (continue_upgrade(pending) || continue_resign(pending) ||
                               continue_steps(pending)))
        pending = take_ended(queue);
    if (pending == NULL) return NULL;
    rukun_lock_free(pending->pinned);
    pending->pinned = NULL;
    if (pending->began_us != 0) {
        rukun_error err;
        rukun_error_init(&err);
        enum rk_status status = (enum rk_status)rukun_pending_result(pending, &err);
        rk_hook_report(pending->client, pending->op, pending->began_us, status, &err);
    }
    return pending;
}
