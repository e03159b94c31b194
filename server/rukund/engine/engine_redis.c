/* The redis engine: queues and caches are Redis's, run from whichever node was asked.
 * Sessions and locks are decided by the leader's host, which keeps their records in Redis.
 * Members, tokens, roles and the audit log are in the Raft log of group 0, as with the
 * embedded engine, so they work while Redis is down. */
#include "rukund/engine/engine.h"

#include "base/alloc.h"
#include "base/slot.h"
#include "redis/caches/caches.h"
#include "redis/queues/store.h"
#include "rukund/engine/lock_store.h"
#include "rukund/engine/redis_events.h"
#include "rukund/engine/redis_health.h"
#include "rukund/sys/problem.h"
#include "state/tokens.h"

#include <stdio.h>

enum { MARGIN_MS = 10000 }; /* past wait_ms, for calls without a deadline, as the host's */

struct rk_redis_engine {
    struct rk_engine *base;
    struct rk_redis_url url;
    struct rk_redis *redis;
    struct rk_redis_caches *caches;
    struct rk_store *store; /* of queues */
    struct rk_lock_store *locks;
    struct rk_redis_events events;
    char client_name[RK_NODE_NAME_MAX + 8];
    char policy[512];     /* why Redis must not be used: it evicts; "": it does not */
    bool is_known;        /* since it was connected to, Redis said whose data it holds */
    bool is_known_wanted; /* calls of caches wait for that */
};

static struct rk_redis_engine *redis_of(const struct rk_engine *base)
{
    return base->state;
}

/* Why calls are refused although Redis answers; "": they are not. */
static const char *refusal_of(const struct rk_redis_engine *engine)
{
    return engine->policy[0] != '\0' ? engine->policy : rk_store_refusal(engine->store);
}

/* The nodes of a Redis Cluster pass messages on to each other, and lose them without a word
 * when a connection between them breaks: silence would say nothing. */
static bool hears_all(const struct rk_redis_engine *engine)
{
    return engine->url.kind != RK_REDIS_CLUSTER;
}

/* --- Redis speaks -------------------------------------------------------------------- */

static void on_log(void *context, enum rk_redis_level level, const char *text)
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

/* A Redis that evicts would lose what was promised: refused, not warned of. */
static void check_policy(struct rk_redis_engine *engine)
{
    char why[sizeof(engine->policy)] = "";
    rk_redis_print_eviction(why, sizeof(why), engine->redis);
    /* A master that can not be asked now is taken for what it was. */
    if (why[0] == '\0' && !rk_redis_is_up(engine->redis)) return;
    if (strcmp(why, engine->policy) == 0) return;
    memcpy(engine->policy, why, sizeof(why));
    if (why[0] != '\0')
        rk_log_line(engine->base->log, RK_LOG_ERROR, why);
    else
        rk_log_line(engine->base->log, RK_LOG_INFO,
                    "maxmemory-policy is now noeviction; accepting requests again");
}

static void on_facts(void *context)
{
    struct rk_redis_engine *engine = context;
    check_policy(engine);
    rk_store_check(engine->store);
}

static bool has_space(void *context)
{
    const struct rk_redis_engine *engine = context;
    return rk_buffers_may_fetch(engine->base->buffers);
}

static void want_known(struct rk_redis_engine *engine);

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
    engine->is_known = false;
    want_known(engine);
    /* What it lost, if it did, nobody is told. */
    rk_redis_events_lost(&engine->events);
    if (hears_all(engine)) (void)rk_redis_events_ask(&engine->events);
}

/* --- the caches ask ------------------------------------------------------------------ */

static void on_reply(void *context, uint64_t number, const struct rk_reply *reply)
{
    struct rk_redis_engine *engine = context;
    engine->base->respond(engine->base->context, number, reply);
}

static uint32_t deadline_of(const struct rk_request *request)
{
    uint64_t span =
        request->deadline_ms != 0 ? request->deadline_ms : request->wait_ms + MARGIN_MS;
    return (uint32_t)(span < RK_DEADLINE_MAX_MS ? span : RK_DEADLINE_MAX_MS);
}

/* Doubts do not stop the caches: until Redis says otherwise it is what it was. */
static bool is_known(struct rk_redis_engine *engine)
{
    engine->is_known = engine->is_known || rk_store_is_known(engine->store);
    return engine->is_known;
}

