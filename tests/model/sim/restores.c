/* Any subset of the nodes is restored from copies of different ages.
 *
 * A cluster works through crashes and partitions, while each node's disk is copied at a
 * random time. Some nodes then return to their copies. Their peers learn of that in one of
 * three ways (enum plan), and more crashes and partitions follow. The checks:
 *
 * - No term has two leaders, as long as a surviving log has an entry of that term.
 * - Every node that runs at the end has all that its own log ever held as committed.
 * - A node exits to keep such entries only if the rollback could not be known in time.
 * - Once all nodes are up, every group accepts writes, and no node stays outdated.
 * - Fencing tokens are above those from before the restore. */
#include "restores.h"

#include "base/assert.h"
#include "base/slot.h"
#include "host/driver/host_internal.h"
#include "host/node/node_internal.h"
#include "host/shard/shard_internal.h"
#include "stalls/stalls.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    TERMS_MAX = 512,
    INDEXES_MAX = 4096,
    STEPS_PER_TIMEOUT = 10,
    RECOVERY_TIMEOUTS = 60
};

enum plan {
    INTRODUCED, /* all nodes exchange reports before Raft messages get through */
    AT_ONCE,    /* the restored nodes start together, on a healthy network */
    UNNOTICED,  /* a majority with the restored nodes works for long before the rest return
                 */
};

/* What the log of one group on one node has. */
struct log {
    uint64_t term, commit;
    uint16_t terms[INDEXES_MAX]; /* by index; 0: not known */
};

struct state {
    struct log logs[SIM_GROUPS_MAX];
};

struct member {
    struct state now, copied, former; /* former: what it had when it was restored */
    struct rk_memfs *copy;
    uint64_t copy_step;
    bool is_restored, has_diverged;
};

struct sim_restores {
    struct sim *sim;
    struct member members[SIM_NODES_MAX];
    uint32_t leaders[SIM_GROUPS_MAX][TERMS_MAX]; /* a node's place and 1; 0: none */
    struct writer {
        struct sim_restores *run;
        char key[16];
        bool has_written;
    } writers[SIM_GROUPS_MAX];
    char resources[INDEXES_MAX][8];
    uint32_t resource_count;
    uint64_t fence, former_fence; /* the highest ones, now and before the restore */
    bool drops_raft, may_diverge;
};

void sim_restores_config(struct sim *sim)
{
    struct sim_config *config = &sim->config;
    config->is_restores = true;
    config->nodes = config->slots = sim_chance(sim, 65) ? 3 : 5;
    config->faults = config->uncommitted_bytes = config->reserve_bytes = 0;
    config->snapshot_bytes = sim_chance(sim, 70) ? 2000 : 200000;
    config->isolates_leaders = false;
    config->election_ms = 300;
    config->heartbeat_ms = 30;
}

/* --- what the nodes show ------------------------------------------------------------- */

static void leader_check(struct sim_restores *run, const struct sim_node *node, uint32_t id,
                         uint64_t term)
{
    RK_ASSERT(term < TERMS_MAX);
    uint32_t *leader = &run->leaders[id][term];
    if (*leader != 0 && *leader != node->at + 1 && !run->may_diverge)
        sim_fail(run->sim, "group %u has two leaders in term %" PRIu64 ": n%u and %s", id,
                 term, *leader, node->name);
    *leader = node->at + 1;
}

static void log_take(struct sim_node *node, uint32_t id, struct log *log)
{
    const struct rk_group *group = node->host->shard->groups[id];
    struct rk_raft_status status;
    rk_raft_status(group->raft, &status);
    uint64_t last = rk_entry_log_last(group->log), term;
    uint64_t base = rk_entry_log_first(group->log) - 1;
    RK_ASSERT(last < INDEXES_MAX);
    for (uint64_t i = log->commit + 1; i < INDEXES_MAX && (i <= last || log->terms[i]); i++)
        log->terms[i] =
            rk_entry_log_term(group->log, &term, i) == RK_OK ? (uint16_t)term : 0;
    uint64_t commit = status.hard_state.commit < status.durable_index
                          ? status.hard_state.commit
                          : status.durable_index;
    /* While a snapshot is being installed, the log still has the entries that it replaces.
     */
    bool is_installing = status.first_index > base + 1;
    if (commit > log->commit && commit >= base && commit <= last && !is_installing)
        log->commit = commit;
    log->term = status.hard_state.term;
}

