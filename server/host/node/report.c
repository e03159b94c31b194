/* report.c - a member's condition in the node status section of the peer protocol. */
#include "host/node/node_internal.h"

enum {
    FLAG_DAMAGED = 1,
    FLAG_CATCHING_UP = 2,
    FLAG_PAUSED = 4,
    FLAG_DISK_HUNG = 16,
    FLAG_UNHEARD = 32,
    FLAG_SLOW = 64,
    IMPAIRMENT_SHIFT = 7,
    IMPAIRMENT_MASK = 15,
    FLAG_TLS_UNUSABLE = 2048,
    FLAG_DECLINES_SNAPSHOTS = 4096,
    FLAG_OUTDATED = 8192,
    FLAG_LEFT_BEHIND = 16384, /* describes the receiver */
    FLAG_STORE_UNUSABLE = 32768,
    LEVEL_BITS = 2,
    LEVEL_MASK = (1 << LEVEL_BITS) - 1,
};

/* Two followers exchange only one status per second, so an election timeout of silence is
 * normal between them. */
static bool hears(const struct rk_node *node, const struct rk_member *member)
{
    bool are_followers = node->loop->is_running;
    for (uint32_t id = 0; are_followers && id <= node->loop->group_count; id++) {
        const struct rk_group *group = node->groups[id].of;
        uint64_t leader = group != NULL ? rk_raft_leader(rk_group_raft(group)) : 0;
        are_followers =
            leader != 0 && leader != node->loop->number && leader != member->number;
    }
    return are_followers ? rk_health_hears(node, member) : rk_member_is_up(node, member);
}

uint64_t rk_node_flags(const struct rk_node *node, const struct rk_member *to)
{
    const struct rk_condition *own = &node->self->condition;
    return (node->self->is_damaged ? FLAG_DAMAGED : 0) |
           (own->is_catching_up || !node->loop->is_running ? FLAG_CATCHING_UP : 0) |
           (own->is_paused ? FLAG_PAUSED : 0) | (own->is_disk_hung ? FLAG_DISK_HUNG : 0) |
           (to == node->self || hears(node, to) ? 0 : FLAG_UNHEARD) |
           (own->is_slow ? FLAG_SLOW : 0) |
           (node->self->is_tls_unusable ? FLAG_TLS_UNUSABLE : 0) |
           (node->self->is_store_unusable ? FLAG_STORE_UNUSABLE : 0) |
           (node->self->declines_snapshots ? FLAG_DECLINES_SNAPSHOTS : 0) |
           (node->self->is_outdated ? FLAG_OUTDATED : 0) |
           (to->witness.is_left_behind ? FLAG_LEFT_BEHIND : 0) |
           (uint64_t)own->impairment << IMPAIRMENT_SHIFT;
}

static bool is_store_usable_anywhere(const struct rk_node *node)
{
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *member = node->members[i];
        if (!member->is_store_unusable && rk_member_is_up(node, member)) return true;
    }
    return false;
}

/* After an outage that all have shared, this node gets its time to reconnect. A new leader
 * could not tell whether a restarted store has lost locks, and would pause all grants. It
 * gets that time only once, or recurring outages would keep a leader that stays cut off. */
static void store_report_receive(struct rk_node *node, struct rk_member *from,
                                 bool is_unusable)
{
    if (from->is_store_unusable && !is_unusable && !node->has_renewed_store_patience &&
        !is_store_usable_anywhere(node)) {
        node->store_patience_ms = rk_loop_now(node->loop);
        node->has_renewed_store_patience = true;
    }
    from->is_store_unusable = is_unusable;
}

