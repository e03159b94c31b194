/* queue.c - rukun queue ... */
#include "cli.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/secrets/stderr.h"
#include "cli/terminal/progress.h"
#include "cli/terminal/screen.h"

enum { REDRIVE_IDS_MAX = 1000 };

void cli_publish_opts(rukun_publish_opts *opts, const struct cli *cli)
{
    rukun_publish_opts_init(opts);
    opts->publish_id = cli->publish_id;
    opts->group = cli->group;
    opts->delay_ms = cli->delay_ms;
    opts->ttl_ms = cli->ttl_ms;
    opts->priority = cli->priority;
    opts->tenant = cli->tenant;
    opts->headers = cli->headers.items;
    opts->unique = cli->unique;
    opts->replace = cli->replaces;
    opts->delay_max_ms = cli->delay_max_ms;
}

int cli_check_unique(const struct cli *cli)
{
    if (cli->unique != NULL && cli->unique[0] == '\0')
        return cli_misuse("--unique must not be empty");
    if (cli->replaces && cli->unique == NULL) return cli_misuse("--replace needs --unique");
    if (CLI_HAS(cli, DELAY_MAX) && (!cli->replaces || cli->delay_max_ms == 0))
        return cli_misuse("--delay-max needs --replace, and must be greater than 0");
    return EXIT_DONE;
}

static int queue_publish(struct cli *cli)
{
    if (cli->is_lines && cli->reports_duplicate)
        return cli_misuse("--report-duplicate cannot be combined with --lines");
    if (cli->is_lines && cli->unique != NULL)
        return cli_misuse("--unique cannot be combined with --lines");
    if (cli_check_unique(cli) != EXIT_DONE) return EXIT_USAGE;
    if (cli->is_lines) return cli_publish_lines(cli);
    struct rk_buf data;
    rukun_encoding encoding = RUKUN_JSON;
    rk_buf_init(&data);
    int code = cli_value(&data, &encoding, cli, 1);
    rukun_client *client = code == EXIT_DONE ? cli_client(cli, &code) : NULL;
    if (client == NULL) {
        rk_buf_fini(&data);
        return code;
    }
    rukun_publish_opts opts;
    cli_publish_opts(&opts, cli);
    rukun_message message = {data.data, data.size, encoding};
    char id[RUKUN_ID_SIZE];
    rukun_error err;
    rukun_error_init(&err);
    static const char *const outcomes[] = {
        "new", [RUKUN_DUPLICATE] = "duplicate", [RUKUN_REPLACED] = "replaced"};
    int duplicate = 0;
    if (rukun_queue_publish_detailed(client, cli->arguments[0], &message, &opts, id,
                                     cli->reports_duplicate ? &duplicate : NULL,
                                     &err) != RUKUN_OK)
        code = cli_fail(&err);
    else if (cli->reports_duplicate && cli->is_json)
        printf("{\"id\":\"%s\",\"duplicate\":%s%s}\n", id,
               duplicate == RUKUN_DUPLICATE ? "true" : "false",
               duplicate == RUKUN_REPLACED ? ",\"replaced\":true" : "");
    else if (cli->reports_duplicate)
        printf("%s %s\n", id, outcomes[duplicate]);
    else
        printf(cli->is_json ? "{\"id\":\"%s\"}\n" : "%s\n", id);
    rk_buf_fini(&data);
    return code;
}

rukun_status cli_consume(rukun_deliveries **out, const struct cli *cli,
                         rukun_consume_opts opts, rukun_error *err)
{
    const char *topics[CLI_TOPICS_MAX + 1] = {NULL};
    opts.consumer = cli->consumer;
    if (cli->argument_count == 1)
        return rukun_queue_consume(out, cli->client, cli->arguments[0], &opts, err);
    for (int i = 0; i < cli->argument_count; i++)
        topics[i] = cli->arguments[i];
    opts.topics = topics;
    if (cli->order != NULL && strcmp(cli->order, "round_robin") == 0)
        opts.order = RUKUN_ORDER_ROUND_ROBIN;
    if (cli->order != NULL && strcmp(cli->order, "rotate") == 0)
        opts.order = RUKUN_ORDER_ROTATE;
    return rukun_queue_consume(out, cli->client, NULL, &opts, err);
}

