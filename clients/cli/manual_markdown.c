/* docs/reference/cli.md */
#include "manual.h"

#include "cli/terminal/table.h"

static void print_row(FILE *out, const char *term, const char *text)
{
    fprintf(out, "| `");
    for (; *term != '\0'; term++)
        fprintf(out, "%s%c", *term == '|' ? "\\" : "", *term);
    fprintf(out, "` | %s |\n", text);
}

static void print_entries(FILE *out, const char *heading,
                          const struct manual_entry *entries)
{
    fprintf(out, "\n| %s | Description |\n|---|---|\n", heading);
    for (; entries->term != NULL; entries++)
        print_row(out, entries->term, entries->text);
}

static void print_options(FILE *out, const struct cli_command *command,
                          cli_option_set options)
{
    char name[MANUAL_NAME_SIZE], text[MANUAL_TEXT_SIZE];
    if (options != 0) fprintf(out, "\n| Option | Description |\n|---|---|\n");
    for (int id = 0; id < CLI_OPTIONS; id++) {
        if (!cli_has_option(options, id)) continue;
        manual_option_name(name, id);
        manual_option(text, command, id);
        print_row(out, name, text);
    }
}

static void print_paragraph(FILE *out, const char *text)
{
    fprintf(out, "\n");
    table_wrap(out, text, 0, 0);
}

static void print_index(FILE *out)
{
    char name[MANUAL_NAME_SIZE];
    fprintf(out, "\n| Command | Description |\n|---|---|\n");
    for (const struct cli_command *at = NULL; (at = cli_command_next(at)) != NULL;) {
        manual_name(name, at);
        fprintf(out, "| [`%s`](#rukun-%s%s%s) | %s |\n", name, at->area,
                at->verb[0] != '\0' ? "-" : "", at->verb, at->summary);
    }
}

static void print_command(FILE *out, const struct cli_command *command)
{
    char name[MANUAL_NAME_SIZE], text[MANUAL_TEXT_SIZE];
    manual_name(name, command);
    fprintf(out, "\n### rukun %s\n", name);
    manual_synopsis(name, command);
    fprintf(out, "\n```text\nrukun %s\n```\n", name);
    manual_description(text, command);
    print_paragraph(out, text);
    if (manual_examples(command) != NULL)
        fprintf(out, "\n```sh\n%s```\n", manual_examples(command));
    print_options(out, command, command->options & ~CLI_COMMON);
    if (manual_json(command) == NULL) return;
    (void)snprintf(text, sizeof(text), "JSON output: %s.", manual_json(command));
    print_paragraph(out, text);
}

void cli_print_markdown(FILE *out)
{
    fprintf(out, "<!-- Generated: rukun man --markdown > docs/reference/cli.md -->\n"
                 "# CLI reference\n");
    print_paragraph(
        out, "This page lists every command, option, environment variable and exit "
             "code of `rukun`. For examples, see the [CLI guide](../clients/cli.md).");
    fprintf(out, "\n## Usage\n");
    for (const char *const *at = manual_introduction; *at != NULL; at++)
        print_paragraph(out, *at);
    fprintf(out, "\n## Global options\n");
    print_options(out, NULL, CLI_COMMON);
    fprintf(out, "\n## Environment variables\n");
    print_entries(out, "Variable", manual_variables);
    print_paragraph(out, "`rukun` sets these variables for the command that it runs:");
    print_entries(out, "Variable", manual_command_variables);
    fprintf(out, "\n## Exit codes\n");
    print_entries(out, "Code", manual_exit_codes);
    fprintf(out, "\n## Commands\n");
    print_paragraph(out, "With `-o json`, a command prints the response of its "
                         "[API operation](api.md), unless its section says otherwise.");
    print_index(out);
    for (const struct cli_command *at = NULL; (at = cli_command_next(at)) != NULL;)
        print_command(out, at);
}
