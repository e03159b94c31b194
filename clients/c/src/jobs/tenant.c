/* tenant.c - plans, pauses, and the messages of one tenant or ordering group.
 *
 * A request for a selection examines a bounded part of the topic, and returns a cursor
 * until it has passed the messages that existed at the first request. */
#include "jobs/tenant.h"

#include "jobs/jobs.h"
#include "shared/options.h"

static enum rk_status select_in(struct rk_request *request, enum rk_op op,
                                const rukun_selection *selection, rukun_error *err)
{
    rk_request_about(request, op, selection != NULL ? selection->topic : NULL);
    if (selection == NULL) return rk_error_set(err, RK_EINVAL, "selection is NULL");
    bool is_tenant = selection->by == RUKUN_BY_TENANT;
    if (!is_tenant && selection->by != RUKUN_BY_GROUP)
        return rk_error_set(err, RK_EINVAL,
                            "by: must be RUKUN_BY_TENANT or RUKUN_BY_GROUP, got %d",
                            (int)selection->by);
    if (selection->name == NULL || selection->name[0] == '\0')
        return rk_error_set(err, RK_EINVAL, "%s: the name must not be NULL or empty",
                            is_tenant ? "tenant" : "group");
    if (strcmp(selection->name, RUKUN_NO_TENANT) == 0)
        return rk_error_set(err, RK_EINVAL, "tenant: RUKUN_NO_TENANT selects only by key");
    if (is_tenant)
        RK_SET_TEXT(request, BY_TENANT, tenant, selection->name);
    else
        RK_SET_TEXT(request, BY_GROUP, group, selection->name);
    return RK_OK;
}

static enum rk_status select_tenant(struct rk_request *request, enum rk_op op,
                                    const char *topic, const char *tenant, rukun_error *err)
{
    return select_in(request, op, &(rukun_selection){topic, RUKUN_BY_TENANT, tenant}, err);
}

static enum rk_status on_only(struct rk_steps *steps, enum rk_status status,
                              const struct rk_reply *reply)
{
    (void)steps;
    (void)reply;
    return status;
}

/* `status` is that of building the request, here and below. */
static enum rk_status send_once(struct rk_steps *steps, const struct rk_request *request,
                                enum rk_status status)
{
    return status == RK_OK ? rk_steps_send(steps, request, on_only) : status;
}

/* Sends a request that is repeated with cursors, and keeps it as the state. */
static enum rk_status send_first(struct rk_steps *steps, const struct rk_request *request,
                                 enum rk_status status, rk_step then)
{
    if (status != RK_OK) return status;
    struct rk_request *kept = rk_steps_state(steps, sizeof(*kept));
    if (kept == NULL) return rk_steps_no_memory(steps);
    *kept = *request;
    status = rk_steps_keep_request(steps, kept);
    return status == RK_OK ? rk_steps_send(steps, kept, then) : status;
}

static enum rk_status send_next(struct rk_steps *steps, struct rk_slice after)
{
    struct rk_request request = *(const struct rk_request *)steps->state;
    request.after = after;
    RK_SET(&request, AFTER);
    return rk_steps_send(steps, &request, steps->then);
}

/* Ends with the first page that has items, or else with the last one. */
static enum rk_status on_page(struct rk_steps *steps, enum rk_status status,
                              const struct rk_reply *reply)
{
    if (status == RK_OK)
        status = rk_listing_take(&steps->list, steps->ended, reply, &steps->err);
    if (status != RK_OK || rukun_list_count(steps->list) > 0 || reply->after.size == 0)
        return status;
    rukun_list_free(steps->list);
    steps->list = NULL;
    return send_next(steps, reply->after);
}

static enum rk_status on_changed(struct rk_steps *steps, enum rk_status status,
                                 const struct rk_reply *reply)
{
    if (status != RK_OK) return status;
    steps->number += reply->count;
    steps->has_effect = steps->number > 0;
    return reply->after.size != 0 ? send_next(steps, reply->after) : RK_OK;
}

/* Repeats a redrive or a removal to the end, and adds up its counts. */
static enum rk_status change_all(struct rk_steps *steps, struct rk_request *request,
                                 enum rk_status status)
{
    request->limit = RK_BATCH_MAX;
    RK_SET(request, LIMIT);
    return send_first(steps, request, status, on_changed);
}

