/* drive.h - who runs the client's loop: its thread, or a caller who waits. */
#ifndef RUKUN_DRIVE_H
#define RUKUN_DRIVE_H

#include "call/call.h"

void rk_drive_init(struct rk_drive *drive);
void rk_drive_fini(struct rk_drive *drive);

/* Runs in the I/O thread between iterations. If it returns true, the thread has waited
 * until the loop had work, and callers may have run the loop meanwhile. */
bool rk_drive_lend(struct rukun_client *client);
/* Around each call that blocks, before it is submitted. True: the loop is the caller's, who
 * submits the call and then runs it. */
bool rk_drive_begin(struct rukun_client *client);
/* Until the waiter's call has ended, or for a short time: then wait as without. `call` is
 * NULL if the wait is for an operation of several calls. */
void rk_drive_run(struct rukun_client *client, struct rk_call *call,
                  const struct rk_latch *waiter);
/* (lock) */
void rk_drive_end(struct rukun_client *client);

/* --- Blocking calls in librukun
 *
 * Each client has one I/O thread. While that is idle, it lends its event loop to a lone
 * blocking call, which sends its request and reads the response without waking another
 * thread. The I/O thread takes over after 50 ms, for concurrent calls, and to run
 * callbacks. */

#endif