void sim_restores_flushed(struct sim_node *node)
{
    struct sim_restores *run = node->sim->restores;
    struct state *state = &run->members[node->at].now;
    if (!node->host->loop.is_running) return;
    for (uint32_t id = 0; id <= node->sim->config.groups; id++) {
        log_take(node, id, &state->logs[id]);
        if (rk_group_is_leader(node->host->shard->groups[id]))
            leader_check(run, node, id, state->logs[id].term);
    }
}

static void exits(struct sim *sim, struct sim_node *node, void *context, uint64_t number)
{
    (void)sim;
    (void)context;
    (void)number;
    sim_node_kill(node, RK_MEMFS_CRASH_KEEP_ALL, false);
}

void sim_restores_diverged(struct sim_node *node, const char *text)
{
    struct sim *sim = node->sim;
    if (!sim->restores->may_diverge)
        sim_fail(sim, "%s exits, although the rollback could be known: %s", node->name,
                 text);
    sim_say(sim, "%s exits: %s", node->name, text);
    sim->restores->members[node->at].has_diverged = node->has_fallen = true;
    sim->counts.logs_diverged++;
    sim_after(sim, 0, node, exits, NULL, 0);
}

bool sim_restores_drops(const struct sim_node *to, const struct sim_section *section)
{
    return to->sim->restores != NULL && to->sim->restores->drops_raft &&
           section->kind != RK_SECTION_NODE;
}

/* --- the workload and its faults ----------------------------------------------------- */

static void written(void *context, const struct rk_reply *reply)
{
    struct writer *writer = context;
    struct sim_restores *run = writer->run;
    if (reply->status != RK_OK) return;
    writer->has_written = true;
    run->sim->counts.ok++;
    if (reply->fence > run->fence) run->fence = reply->fence;
}

static void written_later(void *context, const struct rk_reply *reply)
{
    const struct sim_restores *run = ((const struct writer *)context)->run;
    if (reply->status == RK_OK && reply->granted && reply->fence <= run->former_fence &&
        !run->may_diverge)
        sim_fail(run->sim, "the fencing token %" PRIu64 " is not above %" PRIu64,
                 reply->fence, run->former_fence);
    written(context, reply);
}

static void write_to(struct sim_restores *run, uint32_t group)
{
    struct sim *sim = run->sim;
    struct writer *writer = &run->writers[group];
    struct rk_request request;
    rk_request_init(&request, group == 0 ? RK_OP_LOCK_ACQUIRE : RK_OP_CACHE_PUT);
    if (group == 0) {
        RK_ASSERT(run->resource_count < INDEXES_MAX);
        char *name = run->resources[run->resource_count];
        (void)snprintf(name, sizeof(run->resources[0]), "r%u",
                       run->resource_count++ % 9999);
        request.resource = request.owner = rk_slice_of_string(name);
        request.lease_ms = 600000;
        RK_SET(&request, LEASE_MS);
    } else {
        request.key = request.value.bytes = rk_slice_of_string(writer->key);
        request.value.encoding = RK_ENCODING_RAW;
    }
    sim_stalls_send(&sim->nodes[sim_below(sim, sim->config.nodes)], &request,
                    run->former_fence != 0 ? written_later : written, writer);
}

static void step(struct sim_restores *run, bool has_writes)
{
    struct sim *sim = run->sim;
    for (uint32_t group = 0; has_writes && group <= sim->config.groups; group++)
        if (sim_chance(sim, 50)) write_to(run, group);
    sim_run_until(sim, sim->now_us + 1000 * sim->config.election_ms / STEPS_PER_TIMEOUT);
}

static void run_timeouts(struct sim_restores *run, uint32_t count, bool has_writes)
{
    for (uint32_t i = 0; i < count * STEPS_PER_TIMEOUT; i++)
        step(run, has_writes);
}

/* The commit index on disk can lag. If no peer knows of the rollback, a node that has
 * restarted can protect only the entries up to that index. */
static void forget_unsaved_commits(struct sim_restores *run, const struct sim_node *node)
{
    if (!run->may_diverge || !sim_node_is_up(node)) return;
    for (uint32_t id = 0; id <= run->sim->config.groups; id++) {
        struct log *log = &run->members[node->at].now.logs[id];
        uint64_t saved = rk_raft_committed(node->host->shard->groups[id]->raft);
        if (saved < log->commit) log->commit = saved;
    }
}

