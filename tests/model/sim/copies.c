/* Copies of a three-node cluster's disks start on other machines, or in place.
 *
 * The seed picks a plan:
 *
 * - DRILL: copies of any age start beside their originals, which keep responding.
 * - PAUSE: likewise, but one original is paused meanwhile, so its copy can take its place.
 * - MOVE: some or all nodes stop, and their disks start at new addresses.
 * - ABANDONED: the members change, all disks return to earlier copies, and a member of the
 *   abandoned history boots.
 *
 * Under every plan, production loses no acknowledged write, grants no lock twice, and ends
 * with all its nodes in service. Only a copy may exit. */
#include "copies.h"

#include "base/assert.h"
#include "stalls/stalls.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    NODES = 3,
    ORIGINALS = (1 << NODES) - 1,
    RECOVERY_TIMEOUTS = 60,
    UNDISTURBED_TIMEOUTS = 5, /* for a cluster that must not have noticed anything */
    MOVE_TIMEOUTS = 15,
};

enum plan { DRILL, ABANDONED, PAUSE, MOVE, PLANS };

void sim_copies_config(struct sim *sim)
{
    struct sim_config *config = &sim->config;
    config->is_copies = true;
    config->nodes = NODES;
    config->slots = 2 * NODES;
    config->faults = config->uncommitted_bytes = config->reserve_bytes = 0;
    config->isolates_leaders = false;
    config->election_ms = 500;
    config->heartbeat_ms = 50;
}

/* --- machines ------------------------------------------------------------------------ */

static void exits(struct sim *sim, struct sim_node *node, void *context, uint64_t number)
{
    (void)sim;
    (void)context;
    (void)number;
    sim_node_kill(node, RK_MEMFS_CRASH_KEEP_ALL, false);
}

void sim_copies_fatal(struct sim_node *node, const char *text)
{
    struct sim *sim = node->sim;
    if ((sim->copies->production >> node->at & 1) != 0)
        sim_fail(sim, "%s of the production cluster exits: %s", node->name, text);
    sim_say(sim, "the copy of %s exits: %s", node->name, text);
    sim->copies->exited |= 1u << node->at;
    sim->counts.copies_exited++;
    node->has_fallen = true;
    sim_after(sim, 0, node, exits, NULL, 0);
}

static void disk_set(struct sim_node *node, struct rk_memfs *disk)
{
    RK_ASSERT(node->host == NULL && disk != NULL);
    rk_memfs_free(node->disk);
    node->disk = disk;
}

/* Sets --peers to the slots whose bits are set. */
static void list_peers(struct sim_node *node, uint32_t slots)
{
    node->listed_count = 0;
    for (uint32_t i = 0; i < node->sim->config.slots; i++)
        if ((slots >> i & 1) != 0) node->listed[node->listed_count++] = node->sim->peers[i];
}

/* Each spare machine gets the name of an original. */
static void name_spares(struct sim *sim)
{
    for (uint32_t i = 0; i < NODES; i++) {
        struct sim_node *spare = &sim->nodes[NODES + i];
        spare->member = i;
        memcpy(spare->name, sim->nodes[i].name, sizeof(spare->name));
        spare->is_silent = sim_chance(sim, 50);
    }
}

/* Lets the cluster work, and copies each disk once: at the end, or at a random time. */
static void work_and_copy(struct sim_copies *run, struct rk_memfs *copies[NODES])
{
    struct sim *sim = run->sim;
    uint64_t steps = sim_between(sim, 2, 8) * SIM_COPIES_STEPS, moments[NODES];
    for (uint32_t i = 0; i < NODES; i++)
        moments[i] = sim_chance(sim, 25) ? steps - 1 : sim_below(sim, steps);
    for (uint64_t at = 0; at < steps; at++) {
        sim_copies_work(run, 1);
        for (uint32_t i = 0; i < NODES; i++)
            if (moments[i] == at) copies[i] = rk_memfs_clone(sim->nodes[i].disk);
    }
}

/* --- DRILL and PAUSE ----------------------------------------------------------------- */

