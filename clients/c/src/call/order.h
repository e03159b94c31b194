/* order.h - a client's writes to one ordering group or cache key take effect in the order
 * of their calls.
 *
 * Requests can overtake each other through redirects, retries and a second connection, so
 * only one such write is in flight, through all its retries. Each group or key has a lane,
 * which is a FIFO queue of turns. A write takes a turn in each of its lanes when it is
 * submitted, and is held until all of them are granted. Adjacent calls of cache.add
 * commute, so their turns are granted together. merge.h sends held neighbors as one
 * request. */
#ifndef RUKUN_CALL_ORDER_H
#define RUKUN_CALL_ORDER_H

#include "api/api.h"
#include "base/containers/list.h"
#include "base/containers/map.h"

struct rk_call;
struct rk_lane;

struct rk_turn {
    struct rk_list link; /* in its lane */
    struct rk_call *call;
    struct rk_lane *lane; /* NULL: it is in none */
    uint64_t name;        /* a seeded hash of the topic and group, or the cache and key */
    bool is_granted;
};

/* The turns of one call. */
struct rk_turns {
    struct rk_turn *items; /* `only`, or owned */
    uint32_t count;
    uint32_t missing_count; /* of those that are not granted yet */
    struct rk_turn only;
};

struct rk_order {
    uint64_t seed;
    struct rk_map lanes; /* (io) */
    struct rk_list held; /* (io) the calls in the state RK_CALL_HELD */
};

void rk_order_init(struct rk_order *order, uint64_t seed);
void rk_order_fini(struct rk_order *order);

/* Gives a new call a turn for each group or key that its checked request writes to.
 * RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_turns_init(struct rk_call *call,
                                           const struct rk_request *request);
/* Leaves the call without turns. It must be in no lane. */
void rk_turns_fini(struct rk_turns *turns);

/* (io) Appends the turns of a submitted call to their lanes. RK_ENOMEM: end the call. */
RK_MUST_CHECK enum rk_status rk_order_enter(struct rk_call *call);
/* (io) Removes the turns of a call that has ended, and releases the calls that waited only
 * for it. */
void rk_order_leave(struct rk_call *call, void (*release)(struct rk_call *call));
/* (io) The call behind this one in its first lane, or NULL. */
struct rk_call *rk_order_next(const struct rk_call *call);
/* (io) Sets the error that a held call reports if it ends now. */
void rk_order_explain(struct rk_call *call);
#endif
