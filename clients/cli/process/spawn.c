/* spawn.c - the tool's side of a running command. */
#include "cli/process/spawn.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/secrets/stderr.h"
#include "cli/process/guard.h"

enum { TURN_MS = 1000 };

static struct guard_start start;
static int last_signal;
static volatile sig_atomic_t control = -1; /* to the guard */
static volatile sig_atomic_t stops, last_stop, is_from_terminal, is_waiting;
static volatile sig_atomic_t told; /* how many stops the guard knows of */

static void tell_guard(int number, int code)
{
    struct guard_note note = {.kind = GUARD_SIGNAL, .number = number, .code = code};
    (void)send(control, &note, sizeof(note), MSG_NOSIGNAL | MSG_DONTWAIT);
    told = stops;
}

static void on_signal(int number, siginfo_t *info, void *context)
{
    (void)context;
    int saved = errno;
    if (number != SIGUSR1 && number != SIGUSR2) {
        stops = stops + 1;
        last_stop = number;
        if (number == SIGINT && info->si_code == SI_KERNEL) is_from_terminal = 1;
    }
    if (control >= 0) tell_guard(number, info->si_code);
    errno = saved;
}

static void catch_one(int number)
{
    struct sigaction action;
    if (sigaction(number, NULL, &action) != 0 || action.sa_handler == SIG_IGN) return;
    memset(&action, 0, sizeof(action));
    action.sa_sigaction = on_signal;
    action.sa_flags = SA_SIGINFO | SA_RESTART;
    (void)sigaction(number, &action, NULL);
}

void spawn_init(void)
{
    guard_start_note(&start);
}

uint64_t spawn_now_ms(void)
{
    return guard_now_ms();
}

void spawn_catch(void)
{
    for (int i = 0; i < GUARD_SIGNALS; i++)
        if (guard_signals[i] != SIGUSR1 && guard_signals[i] != SIGUSR2)
            catch_one(guard_signals[i]);
}

void spawn_wait_begin(void)
{
    is_waiting = 1;
}

void spawn_wait_end(void)
{
    is_waiting = 0;
}

int spawn_is_interrupted(void *context)
{
    (void)context;
    return is_waiting && stops > 0;
}

int spawn_stops(void)
{
    return stops;
}

/* --- the command's standard input -------------------------------------------------------
 */

struct input {
    int fd; /* -1: all is written, or nobody reads */
    const char *at;
    size_t left;
};

static void feed(struct input *input)
{
    while (input->fd >= 0) {
        ssize_t written = input->left > 0 ? write(input->fd, input->at, input->left) : 0;
        if (written < 0 && (errno == EAGAIN || errno == EINTR)) return;
        if (written > 0) {
            input->at += written;
            input->left -= (size_t)written;
        }
        if (written <= 0 || input->left == 0) {
            (void)close(input->fd);
            input->fd = -1;
        }
    }
}

/* --- the guard --------------------------------------------------------------------------
 */

/* Forks it; its process id, -1 when that cannot be. */
static pid_t guard_start_one(const struct spawn *spawn, struct input *input, int *fd)
{
    int pair[2], pipes[2] = {-1, -1};
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0) return -1;
    if (spawn->input != NULL && pipe2(pipes, O_CLOEXEC) != 0) {
        (void)close(pair[0]);
        (void)close(pair[1]);
        return -1;
    }
    pid_t pid = fork();
    if (pid == 0) {
        struct guard guard = {.start = &start,
                              .command = spawn->command,
                              .control = pair[1],
                              .input = pipes[0],
                              .is_apart = spawn->is_apart,
                              .forwards_signal = spawn->forwards_signal,
                              .grace_ms = spawn->grace_ms};
        guard_main(&guard);
    }
    (void)close(pair[1]);
    if (pipes[0] >= 0) (void)close(pipes[0]);
    *fd = pair[0];
    *input = (struct input){pipes[1], spawn->input, spawn->size};
    if (pipes[1] >= 0) (void)fcntl(pipes[1], F_SETFL, O_NONBLOCK);
    return pid;
}

