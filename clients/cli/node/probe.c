#include "cli/node/probe.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "api/api.h"
#include "rukun.h"

enum { RESPONSE_MAX = 1 << 20, RESPONSE_HEAD = 0x94 /* an array of four */ };

const char *problem_hint(const json_t *problem)
{
    const char *detail = document_text(problem, "detail");
    if (strstr(detail, "RUKUN_") != NULL) return "";
    if (strcmp(document_text(problem, "code"), rukun_status_name(RUKUN_EAUTH)) == 0)
        return CLI_TOKEN_HINT;
    /* This error has no code of its own. */
    bool needs_tls = strstr(detail, "tls://") != NULL || strstr(detail, "https://") != NULL;
    return needs_tls ? " (set RUKUN_CA, and check the scheme in RUKUN_ENDPOINTS)" : "";
}

static bool send_hello(struct connection *connection, const char *token)
{
    struct rk_arena arena;
    struct rk_value packed;
    /* A token that is not UTF-8 is invalid, and any invalid one gets the same response. */
    json_t *text = token[0] != '\0' ? json_string(token) : NULL;
    if (token[0] != '\0' && text == NULL) text = json_string("?");
    json_t *hello = json_pack("[i,i,s,[{s:i,s:s,s:o*}]]", 0, 1, "hello", "protocol", 1,
                              "client", "rukun", "token", text);
    char *json = json_dumps(hello, JSON_COMPACT);
    rk_arena_init(&arena);
    bool is_sent =
        json != NULL &&
        rk_value_convert(&packed,
                         (struct rk_value){rk_slice_of_string(json), RK_ENCODING_JSON},
                         RK_ENCODING_MSGPACK, &arena) == RK_OK &&
        connection_write(connection, packed.bytes.data, packed.bytes.size);
    rk_arena_fini(&arena);
    free(json);
    json_decref(hello);
    return is_sent;
}

/* [1, id, problem, document]; NULL if something else arrives. */
static json_t *read_message(struct connection *connection)
{
    uint8_t *bytes = malloc(RESPONSE_MAX);
    size_t size = 0, whole = 0;
    enum rk_status status = RK_EBUSY;
    while (bytes != NULL && status == RK_EBUSY && size < RESPONSE_MAX) {
        size_t got = connection_read(connection, bytes + size, RESPONSE_MAX - size);
        if (got == 0 || bytes[0] != RESPONSE_HEAD) break;
        size += got;
        status = rk_msgpack_measure(rk_slice_of(bytes, size), &whole);
    }
    struct rk_arena arena;
    struct rk_value json, packed = {rk_slice_of(bytes, whole), RK_ENCODING_MSGPACK};
    json_t *message = NULL;
    rk_arena_init(&arena);
    if (status == RK_OK &&
        rk_value_convert(&json, packed, RK_ENCODING_JSON, &arena) == RK_OK)
        message = json_loadb((const char *)json.bytes.data, json.bytes.size, 0, NULL);
    rk_arena_fini(&arena);
    free(bytes);
    return message;
}

static json_t *ask_rpc(struct probe *probe, const struct connection_settings *settings)
{
    if (!send_hello(&probe->connection, settings->token)) return NULL;
    json_t *message = read_message(&probe->connection);
    json_t *problem = json_array_get(message, 2);
    json_t *body =
        json_incref(json_is_object(problem) ? problem : json_array_get(message, 3));
    json_decref(message);
    return body;
}

static json_t *ask_http(struct probe *probe, const struct connection_settings *settings)
{
    char *bytes = calloc(1, RESPONSE_MAX), error[64];
    FILE *out = bytes != NULL ? fmemopen(bytes, RESPONSE_MAX - 1, "w") : NULL;
    uint64_t size = 0;
    int status = 0;
    if (out != NULL) {
        status = connection_get(&probe->connection, settings, probe->address, probe->path,
                                out, &size);
        (void)fclose(out);
    }
    json_t *body = status != 0 ? json_loads(bytes, JSON_ALLOW_NUL, NULL) : NULL;
    free(bytes);
    if (status != 0 && body == NULL) {
        (void)snprintf(error, sizeof(error), "HTTP status %d, but not from a Rukun node",
                       status);
        (void)connection_fail(&probe->connection, CONNECTION_BROKEN, error);
    }
    return body;
}

struct job {
    pthread_t thread;
    bool is_started;
    struct probe *probe;
    const struct connection_settings *settings;
};

static void *run(void *context)
{
    const struct job *job = context;
    struct probe *probe = job->probe;
    json_t *body = NULL;
    if (connection_open(&probe->connection, job->settings, probe->address,
                        PROBE_TIMEOUT_S + probe->work_s))
        body = probe->path != NULL ? ask_http(probe, job->settings)
                                   : ask_rpc(probe, job->settings);
    if (json_object_get(body, "code") != NULL) {
        probe->problem = body;
    } else if (json_object_get(body, "nodes") != NULL ||
               json_object_get(body, "findings") != NULL ||
               json_object_get(body, "status") != NULL) {
        probe->document = body;
    } else {
        json_decref(body);
        (void)connection_fail(&probe->connection, CONNECTION_BROKEN,
                              "the response is not from a Rukun node");
    }
    connection_close(&probe->connection);
    return NULL;
}

void probe_run(struct probe *probes, size_t count,
               const struct connection_settings *settings)
{
    struct job *jobs = calloc(count + 1, sizeof(*jobs));
    sigset_t all, before;
    /* The threads get no signals, and so no SIGPIPE from OpenSSL's writes. */
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    for (size_t i = 0; i < count; i++) {
        if (!probes[i].is_due) continue;
        probes[i].is_due = false;
        probe_fini(&probes[i]);
        if (jobs != NULL) {
            jobs[i] = (struct job){.probe = &probes[i], .settings = settings};
            jobs[i].is_started = pthread_create(&jobs[i].thread, NULL, run, &jobs[i]) == 0;
        }
        if (jobs == NULL || !jobs[i].is_started)
            (void)run(&(struct job){.probe = &probes[i], .settings = settings});
    }
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    for (size_t i = 0; jobs != NULL && i < count; i++)
        if (jobs[i].is_started) (void)pthread_join(jobs[i].thread, NULL);
    free(jobs);
}

void probe_fini(struct probe *probe)
{
    json_decref(probe->document);
    json_decref(probe->problem);
    probe->document = probe->problem = NULL;
}

bool probe_has_response(const struct probe *probe)
{
    enum connection_failure failure = probe->connection.failure;
    return probe->document != NULL || probe->problem != NULL ||
           failure == CONNECTION_UNTRUSTED || failure == CONNECTION_REJECTED;
}

const char *probe_error(const struct probe *probe)
{
    return probe->problem != NULL ? document_text(probe->problem, "detail")
                                  : probe->connection.error;
}
