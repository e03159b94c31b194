/* work.c - one job of a worker: its progress, and how it is settled. */
#include "worker/worker.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/alloc.h"
#include "queue/acks.h"

enum { STALL_MIN_MS = 2000, FULL_PAUSE_MS = 250, SPACE_SECONDS_MAX = 60 };

struct rk_work *rk_work_new(rukun_client *client, struct rk_work_batch *batch, size_t index)
{
    rukun_deliveries *deliveries = batch->deliveries;
    size_t size = 0;
    const void *data = rukun_delivery_data(deliveries, index, &size);
    struct rk_work *work = rk_calloc(1, sizeof(*work));
    if (work == NULL) return NULL;
    rk_list_init(&work->link);
    rk_list_init(&work->handler.sets);
    work->shown =
        (rukun_work){.client = client,
                     .id = rukun_delivery_id(deliveries, index),
                     .message_id = rukun_delivery_message_id(deliveries, index),
                     .message = {data, size, rukun_delivery_encoding(deliveries, index)},
                     .deliveries = deliveries,
                     .index = index};
    work->handler.message_id = work->shown.message_id;
    work->handler.tenant = rukun_delivery_tenant(deliveries, index);
    work->keepalive = rukun_delivery_keepalive(deliveries, index);
    work->batch = batch;
    batch->references++;
    rk_buf_init(&work->late_progress);
    return work;
}

void rk_work_batch_release(struct rk_work_batch *batch)
{
    if (--batch->references != 0) return;
    rukun_deliveries_free(batch->deliveries);
    rk_free(batch);
}

/* Freeing a call without a deadline would stop the job's keepalive. */
static void discard_pending_ack(struct rk_work *work)
{
    if (work->pending_ack != NULL) work->pending_ack->retry = RUKUN_RETRY_UNTIL_DEADLINE;
    rk_call_free(work->pending_ack);
    work->pending_ack = NULL;
}

void rk_work_free(struct rk_work *work)
{
    discard_pending_ack(work);
    rukun_keepalive_free(work->keepalive);
    rk_buf_fini(&work->late_progress);
    rk_set_names_free(&work->handler.sets);
    rk_work_batch_release(work->batch);
    rk_free(work);
}

void rk_runner_report(const struct rk_runner *runner, const struct rk_work *work,
                      const rukun_error *err)
{
    if (runner->opts.on_error != NULL)
        runner->opts.on_error(runner->context, work != NULL ? &work->shown : NULL, err);
    else if (work != NULL)
        (void)fprintf(stderr, "rukun: %s: job %s: %s\n",
                      rukun_delivery_topic(work->shown.deliveries, work->shown.index),
                      work->shown.message_id, err->message);
    else
        (void)fprintf(stderr, "rukun: %s: %s\n", runner->topic, err->message);
}

void rk_work_note(const struct rk_call *call, const struct rk_reply *reply)
{
    struct rukun_client *client = call->client;
    if (!rk_op_settles(call->op) || client->workers->work_count == 0) return;
    /* The handler may do without its wait, and its return then acks the job. */
    if (reply->status == RK_EDEADLOCK) return;
    pthread_mutex_lock(&client->lock);
    rk_list_each (at, &client->workers->works) {
        struct rk_work *work = RK_CONTAINER(at, struct rk_work, link);
        if (!work->is_started || strcmp(work->shown.id, call->subject) != 0) continue;
        if (reply->status == RK_OK && call->op == RK_OP_QUEUE_ACK) work->is_acked = true;
        if (reply->status == RK_OK)
            work->is_settled = true;
        else
            (void)snprintf(work->settle_error, sizeof(work->settle_error), "%s",
                           reply->text[0] != '\0' ? reply->text
                                                  : rk_status_info(reply->status)->title);
    }
    pthread_mutex_unlock(&client->lock);
}