static void on_known(void *context)
{
    struct rk_redis_engine *engine = context;
    engine->is_known_wanted = false;
    rk_reactor_touch(engine->base->reactor);
    if (refusal_of(engine)[0] != '\0')
        rk_redis_caches_refuse(engine->caches, refusal_of(engine));
    else if (is_known(engine))
        rk_redis_caches_history(engine->caches, rk_host_history(engine->base->host));
}

/* The caches work once it is known whose data Redis holds. */
static void want_known(struct rk_redis_engine *engine)
{
    if (is_known(engine)) {
        rk_redis_caches_history(engine->caches, rk_host_history(engine->base->host));
    } else if (!engine->is_known_wanted) {
        engine->is_known_wanted = true;
        if (rk_store_when_known(engine->store, on_known, engine) != RK_OK)
            engine->is_known_wanted = false;
    }
}

static void call_cache(struct rk_redis_engine *engine, uint64_t number,
                       const struct rk_request *request)
{
    want_known(engine);
    rk_redis_caches_call(engine->caches, number, request, deadline_of(request));
}

static uint32_t group_of(void *context, struct rk_slice key)
{
    struct rk_redis_engine *engine = context;
    return rk_host_group_of(engine->base->host, rk_slot_of_name(key));
}

/* --- changes ------------------------------------------------------------------------- */

/* The number of groups is known only once the node has joined its cluster. */
static void put_event(struct rk_redis_engine *engine, uint32_t group,
                      const struct rk_event *event)
{
    rk_feed_limit(&engine->events.feeds[group], engine->base->memory_bound,
                  rk_host_group_count(engine->base->host));
    rk_redis_events_put(&engine->events, group, event);
}

static void on_changed(void *context, const struct rk_redis_caches_change *change)
{
    struct rk_redis_engine *engine = context;
    const struct rk_event event = {
        .kind = RK_EVENT_INVALIDATE,
        /* Copies of this very version are too old where a life began anew. */
        .index = change->version + change->is_touched,
        .version = change->version,
        .cache = change->cache.size != 0 ? change->cache : RK_SLICE_LITERAL("default"),
        .key = change->key,
        .is_stored = change->is_stored,
    };
    put_event(engine, group_of(engine, change->key), &event);
}

static void on_ready(void *context, struct rk_slice topic)
{
    struct rk_redis_engine *engine = context;
    const struct rk_event event = {.kind = RK_EVENT_TOPIC_READY, .topic = topic};
    uint32_t group = rk_host_group_of(engine->base->host, rk_slot_of_topic(topic));
    put_event(engine, group, &event);
}

static void on_outbox(void *context, struct rk_slice topic, struct rk_slice to)
{
    const struct rk_redis_engine *engine = context;
    engine->base->outbox_ready(engine->base->context, topic, to);
}

static void on_job_ended(void *context, const struct rk_delivery_id *id,
                         enum rk_ending ending)
{
    const struct rk_engine *base = ((struct rk_redis_engine *)context)->base;
    rk_reactor_touch(base->reactor);
    base->job_ended(base->context, id, ending);
}

static void on_emptied(void *context, struct rk_slice topic)
{
    const struct rk_engine *base = ((struct rk_redis_engine *)context)->base;
    rk_reactor_touch(base->reactor);
    base->topic_emptied(base->context, topic);
}

static void on_marked(void *context, uint64_t mark, uint64_t at_us)
{
    struct rk_redis_engine *engine = context;
    rk_redis_events_marked(&engine->events, mark, at_us);
}

static void on_hears(void *context, bool is_up)
{
    struct rk_redis_engine *engine = context;
    rk_redis_events_lost(&engine->events);
    if (is_up && hears_all(engine)) (void)rk_redis_events_ask(&engine->events);
}

static const struct rk_feed *feed(struct rk_engine *base, uint32_t group)
{
    struct rk_redis_engine *engine = base->state;
    if (!hears_all(engine)) return NULL;
    if (!engine->events.is_whole) (void)rk_redis_events_seen(&engine->events);
    return &engine->events.feeds[group];
}

static uint64_t feed_index(struct rk_engine *base, uint32_t group)
{
    return rk_redis_events_index(&redis_of(base)->events, group);
}

static uint64_t fresh_ask(struct rk_engine *base)
{
    return rk_redis_events_ask(&redis_of(base)->events);
}

static uint64_t fresh_seen(struct rk_engine *base)
{
    return rk_redis_events_seen(&redis_of(base)->events);
}

static void listen_topic(struct rk_engine *base, struct rk_slice topic)
{
    rk_store_listen(redis_of(base)->store, topic);
}

