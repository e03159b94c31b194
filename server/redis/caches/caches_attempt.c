/* Makes a request take effect once although it takes many commands: cache.invalidate by
 * prefix, cache.drop and cache.configure.
 *
 * An idempotency record alone is not enough. A node can pause between two commands, and
 * continue after the client's retry has succeeded elsewhere. It would then undo later
 * writes. The commands cannot check the record, which may be in another slot.
 *
 * Each attempt therefore holds a lease, and Redis ignores its commands once that has
 * expired. No lease is granted after the record is stored, and success is reported only
 * when all leases have expired under which a command may still arrive. A request without an
 * ID needs none of this, because neither it nor its commands are repeated. */
#include "redis/caches/caches_internal.h"
#include "redis/keys/names.h"

/* A retry after the failure of a node can wait for a whole lease. */
enum { LEASE_MS = 3000, RENEW_AFTER_MS = 1000, DOUBLINGS_MAX = 20 };

enum { WORD, COUNT, TIME_US, WAIT_MS, IS_REPEAT }; /* the response `done` */

static bool has_id(const struct rk_cache_call *call)
{
    return call->client.size != 0;
}

bool rk_cache_attempt_may_write(const struct rk_cache_call *call)
{
    return !has_id(call) || call->attempt.until_us != 0;
}

struct rk_slice rk_cache_attempt_until(struct rk_cache_number *out,
                                       const struct rk_cache_call *call)
{
    RK_ASSERT(rk_cache_attempt_may_write(call) && !call->attempt.is_complete);
    return has_id(call) ? rk_cache_number(out, call->attempt.until_us) : RK_SLICE_EMPTY;
}

uint64_t rk_cache_attempt_wake_ms(const struct rk_cache_call *call)
{
    uint64_t renew_ms = call->attempt.renew_ms;
    return has_id(call) && renew_ms < call->deadline_ms ? renew_ms : call->deadline_ms;
}

/* The next lease is longer, because Redis may be slow, or a master's clock may be ahead. */
void rk_cache_attempt_expire(struct rk_cache_call *call)
{
    struct rk_cache_attempt *attempt = &call->attempt;
    if (attempt->until_us != 0 && attempt->doubling_count < DOUBLINGS_MAX)
        attempt->doubling_count++;
    attempt->until_us = attempt->renew_ms = 0;
}

static void complete(struct rk_cache_call *call, const struct redisReply *reply)
{
    struct rk_cache_attempt *attempt = &call->attempt;
    uint64_t wait_ms = rk_cache_reply_number(reply, WAIT_MS);
    attempt->is_complete = call->has_done = true;
    attempt->quiet_ms = wait_ms != 0 ? rk_redis_caches_now() + wait_ms + 1 : 0;
    call->removed = rk_cache_reply_number(reply, COUNT);
    if (wait_ms != 0 || rk_cache_reply_number(reply, IS_REPEAT) != 0)
        attempt->others_us = rk_cache_reply_number(reply, TIME_US);
    rk_cache_rules_leave(call);
}

static void on_attempt(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    struct rk_cache_call *call = part->call;
    if (rk_cache_change_came(part, result)) {
        if (rk_cache_reply_is(result->reply, "lease")) {
            call->attempt.until_us = rk_cache_reply_number(result->reply, 1);
            call->attempt.renew_ms = rk_redis_caches_now() + RENEW_AFTER_MS;
        } else {
            complete(call, result->reply);
        }
    }
    rk_cache_call_check(call);
}

static uint64_t latest_removal_us(const struct rk_cache_call *call)
{
    uint64_t time_us = call->clear.time_us;
    for (uint32_t i = 0; i < call->removals.count; i++)
        if (call->removals.items[i].index > time_us)
            time_us = call->removals.items[i].index;
    return time_us;
}

/* The records of a cache are those of the key `%`, which is no escaped name. */
static void keys_make(struct rk_cache_call *call)
{
    struct rk_redis_caches *caches = call->caches;
    (void)rk_caches_key(caches, 0, rk_cache_call_cache(call), RK_SLICE_EMPTY, "");
    if (!caches->keys[0].is_failed) caches->keys[0].size--; /* the closing brace */
    rk_buf_append_string(&caches->keys[0], "%}");
    rk_caches_request_key(call, 1, ":leases:");
    rk_caches_request_key(call, 2, ":request:");
}

/* Without a lease, this completes the request. */
static void attempt_send(struct rk_cache_call *call, uint64_t lease_ms)
{
    struct rk_redis_caches *caches = call->caches;
    struct rk_cache_attempt *attempt = &call->attempt;
    struct rk_cache_number id, lease, op, count, time;
    bool keeps_lease = lease_ms == 0 && attempt->has_lost_command;
    bool frees =
        call->removed != 0 || call->clear.has_page || call->clear.step >= RK_CLEAR_RULES;
    if (attempt->id == 0) attempt->id = ++caches->last_reader;
    attempt->part.call = call;
    keys_make(call);
    struct rk_slice args[RK_ATTEMPT_END] = {
        [RK_ATTEMPT_ID] = keeps_lease ? RK_SLICE_EMPTY : rk_cache_number(&id, attempt->id),
        [RK_ATTEMPT_LEASE_MS] = rk_cache_number(&lease, lease_ms),
        [RK_ATTEMPT_OP] = rk_cache_number(&op, call->request.op),
        [RK_ATTEMPT_COUNT] = rk_cache_number(&count, call->removed),
        [RK_ATTEMPT_TIME_US] = rk_cache_number(&time, latest_removal_us(call)),
        [RK_ATTEMPT_FREES] = rk_slice_of("1", frees),
        [RK_ATTEMPT_HAS_SETTINGS] =
            rk_slice_of("1", call->request.op != RK_OP_CACHE_INVALIDATE),
    };
    (void)rk_cache_change_eval(&attempt->part, &caches->attempt, 3, args, RK_ATTEMPT_END,
                               on_attempt);
}

bool rk_cache_attempt_renew(struct rk_cache_call *call)
{
    if (!has_id(call) || rk_redis_caches_now() < call->attempt.renew_ms) return false;
    attempt_send(call, (uint64_t)LEASE_MS << call->attempt.doubling_count);
    return true;
}

bool rk_cache_attempt_finish(struct rk_cache_call *call)
{
    uint64_t quiet_ms = call->attempt.quiet_ms;
    if (!has_id(call)) return false;
    if (!call->attempt.is_complete)
        attempt_send(call, 0);
    else if (rk_redis_caches_now() >= quiet_ms)
        return false;
    else if (quiet_ms <= call->deadline_ms)
        rk_cache_call_sleep(call, quiet_ms);
    else
        rk_cache_call_fail(
            call, RK_EUNKNOWN, NULL,
            "the request has taken effect, but another attempt of it may "
            "still be running; retry with the same ID and a longer deadline");
    return true;
}
