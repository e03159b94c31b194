#include "host/shard/shard_internal.h"

#include <inttypes.h>
#include <stdio.h>

/* --- pool, lanes, maps --------------------------------------------------------------- */

static bool wakes_before(const struct rk_heap_node *a, const struct rk_heap_node *b)
{
    const struct rk_call *first = RK_CONTAINER_CONST(a, struct rk_call, timer);
    const struct rk_call *second = RK_CONTAINER_CONST(b, struct rk_call, timer);
    if (first->wake_ms != second->wake_ms) return first->wake_ms < second->wake_ms;
    return first->slot < second->slot;
}

void rk_shard_calls_init(struct rk_shard *shard)
{
    rk_map_init(&shard->numbers);
    rk_map_init(&shard->crowds);
    rk_list_init(&shard->unarmed);
    rk_heap_init(&shard->timers, wakes_before);
}

enum { SPARE_CALLS_MAX = 1024, TRIM_STEP = 1024 };

struct slot {
    struct rk_call *call; /* owned; NULL: the slot is vacant */
    uint64_t generation;  /* of a vacant slot's next call */
    uint32_t next_vacant; /* as shard->vacant_slot */
};

static struct slot *slot_at(const struct rk_shard *shard, size_t index)
{
    return &RK_ARRAY_AT(&shard->call_slots, struct slot, index);
}

static bool add_vacant_slot(struct rk_shard *shard)
{
    if (rk_array_reserve(&shard->call_slots, shard->call_slot_count + 1,
                         sizeof(struct slot)) != RK_OK)
        return false;
    /* Responses to the calls of an earlier process of this node may still arrive. */
    *slot_at(shard, shard->call_slot_count) =
        (struct slot){.generation = shard->loop->boot_id};
    shard->vacant_slot = ++shard->call_slot_count;
    return true;
}

static struct rk_call *pool_take(struct rk_shard *shard)
{
    struct rk_call *call = shard->free_calls;
    if (call != NULL) {
        shard->free_calls = call->next_free;
        shard->spare_count--;
        return call;
    }
    if (shard->vacant_slot == 0 && !add_vacant_slot(shard)) return NULL;
    call = rk_calloc(1, sizeof(*call));
    if (call == NULL) return NULL;
    rk_buf_init(&call->request);
    call->slot = shard->vacant_slot - 1;
    struct slot *slot = slot_at(shard, call->slot);
    call->generation = slot->generation;
    slot->call = call;
    shard->vacant_slot = slot->next_vacant;
    return call;
}

void rk_shard_calls_trim(struct rk_shard *shard)
{
    for (uint32_t i = 0; i < TRIM_STEP && shard->spare_count > SPARE_CALLS_MAX; i++) {
        /* Under load, the pool keeps as many calls as are in use. */
        if (shard->spare_count <= shard->call_count) return;
        struct rk_call *call = pool_take(shard);
        *slot_at(shard, call->slot) = (struct slot){.generation = call->generation,
                                                    .next_vacant = shard->vacant_slot};
        shard->vacant_slot = call->slot + 1;
        rk_buf_fini(&call->request);
        rk_free(call);
    }
}

static void pool_put(struct rk_shard *shard, struct rk_call *call)
{
    struct rk_buf request = call->request;
    uint32_t slot = call->slot;
    uint64_t generation = call->generation + 1;
    if (request.capacity > 4096) {
        rk_buf_fini(&request);
        rk_buf_init(&request);
    }
    rk_buf_reset(&request);
    memset(call, 0, sizeof(*call));
    call->request = request;
    call->slot = slot;
    call->generation = generation;
    call->next_free = shard->free_calls;
    shard->free_calls = call;
    shard->spare_count++;
}

enum { SLOT_BITS = 20 };
_Static_assert(RK_HOST_CALLS_MAX < 1 << SLOT_BITS, "a slot fits into a call's id");

uint64_t rk_call_id(const struct rk_call *call)
{
    return call->generation << SLOT_BITS | call->slot;
}

struct rk_call *rk_shard_call(const struct rk_shard *shard, uint64_t id)
{
    uint64_t slot = id & ((UINT64_C(1) << SLOT_BITS) - 1);
    if (slot >= shard->call_slot_count) return NULL;
    struct rk_call *call = rk_shard_call_at(shard, (uint32_t)slot);
    return call != NULL && rk_call_id(call) == id ? call : NULL;
}

uint32_t rk_shard_call_slot_count(const struct rk_shard *shard)
{
    return shard->call_slot_count;
}

