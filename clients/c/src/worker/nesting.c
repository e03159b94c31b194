/* nesting.c - a job that waits for a job set.
 *
 * The job is snoozed, and its handler later runs again from the start. Meanwhile the sets
 * that it needs are retained: those that its handler has submitted or waited for, and the
 * newest ones that the client has submitted outside any handler. */
#include "worker/worker.h"

#include <string.h>
#include <time.h>

#include "base/alloc.h"

enum {
    SNOOZE_MIN_MS = 20000,
    SNOOZE_MAX_MS = 300000,
    SNOOZE_SHARE = 4, /* of the set's age */
    RELEASE_TTL_MS = 100,
    RELEASE_DEADLINE_MS = 2000,
};

/* ttl_ms: 0 for the default. A set that is gone is no error. */
static enum rk_status retain(rukun_client *client, const struct rk_set_name *set,
                             const char *owner, uint64_t ttl_ms, rukun_error *err)
{
    struct rk_request request;
    struct rk_call *call = NULL;
    rk_set_request(&request, RK_OP_JOBSET_RETAIN, set->topic, set->name);
    RK_SET_TEXT(&request, OWNER, owner, owner);
    request.ttl_ms = ttl_ms;
    if (ttl_ms != 0) RK_SET(&request, TTL_MS);
    enum rk_status status = rk_request_call(&call, client, &request, err);
    if (status == RK_OK) status = rk_call_wait_status(call, err);
    return status == RK_ENOENT ? RK_OK : status;
}

static void warn_once(const struct rk_work *work, atomic_bool *has_warned, const char *text)
{
    if (atomic_exchange(has_warned, true)) return;
    rukun_error notice;
    rukun_error_init(&notice);
    (void)rk_error_set(&notice, RK_EDENIED, "%s", text);
    rk_runner_report(work->runner, NULL, &notice);
}

static enum rk_status protect(const struct rk_work *work, const struct rk_set_name *set,
                              const char *owner, rukun_error *err)
{
    rukun_client *client = work->shown.client;
    enum rk_status status = retain(client, set, owner, 0, err);
    if (status != RK_EDENIED) return status;
    warn_once(
        work, &client->workers->has_warned_of_retention,
        "without the permission jobset.retain, a set can be evicted while a job waits");
    return RK_OK;
}

/* The unowned sets may belong to other jobs, so any job can release them. */
static enum rk_status protect_all(struct rk_work *work, rukun_error *err)
{
    rukun_client *client = work->shown.client;
    struct rk_list *unowned = &client->unowned_sets;
    enum rk_status status = RK_OK;
    rk_list_each (at, &work->handler.sets)
        if (status == RK_OK)
            status = protect(work, RK_CONTAINER(at, struct rk_set_name, link),
                             work->shown.message_id, err);
    for (int i = 0; status == RK_OK && i < RK_UNOWNED_SETS_MAX; i++) {
        pthread_mutex_lock(&client->lock);
        struct rk_list *first = rk_list_is_empty(unowned) ? NULL : rk_list_first(unowned);
        if (first != NULL) rk_list_remove(first);
        pthread_mutex_unlock(&client->lock);
        if (first == NULL) break;
        struct rk_set_name *set = RK_CONTAINER(first, struct rk_set_name, link);
        RK_GUARD(guard, rk_free, set);
        status = protect(work, set, "*", err);
        if (status == RK_OK) continue;
        pthread_mutex_lock(&client->lock);
        (void)rk_set_names_add(unowned, set->topic, set->name);
        pthread_mutex_unlock(&client->lock);
    }
    return status;
}

void rk_nesting_release(struct rk_work *work)
{
    rukun_retry retry = rukun_retry_use(RUKUN_RETRY_UNTIL_DEADLINE);
    uint64_t deadline_ms = rukun_deadline_use(RELEASE_DEADLINE_MS);
    rk_list_each (at, &work->handler.sets)
        if (retain(work->shown.client, RK_CONTAINER(at, struct rk_set_name, link),
                   work->shown.message_id, RELEASE_TTL_MS, NULL) != RK_OK)
            break;
    (void)rukun_deadline_use(deadline_ms);
    (void)rukun_retry_use(retry);
}

/* Sets *out if the set's first pending job is in this group. Later jobs are checked after
 * later snoozes, when those before them have ended. */