void rk_work_note_invalid(struct rukun_client *client, const char *subject, const char *why)
{
    pthread_mutex_lock(&client->lock);
    rk_list_each (at, &client->workers->works) {
        struct rk_work *work = RK_CONTAINER(at, struct rk_work, link);
        if (work->is_started && strstr(subject, work->shown.id) != NULL)
            (void)snprintf(work->settle_error, sizeof(work->settle_error), "%s", why);
    }
    pthread_mutex_unlock(&client->lock);
}

static void on_abandoned(struct rk_call *call, void *context)
{
    (void)context;
    rk_call_free(call);
}

/* If the request fails, the visibility timeout redelivers the job. */
void rk_work_abandon(struct rk_work *work)
{
    struct rukun_client *client = work->shown.client;
    struct rk_call *call = NULL;
    pthread_mutex_lock(&client->lock);
    bool is_open = !work->is_settled && !work->is_overdue;
    bool is_admitted = rk_list_is_linked(&work->link);
    pthread_mutex_unlock(&client->lock);
    rukun_retry before = rukun_retry_use(RUKUN_RETRY_UNTIL_DEADLINE);
    if (is_open && work->is_started)
        (void)rk_fail_call(&call, client, work->shown.id, RUKUN_WAIT_FOREVER,
                           "the handler threw an exception, or its thread ended", NULL);
    else if (is_open)
        (void)rk_settle_call(&call, client, RK_OP_QUEUE_RETURN, work->shown.id, 0, NULL);
    (void)rukun_retry_use(before);
    if (call != NULL) rk_call_start_background(call, on_abandoned, NULL);
    if (is_admitted)
        rk_gate_leave(client, work);
    else
        rk_work_free(work);
}

static bool is_lost(enum rk_status status)
{
    return status == RK_ESTALE || status == RK_EGONE;
}

bool rk_work_postpone(const struct rk_runner *runner, struct rk_work *work,
                      uint64_t delay_ms)
{
    rukun_error err;
    rukun_error_init(&err);
    rukun_status status =
        rukun_queue_postpone(runner->client, work->shown.id, delay_ms, &err);
    if (status == RUKUN_OK || is_lost((enum rk_status)status)) return true;
    rk_runner_report(runner, work, &err);
    return false;
}

/* --- the handler's timeout */

void rk_work_start_timeout(struct rk_work *work)
{
    uint64_t timeout_ms = work->runner->opts.timeout_ms;
    if (timeout_ms == 0) return;
    uint64_t now = rk_now_ms();
    work->timeout_at_ms = now + rk_sooner(timeout_ms, UINT64_MAX - now);
    rukun_keepalive_stop_after(work->keepalive, timeout_ms);
}

static enum rk_status timeout_check(const struct rk_work *work, rukun_error *err)
{
    if (work->timeout_at_ms == 0 || rk_now_ms() < work->timeout_at_ms) return RK_OK;
    return rk_error_set(err, RK_ESTALE, "the handler exceeded its timeout of %llu ms",
                        (unsigned long long)work->runner->opts.timeout_ms);
}

/* The time that settling takes is no failure of the handler. Fails if it is too late. */
static enum rk_status timeout_stop(struct rk_work *work, rukun_error *err)
{
    enum rk_status status = timeout_check(work, err);
    if (status != RK_OK || work->timeout_at_ms == 0) return status;
    work->timeout_at_ms = 0;
    rukun_keepalive_stop_after(work->keepalive, UINT64_MAX);
    return RK_OK;
}

/* --- progress */

static void report_dropped_progress(const struct rk_runner *runner)
{
    if (atomic_exchange(&runner->client->workers->has_dropped_progress, true)) return;
    rukun_error notice;
    rukun_error_init(&notice);
    (void)rk_error_set(&notice, RK_EFULL,
                       "dropping the progress reports that do not fit, because the cluster "
                       "or a quota is full");
    rk_runner_report(runner, NULL, &notice);
}

