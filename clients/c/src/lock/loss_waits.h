/* loss_waits.h - the calls of rukun_lock_lost_start, which wait for the end of a hold. */
#ifndef RUKUN_LOCK_LOSS_WAITS_H
#define RUKUN_LOCK_LOSS_WAITS_H

#include "shared/client.h"

struct rk_loss_wait {
    struct rk_list link; /* (lock) in holds->loss_waits, or about to end */
    struct rk_list own;  /* (lock) in its lock's loss_waits */
    struct rukun_lock *lock;
    /* Runs once, in any thread. status is RK_OK after a release, RK_ELOST or RK_ECLOSED. */
    void (*done)(struct rk_loss_wait *wait, enum rk_status status, const rukun_error *err);
};

/* Its lock and done are set. It may end before this returns. */
void rk_loss_wait_start(struct rk_loss_wait *wait);
/* (lock) False: it is too late, and done runs. */
bool rk_loss_wait_cancel(struct rk_loss_wait *wait);
/* Ends the waits of a lock that is released or freed. */
void rk_loss_waits_release(struct rukun_lock *lock);
/* (lock) Ends the waits of lost locks, and plans the next look. It unlocks meanwhile. */
void rk_loss_waits_look(struct rukun_client *client, uint64_t now);
/* Ends all waits. */
void rk_loss_waits_close(struct rukun_client *client);
#endif
