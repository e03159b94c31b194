/* Progress: once all faults are over a write to each group is answered in time. Its caller
 * is no patient one, so that what is measured is the cluster. */
#include "client.h"

#include "base/assert.h"
#include "base/slot.h"

#include <stdio.h>

enum { NAMES_TRIED = 100000, BRIDGE_EVERY = 4, BRIDGE_TIMEOUTS = 8, FREEZE_TIMEOUTS = 10 };
enum { HANG_EVERY = 8 };
enum { RESEND_US = 3000000 }; /* of a forwarded request that got no response */

static void answered(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                     const struct rk_reply *reply)
{
    struct sim *sim = client->sim;
    (void)op;
    if (outcome != OP_ANSWERED || reply->status != RK_OK)
        sim_fail(sim, "the first write after healing is answered: %s",
                 outcome == OP_ANSWERED ? reply->text : "not at all");
    client->has_progress = true;
    sim_say(sim, "group %u writes %u ms after healing",
            client->at - sim->config.clients - 1,
            (unsigned)(sim->now_us - sim->healed_us) / 1000);
}

static struct sim_client *probe_of(struct sim *sim, uint32_t group)
{
    return &sim->clients[sim->config.clients + 1 + group];
}

/* Some node that knows which group serves what; NULL: the cluster is not born yet. */
static const struct rk_host *guide(const struct sim *sim)
{
    for (uint32_t i = 0; i < sim->config.slots; i++)
        if (sim_node_is_up(&sim->nodes[i]) && rk_host_group_of(sim->nodes[i].host, 0) != 0)
            return sim->nodes[i].host;
    return NULL;
}

static struct rk_slice key_of(struct sim *sim, struct sim_op *op, uint32_t group)
{
    const struct rk_host *host = guide(sim);
    char name[16];
    for (unsigned i = 0; i < NAMES_TRIED; i++) {
        (void)snprintf(name, sizeof(name), "probe%u", i);
        if (rk_host_group_of(host, rk_slot_of_name(rk_slice_of_string(name))) == group)
            return op_text(op, "%s", name);
    }
    sim_fail(sim, "group %u has no slots", group);
}

static void probe(struct sim *sim, uint32_t group, op_done done)
{
    struct sim_client *client = probe_of(sim, group);
    struct sim_op *op =
        op_new(client, group == 0 ? RK_OP_LOCK_ACQUIRE : RK_OP_CACHE_PUT, done);
    if (group == 0) {
        op->request.resource = op_text(op, "probe");
        op->request.owner = op_text(op, "probe");
        op->request.lease_ms = 500;
        RK_SET(&op->request, LEASE_MS);
    } else {
        op->request.key = key_of(sim, op, group);
        op->request.value.bytes = op_text(op, "here");
        op->request.value.encoding = RK_ENCODING_RAW;
    }
    op_send(op);
}

void sim_probes_reset(struct sim *sim)
{
    for (uint32_t group = 0; group <= sim->config.groups; group++)
        probe_of(sim, group)->has_progress = false;
}

bool sim_has_progress(struct sim *sim)
{
    bool has_progress = sim->has_probed;
    if (!sim->has_probed && guide(sim) != NULL) {
        sim->has_probed = true;
        sim_probes_reset(sim);
        for (uint32_t group = 0; group <= sim->config.groups; group++)
            probe(sim, group, answered);
    }
    for (uint32_t group = 0; group <= sim->config.groups; group++)
        has_progress &= probe_of(sim, group)->has_progress;
    return has_progress;
}

static void written(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                    const struct rk_reply *reply)
{
    (void)op;
    client->has_progress = outcome == OP_ANSWERED && reply->status == RK_OK;
}

bool sim_probes_have_written(struct sim *sim)
{
    bool has_written = true;
    for (uint32_t group = 0; group <= sim->config.groups; group++) {
        const struct sim_client *client = probe_of(sim, group);
        if (!client->has_progress && client->op == NULL && guide(sim) != NULL)
            probe(sim, group, written);
        has_written &= client->has_progress;
    }
    return has_written;
}

/* --- a cut between one node and a leader --------------------------------------------- */

