#include "policy/pressure.h"

#include "base/assert.h"
#include "base/mutant.h"

_Static_assert(RK_PAST_EVICTING < RK_HIGH - RK_HYSTERESIS, "evictions end the level high");
_Static_assert(RK_FULL - RK_HYSTERESIS > RK_HIGH, "the levels end in order");

enum rk_host_level rk_host_level_of(enum rk_host_level before, uint64_t used,
                                    uint64_t limit)
{
    uint64_t full = before >= RK_LEVEL_FULL ? RK_FULL - RK_HYSTERESIS : RK_FULL;
    uint64_t high = before >= RK_LEVEL_HIGH ? RK_HIGH - RK_HYSTERESIS : RK_HIGH;
    if (used >= rk_percent(limit, full)) return RK_LEVEL_FULL;
    return used >= rk_percent(limit, high) ? RK_LEVEL_HIGH : RK_LEVEL_CALM;
}

uint64_t rk_disk_margin(uint64_t disk_size)
{
    return rk_smaller(disk_size / RK_DISK_MARGIN_DIVISOR, RK_DISK_MARGIN_MAX);
}

enum rk_disk_use rk_disk_use_of(const struct rk_usage *usage)
{
    uint64_t free_bytes = usage->figures[RK_FIGURE_DISK_FREE];
    uint64_t reserve = usage->bounds[RK_ROOM_DISK];
    uint64_t margin = rk_disk_margin(usage->figures[RK_FIGURE_DISK_SIZE]);
    if (usage->levels[RK_ROOM_DISK] == RK_LEVEL_CALM) return RK_DISK_FREE;
    if (usage->levels[RK_ROOM_DISK] == RK_LEVEL_FULL)
        return free_bytes > reserve / 2 ? RK_DISK_FULL : RK_DISK_EXHAUSTED;
    if (free_bytes <= reserve) return RK_DISK_FULL;
    return free_bytes - reserve < margin / 2 ? RK_DISK_TIGHT : RK_DISK_LOW;
}

static uint64_t scaled_use(const struct rk_usage *usage, uint64_t limit)
{
    static const uint8_t floors[] = {[RK_LEVEL_HIGH] = RK_HIGH, [RK_LEVEL_FULL] = RK_FULL};
    uint64_t floor = rk_percent(limit, floors[usage->levels[RK_ROOM_MEMORY]]);
    uint64_t own = usage->figures[RK_FIGURE_MEMORY_BOUND];
    if (own == 0 || own == UINT64_MAX) return floor;
    RK_ASSERT(own >= limit);
    uint64_t used = (uint64_t)((double)usage->figures[RK_FIGURE_MEMORY_USED] *
                               ((double)limit / (double)own));
    return used > floor ? used : floor;
}

void rk_outlook_add(struct rk_outlook *out, const char *name, const struct rk_usage *usage,
                    uint64_t state_bytes)
{
    const uint64_t *figures = usage->figures, *bounds = usage->bounds;
    uint64_t used = scaled_use(usage, out->limit_bytes);
    uint64_t freed = rk_excess(figures[RK_FIGURE_STATE_BYTES], state_bytes);
    uint64_t settled = RK_MUTANT(evictions_repeated) ? used : rk_excess(used, freed);
    if (settled > out->settled_bytes) out->settled_bytes = settled;
    if (used > out->used_bytes) {
        out->used_bytes = used;
        out->by_memory = (struct rk_fullest){name, bounds[RK_ROOM_MEMORY], false};
        if (bounds[RK_ROOM_MEMORY] == 0)
            out->by_memory.setting = figures[RK_FIGURE_MEMORY_BOUND];
    }
    RK_ASSERT(out->settled_bytes <= out->used_bytes);

    enum rk_disk_use disk = rk_disk_use_of(usage);
    uint64_t disk_bytes = rk_excess(figures[RK_FIGURE_DISK_FREE], bounds[RK_ROOM_DISK]);
    bool has_least = figures[RK_FIGURE_DISK_SIZE] != 0 && disk_bytes < out->disk_bytes;
    if (disk > out->disk || (disk == out->disk && has_least)) {
        out->disk = disk;
        out->by_disk = (struct rk_fullest){name, bounds[RK_ROOM_DISK],
                                           figures[RK_FIGURE_DISK_LACKS_INODES] != 0};
    }
    if (!has_least) return;
    out->disk_bytes = disk_bytes;
    out->disk_size = figures[RK_FIGURE_DISK_SIZE];
    /* The log has a margin too. */
    out->disk_margin = 2 * rk_disk_margin(figures[RK_FIGURE_DISK_SIZE]);
}
