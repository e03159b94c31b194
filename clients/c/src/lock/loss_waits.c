/* loss_waits.c - ends the waits for a lock's loss or release. lost.c decides when to look.
 */
#include "lock/loss_waits.h"

#include "lock/locks.h"

bool rk_loss_wait_cancel(struct rk_loss_wait *wait)
{
    bool is_waiting = rk_list_is_linked(&wait->link);
    rk_list_remove(&wait->link);
    rk_list_remove(&wait->own);
    return is_waiting;
}

/* (lock) Unlocks meanwhile. */
static void finish(struct rk_loss_wait *wait, enum rk_status status)
{
    const struct rukun_lock *lock = wait->lock;
    struct rukun_client *client = lock->client;
    rukun_error err;
    if (status == RK_ELOST)
        (void)rk_error_set(&err, status, "lock %.128s with fence %llu is lost",
                           lock->resource, (unsigned long long)lock->fence);
    else
        (void)rk_error_set(&err, status, "client is closed");
    (void)rk_loss_wait_cancel(wait);
    pthread_mutex_unlock(&client->lock);
    wait->done(wait, status, &err);
    pthread_mutex_lock(&client->lock);
}

void rk_loss_wait_start(struct rk_loss_wait *wait)
{
    struct rukun_lock *lock = wait->lock;
    struct rukun_client *client = lock->client;
    struct rk_holds *holds = &client->locks->holds;
    pthread_mutex_lock(&client->lock);
    if (lock->has_ended || client->is_closing) {
        finish(wait, lock->has_ended ? RK_OK : RK_ECLOSED);
    } else {
        rk_list_push_back(&holds->loss_waits, &wait->link);
        rk_list_push_back(&lock->loss_waits, &wait->own);
        rk_lost_plan(lock);
    }
    pthread_mutex_unlock(&client->lock);
}

void rk_loss_waits_release(struct rukun_lock *lock)
{
    struct rukun_client *client = lock->client;
    pthread_mutex_lock(&client->lock);
    enum rk_status status = rk_lost_at(lock) <= rk_now_ms() ? RK_ELOST : RK_OK;
    if (client->is_closing) status = RK_ECLOSED;
    for (struct rk_list *own; (own = rk_list_first(&lock->loss_waits)) != NULL;)
        finish(RK_CONTAINER(own, struct rk_loss_wait, own), status);
    pthread_mutex_unlock(&client->lock);
}

/* (lock) */
static void finish_all(struct rk_list *waits, enum rk_status status)
{
    for (struct rk_list *link; (link = rk_list_first(waits)) != NULL;)
        finish(RK_CONTAINER(link, struct rk_loss_wait, link), status);
}

void rk_loss_waits_look(struct rukun_client *client, uint64_t now)
{
    struct rk_holds *holds = &client->locks->holds;
    struct rk_list lost;
    rk_list_init(&lost);
    rk_list_each_safe (link, &holds->loss_waits) {
        uint64_t end_ms = rk_lost_at(RK_CONTAINER(link, struct rk_loss_wait, link)->lock);
        if (end_ms > now) {
            holds->look_ms = rk_sooner(holds->look_ms, end_ms);
            continue;
        }
        rk_list_remove(link);
        rk_list_push_back(&lost, link);
    }
    finish_all(&lost, RK_ELOST);
}

void rk_loss_waits_close(struct rukun_client *client)
{
    pthread_mutex_lock(&client->lock);
    finish_all(&client->locks->holds.loss_waits, RK_ECLOSED);
    pthread_mutex_unlock(&client->lock);
}
