/* worker.c - rukun queue run: a command for each message. */
#include "cli.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/secrets/stderr.h"
#include "cli/process/spawn.h"

#define SNOOZE_MAX_MS (30 * UINT64_C(86400000))

enum {
    VISIBILITY_MS = 30000, /* of a topic that says nothing */
    SETTINGS_MS = 10000,   /* how long the topic's own is believed */
    CHECK_MS = 100,        /* between checks whether the command must stop */
    REASON_SIZE = 256,
};

struct topic {
    uint64_t visibility_ms;
    uint64_t asked_ms; /* when the topic was asked for it; 0: not yet */
};

struct worker {
    struct cli *cli;
    rukun_client *client;
    const char *delivery; /* that is worked on */
    rukun_keepalive *keepalive;
    struct topic topics[CLI_TOPICS_MAX]; /* in the order of the arguments */
    uint64_t requested_ms;               /* the visibility timeout of the last consume */
    uint64_t started_ms;                 /* of the command */
    rukun_status loss;                   /* RUKUN_OK, RUKUN_ESTALE or RUKUN_EGONE */
    bool is_timed_out;
};

/* How a delivery is settled. */
struct verdict {
    enum { VERDICT_ACK, VERDICT_SNOOZE, VERDICT_FAIL } action;
    uint64_t delay_ms;
    char reason[REASON_SIZE];
};

/* The topic's own, unless --visibility says another: a job is kept by the same measure by
 * which it was handed out. */
static uint64_t learn_visibility(struct worker *worker, int index)
{
    struct topic *topic = &worker->topics[index];
    uint64_t now = spawn_now_ms();
    if (worker->cli->visibility_ms != 0) return worker->cli->visibility_ms;
    if (topic->asked_ms != 0 && now - topic->asked_ms < SETTINGS_MS)
        return topic->visibility_ms;
    if (topic->visibility_ms == 0) topic->visibility_ms = VISIBILITY_MS;
    struct cli_field field = {"topic", worker->cli->arguments[index], 0, false};
    char *request = cli_object(&field, 1);
    rukun_text *text = NULL;
    if (request != NULL &&
        rukun_call(&text, worker->client, "queue.info", request, NULL) == RUKUN_OK) {
        json_t *info =
            json_loadb(rukun_text_data(text), rukun_text_size(text), JSON_ALLOW_NUL, NULL);
        json_int_t ms = json_integer_value(json_object_get(info, "visibility_ms"));
        if (ms > 0) topic->visibility_ms = (uint64_t)ms;
        topic->asked_ms = now;
        json_decref(info);
    }
    rukun_text_free(text);
    free(request);
    return topic->visibility_ms;
}

static rukun_status receive(struct worker *worker, rukun_deliveries **out, rukun_error *err)
{
    const struct cli *cli = worker->cli;
    worker->requested_ms = learn_visibility(worker, 0);
    rukun_consume_opts opts;
    rukun_consume_opts_init(&opts);
    opts.wait_ms = cli->wait_ms;
    opts.visibility_ms = worker->requested_ms;
    opts.keepalive = 1;
    return cli_consume(out, cli, opts, err);
}

/* The consume asked for the first topic's timeout. The delivery may be from another topic,
 * and a timeout may have changed while the worker waited. */
static void update_visibility(struct worker *worker, const char *topic)
{
    int index = worker->cli->argument_count - 1;
    while (index > 0 && strcmp(worker->cli->arguments[index], topic) != 0)
        index--;
    uint64_t visibility_ms = learn_visibility(worker, index);
    if (visibility_ms == worker->requested_ms) return;
    rukun_status status =
        rukun_queue_extend(worker->client, worker->delivery, visibility_ms, NULL);
    (void)status; /* the keepalive retries, and reports a lost delivery */
}

/* Stops the command at its timeout, or once the delivery is known to be lost. An outage
 * does not stop it, because the cluster is usually back before it redelivers the message.
 */
