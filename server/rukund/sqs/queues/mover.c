/* Runs message move tasks, in rounds of up to one second that each record their progress.
 *
 * A round consumes a message and acks it with `publish`, which is atomic. So no message is
 * lost or duplicated if a node dies, or if two nodes both believe that they own the task.
 * The lease only keeps the rate and the counts right. */
#include "api/delivery_id.h"
#include "api/contracts/outbox.h"
#include "api/table.h"
#include "rukund/sqs/queues/actions.h"
#include "rukund/sqs/queues/move_task.h"
#include "rukund/sqs/queues/queue.h"

#include <stdio.h>

#define HEADER_SOURCE  "rukun-source"
#define NO_DESTINATION "AWS.SimpleQueueService.NonExistentQueue"

enum {
    ROUND_MS = 1000,
    LEASE_MS = 5000, /* how long a round may be overdue; also the visibility timeout */
    ROUNDS_MAX = 32, /* at once on a node */
    /* A dead letter has up to four headers more than the message had. */
    DEAD_LETTER_HEADERS_MAX = RK_HEADERS_MAX + 4,
};

/* Free if the name is empty. */
struct round {
    char name[RK_SQS_QUEUE_NAME_MAX + 1];
    struct rk_sqs_record record;
    const json_t *task; /* as it was when the round began */
    json_int_t started_at;
    json_int_t moved;
    json_int_t next_at;
    bool is_drained;
    char failure[256];
    char delivery_id[RK_DELIVERY_ID_SIZE];
};

struct mover {
    struct round rounds[ROUNDS_MAX];
    uint64_t idle_revision; /* of the definitions when they last had no active task */
    char last[RK_SQS_QUEUE_NAME_MAX + 1]; /* where the search stopped for lack of a round */
};

static void end(struct rk_sqs_exchange *exchange)
{
    rk_sqs_respond(exchange, json_object());
}

static bool is_owner(const struct rk_sqs_node *node, const json_t *record)
{
    return rk_sqs_member_is(record, "owner", rk_sqs_services(node)->config->name);
}

static bool is_due(const struct rk_sqs_node *node, const json_t *record)
{
    json_int_t grace_ms = is_owner(node, record) ? 0 : LEASE_MS;
    return rk_sqs_move_is_active(record) &&
           rk_sqs_cluster_time(node) >= rk_sqs_member_number(record, "due") + grace_ms;
}

/* --- the end of a round -------------------------------------------------------------- */

static void record_progress(struct rk_sqs_exchange *exchange);

static void on_recorded(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    struct round *round = exchange->state;
    if (rk_sqs_record_is_stored(exchange, &round->record, reply, record_progress))
        end(exchange);
}

/* NULL: the task continues. */
static const char *final_status(const struct round *round, const json_t *task)
{
    if (round->failure[0] != '\0') return "FAILED";
    if (rk_sqs_member_is(task, "status", "CANCELLING")) return "CANCELLED";
    bool is_done =
        rk_sqs_member_number(task, "moved") >= rk_sqs_member_number(task, "to_move");
    return is_done || round->is_drained ? "COMPLETED" : NULL;
}

static void record_progress(struct rk_sqs_exchange *exchange)
{
    struct round *round = exchange->state;
    if (!rk_sqs_record_load(&round->record, exchange)) return;
    json_t *record = round->record.value, *task = rk_sqs_move_latest(record);
    if (!rk_sqs_move_is_active(record) ||
        !json_equal(json_object_get(task, "id"), json_object_get(round->task, "id"))) {
        end(exchange);
        return;
    }
    json_int_t moved = rk_sqs_member_number(task, "moved") + round->moved;
    (void)json_integer_set(json_object_get(task, "moved"), moved);
    const char *status = final_status(round, task);
    if (status != NULL) {
        (void)json_object_del(record, "due");
        (void)json_object_del(record, "targets");
        if (!rk_sqs_member_set(exchange, task, "status", json_string(status))) return;
    } else if (is_owner(exchange->node, record)) {
        (void)json_integer_set(json_object_get(record, "due"), round->next_at);
    }
    if (round->failure[0] == '\0' ||
        rk_sqs_member_set(exchange, task, "failure", json_string(round->failure)))
        rk_sqs_move_store(exchange, &round->record, on_recorded);
}

/* Ends the round, and waits before the next one. */
static void pause_task(struct rk_sqs_exchange *exchange)
{
    struct round *round = exchange->state;
    round->next_at = rk_sqs_cluster_time(exchange->node) + ROUND_MS;
    record_progress(exchange);
}

static void on_returned(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    (void)reply; /* otherwise the visibility timeout returns the message */
    pause_task(exchange);
}

