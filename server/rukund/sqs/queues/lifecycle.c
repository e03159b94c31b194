/* CreateQueue, DeleteQueue and PurgeQueue.
 *
 * A new queue needs a definition in group 0 and settings in the engine, which no single
 * write covers. CreateQueue first stores the definition with a `creation` member that holds
 * the requested attributes. Only one of several concurrent requests succeeds in that. Any
 * CreateQueue that finds this member configures the topic and then replaces the member with
 * the summary, which makes the queue visible. So a queue never appears with partial or
 * mixed settings, and a retry on another node completes the work of a node that died. */
#include "rukund/sqs/queues/actions.h"
#include "rukund/sqs/queues/edit.h"
#include "rukund/sqs/queues/names.h"
#include "rukund/sqs/queues/settings.h"
#include "rukund/sqs/queues/tags.h"
#include "state/routes.h"

#include <stdio.h>
#include <strings.h>

enum { COOLDOWN_MS = 60000 };

struct creation {
    struct rk_sqs_record queue;
    json_t *changes;
    bool is_own; /* this request stored the definition */
    struct rk_reply failure;
};

/* A rate limiter remembers a deletion for a minute, so nothing remains to be cleaned up. A
 * cost of 1 records a deletion, and 0 asks whether there was none. */
static void use_cooldown(struct rk_sqs_exchange *exchange, struct rk_slice queue,
                         uint64_t cost, rk_sqs_done done)
{
    char name[RK_SQS_QUEUE_NAME_MAX + 32];
    struct rk_request request;
    (void)snprintf(name, sizeof(name), "%.*s/sqs-deleted", RK_SQS_PRINT(queue));
    rk_request_init(&request, RK_OP_LIMIT_TAKE);
    request.name = rk_slice_of_string(name);
    request.rate = 1;
    request.per_ms = COOLDOWN_MS;
    request.cost = cost;
    RK_SET(&request, PER_MS);
    RK_SET(&request, COST);
    rk_sqs_call_internal(exchange, &request, done);
}

static void respond_empty(struct rk_sqs_exchange *exchange)
{
    rk_sqs_respond(exchange, json_object());
}

/* --- CreateQueue --------------------------------------------------------------------- */

static void inspect(struct rk_sqs_exchange *exchange);

static void respond_url(struct rk_sqs_exchange *exchange)
{
    const struct creation *creation = exchange->state;
    rk_sqs_respond(exchange, json_pack("{s:o}", "QueueUrl",
                                       rk_sqs_queue_url(exchange, creation->queue.name)));
}

static void compare(struct rk_sqs_exchange *exchange, const struct rk_reply *info)
{
    const struct creation *creation = exchange->state;
    const json_t *report = rk_sqs_settings_report(exchange, &creation->queue, info);
    if (report == NULL) return;
    const char *attribute = rk_sqs_settings_difference(report, creation->changes);
    const json_t *tags = json_object_get(exchange->input, "tags");
    if (attribute != NULL)
        rk_sqs_fail(exchange, RK_SQS_E_QUEUE_NAME_EXISTS,
                    "A queue already exists with the same name and a different value for "
                    "attribute %s",
                    attribute);
    else if (json_object_size(tags) > 0 &&
             !json_equal(tags, json_object_get(creation->queue.value, "tags")))
        rk_sqs_fail(exchange, RK_SQS_E_QUEUE_NAME_EXISTS,
                    "A queue already exists with the same name and different tags");
    else
        respond_url(exchange);
}

static void on_completed(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    struct creation *creation = exchange->state;
    if (rk_sqs_record_is_stored(exchange, &creation->queue, reply, inspect))
        rk_sqs_sync(exchange, creation->is_own ? respond_url : inspect);
}

static void on_abandoned(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    const struct creation *creation = exchange->state;
    (void)reply; /* if the definition remains, the next CreateQueue removes it */
    rk_sqs_fail_reply(exchange, &creation->failure);
}

static void on_configured(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    struct creation *creation = exchange->state;
    if (reply->status == RK_OK) {
        (void)json_object_del(creation->queue.value, "creation");
        rk_sqs_settings_store(exchange, &creation->queue, on_completed);
        return;
    }
    if (rk_status_info(reply->status)->is_retryable) {
        rk_sqs_fail_reply(exchange, reply);
        return;
    }
    /* Settings that the engine rejects must not block the name. */
    creation->failure = (struct rk_reply){.op = reply->op, .status = reply->status};
    memcpy(creation->failure.text, reply->text, sizeof(reply->text));
    struct rk_request request;
    rk_request_init(&request, RK_OP_DEFINITION_DELETE);
    request.number = RK_DEFINITION_SQS_QUEUE;
    request.topic = creation->queue.name;
    request.if_version = creation->queue.version;
    RK_SET(&request, IF_VERSION);
    rk_sqs_call_internal(exchange, &request, on_abandoned);
}

