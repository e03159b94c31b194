#include "cli/terminal/progress.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/terminal/screen.h"

enum { LINE_SIZE = 160, SHOWN_MAX = 78, BEAT_MS = 500, AFTER_MS = 1000 };

static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool has_thread;
    bool is_on, is_shown;
    char what[LINE_SIZE];
    uint64_t began_ms, done, all;
    const char *unit;
} progress = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

static uint64_t now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static void put(const char *text, size_t size)
{
    while (size > 0) {
        ssize_t written = write(STDERR_FILENO, text, size);
        if (written < 0 && errno == EINTR) continue;
        if (written <= 0) return;
        text += written;
        size -= (size_t)written;
    }
}

static void show(uint64_t passed_ms)
{
    char line[3 * LINE_SIZE], so_far[LINE_SIZE] = "";
    if (progress.unit != NULL && progress.all > 0)
        (void)snprintf(so_far, sizeof(so_far), "%llu of %llu %s, ",
                       (unsigned long long)progress.done, (unsigned long long)progress.all,
                       progress.unit);
    else if (progress.unit != NULL)
        (void)snprintf(so_far, sizeof(so_far), "%llu %s, ",
                       (unsigned long long)progress.done, progress.unit);
    int room = SHOWN_MAX - 20 - (int)strlen(so_far);
    if (room < 10) room = 10;
    if ((size_t)room > strlen(progress.what)) room = (int)strlen(progress.what);
    while (((unsigned char)progress.what[room] & 0xc0) == 0x80)
        room--; /* not within a character */
    (void)snprintf(line, sizeof(line), "\r\033[Krukun: %.*s: %s%llu s", room, progress.what,
                   so_far, (unsigned long long)passed_ms / 1000);
    put(line, strlen(line));
    progress.is_shown = true;
}

static void *watch(void *context)
{
    (void)context;
    (void)pthread_mutex_lock(&progress.lock);
    for (;;) {
        struct timespec at;
        (void)clock_gettime(CLOCK_REALTIME, &at);
        at.tv_nsec += BEAT_MS * 1000000L;
        at.tv_sec += at.tv_nsec / 1000000000;
        at.tv_nsec %= 1000000000;
        if (progress.is_on)
            (void)pthread_cond_timedwait(&progress.changed, &progress.lock, &at);
        else
            (void)pthread_cond_wait(&progress.changed, &progress.lock);
        uint64_t passed_ms = now_ms() - progress.began_ms;
        if (progress.is_on && passed_ms >= AFTER_MS) show(passed_ms);
    }
    return NULL;
}

/* It takes no signal: those are for who waits. */
static bool start(void)
{
    sigset_t all, before;
    pthread_t thread;
    (void)sigfillset(&all);
    if (pthread_sigmask(SIG_SETMASK, &all, &before) != 0) return false;
    bool is_started = pthread_create(&thread, NULL, watch, NULL) == 0;
    if (is_started) (void)pthread_detach(thread);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return is_started;
}

void progress_begin(const char *what)
{
    if (!screen_is_terminal(STDERR_FILENO)) return;
    (void)pthread_mutex_lock(&progress.lock);
    if (!progress.has_thread) progress.has_thread = start();
    (void)snprintf(progress.what, sizeof(progress.what), "%s", what);
    for (char *at = progress.what; *at != '\0'; at++)
        if ((unsigned char)*at < ' ' || *at == 127) *at = '?'; /* part of a name */
    if (!progress.is_on) progress.began_ms = now_ms();
    progress.unit = NULL;
    progress.is_on = true;
    (void)pthread_cond_signal(&progress.changed);
    (void)pthread_mutex_unlock(&progress.lock);
}

void progress_at(uint64_t done, uint64_t all, const char *unit)
{
    (void)pthread_mutex_lock(&progress.lock);
    progress.done = done;
    progress.all = all;
    progress.unit = unit;
    (void)pthread_mutex_unlock(&progress.lock);
}

void progress_end(void)
{
    (void)pthread_mutex_lock(&progress.lock);
    progress.is_on = false;
    progress.unit = NULL;
    if (progress.is_shown) put("\r\033[K", 4);
    progress.is_shown = false;
    (void)pthread_mutex_unlock(&progress.lock);
}