/* Who leads the group, and another voter without which the majority stands. */
static bool bridge_pick(struct sim *sim, uint32_t group, struct sim_node **leader,
                        struct sim_node **far)
{
    uint32_t up = 0, voters = 0;
    *leader = NULL;
    *far = NULL;
    for (uint32_t i = 0; i < sim->config.slots; i++) {
        struct sim_node *node = &sim->nodes[i];
        struct rk_host_status status;
        if (!sim_members_has(sim, node) || !sim_node_is_up(node)) continue;
        rk_host_status(node->host, &status);
        const struct rk_host_group_status *at = &status.groups[group];
        if (at->machine_version < 2 || strcmp(at->role, "learner") == 0) continue;
        up++;
        voters = at->voter_count;
        if (rk_host_leads(node->host, group))
            *leader = node;
        else
            *far = node;
    }
    /* A joint configuration also needs a majority of the outgoing voters, who may be gone.
     */
    const struct sim_conf *conf = sim_conf_last(sim, group);
    if (conf != NULL && conf->outgoing != 0) return false;
    return *leader != NULL && *far != NULL && up >= 3 && 2 * (up - 1) > voters;
}

/* The end of a fault of before may have mended it already. */
static void mend(struct sim *sim, const struct sim_node *from, const struct sim_node *to)
{
    if (sim->cut[from->at][to->at] > 0) sim_net_cut(sim, from->at, to->at, false);
}

static void bridged(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                    const struct rk_reply *reply)
{
    (void)op;
    if (outcome != OP_ANSWERED || reply->status != RK_OK)
        sim_fail(client->sim, "a call at a node that does not reach the leader: %s",
                 outcome == OP_ANSWERED ? reply->text : "not answered");
    client->has_progress = true;
}

/* One call at the node, to its end. */
static void bridge_ask(struct sim *sim, uint32_t group, struct sim_node *far,
                       enum rk_op kind)
{
    struct sim_client *client = probe_of(sim, group);
    uint64_t end_us =
        sim->now_us + 1000 * BRIDGE_TIMEOUTS * (uint64_t)sim->config.election_ms;
    struct sim_op *op = op_new(client, kind, bridged);
    op->only = far;
    op->request.key = key_of(sim, op, group);
    if (kind == RK_OP_CACHE_PUT) {
        op->request.value.bytes = op_text(op, "passed on");
        op->request.value.encoding = RK_ENCODING_RAW;
    }
    client->has_progress = false;
    op_send(op);
    while (!client->has_progress) {
        /* The operator's last request may remove the node only now. */
        if (!sim_members_has(sim, far)) op->only = NULL;
        if (sim->now_us > end_us)
            sim_fail(sim, "%s at %s, which does not reach the leader, is not passed on",
                     rk_op_info(kind)->name, far->name);
        sim_run_until(sim, sim->now_us + 10000);
    }
}

void sim_bridge(struct sim *sim)
{
    struct sim_node *leader, *far;
    uint32_t group = 1 + (uint32_t)(sim->seed / BRIDGE_EVERY % sim->config.groups);
    if (sim->seed % BRIDGE_EVERY != 0 || !bridge_pick(sim, group, &leader, &far)) return;
    sim->counts.bridges++;
    sim_say(sim, "%s and %s, which leads group %u, do not reach each other", far->name,
            leader->name, group);
    sim_net_cut(sim, leader->at, far->at, true);
    sim_net_cut(sim, far->at, leader->at, true);
    bridge_ask(sim, group, far, RK_OP_CACHE_PUT);
    bridge_ask(sim, group, far, RK_OP_CACHE_GET);
    mend(sim, leader, far);
    mend(sim, far, leader);
}

/* --- leaders that freeze ------------------------------------------------------------- */

/* Who leads, of those that are awake, and another voter. */
static bool awake_pick(struct sim *sim, uint32_t group, struct sim_node **leader,
                       struct sim_node **other)
{
    uint64_t term = 0;
    *leader = *other = NULL;
    for (uint32_t i = 0; i < sim->config.slots; i++) {
        struct sim_node *node = &sim->nodes[i];
        struct rk_host_status status;
        if (!sim_members_has(sim, node) || !sim_node_is_up(node) || node->is_paused)
            continue;
        rk_host_status(node->host, &status);
        const struct rk_host_group_status *at = &status.groups[group];
        if (strcmp(at->role, "learner") == 0) continue;
        if (rk_host_leads(node->host, group) && at->term > term) {
            if (*leader != NULL) *other = *leader;
            *leader = node;
            term = at->term;
        } else {
            *other = node;
        }
    }
    return *leader != NULL && *other != NULL;
}

