/* What a hit of a near cache costs, and how long a change is on its way to the last of some
 * clients that have a copy: near ENDPOINTS CLIENTS CHANGES. One line of JSON. */
#include <rukun_private.h>

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum {
    KEYS = 1000,
    HITS = 2000000,
    CLIENTS_MAX = 64,
    CHANGES_MAX = 1000000,
    ROUNDS = 7,
    PATIENCE_S = 20
};

struct reader {
    rukun_client *client;
    rukun_near *near;
    const volatile uint64_t *mark;
    uint64_t seen;
};

static double now_us(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e6 + (double)now.tv_nsec / 1e3;
}

static void check(rukun_status status, const rukun_error *err)
{
    if (status == RUKUN_OK) return;
    (void)fprintf(stderr, "near: %s\n", err->message);
    exit(1);
}

static void rest(void)
{
    const struct timespec pause = {0, 20000};
    (void)nanosleep(&pause, NULL);
}

static void reader_open(struct reader *reader, const char *endpoints)
{
    rukun_error err;
    rukun_options opts;
    rukun_near_stats stats = {.struct_size = sizeof(stats)};
    rukun_error_init(&err);
    rukun_options_init(&opts);
    opts.endpoints = endpoints;
    check(rukun_client_open(&reader->client, &opts, &err), &err);
    check(rukun_near_open(&reader->near, reader->client, "bench", NULL, &err), &err);
    double end_us = now_us() + PATIENCE_S * 1e6;
    while (!stats.is_live && now_us() < end_us) {
        rest();
        rukun_near_stats_take(reader->near, &stats);
    }
    if (stats.is_live) return;
    (void)fprintf(stderr, "near: timed out waiting for invalidation events\n");
    exit(1);
}

static void get(struct reader *reader, const char *key)
{
    rukun_error err;
    rukun_value *value = NULL;
    rukun_error_init(&err);
    check(rukun_near_get(&value, reader->near, key, &err), &err);
    rukun_value_free(value);
}

/* The best round: what others do on the machine only adds to it. */
static double hit_ns(struct reader *reader)
{
    static char keys[KEYS][16];
    double best_us = 1e18;
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(keys[i], sizeof(keys[i]), "user/%d", i);
        get(reader, keys[i]);
    }
    for (int round = 0; round < ROUNDS; round++) {
        double start_us = now_us();
        for (int i = 0; i < HITS; i++)
            get(reader, keys[i % KEYS]);
        double spent_us = now_us() - start_us;
        if (spent_us < best_us) best_us = spent_us;
    }
    return best_us * 1e3 / HITS;
}

static double change_us(rukun_client *writer, struct reader *readers, int count,
                        double *put_us)
{
    const rukun_message message = {"value", 5, RUKUN_RAW};
    rukun_error err;
    rukun_error_init(&err);
    for (int i = 0; i < count; i++) {
        get(&readers[i], "changing");
        readers[i].seen = *readers[i].mark;
    }
    double start_us = now_us();
    check(rukun_cache_put(writer, "bench", "changing", &message, NULL, NULL, &err), &err);
    *put_us = now_us() - start_us;
    for (int i = 0; i < count; i++)
        while (*readers[i].mark == readers[i].seen &&
               now_us() < start_us + PATIENCE_S * 1e6)
            rest();
    return now_us() - start_us;
}

static int by_size(const void *a, const void *b)
{
    double left = *(const double *)a, right = *(const double *)b;
    return left < right ? -1 : left > right;
}

int main(int argc, char **argv)
{
    static struct reader readers[CLIENTS_MAX], writer;
    long clients = argc == 4 ? strtol(argv[2], NULL, 10) : 0;
    long changes = argc == 4 ? strtol(argv[3], NULL, 10) : 0;
    int count = clients <= CLIENTS_MAX ? (int)clients : 0;
    if (count < 1 || changes < 1 || changes > CHANGES_MAX) {
        (void)fprintf(stderr, "usage: near ENDPOINTS CLIENTS CHANGES\n");
        return 2;
    }
    reader_open(&writer, argv[1]);
    double spent_ns = hit_ns(&writer);
    for (int i = 0; i < count; i++) {
        size_t size;
        reader_open(&readers[i], argv[1]);
        readers[i].mark = rukun_near_board(readers[i].near, &size);
        readers[i].mark += rukun_near_place(readers[i].near, "changing");
    }
    double *spans_us = calloc((size_t)changes * 3, sizeof(*spans_us));
    if (spans_us == NULL) return 1;
    double *puts_us = spans_us + changes, *rests_us = puts_us + changes;
    for (long i = 0; i < changes; i++) {
        spans_us[i] = change_us(writer.client, readers, count, &puts_us[i]);
        rests_us[i] = spans_us[i] - puts_us[i];
    }
    qsort(rests_us, (size_t)changes, sizeof(*rests_us), by_size);
    qsort(spans_us, (size_t)changes, sizeof(*spans_us), by_size);
    qsort(puts_us, (size_t)changes, sizeof(*puts_us), by_size);
    (void)printf("{\"hit_ns\":%.1f,\"median_us\":%.0f,\"p99_us\":%.0f,"
                 "\"put_median_us\":%.0f,\"put_p99_us\":%.0f,\"rest_p99_us\":%.0f}\n",
                 spent_ns, spans_us[changes / 2], spans_us[changes * 99 / 100],
                 puts_us[changes / 2], puts_us[changes * 99 / 100],
                 rests_us[changes * 99 / 100]);
    free(spans_us);
    for (int i = 0; i < count; i++) {
        rukun_near_free(readers[i].near);
        rukun_client_free(readers[i].client);
    }
    rukun_near_free(writer.near);
    rukun_client_free(writer.client);
    return 0;
}