/* The members of a delivery other than its data. */
static json_t *delivery_members(const rukun_deliveries *deliveries, size_t index)
{
    json_t *members =
        json_pack("{s:s, s:s, s:I}", "id", rukun_delivery_id(deliveries, index),
                  "message_id", rukun_delivery_message_id(deliveries, index), "attempt",
                  (json_int_t)rukun_delivery_attempt(deliveries, index));
    int priority = rukun_delivery_priority(deliveries, index);
    const char *group = rukun_delivery_group(deliveries, index), *name;
    if (priority != 0) json_object_set_new(members, "priority", json_integer(priority));
    if (group != NULL) json_object_set_new(members, "group", json_string(group));
    const char *tenant = rukun_delivery_tenant(deliveries, index);
    if (tenant != NULL) json_object_set_new(members, "tenant", json_string(tenant));
    json_t *headers = json_object();
    for (size_t at = 0; (name = rukun_delivery_header_name(deliveries, index, at)) != NULL;
         at++)
        json_object_set_new(
            headers, name, json_string(rukun_delivery_header_value(deliveries, index, at)));
    if (json_object_size(headers) > 0) json_object_set(members, "headers", headers);
    json_decref(headers);
    return members;
}

/* As queue.consume returns it. The data bypasses jansson, which would round its numbers. */
static void print_json(const rukun_deliveries *deliveries, size_t index, const char *topic)
{
    size_t size = 0;
    const void *data = rukun_delivery_data(deliveries, index, &size);
    bool is_json = rukun_delivery_encoding(deliveries, index) == RUKUN_JSON;
    json_t *members = delivery_members(deliveries, index);
    if (topic != NULL) json_object_set_new(members, "topic", json_string(topic));
    printf("{");
    char *text = json_dumps(members, JSON_COMPACT | JSON_EMBED);
    if (text != NULL) {
        screen_write(text, strlen(text));
        printf(",");
    }
    free(text);
    json_decref(members);
    if (rukun_delivery_encoding(deliveries, index) == RUKUN_MSGPACK)
        printf("\"encoding\":\"msgpack\",");
    printf(is_json ? "\"message\":" : "\"message_base64\":\"");
    if (is_json)
        screen_write(data, size);
    else
        cli_print_base64(data, size);
    printf(is_json ? "}" : "\"}");
}

/* Prints deliveries, one a line: id, tab, data. They are to be acknowledged by `queue ack`.
 */
