/* platform.c - the implementations of platform.h for Linux, macOS and plain POSIX. */
#include "util/platform.h"
#include "util/unwind.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#if defined(__linux__) && !defined(RK_PORTABLE)
#define USE_LINUX
#include <linux/futex.h>
#include <linux/sockios.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/syscall.h>
#else
#include <openssl/rand.h>
#include <poll.h>

#include "base/alloc.h"
#include "base/containers/list.h"
#endif

uint64_t rk_now_us(void)
{
    struct timespec now;
#ifdef CLOCK_BOOTTIME
    clock_gettime(CLOCK_BOOTTIME, &now);
#else
    clock_gettime(CLOCK_MONOTONIC, &now);
#endif
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

uint64_t rk_now_ms(void)
{
    return rk_now_us() / 1000;
}

uint64_t rk_unix_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

bool rk_entropy(void *out, size_t size)
{
#ifdef USE_LINUX
    return getrandom(out, size, 0) == (ssize_t)size;
#else
    return RAND_bytes(out, (int)size) == 1;
#endif
}

const char *rk_program_name(void)
{
#if defined(USE_LINUX)
    return program_invocation_short_name;
#elif defined(__APPLE__)
    return getprogname();
#else
    return "client";
#endif
}

void rk_thread_name(const char *name)
{
#if defined(USE_LINUX)
    (void)pthread_setname_np(pthread_self(), name);
#elif defined(__APPLE__)
    (void)pthread_setname_np(name);
#else
    (void)name;
#endif
}

void rk_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
#ifndef __APPLE__
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
#endif
    pthread_cond_init(cond, &attributes);
    pthread_condattr_destroy(&attributes);
}

void rk_cond_wait_ms(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t ms)
{
    const struct timespec span = {(time_t)(ms / 1000), (long)(ms % 1000) * 1000000};
    int state = rk_cancel_disable();
#ifdef __APPLE__
    pthread_cond_timedwait_relative_np(cond, mutex, &span);
#else
    struct timespec at;
    clock_gettime(CLOCK_MONOTONIC, &at);
    at.tv_nsec += span.tv_nsec;
    at.tv_sec += span.tv_sec + at.tv_nsec / 1000000000;
    at.tv_nsec %= 1000000000;
    pthread_cond_timedwait(cond, mutex, &at);
#endif
    rk_cancel_restore(state);
}

#ifdef USE_LINUX
/* A futex may be woken after its memory is gone. So it is woken outside the mutex, and the
 * waiter does not wake up only to wait for that. */
void rk_latch_wait_ms(struct rk_latch *latch, pthread_mutex_t *mutex, uint64_t ms)
{
    /* Not struct timespec, whose seconds may be wider than this call's. */
    const long span[2] = {(long)(ms / 1000), (long)(ms % 1000) * 1000000};
    latch->sleeper = &latch->is_done;
    pthread_mutex_unlock(mutex);
    (void)syscall(SYS_futex, &latch->is_done, FUTEX_WAIT_PRIVATE, 0, span, NULL, 0);
    pthread_mutex_lock(mutex);
    latch->sleeper = NULL;
}

void rk_latch_open_and_unlock(struct rk_latch *latch, pthread_mutex_t *mutex)
{
    void *word = latch->sleeper;
    latch->is_done = true;
    pthread_mutex_unlock(mutex);
    if (word != NULL) (void)syscall(SYS_futex, word, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
}
#else
void rk_latch_wait_ms(struct rk_latch *latch, pthread_mutex_t *mutex, uint64_t ms)
{
    pthread_cond_t opened;
    if (latch->is_done) return;
    rk_cond_init(&opened);
    latch->sleeper = &opened;
    rk_cond_wait_ms(&opened, mutex, ms);
    latch->sleeper = NULL;
    pthread_cond_destroy(&opened);
}

void rk_latch_open_and_unlock(struct rk_latch *latch, pthread_mutex_t *mutex)
{
    latch->is_done = true;
    if (latch->sleeper != NULL) pthread_cond_signal(latch->sleeper);
    pthread_mutex_unlock(mutex);
}

/* Closes the descriptor on failure. */
static bool set_flags(int fd)
{
    if (fcntl(fd, F_SETFD, FD_CLOEXEC) != -1 && fcntl(fd, F_SETFL, O_NONBLOCK) != -1)
        return true;
    int error = errno;
    close(fd);
    errno = error;
    return false;
}
#endif

bool rk_wakeup_init(struct rk_wakeup *wakeup)
{
#ifdef USE_LINUX
    wakeup->fd = wakeup->write_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    return wakeup->fd >= 0;
#else
    int ends[2];
    wakeup->fd = wakeup->write_fd = -1;
    if (pipe(ends) != 0) return false;
    for (int i = 0; i < 2; i++) {
        if (set_flags(ends[i])) continue;
        close(ends[1 - i]);
        return false;
    }
    *wakeup = (struct rk_wakeup){ends[0], ends[1]};
    return true;
#endif
}

void rk_wakeup_fini(struct rk_wakeup *wakeup)
{
    if (wakeup->fd < 0) return;
    int state = rk_cancel_disable();
    if (wakeup->write_fd != wakeup->fd) close(wakeup->write_fd);
    close(wakeup->fd);
    rk_cancel_restore(state);
    wakeup->fd = wakeup->write_fd = -1;
}

void rk_wakeup_signal(const struct rk_wakeup *wakeup)
{
    const uint64_t one = 1;
#ifdef USE_LINUX
    /* Unlike write, this is no cancellation point. Signal handlers get here too. */
    long written = syscall(SYS_write, wakeup->write_fd, &one, sizeof(one));
#else
    int state = rk_cancel_disable();
    ssize_t written = write(wakeup->write_fd, &one, sizeof(one));
    rk_cancel_restore(state);
#endif
    (void)written; /* EAGAIN: it is full, and therefore readable */
}

void rk_wakeup_clear(const struct rk_wakeup *wakeup)
{
    uint64_t signals[64]; /* an eventfd returns all of its signals as one */
    int state = rk_cancel_disable();
    while (read(wakeup->fd, signals, sizeof(signals)) == (ssize_t)sizeof(signals)) {
    }
    rk_cancel_restore(state);
}

#ifdef USE_LINUX
static bool watch(int set_fd, int operation, int fd, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.fd = fd};
    return epoll_ctl(set_fd, operation, fd, &event) == 0;
}

