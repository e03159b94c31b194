/* The redis engine: queues and caches are Redis's, run from whichever node was asked.
 * Sessions and locks are decided by the leader's host, which keeps their records in Redis.
 * Members, tokens, roles and the audit log are in the Raft log of group 0, as with the
 * embedded engine, so they work while Redis is down. */
#include "rukund/engine/redis_engine.h"

#include "base/alloc.h"
#include "redis/queues/store_owner.h"
#include "rukund/engine/redis_health.h"
#include "rukund/sys/problem.h"

#include <stdio.h>

const char *rk_redis_engine_rejection(const struct rk_redis_engine *engine)
{
    const char *unfitness = rk_redis_unfitness(engine->redis);
    const char *owner = rk_redis_rejection(engine->redis);
    if (owner[0] != '\0') return owner;
    return unfitness[0] != '\0' ? unfitness : rk_store_refusal(engine->store);
}

/* --- Redis speaks -------------------------------------------------------------------- */

void rk_redis_engine_log(void *context, enum rk_redis_level level, const char *text)
{
    static const enum rk_log_level levels[] = {RK_LOG_INFO, RK_LOG_WARN, RK_LOG_ERROR};
    struct rk_redis_engine *engine = context;
    rk_log_line(engine->base->log, levels[level], text);
}

static void on_state(void *context, bool is_up)
{
    struct rk_redis_engine *engine = context;
    rk_redis_log_state(engine->base->log, engine->redis, &engine->url, is_up);
}

static void on_facts(void *context)
{
    struct rk_redis_engine *engine = context;
    rk_store_check(engine->store);
}

static bool has_space(void *context)
{
    const struct rk_redis_engine *engine = context;
    return rk_buffers_may_fetch(engine->base->buffers);
}

static enum rk_redis_owner judge_owner(char reason[RK_REDIS_TEXT_MAX], void *context,
                                       struct rk_slice owner,
                                       const struct rk_redis_server *server)
{
    struct rk_redis_engine *engine = context;
    const char *cluster = rk_redis_engine_cluster(engine);
    if (owner.size == 0 && (cluster[0] != '\0' || engine->durability.cluster == 0))
        return rk_redis_durability_may_claim(reason, &engine->durability, cluster, server)
                   ? RK_REDIS_OWNER_US
                   : RK_REDIS_OWNER_OTHER;
    if (cluster[0] == '\0') {
        (void)snprintf(reason, RK_REDIS_TEXT_MAX,
                       "this node cannot check whose data Redis contains before it has "
                       "joined a cluster");
        return RK_REDIS_OWNER_UNDECIDED;
    }
    if (!rk_store_owner_check(reason, owner, cluster)) return RK_REDIS_OWNER_OTHER;
    rk_redis_durability_note_claim(&engine->durability, cluster);
    return RK_REDIS_OWNER_US;
}

static void judge_server(char reason[RK_REDIS_TEXT_MAX], void *context,
                         const struct rk_redis_server *server)
{
    struct rk_redis_engine *engine = context;
    rk_redis_durability_judge(reason, &engine->durability, server);
}

/* Cache requests that wait on the node have no command that could fail. */
static void on_rejected(void *context)
{
    struct rk_redis_engine *engine = context;
    rk_reactor_touch(engine->base->reactor);
    rk_redis_caches_history(engine->caches, 0);
    rk_redis_caches_wake(engine->caches);
    rk_redis_engine_verify(engine);
}

static void on_server(void *context, const struct rk_redis_server *server)
{
    struct rk_redis_engine *engine = context;
    if (server->policy[0] == '\0')
        rk_log_event(
            engine->base->log, RK_LOG_WARN,
            "cannot read maxmemory-policy from Redis; make sure that it is noeviction",
            RK_LOG_TEXT("server", server->address));
    /* It may be another Redis than before: the copies go, and calls wait until it is known
     * whose data it holds. */
    rk_redis_caches_history(engine->caches, 0);
    rk_redis_caches_reset(engine->caches);
    rk_store_server(engine->store, server);
    engine->is_verified = false;
    rk_redis_engine_verify(engine);
    /* What it lost, if it did, nobody is told. */
    rk_redis_feed_restart(engine, true);
}

