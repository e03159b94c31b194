/* The phases of a seed: setup, overload, recovery while a minority is faulty, and the
 * return to the starting level. */
#include "overload.h"

#include <inttypes.h>

enum {
    STEP_US = 100000,
    STUCK_US = 40 * SECOND_US, /* longer than any delay or visibility timeout under load */
    PASSES_MAX = STAGE_COUNT + 1, /* the relay may refill a purged topic from each stage */
    CLOCK_JUMP_DAYS = 8,          /* longer than any record is retained */
};

static void run_for(struct sim *sim, uint64_t duration_us)
{
    sim_run_until(sim, sim->now_us + duration_us);
}

/* --- faults -------------------------------------------------------------------------- */

static void cut_off(struct sim_node *node, bool is_cut)
{
    for (uint32_t i = 0; i < node->sim->config.nodes; i++) {
        sim_net_cut(node->sim, node->at, i, is_cut);
        sim_net_cut(node->sim, i, node->at, is_cut);
    }
}

static void fault_begin(struct sim_node *node)
{
    struct sim *sim = node->sim;
    sim_say(sim, "%s becomes faulty", node->name);
    sim->overload->nodes[node->at].is_faulty = true;
    switch (sim->overload->plan.fault) {
    case MINORITY_CUT_OFF: cut_off(node, true); break;
    case MINORITY_PAUSED: sim_node_pause(node); break;
    case MINORITY_DISK_HANGS:
        node->disk_stuck_until_us = UINT64_MAX;
        sim->counts.stuck_disks++;
        break;
    default: sim_node_kill(node, RK_MEMFS_CRASH_RANDOM, sim_chance(sim, 50));
    }
    load_leave(node);
}

static void faults_begin(struct sim *sim)
{
    uint64_t first = sim_below(sim, sim->config.nodes);
    if (sim->overload->plan.fault == MINORITY_HEALTHY) return;
    for (uint32_t i = 0; i < sim->config.nodes / 2; i++)
        fault_begin(&sim->nodes[(first + i) % sim->config.nodes]);
}

static void fault_end(struct sim_node *node)
{
    const struct plan *plan = &node->sim->overload->plan;
    node->sim->overload->nodes[node->at].is_faulty = false;
    rk_memfs_set_capacity(node->disk, plan->disk_bytes);
    if (plan->fault == MINORITY_CUT_OFF) cut_off(node, false);
    if (plan->fault == MINORITY_DISK_HANGS) {
        sim_node_kill(node, RK_MEMFS_CRASH_RANDOM, false);
        node->disk_stuck_until_us = 0;
    }
    sim_node_resume(node);
    if (node->host == NULL) sim_node_start(node);
}

static void faults_end(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (sim->overload->nodes[i].is_faulty) fault_end(&sim->nodes[i]);
}

/* The disk is large enough for an empty cluster, but not for a full one. */
static void return_short(struct sim *sim)
{
    uint64_t least = sim->overload->plan.memory_bytes * 3 / 2;
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node->host != NULL) continue;
        uint64_t capacity = rk_memfs_used(node->disk) + sim->config.reserve_bytes / 2;
        if (capacity < sim->overload->plan.disk_bytes && !sim->overload->plan.quotas_fit)
            rk_memfs_set_capacity(node->disk, capacity > least ? capacity : least);
        sim_node_start(node);
    }
}

/* --- phases -------------------------------------------------------------------------- */

static void set_up(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        meter_exempt_disk(rk_memfs_fs(sim->nodes[i].disk));
        rk_memfs_set_capacity(sim->nodes[i].disk, sim->overload->plan.disk_bytes);
    }
    plan_print(sim);
    sim_world_start(sim);
    run_for(sim, 3 * SECOND_US);
    admin_set_up(sim);
    check_note_start(sim);
}

