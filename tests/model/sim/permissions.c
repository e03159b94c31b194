/* One member is impaired, first while the permissions stay the same, then while a role
 * changes again and again. At every step, a member that trusts its copy must have each
 * change that any member applied 5 s earlier. The healthy members must always trust theirs.
 */
#include "permissions.h"

#include "broker/module.h"
#include "host/permissions.h"
#include "sim.h"
#include "state/tokens.h"

#include <inttypes.h>

enum {
    STEP_US = 20000,
    SECOND_US = 1000000,
    PROMISE_US = 5 * SECOND_US,
    PHASE_US = 8 * SECOND_US,
    CHANGES_MAX = 256,
    BURST = 3, /* entries per step, which fill the queue of a hung disk */
};

enum impairment { HUNG_DISK, SLOW_DISK, LEADER_LINK, CUT_OFF, DEAF, FROZEN, IMPAIRMENTS };

struct run {
    struct sim *sim;
    struct sim_node *impaired; /* NULL: none yet */
    struct sim_node *leader;   /* of group 0, for LEADER_LINK */
    enum impairment impairment;
    struct {
        uint64_t index, applied_us;
    } changes[CHANGES_MAX];
    uint32_t change_count;
    bool is_trusted[SIM_NODES_MAX];
    bool has_missed; /* the impaired member lacked a change that was overdue */
};

void sim_permissions_config(struct sim *sim)
{
    struct sim_config *config = &sim->config;
    config->is_permissions = true;
    config->slots = config->nodes = sim_chance(sim, 70) ? 3 : 5;
    config->faults = 0;
    config->isolates_leaders = false;
    config->election_ms = sim_chance(sim, 50) ? 300 : 1000;
    config->heartbeat_ms = config->election_ms / 10;
    config->clients = 3;
    config->gap_ms = sim_between(sim, 100, 1000);
}

/* The index of the last change that every member must know by now. */
static uint64_t overdue_index(const struct run *run)
{
    for (uint32_t i = run->change_count; i-- > 0;)
        if (run->sim->now_us - run->changes[i].applied_us >= PROMISE_US)
            return run->changes[i].index;
    return 0;
}

static void note_change(struct run *run, const struct rk_machine *machine)
{
    uint64_t index = rk_machine_rights_version(machine);
    uint32_t count = run->change_count;
    if (count == CHANGES_MAX || (count > 0 && index <= run->changes[count - 1].index))
        return;
    run->changes[count].index = index;
    run->changes[count].applied_us = run->sim->now_us;
    run->change_count++;
}

static void check(struct run *run, struct sim_node *node)
{
    const struct rk_machine *machine =
        sim_node_is_up(node) ? rk_host_machine(node->host, 0) : NULL;
    run->is_trusted[node->at] = false;
    if (machine == NULL || node->is_paused) return;
    sim_node_touch(node);
    note_change(run, machine);
    uint64_t until_ms = rk_host_permissions_check(node->host).until_ms;
    run->is_trusted[node->at] = sim_node_boot_us(node) / 1000 < until_ms;
    if (rk_machine_index(machine) >= overdue_index(run)) return;
    run->has_missed |= node == run->impaired;
    if (run->is_trusted[node->at])
        sim_fail(run->sim,
                 "%s trusts its permissions at index %" PRIu64
                 ", but they changed at index %" PRIu64 " more than 5 s ago",
                 node->name, rk_machine_index(machine), overdue_index(run));
}

static void send(struct run *run, bool is_change)
{
    struct sim *sim = run->sim;
    struct sim_node *node = &sim->nodes[(run->impaired->at + 1) % sim->config.nodes];
    struct rk_slice rule = RK_SLICE_LITERAL("cache.get");
    struct rk_request request;
    rk_request_init(&request, is_change ? RK_OP_ROLE_SET : RK_OP_ROLE_DELETE);
    request.name = rk_slice_of_string(is_change ? "shop" : "absent");
    RK_SET(&request, NAME);
    if (is_change) {
        request.rules = (struct rk_strings){&rule, 1};
        RK_SET(&request, RULES);
    }
    sim_node_touch(node);
    if (rk_broker_send(node->broker, &request, NULL, NULL) == 0) sim_fail(sim, "no memory");
}

