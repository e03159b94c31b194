/* slow_clock.c - for LD_PRELOAD: slows a node's clocks about as much as callgrind slows the
 * node. Otherwise timers and the time budgets of the event loop would cause far more work
 * per request than they do at full speed.
 *
 * RUKUN_SLOW_CLOCK_FILE names a file with one int64_t: the nanosecond of CLOCK_MONOTONIC at
 * which the clocks slow down. A cluster can thus start at its usual pace. */
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

#define EXPORTED __attribute__((visibility("default")))

enum { SLOWDOWN = 100, SECOND_NS = 1000000000 };

static const int64_t never_ns = INT64_MAX;
static const volatile int64_t *start_ns = &never_ns;

static int64_t ns_of(struct timespec time)
{
    return (int64_t)time.tv_sec * SECOND_NS + time.tv_nsec;
}

static struct timespec time_of(int64_t ns)
{
    return (struct timespec){.tv_sec = ns / SECOND_NS, .tv_nsec = ns % SECOND_NS};
}

static int64_t real_ns(clockid_t id)
{
    struct timespec now = {0};
    (void)syscall(SYS_clock_gettime, id, &now);
    return ns_of(now);
}

/* Every clock is CLOCK_MONOTONIC plus a constant, so that none can go back. */
static int64_t wall_offset_ns;

__attribute__((constructor)) static void init(void)
{
    const char *path = getenv("RUKUN_SLOW_CLOCK_FILE");
    int file = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    void *mapped = mmap(NULL, sizeof(*start_ns), PROT_READ, MAP_SHARED, file, 0);
    if (mapped == MAP_FAILED) abort();
    (void)close(file);
    start_ns = mapped;
    wall_offset_ns = real_ns(CLOCK_REALTIME) - real_ns(CLOCK_MONOTONIC);
}

EXPORTED int clock_gettime(clockid_t id, struct timespec *out)
{
    if (id == CLOCK_THREAD_CPUTIME_ID) {
        *out = time_of(real_ns(id) / SLOWDOWN);
        return 0;
    }
    int64_t now = real_ns(CLOCK_MONOTONIC), start = *start_ns;
    if (now > start) now = start + (now - start) / SLOWDOWN;
    *out = time_of(id == CLOCK_REALTIME ? now + wall_offset_ns : now);
    return 0;
}

/* Converts a time on the slow CLOCK_MONOTONIC to the real one. */
static int64_t real_deadline_ns(struct timespec deadline)
{
    int64_t at = ns_of(deadline), start = *start_ns;
    return at > start ? start + (at - start) * SLOWDOWN : at;
}

/* A node sets only absolute times, on CLOCK_BOOTTIME. */
EXPORTED int timerfd_settime(int file, int flags, const struct itimerspec *time,
                             struct itimerspec *old)
{
    int64_t offset = -real_ns(CLOCK_MONOTONIC);
    offset += real_ns(CLOCK_BOOTTIME); /* read last, so that the timer is never early */
    const struct itimerspec real = {.it_value =
                                        time_of(real_deadline_ns(time->it_value) + offset)};
    return (int)syscall(SYS_timerfd_settime, file, flags, &real, old);
}

EXPORTED int pthread_cond_timedwait(pthread_cond_t *signal, pthread_mutex_t *mutex,
                                    const struct timespec *deadline)
{
    const struct timespec real = time_of(real_deadline_ns(*deadline));
    return pthread_cond_clockwait(signal, mutex, CLOCK_MONOTONIC, &real);
}
