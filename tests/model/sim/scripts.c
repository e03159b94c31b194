/* Causes the situation of --expect on a healthy cluster, before the seed's own faults. */
#include "client.h"

#include "base/slot.h"
#include "host/driver/host_internal.h"
#include "host/shard/shard_internal.h"

enum { STEP_US = 200, ATTEMPTS = 100, WAIT_US = 10000000 };

#define RUN_UNTIL(sim, condition)                                                          \
    for (uint64_t end_us = (sim)->now_us + WAIT_US;                                        \
         !(condition) && (sim)->now_us < end_us;)                                          \
    sim_run_until(sim, (sim)->now_us + STEP_US)

static bool has_occurred(const struct sim *sim)
{
    return sim->counts.situations[sim->expected] != 0;
}

static void run_timeouts(struct sim *sim, uint64_t count)
{
    sim_run_until(sim, sim->now_us + count * 1000 * sim->config.election_ms);
}

/* Waits for a transfer or an election that is in progress. */
static struct sim_node *leader_of(struct sim *sim, uint32_t group)
{
    for (uint64_t end_us = sim->now_us + WAIT_US; sim->now_us < end_us;) {
        for (uint32_t i = 0; i < sim->config.nodes; i++)
            if (sim_node_is_up(&sim->nodes[i]) && rk_host_leads(sim->nodes[i].host, group))
                return &sim->nodes[i];
        sim_run_until(sim, sim->now_us + STEP_US);
    }
    sim_fail(sim, "the script finds no leader of group %u", group);
}

/* One of the nodes that lead neither group 0 nor group 1. */
static struct sim_node *follower(struct sim *sim, uint32_t skip_count)
{
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node != leader_of(sim, 0) && node != leader_of(sim, 1) && skip_count-- == 0)
            return node;
    }
    sim_fail(sim, "the script needs --nodes 5");
}

static void start_removal(struct sim *sim, const struct sim_node *node)
{
    uint64_t version = sim->members.version;
    op_send(sim_operator_op(&sim->clients[sim->config.clients], RK_OP_CLUSTER_REMOVE,
                            node->at));
    RUN_UNTIL(sim, sim->members.version > version);
}

static void resend_after_pause(struct sim *sim)
{
    struct sim_node *leader = leader_of(sim, 1);
    for (int i = 0; i < ATTEMPTS && !has_occurred(sim); i++) {
        sim_node_pause(leader);
        sim_run_until(sim, sim->now_us + 300 * (uint64_t)sim->config.election_ms);
        sim_probes_reset(sim);
        (void)sim_probes_have_written(sim);
        sim_run_until(sim, sim->now_us + sim_below(sim, sim->config.net_max_us));
        sim_node_resume(leader);
        RUN_UNTIL(sim, sim_probes_have_written(sim));
    }
}

/* Hung disks stop the removal halfway, and make the leaders step down. */
static void relay_is_leaving(struct sim *sim)
{
    enum { TIMEOUTS = SIM_STUCK_LEADER_TIMEOUTS + 2 };
    start_removal(sim, follower(sim, 0));
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        sim->nodes[i].disk_stuck_until_us =
            sim->now_us + (uint64_t)sim->config.election_ms * TIMEOUTS * 1000;
    run_timeouts(sim, TIMEOUTS);
}

static void leader_has_old_table(struct sim *sim)
{
    struct sim_node *outdated = follower(sim, 0), *removed = follower(sim, 1);
    uint64_t bit = UINT64_C(1) << removed->number;
    outdated->misses_tables = true;
    start_removal(sim, removed);
    RUN_UNTIL(sim, (sim_conf_last(sim, 1)->voters & bit) == 0);
    for (int i = 0; i < ATTEMPTS && !has_occurred(sim); i++) {
        struct rk_group *group = rk_shard_group(leader_of(sim, 1)->host->shard, 1);
        (void)!rk_raft_transfer(rk_group_mutable_raft(group), outdated->number);
        run_timeouts(sim, 2);
    }
    outdated->misses_tables = false;
}

static void cut_off(struct sim *sim, const struct sim_node *node, bool is_cut)
{
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        sim_net_cut(sim, node->at, i, is_cut);
        sim_net_cut(sim, i, node->at, is_cut);
    }
}

