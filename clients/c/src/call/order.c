/* order.c - the lanes of ordering groups and cache keys. */

#include "call/call.h"

#include <stdio.h>

#include "base/alloc.h"
#include "base/hash.h"

/* --- Order of writes
 *
 * The clients enforce the order of writes (docs/clients/overview.md) themselves, in
 * `call/order.c` and `call/merge.c` of librukun, and in `core/order.ts` and
 * `core/merge.ts` of TypeScript. A node cannot derive it from request IDs, because a
 * client resends a write under a new ID after `busy`. */

struct rk_lane {
    struct rk_map_node node;
    uint64_t name;
    struct rk_list turns; /* never empty; the granted ones come first */
};

void rk_order_init(struct rk_order *order, uint64_t seed)
{
    order->seed = seed;
    rk_map_init(&order->lanes);
    rk_list_init(&order->held);
}

void rk_order_fini(struct rk_order *order)
{
    rk_map_fini(&order->lanes);
}

static void add_turn(struct rk_call *call, struct rk_slice item, uint64_t scope)
{
    struct rk_turns *turns = &call->turns;
    uint64_t name = rk_hash_seeded(item, scope);
    if (turns->count == 0 || turns->items[turns->count - 1].name != name)
        turns->items[turns->count++] = (struct rk_turn){.call = call, .name = name};
}

static bool writes_keys(enum rk_op op)
{
    return op == RK_OP_CACHE_PUT || op == RK_OP_CACHE_DELETE || op == RK_OP_CACHE_TOUCH ||
           op == RK_OP_CACHE_ADD;
}

static uint32_t group_count(const struct rk_request *request)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < request->message_count; i++)
        count += request->messages[i].group.size != 0;
    return count;
}

enum rk_status rk_turns_init(struct rk_call *call, const struct rk_request *request)
{
    bool is_cache = writes_keys(request->op);
    uint32_t count = is_cache ? rk_request_key_count(request) : group_count(request);
    if (count == 0) return RK_OK;
    struct rk_turns *turns = &call->turns;
    turns->items = count == 1 ? &turns->only : rk_calloc(count, sizeof(*turns->items));
    if (turns->items == NULL) return RK_ENOMEM;
    uint64_t seed = call->client->calls->order.seed;
    if (is_cache) {
        bool is_default = request->cache.size == 0 ||
                          rk_slice_is_equal(request->cache, RK_SLICE_LITERAL("default"));
        uint64_t scope = is_default ? seed : rk_hash_seeded(request->cache, seed);
        for (uint32_t i = 0; i < count; i++)
            add_turn(call, rk_request_key(request, i), scope);
        return RK_OK;
    }
    for (uint32_t i = 0; i < request->message_count; i++) {
        const struct rk_message_in *message = &request->messages[i];
        /* The follow-ups of an ack name their own topics. */
        struct rk_slice topic = message->topic.size != 0 ? message->topic : request->topic;
        if (message->group.size != 0)
            add_turn(call, message->group, rk_hash_seeded(topic, ~seed));
    }
    return RK_OK;
}

void rk_turns_fini(struct rk_turns *turns)
{
    if (turns->items != &turns->only) rk_free(turns->items);
    turns->items = NULL;
    turns->count = 0;
}

/* NULL at either end of the lane. */
static struct rk_turn *turn_at(const struct rk_lane *lane, struct rk_list *link)
{
    return link != &lane->turns ? RK_CONTAINER(link, struct rk_turn, link) : NULL;
}

static bool may_grant(const struct rk_turn *turn)
{
    const struct rk_turn *before = turn_at(turn->lane, turn->link.prev);
    return before == NULL || (before->is_granted && before->call->op == RK_OP_CACHE_ADD &&
                              turn->call->op == RK_OP_CACHE_ADD);
}

/* Creates it if necessary. NULL: no memory. */
static struct rk_lane *lane_of(struct rk_order *order, uint64_t name)
{
    if (order->lanes.count != 0) {
        struct rk_map_node *node =
            rk_map_find(&order->lanes, rk_slice_of(&name, sizeof(name)));
        if (node != NULL) return RK_CONTAINER(node, struct rk_lane, node);
    }
    struct rk_lane *lane = rk_malloc(sizeof(*lane));
    if (lane == NULL) return NULL;
    lane->name = name;
    lane->node.key = rk_slice_of(&lane->name, sizeof(lane->name));
    rk_list_init(&lane->turns);
    if (rk_map_insert(&order->lanes, &lane->node) == RK_OK) return lane;
    rk_free(lane);
    return NULL;
}

enum rk_status rk_order_enter(struct rk_call *call)
{
    for (uint32_t i = 0; i < call->turns.count; i++) {
        struct rk_turn *turn = &call->turns.items[i];
        struct rk_lane *lane = lane_of(&call->client->calls->order, turn->name);
        if (lane == NULL) return RK_ENOMEM;
        const struct rk_turn *last = turn_at(lane, lane->turns.prev);
        if (last != NULL && last->call == call) continue; /* a batch repeats the name */
        turn->lane = lane;
        rk_list_push_back(&lane->turns, &turn->link);
        turn->is_granted = may_grant(turn);
        call->turns.missing_count += !turn->is_granted;
    }
    return RK_OK;
}

void rk_order_leave(struct rk_call *call, void (*release)(struct rk_call *call))
{
    for (uint32_t i = 0; i < call->turns.count; i++) {
        struct rk_turn *turn = &call->turns.items[i];
        struct rk_lane *lane = turn->lane;
        if (lane == NULL) continue;
        struct rk_turn *next = turn_at(lane, turn->link.next);
        rk_list_remove(&turn->link);
        turn->lane = NULL;
        for (; next != NULL && !next->is_granted && may_grant(next);
             next = turn_at(lane, next->link.next)) {
            next->is_granted = true;
            if (--next->call->turns.missing_count == 0) release(next->call);
        }
        if (!rk_list_is_empty(&lane->turns)) continue;
        rk_map_remove(&call->client->calls->order.lanes, &lane->node);
        rk_free(lane);
    }
}

struct rk_call *rk_order_next(const struct rk_call *call)
{
    const struct rk_turn *turn = &call->turns.items[0];
    const struct rk_turn *next = turn_at(turn->lane, turn->link.next);
    return next != NULL ? next->call : NULL;
}

void rk_order_explain(struct rk_call *call)
{
    const struct rk_turn *turn = call->turns.items;
    while (turn->lane == NULL || turn->is_granted)
        turn++;
    const struct rk_call *first = turn_at(turn->lane, turn->lane->turns.next)->call;
    call->last_status = first->last_status == RK_EBUSY ? RK_EBUSY : RK_EUNAVAILABLE;
    (void)snprintf(call->last_text, sizeof(call->last_text),
                   "it waited for an earlier write to the same %s%s%.140s",
                   writes_keys(call->op) ? "key" : "ordering group",
                   first->last_text[0] != '\0' ? ": " : "", first->last_text);
}
