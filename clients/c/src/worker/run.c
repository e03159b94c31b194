/* run.c - the loop of one worker thread, and its rate limit. */
#include "worker/worker.h"

#include "shared/options.h"

enum {
    LIMITER_ERROR_MS = 1000, /* the delay of a job whose limiter cannot be asked */
    TOKEN_KEPT_MS = 1000,    /* tokens that idle threads kept longer would allow a burst */
};

struct rate {
    rukun_limit_opts opts;
    uint64_t
        token_until_ms; /* a token was taken for the next job, and is valid until then */
};

/* Returns 0 if the limiter has granted the tokens, and otherwise when to ask again. */
static uint64_t take_token(const struct rk_runner *runner, const struct rate *rate)
{
    rukun_limit_result result;
    rukun_error err;
    rukun_error_init(&err);
    if (rukun_limit_take(runner->client, runner->opts.limiter, &rate->opts, &result,
                         &err) == RUKUN_OK)
        return result.allowed ? 0 : result.retry_after_ms + 1;
    rk_runner_report(runner, NULL, &err);
    return LIMITER_ERROR_MS;
}

/* False: the runner must stop. */
static bool wait_for_token(const struct rk_runner *runner, struct rate *rate, uint64_t ms)
{
    for (; ms != 0; ms = take_token(runner, rate))
        if (!rk_runner_pause(runner, ms)) return false;
    return true;
}

/* A denied job is returned, and keeps its place. The thread then waits for a token, and
 * spends it on the job that is first at that time. Returns the time to wait, or 0 if the
 * job can start. */
static uint64_t apply_rate(const struct rk_runner *runner, struct rate *rate,
                           struct rk_work *work)
{
    bool has_token = runner->opts.limiter == NULL || rk_now_ms() < rate->token_until_ms;
    rate->token_until_ms = 0;
    uint64_t wait_ms = has_token ? 0 : take_token(runner, rate);
    if (wait_ms == 0 || rk_work_postpone(runner, work, 0)) return wait_ms;
    /* The cluster has rejected that, so the job waits here. */
    if (wait_for_token(runner, rate, wait_ms)) return 0;
    (void)rk_work_postpone(runner, work, 0);
    return wait_ms;
}

static enum rk_status run(struct rk_runner *runner, rukun_handler handler,
                          struct rate *rate, rukun_error *err)
{
    for (;;) {
        rk_runner_cancel_point(runner);
        enum rk_status status = rk_pool_next(runner, err);
        if (status != RK_OK) return status;
        struct rk_work *work = runner->work;
        work->runner = runner;
        uint64_t wait_ms = apply_rate(runner, rate, work);
        if (wait_ms == 0 && rk_gate_enter(runner, work)) {
            rukun_error failure;
            rukun_error_init(&failure);
            struct rk_handler *outer_job = rk_handler_mark(&work->handler);
            rk_work_start_timeout(work);
            rk_cancel_restore(runner->cancel_state);
            status = (enum rk_status)rk_middleware_call(runner, handler, work, &failure);
            runner->cancel_state = rk_cancel_disable();
            (void)rk_handler_mark(outer_job);
            /* A child that the handler has forked settles nothing. */
            if (rk_client_check(runner->client, err) != RK_OK) return RK_EFORK;
            (void)rukun_retry_use(RUKUN_RETRY_UNTIL_SETTLED);
            (void)rukun_deadline_use(0);
            rk_work_finish(runner, work, status, &failure);
            if (work->has_waited && work->is_acked) rk_nesting_release(work);
        }
        runner->work = NULL;
        rk_gate_leave(runner->client, work);
        if (wait_ms != 0 && wait_for_token(runner, rate, wait_ms))
            rate->token_until_ms = rk_now_ms() + TOKEN_KEPT_MS;
    }
}

