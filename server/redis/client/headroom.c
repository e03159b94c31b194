/* headroom.c - tells whether a small write fits below a share of maxmemory, from a recent
 * reading of its master's memory. Each reading gives this node an allowance of bytes. A
 * script that cannot run INFO gets the reading too. */
#include "redis/client/redis_internal.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    READING_TTL_US = 1000000,
    SCRIPT_READING_TTL_US = 20000, /* of one that replaces INFO, while scripts are sent */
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

/* Whether its scripts depend on the node's reading. */
static bool needs_reading(const struct rk_redis_server *server)
{
    return server->scripts_lack_info || (server->hides_maxmemory && server->maxmemory != 0);
}

static bool is_usable(const struct rk_redis_link *link)
{
    return link != NULL && link->state == LINK_UP && !link->is_leaving;
}

static struct rk_redis_link *master_of(const struct rk_redis *redis, struct rk_slice key)
{
    return rk_redis_is_cluster(redis) ? redis->slots[rk_redis_slot(key)] : redis->nodes[0];
}

static void reading_start(struct rk_redis_link *link)
{
    struct rk_redis_headroom *headroom = &link->headroom;
    if (headroom->is_reading) return;
    headroom->covered_size = headroom->taken_size;
    headroom->is_reading =
        rk_redis_link_say(link, CALL_MEMORY, 2, (const char *const[]){"INFO", "memory"});
}

bool rk_redis_take_headroom(struct rk_redis *redis, struct rk_slice key, uint64_t size)
{
    struct rk_redis_link *link = master_of(redis, key);
    if (!is_usable(link)) return false;
    if (link->server.maxmemory == 0) return true;
    struct rk_redis_headroom *headroom = &link->headroom;
    uint64_t allowance = allowance_of(&link->server);
    uint64_t age_us = rk_redis_now() - headroom->read_us;
    /* The next reading starts halfway, so that it arrives before it is needed. None would
     * help a write that exceeds half of the allowance, unless its script depends on it. */
    bool can_help = size <= allowance / 2 || needs_reading(&link->server);
    if (age_us > READING_TTL_US / 2 ||
        (headroom->taken_size + size > allowance / 2 && can_help))
        reading_start(link);
    headroom->taken_size += size;
    return age_us <= READING_TTL_US && headroom->taken_size <= allowance;
}

void rk_redis_note_scripts(struct rk_redis *redis, uint32_t number, bool has_info)
{
    if (number == 0 || rk_redis_master(redis, number) == NULL) return;
    struct rk_redis_link *link = redis->nodes[number - 1];
    link->headroom.replaces_info = !has_info;
    if (has_info) link->server.scripts_lack_info = false;
    if ((!has_info || needs_reading(&link->server)) && is_usable(link)) reading_start(link);
}

size_t rk_redis_memory_reading(char out[RK_REDIS_READING_SIZE], struct rk_redis *redis,
                               struct rk_slice key, enum rk_redis_reading kind)
{
    struct rk_redis_link *link = master_of(redis, key);
    if (link == NULL || !needs_reading(&link->server)) return 0;
    if (is_usable(link) && link->server.maxmemory != 0 &&
        rk_redis_now() - link->headroom.read_us > SCRIPT_READING_TTL_US)
        reading_start(link);
    /* Many of the pending bytes may replace others, so they count for at most the part of
     * the memory that caches leave free. */
    uint64_t pending_max =
        kind == RK_READING_MEASURED
            ? 0
            : link->server.maxmemory - rk_redis_cache_limit(&link->server);
    uint64_t pending =
        link->headroom.taken_size < pending_max ? link->headroom.taken_size : pending_max;
    return (size_t)snprintf(out, RK_REDIS_READING_SIZE, " %" PRIu64 "/%" PRIu64,
                            link->server.memory_used + pending, link->server.maxmemory);
}

void rk_redis_headroom_read_info(struct rk_redis_link *link, struct rk_slice info)
{
    rk_redis_read_memory(&link->server, info);
    if (link->server.hides_maxmemory) link->server.maxmemory = link->redis->maxmemory;
}

void rk_redis_headroom_read(struct rk_redis_link *link, const struct redisReply *reply)
{
    link->headroom.is_reading = false;
    link->server.scripts_lack_info =
        link->headroom.replaces_info && rk_redis_is_text(reply);
    if (!rk_redis_is_text(reply)) return;
    rk_redis_headroom_read_info(link, rk_redis_text(reply));
    link->headroom.taken_size -= link->headroom.covered_size;
    link->headroom.read_us = rk_redis_now();
}
