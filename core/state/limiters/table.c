/* One object per name holds the buckets of its periods, until all have refilled. */
#include "state/limiters/table.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "state/kernel/relocate.h"
#include "state/limiters.h"

/* Derived: what one access token has created. */
struct owner {
    struct rk_map_node node;
    uint64_t id;
    uint64_t bytes;
};

struct limiter {
    struct rk_object object; /* first; its timer ends when all buckets are full */
    struct rk_map_node node;
    struct owner *owner;
    struct rk_limit_bucket buckets[RK_LIMIT_PERIODS_MAX];
    uint8_t name[];
};
_Static_assert(sizeof(struct limiter) <= RK_LIMITER_BYTES, "logical bytes follow memory");

void rk_limiter_table_init(struct rk_limiter_table *table)
{
    rk_map_init(&table->by_name);
    rk_map_init(&table->owners);
}

void rk_limiter_table_fini(struct rk_limiter_table *table)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &table->owners, &cursor) {
        rk_map_remove(&table->owners, node);
        rk_free(RK_CONTAINER(node, struct owner, node));
    }
    rk_map_fini(&table->owners);
    rk_map_fini(&table->by_name);
}

static struct owner *owner_find(const struct rk_machine *machine, uint64_t id)
{
    struct rk_map_node *node =
        rk_map_find(&machine->limiters->owners, rk_slice_of(&id, sizeof(id)));
    return node != NULL ? RK_CONTAINER(node, struct owner, node) : NULL;
}

static struct owner *owner_ensure(struct rk_machine *machine, uint64_t id)
{
    struct owner *owner = owner_find(machine, id);
    if (owner != NULL) return owner;
    owner = rk_calloc(1, sizeof(*owner));
    if (owner == NULL) return NULL;
    owner->id = id;
    owner->node.key = rk_slice_of(&owner->id, sizeof(owner->id));
    if (rk_map_insert(&machine->limiters->owners, &owner->node) == RK_OK) return owner;
    rk_free(owner);
    return NULL;
}

static struct limiter *limiter_find(const struct rk_machine *machine, struct rk_slice name)
{
    struct rk_map_node *node = rk_map_find(&machine->limiters->by_name, name);
    return node != NULL ? RK_CONTAINER(node, struct limiter, node) : NULL;
}

static enum rk_status limiter_enter(struct limiter **out, struct rk_machine *machine,
                                    struct rk_slice name, struct owner *owner, uint64_t id)
{
    struct limiter *limiter =
        owner != NULL ? rk_calloc(1, sizeof(*limiter) + name.size) : NULL;
    if (limiter == NULL) return RK_ENOMEM;
    limiter->node.key = rk_slice_of(memcpy(limiter->name, name.data, name.size), name.size);
    enum rk_status status = rk_map_insert(&machine->limiters->by_name, &limiter->node);
    if (status == RK_OK) {
        status = rk_object_enter(machine, &limiter->object, RK_OBJECT_LIMITER, id);
        if (status != RK_OK) rk_map_remove(&machine->limiters->by_name, &limiter->node);
    }
    if (status != RK_OK) {
        rk_free(limiter);
        return status == RK_EEXIST ? RK_EPROTO : status;
    }
    rk_object_count(machine, &limiter->object, (uint32_t)(RK_LIMITER_BYTES + name.size));
    limiter->owner = owner;
    owner->bytes += limiter->object.bytes;
    *out = limiter;
    return RK_OK;
}

static enum rk_status limiter_due(struct rk_machine *machine, struct rk_apply *apply,
                                  struct rk_object *object)
{
    (void)apply;
    struct limiter *limiter = RK_CONTAINER(object, struct limiter, object);
    struct owner *owner = limiter->owner;
    RK_ASSERT(owner->bytes >= object->bytes);
    owner->bytes -= object->bytes;
    if (owner->bytes == 0) {
        rk_map_remove(&machine->limiters->owners, &owner->node);
        rk_free(owner);
    }
    rk_map_remove(&machine->limiters->by_name, &limiter->node);
    rk_object_leave(machine, object);
    rk_free(limiter);
    return RK_OK;
}

bool rk_rate_limit_of(struct rk_rate_limit *out, const struct rk_request *request)
{
    *out = (struct rk_rate_limit){request->rate, request->per_ms,
                                  request->burst != 0 ? request->burst : request->rate,
                                  request->cost};
    return out->rate != 0 && out->per_ms != 0 && out->cost <= out->burst &&
           request->name.size != 0 && request->name.size <= RK_NAME_MAX;
}

struct rk_periods rk_machine_periods(const struct rk_machine *machine, struct rk_slice name,
                                     uint64_t per_ms, uint64_t now)
{
    struct rk_periods periods = {.other_count = 0};
    const struct limiter *limiter =
        machine->limiters->by_name.count != 0 ? limiter_find(machine, name) : NULL;
    for (int i = 0; limiter != NULL && i < RK_LIMIT_PERIODS_MAX; i++) {
        const struct rk_limit_bucket *bucket = &limiter->buckets[i];
        if (bucket->full_ms <= now) continue;
        if (bucket->per_ms == per_ms)
            periods.bucket = *bucket;
        else
            periods.other_count++;
    }
    return periods;
}