static rukun_status is_blocked_by(bool *out, rukun_client *client, const char *topic,
                                  const char *name, const char *group)
{
    rukun_list *page = NULL, *peeked = NULL;
    rukun_list_opts opts;
    rukun_list_opts_init(&opts);
    opts.limit = 1;
    rukun_status status;
    do {
        rukun_list *previous = page; /* it owns opts.after */
        status = rukun_jobset_results(&page, client, topic, name, "pending", &opts, NULL);
        rukun_list_free(previous);
        opts.after = rukun_list_after(page);
    } while (status == RUKUN_OK && rukun_list_count(page) == 0 && opts.after != NULL);
    if (rukun_list_count(page) != 0) {
        struct rk_request request;
        struct rk_call *call = NULL;
        rk_request_about(&request, RK_OP_QUEUE_PEEK, topic);
        RK_SET_TEXT(&request, ID, id, rukun_list_jobset_result(page, 0)->id);
        request.ids = (struct rk_strings){&request.id, 1};
        enum rk_status built = rk_request_call(&call, client, &request, NULL);
        status = rk_wait_list(&peeked, built, call, NULL);
    }
    const rukun_peeked *first = rukun_list_peeked(peeked, 0);
    *out = first != NULL && first->group != NULL && strcmp(first->group, group) == 0;
    rukun_list_free(peeked);
    rukun_list_free(page);
    return status;
}

static enum rk_status check_deadlock(const struct rk_work *work, const char *topic,
                                     const char *name, rukun_error *err)
{
    const rukun_work *job = &work->shown;
    const char *own_set = rukun_delivery_jobset(job->deliveries, job->index);
    const char *group = rukun_delivery_group(job->deliveries, job->index);
    if (strcmp(rukun_delivery_topic(job->deliveries, job->index), topic) != 0) return RK_OK;
    if (own_set != NULL && strcmp(own_set, name) == 0)
        return rk_error_set(err, RK_EDEADLOCK,
                            "the job cannot wait for its own job set \"%.128s\"", name);
    bool is_blocked = false;
    /* After another error, the pending job may be gone. The next snooze checks again. */
    if (group != NULL &&
        is_blocked_by(&is_blocked, job->client, topic, name, group) == RUKUN_EDENIED)
        warn_once(work, &job->client->workers->has_warned_of_deadlocks,
                  "without the permissions jobset.results and queue.peek, a job can wait "
                  "forever for its own group");
    if (!is_blocked) return RK_OK;
    return rk_error_set(
        err, RK_EDEADLOCK,
        "job set \"%.64s\" has a job behind this one in group \"%.64s\"; give "
        "the set's jobs another group or topic",
        name, group);
}

static uint64_t age_ms_of(const struct rk_set_state *set)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    uint64_t now_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
    return now_ms > set->created_at_ms ? now_ms - set->created_at_ms : 0;
}

/* The job runs again after its snooze even if its worker has died, and then waits again. */
static enum rk_status snooze(struct rk_work *work, const char *topic, const char *name,
                             uint64_t age_ms, rukun_error *err)
{
    const rukun_work *job = &work->shown;
    uint64_t delay_ms = rk_sooner(age_ms / SNOOZE_SHARE, SNOOZE_MAX_MS),
             began_ms = rk_now_ms();
    if (delay_ms < SNOOZE_MIN_MS) delay_ms = SNOOZE_MIN_MS;
    rukun_status status = rukun_queue_snooze(job->client, job->id, delay_ms, err);
    if (status != RUKUN_OK) return (enum rk_status)status;
    /* A rerun that checked as often as a first wait would never slow down. */
    bool is_rerun = rukun_delivery_attempt(job->deliveries, job->index) >
                    rukun_delivery_failures(job->deliveries, job->index) + 1;
    status = rukun_queue_wake_after(
        job->client, rukun_delivery_topic(job->deliveries, job->index), job->message_id,
        topic, name, delay_ms - rk_sooner(rk_now_ms() - began_ms, delay_ms),
        is_rerun ? age_ms : 0, err);
    if (status != RUKUN_OK) return (enum rk_status)status;
    work->is_waiting = true;
    return rk_error_set(err, RK_ECANCELLED,
                        "the job is snoozed until job set \"%.128s\" has ended", name);
}

rukun_status rukun_work_wait_for(rukun_work *shown, const char *topic, const char *name,
                                 rukun_jobset_info *info, rukun_error *err)
{
    if (shown == NULL || topic == NULL || name == NULL)
        return (rukun_status)rk_error_set(err, RK_EINVAL, "work, topic or name is NULL");
    struct rk_work *work = (struct rk_work *)shown;
    rukun_client *client = shown->client;
    struct rk_request request;
    struct rk_set_state set = {0};
    rk_set_request(&request, RK_OP_JOBSET_INFO, topic, name);
    enum rk_status status = rk_set_call(&set, client, &request, err);
    if (status != RK_OK) return (rukun_status)status;
    if (!rk_set_names_add(&work->handler.sets, topic, name))
        return (rukun_status)rk_error_set(err, RK_ENOMEM, "out of memory");
    work->has_waited = true;
    pthread_mutex_lock(&client->lock);
    rk_set_names_remove(&client->unowned_sets, topic, name);
    pthread_mutex_unlock(&client->lock);
    if (info != NULL) *info = set.info;
    if (set.info.has_ended) return RUKUN_OK;
    status = check_deadlock(work, topic, name, err);
    if (status == RK_OK) status = protect_all(work, err);
    if (status == RK_OK) status = snooze(work, topic, name, age_ms_of(&set), err);
    return (rukun_status)status;
}