/* The wait status of the command; *error is of an exec that failed. */
static int follow(const struct spawn *spawn, struct input *input, int fd, int *error)
{
    /* What was just handed out to a worker needs no word yet. */
    uint64_t beat_ms = spawn->is_apart ? spawn_now_ms() : 0;
    for (;;) {
        struct guard_note note;
        ssize_t size = recv(fd, &note, sizeof(note), MSG_DONTWAIT);
        if (size == (ssize_t)sizeof(note)) {
            if (note.kind == GUARD_ENDED) return note.number;
            *error = note.number;
            continue;
        }
        /* Who ends the guard ends the command. */
        if (size >= 0 || (errno != EAGAIN && errno != EINTR)) return SIGKILL;
        uint64_t now = spawn_now_ms();
        if (spawn->until != NULL && now - beat_ms >= spawn->beat_ms) {
            note = (struct guard_note){.kind = GUARD_UNTIL,
                                       .until_ms = spawn->until(spawn->context)};
            (void)send(fd, &note, sizeof(note), MSG_NOSIGNAL);
            beat_ms = now;
        }
        feed(input);
        struct pollfd fds[2] = {{fd, POLLIN, 0}, {input->fd, POLLOUT, 0}};
        int wait_ms = spawn->until != NULL ? (int)spawn->beat_ms : TURN_MS;
        (void)poll(fds, input->fd >= 0 ? 2 : 1, wait_ms);
    }
}

/* Of a script the system says "no such file" when it means the interpreter. */
static void say_not_started(const char *program, int error)
{
    char line[256] = "";
    FILE *file =
        error == ENOENT && strchr(program, '/') != NULL ? fopen(program, "re") : NULL;
    bool is_script = file != NULL && fgets(line, sizeof(line), file) != NULL &&
                     strncmp(line, "#!", 2) == 0;
    if (file != NULL) (void)fclose(file);
    const char *why =
        is_script ? "the interpreter in its #! line was not found" : strerror(error);
    if (is_script && strchr(line, '\r') != NULL)
        why = "the script has Windows (CRLF) line endings; convert them to LF";
    fprintf(rk_stderr(), "rukun: %s: %s\n", program, why);
}

int spawn_run(const struct spawn *spawn, bool *is_started)
{
    struct input input;
    int fd = -1, error = 0;
    sigset_t all, before;
    *is_started = false;
    last_signal = 0;
    for (int i = 0; i < GUARD_SIGNALS; i++)
        catch_one(guard_signals[i]);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGCHLD, SIG_DFL);
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, &before);
    int stops_before = stops;
    pid_t guard = stops_before == 0 ? guard_start_one(spawn, &input, &fd) : 0;
    control = fd;
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    if (stops_before != 0) return 128 + last_stop;
    if (guard >= 0 && stops != stops_before && told != stops)
        tell_guard(last_stop, SI_USER); /* another thread took it meanwhile */
    if (guard < 0) {
        fprintf(rk_stderr(), "rukun: %s: %s\n", spawn->command[0], strerror(errno));
        return 126;
    }
    int status = follow(spawn, &input, fd, &error);
    control = -1;
    (void)close(fd);
    if (input.fd >= 0) (void)close(input.fd);
    (void)waitpid(guard, NULL, 0);
    while (getpid() == 1 && waitpid(-1, NULL, WNOHANG) > 0) {
    } /* what others left */
    *is_started = error == 0;
    if (error != 0) say_not_started(spawn->command[0], error);
    if (WIFEXITED(status)) return WEXITSTATUS(status);
    last_signal = WTERMSIG(status);
    return 128 + last_signal;
}

int spawn_last_signal(void)
{
    return last_signal;
}

int spawn_exit(int code)
{
    bool is_interrupt = code == 128 + SIGINT && is_from_terminal;
    if (code != SPAWN_STOPPED && !is_interrupt) return code;
    int number = is_interrupt ? SIGINT : last_stop;
    (void)fflush(NULL);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
    return 128 + number; /* process 1 of a container does not die of signals */
}
