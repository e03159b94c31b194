/* limit.take at the leader of the name's group. A take is decided after a read round has
 * confirmed the leadership, and as of the time before that round. A leader that was paused
 * in between therefore gets no tokens for the time in which another node led. */
#include "host/shard/shard_internal.h"

#include <inttypes.h>
#include <stdio.h>

static void reject_cost(struct rk_call *call, const struct rk_take *take)
{
    struct rk_reply reply;
    rk_host_reply_init(&reply, RK_OP_LIMIT_TAKE);
    reply.status = RK_ERANGE;
    reply.field = RK_SLICE_LITERAL("cost");
    (void)snprintf(reply.text, sizeof(reply.text),
                   "cost: %" PRIu64 " exceeds the burst of %" PRIu64
                   " and can never be allowed; lower cost, or raise burst (default: rate)",
                   take->cost, take->burst);
    rk_call_answer(call, &reply);
}

static void reject_period(struct rk_call *call, const struct rk_take *take)
{
    struct rk_reply reply;
    rk_host_reply_init(&reply, RK_OP_LIMIT_TAKE);
    reply.status = RK_ERANGE;
    reply.field = RK_SLICE_LITERAL("per_ms");
    (void)snprintf(reply.text, sizeof(reply.text),
                   "per_ms: cannot add a period of %" PRIu64
                   " ms, because the limiter has %d "
                   "others in use; use one of them, or another name",
                   take->per_ms, RK_LIMITERS_PERIODS_MAX);
    rk_call_answer(call, &reply);
}

static void decide(struct rk_call *call, const struct rk_take *take)
{
    struct rk_loop *loop = call->group->loop;
    struct rk_limiters *limiters = &call->group->shard->limiters;
    struct rk_take_result result;
    struct rk_reply reply;
    enum rk_status status = rk_limiters_take(&result, limiters, take);
    if (status == RK_ERANGE) {
        reject_period(call, take);
        return;
    }
    if (status == RK_EFULL) {
        rk_call_fail(
            call, status,
            "cannot add a rate limiter: this token has used its share of the %" PRIu64
            " bytes for limiters on node %s; use fewer names or a shorter per_ms, "
            "or raise --memory-bytes",
            limiters->bytes_max, loop->name);
        return;
    }
    if (status != RK_OK) {
        rk_call_fail(call, status, "out of memory");
        return;
    }
    if (take->cost != 0 && result.is_allowed) loop->metrics.takes_allowed++;
    if (take->cost != 0 && !result.is_allowed) loop->metrics.takes_denied++;
    rk_host_reply_init(&reply, RK_OP_LIMIT_TAKE);
    reply.granted = result.is_allowed;
    reply.count = result.remaining;
    reply.retry_after_ms = result.retry_after_ms;
    rk_call_answer(call, &reply);
}

void rk_call_take(struct rk_call *call, const struct rk_request *request)
{
    if (rk_loop_now(call->group->loop) - call->led_ms >= RK_LIMITERS_LATE_MS) {
        rk_call_route(call); /* its limiter may have been swept since: confirm again */
        return;
    }
    /* Only a forwarded request is retried under an ID that a node assigned. */
    bool may_be_retried = call->lane == NULL;
    const struct rk_take take = {
        .name = request->name,
        .rate = request->rate,
        .per_ms = request->per_ms,
        .burst = request->burst != 0 ? request->burst : request->rate,
        .cost = request->cost,
        .owner = request->number,
        .client = rk_slice_of(call->key, may_be_retried ? call->client_size : 0),
        .seq = call->seq,
        .first_unanswered = call->first_unanswered,
        .now_ms = call->led_ms,
    };
    if (take.rate == 0 || take.per_ms == 0 || take.name.size == 0 ||
        take.name.size > RK_NAME_MAX)
        rk_call_fail(call, RK_EPROTO, "internal error: a peer sent an invalid limiter");
    else if (take.cost > take.burst)
        reject_cost(call, &take);
    else
        decide(call, &take);
}

void rk_shard_limiters_sweep(struct rk_shard *shard)
{
    enum { SWEEP_STEPS = 512 };
    struct rk_loop *loop = shard->loop;
    rk_limiters_sweep(&shard->limiters, rk_loop_now(loop), SWEEP_STEPS);
    loop->metrics.limiters = shard->limiters.by_name.count;
    loop->metrics.limiter_bytes = shard->limiters.bytes + shard->limiters.receipt_bytes;
}
