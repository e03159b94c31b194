/* Client requests that change routes: queue.subscribe, queue.unsubscribe, queue.configure
 * with dead_topic, and queue.drop, which resets it.
 *
 * The change is logged in group 0. Once this node has applied it, the topic's routes are
 * installed in the engine. queue.configure and queue.drop then run in the engine too.
 *
 * queue.drop removes the topic's definitions last. If it is interrupted, the SQS queue
 * still exists and can be deleted again, so no messages stay behind under a deleted queue's
 * name. The first step reports whether there are definitions, and keeps that response for
 * retries. A retry therefore spares a queue that was created in the meantime. */
#include "broker/routes.h"

#include "api/encoding/filter.h"
#include "base/alloc.h"
#include "base/containers/list.h"

#include <stdio.h>

enum { DEADLINE_MS = 10000 }; /* for a request without one, as in the engines */

struct routes {
    struct rk_broker *broker;
    struct rk_list waiting; /* for this node's replica of group 0 */
    struct rk_list sending;
};

struct change {
    struct rk_list link;
    struct routes *routes;
    uint64_t number;
    uint64_t deadline_ms;      /* in rk_broker_now */
    struct rk_request request; /* borrows from the next two */
    struct rk_buf bytes;
    struct rk_arena arena;
    struct rk_reply logged;  /* the response of group 0 */
    struct rk_reply dropped; /* the engine's response to queue.drop */
};

uint64_t rk_routes_install(struct rk_broker *broker, const struct rk_routes_view *routes,
                           uint64_t deadline_ms, rk_broker_done done, void *context)
{
    struct rk_request request;
    struct rk_arena arena;
    struct rk_buf bytes;
    uint64_t id = 0;
    rk_arena_init(&arena);
    rk_buf_init(&bytes);
    if (rk_machine_routes_compile(rk_broker_definitions(broker), routes->topic, &arena,
                                  &bytes) == RK_OK) {
        rk_request_init(&request, RK_OP_ROUTES);
        request.topic = routes->topic;
        request.number = routes->version;
        request.value = (struct rk_value){rk_buf_slice(&bytes), RK_ENCODING_RAW};
        request.deadline_ms = deadline_ms;
        RK_SET(&request, TOPIC);
        RK_SET(&request, NUMBER);
        RK_SET(&request, VALUE);
        id = rk_broker_send(broker, &request, done, context);
    }
    rk_buf_fini(&bytes);
    rk_arena_fini(&arena);
    return id;
}

static void change_free(struct change *change)
{
    rk_list_remove(&change->link);
    rk_buf_fini(&change->bytes);
    rk_arena_fini(&change->arena);
    rk_free(change);
}

static void finish(struct change *change, const struct rk_reply *reply)
{
    struct rk_reply named = *reply;
    named.op = change->request.op;
    rk_broker_respond(change->routes->broker, change->number, &named);
    change_free(change);
}

static void fail_install(struct change *change, const char *why)
{
    struct rk_reply reply;
    rk_broker_error(&reply, RK_OP_NONE, RK_EUNKNOWN, NULL,
                    "the route change is stored, but may not be in effect yet; retry the "
                    "request (%.160s)",
                    why);
    reply.outcome = RK_OUTCOME_UNKNOWN;
    finish(change, &reply);
}

static uint64_t time_left(const struct change *change)
{
    uint64_t now = rk_broker_now(change->routes->broker);
    return change->deadline_ms > now ? change->deadline_ms - now : 1;
}

static void wait_for_replica(struct change *change)
{
    rk_list_remove(&change->link);
    rk_list_push_back(&change->routes->waiting, &change->link);
}

static bool is_subscription(enum rk_op op)
{
    return op == RK_OP_QUEUE_SUBSCRIBE || op == RK_OP_QUEUE_UNSUBSCRIBE;
}

/* An earlier step has changed something, so an error cannot mean not_done. */
static void fail_partly_done(struct change *change, const struct rk_reply *reply)
{
    struct rk_reply seen = *reply;
    seen.outcome = RK_OUTCOME_UNKNOWN;
    /* Codes such as `full` and `unavailable` promise that nothing changed. */
    if (rk_status_info(reply->status)->is_retryable) seen.status = RK_EUNKNOWN;
    finish(change, &seen);
}

/* The response waits until this node has applied the removal, so that it no longer serves
 * the queue. */
static void on_definitions_dropped(void *context, const struct rk_reply *reply)
{
    struct change *change = context;
    if (reply->status != RK_OK) {
        fail_partly_done(change, reply);
        return;
    }
    change->logged.position_index = reply->position_index;
    wait_for_replica(change);
}

