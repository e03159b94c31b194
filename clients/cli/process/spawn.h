/* spawn.h - runs a command below a guard, and takes the signals that are meant for both. */
#ifndef RUKUN_CLI_SPAWN_H
#define RUKUN_CLI_SPAWN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The exit code of what a signal ended before its command began. */
enum { SPAWN_STOPPED = 256 };

struct spawn {
    char **command;
    const void *input; /* its standard input; NULL: the tool's own */
    size_t size;
    bool is_apart;        /* see struct guard */
    bool forwards_signal; /* see struct guard */
    uint64_t grace_ms;    /* when it is ended, between SIGTERM and SIGKILL */
    /* Called every beat_ms: until when (spawn_now_ms) the command may run. NULL: no bound.
     */
    uint64_t (*until)(void *context);
    void *context;
    uint64_t beat_ms;
};

/* First of all in main: notes what a command is to find as the tool found it. */
void spawn_init(void);
uint64_t spawn_now_ms(void);

/* From now on HUP, INT, QUIT and TERM end calls that wait, and not the tool. Those that
 * were ignored when the tool began stay ignored, as under nohup. */
void spawn_catch(void);
/* Between the two, such a signal cancels the client's calls; elsewhere it lets them end. */
void spawn_wait_begin(void);
void spawn_wait_end(void);
int spawn_is_interrupted(void *context); /* for rukun_options */
/* How many of those signals came. */
int spawn_stops(void);

/* Runs it to its end. Its exit code, 128 + n after signal n; 126 or 127, and is_started is
 * false, when there is no such program, or a signal came before it could begin. */
int spawn_run(const struct spawn *spawn, bool *is_started);
/* The signal that killed the last command, or 0 if it exited. */
int spawn_last_signal(void);

/* What main returns. A tool that a signal ended before its command began dies of it; one
 * whose command died of Ctrl-C, too, since a shell's loop goes on otherwise. */
int spawn_exit(int code);
#endif
