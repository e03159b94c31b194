/* drive.h - who runs the client's loop: its thread, or a caller who waits. */
#ifndef RUKUN_DRIVE_H
#define RUKUN_DRIVE_H

#include "call/call.h"

void rk_drive_init(struct rk_drive *drive);
void rk_drive_fini(struct rk_drive *drive);

/* The I/O thread, after each turn: leaves the loop to callers for as long as they make good
 * use of it. */
void rk_drive_lend(struct rukun_client *client);
/* Around each call that blocks, before it is submitted. True: the loop is the caller's, who
 * submits the call and then runs it. */
bool rk_drive_begin(struct rukun_client *client);
/* Until the waiter's call has ended, or for a short time: then wait as without. */
void rk_drive_run(struct rukun_client *client, const struct rk_latch *waiter);
/* (lock) */
void rk_drive_end(struct rukun_client *client);
#endif
