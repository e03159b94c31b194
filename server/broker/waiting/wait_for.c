/* queue.wait_for: lets a job wait for a job set, which can be in another group or slot.
 *
 * The module reads the set, looks for a deadlock, and retains the job's sets. The engine
 * then delays the job (api/contracts/waiting.h), and a sleeper wakes it. A request
 * continues when its client disconnects, because a job needs its wake-up even if its worker
 * has just died. */
#include "broker/held.h"
#include "broker/waiting/sleepers.h"

#include "api/jobset.h"
#include "api/rights.h"
#include "base/slot.h"

enum {
    DELAY_MIN_MS = 20000,
    DELAY_MAX_MS = 300000,
    DELAY_DIVISOR = 4,   /* of the set's age */
    RETAIN_MS = 3600000, /* beyond the delay, for the rerun */
};

struct call {
    struct rk_held held; /* first */
    struct rk_delivery_id delivery;
    struct rk_sleeper *sleeper; /* or NULL */
    struct rk_slice group;      /* of the job, if it is in the set's topic */
    uint32_t retain_count;      /* of the jobset.retain in flight */
    struct rk_reply failure;    /* of one of them */
};

static struct rk_broker *broker_of(const struct call *call)
{
    return call->held.set->broker;
}

static void respond(struct call *call, const struct rk_reply *reply)
{
    struct rk_reply own = *reply;
    own.op = RK_OP_QUEUE_WAIT_FOR;
    rk_sleeper_free(broker_of(call), call->sleeper);
    rk_held_respond(&call->held, &own);
}

static void step_init(struct rk_request *out, const struct call *call, enum rk_op op)
{
    rk_request_init(out, op);
    out->topic = call->held.request.to;
    out->deadline_ms = call->held.request.deadline_ms;
    RK_SET(out, TOPIC);
    if (!rk_op_info(op)->is_write) out->consistency = RK_CONSISTENCY_LINEARIZABLE;
    if (op == RK_OP_QUEUE_PEEK) return;
    out->name = call->held.request.jobset;
    RK_SET(out, NAME);
}

/* --- the delay */

/* If the outcome is unknown, the job may wait. Waking one that does not has no effect. */
static void on_delayed(void *context, const struct rk_reply *reply)
{
    struct call *call = context;
    if (reply->status == RK_OK || reply->outcome == RK_OUTCOME_UNKNOWN) {
        rk_sleeper_start(broker_of(call), call->sleeper, &call->delivery,
                         call->held.request.delay_ms);
        call->sleeper = NULL;
    }
    respond(call, reply);
}

/* It has the client's request ID, so a retry gets the stored response. */
static void delay(struct call *call)
{
    struct rk_request *request = &call->held.request;
    request->other_topics = request->other_jobsets = (struct rk_strings){NULL, 0};
    RK_UNSET(request, OTHER_TOPICS);
    RK_UNSET(request, OTHER_JOBSETS);
    rk_held_send(&call->held, request, on_delayed);
}

/* --- retention */

/* A set that is gone needs no retention. A retention alone changes nothing that the caller
 * relies on, so the outcome of the request is known. */
static void on_retained(void *context, const struct rk_reply *reply)
{
    struct call *call = context;
    if (reply->status != RK_OK && reply->status != RK_ENOENT)
        rk_broker_error(&call->failure, RK_OP_QUEUE_WAIT_FOR,
                        reply->status == RK_EUNKNOWN ? RK_EUNAVAILABLE : reply->status,
                        NULL, "%s", reply->text);
    if (--call->retain_count != 0) return;
    if (call->failure.status != RK_OK)
        respond(call, &call->failure);
    else
        delay(call);
}

static void retain_sets(struct call *call)
{
    const struct rk_request *asked = &call->held.request;
    struct rk_delivery_id job = call->delivery;
    char owner[RK_DELIVERY_ID_SIZE];
    struct rk_request request;
    struct rk_reply result = {.status = RK_OK};
    job.attempt = 0;
    step_init(&request, call, RK_OP_JOBSET_RETAIN);
    request.owner = rk_slice_of(owner, rk_delivery_id_print(owner, &job));
    request.ttl_ms = RETAIN_MS + asked->delay_ms;
    RK_SET(&request, OWNER);
    RK_SET(&request, TTL_MS);
    for (uint32_t i = 0; i <= asked->other_jobsets.count; i++) {
        if (i != 0) {
            request.topic = asked->other_topics.items[i - 1];
            request.name = asked->other_jobsets.items[i - 1];
        }
        if (rk_broker_send(broker_of(call), &request, on_retained, call) != 0)
            call->retain_count++;
        else
            rk_broker_error(&result, request.op, RK_ENOMEM, NULL, "out of memory");
    }
    call->retain_count++;
    on_retained(call, &result);
}

/* --- deadlocks. After a failed read, the job waits, and its next wait looks again. */

static void reject_deadlock(struct call *call, const char *before, struct rk_slice name,
                            const char *after)
{
    struct rk_reply error;
    rk_broker_error(&error, RK_OP_QUEUE_WAIT_FOR, RK_EDEADLOCK, "jobset", "%s \"%.*s\"%s",
                    before, (int)name.size, (const char *)name.data, after);
    respond(call, &error);
}