static void start(struct sim_restores *run, struct sim_node *node)
{
    if (node->host != NULL || run->members[node->at].has_diverged) return;
    sim_node_start(node);
    forget_unsaved_commits(run, node);
}

/* Nodes whose bits in `side` differ cannot reach each other. */
static void partition(struct sim *sim, uint64_t side)
{
    for (uint32_t from = 0; from < sim->config.nodes; from++)
        for (uint32_t to = 0; to < sim->config.nodes; to++) {
            bool is_cut = ((side >> from ^ side >> to) & 1) != 0;
            if (is_cut != (sim->cut[from][to] > 0)) sim_net_cut(sim, from, to, is_cut);
        }
}

static void maybe_fault(struct sim_restores *run)
{
    struct sim *sim = run->sim;
    struct sim_node *node = &sim->nodes[sim_below(sim, sim->config.nodes)];
    if (sim_chance(sim, 3)) partition(sim, sim_chance(sim, 60) ? sim_below(sim, 32) : 0);
    if (sim_chance(sim, 3)) sim_node_kill(node, RK_MEMFS_CRASH_KEEP_ALL, false);
    if (sim_chance(sim, 15)) start(run, node);
}

static bool serves(struct sim_restores *run)
{
    struct sim *sim = run->sim;
    for (uint32_t group = 0; group <= sim->config.groups; group++)
        if (!run->writers[group].has_written) return false;
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (sim_node_is_up(&sim->nodes[i]) && sim->nodes[i].host->node->self->is_outdated)
            return false;
    return true;
}

static bool await_service(struct sim_restores *run, uint32_t timeouts)
{
    for (uint32_t group = 0; group <= run->sim->config.groups; group++)
        run->writers[group].has_written = false;
    for (uint32_t i = 0; !serves(run) && i < timeouts * STEPS_PER_TIMEOUT; i++)
        step(run, i % STEPS_PER_TIMEOUT == 0);
    return serves(run);
}

static void work_and_copy(struct sim_restores *run)
{
    struct sim *sim = run->sim;
    uint64_t steps = sim_between(sim, 10, 30) * STEPS_PER_TIMEOUT;
    uint64_t latest = sim_below(sim, steps), spread = sim_chance(sim, 50) ? 20 : latest;
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        run->members[i].copy_step =
            latest - sim_below(sim, (spread < latest ? spread : latest) + 1);
    for (uint64_t at = 0; at < steps; at++) {
        maybe_fault(run);
        step(run, true);
        for (uint32_t i = 0; i < sim->config.nodes; i++) {
            struct member *member = &run->members[i];
            if (member->copy_step != at) continue;
            member->copy = rk_memfs_clone(sim->nodes[i].disk);
            member->copied = member->now;
            RK_ASSERT(member->copy != NULL);
        }
    }
}

/* --- the restore --------------------------------------------------------------------- */

/* Whether the node has lost a vote or an entry that another surviving log relies on. */
static bool has_forgotten(const struct sim_restores *run, const struct member *member)
{
    for (uint32_t id = 0; id <= run->sim->config.groups; id++)
        for (uint32_t i = 0; i < run->sim->config.nodes; i++) {
            const struct log *other = &run->members[i].now.logs[id];
            const struct log *now = &member->now.logs[id],
                             *former = &member->former.logs[id];
            if (now->term < former->term && now->term < other->term) return true;
            for (uint64_t at = now->commit + 1; at <= other->commit; at++)
                if (former->terms[at] != now->terms[at]) return true;
        }
    return false;
}

static bool has_witness(const struct sim_restores *run, const struct sim_node *node)
{
    struct sim *sim = run->sim;
    uint64_t position = node->host->node->witness.start_position;
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        const struct rk_member *seen =
            rk_node_member_by_number(sim->nodes[i].host->node, node->host->loop.number);
        if (seen->witness.position > position) return true;
    }
    return false;
}

static void forget_lost_terms(struct sim_restores *run)
{
    for (uint32_t id = 0; id <= run->sim->config.groups; id++) {
        bool is_kept[TERMS_MAX] = {false};
        for (uint32_t i = 0; i < run->sim->config.nodes; i++)
            for (uint32_t at = 0; at < INDEXES_MAX; at++)
                is_kept[run->members[i].now.logs[id].terms[at]] = true;
        for (uint32_t term = 0; term < TERMS_MAX; term++)
            if (!is_kept[term]) run->leaders[id][term] = 0;
    }
}

