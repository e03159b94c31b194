/* pool.c - the threads that run the same topic take turns at one long poll. */
#include "worker/visibility.h"
#include "worker/worker.h"

#include "base/alloc.h"
#include "base/hash.h"

enum {
    POLL_MS = 20000,
    IDLE_CHECK_MS = 1000, /* a waiting member notices an interrupt within this time */
    /* Those that wait for a poll look only for their cancellation. In a large pool, they do
     * so less often, or these checks would cost more than the jobs. */
    POOL_CHECK_MS = 25, /* per member */
    ERROR_PAUSE_MS = 500,
    POSTPONE_MS = 1000,
    READY_MS = 1000, /* how long a consumed job may wait for a thread */
};

/* (lock) */
struct rk_pool {
    struct rk_list link;
    uint64_t selection; /* a hash of the topic and the options of the consume */
    pthread_cond_t changed;
    uint32_t member_count, idle_count, acking_count;
    struct rk_list ready; /* never longer than idle_count + acking_count */
    bool is_polling;
    /* The last consume got all the jobs that it asked for. A lone member asks for one, so
     * that job must also have been ready before the consume. */
    bool has_backlog;
    /* Only the member that polls uses these. */
    struct rk_visibility visibility;
    bool has_polled;
};

/* NULL after the last one. */
static const char *topic_at(const struct rk_runner *runner, size_t at)
{
    if (runner->opts.topics != NULL) return runner->opts.topics[at];
    return at == 0 ? runner->topic : NULL;
}

enum rk_status rk_pool_join(struct rk_runner *runner, rukun_error *err)
{
    struct rukun_client *client = runner->client;
    const char *consumer = runner->opts.consumer != NULL ? runner->opts.consumer : "";
    uint64_t selection =
        rk_hash_seeded(rk_slice_of_string(consumer), runner->opts.visibility_ms) +
        (uint64_t)runner->opts.order;
    for (size_t i = 0; topic_at(runner, i) != NULL; i++)
        selection = rk_hash_seeded(rk_slice_of_string(topic_at(runner, i)), selection);
    rk_list_init(&runner->admitted);
    pthread_mutex_lock(&client->lock);
    struct rk_pool *pool = NULL;
    rk_list_each (at, &client->workers->pools)
        if (RK_CONTAINER(at, struct rk_pool, link)->selection == selection)
            pool = RK_CONTAINER(at, struct rk_pool, link);
    if (pool == NULL && (pool = rk_calloc(1, sizeof(*pool))) != NULL) {
        pool->selection = selection;
        rk_cond_init(&pool->changed);
        rk_list_init(&pool->ready);
        rk_list_push_back(&client->workers->pools, &pool->link);
    }
    if (pool != NULL) pool->member_count++;
    runner->pool = pool;
    runner->interrupts = client->interrupts;
    pthread_mutex_unlock(&client->lock);
    return pool != NULL ? RK_OK : rk_error_set(err, RK_ENOMEM, "out of memory");
}

static void abandon_all(struct rk_list *works)
{
    rk_list_each_safe (at, works) {
        rk_list_remove(at);
        rk_work_abandon(RK_CONTAINER(at, struct rk_work, ready));
    }
}

/* (lock) Takes the jobs that were consumed for members whose threads have ended since. */
static void take_surplus(struct rk_list *surplus, struct rk_pool *pool)
{
    uint32_t count = 0;
    rk_list_each_safe (at, &pool->ready) {
        if (++count <= pool->idle_count + pool->acking_count) continue;
        rk_list_remove(at);
        rk_list_push_back(surplus, at);
    }
}

