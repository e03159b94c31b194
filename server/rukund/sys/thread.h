/* thread.h - starts threads that leave all signals to the others. */
#ifndef RK_RUKUND_THREAD_H
#define RK_RUKUND_THREAD_H

#include <pthread.h>
#include <stdbool.h>

/* The name has at most 15 characters. Returns false if the thread cannot be created. */
bool rk_thread_start(pthread_t *out, const char *name, void *(*run)(void *context),
                     void *context);
#endif
