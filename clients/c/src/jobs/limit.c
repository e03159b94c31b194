/* limit.c - rate limiters and quotas. */
#include "jobs/jobs.h"

#include "shared/options.h"

enum rk_status rk_limit_take_call(struct rk_call **out, rukun_client *client,
                                  const char *name, const rukun_limit_opts *opts,
                                  rukun_error *err)
{
    rukun_limit_opts own;
    rukun_limit_opts_init(&own);
    enum rk_status status = RK_OPTIONS_TAKE(&own, opts, "opts", err);
    if (status == RK_OK) status = rk_client_check(client, err);
    if (status != RK_OK) return status;
    struct rk_request request;
    rk_request_about(&request, RK_OP_LIMIT_TAKE, name);
    request.rate = own.rate;
    RK_SET(&request, RATE);
    request.per_ms = own.per_ms;
    RK_SET(&request, PER_MS);
    request.cost = own.cost;
    RK_SET(&request, COST);
    request.burst = own.burst;
    if (own.burst != 0) RK_SET(&request, BURST);
    uint64_t wait_ms = own.wait_ms > INT64_MAX ? RUKUN_WAIT_FOREVER : own.wait_ms;
    status = rk_call_new(out, client, &request, wait_ms, err);
    if (status == RK_OK && wait_ms > 0)
        (*out)->denied_until_ms =
            wait_ms == RUKUN_WAIT_FOREVER ? UINT64_MAX : (*out)->started_ms + wait_ms;
    return status;
}

enum rk_status rk_quota_set_call(struct rk_call **out, rukun_client *client,
                                 const char *prefix, const rukun_quota_opts *opts,
                                 rukun_error *err)
{
    rukun_quota_opts own;
    rukun_quota_opts_init(&own);
    enum rk_status status = RK_OPTIONS_TAKE(&own, opts, "opts", err);
    if (status != RK_OK) return status;
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUOTA_SET, prefix);
    request.bytes_max = own.bytes_max;
    RK_SET(&request, BYTES_MAX);
    request.objects_max = own.objects_max;
    RK_SET(&request, OBJECTS_MAX);
    return rk_request_call(out, client, &request, err);
}

rukun_status rukun_limit_take(rukun_client *client, const char *name,
                              const rukun_limit_opts *opts, rukun_limit_result *result,
                              rukun_error *err)
{
    if (result == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "result is NULL");
    struct rk_call *call = NULL;
    struct rk_scalars response;
    enum rk_status built = rk_limit_take_call(&call, client, name, opts, err);
    rukun_status status = rk_wait_scalars(&response, built, call, err);
    *result = response.limit;
    return status;
}

rukun_status rukun_quota_set(rukun_client *client, const char *prefix,
                             const rukun_quota_opts *opts, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_quota_set_call(&call, client, prefix, opts, err);
    return rk_wait_scalars(NULL, status, call, err);
}

rukun_status rukun_quota_delete(rukun_client *client, const char *prefix, int *deleted,
                                rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_name_call(&call, client, RK_OP_QUOTA_DELETE, prefix, err);
    return rk_wait_deleted(deleted, status, call, err);
}

rukun_status rukun_quota_list(rukun_list **out, rukun_client *client, const char *prefix,
                              const rukun_list_opts *opts, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status =
        rk_page_call(&call, client, RK_OP_QUOTA_LIST, prefix, opts, err);
    return rk_wait_list(out, status, call, err);
}