/* The machines are down for longer than their clocks differ. */
static void restore(struct sim_restores *run, uint64_t subset, bool stops_all)
{
    struct sim *sim = run->sim;
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        struct member *member = &run->members[i];
        member->is_restored = (subset >> i & 1) != 0;
        if (member->is_restored || stops_all)
            sim_node_kill(&sim->nodes[i], RK_MEMFS_CRASH_KEEP_ALL, false);
    }
    partition(sim, 0);
    run_timeouts(run, 4, false);
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        struct member *member = &run->members[i];
        if (!member->is_restored) continue;
        sim_say(sim, "%s returns to its copy", sim->nodes[i].name);
        rk_memfs_free(sim->nodes[i].disk);
        sim->nodes[i].disk = member->copy;
        member->copy = NULL;
        member->former = member->now;
        member->now = member->copied;
        sim->counts.logs_restored++;
    }
    run->former_fence = run->fence;
    forget_lost_terms(run);
}

static void start_together(struct sim_restores *run)
{
    struct sim *sim = run->sim;
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        start(run, &sim->nodes[i]);
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (run->members[i].is_restored && has_forgotten(run, &run->members[i]) &&
            !has_witness(run, &sim->nodes[i]))
            run->may_diverge = true;
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        forget_unsaved_commits(run, &sim->nodes[i]);
}

static bool have_all_reported(const struct sim *sim)
{
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        const struct rk_node *node = sim->nodes[i].host->node;
        for (uint32_t k = 0; k < node->member_count; k++)
            if (node->members[k] != node->self && !node->members[k]->witness.has_reported)
                return false;
    }
    return true;
}

static void run_noticed(struct sim_restores *run, enum plan plan)
{
    struct sim *sim = run->sim;
    uint64_t subset = sim_between(sim, 1, (UINT64_C(1) << sim->config.nodes) - 1);
    restore(run, subset, sim_chance(sim, 50));
    run->drops_raft = plan == INTRODUCED;
    start_together(run);
    while (!have_all_reported(sim))
        step(run, false);
    run->drops_raft = false;
    partition(sim, sim_below(sim, 32));
    run_timeouts(run, (uint32_t)sim_below(sim, 6), true);
    for (uint64_t left = sim_below(sim, 20 * STEPS_PER_TIMEOUT); left > 0; left--) {
        maybe_fault(run);
        step(run, true);
    }
}

/* A bare majority then has no leader, so the node votes without the reports of the rest. */
static void restart_slowly(struct sim_restores *run, struct sim_node *node)
{
    sim_node_kill(node, RK_MEMFS_CRASH_KEEP_ALL, false);
    run_timeouts(run, 3, true);
    start(run, node);
    (void)await_service(run, RECOVERY_TIMEOUTS);
}

static void run_unnoticed(struct sim_restores *run)
{
    struct sim *sim = run->sim;
    uint32_t count = sim->config.nodes, majority = count / 2 + 1;
    uint32_t first = (uint32_t)sim_below(sim, count);
    /* The rest of that majority misses what the first node and the others commit. */
    partition(sim, 0);
    for (uint32_t n = 0; n < count; n++)
        if (n == 0 || n >= majority)
            start(run, &sim->nodes[(first + n) % count]);
        else
            sim_node_kill(&sim->nodes[(first + n) % count], RK_MEMFS_CRASH_KEEP_ALL, false);
    run_timeouts(run, 1, true);
    for (uint64_t left = sim_below(sim, 3); left > 0; left--)
        restart_slowly(run, &sim->nodes[first]);
    struct member *victim = &run->members[first];
    rk_memfs_free(victim->copy);
    victim->copy = rk_memfs_clone(sim->nodes[first].disk);
    victim->copied = victim->now;
    /* Both histories then use the next term. */
    if (sim_chance(sim, 50)) restart_slowly(run, &sim->nodes[(first + count - 1) % count]);
    run_timeouts(run, (uint32_t)sim_between(sim, 3, 10), true);
    restore(run, UINT64_C(1) << first, true);
    run->may_diverge = true;
    for (uint32_t n = 0; n < majority; n++)
        start(run, &sim->nodes[(first + n) % count]);
    run_timeouts(run, (uint32_t)sim_between(sim, 5, 40), true);
    if (sim_chance(sim, 50))
        sim_node_kill(&sim->nodes[first], RK_MEMFS_CRASH_KEEP_ALL, false);
}

