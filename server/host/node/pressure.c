#include "host/node/node_internal.h"

#include "base/mutant.h"

#include <inttypes.h>
#include <stdio.h>

/* Memory and disk that fill. Every member has to hold what a leader takes, so the fullest
 * one that is up decides: were it ignored, it would end, and soon after it the others,
 * which hold the same. Nobody waits for one that is down. */

enum {
    HIGH_PERCENT = 80, /* of a bound; what is free above is for replay, snapshots, output */
    FULL_PERCENT = 90,
    REST_PERCENT = 5,    /* below its beginning a level ends */
    NOTIFY_PERCENT = 50, /* from which the members learn of each change in memory use */
    TIGHT_SHARE = 16,    /* of a disk: half of the margin in backlog/space.c */
    TIGHT_MAX = 128 << 20,
    LOW_TIGHTS = 4, /* that margin, and as much again for the log to grow */
    LEVEL_BITS = 2,
    LEVEL_MASK = (1 << LEVEL_BITS) - 1,
};

static uint64_t share(uint64_t bound, uint64_t percent)
{
    return bound / 100 * percent;
}

enum rk_host_level rk_host_level_of(enum rk_host_level before, uint64_t used,
                                    uint64_t bound)
{
    uint64_t full = FULL_PERCENT, high = HIGH_PERCENT;
    if (before >= RK_LEVEL_FULL) full -= REST_PERCENT;
    if (before >= RK_LEVEL_HIGH) high -= REST_PERCENT;
    if (used >= share(bound, full)) return RK_LEVEL_FULL;
    return used >= share(bound, high) ? RK_LEVEL_HIGH : RK_LEVEL_CALM;
}

static uint64_t percent_of(const struct rk_member *member)
{
    uint64_t hundredth = member->figures[RK_FIGURE_MEMORY_BOUND] / 100;
    return hundredth != 0 ? member->figures[RK_FIGURE_MEMORY_USED] / hundredth : 0;
}

static uint64_t memory_limit(const struct rk_node *node)
{
    uint64_t lowest = UINT64_C(1) << 50;
    for (uint32_t i = 0; i < node->member_count; i++) {
        uint64_t limit = node->members[i]->figures[RK_FIGURE_MEMORY_BOUND];
        if (limit != 0 && limit < lowest && rk_member_limits_writes(node, node->members[i]))
            lowest = limit;
    }
    return lowest;
}

static uint64_t memory_use(const struct rk_member *member, uint64_t limit)
{
    static const uint8_t floors[] = {
        [RK_LEVEL_HIGH] = HIGH_PERCENT, [RK_LEVEL_FULL] = FULL_PERCENT};
    uint64_t floor = share(limit, floors[member->levels[RK_ROOM_MEMORY]]);
    uint64_t own = member->figures[RK_FIGURE_MEMORY_BOUND];
    if (own < limit || own == UINT64_MAX) return floor;
    uint64_t used = (uint64_t)((double)member->figures[RK_FIGURE_MEMORY_USED] *
                               ((double)limit / (double)own));
    return used > floor ? used : floor;
}

static uint64_t memory_setting(const struct rk_member *member)
{
    uint64_t configured = member->bounds[RK_ROOM_MEMORY];
    return configured != 0 ? configured : member->figures[RK_FIGURE_MEMORY_BOUND];
}

static uint64_t tight_bytes(const struct rk_member *member)
{
    uint64_t bytes = member->figures[RK_FIGURE_DISK_SIZE] / TIGHT_SHARE;
    return bytes < TIGHT_MAX ? bytes : TIGHT_MAX;
}

static enum rk_disk_use disk_use(const struct rk_member *member)
{
    uint64_t free_bytes = member->figures[RK_FIGURE_DISK_FREE];
    uint64_t reserve = member->bounds[RK_ROOM_DISK];
    if (member->levels[RK_ROOM_DISK] == RK_LEVEL_CALM) return RK_DISK_FREE;
    if (member->levels[RK_ROOM_DISK] == RK_LEVEL_FULL)
        return free_bytes > reserve / 2 ? RK_DISK_FULL : RK_DISK_EXHAUSTED;
    if (free_bytes <= reserve) return RK_DISK_FULL;
    return free_bytes - reserve < tight_bytes(member) ? RK_DISK_TIGHT : RK_DISK_LOW;
}