static enum rk_status options_take(struct rk_runner *runner, struct rate *rate,
                                   const rukun_run_opts *opts, rukun_error *err)
{
    rukun_run_opts_init(&runner->opts);
    rukun_limit_opts_init(&rate->opts);
    enum rk_status status = RK_OPTIONS_TAKE(&runner->opts, opts, "opts", err);
    if (status != RK_OK) return status;
    if ((runner->topic == NULL) == (runner->opts.topics == NULL))
        return rk_error_set(err, RK_EINVAL, "pass either a topic or the option topics");
    if (runner->opts.topics != NULL) runner->topic = runner->opts.topics[0];
    if (runner->topic == NULL)
        return rk_error_set(err, RK_ERANGE, "topics: the list is empty");
    if ((runner->opts.middleware == NULL) != (runner->opts.middleware_count == 0))
        return rk_error_set(err, RK_EINVAL,
                            "set both middleware and middleware_count, or neither");
    if (runner->opts.middleware_count > RK_MIDDLEWARE_MAX)
        return rk_error_set(err, RK_ERANGE,
                            "middleware_count: %zu is out of range (0 to %d)",
                            runner->opts.middleware_count, RK_MIDDLEWARE_MAX);
    if ((runner->opts.limiter == NULL) != (runner->opts.limit == NULL))
        return rk_error_set(err, RK_EINVAL, "set both limiter and limit, or neither");
    if (runner->opts.limiter == NULL) return RK_OK;
    status = RK_OPTIONS_TAKE(&rate->opts, runner->opts.limit, "limit", err);
    rate->opts.wait_ms = 0;
    struct rk_call *check = NULL; /* building the call validates the options */
    if (status == RK_OK)
        status = rk_limit_take_call(&check, runner->client, runner->opts.limiter,
                                    &rate->opts, err);
    rk_call_free(check);
    return status;
}

/* The settings of the calling thread, which a run replaces. */
struct caller {
    struct rk_runner *runner;
    rukun_retry retry;
    uint64_t deadline_ms;
    struct rk_handler *job; /* see rk_handler_mark */
};

static void run_end(void *context)
{
    const struct caller *caller = context;
    struct rukun_client *client = caller->runner->client;
    (void)rk_handler_mark(caller->job);
    (void)rukun_deadline_use(caller->deadline_ms);
    (void)rukun_retry_use(caller->retry);
    if (rk_client_check(client, NULL) != RK_OK) return;
    rk_pool_leave(caller->runner);
    rk_client_release(client);
}

static enum rk_status run_in_pool(struct rk_runner *runner, rukun_handler handler,
                                  struct rate *rate, rukun_error *err)
{
    struct caller caller = {runner, rukun_retry_use(RUKUN_RETRY_UNTIL_SETTLED),
                            rukun_deadline_use(0), rk_handler_current()};
    rukun_error own;
    rukun_error_init(&own);
    rk_client_retain(runner->client);
    RK_GUARD(guard, run_end, &caller);
    enum rk_status status = run(runner, handler, rate, &own);
    if (status == RK_ECANCELLED && rukun_client_is_draining(runner->client)) return RK_OK;
    rk_error_copy(err, &own);
    return status;
}

static void cancel_state_restore(const struct rk_runner *runner)
{
    rk_cancel_restore(runner->cancel_state);
}

rukun_status rukun_queue_run(rukun_client *client, const char *topic, rukun_handler handler,
                             void *context, const rukun_run_opts *opts, rukun_error *err)
{
    struct rk_runner runner __attribute__((cleanup(cancel_state_restore))) = {
        .client = client,
        .topic = topic,
        .context = context,
        .cancel_state = rk_cancel_disable()};
    struct rate rate = {0};
    enum rk_status status = rk_client_check(client, err);
    if (status == RK_OK && handler == NULL)
        return (rukun_status)rk_error_set(err, RK_EINVAL, "handler is NULL");
    if (status == RK_OK) status = options_take(&runner, &rate, opts, err);
    if (status == RK_OK) status = rk_pool_join(&runner, err);
    if (status == RK_OK) status = run_in_pool(&runner, handler, &rate, err);
    return (rukun_status)status;
}
