/* --members: an operator who issues random membership commands while nodes are down.
 *
 * Each round breaks a minority of the voters, and keeps them broken. No command that the
 * cluster accepts may stop it then, and neither may stopping a node that it calls safe to
 * stop. At the end of the round the faults end, and the usual operator must be able to
 * repair the cluster. */
#include "client.h"

#include "state/members.h"

enum { ROUNDS = 3, STEP_US = 20000, REPAIR_US = 60000000, SERVE_TIMEOUTS = 20 };
/* Longer than the reports of the nodes can be out of date. */
enum { NOTICE_US = 2000000 };

enum breakage {
    KILL,
    POWER,
    PAUSE,
    WIPE,
    WIPE_AND_KILL,
    HANG,
    DEAF,
    MUTE,
    LINK,
    BREAKAGES
};

struct round {
    struct sim *sim;
    uint32_t broken, hung; /* bits by slot */
    bool has_cut_link;
};

void sim_mistakes_config(struct sim *sim)
{
    struct sim_config *config = &sim->config;
    static const uint32_t sizes[] = {1, 2, 3, 3, 3, 3, 4, 4, 5, 5};
    config->is_members = true;
    config->nodes = sizes[sim_below(sim, sizeof(sizes) / sizeof(sizes[0]))];
    config->slots = config->nodes + 2;
    config->faults = 0;
    config->isolates_leaders = false;
    config->election_ms = sim_chance(sim, 50) ? 200 : 300;
    config->heartbeat_ms = config->election_ms / 10;
    config->clients = 3;
    config->gap_ms = sim_between(sim, 100, 1000); /* some groups are idle for a while */
}

static uint64_t election_us(const struct sim *sim)
{
    return 1000 * (uint64_t)sim->config.election_ms;
}

static void pass(struct round *round, uint64_t us)
{
    struct sim *sim = round->sim;
    for (uint64_t end_us = sim->now_us + us; sim->now_us < end_us;) {
        for (uint32_t i = 0; i < sim->config.slots; i++)
            if ((round->hung >> i & 1) != 0)
                sim->nodes[i].disk_stuck_until_us = sim->now_us + 2 * STEP_US;
        sim_run_until(sim, sim->now_us + STEP_US);
    }
}

/* A random member that has not been broken, or NULL. */
static struct sim_node *pick_working(const struct round *round)
{
    struct sim *sim = round->sim;
    uint32_t from = (uint32_t)sim_below(sim, sim->config.slots);
    for (uint32_t i = 0; i < sim->config.slots; i++) {
        struct sim_node *node = &sim->nodes[(from + i) % sim->config.slots];
        if ((round->broken >> node->at & 1) == 0 && sim_node_is_up(node) &&
            sim_members_has(sim, node))
            return node;
    }
    return NULL;
}

/* --- faults -------------------------------------------------------------------------- */

static bool may_break(const struct round *round, const struct sim_node *node)
{
    struct sim *sim = round->sim;
    uint64_t left = 0;
    for (uint32_t i = 0; i < sim->config.slots; i++)
        if (i != node->at && (round->broken >> i & 1) == 0)
            left |= UINT64_C(1) << sim->nodes[i].number;
    return sim_conf_is_quorum(sim_conf_last(sim, 0), left);
}

static void break_node(struct round *round, struct sim_node *node)
{
    struct sim *sim = round->sim;
    enum breakage how = (enum breakage)sim_below(sim, BREAKAGES);
    round->broken |= 1u << node->at;
    sim_say(sim, "%s is broken in way %d", node->name, (int)how);
    if (how == WIPE || how == WIPE_AND_KILL) sim_node_wipe(node);
    if (how == KILL || how == WIPE_AND_KILL)
        sim_node_kill(node, RK_MEMFS_CRASH_KEEP_ALL, false);
    if (how == POWER) sim_node_kill(node, RK_MEMFS_CRASH_LOSE_ALL, true);
    if (how == PAUSE) sim_node_pause(node);
    if (how == HANG) {
        round->hung |= 1u << node->at;
        node->disk_stuck_until_us = sim->now_us + 2 * STEP_US;
    }
    for (uint32_t i = 0; i < sim->config.slots; i++) {
        if (how == DEAF) sim_net_cut(sim, i, node->at, true);
        if (how == MUTE) sim_net_cut(sim, node->at, i, true);
    }
    if (how != LINK) return;
    const struct sim_node *other = pick_working(round);
    round->has_cut_link = true;
    sim_net_cut(sim, node->at, other->at, true);
    sim_net_cut(sim, other->at, node->at, true);
    /* A cut link takes a moment to notice, and no entry crosses one between followers. */
    pass(round, NOTICE_US);
}

/* --- commands ------------------------------------------------------------------------ */

static void answered(struct sim_client *client, struct sim_op *op, enum op_outcome outcome,
                     const struct rk_reply *reply)
{
    sim_operator_answered(client, op, outcome, reply);
    if (outcome != OP_ANSWERED || reply->status != RK_EINVAL) return;
    client->sim->counts.member_rejections++;
    if (op->extra != 0) sim_fail(client->sim, "a repair is rejected: %s", reply->text);
}