static void return_message(struct rk_sqs_exchange *exchange)
{
    const struct round *round = exchange->state;
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_RETURN);
    request.id = rk_slice_of_string(round->delivery_id);
    rk_sqs_call_internal(exchange, &request, on_returned);
}

/* A consume can find nothing although messages remain, such as one that a dead node holds.
 */
static void on_counted(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    struct round *round = exchange->state;
    round->is_drained = reply->status == RK_OK
                            ? reply->topic_stats->ready + reply->topic_stats->in_flight == 0
                            : reply->status == RK_ENOENT;
    pause_task(exchange);
}

/* --- moving -------------------------------------------------------------------------- */

static void move_next(struct rk_sqs_exchange *exchange);

static void on_acked(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    struct round *round = exchange->state;
    if (reply->status == RK_OK) {
        round->moved++;
        rk_sqs_sleep(exchange, 0, move_next);
        return;
    }
    if (reply->status == RK_EINVAL || reply->status == RK_ERANGE ||
        reply->status == RK_ESIZE)
        (void)snprintf(round->failure, sizeof(round->failure), "InvalidMessageContents: %s",
                       rk_status_info(reply->status)->title);
    return_message(exchange);
}

/* The moved message is a new one, so it loses the headers of a dead letter. Returns the
 * queue that the dead letter came from, or an empty slice. */
static struct rk_slice strip_headers(struct rk_headers *out, struct rk_headers headers)
{
    struct rk_slice source = RK_SLICE_EMPTY;
    for (uint32_t i = 0; i < headers.count && out->count < DEAD_LETTER_HEADERS_MAX; i++) {
        struct rk_slice name = headers.items[i].name;
        if (rk_slice_is_equal(name, RK_SLICE_LITERAL(HEADER_SOURCE)))
            source = headers.items[i].value;
        else if (!rk_slice_is_equal(name, RK_HEADER_ORIGIN) &&
                 !rk_slice_is_equal(name, RK_SLICE_LITERAL("rukun-source-id")) &&
                 !rk_slice_is_equal(name, RK_SLICE_LITERAL("rukun-reason")))
            out->items[out->count++] = headers.items[i];
    }
    return source;
}

/* NULL if a message may go to the queue. */
static const char *destination_failure(struct rk_sqs_exchange *exchange,
                                       struct rk_slice name)
{
    const struct round *round = exchange->state;
    const json_t *targets = json_object_get(round->record.value, "targets");
    struct rk_sqs_queue queue;
    if (!rk_sqs_name_is_valid(name) || rk_slice_is_equal(name, round->record.name))
        return "CouldNotDetermineMessageSource";
    if (targets != NULL &&
        json_object_getn(targets, (const char *)name.data, name.size) == NULL)
        return "AccessDenied";
    return rk_sqs_queue_find(&queue, exchange, name) ? NULL : NO_DESTINATION;
}

static void forward(struct rk_sqs_exchange *exchange,
                    const struct rk_delivery_out *delivery)
{
    struct round *round = exchange->state;
    struct rk_header headers[DEAD_LETTER_HEADERS_MAX];
    struct rk_message_in message = {.data = delivery->message,
                                    .priority = delivery->priority,
                                    .headers = {headers, 0},
                                    .topic =
                                        rk_sqs_member_text(round->task, "destination")};
    struct rk_slice source = strip_headers(&message.headers, delivery->headers);
    if (message.topic.size == 0) message.topic = source;
    /* An empty slice counts as a given field unless its data is NULL. */
    if (delivery->group.size > 0) message.group = delivery->group;
    if (delivery->tenant.size > 0) message.tenant = delivery->tenant;
    (void)snprintf(round->delivery_id, sizeof(round->delivery_id), "%.*s",
                   RK_SQS_PRINT(delivery->id));
    const char *failure = destination_failure(exchange, message.topic);
    if (failure != NULL) {
        (void)snprintf(round->failure, sizeof(round->failure), "%s", failure);
        return_message(exchange);
        return;
    }
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_ACK);
    request.id = delivery->id;
    request.messages = &message;
    request.message_count = 1;
    RK_SET(&request, PUBLISH);
    rk_sqs_call_internal(exchange, &request, on_acked);
}

static void on_consumed(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    const struct round *round = exchange->state;
    if (reply->status == RK_OK && reply->message_count > 0) {
        forward(exchange, &reply->messages[0]);
        return;
    }
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_INFO);
    request.topic = round->record.name;
    rk_sqs_call_internal(exchange, &request, on_counted);
}

