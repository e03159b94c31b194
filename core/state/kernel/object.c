#include "state/kernel/object.h"

#include "base/assert.h"
#include "state/kernel/changes.h"
#include "state/kernel/meter.h"
#include "state/kernel/snapshot.h"

enum { ID_SLOTS_MIN = 64, SPLIT_AHEAD = 2 };

static struct rk_object **bucket_at(const struct rk_machine *machine, size_t bucket)
{
    return &RK_ARRAY_AT(&machine->ids, struct rk_object *, bucket);
}

/* Linear hashing (Litwin 1980): buckets split one at a time, so no entry pays for all. */
static size_t bucket_of(const struct rk_machine *machine, uint64_t id)
{
    size_t mask = UINT64_MAX >> __builtin_clzll(machine->id_used - 1);
    size_t bucket = id & mask;
    return bucket < machine->id_used ? bucket : id & (mask >> 1);
}

static enum rk_status reserve_buckets(struct rk_machine *machine)
{
    size_t count = machine->id_used < ID_SLOTS_MIN ? ID_SLOTS_MIN : machine->id_used + 1;
    if (rk_array_reserve(&machine->ids, count, sizeof(struct rk_object *)) != RK_OK)
        return RK_ENOMEM;
    while (machine->id_used < ID_SLOTS_MIN)
        *bucket_at(machine, machine->id_used++) = NULL;
    return RK_OK;
}

/* One more bucket; it takes its share of the bucket it splits from. */
static void split_bucket(struct rk_machine *machine)
{
    size_t high = (size_t)1 << (63 - __builtin_clzll(machine->id_used));
    struct rk_object *object = *bucket_at(machine, machine->id_used - high);
    struct rk_object **stays = bucket_at(machine, machine->id_used - high);
    struct rk_object **moves = bucket_at(machine, machine->id_used);
    /* Its members are old, and long out of the processor's cache. */
    const struct rk_object *soon =
        *bucket_at(machine, machine->id_used - high + SPLIT_AHEAD);
    if (soon != NULL) __builtin_prefetch(&soon->id_next, 1);
    machine->id_used++;
    *stays = *moves = NULL;
    while (object != NULL) {
        struct rk_object *next = object->id_next;
        struct rk_object **slot = (object->id & high) != 0 ? moves : stays;
        object->id_next = *slot;
        *slot = object;
        object = next;
    }
}

/* Memory for one more object. */
static enum rk_status reserve(struct rk_machine *machine)
{
    if (reserve_buckets(machine) != RK_OK) return RK_ENOMEM;
    if (rk_heap_reserve(&machine->timers, machine->object_count + 1) != RK_OK)
        return RK_ENOMEM;
    return machine->changes.is_on ? rk_changes_reserve(machine, 1) : RK_OK;
}

enum rk_status rk_object_enter(struct rk_machine *machine, struct rk_object *object,
                               uint8_t kind, uint64_t id)
{
    RK_ASSERT((id != 0) == machine->is_restoring);
    return rk_object_insert(machine, object, kind, id);
}

enum rk_status rk_object_insert(struct rk_machine *machine, struct rk_object *object,
                                uint8_t kind, uint64_t id)
{
    if (reserve(machine) != RK_OK) return RK_ENOMEM;
    if (id == 0) id = ++machine->object_id;
    if (machine->object_count >= machine->id_used) split_bucket(machine);
    object->id = id;
    object->place = ++machine->place;
    object->kind = kind;
    size_t bucket = bucket_of(machine, id);
    object->id_next = *bucket_at(machine, bucket);
    *bucket_at(machine, bucket) = object;
    rk_list_push_back(&machine->objects, &object->link);
    machine->object_count++;
    rk_changes_note(machine, object);
    return RK_OK;
}

enum rk_status rk_object_renew(struct rk_machine *machine, struct rk_object *object)
{
    const struct rk_object old = *object;
    if (reserve(machine) != RK_OK) return RK_ENOMEM;
    rk_object_leave(machine, object);
    memset(object, 0, sizeof(*object));
    enum rk_status status = rk_object_insert(machine, object, old.kind, 0);
    RK_ASSERT(status == RK_OK);
    rk_object_count(machine, object, old.bytes);
    return RK_OK;
}

enum rk_status rk_object_touch(struct rk_machine *machine, struct rk_object *object)
{
    machine->work++;
    if (machine->snapshot.is_running) rk_snapshot_save(machine, object);
    rk_changes_note(machine, object);
    const struct rk_object_class *class = machine->classes[object->kind];
    if (class->touch != NULL) class->touch(machine, object);
    return RK_OK;
}

struct rk_object **rk_object_slot(const struct rk_machine *machine,
                                  const struct rk_object *object)
{
    struct rk_object **at = bucket_at(machine, bucket_of(machine, object->id));
    while (*at != object) {
        RK_ASSERT(*at != NULL);
        at = &(*at)->id_next;
    }
    return at;
}

void rk_object_leave(struct rk_machine *machine, struct rk_object *object)
{
    machine->work++;
    rk_heap_remove(&machine->timers, &object->timer.node);
    if (machine->snapshot.is_running) rk_snapshot_skip(machine, object);
    rk_changes_leave(machine, object);
    if (rk_meter_has(&machine->meter, object)) rk_meter_leave(machine, object);
    if (machine->defrag_cursor == &object->link) machine->defrag_cursor = object->link.prev;
    rk_list_remove(&object->link);
    *rk_object_slot(machine, object) = object->id_next;
    machine->bytes -= object->bytes;
    machine->kind_bytes[object->kind] -= object->bytes;
    machine->object_count--;
}

static struct rk_object *find(const struct rk_machine *machine, uint64_t id)
{
    if (machine->id_used == 0) return NULL;
    struct rk_object *object = *bucket_at(machine, bucket_of(machine, id));
    while (object != NULL && object->id != id)
        object = object->id_next;
    return object;
}

struct rk_object *rk_object_find(const struct rk_machine *machine, uint8_t kind,
                                 uint64_t id)
{
    struct rk_object *object = find(machine, id);
    return object != NULL && object->kind == kind ? object : NULL;
}

bool rk_object_has(const struct rk_machine *machine, uint64_t id)
{
    return find(machine, id) != NULL;
}

void rk_object_count(struct rk_machine *machine, struct rk_object *object, uint32_t bytes)
{
    machine->bytes = machine->bytes - object->bytes + bytes;
    machine->kind_bytes[object->kind] += (uint64_t)bytes - object->bytes;
    if (rk_meter_has(&machine->meter, object))
        machine->meter.accounts[object->account].bytes += (uint64_t)bytes - object->bytes;
    object->bytes = bytes;
}
