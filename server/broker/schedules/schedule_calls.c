/* The client requests on schedules that take more than one step. */
#include "api/rights.h"
#include "base/alloc.h"
#include "broker/module.h"
#include "broker/schedules/firings.h"
#include "state/calendar.h"
#include "state/error_texts.h"

enum { PLAN_DEADLINE_MS = 1000 };

struct calls {
    struct rk_broker *broker;
    struct rk_zones zones;
    struct rk_map by_number;
};

struct call {
    struct rk_map_node node;
    struct calls *calls;
    uint64_t number;
    uint64_t step; /* the ID of its request in flight */
    struct rk_arena arena;
    /* The client's request: the operation, name, request ID, deadline and scope only. */
    struct rk_request request;
    uint64_t started_ms;
    struct rk_reply reply; /* of set and resume, while the first firing time is logged */
    struct rk_error_context publish; /* of run */
};

static void call_free(struct call *call)
{
    rk_map_remove(&call->calls->by_number, &call->node);
    rk_arena_fini(&call->arena);
    rk_free(call);
}

static bool copy_slice(struct rk_slice *out, struct rk_slice slice, struct rk_arena *arena)
{
    *out = rk_arena_copy(arena, slice);
    return out->size == slice.size;
}

static bool copy_request(struct call *call, const struct rk_request *request)
{
    struct rk_request *copy = &call->request;
    rk_request_init(copy, request->op);
    copy->seq = request->seq;
    copy->first_unanswered = request->first_unanswered;
    copy->is_kept = request->is_kept;
    copy->fingerprint = request->fingerprint;
    copy->deadline_ms = request->deadline_ms;
    if (request->op != RK_OP_SCHEDULE_RUN) return true;
    copy->scope.count = request->scope.count;
    copy->scope.items =
        rk_arena_calloc(&call->arena, copy->scope.count + 1, sizeof(*copy->scope.items));
    bool is_copied = copy->scope.items != NULL &&
                     copy_slice(&copy->client, request->client, &call->arena) &&
                     copy_slice(&copy->name, request->name, &call->arena);
    for (uint32_t i = 0; is_copied && i < copy->scope.count; i++)
        is_copied =
            copy_slice(&copy->scope.items[i], request->scope.items[i], &call->arena);
    return is_copied;
}

static struct call *call_new(struct calls *calls, uint64_t number,
                             const struct rk_request *request)
{
    struct call *call = rk_calloc(1, sizeof(*call));
    if (call == NULL) return NULL;
    call->calls = calls;
    call->number = number;
    call->started_ms = rk_broker_now(calls->broker);
    call->node.key = rk_slice_of(&call->number, sizeof(call->number));
    rk_arena_init(&call->arena);
    if (copy_request(call, request) &&
        rk_map_insert(&calls->by_number, &call->node) == RK_OK)
        return call;
    rk_arena_fini(&call->arena);
    rk_free(call);
    return NULL;
}

static void finish(void *context, const struct rk_reply *reply)
{
    struct call *call = context;
    struct rk_reply response = *reply;
    response.op = call->request.op;
    rk_broker_respond(call->calls->broker, call->number, &response);
    call_free(call);
}

static void finish_without_memory(struct call *call)
{
    struct rk_reply error;
    rk_broker_error(&error, call->request.op, RK_ENOMEM, NULL, "out of memory");
    finish(call, &error);
}

static bool send_step(struct call *call, const struct rk_request *request,
                      rk_broker_done done)
{
    call->step = rk_broker_send(call->calls->broker, request, done, call);
    return call->step != 0;
}

/* If this entry failed, the leader logs the first firing time by itself. */
static void on_planned(void *context, const struct rk_reply *reply)
{
    struct call *call = context;
    if (reply->status == RK_OK) call->reply.position_index = reply->position_index;
    finish(call, &call->reply);
}

