/* queue.job with wait_ms: responds when the job has ended, or when the time is up.
 *
 * The module reads the job repeatedly, which works on both engines and through failovers.
 * The pause is a fixed share of the time waited so far, so a result is late by at most that
 * share. With many waiters, the pause grows so that their reads do not slow other clients.
 */
#include "broker/held.h"

#include "api/rights.h"

enum {
    PAUSE_DIVISOR = 8,
    PAUSE_MIN_MS = 5,
    PAUSE_MAX_MS = 1000,
    READS_PER_MS = 1,     /* of all waiters on a node, besides the first and last of each */
    SCANNED_PER_MS = 500, /* waiters that `tick` looks at */
};

struct wait {
    struct rk_held held; /* first */
    uint64_t end_ms;
    uint64_t due_ms; /* of the next read; UINT64_MAX: a read is in flight */
};

static bool is_final(const struct wait *wait, const struct rk_reply *reply)
{
    if (reply->status != RK_OK)
        return reply->status != RK_EUNAVAILABLE && reply->status != RK_EUNKNOWN;
    /* The caller must not learn when a job outside its permissions ends. */
    if (!rk_scope_has_topic(wait->held.request.scope, reply->job->topic)) return true;
    const struct rk_slice state = reply->job->state;
    return rk_slice_is_equal(state, RK_SLICE_LITERAL("done")) ||
           rk_slice_is_equal(state, RK_SLICE_LITERAL("dead")) ||
           rk_slice_is_equal(state, RK_SLICE_LITERAL("removed"));
}

static void on_read(void *context, const struct rk_reply *reply)
{
    struct wait *wait = context;
    struct rk_held_set *set = wait->held.set;
    uint64_t now = rk_broker_now(set->broker);
    if (is_final(wait, reply) || now >= wait->end_ms) {
        rk_held_respond(&wait->held, reply);
        return;
    }
    uint64_t pause_ms = (now - wait->held.started_ms) / PAUSE_DIVISOR;
    if (pause_ms < PAUSE_MIN_MS) pause_ms = PAUSE_MIN_MS;
    if (pause_ms > PAUSE_MAX_MS) pause_ms = PAUSE_MAX_MS;
    if (pause_ms < set->open.count / READS_PER_MS)
        pause_ms = set->open.count / READS_PER_MS;
    wait->due_ms = now + pause_ms < wait->end_ms ? now + pause_ms : wait->end_ms;
    if (wait->due_ms < set->wake_ms) set->wake_ms = wait->due_ms;
}

static void read_job(struct wait *wait)
{
    wait->due_ms = UINT64_MAX;
    rk_held_send(&wait->held, &wait->held.request, on_read);
}

static bool intercept(void *state, uint64_t number, const struct rk_request *request)
{
    if (request->op != RK_OP_QUEUE_JOB || !RK_HAS(request, WAIT_MS)) return false;
    struct wait *wait = rk_held_new(state, number, request, sizeof(*wait));
    if (wait == NULL) return true;
    /* The last read needs a part of the deadline. */
    uint64_t wait_max_ms = request->deadline_ms - request->deadline_ms / PAUSE_DIVISOR;
    bool is_cut = request->deadline_ms != 0 && request->wait_ms > wait_max_ms;
    wait->end_ms = wait->held.started_ms + (is_cut ? wait_max_ms : request->wait_ms);
    wait->held.request.wait_ms = 0;
    RK_UNSET(&wait->held.request, WAIT_MS);
    read_job(wait);
    return true;
}

static uint64_t tick(void *state)
{
    struct rk_held_set *set = state;
    uint64_t now = rk_broker_now(set->broker);
    if (now < set->wake_ms) return set->wake_ms;
    struct rk_map_cursor cursor;
    uint64_t wake_ms = UINT64_MAX;
    rk_map_each (node, &set->open, &cursor) {
        struct wait *wait = RK_CONTAINER(node, struct wait, held.node);
        if (wait->due_ms <= now)
            read_job(wait);
        else if (wait->due_ms < wake_ms)
            wake_ms = wait->due_ms;
    }
    uint64_t earliest_ms = now + set->open.count / SCANNED_PER_MS;
    set->wake_ms = wake_ms > earliest_ms ? wake_ms : earliest_ms;
    return set->wake_ms;
}

const struct rk_broker_module rk_job_waits_module = {
    .open = rk_held_open,
    .close = rk_held_close,
    .intercept = intercept,
    .dropped = rk_held_dropped,
    .tick = tick,
};
