/* Containment: an impaired member does no more harm than a dead one.
 *
 * A seed runs its plan twice. In the control run the member is dead, or no backup is read.
 * Clients use the nodes that are ready, as they would behind a load balancer. */
#include "overload.h"

#include "base/assert.h"
#include "state/resources.h"

#include <inttypes.h>

enum {
    STEP_US = 100000,
    DETECTION_US = 8 * SECOND_US,
    WINDOW_US = 8 * SECOND_US,
    RETURN_US = 60 * SECOND_US,
    RESPONSE_US = 3 * SECOND_US, /* within which a ready node must respond */
    STEADY_GAP_US = 80000,
    /* The margins of the comparison. The two runs interleave their requests differently. */
    MARGIN_PERCENT = 20,
    CACHE_MARGIN_PERCENT = 33, /* at its lowest, which includes the detection time */
    MARGIN_REJECTIONS = 5,
};

static const char *const names[IMPAIRMENT_COUNT] = {
    "slow disk", "hung disk", "throttled", "slow link", "short of disk", "slow backup"};

/* A backlog on disk, a cache that evicts, and a fan-out within a quota. */
void impaired_plan(struct sim *sim)
{
    struct plan *plan = &sim->overload->plan;
    uint64_t memory = plan->memory_bytes;
    sim->config.snapshot_bytes = memory / 2;
    plan->disk_bytes = 6 * memory;
    plan->is_spread =
        sim->seed % IMPAIRMENT_COUNT != IMPAIRED_SLOW_LINK && sim_chance(sim, 50);
    plan->load_bytes = UINT64_MAX;
    plan->quotas_fit = plan->has_news = false;
    plan->teams[0] =
        (struct team){.prefix = "a/",
                      .bytes_max = PICK(sim, 0, 0, memory / 2),
                      .body_size = memory / 4096,
                      .batch_count = PICK(sim, 4, 8),
                      .gap_us = 12000,
                      .stages[0].habit = (enum habit)PICK(sim, HABIT_ABSENT, HABIT_SLOW)};
    plan->teams[1] = (struct team){.prefix = "b/",
                                   .body_size = memory / 2048,
                                   .batch_count = 1,
                                   .gap_us = 1000,
                                   .cache_use = CACHE_EVICTS,
                                   .stages[0].habit = HABIT_FAST};
    plan->teams[2] = (struct team){.prefix = "c/",
                                   .bytes_max = memory / 32,
                                   .body_size = memory / 8192,
                                   .batch_count = 4,
                                   .gap_us = STEADY_GAP_US,
                                   .subscriber_count = 1,
                                   .has_sweepers = true,
                                   .stages[0].habit = HABIT_FAST};
}

/* --- impairments --------------------------------------------------------------------- */

static void throttle(struct sim *sim, struct sim_node *node, void *context,
                     uint64_t stop_us)
{
    bool must_stop = !node->is_paused && sim->overload->phase == PHASE_LOAD;
    (must_stop ? sim_node_pause : sim_node_resume)(node);
    if (sim->overload->phase == PHASE_LOAD)
        sim_world_after(sim, must_stop ? stop_us : stop_us / 20, node, throttle, context,
                        stop_us);
}

static void read_backup(struct sim *sim, struct sim_node *node, void *context,
                        uint64_t piece_count)
{
    enum { BYTES_PER_SECOND = 256 << 10 };
    char error[256] = "cannot begin";
    struct rk_buf piece;
    bool is_done = false;
    rk_buf_init(&piece);
    sim_node_touch(node);
    if ((piece_count == 0 && rk_broker_backup_begin(node->broker, "sim") != RK_OK) ||
        rk_broker_backup_read(node->broker, &piece, 64 << 10, &is_done, error) != RK_OK)
        sim_fail(sim, "containment: the backup fails: %s", error);
    if (is_done || sim->overload->phase != PHASE_LOAD)
        rk_broker_backup_end(node->broker);
    else
        sim_after(sim, 1000 + piece.size * SECOND_US / BYTES_PER_SECOND, node, read_backup,
                  context, piece_count + 1);
    rk_buf_fini(&piece);
}