static void separate(struct sim *sim, bool is_cut)
{
    for (uint32_t i = 0; i < NODES * NODES; i++) {
        uint32_t original = i / NODES, copy = NODES + i % NODES;
        if (is_cut == (sim->cut[original][copy] > 0)) continue;
        sim_net_cut(sim, original, copy, is_cut);
        sim_net_cut(sim, copy, original, is_cut);
    }
}

static void reset_a_connection(struct sim *sim)
{
    uint32_t from = (uint32_t)sim_below(sim, NODES), to = (uint32_t)sim_below(sim, NODES);
    bool is_every_link = sim_chance(sim, 50);
    for (uint32_t link = 0; link < RK_LINK_COUNT; link++) {
        if (!is_every_link && !sim_chance(sim, 30)) continue;
        sim_net_reset(sim, &sim->conns[from][to][link], sim_below(sim, 3000));
        sim_net_reset(sim, &sim->conns[to][from][link], sim_below(sim, 3000));
        sim->counts.resets++;
    }
}

/* The copies start at random times, crash, and are restarted. */
static void run_copies(struct sim_copies *run, uint32_t slots, uint64_t steps)
{
    struct sim *sim = run->sim;
    uint64_t start_percent = sim_chance(sim, 50) ? 100 : 10;
    for (; steps > 0; steps--) {
        for (uint32_t i = NODES; i < 2 * NODES; i++) {
            struct sim_node *copy = &sim->nodes[i];
            if (((slots & ~run->exited) >> i & 1) == 0) continue;
            if (copy->host == NULL && sim_chance(sim, start_percent))
                sim_node_start(copy);
            else if (sim_chance(sim, 1))
                sim_node_kill(copy, RK_MEMFS_CRASH_KEEP_ALL, sim_chance(sim, 50));
        }
        if (sim_chance(sim, 3)) reset_a_connection(sim);
        sim_copies_work(run, 1);
    }
}

/* Returns the slots of the copies that will start. */
static uint32_t prepare_copies(struct sim_copies *run)
{
    struct sim *sim = run->sim;
    struct rk_memfs *copies[NODES];
    uint32_t chosen =
        sim_chance(sim, 60) ? ORIGINALS : (uint32_t)sim_between(sim, 1, ORIGINALS);
    bool lists_production = sim_chance(sim, 30);
    name_spares(sim);
    work_and_copy(run, copies);
    for (uint32_t i = 0; i < NODES; i++) {
        struct sim_node *copy = &sim->nodes[NODES + i];
        disk_set(copy, copies[i]);
        list_peers(copy, lists_production ? (ORIGINALS & ~(1u << i)) | 1u << copy->at
                                          : ORIGINALS << NODES);
        sim->counts.copies += chosen >> i & 1;
    }
    return chosen << NODES;
}

static void stop_copies(struct sim *sim)
{
    for (uint32_t i = NODES; i < 2 * NODES; i++)
        sim_node_kill(&sim->nodes[i], RK_MEMFS_CRASH_KEEP_ALL, sim_chance(sim, 50));
}

static void run_drill(struct sim_copies *run)
{
    struct sim *sim = run->sim;
    uint32_t slots = prepare_copies(run);
    /* A firewall may keep the copies apart at first, so that they form their own quorum. */
    separate(sim, sim_chance(sim, 30));
    run_copies(run, slots, sim_below(sim, 15 * SIM_COPIES_STEPS));
    separate(sim, false);
    run_copies(run, slots, sim_between(sim, 5, 15) * SIM_COPIES_STEPS);
    sim_copies_await_service(run, UNDISTURBED_TIMEOUTS, "beside the copies");
    stop_copies(sim);
    sim_copies_await_service(run, UNDISTURBED_TIMEOUTS, "after the copies have stopped");
}

static void run_pause(struct sim_copies *run)
{
    struct sim *sim = run->sim;
    uint32_t slots = prepare_copies(run);
    struct sim_node *paused = &sim->nodes[sim_below(sim, NODES)];
    sim_node_pause(paused);
    run_copies(run, slots | 1u << (NODES + paused->at),
               sim_between(sim, 1, 15) * SIM_COPIES_STEPS);
    if (sim_chance(sim, 30)) slots = 0;
    if (slots == 0) stop_copies(sim);
    sim_node_resume(paused);
    run_copies(run, slots, sim_between(sim, 1, 15) * SIM_COPIES_STEPS);
    stop_copies(sim);
    sim_copies_await_service(run, RECOVERY_TIMEOUTS, "after the copies have stopped");
}