static uint64_t disk_bytes(const struct rk_member *member)
{
    uint64_t free_bytes = member->figures[RK_FIGURE_DISK_FREE];
    uint64_t reserve = member->bounds[RK_ROOM_DISK];
    if (member->figures[RK_FIGURE_DISK_SIZE] == 0) return UINT64_MAX;
    return free_bytes > reserve ? free_bytes - reserve : 0;
}

struct rk_outlook rk_node_outlook(const struct rk_node *node)
{
    struct rk_outlook out = {.limit_bytes = memory_limit(node),
                             .disk_bytes = UINT64_MAX,
                             .by_memory = {node->loop->name, 0},
                             .by_disk = {node->loop->name, 0}};
    for (uint32_t i = 0; i < node->member_count && !RK_MUTANT(full_ignored); i++) {
        const struct rk_member *member = node->members[i];
        uint64_t used = memory_use(member, out.limit_bytes);
        if (used > out.used_bytes && rk_member_limits_writes(node, member)) {
            out.used_bytes = used;
            out.by_memory = (struct rk_fullest){member->name, memory_setting(member)};
        }
        if (!rk_member_limits_writes(node, member)) continue;
        bool has_least = disk_bytes(member) < out.disk_bytes;
        if (disk_use(member) > out.disk || (disk_use(member) == out.disk && has_least)) {
            out.disk = disk_use(member);
            out.by_disk = (struct rk_fullest){member->name, member->bounds[RK_ROOM_DISK]};
        }
        if (!has_least) continue;
        out.disk_bytes = disk_bytes(member);
        out.disk_margin = LOW_TIGHTS * tight_bytes(member);
    }
    return out;
}

/* At once: what comes until others know has to fit as well. */
static void tell_others(struct rk_node *node)
{
    const struct rk_loop *loop = node->loop;
    if (!loop->is_running || loop->is_dead || node->is_removed) return;
    for (uint32_t i = 0; i < node->member_count; i++)
        if (node->members[i] != node->self) rk_node_about_send(node, node->members[i]);
}

void rk_node_set_level(struct rk_node *node, enum rk_host_room room,
                       enum rk_host_level level)
{
    if (node->self->levels[room] == level) return;
    node->self->levels[room] = (uint8_t)level;
    tell_others(node);
}

void rk_node_levels_put(const struct rk_node *node, struct rk_buf *out)
{
    uint64_t code = 0;
    for (int room = 0; room < RK_ROOM_COUNT; room++)
        code |= (uint64_t)node->self->levels[room] << (LEVEL_BITS * room);
    rk_buf_varint(out, code);
    for (int room = 0; room < RK_ROOM_COUNT; room++)
        rk_buf_varint(out, node->self->bounds[room]);
}

/* Levels above those known here are of a newer program: the highest one. */
void rk_member_levels_take(struct rk_member *member, struct rk_reader *in)
{
    uint64_t code = rk_reader_left(in) > 0 ? rk_read_varint(in) : 0;
    for (int room = 0; room < RK_ROOM_COUNT; room++) {
        uint64_t level = code >> (LEVEL_BITS * room) & LEVEL_MASK;
        member->levels[room] = level < RK_LEVEL_FULL ? (uint8_t)level : RK_LEVEL_FULL;
        member->bounds[room] = rk_reader_left(in) > 0 ? rk_read_varint(in) : 0;
    }
}

void rk_node_set_figures(struct rk_node *node, const uint64_t figures[RK_FIGURE_COUNT])
{
    uint64_t before = percent_of(node->self);
    enum rk_disk_use disk = disk_use(node->self);
    memcpy(node->self->figures, figures, sizeof(node->self->figures));
    uint64_t now = percent_of(node->self);
    if ((now != before && (now >= NOTIFY_PERCENT || before >= NOTIFY_PERCENT)) ||
        disk != disk_use(node->self))
        tell_others(node);
}

void rk_node_figures_put(const struct rk_node *node, struct rk_buf *out)
{
    for (int i = 0; i < RK_FIGURE_COUNT; i++)
        rk_buf_varint(out, node->self->figures[i]);
}

void rk_member_figures_take(struct rk_member *member, struct rk_reader *in)
{
    for (int i = 0; i < RK_FIGURE_COUNT; i++)
        member->figures[i] = rk_reader_left(in) > 0 ? rk_read_varint(in) : 0;
}
