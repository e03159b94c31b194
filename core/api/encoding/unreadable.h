/* unreadable.h - a consume whose response must be JSON, but has messages without a JSON
 * form.
 *
 * The response omits them, so that the other messages reach the worker. Whoever converts it
 * nacks each with the reason. That counts towards `deliveries_max` like any other failure,
 * and a worker that reads msgpack can still get the message. */
#ifndef RK_API_UNREADABLE_H
#define RK_API_UNREADABLE_H

#include "api/api.h"
#include "base/containers/arena.h"

struct rk_omitted {
    const struct rk_delivery_out *delivery; /* borrowed from the original response */
    struct rk_slice id;
    char reason[192]; /* empty: an earlier message of its group is omitted */
};

struct rk_omission {
    struct rk_reply readable; /* borrows from the original response */
    struct rk_omitted *items;
    uint32_t count;
};

/* False: the response has no such message, or memory has run out. */
bool rk_omit_unreadable(struct rk_omission *out, const struct rk_reply *reply,
                        struct rk_arena *arena);
/* The request that ends the delivery. It borrows from `omitted`. */
void rk_omitted_settle_request(struct rk_request *out, struct rk_omitted *omitted);
#endif