struct rk_call *rk_shard_call_at(const struct rk_shard *shard, uint32_t slot)
{
    struct rk_call *call = slot_at(shard, slot)->call;
    return call != NULL && call->state != 0 ? call : NULL;
}

static struct rk_lane *lane_take(struct rk_group *group)
{
    struct rk_shard *shard = group->shard;
    struct rk_loop *loop = shard->loop;
    struct rk_lane *lane = group->free_lanes;
    if (lane != NULL) {
        group->free_lanes = lane->next_free;
        return lane;
    }
    if (rk_array_reserve(&shard->lanes, shard->lane_count + 1, sizeof(struct rk_lane *)) !=
        RK_OK)
        return NULL;
    lane = rk_calloc(1, sizeof(*lane));
    if (lane == NULL) return NULL;
    lane->name_size = (uint8_t)snprintf(lane->name, sizeof(lane->name),
                                        "n%" PRIu64 ".%08" PRIx32 ".%" PRIu32, loop->number,
                                        (uint32_t)loop->boot_id, shard->lane_count);
    RK_ARRAY_AT(&shard->lanes, struct rk_lane *, shard->lane_count++) = lane;
    return lane;
}

static void id_set(struct rk_call *call, struct rk_slice client, uint64_t seq)
{
    RK_ASSERT(client.size > 0 && client.size <= RK_CLIENT_NAME_MAX);
    memcpy(call->key, client.data, client.size);
    rk_put_u64(call->key + client.size, seq);
    call->client_size = (uint8_t)client.size;
    call->seq = seq;
}

static struct rk_slice id_key(const struct rk_call *call)
{
    return rk_slice_of(call->key, (size_t)call->client_size + 8);
}

/* The encoding has no position, so it has no consistency that refers to one either. */
static void encode(struct rk_call *call, const struct rk_request *request)
{
    if (request->consistency != RK_CONSISTENCY_POSITION) {
        rk_request_encode(&call->request, request);
        return;
    }
    struct rk_request plain = *request;
    plain.consistency = RK_CONSISTENCY_DEFAULT;
    RK_UNSET(&plain, CONSISTENCY);
    rk_request_encode(&call->request, &plain);
}

enum rk_status rk_call_new(struct rk_call **out, struct rk_group *group,
                           const struct rk_request *request)
{
    struct rk_shard *shard = group->shard;
    const struct rk_op_info *info = rk_op_info(request->op);
    if (shard->call_count >= RK_HOST_CALLS_MAX) return RK_EBUSY;
    struct rk_call *call = pool_take(shard);
    if (call == NULL) return RK_ENOMEM;
    call->group = group;
    call->home = group->loop->number;
    call->op = (uint8_t)request->op;
    call->is_write = info->is_write;
    call->is_kept = request->is_kept;
    bool is_take = call->op == RK_OP_LIMIT_TAKE;
    call->fingerprint = info->is_write || is_take ? request->fingerprint : 0;
    if (request->caller.size != 0 && request->caller.size <= sizeof(call->caller)) {
        memcpy(call->caller, request->caller.data, request->caller.size);
        call->caller_size = (uint8_t)request->caller.size;
    }
    call->fence = group->id != 0 && RK_HAS(request, FENCE) ? request->fence : 0;
    call->can_forward = request->forward;
    call->uses_reserve = request->use_reserve;
    call->has_wait = request->wait_ms > 0;
    call->is_bulk = request->is_bulk;
    call->is_simple = rk_request_is_simple(request);
    call->is_fill = rk_request_is_fill(request);
    call->is_turn = call->op == RK_OP_QUEUE_CONSUME && request->order != RK_ORDER_STRICT;
    call->is_hint = call->op == RK_OP_TOPIC_WATCH && RK_HAS(request, VALUE) &&
                    (call->has_wait || request->value.bytes.size == 0);
    call->state = RK_CALL_ROUTING;
    rk_list_init(&call->link);
    rk_list_init(&call->unarmed_link);
    rk_list_init(&call->origin_link);
    shard->call_count++;
    encode(call, request);
    rk_loop_carried(shard->loop, call->request.size);
    enum rk_status status = rk_buf_check(&call->request);
    /* More is no entry of the log. */
    if (status == RK_OK && call->is_write && call->request.size > RK_HOST_REQUEST_MAX)
        status = RK_ESIZE;
    /* A call without its deadline would never be answered. */
    if (status == RK_OK) status = rk_heap_reserve(&shard->timers, shard->call_count);
    if (status == RK_OK &&
        (call->is_write || call->is_fill || is_take || call->op == RK_OP_TOPIC_WATCH)) {
        if (request->client.size != 0 && (request->seq != 0 || !is_take)) {
            id_set(call, request->client, request->seq);
            call->first_unanswered = request->first_unanswered;
        } else {
            call->lane = lane_take(group);
            if (call->lane == NULL) status = RK_ENOMEM;
        }
        if (call->lane != NULL) {
            id_set(call, rk_slice_of(call->lane->name, call->lane->name_size),
                   ++call->lane->seq);
            call->first_unanswered = call->seq;
            call->has_node_id = true;
        }
        /* Most takes are not proposed; see takes.c. */
        if (status == RK_OK && !is_take) status = rk_call_enter(call);
    }
    if (status != RK_OK) {
        rk_call_free(call);
        return status;
    }
    *out = call;
    return RK_OK;
}

