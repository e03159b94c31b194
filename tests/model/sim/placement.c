/* Leader placement: seeds differ in their nodes' settings, and a synthetic CPU load comes
 * and goes while faults happen. At the end, all nodes must agree on the placement that the
 * settings and the load call for, and the leaders must have moved there. */
#include "sim.h"

#include "base/hash.h"
#include "host/driver/host_internal.h"
#include "host/node/node_internal.h"

enum { HIGH_PERMILLE = 900, LOW_PERMILLE = 20, LIMIT_MS = 300000 };

enum plan { PLAN_SPREAD, PLAN_MIXED, PLAN_WAVES, PLAN_WAVES_THEN_HIGH, PLAN_COUNT };

/* A hash instead of the random generator, which would change the seed's other choices. */
static uint64_t pick(const struct sim *sim, uint64_t purpose, uint64_t count)
{
    return rk_hash_mix(rk_hash_mix(sim->seed, 0x706c616365), purpose) % count;
}

static enum plan plan_of(const struct sim *sim)
{
    return sim->config.days != 0 ? PLAN_SPREAD : (enum plan)pick(sim, 0, PLAN_COUNT);
}

static enum rk_placement_setting setting_of(const struct sim_node *node)
{
    enum plan plan = plan_of(node->sim);
    if (plan == PLAN_MIXED)
        return (enum rk_placement_setting)pick(node->sim, 1 + node->at, 2 + node->at % 2);
    return plan == PLAN_SPREAD ? RK_PLACEMENT_SPREAD : RK_PLACEMENT_AUTO;
}

void sim_placement_options(const struct sim_node *node, struct rk_host_options *options)
{
    options->placement = setting_of(node);
    /* Short steps fit several switches into the few seconds of faults. */
    if (plan_of(node->sim) >= PLAN_WAVES)
        options->placement_step_ms = node->sim->config.heartbeat_ms;
}

static bool is_load_high(const struct sim *sim)
{
    if (sim->is_healed) return plan_of(sim) == PLAN_WAVES_THEN_HIGH;
    return sim->now_us / (250 * sim->config.run_ms) % 3 == sim->seed % 3;
}

static uint32_t led_count(const struct sim_node *node)
{
    uint32_t count = 0;
    for (uint32_t id = 0; id <= node->sim->config.groups; id++)
        count += rk_host_leads(node->host, id);
    return count;
}

void sim_placement_look(struct sim_node *node)
{
    struct sim *sim = node->sim;
    if (plan_of(sim) < PLAN_WAVES || !sim_node_is_up(node)) return;
    uint32_t load = is_load_high(sim) ? HIGH_PERMILLE : LOW_PERMILLE;
    rk_host_set_cpu(node->host, (struct rk_host_cpu){
                                    load * led_count(node) / (sim->config.groups + 1), 0});
    uint64_t epoch = node->host->node->placement.epoch;
    if (epoch <= sim->placement_epoch) return;
    sim->placement_epoch = epoch;
    if (epoch % 2 == 1)
        sim->counts.spreads++;
    else
        sim->counts.gathers++;
}

/* After cluster.transfer, a leader stays for longer than the run lasts. */
static bool has_hold(const struct sim_node *node)
{
    const struct rk_host *host = node->host;
    for (uint32_t id = 0; id <= node->sim->config.groups; id++)
        if (host->node->groups[id].hold_ms > rk_loop_now(&host->loop)) return true;
    return false;
}

static bool is_placed(struct sim *sim)
{
    uint32_t members = 0, spreading = 0, leaders = 0, voters = 0;
    bool is_held = false, wants_spread = plan_of(sim) == PLAN_WAVES_THEN_HIGH;
    for (uint32_t i = 0; i < sim->config.slots; i++) {
        struct sim_node *node = &sim->nodes[i];
        struct rk_host_status status;
        if (!sim_members_has(sim, node)) continue;
        rk_host_status(node->host, &status);
        members++;
        spreading += status.placement.is_spread;
        leaders += led_count(node) > 0;
        voters = status.groups[0].voter_count;
        is_held |= has_hold(node);
        wants_spread |= setting_of(node) == RK_PLACEMENT_SPREAD;
    }
    if (is_held || voters == 1) return spreading == 0 || spreading == members;
    if (!wants_spread) return spreading == 0 && leaders == 1;
    uint32_t groups = sim->config.groups + 1;
    return spreading == members && leaders == (groups < voters ? groups : voters);
}

void sim_placement_end(struct sim *sim)
{
    uint64_t end_us = sim->now_us + 1000 * (uint64_t)LIMIT_MS;
    while (!is_placed(sim)) {
        if (sim->now_us > end_us) sim_fail(sim, "the leaders do not reach their placement");
        sim_run_until(sim, sim->now_us + 100000);
    }
}
