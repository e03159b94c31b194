/* headroom.c - tells whether a small write fits below a share of maxmemory, from a recent
 * reading of its master's memory. Each reading gives this node an allowance of bytes. */
#include "redis/client/redis_internal.h"

enum {
    READING_TTL_US = 1000000,
    /* Of the free memory below the limit. Every node of the largest cluster can use its
     * allowance at the same time. */
    FREE_SHARE = 32,
    /* Of maxmemory. Queues can take the free memory after a reading, and this limits how
     * much the node adds before it notices. */
    MAXMEMORY_SHARE = 512,
};

static uint64_t allowance_of(const struct rk_redis_server *server)
{
    uint64_t limit = rk_redis_cache_limit(server);
    if (server->memory_used >= limit) return 0;
    uint64_t share = (limit - server->memory_used) / FREE_SHARE;
    uint64_t most = server->maxmemory / MAXMEMORY_SHARE;
    return share < most ? share : most;
}

uint64_t rk_redis_cache_limit(const struct rk_redis_server *server)
{
    return server->maxmemory / 10 * 9;
}

bool rk_redis_take_headroom(struct rk_redis *redis, struct rk_slice key, uint64_t size)
{
    struct rk_redis_link *link =
        rk_redis_is_cluster(redis) ? redis->slots[rk_redis_slot(key)] : redis->nodes[0];
    if (link == NULL || link->state != LINK_UP || link->is_leaving) return false;
    if (link->server.maxmemory == 0) return true;
    struct rk_redis_headroom *headroom = &link->headroom;
    uint64_t allowance = allowance_of(&link->server);
    uint64_t age_us = rk_redis_now() - headroom->read_us;
    /* The next reading starts halfway, so that it arrives before it is needed. None would
     * help a write that exceeds half of the allowance. */
    bool is_due = age_us > READING_TTL_US / 2 ||
                  (headroom->taken_size + size > allowance / 2 && size <= allowance / 2);
    if (is_due && !headroom->is_reading) {
        headroom->covered_size = headroom->taken_size;
        headroom->is_reading = rk_redis_link_say(link, CALL_MEMORY, 2,
                                                 (const char *const[]){"INFO", "memory"});
    }
    headroom->taken_size += size;
    return age_us <= READING_TTL_US && headroom->taken_size <= allowance;
}

void rk_redis_headroom_read(struct rk_redis_link *link, const struct redisReply *reply)
{
    link->headroom.is_reading = false;
    if (!rk_redis_is_text(reply)) return;
    rk_redis_read_memory(&link->server, rk_redis_text(reply));
    link->headroom.taken_size -= link->headroom.covered_size;
    link->headroom.read_us = rk_redis_now();
}
