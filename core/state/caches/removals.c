#include "state/caches/removals.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "state/caches/caches.h"

#define TAG_BIT (UINT64_C(1) << 63)

struct removal {
    uint64_t cache_id;
    uint64_t hash;  /* of the name, with TAG_BIT for a tag */
    uint64_t floor; /* tokens from before it are void */
    uint64_t index; /* of the log entry that added it; at least `floor` */
};

/* A ring. It grows until it is full, so `first` is 0 until then. */
struct rk_removals {
    struct rk_object object; /* first */
    struct removal *items; /* owned; the capacity is `count` rounded up to a power of two */
    uint32_t first, count;
};
_Static_assert(sizeof(struct removal) <= RK_REMOVAL_BYTES &&
                   sizeof(struct rk_removals) <= RK_REMOVALS_BYTES,
               "logical bytes follow memory");

static uint64_t hash_of(enum rk_removed kind, struct rk_slice name)
{
    return kind == RK_REMOVED_TAG ? rk_hash(name) | TAG_BIT : rk_hash(name) & ~TAG_BIT;
}

static struct removal *item_at(const struct rk_removals *table, uint32_t age)
{
    return &table->items[(table->first + age) % RK_REMOVALS_MAX];
}

static enum rk_status table_enter(struct rk_machine *machine, uint64_t id)
{
    struct rk_removals *table = rk_calloc(1, sizeof(*table));
    if (table == NULL) return RK_ENOMEM;
    if (rk_object_enter(machine, &table->object, RK_OBJECT_REMOVALS, id) != RK_OK) {
        rk_free(table);
        return RK_ENOMEM;
    }
    machine->caches->removals = table;
    return RK_OK;
}

static void table_free(struct rk_object *object)
{
    struct rk_removals *table = RK_CONTAINER(object, struct rk_removals, object);
    rk_free(table->items);
    rk_free(table);
}

static enum rk_status table_append(struct rk_machine *machine, struct removal removal)
{
    struct rk_removals *table = machine->caches->removals;
    RK_ASSERT(table->count < RK_REMOVALS_MAX && table->first == 0);
    if ((table->count & (table->count - 1)) == 0) {
        struct removal *items = rk_realloc_array(
            table->items, table->count != 0 ? 2 * table->count : 1, sizeof(removal));
        if (items == NULL) return RK_ENOMEM;
        table->items = items;
    }
    table->items[table->count++] = removal;
    rk_object_count(machine, &table->object,
                    RK_REMOVALS_BYTES + table->count * RK_REMOVAL_BYTES);
    return RK_OK;
}

/* Its cache has counted the bytes of the floor when the record was added. */
static enum rk_status move_to_floor(struct rk_machine *machine,
                                    const struct removal *removal)
{
    struct rk_object *object = rk_object_find(machine, RK_OBJECT_CACHE, removal->cache_id);
    if (object == NULL || RK_MUTANT(removal_forgotten)) return RK_OK;
    struct rk_cache *cache = RK_CONTAINER(object, struct rk_cache, object);
    if (removal->floor <= cache->floor_all) return RK_OK;
    enum rk_status status = rk_object_touch(machine, object);
    if (status != RK_OK) return status;
    return rk_floors_raise((removal->hash & TAG_BIT) != 0 ? &cache->hashed_tags
                                                          : &cache->floors,
                           removal->hash % RK_FLOORS, removal->floor);
}

enum rk_status rk_removals_add(struct rk_machine *machine, const struct rk_apply *apply,
                               struct rk_cache *cache, enum rk_removed kind,
                               struct rk_slice name, uint64_t floor)
{
    const struct removal removal = {cache->object.id, hash_of(kind, name), floor,
                                    apply->index};
    RK_ASSERT(machine->version >= RK_COMPOSITION_VERSION);
    if (floor <= cache->floor_all) return RK_OK;
    if (cache->removal_floor < floor) cache->removal_floor = floor;
    if (kind == RK_REMOVED_KEY)
        cache->floors.is_used = true;
    else if (cache->invalidation_count <= RK_FLOORS_FEW)
        cache->invalidation_count++;
    rk_cache_count(machine, cache);