static int queue_consume(struct cli *cli)
{
    int code = EXIT_DONE;
    rukun_client *client = cli_client(cli, &code);
    if (client == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    rukun_deliveries *deliveries = NULL;
    rukun_consume_opts opts;
    rukun_consume_opts_init(&opts);
    opts.wait_ms = CLI_HAS(cli, WAIT) ? cli->wait_ms : 0;
    opts.visibility_ms = cli->visibility_ms;
    if (cli->limit != 0)
        opts.max = cli->limit < UINT32_MAX ? (uint32_t)cli->limit : UINT32_MAX;
    progress_begin("waiting for a message");
    rukun_status status = cli_consume(&deliveries, cli, opts, &err);
    progress_end();
    if (status != RUKUN_OK) return cli_fail(&err);
    size_t count = rukun_deliveries_count(deliveries);
    for (size_t i = 0; i < count; i++) {
        size_t size = 0;
        const void *data = rukun_delivery_data(deliveries, i, &size);
        const char *topic =
            cli->argument_count > 1 ? rukun_delivery_topic(deliveries, i) : NULL;
        if (cli->is_json) {
            print_json(deliveries, i, topic);
        } else {
            printf("%s\t", rukun_delivery_id(deliveries, i));
            if (topic != NULL) {
                screen_write_name(topic);
                printf("\t");
            }
            screen_write(data, size);
        }
        printf("\n");
    }
    rukun_deliveries_free(deliveries);
    if (count == 0 && isatty(STDERR_FILENO))
        fprintf(rk_stderr(), "rukun: no messages are ready in topic \"%s\"%s\n",
                cli->arguments[0], cli->argument_count > 1 ? " or the others" : "");
    return count > 0 ? EXIT_DONE : EXIT_BUSY;
}

static int queue_settle(struct cli *cli, bool is_ack)
{
    int code = EXIT_DONE;
    rukun_client *client = cli_client(cli, &code);
    if (client == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    for (int i = 0; i < cli->argument_count; i++) {
        rukun_status status =
            is_ack
                ? rukun_queue_ack(client, cli->arguments[i], &err)
                : rukun_queue_nack(client, cli->arguments[i],
                                   CLI_HAS(cli, DELAY) ? cli->delay_ms : RUKUN_WAIT_FOREVER,
                                   &err);
        if (status != RUKUN_OK) code = cli_fail(&err);
        /* Like an item of `results` in the API. */
        cli_print_object(cli,
                         json_pack("{s:s, s:b, s:s*}", "id", cli->arguments[i],
                                   is_ack ? "ack" : "ok", status == RUKUN_OK, "code",
                                   status == RUKUN_OK ? NULL : rukun_status_name(status)));
    }
    return code;
}

static int queue_ack(struct cli *cli)
{
    if (CLI_HAS(cli, PUBLISH) && cli_check_unique(cli) != EXIT_DONE) return EXIT_USAGE;
    if (CLI_HAS(cli, PUBLISH)) return cli_queue_ack_publish(cli);
    int code = cli_check_options(cli, 0, "queue ack without --publish");
    return code == EXIT_DONE ? queue_settle(cli, true) : code;
}

static int queue_nack(struct cli *cli)
{
    return queue_settle(cli, false);
}

static int call_topic(struct cli *cli, const char *operation, struct cli_field extra)
{
    struct cli_field fields[] = {
        {"topic", cli->argument_count > 0 ? cli->arguments[0] : NULL, 0, false}, extra};
    return cli_call_with(cli, operation, fields, extra.name != NULL ? 2 : 1);
}

static int call_page(struct cli *cli, const char *operation, struct cli_field extra)
{
    struct cli_field fields[] = {
        {"topic", cli->argument_count > 0 ? cli->arguments[0] : NULL, 0, false},
        {"limit", NULL, cli->limit, false},
        {"after", cli->after, 0, false},
        extra};
    return cli_call_with(cli, operation, fields, 4);
}

static int redrive_ids(struct cli *cli)
{
    if (CLI_WANTS_MATCHES(cli) || cli->limit != 0)
        return cli_misuse("IDs cannot be combined with --search, --reason or --limit");
    if (CLI_WANTS_SELECTION(cli))
        return cli_misuse("IDs cannot be combined with --tenant or --group");
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    const char *ids[REDRIVE_IDS_MAX + 1] = {NULL};
    for (int i = 1; i < cli->argument_count; i++)
        ids[i - 1] = cli->arguments[i];
    rukun_redrive_opts opts;
    rukun_redrive_opts_init(&opts);
    opts.to = cli->to;
    opts.ids = ids;
    uint64_t moved = 0;
    rukun_error err;
    rukun_error_init(&err);
    if (rukun_queue_redrive(cli->client, cli->arguments[0], &opts, &moved, &err) !=
        RUKUN_OK)
        return cli_fail(&err);
    cli_print_count(cli, "queue.redrive", (json_int_t)moved);
    return EXIT_DONE;
}

static int queue_info(struct cli *cli)
{
    return call_topic(cli, "queue.info", (struct cli_field){NULL, NULL, 0, false});
}

static int queue_stats(struct cli *cli)
{
    return call_topic(cli, "queue.stats", (struct cli_field){NULL, NULL, 0, false});
}

static int queue_subscriptions(struct cli *cli)
{
    return call_page(cli, "queue.subscriptions", (struct cli_field){NULL, NULL, 0, false});
}

static int queue_outbox(struct cli *cli)
{
    return call_page(cli, "queue.outbox", (struct cli_field){NULL, NULL, 0, false});
}

static int queue_tenants(struct cli *cli)
{
    return cli_queue_call_selected(cli, "queue.tenants");
}

static int queue_controls(struct cli *cli)
{
    if (CLI_WANTS_SELECTION(cli) && cli->after != NULL)
        return cli_misuse("--after cannot be combined with --tenant or --group");
    return cli_queue_call_selected(cli, "queue.controls");
}

static int queue_consumers(struct cli *cli)
{
    return call_topic(cli, "queue.consumers", (struct cli_field){NULL, NULL, 0, false});
}

static int queue_unsubscribe(struct cli *cli)
{
    return call_topic(cli, "queue.unsubscribe",
                      (struct cli_field){"to", cli->arguments[1], 0, false});
}

static int queue_list(struct cli *cli)
{
    return call_page(cli, "queue.list",
                     (struct cli_field){"prefix", cli->prefix, 0, false});
}

static int queue_purge(struct cli *cli)
{
    if (CLI_WANTS_MATCHES(cli)) return cli_queue_purge_matches(cli);
    struct cli_field dead = {"dead", NULL, 0, cli->is_dead};
    return call_topic(cli, "queue.purge", dead);
}

json_t *cli_ask_topic(const struct cli *cli, const char *operation, const char *name,
                      rukun_error *err)
{
    struct cli_field topic = {"topic", name, 0, false};
    char *request = cli_object(&topic, 1);
    json_t *response = request != NULL ? cli_ask(cli, operation, request, err) : NULL;
    free(request);
    return response;
}

/* The response is the same for an empty topic and a missing one, so this asks first. */
static int queue_drop(struct cli *cli)
{
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    if (!cli->is_json)
        json_decref(cli_ask_topic(cli, "queue.info", cli->arguments[0], &err));
    if (err.code == RUKUN_ECONNECT || err.code == RUKUN_EUNAVAILABLE) return cli_fail(&err);
    if (err.code != RUKUN_ENOENT)
        return call_topic(cli, "queue.drop", (struct cli_field){NULL, NULL, 0, false});
    /* The drop is still sent, because it also deletes the job history. */
    json_t *response = cli_ask_topic(cli, "queue.drop", cli->arguments[0], &err);
    if (response == NULL) return cli_fail(&err);
    json_int_t count = json_integer_value(json_object_get(response, "count"));
    json_decref(response);
    char text[64];
    int size = snprintf(text, sizeof(text), "{\"deleted\":%s,\"count\":%lld}",
                        count > 0 ? "true" : "false", (long long)count);
    cli_print(cli, "queue.drop", text, (size_t)size);
    return EXIT_DONE;
}

/* The most dead letters that the topic can have, or -1. Those in a dead_topic count as
 * ordinary messages. */
static json_int_t count_dead(struct cli *cli, rukun_error *err)
{
    const char *name = cli->arguments[0], *suffix = strrchr(name, '/');
    bool is_dead = suffix != NULL && strcmp(suffix, "/dead") == 0;
    char *base = strndup(name, is_dead ? (size_t)(suffix - name) : strlen(name));
    json_t *info = cli_ask_topic(cli, "queue.info", base, err);
    json_int_t dead = info != NULL ? json_integer_value(json_object_get(info, "dead")) : -1;
    if (dead >= 0)
        dead += json_integer_value(json_object_get(info, "ready")) +
                json_integer_value(json_object_get(info, "delayed"));
    json_decref(info);
    free(base);
    return dead;
}

/* Moves one page. The number of messages, or -1. */
static json_int_t redrive_page(bool *has_more, struct cli *cli, json_int_t limit,
                               rukun_error *err)
{
    struct cli_field fields[] = {{"topic", cli->arguments[0], 0, false},
                                 {"to", cli->to, 0, false},
                                 {"limit", NULL, (uint64_t)limit, false}};
    char *request = cli_object(fields, 3);
    json_t *page = request != NULL ? cli_ask(cli, "queue.redrive", request, err) : NULL;
    json_int_t count =
        page != NULL ? json_integer_value(json_object_get(page, "count")) : -1;
    *has_more = count == limit || json_is_true(json_object_get(page, "more"));
    json_decref(page);
    free(request);
    return count;
}

/* Moves at most the number of dead letters that exist at the start, or messages that fail
 * again at once would keep it going forever. */
static int queue_redrive(struct cli *cli)
{
    enum { PAGE = 1000 };
    if (cli->argument_count > 1) return redrive_ids(cli);
    if (CLI_WANTS_MATCHES(cli) || (CLI_WANTS_SELECTION(cli) && cli->limit != 0))
        return cli_queue_redrive_matches(cli);
    if (CLI_WANTS_SELECTION(cli)) return cli_queue_redrive_selection(cli);
    rukun_error err;
    rukun_error_init(&err);
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    json_int_t dead = count_dead(cli, &err), done = 0, asked, moved;
    bool has_more;
    if (cli->limit != 0 && cli->limit < (uint64_t)dead && cli->limit <= INT64_MAX)
        dead = (json_int_t)cli->limit;
    progress_begin("requeuing dead letters");
    /* Also without any: the call says what is wrong with the topic. */
    do {
        asked = dead < 0 || dead - done > PAGE ? PAGE : dead > done ? dead - done : 1;
        moved = redrive_page(&has_more, cli, asked, &err);
        if (moved < 0) break;
        done += moved;
        progress_at((uint64_t)done, (uint64_t)(dead > done ? dead : done), "messages");
    } while (has_more && (dead < 0 || done < dead));
    progress_end();
    if (moved < 0 && !cli_has_no_own_letters(cli, &err)) return cli_fail(&err);
    if (done == 0) cli_tell_dead_topic(cli);
    cli_print_count(cli, "queue.redrive", done);
    return EXIT_DONE;
}

static int queue_discard_lost(struct cli *cli)
{
    rukun_error err;
    rukun_error_init(&err);
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    json_int_t count = 0;
    for (bool has_more = true; has_more;) {
        json_t *page = cli_ask_topic(cli, "queue.discard_lost", cli->arguments[0], &err);
        if (page == NULL) return cli_fail(&err);
        count += json_integer_value(json_object_get(page, "count"));
        has_more = json_is_true(json_object_get(page, "more"));
        json_decref(page);
    }
    cli_print_count(cli, "queue.discard_lost", count);
    return EXIT_DONE;
}

#define DEBOUNCE (CLI_BIT(UNIQUE) | CLI_BIT(REPLACE) | CLI_BIT(DELAY_MAX))

const struct cli_command cli_queue_commands[] = {
    {"queue", "publish", "TOPIC [VALUE]", "publish a message to a topic",
     CLI_BIT(FILE) | CLI_BIT(LINES) | CLI_BIT(TEXT) | CLI_BIT(RAW) | CLI_BIT(PRIORITY) |
         CLI_BIT(DELAY) | CLI_BIT(TTL_MS) | CLI_BIT(GROUP) | CLI_BIT(PUBLISH_ID) |
         CLI_BIT(TENANT) | CLI_BIT(HEADER) | CLI_BIT(QUIET) | CLI_BIT(REPORT_DUPLICATE) |
         DEBOUNCE,
     1, 2, false, queue_publish},
    {"queue", "consume", "TOPIC ...", "receive messages without acknowledging them",
     CLI_BIT(LIMIT) | CLI_BIT(WAIT) | CLI_BIT(VISIBILITY_MS) | CLI_BIT(CONSUMER) |
         CLI_BIT(ORDER),
     1, CLI_TOPICS_MAX, false, queue_consume},
    {"queue", "ack", "ID ...", "acknowledge deliveries",
     CLI_BIT(PUBLISH) | CLI_BIT(TEXT) | CLI_BIT(PRIORITY) | CLI_BIT(DELAY) |
         CLI_BIT(TTL_MS) | CLI_BIT(GROUP) | CLI_BIT(TENANT) | CLI_BIT(HEADER) | DEBOUNCE,
     1, 1000, false, queue_ack},
    {"queue", "nack", "ID ...", "requeue deliveries for another attempt", CLI_BIT(DELAY), 1,
     1000, false, queue_nack},
    {"queue", "snooze", "ID ...", "postpone deliveries without using an attempt",
     CLI_BIT(DELAY), 1, 1000, false, cli_queue_snooze},
    {"queue", "cancel", "ID ...", "cancel jobs, even running ones",
     CLI_BIT(UNIQUE) | CLI_BIT(TENANT), 1, 1000, false, cli_queue_cancel},
    {"queue", "job", "ID", "show the state and history of a message",
     CLI_BIT(WAIT) | CLI_BIT(FOLLOW) | CLI_BIT(UNIQUE) | CLI_BIT(TENANT), 1, 1, false,
     cli_queue_job},
    {"queue", "run", "TOPIC ...", "run a command for each message",
     CLI_BIT(LIMIT) | CLI_BIT(WAIT) | CLI_BIT(VISIBILITY_MS) | CLI_BIT(CONSUMER) |
         CLI_BIT(TEXT) | CLI_BIT(GRACE) | CLI_BIT(ORDER) | CLI_BIT(TIMEOUT) |
         CLI_BIT(SNOOZE) | CLI_BIT(FORWARD_SIGNAL),
     1, CLI_TOPICS_MAX, true, cli_queue_run},
    {"queue", "peek", "TOPIC", "show messages without consuming them",
     CLI_MATCHES | CLI_BIT(LIMIT) | CLI_BIT(AFTER) | CLI_BIT(STATE) | CLI_SELECTORS, 1, 1,
     false, cli_queue_peek},
    {"queue", "failures", "TOPIC", "count the dead letters of a topic by reason",
     CLI_MATCHES | CLI_BIT(LIMIT) | CLI_SELECTORS, 1, 1, false, cli_queue_failures},
    {"queue", "info", "TOPIC", "show the message counts and settings of a topic", 0, 1, 1,
     false, queue_info},
    {"queue", "stats", "[TOPIC]", "show statistics of one topic or of all topics", 0, 0, 1,
     false, queue_stats},
    {"queue", "list", "", "list topics", CLI_BIT(PREFIX) | CLI_BIT(LIMIT) | CLI_BIT(AFTER),
     0, 0, false, queue_list},
    {"queue", "tenants", "TOPIC", "show the largest tenants of a topic",
     CLI_BIT(LIMIT) | CLI_BIT(TENANT), 1, 1, false, queue_tenants},
    {"queue", "plan", "TOPIC TENANT", "set or remove the limits of one tenant",
     CLI_PLAN_LIMITS | CLI_BIT(REMOVE), 2, 2, false, cli_queue_plan},
    {"queue", "controls", "TOPIC", "list the plans and pauses of tenants and groups",
     CLI_SELECTORS | CLI_BIT(LIMIT) | CLI_BIT(AFTER), 1, 1, false, queue_controls},
    {"queue", "groups", "TOPIC", "list the blocked ordering groups of a topic",
     CLI_BIT(LIMIT) | CLI_BIT(AFTER), 1, 1, false, cli_queue_groups},
    {"queue", "consumers", "TOPIC", "show the recent consumers of a topic", 0, 1, 1, false,
     queue_consumers},
    {"queue", "configure", "TOPIC", "change the settings of a topic", CLI_TOPIC_SETTINGS, 1,
     1, false, cli_queue_configure},
    {"queue", "subscribe", "TOPIC TO", "copy the messages of a topic to another topic",
     CLI_BIT(HEADER) | CLI_BIT(FILTER) | CLI_BIT(FORCE), 2, 2, false, cli_queue_subscribe},
    {"queue", "unsubscribe", "TOPIC TO", "delete a subscription", 0, 2, 2, false,
     queue_unsubscribe},
    {"queue", "subscriptions", "[TOPIC]",
     "list the subscriptions of one topic or of all topics",
     CLI_BIT(LIMIT) | CLI_BIT(AFTER), 0, 1, false, queue_subscriptions},
    {"queue", "outbox", "TOPIC", "show messages that wait to be moved to other topics",
     CLI_BIT(LIMIT) | CLI_BIT(AFTER), 1, 1, false, queue_outbox},
    {"queue", "pause", "TOPIC", "pause the delivery of messages",
     CLI_SELECTORS | CLI_BIT(FOR), 1, 1, false, cli_queue_pause},
    {"queue", "resume", "TOPIC", "resume the delivery of messages", CLI_SELECTORS, 1, 1,
     false, cli_queue_resume},
    {"queue", "remove", "TOPIC", "delete the messages of one tenant or group",
     CLI_SELECTORS | CLI_BIT(STATE) | CLI_BIT(DEAD) | CLI_BIT(FINISHED) | CLI_BIT(YES), 1,
     1, false, cli_queue_remove},
    {"queue", "purge", "TOPIC", "delete all or the matching messages of a topic",
     CLI_MATCHES | CLI_BIT(YES), 1, 1, false, queue_purge},
    {"queue", "drop", "TOPIC", "delete a topic with its messages and settings", 0, 1, 1,
     false, queue_drop},
    {"queue", "discard-lost", "TOPIC", "delete the messages that no node can read", 0, 1, 1,
     false, queue_discard_lost},
    {"queue", "redrive", "TOPIC [ID ...]", "requeue the dead letters of a topic",
     CLI_BIT(TO) | CLI_BIT(LIMIT) | CLI_BIT(SEARCH) | CLI_BIT(REASON) | CLI_BIT(YES) |
         CLI_SELECTORS,
     1, 1 + REDRIVE_IDS_MAX, false, queue_redrive},
    {"queue", "repair", "TOPIC ID [VALUE]", "replace the data of a job and requeue it",
     CLI_BIT(FILE) | CLI_BIT(TEXT) | CLI_BIT(RAW), 2, 3, false, cli_queue_repair},
    {NULL, NULL, NULL, NULL, 0, 0, 0, false, NULL},
};