/* --- the end ------------------------------------------------------------------------- */

static bool is_level(const struct sim *sim)
{
    for (uint32_t id = 0; id <= sim->config.groups; id++) {
        uint64_t applied = 0;
        for (uint32_t i = 0; i < sim->config.nodes; i++) {
            if (!sim_node_is_up(&sim->nodes[i])) continue;
            uint64_t own = rk_machine_index(rk_host_machine(sim->nodes[i].host, id));
            if (applied != 0 && own != applied) return false;
            applied = own;
        }
    }
    return true;
}

static void compare(struct sim_restores *run, struct sim_node *one, struct sim_node *other,
                    uint32_t id)
{
    const struct log *ours = &run->members[one->at].now.logs[id];
    const struct log *theirs = &run->members[other->at].now.logs[id];
    uint64_t index, hashes[2];
    for (uint64_t at = 1; at <= ours->commit && at <= theirs->commit; at++)
        if (ours->terms[at] != 0 && theirs->terms[at] != 0 &&
            ours->terms[at] != theirs->terms[at])
            sim_fail(run->sim,
                     "group %u: %s and %s have committed different entries at %" PRIu64, id,
                     one->name, other->name, at);
    RK_ASSERT(rk_host_group_hash(one->host, id, &index, &hashes[0]) == RK_OK &&
              rk_host_group_hash(other->host, id, &index, &hashes[1]) == RK_OK);
    if (hashes[0] != hashes[1])
        sim_fail(run->sim, "group %u: the states of %s and %s differ", id, one->name,
                 other->name);
}

static void finish(struct sim_restores *run)
{
    struct sim *sim = run->sim;
    uint32_t count = sim->config.nodes;
    partition(sim, 0);
    for (uint32_t i = 0; i < count; i++)
        start(run, &sim->nodes[i]);
    run_timeouts(run, 5, false);
    bool has_recovered = await_service(run, RECOVERY_TIMEOUTS);
    for (uint32_t i = 0; !is_level(sim) && i < RECOVERY_TIMEOUTS * STEPS_PER_TIMEOUT; i++)
        step(run, false);
    if (!has_recovered || !is_level(sim)) {
        sim_states_print(sim);
        sim_fail(sim, "service does not return although all nodes have started");
    }
    for (uint32_t id = 0; id <= sim->config.groups; id++)
        for (uint32_t i = 0; i < count; i++)
            for (uint32_t k = 0; k < i; k++)
                if (sim_node_is_up(&sim->nodes[i]) && sim_node_is_up(&sim->nodes[k]))
                    compare(run, &sim->nodes[i], &sim->nodes[k], id);
}

static void begin(struct sim_restores *run)
{
    struct sim *sim = run->sim;
    sim->has_reliable_starts = true;
    sim_world_start(sim);
    while (!sim_node_is_up(&sim->nodes[0]) || !sim->nodes[0].host->loop.is_running)
        step(run, false);
    for (uint32_t group = 0; group <= sim->config.groups; group++) {
        struct writer *writer = &run->writers[group];
        unsigned number = 0;
        writer->run = run;
        do
            (void)snprintf(writer->key, sizeof(writer->key), "key%u", number++);
        while (group != 0 &&
               rk_host_group_of(sim->nodes[0].host,
                                rk_slot_of_name(rk_slice_of_string(writer->key))) != group);
    }
    if (!await_service(run, RECOVERY_TIMEOUTS)) sim_fail(sim, "the cluster does not start");
    run_timeouts(run, 2, true);
}

void sim_restores_run(struct sim *sim)
{
    static const enum plan plans[] = {INTRODUCED, AT_ONCE, INTRODUCED, UNNOTICED};
    struct sim_restores *run = sim->restores = sim_alloc(1, sizeof(*run));
    enum plan plan = plans[sim->seed % (sizeof(plans) / sizeof(plans[0]))];
    run->sim = sim;
    begin(run);
    work_and_copy(run);
    if (plan == UNNOTICED)
        run_unnoticed(run);
    else
        run_noticed(run, plan);
    finish(run);
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        sim_node_kill(&sim->nodes[i], RK_MEMFS_CRASH_KEEP_ALL, false);
        rk_memfs_free(run->members[i].copy);
    }
    sim->restores = NULL;
    free(run);
}
