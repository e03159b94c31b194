/* options.h - the tables of the tool: options and commands. All that is said about them,
 * --help, the man page and the completions, is printed from here. */
#ifndef RUKUN_CLI_OPTIONS_H
#define RUKUN_CLI_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "api/topic_settings.h"
#include "rukun.h"

/* The row of options.def for a topic setting, unless its flag is SHARED. */
#define CLI_SETTING_OPTION(FIELD, name, unit, initial, range, since, cli, label, text)     \
    CLI_APPLY(CLI_SETTING_ROW, CLI_COLUMNS_##cli, FIELD, name, CLI_UNIT_##unit(text))
#define CLI_APPLY(macro, ...)         macro(__VA_ARGS__)
#define CLI_COLUMNS_CLI(...)          __VA_ARGS__
#define CLI_SETTING_ROW(sharing, ...) CLI_SETTING_##sharing(__VA_ARGS__)
#define CLI_SETTING_SHARED(...)
#define CLI_SETTING_OWN(flag, label, FIELD, name, kind, value, text)                       \
    CLI_OPTION(FIELD, flag, "", kind, name, value, text)
#define CLI_UNIT_DURATION(text)       SPAN, "TIME", text
#define CLI_UNIT_DURATION_LIMIT(text) SPAN, "TIME", text
#define CLI_UNIT_PERIOD(text)         SPAN, "TIME", text " Default: 1s."
#define CLI_UNIT_COUNT_LIMIT(text)    COUNT_LIMIT, "N", text " `none` removes the limit."
#define CLI_UNIT_BYTES_LIMIT(text)    SIZE_LIMIT, "SIZE", text " `none` removes the limit."

enum cli_option {
#define CLI_OPTION(id, name, alias, kind, field, value, doc) CLI_##id,
#include "options.def"
#undef CLI_OPTION
    CLI_OPTIONS
};

/* A bit for each option. */
__extension__ typedef unsigned __int128 cli_option_set;
_Static_assert(CLI_OPTIONS <= 128, "cli_option_set has a bit for each option");

#define CLI_BIT(option) ((cli_option_set)1 << CLI_##option)
/* The global options, which every command accepts. */
#define CLI_COMMON (CLI_BIT(ENDPOINTS) | CLI_BIT(CLUSTER) | CLI_BIT(OUTPUT) | CLI_BIT(HELP))

enum cli_kind {
    CLI_KIND_FLAG,
    CLI_KIND_TEXT,
    CLI_KIND_PATH, /* unlike a text, it need not be UTF-8 */
    CLI_KIND_SPAN,
    CLI_KIND_NUMBER,
    CLI_KIND_PRIORITY,
    CLI_KIND_FORM,
    CLI_KIND_WORD,        /* one of the words in the option's value, such as "a|b" */
    CLI_KIND_COUNT_LIMIT, /* a number, or "none" for 0 */
    CLI_KIND_SIZE_LIMIT,  /* a size, or "none" for 0 */
    CLI_KIND_PAIRS,       /* NAME=VALUE; may be repeated */
    CLI_KIND_TEXTS,       /* may be repeated */
};

enum { CLI_PAIRS_MAX = 64 };

struct cli_pairs {
    rukun_header items[CLI_PAIRS_MAX + 1]; /* ends with a NULL name */
    int count;
};

struct cli_texts {
    const char **items; /* ends with NULL; NULL if there are none; owned */
    int count;
};

struct cli_option_info {
    const char *name;
    const char *alias; /* "": none */
    enum cli_kind kind;
    size_t offset;     /* in struct cli */
    const char *value; /* "": it has none */
    const char *doc;
};

extern const struct cli_option_info cli_options[CLI_OPTIONS];

struct cli;

struct cli_command {
    const char *area;
    const char *verb;      /* "": the area is the whole command */
    const char *arguments; /* as --help shows them */
    const char *summary;
    cli_option_set options; /* CLI_BIT of the options that it accepts */
    int argument_min;
    int argument_max;
    bool needs_command;
    int (*run)(struct cli *cli);
};

static inline bool cli_has_option(cli_option_set options, int id)
{
    return (options >> id & 1) != 0;
}

/* Each table ends with a row of zeros. */
extern const struct cli_command cli_lock_commands[];
extern const struct cli_command cli_queue_commands[];
extern const struct cli_command cli_jobset_commands[];
extern const struct cli_command cli_schedule_commands[];
extern const struct cli_command cli_limit_commands[];
extern const struct cli_command cli_quota_commands[];
extern const struct cli_command cli_cache_commands[];
extern const struct cli_command cli_cluster_commands[];
extern const struct cli_command cli_snapshot_commands[];
extern const struct cli_command cli_certs_commands[];
extern const struct cli_command cli_token_commands[];
extern const struct cli_command cli_role_commands[];
extern const struct cli_command cli_other_commands[];

/* All of them, one after the other: NULL gives the first, and follows the last. */
const struct cli_command *cli_command_next(const struct cli_command *command);
/* NULL: there is none. */
const struct cli_command *cli_command_find(const char *area, const char *verb);

/* Another verb for the same command; NULL: none. */
const char *cli_command_alias(const struct cli_command *command);
/* What the option means for this command, which may be NULL. */
const char *cli_option_doc(const struct cli_command *command, int id);

/* Sorts words into options, arguments and what follows "--". An exit code. */
int cli_parse(struct cli *cli, int count, char **words);

/* Rejects options that the command lacks, and arguments that are not UTF-8. An exit code.
 */
int cli_check(const struct cli *cli, const struct cli_command *command);
/* Rejects each given option that is neither accepted nor global. The error says that
 * `subject` has no such option. An exit code. */
int cli_check_options(const struct cli *cli, cli_option_set accepted, const char *subject);

/* "usage: rukun ..." */
void cli_print_usage(FILE *out, const struct cli_command *command);
/* Of a command; of an area where verb is NULL; of all where both are. False: there is no
 * such. */
bool cli_print_help(FILE *out, const char *area, const char *verb);
void cli_print_man(FILE *out);
void cli_print_markdown(FILE *out);
/* bash, zsh or fish; false: another shell. */
bool cli_print_completion(FILE *out, const char *shell);
#endif
