#include "redis/client/shards.h"

#include "base/assert.h"
#include "redis/client/redis_internal.h"

#include <stdio.h>

enum { PATIENCE_MS = 1000 };

static const struct rk_redis_link *link_of(const struct rk_redis *redis, uint32_t number)
{
    RK_ASSERT(number <= redis->node_count);
    return number != 0 ? redis->nodes[number - 1] : NULL;
}

bool rk_redis_link_is_lost(const struct rk_redis *redis, const struct rk_redis_link *link)
{
    if (!rk_redis_is_cluster(redis)) return false;
    if (link == NULL) return redis->node_count > 0 && !redis->is_covered;
    return link->state != LINK_UP && link->reason[0] != '\0';
}

uint32_t rk_redis_shard_of(const struct rk_redis *redis, struct rk_slice key)
{
    return rk_redis_is_cluster(redis) ? rk_redis_shard_of_slot(redis, rk_redis_slot(key))
                                      : 1;
}

uint32_t rk_redis_shard_of_slot(const struct rk_redis *redis, uint32_t slot)
{
    RK_ASSERT(slot < RK_REDIS_SLOTS);
    if (!rk_redis_is_cluster(redis)) return 1;
    const struct rk_redis_link *link = redis->slots[slot];
    uint32_t number = redis->node_count;
    while (number > 0 && redis->nodes[number - 1] != link)
        number--;
    return number;
}

const char *rk_redis_shard_problem(const struct rk_redis *redis, uint32_t number)
{
    const struct rk_redis_link *link = link_of(redis, number);
    if (rk_redis_link_is_lost(redis, link))
        return link != NULL ? link->reason : "the slots have no master";
    if (link == NULL) return NULL;
    if (link->state == LINK_UP && link->impairment[0] != '\0') return link->impairment;
    if (!link->is_cluster_down) return NULL;
    return "CLUSTERDOWN; a master serves without another one only with "
           "cluster-require-full-coverage no";
}

void rk_redis_shard_describe(struct rk_redis_shard *out, const struct rk_redis *redis,
                             uint32_t number)
{
    const struct rk_redis_link *link = link_of(redis, number);
    size_t size = 0;
    RK_ASSERT(rk_redis_is_cluster(redis));
    *out = (struct rk_redis_shard){.address = ""};
    if (link != NULL) rk_redis_link_address(out->address, sizeof(out->address), link);
    for (uint32_t slot = 0; slot < RK_REDIS_SLOTS; slot++) {
        uint32_t first = slot;
        while (slot < RK_REDIS_SLOTS && redis->slots[slot] == link)
            slot++;
        if (slot == first) continue;
        if (size + sizeof(",16383-16383,...") > sizeof(out->slots)) {
            memcpy(out->slots + size, ",...", sizeof(",..."));
            return;
        }
        size += (size_t)snprintf(out->slots + size, sizeof(out->slots) - size, "%s%u-%u",
                                 size != 0 ? "," : "", first, slot - 1);
    }
}

bool rk_redis_is_missing(const struct rk_redis *redis, struct rk_slice key)
{
    return rk_redis_shard_problem(redis, rk_redis_shard_of(redis, key)) != NULL;
}

const char *rk_redis_outage(const struct rk_redis *redis)
{
    const char *reason = rk_redis_reason(redis);
    for (uint32_t number = 1; number <= redis->node_count; number++) {
        if (rk_redis_master(redis, number) == NULL) continue;
        reason = rk_redis_shard_problem(redis, number);
        if (reason == NULL) return "";
    }
    return reason;
}

const char *rk_redis_unfitness(const struct rk_redis *redis)
{
    for (uint32_t i = 0; i < redis->node_count; i++)
        if (redis->nodes[i]->state != LINK_UP || !redis->nodes[i]->is_unfit) return "";
    return redis->node_count > 0 ? redis->nodes[0]->impairment : "";
}

bool rk_redis_is_whole(const struct rk_redis *redis)
{
    for (uint32_t number = 1; number <= redis->node_count; number++)
        if (rk_redis_shard_problem(redis, number) != NULL) return false;
    return redis->is_up;
}

struct rk_slice rk_redis_shard_key(char out[RK_REDIS_OWN_KEY_SIZE],
                                   const struct rk_redis *redis, uint32_t number,
                                   const char *name)
{
    const struct rk_redis_link *link = link_of(redis, number);
    if (link == NULL || link->own_slot == CALL_ANY_SLOT) return RK_SLICE_EMPTY;
    return rk_redis_slot_key(out, redis, link->own_slot, name);
}

/* A command can be behind a WAIT. */
uint32_t rk_redis_patience_ms(const struct rk_redis *redis)
{
    return PATIENCE_MS + rk_redis_wait_ms(redis);
}
