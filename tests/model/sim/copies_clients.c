/* The clients of sim --copies. Each write uses a new name, so that a lost write or a second
 * grant is still visible at the end of the run. */
#include "copies.h"

#include "base/assert.h"
#include "stalls/stalls.h"

#include <stdio.h>

enum { VERIFY_TIMEOUTS = 20 };

static bool is_production(const struct sim_copies *run, uint32_t slot)
{
    return (run->production >> slot & 1) != 0;
}

static void advance(struct sim *sim, uint64_t steps)
{
    sim_run_until(sim,
                  sim->now_us + steps * 1000 * sim->config.election_ms / SIM_COPIES_STEPS);
}

static void acknowledged(void *context, const struct rk_reply *reply)
{
    struct sim_copies_write *write = context;
    if (reply->status != RK_OK || (write->is_lock && !reply->granted)) return;
    write->is_acknowledged = true;
    write->run->sim->counts.ok++;
}

static void acquire(struct sim_node *node, struct sim_copies_write *write,
                    const char *owner, rk_broker_done done)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_LOCK_ACQUIRE);
    request.resource = rk_slice_of_string(write->name);
    request.owner = rk_slice_of_string(owner);
    request.lease_ms = 3600000;
    RK_SET(&request, LEASE_MS);
    sim_stalls_send(node, &request, done, write);
}

static struct sim_copies_write *write_to(struct sim_copies *run, struct sim_node *node,
                                         bool is_lock)
{
    RK_ASSERT(run->write_count < SIM_COPIES_WRITES_MAX);
    struct sim_copies_write *write = &run->writes[run->write_count];
    *write = (struct sim_copies_write){.run = run, .is_lock = is_lock};
    (void)snprintf(write->name, sizeof(write->name), "w%u", run->write_count++);
    (void)snprintf(write->owner, sizeof(write->owner), "owner%u", node->at);
    rk_broker_done done = is_production(run, node->at) ? acknowledged : NULL;
    struct rk_request request;
    rk_request_init(&request, RK_OP_CACHE_PUT);
    request.key = request.value.bytes = rk_slice_of_string(write->name);
    request.value.encoding = RK_ENCODING_RAW;
    if (is_lock)
        acquire(node, write, write->owner, done);
    else
        sim_stalls_send(node, &request, done, write);
    return write;
}

static void contested(void *context, const struct rk_reply *reply)
{
    struct sim_copies_write *write = context;
    if (reply->status == RK_OK && reply->granted)
        sim_fail(write->run->sim, "the lock %s has two holders", write->name);
    if (reply->status == RK_OK || reply->status == RK_EHELD) write->is_verified = true;
}

static void read_back(void *context, const struct rk_reply *reply)
{
    struct sim_copies_write *write = context;
    if (reply->status != RK_OK) return;
    if (!reply->found)
        sim_fail(write->run->sim, "the acknowledged write of %s is lost", write->name);
    write->is_verified = true;
}

static void check(struct sim_node *node, struct sim_copies_write *write)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_CACHE_GET);
    request.key = rk_slice_of_string(write->name);
    if (write->is_lock)
        acquire(node, write, "rival", contested);
    else
        sim_stalls_send(node, &request, read_back, write);
}

static struct sim_node *some_node(struct sim_copies *run, bool of_production)
{
    uint32_t slot;
    do
        slot = (uint32_t)sim_below(run->sim, run->sim->config.slots);
    while (of_production && !is_production(run, slot));
    return &run->sim->nodes[slot];
}

void sim_copies_work(struct sim_copies *run, uint64_t steps)
{
    struct sim *sim = run->sim;
    for (; steps > 0; steps--) {
        (void)write_to(run, some_node(run, false), sim_chance(sim, 50));
        struct sim_copies_write *earlier = &run->writes[sim_below(sim, run->write_count)];
        if (earlier->is_acknowledged) check(some_node(run, true), earlier);
        advance(sim, 1);
    }
}

static bool serves(struct sim_copies *run, struct sim_node *node)
{
    struct rk_host_status status;
    if (!sim_node_is_up(node)) return false;
    rk_host_status(node->host, &status);
    if (!status.has_quorum || !status.is_caught_up) return false;
    const struct sim_copies_write *lock = write_to(run, node, true);
    const struct sim_copies_write *key = write_to(run, node, false);
    for (int i = 0; i < SIM_COPIES_STEPS; i++) {
        if (lock->is_acknowledged && key->is_acknowledged) return true;
        advance(run->sim, 1);
    }
    return false;
}

void sim_copies_await_service(struct sim_copies *run, uint32_t timeouts, const char *when)
{
    struct sim *sim = run->sim;
    uint64_t end_us = sim->now_us + 1000 * (uint64_t)timeouts * sim->config.election_ms;
    for (uint32_t slot = 0; slot < sim->config.slots; slot++) {
        while (is_production(run, slot) && !serves(run, &sim->nodes[slot])) {
            if (sim->now_us > end_us) {
                sim_states_print(sim);
                sim_fail(sim, "%s does not serve %s", sim->nodes[slot].name, when);
            }
            advance(sim, 1);
        }
    }
}

void sim_copies_verify(struct sim_copies *run)
{
    for (uint32_t i = 0; i < run->write_count; i++)
        run->writes[i].is_verified = false;
    for (int round = 0; round < VERIFY_TIMEOUTS; round++) {
        uint32_t open_count = 0;
        for (uint32_t i = 0; i < run->write_count; i++) {
            if (!run->writes[i].is_acknowledged || run->writes[i].is_verified) continue;
            check(some_node(run, true), &run->writes[i]);
            open_count++;
        }
        if (open_count == 0) return;
        advance(run->sim, SIM_COPIES_STEPS);
    }
    sim_fail(run->sim, "the acknowledged writes cannot be read back");
}
