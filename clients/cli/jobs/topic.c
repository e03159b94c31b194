/* topic.c - rukun queue configure, queue subscribe, and queue ack --publish. */
#include "cli/cli.h"

#include <jansson.h>
#include <stdlib.h>

#include "base/secrets/stderr.h"
#include "base/text/units.h"

/* RUKUN_UNCHANGED is a number that can be typed. The next lower one is out of range too. */
static void set(uint64_t *setting, bool is_given, uint64_t value)
{
    if (is_given) *setting = value != RUKUN_UNCHANGED ? value : value - 1;
}

int cli_queue_configure(struct cli *cli)
{
    if ((cli->given & CLI_TOPIC_SETTINGS) == 0)
        return cli_misuse("no setting was given; see rukun queue configure --help, or show "
                          "the settings with rukun queue info");
    rukun_topic_opts opts;
    rukun_topic_opts_init(&opts);
    if (cli->keep != NULL && rk_duration_parse(&cli->keep_ms, cli->keep, 1000) != RK_OK) {
        fprintf(rk_stderr(),
                "rukun: invalid value for --keep: expected a duration such as 1h\n");
        return EXIT_USAGE;
    }
#define SET(FIELD, name, ...) set(&opts.name, CLI_HAS(cli, FIELD), cli->name);
    RK_TOPIC_SETTINGS(SET)
    if (CLI_HAS(cli, RETRY_JITTER_MS) && cli->retry_jitter_ms == 0)
        opts.retry_jitter_ms = RUKUN_JITTER_OFF;
    if ((CLI_HAS(cli, RATE_PERIOD_MS) && cli->rate_period_ms == 0) ||
        (CLI_HAS(cli, TENANT_RATE_PERIOD_MS) && cli->tenant_rate_period_ms == 0))
        return cli_misuse("the period of a rate must be between 1s and 1d");
    opts.dead_topic = cli->dead_topic;
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    rukun_status status =
        rukun_queue_configure(cli->client, cli->arguments[0], &opts, &err);
    return cli_report(cli, "queue.configure", status, &err);
}

/* A name that is repeated matches any of its values. NULL: out of memory. */
static char *filter_of(const struct cli_pairs *headers)
{
    json_t *filter = json_object();
    bool is_valid = true;
    for (const rukun_header *at = headers->items; is_valid && at->name != NULL; at++) {
        json_t *known = json_object_get(filter, at->name), *value = json_string(at->value);
        if (json_is_array(known))
            is_valid = json_array_append_new(known, value) == 0;
        else
            is_valid = json_object_set_new(filter, at->name,
                                           known != NULL ? json_pack("[O,o]", known, value)
                                                         : value) == 0;
    }
    char *text = is_valid ? json_dumps(filter, JSON_COMPACT) : NULL;
    json_decref(filter);
    return text;
}

int cli_queue_subscribe(struct cli *cli)
{
    bool has_headers = CLI_HAS(cli, HEADER);
    if (has_headers && cli->filter != NULL)
        return cli_misuse("give either --header or --filter, not both");
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    char *filter = has_headers ? filter_of(&cli->headers) : NULL;
    if (has_headers && filter == NULL) return EXIT_ERROR;
    rukun_error err;
    rukun_error_init(&err);
    rukun_status status =
        (CLI_HAS(cli, FORCE) ? rukun_queue_force_subscribe : rukun_queue_subscribe)(
            cli->client, cli->arguments[0], cli->arguments[1],
            has_headers ? filter : cli->filter, &err);
    free(filter);
    return cli_report(cli, "queue.subscribe", status, &err);
}

static int ack(struct cli *cli, const rukun_follow_up *follow_ups)
{
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    rukun_status status =
        rukun_queue_ack_publish(cli->client, cli->arguments[0], NULL, follow_ups,
                                (size_t)cli->follow_ups.count, &err);
    if (status != RUKUN_OK) code = cli_fail(&err);
    cli_print_object(cli, json_pack("{s:s, s:b, s:s*}", "id", cli->arguments[0], "ack",
                                    status == RUKUN_OK, "code",
                                    status == RUKUN_OK ? NULL : rukun_status_name(status)));
    return code;
}

int cli_queue_ack_publish(struct cli *cli)
{
    if (cli->argument_count > 1)
        return cli_misuse("--publish needs exactly one delivery ID");
    rukun_follow_up items[CLI_PAIRS_MAX];
    struct rk_buf values[CLI_PAIRS_MAX];
    rukun_publish_opts opts;
    cli_publish_opts(&opts, cli);
    int code = EXIT_DONE, count = 0;
    for (; code == EXIT_DONE && count < cli->follow_ups.count; count++) {
        const rukun_header *pair = &cli->follow_ups.items[count];
        struct rk_buf *value = &values[count];
        rukun_encoding encoding = RUKUN_JSON;
        rk_buf_init(value);
        code =
            cli_take(value, &encoding, cli, rk_slice_of_string(pair->value), "--publish");
        items[count] =
            (rukun_follow_up){pair->name, {value->data, value->size, encoding}, &opts};
    }
    if (code == EXIT_DONE) code = ack(cli, items);
    while (count > 0)
        rk_buf_fini(&values[--count]);
    return code;
}
