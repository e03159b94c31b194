/* control.c - rukun queue snooze, queue cancel and queue job. */
#include "cli/cli.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/secrets/stderr.h"
#include "cli/terminal/progress.h"
#include "cli/terminal/screen.h"

/* Like an item of `results` in the API. An ID that is not UTF-8 is left out. */
static void print_result(const struct cli *cli, const char *id, const char *field,
                         rukun_status status)
{
    cli_print_object(cli, json_pack("{s:o*, s:b, s:s*}", "id", json_string(id), field,
                                    status == RUKUN_OK, "code",
                                    status == RUKUN_OK ? NULL : rukun_status_name(status)));
}

int cli_queue_snooze(struct cli *cli)
{
    if (!CLI_HAS(cli, DELAY))
        return cli_misuse(
            "--delay is missing; pass the time to snooze, such as --delay 5m");
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    for (int i = 0; i < cli->argument_count; i++) {
        const char *id = cli->arguments[i];
        rukun_status status = rukun_queue_snooze(cli->client, id, cli->delay_ms, &err);
        if (status != RUKUN_OK) code = cli_fail(&err);
        print_result(cli, id, "ok", status);
    }
    return code;
}

static int check_key(const struct cli *cli)
{
    if (cli->tenant != NULL && cli->unique == NULL)
        return cli_misuse("--tenant needs --unique");
    return cli_check_unique(cli);
}

/* An empty --tenant selects the messages without one. */
static const char *key_tenant(const struct cli *cli)
{
    return cli->tenant[0] != '\0' ? cli->tenant : RUKUN_NO_TENANT;
}

static rukun_status cancel(const struct cli *cli, const char *id, int *deleted,
                           rukun_error *err)
{
    const char *topic = cli->arguments[0];
    if (cli->unique == NULL) return rukun_queue_cancel(cli->client, id, deleted, err);
    if (cli->tenant == NULL)
        return rukun_queue_cancel_by_key(cli->client, topic, id, deleted, err);
    return rukun_tenant_cancel_by_key(cli->client, topic, key_tenant(cli), id, deleted,
                                      err);
}

int cli_queue_cancel(struct cli *cli)
{
    if (cli->unique != NULL && cli->argument_count > 1)
        return cli_misuse("--unique needs exactly one argument, the topic");
    int code = check_key(cli);
    if (code != EXIT_DONE || cli_client(cli, &code) == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    for (int i = 0; i < cli->argument_count; i++) {
        const char *id = cli->unique != NULL ? cli->unique : cli->arguments[i];
        int deleted = 0;
        rukun_status status = cancel(cli, id, &deleted, &err);
        if (status != RUKUN_OK) {
            code = cli_fail(&err);
        } else if (!deleted) {
            fprintf(rk_stderr(), "rukun: job %s has already ended or never existed\n", id);
            status = RUKUN_EGONE;
            code = EXIT_ERROR;
        }
        print_result(cli, id, "deleted", status);
    }
    return code;
}

static int print_job(struct cli *cli, const char *id)
{
    struct cli_field field = {"id", id, 0, false};
    return cli_call_with(cli, "queue.job", &field, 1);
}

static int exit_code_of(const rukun_job *job)
{
    if (!job->has_ended) return EXIT_BUSY;
    return strcmp(job->state, "done") == 0 ? EXIT_DONE : EXIT_JOB_FAILED;
}

struct follower {
    const struct cli *cli;
    int code; /* of the latest status */
};

/* It keeps the text of the value, because parsing could round a number. */
static void print_value(const struct cli *cli, const char *name, const rukun_message *value)
{
    if (value->data == NULL || value->encoding != RUKUN_JSON) return;
    printf(cli->is_json ? ",\"%s\":" : "  %s ", name);
    screen_write(value->data, value->size);
}

/* Releases the value, which may be NULL. */
static void print_json(const struct cli *cli, const char *name, json_t *value)
{
    char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT);
    print_value(cli, name,
                &(rukun_message){text, text != NULL ? strlen(text) : 0, RUKUN_JSON});
    free(text);
    json_decref(value);
}

