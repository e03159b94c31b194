/* limit.take at the leader of the name's group.
 *
 * A limiter that refills within a minute exists only in the leader's memory. Its take is
 * decided after a read round has confirmed the leadership, and as of the time before that
 * round. A leader that was paused in between therefore gets no tokens for the time in which
 * another node led.
 *
 * A slower limiter must outlast the leader, so its grants go through the log. Its denials
 * take a read round too, and write nothing. */
#include "host/shard/shard_internal.h"

#include "state/limiters.h"

#include <inttypes.h>
#include <stdio.h>

enum { VOLATILE_REFILL_MAX_MS = 60000 };

enum place { IN_MEMORY, IN_LOG, NO_PLACE };

static void reject_cost(struct rk_call *call, const struct rk_take *take)
{
    struct rk_reply reply;
    rk_host_reply_init(&reply, RK_OP_LIMIT_TAKE);
    reply.status = RK_ERANGE;
    reply.field = RK_SLICE_LITERAL("cost");
    (void)snprintf(reply.text, sizeof(reply.text),
                   "cost: %" PRIu64 " exceeds the burst of %" PRIu64
                   " and can never be allowed; lower cost, or raise burst (default: rate)",
                   take->limit.cost, take->limit.burst);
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
                   take->limit.per_ms, RK_LIMIT_PERIODS_MAX);
    rk_call_answer(call, &reply);
}

static void reject_share(struct rk_call *call)
{
    rk_call_fail(call, RK_EFULL,
                 "cannot add a rate limiter: this token has used its share of the %" PRIu64
                 " bytes for limiters on node %s; use fewer names or a shorter per_ms, "
                 "or raise --memory-bytes",
                 call->group->shard->limiters.bytes_max, call->group->loop->name);
}

void rk_take_count(const struct rk_group *group, const struct rk_reply *reply)
{
    struct rk_host_metrics *metrics = &group->loop->metrics;
    if (reply->status != RK_OK) return;
    metrics->takes_allowed += reply->granted;
    metrics->takes_denied += !reply->granted;
}

static void respond(struct rk_call *call, const struct rk_take *take,
                    const struct rk_take_result *result)
{
    struct rk_reply reply;
    rk_host_reply_init(&reply, RK_OP_LIMIT_TAKE);
    reply.granted = result->is_allowed;
    reply.count = result->remaining;
    reply.retry_after_ms = result->retry_after_ms;
    if (take->limit.cost != 0) rk_take_count(call->group, &reply);
    rk_call_answer(call, &reply);
}

static bool take_of(struct rk_take *out, const struct rk_call *call,
                    const struct rk_request *request)
{
    /* Only a forwarded request is retried under an ID that a node assigned. */
    bool may_be_retried = call->lane == NULL;
    *out = (struct rk_take){
        .name = request->name,
        .owner = request->number,
        .client = rk_slice_of(call->key, may_be_retried ? call->client_size : 0),
        .seq = call->seq,
        .first_unanswered = call->first_unanswered,
        .now_ms = call->led_ms,
    };
    return rk_rate_limit_of(&out->limit, request);
}

/* A bucket that is in use stays where it is, whatever the parameters of this take are. */
static enum place place_of(struct rk_periods *stored, const struct rk_group *group,
                           const struct rk_take *take)
{
    const struct rk_rate_limit *limit = &take->limit;
    *stored =
        rk_machine_periods(group->machine, take->name, limit->per_ms, rk_group_time(group));
    if (stored->bucket.per_ms != 0) return IN_LOG;
    bool is_slow = limit->burst * limit->per_ms > VOLATILE_REFILL_MAX_MS * limit->rate;
    if (!is_slow && stored->other_count == 0) return IN_MEMORY;
    bool is_in_memory;
    uint32_t other_count =
        rk_limiters_other_periods(&is_in_memory, &group->shard->limiters, take);
    if (is_in_memory) return IN_MEMORY;
    if (other_count + stored->other_count >= RK_LIMIT_PERIODS_MAX) return NO_PLACE;
    return is_slow ? IN_LOG : IN_MEMORY;
}

