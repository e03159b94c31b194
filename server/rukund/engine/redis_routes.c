/* Connects the audit of routes in Redis to the broker, which repairs them.
 *
 * Only the holder of the lock store runs it. A copy of the cluster has its own leader, and
 * two leaders would overrule each other's routes forever. */
#include "rukund/engine/redis_engine.h"

#include "state/routes.h"

static const struct rk_host *host_of(void *context)
{
    return ((struct rk_redis_engine *)context)->base->host;
}

static bool holds_lock_store(void *context)
{
    struct rk_host_store_status status;
    return rk_host_store_status(host_of(context), &status) && status.is_keeping;
}

static struct rk_slice next_listed(void *context, struct rk_slice after)
{
    struct rk_routes_view routes;
    return rk_machine_routes_next(rk_host_machine(host_of(context), 0), after, &routes)
               ? routes.topic
               : RK_SLICE_EMPTY;
}

static uint64_t time_ms(void *context)
{
    return rk_host_group_time(host_of(context), 0);
}

static void on_found(void *context, struct rk_slice topic, uint64_t version,
                     bool has_routes)
{
    const struct rk_engine *base = ((struct rk_redis_engine *)context)->base;
    rk_reactor_touch(base->reactor);
    base->routes_found(base->context, topic, version, has_routes);
}

enum rk_status rk_redis_engine_open_routes(struct rk_redis_engine *engine)
{
    const struct rk_route_audit_io io = {engine, holds_lock_store, next_listed, time_ms,
                                         on_found};
    return rk_route_audit_new(&engine->routes, engine->store, &io);
}
