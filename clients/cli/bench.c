/* bench.c - rukun bench: how fast this cluster answers this machine, in a few seconds.
 *
 * What users write is measured as they write it: through the client library, one call after
 * the other, by one caller and by many at once. Nothing is batched or left out. */
#include "cli.h"

#include <jansson.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/secrets/stderr.h"
#include "cli/process/spawn.h"

enum {
    CALLERS = 16,
    CALLERS_MAX = 256,
    LASTING_MS = 1000,
    SAMPLES_MAX = 200000, /* of a caller; the rate counts all */
    NAME_SIZE = 128,
    KEYS = 1000,
    BATCH = 1000,
};

struct bench {
    struct cli *cli;
    char name[64]; /* of the topic and the cache, and how names of locks begin */
    uint64_t lasting_ms;
    uint64_t end_ms;
};

struct caller {
    const struct bench *bench;
    rukun_status (*step)(struct caller *caller, rukun_error *err);
    uint32_t number, at;
    bool has_all; /* there is nothing left to do */
    uint64_t count;
    uint32_t *samples; /* microseconds */
    rukun_error err;
    pthread_t thread;
};

/* 100 bytes, as JSON. */
static const rukun_message payload = {"\"01234567890123456789012345678901234567890123456789"
                                      "01234567890123456789012345678901234567"
                                      "890123456\"",
                                      99, RUKUN_JSON};

/* --- what is measured ------------------------------------------------------------------
 */

static rukun_status lock_step(struct caller *caller, rukun_error *err)
{
    char name[NAME_SIZE];
    rukun_lock *lock = NULL;
    (void)snprintf(name, sizeof(name), "%s/%u", caller->bench->name, caller->number);
    rukun_client *client = caller->bench->cli->client;
    rukun_status status = rukun_lock_acquire(&lock, client, name, NULL, err);
    if (status == RUKUN_OK) status = rukun_lock_release(lock, err);
    rukun_lock_free(lock);
    return status;
}

static rukun_status publish_step(struct caller *caller, rukun_error *err)
{
    return rukun_queue_publish(caller->bench->cli->client, caller->bench->name, &payload,
                               NULL, NULL, err);
}

static rukun_status consume_step(struct caller *caller, rukun_error *err)
{
    rukun_deliveries *deliveries = NULL;
    rukun_client *client = caller->bench->cli->client;
    rukun_status status =
        rukun_queue_consume(&deliveries, client, caller->bench->name, NULL, err);
    if (status == RUKUN_OK && rukun_deliveries_count(deliveries) == 0)
        caller->has_all = true;
    else if (status == RUKUN_OK)
        status = rukun_queue_ack(client, rukun_delivery_id(deliveries, 0), err);
    rukun_deliveries_free(deliveries);
    return status;
}

static void key_print(char out[NAME_SIZE], struct caller *caller)
{
    (void)snprintf(out, NAME_SIZE, "%u", (caller->number * 37 + caller->at++) % KEYS);
}

static rukun_status put_step(struct caller *caller, rukun_error *err)
{
    char key[NAME_SIZE];
    key_print(key, caller);
    return rukun_cache_put(caller->bench->cli->client, caller->bench->name, key, &payload,
                           NULL, NULL, err);
}

static rukun_status get_step(struct caller *caller, rukun_error *err)
{
    char key[NAME_SIZE];
    rukun_value *value = NULL;
    key_print(key, caller);
    rukun_status status =
        rukun_cache_get(&value, caller->bench->cli->client, caller->bench->name, key, err);
    rukun_value_free(value);
    return status;
}

/* The later ones use what the earlier ones left. */
static const struct {
    const char *what; /* in JSON, where scripts match it */
    const char *label;
    rukun_status (*step)(struct caller *caller, rukun_error *err);
} measures[] = {
    {"lock: take and release", "lock acquire + release", lock_step},
    {"queue: publish", "queue publish", publish_step},
    {"queue: consume and ack", "queue consume + ack", consume_step},
    {"cache: put", "cache put", put_step},
    {"cache: get", "cache get", get_step},
};
enum { MEASURES = sizeof(measures) / sizeof(measures[0]) };