static void drop_definitions(struct change *change, const struct rk_reply *dropped)
{
    struct rk_request request;
    struct rk_reply error;
    change->dropped = (struct rk_reply){.ok = true,
                                        .count = dropped->count,
                                        .position_group = dropped->position_group,
                                        .position_index = dropped->position_index,
                                        .position_history = dropped->position_history};
    rk_request_init(&request, RK_OP_DEFINITIONS_DROP);
    request.topic = change->request.topic;
    request.if_version = change->logged.version;
    request.deadline_ms = time_left(change);
    RK_SET(&request, TOPIC);
    RK_SET(&request, IF_VERSION);
    if (rk_broker_send(change->routes->broker, &request, on_definitions_dropped, change) !=
        0)
        return;
    rk_broker_error(&error, RK_OP_NONE, RK_ENOMEM, NULL, "out of memory");
    fail_partly_done(change, &error);
}

static void on_configured(void *context, const struct rk_reply *reply)
{
    struct change *change = context;
    if (reply->status != RK_OK)
        fail_partly_done(change, reply);
    else if (change->request.op == RK_OP_QUEUE_DROP && change->logged.version != 0)
        drop_definitions(change, reply);
    else
        finish(change, reply);
}

static void go_to_engine(struct change *change)
{
    struct rk_request *request = &change->request;
    if (is_subscription(request->op)) {
        finish(change, &change->logged);
        return;
    }
    request->forward = true;
    request->deadline_ms = time_left(change);
    if (rk_broker_send(change->routes->broker, request, on_configured, change) == 0)
        fail_install(change, "out of memory");
}

static void on_installed(void *context, const struct rk_reply *reply)
{
    if (reply->status == RK_OK)
        go_to_engine(context);
    else
        fail_install(context, reply->text);
}

static bool may_see(struct rk_strings scope, struct rk_slice topic)
{
    for (uint32_t i = 0; i < scope.count; i++)
        if (rk_slice_has_prefix(topic, scope.items[i])) return true;
    return scope.count == 0;
}

/* Appends "topic -> to -> ... -> topic". False: the caller may not see all of these, or the
 * cycle is gone. */
static bool print_cycle(struct rk_buf *out, struct change *change, struct rk_slice to)
{
    const struct rk_request *request = &change->request;
    struct rk_strings cycle;
    if (rk_machine_routes_cycle(rk_broker_definitions(change->routes->broker),
                                request->topic, to, &change->arena, &cycle) != RK_OK)
        return false;
    rk_buf_append_slice(out, request->topic);
    for (uint32_t i = 0; i < cycle.count; i++) {
        if (i > 0 && !may_see(request->scope, cycle.items[i])) return false;
        rk_buf_append_string(out, " -> ");
        rk_buf_append_slice(out, cycle.items[i]);
    }
    return rk_buf_check(out) == RK_OK;
}

/* Names are never truncated, because a partial secret could not be masked. */
static void reject_cycle(struct change *change)
{
    enum { CYCLE_SIZE_MAX = 170 };
    const struct rk_request *request = &change->request;
    bool is_dead = request->op == RK_OP_QUEUE_CONFIGURE;
    const char *field = is_dead ? "dead_topic" : "to";
    struct rk_reply reply;
    struct rk_buf cycle;
    rk_buf_init(&cycle);
    if (print_cycle(&cycle, change, is_dead ? request->dead_topic : request->to) &&
        cycle.size <= CYCLE_SIZE_MAX)
        rk_broker_error(
            &reply, request->op, RK_EINVAL, field,
            "%s: this would create the cycle %.*s; remove one of its routes first", field,
            (int)cycle.size, (const char *)cycle.data);
    else
        rk_broker_error(
            &reply, request->op, RK_EINVAL, field,
            "%s: this would create a cycle, because subscriptions or dead_topic "
            "settings lead from there back to the topic; remove one of them first",
            field);
    rk_buf_fini(&cycle);
    finish(change, &reply);
}

/* This node has applied the change. */
static void install(struct change *change)
{
    struct rk_broker *broker = change->routes->broker;
    struct rk_routes_view view;
    rk_list_remove(&change->link);
    rk_list_push_back(&change->routes->sending, &change->link);
    if (!rk_machine_routes_find(rk_broker_definitions(broker), change->request.topic,
                                &view))
        go_to_engine(change);
    else if (rk_routes_install(broker, &view, time_left(change), on_installed, change) == 0)
        fail_install(change, "out of memory");
}

static void on_logged(void *context, const struct rk_reply *reply)
{
    struct change *change = context;
    struct rk_request *request = &change->request;
    if (reply->status != RK_OK && reply->status != RK_EEXIST) {
        finish(change, reply);
    } else if (request->op == RK_OP_QUEUE_DROP && !reply->deleted && reply->version == 0) {
        request->deadline_ms = time_left(change);
        rk_broker_pass(change->routes->broker, change->number, request);
        change_free(change);
    } else {
        change->logged = (struct rk_reply){.status = reply->status,
                                           .ok = reply->ok,
                                           .deleted = reply->deleted,
                                           .version = reply->version,
                                           .position_index = reply->position_index,
                                           .position_history = reply->position_history};
        wait_for_replica(change);
    }
}