/* All nodes use the same request ID, so that a slow one cannot undo a later change. */
static void configure(struct rk_sqs_exchange *exchange)
{
    const struct creation *creation = exchange->state;
    const json_t *definition = creation->queue.value;
    char client[48];
    struct rk_request request;
    (void)snprintf(client, sizeof(client), "sqs-create-%" JSON_INTEGER_FORMAT,
                   rk_sqs_member_number(definition, "epoch"));
    rk_request_init(&request, RK_OP_QUEUE_CONFIGURE);
    request.topic = creation->queue.name;
    request.client = rk_slice_of_string(client);
    request.seq = 1;
    if (rk_sqs_settings_configure(&request, exchange,
                                  json_object_get(definition, "creation"), true))
        rk_sqs_call_internal(exchange, &request, on_configured);
}

static void on_reserved(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    struct creation *creation = exchange->state;
    creation->is_own = reply->status == RK_OK;
    if (rk_sqs_record_is_stored(exchange, &creation->queue, reply, inspect))
        configure(exchange);
}

static void on_admitted(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    const struct creation *creation = exchange->state;
    if (reply->status == RK_OK)
        rk_sqs_record_store(exchange, &creation->queue, json_object(), on_reserved);
    else
        rk_sqs_fail_reply(exchange, reply);
}

/* An unused topic with the default settings counts as absent. Another CreateQueue may have
 * just made it. */
static bool is_in_use(const struct rk_topic_stats *stats)
{
    bool is_configured = false;
#define DIFFERS(FIELD, name, unit, initial, ...)                                           \
    is_configured = is_configured || stats->settings.name != (initial);
    RK_TOPIC_SETTINGS(DIFFERS)
    return is_configured || stats->published != 0 || stats->subscriptions != 0 ||
           stats->ready + stats->delayed + stats->in_flight != 0;
}

/* A queue.configure without settings applies the caller's limits and quotas, and is
 * audited. */
static void on_topic(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    const struct creation *creation = exchange->state;
    json_t *initial = json_object_get(creation->queue.value, "creation");
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_CONFIGURE);
    request.topic = creation->queue.name;
    if (reply->status != RK_OK && reply->status != RK_ENOENT)
        rk_sqs_fail_reply(exchange, reply);
    else if (reply->topic_stats == NULL || !is_in_use(reply->topic_stats) ||
             rk_sqs_member_set(exchange, initial, RK_SQS_KEEPS_TTL, json_true()))
        rk_sqs_call(exchange, &request, on_admitted);
}

static void on_cooldown(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    const struct creation *creation = exchange->state;
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_INFO);
    request.topic = creation->queue.name;
    if (reply->status != RK_OK)
        rk_sqs_fail_reply(exchange, reply);
    else if (!reply->granted)
        rk_sqs_fail(exchange, RK_SQS_E_QUEUE_DELETED_RECENTLY,
                    "You must wait 60 seconds after deleting a queue before you can create "
                    "another with the same name.");
    else
        rk_sqs_call_internal(exchange, &request, on_topic);
}

static bool draft(struct rk_sqs_exchange *exchange, struct creation *creation)
{
    struct rk_sqs_record *queue = &creation->queue;
    struct rk_routes_view routes;
    json_t *initial = json_copy(creation->changes);
    if (!rk_sqs_member_set(exchange, queue->value, "creation", initial)) return false;
    /* An existing topic loses its dead_topic, as it does its other settings. */
    if (json_object_get(initial, "RedrivePolicy") == NULL &&
        rk_machine_routes_find(rk_sqs_machine(exchange->node), queue->name, &routes) &&
        routes.dead_topic.size > 0 &&
        !rk_sqs_member_set(exchange, initial, "RedrivePolicy", json_string("")))
        return false;
    return rk_sqs_member_set(exchange, queue->value, "attributes", json_object()) &&
           rk_sqs_member_set(exchange, queue->value, "tags", json_object()) &&
           rk_sqs_member_set(exchange, queue->value, "created_at",
                             json_integer(rk_sqs_cluster_time(exchange->node))) &&
           rk_sqs_settings_new_epoch(exchange, queue) &&
           rk_sqs_settings_merge(exchange, queue, creation->changes) &&
           rk_sqs_tags_add(exchange, queue, json_object_get(exchange->input, "tags"));
}

