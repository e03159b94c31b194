/* check.c - rejects a command line of which a part would be ignored or dropped. */
#include "cli.h"

#include <string.h>

#include "base/secrets/stderr.h"
#include "manual.h"

int cli_check_options(const struct cli *cli, cli_option_set accepted, const char *subject)
{
    int code = EXIT_DONE;
    for (int id = 0; id < CLI_OPTIONS; id++) {
        if (!cli_has_option(cli->given & ~(accepted | CLI_COMMON), id)) continue;
        fprintf(rk_stderr(), "rukun: %s has no option %.*s; see its --help\n", subject,
                (int)strcspn(cli->typed[id], "="), cli->typed[id]);
        code = EXIT_USAGE;
    }
    return code;
}

/* A path can be any bytes. So can a value with --raw, and value.c checks the others. */
static bool may_be_bytes(const struct cli_command *command, int index)
{
    const char *word = command->arguments;
    for (; index > 0; index--) {
        word += strcspn(word, " ");
        word += strspn(word, " ");
    }
    struct rk_slice name = rk_slice_of(word, strcspn(word, " "));
    return rk_slice_is_equal(name, RK_SLICE_LITERAL("FILE")) ||
           rk_slice_is_equal(name, RK_SLICE_LITERAL("[VALUE]"));
}

/* librukun would take these values for "not given", as from an unset shell variable. */
static const char *unset_value(const struct cli *cli, const char *name)
{
    if (CLI_HAS(cli, CACHE) && cli->cache[0] == '\0') return "--cache must not be empty";
    bool is_setting = strstr(name, "configure") != NULL;
    return CLI_HAS(cli, TTL_MS) && cli->ttl_ms == 0 && !is_setting ? "--ttl must be above 0"
                                                                   : NULL;
}

int cli_check(const struct cli *cli, const struct cli_command *command)
{
    char name[MANUAL_NAME_SIZE];
    manual_name(name, command);
    for (int i = 0; i < cli->argument_count; i++) {
        if (may_be_bytes(command, i) ||
            rk_slice_is_utf8(rk_slice_of_string(cli->arguments[i])))
            continue;
        fprintf(rk_stderr(), "rukun: argument %d of %s is not valid UTF-8\n", i + 1, name);
        return EXIT_USAGE;
    }
    int code = cli_check_options(cli, command->options, name);
    const char *problem = code == EXIT_DONE ? unset_value(cli, name) : NULL;
    if (problem == NULL) return code;
    fprintf(rk_stderr(), "rukun: %s; omit the option for the default\n", problem);
    return EXIT_USAGE;
}