uint64_t rk_machine_owner_limiter_bytes(const struct rk_machine *machine, uint64_t owner)
{
    const struct owner *found = owner_find(machine, owner);
    return found != NULL ? found->bytes : 0;
}

uint64_t rk_machine_limiter_bytes(const struct rk_machine *machine)
{
    return machine->kind_bytes[RK_OBJECT_LIMITER];
}

uint64_t rk_machine_limiter_count(const struct rk_machine *machine)
{
    return machine->limiters->by_name.count;
}

/* Replaces the bucket of the same period. Full buckets are dropped. */
static void limiter_store(struct rk_machine *machine, struct limiter *limiter,
                          struct rk_limit_bucket taken, uint64_t now)
{
    struct rk_limit_bucket kept[RK_LIMIT_PERIODS_MAX] = {taken};
    uint64_t full_ms = taken.full_ms;
    int count = 1;
    for (int i = 0; i < RK_LIMIT_PERIODS_MAX; i++) {
        const struct rk_limit_bucket *bucket = &limiter->buckets[i];
        if (bucket->full_ms <= now || bucket->per_ms == taken.per_ms) continue;
        RK_ASSERT(count < RK_LIMIT_PERIODS_MAX);
        kept[count++] = *bucket;
        if (full_ms < bucket->full_ms) full_ms = bucket->full_ms;
    }
    memcpy(limiter->buckets, kept, sizeof(kept));
    rk_timer_start_at(machine, &limiter->object, full_ms);
}

static enum rk_status take(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_rate_limit limit;
    struct rk_take_result result;
    /* Only a grant is stored for retries. Any other response is decided again. */
    apply->is_forgotten = true;
    struct rk_periods periods =
        rk_machine_periods(machine, request->name, request->per_ms, apply->now);
    if (!rk_rate_limit_of(&limit, request) || periods.other_count == RK_LIMIT_PERIODS_MAX)
        return rk_refuse(apply->reply, RK_ERROR(PERIODS_MAX), RK_LIMIT_PERIODS_MAX);
    bool is_taken = rk_limit_bucket_take(&result, &periods.bucket, &limit, apply->now);
    apply->reply->granted = result.is_allowed;
    apply->reply->count = result.remaining;
    apply->reply->retry_after_ms = result.retry_after_ms;
    if (!is_taken) return RK_OK;
    apply->is_forgotten = false;
    struct limiter *limiter = limiter_find(machine, request->name);
    enum rk_status status = limiter != NULL
                                ? rk_object_touch(machine, &limiter->object)
                                : limiter_enter(&limiter, machine, request->name,
                                                owner_ensure(machine, request->number), 0);
    if (status == RK_OK) limiter_store(machine, limiter, periods.bucket, apply->now);
    return status;
}

/* --- records */

static void limiter_encode(const struct rk_machine *machine, const struct rk_object *object,
                           struct rk_buf *out)
{
    (void)machine;
    const struct limiter *limiter = RK_CONTAINER_CONST(object, struct limiter, object);
    rk_buf_blob(out, limiter->node.key);
    rk_buf_varint(out, limiter->owner->id);
    for (int i = 0; i < RK_LIMIT_PERIODS_MAX && limiter->buckets[i].per_ms != 0; i++) {
        const struct rk_limit_bucket *bucket = &limiter->buckets[i];
        rk_buf_varint(out, bucket->per_ms);
        rk_buf_varint(out, bucket->used);
        rk_buf_varint(out, bucket->taken_ms);
        rk_buf_varint(out, bucket->full_ms);
    }
}

static enum rk_status limiter_restore(struct rk_machine *machine, struct rk_reader *body,
                                      uint64_t id, struct rk_object **out)
{
    struct rk_limit_bucket buckets[RK_LIMIT_PERIODS_MAX] = {{0}};
    struct rk_slice name = rk_read_blob(body);
    uint64_t owner = rk_read_varint(body);
    for (int i = 0; i < RK_LIMIT_PERIODS_MAX && rk_reader_left(body) != 0; i++) {
        buckets[i].per_ms = rk_read_varint(body);
        buckets[i].used = rk_read_varint(body);
        buckets[i].taken_ms = rk_read_varint(body);
        buckets[i].full_ms = rk_read_varint(body);
        if (buckets[i].per_ms == 0) return RK_EPROTO;
    }
    if (rk_reader_check(body, true) != RK_OK || name.size == 0 || name.size > RK_NAME_MAX)
        return RK_EPROTO;
    struct limiter *limiter;
    enum rk_status status =
        limiter_enter(&limiter, machine, name, owner_ensure(machine, owner), id);
    if (status != RK_OK) return status;
    memcpy(limiter->buckets, buckets, sizeof(buckets));
    *out = &limiter->object;
    return RK_OK;
}

static void limiter_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct limiter *from = RK_CONTAINER(object, struct limiter, object);
    struct limiter *to = rk_relocate_object(move, object);
    if (to != NULL)
        rk_relink_map(&move->machine->limiters->by_name, &to->node, &from->node);
}

const struct rk_op_handler rk_limiter_handlers[] = {
    {RK_OP_LIMIT_TAKE, take, NULL},
    {RK_OP_NONE, NULL, NULL},
};

const struct rk_object_class rk_limiter_classes[] = {
    {RK_OBJECT_LIMITER, "limiter", limiter_encode, limiter_restore, .due = limiter_due,
     .relocate = limiter_relocate},
    {0},
};
