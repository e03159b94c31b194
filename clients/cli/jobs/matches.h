/* matches.h - the messages of a topic that match --search and --reason. */
#ifndef RUKUN_CLI_MATCHES_H
#define RUKUN_CLI_MATCHES_H

#include "cli/cli.h"

/* Where to look, relative to the topic in the first argument. */
enum matches_scope {
    MATCHES_MESSAGES,     /* the topic, or its dead-letter queue with --dead */
    MATCHES_DEAD_LETTERS, /* what queue.redrive moves, or only its own with --dead */
};

/* The line is borrowed. False ends the walk. */
typedef bool (*matches_visit)(void *context, const rukun_peeked *line);

/* Validates the options that select messages; see cli_selection. */
int matches_check(rukun_selection *selection, const struct cli *cli);
/* Whether the message matches --reason. */
bool matches_has_reason(const rukun_peeked *line, const char *wanted);

/* Visits each match once, in order, and shows the progress. Returns an exit code, after it
 * has printed any error. */
int matches_walk(struct cli *cli, enum matches_scope scope, matches_visit visit,
                 void *context);

/* The name of the message's group: the first line of its failure reason, with * for each
 * word that has four or more digits. The web UI has the same rule. The caller frees the
 * result, which is NULL if memory ran out. */
char *matches_reason(const rukun_peeked *line);
#endif