static uint64_t log_change(struct change *change, const struct rk_request *request)
{
    struct rk_broker *broker = change->routes->broker;
    struct rk_request dead;
    if (is_subscription(request->op))
        return rk_broker_send(broker, request, on_logged, change);
    rk_request_init(&dead, RK_OP_ROUTES_CHANGE);
    dead.client = request->client;
    dead.seq = request->seq;
    dead.first_unanswered = request->first_unanswered;
    dead.is_kept = request->is_kept;
    dead.fingerprint = request->fingerprint;
    dead.deadline_ms = request->deadline_ms;
    dead.topic = request->topic;
    dead.dead_topic = request->dead_topic;
    RK_SET(&dead, TOPIC);
    RK_SET(&dead, DEAD_TOPIC);
    return rk_broker_send(broker, &dead, on_logged, change);
}

/* Group 0 checks the filter too, but stores only a short error. */
static enum rk_status start(struct change *change, const struct rk_request *request,
                            struct rk_api_error *error)
{
    struct rk_route route;
    rk_arena_init(&change->arena);
    rk_broker_request_encode(&change->bytes, request);
    enum rk_status status = rk_buf_check(&change->bytes);
    if (status == RK_OK)
        status = rk_broker_request_decode(&change->request, rk_buf_slice(&change->bytes),
                                          &change->arena);
    if (status == RK_OK)
        status = rk_filter_parse(&route, request->filter, &change->arena, error);
    return status == RK_OK && log_change(change, request) == 0 ? RK_ENOMEM : status;
}

static bool changes_routes(const struct rk_request *request)
{
    if (request->op == RK_OP_QUEUE_CONFIGURE) return RK_HAS(request, DEAD_TOPIC);
    return request->op == RK_OP_QUEUE_DROP || is_subscription(request->op);
}

static bool intercept(void *state, uint64_t number, const struct rk_request *request)
{
    struct routes *routes = state;
    if (!changes_routes(request)) return false;
    struct rk_api_error error;
    struct rk_reply reply;
    struct change *change = rk_calloc(1, sizeof(*change));
    enum rk_status status = RK_ENOMEM;
    if (change != NULL) {
        change->routes = routes;
        change->number = number;
        change->deadline_ms =
            rk_broker_now(routes->broker) +
            (request->deadline_ms != 0 ? request->deadline_ms : DEADLINE_MS);
        rk_list_push_back(&routes->sending, &change->link);
        status = start(change, request, &error);
        if (status == RK_OK) return true;
        change_free(change);
    }
    if (status == RK_ENOMEM)
        rk_broker_error(&reply, request->op, status, NULL, "out of memory");
    else
        rk_broker_error(&reply, request->op, status, "filter", "%s", error.text);
    rk_broker_respond(routes->broker, number, &reply);
    return true;
}

static uint64_t tick(void *state)
{
    struct routes *routes = state;
    uint64_t wake_ms = UINT64_MAX;
    rk_list_each_safe (link, &routes->waiting) {
        struct change *change = RK_CONTAINER(link, struct change, link);
        bool is_applied = rk_machine_index(rk_broker_definitions(routes->broker)) >=
                          change->logged.position_index;
        if (!is_applied && rk_broker_now(routes->broker) < change->deadline_ms)
            wake_ms = change->deadline_ms < wake_ms ? change->deadline_ms : wake_ms;
        else if (change->dropped.ok)
            finish(change, &change->dropped);
        else if (change->logged.status == RK_EEXIST)
            reject_cycle(change);
        else if (is_applied)
            install(change);
        else
            fail_install(change, "this node is lagging");
    }
    return wake_ms;
}

static enum rk_status open_routes(void **state, struct rk_broker *broker)
{
    struct routes *routes = *state = rk_calloc(1, sizeof(*routes));
    if (routes == NULL) return RK_ENOMEM;
    routes->broker = broker;
    rk_list_init(&routes->waiting);
    rk_list_init(&routes->sending);
    return RK_OK;
}

static void close_routes(void *state)
{
    struct routes *routes = state;
    rk_list_splice_back(&routes->sending, &routes->waiting);
    rk_list_each_safe (link, &routes->sending)
        change_free(RK_CONTAINER(link, struct change, link));
    rk_free(routes);
}

const struct rk_broker_module rk_routes_module = {
    .open = open_routes,
    .close = close_routes,
    .operations = RK_BROKER_OPERATIONS(RK_OP_QUEUE_CONFIGURE, RK_OP_QUEUE_DROP,
                                       RK_OP_QUEUE_SUBSCRIBE, RK_OP_QUEUE_UNSUBSCRIBE),
    .intercept = intercept,
    .tick = tick,
};
