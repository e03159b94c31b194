/* Connects the lock store in Redis to the host.
 *
 * The leader of group 0 decides on sessions and locks, and stores their records in Redis
 * before it responds. This file passes its requests to lock_store.h, and the results back.
 */
#include "rukund/engine/redis_engine.h"

static void on_record(void *context, uint64_t number, struct rk_slice record)
{
    struct rk_redis_engine *engine = context;
    rk_reactor_touch(engine->base->reactor);
    rk_host_store_record(engine->base->host, number, record);
}

static void on_loaded(void *context, const struct rk_host_store_answer *answer,
                      const struct rk_host_store_found *found)
{
    struct rk_redis_engine *engine = context;
    rk_reactor_touch(engine->base->reactor);
    rk_host_store_loaded(engine->base->host, answer, found);
}

static void on_stored(void *context, const struct rk_host_store_answer *answer)
{
    struct rk_redis_engine *engine = context;
    rk_reactor_touch(engine->base->reactor);
    rk_host_stored(engine->base->host, answer);
}

static const char *rejection(void *context)
{
    return rk_redis_engine_rejection(context);
}

enum rk_status rk_redis_engine_open_locks(struct rk_redis_engine *engine)
{
    const struct rk_lock_store_options options = {
        .struct_size = sizeof(options),
        .redis = engine->redis,
        .prefix = engine->url.prefix,
        .wait = engine->url.wait,
        .process_id = rk_random_next(engine->base->random),
        .io = {engine, on_record, on_loaded, on_stored, rk_redis_engine_cluster, rejection},
    };
    return rk_lock_store_new(&engine->locks, &options);
}

void rk_redis_engine_claim_locks(struct rk_engine *base,
                                 const struct rk_host_store_claim *claim)
{
    rk_lock_store_claim(rk_redis_engine_of(base)->locks, claim);
}

void rk_redis_engine_write_locks(struct rk_engine *base,
                                 const struct rk_host_store_batch *batch)
{
    rk_lock_store_write(rk_redis_engine_of(base)->locks, batch);
}
