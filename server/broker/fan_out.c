/* Rejects requests that would have no effect on a topic with subscriptions.
 *
 * Such a topic stores and delivers nothing itself. It cannot be paused or limited, and the
 * IDs of its publishes name no message. For the same reason, a first subscription would
 * silently end the topic's pause, its limits and the work of its consumers, so it needs
 * `force`. The checks precede the log: they catch mistakes, not concurrent changes. */
#include "broker/held.h"

#include "api/contracts/outbox.h"
#include "api/delivery_id.h"
#include "api/rights.h"
#include "host/consumers.h"
#include "state/routes.h"

/* After this time, every node has reported a consumer that began before. */
enum { CONSUMERS_LAG_MS = RK_CONSUMERS_REPORT_MS + 250 };

struct subscription {
    struct rk_held held;   /* first */
    bool has_delivered;    /* the topic has had a consumer at some time */
    uint64_t ask_again_ms; /* 0: it is not waiting for the next reports */
};

/* --- pauses, limits and IDs */

/* The first limit on delivery that is not 0, or NULL. */
#define DELIVERY_LIMIT(settings)                                                           \
    ((settings)->in_flight_max != 0          ? "in_flight_max"                             \
     : (settings)->rate_max != 0             ? "rate_max"                                  \
     : (settings)->tenant_in_flight_max != 0 ? "tenant_in_flight_max"                      \
     : (settings)->tenant_rate_max != 0      ? "tenant_rate_max"                           \
                                             : NULL)

/* Appends the subscribers that the caller may see and that fit into an error. Names are
 * never truncated, because a partial secret could not be masked. Returns their number. */
static uint32_t print_subscribers(struct rk_buf *out, const struct rk_machine *machine,
                                  const struct rk_request *request)
{
    enum { SIZE_MAX_SHOWN = 100 };
    struct rk_routes routes = {0};
    struct rk_arena arena;
    struct rk_buf bytes;
    uint32_t count = 0;
    rk_arena_init(&arena);
    rk_buf_init(&bytes);
    if (rk_machine_routes_compile(machine, request->topic, &arena, &bytes) != RK_OK ||
        rk_routes_decode(&routes, rk_buf_slice(&bytes), &arena) != RK_OK)
        routes.count = 0;
    for (uint32_t i = 0; i < routes.count; i++) {
        struct rk_slice to = routes.items[i].to;
        if (!rk_scope_has_topic(request->scope, to) || out->size + to.size > SIZE_MAX_SHOWN)
            continue;
        rk_buf_append_string(out, count++ == 0 ? ": " : ", ");
        rk_buf_append_slice(out, to);
    }
    rk_buf_fini(&bytes);
    rk_arena_fini(&arena);
    return count;
}

/* `verb` says what to do with the subscribers instead. */
static bool reject_control(struct rk_broker *broker, uint64_t number,
                           const struct rk_request *request, const char *field,
                           const char *subject, const char *verb)
{
    const struct rk_machine *machine = rk_broker_definitions(broker);
    uint32_t count = rk_machine_subscription_count(machine, request->topic);
    struct rk_reply error;
    struct rk_buf names;
    if (count == 0) return false;
    rk_buf_init(&names);
    uint32_t shown = print_subscribers(&names, machine, request);
    if (shown != 0 && shown < count) rk_buf_printf(&names, " and %u more", count - shown);
    rk_broker_error(&error, request->op, RK_EINVAL, field,
                    "%s has no effect on a topic with subscriptions; %s its subscribers "
                    "instead%.*s",
                    subject, verb, (int)names.size,
                    names.size != 0 ? (const char *)names.data : "");
    rk_buf_fini(&names);
    rk_broker_respond(broker, number, &error);
    return true;
}

static bool is_fan_out_id(struct rk_slice text)
{
    struct rk_delivery_id id;
    return rk_delivery_id_parse(&id, text) == RK_OK && (id.message & RK_FAN_OUT_BIT) != 0;
}

static bool reject_ids(struct rk_broker *broker, uint64_t number,
                       const struct rk_request *request)
{
    struct rk_reply error;
    bool has_one = is_fan_out_id(request->id);
    for (uint32_t i = 0; !has_one && i < request->ids.count; i++)
        has_one = is_fan_out_id(request->ids.items[i]);
    if (!has_one) return false;
    rk_broker_error(
        &error, request->op, RK_EINVAL, request->is_bulk ? "ids" : "id",
        "the ID is from a publish to a topic with subscriptions, whose copies have "
        "their own IDs; find them with queue.peek in each subscriber, or publish "
        "to the subscriber directly");
    rk_broker_respond(broker, number, &error);
    return true;
}

/* --- a first subscription */

static void require_force(struct rk_held *held, const char *state, const char *effect)
{
    struct rk_reply error;
    rk_broker_error(
        &error, RK_OP_QUEUE_SUBSCRIBE, RK_EINVAL, "force",
        "the topic %s, and with a first subscription %s, because the topic then "
        "stores no new messages; pass force to subscribe anyway",
        state, effect);
    rk_held_respond(held, &error);
}

static void reject_consumed(struct rk_held *held)
{
    require_force(held, "has a consumer", "it would get nothing");
}

