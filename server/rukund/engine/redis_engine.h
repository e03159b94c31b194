/* redis_engine.h - the state that the files of the Redis engine share.
 *
 * engine_redis.c owns the connection and routes requests. redis_caches.c, redis_queues.c
 * and redis_locks.c each connect one kind of data to the node, and redis_feed.c reports
 * changes. Every `context` below is the struct rk_redis_engine. Loop thread only. */
#ifndef RK_RUKUND_REDIS_ENGINE_H
#define RK_RUKUND_REDIS_ENGINE_H

#include "redis/caches/caches.h"
#include "redis/queues/route_audit.h"
#include "redis/queues/store.h"
#include "rukund/engine/engine.h"
#include "rukund/engine/lock_store.h"
#include "rukund/engine/redis_durability.h"
#include "rukund/engine/redis_events.h"

struct rk_redis_engine {
    struct rk_engine *base;
    struct rk_redis_url url;
    struct rk_redis *redis;
    struct rk_redis_caches *caches;
    struct rk_store *store; /* of queues */
    struct rk_lock_store *locks;
    struct rk_route_audit *routes;
    struct rk_redis_events events;
    struct rk_redis_durability durability;
    char client_name[RK_NODE_NAME_MAX + 8];
    bool is_verified;  /* Redis has shown since the last connect whose data it holds */
    bool is_verifying; /* cache requests wait for that */
};

static inline struct rk_redis_engine *rk_redis_engine_of(const struct rk_engine *base)
{
    return base->state;
}

/* engine_redis.c */
/* Why requests are rejected although Redis responds, or "". */
const char *rk_redis_engine_rejection(const struct rk_redis_engine *engine);
void rk_redis_engine_log(void *context, enum rk_redis_level level, const char *text);
void rk_redis_engine_respond(void *context, uint64_t number, const struct rk_reply *reply);
/* The ID of this node's cluster. */
const char *rk_redis_engine_cluster(void *context);

/* redis_caches.c */
enum rk_status rk_redis_engine_open_caches(struct rk_redis_engine *engine);
bool rk_redis_engine_is_verified(struct rk_redis_engine *engine);
/* Starts the caches as soon as Redis is verified. */
void rk_redis_engine_verify(struct rk_redis_engine *engine);
void rk_redis_engine_call_cache(struct rk_redis_engine *engine, uint64_t number,
                                const struct rk_request *request);
void rk_redis_engine_resize(struct rk_engine *base);

/* redis_queues.c */
enum rk_status rk_redis_engine_open_queues(struct rk_redis_engine *engine);
void rk_redis_engine_listen(struct rk_engine *base, struct rk_slice topic);

/* redis_locks.c */
enum rk_status rk_redis_engine_open_locks(struct rk_redis_engine *engine);
void rk_redis_engine_claim_locks(struct rk_engine *base,
                                 const struct rk_host_store_claim *claim);
void rk_redis_engine_write_locks(struct rk_engine *base,
                                 const struct rk_host_store_batch *batch);

/* redis_routes.c */
enum rk_status rk_redis_engine_open_routes(struct rk_redis_engine *engine);

/* redis_feed.c */
void rk_redis_feed_on_change(void *context, const struct rk_redis_caches_change *change);
void rk_redis_feed_on_ready(void *context, struct rk_slice topic);
void rk_redis_feed_on_mark(void *context, uint64_t mark, uint64_t at_us);
/* Messages may have been lost, so subscribers see a gap. `is_up`: messages arrive again. */
void rk_redis_feed_restart(void *context, bool is_up);
/* The members feed, feed_index, fresh_ask and fresh_seen of struct rk_engine_ops. */
const struct rk_feed *rk_redis_feed_of(struct rk_engine *base, uint32_t group);
uint64_t rk_redis_feed_index(struct rk_engine *base, uint32_t group);
uint64_t rk_redis_feed_ask(struct rk_engine *base);
uint64_t rk_redis_feed_seen(struct rk_engine *base);
#endif