/* What concerns all topics or all caches is looked after where the first slot is led. */
static bool leads_first(void *context)
{
    const struct rk_redis_engine *engine = context;
    const struct rk_host *host = engine->base->host;
    return rk_host_leads(host, rk_host_group_of(host, 0));
}

static const char *cluster_of(void *context)
{
    struct rk_redis_engine *engine = context;
    struct rk_host_status status;
    rk_host_status(engine->base->host, &status);
    return status.cluster;
}

static bool has_quorum(void *context)
{
    struct rk_redis_engine *engine = context;
    struct rk_host_status status;
    rk_host_status(engine->base->host, &status);
    return status.has_quorum;
}

static bool has_tokens(void *context)
{
    const struct rk_redis_engine *engine = context;
    const struct rk_machine *machine = rk_host_machine(engine->base->host, 0);
    return machine != NULL && rk_machine_token_count(machine) > 0;
}

static bool is_led_here(void *context, uint32_t slot)
{
    struct rk_redis_engine *engine = context;
    const struct rk_host *host = engine->base->host;
    return rk_host_leads(host, rk_host_group_of(host, slot));
}

static bool has_version(const struct rk_redis_engine *engine, uint32_t version)
{
    const struct rk_machine *machine = rk_host_machine(engine->base->host, 0);
    return machine != NULL && rk_machine_version(machine) >= version;
}

static bool has_relay(void *context)
{
    return has_version(context, rk_op_info(RK_OP_DELIVER)->version);
}

static bool can_refill(void *context)
{
    return has_version(context, RK_RESOURCES_VERSION);
}

static bool ranks_by_clock(void *context)
{
    return has_version(context, RK_RECOVERY_VERSION);
}

static bool has_worker_forms(void *context)
{
    return has_version(context, RK_WORKERS_VERSION);
}

static bool can_pack(void *context)
{
    return has_version(context, RK_PACKED_VERSION);
}

static bool has_tables(void *context)
{
    return has_version(context, RK_TABLES_VERSION);
}

static bool has_lifecycle(void *context)
{
    return has_version(context, RK_LIFECYCLE_VERSION);
}

static bool has_jobsets(void *context)
{
    return has_version(context, RK_JOBSETS_VERSION);
}

static bool has_identities(void *context)
{
    return has_version(context, RK_IDENTITY_VERSION);
}

static uint32_t group_of_slot(void *context, uint32_t slot)
{
    struct rk_redis_engine *engine = context;
    return rk_host_group_of(engine->base->host, slot);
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
    const char *refusal = refusal_of(engine);
    rk_reactor_touch(base->reactor);
    enum rk_on_redis support = rk_op_info(request->op)->redis;
    if (support == RK_ON_REDIS_SAME ||
        (support == RK_ON_REDIS_LOCKS && refusal[0] == '\0')) {
        rk_host_call(base->host, number, request);
    } else if (why != NULL) {
        char text[256];
        (void)snprintf(text, sizeof(text), "%s: not supported by the Redis engine: %s",
                       field, why);
        refuse(base, number, request->op, RK_EUNSUPPORTED, field, text);
    } else if (refusal[0] != '\0') {
        refuse(base, number, request->op, RK_EUNAVAILABLE, NULL, refusal);
    } else if (support == RK_ON_REDIS_CACHES) {
        call_cache(engine, number, request);
    } else {
        rk_store_call(engine->store, number, request);
    }
}

static void drop(struct rk_engine *base, uint64_t number, bool is_cancelled)
{
    rk_reactor_touch(base->reactor);
    rk_redis_caches_drop(redis_of(base)->caches, number);
    rk_store_drop(redis_of(base)->store, number, is_cancelled);
    rk_host_drop(base->host, number, is_cancelled);
}

/* Why calls on data are not served, "": they are. */
static const char *reason(struct rk_engine *base)
{
    struct rk_redis_engine *engine = base->state;
    const char *refusal = refusal_of(engine);
    const char *outage = rk_redis_outage(engine->redis);
    if (outage[0] != '\0') return outage;
    if (refusal[0] != '\0') return refusal;
    return is_known(engine) ? ""
                            : "the node has not yet verified that the data in Redis "
                              "belongs to this cluster";
}

static bool requires_tokens(struct rk_engine *base)
{
    return rk_store_has_tokens(redis_of(base)->store);
}

static bool is_store_full(struct rk_engine *base)
{
    return rk_redis_is_full(redis_of(base)->redis);
}

