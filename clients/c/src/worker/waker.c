/* waker.c - wakes the jobs that are snoozed until a job set ends.
 *
 * The event loop checks each job's set with short requests, so closing the client never
 * waits for a long poll. Jobs of one topic that are due together share a redrive. A job
 * that is not woken runs again when its snooze ends. */
#include "worker/worker.h"

#include <string.h>

#include "base/alloc.h"

enum {
    CHECK_MIN_MS = 50,
    CHECK_MAX_MS = 5000,
    CHECK_SHARE = 8, /* a set is checked after this part of the time that it was awaited */
};

/* (lock) */
struct waiter {
    struct rk_list link;
    uint64_t age_ms, added_ms, check_at_ms;
    uint64_t until_ms; /* after the snooze, a redrive could hit another delivery */
    bool is_checking;  /* a request points to it */
    bool is_due;       /* its set has ended */
    bool is_woken;     /* only its request in flight keeps it */
    const char *topic, *message_id, *set_topic, *set_name;
    char texts[];
};

static const char *text_append(char **end, const char *text)
{
    size_t size = strlen(text) + 1;
    const char *copy = memcpy(*end, text, size);
    *end += size;
    return copy;
}

/* (lock) */
static void schedule(struct rk_workers *workers, struct waiter *waiter, uint64_t at_ms)
{
    waiter->check_at_ms = at_ms;
    workers->waker_check_ms = rk_sooner(workers->waker_check_ms, at_ms);
}

rukun_status rukun_queue_wake_after(rukun_client *client, const char *topic,
                                    const char *message_id, const char *set_topic,
                                    const char *set_name, uint64_t snooze_ms,
                                    uint64_t age_ms, rukun_error *err)
{
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return (rukun_status)status;
    if (topic == NULL || message_id == NULL || set_topic == NULL || set_name == NULL)
        return (rukun_status)rk_error_set(err, RK_EINVAL, "a topic, ID or name is NULL");
    size_t size =
        strlen(topic) + strlen(message_id) + strlen(set_topic) + strlen(set_name) + 4;
    struct waiter *waiter = rk_calloc(1, sizeof(*waiter) + size);
    if (waiter == NULL) return (rukun_status)rk_error_set(err, RK_ENOMEM, "out of memory");
    char *end = waiter->texts;
    waiter->topic = text_append(&end, topic);
    waiter->message_id = text_append(&end, message_id);
    waiter->set_topic = text_append(&end, set_topic);
    waiter->set_name = text_append(&end, set_name);
    waiter->added_ms = rk_now_ms();
    waiter->age_ms = rk_sooner(age_ms, (uint64_t)CHECK_MAX_MS * CHECK_SHARE);
    waiter->until_ms =
        waiter->added_ms + rk_sooner(snooze_ms, UINT64_MAX - waiter->added_ms);
    pthread_mutex_lock(&client->lock);
    rk_list_push_back(&client->workers->waiters, &waiter->link);
    schedule(client->workers, waiter, waiter->added_ms);
    pthread_mutex_unlock(&client->lock);
    rk_client_wake(client);
    return RUKUN_OK;
}

static void on_redriven(struct rk_call *call, void *context)
{
    (void)context;
    rk_call_free(call);
}

/* (lock) Unlists the waiter, and frees it unless a request still points to it. */
static void retire(struct waiter *waiter)
{
    rk_list_remove(&waiter->link);
    waiter->is_woken = true;
    if (!waiter->is_checking) rk_free(waiter);
}

/* Sends one request for the first waiter and the others of its topic, and retires them. */
static void redrive_topic(struct rukun_client *client, struct rk_list *due)
{
    struct waiter *batch[RK_BATCH_MAX];
    const char *ids[RK_BATCH_MAX + 1] = {0};
    const char *topic = RK_CONTAINER(rk_list_first(due), struct waiter, link)->topic;
    size_t count = 0;
    rk_list_each (at, due) {
        struct waiter *waiter = RK_CONTAINER(at, struct waiter, link);
        if (count == RK_BATCH_MAX || strcmp(waiter->topic, topic) != 0) continue;
        batch[count] = waiter;
        ids[count++] = waiter->message_id;
    }
    rukun_redrive_opts opts;
    rukun_redrive_opts_init(&opts);
    opts.ids = ids;
    struct rk_call *call = NULL;
    if (rk_redrive_call(&call, client, topic, &opts, NULL) == RK_OK)
        rk_call_start_background(call, on_redriven, NULL);
    pthread_mutex_lock(&client->lock);
    for (size_t i = 0; i < count; i++)
        retire(batch[i]);
    pthread_mutex_unlock(&client->lock);
}