static enum rk_status pause_for(struct rk_steps *steps, struct rk_request *request,
                                enum rk_status status, uint64_t for_ms)
{
    if (status == RK_OK && for_ms == 0)
        status = rk_error_set(&steps->err, RK_ERANGE,
                              "for_ms: must be at least 1, or RUKUN_WAIT_FOREVER");
    if (for_ms != RUKUN_WAIT_FOREVER) {
        request->for_ms = for_ms;
        RK_SET(request, FOR_MS);
    }
    return send_once(steps, request, status);
}

enum rk_status rk_queue_pause_begin(struct rk_steps *steps, const char *topic,
                                    uint64_t for_ms)
{
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUEUE_PAUSE, topic);
    return pause_for(steps, &request, RK_OK, for_ms);
}

enum rk_status rk_queue_resume_begin(struct rk_steps *steps, const char *topic)
{
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUEUE_RESUME, topic);
    return send_once(steps, &request, RK_OK);
}

enum rk_status rk_selection_pause_begin(struct rk_steps *steps,
                                        const rukun_selection *selection, uint64_t for_ms)
{
    struct rk_request request;
    enum rk_status status = select_in(&request, RK_OP_QUEUE_PAUSE, selection, &steps->err);
    return pause_for(steps, &request, status, for_ms);
}

enum rk_status rk_selection_resume_begin(struct rk_steps *steps,
                                         const rukun_selection *selection)
{
    struct rk_request request;
    enum rk_status status = select_in(&request, RK_OP_QUEUE_RESUME, selection, &steps->err);
    return send_once(steps, &request, status);
}

enum rk_status rk_selection_peek_begin(struct rk_steps *steps,
                                       const rukun_selection *selection,
                                       const rukun_peek_opts *opts)
{
    struct rk_request request;
    enum rk_status status = select_in(&request, RK_OP_QUEUE_PEEK, selection, &steps->err);
    if (status == RK_OK) status = rk_peek_fill(&request, opts, &steps->err);
    return send_first(steps, &request, status, on_page);
}

enum rk_status rk_selection_redrive_begin(struct rk_steps *steps,
                                          const rukun_selection *selection, const char *to)
{
    struct rk_request request;
    enum rk_status status =
        select_in(&request, RK_OP_QUEUE_REDRIVE, selection, &steps->err);
    RK_SET_TEXT(&request, TO, to, to);
    return change_all(steps, &request, status);
}

enum rk_status rk_selection_remove_begin(struct rk_steps *steps,
                                         const rukun_selection *selection,
                                         const rukun_remove_opts *opts)
{
    rukun_error *err = &steps->err;
    rukun_remove_opts own;
    rukun_remove_opts_init(&own);
    struct rk_request request;
    enum rk_status status = select_in(&request, RK_OP_QUEUE_REMOVE, selection, err);
    if (status == RK_OK) status = RK_OPTIONS_TAKE(&own, opts, "opts", err);
    if (status == RK_OK) status = rk_state_fill(&request, own.state, own.dead != 0, err);
    request.finished = own.finished != 0;
    return change_all(steps, &request, status);
}

enum rk_status rk_set_plan_begin(struct rk_steps *steps, const char *topic,
                                 const char *tenant, const rukun_plan_opts *opts)
{
    rukun_error *err = &steps->err;
    rukun_plan_opts own;
    rukun_plan_opts_init(&own);
    struct rk_request request;
    enum rk_status status = select_tenant(&request, RK_OP_QUEUE_PLAN, topic, tenant, err);
    if (status == RK_OK) status = RK_OPTIONS_TAKE(&own, opts, "opts", err);
    if (status == RK_OK && own.in_flight_max == 0 && own.rate_max == 0)
        status = rk_error_set(err, RK_EINVAL,
                              "a plan needs in_flight_max or rate_max; to remove it, call "
                              "rukun_tenant_remove_plan");
    request.in_flight_max = own.in_flight_max;
    request.rate_max = own.rate_max;
    request.rate_period_ms = own.rate_period_ms;
    if (own.in_flight_max != 0) RK_SET(&request, IN_FLIGHT_MAX);
    if (own.rate_max != 0) RK_SET(&request, RATE_MAX);
    if (own.rate_period_ms != 0) RK_SET(&request, RATE_PERIOD_MS);
    return send_once(steps, &request, status);
}

