/* guard.c - runs a command and ends it. Between fork and exec of a program with threads:
 * nothing here takes memory or a lock. */
#include "cli/process/guard.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "cli/process/tree.h"

enum {
    /* A signal for all, sent to one process after the other, reaches the last so soon. */
    ECHO_MS = 100,
    /* The tool says what it got, once it has its turn on a busy machine. */
    TOOL_ECHO_MS = 1000,
    KILL_EVERY_MS = 50,
    KILL_FOR_MS = 5000, /* what outlives that cannot be ended: it waits for a dead disk */
    TURN_MS = 200,
};

struct state {
    const struct guard *guard;
    int signals; /* a signalfd */
    pid_t command;
    int status;
    bool is_over;      /* the command itself */
    bool has_children; /* the command, or what it left behind */
    bool is_told;      /* to end, by a signal to the tool */
    bool has_seen_one;
    bool is_orphan; /* the tool is gone */
    uint64_t until_ms;
    uint64_t kill_ms; /* when SIGKILL begins; 0: nothing is being ended */
    struct heard {
        uint64_t tool_ms, own_ms;             /* when it came last */
        uint64_t tool_alone_ms, own_alone_ms; /* since when the other lacks it; 0: not so */
    } heard[_NSIG];
};

const int guard_signals[GUARD_SIGNALS] = {SIGHUP,  SIGINT,  SIGQUIT,
                                          SIGTERM, SIGUSR1, SIGUSR2};

uint64_t guard_now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

void guard_start_note(struct guard_start *out)
{
    memset(out, 0, sizeof(*out));
    (void)sigprocmask(SIG_SETMASK, NULL, &out->mask);
    (void)sigaction(SIGPIPE, NULL, &out->pipe);
    for (int fd = 0; fd < GUARD_DESCRIPTORS; fd++)
        out->is_open[fd] = fcntl(fd, F_GETFD) >= 0;
}

/* --- descriptors: the command gets those that the tool was given, and none of its own ---
 */

static void close_range_of(unsigned first, unsigned last)
{
    if (first > last || syscall(SYS_close_range, first, last, 0) == 0) return;
    long most = sysconf(_SC_OPEN_MAX); /* an older kernel */
    if (most < 0 || most > 1 << 16) most = 1 << 16;
    for (unsigned fd = first; fd <= last && fd < (unsigned)most; fd++)
        (void)close((int)fd);
}

static void close_own(const struct guard *guard, int kept)
{
    unsigned first = 3;
    for (int fd = 3; fd <= GUARD_DESCRIPTORS; fd++) {
        bool is_kept = fd == GUARD_DESCRIPTORS || guard->start->is_open[fd] || fd == kept ||
                       fd == guard->control || fd == guard->input;
        if (!is_kept) continue;
        close_range_of(first, (unsigned)fd - 1);
        first = (unsigned)fd + 1;
    }
    close_range_of(GUARD_DESCRIPTORS, ~0U);
}

/* --- the command ------------------------------------------------------------------------
 */

static _Noreturn void become_command(const struct guard *guard, pid_t parent)
{
    /* A guard that is killed takes the command with it. */
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) _exit(127);
    if (guard->is_apart) (void)setsid();
    if (guard->input >= 0) {
        (void)dup2(guard->input, STDIN_FILENO);
        if (guard->input != STDIN_FILENO) (void)close(guard->input);
    }
    for (int number = 1; number < _NSIG; number++) {
        struct sigaction action;
        if (sigaction(number, NULL, &action) != 0 || action.sa_handler == SIG_IGN) continue;
        action.sa_handler = SIG_DFL; /* what the tool catches */
        action.sa_flags = 0;
        (void)sigaction(number, &action, NULL);
    }
    (void)sigaction(SIGPIPE, &guard->start->pipe, NULL);
    (void)sigprocmask(SIG_SETMASK, &guard->start->mask, NULL);
    (void)execvp(guard->command[0], guard->command);
    struct guard_note note = {.kind = GUARD_FAILED, .number = errno};
    (void)send(guard->control, &note, sizeof(note), MSG_NOSIGNAL);
    /* As a shell does: not found, or found and no program. */
    _exit(note.number == ENOENT ? 127 : 126);
}

static void collect(struct state *state)
{
    int status;
    pid_t id;
    while ((id = waitpid(-1, &status, WNOHANG)) > 0) {
        if (id != state->command) continue; /* left behind by the command */
        state->is_over = true;
        state->status = status;
    }
    state->has_children = id == 0;
}

/* --- signals ----------------------------------------------------------------------------
 */

static bool is_ending(int number)
{
    return number == SIGHUP || number == SIGINT || number == SIGQUIT || number == SIGTERM;
}

static void end_all(struct state *state, uint64_t now)
{
    if (state->kill_ms != 0) return;
    if (state->guard->grace_ms != 0) tree_signal(SIGTERM, state->command);
    state->kill_ms = now + state->guard->grace_ms;
    /* Nobody renews the lock of a tool that is gone: the next holder comes at that time. */
    if (state->until_ms > now && state->until_ms < state->kill_ms)
        state->kill_ms = state->until_ms;
}

static void pass_on(struct state *state, int number)
{
    if (!is_ending(number)) {
        if (!state->is_over) (void)kill(state->command, number);
        return;
    }
    state->is_told = true;
    tree_signal(number, state->command);
}

/* A terminal signals all that stand before it, in one go. */
static bool is_of_terminal(int number, int code)
{
    return code == SI_KERNEL && (number == SIGINT || number == SIGQUIT);
}

