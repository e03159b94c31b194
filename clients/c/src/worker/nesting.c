/* nesting.c - a job that waits for a job set.
 *
 * The cluster holds the job, and its handler later runs again from the start. Meanwhile the
 * sets that it needs are retained: those that its handler has submitted or waited for, and
 * the newest ones that the client has submitted outside any handler. */
#include "worker/worker.h"

#include <string.h>

#include "base/alloc.h"

enum { RELEASE_TTL_MS = 100, RELEASE_DEADLINE_MS = 2000 };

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

static enum rk_status protect(const struct rk_work *work, const struct rk_set_name *set,
                              const char *owner, rukun_error *err)
{
    rukun_client *client = work->shown.client;
    enum rk_status status = retain(client, set, owner, 0, err);
    if (status != RK_EDENIED) return status;
    if (atomic_exchange(&client->workers->has_warned_of_retention, true)) return RK_OK;
    rukun_error notice;
    rukun_error_init(&notice);
    (void)rk_error_set(
        &notice, RK_EDENIED,
        "without the permission jobset.retain, a set can be evicted while a job waits");
    rk_runner_report(work->runner, NULL, &notice);
    return RK_OK;
}

/* The unowned sets may belong to other jobs, so any job can release them. */
static enum rk_status protect_unowned(struct rk_work *work, rukun_error *err)
{
    rukun_client *client = work->shown.client;
    struct rk_list *unowned = &client->unowned_sets;
    enum rk_status status = RK_OK;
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

/* Names the handler's other sets in the request, and retains those that do not fit. */
static enum rk_status list_other_sets(struct rk_request *request, struct rk_work *work,
                                      struct rk_arena *arena, rukun_error *err)
{
    struct rk_slice *topics = rk_arena_calloc(arena, RK_BATCH_MAX, sizeof(*topics));
    struct rk_slice *names = rk_arena_calloc(arena, RK_BATCH_MAX, sizeof(*names));
    if (topics == NULL || names == NULL)
        return rk_error_set(err, RK_ENOMEM, "out of memory");
    uint32_t count = 0;
    rk_list_each (at, &work->handler.sets) {
        const struct rk_set_name *set = RK_CONTAINER(at, struct rk_set_name, link);
        struct rk_slice topic = rk_slice_of_string(set->topic);
        struct rk_slice name = rk_slice_of_string(set->name);
        if (rk_slice_is_equal(topic, request->to) &&
            rk_slice_is_equal(name, request->jobset))
            continue;
        if (count == RK_BATCH_MAX) {
            enum rk_status status = protect(work, set, work->shown.message_id, err);
            if (status != RK_OK) return status;
            continue;
        }
        topics[count] = topic;
        names[count++] = name;
    }
    if (count == 0) return RK_OK;
    request->other_topics = (struct rk_strings){topics, count};
    request->other_jobsets = (struct rk_strings){names, count};
    RK_SET(request, OTHER_TOPICS);
    RK_SET(request, OTHER_JOBSETS);
    return RK_OK;
}

static void arena_fini(void *arena)
{
    rk_arena_fini(arena);
}

static enum rk_status begin_wait(struct rk_work *work, const char *topic, const char *name,
                                 rukun_error *err)
{
    struct rk_request request = {.op = RK_OP_QUEUE_WAIT_FOR, .forward = true};
    RK_SET_TEXT(&request, ID, id, work->shown.id);
    RK_SET_TEXT(&request, TO, to, topic);
    RK_SET_TEXT(&request, JOBSET, jobset, name);
    request.ids = (struct rk_strings){&request.id, 1};
    struct rk_call *call = NULL;
    struct rk_arena arena;
    rk_arena_init(&arena);
    RK_GUARD(guard, arena_fini, &arena);
    enum rk_status status = list_other_sets(&request, work, &arena, err);
    if (status == RK_OK) status = protect_unowned(work, err);
    if (status == RK_OK) status = rk_request_call(&call, work->shown.client, &request, err);
    if (status == RK_OK) status = rk_call_wait_status(call, err);
    if (status != RK_OK) return status;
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
    return set.info.has_ended ? RUKUN_OK : (rukun_status)begin_wait(work, topic, name, err);
}