void rk_pool_leave(struct rk_runner *runner)
{
    struct rukun_client *client = runner->client;
    struct rk_pool *pool = runner->pool;
    if (runner->work != NULL) rk_work_abandon(runner->work);
    if (runner->batch != NULL) rk_work_batch_release(runner->batch);
    pthread_mutex_lock(&client->lock);
    if (runner->is_idle) pool->idle_count--;
    if (runner->is_acking) pool->acking_count--;
    if (runner->is_polling) pool->is_polling = false;
    take_surplus(&runner->admitted, pool);
    bool is_last = --pool->member_count == 0;
    if (is_last) rk_list_remove(&pool->link);
    pthread_cond_broadcast(&pool->changed);
    pthread_cond_broadcast(&client->workers->changed);
    pthread_mutex_unlock(&client->lock);
    abandon_all(&runner->admitted);
    if (!is_last) return;
    pthread_cond_destroy(&pool->changed);
    rk_free(pool);
}

/* Moves the admitted jobs of the batch to the runner, and returns the others. Suspects are
 * judged first, because the isolation of one excludes the rest. */
static void triage(struct rk_runner *runner, struct rk_work_batch *batch)
{
    struct rukun_client *client = runner->client;
    struct rk_work *acking = runner->work;
    size_t count = rukun_deliveries_count(batch->deliveries);
    for (size_t at = 0; at < 2 * count; at++) {
        bool is_suspect = rukun_delivery_alone(batch->deliveries, at % count) != 0;
        if (is_suspect != (at < count)) continue;
        struct rk_work *work = rk_work_new(client, batch, at % count);
        if (work == NULL) continue; /* it is redelivered after its timeout */
        pthread_mutex_lock(&client->lock);
        enum rk_admission admission = rk_gate_admit(client, work);
        pthread_mutex_unlock(&client->lock);
        if (admission == RK_ADMIT || admission == RK_ADMIT_ISOLATED) {
            rk_list_push_back(&runner->admitted, &work->ready);
            continue;
        }
        runner->work = work;
        (void)rk_work_postpone(runner, work, admission == RK_RETURN ? 0 : POSTPONE_MS);
        runner->work = acking;
        rk_work_free(work);
    }
}

struct poll {
    uint32_t max;
    uint64_t wait_ms;
    bool is_full, was_ready; /* the result; see has_backlog */
};

