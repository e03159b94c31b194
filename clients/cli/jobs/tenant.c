/* tenant.c - rukun queue plan, pause, resume, groups and remove, and the redrive of one
 * tenant or ordering group. */
#include "cli/jobs/matches.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/secrets/stderr.h"
#include "cli/terminal/progress.h"
#include "cli/terminal/screen.h"

enum { GROUPS_DEFAULT = 100 };

int cli_selection(rukun_selection *out, const struct cli *cli)
{
    bool is_tenant = cli->tenant != NULL;
    *out =
        (rukun_selection){cli->arguments[0], is_tenant ? RUKUN_BY_TENANT : RUKUN_BY_GROUP,
                          is_tenant ? cli->tenant : cli->group};
    if (is_tenant && cli->group != NULL)
        return cli_misuse("give either --tenant or --group, not both");
    /* An unset shell variable must not select every message. */
    if (out->name != NULL && out->name[0] == '\0')
        return cli_misuse(is_tenant ? "--tenant must not be empty"
                                    : "--group must not be empty");
    return EXIT_DONE;
}

static const char *kind_of(const rukun_selection *selection)
{
    return selection->by == RUKUN_BY_TENANT ? "tenant" : "group";
}

int cli_queue_call_selected(struct cli *cli, const char *operation)
{
    rukun_selection selection;
    int code = cli_selection(&selection, cli);
    struct cli_field fields[] = {{"topic", selection.topic, 0, false},
                                 {kind_of(&selection), selection.name, 0, false},
                                 {"limit", NULL, cli->limit, false},
                                 {"after", cli->after, 0, false}};
    return code == EXIT_DONE ? cli_call_with(cli, operation, fields, 4) : code;
}

/* Like cli_report, but its sentence names the tenant or group. */
static int report(const struct cli *cli, const char *operation, const char *verb,
                  const rukun_selection *selection, rukun_status status,
                  const rukun_error *err)
{
    if (status != RUKUN_OK || cli->is_json || selection->name == NULL)
        return cli_report(cli, operation, status, err);
    printf("%s %s ", verb, kind_of(selection));
    screen_write_name(selection->name);
    printf(" of topic ");
    screen_write_name(selection->topic);
    printf(".\n");
    return EXIT_DONE;
}

/* Whether the node reports that the topic does not exist. */
static bool is_missing(const struct cli *cli, const char *topic, rukun_error *err)
{
    json_decref(cli_ask_topic(cli, "queue.info", topic, err));
    return err->code == RUKUN_ENOENT;
}

static bool is_unreachable(const rukun_error *err)
{
    return err->code == RUKUN_ECONNECT || err->code == RUKUN_EUNAVAILABLE;
}

static void warn_of_missing(const char *topic)
{
    fprintf(rk_stderr(),
            "rukun: warning: topic %s did not exist; check its name with "
            "rukun queue list\n",
            topic);
}

