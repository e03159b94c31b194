/* quotas.h - shared by the files of the quota module.
 *
 * Each node enforces quotas on its own. It asks the engine for the usage under a prefix,
 * and adds what it has admitted since. It admits at most 1/RK_QUOTA_SLICES of a limit, or
 * one request, beyond its last measurement. Further writes wait for the next measurement.
 * A quota that no request concerns is not measured.
 *
 * quotas.c has the table and the measurements, write.h the admission of writes, and
 * quota_calls.c serves quota.list, quota.set and quota.delete. */
#ifndef RK_BROKER_QUOTAS_H
#define RK_BROKER_QUOTAS_H

#include "base/containers/list.h"
#include "base/containers/map.h"
#include "broker/module.h"
#include "policy/finished_sets.h"
#include "state/quotas.h"

enum {
    RK_QUOTA_SLICES = 16,
    RK_QUOTA_DEADLINE_MS = 10000, /* of a request without one, as in the engines */
};

enum rk_quota_area { RK_QUOTA_TOPICS, RK_QUOTA_CACHES, RK_QUOTA_LOCKS, RK_QUOTA_AREAS };

enum { RK_AMOUNT_PARTS = 4 };

/* What is stored under a prefix, and what waits in its outboxes for subscribers or for
 * topics elsewhere. The second pair has its own allowance, as large as the quota. */
struct rk_amount {
    union {
        struct {
            uint64_t bytes, objects, waiting_bytes, waiting_objects;
        };
        uint64_t parts[RK_AMOUNT_PARTS];
    };
};

/* The usage of one area under one quota. Areas are measured separately, because counting
 * cache entries in Redis can take much longer than the others. An admitted write moves
 * from in_flight to settled to measuring, and is then part of `measured`. */
struct rk_gauge {
    struct rk_quota_state *quota;
    struct rk_amount measured, in_flight, settled, measuring;
    uint64_t epoch;    /* of `measured`; 0: never measured */
    uint64_t began_ms; /* likewise */
    uint64_t took_ms;
    uint64_t usual_ms;   /* the shorter of the last two, because one may have met a stall */
    uint64_t request_id; /* of the measurement in flight, or 0 */
    uint64_t request_epoch, request_ms;
    uint64_t awaited_ms; /* since when a result is missing; 0: none is */
    uint64_t rest_ms;    /* no measurement starts before */
    bool is_wanted;
};

struct rk_set_holder {
    uint8_t topic[RK_NAME_MAX];
    size_t topic_size; /* 0: none */
};

/* The eviction of finished job sets under one quota. See relief.c. */
struct rk_set_relief {
    uint64_t request_id; /* of the eviction in flight, or 0 */
    /* By the last measurement: what the sets hold, and the topics that hold the most. */
    struct rk_finished_sets held;
    struct rk_set_holder most_spare, most_shrunk;
    uint64_t marker_bytes; /* likewise, of the sets that were evicted */
    uint64_t began_ms;
    uint64_t rest_ms; /* none starts before */
    uint64_t epoch;   /* only later measurements show what it has freed */
    bool has_freed;
};

struct rk_quota_state {
    struct rk_quotas_module *module;
    struct rk_list active; /* in module->active while it has work for the tick */
    struct rk_list held;   /* the waiting writes for which it is the first quota */
    uint32_t held_count;   /* all waiting writes to which it applies */
    uint32_t references;   /* the table, the active list and writes */
    struct rk_amount max;  /* 0: no limit. A deleted quota has none. */
    struct rk_gauge gauges[RK_QUOTA_AREAS];
    struct rk_set_relief relief;
    struct rk_amount admitted; /* ever */
    uint64_t rejected;
    struct rk_slice prefix;
    uint8_t bytes[];
};

struct rk_quotas_module {
    struct rk_broker *broker;
    uint64_t revision;
    struct rk_quota_rules rules;
    struct rk_quota_state **states; /* one for each rule */
    bool has_limits;                /* some quota does */
    bool is_counting;               /* the local replicas count usage */
    uint64_t epoch;                 /* the number of measurements started */
    struct rk_list active;

    struct rk_map writes;    /* those that wait or are in flight, by number */
    struct rk_list settling; /* writes that count as settled at a certain time */
    uint64_t held_count;
    struct rk_list api_calls;
};

/* quotas.c */

/* Brings the table up to date with group 0. False: no memory. */
bool rk_quotas_sync(struct rk_quotas_module *module);
void rk_quota_activate(struct rk_quota_state *quota);
void rk_quota_release(struct rk_quota_state *quota);
struct rk_amount rk_quota_usage(const struct rk_quota_state *quota);
/* Asks for a measurement that starts after now. */
void rk_gauge_want(struct rk_gauge *gauge);
/* Asks for a measurement unless the last one is recent. True: it is too old to be used. */
bool rk_gauge_refresh(struct rk_gauge *gauge);
/* Asks for a measurement from after `epoch`. True: the caller should wait for it. */
bool rk_gauge_await(struct rk_gauge *gauge, uint64_t epoch);
/* Whether measurements take too long for requests to wait without need. */
bool rk_gauge_is_slow(const struct rk_gauge *gauge);
/* Whether a measurement scans all keys of Redis, including those of other applications. */
bool rk_gauge_scans(const struct rk_gauge *gauge);

static inline void rk_amount_add(struct rk_amount *sum, struct rk_amount amount)
{
    for (int part = 0; part < RK_AMOUNT_PARTS; part++)
        sum->parts[part] += amount.parts[part];
}

/* No part falls below 0. */
static inline void rk_amount_subtract(struct rk_amount *sum, struct rk_amount amount)
{
    for (int part = 0; part < RK_AMOUNT_PARTS; part++)
        sum->parts[part] -=
            amount.parts[part] < sum->parts[part] ? amount.parts[part] : sum->parts[part];
}

static inline bool rk_amount_is_zero(struct rk_amount amount)
{
    return (amount.bytes | amount.objects | amount.waiting_bytes |
            amount.waiting_objects) == 0;
}

/* admission.c */

/* True: the write waits, or was rejected. */
bool rk_quotas_admit(struct rk_quotas_module *module, uint64_t number,
                     const struct rk_request *request);
/* `reply` is NULL if the request was dropped. */
void rk_quotas_write_ended(struct rk_quotas_module *module, uint64_t number,
                           const struct rk_reply *reply);
void rk_quota_decide_held(struct rk_quota_state *quota);
void rk_quotas_settle_due(struct rk_quotas_module *module);
void rk_quotas_writes_free(struct rk_quotas_module *module);

/* relief.c */

/* Takes what job sets hold from a response of RK_OP_TOPIC_USAGE. */
void rk_quota_note_sets(struct rk_quota_state *quota, const struct rk_reply *usage);
/* Evicts job sets for a write of `bytes` that does not fit. True: it should wait for that.
 */
bool rk_quota_awaits_relief(struct rk_quota_state *quota, uint64_t bytes);

/* memory.c */

/* Adds a memory line for each quota of a response. `with_others` also adds lines for tokens
 * and for the rest. False: no memory. */
bool rk_quotas_add_memory(struct rk_reply *reply, struct rk_broker *broker,
                          bool with_others, struct rk_arena *arena);

/* quota_calls.c */

void rk_quotas_api_start(struct rk_quotas_module *module, uint64_t number,
                         const struct rk_request *request);
void rk_quotas_api_tick(struct rk_quotas_module *module);
void rk_quotas_api_drop(struct rk_quotas_module *module, uint64_t number);
void rk_quotas_api_free(struct rk_quotas_module *module);
#endif