static uint64_t check_delivery(void *context)
{
    struct worker *worker = context;
    rukun_status status = rukun_keepalive_check(worker->keepalive, NULL);
    if (status == RUKUN_ESTALE || status == RUKUN_EGONE) worker->loss = status;
    uint64_t timeout_ms = worker->cli->timeout_ms;
    worker->is_timed_out =
        timeout_ms != 0 && spawn_now_ms() - worker->started_ms >= timeout_ms;
    return worker->loss != RUKUN_OK || worker->is_timed_out ? 0 : UINT64_MAX;
}

static void describe_failure(char out[REASON_SIZE], const char *program, int result,
                             bool is_started)
{
    int number = spawn_last_signal();
    if (!is_started)
        (void)snprintf(out, REASON_SIZE, "command %.128s was not started (exit code %d)",
                       program, result);
    else if (number != 0)
        (void)snprintf(out, REASON_SIZE, "command %.128s was killed by signal %d (%s)",
                       program, number, strsignal(number));
    else
        (void)snprintf(out, REASON_SIZE, "command %.128s failed with exit code %d", program,
                       result);
}

static void export_number(const char *name, uint32_t number)
{
    char text[16];
    (void)snprintf(text, sizeof(text), "%u", number);
    setenv(name, text, 1);
}

static void export_delivery(const rukun_deliveries *deliveries)
{
    setenv("RUKUN_DELIVERY", rukun_delivery_id(deliveries, 0), 1);
    setenv("RUKUN_MESSAGE", rukun_delivery_message_id(deliveries, 0), 1);
    export_number("RUKUN_ATTEMPT", rukun_delivery_attempt(deliveries, 0));
    export_number("RUKUN_FAILURES", rukun_delivery_failures(deliveries, 0));
    const char *tenant = rukun_delivery_tenant(deliveries, 0);
    setenv("RUKUN_TOPIC", rukun_delivery_topic(deliveries, 0), 1);
    setenv("RUKUN_TENANT", tenant != NULL ? tenant : "", 1);
}

/* A failure has the topic's delay, or none if it was the worker that had to end. */
static struct verdict judge(const struct worker *worker, int result, bool is_started)
{
    const struct cli *cli = worker->cli;
    struct verdict verdict = {VERDICT_FAIL, RUKUN_WAIT_FOREVER, ""};
    if (worker->is_timed_out) {
        (void)snprintf(verdict.reason, REASON_SIZE,
                       "command %.128s exceeded its timeout of %g s", cli->command[0],
                       (double)cli->timeout_ms / 1000);
    } else if (result == 0) {
        verdict.action = VERDICT_ACK;
    } else if (result == EXIT_BUSY && CLI_HAS(cli, SNOOZE)) {
        verdict.action = VERDICT_SNOOZE;
        verdict.delay_ms = cli->snooze_ms;
    } else {
        describe_failure(verdict.reason, cli->command[0], result, is_started);
        if (spawn_stops() > 0) verdict.delay_ms = 0;
    }
    return verdict;
}

static rukun_status settle_once(const struct worker *worker, const struct verdict *verdict,
                                rukun_error *err)
{
    rukun_client *client = worker->client;
    const char *id = worker->delivery;
    if (verdict->action == VERDICT_ACK) return rukun_queue_ack(client, id, err);
    if (verdict->action == VERDICT_SNOOZE)
        return rukun_queue_snooze(client, id, verdict->delay_ms, err);
    return rukun_queue_fail(client, id, verdict->delay_ms, verdict->reason, err);
}

/* Outlasts an outage, unless the worker is stopping. It then has one more deadline. */
static rukun_status settle(const struct worker *worker, const struct verdict *verdict,
                           rukun_error *err)
{
    if (spawn_stops() == 0) {
        rukun_retry before = rukun_retry_use(RUKUN_RETRY_UNTIL_SETTLED);
        spawn_wait_begin();
        rukun_status status = settle_once(worker, verdict, err);
        spawn_wait_end();
        (void)rukun_retry_use(before);
        if (status != RUKUN_ECANCELLED) return status;
    }
    return settle_once(worker, verdict, err);
}

