/* job.c - cancels a job, reads its status, and waits for its changes or its end. */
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

/* With a revision, the wait also ends when the job's differs. */
static enum rk_status job_call(struct rk_call **out, rukun_client *client, const char *id,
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

enum rk_status rk_job_call(struct rk_call **out, rukun_client *client, const char *id,
                           uint64_t wait_ms, rukun_error *err)
{
    return job_call(out, client, id, NULL, wait_ms, err);
}

/* A node responds early if the wait would take most of the request's deadline. */
bool rk_job_wait_continues(const struct rk_call *call)
{
    if (call->wait_until_ms <= rk_now_ms()) return false;
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    enum rk_status status =
        rk_reply_from_msgpack(&reply, call->op, false, rk_buf_slice(&call->body), &arena);
    bool continues = status == RK_OK && reply.job != NULL && !rk_job_has_ended(reply.job);
    rk_arena_fini(&arena);
    return continues;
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
    return rukun_queue_wait(out, client, id, 0, err);
}

rukun_status rukun_queue_wait(rukun_list **out, rukun_client *client, const char *id,
                              uint64_t wait_ms, rukun_error *err)
{
    uint64_t now = rk_now_ms();
    uint64_t end_ms = now + rk_sooner(wait_ms, UINT64_MAX - now);
    for (;;) {
        struct rk_call *call = NULL;
        enum rk_status status = rk_job_call(&call, client, id, end_ms - now, err);
        bool waits = status == RK_OK && wait_ms != 0;
        struct rk_awaited awaited = {.message_id = id};
        RK_GUARD(guard, rk_await_end, &awaited);
        if (waits) rk_await_begin(&awaited, client);
        rukun_status result = rk_wait_list(out, status, call, err);
        now = rk_now_ms();
        if (result != RUKUN_OK || rukun_list_job(*out)->has_ended || now >= end_ms)
            return result;
        rukun_list_free(*out);
    }
}

static void list_free(void *context)
{
    rukun_list_free(*(rukun_list **)context);
}

/* Replaces *list with the job's next status. */
static rukun_status await_change(rukun_list **list, rukun_client *client, const char *id,
                                 uint64_t end_ms, rukun_error *err)
{
    const rukun_job *last = rukun_list_job(*list);
    if (last->revision == NULL)
        return (rukun_status)rk_error_set(err, RK_EPROTO,
                                          "the response lacks the revision");
    struct rk_awaited awaited = {.message_id = id};
    RK_GUARD(guard, rk_await_end, &awaited);
    rk_await_begin(&awaited, client);
    for (uint64_t now = rk_now_ms(); now < end_ms; now = rk_now_ms()) {
        struct rk_call *call = NULL;
        rukun_list *next = NULL;
        enum rk_status built =
            job_call(&call, client, id, last->revision, end_ms - now, err);
        rukun_status status = rk_wait_list(&next, built, call, err);
        if (status != RUKUN_OK) return status;
        const char *revision = rukun_list_job(next)->revision;
        if (revision == NULL || strcmp(revision, last->revision) != 0) {
            rukun_list_free(*list);
            *list = next;
            return RUKUN_OK;
        }
        rukun_list_free(next);
    }
    return (rukun_status)rk_error_set(err, RK_ETIMEOUT, "job %s is still %s", id,
                                      last->state);
}

rukun_status rukun_queue_updates(rukun_client *client, const char *id, uint64_t wait_ms,
                                 rukun_status (*receive)(const rukun_job *job,
                                                         void *context),
                                 void *context, rukun_error *err)
{
    if (receive == NULL)
        return (rukun_status)rk_error_set(err, RK_EINVAL, "receive is NULL");
    uint64_t now = rk_now_ms(), end_ms = now + rk_sooner(wait_ms, UINT64_MAX - now);
    rukun_list *list = NULL;
    RK_GUARD(guard, list_free, (void *)&list);
    rukun_status status = rukun_queue_status(&list, client, id, err);
    while (status == RUKUN_OK) {
        status = receive(rukun_list_job(list), context);
        if (status != RUKUN_OK)
            return (rukun_status)rk_error_set(err, (enum rk_status)status,
                                              "the receiver has ended the updates");
        if (rukun_list_job(list)->has_ended) break;
        status = await_change(&list, client, id, end_ms, err);
        if (status == RUKUN_ENOENT) return RUKUN_OK;
    }
    return status;
}
