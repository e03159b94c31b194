/* The faults of sim --stalls, and the writes that show whether each group still serves. */
#include "stalls.h"

#include "base/slot.h"
#include "host/driver/host_internal.h"
#include "state/kernel/object.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    STEP_US = 50000,
    SECOND_US = 1000000,
    WRITE_US = 250000,
    DEATHS_US = 10 * SECOND_US,
    FAULTS_MS = DEATHS_US / 1000 + 2 * SIM_LEASE_MAX_MS + SIM_EXPIRY_SLACK_MS + 3000,
    /* Under a shared fault, a group may take this long for a write, or for an election and
     * a write. Each needs several syncs or round trips. */
    SERVICE_US = 5 * SECOND_US,
    ELECTION_US = 15 * SECOND_US,
};

enum fault { STALL, SLOW_DISK, PAUSE, SLOW_LINK, FAULTS };
enum scope { ONE, IN_TURN, ALL, SCOPES };

static const char *const fault_names[] = {"disk stalls", "slow disks", "pauses",
                                          "slow links"};
static const char *const scope_names[] = {"one node", "each node in turn", "all nodes"};

struct writer {
    struct sim *sim;
    char key[16];
    uint64_t written_us;
};

/* The latest leader of a group. */
struct leadership {
    const struct sim_node *node;
    uint64_t term;
    uint32_t reelection_count; /* how often the faulty node has succeeded itself */
    uint64_t reelected_us;     /* when it last did */
};

struct run {
    struct sim *sim;
    enum fault fault;
    enum scope scope;
    uint64_t length_us, period_us; /* of each occurrence */
    uint64_t delay_us;             /* of a slow sync, or of a frame on a slow link */
    uint64_t begin_us, end_us;     /* of the next or current occurrence */
    uint32_t at;                   /* the faulty node */
    bool is_faulty;
    uint64_t stalled_us;       /* in all, with a bare majority */
    uint64_t transfer_us;      /* when an operator next moves a leader; UINT64_MAX: never */
    uint64_t crash_us;         /* when the leader of group 0 crashes; likewise */
    uint64_t service_limit_us; /* between two writes of a group; likewise */
    struct writer writers[SIM_GROUPS_MAX];
    struct leadership leaderships[SIM_GROUPS_MAX];
    struct sim_holder holders[SIM_HOLDERS];
};

/* Every other seed with stalls in turn. */
static bool has_bare_majority(const struct sim *sim)
{
    return sim->seed % FAULTS == STALL &&
           sim->seed / FAULTS % (2 * (uint64_t)SCOPES) == SCOPES + IN_TURN;
}

void sim_stalls_config(struct sim *sim)
{
    struct sim_config *config = &sim->config;
    bool is_paused = sim->seed % FAULTS == PAUSE;
    config->is_stalls = true;
    config->nodes = is_paused && sim_chance(sim, 20) ? 1 : sim_chance(sim, 80) ? 3 : 5;
    if (has_bare_majority(sim)) config->nodes = 3;
    config->slots = config->nodes;
    config->faults = config->uncommitted_bytes = 0;
    config->isolates_leaders = false;
    config->election_ms = 1000;
    config->heartbeat_ms = 100;
    config->run_ms = FAULTS_MS;
}

/* --- requests ------------------------------------------------------------------------ */

struct sending {
    struct rk_request request;
    struct rk_resource_in resource;
    rk_broker_done done;
    void *context;
};

static void arrive(struct sim *sim, struct sim_node *node, void *context, uint64_t number)
{
    struct sending *sending = context;
    (void)number;
    sim->counts.calls++;
    sim_node_touch(node);
    if (rk_broker_send(node->broker, &sending->request, sending->done, sending->context) ==
        0)
        sim_fail(sim, "no memory");
    free(sending);
}

void sim_stalls_send(struct sim_node *node, const struct rk_request *request,
                     rk_broker_done done, void *context)
{
    struct rk_api_error error = {0};
    if (!sim_node_is_up(node)) return;
    struct sending *sending = sim_alloc(1, sizeof(*sending));
    *sending = (struct sending){.request = *request, .done = done, .context = context};
    if (request->op == RK_OP_LOCK_ACQUIRE) {
        sending->resource.resource = request->resource;
        sending->request.resources = &sending->resource;
        sending->request.resource_count = 1;
    }
    if (rk_request_check(&sending->request, &error) != RK_OK)
        sim_fail(node->sim, "an invalid request: %s %s", error.field, error.text);
    sim_after(node->sim, 0, node, arrive, sending, 0)->drop = free;
}

