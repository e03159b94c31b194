/* pressure.h - turns the members' measurements into the levels that leaders act on. */
#ifndef RK_POLICY_PRESSURE_H
#define RK_POLICY_PRESSURE_H

#include "policy/thresholds.h"

#include <stdbool.h>
#include <stdint.h>

/* The numbers of these three are part of the peer protocol. */
enum rk_host_level { RK_LEVEL_CALM, RK_LEVEL_HIGH, RK_LEVEL_FULL };
enum rk_host_room { RK_ROOM_DISK, RK_ROOM_MEMORY, RK_ROOM_COUNT };
enum rk_host_figure {
    RK_FIGURE_MEMORY_USED,
    RK_FIGURE_MEMORY_BOUND,
    RK_FIGURE_DISK_FREE,
    RK_FIGURE_DISK_SIZE,
    RK_FIGURE_DISK_LACKS_INODES, /* 1: they limit RK_FIGURE_DISK_FREE */
    RK_FIGURE_STATE_BYTES,       /* set by the host */
    RK_FIGURE_COUNT
};

/* A member's measurements. A figure or a limit of 0 is unknown. */
struct rk_usage {
    enum rk_host_level levels[RK_ROOM_COUNT];
    uint64_t bounds[RK_ROOM_COUNT]; /* --disk-reserve-bytes and --memory-bytes */
    uint64_t figures[RK_FIGURE_COUNT];
};

/* Admission divides each of a disk's levels high and full into two steps. */
enum rk_disk_use {
    RK_DISK_FREE,
    RK_DISK_LOW,       /* the remaining space is needed for draining and snapshots */
    RK_DISK_TIGHT,     /* half of the margin is left */
    RK_DISK_FULL,      /* only the reserve is left */
    RK_DISK_EXHAUSTED, /* half of the reserve is gone too */
};

/* The member that is closest to a limit. */
struct rk_fullest {
    const char *node;
    uint64_t setting; /* see rk_usage.bounds */
    bool lacks_inodes;
};

/* The memory and disks of the members that limit writes. */
struct rk_outlook {
    uint64_t limit_bytes; /* the lowest memory limit; a very high one if none is known */
    /* The highest memory use, scaled to that limit. A level that has not ended counts as
     * the percentage at which it begins. */
    uint64_t used_bytes;
    /* The same once every member has freed what this node has freed. Evictions follow
     * this, so that they are not repeated for a member that applies them late. */
    uint64_t settled_bytes;
    enum rk_disk_use disk;
    uint64_t disk_bytes;  /* the least free space beyond the reserve; UINT64_MAX: unknown */
    uint64_t disk_margin; /* the part of that which is left when the disk becomes low */
    uint64_t disk_size;   /* of the disk with that free space */
    struct rk_fullest by_memory, by_disk;
};

static inline uint64_t rk_percent(uint64_t limit, uint64_t percent)
{
    return limit / 100 * percent;
}
static inline uint64_t rk_smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}
static inline uint64_t rk_excess(uint64_t used, uint64_t limit)
{
    return used > limit ? used - limit : 0;
}
static inline bool rk_outlook_reaches(const struct rk_outlook *outlook, uint64_t percent)
{
    return outlook->used_bytes >= rk_percent(outlook->limit_bytes, percent);
}
static inline uint64_t rk_outlook_free(const struct rk_outlook *of, uint64_t percent,
                                       uint64_t reserved)
{
    return rk_excess(rk_percent(of->limit_bytes, percent), of->used_bytes + reserved);
}

/* The memory level that follows `before`. */
enum rk_host_level rk_host_level_of(enum rk_host_level before, uint64_t used,
                                    uint64_t limit);
uint64_t rk_disk_margin(uint64_t disk_size);
/* The part of that margin which a disk without a backlog keeps beyond its next snapshot. */
static inline uint64_t rk_snapshot_margin(uint64_t disk_margin, uint64_t snapshot_bytes)
{
    return rk_smaller(disk_margin, snapshot_bytes / 2);
}
enum rk_disk_use rk_disk_use_of(const struct rk_usage *usage);
/* Adds a member. out->limit_bytes is already set, and state_bytes are this node's. */
void rk_outlook_add(struct rk_outlook *out, const char *name, const struct rk_usage *usage,
                    uint64_t state_bytes);
#endif
