/* jobset.c - rukun jobset ... */
#include "cli/view.h"

#include <stdlib.h>
#include <string.h>

#include "base/text/units.h"
#include "base/secrets/stderr.h"
#include "cli/process/spawn.h"
#include "cli/terminal/progress.h"

enum {
    BAR_WIDTH = 20,
    PAGE_MAX = 1000,
    REFRESH_MS = 1000, /* of the progress during a wait */
};

static void add_progress(json_t *set)
{
    double total = cell_number(json_object_get(set, "total"));
    double ended = total - cell_number(json_object_get(set, "pending"));
    bool has_ended = json_object_get(set, "ended_at") != NULL;
    int percent = total > 0 ? (int)(100 * ended / total) : has_ended ? 100 : 0;
    char bar[BAR_WIDTH + 1] = "";
    for (int i = 0; i < BAR_WIDTH; i++)
        bar[i] = i < percent * BAR_WIDTH / 100 ? '#' : '-';
    (void)json_object_set_new(set, "progress", json_sprintf("[%s] %3d%%", bar, percent));
}

void view_prepare_jobsets(json_t *response)
{
    const json_t *sets = json_object_get(response, "jobsets");
    const json_t *results = json_object_get(response, "results");
    if (json_object_get(response, "total") != NULL) add_progress(response);
    for (size_t i = 0; i < json_array_size(sets); i++)
        add_progress(json_array_get(sets, i));
    for (size_t i = 0; i < json_array_size(results); i++) {
        json_t *row = json_array_get(results, i), *reason = json_object_get(row, "reason");
        if (cell_number(json_object_get(row, "index")) < 0)
            (void)json_object_del(row, "index");
        if (reason != NULL) (void)json_object_set(row, "result", reason);
    }
}

#define KEY(cli)                                                                           \
    {"topic", (cli)->arguments[0], 0, false},                                              \
    {                                                                                      \
        "name", (cli)->arguments[1], 0, false                                              \
    }

/* Frees the request, which is NULL if it could not be built. */
static json_t *ask(const struct cli *cli, const char *operation, char *request,
                   rukun_error *err)
{
    json_t *response = cli_ask(cli, operation, request, err);
    free(request);
    return response;
}

static uint64_t number_at(const json_t *object, const char *key)
{
    return (uint64_t)json_number_value(json_object_get(object, key));
}

/* NULL if the set cannot be read, for example without the permission. */
static json_t *progress_of(const struct cli *cli, const char *topic, const char *name)
{
    struct cli_field fields[] = {{"topic", topic, 0, false}, {"name", name, 0, false}};
    rukun_error err;
    json_t *set = ask(cli, "jobset.info", cli_object(fields, 2), &err);
    if (set == NULL) return NULL;
    unsigned long long total = number_at(set, "total"), dead = number_at(set, "dead");
    char failures[32] = "";
    if (dead != 0) (void)snprintf(failures, sizeof(failures), ", %llu dead", dead);
    const char *state = json_string_value(json_object_get(set, "state"));
    json_t *text = json_sprintf(
        "%llu of %llu ended%s%s", total - number_at(set, "pending"), total, failures,
        state != NULL && strcmp(state, "open") == 0 ? ", not sealed" : "");
    json_decref(set);
    return text;
}

/* `known` has the progress of the sets that were read for earlier jobs. */
static void add_awaited_set(const struct cli *cli, json_t *job, json_t *known)
{
    const json_t *key = json_object_get(job, "waiting_for");
    const char *topic = json_string_value(json_object_get(key, "topic"));
    const char *name = json_string_value(json_object_get(key, "name"));
    const char *state = json_string_value(json_object_get(job, "state"));
    if (topic == NULL || name == NULL || state == NULL) return;
    json_t *label = json_sprintf("%s in %s", name, topic);
    if (strcmp(state, "delayed") != 0) {
        (void)json_object_set_new(job, "waited_for", label);
        return;
    }
    if (json_object_get(known, topic) == NULL)
        (void)json_object_set_new(known, topic, json_object());
    json_t *sets = json_object_get(known, topic);
    if (json_object_get(sets, name) == NULL) {
        json_t *progress = progress_of(cli, topic, name);
        (void)json_object_set_new(sets, name,
                                  progress != NULL ? progress : json_string("-"));
    }
    (void)json_object_set(job, "set_progress", json_object_get(sets, name));
    (void)json_object_set_new(job, "awaited_set", label);
    (void)json_object_set_new(job, "state", json_string("waiting"));
    (void)json_object_del(job, "due_at");
}

