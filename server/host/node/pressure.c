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
    REST_PERCENT = 5, /* below its beginning a level ends */
    GIVE_PERCENT =
        72, /* caches give room back from here on: a level that began ends by it */
    URGENT_PERCENT = 74, /* cache writes wait for evictions from here on */
    KEEP_PERCENT = 25,   /* and have so much at least, whoever else fills the memory */
    INTAKE_PERCENT = 76, /* up to which cold messages are freely moved into memory */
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

/* What is stored in bulk goes first: who locks, and who takes messages away, must be able
 * to go on while producers stand at the bound. */
bool rk_host_level_refuses(enum rk_host_level level, enum rk_op op)
{
    const struct rk_op_info *info = rk_op_info(op);
    if (info->effect == RK_EFFECT_STORES) return level >= RK_LEVEL_HIGH;
    return info->grows && level >= RK_LEVEL_FULL;
}

/* Names the node and the setting that limits it. */
static void why_print(char why[RK_HOST_WHY_SIZE], const struct rk_member *member, int room)
{
    static const char *const texts[RK_ROOM_COUNT][2] = {
        [RK_ROOM_DISK] = {"is low on disk space", "--disk-reserve-bytes"},
        [RK_ROOM_MEMORY] = {"is near its memory limit", "--memory-bytes"}};
    char bound[32] = "";
    if (member->bounds[room] != 0)
        (void)snprintf(bound, sizeof(bound), "=%" PRIu64, member->bounds[room]);
    (void)snprintf(why, RK_HOST_WHY_SIZE,
                   "write rejected: node %s %s (%s%s); reads, acks and deletes still work",
                   member->name, texts[room][0], texts[room][1], bound);
}

bool rk_node_is_full_for(const struct rk_node *node, enum rk_op op,
                         char why[RK_HOST_WHY_SIZE])
{
    if (!rk_op_info(op)->grows || RK_MUTANT(full_ignored)) return false;
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *member = node->members[i];
        if (!rk_member_limits_writes(node, member)) continue;
        for (int room = 0; room < RK_ROOM_COUNT; room++) {
            if (!rk_host_level_refuses((enum rk_host_level)member->levels[room], op))
                continue;
            why_print(why, member, room);
            return true;
        }
    }
    return false;
}

static uint64_t percent_of(const struct rk_member *member)
{
    uint64_t hundredth = member->figures[RK_FIGURE_MEMORY_BOUND] / 100;
    return hundredth != 0 ? member->figures[RK_FIGURE_MEMORY_USED] / hundredth : 0;
}

bool rk_node_member_uses(const struct rk_node *node, uint32_t percent,
                         char why[RK_HOST_WHY_SIZE])
{
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *member = node->members[i];
        if (member->levels[RK_ROOM_MEMORY] == RK_LEVEL_CALM ||
            percent_of(member) < percent || !rk_member_limits_writes(node, member))
            continue;
        why_print(why, member, RK_ROOM_MEMORY);
        return true;
    }
    return false;
}

/* What can be made again goes before anybody is refused. */
struct rk_cache_pressure rk_node_cache_pressure(const struct rk_node *node)
{
    struct rk_cache_pressure out = {.keep = UINT64_MAX};
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *member = node->members[i];
        uint64_t used = member->figures[RK_FIGURE_MEMORY_USED];
        uint64_t bound = member->figures[RK_FIGURE_MEMORY_BOUND];
        if (bound == 0 || !rk_member_limits_writes(node, member)) continue;
        uint64_t begin = share(bound, GIVE_PERCENT);
        if (used > begin && used - begin > out.wanted) out.wanted = used - begin;
        if (used >= share(bound, URGENT_PERCENT)) out.is_urgent = true;
        if (share(bound, KEEP_PERCENT) < out.keep) out.keep = share(bound, KEEP_PERCENT);
    }
    return out;
}

static void outlook_add_memory(struct rk_memory_outlook *out,
                               const struct rk_member *member)
{
    uint64_t used = member->figures[RK_FIGURE_MEMORY_USED];
    uint64_t limit = member->figures[RK_FIGURE_MEMORY_BOUND];
    if (limit == 0 || limit == UINT64_MAX) return;
    uint64_t end = share(limit, INTAKE_PERCENT);
    uint64_t free_bytes = used < end ? end - used : 0;
    if (out->limit_bytes == 0 || limit < out->limit_bytes) out->limit_bytes = limit;
    bool is_fullest = percent_of(member) > out->used_percent;
    if (is_fullest) out->used_percent = (uint32_t)percent_of(member);
    /* Above INTAKE_PERCENT all members have 0 free bytes. */
    if (free_bytes > out->free_bytes || (free_bytes == out->free_bytes && !is_fullest))
        return;
    out->free_bytes = free_bytes;
    out->node = member->name;
    out->node_limit_bytes = limit;
}

struct rk_memory_outlook rk_node_memory_outlook(const struct rk_node *node)
{
    struct rk_memory_outlook out = {
        .free_bytes = UINT64_MAX, .node = "", .has_disk_reserve = true};
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *member = node->members[i];
        if (!rk_member_limits_writes(node, member)) continue;
        outlook_add_memory(&out, member);
        if (member->levels[RK_ROOM_DISK] == RK_LEVEL_CALM) continue;
        out.is_disk_full = true;
        if (member->figures[RK_FIGURE_DISK_FREE] <= member->bounds[RK_ROOM_DISK] / 2)
            out.has_disk_reserve = false;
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
    memcpy(node->self->figures, figures, sizeof(node->self->figures));
    uint64_t now = percent_of(node->self);
    if (now != before && (now >= GIVE_PERCENT || before >= GIVE_PERCENT)) tell_others(node);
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
