/* latch.c - a caller waits for the end of its call.
 *
 * A condition on the caller's stack could only be signalled under the client's lock, and
 * the caller would wake up only to wait for that. A futex may be woken when it is gone. */
#include "internal.h"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { SLICE_MS = 1000, SLICE_ASKING_MS = 50 };

void rk_latch_sleep(struct rk_latch *waiter, struct rukun_client *client)
{
    long ms = client->interrupted == NULL ? SLICE_MS : SLICE_ASKING_MS;
    /* Not struct timespec, whose seconds may be wider than this call's. */
    const long span[2] = {ms / 1000, ms % 1000 * 1000000};
    waiter->has_slept = true;
    pthread_mutex_unlock(&client->lock);
    (void)syscall(SYS_futex, &waiter->is_done, FUTEX_WAIT_PRIVATE, 0, span, NULL, 0);
    pthread_mutex_lock(&client->lock);
}

bool rk_latch_wait(struct rk_latch *waiter, struct rukun_client *client,
                   uint64_t interrupts, bool is_left)
{
    while (!waiter->is_done) {
        if (client->interrupts != interrupts) return false;
        rk_latch_sleep(waiter, client);
        if (waiter->is_done || client->interrupted == NULL) continue;
        pthread_mutex_unlock(&client->lock);
        int is_interrupted = client->interrupted(client->interrupted_context);
        pthread_mutex_lock(&client->lock);
        if (is_interrupted && (!waiter->is_done || is_left)) return false;
    }
    return true;
}

void rk_latch_open(struct rk_latch *waiter, struct rukun_client *client)
{
    uint32_t *word = waiter->has_slept ? &waiter->is_done : NULL;
    waiter->is_done = true;
    pthread_mutex_unlock(&client->lock);
    if (word != NULL) (void)syscall(SYS_futex, word, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
}
