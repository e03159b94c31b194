/* merge.h - sends the writes that wait in one lane of order.h as one request.
 *
 * Publishes with equal request options become a batch. Of unconditional puts, only the last
 * is sent, and the others report its version minus one. The request is a call of its own,
 * the carrier. Each member keeps its deadline, can be cancelled, and gets its own result.
 * If a node rejects the carrier without applying it, the members are sent singly. */
#ifndef RUKUN_CALL_MERGE_H
#define RUKUN_CALL_MERGE_H

#include "api/api.h"
#include "base/containers/list.h"

struct rk_call;

struct rk_merging {
    /* Of a write. Neighbors merge if they have the same shape, which is 0 if they cannot.
     */
    uint64_t shape;
    size_t value_size;      /* of a put */
    uint32_t message_count; /* of a publish */
    bool is_bulk;
    /* Of a member, which has the state RK_CALL_MERGED. */
    struct rk_call *carrier;
    uint32_t offset; /* of its first message in the batch; of a put, 1 if it is absorbed */
    /* Of a carrier. */
    bool is_carrier;
    struct rk_list members;
};

/* Describes a new call that has its turns. */
void rk_merging_init(struct rk_call *call, const struct rk_request *request);
/* (io) Returns a queued carrier for this queued call, which has a shape, and those behind
 * it, or NULL. */
struct rk_call *rk_merge(struct rk_call *first);
/* (io) A member has ended before its carrier. The last one cancels the carrier. */
void rk_merge_leave(struct rk_call *member);
#endif