static void wake(struct rukun_client *client, uint64_t now, bool is_for_all)
{
    struct rk_list due;
    rk_list_init(&due);
    pthread_mutex_lock(&client->lock);
    rk_list_each_safe (at, &client->workers->waiters) {
        struct waiter *waiter = RK_CONTAINER(at, struct waiter, link);
        if (now >= waiter->until_ms) {
            retire(waiter);
        } else if (is_for_all || waiter->is_due) {
            rk_list_remove(at);
            rk_list_push_back(&due, at);
        }
    }
    pthread_mutex_unlock(&client->lock);
    while (!rk_list_is_empty(&due))
        redrive_topic(client, &due);
}

void rukun_queue_wake_all(rukun_client *client)
{
    if (rk_client_check(client, NULL) != RK_OK) return;
    rukun_retry before = rukun_retry_use(RUKUN_RETRY_UNTIL_DEADLINE);
    wake(client, rk_now_ms(), true);
    (void)rukun_retry_use(before);
}

static void check_end(struct rukun_client *client, struct waiter *waiter, bool has_ended)
{
    uint64_t now = rk_now_ms();
    pthread_mutex_lock(&client->lock);
    uint64_t pause_ms = (waiter->age_ms + now - waiter->added_ms) / CHECK_SHARE;
    pause_ms = pause_ms < CHECK_MIN_MS ? CHECK_MIN_MS : rk_sooner(pause_ms, CHECK_MAX_MS);
    waiter->is_checking = false;
    waiter->is_due = has_ended;
    if (waiter->is_woken)
        rk_free(waiter);
    else
        schedule(client->workers, waiter, has_ended ? now : now + pause_ms);
    pthread_mutex_unlock(&client->lock);
}

/* If the set is gone, the job's next run finds out more. */
static void on_checked(struct rk_call *call, void *context)
{
    struct rk_arena arena;
    struct rk_reply reply;
    rk_arena_init(&arena);
    enum rk_status status = rk_call_result(call, &arena, &reply, NULL);
    check_end(call->client, context,
              status == RK_ENOENT ||
                  (status == RK_OK && reply.jobset != NULL && reply.jobset->ended_at != 0));
    rk_arena_fini(&arena);
    rk_call_free(call);
}

uint64_t rk_waker_next(struct rukun_client *client)
{
    return client->workers->waker_check_ms;
}

void rk_waker_tick(struct rukun_client *client, uint64_t now)
{
    struct rk_workers *workers = client->workers;
    if (now < workers->waker_check_ms) return;
    pthread_mutex_lock(&client->lock);
    workers->waker_check_ms = UINT64_MAX;
    bool is_closing = client->is_closing;
    pthread_mutex_unlock(&client->lock);
    if (is_closing) return;
    wake(client, now, false);
    struct waiter *batch[RK_BATCH_MAX];
    size_t count = 0;
    pthread_mutex_lock(&client->lock);
    rk_list_each (at, &workers->waiters) {
        struct waiter *waiter = RK_CONTAINER(at, struct waiter, link);
        if (waiter->is_checking) continue;
        waiter->is_checking = waiter->check_at_ms <= now && count < RK_BATCH_MAX;
        if (waiter->is_checking)
            batch[count++] = waiter;
        else
            schedule(workers, waiter, waiter->check_at_ms);
    }
    pthread_mutex_unlock(&client->lock);
    for (size_t i = 0; i < count; i++) {
        struct rk_request request;
        rk_set_request(&request, RK_OP_JOBSET_INFO, batch[i]->set_topic,
                       batch[i]->set_name);
        if (rk_call_background(client, &request, on_checked, batch[i]) != RK_OK)
            check_end(client, batch[i], false);
    }
}

void rk_waker_fini(struct rk_workers *workers)
{
    rk_list_each_safe (at, &workers->waiters)
        retire(RK_CONTAINER(at, struct waiter, link));
}