/* As if a firewall had rejected their connections: the followers vote at once. */
static void report_lost(struct sim *sim, const struct sim_node *leader, uint32_t group)
{
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node == leader || !sim_node_is_up(node)) continue;
        struct rk_raft *raft =
            rk_group_mutable_raft(rk_shard_group(node->host->shard, group));
        if (rk_raft_leader(raft) != leader->number) continue;
        sim_ballots_evidence(node, leader->name);
        rk_raft_leader_lost_evidence(raft);
    }
}

static bool has_lease_left(const struct sim_node *node, uint32_t group, uint64_t ms)
{
    return sim_node_is_up(node) &&
           rk_shard_group(node->host->shard, group)->lease.until_ms >
               rk_loop_now(&node->host->loop) + ms;
}

static struct sim_node *successor(struct sim *sim, const struct sim_node *former,
                                  uint32_t group)
{
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (&sim->nodes[i] != former && sim_node_is_up(&sim->nodes[i]) &&
            rk_host_leads(sim->nodes[i].host, group))
            return &sim->nodes[i];
    return NULL;
}

/* A client reads at the former leader as soon as the others have acknowledged a write. */
static void election_within_lease(struct sim *sim)
{
    struct sim_client *reader = &sim->clients[sim->config.clients + 1],
                      *writer = reader + 1;
    uint32_t group =
        rk_host_group_of(leader_of(sim, 0)->host, rk_slot_of_name(RK_SLICE_LITERAL("k0")));
    for (int i = 0; i < ATTEMPTS && !has_occurred(sim); i++) {
        RUN_UNTIL(sim, successor(sim, NULL, group) != NULL);
        struct sim_node *former = leader_of(sim, group);
        caches_put_at(reader, former);
        RUN_UNTIL(sim, reader->op == NULL);
        caches_get_at(reader, former);
        RUN_UNTIL(sim, reader->op == NULL);
        cut_off(sim, former, true);
        report_lost(sim, former, group);
        RUN_UNTIL(sim, successor(sim, former, group) != NULL);
        if (has_lease_left(former, group, 170)) {
            sim_situation_record(sim, SIM_ELECTION_WITHIN_LEASE);
            caches_put_at(writer, successor(sim, former, group));
            RUN_UNTIL(sim, writer->op == NULL);
            caches_get_at(reader, former);
        }
        run_timeouts(sim, 1);
        cut_off(sim, former, false);
        RUN_UNTIL(sim, reader->op == NULL);
        run_timeouts(sim, 4);
    }
}

static bool awaits_segments(const struct sim_node *node)
{
    for (uint32_t id = 1; sim_node_is_up(node) && id <= node->sim->config.groups; id++)
        if (rk_backlog_awaited(node->host->loop.backlog, id) > 0) return true;
    return false;
}

/* A node returns to a backlog that it cannot fetch, and then another one stops. */
static void quorum_needs_refetch(struct sim *sim)
{
    struct sim_node *late = &sim->nodes[0], *other = &sim->nodes[1];
    late->misses_segments = true;
    for (int i = 0; i < ATTEMPTS && !has_occurred(sim); i++) {
        sim_node_kill(late, RK_MEMFS_CRASH_KEEP_ALL, false);
        run_timeouts(sim, 8);
        sim_node_start(late);
        RUN_UNTIL(sim, awaits_segments(late));
        if (!awaits_segments(late)) continue;
        sim_node_pause(other);
        RUN_UNTIL(sim, has_occurred(sim));
        sim_node_resume(other);
    }
    late->misses_segments = false;
}

/* The log must need a new segment for what has accumulated while the disk was stuck. */
static void stuck_disk_fills(struct sim *sim)
{
    for (uint32_t i = 0; i < 10 * ATTEMPTS && !has_occurred(sim); i++) {
        sim_faults_fill_disk(&sim->nodes[i % sim->config.nodes]);
        run_timeouts(sim, 5);
    }
}

static void transfer_group_0(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (!sim_node_is_up(node) || !rk_host_leads(node->host, 0)) continue;
        sim_node_touch(node);
        (void)!rk_raft_transfer(rk_group_mutable_raft(rk_shard_group(node->host->shard, 0)),
                                sim->nodes[(i + 1) % sim->config.nodes].number);
    }
}

