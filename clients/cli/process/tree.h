/* tree.h - the processes below this one, signalled together.
 *
 * A group of processes would not do: the command stands in the tool's own group, so that a
 * terminal treats it as it would without the tool, and what it starts may leave any group.
 * Only calls that are safe between fork and exec of a program with threads. */
#ifndef RUKUN_CLI_TREE_H
#define RUKUN_CLI_TREE_H

#include <stdint.h>
#include <sys/types.h>

/* Signals every process below this one once; those that are stopped go on, so that they can
 * take it. Where there is no /proc, `child` alone gets it. */
void tree_signal(int number, pid_t child);
#endif
