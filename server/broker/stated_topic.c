/* Rejects a write by message ID whose `topic` is not that of the messages.
 *
 * The engines find a message by its ID alone. An ID has the slot of its topic, but several
 * topics share a slot, so each message is looked up first. That takes a read unless this
 * node's replica has the message in that topic. */
#include "broker/held.h"

#include "api/delivery_id.h"
#include "api/rights.h"
#include "base/slot.h"

enum { LOOKUPS_MAX = 100 }; /* in flight for one request */

struct check {
    struct rk_held held; /* first */
    uint32_t next;       /* the index of the next ID to look up */
    uint32_t open;       /* lookups in flight */
};

static void reject(struct check *check, uint32_t index)
{
    const struct rk_request *request = &check->held.request;
    struct rk_slice id = request->ids.items[index];
    struct rk_reply error;
    rk_broker_error(&error, request->op, RK_EINVAL, "topic",
                    "topic: message %.*s belongs to another topic", (int)id.size,
                    (const char *)id.data);
    rk_held_respond(&check->held, &error);
}

static void on_job(void *context, const struct rk_reply *reply);

static void check_next(struct check *check)
{
    const struct rk_request *asked = &check->held.request;
    for (; check->next < asked->ids.count && check->open < LOOKUPS_MAX; check->next++) {
        struct rk_delivery_id id;
        struct rk_request request;
        /* The engine reports an invalid ID. */
        if (rk_delivery_id_parse(&id, asked->ids.items[check->next]) != RK_OK) continue;
        if (id.slot != rk_slot_of_topic(asked->topic)) {
            reject(check, check->next);
            return;
        }
        rk_request_init(&request, RK_OP_QUEUE_JOB);
        request.id = asked->ids.items[check->next];
        request.consistency = RK_CONSISTENCY_LINEARIZABLE;
        request.deadline_ms = asked->deadline_ms;
        RK_SET(&request, ID);
        if (!rk_held_send_step(&check->held, &request, check->next, on_job)) {
            rk_held_fail(&check->held);
            return;
        }
        check->open++;
    }
    if (check->open == 0) rk_held_continue(&check->held, &rk_stated_topic_module);
}

/* The engine rejects a message outside the caller's permissions, and says no more. */
static bool is_mismatch(const struct rk_request *asked, struct rk_slice topic)
{
    return rk_scope_has_topic(asked->scope, topic) &&
           !rk_slice_is_equal(rk_topic_base(topic), rk_topic_base(asked->topic));
}

static void on_job(void *context, const struct rk_reply *reply)
{
    const struct rk_held_step *step = context;
    struct check *check = RK_CONTAINER(step->held, struct check, held);
    const struct rk_request *asked = &check->held.request;
    if (reply->status != RK_OK && reply->status != RK_ENOENT) {
        struct rk_reply error = *reply;
        error.op = asked->op;
        rk_held_respond(&check->held, &error);
    } else if (reply->status == RK_OK && is_mismatch(asked, reply->job->topic)) {
        reject(check, step->index);
    } else {
        check->open--;
        check_next(check);
    }
}

static bool is_in_replica(const struct rk_host *host, struct rk_slice text,
                          struct rk_slice stated)
{
    struct rk_delivery_id id;
    struct rk_slice topic;
    if (rk_delivery_id_parse(&id, text) != RK_OK || id.slot != rk_slot_of_topic(stated))
        return false;
    const struct rk_machine *machine =
        rk_host_machine(host, rk_host_group_of(host, id.slot));
    return rk_machine_history(machine) == id.history &&
           rk_machine_message_topic(machine, &id, &topic) == RK_OK &&
           rk_slice_is_equal(topic, stated);
}

static bool are_in_replica(const struct rk_broker *broker, const struct rk_request *request)
{
    if (rk_broker_has_store(broker)) return false;
    for (uint32_t i = 0; i < request->ids.count; i++)
        if (!is_in_replica(rk_broker_host(broker), request->ids.items[i], request->topic))
            return false;
    return true;
}

static bool intercept(void *state, uint64_t number, const struct rk_request *request)
{
    const struct rk_held_set *held = state;
    if (request->topic.size == 0 || request->unique_key.size != 0 ||
        are_in_replica(held->broker, request))
        return false;
    struct check *check = rk_held_new(state, number, request, sizeof(*check));
    if (check != NULL) check_next(check);
    return true;
}

const struct rk_broker_module rk_stated_topic_module = {
    .open = rk_held_open,
    .close = rk_held_close,
    .operations = RK_BROKER_OPERATIONS(
        RK_OP_QUEUE_ACK, RK_OP_QUEUE_NACK, RK_OP_QUEUE_RETURN, RK_OP_QUEUE_EXTEND,
        RK_OP_QUEUE_PROGRESS, RK_OP_QUEUE_DELETE, RK_OP_QUEUE_WAIT_FOR),
    .intercept = intercept,
    .dropped = rk_held_dropped,
};
