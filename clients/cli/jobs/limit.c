/* limit.c - rukun limit ... and rukun quota ... */
#include "cli/cli.h"

#include "cli/terminal/progress.h"

static int limit_take(struct cli *cli)
{
    if (!CLI_HAS(cli, RATE))
        return cli_misuse("limit take needs --rate, such as --rate 100 --per 1m");
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    rukun_limit_opts opts;
    rukun_limit_opts_init(&opts);
    opts.rate = cli->rate;
    opts.burst = cli->burst;
    if (CLI_HAS(cli, PER)) opts.per_ms = cli->per_ms;
    if (CLI_HAS(cli, COST)) opts.cost = cli->cost;
    if (CLI_HAS(cli, WAIT)) opts.wait_ms = cli->wait_ms;
    rukun_error err;
    rukun_error_init(&err);
    rukun_limit_result result;
    if (!cli->is_quiet) progress_begin("waiting for the rate limiter");
    rukun_status status =
        rukun_limit_take(cli->client, cli->arguments[0], &opts, &result, &err);
    progress_end();
    if (status != RUKUN_OK) return cli_fail(&err);
    char text[128];
    int size = snprintf(
        text, sizeof(text), "{\"allowed\":%s,\"remaining\":%llu,\"retry_after_ms\":%llu}",
        result.allowed ? "true" : "false", (unsigned long long)result.remaining,
        (unsigned long long)result.retry_after_ms);
    if (!cli->is_quiet) cli_print(cli, "limit.take", text, (size_t)size);
    return result.allowed ? EXIT_DONE : EXIT_BUSY;
}

static int quota_set(struct cli *cli)
{
    if (!CLI_HAS(cli, BYTES_MAX) && !CLI_HAS(cli, OBJECTS_MAX))
        return cli_misuse("quota set needs --size-max, --objects-max or both");
    struct cli_field fields[] = {{"prefix", cli->arguments[0], 0, false},
                                 {"bytes_max", NULL, cli->bytes_max, false},
                                 {"objects_max", NULL, cli->objects_max, false}};
    return cli_call_with(cli, "quota.set", fields, 3);
}

static int quota_list(struct cli *cli)
{
    struct cli_field fields[] = {{"prefix", cli->prefix, 0, false},
                                 {"limit", NULL, cli->limit, false},
                                 {"after", cli->after, 0, false}};
    return cli_call_with(cli, "quota.list", fields, 3);
}

static int quota_delete(struct cli *cli)
{
    struct cli_field prefix = {"prefix", cli->arguments[0], 0, false};
    return cli_call_with(cli, "quota.delete", &prefix, 1);
}

const struct cli_command cli_limit_commands[] = {
    {"limit", "take", "NAME --rate N", "take tokens from a rate limiter",
     CLI_BIT(RATE) | CLI_BIT(PER) | CLI_BIT(BURST) | CLI_BIT(COST) | CLI_BIT(WAIT) |
         CLI_BIT(QUIET),
     1, 1, false, limit_take},
    {NULL, NULL, NULL, NULL, 0, 0, 0, false, NULL},
};

const struct cli_command cli_quota_commands[] = {
    {"quota", "set", "PREFIX", "limit what the names under a prefix may hold",
     CLI_BIT(BYTES_MAX) | CLI_BIT(OBJECTS_MAX), 1, 1, false, quota_set},
    {"quota", "list", "", "list quotas and their usage",
     CLI_BIT(PREFIX) | CLI_BIT(LIMIT) | CLI_BIT(AFTER), 0, 0, false, quota_list},
    {"quota", "delete", "PREFIX", "delete a quota", 0, 1, 1, false, quota_delete},
    {NULL, NULL, NULL, NULL, 0, 0, 0, false, NULL},
};