static void tool_got(struct state *state, const struct guard_note *note, uint64_t now)
{
    int number = note->number;
    if (number <= 0 || number >= _NSIG) return;
    if (state->guard->is_apart) {
        if (!is_ending(number)) {
            pass_on(state, number);
        } else if (state->has_seen_one || state->guard->forwards_signal) {
            pass_on(state, number);
            if (state->kill_ms == 0) state->kill_ms = now + state->guard->grace_ms;
        }
        state->has_seen_one |= is_ending(number);
        return;
    }
    if (is_of_terminal(number, note->code)) return;
    struct heard *heard = &state->heard[number];
    heard->tool_ms = now;
    if (heard->own_alone_ms == 0 && now - heard->own_ms > ECHO_MS)
        heard->tool_alone_ms = now;
    heard->own_alone_ms = 0;
}

static void guard_got(struct state *state, const struct signalfd_siginfo *info,
                      uint64_t now)
{
    int number = (int)info->ssi_signo;
    if (number == SIGCHLD || state->guard->is_apart) return;
    if (is_of_terminal(number, info->ssi_code)) return;
    struct heard *heard = &state->heard[number];
    heard->own_ms = now;
    if (heard->tool_alone_ms == 0 && now - heard->tool_ms > ECHO_MS)
        heard->own_alone_ms = now;
    heard->tool_alone_ms = 0;
}

/* What only one of the two got, the command has not. */
static bool settle_signals(struct state *state, uint64_t now)
{
    bool is_open = false;
    for (int number = 1; number < _NSIG; number++) {
        struct heard *heard = &state->heard[number];
        uint64_t tool_ms = heard->tool_alone_ms, own_ms = heard->own_alone_ms;
        if (tool_ms == 0 && own_ms == 0) continue;
        bool is_alone = (tool_ms != 0 && now - tool_ms >= ECHO_MS) ||
                        (own_ms != 0 && (now - own_ms >= TOOL_ECHO_MS || state->is_orphan));
        is_open |= !is_alone;
        if (!is_alone) continue;
        heard->tool_alone_ms = heard->own_alone_ms = 0;
        pass_on(state, number);
    }
    return is_open;
}

/* --- the loop ---------------------------------------------------------------------------
 */

static void read_signals(struct state *state, uint64_t now)
{
    struct signalfd_siginfo info;
    while (read(state->signals, &info, sizeof(info)) == (ssize_t)sizeof(info))
        guard_got(state, &info, now);
}

static void read_notes(struct state *state, uint64_t now)
{
    struct guard_note note;
    while (!state->is_orphan) {
        ssize_t size = recv(state->guard->control, &note, sizeof(note), MSG_DONTWAIT);
        if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
        if (size != (ssize_t)sizeof(note))
            state->is_orphan = true;
        else if (note.kind == GUARD_UNTIL)
            state->until_ms = note.until_ms;
        else if (note.kind == GUARD_SIGNAL)
            tool_got(state, &note, now);
    }
}

/* True when nothing is left to do. What a command leaves behind on purpose, as a script
 * that starts a service does, stays; not so when the command was to end. */
static bool turn(struct state *state, uint64_t now)
{
    /* First: what ended the tool may have ended the command in the same moment. */
    if (state->is_orphan || now >= state->until_ms) end_all(state, now);
    if (state->is_over && !state->is_told && state->kill_ms == 0) return true;
    if (state->is_over && state->kill_ms == 0)
        state->kill_ms = now + state->guard->grace_ms;
    if (!state->has_children) return true;
    if (state->kill_ms == 0 || now < state->kill_ms) return false;
    tree_signal(SIGKILL, state->command);
    return now - state->kill_ms > KILL_FOR_MS;
}

static void run(struct state *state)
{
    struct pollfd fds[2] = {{state->signals, POLLIN, 0},
                            {state->guard->control, POLLIN, 0}};
    for (;;) {
        uint64_t now = guard_now_ms();
        read_signals(state, now); /* first: one for all is here before the tool's word is */
        read_notes(state, now);
        collect(state);
        bool is_open = settle_signals(state, now);
        if (turn(state, now)) return;
        bool is_busy = is_open || state->kill_ms != 0;
        int wait_ms = is_busy                         ? KILL_EVERY_MS
                      : state->until_ms != UINT64_MAX ? TURN_MS
                                                      : -1;
        (void)poll(fds, state->is_orphan ? 1 : 2, wait_ms);
    }
}

_Noreturn void guard_main(const struct guard *guard)
{
    static struct state state;
    pid_t self = getpid();
    sigset_t taken;
    (void)sigemptyset(&taken);
    (void)sigaddset(&taken, SIGCHLD);
    for (int i = 0; i < GUARD_SIGNALS; i++)
        (void)sigaddset(&taken, guard_signals[i]);
    /* Another name than the tool's, so that who kills the tool by name leaves the guard. */
    (void)prctl(PR_SET_NAME, "command-guard");
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    (void)signal(SIGCHLD, SIG_DFL);
    state.guard = guard;
    state.until_ms = UINT64_MAX;
    state.signals = signalfd(-1, &taken, SFD_NONBLOCK | SFD_CLOEXEC);
    close_own(guard, state.signals);
    state.command = fork();
    if (state.command == 0) become_command(guard, self);
    if (state.command < 0 || state.signals < 0) {
        struct guard_note note = {.kind = GUARD_FAILED, .number = errno};
        (void)send(guard->control, &note, sizeof(note), MSG_NOSIGNAL);
        _exit(126);
    }
    if (guard->input >= 0) (void)close(guard->input);
    run(&state);
    struct guard_note note = {.kind = GUARD_ENDED, .number = state.status};
    (void)send(guard->control, &note, sizeof(note), MSG_NOSIGNAL);
    _exit(0);
}