void rk_standby_init(struct rk_standby *standby)
{
    standby->set_fd = epoll_create1(EPOLL_CLOEXEC);
    standby->wait_fd = epoll_create1(EPOLL_CLOEXEC);
    if (!watch(standby->wait_fd, EPOLL_CTL_ADD, standby->set_fd, EPOLLIN))
        rk_standby_fini(standby);
}

void rk_standby_fini(struct rk_standby *standby)
{
    if (standby->set_fd >= 0) close(standby->set_fd);
    if (standby->wait_fd >= 0) close(standby->wait_fd);
    standby->set_fd = standby->wait_fd = -1;
}

bool rk_standby_add(struct rk_standby *standby, int fd)
{
    if (!watch(standby->set_fd, EPOLL_CTL_ADD, fd, EPOLLIN)) return false;
    standby->count++;
    return true;
}

void rk_standby_remove(struct rk_standby *standby, int fd)
{
    (void)watch(standby->set_fd, EPOLL_CTL_DEL, fd, 0);
    standby->count--;
}

void rk_standby_wait(struct rk_standby *standby, pthread_mutex_t *mutex, uint64_t ms)
{
    struct epoll_event event;
    pthread_mutex_unlock(mutex);
    (void)epoll_wait(standby->wait_fd, &event, 1, (int)ms);
    pthread_mutex_lock(mutex);
}

int rk_standby_next(const struct rk_standby *standby, uint64_t ms)
{
    struct epoll_event event;
    return epoll_wait(standby->set_fd, &event, 1, (int)ms) == 1 ? event.data.fd : -1;
}

void rk_standby_mute(struct rk_standby *standby)
{
    (void)watch(standby->wait_fd, EPOLL_CTL_MOD, standby->set_fd, 0);
}

bool rk_standby_unmute(struct rk_standby *standby)
{
    return watch(standby->wait_fd, EPOLL_CTL_MOD, standby->set_fd, EPOLLIN);
}
#else
void rk_standby_init(struct rk_standby *standby)
{
    atomic_init(&standby->is_muted, false);
}

void rk_standby_fini(struct rk_standby *standby)
{
    standby->count = 0;
}

bool rk_standby_add(struct rk_standby *standby, int fd)
{
    if (standby->count == RK_STANDBY_MAX) return false;
    standby->fds[standby->count++] = fd;
    standby->has_changed = true;
    return true;
}

void rk_standby_remove(struct rk_standby *standby, int fd)
{
    for (int i = 0; i < standby->count; i++)
        if (standby->fds[i] == fd) standby->fds[i] = standby->fds[--standby->count];
    standby->has_changed = true;
}

static nfds_t list_fds(struct pollfd fds[RK_STANDBY_MAX], const struct rk_standby *standby)
{
    for (int i = 0; i < standby->count; i++)
        fds[i] = (struct pollfd){.fd = standby->fds[i], .events = POLLIN};
    return (nfds_t)standby->count;
}

int rk_standby_next(const struct rk_standby *standby, uint64_t ms)
{
    struct pollfd fds[RK_STANDBY_MAX];
    nfds_t count = list_fds(fds, standby);
    if (poll(fds, count, (int)ms) <= 0) return -1;
    for (nfds_t i = 0; i < count; i++)
        if (fds[i].revents != 0) return fds[i].fd;
    return -1;
}

