/* channels.h - notifications that stay within one shard of a Redis Cluster.
 *
 * A Cluster sends each PUBLISH to all of its servers, and each SPUBLISH only to those of
 * the channel's slot. Every 128th slot therefore has a shard channel for each subscription,
 * named "<channel>:{<tag>}". A node listens to all of them, each on its current master. A
 * script publishes on any one that its own master has, so nodes need not agree on the slot
 * map. The plain channel stays subscribed, and is the fallback: see lua/lib/notify.lua. */
#ifndef RK_REDIS_CHANNELS_H
#define RK_REDIS_CHANNELS_H

#include "redis/client/redis.h"

enum { RK_REDIS_CHANNEL_SIZE = RK_REDIS_PREFIX_MAX + 48 };

/* Starts to listen on the shard channels of the present subscriptions. It does nothing
 * outside a Cluster, or if it was called before. */
void rk_redis_channels_start(struct rk_redis *redis);
/* Whether this node can do without broadcasts. It cannot if a master lacks SSUBSCRIBE or
 * denies it. */
bool rk_redis_channels_are_sharded(const struct rk_redis *redis);
/* Some node depends on broadcasts, so this node uses them for the next two seconds. */
void rk_redis_channels_broadcast(struct rk_redis *redis);
/* Whether a notification that this node sends now would go to all servers of a Cluster. */
bool rk_redis_is_broadcasting(const struct rk_redis *redis);
/* The channel for a script on that key: one of its shard, or else `channel` itself. */
struct rk_slice rk_redis_channel_for(char out[RK_REDIS_CHANNEL_SIZE],
                                     const struct rk_redis *redis, const char *channel,
                                     struct rk_slice key);
/* False while the shard channels of the key's master are in use, but not subscribed. */
bool rk_redis_hears(const struct rk_redis *redis, struct rk_slice key);
/* Whether every master of a Cluster has shard channels, and all are subscribed. */
bool rk_redis_hears_all(const struct rk_redis *redis);
/* Also subscribes to the plain channel at each master, because the Cluster's bus can lose
 * a message without notice. The subscription's `tap` gets each broadcast from every master,
 * in order with that master's shard channels. NULL ends it. It needs rk_redis_hears_all,
 * and must be ended at a gap. It does nothing outside a Cluster. False: out of memory. */
bool rk_redis_channels_tap(struct rk_redis *redis,
                           struct rk_redis_subscription *subscription);
/* Whether every master has confirmed that. */
bool rk_redis_channels_are_tapped(const struct rk_redis *redis);
#endif
