#include "rukund/sys/stop.h"

#include "base/alloc.h"
#include "rukund/sys/log_output.h"
#include "rukund/sys/thread.h"

#include <errno.h>
#include <event2/event.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

enum {
    FIRST_S = 8,  /* after the first signal; Docker sends SIGKILL after 10 s */
    SECOND_S = 1, /* after a further one */
    LOG_S = 3,    /* for the last line, whose file may be on the hung disk */
};

struct rk_stop {
    void (*signaled)(void *context, int number);
    void *context;
    struct event *event;
    int pipe[2]; /* carries the signal numbers to the event loop */
    sigset_t signals;
    struct rk_log log; /* of the thread */
    pthread_t thread;
    bool has_thread;
    atomic_bool is_done;
};

/* The first process of a container ignores every signal that has no handler. */
static void on_alarm(int number)
{
    (void)number;
    _exit(0);
}

/* Every acknowledged write is durable, so nothing is lost. */
static _Noreturn void exit_now(struct rk_stop *stop)
{
    (void)signal(SIGALRM, on_alarm);
    (void)alarm(LOG_S);
    rk_log_line(&stop->log, RK_LOG_WARN,
                "the shutdown timed out; exiting without waiting for the disk");
    rk_log_output_flush();
    _exit(0);
}

static void *run_thread(void *context)
{
    struct rk_stop *stop = context;
    for (struct timespec limit = {0};;) {
        int number = limit.tv_sec == 0 ? sigwaitinfo(&stop->signals, NULL)
                                       : sigtimedwait(&stop->signals, NULL, &limit);
        if (stop->is_done) return NULL;
        if (number < 0 && errno == EINTR) continue;
        uint8_t byte = (uint8_t)number;
        if (number < 0 || write(stop->pipe[1], &byte, 1) != 1) exit_now(stop);
        limit.tv_sec = limit.tv_sec == 0 ? FIRST_S : SECOND_S;
    }
}

static void on_readable(evutil_socket_t fd, short what, void *context)
{
    struct rk_stop *stop = context;
    uint8_t number;
    (void)what;
    if (read(fd, &number, 1) == 1) stop->signaled(stop->context, number);
}

enum rk_status rk_stop_new(struct rk_stop **out, struct event_base *base,
                           const struct rk_log *log,
                           void (*signaled)(void *context, int number), void *context)
{
    struct rk_stop *stop = rk_calloc(1, sizeof(*stop));
    if (stop == NULL) return RK_ENOMEM;
    if (pipe2(stop->pipe, O_CLOEXEC | O_NONBLOCK) != 0) {
        rk_free(stop);
        return RK_EIO;
    }
    stop->signaled = signaled;
    stop->context = context;
    rk_log_init(&stop->log, "warn", log->is_json, log->node);
    (void)sigemptyset(&stop->signals);
    (void)sigaddset(&stop->signals, SIGTERM);
    (void)sigaddset(&stop->signals, SIGINT);
    (void)pthread_sigmask(SIG_BLOCK, &stop->signals, NULL);
    stop->event = event_new(base, stop->pipe[0], EV_READ | EV_PERSIST, on_readable, stop);
    stop->has_thread = stop->event != NULL && event_add(stop->event, NULL) == 0 &&
                       rk_thread_start(&stop->thread, "stop", run_thread, stop);
    if (!stop->has_thread) {
        rk_stop_free(stop);
        return RK_ENOMEM;
    }
    *out = stop;
    return RK_OK;
}

void rk_stop_free(struct rk_stop *stop)
{
    if (stop == NULL) return;
    stop->is_done = true;
    if (stop->has_thread) {
        (void)pthread_kill(stop->thread, SIGINT);
        (void)pthread_join(stop->thread, NULL);
    }
    if (stop->event != NULL) event_free(stop->event);
    (void)close(stop->pipe[0]);
    (void)close(stop->pipe[1]);
    rk_log_fini(&stop->log);
    rk_free(stop);
}
