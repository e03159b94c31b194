/* The limits, teams and faults that a seed picks. Sizes are shares of the memory limit, so
 * that --memory repeats a seed's situation at another scale. */
#include "overload.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* With less, the buffers that have a fixed size would take most of the limit. */
enum { DEFAULT_MEMORY_MIB = 32 };
enum { JAM_EVERY = 10 }; /* seeds */

/* What a heavy team mostly does. Any of them can have some traits of the others. */
enum profile {
    PROFILE_MIXED,
    PROFILE_BLOCKED_PIPELINE, /* its second stage is at messages_max */
    PROFILE_FAN_OUT,
    PROFILE_KEYED_WORKER,  /* it keeps up, but every response is stored */
    PROFILE_TINY_MESSAGES, /* in large batches, so that overhead and records dominate */
    PROFILE_COUNT
};

static void pick_cluster(struct sim *sim, struct plan *plan)
{
    struct sim_config *config = &sim->config;
    config->nodes = config->slots = sim_chance(sim, 90) ? 3 : 5;
    config->groups = 1 + (uint32_t)sim_below(sim, 3);
    config->election_ms = 1000;
    config->heartbeat_ms = 100;
    config->net_min_us = sim_between(sim, 50, 300);
    config->net_max_us = config->net_min_us + sim_between(sim, 100, 2000);
    config->disk_min_us = sim_between(sim, 100, 500);
    config->disk_max_us = config->disk_min_us + PICK(sim, 500, 2000, 10000);
    config->drift_ppm = 100;
    config->snapshot_bytes = plan->memory_bytes / PICK(sim, 8, 16);
    config->segment_bytes = plan->memory_bytes / 32;
    config->reserve_bytes = plan->memory_bytes / 4;
    config->uncommitted_bytes = plan->memory_bytes / 16;
}

static uint32_t pick_later_stage(struct sim *sim, uint32_t stage, uint64_t percent)
{
    if (stage + 1 == STAGE_COUNT || !sim_chance(sim, percent)) return 0;
    return (uint32_t)sim_between(sim, stage + 1, STAGE_COUNT - 1);
}

static void pick_stage(struct sim *sim, const struct plan *plan, struct stage *stage,
                       uint32_t at)
{
    stage->habit = (enum habit)sim_below(sim, HABIT_FAILS + 1);
    stage->messages_max = at == 0 ? 0 : PICK(sim, 0, 0, 10, 100);
    stage->bytes_max = sim_chance(sim, 15) ? plan->memory_bytes / PICK(sim, 4, 32) : 0;
    stage->deliveries_max = PICK(sim, 0, 2, 5);
    stage->in_flight_max = PICK(sim, 0, 0, 0, 64);
    stage->keep_ms = PICK(sim, 0, 0, 0, 600000);
    stage->dead_stage = pick_later_stage(sim, at, 30);
    stage->next_stage = pick_later_stage(sim, at, 40);
    stage->follow_up_count = (uint32_t)PICK(sim, 1, 1, 1, 3);
}

static void apply_profile(struct sim *sim, struct team *team, enum profile profile)
{
    struct stage *first = &team->stages[0], *second = &team->stages[1];
    if (profile == PROFILE_BLOCKED_PIPELINE) {
        *first = (struct stage){HABIT_FAST, .next_stage = 1, .follow_up_count = 1};
        second->habit = HABIT_ABSENT;
        second->messages_max = PICK(sim, 10, 100);
    } else if (profile == PROFILE_FAN_OUT) {
        team->subscriber_count = (uint32_t)sim_between(sim, 20, 50);
    } else if (profile == PROFILE_KEYED_WORKER) {
        *first = (struct stage){.habit = HABIT_FAST};
        team->keyed_percent = 100;
        team->hoards_responses = team->batch_count == 16;
        team->subscriber_count = 0;
        team->cache_use = CACHE_UNUSED;
    } else if (profile == PROFILE_TINY_MESSAGES &&
               sim->overload->plan.remedy != REMEDY_CONSUME) {
        /* Consuming them would take too long. */
        team->body_size = 32;
        team->batch_count = 200;
        team->option_percent = 100;
        team->subscriber_count = 0;
    }
}