void view_prepare_jobs(const struct cli *cli, json_t *response)
{
    const json_t *messages = json_object_get(response, "messages");
    json_t *known = json_object(), *waiting = json_array();
    add_awaited_set(cli, response, known);
    for (size_t i = 0; i < json_array_size(messages); i++) {
        json_t *job = json_array_get(messages, i);
        add_awaited_set(cli, job, known);
        if (json_object_get(job, "awaited_set") != NULL)
            (void)json_array_append(waiting, job);
    }
    (void)json_object_set_new(response, "waiting", waiting);
    json_decref(known);
}

static int jobset_list(struct cli *cli)
{
    struct cli_field fields[] = {
        {"topic", cli->argument_count > 0 ? cli->arguments[0] : NULL, 0, false},
        {"prefix", cli->prefix, 0, false},
        {"state", cli->is_dead ? "failed" : NULL, 0, false},
        {"limit", NULL, cli->limit, false},
        {"after", cli->after, 0, false}};
    return cli_call_with(cli, "jobset.list", fields, 5);
}

/* Returns the set once it has ended or --wait has passed. NULL: err says why. */
static json_t *await_end(const struct cli *cli, rukun_error *err)
{
    uint64_t started_ms = spawn_now_ms();
    for (;;) {
        uint64_t waited_ms = spawn_now_ms() - started_ms;
        uint64_t left_ms = cli->wait_ms > waited_ms ? cli->wait_ms - waited_ms : 0;
        bool is_last = left_ms <= REFRESH_MS;
        struct cli_field fields[] = {
            KEY(cli), {"wait_ms", NULL, is_last ? left_ms : REFRESH_MS, false}};
        json_t *set = ask(cli, "jobset.info", cli_object(fields, 3), err);
        if (is_last || number_at(set, "ended_at") != 0) return set;
        if (set == NULL && err->code != RUKUN_EUNAVAILABLE && err->code != RUKUN_ECONNECT)
            return NULL;
        uint64_t total = number_at(set, "total");
        if (set != NULL) progress_at(total - number_at(set, "pending"), total, "jobs");
        json_decref(set);
    }
}

static int exit_code_of(const json_t *set)
{
    const char *state = json_string_value(json_object_get(set, "state"));
    if (state == NULL || number_at(set, "ended_at") == 0) return EXIT_BUSY;
    bool is_all_done = number_at(set, "done") == number_at(set, "total");
    return strcmp(state, "complete") == 0 && is_all_done ? EXIT_DONE : EXIT_JOB_FAILED;
}

static int jobset_info(struct cli *cli)
{
    struct cli_field fields[] = {KEY(cli)};
    if (!CLI_HAS(cli, WAIT)) return cli_call_with(cli, "jobset.info", fields, 2);
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    progress_begin("waiting for the job set");
    json_t *set = await_end(cli, &err);
    progress_end();
    if (set == NULL) return cli_fail(&err);
    char *text = json_dumps(set, JSON_COMPACT);
    if (text != NULL) cli_print(cli, "jobset.info", text, strlen(text));
    code = text != NULL ? exit_code_of(set) : EXIT_ERROR;
    free(text);
    json_decref(set);
    return code;
}

static int jobset_results(struct cli *cli)
{
    struct cli_field fields[] = {KEY(cli),
                                 {"state", cli->is_dead ? "dead" : NULL, 0, false},
                                 {"limit", NULL, cli->limit, false},
                                 {"after", cli->after, 0, false}};
    return cli_call_with(cli, "jobset.results", fields, 5);
}

/* Requeues the jobs in `rows`. Those that died before a dead_topic was set are in the
 * topic's own dead-letter queue. False: err says why. */
