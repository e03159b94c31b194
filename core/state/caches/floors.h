/* floors.h - inside core/state: for each of a fixed number of key hashes the highest
 * version that was removed from a cache.
 *
 * Very many caches have a few entries and live for minutes, so what takes place is what was
 * noted, not what could be. */
#ifndef RK_STATE_FLOORS_H
#define RK_STATE_FLOORS_H

#include "base/status.h"

#include <stdbool.h>
#include <stdint.h>

enum {
    RK_FLOORS = 1024,   /* places */
    RK_FLOORS_FEW = 32, /* more of them stand by place */
};

struct rk_floor {
    uint64_t index;
    uint32_t place;
};

/* All 0: nothing was noted. */
struct rk_floors {
    uint64_t *all;        /* by place; NULL: they are few */
    struct rk_floor *few; /* in no order */
    uint32_t few_count, few_room;
    bool is_used; /* something was noted, be it 0 */
};

void rk_floors_fini(struct rk_floors *floors); /* nothing is noted any more */
uint64_t rk_floors_at(const struct rk_floors *floors, uint32_t place);
uint64_t rk_floors_highest(const struct rk_floors *floors);
/* To index, unless it is there already. RK_ENOMEM: as before. */
RK_MUST_CHECK enum rk_status rk_floors_raise(struct rk_floors *floors, uint32_t place,
                                             uint64_t index);
#endif
