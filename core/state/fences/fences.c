#include "state/fences/fences.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/mutant.h"
#include "state/kernel/relocate.h"

enum { FENCE_BYTES = 224 }; /* logical bytes beside the name: machine version 1 */

struct rk_fence {
    struct rk_object object;
    struct rk_map_node node;
    struct rk_heap_node use; /* in fences->by_use */
    uint64_t used_ms;        /* group time; 0: not since machine version 2 */
    uint64_t highest;
    size_t name_size;
    uint8_t name[];
};

static struct rk_fence *fence_of_node(struct rk_map_node *node)
{
    return RK_CONTAINER(node, struct rk_fence, node);
}

static struct rk_fence *fence_of_object(struct rk_object *object)
{
    return RK_CONTAINER(object, struct rk_fence, object);
}

/* A total order: what goes first is the same on every node. */
static bool use_before(const struct rk_heap_node *a, const struct rk_heap_node *b)
{
    const struct rk_fence *left = RK_CONTAINER_CONST(a, struct rk_fence, use);
    const struct rk_fence *right = RK_CONTAINER_CONST(b, struct rk_fence, use);
    if (left->used_ms != right->used_ms) return left->used_ms < right->used_ms;
    return left->object.id < right->object.id;
}

void rk_fences_init(struct rk_fences *fences)
{
    rk_map_init(&fences->by_name);
    rk_heap_init(&fences->by_use, use_before);
}

void rk_fences_fini(struct rk_fences *fences)
{
    rk_map_fini(&fences->by_name);
    rk_array_fini(&fences->by_use.nodes); /* its members are gone already */
}

/* Area, place, whether the fence name was given, and the fence name or key. */
static enum rk_status name_build(struct rk_slice *out, struct rk_arena *arena,
                                 enum rk_fence_area area, bool is_named,
                                 struct rk_slice place, struct rk_slice last)
{
    size_t size = 2 + 4 + place.size + last.size;
    uint8_t *name = rk_arena_alloc(arena, size);
    if (name == NULL) return RK_ENOMEM;
    name[0] = (uint8_t)area;
    name[1] = is_named;
    rk_put_u32(name + 2, (uint32_t)place.size);
    if (place.size != 0) memcpy(name + 6, place.data, place.size);
    if (last.size != 0) memcpy(name + 6 + place.size, last.data, last.size);
    *out = rk_slice_of(name, size);
    return RK_OK;
}

static enum rk_status name_of(struct rk_slice *out, struct rk_arena *arena,
                              const struct rk_request *request, enum rk_fence_area area,
                              struct rk_slice place, struct rk_slice key)
{
    bool is_named = RK_HAS(request, FENCE_NAME);
    return name_build(out, arena, area, is_named, place,
                      is_named ? request->fence_name : key);
}

static struct rk_fence *fence_find(const struct rk_machine *machine, struct rk_slice name)
{
    struct rk_map_node *node = rk_map_find(&machine->fences->by_name, name);
    return node != NULL ? fence_of_node(node) : NULL;
}

/* One that was forgotten may have been the successor of who comes now. */
static enum rk_status check_unknown(struct rk_machine *machine, struct rk_apply *apply,
                                    bool *is_passed)
{
    uint64_t fence = apply->request->fence, floor = machine->fence_floor;
    if (machine->version < 2) {
        if (machine->fences->by_name.count < RK_FENCES_MAX) return RK_OK;
        *is_passed = false;
        return rk_refuse(apply->reply, RK_ERROR(FENCES_MAX), RK_FENCES_MAX);
    }
    if (fence >= floor || apply->command->is_held || RK_MUTANT(fence_floor_ignored))
        return RK_OK;
    *is_passed = false;
    apply->reply->fence = floor;
    return rk_refuse(apply->reply, RK_ERROR(BELOW_FLOOR), (unsigned long long)fence,
                     (unsigned long long)floor);
}

enum rk_status rk_fence_check(struct rk_machine *machine, struct rk_apply *apply,
                              enum rk_fence_area area, struct rk_slice place,
                              struct rk_slice key, bool *is_passed)
{
    *is_passed = true;
    if (!RK_HAS(apply->request, FENCE)) return RK_OK;
    struct rk_slice name;
    enum rk_status status = name_of(&name, apply->arena, apply->request, area, place, key);
    if (status != RK_OK) return status;
    const struct rk_fence *fence = fence_find(machine, name);
    if (fence == NULL) return check_unknown(machine, apply, is_passed);
    if (apply->request->fence >= fence->highest) return RK_OK;
    *is_passed = false;
    apply->reply->fence = fence->highest;
    return rk_refuse(apply->reply, RK_ERROR(STALE_FENCE),
                     (unsigned long long)apply->request->fence,
                     (unsigned long long)fence->highest);
}

