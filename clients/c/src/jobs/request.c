/* request.c - builds the simple requests, and waits for responses that are scalars. */
#include "jobs/jobs.h"

#include "shared/options.h"

void rk_request_about(struct rk_request *out, enum rk_op op, const char *name)
{
    *out = (struct rk_request){.op = op, .forward = true};
    switch (rk_op_info(op)->rules[0].field) {
    case RK_FIELD_TOPIC: RK_SET_TEXT(out, TOPIC, topic, name); break;
    case RK_FIELD_PREFIX: RK_SET_TEXT(out, PREFIX, prefix, name); break;
    case RK_FIELD_RESOURCE: RK_SET_TEXT(out, RESOURCE, resource, name); break;
    default: RK_SET_TEXT(out, NAME, name, name); break;
    }
}

enum rk_status rk_request_call(struct rk_call **out, rukun_client *client,
                               struct rk_request *request, rukun_error *err)
{
    enum rk_status status = rk_client_check(client, err);
    return status == RK_OK ? rk_call_new(out, client, request, 0, err) : status;
}

enum rk_status rk_name_call(struct rk_call **out, rukun_client *client, enum rk_op op,
                            const char *name, rukun_error *err)
{
    struct rk_request request;
    rk_request_about(&request, op, name);
    return rk_request_call(out, client, &request, err);
}

enum rk_status rk_page_fill(struct rk_request *request, const rukun_list_opts *opts,
                            rukun_error *err)
{
    rukun_list_opts own;
    rukun_list_opts_init(&own);
    enum rk_status status = RK_OPTIONS_TAKE(&own, opts, "opts", err);
    if (status != RK_OK) return status;
    RK_SET_TEXT(request, AFTER, after, own.after);
    request->limit = own.limit;
    if (own.limit != 0) RK_SET(request, LIMIT);
    return RK_OK;
}

enum rk_status rk_page_call(struct rk_call **out, rukun_client *client, enum rk_op op,
                            const char *name, const rukun_list_opts *opts, rukun_error *err)
{
    struct rk_request request;
    rk_request_about(&request, op, name);
    enum rk_status status = rk_page_fill(&request, opts, err);
    return status == RK_OK ? rk_request_call(out, client, &request, err) : status;
}

rukun_limit_result rk_limit_result(const struct rk_reply *reply)
{
    return (rukun_limit_result){reply->granted, reply->count, reply->retry_after_ms};
}

rukun_status rk_wait_scalars(struct rk_scalars *out, enum rk_status status,
                             struct rk_call *call, rukun_error *err)
{
    if (out != NULL) *out = (struct rk_scalars){0};
    if (status != RK_OK) return (rukun_status)status;
    if (out == NULL) return (rukun_status)rk_call_wait_status(call, err);
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    status = rk_call_wait(call, &arena, &reply, err);
    if (status == RK_OK) {
        *out = (struct rk_scalars){.deleted = reply.deleted,
                                   .more = reply.more,
                                   .count = reply.count,
                                   .number = reply.number_value,
                                   .limit = rk_limit_result(&reply)};
        status = rk_id_take(out->id, reply.id, err);
        if (status != RK_OK) rk_error_set_unknown(err);
        rk_call_free(call);
    }
    rk_arena_fini(&arena);
    return (rukun_status)status;
}

rukun_status rk_wait_deleted(int *deleted, enum rk_status status, struct rk_call *call,
                             rukun_error *err)
{
    struct rk_scalars response;
    rukun_status result = rk_wait_scalars(&response, status, call, err);
    if (deleted != NULL) *deleted = response.deleted;
    return result;
}
