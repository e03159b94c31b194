/* An upgrade under way: programs that know different versions of the state machine. Each
 * node hands over, stops, and comes again with the newest one, while the others go on and
 * faults do. A group that gets a behaviour too early ends the nodes that do not know it. */
#include "sim.h"

#include "base/assert.h"
#include "base/hash.h"

enum {
    UPGRADE_EVERY = 4,
    SERVED_COUNT = RK_MACHINE_VERSION - RK_MACHINE_VERSION_SERVED + 1
};

static void upgrade(struct sim *sim, struct sim_node *node, void *context, uint64_t number)
{
    (void)context;
    (void)number;
    if (sim->is_healed) return;
    sim_say(sim, "%s is to run the newest program", node->name);
    node->program = RK_MACHINE_VERSION;
    sim->counts.upgrades++;
    if (!sim_node_is_up(node) || node->is_paused || node->is_stopping) return;
    sim_node_touch(node);
    rk_host_stop(node->host);
    node->is_stopping = true;
}

bool sim_programs_are_mixed(const struct sim *sim)
{
    return sim->seed % UPGRADE_EVERY == 1 && sim->config.days == 0 &&
           !sim->config.is_members && !sim->config.is_permissions;
}

/* By numbers of its own, so that the other seeds take the course that they took. */
void sim_programs_start(struct sim *sim)
{
    struct rk_random random;
    uint64_t run_us = 1000 * sim->config.run_ms;
    if (!sim_programs_are_mixed(sim)) return;
    rk_random_init(&random, rk_hash_mix(sim->seed, 0x75706772616465));
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        node->program =
            RK_MACHINE_VERSION_SERVED + (uint32_t)rk_random_below(&random, SERVED_COUNT);
        uint64_t delay_us = run_us / 4 + rk_random_below(&random, run_us);
        sim_world_after(sim, delay_us, node, upgrade, NULL, 0);
    }
}

void sim_programs_heal(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->config.slots; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node->host != NULL && node->runs != RK_MACHINE_VERSION)
            sim_node_kill(node, RK_MEMFS_CRASH_KEEP_ALL, false);
        node->program = RK_MACHINE_VERSION;
    }
}

void sim_programs_end(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->config.slots; i++) {
        const struct sim_node *node = &sim->nodes[i];
        struct rk_host_status status;
        if (!sim_members_has(sim, node)) continue;
        RK_ASSERT(sim_node_is_up(node));
        rk_host_status(node->host, &status);
        for (uint32_t id = 0; id <= sim->config.groups; id++)
            if (status.groups[id].machine_version != RK_MACHINE_VERSION)
                sim_fail(sim, "%s: group %u behaves as version %u, and all know %d",
                         node->name, id, status.groups[id].machine_version,
                         RK_MACHINE_VERSION);
    }
}