static void step(struct run *run)
{
    struct sim *sim = run->sim;
    if (run->impaired != NULL && run->impairment == HUNG_DISK)
        run->impaired->disk_stuck_until_us = sim->now_us + 2 * STEP_US;
    sim_run_until(sim, sim->now_us + STEP_US);
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        check(run, &sim->nodes[i]);
}

static void await_trust(struct run *run, const char *when)
{
    uint64_t end_us = run->sim->now_us + 4 * (uint64_t)PHASE_US;
    for (uint32_t i = 0; i < run->sim->config.nodes; i++)
        for (step(run); !run->is_trusted[i]; step(run))
            if (run->sim->now_us > end_us)
                sim_fail(run->sim, "n%u does not confirm its permissions %s", i + 1, when);
}

static void impair(struct run *run)
{
    struct sim *sim = run->sim;
    struct sim_node *node = &sim->nodes[sim_below(sim, sim->config.nodes)];
    run->impairment = (enum impairment)(sim->seed % IMPAIRMENTS);
    if (run->impairment == LEADER_LINK) {
        uint32_t leader = 0;
        while (!sim->nodes[leader].views[0].is_leader)
            if (++leader == sim->config.nodes) sim_fail(sim, "group 0 has no leader");
        run->leader = &sim->nodes[leader];
        node = &sim->nodes[(leader + 1) % sim->config.nodes];
        sim_net_cut(sim, node->at, leader, true);
        sim_net_cut(sim, leader, node->at, true);
    }
    run->impaired = node;
    sim_say(sim, "%s is impaired in way %d", node->name, (int)run->impairment);
    if (run->impairment == SLOW_DISK) node->disk_min_us = node->disk_max_us = 1500000;
    if (run->impairment == FROZEN) sim_node_pause(node);
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        if (run->impairment == CUT_OFF) sim_net_cut(sim, node->at, i, true);
        if (run->impairment == CUT_OFF || run->impairment == DEAF)
            sim_net_cut(sim, i, node->at, true);
    }
}

static void phase(struct run *run, bool has_changes)
{
    struct sim *sim = run->sim;
    for (uint32_t at = 0; at < PHASE_US / STEP_US; at++) {
        if (has_changes && (at == 0 || sim_chance(sim, 2))) send(run, true);
        for (int i = 0; i < BURST && !has_changes; i++)
            send(run, false);
        step(run);
        for (uint32_t i = 0; i < sim->config.nodes; i++)
            if (!run->is_trusted[i] && &sim->nodes[i] != run->impaired)
                sim_fail(sim, "the healthy n%u stops trusting its permissions", i + 1);
    }
}

void sim_permissions_run(struct sim *sim)
{
    struct run run = {.sim = sim};
    for (uint32_t at = 0; at < PHASE_US / STEP_US; at++)
        step(&run);
    await_trust(&run, "after the start");
    impair(&run);
    struct sim_node *node = run.impaired;
    phase(&run, false);
    if (run.impairment <= LEADER_LINK && !run.is_trusted[node->at])
        sim_fail(sim, "%s distrusts its permissions although none has changed", node->name);
    phase(&run, true);
    if (node->is_paused) sim_node_resume(node);
    check(&run, node);
    /* A member that was cut off only from the leader catches up with the next one. */
    bool has_new_leader = run.leader != NULL && !run.leader->views[0].is_leader;
    if (!run.has_missed && run.impairment != SLOW_DISK && !has_new_leader)
        sim_fail(sim, "%s has missed no change, so nothing was checked", node->name);
    node->disk_min_us = sim->config.disk_min_us;
    node->disk_max_us = sim->config.disk_max_us;
    run.impaired = NULL;
    sim_faults_end(sim);
    await_trust(&run, "after the repair");
}