/* A thread whose ack is in flight cannot be cancelled. */
static enum rk_status consume(struct rk_runner *runner, struct poll *poll, rukun_error *err)
{
    struct rk_work_batch *batch = runner->batch = rk_calloc(1, sizeof(*batch));
    if (batch == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    atomic_init(&batch->references, 1);
    if (!runner->is_acking) rk_cancel_restore(runner->cancel_state);
    rukun_consume_opts opts;
    rukun_consume_opts_init(&opts);
    opts.consumer = runner->opts.consumer;
    opts.max = (uint32_t)rk_sooner(poll->max, RK_BATCH_MAX);
    opts.wait_ms = poll->wait_ms;
    opts.visibility_ms = runner->opts.visibility_ms;
    opts.keepalive = 1;
    opts.topics = runner->opts.topics;
    opts.order = (rukun_topic_order)runner->opts.order;
    const char *const single[] = {runner->topic, NULL};
    const char *const *topics = opts.topics != NULL ? opts.topics : single;
    struct rk_visibility *visibility = &runner->pool->visibility;
    uint64_t began_at_ms = rk_unix_ms();
    enum rk_status status = RK_OK;
    if (opts.visibility_ms == 0)
        status = rk_visibility_shortest(&opts.visibility_ms, visibility, runner->client,
                                        topics, err);
    if (status == RK_OK)
        status = (enum rk_status)rukun_queue_consume(
            &batch->deliveries, runner->client, opts.topics == NULL ? runner->topic : NULL,
            &opts, err);
    (void)rk_cancel_disable();
    poll->is_full = rukun_deliveries_count(batch->deliveries) == opts.max;
    /* If the clocks differ, a wrong guess costs one empty consume or one commit. */
    poll->was_ready = poll->is_full &&
                      (poll->wait_ms == 0 ||
                       rukun_delivery_published_at_ms(batch->deliveries, 0) < began_at_ms);
    if (runner->opts.visibility_ms == 0)
        rk_visibility_note(visibility, topics, batch->deliveries);
    if (status == RK_OK) triage(runner, batch);
    runner->batch = NULL;
    rk_work_batch_release(batch);
    return status;
}

/* A worker that has worked outlasts a change of its role or token too. */
static bool is_temporary(const struct rk_pool *pool, const rukun_error *err)
{
    enum rk_status status = (enum rk_status)err->code;
    if (status == RK_ECANCELLED || status == RK_ECLOSED || status == RK_EFORK) return false;
    return pool->has_polled || err->retryable || rk_status_is_outage(status) ||
           status == RK_EFULL;
}

/* (lock) Hands the runner's admitted jobs to its pool. A lone member takes its job at once,
 * or keeps it alive until its ack has ended. */
static void make_ready(struct rk_runner *runner)
{
    struct rk_workers *workers = runner->client->workers;
    uint64_t until_ms = rk_now_ms() + READY_MS;
    rk_list_each (at, &runner->admitted)
        RK_CONTAINER(at, struct rk_work, ready)->ready_until_ms = until_ms;
    rk_list_splice_back(&runner->pool->ready, &runner->admitted);
    if (runner->pool->member_count == 1 || workers->ready_check_ms != UINT64_MAX) return;
    workers->ready_check_ms = until_ms;
    rk_client_wake(runner->client);
}

uint64_t rk_pools_next(struct rukun_client *client)
{
    return client->workers->ready_check_ms;
}

void rk_pools_tick(struct rukun_client *client, uint64_t now)
{
    if (now < rk_pools_next(client)) return;
    struct rk_list expired;
    rk_list_init(&expired);
    uint64_t next_ms = UINT64_MAX;
    pthread_mutex_lock(&client->lock);
    rk_list_each (link, &client->workers->pools) {
        struct rk_pool *pool = RK_CONTAINER(link, struct rk_pool, link);
        rk_list_each_safe (at, &pool->ready) {
            uint64_t until_ms = RK_CONTAINER(at, struct rk_work, ready)->ready_until_ms;
            if (now < until_ms) {
                next_ms = rk_sooner(next_ms, until_ms);
                break;
            }
            rk_list_remove(at);
            rk_list_push_back(&expired, at);
            pool->has_backlog = false; /* the next consume must not count on those acks */
        }
    }
    client->workers->ready_check_ms = next_ms;
    pthread_mutex_unlock(&client->lock);
    abandon_all(&expired);
}

/* (lock) After a poll, each job needs a member, and so does the next poll. An idle runner
 * is one of them. If it leaves instead, that wakes all the others. */
static void wake_members(const struct rk_runner *runner)
{
    struct rk_pool *pool = runner->pool;
    if (!runner->is_idle) pthread_cond_signal(&pool->changed);
    rk_list_each (at, &pool->ready)
        pthread_cond_signal(&pool->changed);
}

/* (lock) Unlocks during the request. A consume that counts on acks in flight does not wait
 * for jobs, because those acks may turn out to be slow. */
static enum rk_status poll_once(struct rk_runner *runner, rukun_error *err)
{
    struct rk_pool *pool = runner->pool;
    uint32_t expected = pool->has_backlog ? pool->acking_count : 0;
    struct poll poll = {.max = pool->idle_count + expected,
                        .wait_ms = expected != 0 ? 0 : POLL_MS};
    pool->is_polling = runner->is_polling = true;
    pthread_mutex_unlock(&runner->client->lock);
    enum rk_status status = consume(runner, &poll, err);
    pool->has_polled = pool->has_polled || status == RK_OK;
    if (status != RK_OK && is_temporary(pool, err)) {
        rk_runner_report(runner, NULL, err);
        (void)rk_runner_pause(runner, ERROR_PAUSE_MS);
        status = RK_OK;
    }
    pthread_mutex_lock(&runner->client->lock);
    pool->is_polling = runner->is_polling = false;
    pool->has_backlog = pool->member_count == 1 ? poll.was_ready : poll.is_full;
    if (!rk_list_is_empty(&runner->admitted)) make_ready(runner);
    take_surplus(&runner->admitted, pool);
    wake_members(runner);
    if (rk_list_is_empty(&runner->admitted)) return status;
    pthread_mutex_unlock(&runner->client->lock);
    abandon_all(&runner->admitted);
    pthread_mutex_lock(&runner->client->lock);
    return status;
}

/* A consume from several topics chooses one before the ack frees the group's next job. */
static bool may_change_topic(const struct rk_runner *runner)
{
    const rukun_work *job = &runner->work->shown;
    return topic_at(runner, 1) != NULL &&
           rukun_delivery_group(job->deliveries, job->index) != NULL;
}

/* A thread with a rate limit waits for each ack before it takes another job. The last
 * member to finish polls for all of them. */
bool rk_pool_expect(struct rk_runner *runner)
{
    struct rukun_client *client = runner->client;
    struct rk_pool *pool = runner->pool;
    pthread_mutex_lock(&client->lock);
    runner->is_alone = pool->member_count == 1;
    runner->is_acking =
        runner->opts.limiter == NULL && !(runner->is_alone && may_change_topic(runner));
    pool->acking_count += runner->is_acking;
    runner->is_polling = runner->is_acking && pool->has_backlog && !pool->is_polling &&
                         rk_list_is_empty(&pool->ready) &&
                         client->workers->isolated == NULL &&
                         rk_runner_stop_reason(runner) == RK_OK;
    pool->is_polling = pool->is_polling || runner->is_polling;
    pthread_mutex_unlock(&client->lock);
    return runner->is_polling;
}

/* An error that ends the run comes up again in rk_pool_next. */
void rk_pool_poll_early(void *context)
{
    struct rk_runner *runner = context;
    rukun_error err;
    rukun_error_init(&err);
    pthread_mutex_lock(&runner->client->lock);
    (void)poll_once(runner, &err);
    bool is_held = !rk_list_is_empty(&runner->client->calls->batched.calls);
    pthread_mutex_unlock(&runner->client->lock);
    /* The consume may have failed before it could send the ack. See rk_acks_hold. */
    if (is_held && runner->is_alone) rk_client_wake(runner->client);
}

/* (lock) */
static void wait_idle(const struct rk_runner *runner, pthread_cond_t *changed, uint64_t ms)
{
    rk_cond_wait_ms(changed, &runner->client->lock, ms);
    if (!rk_list_is_empty(&runner->pool->ready)) return;
    pthread_mutex_unlock(&runner->client->lock);
    rk_runner_cancel_point(runner);
    pthread_mutex_lock(&runner->client->lock);
}

/* A member stays until the poll has ended, because that may bring a job for it. */
enum rk_status rk_pool_next(struct rk_runner *runner, rukun_error *err)
{
    struct rukun_client *client = runner->client;
    struct rk_pool *pool = runner->pool;
    enum rk_status status = RK_OK;
    pthread_mutex_lock(&client->lock);
    pool->idle_count++;
    pool->acking_count -= runner->is_acking;
    runner->is_idle = true;
    runner->is_acking = false;
    while (status == RK_OK && rk_list_is_empty(&pool->ready)) {
        uint64_t closed_ms = rk_gate_closed_ms(client->workers, rk_now_ms());
        uint64_t check_ms = (uint64_t)POOL_CHECK_MS * pool->member_count;
        if (pool->is_polling)
            wait_idle(runner, &pool->changed,
                      check_ms > IDLE_CHECK_MS ? check_ms : IDLE_CHECK_MS);
        else if ((status = rk_runner_stop_reason(runner)) != RK_OK)
            (void)rk_error_set(err, status, "%s",
                               status == RK_ECLOSED ? "client is closed"
                                                    : "cancelled by the caller");
        else if (closed_ms != 0)
            wait_idle(runner, &client->workers->changed,
                      rk_sooner(closed_ms, IDLE_CHECK_MS));
        else
            status = poll_once(runner, err);
    }
    pool->idle_count--;
    runner->is_idle = false;
    if (status == RK_OK) {
        runner->work = RK_CONTAINER(rk_list_first(&pool->ready), struct rk_work, ready);
        rk_list_remove(&runner->work->ready);
    }
    pthread_mutex_unlock(&client->lock);
    return status;
}