static void fail_check(struct rk_held *held, const struct rk_reply *reply)
{
    struct rk_reply error = *reply;
    error.op = RK_OP_QUEUE_SUBSCRIBE;
    rk_held_respond(held, &error);
}

static void ask(struct rk_held *held, enum rk_op op, rk_broker_done done)
{
    struct rk_request request;
    rk_request_init(&request, op);
    request.topic = held->request.topic;
    request.deadline_ms = held->request.deadline_ms;
    RK_SET(&request, TOPIC);
    rk_held_send(held, &request, done);
}

static void on_consumers(void *context, const struct rk_reply *reply)
{
    struct subscription *subscription = context;
    struct rk_held *held = &subscription->held;
    if (reply->status != RK_OK) {
        fail_check(held, reply);
    } else if (reply->consumer_count != 0) {
        reject_consumed(held);
    } else if (subscription->has_delivered) {
        subscription->has_delivered = false;
        subscription->ask_again_ms = held->started_ms + CONSUMERS_LAG_MS;
    } else {
        rk_held_continue(held, &rk_fan_out_module);
    }
}

static void on_info(void *context, const struct rk_reply *reply)
{
    static const struct rk_topic_stats absent;
    struct subscription *subscription = context;
    struct rk_held *held = &subscription->held;
    const struct rk_topic_stats *stats =
        reply->topic_stats != NULL ? reply->topic_stats : &absent;
    subscription->has_delivered = stats->delivered != 0;
    if (reply->status != RK_OK && reply->status != RK_ENOENT)
        fail_check(held, reply);
    else if (stats->subscriptions != 0) /* this node's replica lags */
        rk_held_continue(held, &rk_fan_out_module);
    else if (stats->paused)
        require_force(held, "is paused", "the pause would not apply");
    else if (stats->pauses != 0)
        require_force(held, "has paused tenants or groups", "the pauses would not apply");
    else if (DELIVERY_LIMIT(&stats->settings) != NULL || stats->plans != 0)
        require_force(held, "has limits on delivery", "they would not apply");
    else if (stats->in_flight != 0)
        reject_consumed(held);
    else
        ask(held, RK_OP_QUEUE_CONSUMERS, on_consumers);
}

static bool check_subscription(struct rk_held_set *set, uint64_t number,
                               const struct rk_request *request)
{
    const struct rk_machine *machine = rk_broker_definitions(set->broker);
    if (request->force || rk_machine_subscription_count(machine, request->topic) != 0)
        return false;
    struct rk_held *held = rk_held_new(set, number, request, sizeof(struct subscription));
    if (held != NULL) ask(held, RK_OP_QUEUE_INFO, on_info);
    return true;
}

static bool intercept(void *state, uint64_t number, const struct rk_request *request)
{
    struct rk_held_set *set = state;
    const char *limit = DELIVERY_LIMIT(request);
    switch (request->op) {
    case RK_OP_QUEUE_SUBSCRIBE: return check_subscription(set, number, request);
    case RK_OP_QUEUE_PAUSE:
        return reject_control(set->broker, number, request, "topic", "a pause", "pause");
    case RK_OP_QUEUE_PLAN:
        return limit != NULL &&
               reject_control(set->broker, number, request, "topic", "a plan", "limit");
    case RK_OP_QUEUE_CONFIGURE:
        return limit != NULL &&
               reject_control(set->broker, number, request, limit, limit, "limit");
    default: break;
    }
    const char *field = request->tenant.size != 0       ? "tenant"
                        : request->group.size != 0      ? "group"
                        : request->unique_key.size != 0 ? "unique_key"
                                                        : NULL;
    return field != NULL ? reject_control(set->broker, number, request, field, field, "use")
                         : reject_ids(set->broker, number, request);
}

static uint64_t tick(void *state)
{
    struct rk_held_set *set = state;
    struct rk_map_cursor cursor;
    uint64_t wake_ms = UINT64_MAX;
    rk_map_each (node, &set->open, &cursor) {
        struct subscription *subscription =
            RK_CONTAINER(node, struct subscription, held.node);
        uint64_t at_ms = subscription->ask_again_ms;
        if (at_ms > rk_broker_now(set->broker)) {
            if (at_ms < wake_ms) wake_ms = at_ms;
        } else if (at_ms != 0) {
            subscription->ask_again_ms = 0;
            ask(&subscription->held, RK_OP_QUEUE_CONSUMERS, on_consumers);
        }
    }
    return wake_ms;
}

const struct rk_broker_module rk_fan_out_module = {
    .open = rk_held_open,
    .close = rk_held_close,
    .operations = RK_BROKER_OPERATIONS(
        RK_OP_QUEUE_SUBSCRIBE, RK_OP_QUEUE_PAUSE, RK_OP_QUEUE_CONFIGURE, RK_OP_QUEUE_DELETE,
        RK_OP_QUEUE_JOB, RK_OP_QUEUE_REDRIVE, RK_OP_QUEUE_WATCH, RK_OP_QUEUE_PEEK,
        RK_OP_QUEUE_PLAN, RK_OP_QUEUE_REMOVE),
    .intercept = intercept,
    .dropped = rk_held_dropped,
    .tick = tick,
};