static enum rk_status send_progress(struct rk_work *work, rukun_retry retry,
                                    rukun_error *err)
{
    struct rk_request request = {.op = RK_OP_QUEUE_PROGRESS, .forward = true};
    RK_SET_TEXT(&request, ID, id, work->shown.id);
    request.ids = (struct rk_strings){&request.id, 1};
    request.value =
        (struct rk_value){rk_buf_slice(&work->late_progress), work->late_encoding};
    RK_SET(&request, VALUE);
    struct rk_call *call = NULL;
    rukun_retry before = rukun_retry_use(retry);
    enum rk_status status = rk_request_call(&call, work->shown.client, &request, err);
    (void)rukun_retry_use(before);
    if (status == RK_OK) status = rk_call_wait_status(call, err);
    if (rk_status_is_outage(status)) return RK_OK;
    if (status == RK_EFULL) report_dropped_progress(work->runner);
    work->late_encoding = RK_ENCODING_NONE;
    return status == RK_EFULL ? RK_OK : status;
}

/* A settled job accepts no report. */
static void flush_progress(struct rk_work *work)
{
    while (work->late_encoding != RK_ENCODING_NONE &&
           !rukun_client_is_draining(work->shown.client) &&
           rukun_work_check(&work->shown, NULL) == RUKUN_OK)
        (void)send_progress(work, RUKUN_RETRY_UNTIL_DEADLINE, NULL);
}

rukun_status rukun_work_progress(rukun_work *shown, const rukun_message *value,
                                 rukun_error *err)
{
    if (shown == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "work is NULL");
    rukun_status status = rukun_message_check(value, err);
    if (status != RUKUN_OK) return status;
    struct rk_work *work = (struct rk_work *)shown;
    work->late_encoding = RK_ENCODING_NONE;
    rk_buf_reset(&work->late_progress);
    rk_buf_append(&work->late_progress, value->data, value->size);
    if (rk_buf_check(&work->late_progress) != RK_OK)
        return (rukun_status)rk_error_set(err, RK_ENOMEM, "out of memory");
    work->late_encoding = (uint8_t)value->encoding;
    return (rukun_status)send_progress(work, RUKUN_RETRY_WHILE_AVAILABLE, err);
}

rukun_status rukun_work_check(const rukun_work *shown, rukun_error *err)
{
    if (shown == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "work is NULL");
    const struct rk_work *work = (const struct rk_work *)shown;
    rukun_status status = (rukun_status)timeout_check(work, err);
    if (status == RUKUN_OK) status = rukun_keepalive_check(work->keepalive, err);
    if (status != RUKUN_OK) return status;
    pthread_mutex_lock(&shown->client->lock);
    bool is_overdue = work->is_overdue;
    pthread_mutex_unlock(&shown->client->lock);
    if (!is_overdue) return RUKUN_OK;
    return (rukun_status)rk_error_set(
        err, RK_ECANCELLED,
        "the job was requeued at the drain's time limit; stop working on it");
}

/* --- acks that need space */

static void note_progress(struct rukun_client *client)
{
    pthread_mutex_lock(&client->lock);
    if (client->workers->rejected_at_ms != 0)
        client->workers->stalled_since_ms = rk_now_ms();
    pthread_mutex_unlock(&client->lock);
}

/* Records a rejection. True: they have continued for a deadline without any ack. */
static bool is_stalled(struct rukun_client *client)
{
    struct rk_workers *workers = client->workers;
    uint64_t now = rk_now_ms(), span_ms = client->default_deadline_ms;
    if (span_ms < STALL_MIN_MS) span_ms = STALL_MIN_MS;
    pthread_mutex_lock(&client->lock);
    if (workers->rejected_at_ms == 0 || workers->rejected_at_ms + span_ms < now)
        workers->stalled_since_ms = now;
    workers->rejected_at_ms = now;
    bool has_stalled = workers->stalled_since_ms + span_ms <= now;
    pthread_mutex_unlock(&client->lock);
    return has_stalled;
}

static bool may_fit_later(struct rukun_client *client, const rukun_error *rejection)
{
    return strcmp(rejection->field, "publish") != 0 &&
           strcmp(rejection->field, "value") != 0 && !is_stalled(client);
}

