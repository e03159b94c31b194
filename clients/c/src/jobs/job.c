/* job.c - cancels a job, and reads its status. */
#include "jobs/jobs.h"

#include <string.h>

#include "shared/error.h"

enum rk_status rk_cancel_call(struct rk_call **out, rukun_client *client, const char *id,
                              rukun_error *err)
{
    if (id == NULL) return rk_error_set(err, RK_EINVAL, "id is NULL");
    struct rk_request request = {.op = RK_OP_QUEUE_DELETE, .forward = true};
    RK_SET_TEXT(&request, ID, id, id);
    request.ids = (struct rk_strings){&request.id, 1};
    return rk_request_call(out, client, &request, err);
}

enum rk_status rk_job_call(struct rk_call **out, rukun_client *client, const char *id,
                           const char *revision, uint64_t wait_ms, rukun_error *err)
{
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return status;
    if (id == NULL) return rk_error_set(err, RK_EINVAL, "id is NULL");
    struct rk_request request = {.op = RK_OP_QUEUE_JOB, .forward = true};
    RK_SET_TEXT(&request, ID, id, id);
    request.ids = (struct rk_strings){&request.id, 1};
    request.wait_ms = rk_sooner(wait_ms, RK_DEADLINE_MAX_MS / 2);
    if (wait_ms != 0) RK_SET(&request, WAIT_MS);
    RK_SET_TEXT(&request, AFTER_REVISION, after_revision, revision);
    return rk_call_new(out, client, &request, wait_ms, err);
}

rukun_status rukun_queue_cancel(rukun_client *client, const char *id, int *deleted,
                                rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_cancel_call(&call, client, id, err);
    rukun_status result = rk_wait_deleted(deleted, status, call, err);
    return result == RUKUN_EGONE ? RUKUN_OK : result;
}

/* `tenant` is NULL only for a call that has no such argument. */
static enum rk_status key_call(struct rk_call **out, rukun_client *client, enum rk_op op,
                               const char *topic, const char *tenant, const char *key,
                               rukun_error *err)
{
    if (key == NULL || key[0] == '\0')
        return rk_error_set(err, RK_EINVAL, "key: must not be NULL or empty");
    if (tenant != NULL && tenant[0] == '\0')
        return rk_error_set(err, RK_EINVAL, "tenant: pass a name or RUKUN_NO_TENANT");
    if (tenant != NULL && strcmp(tenant, RUKUN_NO_TENANT) == 0) tenant = "";
    struct rk_request request = {.op = op, .forward = true};
    RK_SET_TEXT(&request, TOPIC, topic, topic);
    RK_SET_TEXT(&request, BY_TENANT, tenant, tenant);
    RK_SET_TEXT(&request, BY_KEY, unique_key, key);
    return rk_request_call(out, client, &request, err);
}

static rukun_status cancel_by_key(rukun_client *client, const char *topic,
                                  const char *tenant, const char *key, int *deleted,
                                  rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status =
        key_call(&call, client, RK_OP_QUEUE_DELETE, topic, tenant, key, err);
    rukun_status result = rk_wait_deleted(deleted, status, call, err);
    return result == RUKUN_EGONE ? RUKUN_OK : result;
}

static rukun_status status_by_key(rukun_list **out, rukun_client *client, const char *topic,
                                  const char *tenant, const char *key, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status =
        key_call(&call, client, RK_OP_QUEUE_JOB, topic, tenant, key, err);
    return rk_wait_list(out, status, call, err);
}

rukun_status rukun_queue_cancel_by_key(rukun_client *client, const char *topic,
                                       const char *key, int *deleted, rukun_error *err)
{
    return cancel_by_key(client, topic, NULL, key, deleted, err);
}

rukun_status rukun_queue_status_by_key(rukun_list **out, rukun_client *client,
                                       const char *topic, const char *key, rukun_error *err)
{
    return status_by_key(out, client, topic, NULL, key, err);
}

rukun_status rukun_tenant_cancel_by_key(rukun_client *client, const char *topic,
                                        const char *tenant, const char *key, int *deleted,
                                        rukun_error *err)
{
    return cancel_by_key(client, topic, tenant != NULL ? tenant : "", key, deleted, err);
}

rukun_status rukun_tenant_status_by_key(rukun_list **out, rukun_client *client,
                                        const char *topic, const char *tenant,
                                        const char *key, rukun_error *err)
{
    return status_by_key(out, client, topic, tenant != NULL ? tenant : "", key, err);
}

rukun_status rukun_queue_status(rukun_list **out, rukun_client *client, const char *id,
                                rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_job_call(&call, client, id, NULL, 0, err);
    return rk_wait_list(out, status, call, err);
}
