/* /metrics, second part: topics, caches and locks. */
#include "diagnosis/bookkeeping.h"
#include "rukund/metrics/figures.h"
#include "rukund/metrics/metrics.h"
#include "state/routes.h"

typedef unsigned long long number;

void rk_metrics_label(struct rk_buf *out, struct rk_slice name)
{
    size_t from = 0;
    for (size_t i = 0; i < name.size; i++) {
        uint8_t byte = name.data[i];
        if (byte != '"' && byte != '\\' && byte != '\n') continue;
        rk_buf_append(out, name.data + from, i - from);
        rk_buf_append_string(out, byte == '"' ? "\\\"" : byte == '\\' ? "\\\\" : "\\n");
        from = i + 1;
    }
    rk_buf_append(out, name.data + from, name.size - from);
}

static void named(struct rk_buf *out, const char *metric, const char *label,
                  struct rk_slice name)
{
    rk_buf_append_string(out, metric);
    rk_buf_append_string(out, label);
    rk_metrics_label(out, name);
    rk_buf_append_string(out, "\"} ");
}

static uint64_t field(const void *base, size_t offset)
{
    uint64_t value;
    memcpy(&value, (const uint8_t *)base + offset, sizeof(value));
    return value;
}

struct row {
    const char *name;
    size_t offset;
    bool is_counter;
};

/* --- topics */

#define TOPIC(member) offsetof(struct rk_topic_stats, member)
static const struct row topic_rows[] = {
    {"rukun_topic_ready_messages", TOPIC(ready), false},
    {"rukun_topic_in_flight_messages", TOPIC(in_flight), false},
    {"rukun_topic_delayed_messages", TOPIC(delayed), false},
    {"rukun_topic_dead_messages", TOPIC(dead), false},
    {"rukun_topic_outbox_messages", TOPIC(outbox), false},
    {"rukun_topic_bytes", TOPIC(bytes), false},
    {"rukun_topic_plans", TOPIC(plans), false},
    {"rukun_topic_pauses", TOPIC(pauses), false},
    {"rukun_topic_published_total", TOPIC(published), true},
    {"rukun_topic_delivered_total", TOPIC(delivered), true},
    {"rukun_topic_acked_total", TOPIC(acked), true},
    {"rukun_topic_failed_total", TOPIC(failed), true},
    {"rukun_topic_expired_total", TOPIC(expired), true},
};

/* The same counters over all topics, so that what leaves the list is not lost. */
static const struct row all_rows[] = {
    {"rukun_queue_published_total", TOPIC(published), true},
    {"rukun_queue_delivered_total", TOPIC(delivered), true},
    {"rukun_queue_acked_total", TOPIC(acked), true},
    {"rukun_queue_failed_total", TOPIC(failed), true},
    {"rukun_queue_expired_total", TOPIC(expired), true},
};
#undef TOPIC

static void print_topic_row(struct rk_buf *out, const struct rk_figures *figures,
                            const struct row *row)
{
    uint64_t rest = field(&figures->topic_totals, row->offset);
    rk_metrics_head(out, row->name);
    for (uint32_t i = 0; i < figures->topic_count; i++) {
        uint64_t value = field(&figures->topics[i].stats, row->offset);
        named(out, row->name, "{topic=\"", figures->topics[i].name);
        rk_buf_printf(out, "%llu\n", (number)value);
        rest -= value;
    }
    if (!row->is_counter && figures->topics_all > figures->topic_count)
        rk_buf_printf(out, "%s{rest=\"true\"} %llu\n", row->name, (number)rest);
}

static void print_topics(struct rk_buf *out, const struct rk_figures *figures)
{
    static const char oldest[] = "rukun_topic_oldest_ready_seconds";
    static const char paused[] = "rukun_topic_paused";
    rk_metrics_print_one(out, "rukun_topics", figures->topics_all);
    rk_metrics_head(out, "rukun_jobsets");
    rk_buf_printf(out, "rukun_jobsets{state=\"open\"} %llu\n",
                  (number)figures->topic_totals.jobsets_open);
    rk_buf_printf(out, "rukun_jobsets{state=\"running\"} %llu\n",
                  (number)figures->topic_totals.jobsets_running);
    for (size_t i = 0; i < sizeof(topic_rows) / sizeof(topic_rows[0]); i++)
        print_topic_row(out, figures, &topic_rows[i]);
    rk_metrics_head(out, oldest);
    for (uint32_t i = 0; i < figures->topic_count; i++) {
        if (rk_topic_is_bookkeeping(figures->topics[i].name)) continue;
        named(out, oldest, "{topic=\"", figures->topics[i].name);
        rk_buf_printf(out, "%.3f\n", (double)figures->topics[i].oldest_ms / 1000);
    }
    rk_metrics_head(out, paused);
    for (uint32_t i = 0; i < figures->topic_count; i++) {
        named(out, paused, "{topic=\"", figures->topics[i].name);
        rk_buf_printf(out, "%d\n", figures->topics[i].stats.paused);
    }
    for (size_t i = 0; i < sizeof(all_rows) / sizeof(all_rows[0]); i++)
        rk_metrics_print_one(out, all_rows[i].name,
                             field(&figures->topic_totals, all_rows[i].offset));
}

static void print_dead_topics(struct rk_buf *out, const struct rk_figures *figures)
{
    static const char name[] = "rukun_topic_is_dead_topic";
    rk_metrics_head(out, name);
    for (uint32_t i = 0; figures->routes != NULL && i < figures->topic_count; i++) {
        if (!rk_machine_is_dead_topic(figures->routes, figures->topics[i].name)) continue;
        named(out, name, "{topic=\"", figures->topics[i].name);
        rk_buf_append_string(out, "1\n");
    }
}

