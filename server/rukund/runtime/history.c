#include "rukund/runtime/history.h"

#include "rukund/runtime/services.h"
#include "rukund/sys/clock.h"

#include <inttypes.h>

enum { VALUES_MAX = 8 };

struct sample {
    uint64_t at_ms; /* monotonic */
    uint64_t values[VALUES_MAX];
};

/* In the order of topic_sample and cache_sample. */
static const char *const topic_fields[VALUES_MAX] = {
    "ready", "in_flight", "delayed", "dead", "outbox", "published", "acked", "failed"};
static const char *const cache_fields[VALUES_MAX] = {"entries", "bytes", "hits", "misses"};

static struct sample topic_sample(uint64_t at_ms, const struct rk_topic_stats *stats)
{
    return (struct sample){at_ms,
                           {stats->ready, stats->in_flight, stats->delayed, stats->dead,
                            stats->outbox, stats->published, stats->acked, stats->failed}};
}

static struct sample cache_sample(uint64_t at_ms, const struct rk_cache_stats *stats)
{
    return (struct sample){at_ms,
                           {stats->entries, stats->bytes, stats->hits, stats->misses}};
}

static void series_clear(struct rk_history_series *series)
{
    rk_buf_fini(&series->name);
    rk_buf_fini(&series->samples);
    memset(series, 0, sizeof(*series));
}

void rk_history_fini(struct rk_history *history)
{
    series_clear(&history->topics.totals);
    series_clear(&history->caches.totals);
    for (int i = 0; i < RK_HISTORY_SERIES_MAX; i++) {
        series_clear(&history->topics.named[i]);
        series_clear(&history->caches.named[i]);
    }
}

static void request_sample(struct rk_history *history, struct rk_broker *broker,
                           enum rk_op op, uint64_t limit)
{
    struct rk_request request;
    rk_request_init(&request, op);
    /* The local replica is recent enough for a chart, and costs the peers nothing. */
    request.consistency = RK_CONSISTENCY_LOCAL;
    request.deadline_ms = RK_HISTORY_STEP_MS / 2;
    if (limit != 0) {
        request.limit = limit;
        RK_SET(&request, LIMIT);
    }
    rk_broker_call(broker, ++history->request_count << 32 | RK_HISTORY_PLACE, &request);
}

void rk_history_run(struct rk_history *history, const struct rk_services *services,
                    uint64_t now_ms)
{
    struct rk_host_status status;
    if (now_ms < history->step_ms + RK_HISTORY_STEP_MS) return;
    history->step_ms = now_ms;
    rk_engine_status(services->engine, &status);
    if (!status.has_quorum || !status.is_caught_up) return;
    request_sample(history, services->broker, RK_OP_QUEUE_STATS, 0);
    request_sample(history, services->broker, RK_OP_QUEUE_TOP, RK_HISTORY_TOPICS);
    request_sample(history, services->broker, RK_OP_CACHE_STATS, 0);
    request_sample(history, services->broker, RK_OP_CACHE_TOP, RK_HISTORY_CACHES);
}

static void series_add(struct rk_history_series *series, struct sample sample)
{
    struct rk_buf *samples = &series->samples;
    if (samples->size == RK_HISTORY_SAMPLES_MAX * sizeof(sample)) {
        samples->size -= sizeof(sample);
        memmove(samples->data, samples->data + sizeof(sample), samples->size);
    }
    if (rk_buf_reserve(samples, sizeof(sample)) != RK_OK) return;
    rk_buf_append(samples, &sample, sizeof(sample));
    series->sampled_ms = sample.at_ms;
}

/* RK_HISTORY_SERIES_MAX if the name has no series. */
static int find(const struct rk_history_table *table, struct rk_slice name)
{
    int at = 0;
    while (at < RK_HISTORY_SERIES_MAX &&
           !rk_slice_is_equal(rk_buf_slice(&table->named[at].name), name))
        at++;
    return at;
}

/* A new name replaces the series that has gone longest without a sample. */
static void table_add(struct rk_history_table *table, struct rk_slice name,
                      struct sample sample)
{
    int at = find(table, name);
    if (at == RK_HISTORY_SERIES_MAX) {
        at = 0;
        for (int i = 1; i < RK_HISTORY_SERIES_MAX; i++)
            if (table->named[i].sampled_ms < table->named[at].sampled_ms) at = i;
        series_clear(&table->named[at]);
        rk_buf_append_slice(&table->named[at].name, name);
    }
    series_add(&table->named[at], sample);
}

void rk_history_take(struct rk_history *history, const struct rk_reply *reply)
{
    uint64_t at_ms = history->step_ms;
    if (reply->status != RK_OK) return;
    if (reply->topic_stats != NULL)
        series_add(&history->topics.totals, topic_sample(at_ms, reply->topic_stats));
    if (reply->cache_stats != NULL)
        series_add(&history->caches.totals, cache_sample(at_ms, reply->cache_stats));
    for (uint32_t i = 0; i < reply->topic_count; i++)
        table_add(&history->topics, reply->topics[i].name,
                  topic_sample(at_ms, &reply->topics[i].stats));
    for (uint32_t i = 0; i < reply->cache_count; i++)
        table_add(&history->caches, reply->caches[i].name,
                  cache_sample(at_ms, &reply->caches[i].stats));
}

static struct rk_slice samples_of(const struct rk_history_table *table,
                                  struct rk_slice name)
{
    if (name.size == 0) return rk_buf_slice(&table->totals.samples);
    int at = find(table, name);
    return at < RK_HISTORY_SERIES_MAX ? rk_buf_slice(&table->named[at].samples)
                                      : RK_SLICE_EMPTY;
}

void rk_history_print(struct rk_buf *out, const struct rk_history *history,
                      const struct rk_request *request, uint64_t now_ms)
{
    bool is_queue = request->op == RK_OP_QUEUE_HISTORY;
    const char *const *fields = is_queue ? topic_fields : cache_fields;
    struct rk_slice samples = is_queue ? samples_of(&history->topics, request->topic)
                                       : samples_of(&history->caches, request->cache);
    uint64_t wall_ms = rk_clock_read_ms(CLOCK_REALTIME);
    const char *separator = "";
    rk_buf_printf(out, "{\"now\":%" PRIu64 ",\"step_ms\":%d,\"samples\":[", wall_ms,
                  RK_HISTORY_STEP_MS);
    for (size_t at = 0; at < samples.size; at += sizeof(struct sample)) {
        struct sample sample;
        memcpy(&sample, samples.data + at, sizeof(sample));
        uint64_t age_ms = now_ms - sample.at_ms;
        if (age_ms > (uint64_t)RK_HISTORY_SAMPLES_MAX * RK_HISTORY_STEP_MS) continue;
        rk_buf_printf(out, "%s{\"at\":%" PRIu64, separator, wall_ms - age_ms);
        for (int i = 0; i < VALUES_MAX && fields[i] != NULL; i++)
            rk_buf_printf(out, ",\"%s\":%" PRIu64, fields[i], sample.values[i]);
        rk_buf_append_string(out, "}");
        separator = ",";
    }
    rk_buf_append_string(out, "]}");
}