static void overload(struct sim *sim)
{
    const struct plan *plan = &sim->overload->plan;
    uint64_t rest_us = plan->load_us - plan->fault_us;
    sim_say(sim, "phase: load");
    sim->overload->phase = PHASE_LOAD;
    teams_start(sim);
    light_start(sim);
    sets_start(sim);
    run_for(sim, plan->fault_us);
    check_accounts(sim);
    faults_begin(sim);
    run_for(sim, rest_us / 2);
    if (plan->fault == MINORITY_RESTARTS) faults_end(sim);
    run_for(sim, rest_us / 2);
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        rk_memfs_set_capacity(sim->nodes[i].disk, plan->disk_bytes - plan->taken_bytes);
    if (plan->fault == MINORITY_RETURNS_SHORT) return_short(sim);
    check_accounts(sim);
}

/* Requests that were sent under load could still add messages, or pause a topic. */
static void await_producers(struct sim *sim, uint64_t stop_us)
{
    for (uint32_t i = 0; i < sim->overload->client_count; i++) {
        const struct load_client *client = &sim->overload->clients[i];
        while (client->is_waiting && client->sent_us <= stop_us &&
               client->request.op != RK_OP_QUEUE_CONSUME)
            run_for(sim, STEP_US);
    }
}

static void drain(struct sim *sim)
{
    struct sim_overload *overload = sim->overload;
    uint64_t count;
    admin_resume_topics(sim);
    overload->progress_us = sim->now_us;
    while ((count = topics_message_count(sim)) != 0) {
        if (sim->now_us - overload->progress_us > STUCK_US) {
            check_print_state(sim);
            sim_fail(sim, "drain: consumers are stuck with %" PRIu64 " messages left (%s)",
                     count, overload->last_rejection);
        }
        if (sim_chance(sim, 2)) check_accounts(sim);
        run_for(sim, STEP_US);
    }
}

static void empty(struct sim *sim, enum rk_op op)
{
    for (int pass = 0; pass < PASSES_MAX; pass++) {
        admin_empty_topics(sim, op);
        run_for(sim, 2 * SECOND_US);
        if (topics_message_count(sim) == 0) return;
    }
    check_print_state(sim);
    sim_fail(sim, "purge: %" PRIu64 " messages are left after %d rounds of %s",
             topics_message_count(sim), PASSES_MAX, rk_op_info(op)->name);
}

static void recover(struct sim *sim)
{
    enum remedy remedy = sim->overload->plan.remedy;
    sim_say(sim, "phase: recovery");
    sim->overload->phase = PHASE_RECOVERY;
    await_producers(sim, sim->now_us);
    admin_stop_schedules(sim);
    if (remedy == REMEDY_CONSUME)
        drain(sim);
    else
        empty(sim, remedy == REMEDY_PURGE ? RK_OP_QUEUE_PURGE : RK_OP_QUEUE_DROP);
    check_accounts(sim);
    sim_say(sim, "phase: full service");
    sim->overload->phase = PHASE_QUIET;
    admin_drop_caches(sim);
    admin_try_every_operation(sim, false);
}

/* Simulating every heartbeat until the retained records expire would take too long. */
static void jump_clocks(struct sim *sim)
{
    uint64_t jump_ms = CLOCK_JUMP_DAYS * UINT64_C(86400000);
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        sim->nodes[i].clock_base_us += 1000 * jump_ms;
        sim->nodes[i].wall_lead_ms += (int64_t)jump_ms;
    }
    run_for(sim, 2 * SECOND_US);
}

static void await_clients(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->overload->client_count; i++)
        while (sim->overload->clients[i].is_waiting || sim->overload->clients[i].step != 0)
            run_for(sim, STEP_US);
}

void overload_run(struct sim *sim)
{
    set_up(sim);
    if (sim->config.is_impaired) {
        impaired_run(sim);
        return;
    }
    if (sim->config.is_full_disk) {
        full_disk_run(sim);
        return;
    }
    overload(sim);
    recover(sim);
    sets_check(sim);
    sim_say(sim, "phase: cleanup");
    faults_end(sim);
    admin_remove_everything(sim);
    await_clients(sim);
    jump_clocks(sim);
    jump_clocks(sim);
    check_back_at_start(sim);
    check_accounts(sim);
    admin_try_every_operation(sim, true);
    if (sim->is_verbose) check_print_state(sim);
}