/* Slow disks delay each correction. The clocks step one by one, or together with a
 * transfer, whose new leader has a time that is behind. */
static void firing_meets_correction(struct sim *sim)
{
    enum { CORRECTIONS = 12, BACK_MS = 2500, SECOND_US = 1000000 };
    const struct sim_config *config = &sim->config;
    for (uint32_t i = 0; i < config->nodes; i++)
        sim->nodes[i].disk_min_us = sim->nodes[i].disk_max_us = 250 * config->election_ms;
    for (int count = 0; count < (has_occurred(sim) ? CORRECTIONS : ATTEMPTS); count++) {
        uint64_t gap_us = sim_chance(sim, 50) ? 0 : sim_below(sim, SECOND_US);
        for (uint32_t i = 0; i < config->nodes; i++) {
            sim->nodes[i].wall_lead_ms -= BACK_MS;
            sim_run_until(sim, sim->now_us + gap_us);
        }
        if (gap_us == 0) transfer_group_0(sim);
        sim_run_until(sim, sim->now_us + sim_between(sim, 4 * SECOND_US, 5 * SECOND_US));
    }
    for (uint32_t i = 0; i < config->nodes; i++) {
        sim->nodes[i].disk_min_us = config->disk_min_us;
        sim->nodes[i].disk_max_us = config->disk_max_us;
    }
}

/* The disks are healthy, so each firing can be recorded before the calendar steps back. */
static void correction_meets_election(struct sim *sim)
{
    enum { CORRECTIONS = 6, SECOND_US = 1000000 };
    RUN_UNTIL(sim, schedules_have_cron(sim));
    for (int count = 0; count < CORRECTIONS; count++) {
        uint64_t back_ms = sim_between(sim, 2000, 14000);
        uint64_t end_us = sim->now_us + 1000 * back_ms + sim_below(sim, SECOND_US);
        struct sim_node *leader = leader_of(sim, 0);
        for (uint32_t i = 0; i < sim->config.nodes; i++)
            sim->nodes[i].wall_lead_ms -= (int64_t)back_ms;
        if (count % 2 == 0) {
            transfer_group_0(sim);
        } else {
            sim_node_kill(leader, RK_MEMFS_CRASH_KEEP_ALL, false);
            run_timeouts(sim, 4);
            sim_node_start(leader);
        }
        if (schedules_have_cron(sim))
            sim_situation_record(sim, SIM_CORRECTION_MEETS_ELECTION);
        sim_run_until(sim, end_us);
        run_timeouts(sim, 10);
    }
    schedules_expect_no_gap(sim);
    run_timeouts(sim, 10);
}

bool sim_script_drops(struct sim_node *to, const struct sim_section *section)
{
    struct rk_raft_message message;
    uint32_t group;
    if (section->kind == RK_SECTION_SEGMENT_CHUNK) return to->misses_segments;
    return to->misses_tables &&
           (section->kind == RK_SECTION_TABLE ||
            (section->kind == RK_SECTION_RAFT &&
             sim_section_message(to->sim, section, &group, &message) && group == 0));
}

void sim_script_run(struct sim *sim)
{
    static void (*const scripts[SIM_SITUATIONS + 1])(struct sim *) = {
        [SIM_RESEND_AFTER_PAUSE] = resend_after_pause,
        [SIM_RELAY_IS_LEAVING] = relay_is_leaving,
        [SIM_LEADER_HAS_OLD_TABLE] = leader_has_old_table,
        [SIM_STUCK_DISK_FILLS] = stuck_disk_fills,
        [SIM_QUORUM_NEEDS_REFETCH] = quorum_needs_refetch,
        [SIM_ELECTION_WITHIN_LEASE] = election_within_lease,
        [SIM_FIRING_MEETS_CORRECTION] = firing_meets_correction,
        [SIM_CORRECTION_MEETS_ELECTION] = correction_meets_election,
    };
    if (scripts[sim->expected] == NULL) return;
    sim->is_operator_away = true;
    sim_run_until(sim, sim->now_us + WAIT_US / 2);
    RUN_UNTIL(sim, sim_probes_have_written(sim));
    scripts[sim->expected](sim);
    sim->is_operator_away = false;
}
