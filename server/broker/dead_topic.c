/* Rejects a request that looks for a topic's dead letters in the wrong place.
 *
 * With a dead_topic, `<topic>/dead` holds only the letters from before that setting. A
 * request may still work on those. If it finds none, an empty response would suggest that
 * no job has failed, so it gets an error that names the dead_topic instead. */
#include "broker/held.h"

#include "api/rights.h"
#include "state/routes.h"

static bool wants_own_letters(const struct rk_machine *machine,
                              const struct rk_request *request)
{
    if (request->after.size != 0 || request->id.size != 0 || request->ids.count != 0)
        return false;
    /* A redrive also returns the letters that the topic has received from others. */
    return request->op == RK_OP_QUEUE_REDRIVE
               ? !rk_machine_is_dead_topic(machine, request->topic)
               : request->dead;
}

static bool intercept(void *state, uint64_t number, const struct rk_request *request)
{
    struct rk_held_set *set = state;
    const struct rk_machine *machine = rk_broker_definitions(set->broker);
    if (rk_machine_version(machine) < RK_COMPOSITION_VERSION ||
        !wants_own_letters(machine, request) ||
        rk_machine_dead_topic(machine, request->topic).size == 0)
        return false;
    return rk_held_new(set, number, request, sizeof(struct rk_held)) == NULL;
}

static bool has_found_nothing(const struct rk_reply *reply)
{
    uint64_t count = reply->op == RK_OP_QUEUE_PEEK ? reply->message_count : reply->count;
    return reply->status == RK_OK && count == 0 && reply->after.size == 0 && !reply->more;
}

static bool intercept_response(void *state, uint64_t number, const struct rk_reply *reply)
{
    enum { NAME_SIZE_MAX = 120 }; /* a truncated secret could not be masked */
    struct rk_held *held = rk_held_find(state, number);
    if (held == NULL) return false;
    struct rk_slice name = rk_machine_dead_topic(rk_broker_definitions(held->set->broker),
                                                 held->request.topic);
    if (name.size == 0 || !has_found_nothing(reply)) {
        rk_held_free(held);
        return false;
    }
    if (name.size > NAME_SIZE_MAX || !rk_scope_has_topic(held->request.scope, name))
        name = RK_SLICE_LITERAL("(see queue.info)");
    struct rk_reply error;
    rk_broker_error(
        &error, reply->op, RK_EINVAL, reply->op == RK_OP_QUEUE_REDRIVE ? "topic" : "dead",
        "the topic sends its dead letters to its dead_topic %.*s; use that topic "
        "instead%s",
        (int)name.size, (const char *)name.data,
        reply->op == RK_OP_QUEUE_REDRIVE ? "" : ", without dead");
    rk_held_respond(held, &error);
    return true;
}

const struct rk_broker_module rk_dead_topic_module = {
    .open = rk_held_open,
    .close = rk_held_close,
    .operations = RK_BROKER_OPERATIONS(RK_OP_QUEUE_REDRIVE, RK_OP_QUEUE_PEEK,
                                       RK_OP_QUEUE_REMOVE, RK_OP_QUEUE_PURGE),
    .intercept = intercept,
    .intercept_response = intercept_response,
    .dropped = rk_held_dropped,
};