static enum rk_status fence_enter(struct rk_machine *machine, struct rk_slice name,
                                  uint64_t id, struct rk_fence **out)
{
    struct rk_fence *fence = rk_calloc(1, sizeof(*fence) + name.size);
    if (fence == NULL) return RK_ENOMEM;
    memcpy(fence->name, name.data, name.size);
    fence->name_size = name.size;
    fence->node.key = rk_slice_of(fence->name, name.size);
    enum rk_status status = rk_map_insert(&machine->fences->by_name, &fence->node);
    if (status != RK_OK) {
        rk_free(fence);
        return status == RK_EEXIST ? RK_EPROTO : status;
    }
    status = rk_object_enter(machine, &fence->object, RK_OBJECT_FENCE, id);
    if (status != RK_OK) {
        rk_map_remove(&machine->fences->by_name, &fence->node);
        rk_free(fence);
        return status;
    }
    rk_object_count(machine, &fence->object, (uint32_t)(FENCE_BYTES + name.size));
    machine->fences->bytes += fence->object.bytes;
    *out = fence;
    return RK_OK;
}

static void fence_raise(struct rk_machine *machine, struct rk_fence *fence, uint64_t token)
{
    struct rk_fences *fences = machine->fences;
    if (token > fence->highest) fence->highest = token;
    if (token > fences->ceiling) fences->ceiling = token;
}

static void fence_forget(struct rk_machine *machine, struct rk_fence *fence)
{
    struct rk_fences *fences = machine->fences;
    if (machine->version >= 2 && machine->fence_floor < fence->highest)
        machine->fence_floor = fence->highest;
    rk_heap_remove(&fences->by_use, &fence->use);
    fences->bytes -= fence->object.bytes;
    rk_map_remove(&fences->by_name, &fence->node);
    rk_object_leave(machine, &fence->object);
    rk_free(fence);
}

static enum rk_status fence_use(struct rk_machine *machine, struct rk_fence *fence,
                                uint64_t now)
{
    struct rk_fences *fences = machine->fences;
    if (machine->version < 2) {
        rk_timer_start(machine, &fence->object, now, RK_FENCE_IDLE_MS);
        return RK_OK;
    }
    /* By group time: the floor stands in for what goes early because that leapt, and no
     * change of leader keeps it longer. */
    rk_timer_start_at(machine, &fence->object, now + RK_FENCE_IDLE_MS);
    fence->used_ms = now;
    if (!rk_heap_has(&fence->use)) return rk_heap_push(&fences->by_use, &fence->use);
    rk_heap_update(&fences->by_use, &fence->use);
    return RK_OK;
}

bool rk_fences_can_give(const struct rk_machine *machine, uint64_t now)
{
    struct rk_heap_node *top = rk_heap_top(&machine->fences->by_use);
    return top != NULL &&
           RK_CONTAINER(top, struct rk_fence, use)->used_ms + RK_FENCE_LEAST_MS <= now;
}

/* Whether the write's name is remembered and cannot be forgotten for now. */
static bool is_name_recent(const struct rk_machine *machine,
                           const struct rk_request *request, uint64_t now,
                           struct rk_arena *arena)
{
    struct rk_slice name;
    enum rk_status status = request->op == RK_OP_CACHE_PUT
                                ? name_of(&name, arena, request, RK_FENCE_CACHE,
                                          rk_cache_name_of(request), request->key)
                                : name_of(&name, arena, request, RK_FENCE_TOPIC,
                                          request->topic, RK_SLICE_EMPTY);
    const struct rk_fence *fence = status == RK_OK ? fence_find(machine, name) : NULL;
    return fence != NULL && fence->used_ms + RK_FENCE_LEAST_MS > now;
}

enum rk_floor_risk rk_machine_floor_risk(const struct rk_machine *machine, uint64_t fence,
                                         struct rk_slice request, uint64_t now,
                                         struct rk_arena *arena)
{
    struct rk_request decoded;
    bool is_below = fence < machine->fence_floor;
    if (!is_below &&
        (fence >= machine->fences->ceiling || !rk_fences_can_give(machine, now)))
        return RK_FLOOR_CLEAR;
    if (rk_request_decode(&decoded, request, arena) == RK_OK &&
        is_name_recent(machine, &decoded, now, arena))
        return RK_FLOOR_CLEAR;
    return is_below ? RK_FLOOR_BELOW : RK_FLOOR_MAY_RISE;
}

