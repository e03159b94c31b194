/* latch.c - a caller waits for the end of its call. */
#include "shared/client.h"
#include "util/unwind.h"

enum { SLICE_MS = 1000, SLICE_ASKING_MS = 50 };

void rk_latch_sleep(struct rk_latch *waiter, struct rukun_client *client)
{
    rk_latch_wait_ms(waiter, &client->lock,
                     client->interrupted == NULL ? SLICE_MS : SLICE_ASKING_MS);
}

bool rk_latch_wait(struct rk_latch *waiter, struct rukun_client *client,
                   uint64_t interrupts, bool is_undoable)
{
    while (!waiter->is_done) {
        if (client->interrupts != interrupts) return false;
        rk_latch_sleep(waiter, client);
        if (waiter->is_done) continue;
        pthread_mutex_unlock(&client->lock);
        rk_cancel_point();
        bool is_interrupted =
            client->interrupted != NULL && client->interrupted(client->context) != 0;
        pthread_mutex_lock(&client->lock);
        if (is_interrupted && (!waiter->is_done || is_undoable)) return false;
    }
    return true;
}

void rk_latch_open(struct rk_latch *waiter, struct rukun_client *client)
{
    rk_latch_open_and_unlock(waiter, &client->lock);
}
