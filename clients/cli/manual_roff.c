/* The man page. */
#include "manual.h"

#include <string.h>

#include "rukun.h"

/* Escapes hyphens, backslashes and a first character that roff would take for a request. */
static void print_line(FILE *out, const char *request, const char *text)
{
    (void)fputs(request, out);
    if (*text == '.' || *text == '\'') (void)fputs("\\&", out);
    for (; *text != '\0'; text++) {
        if (*text == '-' || *text == '\\') (void)fputc('\\', out);
        if (*text != '`') (void)fputc(*text == '\\' ? 'e' : *text, out);
    }
    (void)fputc('\n', out);
}

static void print_entries(FILE *out, const struct manual_entry *entries)
{
    for (; entries->term != NULL; entries++) {
        print_line(out, ".TP\n.B ", entries->term);
        print_line(out, "", entries->text);
    }
}

static void print_options(FILE *out, const struct cli_command *command,
                          cli_option_set options)
{
    char name[MANUAL_NAME_SIZE], text[MANUAL_TEXT_SIZE];
    for (int id = 0; id < CLI_OPTIONS; id++) {
        if (!cli_has_option(options, id)) continue;
        manual_option_name(name, id);
        manual_option(text, command, id);
        print_line(out, ".TP\n.B ", name);
        print_line(out, "", text);
    }
}

static void print_command(FILE *out, const struct cli_command *command)
{
    char name[MANUAL_NAME_SIZE], text[MANUAL_TEXT_SIZE];
    manual_name(name, command);
    print_line(out, ".SS rukun ", name);
    manual_synopsis(name, command);
    print_line(out, ".B rukun ", name);
    manual_description(text, command);
    print_line(out, ".PP\n", text);
    const char *line = manual_examples(command);
    for (; line != NULL && *line != '\0'; line = strchr(line, '\n') + 1) {
        (void)snprintf(text, sizeof(text), "%.*s", (int)strcspn(line, "\n"), line);
        print_line(out, ".IP\n", text);
    }
    print_options(out, command, command->options & ~CLI_COMMON);
}

void cli_print_man(FILE *out)
{
    fprintf(
        out,
        ".TH RUKUN 1 \"\" \"rukun %s\" \"User Commands\"\n"
        ".SH NAME\nrukun \\- command\\-line client for Rukun locks, queues and caches\n"
        ".SH SYNOPSIS\n.B rukun\n"
        ".I COMMAND\n[\\fIARGUMENT\\fR ...] [\\fIOPTION\\fR ...]\n"
        ".SH DESCRIPTION\n"
        "rukun uses locks, queues and caches from a shell, and administers a cluster.\n",
        rukun_version());
    for (const char *const *at = manual_introduction; *at != NULL; at++)
        print_line(out, ".PP\n", *at);
    fprintf(out, ".SH GLOBAL OPTIONS\n");
    print_options(out, NULL, CLI_COMMON);
    fprintf(out, ".SH COMMANDS\n");
    for (const struct cli_command *at = NULL; (at = cli_command_next(at)) != NULL;)
        print_command(out, at);
    fprintf(out, ".SH EXIT STATUS\n");
    print_entries(out, manual_exit_codes);
    fprintf(out, ".SH ENVIRONMENT\n");
    print_entries(out, manual_variables);
    fprintf(out, ".PP\nrukun sets these variables for the command that it runs:\n");
    print_entries(out, manual_command_variables);
    fprintf(out, ".SH SEE ALSO\n.BR rukund (8)\n");
}