/* A cancellation, a takeover and the queue's deletion all change the record. */
static bool is_round_over(struct rk_sqs_exchange *exchange, const struct round *round)
{
    const struct rk_definition *current = rk_definition_find(
        rk_sqs_machine(exchange->node), round->record.kind, round->record.name);
    json_int_t rate = rk_sqs_member_number(round->task, "rate");
    return current == NULL || current->version != round->record.version ||
           !rk_sqs_member_is(round->task, "status", "RUNNING") ||
           (rate > 0 && round->moved >= rate) ||
           rk_sqs_member_number(round->task, "moved") + round->moved >=
               rk_sqs_member_number(round->task, "to_move") ||
           rk_sqs_cluster_time(exchange->node) >= round->started_at + ROUND_MS;
}

static void move_next(struct rk_sqs_exchange *exchange)
{
    struct round *round = exchange->state;
    if (is_round_over(exchange, round)) {
        round->next_at = round->started_at + ROUND_MS;
        record_progress(exchange);
        return;
    }
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_CONSUME);
    request.topic = round->record.name;
    request.consumer = RK_SLICE_LITERAL("sqs-move-task");
    request.visibility_ms = LEASE_MS;
    RK_SET(&request, VISIBILITY_MS);
    rk_sqs_call_internal(exchange, &request, on_consumed);
}

/* --- the start of a round ------------------------------------------------------------ */

static void on_claimed(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    (void)reply; /* the next tick finds out which node won */
    end(exchange);
}

static void begin_round(struct rk_sqs_exchange *exchange)
{
    struct round *round = exchange->state;
    if (!rk_sqs_record_load(&round->record, exchange)) return;
    json_t *record = round->record.value;
    round->task = rk_sqs_move_latest(record);
    round->started_at = rk_sqs_cluster_time(exchange->node);
    if (!is_due(exchange->node, record)) {
        end(exchange);
    } else if (is_owner(exchange->node, record)) {
        move_next(exchange);
    } else if (rk_sqs_member_set(exchange, record, "owner",
                                 json_string(exchange->services->config->name))) {
        (void)json_integer_set(json_object_get(record, "due"), round->started_at);
        rk_sqs_move_store(exchange, &round->record, on_claimed);
    }
}

static void release_round(struct rk_sqs_exchange *exchange)
{
    struct round *round = exchange->state;
    round->name[0] = '\0';
}

static struct round *round_named(struct mover *mover, struct rk_slice name)
{
    for (int i = 0; i < ROUNDS_MAX; i++)
        if (rk_slice_is_equal(rk_slice_of_string(mover->rounds[i].name), name))
            return &mover->rounds[i];
    return NULL;
}

/* Returns false if the task is due, but the node can run no more rounds. */
static bool offer(struct rk_sqs_node *node, struct mover *mover,
                  const struct rk_definition *definition)
{
    if (round_named(mover, definition->topic) != NULL) return true;
    json_t *record =
        json_loadb((const char *)definition->value.data, definition->value.size, 0, NULL);
    bool is_wanted = is_due(node, record);
    json_decref(record);
    if (!is_wanted) return true;
    struct round *round = round_named(mover, RK_SLICE_EMPTY);
    struct rk_sqs_exchange *exchange = round != NULL ? rk_sqs_background(node) : NULL;
    if (exchange == NULL) return false;
    *round = (struct round){.record = {.kind = RK_DEFINITION_SQS_MOVE_TASKS}};
    (void)snprintf(round->name, sizeof(round->name), "%.*s",
                   RK_SQS_PRINT(definition->topic));
    round->record.name = rk_slice_of_string(round->name);
    exchange->state = round;
    exchange->released = release_round;
    rk_sqs_sync(exchange, begin_round);
    return true;
}

/* If there are more tasks than rounds, the next tick continues where this one stops. */
static void tick(struct rk_sqs_node *node, void *state)
{
    struct mover *mover = state;
    const struct rk_machine *machine = rk_sqs_machine(node);
    if (rk_definitions_revision(machine) == mover->idle_revision) return;
    bool is_idle = mover->last[0] == '\0';
    const struct rk_definition *definition;
    while ((definition =
                rk_definition_next(machine, RK_DEFINITION_SQS_MOVE_TASKS, RK_SLICE_EMPTY,
                                   rk_slice_of_string(mover->last))) != NULL) {
        char name[sizeof(mover->last)];
        (void)snprintf(name, sizeof(name), "%.*s", RK_SQS_PRINT(definition->topic));
        if (rk_slice_has_prefix(definition->value,
                                RK_SLICE_LITERAL(RK_SQS_MOVE_ACTIVE_START))) {
            is_idle = false;
            if (!offer(node, mover, definition)) return;
        }
        memcpy(mover->last, name, sizeof(name));
    }
    mover->last[0] = '\0';
    if (is_idle) mover->idle_revision = rk_definitions_revision(machine);
}

const struct rk_sqs_module rk_sqs_mover = {.state_size = sizeof(struct mover),
                                           .tick = tick};
