/* jobsets.c - starts the calls of rukun/jobset.h. */
#include "async/completions.h"
#include "jobset/jobset.h"

rukun_status rukun_jobset_submit_start(rukun_pending **out, rukun_client *client,
                                       const char *topic, const char *name,
                                       const rukun_message *jobs, size_t count,
                                       const rukun_submit_opts *opts, rukun_completions *to,
                                       void *context, rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(
        &(struct rk_begin){out, client, to, context, NULL}, &steps, RK_GIVES_NOTHING,
        rk_jobset_submit_begin(&steps, topic, name, jobs, count, opts), err);
}

rukun_status rukun_jobset_wait_start(rukun_pending **out, rukun_client *client,
                                     const char *topic, const char *name, uint64_t wait_ms,
                                     rukun_completions *to, void *context, rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(&(struct rk_begin){out, client, to, context, NULL},
                                  &steps, RK_GIVES_NOTHING,
                                  rk_jobset_wait_begin(&steps, topic, name, wait_ms), err);
}

rukun_status rukun_jobset_cancel_start(rukun_pending **out, rukun_client *client,
                                       const char *topic, const char *name,
                                       uint64_t keep_ms, rukun_completions *to,
                                       void *context, rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(
        &(struct rk_begin){out, client, to, context, NULL}, &steps, RK_GIVES_NOTHING,
        rk_jobset_cancel_begin(&steps, topic, name, keep_ms), err);
}

rukun_status rukun_jobset_redrive_start(rukun_pending **out, rukun_client *client,
                                        const char *topic, const char *name,
                                        rukun_completions *to, void *context,
                                        rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(&(struct rk_begin){out, client, to, context, NULL},
                                  &steps, RK_GIVES_COUNT,
                                  rk_jobset_redrive_begin(&steps, topic, name), err);
}

rukun_status rukun_jobset_results_start(rukun_pending **out, rukun_client *client,
                                        const char *topic, const char *name,
                                        const char *state, const rukun_list_opts *opts,
                                        rukun_completions *to, void *context,
                                        rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_jobset_results_call(&begin.call, client, topic, name, state, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_LIST, status, err);
}
