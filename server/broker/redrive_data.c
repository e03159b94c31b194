/* Checks a queue.redrive with new data against the limits of its destination.
 *
 * A letter in a dead_topic returns through the relay, which never drops a message. If its
 * new data could not enter the destination, it would block all later redrives of that
 * dead_topic. Only the engine knows the destination, so this module looks it up first. It
 * rejects data that can never fit `bytes_max`, and names the destination for the quotas.
 *
 * It also rejects new data for a job that waits for a set, which has the old data. */
#include "broker/held.h"

#include <inttypes.h>

#include "api/rights.h"
#include "base/slot.h"

enum { MESSAGE_OVERHEAD = 320 }; /* what both engines count besides the data */

struct lookup {
    struct rk_held held; /* first */
    size_t destination_size;
    uint8_t destination[RK_NAME_MAX];
};

static void proceed(struct lookup *lookup)
{
    struct rk_held *held = &lookup->held;
    held->request.destination = rk_slice_of(lookup->destination, lookup->destination_size);
    rk_held_continue(held, &rk_redrive_data_module);
}

static void ask(struct lookup *lookup, enum rk_op op, struct rk_slice topic,
                rk_broker_done done)
{
    struct rk_request request;
    rk_request_init(&request, op);
    request.deadline_ms = lookup->held.request.deadline_ms;
    request.topic = topic;
    if (topic.size != 0) RK_SET(&request, TOPIC);
    if (op != RK_OP_QUEUE_INFO) {
        request.id = lookup->held.request.ids.items[0];
        RK_SET(&request, ID);
    }
    if (rk_request_check(&request, NULL) == RK_OK)
        rk_held_send(&lookup->held, &request, done);
    else
        proceed(lookup);
}

static void on_info(void *context, const struct rk_reply *reply)
{
    struct lookup *lookup = context;
    size_t size = lookup->held.request.value.bytes.size;
    uint64_t bytes_max = reply->status == RK_OK && reply->topic_stats != NULL
                             ? reply->topic_stats->settings.bytes_max
                             : 0;
    if (bytes_max == 0 || size + MESSAGE_OVERHEAD <= bytes_max) {
        proceed(lookup);
        return;
    }
    struct rk_reply error;
    rk_broker_error(&error, RK_OP_QUEUE_REDRIVE, RK_ESIZE, "data",
                    "data of %zu bytes can never fit its topic (bytes_max is %" PRIu64
                    "); send less, or raise bytes_max",
                    size, bytes_max);
    rk_held_respond(&lookup->held, &error);
}

/* The engine rejects a destination outside the caller's scope, whose limits stay hidden. */
static void check(struct lookup *lookup, struct rk_slice destination)
{
    const struct rk_request *request = &lookup->held.request;
    destination = rk_topic_base(destination.size != 0 ? destination : request->topic);
    if (destination.size > RK_NAME_MAX ||
        !rk_scope_has_topic(request->scope, destination)) {
        proceed(lookup);
        return;
    }
    memcpy(lookup->destination, destination.data, destination.size);
    lookup->destination_size = destination.size;
    ask(lookup, RK_OP_QUEUE_INFO, rk_slice_of(lookup->destination, destination.size),
        on_info);
}

static void on_job(void *context, const struct rk_reply *reply)
{
    check(context, reply->status == RK_OK && reply->job != NULL ? reply->job->topic
                                                                : RK_SLICE_EMPTY);
}

static void reject(struct lookup *lookup, enum rk_status status, const char *field,
                   const char *text)
{
    struct rk_reply error;
    rk_broker_error(&error, RK_OP_QUEUE_REDRIVE, status, field, "%s", text);
    rk_held_respond(&lookup->held, &error);
}

/* The ID is that of a message in the topic, or else that of the job that it came from. */
static void on_peek(void *context, const struct rk_reply *reply)
{
    /* Without this response, the job could be waiting for a set. */
    if (reply->status != RK_OK && rk_status_info(reply->status)->is_retryable) {
        reject(context, reply->status, NULL, reply->text);
        return;
    }
    if (reply->status != RK_OK || reply->message_count == 0) {
        ask(context, RK_OP_QUEUE_JOB, RK_SLICE_EMPTY, on_job);
        return;
    }
    if (reply->messages[0].waiting_for.count != 0) {
        reject(context, RK_EINVAL, "data",
               "the job waits for a job set that has its old data; repair the set's jobs, "
               "or publish a new job");
        return;
    }
    const struct rk_headers *headers = &reply->messages[0].headers;
    struct rk_slice source = RK_SLICE_EMPTY;
    for (uint32_t i = 0; i < headers->count; i++)
        if (rk_slice_is_equal(headers->items[i].name, RK_SLICE_LITERAL("rukun-source")))
            source = headers->items[i].value;
    check(context, source);
}

static bool intercept(void *state, uint64_t number, const struct rk_request *request)
{
    if (!rk_request_repairs(request)) return false;
    RK_ASSERT(request->ids.count == 1);
    struct lookup *lookup = rk_held_new(state, number, request, sizeof(*lookup));
    if (lookup == NULL) return true;
    if (request->to.size != 0)
        check(lookup, request->to);
    else
        ask(lookup, RK_OP_QUEUE_PEEK, lookup->held.request.topic, on_peek);
    return true;
}

const struct rk_broker_module rk_redrive_data_module = {
    .open = rk_held_open,
    .close = rk_held_close,
    .operations = RK_BROKER_OPERATIONS(RK_OP_QUEUE_REDRIVE),
    .intercept = intercept,
    .dropped = rk_held_dropped,
};
