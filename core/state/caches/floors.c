#include "state/caches/floors.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <string.h>

enum { ROOM_FIRST = 2 };

void rk_floors_fini(struct rk_floors *floors)
{
    rk_free(floors->all);
    rk_free(floors->few);
    memset(floors, 0, sizeof(*floors));
}

static struct rk_floor *find(const struct rk_floors *floors, uint32_t place)
{
    for (uint32_t i = 0; i < floors->few_count; i++)
        if (floors->few[i].place == place) return &floors->few[i];
    return NULL;
}

uint64_t rk_floors_at(const struct rk_floors *floors, uint32_t place)
{
    RK_ASSERT(place < RK_FLOORS);
    if (floors->all != NULL) return floors->all[place];
    const struct rk_floor *floor = find(floors, place);
    return floor != NULL ? floor->index : 0;
}

uint64_t rk_floors_highest(const struct rk_floors *floors)
{
    uint64_t highest = 0;
    for (uint32_t i = 0; i < floors->few_count; i++)
        if (floors->few[i].index > highest) highest = floors->few[i].index;
    for (uint32_t i = 0; floors->all != NULL && i < RK_FLOORS; i++)
        if (floors->all[i] > highest) highest = floors->all[i];
    return highest;
}

static enum rk_status spread(struct rk_floors *floors)
{
    uint64_t *all = rk_calloc(RK_FLOORS, sizeof(*all));
    if (all == NULL) return RK_ENOMEM;
    for (uint32_t i = 0; i < floors->few_count; i++)
        all[floors->few[i].place] = floors->few[i].index;
    rk_free(floors->few);
    floors->few = NULL;
    floors->few_count = floors->few_room = 0;
    floors->all = all;
    return RK_OK;
}

static enum rk_status grow(struct rk_floors *floors)
{
    uint32_t room = floors->few_room == 0 ? ROOM_FIRST : 2 * floors->few_room;
    struct rk_floor *few = rk_realloc_array(floors->few, room, sizeof(*few));
    if (few == NULL) return RK_ENOMEM;
    floors->few = few;
    floors->few_room = room;
    return RK_OK;
}

enum rk_status rk_floors_raise(struct rk_floors *floors, uint32_t place, uint64_t index)
{
    RK_ASSERT(place < RK_FLOORS);
    struct rk_floor *floor = find(floors, place);
    enum rk_status status = RK_OK;
    if (floor == NULL && floors->all == NULL && floors->few_count == floors->few_room)
        status = floors->few_count == RK_FLOORS_FEW ? spread(floors) : grow(floors);
    if (status != RK_OK) return status;
    floors->is_used = true;
    if (floors->all != NULL) {
        if (floors->all[place] < index) floors->all[place] = index;
    } else if (floor == NULL) {
        floors->few[floors->few_count++] = (struct rk_floor){index, place};
    } else if (floor->index < index) {
        floor->index = index;
    }
    return RK_OK;
}
