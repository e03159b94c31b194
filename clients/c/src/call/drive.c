/* drive.c - a caller who has the client to himself runs the loop as long as he waits: his
 * call leaves, and its answer comes, without another thread that is woken for each.
 *
 * The loop is the I/O thread's. After some calls in a row with nothing beside them and no
 * time between, that thread lends it, and looks every RK_LENT_MS whether it still has to.
 * The loop's owner is whoever may use what is marked (io); client->lock hands it over. */
#include "call/drive.h"

#include <signal.h>
#include <string.h>

enum {
    RK_ALONE_MIN = 4, /* calls, before the loop is lent */
    RK_LENT_MS = 2,   /* so late at most is seen what comes while nobody runs the loop */
    RK_DRIVE_MS =
        50, /* a longer wait is the thread's; callers look for signals meanwhile */
};

void rk_drive_init(struct rk_drive *drive)
{
    rk_cond_init(&drive->back);
    atomic_init(&drive->is_lent, false);
    atomic_init(&drive->is_wanted, false);
}

void rk_drive_fini(struct rk_drive *drive)
{
    pthread_cond_destroy(&drive->back);
}

/* --- the I/O thread */

/* (lock) */
static void wait_lent(struct rukun_client *client, uint64_t ms)
{
    rk_cond_wait_ms(&client->drive.back, &client->lock, ms);
}

void rk_drive_lend(struct rukun_client *client)
{
    struct rk_drive *drive = &client->drive;
    if (client->calls->deadlines.count > 0) return;
    pthread_mutex_lock(&client->lock);
    if (drive->alone < RK_ALONE_MIN || client->is_closing ||
        !rk_list_is_empty(&client->calls->submitted)) {
        pthread_mutex_unlock(&client->lock);
        return;
    }
    uint64_t seen;
    atomic_store(&drive->is_wanted, false);
    atomic_store(&drive->is_lent, true);
    do {
        seen = drive->count;
        wait_lent(client, RK_LENT_MS);
        if (atomic_load(&drive->is_wanted) || client->is_closing) break;
    } while (drive->is_driven || drive->count != seen);
    while (drive->is_driven) /* he says when he leaves */
        wait_lent(client, RK_DRIVE_MS);
    atomic_store(&drive->is_lent, false);
    drive->alone = 0;
    pthread_mutex_unlock(&client->lock);
}

/* --- callers */

bool rk_drive_begin(struct rukun_client *client)
{
    struct rk_drive *drive = &client->drive;
    uint64_t now = rk_now_ms();
    pthread_mutex_lock(&client->lock);
    bool is_alone = drive->callers++ == 0 && now - drive->ended_ms <= 1;
    drive->alone = is_alone ? drive->alone + 1 : 0;
    bool is_ours = atomic_load(&drive->is_lent) && !drive->is_driven &&
                   !atomic_load(&drive->is_wanted) && !client->is_closing;
    if (is_ours) {
        drive->is_driven = true;
        drive->is_starting = true;
        drive->count++;
    }
    pthread_mutex_unlock(&client->lock);
    return is_ours;
}

void rk_drive_run(struct rukun_client *client, const struct rk_latch *waiter)
{
    struct rk_drive *drive = &client->drive;
    uint64_t until = rk_now_ms() + RK_DRIVE_MS;
    sigset_t before;
    bool is_blocked = rk_sigpipe_block(&before);
    pthread_mutex_lock(&client->lock);
    drive->is_starting = false;
    pthread_mutex_unlock(&client->lock);
    rk_io_turn(client, false);
    /* Only this thread ends calls now. Whoever is to hear of a lost lock hears it from the
     * thread that he knows. */
    while (!waiter->is_done && rk_now_ms() < until &&
           rk_io_next_callback(client) > rk_now_ms() && !rk_client_is_closing(client))
        rk_io_once(client, until, false);
    pthread_mutex_lock(&client->lock);
    drive->is_driven = false;
    bool has_more = client->health->is_unreported || client->calls->deadlines.count > 0 ||
                    !waiter->is_done || !rk_list_is_empty(&client->calls->submitted) ||
                    !rk_list_is_empty(&client->calls->abandoned);
    if (has_more) atomic_store(&drive->is_wanted, true);
    if (atomic_load(&drive->is_wanted) || client->is_closing)
        pthread_cond_signal(&drive->back);
    pthread_mutex_unlock(&client->lock);
    if (is_blocked) rk_sigpipe_restore(&before);
}

void rk_drive_end(struct rukun_client *client)
{
    client->drive.callers--;
    client->drive.ended_ms = rk_now_ms();
}