static void pick_team(struct sim *sim, const struct plan *plan, struct team *team)
{
    uint64_t memory = plan->memory_bytes;
    /* With its reserve and its waiting copies, a team can hold five times its quota. */
    team->bytes_max = plan->quotas_fit ? memory / PICK(sim, 24, 32, 64)
                                       : PICK(sim, 0, 0, memory / 2, 2 * memory);
    team->objects_max = PICK(sim, 0, 0, 0, 2000);
    team->body_size = memory / PICK(sim, 512, 1024, 1024, 2048, 8192);
    team->batch_count = PICK(sim, 4, 8, 16);
    team->gap_us = PICK(sim, 2000, 10000, 40000);
    team->keyed_percent = (uint32_t)PICK(sim, 0, 0, 10, 50);
    team->option_percent = (uint32_t)PICK(sim, 0, 0, 10, 60);
    team->subscriber_count = (uint32_t)PICK(sim, 0, 0, 0, 2, 6);
    team->subscriber_messages_max = PICK(sim, 0, 0, 20);
    team->poller_count = (uint32_t)PICK(sim, 0, 0, 1, 8);
    team->feeds_neighbour = sim_chance(sim, 30);
    team->has_sweepers = sim_chance(sim, 30);
    team->hoards_locks = sim_chance(sim, 10);
    team->draws = sim_chance(sim, 50);
    team->cache_use = (enum cache_use)PICK(sim, CACHE_UNUSED, CACHE_UNUSED, CACHE_UNUSED,
                                           CACHE_EVICTS, CACHE_NEVER_EVICTS);
    for (uint32_t at = 0; at < STAGE_COUNT; at++)
        pick_stage(sim, plan, &team->stages[at], at);
    apply_profile(sim, team, (enum profile)sim_below(sim, PROFILE_COUNT));
}

/* Blocked pipelines fill the disks, so only the relay can free them. */
static void plan_jam(struct sim *sim, struct plan *plan)
{
    plan->quotas_fit = false;
    plan->taken_bytes = plan->memory_bytes / 4;
    plan->remedy = REMEDY_CONSUME;
    plan->load_bytes = plan->disk_bytes = 2 * plan->memory_bytes;
    for (uint32_t i = 0; i < HEAVY_TEAMS; i++) {
        struct team *team = &plan->teams[i];
        struct team plain = {
            .body_size = plan->memory_bytes / 512, .batch_count = 4, .gap_us = 10000};
        memcpy(plain.prefix, team->prefix, sizeof(plain.prefix));
        *team = plain;
        apply_profile(sim, team, PROFILE_BLOCKED_PIPELINE);
        team->stages[1].messages_max = 2;
    }
}

void overload_plan(struct sim *sim, uint64_t memory_mib)
{
    sim->overload = sim_alloc(1, sizeof(*sim->overload));
    struct plan *plan = &sim->overload->plan;
    plan->memory_bytes = (memory_mib != 0 ? memory_mib : DEFAULT_MEMORY_MIB) << 20;
    plan->quotas_fit = sim_chance(sim, 50);
    plan->disk_bytes = plan->memory_bytes * (plan->quotas_fit ? 4 : PICK(sim, 2, 2, 3));
    plan->has_news = sim_chance(sim, 20);
    plan->is_spread = sim->seed % 2 != 0;
    plan->has_tokens = sim->seed % 4 != 0;
    plan->load_us = SECOND_US * sim_between(sim, 3, 6);
    plan->fault_us = sim_below(sim, plan->load_us);
    plan->load_bytes = plan->quotas_fit ? 2 * plan->memory_bytes : plan->disk_bytes;
    plan->fault = (enum minority_fault)sim_below(sim, MINORITY_FAULT_COUNT);
    plan->remedy = (enum remedy)PICK(sim, REMEDY_CONSUME, REMEDY_CONSUME, REMEDY_CONSUME,
                                     REMEDY_PURGE, REMEDY_DROP);
    pick_cluster(sim, plan);
    for (uint32_t i = 0; i < HEAVY_TEAMS; i++) {
        (void)snprintf(plan->teams[i].prefix, sizeof(plan->teams[i].prefix), "%c/",
                       (char)('a' + i));
        pick_team(sim, plan, &plan->teams[i]);
    }
    if (sim->seed % JAM_EVERY == 2) plan_jam(sim, plan);
    if (sim->config.is_impaired) impaired_plan(sim);
    if (sim->config.is_full_disk) full_disk_plan(sim);
    plan->teams[LIGHT_TEAM] = (struct team){.prefix = "light/",
                                            .bytes_max = plan->memory_bytes / 64,
                                            .body_size = plan->memory_bytes / 8192,
                                            .batch_count = 1};
    sim->overload->filler = sim_alloc(1, plan->memory_bytes / VALUE_SHARE);
}