static rukun_status ack_once(struct rk_work *work, const rukun_message *job_result,
                             const rukun_follow_up *follow_ups, size_t count)
{
    struct rk_call *call = NULL;
    enum rk_status status =
        rk_ack_publish_call(&call, work->shown.client, work->shown.id, work->handler.tenant,
                            job_result, follow_ups, count, &work->rejection);
    return (rukun_status)(status == RK_OK ? rk_call_wait_status(call, &work->rejection)
                                          : status);
}

rukun_status rukun_work_ack(rukun_work *shown, const rukun_message *job_result,
                            const rukun_follow_up *follow_ups, size_t count,
                            rukun_error *err)
{
    if (shown == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "work is NULL");
    struct rk_work *work = (struct rk_work *)shown;
    rukun_client *client = shown->client;
    if (timeout_stop(work, err) != RK_OK) return RUKUN_ESTALE;
    /* If a fallback counted, each rejected job would wait for another deadline. */
    bool is_progress = work->pending_ack == NULL || count != 0, is_unknown = false;
    discard_pending_ack(work);
    flush_progress(work);
    rukun_error *own = &work->rejection;
    rukun_error_init(own);
    rukun_retry before = rukun_retry_use(RUKUN_RETRY_UNTIL_FULL);
    rukun_status status;
    while ((status = ack_once(work, job_result, follow_ups, count)) == RUKUN_EFULL &&
           may_fit_later(client, own)) {
        is_unknown = is_unknown || own->outcome == RUKUN_OUTCOME_UNKNOWN;
        (void)nanosleep(&(struct timespec){0, FULL_PAUSE_MS * 1000000L}, NULL);
    }
    (void)rukun_retry_use(RUKUN_RETRY_UNTIL_SETTLED);
    /* The call copies the data, which the handler frees when it returns. */
    if (status == RUKUN_EFULL)
        (void)rk_ack_publish_call(&work->pending_ack, client, shown->id,
                                  work->handler.tenant, job_result, follow_ups, count,
                                  NULL);
    (void)rukun_retry_use(before);
    if (status == RUKUN_OK) {
        if (is_progress) note_progress(client);
        return RUKUN_OK;
    }
    rk_work_start_timeout(work); /* the handler needs time to react */
    if (is_unknown) rk_error_set_unknown(own);
    rk_error_copy(err, own);
    pthread_mutex_lock(&client->lock);
    memcpy(work->settle_error, own->message, sizeof(work->settle_error));
    pthread_mutex_unlock(&client->lock);
    return status;
}

/* --- the end of a handler */

/* The acks of jobs that arrived together share a request. It leaves with the next consume,
 * or else with the last of them. */
static enum rk_status ack(struct rk_runner *runner, const struct rk_work *work,
                          rukun_error *err)
{
    struct rukun_client *client = runner->client;
    struct rk_workers *workers = client->workers;
    struct rk_call *call = NULL;
    enum rk_status status = rk_ack_batched_call(&call, client, work->shown.id, err);
    if (status != RK_OK) return status;
    bool is_last = ++workers->acking_count >= workers->work_count;
    if (rk_pool_expect(runner)) {
        call->meanwhile = rk_pool_poll_early;
        call->meanwhile_context = runner;
        call->leaves_with_next = runner->is_alone;
        if (runner->is_alone) rk_acks_hold(client);
    } else {
        call->ends_hold = is_last;
    }
    status = rk_call_wait_status(call, err);
    workers->acking_count--;
    return status;
}

