/* The operator: adds, promotes, removes nodes by the calls that a person makes, and
 * replaces those whose disks are gone. Mostly it looks at what the cluster says, seldom at
 * the answers to its calls. */
#include "client.h"

#include "base/assert.h"
#include "host/driver/host_internal.h"
#include "host/node/node_internal.h"

#include <inttypes.h>

enum { VOTERS_MIN = 3 };
/* Longer than a node keeps a request that its client has given up. */
enum { LATE_US = 10000000 };

void sim_operator_answered(struct sim_client *client, struct sim_op *op,
                           enum op_outcome outcome, const struct rk_reply *reply)
{
    (void)op;
    if (outcome == OP_UNKNOWN)
        client->sim->operator_until_us = client->sim->now_us + LATE_US;
    if (outcome == OP_ANSWERED && reply->status == RK_OK)
        client->sim->counts.member_calls++;
}

struct sim_op *sim_operator_op(struct sim_client *client, enum rk_op kind, uint32_t slot)
{
    struct sim_op *op = op_new(client, kind, sim_operator_answered);
    op->request.name = op_text(op, "n%u", slot + 1);
    RK_SET(&op->request, NAME);
    if (kind == RK_OP_CLUSTER_ADD) {
        op->request.peer = op_text(op, "127.0.0.%u:7600", slot + 1);
        RK_SET(&op->request, PEER);
    }
    sim_say(client->sim, "the operator asks for %s n%u", rk_op_info(kind)->name, slot + 1);
    return op;
}

static void ask(struct sim_client *client, enum rk_op kind, uint32_t slot)
{
    op_send(sim_operator_op(client, kind, slot));
}

static uint32_t wished(const struct sim *sim, uint8_t wish)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < sim->members.row_count; i++)
        count += sim->members.rows[i].wish == wish;
    return count;
}

/* Its disk is empty, and nobody refused it yet. */
static bool is_fresh(const struct sim_node *node)
{
    return node->is_joiner && node->number == 0 && !node->is_absent;
}

/* The row waits for a node, and this one is told that it can not be it. */
static bool is_refused(const struct sim_node *node)
{
    return node->host != NULL && !node->host->loop.is_running &&
           strstr(node->host->node->refused, "start it with an empty") != NULL;
}

/* --- what was lost ------------------------------------------------------------------- */

/* A row waits for a node that never came, or came and was lost meanwhile. */
static bool mend_row(struct sim *sim, const struct sim_row *row)
{
    struct sim_node *node = &sim->nodes[row->slot];
    if (row->wish == RK_MEMBER_LEAVING || row->disk != 0 ||
        (is_fresh(node) && !is_refused(node)))
        return false;
    if (node->number != 0 && !sim_members_can_lose(sim, node)) return false;
    sim_node_wipe(node);
    return true;
}

static bool mend(struct sim_client *client)
{
    struct sim *sim = client->sim;
    for (uint32_t i = 0; i < sim->members.row_count; i++)
        if (mend_row(sim, &sim->members.rows[i])) return true;
    for (uint32_t i = 0; i < sim->config.slots; i++) {
        struct sim_node *node = &sim->nodes[i];
        const struct sim_row *row = sim_members_row(sim, i);
        if (!node->is_lost) continue;
        if (!is_fresh(node)) sim_node_wipe(node);
        if (row == NULL) {
            node->is_lost = false; /* it was removed: nobody waits for it */
            continue;
        }
        if (row->disk == 0) continue; /* replaced, and soon there */
        ask(client, RK_OP_CLUSTER_REPLACE, i);
        return true;
    }
    return false;
}

/* --- what changes -------------------------------------------------------------------- */

static void add(struct sim_client *client, uint32_t slot)
{
    struct sim_node *node = &client->sim->nodes[slot];
    if (sim_members_count_on(client->sim, node)) return; /* it is still on its way out */
    if (!is_fresh(node)) sim_node_wipe(node);
    node->is_lost = false;
    ask(client, RK_OP_CLUSTER_ADD, slot);
}

static void change(struct sim_client *client)
{
    struct sim *sim = client->sim;
    uint32_t slot = (uint32_t)sim_below(sim, sim->config.slots);
    const struct sim_row *row = sim_members_row(sim, slot);
    if (row == NULL) {
        add(client, slot);
        return;
    }
    if (row->wish == RK_MEMBER_LEARNER && sim_chance(sim, 70)) {
        ask(client, RK_OP_CLUSTER_PROMOTE, slot);
        return;
    }
    /* A series of removals could take away all valid copies of a segment. */
    if (sim_segment_faults_are_open(sim)) return;
    if (row->wish == RK_MEMBER_LEARNER || wished(sim, RK_MEMBER_VOTER) > VOTERS_MIN) {
        ask(client, RK_OP_CLUSTER_REMOVE, slot);
        return;
    }
    if (sim_chance(sim, 30) && sim_node_may_be_lost(&sim->nodes[slot]))
        sim_node_wipe(&sim->nodes[slot]);
}

void sim_operator_next(struct sim_client *client)
{
    struct sim *sim = client->sim;
    if (sim->members.version == 0 || sim->is_operator_away) return;
    if ((sim->is_healed || sim_chance(sim, 70)) && mend(client)) return;
    if (!sim->is_healed && sim_faults_have_members(sim)) change(client);
}

/* During a replacement, the table has two rows with the same name. */
static bool is_replacing(const struct sim *sim)
{
    for (uint32_t i = 0; i < sim->members.row_count; i++)
        for (uint32_t k = 0; k < i; k++)
            if (sim->members.rows[i].slot == sim->members.rows[k].slot) return true;
    return false;
}

static bool is_idle(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->config.slots; i++)
        if (sim->nodes[i].is_lost) return false;
    return sim->clients[sim->config.clients].op == NULL && sim_members_are_settled(sim);
}

bool sim_operator_is_done(struct sim *sim)
{
    if (sim->now_us >= sim->operator_until_us) return is_idle(sim);
    if (is_idle(sim))
        sim->was_operator_idle = true;
    else if (sim->was_operator_idle && is_replacing(sim))
        sim_situation_record(sim, SIM_REPLACE_AFTER_TIMEOUT);
    return false;
}

/* --- provoked situations ------------------------------------------------------------- */

void sim_operator_remove(struct sim *sim, struct sim_node *node)
{
    uint64_t end_us = sim->now_us + LATE_US;
    if (!is_idle(sim) || wished(sim, RK_MEMBER_VOTER) <= VOTERS_MIN) return;
    ask(&sim->clients[sim->config.clients], RK_OP_CLUSTER_REMOVE, node->at);
    while (sim_members_has(sim, node) && sim->now_us < end_us)
        sim_run_until(sim, sim->now_us + 10000);
}

/* The request waits in a paused node until the operator has given up. The node does not
 * learn of that, so it still runs the request. */
void sim_operator_replace_late(struct sim *sim)
{
    struct sim_client *client = &sim->clients[sim->config.clients];
    RK_ASSERT(is_idle(sim) && sim->members.row_count >= 2);
    struct sim_node *paused = &sim->nodes[sim->members.rows[0].slot];
    struct sim_node *replaced = &sim->nodes[sim->members.rows[1].slot];
    struct sim_op *op = sim_operator_op(client, RK_OP_CLUSTER_REPLACE, replaced->at);
    op->only = paused;
    sim_node_pause(paused);
    op_send(op);
    sim_run_until(sim, sim->now_us + 10000);
    op_abandon(op);
    sim->was_operator_idle = is_idle(sim);
    sim_node_resume(paused);
}