static void written(void *context, const struct rk_reply *reply)
{
    struct writer *writer = context;
    if (reply->status != RK_OK) return;
    writer->written_us = writer->sim->now_us;
    writer->sim->counts.ok++;
}

static void write_to(struct run *run, uint32_t group)
{
    struct sim *sim = run->sim;
    struct writer *writer = &run->writers[group];
    struct rk_slice key = rk_slice_of_string(writer->key);
    struct rk_request request;
    rk_request_init(&request, group == 0 ? RK_OP_LOCK_ACQUIRE : RK_OP_CACHE_PUT);
    if (group == 0) {
        request.resource = request.owner = key;
    } else {
        request.key = request.value.bytes = key;
        request.value.encoding = RK_ENCODING_RAW;
    }
    sim_stalls_send(&sim->nodes[sim_below(sim, sim->config.nodes)], &request, written,
                    writer);
}

static void writers_start(struct run *run)
{
    struct sim *sim = run->sim;
    for (uint32_t group = 0; group <= sim->config.groups; group++) {
        struct writer *writer = &run->writers[group];
        unsigned number = 0;
        *writer = (struct writer){.sim = sim, .written_us = sim->now_us};
        do
            (void)snprintf(writer->key, sizeof(writer->key), "key%u", number++);
        while (group != 0 &&
               rk_host_group_of(sim->nodes[0].host,
                                rk_slot_of_name(rk_slice_of_string(writer->key))) != group);
    }
}

/* --- faults -------------------------------------------------------------------------- */

static struct sim_node *leader_of(struct sim *sim, uint32_t group)
{
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (sim_node_is_up(&sim->nodes[i]) && rk_host_leads(sim->nodes[i].host, group))
            return &sim->nodes[i];
    return &sim->nodes[0];
}

/* A fault of one node, and a pause, take less than half of the time. */
static void plan(struct run *run)
{
    struct sim *sim = run->sim;
    run->fault = (enum fault)(sim->seed % FAULTS);
    run->scope = (enum scope)(sim->seed / FAULTS % SCOPES);
    bool is_shared = run->scope == ALL && run->fault != PAUSE;
    uint64_t longest_ms = run->fault == STALL && is_shared ? 950
                          : sim_chance(sim, 50)            ? 1000
                                                           : 8000;
    run->length_us = 1000 * sim_between(sim, 300, longest_ms);
    run->period_us = 2 * run->length_us + sim_between(sim, SECOND_US, 8 * SECOND_US);
    run->delay_us = 1000 * (run->fault == SLOW_DISK ? sim_between(sim, 250, 950)
                            : is_shared             ? sim_between(sim, 10, 60)
                                                    : sim_between(sim, 50, 600));
    if (is_shared && run->fault != STALL && sim_chance(sim, 70))
        run->length_us = run->period_us = 1000 * (uint64_t)FAULTS_MS;
    run->at = leader_of(sim, (uint32_t)sim_below(sim, sim->config.groups + 1))->at;
    run->begin_us = sim->now_us + sim_below(sim, 3 * SECOND_US);
    run->transfer_us = run->crash_us = run->service_limit_us = UINT64_MAX;
    if (run->scope == ONE && sim->config.nodes > 1 && sim_chance(sim, 40))
        run->transfer_us = sim->now_us;
    if (is_shared && sim_chance(sim, 50))
        run->crash_us = run->begin_us + sim_between(sim, SECOND_US, 10 * SECOND_US);
    if (is_shared)
        run->service_limit_us = run->crash_us != UINT64_MAX ? ELECTION_US : SERVICE_US;
    sim_say(sim,
            "%s of %" PRIu64 " ms every %" PRIu64 " ms on %s (n%u), delay %" PRIu64 " ms",
            fault_names[run->fault], run->length_us / 1000, run->period_us / 1000,
            scope_names[run->scope], run->at + 1, run->delay_us / 1000);
}

