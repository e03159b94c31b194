/* The cluster size, speeds, limits and faults that a seed picks. */
#include "copies.h"
#include "permissions.h"
#include "restores.h"
#include "sim.h"
#include "stalls/stalls.h"

enum { BACKLOG_EVERY = 5 };

static void pick_cluster(struct sim *sim)
{
    struct sim_config *config = &sim->config;
    static const uint32_t timeouts[3] = {200, 300, 1000};
    config->nodes = sim_chance(sim, 75) ? 3 : 5;
    config->groups = 1 + (uint32_t)sim_below(sim, 3);
    config->clients = 5 + (uint32_t)sim_below(sim, 6);
    config->election_ms = timeouts[sim_below(sim, 3)];
    config->heartbeat_ms = config->election_ms / 10;
    config->snapshot_bytes = sim_chance(sim, 80) ? sim_between(sim, 2000, 20000) : 200000;
    config->segment_bytes = 4096 * sim_between(sim, 4, 16);
    config->net_min_us = sim_between(sim, 50, 300);
    config->net_max_us =
        config->net_min_us +
        (sim_chance(sim, 70) ? sim_between(sim, 100, 2000) : sim_between(sim, 2000, 20000));
    config->disk_min_us = sim_between(sim, 100, 500);
    config->disk_max_us =
        config->disk_min_us +
        (sim_chance(sim, 70) ? sim_between(sim, 100, 2000) : sim_between(sim, 2000, 20000));
    config->drift_ppm = sim_chance(sim, 50) ? sim_below(sim, 25000) : 100;
    config->fault_ms = config->election_ms * sim_between(sim, 1, 6) / 2;
    config->isolates_leaders = sim_chance(sim, 10);
    config->uncommitted_bytes = sim_chance(sim, 30) ? sim_between(sim, 200, 3000) : 0;
    config->faults = sim_faults_pick(sim);
    if (sim_faults_fill_disks(sim)) config->segment_bytes = 16384;
    config->reserve_bytes = 8 * config->segment_bytes;
    config->slots = config->nodes;
    if (sim_faults_have_members(sim)) config->slots += 1 + (uint32_t)sim_below(sim, 2);
    config->gap_ms = sim_between(sim, 2, 40);
    config->run_ms = config->election_ms < 1000 ? sim_between(sim, 3000, 6000)
                                                : sim_between(sim, 8000, 14000);
    config->resources = 1 + (uint32_t)sim_below(sim, 3);
    config->topics = 1 + (uint32_t)sim_below(sim, 2);
    config->keys = 1 + (uint32_t)sim_below(sim, 4);
}

/* Most segments have one page. Large messages give them several, but would use up the small
 * reserve of a disk that fills up. */
static void pick_backlog(struct sim *sim)
{
    struct sim_backlog_config *backlog = &sim->config.backlog;
    bool is_large = !sim_faults_fill_disks(sim) && sim_chance(sim, 15);
    uint64_t scale = is_large ? 25 : 1;
    backlog->is_on = true;
    backlog->body_max = scale * sim_between(sim, 16, 400);
    backlog->messages_max = (uint32_t)sim_between(sim, 100, is_large ? 200 : 600);
    backlog->hot_bytes = scale * sim_between(sim, 1, 4000);
    backlog->spill_bytes = scale * sim_between(sim, 1500, 8000);
    backlog->page_cache_bytes =
        sim_chance(sim, 50) ? 1 : scale * sim_between(sim, 1, 20000);
    backlog->slack_bytes = scale * sim_between(sim, 1, 6000);
    backlog->verify_ms = sim_between(sim, 1000, 10000);
    backlog->period_us = 1000 * sim_between(sim, 200, 2000);
    backlog->faults = sim_segment_faults_pick(sim);
    if (is_large) sim->config.snapshot_bytes *= 4;
}

void sim_config_pick(struct sim *sim, const struct sim_config *fixed)
{
    if (fixed->is_overload) {
        sim->config.is_impaired = fixed->is_impaired;
        sim->config.is_full_disk = fixed->is_full_disk;
        overload_plan(sim, fixed->memory_mib);
        return;
    }
    pick_cluster(sim);
    if (fixed->is_permissions) {
        sim_permissions_config(sim);
        return;
    }
    if (fixed->is_restores) {
        sim_restores_config(sim);
        return;
    }
    if (fixed->is_copies) {
        sim_copies_config(sim);
        return;
    }
    if (fixed->is_stalls) {
        sim_stalls_config(sim);
        return;
    }
    if (fixed->is_members) {
        sim_mistakes_config(sim);
        return;
    }
    if (fixed->is_topics) sim_topics_config(sim);
    if (fixed->nodes != 0) {
        sim->config.slots += fixed->nodes - sim->config.nodes;
        sim->config.nodes = fixed->nodes;
    }
    if (fixed->run_ms != 0) sim->config.run_ms = fixed->run_ms;
    if (fixed->days != 0) sim_soak_config(&sim->config, fixed->days);
    if (fixed->days == 0 && fixed->backlog_seeds != SIM_BACKLOG_NONE &&
        (fixed->backlog_seeds == SIM_BACKLOG_ALL || sim->seed % BACKLOG_EVERY == 3))
        pick_backlog(sim);
}
