#include "rukund/sys/log_output.h"

#include "base/assert.h"
#include "rukund/sys/hide.h"
#include "rukund/sys/thread.h"

#include <errno.h>
#include <event2/event.h>
#include <limits.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    BUFFER_SIZE = 256 << 10,
    FLUSH_BLOCKED_MS = 1000, /* the reader is slow, or gone */
    FLUSH_MS = 5000,         /* a busy machine does not run the thread */
    FLUSH_STEP_MS = 2,
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t has_lines = PTHREAD_COND_INITIALIZER;
static uint8_t ring[BUFFER_SIZE];
static atomic_size_t added, written; /* byte counts; `added` changes under the mutex */
static bool has_thread;

static void write_all(const uint8_t *data, size_t size)
{
    for (size_t at = 0; at < size;) {
        ssize_t count = write(STDERR_FILENO, data + at, size - at);
        if (count > 0)
            at += (size_t)count;
        else if (count < 0 && (errno == EAGAIN || errno == EINTR))
            (void)poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, -1);
        else
            return;
    }
}

/* Whole lines of up to PIPE_BUF bytes do not mix with the output of other processes. */
static void write_some(void)
{
    uint8_t piece[PIPE_BUF];
    size_t start = written, size = added - start;
    RK_ASSERT(size <= BUFFER_SIZE);
    if (size > sizeof(piece)) size = sizeof(piece);
    size_t end = size;
    for (size_t i = 0; i < size; i++) {
        piece[i] = ring[(start + i) % BUFFER_SIZE];
        if (piece[i] == '\n') end = i + 1;
    }
    write_all(piece, end);
    written = start + end;
}

static void *run_thread(void *context)
{
    (void)context;
    for (;;) {
        (void)pthread_mutex_lock(&mutex);
        while (written == added)
            (void)pthread_cond_wait(&has_lines, &mutex);
        (void)pthread_mutex_unlock(&mutex);
        write_some();
    }
    return NULL;
}

/* libevent would write directly, for example when a name server fails. */
static void on_libevent_message(int severity, const char *message)
{
    char line[1024];
    int size = snprintf(line, sizeof(line), "libevent: %.1000s\n", message);
    rk_hide_text(line, (size_t)size);
    (void)rk_log_output_write(rk_slice_of(line, (size_t)size));
    if (severity == EVENT_LOG_ERR) rk_log_output_flush(); /* it exits next */
}

void rk_log_output_start(void)
{
    struct stat file;
    pthread_t thread;
    RK_ASSERT(!has_thread);
    event_set_log_callback(on_libevent_message);
    if (fstat(STDERR_FILENO, &file) != 0 || S_ISREG(file.st_mode)) return;
    has_thread = rk_thread_start(&thread, "log", run_thread, NULL);
    if (has_thread) (void)pthread_detach(thread); /* it may be blocked at the exit */
}

bool rk_log_output_write(struct rk_slice line)
{
    if (!has_thread) {
        write_all(line.data, line.size);
        return true;
    }
    (void)pthread_mutex_lock(&mutex);
    size_t start = added;
    bool fits = line.size <= BUFFER_SIZE - (start - written);
    if (fits) {
        for (size_t i = 0; i < line.size; i++)
            ring[(start + i) % BUFFER_SIZE] = line.data[i];
        added = start + line.size;
        (void)pthread_cond_signal(&has_lines);
    }
    (void)pthread_mutex_unlock(&mutex);
    return fits;
}

void rk_log_output_flush(void)
{
    struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
    int blocked_ms = 0;
    for (int ms = 0; ms < FLUSH_MS && blocked_ms < FLUSH_BLOCKED_MS && written != added;
         ms += FLUSH_STEP_MS) {
        if (poll(&output, 1, 0) == 0) blocked_ms += FLUSH_STEP_MS;
        (void)poll(NULL, 0, FLUSH_STEP_MS);
    }
}