/* --- callers ----------------------------------------------------------------------------
 */

static uint64_t now_us(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static void *call_on(void *context)
{
    struct caller *caller = context;
    uint64_t began_us = now_us();
    /* A thread that starts late still measures one call. */
    while ((caller->count == 0 || began_us / 1000 < caller->bench->end_ms) &&
           spawn_stops() == 0) {
        if (caller->step(caller, &caller->err) != RUKUN_OK || caller->has_all) break;
        uint64_t ended_us = now_us();
        if (caller->count < SAMPLES_MAX)
            caller->samples[caller->count] = (uint32_t)(ended_us - began_us);
        caller->count++;
        began_us = ended_us;
    }
    return NULL;
}

/* Enough for consumers that are faster than producers. */
static int fill(const struct bench *bench)
{
    static rukun_message batch[BATCH];
    rukun_error err;
    rukun_error_init(&err);
    for (size_t i = 0; i < BATCH; i++)
        batch[i] = payload;
    for (uint64_t i = 0; i <= bench->lasting_ms / 50 && spawn_stops() == 0; i++)
        if (rukun_queue_publish_many(bench->cli->client, bench->name, batch, BATCH, NULL,
                                     NULL, &err) != RUKUN_OK)
            return cli_fail(&err);
    return EXIT_DONE;
}

struct result {
    double per_s, p50_ms, p99_ms;
};

static int sample_compare(const void *a, const void *b)
{
    uint32_t first = *(const uint32_t *)a, second = *(const uint32_t *)b;
    return (first > second) - (first < second);
}

static void sum_up(struct result *out, const struct caller *callers, uint32_t count,
                   double seconds)
{
    uint64_t calls = 0, kept = 0;
    for (uint32_t i = 0; i < count; i++)
        calls += callers[i].count;
    uint32_t *all = malloc((calls + 1) * sizeof(*all));
    memset(out, 0, sizeof(*out));
    if (all == NULL || calls == 0) {
        free(all);
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        uint64_t samples = callers[i].count < SAMPLES_MAX ? callers[i].count : SAMPLES_MAX;
        memcpy(all + kept, callers[i].samples, samples * sizeof(*all));
        kept += samples;
    }
    qsort(all, kept, sizeof(*all), sample_compare);
    out->per_s = (double)calls / seconds;
    uint64_t half = kept / 2, most = kept * 99 / 100;
    out->p50_ms = all[half] / 1e3;
    out->p99_ms = all[most] / 1e3;
    free(all);
}

/* One measurement. An exit code, after a word. */
static int measure(struct bench *bench, size_t what, uint32_t count, struct result *out)
{
    struct caller *callers = calloc(count, sizeof(*callers));
    uint64_t began_us = now_us();
    uint32_t started = 0;
    int code = EXIT_DONE;
    bench->end_ms = began_us / 1000 + bench->lasting_ms;
    for (; callers != NULL && started < count; started++) {
        struct caller *caller = &callers[started];
        caller->bench = bench;
        caller->step = measures[what].step;
        caller->number = started;
        caller->samples = malloc(SAMPLES_MAX * sizeof(uint32_t));
        rukun_error_init(&caller->err);
        if (caller->samples == NULL ||
            pthread_create(&caller->thread, NULL, call_on, caller) != 0) {
            free(caller->samples);
            break;
        }
    }
    for (uint32_t i = 0; i < started; i++)
        (void)pthread_join(callers[i].thread, NULL);
    if (started < count) {
        fprintf(rk_stderr(), "rukun: cannot start %u threads; lower --concurrency\n",
                count);
        code = EXIT_ERROR;
    } else {
        sum_up(out, callers, count, (double)(now_us() - began_us) / 1e6);
    }
    for (uint32_t i = 0; i < started; i++) {
        if (callers[i].err.code != RUKUN_OK && code == EXIT_DONE)
            code = cli_fail(&callers[i].err);
        free(callers[i].samples);
    }
    free(callers);
    return code;
}

/* --- around it --------------------------------------------------------------------------
 */

/* Nothing stays behind. */
static void clean(const struct bench *bench)
{
    static const char *const calls[][2] = {{"queue.drop", "topic"},
                                           {"cache.drop", "cache"}};
    for (size_t i = 0; i < 2; i++) {
        rukun_error err;
        struct cli_field name = {calls[i][1], bench->name, 0, false};
        char *request = cli_object(&name, 1);
        json_t *answer =
            request != NULL ? cli_ask(bench->cli, calls[i][0], request, &err) : NULL;
        json_decref(answer);
        free(request);
    }
}

/* What an answer was worth while it was measured. */
static int tell_durability(const struct bench *bench, json_t *out)
{
    rukun_error err;
    json_t *stats = cli_ask(bench->cli, "queue.stats", "{}", &err);
    if (stats == NULL) return cli_fail(&err);
    const char *durability = json_string_value(json_object_get(stats, "durability"));
    if (durability == NULL) durability = "";
    (void)json_object_set_new(out, "durability", json_string(durability));
    if (!bench->cli->is_json) printf("Durability: %s\n\n", durability);
    json_decref(stats);
    return EXIT_DONE;
}

static int run(struct bench *bench, uint32_t callers, json_t *out)
{
    json_t *results = json_array();
    (void)json_object_set_new(out, "results", results);
    int code = tell_durability(bench, out);
    if (!bench->cli->is_json && code == EXIT_DONE)
        printf("%-24s  %8s  %10s  %8s  %8s\n", "OPERATION", "CALLERS", "OPS/S", "P50 (ms)",
               "P99 (ms)");
    for (size_t what = 0; what < MEASURES; what++) {
        const uint32_t counts[] = {1, callers};
        if (measures[what].step == consume_step && code == EXIT_DONE) code = fill(bench);
        for (size_t i = 0; i < 2 && code == EXIT_DONE && spawn_stops() == 0; i++) {
            struct result result;
            code = measure(bench, what, counts[i], &result);
            if (code != EXIT_DONE || spawn_stops() > 0) break;
            (void)json_array_append_new(
                results, json_pack("{s:s,s:i,s:f,s:f,s:f}", "what", measures[what].what,
                                   "callers", (int)counts[i], "per_s", result.per_s,
                                   "p50_ms", result.p50_ms, "p99_ms", result.p99_ms));
            if (bench->cli->is_json) continue;
            printf("%-24s  %8u  %10.0f  %8.2f  %8.2f\n", measures[what].label, counts[i],
                   result.per_s, result.p50_ms, result.p99_ms);
            (void)fflush(stdout);
        }
    }
    return code;
}

int cli_bench(struct cli *cli)
{
    uint64_t callers = CLI_HAS(cli, CALLERS) ? cli->callers : CALLERS;
    struct bench bench = {.cli = cli,
                          .lasting_ms = CLI_HAS(cli, FOR) ? cli->lasting_ms : LASTING_MS};
    int code = EXIT_DONE;
    if (callers == 0 || callers > CALLERS_MAX) {
        fprintf(rk_stderr(),
                "rukun: invalid value \"%llu\" for --concurrency: expected 1 to %d\n",
                (unsigned long long)callers, CALLERS_MAX);
        return EXIT_USAGE;
    }
    if (bench.lasting_ms == 0) {
        fprintf(rk_stderr(), "rukun: --duration must be at least 1ms\n");
        return EXIT_USAGE;
    }
    if (cli_client(cli, &code) == NULL) return code;
    (void)snprintf(bench.name, sizeof(bench.name), "rukun-bench/%ld-%llu", (long)getpid(),
                   (unsigned long long)now_us());
    spawn_catch();
    json_t *out = json_object();
    code = run(&bench, (uint32_t)callers, out);
    clean(&bench);
    char *text = cli->is_json && code == EXIT_DONE
                     ? json_dumps(out, JSON_INDENT(2) | JSON_REAL_PRECISION(6))
                     : NULL;
    if (text != NULL) printf("%s\n", text);
    free(text);
    json_decref(out);
    return spawn_stops() > 0 ? SPAWN_STOPPED : code;
}