/* --- the backlog in memory and on disk. The Redis engine has no samples of these. */

#define USAGE(member) offsetof(struct rk_topic_usage, member)
static const struct row usage_rows[] = {
    {"rukun_topic_memory_bytes", USAGE(memory_bytes), false},
    {"rukun_topic_disk_bytes", USAGE(disk_bytes), false},
    {"rukun_topic_disk_messages", USAGE(disk_messages), false},
};
#undef USAGE

#define BACKLOG(member) offsetof(struct rk_node_backlog, member)
static const struct row backlog_rows[] = {
    {"rukun_backlog_memory_bytes", BACKLOG(all.memory_bytes), false},
    {"rukun_backlog_live_bytes", BACKLOG(all.disk_bytes), false},
    {"rukun_backlog_disk_messages", BACKLOG(all.disk_messages), false},
};
#undef BACKLOG

static void print_usage_row(struct rk_buf *out, const struct rk_figures *figures,
                            const struct row *row)
{
    uint64_t rest = field(&figures->backlog.led, row->offset);
    for (uint32_t i = 0; i < figures->topic_count; i++) {
        uint64_t value = field(&figures->usages[i], row->offset);
        named(out, row->name, "{topic=\"", figures->topics[i].name);
        rk_buf_printf(out, "%llu\n", (number)value);
        rest -= value < rest ? value : rest; /* the shares of the disk are estimates */
    }
    if (figures->topics_all > figures->topic_count)
        rk_buf_printf(out, "%s{rest=\"true\"} %llu\n", row->name, (number)rest);
}

static void print_backlog(struct rk_buf *out, const struct rk_figures *figures)
{
    for (size_t i = 0; i < sizeof(usage_rows) / sizeof(usage_rows[0]); i++) {
        rk_metrics_head(out, usage_rows[i].name);
        if (figures->has_backlog) print_usage_row(out, figures, &usage_rows[i]);
    }
    for (size_t i = 0; i < sizeof(backlog_rows) / sizeof(backlog_rows[0]); i++) {
        const struct row *row = &backlog_rows[i];
        rk_metrics_head(out, row->name);
        if (figures->has_backlog)
            rk_buf_printf(out, "%s %llu\n", row->name,
                          (number)field(&figures->backlog, row->offset));
    }
}

/* --- caches */

#define CACHE(member) offsetof(struct rk_cache_line, member)
static const struct row cache_rows[] = {
    {"rukun_cache_entries", CACHE(stats.entries), false},
    {"rukun_cache_bytes", CACHE(stats.bytes), false},
    {"rukun_cache_bound_bytes", CACHE(stats.bytes_max), false},
    {"rukun_cache_hits_total", CACHE(stats.hits), true},
    {"rukun_cache_misses_total", CACHE(stats.misses), true},
    {"rukun_cache_fills_total", CACHE(fills), true},
    {"rukun_cache_evicted_total", CACHE(stats.evicted), true},
    {"rukun_cache_expired_total", CACHE(stats.expired), true},
};
#undef CACHE

static void print_caches(struct rk_buf *out, const struct rk_figures *figures)
{
    for (size_t i = 0; i < sizeof(cache_rows) / sizeof(cache_rows[0]); i++) {
        const struct row *row = &cache_rows[i];
        rk_metrics_head(out, row->name);
        for (uint32_t k = 0; k < figures->cache_count; k++) {
            named(out, row->name, "{cache=\"", figures->caches[k].name);
            rk_buf_printf(out, "%llu\n", (number)field(&figures->caches[k], row->offset));
        }
    }
}

/* --- locks */

static void print_spread(struct rk_buf *out, const char *name,
                         const struct rk_spread *spread)
{
    uint64_t count = 0;
    rk_metrics_head(out, name);
    for (int i = 0; i < RK_SPREAD_BUCKETS; i++) {
        count += spread->counts[i];
        rk_buf_printf(out, "%s_bucket{le=\"%g\"} %llu\n", name,
                      (double)rk_spread_bounds_ms[i] / 1000, (number)count);
    }
    count += spread->counts[RK_SPREAD_BUCKETS];
    rk_buf_printf(out, "%s_bucket{le=\"+Inf\"} %llu\n%s_sum %.3f\n%s_count %llu\n", name,
                  (number)count, name, (double)spread->sum_ms / 1000, name, (number)count);
}

static void print_locks(struct rk_buf *out, const struct rk_figures *figures)
{
    static const char waiters[] = "rukun_lock_waiters";
    const struct rk_lock_totals *totals = &figures->lock_totals;
    const struct {
        const char *name;
        uint64_t value;
    } rows[] = {
        {"rukun_locks_held", totals->held},
        {"rukun_locks_waiting", totals->waiting},
        {"rukun_lock_grants_total", totals->granted},
        {"rukun_lock_losses_total", totals->lost},
        {"rukun_lock_deadlocks_total", totals->deadlocks},
        {"rukun_lock_wait_timeouts_total", totals->timeouts},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        rk_metrics_print_one(out, rows[i].name, rows[i].value);
    print_spread(out, "rukun_lock_wait_seconds", &totals->waits);
    print_spread(out, "rukun_lock_hold_seconds", &totals->holds);
    rk_metrics_head(out, waiters);
    for (uint32_t i = 0; i < figures->lock_count; i++) {
        named(out, waiters, "{lock=\"", figures->locks[i].name);
        rk_buf_printf(out, "%llu\n", (number)figures->locks[i].waiter_count);
    }
}

void rk_metrics_print_state(struct rk_buf *out, const struct rk_figures *figures)
{
    if (figures->has_locks) print_locks(out, figures);
    print_topics(out, figures);
    print_dead_topics(out, figures);
    print_backlog(out, figures);
    print_caches(out, figures);
}
