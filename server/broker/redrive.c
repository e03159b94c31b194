/* Completes a queue.redrive that needs more than one log entry.
 *
 * An entry loads a limited number of bytes from disk, and then responds with `more`.
 * Clients before 0.2.0 ignore that field, so this module sends further steps and adds up
 * the counts.
 *
 * The first step is the client's own request. Each later step has a request ID that is
 * derived from the client's, and depends only on the earlier responses. A retry on any node
 * therefore replays the finished steps, and never moves more than `limit` in total. */
#include "broker/module.h"

#include "api/table.h"
#include "base/alloc.h"
#include "base/list.h"
#include "base/map.h"

#include <inttypes.h>

struct redrives {
    struct rk_broker *broker;
    struct rk_map open; /* by the number of the client's request */
};

struct redrive {
    struct rk_map_node node;
    struct redrives *redrives;
    uint64_t number;
    struct rk_buf bytes;
    struct rk_arena arena;
    struct rk_request request; /* `limit` and `ids` shrink to what is left */
    uint32_t step_id_count;    /* how many of `ids` the current step has */
    uint64_t step, step_request_id;
    uint64_t started_ms, moved_count;
};

static struct redrive *redrive_find(const struct redrives *redrives, uint64_t number)
{
    if (redrives->open.count == 0) return NULL;
    struct rk_map_node *node =
        rk_map_find(&redrives->open, rk_slice_of(&number, sizeof(number)));
    return node != NULL ? RK_CONTAINER(node, struct redrive, node) : NULL;
}

static void redrive_free(struct redrive *redrive)
{
    rk_broker_abandon(redrive->redrives->broker, redrive->step_request_id);
    if (redrive->node.key.size != 0)
        rk_map_remove(&redrive->redrives->open, &redrive->node);
    rk_arena_fini(&redrive->arena);
    rk_buf_fini(&redrive->bytes);
    rk_free(redrive);
}

static void finish(struct redrive *redrive, const struct rk_reply *reply)
{
    struct rk_broker *broker = redrive->redrives->broker;
    uint64_t number = redrive->number;
    redrive_free(redrive);
    rk_broker_respond(broker, number, reply);
}

/* The earlier steps have taken effect, and "unavailable" promises the opposite. */
static void fail(struct redrive *redrive, const struct rk_reply *error)
{
    struct rk_reply reply = *error;
    reply.outcome = RK_OUTCOME_UNKNOWN;
    if (reply.status == RK_EUNAVAILABLE) reply.status = RK_EUNKNOWN;
    finish(redrive, &reply);
}

/* False: nothing is left. A response does not say which of the `ids` were skipped, so a
 * step that stopped early is repeated with half of them. A single message always fits. */
static bool plan_next_step(struct redrive *redrive, const struct rk_reply *reply)
{
    struct rk_request *rest = &redrive->request;
    if (rest->ids.count == 0) {
        if (!reply->more || reply->count == 0 || reply->count >= rest->limit) return false;
        rest->limit -= reply->count;
    } else if (reply->more) {
        redrive->step_id_count = (redrive->step_id_count + 1) / 2;
    } else {
        rest->ids.items += redrive->step_id_count;
        rest->ids.count -= redrive->step_id_count;
        if (rest->ids.count == 0) return false;
        if (rest->ids.count < redrive->step_id_count)
            redrive->step_id_count = rest->ids.count;
    }
    return true;
}

static void on_step_done(void *context, const struct rk_reply *reply);

static void send_step(struct redrive *redrive, uint64_t elapsed_ms)
{
    struct rk_request request = redrive->request;
    struct rk_reply error;
    char client[RK_BROKER_CLIENT_SIZE];
    request.ids.count = redrive->step_id_count;
    request.forward = true;
    if (request.deadline_ms != 0) request.deadline_ms -= elapsed_ms;
    if (request.client.size != 0)
        request.client = rk_broker_derive_client(client, request.client, ++redrive->step);
    redrive->step_request_id =
        rk_broker_send(redrive->redrives->broker, &request, on_step_done, redrive);
    if (redrive->step_request_id != 0) return;
    rk_broker_error(&error, request.op, RK_ENOMEM, NULL, "out of memory");
    fail(redrive, &error);
}