void rk_node_flags_receive(struct rk_node *node, struct rk_member *from, uint64_t flags)
{
    struct rk_condition *condition = &from->condition;
    uint64_t symptom = flags >> IMPAIRMENT_SHIFT & IMPAIRMENT_MASK;
    from->is_damaged = (flags & FLAG_DAMAGED) != 0;
    from->is_outdated = (flags & FLAG_OUTDATED) != 0;
    from->is_tls_unusable = (flags & FLAG_TLS_UNUSABLE) != 0;
    store_report_receive(node, from, (flags & FLAG_STORE_UNUSABLE) != 0);
    from->declines_snapshots = (flags & FLAG_DECLINES_SNAPSHOTS) != 0;
    condition->is_catching_up = (flags & FLAG_CATCHING_UP) != 0;
    condition->is_paused = (flags & FLAG_PAUSED) != 0;
    condition->is_disk_hung = (flags & FLAG_DISK_HUNG) != 0;
    condition->is_slow = (flags & FLAG_SLOW) != 0;
    condition->impairment =
        symptom < RK_SYMPTOM_LAG ? (enum rk_symptom)symptom : RK_SYMPTOM_LAG;
    rk_member_report_hearing(node, from, (flags & FLAG_UNHEARD) == 0);
    rk_node_judge_members(node);
    if ((flags & FLAG_LEFT_BEHIND) != 0)
        rk_loop_diverged(node->loop,
                         "node %s has continued from an older copy of its data directory "
                         "while this node was away",
                         from->name);
}

_Static_assert(RK_FIGURE_COUNT == RK_FIGURE_DISK_SIZE + 3,
               "a new figure must follow the witness fields of the node status");

void rk_usage_encode(struct rk_buf *out, const struct rk_usage *usage, bool is_tail)
{
    const enum rk_host_level *levels = usage->levels;
    if (!is_tail) rk_buf_varint(out, levels[0] | levels[1] << LEVEL_BITS);
    for (int room = 0; room < RK_ROOM_COUNT && !is_tail; room++)
        rk_buf_varint(out, usage->bounds[room]);
    for (int i = 0; i < RK_FIGURE_COUNT; i++)
        if (is_tail == (i > RK_FIGURE_DISK_SIZE)) rk_buf_varint(out, usage->figures[i]);
}

void rk_usage_decode(struct rk_usage *out, struct rk_reader *in, bool is_tail)
{
    uint64_t code = is_tail ? 0 : rk_read_varint(in);
    for (int room = 0; room < RK_ROOM_COUNT && !is_tail; room++) {
        uint64_t level = code >> (LEVEL_BITS * room) & LEVEL_MASK;
        out->levels[room] =
            level < RK_LEVEL_FULL ? (enum rk_host_level)level : RK_LEVEL_FULL;
        out->bounds[room] = rk_read_varint(in);
    }
    for (int i = 0; i < RK_FIGURE_COUNT; i++)
        if (is_tail == (i > RK_FIGURE_DISK_SIZE)) out->figures[i] = rk_read_varint(in);
}

static uint64_t percent_of(const struct rk_usage *usage, enum rk_host_figure figure)
{
    uint64_t hundredth = usage->figures[RK_FIGURE_MEMORY_BOUND] / 100;
    bool is_busy = usage->figures[RK_FIGURE_MEMORY_USED] >= RK_BUSY * hundredth;
    return hundredth != 0 && is_busy ? usage->figures[figure] / hundredth : 0;
}

static void send_report(struct rk_node *node)
{
    if (node->loop->is_running && !node->loop->is_dead && !node->is_removed)
        rk_node_tell(node);
}

void rk_node_set_tls_unusable(struct rk_node *node, bool is_unusable)
{
    if (node->self->is_tls_unusable == is_unusable) return;
    node->self->is_tls_unusable = is_unusable;
    send_report(node);
}

void rk_node_set_store_unusable(struct rk_node *node, bool is_unusable)
{
    if (!node->self->is_store_unusable) node->store_patience_ms = rk_loop_now(node->loop);
    if (!is_unusable) node->has_renewed_store_patience = false;
    node->self->is_store_unusable = is_unusable;
}

/* Leaders must know at once, because what they admit until then has to fit too. */
void rk_node_set_usage(struct rk_node *node, const struct rk_usage *next)
{
    struct rk_usage *own = &node->self->condition.usage;
    if (memcmp(own, next, sizeof(*own)) == 0) return;
    bool is_news =
        memcmp(own->levels, next->levels, sizeof(own->levels)) != 0 ||
        rk_disk_use_of(own) != rk_disk_use_of(next) ||
        percent_of(own, RK_FIGURE_MEMORY_USED) != percent_of(next, RK_FIGURE_MEMORY_USED) ||
        percent_of(own, RK_FIGURE_STATE_BYTES) != percent_of(next, RK_FIGURE_STATE_BYTES);
    *own = *next;
    if (is_news) send_report(node);
}