static bool send_plan(struct call *call, const struct rk_schedule_timing *timing)
{
    char error[RK_ZONES_ERROR_SIZE];
    struct rk_timetable timetable;
    if (rk_timetable_init(&timetable, timing, &call->calls->zones,
                          rk_broker_now(call->calls->broker), error) != RK_OK)
        return false;
    struct rk_schedule_advance item = {.id = timing->id,
                                       .revision = timing->revision,
                                       .next_at =
                                           rk_timetable_next(&timetable, timing->since)};
    if (item.next_at != RK_SCHEDULE_NEVER) call->reply.number_value = (int64_t)item.next_at;
    struct rk_buf value;
    struct rk_request request;
    rk_buf_init(&value);
    rk_schedule_advance_encode(&value, &item);
    rk_request_init(&request, RK_OP_SCHEDULE_ADVANCE);
    request.value = (struct rk_value){rk_buf_slice(&value), RK_ENCODING_RAW};
    request.deadline_ms = PLAN_DEADLINE_MS;
    RK_SET(&request, VALUE);
    bool is_sent = !value.is_failed && send_step(call, &request, on_planned);
    rk_buf_fini(&value);
    return is_sent;
}

/* The first firing time depends on the timestamp of the entry, so it is computed after it.
 */
static void on_stored(void *context, const struct rk_reply *reply)
{
    struct call *call = context;
    struct rk_schedule_timing timing;
    if (reply->status != RK_OK || !rk_schedule_timing_decode(&timing, reply->value.bytes)) {
        finish(call, reply);
        return;
    }
    call->reply = (struct rk_reply){.ok = true,
                                    .position_group = reply->position_group,
                                    .position_index = reply->position_index,
                                    .position_history = reply->position_history};
    if (!send_plan(call, &timing)) finish(call, &call->reply);
}

/* Otherwise an error about the topic would quote the name of the schedule. */
static void on_published(void *context, const struct rk_reply *reply)
{
    struct call *call = context;
    struct rk_reply response = *reply;
    rk_error_reword(&response, &call->publish);
    finish(call, &response);
}

/* The publish has the client's request ID, so the engine recognizes a retry. */
static bool send_run(struct call *call, const struct rk_schedule_line *line)
{
    struct rk_broker *broker = call->calls->broker;
    struct rk_message_in message = {.data = line->data,
                                    .headers = line->headers,
                                    .priority = line->priority,
                                    .group = line->group,
                                    .tenant = line->tenant,
                                    .ttl_ms = line->ttl_ms};
    bool skips = rk_slice_is_equal(line->overlap, RK_SLICE_LITERAL("skip"));
    uint64_t now = rk_calendar_time(rk_broker_definitions(broker), rk_broker_time(broker));
    if (rk_firing_message(&message, line->name, skips ? RK_OVERLAP_SKIP : RK_OVERLAP_ALLOW,
                          now, &call->arena) != RK_OK)
        return false;
    struct rk_request request = call->request;
    uint64_t spent_ms = rk_broker_now(broker) - call->started_ms;
    if (request.deadline_ms != 0)
        request.deadline_ms =
            request.deadline_ms > spent_ms ? request.deadline_ms - spent_ms : 1;
    request.op = RK_OP_QUEUE_PUBLISH;
    request.name = RK_SLICE_EMPTY;
    request.scope.count = 0;
    request.topic = line->topic;
    request.messages = &message;
    request.message_count = 1;
    RK_SET(&request, TOPIC);
    RK_SET(&request, MESSAGES);
    rk_error_context_init(&call->publish, &request);
    return send_step(call, &request, on_published);
}

static void on_found(void *context, const struct rk_reply *reply)
{
    struct call *call = context;
    struct rk_slice name = call->request.name;
    const struct rk_schedule_line *line = reply->schedules;
    struct rk_reply error = *reply;
    if (reply->status != RK_OK) {
        error.outcome = RK_OUTCOME_NOT_DONE;
    } else if (reply->schedule_count == 0 || !rk_slice_is_equal(line->name, name)) {
        if (name.size > 64) name = RK_SLICE_LITERAL("...");
        rk_broker_error(&error, RK_OP_SCHEDULE_RUN, RK_ENOENT, "name",
                        "schedule \"%.*s\" does not exist", (int)name.size,
                        (const char *)name.data);
    } else if (!rk_scope_has_topic(call->request.scope, line->topic)) {
        rk_broker_error(&error, RK_OP_SCHEDULE_RUN, RK_EDENIED, "name",
                        "the token needs queue.publish for the schedule's topic");
    } else {
        if (!send_run(call, line)) finish_without_memory(call);
        return;
    }
    finish(call, &error);
}

/* The local replica may lag, so the schedule is read from the leader. */
static bool send_find(struct call *call)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_SCHEDULE_LIST);
    request.prefix = call->request.name;
    request.limit = 1;
    request.deadline_ms = call->request.deadline_ms;
    RK_SET(&request, PREFIX);
    RK_SET(&request, LIMIT);
    return send_step(call, &request, on_found);
}