static void on_step_done(void *context, const struct rk_reply *reply)
{
    struct redrive *redrive = context;
    struct rk_broker *broker = redrive->redrives->broker;
    uint64_t elapsed_ms = rk_broker_now(broker) - redrive->started_ms;
    uint64_t deadline_ms = redrive->request.deadline_ms;
    if (reply->status != RK_OK) {
        fail(redrive, reply);
        return;
    }
    redrive->moved_count += reply->count;
    struct rk_reply total = *reply;
    total.count = redrive->moved_count;
    if (plan_next_step(redrive, reply)) {
        /* Clients that know `more` expect it instead of a timeout. */
        if (deadline_ms == 0 || elapsed_ms < deadline_ms / 2) {
            send_step(redrive, elapsed_ms);
            return;
        }
        total.more = true;
        rk_broker_log(broker, RK_LOG_WARN,
                      "a redrive stopped after %" PRIu64 " messages to meet its deadline; "
                      "with a client older than 0.2.0, repeat it until the count is 0",
                      total.count);
    }
    finish(redrive, &total);
}

static bool remember(struct redrives *redrives, uint64_t number,
                     const struct rk_request *request)
{
    struct redrive *redrive = rk_calloc(1, sizeof(*redrive));
    if (redrive == NULL) return false;
    redrive->redrives = redrives;
    redrive->number = number;
    redrive->step_id_count = request->ids.count;
    redrive->started_ms = rk_broker_now(redrives->broker);
    rk_arena_init(&redrive->arena);
    rk_broker_request_encode(&redrive->bytes, request);
    redrive->node.key = rk_slice_of(&redrive->number, sizeof(redrive->number));
    if (rk_buf_check(&redrive->bytes) != RK_OK ||
        rk_broker_request_decode(&redrive->request, rk_buf_slice(&redrive->bytes),
                                 &redrive->arena) != RK_OK ||
        rk_map_insert(&redrives->open, &redrive->node) != RK_OK) {
        redrive->node.key = RK_SLICE_EMPTY;
        redrive_free(redrive);
        return false;
    }
    if (redrive->request.limit == 0) redrive->request.limit = RK_BATCH_MAX;
    RK_SET(&redrive->request, LIMIT);
    return true;
}

static bool intercept(void *state, uint64_t number, const struct rk_request *request)
{
    struct redrives *redrives = state;
    struct rk_reply error;
    if (request->op != RK_OP_QUEUE_REDRIVE || remember(redrives, number, request))
        return false;
    rk_broker_error(&error, request->op, RK_ENOMEM, NULL, "out of memory");
    rk_broker_respond(redrives->broker, number, &error);
    return true;
}

static bool intercept_response(void *state, uint64_t number, const struct rk_reply *reply)
{
    struct redrive *redrive = redrive_find(state, number);
    if (redrive == NULL) return false;
    bool is_partial = reply->status == RK_OK && reply->more;
    if (is_partial)
        on_step_done(redrive, reply);
    else
        redrive_free(redrive);
    return is_partial;
}

static void dropped(void *state, uint64_t number, bool is_cancelled)
{
    struct redrive *redrive = redrive_find(state, number);
    (void)is_cancelled;
    if (redrive != NULL) redrive_free(redrive);
}

static enum rk_status open_module(void **state, struct rk_broker *broker)
{
    struct redrives *redrives = rk_calloc(1, sizeof(*redrives));
    if (redrives == NULL) return RK_ENOMEM;
    redrives->broker = broker;
    rk_map_init(&redrives->open);
    *state = redrives;
    return RK_OK;
}

static void close_module(void *state)
{
    struct redrives *redrives = state;
    struct rk_map_cursor cursor;
    rk_map_each (node, &redrives->open, &cursor)
        redrive_free(RK_CONTAINER(node, struct redrive, node));
    rk_map_fini(&redrives->open);
    rk_free(redrives);
}

const struct rk_broker_module rk_redrive_module = {
    .open = open_module,
    .close = close_module,
    .intercept = intercept,
    .intercept_response = intercept_response,
    .dropped = dropped,
};