/* One node is down, so a stall of another one blocks every commit for longer than a lease.
 */
static void plan_bare_majority(struct run *run)
{
    struct sim *sim = run->sim;
    uint32_t leader_at = leader_of(sim, 0)->at;
    sim_node_kill(&sim->nodes[(leader_at + 1) % 3], RK_MEMFS_CRASH_KEEP_ALL, false);
    run->at = (leader_at + 2) % 3;
    run->begin_us += 3 * SECOND_US;
    run->length_us = 1000 * sim_between(sim, SIM_LEASE_MAX_MS, 2 * SIM_LEASE_MAX_MS);
    run->period_us = run->length_us + 5 * SECOND_US;
    for (uint32_t i = 0; i < SIM_HOLDERS; i++)
        run->holders[i].awaits_responses = true;
}

static void fault_set(const struct run *run, struct sim_node *node, bool is_on)
{
    struct sim *sim = run->sim;
    sim_say(sim, "%s: the fault %s", node->name, is_on ? "begins" : "ends");
    if (run->fault == PAUSE) (is_on ? sim_node_pause : sim_node_resume)(node);
    if (run->fault == SLOW_LINK) node->link_delay_us = is_on ? run->delay_us : 0;
    if (run->fault == STALL && is_on) {
        node->disk_stuck_until_us = run->end_us;
        sim->counts.stuck_disks++;
    }
    if (run->fault != SLOW_DISK) return;
    node->disk_min_us = is_on ? run->delay_us - run->delay_us / 8 : sim->config.disk_min_us;
    node->disk_max_us = is_on ? run->delay_us : sim->config.disk_max_us;
    sim->counts.slow_disks += is_on;
}

static void faults_toggle(struct run *run)
{
    struct sim *sim = run->sim;
    run->is_faulty = !run->is_faulty;
    if (run->is_faulty) run->end_us = sim->now_us + run->length_us;
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (run->scope == ALL || i == run->at)
            fault_set(run, &sim->nodes[i], run->is_faulty);
    if (run->is_faulty) return;
    run->begin_us += run->period_us;
    if (run->scope == IN_TURN && !has_bare_majority(sim))
        run->at = (run->at + 1) % sim->config.nodes;
}

/* An operator moves a group between healthy nodes, more often than any lease lasts. */
static void transfer(struct run *run)
{
    struct sim *sim = run->sim;
    for (uint32_t group = 0; group <= sim->config.groups; group++) {
        struct sim_node *leader = leader_of(sim, group), *to = leader;
        struct rk_request request;
        do
            to = &sim->nodes[(to->at + 1) % sim->config.nodes];
        while (to->at == run->at);
        if (leader->at == run->at) continue;
        rk_request_init(&request, RK_OP_CLUSTER_TRANSFER);
        request.group_id = group;
        request.to = rk_slice_of_string(to->name);
        RK_SET(&request, GROUP_ID);
        RK_SET(&request, TO);
        sim_stalls_send(leader, &request, NULL, NULL);
        sim->counts.transfers++;
    }
    run->transfer_us = sim->now_us + sim_between(sim, 2 * SECOND_US, 5 * SECOND_US);
}

/* Such a transfer blocks proposals during a stall, and must not pause the timers twice. */
static void transfer_to_stalled(struct run *run)
{
    struct sim *sim = run->sim;
    struct sim_node *leader = leader_of(sim, 0), *stalled = &sim->nodes[run->at];
    if (!run->is_faulty || !sim_node_is_up(leader)) return;
    uint64_t paused_ms = rk_host_machine(leader->host, 0)->paused_ms;
    if (paused_ms > run->stalled_us / 1000)
        sim_fail(sim, "stalls of %" PRIu64 " ms pause the timers for %" PRIu64 " ms",
                 run->stalled_us / 1000, paused_ms);
    run->stalled_us += STEP_US;
    if (sim->now_us < run->begin_us + SECOND_US || leader == stalled) return;
    sim_node_touch(leader);
    (void)!rk_raft_transfer(rk_group_mutable_raft(rk_shard_group(leader->host->shard, 0)),
                            stalled->number);
}

/* --- the run ------------------------------------------------------------------------- */

