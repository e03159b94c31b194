/* held.h - client requests that a module serves with a series of its own requests. */
#ifndef RK_BROKER_HELD_H
#define RK_BROKER_HELD_H

#include "broker/module.h"

#include "api/table.h"
#include "base/assert.h"
#include "base/containers/list.h"
#include "base/containers/map.h"

/* The state of such a module. */
struct rk_held_set {
    struct rk_broker *broker;
    struct rk_map open; /* struct rk_held, by the number of the client's request */
    uint64_t wake_ms;   /* for the module's tick */
};

/* A request that was sent beside others. It lasts as long as `held`. */
struct rk_held_step {
    struct rk_held *held;
    uint32_t index; /* the module's own */
    uint64_t id;
    struct rk_held_step *previous;
};

/* The first member of the module's own struct for one request. */
struct rk_held {
    struct rk_map_node node;
    struct rk_held_set *set;
    uint64_t number, started_ms;
    uint64_t sent_id;
    struct rk_held_step *last_step;
    struct rk_buf bytes;
    struct rk_arena arena;
    struct rk_request request; /* a copy, which the module may change */
};

/* The hooks `open`, `close` and `dropped`. */
enum rk_status rk_held_open(void **state, struct rk_broker *broker);
void rk_held_close(void *state);
void rk_held_dropped(void *state, uint64_t number, bool is_cancelled);

/* Returns `size` zeroed bytes that start with a struct rk_held. NULL: there was no memory,
 * and the client has its response. */
void *rk_held_new(struct rk_held_set *set, uint64_t number,
                  const struct rk_request *request, size_t size);
struct rk_held *rk_held_find(const struct rk_held_set *set, uint64_t number);
/* Sends a request with the rest of the client's deadline. `done` gets `held` as its
 * context. Without memory, it calls `done` at once with an error. */
void rk_held_send(struct rk_held *held, const struct rk_request *request,
                  rk_broker_done done);
/* The same for one of several concurrent requests. `done` gets its struct rk_held_step.
 * False: there was no memory, and `done` is not called. */
RK_MUST_CHECK bool rk_held_send_step(struct rk_held *held, const struct rk_request *request,
                                     uint32_t index, rk_broker_done done);

/* Each of these frees `held`. The reply may borrow from it. */
void rk_held_respond(struct rk_held *held, const struct rk_reply *reply);
/* Passes held->request, with the rest of its deadline, to the modules after `module`. */
void rk_held_continue(struct rk_held *held, const struct rk_broker_module *module);
void rk_held_fail(struct rk_held *held); /* responds that there is no memory */
void rk_held_free(struct rk_held *held); /* does not respond */
#endif
