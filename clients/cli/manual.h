/* manual.h - the texts that --help, the man page and the reference share. They may contain
 * `code` in backticks, which only Markdown output keeps. */
#ifndef RUKUN_CLI_MANUAL_H
#define RUKUN_CLI_MANUAL_H

#include "options.h"

enum { MANUAL_NAME_SIZE = 128, MANUAL_TEXT_SIZE = 1024 };

/* Arrays of these end with a NULL term. */
struct manual_entry {
    const char *term;
    const char *text;
};

extern const char *const manual_introduction[]; /* paragraphs, up to NULL */
extern const struct manual_entry manual_exit_codes[];
extern const struct manual_entry manual_variables[];         /* that the CLI reads */
extern const struct manual_entry manual_command_variables[]; /* that it sets */

/* "queue publish" */
void manual_name(char out[MANUAL_NAME_SIZE], const struct cli_command *command);
/* "queue publish TOPIC [VALUE]" */
void manual_synopsis(char out[MANUAL_NAME_SIZE], const struct cli_command *command);
/* The summary as a sentence, the details, and the alias. */
void manual_description(char out[MANUAL_TEXT_SIZE], const struct cli_command *command);
/* Shell lines, each ending with a newline; NULL: none. */
const char *manual_examples(const struct cli_command *command);
/* What -o json prints; NULL: the API response. */
const char *manual_json(const struct cli_command *command);
/* "--wait TIME" */
void manual_option_name(char out[MANUAL_NAME_SIZE], int id);
/* The description and the alias. command may be NULL. */
void manual_option(char out[MANUAL_TEXT_SIZE], const struct cli_command *command, int id);
void manual_strip_backticks(char *text);
#endif