void overload_free(struct sim *sim)
{
    if (sim->overload == NULL) return;
    for (uint32_t i = 0; i < sim->overload->client_count; i++)
        rk_arena_fini(&sim->overload->clients[i].arena);
    free(sim->overload->filler);
    free(sim->overload);
}

/* The shares that rukund's defaults have of 128 MiB. */
void overload_node_options(struct sim_node *node, struct rk_host_options *options)
{
    uint64_t memory = node->sim->overload->plan.memory_bytes;
    options->bounds[RK_ROOM_MEMORY] = memory;
    options->bounds[RK_ROOM_DISK] = node->sim->config.reserve_bytes;
    options->side_bytes = memory / 16;
    options->slice_bytes = 0;
    options->calls_step = 0;
    options->verify_ms = 0;
    options->spill_bytes = memory / 64;
    options->page_cache_bytes = memory / 16;
    options->backlog_slack_bytes = memory / 2;
    options->placement =
        node->sim->overload->plan.is_spread ? RK_PLACEMENT_SPREAD : RK_PLACEMENT_TOGETHER;
}

static void team_print(const struct sim *sim, const struct team *team)
{
    static const char *const habits[] = {"absent", "fast", "slow", "stalls", "fails"};
    static const char *const caches[] = {"unused", "evicts", "never evicts"};
    sim_say(sim,
            "team %s: quota %" PRIu64 ", batches of %" PRIu64 " x %" PRIu64
            " bytes, %u%% keyed, %u subscribers, cache %s%s%s%s",
            team->prefix, team->bytes_max, team->batch_count, team->body_size,
            team->keyed_percent, team->subscriber_count, caches[team->cache_use],
            team->draws ? ", random requests" : "", team->hoards_locks ? ", locks" : "",
            team->hoards_responses ? ", large responses" : "");
    for (uint32_t at = 0; at < STAGE_COUNT; at++) {
        const struct stage *stage = &team->stages[at];
        sim_say(sim,
                "  s%u: worker %s, messages_max %" PRIu64 ", bytes_max %" PRIu64
                ", next stage %u (x%u), dead stage %u",
                at, habits[stage->habit], stage->messages_max, stage->bytes_max,
                stage->next_stage, stage->follow_up_count, stage->dead_stage);
    }
}

void plan_print(const struct sim *sim)
{
    static const char *const faults[] = {"healthy", "restarts",   "down",         "cut off",
                                         "paused",  "disk hangs", "returns short"};
    static const char *const remedies[] = {"consume", "purge", "drop"};
    const struct plan *plan = &sim->overload->plan;
    sim_say(sim,
            "plan: %u nodes, %u groups, memory %" PRIu64 ", disk %" PRIu64
            ", quotas %s, minority %s, remedy %s%s",
            sim->config.nodes, sim->config.groups, plan->memory_bytes, plan->disk_bytes,
            plan->quotas_fit ? "fit" : "do not fit", faults[plan->fault],
            remedies[plan->remedy], plan->has_news ? ", news" : "");
    for (uint32_t i = 0; i < HEAVY_TEAMS; i++)
        team_print(sim, &plan->teams[i]);
}