static bool is_within_share(const struct rk_shard *shard, uint64_t owner)
{
    uint64_t bytes = 0;
    for (uint32_t id = 1; id <= shard->loop->group_count; id++)
        bytes += rk_machine_owner_limiter_bytes(shard->groups[id]->machine, owner);
    return rk_limiters_admit(&shard->limiters, owner, bytes);
}

enum outcome { DECIDED, NEEDS_ENTRY, OVER_SHARE };

/* By the applied state. */
static enum outcome try_stored(struct rk_take_result *out, const struct rk_call *call,
                               const struct rk_take *take, struct rk_periods stored)
{
    const struct rk_group *group = call->group;
    bool is_new = stored.bucket.per_ms == 0 && stored.other_count == 0;
    if (rk_call_is_repeated(call, group->machine)) return NEEDS_ENTRY;
    if (!rk_limit_bucket_take(out, &stored.bucket, &take->limit, rk_group_time(group)))
        return DECIDED;
    return is_new && !is_within_share(group->shard, take->owner) ? OVER_SHARE : NEEDS_ENTRY;
}

bool rk_call_take_becomes_write(struct rk_call *call)
{
    struct rk_request request;
    struct rk_take take;
    struct rk_periods stored;
    struct rk_take_result result;
    struct rk_slice encoded = rk_buf_slice(&call->request);
    if (rk_request_decode(&request, encoded, &call->group->loop->arena) != RK_OK ||
        !take_of(&take, call, &request) ||
        place_of(&stored, call->group, &take) != IN_LOG ||
        try_stored(&result, call, &take, stored) != NEEDS_ENTRY ||
        (!call->in_map && rk_call_enter(call) != RK_OK))
        return false;
    call->is_write = true;
    return true;
}

static void take_stored(struct rk_call *call, const struct rk_take *take,
                        struct rk_periods stored)
{
    struct rk_take_result result;
    switch (try_stored(&result, call, take, stored)) {
    case DECIDED: respond(call, take, &result); break;
    case NEEDS_ENTRY: rk_call_route(call); break; /* a token has returned meanwhile */
    case OVER_SHARE: reject_share(call); break;
    }
}

static void take_from_memory(struct rk_call *call, const struct rk_take *take)
{
    struct rk_take_result result;
    switch (rk_limiters_take(&result, &call->group->shard->limiters, take)) {
    case RK_OK: respond(call, take, &result); break;
    case RK_ERANGE: reject_period(call, take); break;
    case RK_EFULL: reject_share(call); break;
    default: rk_call_fail(call, RK_ENOMEM, "out of memory");
    }
}

void rk_call_take(struct rk_call *call, const struct rk_request *request)
{
    struct rk_take take;
    struct rk_periods stored;
    if (rk_loop_now(call->group->loop) - call->led_ms >= RK_LIMITERS_LATE_MS) {
        rk_call_route(call); /* its limiter may have been swept since: confirm again */
    } else if (take_of(&take, call, request)) {
        switch (place_of(&stored, call->group, &take)) {
        case IN_MEMORY: take_from_memory(call, &take); break;
        case IN_LOG: take_stored(call, &take, stored); break;
        case NO_PLACE: reject_period(call, &take); break;
        }
    } else if (take.limit.cost > take.limit.burst) {
        reject_cost(call, &take);
    } else {
        rk_call_fail(call, RK_EPROTO, "internal error: a peer sent an invalid limiter");
    }
}

void rk_shard_limiters_sweep(struct rk_shard *shard)
{
    enum { SWEEP_STEPS = 512 };
    struct rk_loop *loop = shard->loop;
    struct rk_limiters *limiters = &shard->limiters;
    rk_limiters_sweep(limiters, rk_loop_now(loop), SWEEP_STEPS);
    limiters->stored_bytes = 0;
    loop->metrics.limiters = limiters->by_name.count;
    for (uint32_t id = 1; loop->is_running && id <= loop->group_count; id++) {
        const struct rk_group *group = shard->groups[id];
        limiters->stored_bytes += rk_machine_limiter_bytes(group->machine);
        if (group->is_serving)
            loop->metrics.limiters += rk_machine_limiter_count(group->machine);
    }
    loop->metrics.limiter_bytes =
        limiters->bytes + limiters->stored_bytes + limiters->receipt_bytes;
}
