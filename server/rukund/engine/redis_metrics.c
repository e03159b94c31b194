#include "rukund/engine/redis_metrics.h"

#include "redis/caches/caches.h"
#include "redis/client/shards.h"
#include "redis/queues/store.h"
#include "rukund/engine/lock_store.h"
#include "rukund/metrics/figures.h"
#include "rukund/metrics/metrics.h"

/* What Redis promises of a write that it answered: the least that any master does. */
struct durability {
    const char *aof;   /* yes, no, unknown */
    const char *fsync; /* always, everysec, no, none: there is no file, unknown */
};

static struct durability durability_of(const struct rk_redis_server *server)
{
    static const char *const words[] = {"no", "everysec", "always"};
    struct durability out = {"unknown", "unknown"};
    if (server == NULL || server->run_id[0] == '\0') return out;
    out.aof = server->is_aof ? "yes" : "no";
    if (!server->is_aof) out.fsync = "none";
    for (size_t i = 0; server->is_aof && i < sizeof(words) / sizeof(words[0]); i++)
        if (strcmp(server->fsync, words[i]) == 0) out.fsync = words[i];
    return out;
}

/* Less is promised first. */
static int rank_of(const struct durability *durability)
{
    static const char *const words[] = {"unknown", "none", "no", "everysec", "always"};
    int rank = 0;
    while (strcmp(words[rank], durability->fsync) != 0)
        rank++;
    return rank;
}

static struct durability durability_now(const struct rk_redis_sources *from)
{
    uint32_t count = rk_redis_node_count(from->redis);
    struct durability least =
        durability_of(count > 0 ? rk_redis_master(from->redis, 1) : NULL);
    for (uint32_t i = 2; i <= count; i++) {
        struct durability one = durability_of(rk_redis_master(from->redis, i));
        if (rank_of(&one) < rank_of(&least)) least = one;
    }
    return least;
}

static uint32_t least_wait_count(const struct rk_redis *redis)
{
    uint32_t least = rk_redis_wait_count(redis, 1);
    for (uint32_t i = 2; i <= rk_redis_node_count(redis); i++)
        if (rk_redis_wait_count(redis, i) < least) least = rk_redis_wait_count(redis, i);
    return least;
}

void rk_redis_print_durability(const struct rk_redis_sources *from, struct rk_buf *out)
{
    struct durability durability = durability_now(from);
    rk_buf_printf(out, "redis wait=%u aof=%s fsync=%s", least_wait_count(from->redis),
                  durability.aof, durability.fsync);
}

static void print_durability_metric(const struct rk_redis_sources *from, struct rk_buf *out)
{
    static const char name[] = "rukun_redis_durability_info";
    struct durability durability = durability_now(from);
    rk_metrics_head(out, name);
    rk_buf_printf(out, "%s{wait=\"%u\",aof=\"%s\",fsync=\"%s\"} 1\n", name,
                  least_wait_count(from->redis), durability.aof, durability.fsync);
}

void rk_redis_print_metrics(const struct rk_redis_sources *from, struct rk_buf *out)
{
    struct rk_redis_stats redis;
    struct rk_redis_caches_stats caches;
    rk_redis_stats(from->redis, &redis);
    rk_redis_caches_stats(from->caches, &caches);
    struct rk_store_stats queues;
    rk_store_stats(from->store, &queues);
    struct rk_host_store_status locks;
    (void)rk_host_store_status(from->host, &locks);
    const struct {
        const char *name;
        uint64_t value;
    } rows[] = {
        {"rukun_redis_up", rk_redis_is_whole(from->redis)},
        {"rukun_store_keeping", locks.is_keeping},
        {"rukun_store_up", locks.is_up},
        {"rukun_store_full", locks.is_keeping && rk_lock_store_is_full(from->locks)},
        {"rukun_store_holding", locks.is_holding},
        {"rukun_store_seq", locks.seq},
        {"rukun_store_objects", locks.objects},
        {"rukun_redis_commands_total", redis.commands},
        {"rukun_redis_repeated_total", redis.repeated},
        {"rukun_redis_not_done_total", redis.not_done},
        {"rukun_redis_unknown_total", redis.unknown},
        {"rukun_redis_refused_total", redis.refused},
        {"rukun_redis_redirects_total", redis.redirects},
        {"rukun_redis_connects_total", redis.connects},
        {"rukun_redis_losses_total", redis.losses},
        {"rukun_redis_failovers_total", redis.failovers},
        {"rukun_redis_pending", redis.pending},
        {"rukun_redis_queue_scripts_total", queues.scripts},
        {"rukun_redis_queue_swept_total", queues.swept},
        {"rukun_redis_queue_returned_total", queues.returned},
        {"rukun_redis_queue_parked", queues.parked},
        {"rukun_redis_key_index_bytes", caches.index_bytes},
        {"rukun_lru_entries", caches.lru.entries},
        {"rukun_lru_bytes", caches.lru.bytes},
        {"rukun_lru_hits_total", caches.lru.hits},
        {"rukun_lru_misses_total", caches.lru.misses},
        {"rukun_lru_invalidated_total", caches.lru.invalidated},
        {"rukun_lru_evicted_total", caches.lru.evicted},
        {"rukun_lru_silences_total", caches.silences},
        {"rukun_lru_live", caches.is_live},
        {"rukun_lru_filling", caches.filling},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        rk_metrics_print_one(out, rows[i].name, rows[i].value);
    print_durability_metric(from, out);
}

void rk_redis_figures(const struct rk_redis_sources *from, struct rk_figures *out,
                      uint32_t max)
{
    struct rk_store_figures topics;
    rk_store_figures(from->store, max, &topics);
    for (uint32_t i = 0; i < topics.topic_count; i++) {
        out->topics[i] = topics.topics[i];
        if (out->topics[i].oldest_ms != 0) out->topics[i].oldest_ms += topics.age_ms;
    }
    out->topic_count = topics.topic_count;
    out->topic_totals = topics.totals;
    out->topics_all = topics.topics_all;
    out->cache_count = rk_redis_caches_figures(from->caches, max, out->caches);
}
