#include "rukund/engine/redis_health.h"

#include "rukund/engine/lock_store.h"

#include <stdio.h>

void rk_redis_log_state(struct rk_log *log, const struct rk_redis *redis,
                        const struct rk_redis_url *url, bool is_up)
{
    char text[512];
    rk_redis_url_print(text, sizeof(text), url);
    if (is_up)
        rk_log_event(log, RK_LOG_INFO, "connected to Redis", RK_LOG_TEXT("url", text));
    else
        rk_log_event(log, RK_LOG_WARN,
                     rk_redis_is_cluster(redis)
                         ? "a Redis master is unreachable; requests for its slots wait"
                         : "Redis is unreachable; requests wait until it reconnects",
                     RK_LOG_TEXT("url", text),
                     RK_LOG_TEXT("reason", rk_redis_reason(redis)));
}

void rk_redis_sum_memory(struct rk_store_memory *out, const struct rk_redis *redis)
{
    bool is_limited = true;
    *out = (struct rk_store_memory){.has_reserves = rk_redis_has_reserves(redis)};
    for (uint32_t i = 1; i <= rk_redis_node_count(redis); i++) {
        const struct rk_redis_server *server = rk_redis_master(redis, i);
        if (server == NULL) continue;
        is_limited = is_limited && server->maxmemory != 0;
        out->used_size += server->memory_used;
        out->max_size += server->maxmemory;
        out->is_full |=
            server->maxmemory != 0 && server->memory_used > rk_redis_cache_limit(server);
        out->is_policy_unknown |= server->policy[0] == '\0';
        out->is_limit_unknown |= server->hides_maxmemory && server->maxmemory == 0;
        out->scripts_lack_info |= server->scripts_lack_info;
    }
    if (!is_limited) out->used_size = out->max_size = 0;
}

void rk_redis_missing_shards(const struct rk_redis_sources *from,
                             rk_missing_shard_visit *visit, void *context)
{
    struct rk_host_store_status locks;
    struct rk_redis_shard shard;
    if (!rk_redis_is_cluster(from->redis) || !rk_host_store_status(from->host, &locks))
        return;
    uint32_t of_locks = rk_redis_shard_of(from->redis, rk_lock_store_key(from->locks));
    bool locks_fail = of_locks != 0 && rk_host_leads(from->host, 0) && !locks.is_up &&
                      locks.reason[0] != '\0';
    for (uint32_t number = 0; number <= rk_redis_node_count(from->redis); number++) {
        const char *reason = rk_redis_shard_problem(from->redis, number);
        if (reason == NULL && number == of_locks && locks_fail) reason = locks.reason;
        if (reason == NULL) continue;
        rk_redis_shard_describe(&shard, from->redis, number);
        visit(context, &(struct rk_missing_shard){shard.address, shard.slots, reason,
                                                  number == of_locks});
    }
}
