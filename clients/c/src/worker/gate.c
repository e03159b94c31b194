/* gate.c - keeps a job from running beside itself, its ordering group or a suspect. */
#include "worker/worker.h"

#include <string.h>

enum {
    BUDGET_MS = 8000,
    BUDGET_REGAIN = 10, /* milliseconds of ordinary work that earn one of isolation */
    RAMP_STEP = 2,
    RAMP_RESET_MS = 30000,
    BLOCKED_WAIT_MS = 2000,
    POSTPONE_MS = 1000,
    CHECK_MS = 200,
};

static bool is_suspect(const struct rk_work *work)
{
    return rukun_delivery_alone(work->shown.deliveries, work->shown.index) != 0;
}

static bool has_failed_once(const struct rk_work *work)
{
    return rukun_delivery_failures(work->shown.deliveries, work->shown.index) <= 1;
}

uint64_t rk_gate_closed_ms(const struct rk_workers *workers, uint64_t now)
{
    bool is_closed = workers->isolated != NULL && now < workers->isolation_end_ms;
    return is_closed ? workers->isolation_end_ms - now : 0;
}

static void isolate(struct rk_workers *workers, const struct rk_work *work, uint64_t now)
{
    uint64_t regained_ms = workers->budget_at_ms == 0
                               ? BUDGET_MS
                               : (now - workers->budget_at_ms) / BUDGET_REGAIN;
    workers->budget_ms = rk_sooner(workers->budget_ms + regained_ms, BUDGET_MS);
    workers->isolated = work;
    workers->isolation_end_ms = now + workers->budget_ms;
}

/* One kill makes suspects of all jobs of a worker if their topic has one retry. More and
 * more of those may therefore run together, as long as they are long and return. Running
 * short ones one by one costs little, and protects them from each other. */
static enum rk_admission admit_suspect(struct rukun_client *client, struct rk_work *work,
                                       uint64_t now)
{
    struct rk_workers *workers = client->workers;
    uint32_t count = 0;
    bool is_ramp = has_failed_once(work);
    rk_list_each (at, &workers->works) {
        const struct rk_work *other = RK_CONTAINER(at, struct rk_work, link);
        count += is_suspect(other);
        is_ramp = is_ramp && (!is_suspect(other) || has_failed_once(other));
    }
    if (count == 0 && now - workers->ramp_at_ms > RAMP_RESET_MS) workers->ramp = 0;
    if (is_ramp && workers->ramp != 0 && count <= workers->ramp) return RK_ADMIT;
    if (count != 0)
        return rk_is_awaited(client, work->shown.deliveries, work->shown.index)
                   ? RK_ADMIT
                   : RK_RETURN_LATER;
    isolate(workers, work, now);
    return RK_ADMIT_ISOLATED;
}

enum rk_admission rk_gate_admit(struct rukun_client *client, struct rk_work *work)
{
    struct rk_workers *workers = client->workers;
    uint64_t now = rk_now_ms();
    if (rk_gate_closed_ms(workers, now) != 0) return RK_RETURN;
    enum rk_admission admission =
        is_suspect(work) ? admit_suspect(client, work, now) : RK_ADMIT;
    if (admission == RK_RETURN_LATER) return admission;
    rk_list_push_back(&workers->works, &work->link);
    workers->work_count++;
    return admission;
}

static bool is_same(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) == 0;
}

/* The cluster delivers such a job if the other one was cancelled or has timed out. */
static bool is_same_work(const struct rk_work *work, const struct rk_work *other)
{
    const rukun_work *a = &work->shown, *b = &other->shown;
    return is_same(a->message_id, b->message_id) ||
           (!other->is_settled &&
            is_same(rukun_delivery_group(a->deliveries, a->index),
                    rukun_delivery_group(b->deliveries, b->index)) &&
            is_same(rukun_delivery_topic(a->deliveries, a->index),
                    rukun_delivery_topic(b->deliveries, b->index)));
}

