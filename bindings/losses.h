/* losses.h - lost locks on their way from a client's thread, which can call nothing of an
 * interpreter, to that interpreter. It counts them; who hears of a new one asks its locks
 * for their state. */
#ifndef RUKUN_BINDINGS_LOSSES_H
#define RUKUN_BINDINGS_LOSSES_H

#include <limits.h>
#include <stdatomic.h>
#include <stdint.h>
#include <time.h>
#include <unistd.h>

#if defined(__linux__) && !defined(RK_PORTABLE)
#define LOSSES_USE_FUTEX
#include <linux/futex.h>
#include <sys/syscall.h>
#endif

#include "rukun.h"

/* A futex: unlike a mutex or a condition, it stays usable in the child of a fork. */
static _Atomic uint32_t loss_count;

/* The on_lost of all locks that have one in Python or Lua. */
static void loss_note(void *context, const rukun_lock *lock)
{
    (void)context;
    (void)lock;
    atomic_fetch_add(&loss_count, 1);
#ifdef LOSSES_USE_FUTEX
    (void)syscall(SYS_futex, &loss_count, FUTEX_WAKE_PRIVATE, INT_MAX, NULL, NULL, 0);
#endif
}

/* Waits until the count differs from `seen`, and returns it. Systems without futexes poll.
 */
static inline uint32_t loss_wait(uint64_t seen)
{
    uint32_t count;
    while ((count = atomic_load(&loss_count)) == seen) {
#ifdef LOSSES_USE_FUTEX
        (void)syscall(SYS_futex, &loss_count, FUTEX_WAIT_PRIVATE, count, NULL, NULL, 0);
#else
        (void)nanosleep(&(struct timespec){.tv_nsec = 10 * 1000000}, NULL);
#endif
    }
    return count;
}

#endif