static void peek(struct call *call, struct rk_slice id, rk_broker_done done)
{
    struct rk_request request;
    step_init(&request, call, RK_OP_QUEUE_PEEK);
    request.id = id;
    request.ids = (struct rk_strings){&request.id, 1};
    request.limit = 1;
    RK_SET(&request, ID);
    RK_SET(&request, LIMIT);
    rk_held_send(&call->held, &request, done);
}

static const struct rk_delivery_out *peeked(const struct rk_reply *reply)
{
    return reply->status == RK_OK && reply->message_count != 0 ? &reply->messages[0] : NULL;
}

static void on_member(void *context, const struct rk_reply *reply)
{
    struct call *call = context;
    const struct rk_delivery_out *member = peeked(reply);
    if (member != NULL && rk_slice_is_equal(member->group, call->group))
        reject_deadlock(call, "the job set has a job behind this one in group", call->group,
                        "; give the set's jobs another group or topic");
    else
        retain_sets(call);
}

static void on_pending(void *context, const struct rk_reply *reply);

/* Later members are checked by later waits, when those before them have ended. */
static void read_first_pending(struct call *call, struct rk_slice after)
{
    struct rk_request request;
    step_init(&request, call, RK_OP_JOBSET_RESULTS);
    request.ending = RK_ENDING_PENDING;
    request.limit = 1;
    request.after = after;
    RK_SET(&request, ENDING);
    RK_SET(&request, LIMIT);
    if (after.size != 0) RK_SET(&request, AFTER);
    rk_held_send(&call->held, &request, on_pending);
}

static void on_pending(void *context, const struct rk_reply *reply)
{
    if (reply->status == RK_OK && reply->member_count != 0)
        peek(context, reply->members[0].id, on_member);
    else if (reply->status == RK_OK && reply->after.size != 0)
        read_first_pending(context, reply->after);
    else
        retain_sets(context);
}

static void on_job(void *context, const struct rk_reply *reply)
{
    struct call *call = context;
    const struct rk_delivery_out *job = peeked(reply);
    if (job != NULL) call->group = rk_arena_copy(&call->held.arena, job->group);
    if (job != NULL && rk_slice_is_equal(job->jobset, call->held.request.jobset))
        reject_deadlock(call, "the job cannot wait for its own job set", job->jobset, "");
    else if (call->group.size != 0)
        read_first_pending(call, RK_SLICE_EMPTY);
    else
        retain_sets(call);
}

/* --- the request */

static uint64_t default_delay_ms(uint64_t now, uint64_t created_at)
{
    uint64_t delay_ms = now > created_at ? (now - created_at) / DELAY_DIVISOR : 0;
    if (delay_ms < DELAY_MIN_MS) return DELAY_MIN_MS;
    return delay_ms < DELAY_MAX_MS ? delay_ms : DELAY_MAX_MS;
}

static void on_set(void *context, const struct rk_reply *reply)
{
    struct call *call = context;
    struct rk_request *asked = &call->held.request;
    if (reply->status != RK_OK) {
        struct rk_reply error = *reply;
        if (error.status == RK_ENOENT)
            rk_broker_error(&error, asked->op, RK_ENOENT, "jobset",
                            "job set \"%.*s\" does not exist in topic \"%.*s\"",
                            (int)asked->jobset.size, (const char *)asked->jobset.data,
                            (int)asked->to.size, (const char *)asked->to.data);
        respond(call, &error);
        return;
    }
    if (!RK_HAS(asked, DELAY_MS))
        asked->delay_ms =
            default_delay_ms(rk_broker_time(broker_of(call)), reply->jobset->created_at);
    RK_SET(asked, DELAY_MS);
    if (reply->jobset->ended_at != 0) rk_sleeper_note_end(broker_of(call), call->sleeper);
    /* Only a job in the set's topic can block it. The caller must learn nothing of a job
     * outside its permissions. */
    if (reply->jobset->ended_at == 0 &&
        call->delivery.slot == rk_slot_of_topic(asked->to) &&
        rk_scope_has_topic(asked->scope, asked->to))
        peek(call, asked->id, on_job);
    else
        retain_sets(call);
}

static bool intercept(void *state, uint64_t number, const struct rk_request *request)
{
    struct rk_delivery_id delivery;
    if (rk_delivery_id_parse(&delivery, request->id) != RK_OK || delivery.attempt == 0)
        return false; /* the engine rejects it */
    struct call *call = rk_held_new(state, number, request, sizeof(*call));
    if (call == NULL) return true;
    const struct rk_delivery_id event = rk_jobset_event_id(request->to, request->jobset);
    call->delivery = delivery;
    call->sleeper = rk_sleeper_new(broker_of(call), &event);
    struct rk_request read;
    step_init(&read, call, RK_OP_JOBSET_INFO);
    rk_held_send(&call->held, &read, on_set);
    return true;
}

static void close_module(void *state)
{
    struct rk_held_set *set = state;
    struct rk_map_cursor cursor;
    rk_map_each (node, &set->open, &cursor)
        rk_sleeper_free(set->broker, RK_CONTAINER(node, struct call, held.node)->sleeper);
    rk_held_close(set);
}

const struct rk_broker_module rk_wait_for_module = {
    .open = rk_held_open,
    .close = close_module,
    .operations = RK_BROKER_OPERATIONS(RK_OP_QUEUE_WAIT_FOR),
    .intercept = intercept,
};
