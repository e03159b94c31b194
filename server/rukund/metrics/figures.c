#include "rukund/metrics/figures.h"

#include "host/host.h"

/* Room is for two groups: the best so far, and those of the next one. */
static void topics_take(struct rk_figures *out, uint32_t max, struct rk_machine *machine,
                        uint64_t now)
{
    struct rk_topic_stats totals;
    uint64_t count;
    rk_machine_topic_totals(machine, &totals, &count);
    rk_topic_stats_merge(&out->topic_totals, &totals);
    out->topics_all += count;
    out->topic_count +=
        rk_machine_largest_topics(machine, now, max, out->topics + out->topic_count);
    out->topic_count = rk_topic_lines_sort(out->topics, out->topic_count, max);
}

/* A cache has a share in each group. */
static void cache_add(struct rk_cache_line *sum, const struct rk_cache_line *share,
                      bool is_led)
{
    sum->stats.hits += share->stats.hits;
    sum->stats.misses += share->stats.misses;
    if (!is_led) return;
    sum->stats.entries += share->stats.entries;
    sum->stats.bytes += share->stats.bytes;
    sum->stats.bytes_max += share->stats.bytes_max;
    sum->stats.evicted += share->stats.evicted;
    sum->stats.expired += share->stats.expired;
    sum->fills += share->fills;
}

/* The largest of any group, then what all groups have of them. */
static void caches_take(struct rk_figures *out, uint32_t max, struct rk_host *host,
                        uint32_t groups)
{
    struct rk_machine *machine;
    uint64_t now;
    for (uint32_t id = 1; id < groups; id++) {
        machine = rk_host_figures(host, id, &now);
        if (machine == NULL) continue;
        out->cache_count +=
            rk_machine_largest_caches(machine, max, out->caches + out->cache_count);
        out->cache_count = rk_cache_lines_sort(out->caches, out->cache_count, max);
        struct rk_cache_line share = {.name = RK_SLICE_EMPTY};
        struct rk_cache_line sum = {.stats = out->cache_totals};
        rk_machine_cache_totals(machine, &share.stats);
        cache_add(&sum, &share, rk_host_leads(host, id));
        out->cache_totals = sum.stats;
    }
    for (uint32_t i = 0; i < out->cache_count; i++) {
        struct rk_cache_line sum = {.name = out->caches[i].name}, share;
        for (uint32_t id = 1; id < groups; id++) {
            machine = rk_host_figures(host, id, &now);
            if (machine != NULL && rk_machine_cache_figures(machine, sum.name, &share))
                cache_add(&sum, &share, rk_host_leads(host, id));
        }
        out->caches[i] = sum;
    }
    out->cache_count = rk_cache_lines_sort(out->caches, out->cache_count, max);
}

enum rk_status rk_figures_begin(struct rk_figures *out, struct rk_host *host, uint32_t max,
                                struct rk_arena *arena)
{
    uint64_t now;
    memset(out, 0, sizeof(*out));
    out->topics = rk_arena_calloc(arena, 2 * (size_t)max + 1, sizeof(*out->topics));
    out->caches = rk_arena_calloc(arena, 2 * (size_t)max + 1, sizeof(*out->caches));
    out->locks = rk_arena_calloc(arena, (size_t)max + 1, sizeof(*out->locks));
    out->usages = rk_arena_calloc(arena, (size_t)max + 1, sizeof(*out->usages));
    if (out->topics == NULL || out->caches == NULL || out->locks == NULL ||
        out->usages == NULL)
        return RK_ENOMEM;
    struct rk_machine *machine = rk_host_figures(host, 0, &now);
    out->routes = rk_host_machine(host, 0);
    out->has_locks = machine != NULL && rk_host_leads(host, 0);
    if (out->has_locks) {
        out->lock_count = rk_machine_waited_locks(machine, max, out->locks);
        rk_machine_lock_totals(machine, &out->lock_totals);
    }
    return RK_OK;
}

void rk_figures_add_data(struct rk_figures *out, struct rk_host *host, uint32_t max)
{
    struct rk_host_status status;
    uint64_t now;
    rk_host_status(host, &status);
    for (uint32_t id = 1; id < status.group_count; id++) {
        struct rk_machine *machine = rk_host_figures(host, id, &now);
        if (machine != NULL && rk_host_leads(host, id)) topics_take(out, max, machine, now);
    }
    out->has_backlog = true;
    rk_node_backlog(&out->backlog, host, &status.backlog);
    for (uint32_t i = 0; i < out->topic_count; i++)
        rk_topic_usage(&out->usages[i], host, out->topics[i].name);
    caches_take(out, max, host, status.group_count);
}
