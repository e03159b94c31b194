/* guard.h - the process that stands between the tool and a command.
 *
 * It is the command's parent, adopts what the command leaves behind, and outlives the tool:
 * so it can end all of it when the lock is lost or the tool is gone, however that went. It
 * also stands in the tool's process group as a witness: a signal that both got was sent to
 * the whole group, and the command has it already. */
#ifndef RUKUN_CLI_GUARD_H
#define RUKUN_CLI_GUARD_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum { GUARD_DESCRIPTORS = 1024, GUARD_SIGNALS = 6 };

/* Those that the tool takes and hands on. */
extern const int guard_signals[GUARD_SIGNALS];

/* What the tool's own start was like: a command gets it as it was. */
struct guard_start {
    sigset_t mask;
    struct sigaction pipe;           /* of SIGPIPE */
    bool is_open[GUARD_DESCRIPTORS]; /* given by whoever started the tool */
};

/* Once, before anything else. */
void guard_start_note(struct guard_start *out);

enum guard_kind {
    GUARD_SIGNAL = 1, /* to the guard: the tool got this signal, with this si_code */
    GUARD_UNTIL,      /* to the guard: the command may run so long */
    GUARD_ENDED,      /* to the tool: the command's wait status */
    GUARD_FAILED      /* to the tool: errno of the exec */
};

struct guard_note {
    uint32_t kind;
    int32_t number;
    int32_t code;
    uint32_t unused;
    uint64_t until_ms; /* CLOCK_BOOTTIME; 0: not one moment more */
};

struct guard {
    const struct guard_start *start;
    char **command;
    int control;   /* SOCK_SEQPACKET to the tool; its end is the tool's end */
    int input;     /* the command's standard input; -1: the tool's own */
    bool is_apart; /* the command is for the tool alone to signal: a session of its own, and
                    * the first signal is the tool's, not the command's */
    bool forwards_signal; /* with is_apart: the first signal is the command's too */
    uint64_t grace_ms;    /* between SIGTERM and SIGKILL */
};

/* CLOCK_BOOTTIME, which goes on while the machine sleeps. */
uint64_t guard_now_ms(void);
/* After a fork with all signals blocked; ends the process. */
_Noreturn void guard_main(const struct guard *guard);
#endif