static void command(struct round *round, struct sim_client *client, bool is_alone)
{
    static const enum rk_op kinds[] = {
        RK_OP_CLUSTER_ADD,     RK_OP_CLUSTER_PROMOTE, RK_OP_CLUSTER_REMOVE,
        RK_OP_CLUSTER_REPLACE, RK_OP_CLUSTER_REPLACE,
    };
    struct sim *sim = round->sim;
    struct sim_node *asked = pick_working(round);
    uint32_t slot = (uint32_t)sim_below(sim, sim->config.slots);
    const struct sim_row *row = sim_members_row(sim, slot);
    enum rk_op kind = kinds[sim_below(sim, sizeof(kinds) / sizeof(kinds[0]))];
    if (asked == NULL) return;
    if (row == NULL && sim_chance(sim, 80)) kind = RK_OP_CLUSTER_ADD;
    if (row != NULL && row->wish == RK_MEMBER_LEARNER && sim_chance(sim, 70))
        kind = RK_OP_CLUSTER_PROMOTE;
    struct sim_op *op = sim_operator_op(client, kind, slot);
    op->done = answered;
    op->only = asked;
    op->is_patient = true;
    /* This is the right command for a lost disk, so it must be accepted. */
    op->extra = is_alone && !round->has_cut_link && kind == RK_OP_CLUSTER_REPLACE &&
                row != NULL && sim->members.numbers[row->number].is_lost;
    op_send(op);
    op->give_up_us = sim->now_us + election_us(sim);
}

/* The clients of the probes are idle meanwhile, and there are at least two. */
static void commands(struct round *round)
{
    struct sim *sim = round->sim;
    struct sim_client *clients = &sim->clients[sim->config.clients + 1];
    for (uint64_t left = sim_between(sim, 1, 5); left > 0; left--) {
        bool is_alone = sim_chance(sim, 60);
        command(round, &clients[0], is_alone && sim->is_operator_away);
        if (!is_alone) command(round, &clients[1], false);
        while (clients[0].op != NULL || clients[1].op != NULL)
            pass(round, STEP_US);
        if (sim_chance(sim, 30)) pass(round, sim_below(sim, 4 * election_us(sim)));
    }
}

/* --- checks -------------------------------------------------------------------------- */

static void check_service(struct round *round, const char *after)
{
    struct sim *sim = round->sim;
    uint64_t end_us = sim->now_us + SERVE_TIMEOUTS * election_us(sim);
    sim_probes_reset(sim);
    while (!sim_probes_have_written(sim)) {
        if (sim->now_us > end_us) {
            sim_states_print(sim);
            sim_fail(sim, "the cluster accepts no writes after %s", after);
        }
        pass(round, STEP_US);
    }
}

static void stop_one(struct round *round)
{
    struct sim *sim = round->sim;
    struct sim_node *asked = pick_working(round);
    struct rk_host_status status;
    char why[RK_HOST_PROBLEM_SIZE];
    if (asked == NULL) return;
    rk_host_status(asked->host, &status);
    uint32_t at = (uint32_t)sim_below(sim, status.node_count);
    struct sim_node *node = &sim->nodes[status.nodes[at].name[1] - '1'];
    if (!rk_host_can_stop(asked->host, at, why)) {
        sim_say(sim, "%s must not stop: %s", node->name, why);
        return;
    }
    sim->counts.safe_stops++;
    round->broken |= 1u << node->at;
    sim_node_kill(node, RK_MEMFS_CRASH_KEEP_ALL, false);
    check_service(round, "a node stopped that was safe to stop");
}

static void repair(struct sim *sim)
{
    uint64_t end_us = sim->now_us + REPAIR_US;
    sim_say(sim, "the faults of this round end");
    sim_faults_end(sim);
    sim->is_operator_away = false;
    do {
        if (sim->now_us > end_us) {
            sim_states_print(sim);
            sim_fail(sim, "the operator cannot repair the cluster");
        }
        sim_run_until(sim, sim->now_us + NOTICE_US);
    } while (!sim_operator_is_done(sim));
    /* Empty nodes that are no members could bootstrap a cluster of their own. */
    for (uint32_t i = 0; i < sim->config.slots; i++) {
        if (sim_members_row(sim, i) != NULL) continue;
        sim->nodes[i].is_absent = true;
        sim_node_kill(&sim->nodes[i], RK_MEMFS_CRASH_KEEP_ALL, false);
    }
}

void sim_mistakes_run(struct sim *sim)
{
    repair(sim);
    for (int i = 0; i < ROUNDS; i++) {
        struct round round = {.sim = sim};
        sim->is_operator_away = sim_chance(sim, 60);
        while (sim_chance(sim, 80)) {
            struct sim_node *node = pick_working(&round);
            if (!may_break(&round, node)) break;
            break_node(&round, node);
        }
        if (sim_chance(sim, 50)) pass(&round, sim_below(sim, NOTICE_US));
        commands(&round);
        pass(&round, NOTICE_US);
        check_service(&round, "its membership commands");
        stop_one(&round);
        repair(sim);
    }
}
