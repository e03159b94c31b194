#include "host/node/node_internal.h"
#include "state/tokens.h"

#include <stdio.h>

/* --- life ---------------------------------------------------------------------------- */

enum rk_status rk_node_new(struct rk_node **out, struct rk_loop *loop,
                           struct rk_shard *shard, const struct rk_node_outside *outside)
{
    struct rk_node *node = rk_calloc(1, sizeof(*node));
    if (node == NULL) return RK_ENOMEM;
    node->loop = loop;
    node->shard = shard;
    node->outside = *outside;
    rk_buf_init(&node->table);
    rk_list_init(&node->gathers);
    for (uint32_t id = 0; id <= RK_HOST_GROUPS_MAX; id++) {
        struct rk_node_group *group = &node->groups[id];
        group->node = node;
        group->loop = loop;
        group->id = id;
        rk_list_init(&group->moving);
    }
    *out = node;
    return RK_OK;
}

void rk_node_free(struct rk_node *node)
{
    if (node == NULL) return;
    rk_node_gathers_free(node);
    for (uint32_t i = 0; i < node->member_count; i++) {
        for (int link = 0; link < RK_LINK_COUNT; link++)
            rk_buf_fini(&node->members[i]->links[link].out);
        rk_free(node->members[i]);
    }
    rk_buf_fini(&node->table);
    rk_free(node);
}

void rk_node_beginning_is(struct rk_node *node, const struct rk_beginning *from)
{
    node->beginning = *from;
}

enum rk_status rk_node_begin(struct rk_node *node, bool is_birth)
{
    struct rk_loop *loop = node->loop;
    for (uint32_t id = 0; id <= loop->group_count; id++)
        node->groups[id].of = rk_shard_group(node->shard, id);
    enum rk_status status = rk_slot_map_lay(&node->slots, loop->group_count);
    if (status != RK_OK) return status;
    loop->is_running = true;
    node->self->condition.is_catching_up = true;
    node->is_restoring = false;
    if (!is_birth) {
        rk_node_members_applied(node);
        return RK_OK;
    }
    node->refused[0] = '\0';
    loop->started_ms = rk_loop_now(loop);
    rk_node_greet_all(node);
    rk_node_claims_check(node);
    return RK_OK;
}

/* --- the turn ------------------------------------------------------------------------ */

void rk_node_beat(struct rk_node *node)
{
    const struct rk_loop *loop = node->loop;
    rk_node_claims_check(node);
    rk_incumbent_beat(node);
    rk_duplicate_beat(node);
    rk_node_birth_beat(node);
    if (!loop->is_running) return;
    rk_offers_beat(node);
    rk_node_relay_tick(node);
    if (node->is_removed) return;
    rk_witness_beat(node);
    rk_permissions_report(node);
    rk_node_clock_check(node);
    rk_node_hangs_check(node);
    rk_node_resign_if_unfit(node);
    rk_demand_serve(node);
    rk_health_beat(node);
    rk_node_reconcile(node);
    rk_placement_beat(node);
    for (uint32_t id = 0; id <= loop->group_count; id++)
        rk_node_moving_check(&node->groups[id]);
}

/* Empty send buffers keep their largest size, which can hold a small node at its limit. */
static void release_buffers(struct rk_member *member)
{
    for (int link = 0; link < RK_LINK_COUNT; link++)
        if (member->links[link].out.size == 0) rk_buf_fini(&member->links[link].out);
}

/* The clients of a silent member may have left. If it is only frozen, its lock waits keep
 * their place until it misses a loss of access. Silence is counted in checks instead of
 * time, so that a pause of this node counts only once. */
static void silence_check(struct rk_node *node, struct rk_member *member)
{
    if (member->silent_checks++ < RK_HOST_HOME_LOST_MS / 1000) return;
    bool is_gone = member->down_ms != 0 &&
                   rk_loop_now(node->loop) - member->down_ms >= RK_HOST_HOME_LOST_MS;
    if (is_gone || rk_permissions_are_missed(node, member))
        rk_node_home_lost(node, member);
    else
        rk_node_home_silent(node, member);
}