/* A poll cannot be muted. The pause spares a run of calls a wake-up for each response. */
void rk_standby_wait(struct rk_standby *standby, pthread_mutex_t *mutex, uint64_t ms)
{
    struct pollfd fds[RK_STANDBY_MAX];
    nfds_t count = list_fds(fds, standby);
    standby->has_changed = false;
    pthread_mutex_unlock(mutex);
    (void)poll(fds, count, (int)ms);
    if (atomic_load(&standby->is_muted)) (void)poll(NULL, 0, 2);
    pthread_mutex_lock(mutex);
}

void rk_standby_mute(struct rk_standby *standby)
{
    atomic_store(&standby->is_muted, true);
}

bool rk_standby_unmute(struct rk_standby *standby)
{
    atomic_store(&standby->is_muted, false);
    return !standby->has_changed;
}
#endif

#ifdef USE_LINUX
void *rk_process_memory_new(size_t size)
{
    void *memory =
        mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) return NULL;
    (void)madvise(memory, size, MADV_WIPEONFORK); /* older kernels: the PID alone decides */
    return memory;
}

void rk_process_memory_free(void *memory, size_t size)
{
    if (memory != NULL) (void)munmap(memory, size);
}

/* Some emulators accept any advice and ignore it, so an invalid one must fail. */
bool rk_process_memory_sees_every_fork(void *memory, size_t size)
{
    return madvise(memory, size, -1) != 0 && madvise(memory, size, MADV_WIPEONFORK) == 0;
}
#else
struct region {
    struct rk_list link;
    size_t size;
    max_align_t memory[];
};

static struct rk_list regions;
static pthread_mutex_t regions_mutex = PTHREAD_MUTEX_INITIALIZER;

static void regions_lock(void)
{
    pthread_mutex_lock(&regions_mutex);
}

static void regions_unlock(void)
{
    pthread_mutex_unlock(&regions_mutex);
}

static void regions_wipe(void)
{
    for (struct rk_list *link = regions.next; link != &regions; link = link->next) {
        struct region *region = RK_CONTAINER(link, struct region, link);
        memset(region->memory, 0, region->size);
    }
    regions_unlock();
}

static void regions_init(void)
{
    rk_list_init(&regions);
    (void)pthread_atfork(regions_lock, regions_unlock, regions_wipe);
}

void *rk_process_memory_new(size_t size)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, regions_init);
    struct region *region = rk_calloc(1, sizeof(*region) + size);
    if (region == NULL) return NULL;
    region->size = size;
    rk_list_init(&region->link);
    regions_lock();
    rk_list_push_back(&regions, &region->link);
    regions_unlock();
    return region->memory;
}

bool rk_process_memory_sees_every_fork(void *memory, size_t size)
{
    (void)memory;
    (void)size;
    return false;
}

void rk_process_memory_free(void *memory, size_t size)
{
    (void)size;
    if (memory == NULL) return;
    struct region *region = RK_CONTAINER(memory, struct region, memory);
    regions_lock();
    rk_list_remove(&region->link);
    regions_unlock();
    rk_free(region);
}
#endif

int rk_socket_new(int family)
{
#ifdef USE_LINUX
    return socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
#else
    int fd = socket(family, SOCK_STREAM, 0);
    return fd >= 0 && set_flags(fd) ? fd : -1;
#endif
}

/* macOS sends SIGPIPE to the process, not to the thread that wrote. */
void rk_socket_no_sigpipe(int fd)
{
#ifdef __APPLE__
    const int on = 1;
    (void)setsockopt(fd, SOL_SOCKET, SO_NOSIGPIPE, &on, sizeof(on));
#else
    (void)fd;
#endif
}

void rk_socket_limit_unacknowledged(int fd, unsigned ms)
{
#if defined(USE_LINUX)
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof(ms));
#elif defined(__APPLE__)
    const int seconds = (int)(ms / 1000);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_RXT_CONNDROPTIME, &seconds, sizeof(seconds));
#else
    (void)fd;
    (void)ms;
#endif
}

size_t rk_socket_unsent_size(int fd)
{
    int size = 0;
#if defined(USE_LINUX)
    if (ioctl(fd, SIOCOUTQ, &size) != 0) return 0;
#elif defined(__APPLE__)
    socklen_t length = sizeof(size);
    if (getsockopt(fd, SOL_SOCKET, SO_NWRITE, &size, &length) != 0) return 0;
#else
    (void)fd;
#endif
    return (size_t)size;
}

bool rk_sigpipe_block(sigset_t *before)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGPIPE);
    return pthread_sigmask(SIG_BLOCK, &set, before) == 0 &&
           sigismember(before, SIGPIPE) == 0;
}

void rk_sigpipe_restore(const sigset_t *before)
{
#ifndef __APPLE__ /* which has no sigtimedwait, and uses rk_socket_no_sigpipe */
    const struct timespec now = {0, 0};
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGPIPE);
    (void)sigtimedwait(&set, NULL, &now);
#endif
    (void)pthread_sigmask(SIG_SETMASK, before, NULL);
}
