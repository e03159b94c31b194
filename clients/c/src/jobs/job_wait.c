/* job_wait.c - waits for the changes or the end of a job, and of the jobs that replace it.
 */
#include "jobs/jobs.h"

#include <stdio.h>
#include <string.h>

#include "shared/error.h"

struct wait {
    struct rk_awaited awaited; /* first; its message_id is the job to read */
    uint64_t end_ms;
    char successor[RUKUN_ID_SIZE]; /* empty until the job is replaced */
};

static enum rk_status on_job(struct rk_steps *steps, enum rk_status status,
                             const struct rk_reply *reply);

static enum rk_status read_job(struct rk_steps *steps, uint64_t now)
{
    const struct wait *wait = steps->state;
    steps->then = on_job;
    return rk_job_call(&steps->call, steps->client, wait->awaited.message_id, NULL,
                       wait->end_ms > now ? wait->end_ms - now : 0, &steps->err);
}

static void follow(struct wait *wait, rukun_client *client, struct rk_slice id)
{
    pthread_mutex_lock(&client->lock);
    (void)snprintf(wait->successor, sizeof(wait->successor), "%.*s", (int)id.size,
                   (const char *)id.data);
    wait->awaited.message_id = wait->successor;
    pthread_mutex_unlock(&client->lock);
}

/* A node responds early if the wait would take most of the request's deadline. */
static enum rk_status on_job(struct rk_steps *steps, enum rk_status status,
                             const struct rk_reply *reply)
{
    if (status != RK_OK) return status;
    struct wait *wait = steps->state;
    const struct rk_job_out *job = reply->job;
    uint64_t now = rk_now_ms();
    if (job != NULL && job->replaced_by.size != 0) {
        follow(wait, steps->client, job->replaced_by);
        return read_job(steps, now);
    }
    if (job != NULL && !rk_job_has_ended(job) && now < wait->end_ms)
        return read_job(steps, now);
    struct rk_reply last = *reply;
    last.id = rk_slice_of_string(wait->successor);
    return rk_listing_take(&steps->list, steps->ended, &last, &steps->err);
}

enum rk_status rk_job_wait_begin(struct rk_steps *steps, const char *id, uint64_t wait_ms)
{
    struct wait *wait = rk_steps_state(steps, sizeof(*wait));
    if (wait == NULL) return rk_steps_no_memory(steps);
    uint64_t now = rk_now_ms();
    wait->end_ms = now + rk_sooner(wait_ms, UINT64_MAX - now);
    wait->awaited.message_id = id;
    enum rk_status status = rk_steps_keep_text(steps, &wait->awaited.message_id);
    if (status == RK_OK) status = read_job(steps, now);
    if (status != RK_OK || !steps->is_blocking || wait_ms == 0) return status;
    steps->fini = rk_await_end;
    rk_await_begin(&wait->awaited, steps->client);
    return RK_OK;
}

rukun_status rukun_queue_wait(rukun_list **out, rukun_client *client, const char *id,
                              uint64_t wait_ms, rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    return rk_steps_run_list(out, &steps, rk_job_wait_begin(&steps, id, wait_ms), err);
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
            rk_job_call(&call, client, id, last->revision, end_ms - now, err);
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
    char successor[RUKUN_ID_SIZE];
    while (status == RUKUN_OK) {
        rukun_job job = *rukun_list_job(list);
        if (job.replaced_by != NULL) {
            (void)snprintf(successor, sizeof(successor), "%s", job.replaced_by);
            id = successor;
            rukun_list_free(list);
            status = rukun_queue_status(&list, client, id, err);
            continue;
        }
        if (id == successor) job.message_id = successor;
        status = receive(&job, context);
        if (status != RUKUN_OK)
            return (rukun_status)rk_error_set(err, (enum rk_status)status,
                                              "the receiver has ended the updates");
        if (job.has_ended) break;
        status = await_change(&list, client, id, end_ms, err);
        if (status == RUKUN_ENOENT) return RUKUN_OK;
    }
    return status;
}