static void leadership_observe(struct run *run, uint32_t group)
{
    struct leadership *last = &run->leaderships[group];
    const struct sim_node *node = leader_of(run->sim, group);
    if (!sim_node_is_up(node) || !rk_host_leads(node->host, group)) return;
    uint64_t term = rk_host_term(node->host, group);
    if (term <= last->term) return;
    if (node == last->node && node->at == run->at) {
        last->reelection_count++;
        last->reelected_us = run->sim->now_us;
    }
    last->node = node;
    last->term = term;
}

/* A slow link can make a leader step down, and win again before another node campaigns.
 * Each election restarts the leases of its group: see docs/concepts/known-issues.md. The
 * holder's limit allows for one restart. After more, its lease counts from the last one. */
static bool must_expire(const struct run *run, const struct sim_holder *holder)
{
    const struct leadership *last = &run->leaderships[holder->group];
    if (run->scope != ONE) return false;
    if (run->fault != SLOW_LINK || last->reelection_count < 2) return true;
    return (run->sim->now_us - last->reelected_us) / 1000 >
           holder->length_ms + SIM_EXPIRY_SLACK_MS;
}

static void step(struct run *run)
{
    struct sim *sim = run->sim;
    if (sim->now_us >= (run->is_faulty ? run->end_us : run->begin_us)) faults_toggle(run);
    if (sim->now_us >= run->transfer_us) transfer(run);
    if (has_bare_majority(sim)) transfer_to_stalled(run);
    if (sim->now_us >= run->crash_us) {
        sim_node_kill(leader_of(sim, 0), RK_MEMFS_CRASH_KEEP_ALL, sim_chance(sim, 50));
        run->crash_us = UINT64_MAX;
    }
    for (uint32_t group = 0; group <= sim->config.groups; group++) {
        uint64_t waited_us = sim->now_us - run->writers[group].written_us;
        leadership_observe(run, group);
        if (sim->now_us % WRITE_US < STEP_US) write_to(run, group);
        if (waited_us > run->service_limit_us)
            sim_fail(sim, "%s on all nodes stop group %u for %" PRIu64 " ms",
                     fault_names[run->fault], group, waited_us / 1000);
    }
    for (uint32_t i = 0; i < SIM_HOLDERS; i++)
        sim_holder_step(&run->holders[i], must_expire(run, &run->holders[i]));
    sim_run_until(sim, sim->now_us + STEP_US);
}

static void run_for(struct run *run, uint64_t ms)
{
    for (uint64_t end_us = run->sim->now_us + 1000 * ms; run->sim->now_us < end_us;)
        step(run);
}

static bool have_dead_holders_expired(const struct run *run)
{
    for (uint32_t i = 0; i < SIM_HOLDERS; i++)
        if (run->holders[i].death_us != UINT64_MAX && !run->holders[i].has_expired)
            return false;
    return true;
}

void sim_stalls_run(struct sim *sim)
{
    struct run run = {.sim = sim};
    sim->has_reliable_starts = true;
    sim_world_start(sim);
    sim_run_until(sim, sim->now_us + 4 * SECOND_US);
    sim_holders_start(sim, run.holders, DEATHS_US);
    writers_start(&run);
    sim_run_until(sim, sim->now_us + 4 * STEP_US); /* until every node shows the holders */
    plan(&run);
    if (has_bare_majority(sim)) plan_bare_majority(&run);
    run_for(&run, FAULTS_MS);
    while (run.is_faulty && has_bare_majority(sim)) /* a stall cannot be cut short */
        step(&run);
    if (run.is_faulty) faults_toggle(&run);
    run.begin_us = run.transfer_us = UINT64_MAX;
    for (uint32_t seconds = 0; !have_dead_holders_expired(&run); seconds++) {
        if (1000 * seconds > SIM_LEASE_MAX_MS + SIM_EXPIRY_SLACK_MS)
            sim_fail(sim, "a dead holder's timer still runs after the faults have ended");
        run_for(&run, 1000);
    }
    /* Closing a broker completes its requests, whose contexts are in this frame. */
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        sim_node_kill(&sim->nodes[i], RK_MEMFS_CRASH_KEEP_ALL, false);
}