/* (lock) Waits for the running jobs, or only for those that are the same work. Returns
 * whether they have ended. */
static bool wait_for_others(const struct rk_runner *runner, const struct rk_work *work,
                            bool is_for_all, uint64_t wait_ms)
{
    struct rukun_client *client = runner->client;
    for (uint64_t until = 0;;) {
        bool is_blocked = false;
        rk_list_each (at, &client->workers->works) {
            const struct rk_work *other = RK_CONTAINER(at, struct rk_work, link);
            if (other->is_started && (is_for_all || is_same_work(work, other)))
                is_blocked = true;
        }
        if (!is_blocked) return true;
        uint64_t now = rk_now_ms();
        if (until == 0) until = now + wait_ms;
        if (now >= until || rk_runner_stop_reason(runner) != RK_OK) return false;
        rk_cond_wait_ms(&client->workers->changed, &client->lock,
                        rk_sooner(until - now, CHECK_MS));
    }
}

/* (lock) A crash of another job would use up a last attempt, so that is not held during the
 * wait. Returns false if the suspect was returned. */
static bool wait_for_quiet(const struct rk_runner *runner, struct rk_work *work)
{
    struct rukun_client *client = runner->client;
    struct rk_workers *workers = client->workers;
    bool has_waited = workers->has_waited_for_suspect, is_returned = false;
    workers->has_waited_for_suspect = false;
    if (has_waited || wait_for_others(runner, work, true, 0)) return true;
    if (rukun_delivery_last_attempt(work->shown.deliveries, work->shown.index)) {
        pthread_mutex_unlock(&client->lock);
        is_returned = rk_work_postpone(runner, work, 0);
        pthread_mutex_lock(&client->lock);
    }
    (void)wait_for_others(runner, work, true, workers->budget_ms / 2);
    workers->has_waited_for_suspect = is_returned;
    return !is_returned;
}

bool rk_gate_enter(const struct rk_runner *runner, struct rk_work *work)
{
    struct rukun_client *client = runner->client;
    pthread_mutex_lock(&client->lock);
    bool is_held = client->workers->isolated != work || wait_for_quiet(runner, work);
    while (is_held && !work->is_started) {
        bool is_free = wait_for_others(runner, work, false, BLOCKED_WAIT_MS);
        bool is_stopping = rk_runner_stop_reason(runner) != RK_OK;
        work->is_started = is_free && !is_stopping;
        if (work->is_started) break;
        pthread_mutex_unlock(&client->lock);
        is_held =
            !rk_work_postpone(runner, work, is_stopping ? 0 : POSTPONE_MS) && !is_stopping;
        pthread_mutex_lock(&client->lock);
    }
    pthread_mutex_unlock(&client->lock);
    if (is_held && is_suspect(work)) {
        work->suspect_started_ms = rk_now_ms();
        rukun_error notice;
        rukun_error_init(&notice);
        (void)rk_error_set(&notice, RK_ETIMEOUT,
                           "job %s may have crashed earlier workers, because its "
                           "deliveries keep timing out",
                           work->shown.message_id);
        rk_runner_report(runner, NULL, &notice);
    }
    return is_held;
}

void rk_gate_leave(struct rukun_client *client, struct rk_work *work)
{
    struct rk_workers *workers = client->workers;
    pthread_mutex_lock(&client->lock);
    rk_list_remove(&work->link);
    workers->work_count--;
    if (work->suspect_started_ms != 0 && work->has_returned && has_failed_once(work) &&
        rk_now_ms() - work->suspect_started_ms >= BUDGET_MS) {
        workers->ramp += RAMP_STEP;
        workers->ramp_at_ms = rk_now_ms();
    }
    if (workers->isolated == work) {
        workers->budget_at_ms = rk_now_ms();
        workers->budget_ms = rk_gate_closed_ms(workers, workers->budget_at_ms);
        workers->isolated = NULL;
    }
    pthread_cond_broadcast(&workers->changed);
    pthread_mutex_unlock(&client->lock);
    rk_work_free(work);
}