/* --- MOVE ---------------------------------------------------------------------------- */

static void run_move(struct sim_copies *run)
{
    struct sim *sim = run->sim;
    uint32_t moved =
        sim_chance(sim, 50) ? ORIGINALS : (uint32_t)sim_between(sim, 1, ORIGINALS);
    name_spares(sim);
    sim_copies_work(run, 2 * SIM_COPIES_STEPS);
    run->production = (ORIGINALS & ~moved) | moved << NODES;
    for (uint32_t i = 0; i < NODES; i++)
        if ((moved >> i & 1) != 0)
            sim_node_kill(&sim->nodes[i], RK_MEMFS_CRASH_KEEP_ALL, sim_chance(sim, 50));
    sim_copies_work(run, sim_chance(sim, 50) ? 0 : sim_below(sim, 5 * SIM_COPIES_STEPS));
    for (uint32_t i = 0; i < NODES; i++) {
        if ((moved >> i & 1) == 0) continue;
        disk_set(&sim->nodes[NODES + i], rk_memfs_clone(sim->nodes[i].disk));
        list_peers(&sim->nodes[NODES + i], run->production);
        sim_node_start(&sim->nodes[NODES + i]);
    }
    sim_copies_await_service(run, MOVE_TIMEOUTS, "at the new addresses");
}

/* --- ABANDONED ----------------------------------------------------------------------- */

static bool has_members(struct sim_node *node, uint32_t slots)
{
    struct rk_host_status status;
    uint32_t found = 0;
    rk_host_status(node->host, &status);
    for (uint32_t i = 0; i < status.node_count; i++)
        if (status.nodes[i].number != 0) found |= 1u << (status.nodes[i].name[1] - '1');
    return status.is_reconciled && found == slots;
}

/* Adds the node, or removes it if it is a member. Node n1 always stays. */
static void change_members(struct sim_copies *run, struct sim_node *node)
{
    struct sim *sim = run->sim;
    struct rk_request request;
    bool is_added = node->host == NULL;
    uint32_t slots = run->production ^ 1u << node->at;
    rk_request_init(&request, is_added ? RK_OP_CLUSTER_ADD : RK_OP_CLUSTER_REMOVE);
    request.name = rk_slice_of_string(node->name);
    RK_SET(&request, NAME);
    if (is_added) {
        request.peer = rk_slice_of_string(node->address);
        RK_SET(&request, PEER);
        list_peers(node, slots);
        sim_node_start(node);
    }
    for (uint32_t i = 0; !has_members(&sim->nodes[0], slots); i++) {
        if (i == RECOVERY_TIMEOUTS) sim_fail(sim, "the membership does not change");
        sim_stalls_send(&sim->nodes[0], &request, NULL, NULL);
        sim_copies_work(run, SIM_COPIES_STEPS);
    }
    if (!is_added) sim_node_kill(node, RK_MEMFS_CRASH_KEEP_ALL, false);
    run->production = slots;
}

static void restore_in_place(struct sim_copies *run, struct rk_memfs *copies[NODES])
{
    struct sim *sim = run->sim;
    for (uint32_t i = 0; i < sim->config.slots; i++)
        sim_node_kill(&sim->nodes[i], RK_MEMFS_CRASH_KEEP_ALL, sim_chance(sim, 50));
    for (uint32_t i = 0; i < run->write_count; i++)
        run->writes[i].is_acknowledged = false;
    run->production = ORIGINALS;
    for (uint32_t i = 0; i < NODES; i++) {
        disk_set(&sim->nodes[i], copies[i]);
        sim_node_start(&sim->nodes[i]);
        sim->counts.logs_restored++;
    }
    sim_copies_await_service(run, RECOVERY_TIMEOUTS, "after the restore");
}

