/* Repeats a write that a full Redis has rejected, while finished job sets give way to it.
 *
 * Below half of the capacity, sets lose their results only after a rejection. The write
 * that causes it waits for that, as it does on the embedded engine and under a quota, so a
 * publisher sees no error. queues_allowance.c starts the eviction. */
#include "redis/queues/queues_internal.h"

enum {
    PAUSE_MS = 100,
    PATIENCE_MS = 1500
}; /* longer than the time between two evictions */

bool rk_relief_await(struct rk_ask *call)
{
    struct rk_relief *relief = &call->store->queues->relief;
    enum rk_op op = call->request.op;
    uint64_t now = rk_store_now();
    if (!call->is_write || !rk_allowances_rejected(call->store, call->topic) ||
        call->number == 0 || (op != RK_OP_QUEUE_PUBLISH && op != RK_OP_JOBSET_OPEN) ||
        now >= call->came_ms + PATIENCE_MS ||
        call->deadline_ms <= now + 2 * (uint64_t)PAUSE_MS)
        return false;
    if (op == RK_OP_QUEUE_PUBLISH) { /* later publishes must not overtake it */
        call->step = RK_PUBLISH_PREPARING;
        call->topic->prepared_ms = 0;
    }
    if (rk_list_is_empty(&relief->calls)) relief->resume_ms = now + PAUSE_MS;
    rk_list_push_back(&relief->calls, &call->link);
    rk_ask_wake_at(call, call->deadline_ms);
    rk_store_tick_by(call->store, relief->resume_ms);
    return true;
}

uint64_t rk_relief_tick(struct rk_store *store, uint64_t now)
{
    struct rk_relief *relief = &store->queues->relief;
    if (rk_list_is_empty(&relief->calls)) return UINT64_MAX;
    if (now < relief->resume_ms) return relief->resume_ms;
    while (!rk_list_is_empty(&relief->calls)) {
        struct rk_ask *call = RK_CONTAINER(relief->calls.next, struct rk_ask, link);
        rk_list_remove(&call->link);
        rk_ask_begin(call);
    }
    return UINT64_MAX;
}
