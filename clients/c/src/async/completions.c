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

static void fail(struct rukun_pending *pending, enum rk_status status,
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
    fail(pending, status, &err);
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
    if (call->status != RK_OK || call->is_problem) return false;
    if (call->op == RK_OP_QUEUE_CONSUME)
        return rk_call_has_wait_left(call) && rk_consume_count(call) == 0;
    return call->op == RK_OP_QUEUE_JOB && pending->gives == RK_GIVES_LIST &&
           rk_job_wait_continues(call);
}

static void call_done(struct rk_call *call, void *context)
{
    if (is_unfinished(context, call))
        rk_call_again(call);
    else
        end(context);
}

void rk_pending_acquired(void *context, enum rk_status status, const rukun_error *err)
{
    struct rukun_pending *pending = context;
    pthread_mutex_lock(&pending->client->lock);
    pending->acquire = NULL; /* it goes now */
    pthread_mutex_unlock(&pending->client->lock);
    if (status != RK_OK) {
        fail(pending, status, err);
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

void rk_pending_start(struct rukun_pending *pending)
{
    struct rukun_completions *queue = pending->to;
    struct rk_call *call = pending->call;
    bool is_under_way = call != NULL || pending->acquire != NULL;
    pending->op = call != NULL ? call->op : RK_OP_LOCK_ACQUIRE;
    if (is_under_way) pending->began_us = rk_hook_begin(pending->client);
    pthread_mutex_lock(&queue->lock);
    if (is_under_way)
        rk_list_push_back(&queue->under_way, &pending->link);
    else
        tell(pending);
    pthread_mutex_unlock(&queue->lock);
    if (!is_under_way) return;
    if (call == NULL) {
        rk_acquire_start(pending->acquire);
        return;
    }
    call->done = call_done;
    call->done_context = pending;
    call->has_caller = call->op != RK_OP_LOCK_RELEASE; /* closing waits for these */
    rk_call_submit(call);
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
    }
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
    } else if (pending->extend.lock != NULL || pending->resign != NULL) {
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

/* --- what came of it. The answer is read here, so that the I/O thread need not. */

static enum rk_status ids_take(struct rukun_pending *pending, struct rk_reply *reply,
                               rukun_error *err)
{
    struct rk_strings ids = reply->ids;
    if (ids.count == 0) ids = (struct rk_strings){&reply->id, 1};
    pending->ids = rk_calloc(ids.count, RUKUN_ID_SIZE);
    if (pending->ids == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    pending->id_count = ids.count;
    pending->number = pending->op == RK_OP_QUEUE_PUBLISH ? rk_publish_outcome(reply) : 0;
    enum rk_status status = RK_OK;
    for (uint32_t i = 0; status == RK_OK && i < ids.count; i++)
        status = rk_id_take(pending->ids + (size_t)i * RUKUN_ID_SIZE, ids.items[i], err);
    return status;
}

static enum rk_status take(struct rukun_pending *pending, struct rk_arena *arena,
                           struct rk_reply *reply, rukun_error *err)
{
    enum rk_status status = RK_OK;
    struct rk_call *call = pending->call;
    switch (pending->gives) {
    case RK_GIVES_NOTHING:
    case RK_GIVES_LOCK: break;
    case RK_GIVES_DELIVERIES:
        status = rk_deliveries_take(&pending->deliveries, call, arena, reply, err);
        if (status == RK_OK) pending->call = NULL;
        break;
    case RK_GIVES_VALUE:
        if (pending->read != NULL)
            status = rk_near_take(&pending->value, pending->read, call, arena, reply, err);
        else if (reply->found)
            status = rk_value_take(&pending->value, call, arena, reply, err);
        if (pending->value != NULL) pending->call = NULL;
        break;
    case RK_GIVES_VALUES:
        status = rk_values_take(&pending->values, call, arena, reply, err);
        if (status == RK_OK) pending->call = NULL;
        break;
    case RK_GIVES_TEXT:
        status = rk_text_take(&pending->text, call, arena, reply, err);
        break;
    case RK_GIVES_IDS: status = ids_take(pending, reply, err); break;
    case RK_GIVES_VERSION: pending->number = (int64_t)reply->version; break;
    case RK_GIVES_NUMBER: pending->number = reply->number_value; break;
    case RK_GIVES_DELETED: pending->number = reply->deleted; break;
    case RK_GIVES_COUNT: pending->number = (int64_t)reply->count; break;
    case RK_GIVES_LIST: status = rk_listing_take(&pending->list, call, reply, err); break;
    case RK_GIVES_LIMIT: pending->limit = rk_limit_result(reply); break;
    }
    return status;
}

static void read_answer(struct rukun_pending *pending)
{
    struct rk_arena arena;
    struct rk_reply reply;
    rukun_error err;
    rukun_error_init(&err);
    rk_arena_init(&arena);
    enum rk_status status = rk_call_result(pending->call, &arena, &reply, &err);
    if (status == RK_OK) {
        status = take(pending, &arena, &reply, &err);
        if (status != RK_OK && pending->call->is_write) rk_error_set_unknown(&err);
    }
    bool is_cancel =
        pending->gives == RK_GIVES_DELETED && pending->op == RK_OP_QUEUE_DELETE;
    if (is_cancel && status == RK_EGONE) status = RK_OK; /* as in rukun_queue_cancel */
    if (pending->extend.lock != NULL)
        status = rk_extend_finish(&pending->extend, status, pending->call, &reply, &err);
    if (pending->resign != NULL)
        status = rk_resign_finish(pending->resign, status, &reply, &err);
    if (rk_call_resume(pending->call)) {
        pending->call = NULL;
        rk_error_set_unknown(&err);
    }
    if (status != RK_OK) fail(pending, status, &err);
    rk_arena_fini(&arena);
    if (pending->gives == RK_GIVES_DELIVERIES) return; /* they may yet be given back */
    rk_call_free(pending->call);
    pending->call = NULL;
}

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
    fail(pending, status, &err);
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
    fail(pending, status, &err);
    return false;
}

/* A lock can also be lost while its completion waits in the queue. */
static void check_lock(struct rukun_pending *pending)
{
    rukun_error err;
    rukun_error_init(&err);
    enum rk_status status = rk_acquire_check(pending->lock, &err);
    if (status == RK_OK) return;
    fail(pending, status, &err);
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
    if (pending->call != NULL) read_answer(pending);
    if (pending->lock != NULL) check_lock(pending);
    return pending;
}

rukun_pending *rukun_completions_next(rukun_completions *queue)
{
    if (queue == NULL || queue->process != rukun_process_id()) return NULL;
    struct rukun_pending *pending = take_ended(queue);
    while (pending != NULL && (continue_upgrade(pending) || continue_resign(pending)))
        pending = take_ended(queue);
    if (pending != NULL && pending->began_us != 0) {
        rukun_error err;
        rukun_error_init(&err);
        enum rk_status status = (enum rk_status)rukun_pending_result(pending, &err);
        rk_hook_report(pending->client, pending->op, pending->began_us, status, &err);
    }
    return pending;
}

void *rukun_pending_context(const rukun_pending *pending)
{
    return pending != NULL ? pending->context : NULL;
}

rukun_status rukun_pending_result(const rukun_pending *pending, rukun_error *err)
{
    if (pending == NULL)
        return (rukun_status)rk_error_set(err, RK_EINVAL, "pending is NULL");
    if (pending->err != NULL) {
        rk_error_copy(err, pending->err);
    } else if (pending->status != RK_OK) {
        (void)rk_error_set(err, pending->status, "%s", rk_status_text(pending->status));
        rk_error_set_unknown(err); /* there was no memory to keep the details */
    }
    return (rukun_status)pending->status;
}

rukun_lock *rukun_pending_lock(rukun_pending *pending)
{
    rukun_lock *lock = pending != NULL ? pending->lock : NULL;
    if (pending != NULL) pending->lock = NULL;
    return lock;
}

rukun_deliveries *rukun_pending_deliveries(rukun_pending *pending)
{
    rukun_deliveries *deliveries = pending != NULL ? pending->deliveries : NULL;
    if (pending != NULL) pending->deliveries = NULL;
    return deliveries;
}

rukun_value *rukun_pending_value(rukun_pending *pending)
{
    rukun_value *value = pending != NULL ? pending->value : NULL;
    if (pending != NULL) pending->value = NULL;
    return value;
}

rukun_values *rukun_pending_values(rukun_pending *pending)
{
    rukun_values *values = pending != NULL ? pending->values : NULL;
    if (pending != NULL) pending->values = NULL;
    return values;
}

rukun_text *rukun_pending_text(rukun_pending *pending)
{
    rukun_text *text = pending != NULL ? pending->text : NULL;
    if (pending != NULL) pending->text = NULL;
    return text;
}

rukun_list *rukun_pending_list(rukun_pending *pending)
{
    rukun_list *list = pending != NULL ? pending->list : NULL;
    if (pending != NULL) pending->list = NULL;
    return list;
}

const rukun_limit_result *rukun_pending_limit(const rukun_pending *pending)
{
    if (pending == NULL || pending->gives != RK_GIVES_LIMIT) return NULL;
    return pending->status == RK_OK ? &pending->limit : NULL;
}

const char *rukun_pending_id(const rukun_pending *pending, size_t index)
{
    if (pending == NULL || index >= pending->id_count) return "";
    return pending->ids + index * RUKUN_ID_SIZE;
}

int64_t rukun_pending_number(const rukun_pending *pending)
{
    return pending != NULL ? pending->number : 0;
}
