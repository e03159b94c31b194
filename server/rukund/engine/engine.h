/* engine.h - the storage engine interface: where a request goes after access control.
 *
 * The embedded engine keeps all state in the host, which replicates it with Raft. The Redis
 * engine keeps locks, queues and caches in Redis. Loop thread only. */
#ifndef RK_RUKUND_ENGINE_H
#define RK_RUKUND_ENGINE_H

#include "base/random.h"
#include "host/host.h"
#include "rukund/config/config.h"
#include "rukund/metrics/figures.h"
#include "rukund/net/buffers.h"
#include "rukund/net/reactor.h"
#include "rukund/sys/log.h"

struct rk_feed;
struct rk_stored_permissions;

/* The owner sets everything except `state` before it calls ops->open. */
struct rk_engine {
    const struct rk_engine_ops *ops;
    void *state; /* private to the engine */
    const struct rk_config *config;
    struct rk_log *log;
    struct rk_reactor *reactor;
    struct rk_host *host;
    struct rk_random *random;
    const struct rk_buffers *buffers;
    uint64_t memory_bound;
    void (*respond)(void *context, uint64_t number, const struct rk_reply *reply);
    /* An external store reports an outbox with entries in a group that this node leads. */
    void (*outbox_ready)(void *context, struct rk_slice topic, struct rk_slice to);
    /* Likewise, see rk_broker_job_ended and rk_broker_topic_emptied. */
    void (*job_ended)(void *context, const struct rk_delivery_id *id,
                      enum rk_ending ending);
    void (*topic_emptied)(void *context, struct rk_slice topic);
    /* Likewise, see rk_broker_routes_found. */
    void (*routes_found)(void *context, struct rk_slice topic, uint64_t version,
                         bool has_routes);
    void *context;
};

/* A part of an external store that does not serve. The texts are lent. */
struct rk_missing_shard {
    const char *address, *slots, *reason;
    bool has_locks;
};
typedef void rk_missing_shard_visit(void *context, const struct rk_missing_shard *shard);

/* The memory of an external store, as its servers last reported it. */
struct rk_store_memory {
    uint64_t used_size, max_size; /* sums over the servers; 0 if one has no limit */
    bool is_full;                 /* some server rejects cache writes */
    bool has_reserves;            /* messages already hold what they need if they fail */
    bool is_policy_unknown;       /* some server does not say whether it evicts */
    bool is_limit_unknown;        /* some server does not report its limit */
    bool scripts_lack_info;       /* some server allows INFO, but not in scripts */
};

struct rk_engine_ops {
    const char *name;
    /* Why nodes neither take nor restore backups of the data, or NULL if they do. */
    const char *no_backup_reason;
    bool has_host_data; /* the host's data groups hold the queues, backlogs and caches */
    /* Starts a request, which is borrowed. The engine calls `respond` once with the same
     * number, possibly before this function returns. */
    void (*call)(struct rk_engine *engine, uint64_t number,
                 const struct rk_request *request);
    /* The client cancelled the request or disconnected. See rk_host_drop. */
    void (*drop)(struct rk_engine *engine, uint64_t number, bool is_cancelled);
    /* One line on the durability of an acknowledged write. */
    void (*print_durability)(struct rk_engine *engine, struct rk_buf *out);
    /* Adds the largest topics and caches after rk_figures_begin, at most max of each. */
    void (*figures)(struct rk_engine *engine, struct rk_figures *out, uint32_t max);

    /* The rest is for an engine with an external store, and NULL in the embedded one. */
    enum rk_status (*open)(struct rk_engine *engine); /* logs why it failed */
    void (*close)(struct rk_engine *engine);          /* also without a successful open */
    void (*resize)(struct rk_engine *engine);         /* memory_bound has changed */
    /* Sends this iteration's commands, so that the store works while the node responds. */
    void (*flush)(struct rk_engine *engine);
    /* Why the engine cannot serve although the nodes have a quorum, or "". */
    const char *(*reason)(struct rk_engine *engine);
    /* Sends the index of the last permission change to the store, unless that is done
     * already. Returns what the store has reported so far. */
    void (*exchange_permissions)(struct rk_stored_permissions *out,
                                 struct rk_engine *engine, uint64_t index);
    void (*store_memory)(struct rk_store_memory *out, struct rk_engine *engine);
    void (*missing_shards)(struct rk_engine *engine, rk_missing_shard_visit *visit,
                           void *context);
    void (*print_metrics)(struct rk_engine *engine, struct rk_buf *out);
    /* These replace rk_host_feed, rk_machine_index, rk_host_fresh_ask and
     * rk_host_fresh_seen for data groups. `feed` returns NULL if the store cannot report
     * changes. */
    const struct rk_feed *(*feed)(struct rk_engine *engine, uint32_t group);
    uint64_t (*feed_index)(struct rk_engine *engine, uint32_t group);
    uint64_t (*fresh_ask)(struct rk_engine *engine);
    uint64_t (*fresh_seen)(struct rk_engine *engine);
    /* The topic has a subscriber. Repeated every RK_EVENTS_AWAIT_US. */
    void (*listen)(struct rk_engine *engine, struct rk_slice topic);
    /* The store of sessions and locks; see host/store.h. */
    void (*store_claim)(struct rk_engine *engine, const struct rk_host_store_claim *claim);
    void (*store_write)(struct rk_engine *engine, const struct rk_host_store_batch *batch);
};

extern const struct rk_engine_ops rk_engine_embedded;
extern const struct rk_engine_ops rk_engine_redis;

/* All zeros without an external store. */
static inline struct rk_store_memory rk_engine_store_memory(struct rk_engine *engine)
{
    struct rk_store_memory memory = {0};
    if (engine->ops->store_memory != NULL) engine->ops->store_memory(&memory, engine);
    return memory;
}

/* The host's status, without a quorum while the engine cannot serve. */
static inline void rk_engine_status(struct rk_engine *engine, struct rk_host_status *out)
{
    rk_host_status(engine->host, out);
    if (out->has_quorum && engine->ops->reason != NULL)
        out->has_quorum = engine->ops->reason(engine)[0] == '\0';
}
#endif
