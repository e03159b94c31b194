/* slow_syncs.c - runs a program whose syncs, and those of its children, take longer.
 *
 *     slow_syncs MILLISECONDS PROGRAM [ARGUMENT ...]
 *
 * Go programs do not call libc, so a preloaded library would miss their syncs. A seccomp
 * filter holds each one instead, until this process lets it continue. It needs Linux 5.5.
 */
#include <err.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { HELD_MAX = 4096, SECOND_NS = 1000000000 };

static int64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * SECOND_NS + now.tv_nsec;
}

/* Returns the descriptor that reports the syncs. */
static int filter_install(void)
{
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    };
    struct sock_fprog program = {sizeof(steps) / sizeof(*steps), steps};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) err(1, "prctl");
    long listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER,
                            SECCOMP_FILTER_FLAG_NEW_LISTENER, &program);
    if (listener < 0) err(1, "seccomp");
    return (int)listener;
}

/* A signal can withdraw a sync at any time, so both ioctls may fail. */
__attribute__((noreturn)) static void supervise(int listener, int64_t delay_ns)
{
    static struct {
        uint64_t id;
        int64_t due_ns;
    } held[HELD_MAX];
    for (size_t first = 0, end = 0;;) {
        int64_t left = first < end ? held[first % HELD_MAX].due_ns - now_ns() : SECOND_NS;
        if (left <= 0) {
            struct seccomp_notif_resp response = {.id = held[first++ % HELD_MAX].id,
                                                  .flags =
                                                      SECCOMP_USER_NOTIF_FLAG_CONTINUE};
            (void)ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
            continue;
        }
        struct pollfd wanted = {listener, end - first < HELD_MAX ? POLLIN : 0, 0};
        struct seccomp_notif request = {0};
        if (ppoll(&wanted, 1, &(struct timespec){left / SECOND_NS, left % SECOND_NS},
                  NULL) > 0 &&
            ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &request) == 0) {
            held[end % HELD_MAX].id = request.id;
            held[end++ % HELD_MAX].due_ns = now_ns() + delay_ns;
        }
    }
}

int main(int argc, char **argv)
{
    if (argc < 3) errx(2, "usage: slow_syncs MILLISECONDS PROGRAM [ARGUMENT ...]");
    int listener = filter_install();
    pid_t supervisor = fork();
    if (supervisor < 0) err(1, "fork");
    if (supervisor == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        (void)signal(SIGINT, SIG_IGN);
        supervise(listener, strtol(argv[1], NULL, 10) * (SECOND_NS / 1000));
    }
    (void)close(listener);
    (void)execv(argv[2], argv + 2);
    err(1, "%s", argv[2]);
}
