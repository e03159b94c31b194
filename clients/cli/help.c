/* help.c - the output of --help. */
#include "manual.h"

#include <string.h>

#include "cli/terminal/table.h"

enum { OPTION_WIDTH = 24, COMMAND_WIDTH = 40 };

static void print_entry(FILE *out, const char *term, int width, char *text)
{
    int size = fprintf(out, "  %s", term);
    if (size + 2 > width) size = fprintf(out, "\n") - 1;
    fprintf(out, "%*s", width - size, "");
    manual_strip_backticks(text);
    table_wrap(out, text, width, width);
}

static void print_options(FILE *out, const struct cli_command *command,
                          cli_option_set options)
{
    char name[MANUAL_NAME_SIZE], text[MANUAL_TEXT_SIZE];
    for (int id = 0; id < CLI_OPTIONS; id++) {
        if (!cli_has_option(options, id)) continue;
        manual_option_name(name, id);
        manual_option(text, command, id);
        print_entry(out, name, OPTION_WIDTH, text);
    }
}

static const char examples[] =
    "examples:\n"
    "  rukun queue publish mail '{\"to\":\"ada@example.org\"}'\n"
    "  rukun queue consume mail\n"
    "  rukun lock run report -- echo 'only one process at a time'\n"
    "  rukun cache put greeting hello\n"
    "  rukun doctor\n";

/* The title of the group that starts with this area, or NULL. */
static const char *group_title(const char *area)
{
    static const char *const titles[][2] = {
        {"lock", "locks"},
        {"queue", "queues and jobs"},
        {"jobset", "job sets"},
        {"schedule", "schedules"},
        {"limit", "rate limits and quotas"},
        {"cache", "caches"},
        {"cluster", "cluster membership"},
        {"snapshot", "backups"},
        {"certs", "TLS and access control"},
        {"call", "diagnosis and tools"},
    };
    for (size_t i = 0; i < sizeof(titles) / sizeof(titles[0]); i++)
        if (strcmp(titles[i][0], area) == 0) return titles[i][1];
    return NULL;
}

static void print_overview(FILE *out, const char *area)
{
    char synopsis[MANUAL_NAME_SIZE], text[MANUAL_TEXT_SIZE];
    const char *previous = NULL;
    if (area == NULL) fputs(examples, out);
    for (const struct cli_command *at = NULL; (at = cli_command_next(at)) != NULL;) {
        if (area != NULL && strcmp(area, at->area) != 0) continue;
        const char *title = area == NULL ? group_title(at->area) : NULL;
        if (title != NULL && title != previous) fprintf(out, "\n%s:\n", title);
        previous = title;
        manual_synopsis(synopsis, at);
        (void)snprintf(text, sizeof(text), "%s", at->summary);
        print_entry(out, synopsis, COMMAND_WIDTH, text);
    }
}

void cli_print_usage(FILE *out, const struct cli_command *command)
{
    char synopsis[MANUAL_NAME_SIZE];
    manual_synopsis(synopsis, command);
    fprintf(out, "usage: rukun %s\n", synopsis);
}

static void print_command(FILE *out, const struct cli_command *command)
{
    char text[MANUAL_TEXT_SIZE];
    cli_option_set own = command->options & ~CLI_COMMON;
    cli_print_usage(out, command);
    fprintf(out, "\n");
    manual_description(text, command);
    manual_strip_backticks(text);
    table_wrap(out, text, 0, 0);
    const char *line = manual_examples(command);
    if (line != NULL) fprintf(out, "\nexamples:\n");
    for (; line != NULL && *line != '\0'; line = strchr(line, '\n') + 1)
        fprintf(out, "  %.*s\n", (int)strcspn(line, "\n"), line);
    if (own != 0) fprintf(out, "\noptions:\n");
    print_options(out, command, own);
    if (command->verb[0] == '\0' && (command->options & CLI_COMMON) == 0) return;
    fprintf(out, "\nglobal options:\n");
    print_options(out, NULL, CLI_COMMON);
}

static void print_variables(FILE *out)
{
    char text[MANUAL_TEXT_SIZE];
    for (const struct manual_entry *at = manual_variables; at->term != NULL; at++) {
        (void)snprintf(text, sizeof(text), "%s", at->text);
        print_entry(out, at->term, OPTION_WIDTH, text);
    }
}

bool cli_print_help(FILE *out, const char *area, const char *verb)
{
    const struct cli_command *command =
        area != NULL && verb != NULL ? cli_command_find(area, verb) : NULL;
    if (command != NULL) {
        print_command(out, command);
        return true;
    }
    bool is_area = false;
    for (const struct cli_command *at = NULL; (at = cli_command_next(at)) != NULL;)
        is_area |= area != NULL && strcmp(at->area, area) == 0;
    if (verb != NULL || (area != NULL && !is_area)) return false;
    fprintf(out, "usage: rukun %s%sCOMMAND [ARGUMENT ...] [OPTION ...]\n\n",
            area != NULL ? area : "", area != NULL ? " " : "");
    print_overview(out, area);
    if (area == NULL) {
        fprintf(out, "\nglobal options:\n");
        print_options(out, NULL, CLI_COMMON);
        fprintf(out, "\nenvironment:\n");
        print_variables(out);
    }
    fprintf(out, "\nAdd --help to a command to see its options, or run \"man rukun\".\n");
    return true;
}
