/* Turns Redis pub/sub messages into the event feeds that clients subscribe to.
 *
 * The embedded engine has a feed for each Raft group. This file gives the Redis engine the
 * same interface: it assigns each cache invalidation and each ready topic to the group of
 * its key. redis_events.h orders the events and detects gaps. */
#include "rukund/engine/redis_engine.h"

#include "base/slot.h"

/* The servers of a Redis Cluster forward messages to each other, and drop them silently
 * when a connection between them breaks. So the absence of a message proves nothing there.
 */
static bool is_reliable(const struct rk_redis_engine *engine)
{
    return engine->url.kind != RK_REDIS_CLUSTER;
}

/* The number of groups is known only once the node has joined its cluster. */
static void put_event(struct rk_redis_engine *engine, uint32_t group,
                      const struct rk_event *event)
{
    rk_feed_limit(&engine->events.feeds[group], engine->base->memory_bound,
                  rk_host_group_count(engine->base->host));
    rk_redis_events_put(&engine->events, group, event);
}

void rk_redis_feed_on_change(void *context, const struct rk_redis_caches_change *change)
{
    struct rk_redis_engine *engine = context;
    const struct rk_event event = {
        .kind = RK_EVENT_INVALIDATE,
        /* A new TTL also outdates the copies that have this version. */
        .index = change->version + change->is_touched,
        .version = change->version,
        .cache = change->cache.size != 0 ? change->cache : RK_SLICE_LITERAL("default"),
        .key = change->key,
        .prefix = change->prefix,
        .tag = change->tag,
        .is_stored = change->is_stored,
    };
    const struct rk_host *host = engine->base->host;
    if (change->key.size != 0) {
        put_event(engine, rk_host_group_of(host, rk_slot_of_name(change->key)), &event);
        return;
    }
    for (uint32_t group = 1; group <= rk_host_group_count(host); group++)
        put_event(engine, group, &event);
}

void rk_redis_feed_on_ready(void *context, struct rk_slice topic)
{
    struct rk_redis_engine *engine = context;
    const struct rk_event event = {.kind = RK_EVENT_TOPIC_READY, .topic = topic};
    uint32_t group = rk_host_group_of(engine->base->host, rk_slot_of_topic(topic));
    put_event(engine, group, &event);
}

void rk_redis_feed_on_mark(void *context, uint64_t mark, uint64_t at_us)
{
    struct rk_redis_engine *engine = context;
    rk_redis_events_marked(&engine->events, mark, at_us);
}

void rk_redis_feed_restart(void *context, bool is_up)
{
    struct rk_redis_engine *engine = context;
    rk_redis_events_lost(&engine->events);
    if (is_up && is_reliable(engine)) (void)rk_redis_events_ask(&engine->events);
}

const struct rk_feed *rk_redis_feed_of(struct rk_engine *base, uint32_t group)
{
    struct rk_redis_engine *engine = base->state;
    if (!is_reliable(engine)) return NULL;
    if (!engine->events.is_whole) (void)rk_redis_events_seen(&engine->events);
    return &engine->events.feeds[group];
}

uint64_t rk_redis_feed_index(struct rk_engine *base, uint32_t group)
{
    return rk_redis_events_index(&rk_redis_engine_of(base)->events, group);
}

uint64_t rk_redis_feed_ask(struct rk_engine *base)
{
    return rk_redis_events_ask(&rk_redis_engine_of(base)->events);
}

uint64_t rk_redis_feed_seen(struct rk_engine *base)
{
    return rk_redis_events_seen(&rk_redis_engine_of(base)->events);
}
