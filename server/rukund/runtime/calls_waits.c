/* Limits the memory of waiting requests, for all protocols and both engines. */
#include "rukund/runtime/calls.h"

#include "policy/admission.h"
#include "rukund/runtime/services.h"

/* Measured on a node that is also the leader, and rounded up. */
enum {
    WAIT_SIZE = 2560,
    HELD_SIZE = 9 << 10, /* for each module of the broker that holds the request */
    TOPIC_SIZE = 1280,   /* for each topic of a consume from several */
    REDIS_TOPIC_SIZE = 3584,
};

static uint32_t size_of(const struct rk_calls *calls, const struct rk_request *request)
{
    uint32_t topic_size =
        calls->services->engine->ops->has_host_data ? TOPIC_SIZE : REDIS_TOPIC_SIZE;
    switch (request->op) {
    case RK_OP_QUEUE_JOB: return 2 * HELD_SIZE;
    case RK_OP_QUEUE_WATCH:
    case RK_OP_JOBSET_INFO: return HELD_SIZE;
    default:
        return request->topics.count > 0 ? HELD_SIZE + request->topics.count * topic_size
                                         : WAIT_SIZE;
    }
}

static uint64_t *total_of(struct rk_waits *waits, const struct rk_call *call)
{
    return call->op == RK_OP_LOCK_ACQUIRE ? &waits->lock_size : &waits->poll_size;
}

static bool is_within_share(struct rk_calls *calls, enum rk_op op)
{
    struct rk_waits *waits = &calls->waits;
    const struct rk_memory *memory = calls->services->pressure->memory;
    if (waits->measured_us != memory->looked_us) waits->unmeasured_size = 0;
    waits->measured_us = memory->looked_us;
    if (op == RK_OP_LOCK_ACQUIRE)
        return rk_memory_admits(memory, waits->lock_size, waits->unmeasured_size);
    return memory->bound == 0 ||
           waits->poll_size <=
               rk_polls_share(memory->bound, memory->used + waits->unmeasured_size);
}

bool rk_calls_may_wait(struct rk_calls *calls, enum rk_op op, uint32_t other_waits)
{
    return is_within_share(calls, op) ||
           rk_waiters_reserve_admits(calls->services->pressure->memory->bound,
                                     (uint32_t)(calls->waits.reserve_size / WAIT_SIZE),
                                     other_waits);
}

void rk_calls_wait_error(struct rk_reply *out, enum rk_op op)
{
    rk_reply_problem(
        out, op, RK_EBUSY, NULL,
        "this node lacks the memory (--memory-bytes) for another waiting request; "
        "retry later, or without wait_ms");
}

bool rk_calls_wait_begin(struct rk_calls *calls, struct rk_call *call,
                         struct rk_request *request)
{
    struct rk_waits *waits = &calls->waits;
    if (rk_calls_may_wait(calls, request->op, call->other_waits)) {
        call->wait_size = size_of(calls, request);
        call->is_in_reserve = !is_within_share(calls, request->op);
        *total_of(waits, call) += call->wait_size;
        waits->unmeasured_size += call->wait_size;
        if (call->is_in_reserve) waits->reserve_size += call->wait_size;
        return true;
    }
    if (request->op == RK_OP_QUEUE_CONSUME) {
        call->is_denied_wait = true;
        request->wait_ms = 0;
        return true;
    }
    struct rk_reply error;
    rk_calls_wait_error(&error, request->op);
    rk_calls_finish(calls, call, &error);
    return false;
}

void rk_calls_wait_end(struct rk_calls *calls, struct rk_call *call)
{
    *total_of(&calls->waits, call) -= call->wait_size;
    if (call->is_in_reserve) calls->waits.reserve_size -= call->wait_size;
    call->wait_size = 0;
    call->is_in_reserve = call->is_denied_wait = false;
}
