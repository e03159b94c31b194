#include "rukund/sys/crash_loop.h"

#include "rukund/sys/log_output.h"
#include "rukund/sys/thread.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum {
    POLL_NS = 20 * 1000 * 1000, /* filling even a small container's memory takes longer */
    STACK_SIZE = 128 << 10,
    LINE_SIZE = 64 << 10,
    GROUPS = RK_HOST_GROUPS_MAX + 1,
};

/* The file is an array of entries (see rk_host_entry); 0 is none. */
enum slot {
    SLOT_DIED,    /* the process was seen to die in it */
    SLOT_SLOW,    /* it has been applied for a long time, and still is */
    SLOT_EARLIER, /* one for each group: where an earlier process died */
    SLOT_COUNT = SLOT_EARLIER + GROUPS,
};

static const int fatal_signals[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV};
enum { SIGNAL_COUNT = sizeof(fatal_signals) / sizeof(fatal_signals[0]) };

static struct {
    const uint64_t *applying; /* NULL: not watching */
    int fd;
    uint64_t earlier[GROUPS];
    /* A log of its own with its memory reserved: the heap may be corrupt or exhausted. */
    struct rk_log log;
    char data[4 * PATH_MAX + 3]; /* absolute, and quoted for a shell */
    struct sigaction former[SIGNAL_COUNT];
    clockid_t loop_clock; /* the CPU time of the loop's thread */
    uint64_t slow;        /* what SLOT_SLOW holds */
} watch;

/* Keeps the thread away from `watch` once rk_crash_loop_stop has run. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static uint64_t current_entry(void)
{
    return __atomic_load_n(watch.applying, __ATOMIC_RELAXED);
}

/* Not synced: the page cache outlives the process. */
static bool slot_write(enum slot slot, uint64_t entry)
{
    uint8_t bytes[8];
    rk_put_u64(bytes, entry);
    return pwrite(watch.fd, bytes, sizeof(bytes), (off_t)slot * 8) == sizeof(bytes);
}

static void report_if_repeated(uint64_t entry)
{
    static char command[sizeof(watch.data) + 128];
    uint32_t group = rk_host_entry_group(entry);
    uint64_t index = rk_host_entry_index(entry);
    if (watch.earlier[group] != entry) return;
    (void)snprintf(command, sizeof(command),
                   "rukund recover %s --before %" PRIu32 ":%" PRIu64
                   " --to rukun-recovered.backup",
                   watch.data, group, index);
    rk_log_event(
        &watch.log, RK_LOG_ERROR,
        "the node crashed twice while applying the same log entry; if a newer version or "
        "more memory does not help, stop all nodes, build a backup with this command and "
        "restore it (see \"Recovering from a crash loop\" in the docs)",
        RK_LOG_NUMBER("group", group), RK_LOG_NUMBER("index", index),
        RK_LOG_TEXT("command", command));
}

void rk_crash_loop_dying(void)
{
    uint64_t entry = watch.applying != NULL ? current_entry() : 0;
    if (entry == 0) return;
    (void)slot_write(SLOT_DIED, entry);
    report_if_repeated(entry);
}

static void handlers_restore(void)
{
    for (int i = 0; i < SIGNAL_COUNT; i++)
        (void)sigaction(fatal_signals[i], &watch.former[i], NULL);
}

/* After the return a faulting instruction faults again. A signal that was sent does not. */
static void on_fatal_signal(int number, siginfo_t *info, void *context)
{
    (void)context;
    handlers_restore();
    rk_crash_loop_dying();
    rk_log_output_flush();
    if (info->si_code <= 0) (void)raise(number);
}

static void handlers_install(void)
{
    static char memory[STACK_SIZE]; /* so that a stack overflow is recorded, too */
    stack_t stack;
    if (sigaltstack(NULL, &stack) == 0 && (stack.ss_flags & SS_DISABLE) != 0)
        (void)sigaltstack(&(stack_t){.ss_sp = memory, .ss_size = sizeof(memory)}, NULL);
    struct sigaction action = {.sa_sigaction = on_fatal_signal,
                               .sa_flags = SA_SIGINFO | SA_ONSTACK};
    for (int i = 0; i < SIGNAL_COUNT; i++)
        (void)sigaction(fatal_signals[i], &action, &watch.former[i]);
}

