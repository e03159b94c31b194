/* broker_internal.h - shared by broker.c and requests.c only. */
#ifndef RK_BROKER_INTERNAL_H
#define RK_BROKER_INTERNAL_H

#include "base/containers/list.h"
#include "base/containers/map.h"
#include "broker/module.h"

enum { RK_BROKER_MODULES_MAX = 24 };

struct rk_broker {
    struct rk_host *host;
    struct rk_broker_io io;
    bool has_store;
    rk_zone_reader read_zone;
    uint32_t version; /* the lowest machine version of all groups, as last seen */
    uint64_t wake_ms; /* the earliest that a module asked for */
    void *states[RK_BROKER_MODULES_MAX];
    /* The modules that have each hook on the path of every request: bit i for states[i]. */
    uint32_t intercept_sets[RK_OP_MAX], responded_set, intercept_response_set;

    struct rk_map requests; /* the modules' own, by ID */
    struct rk_list queued;  /* requests and cancellations that wait for rk_broker_run */
    struct rk_list started;
    uint64_t request_count; /* ever made */
    struct rk_arena arena;
};

static inline bool rk_broker_is_own(uint64_t number)
{
    return (number >> 30 & 3) == 2;
}

/* Shows a module's request to the modules' `admit` hooks. True: one of them took it. */
bool rk_broker_offer(struct rk_broker *broker, uint64_t id,
                     const struct rk_request *request);
void rk_broker_modules_drop(struct rk_broker *broker, uint64_t number, bool is_cancelled);

void rk_broker_requests_init(struct rk_broker *broker);
void rk_broker_requests_fini(struct rk_broker *broker);
/* Hands the queue to the engine. False: it was empty. */
bool rk_broker_requests_start(struct rk_broker *broker);
void rk_broker_requests_reply(struct rk_broker *broker, uint64_t id,
                              const struct rk_reply *reply);
/* Forgets a client's request that rk_broker_pass has queued, if there is one. */
void rk_broker_requests_drop(struct rk_broker *broker, uint64_t number);
#endif