/* Settles the delivery unless it is lost. Returns `result`, or 0 after a snooze, or
 * EXIT_ERROR after a timeout. */
static int conclude(const struct worker *worker, int result, bool is_started)
{
    if (worker->loss != RUKUN_OK) {
        fprintf(rk_stderr(),
                "rukun: delivery %s is no longer valid (%s); its command was stopped\n",
                worker->delivery,
                worker->loss == RUKUN_EGONE ? "cancelled or deleted"
                                            : "redelivered or requeued");
        return result;
    }
    struct verdict verdict = judge(worker, result, is_started);
    if (worker->is_timed_out)
        fprintf(rk_stderr(), "rukun: delivery %s failed: %s\n", worker->delivery,
                verdict.reason);
    rukun_error err;
    rukun_error_init(&err);
    if (settle(worker, &verdict, &err) != RUKUN_OK) (void)cli_fail(&err);
    return worker->is_timed_out ? EXIT_ERROR : verdict.action == VERDICT_FAIL ? result : 0;
}

/* Runs the command for one delivery, and returns what `conclude` makes of its exit code. */
static int work(struct worker *worker, rukun_deliveries *deliveries, bool *is_started)
{
    struct cli *cli = worker->cli;
    struct spawn spawn = {.command = cli->command,
                          .is_apart = true,
                          .forwards_signal = cli->forwards_signal,
                          .grace_ms = cli->grace_ms,
                          .until = check_delivery,
                          .context = worker,
                          .beat_ms = CHECK_MS};
    const void *data = rukun_delivery_data(deliveries, 0, &spawn.size);
    json_t *text = NULL;
    if (cli->is_text && rukun_delivery_encoding(deliveries, 0) == RUKUN_JSON)
        text = cli_unquote(&data, &spawn.size);
    spawn.input = data;
    worker->delivery = rukun_delivery_id(deliveries, 0);
    worker->keepalive = rukun_delivery_keepalive(deliveries, 0);
    worker->loss = RUKUN_OK;
    worker->is_timed_out = false;
    if (rukun_delivery_alone(deliveries, 0))
        fprintf(rk_stderr(), "rukun: %s: job %s may have crashed earlier workers\n",
                rukun_delivery_topic(deliveries, 0),
                rukun_delivery_message_id(deliveries, 0));
    update_visibility(worker, rukun_delivery_topic(deliveries, 0));
    export_delivery(deliveries);
    worker->started_ms = spawn_now_ms();
    int result = spawn_run(&spawn, is_started);
    json_decref(text);
    result = conclude(worker, result, *is_started);
    rukun_keepalive_free(worker->keepalive);
    return result;
}

/* Until --limit messages are done, none came within --wait, or a signal came. */
int cli_queue_run(struct cli *cli)
{
    if (cli->snooze_ms > SNOOZE_MAX_MS)
        return cli_misuse("--snooze is too long; the limit is 30d");
    struct worker worker = {.cli = cli};
    int code = EXIT_DONE;
    spawn_catch();
    spawn_wait_begin();
    worker.client = cli_client(cli, &code);
    spawn_wait_end();
    if (worker.client == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    for (uint64_t done = 0; cli->limit == 0 || done < cli->limit; done++) {
        rukun_deliveries *deliveries = NULL;
        bool is_started = false;
        spawn_wait_begin();
        rukun_status status = receive(&worker, &deliveries, &err);
        spawn_wait_end();
        if (status != RUKUN_OK) return spawn_stops() > 0 ? code : cli_fail(&err);
        if (rukun_deliveries_count(deliveries) == 0) {
            rukun_deliveries_free(deliveries);
            break;
        }
        int result = work(&worker, deliveries, &is_started);
        rukun_deliveries_free(deliveries);
        if (result != 0) code = result > 125 ? result : EXIT_ERROR;
        if (spawn_stops() > 0 || !is_started || result == 127) break;
    }
    return code;
}
