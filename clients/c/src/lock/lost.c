/* lost.c - who holds a lock hears of its loss, also when no node can be heard: of what
 * nodes told, of a session that ended, and of a lease that ran out by this client's clock.
 */
#include "lock/locks.h"
#include "lock/loss_waits.h"

uint64_t rk_lost_at(const struct rukun_lock *lock)
{
    const struct rukun_client *client = lock->client;
    if (atomic_load(&lock->hold.is_lost)) return 0;
    uint64_t end_ms = lock->safe_until_ms;
    if (lock->session[0] != '\0') {
        bool is_same = client->session->state == RK_SESSION_OPEN &&
                       client->session->number == lock->session_number;
        end_ms = is_same ? client->session->safe_until_ms : 0;
    }
    return end_ms < lock->hold.end_ms ? end_ms : lock->hold.end_ms;
}

void rk_lost_plan(const struct rukun_lock *lock)
{
    struct rk_holds *holds = &lock->client->locks->holds;
    uint64_t end_ms = rk_lost_at(lock);
    if (end_ms >= holds->look_ms) return;
    holds->look_ms = end_ms;
    rk_client_wake(lock->client);
}

void rk_lost_watch(struct rukun_lock *lock)
{
    struct rukun_client *client = lock->client;
    if (lock->on_lost == NULL) return;
    pthread_mutex_lock(&client->lock);
    rk_list_push_back(&client->locks->holds.watched, &lock->watch);
    rk_lost_plan(lock);
    pthread_mutex_unlock(&client->lock);
}

void rk_lost_forget(struct rukun_lock *lock)
{
    struct rukun_client *client = lock->client;
    if (lock->on_lost == NULL) return;
    bool is_own_thread = pthread_equal(pthread_self(), client->thread) != 0;
    pthread_mutex_lock(&client->lock);
    rk_list_remove(&lock->watch);
    int state = rk_cancel_disable();
    while (client->locks->holds.telling == lock && !is_own_thread)
        pthread_cond_wait(&client->changed, &client->lock);
    rk_cancel_restore(state);
    pthread_mutex_unlock(&client->lock);
}

/* (lock) Moves those that are lost to the list. */
static void take_lost(struct rukun_client *client, uint64_t now, struct rk_list *lost)
{
    struct rk_holds *holds = &client->locks->holds;
    holds->look_ms = UINT64_MAX;
    holds->look_session = client->session->number;
    rk_list_each_safe (link, &holds->watched) {
        uint64_t end_ms = rk_lost_at(RK_CONTAINER(link, struct rukun_lock, watch));
        if (end_ms <= now) {
            rk_list_remove(link);
            rk_list_push_back(lost, link);
        } else if (end_ms < holds->look_ms) {
            holds->look_ms = end_ms;
        }
    }
}

void rk_lost_tick(struct rukun_client *client, uint64_t now)
{
    struct rk_holds *holds = &client->locks->holds;
    struct rk_list lost;
    rk_list_init(&lost);
    pthread_mutex_lock(&client->lock);
    bool is_due = now >= holds->look_ms || holds->look_session != client->session->number;
    if (is_due && !client->is_closing) {
        take_lost(client, now, &lost);
        rk_loss_waits_look(client, now);
    }
    struct rk_list *link;
    while ((link = rk_list_first(&lost)) != NULL) {
        struct rukun_lock *lock = RK_CONTAINER(link, struct rukun_lock, watch);
        rk_list_remove(link);
        holds->telling = lock;
        pthread_mutex_unlock(&client->lock);
        lock->on_lost(lock->lost_context, lock); /* which may free it */
        pthread_mutex_lock(&client->lock);
        holds->telling = NULL;
        pthread_cond_broadcast(&client->changed);
    }
    pthread_mutex_unlock(&client->lock);
}

uint64_t rk_lost_next(struct rukun_client *client)
{
    pthread_mutex_lock(&client->lock);
    const struct rk_holds *holds = &client->locks->holds;
    uint64_t next = holds->look_session != client->session->number ? 0 : holds->look_ms;
    if (client->is_closing) next = UINT64_MAX;
    pthread_mutex_unlock(&client->lock);
    return next;
}
