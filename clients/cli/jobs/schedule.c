/* schedule.c - rukun schedule ... */
#include "cli/cli.h"

#include <string.h>

static void opts_fill(rukun_schedule_opts *opts, const struct cli *cli)
{
    rukun_schedule_opts_init(opts);
    opts->cron = cli->cron;
    opts->every_ms = cli->every_ms;
    opts->timezone = cli->timezone;
    if (cli->missed != NULL && strcmp(cli->missed, "skip") == 0)
        opts->missed = RUKUN_MISSED_SKIP;
    if (cli->missed != NULL && strcmp(cli->missed, "all") == 0)
        opts->missed = RUKUN_MISSED_ALL;
    opts->overlap = cli->is_no_overlap ? RUKUN_OVERLAP_SKIP : RUKUN_OVERLAP_ALLOW;
    opts->headers = cli->headers.items;
    opts->group = cli->group;
    opts->tenant = cli->tenant;
    opts->ttl_ms = cli->ttl_ms;
    opts->priority = cli->priority;
}

static int save(struct cli *cli, const rukun_message *message)
{
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    rukun_schedule_opts opts;
    opts_fill(&opts, cli);
    rukun_error err;
    rukun_error_init(&err);
    uint64_t next_at_ms = 0;
    rukun_status status =
        rukun_schedule_set(cli->client, cli->arguments[0], cli->arguments[1], message,
                           &opts, &next_at_ms, &err);
    if (status != RUKUN_OK || next_at_ms == 0)
        return cli_report(cli, "schedule.set", status, &err);
    char text[64];
    int size = snprintf(text, sizeof(text), "{\"ok\":true,\"next_at\":%llu}",
                        (unsigned long long)next_at_ms);
    cli_print(cli, "schedule.set", text, (size_t)size);
    return EXIT_DONE;
}

static int schedule_set(struct cli *cli)
{
    if (CLI_HAS(cli, CRON) == CLI_HAS(cli, EVERY))
        return cli_misuse("give either --cron, such as --cron '0 3 * * *', or --every, "
                          "such as --every 5m");
    if (CLI_HAS(cli, EVERY) && cli->every_ms == 0)
        return cli_misuse("--every must be longer than 0, such as --every 5m");
    bool has_value = cli->argument_count > 2 || cli->file != NULL;
    if (!has_value && (cli->is_text || cli->is_raw))
        return cli_misuse("--text and --raw need a VALUE or --file");
    if (!has_value) return save(cli, NULL);
    struct rk_buf data;
    rukun_encoding encoding = RUKUN_JSON;
    rk_buf_init(&data);
    int code = cli_value(&data, &encoding, cli, 2);
    if (code == EXIT_DONE)
        code = save(cli, &(rukun_message){data.data, data.size, encoding});
    rk_buf_fini(&data);
    return code;
}

static int schedule_list(struct cli *cli)
{
    struct cli_field fields[] = {{"prefix", cli->prefix, 0, false},
                                 {"limit", NULL, cli->limit, false},
                                 {"after", cli->after, 0, false}};
    return cli_call_with(cli, "schedule.list", fields, 3);
}

static int schedule_pause(struct cli *cli)
{
    struct cli_field name = {"name", cli->arguments[0], 0, false};
    return cli_call_with(cli, "schedule.pause", &name, 1);
}

static int schedule_resume(struct cli *cli)
{
    struct cli_field name = {"name", cli->arguments[0], 0, false};
    return cli_call_with(cli, "schedule.resume", &name, 1);
}

static int schedule_run(struct cli *cli)
{
    struct cli_field name = {"name", cli->arguments[0], 0, false};
    return cli_call_with(cli, "schedule.run", &name, 1);
}

static int schedule_delete(struct cli *cli)
{
    struct cli_field name = {"name", cli->arguments[0], 0, false};
    return cli_call_with(cli, "schedule.delete", &name, 1);
}

const struct cli_command cli_schedule_commands[] = {
    {"schedule", "set", "NAME TOPIC [VALUE]", "create or replace a schedule",
     CLI_BIT(CRON) | CLI_BIT(EVERY) | CLI_BIT(TIMEZONE) | CLI_BIT(MISSED) |
         CLI_BIT(NO_OVERLAP) | CLI_BIT(FILE) | CLI_BIT(TEXT) | CLI_BIT(RAW) |
         CLI_BIT(PRIORITY) | CLI_BIT(TTL_MS) | CLI_BIT(GROUP) | CLI_BIT(TENANT) |
         CLI_BIT(HEADER),
     2, 3, false, schedule_set},
    {"schedule", "list", "", "list schedules and their next firing times",
     CLI_BIT(PREFIX) | CLI_BIT(LIMIT) | CLI_BIT(AFTER), 0, 0, false, schedule_list},
    {"schedule", "pause", "NAME", "stop a schedule from firing", 0, 1, 1, false,
     schedule_pause},
    {"schedule", "resume", "NAME", "resume a paused schedule", 0, 1, 1, false,
     schedule_resume},
    {"schedule", "run", "NAME", "publish the message of a schedule now", 0, 1, 1, false,
     schedule_run},
    {"schedule", "delete", "NAME", "delete a schedule", 0, 1, 1, false, schedule_delete},
    {NULL, NULL, NULL, NULL, 0, 0, 0, false, NULL},
};