static bool redrive_rows(uint64_t *moved, const struct cli *cli, const char *dead_topic,
                         const json_t *rows, rukun_error *err)
{
    const char *topics[] = {dead_topic, cli->arguments[0]};
    uint64_t wanted = *moved + json_array_size(rows);
    json_t *ids = json_array();
    for (size_t i = 0; i < json_array_size(rows); i++)
        (void)json_array_append(ids, json_object_get(json_array_get(rows, i), "id"));
    bool is_ok = true;
    for (int at = dead_topic != NULL ? 0 : 1; is_ok && at < 2 && *moved < wanted;) {
        json_t *request = json_pack("{s:s, s:O}", "topic", topics[at], "ids", ids);
        json_t *response =
            ask(cli, "queue.redrive", json_dumps(request, JSON_COMPACT), err);
        is_ok = response != NULL || err->code == RUKUN_ENOENT;
        *moved += number_at(response, "count");
        if (!json_is_true(json_object_get(response, "more"))) at++;
        json_decref(response);
        json_decref(request);
    }
    json_decref(ids);
    return is_ok;
}

static int jobset_redrive(struct cli *cli)
{
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    json_t *info = cli_ask_topic(cli, "queue.info", cli->arguments[0], &err), *page = NULL;
    if (info == NULL && err.code != RUKUN_EDENIED) return cli_fail(&err);
    const char *dead_topic = json_string_value(json_object_get(info, "dead_topic"));
    const char *after = NULL;
    uint64_t dead = 0, moved = 0;
    bool is_ok;
    do {
        struct cli_field fields[] = {KEY(cli),
                                     {"state", "dead", 0, false},
                                     {"limit", NULL, PAGE_MAX, false},
                                     {"after", after, 0, false}};
        json_t *next = ask(cli, "jobset.results", cli_object(fields, 5), &err);
        json_decref(page);
        page = next;
        dead += json_array_size(json_object_get(page, "results"));
        after = json_string_value(json_object_get(page, "after"));
        is_ok = page != NULL && redrive_rows(&moved, cli, dead_topic,
                                             json_object_get(page, "results"), &err);
    } while (is_ok && after != NULL);
    json_decref(page);
    json_decref(info);
    if (is_ok || moved > 0) cli_print_count(cli, "jobset.redrive", (long long)moved);
    if (!is_ok) return cli_fail(&err);
    if (moved >= dead) return EXIT_DONE;
    fprintf(rk_stderr(),
            "rukun: %llu of %llu jobs remain dead: the topic is full, or their dead "
            "letters are in flight, "
            "gone or have other IDs after a restore; see rukun queue failures and rukun "
            "queue redrive\n",
            (unsigned long long)(dead - moved), (unsigned long long)dead);
    return EXIT_ERROR;
}

static int jobset_cancel(struct cli *cli)
{
    if (cli->keep != NULL &&
        (rk_duration_parse(&cli->keep_ms, cli->keep, 1000) != RK_OK || cli->keep_ms == 0))
        return cli_misuse("--keep must be a duration above 0, such as --keep 1s");
    struct cli_field fields[] = {KEY(cli), {"keep_ms", NULL, cli->keep_ms, false}};
    return cli_call_with(cli, "jobset.cancel", fields, 3);
}

const struct cli_command cli_jobset_commands[] = {
    {"jobset", "list", "[TOPIC]", "list job sets and their progress",
     CLI_BIT(PREFIX) | CLI_BIT(DEAD) | CLI_BIT(LIMIT) | CLI_BIT(AFTER), 0, 1, false,
     jobset_list},
    {"jobset", "info", "TOPIC NAME", "show a job set, or wait for its end", CLI_BIT(WAIT),
     2, 2, false, jobset_info},
    {"jobset", "results", "TOPIC NAME", "list the results and failures of a job set",
     CLI_BIT(DEAD) | CLI_BIT(LIMIT) | CLI_BIT(AFTER), 2, 2, false, jobset_results},
    {"jobset", "redrive", "TOPIC NAME", "requeue the dead jobs of a job set", 0, 2, 2,
     false, jobset_redrive},
    {"jobset", "cancel", "TOPIC NAME", "remove the pending jobs of a job set",
     CLI_BIT(KEEP_MS), 2, 2, false, jobset_cancel},
    {NULL, NULL, NULL, NULL, 0, 0, 0, false, NULL},
};
