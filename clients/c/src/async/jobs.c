/* jobs.c - starts the calls about topics, schedules, rate limiters and quotas. */
#include "async/completions.h"

rukun_status rukun_queue_configure_start(rukun_pending **out, rukun_client *client,
                                         const char *topic, const rukun_topic_opts *opts,
                                         rukun_completions *to, void *context,
                                         rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_configure_call(&begin.call, client, topic, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

rukun_status rukun_queue_redrive_start(rukun_pending **out, rukun_client *client,
                                       const char *topic, const rukun_redrive_opts *opts,
                                       rukun_completions *to, void *context,
                                       rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_redrive_call(&begin.call, client, topic, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_COUNT, status, err);
}

rukun_status rukun_queue_subscribe_start(rukun_pending **out, rukun_client *client,
                                         const char *topic, const char *to_topic,
                                         const char *filter, rukun_completions *to,
                                         void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_subscribe_call(&begin.call, client, topic, to_topic, filter, false, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

rukun_status rukun_queue_unsubscribe_start(rukun_pending **out, rukun_client *client,
                                           const char *topic, const char *to_topic,
                                           rukun_completions *to, void *context,
                                           rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_unsubscribe_call(&begin.call, client, topic, to_topic, err);
    return rk_pending_begin(&begin, RK_GIVES_DELETED, status, err);
}

rukun_status rukun_queue_subscriptions_start(rukun_pending **out, rukun_client *client,
                                             const char *topic, const rukun_list_opts *opts,
                                             rukun_completions *to, void *context,
                                             rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_page_call(&begin.call, client, RK_OP_QUEUE_SUBSCRIPTIONS, topic, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_LIST, status, err);
}

rukun_status rukun_queue_tenants_start(rukun_pending **out, rukun_client *client,
                                       const char *topic, uint32_t limit,
                                       rukun_completions *to, void *context,
                                       rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_tenants_call(&begin.call, client, topic, limit, err);
    return rk_pending_begin(&begin, RK_GIVES_LIST, status, err);
}

rukun_status rukun_queue_outbox_start(rukun_pending **out, rukun_client *client,
                                      const char *topic, const rukun_list_opts *opts,
                                      rukun_completions *to, void *context,
                                      rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_page_call(&begin.call, client, RK_OP_QUEUE_OUTBOX, topic, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_LIST, status, err);
}

rukun_status rukun_queue_consumers_start(rukun_pending **out, rukun_client *client,
                                         const char *topic, rukun_completions *to,
                                         void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_name_call(&begin.call, client, RK_OP_QUEUE_CONSUMERS, topic, err);
    return rk_pending_begin(&begin, RK_GIVES_LIST, status, err);
}

rukun_status rukun_queue_peek_start(rukun_pending **out, rukun_client *client,
                                    const char *topic, const rukun_peek_opts *opts,
                                    rukun_completions *to, void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_peek_call(&begin.call, client, topic, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_LIST, status, err);
}

rukun_status rukun_queue_cancel_start(rukun_pending **out, rukun_client *client,
                                      const char *id, rukun_completions *to, void *context,
                                      rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_cancel_call(&begin.call, client, id, err);
    return rk_pending_begin(&begin, RK_GIVES_DELETED, status, err);
}

rukun_status rukun_queue_status_start(rukun_pending **out, rukun_client *client,
                                      const char *id, rukun_completions *to, void *context,
                                      rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_job_call(&begin.call, client, id, NULL, 0, err);
    return rk_pending_begin(&begin, RK_GIVES_LIST, status, err);
}

rukun_status rukun_queue_wait_start(rukun_pending **out, rukun_client *client,
                                    const char *id, uint64_t wait_ms, rukun_completions *to,
                                    void *context, rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(&(struct rk_begin){out, client, to, context, NULL},
                                  &steps, RK_GIVES_LIST,
                                  rk_job_wait_begin(&steps, id, wait_ms), err);
}

rukun_status rukun_lock_holders_start(rukun_pending **out, rukun_client *client,
                                      const char *resource, rukun_completions *to,
                                      void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_name_call(&begin.call, client, RK_OP_LOCK_INFO, resource, err);
    return rk_pending_begin(&begin, RK_GIVES_LIST, status, err);
}

rukun_status rukun_schedule_set_start(rukun_pending **out, rukun_client *client,
                                      const char *name, const char *topic,
                                      const rukun_message *message,
                                      const rukun_schedule_opts *opts,
                                      rukun_completions *to, void *context,
                                      rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_schedule_set_call(&begin.call, client, name, topic, message, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_NUMBER, status, err);
}

rukun_status rukun_schedule_pause_start(rukun_pending **out, rukun_client *client,
                                        const char *name, rukun_completions *to,
                                        void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_name_call(&begin.call, client, RK_OP_SCHEDULE_PAUSE, name, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

rukun_status rukun_schedule_resume_start(rukun_pending **out, rukun_client *client,
                                         const char *name, rukun_completions *to,
                                         void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_name_call(&begin.call, client, RK_OP_SCHEDULE_RESUME, name, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

rukun_status rukun_schedule_run_start(rukun_pending **out, rukun_client *client,
                                      const char *name, rukun_completions *to,
                                      void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_name_call(&begin.call, client, RK_OP_SCHEDULE_RUN, name, err);
    return rk_pending_begin(&begin, RK_GIVES_IDS, status, err);
}

rukun_status rukun_schedule_delete_start(rukun_pending **out, rukun_client *client,
                                         const char *name, rukun_completions *to,
                                         void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_name_call(&begin.call, client, RK_OP_SCHEDULE_DELETE, name, err);
    return rk_pending_begin(&begin, RK_GIVES_DELETED, status, err);
}

rukun_status rukun_schedule_list_start(rukun_pending **out, rukun_client *client,
                                       const char *prefix, const rukun_list_opts *opts,
                                       rukun_completions *to, void *context,
                                       rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_page_call(&begin.call, client, RK_OP_SCHEDULE_LIST, prefix, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_LIST, status, err);
}

rukun_status rukun_limit_take_start(rukun_pending **out, rukun_client *client,
                                    const char *name, const rukun_limit_opts *opts,
                                    rukun_completions *to, void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_limit_take_call(&begin.call, client, name, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_LIMIT, status, err);
}

rukun_status rukun_quota_set_start(rukun_pending **out, rukun_client *client,
                                   const char *prefix, const rukun_quota_opts *opts,
                                   rukun_completions *to, void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status = rk_quota_set_call(&begin.call, client, prefix, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_NOTHING, status, err);
}

rukun_status rukun_quota_delete_start(rukun_pending **out, rukun_client *client,
                                      const char *prefix, rukun_completions *to,
                                      void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_name_call(&begin.call, client, RK_OP_QUOTA_DELETE, prefix, err);
    return rk_pending_begin(&begin, RK_GIVES_DELETED, status, err);
}

rukun_status rukun_quota_list_start(rukun_pending **out, rukun_client *client,
                                    const char *prefix, const rukun_list_opts *opts,
                                    rukun_completions *to, void *context, rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_page_call(&begin.call, client, RK_OP_QUOTA_LIST, prefix, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_LIST, status, err);
}