/* Returns whether the delay is too short for the member to be set aside. */
static bool impair(struct sim_node *node, enum impairment impairment)
{
    struct sim *sim = node->sim;
    uint64_t delay_ms = PICK(sim, 100, 300, 600, 1500);
    switch (impairment) {
    case IMPAIRED_SLOW_DISK:
        node->disk_min_us = 1000 * delay_ms;
        node->disk_max_us = node->disk_min_us * 5 / 4;
        break;
    case IMPAIRED_HUNG_DISK:
        node->disk_stuck_until_us = sim->now_us + DETECTION_US + WINDOW_US;
        break;
    case IMPAIRED_THROTTLED: throttle(sim, node, NULL, 1000 * delay_ms); break;
    case IMPAIRED_SLOW_LINK: node->link_bytes_per_ms = PICK(sim, 100, 250, 500); break;
    case IMPAIRED_SHORT_OF_DISK:
        rk_memfs_set_capacity(node->disk,
                              rk_memfs_used(node->disk) +
                                  sim->config.reserve_bytes * sim_between(sim, 1, 7) / 2);
        node->is_limited = true;
        break;
    default: sim_after(sim, 0, node, read_backup, NULL, 0);
    }
    return delay_ms == 100 && impairment == IMPAIRED_SLOW_DISK;
}

static void repair(struct sim_node *node)
{
    const struct sim *sim = node->sim;
    node->disk_min_us = sim->config.disk_min_us;
    node->disk_max_us = sim->config.disk_max_us;
    node->link_bytes_per_ms = 0;
    rk_memfs_set_capacity(node->disk, sim->overload->plan.disk_bytes);
}

/* --- observations -------------------------------------------------------------------- */

static bool is_ready(const struct sim_node *node)
{
    struct rk_host_status status;
    if (!sim_node_is_up(node)) return false;
    rk_host_status(node->host, &status);
    return status.has_quorum && status.is_caught_up;
}

/* A linearizable read and a write under a quota, at the node client->stage. */
static void prober(struct load_client *client)
{
    struct sim *sim = client->sim;
    if (sim->overload->phase != PHASE_LOAD) return;
    if (client->outcome.op != RK_OP_NONE || !is_ready(&sim->nodes[client->stage])) {
        load_sleep(client, 2 * STEP_US);
        return;
    }
    bool is_write = client->step++ % 2 == 0;
    struct rk_request *request =
        load_begin(client, is_write ? RK_OP_CACHE_PUT : RK_OP_CACHE_GET);
    request->cache = load_name(client, "c1");
    request->key = load_text(client, "k%u", client->step);
    if (is_write) request->value = load_value(client, 100);
    client->node = &sim->nodes[client->stage];
    load_send(client, false);
}

static void check_service(struct sim *sim, const struct sim_node *member)
{
    for (uint32_t i = 0; i < sim->overload->client_count; i++) {
        const struct load_client *client = &sim->overload->clients[i];
        if (client->role == prober && client->is_waiting &&
            sim->now_us - client->sent_us > RESPONSE_US)
            sim_fail(sim, "containment: %s was ready, but does not serve %s",
                     sim->nodes[client->stage].name, rk_op_info(client->request.op)->name);
    }
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        struct rk_host_status status;
        if (&sim->nodes[i] == member) continue;
        rk_host_status(sim->nodes[i].host, &status);
        if (!status.is_caught_up)
            sim_fail(sim, "containment: the healthy node %s is not ready", status.name);
    }
}

/* Returns how often the member became ready again. */
static uint32_t observe(struct sim_node *member, uint64_t duration_us, struct harm *harm)
{
    struct sim *sim = member->sim;
    bool *is_avoided = &sim->overload->nodes[member->at].is_faulty;
    uint32_t return_count = 0;
    for (uint64_t end_us = sim->now_us + duration_us; sim->now_us < end_us;) {
        uint64_t cache_bytes = 0, now;
        return_count += *is_avoided && is_ready(member);
        *is_avoided = !is_ready(member);
        if (*is_avoided) load_leave(member);
        sim_run_until(sim, sim->now_us + STEP_US);
        for (uint32_t id = 1; id <= sim->config.groups; id++)
            cache_bytes += rk_machine_evictable_bytes(topics_machine(sim, id, &now));
        if (cache_bytes < harm->cache_bytes_min) harm->cache_bytes_min = cache_bytes;
        check_service(sim, member);
    }
    return return_count;
}

