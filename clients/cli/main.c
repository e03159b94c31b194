/* main.c - the command-line tool: the way to the commands. */
#include "cli.h"

#include <errno.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/commit.h"
#include "base/text/near.h"
#include "base/secrets/stderr.h"
#include "cli/process/spawn.h"

enum { GRACE_MS = 5000 };

static int completion(struct cli *cli)
{
    if (cli_print_completion(stdout, cli->arguments[0])) return EXIT_DONE;
    fprintf(rk_stderr(),
            "rukun: unsupported shell: completions exist for bash, zsh and fish\n");
    return EXIT_USAGE;
}

static int man(struct cli *cli)
{
    if (cli->is_markdown)
        cli_print_markdown(stdout);
    else
        cli_print_man(stdout);
    return EXIT_DONE;
}

const struct cli_command cli_other_commands[] = {
    {"audit", "", "", "show the audit log, newest first",
     CLI_COMMON | CLI_BIT(PREFIX) | CLI_BIT(LIMIT) | CLI_BIT(AFTER), 0, 0, false,
     cli_audit},
    {"call", "", "OPERATION JSON", "call any API operation", CLI_COMMON, 2, 2, false,
     cli_call_any},
    {"top", "", "", "show live statistics of nodes, queues, locks and caches",
     CLI_COMMON | CLI_BIT(EVERY) | CLI_BIT(ONCE), 0, 0, false, cli_top},
    {"doctor", "", "", "check every node and suggest fixes for problems",
     CLI_COMMON | CLI_BIT(QUIET), 0, 0, false, cli_doctor},
    {"bench", "", "", "measure throughput and latency",
     CLI_COMMON | CLI_BIT(CALLERS) | CLI_BIT(FOR), 0, 0, false, cli_bench},
    {"migrate", "",
     "FILE|URL --to URL|FILE [--definitions FILE | --drop-definitions] [OPTION ...]",
     "copy queues and caches between storage engines", 0, 0, 0, false, NULL},
    {"completion", "", "bash|zsh|fish", "print a shell completion script", 0, 1, 1, false,
     completion},
    {"man", "", "", "print the man page", CLI_BIT(MARKDOWN), 0, 0, false, man},
    {NULL, NULL, NULL, NULL, 0, 0, 0, false, NULL},
};

const struct cli_command *cli_command_next(const struct cli_command *command)
{
    static const struct cli_command *const tables[] = {
        cli_lock_commands,     cli_queue_commands,   cli_jobset_commands,
        cli_schedule_commands, cli_limit_commands,   cli_quota_commands,
        cli_cache_commands,    cli_cluster_commands, cli_snapshot_commands,
        cli_certs_commands,    cli_token_commands,   cli_role_commands,
        cli_other_commands,
    };
    enum { TABLES = sizeof(tables) / sizeof(tables[0]) };
    if (command == NULL) return tables[0];
    if (command[1].area != NULL) return command + 1;
    for (size_t i = 0; i + 1 < TABLES; i++)
        if (strcmp(tables[i]->area, command->area) == 0) return tables[i + 1];
    return NULL;
}

const char *cli_command_alias(const struct cli_command *command)
{
    bool is_add = strcmp(command->area, "cache") == 0 && strcmp(command->verb, "add") == 0;
    return is_add ? "incr" : NULL;
}

const struct cli_command *cli_command_find(const char *area, const char *verb)
{
    const struct cli_command *at = NULL;
    while ((at = cli_command_next(at)) != NULL) {
        const char *alias = cli_command_alias(at);
        if (strcmp(at->area, area) != 0) continue;
        if (strcmp(at->verb, verb) == 0 || (alias != NULL && strcmp(alias, verb) == 0))
            break;
    }
    return at;
}

/* Without a command to run, "--" only ends the options: what follows are arguments. */
static void take_rest(struct cli *cli)
{
    for (char **at = cli->command; at != NULL && *at != NULL; at++)
        cli->arguments[cli->argument_count++] = *at;
    cli->command = NULL;
}

/* What other tools call it. */
static const char *verb_here(const char *verb)
{
    static const char *const words[][2] = {
        {"set", "put"},         {"add", "publish"},     {"del", "delete"},
        {"rm", "delete"},       {"remove", "delete"},   {"incr", "add"},
        {"push", "publish"},    {"send", "publish"},    {"enqueue", "publish"},
        {"pop", "consume"},     {"receive", "consume"}, {"dequeue", "consume"},
        {"reserve", "consume"}, {"get", "consume"},     {"ls", "list"},
        {"show", "info"},       {"status", "info"},     {"unlock", "break"},
        {"acquire", "run"},     {"length", "info"},     {"size", "info"},
        {"members", "info"},    {"nodes", "info"},      {"backup", "save"},
    };
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        if (strcmp(words[i][0], verb) == 0) return words[i][1];
    return NULL;
}

static int refuse_unknown(const char *area, const char *verb)
{
    const struct cli_command *near = NULL, *at = NULL;
    uint32_t least = RK_NEAR_NONE;
    char typed[128], name[128];
    (void)snprintf(typed, sizeof(typed), "%s %s", area, verb);
    while ((at = cli_command_next(at)) != NULL) {
        (void)snprintf(name, sizeof(name), "%s %s", at->area, at->verb);
        uint32_t far =
            rk_near_distance(rk_slice_of_string(typed), rk_slice_of_string(name));
        if (far >= least) continue;
        least = far;
        near = at;
    }
    const char *here = verb_here(verb), *blank = verb[0] != '\0' ? " " : "";
    if (here != NULL && cli_command_find(area, here) != NULL)
        near = cli_command_find(area, here);
    if (strcmp(area, "backup") == 0 || strcmp(area, "restore") == 0) {
        near = cli_command_find("snapshot", area[0] == 'r' ? area : verb);
        if (near == NULL) near = cli_command_find("snapshot", "save");
    }
    fprintf(rk_stderr(), "rukun: unknown command \"%s%s%s\"; ", area, blank, verb);
    if (near != NULL)
        fprintf(rk_stderr(), "did you mean %s%s%s?\n", near->area,
                near->verb[0] != '\0' ? " " : "", near->verb);
    else
        fprintf(rk_stderr(), "see rukun --help\n");
    return EXIT_USAGE;
}