enum rk_status rk_call_enter(struct rk_call *call)
{
    struct rk_map *map = &call->group->calls;
    call->id_node.key = id_key(call);
    enum rk_status status = rk_map_insert(map, &call->id_node);
    if (status == RK_EEXIST) {
        struct rk_call *first =
            RK_CONTAINER(rk_map_find(map, id_key(call)), struct rk_call, id_node);
        call->id_node.key = RK_SLICE_EMPTY; /* only the first has one */
        call->next_same = first->next_same;
        first->next_same = call;
    } else if (status != RK_OK) {
        return status;
    }
    call->in_map = true;
    return RK_OK;
}

static void map_leave(struct rk_call *call)
{
    struct rk_map *map = &call->group->calls;
    if (!call->in_map) return;
    call->in_map = false;
    struct rk_map_node *node =
        call->id_node.key.size != 0 ? &call->id_node : rk_map_find(map, id_key(call));
    if (node == NULL) return;
    struct rk_call *first = RK_CONTAINER(node, struct rk_call, id_node);
    if (first != call) {
        while (first->next_same != call)
            first = first->next_same;
        first->next_same = call->next_same;
        return;
    }
    rk_map_remove(map, node);
    struct rk_call *next = call->next_same;
    if (next == NULL) return;
    next->id_node.key = id_key(next);
    if (rk_map_insert(map, &next->id_node) == RK_OK) return;
    /* Without memory the others are not found any more: their deadlines end them. */
    for (; next != NULL; next = next->next_same)
        next->in_map = false;
}

void rk_call_free(struct rk_call *call)
{
    struct rk_shard *shard = call->group->shard;
    if (call->in_log)
        call->group->orphan_index =
            rk_raft_last_index(call->group->raft) + call->group->batch_calls;
    rk_call_consumed(call);
    rk_call_unpark(call);
    rk_crowd_leave(call);
    map_leave(call);
    rk_call_unnumber(call);
    rk_list_remove(&call->unarmed_link);
    rk_heap_remove(&shard->timers, &call->timer);
    rk_list_remove(&call->link);
    rk_list_remove(&call->origin_link);
    if (call->lane != NULL) {
        call->lane->next_free = call->group->free_lanes;
        call->group->free_lanes = call->lane;
    }
    shard->call_count--;
    pool_put(shard, call);
}

void rk_shard_calls_free(struct rk_shard *shard)
{
    rk_heap_fini(&shard->timers); /* it marks its members */
    for (uint32_t i = 0; i < shard->call_slot_count; i++) {
        struct rk_call *call = slot_at(shard, i)->call;
        if (call == NULL) continue;
        rk_free(call->places);
        rk_buf_fini(&call->request);
        rk_free(call);
    }
    for (uint32_t i = 0; i < shard->lane_count; i++)
        rk_free(RK_ARRAY_AT(&shard->lanes, struct rk_lane *, i));
    rk_array_fini(&shard->call_slots);
    rk_array_fini(&shard->lanes);
    rk_map_fini(&shard->numbers);
    rk_crowds_free(shard);
    shard->call_slot_count = shard->lane_count = 0;
}

void rk_call_wake_at(struct rk_call *call, uint64_t boot_ms)
{
    struct rk_shard *shard = call->group->shard;
    call->wake_ms = boot_ms;
    rk_list_remove(&call->unarmed_link);
    if (rk_heap_has(&call->timer))
        rk_heap_update(&shard->timers, &call->timer);
    else {
        enum rk_status status = rk_heap_push(&shard->timers, &call->timer);
        RK_ASSERT(status == RK_OK); /* rk_call_new made room */
    }
}