/* A result that can never fit would block its job set forever. */
static enum rk_status resume_ack(const struct rk_runner *runner, struct rk_work *work,
                                 rukun_error *err)
{
    bool never_fits = strcmp(work->rejection.field, "value") == 0;
    (void)rk_error_set(err, RK_EFULL, "%s: %.200s",
                       never_fits ? "its result does not fit"
                                  : "the ack stays pending until its data fits",
                       work->rejection.message);
    rk_runner_report(runner, work, err);
    if (never_fits) {
        const rukun_error reason = *err;
        return (enum rk_status)rukun_queue_reject(runner->client, work->shown.id,
                                                  reason.message, err);
    }
    struct rk_call *call = work->pending_ack;
    work->pending_ack = NULL;
    enum rk_status status = rk_call_wait_status(call, err);
    if (status != RK_OK && !is_lost(status) && rukun_client_is_draining(runner->client))
        return (enum rk_status)rukun_queue_return(runner->client, work->shown.id, err);
    return status;
}

/* Returns the handler's status, or its timeout. A job that it has settled stays so. */
static enum rk_status timeout_end(struct rk_work *work, enum rk_status status,
                                  rukun_error *err)
{
    pthread_mutex_lock(&work->shown.client->lock);
    bool is_settled = work->is_settled;
    pthread_mutex_unlock(&work->shown.client->lock);
    return is_settled || timeout_stop(work, err) == RK_OK ? status : RK_ESTALE;
}

/* Backpressure on the job's own set is not a failure. */
static rukun_status give_back(const struct rk_work *work, const char *reason,
                              rukun_error *err)
{
    const rukun_work *shown = &work->shown;
    bool has_timed_out = work->timeout_at_ms != 0 && rk_now_ms() >= work->timeout_at_ms;
    if (!work->handler.lacks_space || has_timed_out)
        return rukun_queue_fail(shown->client, shown->id, RUKUN_WAIT_FOREVER, reason, err);
    uint32_t attempt = rukun_delivery_attempt(shown->deliveries, shown->index);
    return rukun_queue_snooze(shown->client, shown->id,
                              1000 * rk_sooner(attempt, SPACE_SECONDS_MAX), err);
}

void rk_work_finish(struct rk_runner *runner, struct rk_work *work, enum rk_status status,
                    rukun_error *err)
{
    struct rukun_client *client = runner->client;
    if (work->is_waiting && status == RK_ECANCELLED) status = RK_OK;
    if (work->timeout_at_ms != 0) status = timeout_end(work, status, err);
    bool keeps_ack = work->pending_ack != NULL && (status == RK_OK || status == RK_EFULL);
    pthread_mutex_lock(&client->lock);
    /* The handler of a requeued job may have stopped early, whatever it returns. */
    bool is_settled = work->is_settled || work->is_overdue;
    work->has_returned = true;
    work->waits_for_space = keeps_ack;
    if (work->is_overdue && !work->is_settled && work->settle_error[0] != '\0')
        status = rk_error_set(err, RK_ECANCELLED,
                              "the job was not settled at the drain's time limit: %.180s",
                              work->settle_error);
    else if (status == RK_OK && !is_settled && work->settle_error[0] != '\0')
        status = rk_error_set(err, RK_EINVAL,
                              "the handler returned after its attempt to settle the job "
                              "had failed: %.180s",
                              work->settle_error);
    pthread_mutex_unlock(&client->lock);
    if (status != RK_OK && err->message[0] == '\0')
        (void)rk_error_set(err, status, "the handler returned %s",
                           rukun_status_name((rukun_status)status));
    err->code = (rukun_status)status;
    err->message[sizeof(err->message) - 1] = '\0';
    bool may_nack = !is_settled;
    if (!is_settled) flush_progress(work);
    if (!is_settled && (keeps_ack || status == RK_OK)) {
        status = keeps_ack ? resume_ack(runner, work, err) : ack(runner, work, err);
        may_nack = !is_lost(status) && !rk_status_is_outage(status);
        if (status == RK_OK) note_progress(client);
    }
    if (status == RK_OK) return;
    rk_runner_report(runner, work, err);
    rukun_error failure;
    rukun_error_init(&failure);
    if (may_nack && give_back(work, err->message, &failure) != RUKUN_OK &&
        !is_lost((enum rk_status)failure.code))
        rk_runner_report(runner, work, &failure);
}
