/* Rejects a message that would be due after its own TTL or its `delay_max_ms`. This happens
 * before the log, so requests and schedules that are already stored apply as they did. */
#include "broker/module.h"

#include <inttypes.h>

/* The error if a message would be due too late. False: there is none. */
static bool is_due_late(struct rk_reply *out, enum rk_op op,
                        const struct rk_message_in *message, uint64_t now)
{
    if (message == NULL || (message->ttl_ms == 0 && message->delay_max_ms == 0))
        return false;
    uint64_t delay_ms = message->delay_ms;
    if (message->deliver_at != 0)
        delay_ms = message->deliver_at > now ? message->deliver_at - now : 0;
    if (message->delay_max_ms != 0 && delay_ms > message->delay_max_ms) {
        rk_broker_error(out, op, RK_EINVAL, "unique.delay_max_ms",
                        "unique.delay_max_ms: %" PRIu64
                        " must not be less than the %" PRIu64 " ms until deliver_at",
                        message->delay_max_ms, delay_ms);
        return true;
    }
    if (message->ttl_ms == 0 || delay_ms < message->ttl_ms) return false;
    rk_broker_error(out, op, RK_ERANGE, "ttl_ms",
                    "ttl_ms: the message would expire after %" PRIu64
                    " ms, but is due in %" PRIu64 " ms; add the delay to ttl_ms",
                    message->ttl_ms, delay_ms);
    return true;
}

static bool check_messages(struct rk_reply *out, const struct rk_request *request,
                           uint64_t now)
{
    for (uint32_t i = 0; i < request->message_count; i++)
        if (is_due_late(out, request->op, &request->messages[i], now)) return false;
    /* The next steps of a job set are published at an unknown time, so only delay_ms
     * counts. */
    return !is_due_late(out, request->op, request->on_complete, UINT64_MAX) &&
           !is_due_late(out, request->op, request->on_success, UINT64_MAX) &&
           !is_due_late(out, request->op, request->on_abort, UINT64_MAX);
}

static bool intercept(void *state, uint64_t number, const struct rk_request *request)
{
    struct rk_broker *broker = state;
    struct rk_reply error;
    if (check_messages(&error, request, rk_host_now(rk_broker_host(broker)).wall_ms))
        return false;
    rk_broker_respond(broker, number, &error);
    return true;
}

static enum rk_status open_due_times(void **state, struct rk_broker *broker)
{
    *state = broker;
    return RK_OK;
}

static void close_due_times(void *state)
{
    (void)state;
}

const struct rk_broker_module rk_due_times_module = {
    .open = open_due_times,
    .close = close_due_times,
    .operations =
        RK_BROKER_OPERATIONS(RK_OP_QUEUE_PUBLISH, RK_OP_QUEUE_ACK, RK_OP_JOBSET_OPEN),
    .intercept = intercept,
};
