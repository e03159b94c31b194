#include "state/caches/prefix_floors.h"

#include "api/request.h"
#include "base/alloc.h"
#include "base/assert.h"

#include <string.h>

enum { HEADER_SIZE = 10 };

struct floor {
    uint64_t index;
    struct rk_slice prefix;
};

/* The decoded table, with space for one new record. */
struct table {
    struct floor floors[RK_PREFIX_FLOORS_MAX + 1];
    uint32_t count;
    size_t size; /* when it is encoded */
};

void rk_prefix_floors_fini(struct rk_prefix_floors *floors)
{
    rk_free(floors->records);
    *floors = (struct rk_prefix_floors){0};
}

static void reader_init(struct rk_reader *in, const struct rk_prefix_floors *floors)
{
    rk_reader_init(in, rk_slice_of(floors->records, floors->size));
}

static bool floor_read(struct floor *out, struct rk_reader *in)
{
    if (rk_reader_left(in) == 0) return false;
    out->index = rk_read_u64(in);
    out->prefix = rk_read_bytes(in, rk_read_u16(in));
    return !in->is_failed;
}

uint64_t rk_prefix_floors_at(const struct rk_prefix_floors *floors, struct rk_slice key)
{
    struct rk_reader in;
    uint64_t index = 0;
    reader_init(&in, floors);
    for (struct floor floor; floor_read(&floor, &in);)
        if (rk_slice_has_prefix(key, floor.prefix)) index = floor.index;
    return index;
}

uint64_t rk_prefix_floors_highest(const struct rk_prefix_floors *floors)
{
    struct rk_reader in;
    uint64_t index = 0;
    reader_init(&in, floors);
    for (struct floor floor; floor_read(&floor, &in);)
        index = floor.index;
    return index;
}

/* Inserts a floor before position `at`, and removes the older ones that it covers. */
static void table_insert(struct table *table, uint32_t at, struct floor floor)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < at; i++) {
        if (rk_slice_has_prefix(table->floors[i].prefix, floor.prefix))
            table->size -= HEADER_SIZE + table->floors[i].prefix.size;
        else
            table->floors[kept++] = table->floors[i];
    }
    memmove(&table->floors[kept + 1], &table->floors[at],
            (table->count - at) * sizeof(floor));
    table->floors[kept] = floor;
    table->count = kept + 1 + (table->count - at);
    table->size += HEADER_SIZE + floor.prefix.size;
}

static size_t common_size(struct rk_slice a, struct rk_slice b)
{
    size_t size = 0;
    while (size < a.size && size < b.size && a.data[size] == b.data[size])
        size++;
    return size;
}

/* Merges the two most similar prefixes of the older half, and of several such pairs the
 * oldest. Keys of a family that is never invalidated thus keep their floor. */
static void table_shrink(struct table *table)
{
    uint32_t newer = 1;
    size_t longest = 0;
    RK_ASSERT(table->count >= 4);
    for (uint32_t i = 1; i < table->count / 2; i++) {
        for (uint32_t k = 0; k < i; k++) {
            size_t size = common_size(table->floors[i].prefix, table->floors[k].prefix);
            if (size <= longest) continue;
            longest = size;
            newer = i;
        }
    }
    struct floor merged = table->floors[newer];
    merged.prefix.size = longest;
    table_insert(table, newer + 1, merged);
}

enum rk_status rk_prefix_floors_raise(struct rk_prefix_floors *floors,
                                      struct rk_slice prefix, uint64_t index)
{
    struct table table = {.size = floors->size};
    struct rk_reader in;
    RK_ASSERT(prefix.size <= RK_NAME_MAX);
    reader_init(&in, floors);
    while (floor_read(&table.floors[table.count], &in))
        table.count++;
    table_insert(&table, table.count, (struct floor){index, prefix});
    while (table.count > RK_PREFIX_FLOORS_MAX || table.size > RK_PREFIX_FLOORS_SIZE_MAX)
        table_shrink(&table);

    uint8_t *records = rk_malloc(table.size), *at = records;
    if (records == NULL) return RK_ENOMEM;
    for (uint32_t i = 0; i < table.count; i++) {
        const struct floor *floor = &table.floors[i];
        rk_put_u64(at, floor->index);
        rk_put_u16(at + 8, (uint16_t)floor->prefix.size);
        if (floor->prefix.size != 0)
            memcpy(at + HEADER_SIZE, floor->prefix.data, floor->prefix.size);
        at += HEADER_SIZE + floor->prefix.size;
    }
    RK_ASSERT(at == records + table.size);
    rk_free(floors->records);
    *floors = (struct rk_prefix_floors){records, (uint32_t)table.size};
    return RK_OK;
}

enum rk_status rk_prefix_floors_restore(struct rk_prefix_floors *floors,
                                        struct rk_slice records)
{
    struct rk_reader in;
    uint64_t last = 0;
    uint32_t count = 0;
    RK_ASSERT(floors->size == 0);
    rk_reader_init(&in, records);
    for (struct floor floor; floor_read(&floor, &in); count++) {
        if (floor.index <= last || floor.prefix.size > RK_NAME_MAX) return RK_EPROTO;
        last = floor.index;
    }
    if (in.is_failed || count == 0 || count > RK_PREFIX_FLOORS_MAX ||
        records.size > RK_PREFIX_FLOORS_SIZE_MAX)
        return RK_EPROTO;
    floors->records = rk_memdup(records.data, records.size);
    if (floors->records == NULL) return RK_ENOMEM;
    floors->size = (uint32_t)records.size;
    return RK_OK;
}