static rukun_status print_update(const rukun_job *job, void *context)
{
    struct follower *follower = context;
    const struct cli *cli = follower->cli;
    printf(cli->is_json ? "{\"state\":\"%s\",\"attempts\":%u" : "%s  attempts %u",
           job->state, (unsigned)job->attempts);
    print_value(cli, "progress", &job->progress);
    print_value(cli, "result", &job->result);
    print_json(cli, "reason", json_string(job->reason));
    print_json(cli, "id", json_string(job->message_id));
    if (job->waiting_for_name != NULL)
        print_json(cli, "waiting_for",
                   json_pack("{s:s*, s:s}", "topic", job->waiting_for_topic, "name",
                             job->waiting_for_name));
    printf(cli->is_json ? "}\n" : "\n");
    follower->code = exit_code_of(job);
    return fflush(stdout) == 0 ? RUKUN_OK : RUKUN_EIO;
}

static int follow_job(struct cli *cli)
{
    struct follower follower = {cli, EXIT_DONE};
    if (cli_client(cli, &follower.code) == NULL) return follower.code;
    rukun_error err;
    rukun_error_init(&err);
    rukun_status status = rukun_queue_updates(cli->client, cli->arguments[0], cli->wait_ms,
                                              print_update, &follower, &err);
    if (status == RUKUN_ETIMEOUT) return EXIT_BUSY;
    if (status != RUKUN_OK) return cli_fail(&err);
    if (follower.code != EXIT_BUSY) return follower.code;
    fprintf(rk_stderr(), "rukun: the job was acked or removed; to learn which, run rukun "
                         "queue configure TOPIC --keep 1h\n");
    return EXIT_ERROR;
}

static int show_job(struct cli *cli)
{
    if (cli->is_following) return follow_job(cli);
    if (!CLI_HAS(cli, WAIT)) return print_job(cli, cli->arguments[0]);
    int code = EXIT_DONE;
    if (cli_client(cli, &code) == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    rukun_list *list = NULL;
    progress_begin("waiting for the job");
    rukun_status status =
        rukun_queue_wait(&list, cli->client, cli->arguments[0], cli->wait_ms, &err);
    progress_end();
    if (status != RUKUN_OK) return cli_fail(&err);
    const rukun_job *job = rukun_list_job(list);
    int outcome = exit_code_of(job);
    if (job->message_id != NULL)
        fprintf(rk_stderr(), "rukun: job %s was replaced by %s\n", cli->arguments[0],
                job->message_id);
    code = print_job(cli, job->message_id != NULL ? job->message_id : cli->arguments[0]);
    rukun_list_free(list);
    return code != EXIT_DONE ? code : outcome;
}

/* A wait begins with the job that holds the key now. */
static int show_holder(struct cli *cli)
{
    int code = check_key(cli);
    if (code != EXIT_DONE || cli_client(cli, &code) == NULL) return code;
    struct cli_field fields[] = {{"topic", cli->arguments[0], 0, false},
                                 {"unique_key", cli->unique, 0, false},
                                 {"tenant", cli->tenant, 0, false}};
    if (!cli->is_following && !CLI_HAS(cli, WAIT))
        return cli_call_with(cli, "queue.job", fields, 3);
    rukun_list *list = NULL;
    rukun_error err;
    rukun_error_init(&err);
    char id[RUKUN_ID_SIZE], *topic = cli->arguments[0];
    rukun_status status =
        cli->tenant != NULL
            ? rukun_tenant_status_by_key(&list, cli->client, topic, key_tenant(cli),
                                         cli->unique, &err)
            : rukun_queue_status_by_key(&list, cli->client, topic, cli->unique, &err);
    if (status != RUKUN_OK) return cli_fail(&err);
    const char *found = rukun_list_job(list)->message_id;
    (void)snprintf(id, sizeof(id), "%s", found != NULL ? found : "");
    rukun_list_free(list);
    cli->arguments[0] = id;
    code = show_job(cli);
    cli->arguments[0] = topic;
    return code;
}

int cli_queue_job(struct cli *cli)
{
    return cli->unique != NULL || cli->tenant != NULL ? show_holder(cli) : show_job(cli);
}