static bool check_headers(struct rk_headers headers, struct rk_reply *error)
{
    if (headers.count > RK_SCHEDULE_HEADERS_MAX) {
        rk_broker_error(error, RK_OP_SCHEDULE_SET, RK_ERANGE, "headers",
                        "headers: %u given, but a schedule can have at most %d",
                        headers.count, RK_SCHEDULE_HEADERS_MAX);
        return false;
    }
    for (uint32_t i = 0; i < headers.count; i++) {
        struct rk_slice name = headers.items[i].name;
        if (!rk_firing_sets_header(name)) continue;
        rk_broker_error(error, RK_OP_SCHEDULE_SET, RK_EINVAL, "headers",
                        "headers: the scheduler sets \"%.*s\"; use another name",
                        (int)name.size, (const char *)name.data);
        return false;
    }
    return true;
}

static bool check_timing(struct calls *calls, const struct rk_request *request,
                         struct rk_reply *error)
{
    char text[RK_ZONES_ERROR_SIZE];
    const struct rk_zone *zone;
    struct rk_cron cron;
    enum rk_status status = rk_zones_find(&zone, &calls->zones, request->timezone,
                                          rk_broker_now(calls->broker), text);
    if (status != RK_OK)
        rk_broker_error(error, request->op, status, "timezone", "timezone: %s", text);
    else if (request->every_ms == 0 && rk_cron_parse(&cron, request->cron, text) != RK_OK)
        rk_broker_error(error, request->op, RK_EINVAL, "cron", "cron: %s", text);
    else if (request->every_ms == 0 &&
             rk_cron_next(&cron, zone,
                          rk_host_now(rk_broker_host(calls->broker)).wall_ms) == 0)
        rk_broker_error(error, request->op, RK_EINVAL, "cron",
                        "cron: the expression never fires in this time zone, because "
                        "daylight saving time skips all of its times");
    else
        return true;
    return false;
}

static bool intercept(void *state, uint64_t number, const struct rk_request *request)
{
    struct calls *calls = state;
    enum rk_op op = request->op;
    struct rk_reply error;
    if (op != RK_OP_SCHEDULE_SET || (check_headers(request->messages->headers, &error) &&
                                     check_timing(calls, request, &error))) {
        struct call *call = call_new(calls, number, request);
        if (call != NULL) {
            if (!(op == RK_OP_SCHEDULE_RUN ? send_find(call)
                                           : send_step(call, request, on_stored)))
                finish_without_memory(call);
            return true;
        }
        rk_broker_error(&error, op, RK_ENOMEM, NULL, "out of memory");
    }
    rk_broker_respond(calls->broker, number, &error);
    return true;
}

static void dropped(void *state, uint64_t number, bool is_cancelled)
{
    (void)is_cancelled;
    struct calls *calls = state;
    struct rk_map_node *node =
        rk_map_find(&calls->by_number, rk_slice_of(&number, sizeof(number)));
    if (node == NULL) return;
    struct call *call = RK_CONTAINER(node, struct call, node);
    rk_broker_cancel(calls->broker, call->step);
    call_free(call);
}

static enum rk_status open_calls(void **state, struct rk_broker *broker)
{
    struct calls *calls = rk_calloc(1, sizeof(*calls));
    if (calls == NULL) return RK_ENOMEM;
    calls->broker = broker;
    rk_zones_init(&calls->zones, rk_broker_zone_reader(broker));
    rk_map_init(&calls->by_number);
    *state = calls;
    return RK_OK;
}

static void close_calls(void *state)
{
    struct calls *calls = state;
    struct rk_map_cursor cursor;
    rk_map_each (node, &calls->by_number, &cursor)
        call_free(RK_CONTAINER(node, struct call, node));
    rk_map_fini(&calls->by_number);
    rk_zones_fini(&calls->zones);
    rk_free(calls);
}

static void reload(void *state)
{
    struct calls *calls = state;
    rk_zones_expire(&calls->zones);
}

const struct rk_broker_module rk_schedule_calls_module = {
    .open = open_calls,
    .close = close_calls,
    .reload = reload,
    .operations =
        RK_BROKER_OPERATIONS(RK_OP_SCHEDULE_SET, RK_OP_SCHEDULE_RESUME, RK_OP_SCHEDULE_RUN),
    .intercept = intercept,
    .dropped = dropped};