static void inspect(struct rk_sqs_exchange *exchange)
{
    struct creation *creation = exchange->state;
    struct rk_sqs_record *queue = &creation->queue;
    creation->is_own = false;
    if (!rk_sqs_record_load(queue, exchange)) return;
    if (queue->version == 0) {
        if (draft(exchange, creation)) use_cooldown(exchange, queue->name, 0, on_cooldown);
    } else if (!rk_sqs_charge(exchange)) {
        return;
    } else if (json_object_get(queue->value, "creation") != NULL) {
        configure(exchange);
    } else {
        struct rk_request request;
        rk_request_init(&request, RK_OP_QUEUE_INFO);
        request.topic = queue->name;
        rk_sqs_call_internal(exchange, &request, compare);
    }
}

static bool check_name(struct rk_sqs_exchange *exchange, struct rk_slice name,
                       const json_t *attributes)
{
    const char *fifo = json_string_value(json_object_get(attributes, "FifoQueue"));
    bool is_fifo = fifo != NULL && strcasecmp(fifo, "true") == 0;
    if (rk_sqs_name_is_valid(name) && rk_sqs_name_is_fifo(name) == is_fifo) return true;
    rk_sqs_fail(exchange, RK_SQS_E_INVALID_PARAMETER_VALUE, "%s",
                is_fifo
                    ? "The name of a FIFO queue can only include alphanumeric characters, "
                      "hyphens, or underscores, must end with .fifo suffix and be 1 to 80 "
                      "in length."
                    : "Can only include alphanumeric characters, hyphens, or underscores. "
                      "1 to 80 in length");
    return false;
}

void rk_sqs_create_queue(struct rk_sqs_exchange *exchange)
{
    struct rk_slice name = rk_sqs_member_text(exchange->input, "QueueName");
    json_t *attributes = json_object_get(exchange->input, "Attributes");
    if (!check_name(exchange, name, attributes) ||
        !rk_sqs_require(exchange, RK_OP_QUEUE_CONFIGURE, name))
        return;
    struct creation *creation = rk_sqs_state_new(exchange, sizeof(*creation));
    if (creation == NULL) return;
    creation->queue = (struct rk_sqs_record){.kind = RK_DEFINITION_SQS_QUEUE, .name = name};
    creation->changes = rk_sqs_settings_parse(exchange, name, attributes);
    if (creation->changes != NULL) rk_sqs_sync(exchange, inspect);
}

/* --- DeleteQueue --------------------------------------------------------------------- */

static void on_deletion_recorded(struct rk_sqs_exchange *exchange,
                                 const struct rk_reply *reply)
{
    (void)reply; /* the queue is gone in any case */
    rk_sqs_sync(exchange, respond_empty);
}

static void on_dropped(struct rk_sqs_exchange *exchange, const struct rk_reply *reply)
{
    const struct rk_sqs_record *queue = exchange->state;
    if (reply->status == RK_OK)
        use_cooldown(exchange, queue->name, 1, on_deletion_recorded);
    else
        rk_sqs_fail_reply(exchange, reply);
}

/* queue.drop removes the definitions last, so a retry finishes an interrupted deletion. */
static void drop(struct rk_sqs_exchange *exchange)
{
    const struct rk_sqs_record *queue = exchange->state;
    struct rk_request request;
    rk_request_init(&request, RK_OP_QUEUE_DROP);
    request.topic = queue->name;
    rk_sqs_call(exchange, &request, on_dropped);
}

void rk_sqs_delete_queue(struct rk_sqs_exchange *exchange)
{
    rk_sqs_open_queue(exchange, RK_OP_QUEUE_DROP, drop);
}

/* --- PurgeQueue ---------------------------------------------------------------------- */

static bool purge(struct rk_sqs_exchange *exchange, struct rk_sqs_record *queue,
                  struct rk_request *request)
{
    json_int_t now = rk_sqs_cluster_time(exchange->node);
    if (now < rk_sqs_member_number(queue->value, "purged_at") + COOLDOWN_MS) {
        rk_sqs_fail(exchange, RK_SQS_E_PURGE_QUEUE_IN_PROGRESS,
                    "Only one PurgeQueue operation on %.*s is allowed every 60 seconds.",
                    RK_SQS_PRINT(queue->name));
        return false;
    }
    rk_sqs_identify(exchange, request);
    return rk_sqs_member_set(exchange, queue->value, "purged_at", json_integer(now)) &&
           rk_sqs_settings_new_epoch(exchange, queue);
}

void rk_sqs_purge_queue(struct rk_sqs_exchange *exchange)
{
    rk_sqs_edit_queue(exchange, RK_OP_QUEUE_PURGE, purge);
}