/* A topic can be paused before its first publish, so a misspelled name is no error. */
int cli_queue_pause(struct cli *cli)
{
    rukun_selection selection;
    int code = cli_selection(&selection, cli);
    if (code != EXIT_DONE) return code;
    uint64_t for_ms = CLI_HAS(cli, FOR) ? cli->lasting_ms : RUKUN_WAIT_FOREVER;
    if (for_ms == 0) return cli_misuse("--duration must be greater than 0");
    if (cli_client(cli, &code) == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    bool is_new = is_missing(cli, selection.topic, &err);
    if (is_unreachable(&err)) return cli_fail(&err);
    rukun_status status =
        selection.name != NULL
            ? rukun_selection_pause(cli->client, &selection, for_ms, &err)
            : rukun_queue_pause(cli->client, selection.topic, for_ms, &err);
    code = report(cli, "queue.pause", "Paused", &selection, status, &err);
    if (code == EXIT_DONE && is_new) warn_of_missing(selection.topic);
    return code;
}

/* Whether the node reports that the tenant or group has no pause. */
static bool lacks_pause(const struct cli *cli, const rukun_selection *selection,
                        rukun_error *err)
{
    struct cli_field fields[] = {{"topic", selection->topic, 0, false},
                                 {kind_of(selection), selection->name, 0, false}};
    char *request = cli_object(fields, 2);
    json_t *page = request != NULL ? cli_ask(cli, "queue.controls", request, err) : NULL;
    json_t *control = json_array_get(json_object_get(page, "controls"), 0);
    bool lacks_it = page != NULL && !json_is_true(json_object_get(control, "paused"));
    json_decref(page);
    free(request);
    return lacks_it;
}

/* A misspelled name would leave the right one paused, and the response does not show it. */
int cli_queue_resume(struct cli *cli)
{
    rukun_selection selection;
    int code = cli_selection(&selection, cli);
    if (code != EXIT_DONE || cli_client(cli, &code) == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    bool was_running = selection.name != NULL && lacks_pause(cli, &selection, &err);
    if (is_unreachable(&err)) return cli_fail(&err);
    rukun_status status = selection.name != NULL
                              ? rukun_selection_resume(cli->client, &selection, &err)
                              : rukun_queue_resume(cli->client, selection.topic, &err);
    code = report(cli, "queue.resume", "Resumed", &selection, status, &err);
    if (code == EXIT_DONE && was_running)
        fprintf(rk_stderr(),
                "rukun: warning: %s %s was not paused; list the pauses with "
                "rukun queue controls\n",
                kind_of(&selection), selection.name);
    return code;
}

int cli_queue_plan(struct cli *cli)
{
    if (cli->is_removal == ((cli->given & CLI_PLAN_LIMITS) != 0))
        return cli_misuse("give either --rate-max or --in-flight-max to set the plan, or "
                          "--remove; rukun queue controls lists the plans");
    if ((CLI_HAS(cli, IN_FLIGHT_MAX) && cli->in_flight_max == 0) ||
        (CLI_HAS(cli, RATE_MAX) && cli->rate_max == 0) ||
        (CLI_HAS(cli, RATE_PERIOD_MS) && cli->rate_period_ms == 0))
        return cli_misuse("the limits of a plan must be greater than 0; omit one for the "
                          "topic's default");
    if (CLI_HAS(cli, RATE_PERIOD_MS) && !CLI_HAS(cli, RATE_MAX))
        return cli_misuse("--rate-period needs --rate-max");
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    rukun_plan_opts opts;
    rukun_plan_opts_init(&opts);
    opts.in_flight_max = cli->in_flight_max;
    opts.rate_max = cli->rate_max;
    opts.rate_period_ms = cli->rate_period_ms;
    rukun_selection tenant = {cli->arguments[0], RUKUN_BY_TENANT, cli->arguments[1]};
    rukun_error err;
    rukun_error_init(&err);
    rukun_status status =
        cli->is_removal
            ? rukun_tenant_remove_plan(cli->client, tenant.topic, tenant.name, &err)
            : rukun_tenant_set_plan(cli->client, tenant.topic, tenant.name, &opts, &err);
    return report(cli, "queue.plan",
                  cli->is_removal ? "Removed the plan of" : "Saved the plan of", &tenant,
                  status, &err);
}

/* A page can be short or empty, so this reads pages until it has --limit groups. */
int cli_queue_groups(struct cli *cli)
{
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    uint64_t limit = cli->limit != 0 ? cli->limit : GROUPS_DEFAULT;
    json_t *groups = json_array(), *page = NULL;
    const char *after = cli->after;
    rukun_error err;
    rukun_error_init(&err);
    do {
        struct cli_field fields[] = {
            {"topic", cli->arguments[0], 0, false},
            {"limit", NULL, limit - json_array_size(groups), false},
            {"after", after, 0, false}};
        char *request = cli_object(fields, 3);
        json_decref(page);
        page = request != NULL ? cli_ask(cli, "queue.groups", request, &err) : NULL;
        free(request);
        (void)json_array_extend(groups, json_object_get(page, "groups"));
        after = json_string_value(json_object_get(page, "after"));
    } while (after != NULL && json_array_size(groups) < limit);
    (void)json_object_set_new(page, "groups", groups);
    char *text = json_dumps(page, JSON_COMPACT);
    json_decref(page);
    if (text == NULL) return cli_fail(&err);
    cli_print(cli, "queue.groups", text, strlen(text));
    free(text);
    return EXIT_DONE;
}

static int report_count(const struct cli *cli, const char *operation, uint64_t count,
                        rukun_status status, const rukun_error *err)
{
    if (status == RUKUN_OK) {
        cli_print_count(cli, operation, (long long)count);
        return EXIT_DONE;
    }
    if (count > 0)
        fprintf(rk_stderr(),
                "rukun: warning: %llu messages were changed before the error\n",
                (unsigned long long)count);
    return cli_fail(err);
}

int cli_queue_remove(struct cli *cli)
{
    rukun_selection selection;
    int code = cli_selection(&selection, cli);
    if (code != EXIT_DONE) return code;
    if (selection.name == NULL)
        return cli_misuse("give --tenant or --group; rukun queue purge empties a topic");
    if (cli->is_finished && (cli->tenant == NULL || cli->is_dead || cli->state != NULL))
        return cli_misuse("--finished needs --tenant, and excludes --dead and --state");
    if (cli_client(cli, &code) == NULL) return code;
    char *question = NULL;
    if (asprintf(&question, "Permanently delete the %s%s%s of %s \"%s\" in topic \"%s\"?",
                 cli->state != NULL ? cli->state : "", cli->state != NULL ? " " : "",
                 cli->is_finished ? "job records"
                 : cli->is_dead   ? "dead letters"
                                  : "messages",
                 kind_of(&selection), selection.name, selection.topic) < 0)
        return EXIT_ERROR;
    bool is_confirmed = cli_confirm(cli, question);
    free(question);
    if (!is_confirmed) return EXIT_ERROR;
    rukun_remove_opts opts;
    rukun_remove_opts_init(&opts);
    opts.state = cli_message_state(cli);
    opts.dead = cli->is_dead;
    opts.finished = cli->is_finished;
    uint64_t count = 0;
    rukun_error err;
    rukun_error_init(&err);
    progress_begin("deleting messages");
    rukun_status status =
        rukun_selection_remove(cli->client, &selection, &opts, &count, &err);
    progress_end();
    if (status != RUKUN_OK && cli_has_no_own_letters(cli, &err)) status = RUKUN_OK;
    if (status == RUKUN_OK && cli->is_dead) cli_tell_dead_topic(cli);
    if (status == RUKUN_OK && count == 0 && is_missing(cli, selection.topic, &err))
        warn_of_missing(selection.topic);
    return report_count(cli, cli->is_finished ? "queue.remove" : "queue.purge", count,
                        status, &err);
}

int cli_queue_redrive_selection(struct cli *cli)
{
    rukun_selection selection;
    int code = cli_selection(&selection, cli);
    if (code != EXIT_DONE || cli_client(cli, &code) == NULL) return code;
    uint64_t count = 0;
    rukun_error err;
    rukun_error_init(&err);
    progress_begin("requeuing dead letters");
    rukun_status status =
        rukun_selection_redrive(cli->client, &selection, cli->to, &count, &err);
    progress_end();
    if (status != RUKUN_OK && cli_has_no_own_letters(cli, &err)) status = RUKUN_OK;
    if (status == RUKUN_OK && count == 0) cli_tell_dead_topic(cli);
    return report_count(cli, "queue.redrive", count, status, &err);
}
