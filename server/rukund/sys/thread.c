#include "rukund/sys/thread.h"

#include "base/alloc.h"

#include <semaphore.h>
#include <signal.h>

struct start {
    void *(*run)(void *context);
    void *context;
    sem_t done;
};

/* jemalloc creates a thread's cache at its first allocation, and crashes if there is no
 * memory for that. The thread therefore allocates before the node can exhaust it. */
static void *thread_main(void *argument)
{
    struct start *start = argument;
    void *(*run)(void *context) = start->run;
    void *context = start->context;
    void *volatile block = rk_malloc(1);
    rk_free(block);
    (void)sem_post(&start->done);
    return run(context);
}

bool rk_thread_start(pthread_t *out, const char *name, void *(*run)(void *context),
                     void *context)
{
    struct start start = {.run = run, .context = context};
    sigset_t all, before;
    (void)sem_init(&start.done, 0, 0);
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    bool is_started = pthread_create(out, NULL, thread_main, &start) == 0;
    while (is_started && sem_wait(&start.done) != 0) {
    }
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    (void)sem_destroy(&start.done);
    if (is_started) (void)pthread_setname_np(*out, name);
    return is_started;
}