static void outlived(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                     const struct rk_reply *reply)
{
    if (outcome != OP_ANSWERED || reply->status != RK_OK)
        sim_fail(client->sim, "a call on its way to a leader that freezes: %s",
                 outcome == OP_ANSWERED ? reply->text : "not answered");
    if (op->request.op == RK_OP_CACHE_GET &&
        !(reply->found && rk_slice_is_equal(reply->value.bytes, op->keys[0])))
        sim_fail(client->sim, "a leader that was frozen returns a stale value");
    client->has_progress = true;
}

/* The value says after how many leaders it was written. */
static void frozen_ask(struct sim *sim, uint32_t group, struct sim_node *at,
                       enum rk_op kind, uint64_t round)
{
    struct sim_client *client = probe_of(sim, group);
    struct sim_op *op = op_new(client, kind, outlived);
    op->only = at;
    op->is_patient = true;
    op->request.key = key_of(sim, op, group);
    op->keys[0] = op_text(op, "after %u leaders", (unsigned)round);
    if (kind == RK_OP_CACHE_PUT) {
        op->request.value.bytes = op->keys[0];
        op->request.value.encoding = RK_ENCODING_RAW;
    } else {
        op->request.consistency = RK_CONSISTENCY_LINEARIZABLE;
        RK_SET(&op->request, CONSISTENCY);
    }
    client->has_progress = false;
    op_send(op);
}

static bool has_outdated_table(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->config.slots; i++)
        if (sim_members_has(sim, &sim->nodes[i]) &&
            sim->nodes[i].table_version < sim->members.version)
            return true;
    return false;
}

static void frozen_await(struct sim *sim, uint32_t group, const char *what)
{
    struct sim_client *client = probe_of(sim, group);
    uint64_t end_us =
        sim->now_us + 1000 * FREEZE_TIMEOUTS * (uint64_t)sim->config.election_ms;
    /* A member drops the requests of a node that is not in its table yet. */
    uint64_t resend_us = has_outdated_table(sim) ? RESEND_US : 0;
    while (!client->has_progress) {
        /* A node that the operator has removed meanwhile no longer serves requests. */
        if (client->op->only != NULL && !sim_members_has(sim, client->op->only)) {
            client->op->only = NULL;
            sim_situation_record(sim, SIM_FROZEN_LEADER_IS_REMOVED);
        }
        if (sim->now_us > end_us + resend_us) sim_fail(sim, "%s", what);
        if (sim->now_us > end_us) sim_situation_record(sim, SIM_RELAY_HAS_OLD_TABLE);
        sim_run_until(sim, sim->now_us + 10000);
    }
}

void sim_freeze(struct sim *sim)
{
    struct sim_node *leader, *other, *former = NULL;
    uint32_t group = 1 + (uint32_t)(sim->seed / BRIDGE_EVERY % sim->config.groups);
    uint64_t rounds = 1 + sim->seed / BRIDGE_EVERY % 3, round = 0;
    if (sim->seed % BRIDGE_EVERY != 2 || !bridge_pick(sim, group, &leader, &other)) return;
    while (round < rounds && awake_pick(sim, group, &leader, &other)) {
        frozen_ask(sim, group, other, RK_OP_CACHE_PUT, ++round);
        sim_run_until(sim, sim->now_us + sim_below(sim, 3000));
        if (former != NULL) sim_node_resume(former);
        sim_node_pause(leader);
        sim->counts.freezes++;
        frozen_await(sim, group, "a call waits for a leader that is frozen");
        former = leader;
    }
    if (former == NULL) return;
    if (sim->expected == SIM_FROZEN_LEADER_IS_REMOVED) sim_operator_remove(sim, former);
    sim_node_resume(former);
    frozen_ask(sim, group, former, RK_OP_CACHE_GET, round);
    frozen_await(sim, group, "a leader that was frozen does not answer");
}

/* --- disks that hang ----------------------------------------------------------------- */

/* If only the leader's disk hangs, its host transfers the leadership, and a leader that is
 * cut off loses its quorum. Rule 20 alone ends a leadership only if the followers respond
 * but cannot commit, so all disks hang here. raft_check.c checks the rule. */
void sim_hang_disks(struct sim *sim)
{
    if (sim->seed % HANG_EVERY != 1) return;
    uint64_t election_us = 1000 * (uint64_t)sim->config.election_ms;
    uint64_t end_us = sim->now_us + (SIM_STUCK_LEADER_TIMEOUTS + 1) * election_us;
    sim->counts.hangs++;
    sim_say(sim, "all disks hang");
    for (uint32_t i = 0; i < sim->config.slots; i++)
        sim->nodes[i].disk_stuck_until_us = end_us;
    sim_run_until(sim, end_us);
}
