/* main.c - reads commands, runs each in a thread and writes its response. */
#include "driver.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

static struct command *_Atomic newest;
static _Thread_local struct command *running;

_Noreturn void die(const char *what, const char *value)
{
    (void)fprintf(stderr, "driver: %s: %s\n", what, value);
    _Exit(1);
}

struct command *command_find(const json_t *request, const char *field)
{
    const json_t *id = json_object_get(request, field);
    if (id == NULL) return NULL;
    for (struct command *command = newest; command != NULL; command = command->previous)
        if (command->id == json_integer_value(id)) return command;
    die("unknown handle", field);
}

int is_interrupted(void *context)
{
    (void)context;
    return running != NULL && running->is_cancelled;
}

static void send_line(const struct command *command, const char *kind, json_t *body)
{
    json_t *line = json_pack("{s:I,s:o}", "id", command->id, kind, body);
    if (line == NULL) die("cannot encode", kind);
    flockfile(stdout);
    (void)json_dumpf(line, stdout, JSON_COMPACT);
    (void)putchar('\n');
    (void)fflush(stdout);
    funlockfile(stdout);
    json_decref(line);
}

void send_event(const struct command *command, json_t *event)
{
    send_line(command, "event", event);
}

void result_set(struct command *command, const char *field, json_t *value)
{
    if (json_object_set_new(command->result, field, value) != 0)
        die("cannot encode", field);
}

static void send_error(const struct command *command, const char *code, const char *message)
{
    bool is_unknown = command->err.outcome == RUKUN_OUTCOME_UNKNOWN;
    send_line(command, "error",
              json_pack("{s:s,s:s,s:b,s:s}", "code", code, "outcome",
                        is_unknown ? "unknown" : "not_done", "retryable",
                        command->err.retryable, "message", message));
}

static const struct operation *operation_find(const char *name)
{
    const struct operation *tables[] = {
        client_operations, lock_operations,     queue_operations,  schedule_operations,
        cache_operations,  callback_operations, jobset_operations, tenant_operations};
    for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++)
        for (const struct operation *at = tables[i]; at->name != NULL; at++)
            if (strcmp(at->name, name) == 0) return at;
    return NULL;
}

static void *run(void *context)
{
    struct command *command = running = context;
    const struct operation *operation = operation_find(text_of(command, "op"));
    if (operation == NULL) {
        send_error(command, "driver", "unknown command");
        return NULL;
    }
    rukun_status status =
        command->completions != NULL ? started_wait(command) : operation->run(command);
    if (status == RUKUN_OK)
        send_line(command, "result", command->result);
    else
        send_error(command,
                   command->code != NULL ? command->code : rukun_status_name(status),
                   command->err.message);
    return NULL;
}

static void start(json_t *request)
{
    struct command *command = calloc(1, sizeof(*command));
    if (command == NULL) die("out of memory", "command");
    command->id = json_integer_value(json_object_get(request, "id"));
    command->request = request;
    command->result = json_object();
    command->resumes = json_object();
    rukun_error_init(&command->err);

    const struct command *connect = command_find(request, "client");
    const struct command *acquire = command_find(request, "lock");
    if (connect != NULL) command->client = connect->client;
    if (acquire != NULL) command->lock = acquire->lock;
    command->job = text_of(command, "job");
    if (command->job != NULL) command->client = job_client(command->job);

    if (flag_of(command, "is_started")) started_begin(command);
    command->previous = newest;
    newest = command;
    pthread_t thread;
    if (pthread_create(&thread, NULL, run, command) != 0 || pthread_detach(thread) != 0)
        die("cannot start a thread", text_of(command, "op"));
}

int main(void)
{
    char *line = NULL;
    size_t capacity = 0;
    while (getline(&line, &capacity, stdin) > 0) {
        json_error_t error;
        json_t *request = json_loads(line, 0, &error);
        if (request == NULL) die("invalid command", error.text);
        if (json_object_get(request, "id") != NULL) {
            start(request);
        } else {
            callback_control(command_find(request, "target"), request);
        }
    }
    _Exit(0); /* exit handlers must not run while commands are still in flight */
}
