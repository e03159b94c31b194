/* platform.h - everything that librukun needs beyond POSIX.1-2008.
 *
 * Each function has a POSIX implementation, and a better one where the system offers it.
 * RK_PORTABLE selects the POSIX implementations on Linux too, so that tests can run them.
 */
#ifndef RUKUN_PLATFORM_H
#define RUKUN_PLATFORM_H

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* CLOCK_BOOTTIME, or CLOCK_MONOTONIC on systems without it. The clock counts the time that
 * the machine is suspended on Linux and macOS. */
uint64_t rk_now_ms(void);
uint64_t rk_now_us(void);
/* Milliseconds since 1970. This clock can jump, and differ from the cluster's. */
uint64_t rk_unix_ms(void);

/* Fills `out` with unpredictable bytes. Returns false if the system has none. */
bool rk_entropy(void *out, size_t size);

const char *rk_program_name(void);

/* Names the calling thread for debuggers. The name has at most 15 bytes. */
void rk_thread_name(const char *name);

/* A condition variable whose timed waits ignore changes of the wall clock. */
void rk_cond_init(pthread_cond_t *cond);
void rk_cond_wait_ms(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t ms);

/* A flag that one thread waits for. Zeroed memory is a closed latch. All fields are guarded
 * by the mutex that is passed to the functions, which the caller holds. */
struct rk_latch {
    uint32_t is_done;
    void *sleeper; /* what to wake; NULL if the thread is awake */
};

/* Returns when the latch is open, after `ms`, or spuriously. */
void rk_latch_wait_ms(struct rk_latch *latch, pthread_mutex_t *mutex, uint64_t ms);
/* Opens the latch and unlocks the mutex. The waiter may then free the latch at once. */
void rk_latch_open_and_unlock(struct rk_latch *latch, pthread_mutex_t *mutex);

/* A descriptor that any thread can make readable. It never blocks and is closed on exec. */
struct rk_wakeup {
    int fd; /* to poll; -1 if not open */
    int write_fd;
};

/* Returns false with errno set, and leaves the wakeup closed. */
bool rk_wakeup_init(struct rk_wakeup *wakeup);
void rk_wakeup_fini(struct rk_wakeup *wakeup); /* a closed one is allowed */
void rk_wakeup_signal(const struct rk_wakeup *wakeup);
void rk_wakeup_clear(const struct rk_wakeup *wakeup);

/* Descriptors that one thread waits for, while another may read them without waking it.
 * Only the thread that reads them adds and removes them. */
enum { RK_STANDBY_MAX = 32 };

struct rk_standby {
    int count;
    int set_fd, wait_fd; /* Linux: an epoll set, and one that contains only that set */
    /* Other systems. */
    int fds[RK_STANDBY_MAX];
    bool has_changed; /* since the wait began */
    atomic_bool is_muted;
};

/* Without free descriptors, the standby accepts nothing. */
void rk_standby_init(struct rk_standby *standby);
void rk_standby_fini(struct rk_standby *standby);
/* False: it is full, or the system lacks resources. */
bool rk_standby_add(struct rk_standby *standby, int fd);
void rk_standby_remove(struct rk_standby *standby, int fd);
/* Unlocks the mutex until a descriptor is readable, for `ms` at most. It may return early.
 */
void rk_standby_wait(struct rk_standby *standby, pthread_mutex_t *mutex, uint64_t ms);
/* Returns a readable descriptor, or -1 after `ms` or a signal. For the reading thread. */
int rk_standby_next(const struct rk_standby *standby, uint64_t ms);
/* In between, a readable descriptor does not end the wait. Without epoll, it does so after
 * 2 ms. False: the wait may miss a descriptor, so the caller must end it. */
void rk_standby_mute(struct rk_standby *standby);
bool rk_standby_unmute(struct rk_standby *standby);

/* Zeroed memory that is zeroed again in the child of a fork. Linux 4.14 and later does this
 * for every fork, other systems for forks that run fork handlers. NULL: out of memory. */
void *rk_process_memory_new(size_t size);
void rk_process_memory_free(void *memory, size_t size); /* NULL is allowed */
/* Whether this memory is also zeroed by a fork that runs no handlers. */
bool rk_process_memory_sees_every_fork(void *memory, size_t size);

/* A TCP socket that never blocks and is closed on exec. Returns -1 with errno set. */
int rk_socket_new(int family);
/* Disables SIGPIPE for a socket on systems where blocking it in one thread is not enough.
 */
void rk_socket_no_sigpipe(int fd);
/* Makes the kernel close a connection whose data stays unacknowledged, if it can. */
void rk_socket_limit_unacknowledged(int fd, unsigned ms);
/* Bytes in the kernel's send buffer, or 0 if the system does not report them. */
size_t rk_socket_unsent_size(int fd);

/* Blocks SIGPIPE in this thread. If it returns true, call rk_sigpipe_restore, which
 * discards the signals raised in between. */
bool rk_sigpipe_block(sigset_t *before);
void rk_sigpipe_restore(const sigset_t *before);
#endif