static int help(const struct cli *cli)
{
    const char *area = cli->argument_count > 0 ? cli->arguments[0] : NULL;
    const char *verb = cli->argument_count > 1 ? cli->arguments[1] : NULL;
    if (area != NULL && cli_command_find(area, "") != NULL) verb = "";
    if (cli_print_help(stdout, area, verb)) return EXIT_DONE;
    return refuse_unknown(area, verb != NULL ? verb : "");
}

static int dispatch(struct cli *cli)
{
    if (cli->is_help) return help(cli);
    int words = 1;
    const struct cli_command *command =
        cli->argument_count > 0 ? cli_command_find(cli->arguments[0], "") : NULL;
    if (command == NULL && cli->argument_count < 2) {
        const char *area = cli->argument_count > 0 ? cli->arguments[0] : NULL;
        return cli_print_help(rk_stderr(), area, NULL) ? EXIT_USAGE
                                                       : refuse_unknown(area, "");
    }
    if (command == NULL) {
        command = cli_command_find(cli->arguments[0], cli->arguments[1]);
        words = 2;
    }
    if (command == NULL || command->run == NULL) {
        return refuse_unknown(cli->arguments[0],
                              cli->argument_count > 1 ? cli->arguments[1] : "");
    }
    cli->arguments += words;
    cli->argument_count -= words;
    if (!command->needs_command) take_rest(cli);
    if (cli->argument_count < command->argument_min ||
        cli->argument_count > command->argument_max ||
        (command->needs_command && cli->command == NULL)) {
        if (cli->argument_count > command->argument_max)
            fprintf(rk_stderr(), "rukun: too many arguments; %s\n",
                    command->needs_command && cli->command == NULL
                        ? "put -- before the command to run"
                        : "quote an argument that contains spaces");
        cli_print_usage(rk_stderr(), command);
        return EXIT_USAGE;
    }
    cli->accepted = command->options;
    int code = cli_check(cli, command);
    return code == EXIT_DONE ? command->run(cli) : code;
}

/* What was printed is to be where it was sent, a file on a full disk, say. */
static int end(int code)
{
    errno = 0;
    if (fflush(stdout) == 0 && !ferror(stdout)) return code;
    fprintf(rk_stderr(), "rukun: cannot write to standard output%s%s\n",
            errno != 0 ? ": " : "", errno != 0 ? strerror(errno) : "");
    return code == EXIT_DONE ? EXIT_ERROR : code;
}

/* The number of words at the start that spell "-o FORMAT". */
static int output_words(int count, char **words)
{
    if (count > 1 && (strcmp(words[0], "-o") == 0 || strcmp(words[0], "--output") == 0))
        return 2;
    return count > 0 &&
           (strncmp(words[0], "-o=", 3) == 0 || strncmp(words[0], "--output=", 9) == 0);
}

static bool is_json_at(int count, char **words)
{
    int size = output_words(count, words);
    return size > 0 &&
           strcmp(size == 2 ? words[1] : strchr(words[0], '=') + 1, "json") == 0;
}

/* rukund parses the options of migrate. A leading "-o json" is moved behind the verb. */
static int migrate(int count, char **words, int verb_at)
{
    static char option[] = "-o", format[] = "json";
    if (!is_json_at(count, words))
        return cli_migrate(count - verb_at - 1, words + verb_at + 1);
    words[verb_at - 1] = option;
    words[verb_at] = format;
    return cli_migrate(count - verb_at + 1, words + verb_at - 1);
}

static int run(int argc, char **argv)
{
    struct cli cli;
    memset(&cli, 0, sizeof(cli));
    cli.grace_ms = GRACE_MS;
    cli.wait_ms = RUKUN_WAIT_FOREVER;
    int at = 1 + output_words(argc - 1, argv + 1);
    const char *first = at < argc ? argv[at] : "",
               *second = at + 1 < argc ? argv[at + 1] : "";
    if (strcmp(first, "--version") == 0 || strcmp(first, "-V") == 0 ||
        strcmp(first, "version") == 0) {
        bool is_json = is_json_at(argc - 1, argv + 1) || is_json_at(argc - 2, argv + 2);
        printf(is_json ? "{\"version\":\"%s\",\"commit\":\"%s\"}\n"
                       : "rukun %s (commit %s)\n",
               rukun_version(), rk_commit);
        return EXIT_DONE;
    }
    bool is_help = argc > 1 && strcmp(argv[1], "help") == 0;
    if (strcmp(first, "migrate") == 0 && strcmp(second, "--help") != 0 &&
        strcmp(second, "-h") != 0)
        return migrate(argc - 1, argv + 1, at - 1);
    int code = cli_parse(&cli, argc - 1 - is_help, argv + 1 + is_help);
    if (is_help) cli.is_help = true;
    if (code == EXIT_DONE) code = dispatch(&cli);
    rukun_client_free(cli.client);
    free(cli.tags.items);
    return code;
}

int main(int argc, char **argv)
{
    cli_mask_errors(argc, argv);
    spawn_init();
    (void)setlocale(LC_CTYPE, "C.UTF-8"); /* names are that, whatever is set */
    return spawn_exit(end(run(argc, argv)));
}
