/* tenant.c - plans, pauses, and the messages of one tenant or ordering group.
 *
 * A request for a selection examines a bounded part of the topic, and returns a cursor
 * until it has passed the messages that existed at the first request. */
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

/* `status` is that of building the request, here and below. */
static rukun_status send_once(rukun_client *client, struct rk_request *request,
                              enum rk_status status, rukun_error *err)
{
    struct rk_call *call = NULL;
    if (status == RK_OK) status = rk_request_call(&call, client, request, err);
    return rk_wait_scalars(NULL, status, call, err);
}

/* Copies a cursor out of its response. */
static enum rk_status continue_after(struct rk_request *request, char cursor[RK_NAME_MAX],
                                     struct rk_slice after, rukun_error *err)
{
    if (after.size > RK_NAME_MAX)
        return rk_error_set(err, RK_EPROTO, "the node's response has an invalid cursor");
    if (after.size > 0) memcpy(cursor, after.data, after.size);
    request->after = rk_slice_of(cursor, after.size);
    RK_SET(request, AFTER);
    return RK_OK;
}

/* Returns the first page that has items, or else the last one. */
static rukun_status find_page(rukun_list **out, rukun_client *client,
                              struct rk_request request, enum rk_status status,
                              rukun_error *err)
{
    char cursor[RK_NAME_MAX];
    for (;;) {
        struct rk_call *call = NULL;
        struct rk_request page = request;
        if (status == RK_OK) status = rk_request_call(&call, client, &page, err);
        rukun_status result = rk_wait_list(out, status, call, err);
        if (result != RUKUN_OK || rukun_list_count(*out) > 0 ||
            rukun_list_after(*out) == NULL)
            return result;
        status = continue_after(&request, cursor,
                                rk_slice_of_string(rukun_list_after(*out)), err);
        rukun_list_free(*out);
    }
}

/* Repeats a redrive or a removal to the end, and adds up its counts. */
static rukun_status change_all(uint64_t *count, rukun_client *client,
                               struct rk_request request, enum rk_status status,
                               rukun_error *err)
{
    char cursor[RK_NAME_MAX];
    uint64_t total = 0;
    request.limit = RK_BATCH_MAX;
    RK_SET(&request, LIMIT);
    while (status == RK_OK) {
        struct rk_call *call = NULL;
        struct rk_request page = request;
        status = rk_request_call(&call, client, &page, err);
        if (status != RK_OK) break;
        struct rk_arena arena;
        rk_arena_init(&arena);
        struct rk_reply reply;
        status = rk_call_wait(call, &arena, &reply, err);
        if (status == RK_OK) {
            total += reply.count;
            status = continue_after(&request, cursor, reply.after, err);
            rk_call_free(call);
        }
        rk_arena_fini(&arena);
        if (request.after.size == 0) break;
    }
    if (status != RK_OK && total > 0) rk_error_set_unknown(err);
    if (count != NULL) *count = total;
    return (rukun_status)status;
}

static rukun_status pause_for(rukun_client *client, struct rk_request *request,
                              enum rk_status status, uint64_t for_ms, rukun_error *err)
{
    if (status == RK_OK && for_ms == 0)
        status = rk_error_set(err, RK_ERANGE,
                              "for_ms: must be at least 1, or RUKUN_WAIT_FOREVER");
    if (for_ms != RUKUN_WAIT_FOREVER) {
        request->for_ms = for_ms;
        RK_SET(request, FOR_MS);
    }
    return send_once(client, request, status, err);
}

rukun_status rukun_queue_pause(rukun_client *client, const char *topic, uint64_t for_ms,
                               rukun_error *err)
{
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUEUE_PAUSE, topic);
    return pause_for(client, &request, RK_OK, for_ms, err);
}

rukun_status rukun_queue_resume(rukun_client *client, const char *topic, rukun_error *err)
{
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUEUE_RESUME, topic);
    return send_once(client, &request, RK_OK, err);
}

rukun_status rukun_selection_pause(rukun_client *client, const rukun_selection *selection,
                                   uint64_t for_ms, rukun_error *err)
{
    struct rk_request request;
    enum rk_status status = select_in(&request, RK_OP_QUEUE_PAUSE, selection, err);
    return pause_for(client, &request, status, for_ms, err);
}

rukun_status rukun_selection_resume(rukun_client *client, const rukun_selection *selection,
                                    rukun_error *err)
{
    struct rk_request request;
    enum rk_status status = select_in(&request, RK_OP_QUEUE_RESUME, selection, err);
    return send_once(client, &request, status, err);
}

rukun_status rukun_selection_peek(rukun_list **out, rukun_client *client,
                                  const rukun_selection *selection,
                                  const rukun_peek_opts *opts, rukun_error *err)
{
    struct rk_request request;
    enum rk_status status = select_in(&request, RK_OP_QUEUE_PEEK, selection, err);
    if (status == RK_OK) status = rk_peek_fill(&request, opts, err);
    return find_page(out, client, request, status, err);
}

rukun_status rukun_selection_redrive(rukun_client *client, const rukun_selection *selection,
                                     const char *to, uint64_t *moved, rukun_error *err)
{
    struct rk_request request;
    enum rk_status status = select_in(&request, RK_OP_QUEUE_REDRIVE, selection, err);
    RK_SET_TEXT(&request, TO, to, to);
    return change_all(moved, client, request, status, err);
}

rukun_status rukun_selection_remove(rukun_client *client, const rukun_selection *selection,
                                    const rukun_remove_opts *opts, uint64_t *removed,
                                    rukun_error *err)
{
    rukun_remove_opts own;
    rukun_remove_opts_init(&own);
    struct rk_request request;
    enum rk_status status = select_in(&request, RK_OP_QUEUE_REMOVE, selection, err);
    if (status == RK_OK) status = RK_OPTIONS_TAKE(&own, opts, "opts", err);
    if (status == RK_OK) status = rk_state_fill(&request, own.state, own.dead != 0, err);
    return change_all(removed, client, request, status, err);
}

rukun_status rukun_tenant_set_plan(rukun_client *client, const char *topic,
                                   const char *tenant, const rukun_plan_opts *opts,
                                   rukun_error *err)
{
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
    return send_once(client, &request, status, err);
}

rukun_status rukun_tenant_remove_plan(rukun_client *client, const char *topic,
                                      const char *tenant, rukun_error *err)
{
    struct rk_request request;
    enum rk_status status = select_tenant(&request, RK_OP_QUEUE_PLAN, topic, tenant, err);
    return send_once(client, &request, status, err);
}

rukun_status rukun_tenant_counts(rukun_list **out, rukun_client *client, const char *topic,
                                 const char *tenant, rukun_error *err)
{
    struct rk_request request;
    enum rk_status status =
        select_tenant(&request, RK_OP_QUEUE_TENANTS, topic, tenant, err);
    return find_page(out, client, request, status, err);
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
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUEUE_GROUPS, topic);
    enum rk_status status = rk_page_fill(&request, opts, err);
    return find_page(out, client, request, status, err);
}