enum rk_status rk_fences_give(struct rk_machine *machine, uint64_t now, uint64_t room,
                              uint32_t *steps)
{
    struct rk_fences *fences = machine->fences;
    for (; fences->bytes > room && *steps > 0 && rk_fences_can_give(machine, now);
         (*steps)--) {
        struct rk_fence *fence =
            RK_CONTAINER(rk_heap_top(&fences->by_use), struct rk_fence, use);
        enum rk_status status = rk_object_touch(machine, &fence->object);
        if (status != RK_OK) return status;
        fence_forget(machine, fence);
    }
    return RK_OK;
}

enum rk_status rk_fence_note(struct rk_machine *machine, struct rk_apply *apply,
                             enum rk_fence_area area, struct rk_slice place,
                             struct rk_slice key)
{
    if (!RK_HAS(apply->request, FENCE)) return RK_OK;
    struct rk_slice name;
    enum rk_status status = name_of(&name, apply->arena, apply->request, area, place, key);
    if (status != RK_OK) return status;
    struct rk_fence *fence = fence_find(machine, name);
    status = fence == NULL ? fence_enter(machine, name, 0, &fence)
                           : rk_object_touch(machine, &fence->object);
    if (status != RK_OK) return status;
    fence_raise(machine, fence, apply->request->fence);
    status = fence_use(machine, fence, apply->now);
    uint32_t steps = 2; /* for one that came */
    return status == RK_OK ? rk_fences_give(machine, apply->now, RK_FENCES_ROOM, &steps)
                           : status;
}

enum rk_status rk_fence_fill(struct rk_machine *machine, enum rk_fence_area area,
                             bool is_named, struct rk_slice place, struct rk_slice key,
                             uint64_t highest)
{
    struct rk_slice name;
    rk_arena_reset(&machine->arena);
    enum rk_status status = name_build(&name, &machine->arena, area, is_named, place, key);
    if (status != RK_OK) return status;
    struct rk_fence *fence = fence_find(machine, name);
    if (fence == NULL) status = fence_enter(machine, name, 0, &fence);
    if (status != RK_OK) return status;
    fence_raise(machine, fence, highest);
    return fence_use(machine, fence, machine->time_ms);
}

struct rk_slice rk_fence_name(const struct rk_fence *fence)
{
    return rk_slice_of(fence->name, fence->name_size);
}

struct rk_slice rk_fence_subject(const struct rk_fence *fence, struct rk_slice *cache)
{
    struct rk_reader name;
    rk_reader_init(&name, rk_fence_name(fence));
    uint8_t area = rk_read_u8(&name);
    (void)rk_read_u8(&name);
    struct rk_slice place = rk_read_bytes(&name, rk_read_u32(&name));
    *cache = area == RK_FENCE_CACHE ? place : RK_SLICE_EMPTY;
    return area == RK_FENCE_CACHE ? rk_read_bytes(&name, rk_reader_left(&name)) : place;
}

uint64_t rk_fence_highest(const struct rk_fence *fence)
{
    return fence->highest;
}

static void fence_encode(const struct rk_machine *machine, const struct rk_object *object,
                         struct rk_buf *out)
{
    (void)machine;
    const struct rk_fence *fence = (const void *)object;
    rk_buf_blob(out, rk_slice_of(fence->name, fence->name_size));
    rk_buf_varint(out, fence->highest);
    if (fence->used_ms != 0) rk_buf_varint(out, fence->used_ms);
}

static enum rk_status fence_restore(struct rk_machine *machine, struct rk_reader *body,
                                    uint64_t id, struct rk_object **out)
{
    struct rk_slice name = rk_read_blob(body);
    uint64_t highest = rk_read_varint(body);
    bool has_use = rk_reader_left(body) != 0; /* since machine version 2 */
    uint64_t used_ms = has_use ? rk_read_varint(body) : 0;
    enum rk_status status = rk_reader_check(body, true);
    if (status != RK_OK) return status;
    if (name.size == 0 || has_use != (used_ms != 0)) return RK_EPROTO;
    struct rk_fence *fence;
    status = fence_enter(machine, name, id, &fence);
    if (status != RK_OK) return status;
    fence_raise(machine, fence, highest);
    fence->used_ms = used_ms;
    *out = &fence->object;
    return has_use ? rk_heap_push(&machine->fences->by_use, &fence->use) : RK_OK;
}

static enum rk_status fence_due(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_object *object)
{
    (void)apply;
    fence_forget(machine, fence_of_object(object));
    return RK_OK;
}

static void fence_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_fence *from = RK_CONTAINER(object, struct rk_fence, object);
    struct rk_fence *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_map(&move->machine->fences->by_name, &to->node, &from->node);
    rk_relink_heap(&move->machine->fences->by_use, &to->use, &from->use);
}

const struct rk_object_class rk_fence_classes[] = {
    {RK_OBJECT_FENCE, "fence", fence_encode, fence_restore, .due = fence_due,
     .relocate = fence_relocate},
    {0},
};