/* Between entries, it sleeps on the loop's CPU clock, so an idle node hardly wakes it. */
static void *record_slow_entries(void *context)
{
    uint64_t seen = 0;
    (void)context;
    const struct timespec pause = {.tv_nsec = POLL_NS};
    bool is_watching = true;
    /* The thread has all signals blocked, so only an unusable clock ends the sleep early.
     */
    while (is_watching && clock_nanosleep(seen != 0 ? CLOCK_MONOTONIC : watch.loop_clock, 0,
                                          &pause, NULL) == 0) {
        (void)pthread_mutex_lock(&mutex);
        is_watching = watch.applying != NULL;
        uint64_t entry = is_watching ? current_entry() : 0;
        uint64_t slow = entry == seen ? entry : 0;
        if (slow != watch.slow && slot_write(SLOT_SLOW, slow)) watch.slow = slow;
        seen = entry;
        (void)pthread_mutex_unlock(&mutex);
    }
    return NULL;
}

static void data_quote(const char *data)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                "0123456789/._-+";
    char path[PATH_MAX], *out = watch.data;
    if (realpath(data, path) == NULL) (void)snprintf(path, sizeof(path), "%s", data);
    bool is_quoted = path[strspn(path, plain)] != '\0';
    if (is_quoted) *out++ = '\'';
    for (const char *at = path; *at != '\0'; at++) {
        if (*at == '\'') out = mempcpy(out, "'\\'", 3);
        *out++ = *at;
    }
    if (is_quoted) *out++ = '\'';
    *out = '\0';
}

/* Moves the last death to the earlier ones. Writing all slots allocates the file's block.
 */
static bool file_load(void)
{
    uint8_t bytes[SLOT_COUNT][8] = {{0}};
    if (pread(watch.fd, bytes, sizeof(bytes), 0) < 0) return false;
    for (int group = 0; group < GROUPS; group++)
        watch.earlier[group] = rk_take_u64(bytes[SLOT_EARLIER + group]);
    uint64_t last = rk_take_u64(bytes[SLOT_DIED]);
    if (last == 0) last = rk_take_u64(bytes[SLOT_SLOW]);
    uint32_t group = rk_host_entry_group(last);
    if (last != 0 && group < GROUPS) {
        report_if_repeated(last);
        watch.earlier[group] = last;
        rk_put_u64(bytes[SLOT_EARLIER + group], last);
    }
    rk_put_u64(bytes[SLOT_DIED], 0);
    rk_put_u64(bytes[SLOT_SLOW], 0);
    return pwrite(watch.fd, bytes, sizeof(bytes), 0) == sizeof(bytes);
}

void rk_crash_loop_watch(struct rk_log *log, const char *data, const uint64_t *applying)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/crash", data);
    data_quote(data);
    rk_log_init(&watch.log, "error", log->is_json, log->node);
    watch.fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    if (watch.fd < 0 || rk_buf_reserve(&watch.log.line, LINE_SIZE) != RK_OK || !file_load())
        rk_log_event(log, RK_LOG_WARN, "crash loops will not be detected",
                     RK_LOG_TEXT("file", path), RK_LOG_TEXT("reason", strerror(errno)));
    watch.applying = applying;
    handlers_install();
    pthread_t thread;
    if (pthread_getcpuclockid(pthread_self(), &watch.loop_clock) == 0 &&
        rk_thread_start(&thread, "crash-watch", record_slow_entries, NULL))
        (void)pthread_detach(thread);
}

void rk_crash_loop_stop(void)
{
    if (watch.applying == NULL) return;
    handlers_restore();
    (void)pthread_mutex_lock(&mutex);
    watch.applying = NULL;
    if (watch.slow != 0) (void)slot_write(SLOT_SLOW, 0);
    watch.slow = 0;
    (void)pthread_mutex_unlock(&mutex);
    if (watch.fd >= 0) (void)close(watch.fd);
    rk_log_fini(&watch.log);
}