void rk_node_second(struct rk_node *node)
{
    const struct rk_loop *loop = node->loop;
    for (uint32_t i = 0; i < node->member_count; i++) {
        struct rk_member *member = node->members[i];
        if (member == node->self) continue;
        if (rk_node_usage(node)->levels[RK_ROOM_MEMORY] != RK_LEVEL_CALM)
            release_buffers(member);
        rk_node_about_send(node, member);
        /* It may not know this node even by name. */
        if (member->number != 0 && !rk_member_is_up(node, member))
            rk_node_table_send(node, member);
        rk_node_forward_again(member);
        silence_check(node, member);
    }
    for (uint32_t id = 0; id <= loop->group_count; id++) {
        rk_node_birth_propose(&node->groups[id]);
        rk_node_version_check(&node->groups[id]);
    }
    rk_node_ghosts_check(node);
}

void rk_node_writing(struct rk_node *node)
{
    rk_node_pace_batch(node);
    if (!node->is_adopting) return;
    node->is_adopting = false;
    node->is_adopt_writing = true;
}

bool rk_node_written(struct rk_node *node)
{
    bool is_born = node->is_adopt_writing;
    node->is_adopt_writing = false;
    return is_born;
}

void rk_node_stop(struct rk_node *node)
{
    node->is_stopping = true;
    if (node->loop->is_running && !node->loop->is_dead) rk_node_resign_if_unfit(node);
}

/* --- groups, as the members are to them ------------------------------------------------
 */

struct rk_node_group *rk_node_group(struct rk_node *node, const struct rk_group *group)
{
    return &node->groups[rk_group_id(group)];
}

struct rk_member *rk_node_leader(const struct rk_node *node, const struct rk_group *group)
{
    return rk_node_member_by_number(node, rk_raft_leader(rk_group_raft(group)));
}

bool rk_node_hears(const struct rk_node *node, const struct rk_group *group,
                   uint64_t since_ms)
{
    const struct rk_raft_members *voters = &rk_group_conf(group)->voters;
    uint32_t heard = 0;
    for (uint32_t i = 0; i < voters->count; i++) {
        const struct rk_member *member = rk_node_member_by_number(node, voters->ids[i]);
        if (member == NULL) continue;
        if (member == node->self || (member->heard_ms != 0 && member->heard_ms >= since_ms))
            heard++;
    }
    return heard > voters->count / 2;
}

bool rk_node_has_contact(const struct rk_node *node, const struct rk_group *group)
{
    uint64_t now = rk_loop_now(node->loop), timeout_ms = node->loop->election_timeout_ms;
    return rk_node_hears(node, group, now > timeout_ms ? now - timeout_ms : 0);
}

void rk_node_serves(struct rk_node *node, struct rk_group *group)
{
    rk_node_birth_propose(rk_node_group(node, group));
    rk_node_version_check(rk_node_group(node, group));
    rk_node_fence_floor_propose(rk_node_group(node, group),
                                rk_machine_version(rk_group_machine(group)));
}

/* --- what others see ----------------------------------------------------------------- */

uint32_t rk_node_member_count(const struct rk_node *node)
{
    return node->member_count;
}

struct rk_member *rk_node_member(const struct rk_node *node, uint32_t at)
{
    return node->members[at];
}

struct rk_member *rk_node_self(const struct rk_node *node)
{
    return node->self;
}

void rk_node_tell(struct rk_node *node)
{
    for (uint32_t i = 0; i < node->member_count; i++)
        if (node->members[i] != node->self) rk_node_about_send(node, node->members[i]);
}

const struct rk_slot_map *rk_node_slots(const struct rk_node *node)
{
    return &node->slots;
}

bool rk_node_is_removed(const struct rk_node *node)
{
    return node->is_removed;
}

bool rk_node_is_restoring(const struct rk_node *node)
{
    return node->is_restoring;
}

bool rk_node_is_stopping(const struct rk_node *node)
{
    return node->is_stopping;
}

const char *rk_node_refusal(const struct rk_node *node)
{
    return node->refused[0] != '\0' ? node->refused : node->differs;
}

const char *rk_node_join_problem(const struct rk_node *node)
{
    return rk_node_refusal(node)[0] != '\0'
               ? rk_node_refusal(node)
               : "the node has not joined the cluster yet; retry, or use another node";
}

uint64_t rk_node_table_version(const struct rk_node *node)
{
    return node->table_version;
}