void rk_redis_engine_respond(void *context, uint64_t number, const struct rk_reply *reply)
{
    struct rk_redis_engine *engine = context;
    engine->base->respond(engine->base->context, number, reply);
}

const char *rk_redis_engine_cluster(void *context)
{
    struct rk_redis_engine *engine = context;
    struct rk_host_status status;
    rk_host_status(engine->base->host, &status);
    return status.cluster;
}

/* --- the engine ---------------------------------------------------------------------- */

static void refuse(struct rk_engine *base, uint64_t number, enum rk_op op,
                   enum rk_status status, const char *field, const char *text)
{
    struct rk_reply reply;
    rk_reply_problem(&reply, op, status, field, "%s", text);
    if (status == RK_EUNAVAILABLE) reply.retry_after_ms = 1000;
    base->respond(base->context, number, &reply);
}

static void call(struct rk_engine *base, uint64_t number, const struct rk_request *request)
{
    struct rk_redis_engine *engine = base->state;
    const char *field = NULL;
    const char *why = rk_redis_refusal(request, &field);
    const char *refusal = rk_redis_engine_rejection(engine);
    rk_reactor_touch(base->reactor);
    enum rk_on_redis support = rk_op_info(request->op)->redis;
    /* Only the leader rejects lock requests, because it also pauses sessions and leases. */
    if (support == RK_ON_REDIS_SAME || support == RK_ON_REDIS_LOCKS) {
        rk_host_call(base->host, number, request);
    } else if (why != NULL) {
        char text[256];
        (void)snprintf(text, sizeof(text), "%s: not supported by the Redis engine: %s",
                       field, why);
        refuse(base, number, request->op, RK_EUNSUPPORTED, field, text);
    } else if (refusal[0] != '\0') {
        refuse(base, number, request->op, RK_EUNAVAILABLE, NULL, refusal);
    } else if (support == RK_ON_REDIS_CACHES) {
        rk_redis_engine_call_cache(engine, number, request);
    } else {
        rk_store_call(engine->store, number, request);
    }
}

static void drop(struct rk_engine *base, uint64_t number, bool is_cancelled)
{
    rk_reactor_touch(base->reactor);
    rk_redis_caches_drop(rk_redis_engine_of(base)->caches, number);
    rk_store_drop(rk_redis_engine_of(base)->store, number, is_cancelled);
    rk_host_drop(base->host, number, is_cancelled);
}

/* Why calls on data are not served, "": they are. */
static const char *reason(struct rk_engine *base)
{
    struct rk_redis_engine *engine = base->state;
    const char *refusal = rk_redis_engine_rejection(engine);
    const char *outage = rk_redis_outage(engine->redis);
    if (outage[0] != '\0') return outage;
    if (refusal[0] != '\0') return refusal;
    return rk_redis_engine_is_verified(engine)
               ? ""
               : "the node has not yet verified that the data in Redis "
                 "belongs to this cluster";
}

static void exchange_permissions(struct rk_stored_permissions *out, struct rk_engine *base,
                                 uint64_t index)
{
    struct rk_store *store = rk_redis_engine_of(base)->store;
    rk_store_permissions_publish(store, index);
    rk_store_permissions(out, store);
}

static void store_memory(struct rk_store_memory *out, struct rk_engine *base)
{
    rk_redis_sum_memory(out, rk_redis_engine_of(base)->redis);
}

static void flush(struct rk_engine *base)
{
    rk_redis_flush(rk_redis_engine_of(base)->redis);
}