enum rk_status rk_remove_plan_begin(struct rk_steps *steps, const char *topic,
                                    const char *tenant)
{
    struct rk_request request;
    enum rk_status status =
        select_tenant(&request, RK_OP_QUEUE_PLAN, topic, tenant, &steps->err);
    return send_once(steps, &request, status);
}

enum rk_status rk_tenant_counts_begin(struct rk_steps *steps, const char *topic,
                                      const char *tenant)
{
    struct rk_request request;
    enum rk_status status =
        select_tenant(&request, RK_OP_QUEUE_TENANTS, topic, tenant, &steps->err);
    return send_first(steps, &request, status, on_page);
}

enum rk_status rk_blocked_groups_begin(struct rk_steps *steps, const char *topic,
                                       const rukun_list_opts *opts)
{
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUEUE_GROUPS, topic);
    enum rk_status status = rk_page_fill(&request, opts, &steps->err);
    return send_first(steps, &request, status, on_page);
}

/* --- the blocking functions */

rukun_status rukun_queue_pause(rukun_client *client, const char *topic, uint64_t for_ms,
                               rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    return rk_steps_run(&steps, rk_queue_pause_begin(&steps, topic, for_ms), err);
}

rukun_status rukun_queue_resume(rukun_client *client, const char *topic, rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    return rk_steps_run(&steps, rk_queue_resume_begin(&steps, topic), err);
}

rukun_status rukun_selection_pause(rukun_client *client, const rukun_selection *selection,
                                   uint64_t for_ms, rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    return rk_steps_run(&steps, rk_selection_pause_begin(&steps, selection, for_ms), err);
}

rukun_status rukun_selection_resume(rukun_client *client, const rukun_selection *selection,
                                    rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    return rk_steps_run(&steps, rk_selection_resume_begin(&steps, selection), err);
}

rukun_status rukun_selection_peek(rukun_list **out, rukun_client *client,
                                  const rukun_selection *selection,
                                  const rukun_peek_opts *opts, rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    return rk_steps_run_list(out, &steps, rk_selection_peek_begin(&steps, selection, opts),
                             err);
}

rukun_status rukun_selection_redrive(rukun_client *client, const rukun_selection *selection,
                                     const char *to, uint64_t *moved, rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    rukun_status status =
        rk_steps_run(&steps, rk_selection_redrive_begin(&steps, selection, to), err);
    if (moved != NULL) *moved = steps.number;
    return status;
}

rukun_status rukun_selection_remove(rukun_client *client, const rukun_selection *selection,
                                    const rukun_remove_opts *opts, uint64_t *removed,
                                    rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    rukun_status status =
        rk_steps_run(&steps, rk_selection_remove_begin(&steps, selection, opts), err);
    if (removed != NULL) *removed = steps.number;
    return status;
}

rukun_status rukun_tenant_set_plan(rukun_client *client, const char *topic,
                                   const char *tenant, const rukun_plan_opts *opts,
                                   rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    return rk_steps_run(&steps, rk_set_plan_begin(&steps, topic, tenant, opts), err);
}

rukun_status rukun_tenant_remove_plan(rukun_client *client, const char *topic,
                                      const char *tenant, rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    return rk_steps_run(&steps, rk_remove_plan_begin(&steps, topic, tenant), err);
}

rukun_status rukun_tenant_counts(rukun_list **out, rukun_client *client, const char *topic,
                                 const char *tenant, rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    return rk_steps_run_list(out, &steps, rk_tenant_counts_begin(&steps, topic, tenant),
                             err);
}

rukun_status rukun_queue_controls(rukun_list **out, rukun_client *client, const char *topic,
                                  const rukun_list_opts *opts, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status =
        rk_page_call(&call, client, RK_OP_QUEUE_CONTROLS, topic, opts, err);
    return rk_wait_list(out, status, call, err);
}

rukun_status rukun_queue_blocked_groups(rukun_list **out, rukun_client *client,
                                        const char *topic, const rukun_list_opts *opts,
                                        rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    return rk_steps_run_list(out, &steps, rk_blocked_groups_begin(&steps, topic, opts),
                             err);
}
