#include "broker/held.h"

#include "base/alloc.h"

enum rk_status rk_held_open(void **state, struct rk_broker *broker)
{
    struct rk_held_set *set = rk_calloc(1, sizeof(*set));
    if (set == NULL) return RK_ENOMEM;
    set->broker = broker;
    rk_map_init(&set->open);
    *state = set;
    return RK_OK;
}

void rk_held_close(void *state)
{
    struct rk_held_set *set = state;
    struct rk_map_cursor cursor;
    rk_map_each (node, &set->open, &cursor)
        rk_held_free(RK_CONTAINER(node, struct rk_held, node));
    rk_map_fini(&set->open);
    rk_free(set);
}

void rk_held_dropped(void *state, uint64_t number, bool is_cancelled)
{
    struct rk_held *held = rk_held_find(state, number);
    (void)is_cancelled;
    if (held != NULL) rk_held_free(held);
}

static void no_memory(struct rk_reply *out, enum rk_op op)
{
    rk_broker_error(out, op, RK_ENOMEM, NULL, "out of memory");
}

static bool held_init(struct rk_held *held, struct rk_held_set *set, uint64_t number,
                      const struct rk_request *request)
{
    held->set = set;
    held->number = number;
    held->started_ms = rk_broker_now(set->broker);
    rk_arena_init(&held->arena);
    rk_broker_request_encode(&held->bytes, request);
    held->node.key = rk_slice_of(&held->number, sizeof(held->number));
    if (rk_buf_check(&held->bytes) == RK_OK &&
        rk_broker_request_decode(&held->request, rk_buf_slice(&held->bytes),
                                 &held->arena) == RK_OK &&
        rk_map_insert(&set->open, &held->node) == RK_OK)
        return true;
    held->node.key = RK_SLICE_EMPTY;
    rk_held_free(held);
    return false;
}

void *rk_held_new(struct rk_held_set *set, uint64_t number,
                  const struct rk_request *request, size_t size)
{
    struct rk_reply error;
    RK_ASSERT(size >= sizeof(struct rk_held));
    struct rk_held *held = rk_calloc(1, size);
    if (held != NULL && held_init(held, set, number, request)) return held;
    no_memory(&error, request->op);
    rk_broker_respond(set->broker, number, &error);
    return NULL;
}

struct rk_held *rk_held_find(const struct rk_held_set *set, uint64_t number)
{
    if (set->open.count == 0) return NULL;
    struct rk_map_node *node =
        rk_map_find(&set->open, rk_slice_of(&number, sizeof(number)));
    return node != NULL ? RK_CONTAINER(node, struct rk_held, node) : NULL;
}

static uint64_t rest_of(const struct rk_held *held, uint64_t deadline_ms)
{
    uint64_t elapsed_ms = rk_broker_now(held->set->broker) - held->started_ms;
    if (deadline_ms == 0) return 0; /* the default */
    return deadline_ms > elapsed_ms ? deadline_ms - elapsed_ms : 1;
}

void rk_held_send(struct rk_held *held, const struct rk_request *request,
                  rk_broker_done done)
{
    struct rk_request step = *request;
    struct rk_reply error;
    step.deadline_ms = rest_of(held, step.deadline_ms);
    held->sent_id = rk_broker_send(held->set->broker, &step, done, held);
    if (held->sent_id != 0) return;
    no_memory(&error, request->op);
    done(held, &error);
}

bool rk_held_send_step(struct rk_held *held, const struct rk_request *request,
                       uint32_t index, rk_broker_done done)
{
    struct rk_request own = *request;
    struct rk_held_step *step = rk_arena_alloc(&held->arena, sizeof(*step));
    if (step == NULL) return false;
    own.deadline_ms = rest_of(held, own.deadline_ms);
    *step =
        (struct rk_held_step){.held = held, .index = index, .previous = held->last_step};
    held->last_step = step;
    step->id = rk_broker_send(held->set->broker, &own, done, step);
    return step->id != 0;
}

static void leave(struct rk_held *held)
{
    if (held->node.key.size != 0) rk_map_remove(&held->set->open, &held->node);
    held->node.key = RK_SLICE_EMPTY;
}

void rk_held_respond(struct rk_held *held, const struct rk_reply *reply)
{
    leave(held);
    rk_broker_respond(held->set->broker, held->number, reply);
    rk_held_free(held);
}

void rk_held_continue(struct rk_held *held, const struct rk_broker_module *module)
{
    held->request.deadline_ms = rest_of(held, held->request.deadline_ms);
    rk_broker_continue(held->set->broker, module, held->number, &held->request);
    rk_held_free(held);
}

void rk_held_fail(struct rk_held *held)
{
    struct rk_reply error;
    no_memory(&error, held->request.op);
    rk_held_respond(held, &error);
}

void rk_held_free(struct rk_held *held)
{
    rk_broker_abandon(held->set->broker, held->sent_id);
    for (const struct rk_held_step *step = held->last_step; step != NULL;
         step = step->previous)
        rk_broker_abandon(held->set->broker, step->id);
    leave(held);
    rk_arena_fini(&held->arena);
    rk_buf_fini(&held->bytes);
    rk_free(held);
}