/* A restart, or a partition that leaves the node without a leader for a long time. */
static void disturb(struct sim_copies *run, struct sim_node *node, bool may_isolate)
{
    struct sim *sim = run->sim;
    if (!may_isolate || sim_chance(sim, 50)) {
        sim_node_kill(node, RK_MEMFS_CRASH_KEEP_ALL, false);
        sim_node_start(node);
        return;
    }
    for (int is_cut = 1; is_cut >= 0; is_cut--) {
        for (uint32_t i = 0; i < NODES; i++)
            sim_net_cut(sim, i, node->at, is_cut);
        sim_copies_work(run, 8 * SIM_COPIES_STEPS);
    }
}

/* The moment without a leader, which slow disks prolong, must not restart the wait after
 * which a table counts as abandoned. */
static void work_through_a_transfer(struct sim_copies *run)
{
    enum { SLOW_DISK_US = 60000 };
    struct sim *sim = run->sim;
    struct rk_request request;
    for (uint32_t i = 0; i < NODES; i++)
        sim->nodes[i].disk_min_us = sim->nodes[i].disk_max_us = SLOW_DISK_US;
    rk_request_init(&request, RK_OP_CLUSTER_TRANSFER);
    request.to = rk_slice_of_string(sim->nodes[sim_below(sim, NODES)].name);
    RK_SET(&request, GROUP_ID);
    RK_SET(&request, TO);
    sim_stalls_send(&sim->nodes[0], &request, NULL, NULL);
    sim_copies_work(run, 2 * SIM_COPIES_STEPS);
    for (uint32_t i = 0; i < NODES; i++) {
        sim->nodes[i].disk_min_us = sim->config.disk_min_us;
        sim->nodes[i].disk_max_us = sim->config.disk_max_us;
    }
}

static void run_abandoned(struct sim_copies *run)
{
    struct sim *sim = run->sim;
    struct rk_memfs *copies[NODES];
    uint32_t added = 1 + (uint32_t)sim_below(sim, 2);
    work_and_copy(run, copies);
    for (uint32_t i = 0; i < added; i++)
        change_members(run, &sim->nodes[NODES + i]);
    for (uint64_t left = sim_between(sim, 0, added); left > 0; left--)
        change_members(run, &sim->nodes[left]);
    restore_in_place(run, copies);
    for (uint32_t i = 0; i < added; i++)
        if (i == 0 || sim_chance(sim, 50)) sim_node_start(&sim->nodes[NODES + i]);
    sim_copies_work(run, 7 * SIM_COPIES_STEPS);
    work_through_a_transfer(run);
    sim_copies_work(run, 3 * SIM_COPIES_STEPS);
    for (int i = 0; i < 2; i++) {
        disturb(run, &sim->nodes[sim_below(sim, NODES)], i == 0);
        sim_copies_await_service(run, RECOVERY_TIMEOUTS, "beside an abandoned member");
    }
    stop_copies(sim);
    sim_copies_await_service(run, RECOVERY_TIMEOUTS, "after an abandoned member has run");
    for (uint32_t i = 0; i < NODES; i++)
        if (!has_members(&sim->nodes[i], ORIGINALS))
            sim_fail(sim, "%s has the members of the abandoned history",
                     sim->nodes[i].name);
}

void sim_copies_run(struct sim *sim)
{
    static void (*const plans[PLANS])(struct sim_copies *) = {[DRILL] = run_drill,
                                                              [ABANDONED] = run_abandoned,
                                                              [PAUSE] = run_pause,
                                                              [MOVE] = run_move};
    struct sim_copies *run = sim->copies = sim_alloc(1, sizeof(*run));
    run->sim = sim;
    run->production = ORIGINALS;
    sim->has_reliable_starts = true;
    sim_world_start(sim);
    sim_copies_await_service(run, RECOVERY_TIMEOUTS, "after its bootstrap");
    sim_copies_work(run, 3 * SIM_COPIES_STEPS);
    plans[sim->seed % PLANS](run);
    sim_copies_verify(run);
    for (uint32_t i = 0; i < sim->config.slots; i++)
        sim_node_kill(&sim->nodes[i], RK_MEMFS_CRASH_KEEP_ALL, false);
    sim->copies = NULL;
    free(run);
}
