/* shards.h - the masters of a Redis Cluster as parts that fail separately.
 *
 * Each shard has one verdict: it serves, or it is missing for a reason. It is missing while
 * its connection has failed, its master returns CLUSTERDOWN, or that is impaired (see
 * impairment.c). A single server or a Sentinel group is one shard, which is missing only
 * while it is impaired. Masters are numbered as for rk_redis_master. Number 0 stands for
 * the slots without a master. */
#ifndef RK_REDIS_SHARDS_H
#define RK_REDIS_SHARDS_H

#include "redis/client/redis.h"

struct rk_redis_shard {
    char address[RK_REDIS_HOST_MAX + 16]; /* "" for number 0 */
    char slots[64];                       /* such as "0-5460,6000-6000,..." */
};

uint32_t rk_redis_shard_of(const struct rk_redis *redis, struct rk_slice key);
uint32_t rk_redis_shard_of_slot(const struct rk_redis *redis, uint32_t slot);
/* Why the shard is missing, or NULL if it is not. Lent until the next iteration. */
const char *rk_redis_shard_problem(const struct rk_redis *redis, uint32_t number);
/* Only for a Cluster. */
void rk_redis_shard_describe(struct rk_redis_shard *out, const struct rk_redis *redis,
                             uint32_t number);
/* Whether the shard of the key is missing. */
bool rk_redis_is_missing(const struct rk_redis *redis, struct rk_slice key);
/* Why no master serves requests, or "" if any does. Lent until the next iteration. */
const char *rk_redis_outage(const struct rk_redis *redis);
/* The reason if the configuration of every master can lose data, or else "". */
const char *rk_redis_unfitness(const struct rk_redis *redis);
/* Whether all masters are connected, and no shard is missing. */
bool rk_redis_is_whole(const struct rk_redis *redis);
/* A key with that name on the master. All nodes choose the same one, which changes only
 * when slots move. Empty if the master has no slot. */
struct rk_slice rk_redis_shard_key(char out[RK_REDIS_OWN_KEY_SIZE],
                                   const struct rk_redis *redis, uint32_t number,
                                   const char *name);
/* How long a request waits for a shard that it can do without. */
uint32_t rk_redis_patience_ms(const struct rk_redis *redis);

/* --- Shard channels
 *
 * A Redis Cluster sends each `PUBLISH` to all of its servers, and each `SPUBLISH` only
 * to the replicas of the master.
 *
 * - Every 128th slot has a shard channel of each kind, such as `q:wake:{<tag>}`.
 * - A node subscribes to all of them, with one connection per master.
 * - A script publishes on the first one that its master has.
 * - When a channel's slot moves, Redis ends its subscriptions. Each node then reads the
 *   slot map and subscribes at the new master.
 *
 * Nodes therefore need not agree on the slot map. A channel for each slot would achieve
 * that too, but with 128 times as many subscriptions, whose memory counts toward
 * `maxmemory`.
 *
 * The plain channels stay subscribed as a fallback. A node that cannot subscribe to
 * shard channels keeps publishing heartbeats on `cache:cluster`, and the others
 * broadcast until they have seen none for 2 s. */

#endif