static enum rk_status open_engine(struct rk_engine *base)
{
    struct rk_redis_error error = {""};
    struct rk_redis_engine *engine = rk_calloc(1, sizeof(*engine));
    if (engine == NULL) return RK_ENOMEM;
    base->state = engine;
    engine->base = base;
    rk_redis_events_init(&engine->events);
    (void)snprintf(engine->client_name, sizeof(engine->client_name), "rukund-%s",
                   base->config->name);
    enum rk_status status =
        rk_redis_url_parse(&engine->url, base->config->redis_url, &error);
    struct rk_redis_options options = {
        .struct_size = sizeof(options),
        .base = base->reactor->base,
        .url = &engine->url,
        .client_name = engine->client_name,
        .seed = rk_random_next(base->random),
        .maxmemory = base->config->redis_maxmemory,
        .io = {engine, rk_redis_engine_log, on_state, on_server, on_facts, has_space,
               judge_owner, on_rejected, judge_server},
    };
    if (status == RK_OK)
        status = rk_redis_durability_init(&engine->durability, base, &engine->url, &error);
    if (status == RK_OK) status = rk_redis_new(&engine->redis, &options, &error);
    if (status == RK_OK) status = rk_redis_engine_open_caches(engine);
    if (status == RK_OK) status = rk_redis_engine_open_queues(engine);
    if (status == RK_OK) status = rk_redis_engine_open_locks(engine);
    if (status == RK_OK) status = rk_redis_engine_open_routes(engine);
    if (status != RK_OK)
        rk_log_event(base->log, RK_LOG_ERROR, "cannot start the Redis engine",
                     RK_LOG_TEXT("reason", error.text),
                     RK_LOG_TEXT("code", rk_status_text(status)));
    return status;
}

static void close_engine(struct rk_engine *base)
{
    struct rk_redis_engine *engine = base->state;
    if (engine == NULL) return;
    rk_redis_caches_free(engine->caches);
    rk_store_free(engine->store);
    rk_route_audit_free(engine->routes);
    rk_lock_store_free(engine->locks);
    rk_redis_free(engine->redis);
    rk_redis_url_fini(&engine->url);
    rk_redis_events_fini(&engine->events);
    rk_free(engine);
    base->state = NULL;
}

static struct rk_redis_sources sources_of(const struct rk_engine *base)
{
    const struct rk_redis_engine *engine = base->state;
    return (struct rk_redis_sources){.redis = engine->redis,
                                     .caches = engine->caches,
                                     .store = engine->store,
                                     .locks = engine->locks,
                                     .host = base->host};
}

static void print_durability(struct rk_engine *base, struct rk_buf *out)
{
    const struct rk_redis_sources sources = sources_of(base);
    rk_redis_print_durability(&sources, out);
}

static void figures(struct rk_engine *base, struct rk_figures *out, uint32_t max)
{
    const struct rk_redis_sources sources = sources_of(base);
    rk_redis_engine_verify(rk_redis_engine_of(base));
    rk_redis_figures(&sources, out, max);
}

static void missing_shards(struct rk_engine *base, rk_missing_shard_visit *visit,
                           void *context)
{
    const struct rk_redis_sources sources = sources_of(base);
    rk_redis_missing_shards(&sources, visit, context);
}

static void print_metrics(struct rk_engine *base, struct rk_buf *out)
{
    const struct rk_redis_sources sources = sources_of(base);
    rk_redis_print_metrics(&sources, out);
}

const struct rk_engine_ops rk_engine_redis = {
    .name = "redis",
    .no_backup_reason =
        "with the Redis engine the data is stored in Redis; back up Redis instead",
    .open = open_engine,
    .close = close_engine,
    .resize = rk_redis_engine_resize,
    .flush = flush,
    .call = call,
    .drop = drop,
    .reason = reason,
    .exchange_permissions = exchange_permissions,
    .store_memory = store_memory,
    .missing_shards = missing_shards,
    .print_durability = print_durability,
    .feed = rk_redis_feed_of,
    .feed_index = rk_redis_feed_index,
    .fresh_ask = rk_redis_feed_ask,
    .fresh_seen = rk_redis_feed_seen,
    .listen = rk_redis_engine_listen,
    .figures = figures,
    .print_metrics = print_metrics,
    .store_claim = rk_redis_engine_claim_locks,
    .store_write = rk_redis_engine_write_locks,
};
