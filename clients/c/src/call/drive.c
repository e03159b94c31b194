/* drive.c - a blocking caller runs an idle event loop itself, so that its request and the
 * response wake no other thread.
 *
 * After a lone blocking call, the idle I/O thread lends the loop, and waits on standby for
 * its sockets and its next timer. A caller takes the loop by muting the standby, which
 * wakes nobody, and unmutes it when it leaves. Events and timers are therefore never
 * delayed.
 *
 * The loop's owner may use what is marked (io). client->lock transfers the ownership. */
#include "call/drive.h"
#include "util/unwind.h"

/* The I/O thread takes over a longer wait, because the caller must check for signals. */
enum { DRIVE_MS = 50 };

void rk_drive_init(struct rk_drive *drive)
{
    rk_cond_init(&drive->back);
}

void rk_drive_fini(struct rk_drive *drive)
{
    pthread_cond_destroy(&drive->back);
}

/* Whether the standby sees everything that the loop waits for. */
static bool is_idle(struct rukun_client *client)
{
    if (client->calls->deadlines.count > 0) return false;
    rk_io_flush(client);
    return rk_io_only_reads(client);
}

/* --- the I/O thread */

bool rk_drive_lend(struct rukun_client *client)
{
    struct rk_drive *drive = &client->drive;
    if (!atomic_load(&drive->has_lone_caller) || !is_idle(client)) return false;
    uint64_t now = rk_now_ms(), next = rk_io_next(client, now);
    if (next <= now) return false;
    pthread_mutex_lock(&client->lock);
    drive->is_lent = true;
    drive->lent_until_ms = next;
    rk_standby_wait(&drive->standby, &client->lock, next - now);
    drive->is_lent = false;
    while (drive->is_driven)
        pthread_cond_wait(&drive->back, &client->lock);
    pthread_mutex_unlock(&client->lock);
    return true;
}

/* --- callers */

bool rk_drive_begin(struct rukun_client *client)
{
    struct rk_drive *drive = &client->drive;
    pthread_mutex_lock(&client->lock);
    bool is_alone = drive->callers++ == 0;
    atomic_store(&drive->has_lone_caller, is_alone);
    bool is_ours = is_alone && drive->is_lent && !client->is_closing;
    if (is_ours) drive->is_driven = drive->is_starting = true;
    pthread_mutex_unlock(&client->lock);
    if (is_ours) rk_standby_mute(&drive->standby);
    return is_ours;
}

/* next: when the loop has work, or 0 if it has some now. */
static void give_back(struct rukun_client *client, uint64_t next)
{
    struct rk_drive *drive = &client->drive;
    bool has_work = !rk_standby_unmute(&drive->standby);
    pthread_mutex_lock(&client->lock);
    drive->is_driven = false;
    bool is_awaited = !drive->is_lent;
    has_work = has_work || next < drive->lent_until_ms || client->is_closing;
    if (has_work) drive->is_lent = false;
    if (is_awaited) pthread_cond_signal(&drive->back);
    pthread_mutex_unlock(&client->lock);
    if (has_work && !is_awaited) rk_client_wake(client);
}

/* Returns when the loop has work next. These iterations may consume a wake-up that was
 * meant for the I/O thread. */
static uint64_t run_loop(struct rukun_client *client, const struct rk_latch *waiter,
                         uint64_t until)
{
    rk_io_turn(client, false);
    /* Only this thread ends calls now. The application's callbacks need the I/O thread. */
    while (!waiter->is_done && rk_now_ms() < until &&
           rk_io_next_callback(client) > rk_now_ms() && !rk_client_is_closing(client))
        rk_io_once(client, until, false);
    return is_idle(client) ? rk_io_next(client, rk_now_ms()) : 0;
}

void rk_drive_run(struct rukun_client *client, struct rk_call *call,
                  const struct rk_latch *waiter)
{
    uint64_t now = rk_now_ms(), until = now + DRIVE_MS;
    int state = rk_cancel_disable();
    pthread_mutex_lock(&client->lock);
    client->drive.is_starting = false;
    uint64_t next = client->drive.lent_until_ms;
    bool has_acks = !rk_list_is_empty(&client->calls->batched.calls);
    pthread_mutex_unlock(&client->lock);
    if (call == NULL || has_acks || !rk_io_read_alone(call, now, rk_sooner(until, next)))
        next = run_loop(client, waiter, until);
    give_back(client, next);
    rk_cancel_restore(state);
}

void rk_drive_end(struct rukun_client *client)
{
    client->drive.callers--;
}
