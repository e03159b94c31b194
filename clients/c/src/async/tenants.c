/* tenants.c - starts the calls of rukun/tenant.h. */
#include "async/completions.h"
#include "jobs/tenant.h"

rukun_status rukun_queue_pause_start(rukun_pending **out, rukun_client *client,
                                     const char *topic, uint64_t for_ms,
                                     rukun_completions *to, void *context, rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(&(struct rk_begin){out, client, to, context, NULL},
                                  &steps, RK_GIVES_NOTHING,
                                  rk_queue_pause_begin(&steps, topic, for_ms), err);
}

rukun_status rukun_queue_resume_start(rukun_pending **out, rukun_client *client,
                                      const char *topic, rukun_completions *to,
                                      void *context, rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(&(struct rk_begin){out, client, to, context, NULL},
                                  &steps, RK_GIVES_NOTHING,
                                  rk_queue_resume_begin(&steps, topic), err);
}

rukun_status rukun_selection_pause_start(rukun_pending **out, rukun_client *client,
                                         const rukun_selection *selection, uint64_t for_ms,
                                         rukun_completions *to, void *context,
                                         rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(&(struct rk_begin){out, client, to, context, NULL},
                                  &steps, RK_GIVES_NOTHING,
                                  rk_selection_pause_begin(&steps, selection, for_ms), err);
}

rukun_status rukun_selection_resume_start(rukun_pending **out, rukun_client *client,
                                          const rukun_selection *selection,
                                          rukun_completions *to, void *context,
                                          rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(&(struct rk_begin){out, client, to, context, NULL},
                                  &steps, RK_GIVES_NOTHING,
                                  rk_selection_resume_begin(&steps, selection), err);
}

rukun_status rukun_selection_peek_start(rukun_pending **out, rukun_client *client,
                                        const rukun_selection *selection,
                                        const rukun_peek_opts *opts, rukun_completions *to,
                                        void *context, rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(&(struct rk_begin){out, client, to, context, NULL},
                                  &steps, RK_GIVES_LIST,
                                  rk_selection_peek_begin(&steps, selection, opts), err);
}

rukun_status rukun_selection_redrive_start(rukun_pending **out, rukun_client *client,
                                           const rukun_selection *selection,
                                           const char *to_topic, rukun_completions *to,
                                           void *context, rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(
        &(struct rk_begin){out, client, to, context, NULL}, &steps, RK_GIVES_COUNT,
        rk_selection_redrive_begin(&steps, selection, to_topic), err);
}

rukun_status rukun_selection_remove_start(rukun_pending **out, rukun_client *client,
                                          const rukun_selection *selection,
                                          const rukun_remove_opts *opts,
                                          rukun_completions *to, void *context,
                                          rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(&(struct rk_begin){out, client, to, context, NULL},
                                  &steps, RK_GIVES_COUNT,
                                  rk_selection_remove_begin(&steps, selection, opts), err);
}

rukun_status rukun_tenant_set_plan_start(rukun_pending **out, rukun_client *client,
                                         const char *topic, const char *tenant,
                                         const rukun_plan_opts *opts, rukun_completions *to,
                                         void *context, rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(&(struct rk_begin){out, client, to, context, NULL},
                                  &steps, RK_GIVES_NOTHING,
                                  rk_set_plan_begin(&steps, topic, tenant, opts), err);
}

rukun_status rukun_tenant_remove_plan_start(rukun_pending **out, rukun_client *client,
                                            const char *topic, const char *tenant,
                                            rukun_completions *to, void *context,
                                            rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(&(struct rk_begin){out, client, to, context, NULL},
                                  &steps, RK_GIVES_NOTHING,
                                  rk_remove_plan_begin(&steps, topic, tenant), err);
}

rukun_status rukun_tenant_counts_start(rukun_pending **out, rukun_client *client,
                                       const char *topic, const char *tenant,
                                       rukun_completions *to, void *context,
                                       rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(&(struct rk_begin){out, client, to, context, NULL},
                                  &steps, RK_GIVES_LIST,
                                  rk_tenant_counts_begin(&steps, topic, tenant), err);
}

rukun_status rukun_queue_blocked_groups_start(rukun_pending **out, rukun_client *client,
                                              const char *topic,
                                              const rukun_list_opts *opts,
                                              rukun_completions *to, void *context,
                                              rukun_error *err)
{
    struct rk_steps steps;
    rk_steps_init(&steps, client, false);
    return rk_pending_begin_steps(&(struct rk_begin){out, client, to, context, NULL},
                                  &steps, RK_GIVES_LIST,
                                  rk_blocked_groups_begin(&steps, topic, opts), err);
}

rukun_status rukun_queue_controls_start(rukun_pending **out, rukun_client *client,
                                        const char *topic, const rukun_list_opts *opts,
                                        rukun_completions *to, void *context,
                                        rukun_error *err)
{
    struct rk_begin begin = {out, client, to, context, NULL};
    enum rk_status status =
        rk_page_call(&begin.call, client, RK_OP_QUEUE_CONTROLS, topic, opts, err);
    return rk_pending_begin(&begin, RK_GIVES_LIST, status, err);
}