    struct rk_removals *table = machine->caches->removals;
    enum rk_status status =
        table != NULL ? rk_object_touch(machine, &table->object) : table_enter(machine, 0);
    if (status != RK_OK) return status;
    if (table == NULL || table->count < RK_REMOVALS_MAX)
        return table_append(machine, removal);
    status = move_to_floor(machine, item_at(table, 0));
    *item_at(table, 0) = removal;
    table->first = (table->first + 1) % RK_REMOVALS_MAX;
    return status;
}

bool rk_removals_void(const struct rk_machine *machine, const struct rk_cache *cache,
                      enum rk_removed kind, struct rk_slice name, uint64_t index)
{
    const struct rk_removals *table = machine->caches->removals;
    if (cache->removal_floor <= index) return false;
    uint64_t hash = hash_of(kind, name);
    if (rk_floors_at(kind == RK_REMOVED_TAG ? &cache->hashed_tags : &cache->floors,
                     hash % RK_FLOORS) > index)
        return true;
    for (uint32_t age = table != NULL ? table->count : 0; age-- > 0;) {
        const struct removal *removal = item_at(table, age);
        if (removal->index <= index) break;
        if (removal->hash == hash && removal->cache_id == cache->object.id &&
            removal->floor > index)
            return true;
    }
    return false;
}

uint32_t rk_removals_tag_bytes(const struct rk_cache *cache)
{
    return cache->invalidation_count > RK_FLOORS_FEW
               ? RK_FLOORS * (uint32_t)sizeof(uint64_t)
               : cache->invalidation_count * (uint32_t)sizeof(struct rk_floor);
}

enum rk_status rk_removals_clear(struct rk_machine *machine)
{
    struct rk_removals *table = machine->caches->removals;
    if (table == NULL) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &table->object);
    if (status != RK_OK) return status;
    rk_object_leave(machine, &table->object);
    table_free(&table->object);
    machine->caches->removals = NULL;
    return RK_OK;
}

/* This voids the running fills of such a cache once. */
enum rk_status rk_removals_begin(struct rk_machine *machine)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &machine->caches->by_name, &cursor) {
        struct rk_cache *cache = RK_CONTAINER(node, struct rk_cache, node);
        uint64_t floor = rk_tag_floors_highest(&cache->tag_floors);
        if (floor == 0) continue;
        enum rk_status status = rk_object_touch(machine, &cache->object);
        if (status != RK_OK) return status;
        if (cache->floor_all < floor) cache->floor_all = floor;
        rk_tag_floors_fini(&cache->tag_floors);
        rk_cache_count(machine, cache);
    }
    return RK_OK;
}

static void table_encode(const struct rk_machine *machine, const struct rk_object *object,
                         struct rk_buf *out)
{
    const struct rk_removals *table =
        RK_CONTAINER_CONST(object, struct rk_removals, object);
    (void)machine;
    rk_buf_varint(out, table->count);
    for (uint32_t age = 0; age < table->count; age++) {
        const struct removal *removal = item_at(table, age);
        rk_buf_varint(out, removal->cache_id);
        rk_buf_u64(out, removal->hash);
        rk_buf_varint(out, removal->floor);
        rk_buf_varint(out, removal->index);
    }
}

static enum rk_status table_restore(struct rk_machine *machine, struct rk_reader *body,
                                    uint64_t id, struct rk_object **out)
{
    uint64_t count = rk_read_varint(body), last = 0;
    if (machine->caches->removals != NULL || count == 0 || count > RK_REMOVALS_MAX)
        return RK_EPROTO;
    enum rk_status status = table_enter(machine, id);
    if (status != RK_OK) return status;
    *out = &machine->caches->removals->object;
    for (; status == RK_OK && count > 0; count--) {
        struct removal removal = {.cache_id = rk_read_varint(body)};
        removal.hash = rk_read_u64(body);
        removal.floor = rk_read_varint(body);
        removal.index = rk_read_varint(body);
        status = removal.index >= last ? table_append(machine, removal) : RK_EPROTO;
        last = removal.index;
    }
    return status == RK_OK ? rk_reader_check(body, true) : status;
}

const struct rk_object_class rk_removals_classes[] = {
    {RK_OBJECT_REMOVALS, "removals", table_encode, table_restore, .free = table_free},
    {0},
};
