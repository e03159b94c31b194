/* Limits the memory of waiting requests, for all protocols and both engines. */
#include "rukund/runtime/calls.h"

#include "policy/admission.h"
#include "rukund/runtime/services.h"

/* Measured on a node that is also the leader, and rounded up. */
enum {
    WAIT_SIZE = 2560,
    HELD_SIZE = 7 << 10, /* for each module of the broker that holds the request */
    TOPIC_SIZE = 1280,   /* for each topic of a consume from several */
};

static uint32_t size_of(const struct rk_request *request)
{
    switch (request->op) {
    case RK_OP_QUEUE_JOB: return 2 * HELD_SIZE;
    case RK_OP_QUEUE_WATCH:
    case RK_OP_JOBSET_INFO: return HELD_SIZE;
    default:
        return request->topics.count > 0 ? HELD_SIZE + request->topics.count * TOPIC_SIZE
                                         : WAIT_SIZE;
    }
}

static uint64_t *total_of(struct rk_waits *waits, const struct rk_call *call)
{
    return call->op == RK_OP_LOCK_ACQUIRE ? &waits->lock_size : &waits->poll_size;
}

static bool is_within_share(struct rk_waits *waits, const struct rk_memory *memory,
                            const struct rk_call *call)
{
    if (waits->measured_us != memory->looked_us) waits->unmeasured_size = 0;
    waits->measured_us = memory->looked_us;
    if (call->op == RK_OP_LOCK_ACQUIRE)
        return rk_memory_admits(memory, waits->lock_size, waits->unmeasured_size);
    return memory->bound == 0 ||
           waits->poll_size <=
               rk_polls_share(memory->bound, memory->used + waits->unmeasured_size);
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
    const struct rk_memory *memory = calls->services->pressure->memory;
    bool has_share = is_within_share(waits, memory, call);
    if (has_share ||
        rk_waiters_reserve_admits(memory->bound, waits->reserve_count, call->other_waits)) {
        call->wait_size = size_of(request);
        call->is_in_reserve = !has_share;
        *total_of(waits, call) += call->wait_size;
        waits->unmeasured_size += call->wait_size;
        waits->reserve_count += call->is_in_reserve;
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
    calls->waits.reserve_count -= call->is_in_reserve;
    call->wait_size = 0;
    call->is_in_reserve = call->is_denied_wait = false;
}