static void compare(struct sim *sim, const char *name, const struct harm *harm)
{
    const struct harm *control = &sim->control;
    if (100 * harm->rejected <=
            (100 + MARGIN_PERCENT) * (control->rejected + MARGIN_REJECTIONS) &&
        100 * harm->served >= (100 - MARGIN_PERCENT) * control->served &&
        100 * harm->cache_bytes_min >=
            (100 - CACHE_MARGIN_PERCENT) * control->cache_bytes_min)
        return;
    check_print_state(sim);
    sim_fail(sim,
             "containment: %s: %" PRIu64 " requests served, %" PRIu64 " rejected, %" PRIu64
             " KiB cached; the control run has %" PRIu64 ", %" PRIu64 ", %" PRIu64 " (%s)",
             name, harm->served, harm->rejected, harm->cache_bytes_min >> 10,
             control->served, control->rejected, control->cache_bytes_min >> 10,
             sim->overload->last_rejection);
}

/* --- the run ------------------------------------------------------------------------- */

static void load(struct sim *sim)
{
    struct team *teams = sim->overload->plan.teams;
    sim->overload->phase = PHASE_LOAD;
    teams_start(sim);
    while (sim->overload->accepted_bytes < sim->overload->plan.memory_bytes * 9 / 8)
        sim_run_until(sim, sim->now_us + STEP_US);
    teams[0].gap_us = teams[1].gap_us = STEADY_GAP_US;
    sim_run_until(sim, sim->now_us + SECOND_US);
}

/* Frames that were sent over a slow link keep their arrival times after its repair. */
static uint64_t last_arrival_us(const struct sim_node *member)
{
    const struct sim *sim = member->sim;
    uint64_t last_us = sim->now_us;
    for (uint32_t from = 0; from < sim->config.nodes; from++)
        for (uint32_t link = 0; link < RK_LINK_COUNT; link++)
            if (sim->conns[from][member->at][link].arrival_us > last_us)
                last_us = sim->conns[from][member->at][link].arrival_us;
    return last_us;
}

static void await_return(struct sim_node *member)
{
    struct sim *sim = member->sim;
    sim->overload->phase = PHASE_QUIET;
    repair(member);
    for (uint64_t end_us = last_arrival_us(member) + RETURN_US; !is_ready(member);) {
        if (sim->now_us > end_us)
            sim_fail(sim, "containment: %s does not return by itself", member->name);
        sim_run_until(sim, sim->now_us + STEP_US);
    }
}

void impaired_run(struct sim *sim)
{
    enum impairment impairment = (enum impairment)(sim->seed % IMPAIRMENT_COUNT);
    struct sim_node *member = &sim->nodes[sim_below(sim, sim->config.nodes)];
    struct harm harm = {.cache_bytes_min = UINT64_MAX};
    load(sim);
    /* Only a follower can lag. */
    if (impairment == IMPAIRED_SLOW_LINK && rk_host_leads(member->host, 0))
        member = &sim->nodes[(member->at + 1) % sim->config.nodes];
    sim_say(sim, "phase: %s: %s", member->name,
            sim->is_control ? "control run" : names[impairment]);
    /* Such a member adds its delay to requests, so clients send fewer. */
    if (!sim->is_control && impair(member, impairment)) sim->control.served = 0;
    if (sim->is_control && impairment != IMPAIRED_SLOW_BACKUP)
        sim_node_kill(member, RK_MEMFS_CRASH_KEEP_ALL, false);
    (void)observe(member, DETECTION_US, &harm);

    const struct sim_counts before = sim->counts;
    sim->overload->backlog_quota_rejections = 0;
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        load_client_new(sim, &sim->overload->plan.teams[LIGHT_TEAM], prober)->stage = i;
    if (observe(member, WINDOW_US, &harm) > 1)
        sim_fail(sim, "containment: %s: the readiness of %s flaps", names[impairment],
                 member->name);
    /* The plan fills that quota, and the run that serves more does so first. */
    harm.rejected = sim->counts.full_refused - before.full_refused -
                    sim->overload->backlog_quota_rejections;
    harm.served = sim->counts.ok - before.ok;
    RK_ASSERT(harm.served != 0 || !sim->is_control);
    if (sim->is_control) {
        sim->control = harm;
        return;
    }
    compare(sim, names[impairment], &harm);
    await_return(member);
}
