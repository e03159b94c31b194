#include "state/caches/tag_floors.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/hash.h"

#include <string.h>

enum { GROWTH = 16 }; /* the allocation is a multiple of this many items */

void rk_tag_floors_fini(struct rk_tag_floors *floors)
{
    rk_free(floors->items);
    *floors = (struct rk_tag_floors){0};
}

bool rk_tag_floors_void(const struct rk_tag_floors *floors, struct rk_slice tag,
                        uint64_t index)
{
    uint64_t hash = rk_hash(tag);
    for (uint32_t i = floors->count; i-- > 0;) {
        if (floors->items[i].index <= index) return false;
        if (floors->items[i].hash == hash) return true;
    }
    return floors->count == RK_TAG_FLOORS_MAX;
}

uint64_t rk_tag_floors_highest(const struct rk_tag_floors *floors)
{
    return floors->count != 0 ? floors->items[floors->count - 1].index : 0;
}

enum rk_status rk_tag_floors_raise(struct rk_tag_floors *floors, struct rk_slice tag,
                                   uint64_t index)
{
    const struct rk_tag_floor floor = {index, rk_hash(tag)};
    uint32_t at = 0;
    RK_ASSERT(index >= rk_tag_floors_highest(floors));
    while (at < floors->count && floors->items[at].hash != floor.hash)
        at++;
    if (at == RK_TAG_FLOORS_MAX) at = 0;
    if (at == floors->count) {
        if (floors->count % GROWTH == 0) {
            struct rk_tag_floor *items =
                rk_realloc_array(floors->items, floors->count + GROWTH, sizeof(floor));
            if (items == NULL) return RK_ENOMEM;
            floors->items = items;
        }
        floors->count++;
    }
    memmove(&floors->items[at], &floors->items[at + 1],
            (floors->count - 1 - at) * sizeof(floor));
    floors->items[floors->count - 1] = floor;
    return RK_OK;
}

void rk_tag_floors_encode(struct rk_buf *out, const struct rk_tag_floors *floors)
{
    rk_buf_varint(out, floors->count);
    for (uint32_t i = 0; i < floors->count; i++) {
        rk_buf_varint(out, floors->items[i].index);
        rk_buf_u64(out, floors->items[i].hash);
    }
}

enum rk_status rk_tag_floors_decode(struct rk_tag_floors *floors, struct rk_reader *in)
{
    uint64_t count = rk_read_varint(in);
    RK_ASSERT(floors->count == 0);
    if (count > RK_TAG_FLOORS_MAX) return RK_EPROTO;
    if (count == 0) return RK_OK;
    floors->items =
        rk_calloc((count + GROWTH - 1) / GROWTH * GROWTH, sizeof(*floors->items));
    if (floors->items == NULL) return RK_ENOMEM;
    while (floors->count < count) {
        uint64_t index = rk_read_varint(in);
        if (index < rk_tag_floors_highest(floors)) return RK_EPROTO;
        floors->items[floors->count++] = (struct rk_tag_floor){index, rk_read_u64(in)};
    }
    return RK_OK;
}
