/* Records which situations of situations.def a seed reaches. This file only observes: it
 * draws no random number and changes no node. */
#include "sim.h"

#include "host/backlog/backlog.h"
#include "host/driver/host_internal.h"
#include "host/files/files_internal.h"
#include "host/node/node_internal.h"

const char *const sim_situation_names[SIM_SITUATIONS] = {
#define SIM_SITUATION(name, text) text,
#include "situations.def"
#undef SIM_SITUATION
};

void sim_situation_record(struct sim *sim, enum sim_situation situation)
{
    if (sim->counts.situations[situation]++ == 0)
        sim_say(sim, "situation: %s", sim_situation_names[situation]);
}

static bool is_running(const struct sim_node *node)
{
    return sim_node_is_up(node) && !node->is_paused && node->host->loop.is_running;
}

static bool awaits_segments(const struct sim_node *node, uint32_t id)
{
    return rk_backlog_awaited(node->host->loop.backlog, id) > 0;
}

static bool quorum_needs_refetch(const struct sim_node *node, uint32_t id)
{
    struct sim *sim = node->sim;
    const struct rk_loop *loop = &node->host->loop;
    const struct sim_conf *conf = sim_conf_last(sim, id);
    /* Only a failed fetch delays the next pass by more than a heartbeat. */
    uint64_t due_ms = node->host->files->groups[id].repair.others.due_ms;
    if (conf == NULL || due_ms <= rk_loop_now(loop) + loop->heartbeat_ms ||
        !awaits_segments(node, id))
        return false;
    uint64_t others = 0;
    for (uint32_t i = 0; i < sim->config.slots; i++)
        if (is_running(&sim->nodes[i]) && !awaits_segments(&sim->nodes[i], id))
            others |= UINT64_C(1) << sim->nodes[i].number;
    return !sim_conf_is_quorum(conf, others) &&
           sim_conf_is_quorum(conf, others | UINT64_C(1) << node->number);
}

static bool is_staying(const struct sim *sim, uint64_t number)
{
    for (uint32_t i = 0; i < sim->members.row_count; i++)
        if (sim->members.rows[i].number == number)
            return sim->members.rows[i].wish != RK_MEMBER_LEAVING;
    return false;
}

static bool leader_has_old_table(const struct sim_node *node, uint32_t id)
{
    const struct rk_node *view = node->host->node;
    if (node->table_version >= node->sim->members.version ||
        !rk_group_is_serving(view->groups[id].of))
        return false;
    for (uint32_t i = 0; i < view->member_count; i++) {
        const struct rk_member *member = view->members[i];
        if (member->wish == RK_MEMBER_VOTER && member->gone_ms == 0 &&
            !is_staying(node->sim, member->number) &&
            !rk_node_group_knows(&view->groups[id], member->number))
            return true;
    }
    return false;
}

/* A leaving member may no longer receive the log, so no request may be relayed through it
 * while another member is available. */
static void relay_check(const struct sim_node *node, uint32_t id)
{
    struct rk_node *view = node->host->node;
    const struct rk_node_group *group = &view->groups[id];
    bool has_leaving = false, picks_leaving = false, picks_staying = false;
    for (uint32_t i = 0; i < view->member_count; i++) {
        const struct rk_member *member = view->members[i], *relay = rk_node_relay(group, i);
        if (relay == NULL) return;
        picks_leaving |= relay->wish == RK_MEMBER_LEAVING;
        picks_staying |= relay->wish != RK_MEMBER_LEAVING;
        has_leaving |= member->wish == RK_MEMBER_LEAVING && member != view->self &&
                       member != rk_node_leader(view, group->of) &&
                       member->links[RK_LINK_BULK].is_up && rk_member_is_up(view, member);
    }
    if (!picks_staying) return;
    if (has_leaving) sim_situation_record(node->sim, SIM_RELAY_IS_LEAVING);
    if (picks_leaving)
        sim_fail(node->sim, "%s relays group %u through a leaving member", node->name, id);
}

void sim_situations_flushed(const struct sim_node *node)
{
    if (!is_running(node)) return;
    for (uint32_t id = 1; id <= node->sim->config.groups; id++) {
        relay_check(node, id);
        if (quorum_needs_refetch(node, id))
            sim_situation_record(node->sim, SIM_QUORUM_NEEDS_REFETCH);
        if (leader_has_old_table(node, id))
            sim_situation_record(node->sim, SIM_LEADER_HAS_OLD_TABLE);
    }
}

void sim_situations_delayed(struct sim *sim, struct rk_slice frame)
{
    struct rk_reader in;
    struct rk_slice header;
    struct sim_section section;
    if (!sim_frame_open(&in, frame, &header)) return;
    while (sim_frame_next(&in, &section))
        if (section.kind == RK_SECTION_FORWARD)
            sim_situation_record(sim, SIM_RESEND_AFTER_PAUSE);
}
