/* thread.h - starts threads that leave all signals to the others. */
#ifndef RK_RUKUND_THREAD_H
#define RK_RUKUND_THREAD_H

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>

/* The name has at most 15 characters. Returns false if the thread cannot be created. */
static inline bool rk_thread_start(pthread_t *out, const char *name,
                                   void *(*run)(void *context), void *context)
{
    sigset_t all, before;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    int error = pthread_create(out, NULL, run, context);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (error == 0) (void)pthread_setname_np(*out, name);
    return error == 0;
}
#endif