static void cache_limits(struct rk_redis_caches_options *out, const struct rk_engine *base)
{
    out->lru_bytes = rk_smaller(base->config->lru_bytes, base->memory_bound / 4);
    /* The values are copied twice on their way to the client. */
    out->get_bytes = base->memory_bound / 4;
}

static void resize(struct rk_engine *base)
{
    struct rk_redis_caches_options options = {.struct_size = sizeof(options)};
    cache_limits(&options, base);
    rk_redis_caches_set_limits(redis_of(base)->caches, &options);
}

static enum rk_status open_caches(struct rk_redis_engine *engine)
{
    struct rk_engine *base = engine->base;
    struct rk_redis_caches_options options = {
        .struct_size = sizeof(options),
        .base = base->reactor->base,
        .redis = engine->redis,
        .prefix = engine->url.prefix,
        .node = base->config->name,
        .wait = engine->url.wait,
        .io = {engine, on_reply, group_of, leads_first, on_log, on_changed, on_marked,
               on_hears, has_tables},
    };
    cache_limits(&options, base);
    enum rk_status status = rk_redis_caches_new(&engine->caches, &options);
    engine->events.caches = engine->caches;
    return status;
}

static enum rk_status open_store(struct rk_redis_engine *engine)
{
    struct rk_engine *base = engine->base;
    struct rk_store_options options = {
        .struct_size = sizeof(options),
        .base = base->reactor->base,
        .redis = engine->redis,
        .prefix = engine->url.prefix,
        .wait = engine->url.wait,
        .seed = rk_random_next(base->random),
        .io = {engine,        on_reply,       on_log,           cluster_of,   is_led_here,
               on_ready,      group_of_slot,  on_outbox,        has_relay,    can_refill,
               has_quorum,    ranks_by_clock, has_worker_forms, can_pack,     has_tables,
               has_lifecycle, has_jobsets,    has_identities,   on_job_ended, on_emptied,
               has_tokens},
    };
    return rk_store_new(&engine->store, &options);
}

/* --- the keeper of locks -------------------------------------------------------------- */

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

static const char *why_not(void *context)
{
    return refusal_of(context);
}

static enum rk_status open_locks(struct rk_redis_engine *engine)
{
    const struct rk_lock_store_options options = {
        .struct_size = sizeof(options),
        .redis = engine->redis,
        .prefix = engine->url.prefix,
        .wait = engine->url.wait,
        .io = {engine, on_record, on_loaded, on_stored, cluster_of, why_not},
    };
    return rk_lock_store_new(&engine->locks, &options);
}

static void store_claim(struct rk_engine *base, const struct rk_host_store_claim *claim)
{
    rk_lock_store_claim(redis_of(base)->locks, claim);
}

static void store_write(struct rk_engine *base, const struct rk_host_store_batch *batch)
{
    rk_lock_store_write(redis_of(base)->locks, batch);
}

static void flush(struct rk_engine *base)
{
    rk_redis_flush(redis_of(base)->redis);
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
        .dns = base->reactor->dns,
        .url = &engine->url,
        .client_name = engine->client_name,
        .seed = rk_random_next(base->random),
        .io = {engine, on_log, on_state, on_server, on_facts, has_space},
    };
    if (status == RK_OK) status = rk_redis_new(&engine->redis, &options, &error);
    if (status == RK_OK) status = open_caches(engine);
    if (status == RK_OK) status = open_store(engine);
    if (status == RK_OK) status = open_locks(engine);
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
                                     .host = base->host,
                                     .wait = engine->url.wait};
}

static void print_durability(struct rk_engine *base, struct rk_buf *out)
{
    const struct rk_redis_sources sources = sources_of(base);
    rk_redis_print_durability(&sources, out);
}

static void figures(struct rk_engine *base, struct rk_figures *out, uint32_t max)
{
    const struct rk_redis_sources sources = sources_of(base);
    want_known(redis_of(base));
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
    .resize = resize,
    .flush = flush,
    .call = call,
    .drop = drop,
    .reason = reason,
    .requires_tokens = requires_tokens,
    .is_store_full = is_store_full,
    .missing_shards = missing_shards,
    .print_durability = print_durability,
    .feed = feed,
    .feed_index = feed_index,
    .fresh_ask = fresh_ask,
    .fresh_seen = fresh_seen,
    .listen = listen_topic,
    .figures = figures,
    .print_metrics = print_metrics,
    .store_claim = store_claim,
    .store_write = store_write,
};
