/* The holders of sim --stalls. Their locks and jobs are observed in the nodes' machines, so
 * the checks do not depend on a response that a fault could delay. */
#include "stalls.h"

#include "base/assert.h"
#include "base/slot.h"
#include "host/driver/host_internal.h"
#include "state/figures.h"

#include <inttypes.h>
#include <stdio.h>

enum { RETRY_US = 400000, SETUP_US = 5000000, LEASE_MIN_MS = 6000 };

static const char *const holding_names[] = {"session", "lease", "delivery"};

static void id_take(struct sim_holder *holder, struct rk_slice id)
{
    RK_ASSERT(id.size < sizeof(holder->id));
    memcpy(holder->id, id.data, id.size);
}

static void set_up(void *context, const struct rk_reply *reply)
{
    struct sim_holder *holder = context;
    if (reply->status != RK_OK)
        sim_fail(holder->sim, "%s cannot start: %s", holder->name, reply->text);
    if (reply->op == RK_OP_SESSION_OPEN) id_take(holder, reply->session);
    if (reply->op == RK_OP_LOCK_ACQUIRE) holder->fence = reply->fence;
    if (reply->op == RK_OP_QUEUE_CONSUME) {
        RK_ASSERT(reply->message_count == 1);
        id_take(holder, reply->messages[0].id);
    }
    holder->is_done = true;
}

static void ask(struct sim_holder *holder, const struct rk_request *request)
{
    struct sim *sim = holder->sim;
    uint64_t end_us = sim->now_us + SETUP_US;
    holder->is_done = false;
    sim_stalls_send(&sim->nodes[holder->at], request, set_up, holder);
    while (!holder->is_done) {
        if (sim->now_us > end_us) sim_fail(sim, "%s gets no response", holder->name);
        sim_run_until(sim, sim->now_us + 1000);
    }
}

static void take_lock(struct sim_holder *holder)
{
    struct rk_request request;
    struct rk_resource_in resource = {.resource = rk_slice_of_string(holder->name)};
    if (holder->holding == SIM_SESSION) {
        rk_request_init(&request, RK_OP_SESSION_OPEN);
        request.ttl_ms = holder->length_ms;
        RK_SET(&request, TTL_MS);
        ask(holder, &request);
    }
    rk_request_init(&request, RK_OP_LOCK_ACQUIRE);
    request.resource = request.owner = resource.resource;
    request.resources = &resource;
    request.resource_count = 1;
    if (holder->holding == SIM_SESSION) {
        request.session = rk_slice_of_string(holder->id);
        RK_SET(&request, SESSION);
    } else {
        request.lease_ms = holder->length_ms;
        RK_SET(&request, LEASE_MS);
    }
    ask(holder, &request);
}

static void take_job(struct sim_holder *holder)
{
    struct rk_request request;
    struct rk_message_in message = {
        .data = {.bytes = RK_SLICE_LITERAL("job"), .encoding = RK_ENCODING_RAW}};
    rk_request_init(&request, RK_OP_QUEUE_PUBLISH);
    request.topic = rk_slice_of_string(holder->name);
    holder->group =
        rk_host_group_of(holder->sim->nodes[0].host, rk_slot_of_name(request.topic));
    request.messages = &message;
    request.message_count = 1;
    ask(holder, &request);
    rk_request_init(&request, RK_OP_QUEUE_CONSUME);
    request.topic = rk_slice_of_string(holder->name);
    request.visibility_ms = holder->length_ms;
    RK_SET(&request, VISIBILITY_MS);
    ask(holder, &request);
}

void sim_holders_start(struct sim *sim, struct sim_holder holders[SIM_HOLDERS],
                       uint64_t deaths_us)
{
    for (uint32_t i = 0; i < SIM_HOLDERS; i++) {
        struct sim_holder *holder = &holders[i];
        *holder = (struct sim_holder){.sim = sim, .at = i % sim->config.nodes};
        holder->holding = (enum sim_holding)(i % SIM_HOLDINGS);
        holder->length_ms = sim_between(sim, LEASE_MIN_MS, SIM_LEASE_MAX_MS);
        holder->death_us =
            i < SIM_HOLDINGS ? UINT64_MAX : sim->now_us + sim_below(sim, deaths_us);
        (void)snprintf(holder->name, sizeof(holder->name), "holder%u", i);
        (holder->holding == SIM_DELIVERY ? take_job : take_lock)(holder);
        holder->renewed_us = sim->now_us;
    }
}

static void renewed(void *context, const struct rk_reply *reply)
{
    struct sim_holder *holder = context;
    if (holder->awaits_responses)
        holder->next_us = holder->sim->now_us + 1000 * holder->length_ms / 3;
    if (reply->status != RK_OK) return;
    holder->renewed_us = holder->sim->now_us;
    /* The request may have been applied long before this response. */
    if (holder->next_us < holder->renewed_us + RETRY_US)
        holder->next_us += 1000 * holder->length_ms / 3 - RETRY_US;
}

/* Each attempt goes to the next node, as an SDK leaves one that does not respond. */
static void renew(struct sim_holder *holder)
{
    struct sim *sim = holder->sim;
    struct rk_request request;
    if (holder->holding == SIM_SESSION) {
        rk_request_init(&request, RK_OP_SESSION_KEEPALIVE);
        request.session = rk_slice_of_string(holder->id);
    } else if (holder->holding == SIM_LEASE) {
        rk_request_init(&request, RK_OP_LOCK_RENEW);
        request.resource = request.owner = rk_slice_of_string(holder->name);
        request.fence = holder->fence;
        request.lease_ms = holder->length_ms;
        RK_SET(&request, FENCE);
        RK_SET(&request, LEASE_MS);
    } else {
        rk_request_init(&request, RK_OP_QUEUE_EXTEND);
        request.id = rk_slice_of_string(holder->id);
        request.visibility_ms = holder->length_ms;
        RK_SET(&request, VISIBILITY_MS);
    }
    holder->at = (holder->at + 1) % sim->config.nodes;
    holder->next_us = holder->awaits_responses && sim_node_is_up(&sim->nodes[holder->at])
                          ? UINT64_MAX
                          : sim->now_us + RETRY_US;
    sim_stalls_send(&sim->nodes[holder->at], &request, renewed, holder);
}

/* Nobody else takes its lock or job, so a node that shows it as free has expired it. */
static bool is_free_at(const struct sim_holder *holder, const struct sim_node *node)
{
    struct rk_slice name = rk_slice_of_string(holder->name);
    struct rk_topic_line line;
    if (!sim_node_is_up(node)) return false;
    if (holder->holding != SIM_DELIVERY)
        return !rk_machine_has_lock(rk_host_machine(node->host, 0), name);
    for (uint32_t id = 1; id <= holder->sim->config.groups; id++) {
        struct rk_machine *machine =
            rk_group_machine(rk_shard_group(node->host->shard, id));
        if (rk_machine_topics_page(machine, rk_machine_time(machine), name, RK_SLICE_EMPTY,
                                   1, &line) == 1)
            return line.stats.in_flight == 0;
    }
    return false;
}

void sim_holder_step(struct sim_holder *holder, bool must_expire)
{
    struct sim *sim = holder->sim;
    const char *what = holding_names[holder->holding];
    uint64_t silent_ms = (sim->now_us - holder->renewed_us) / 1000;
    bool is_alive = sim->now_us < holder->death_us;
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        holder->has_expired |= is_free_at(holder, &sim->nodes[i]);
    if (is_alive && holder->has_expired)
        sim_fail(sim,
                 "%s renews on time, but its %s of %" PRIu64 " ms expired %" PRIu64
                 " ms after the last acknowledged renewal",
                 holder->name, what, holder->length_ms, silent_ms);
    if (!is_alive && must_expire && !holder->has_expired &&
        silent_ms > 2 * holder->length_ms + SIM_EXPIRY_SLACK_MS)
        sim_fail(sim,
                 "%s died, but its %s of %" PRIu64 " ms still runs after %" PRIu64 " ms",
                 holder->name, what, holder->length_ms, silent_ms);
    if (is_alive && sim->now_us >= holder->next_us) renew(holder);
}
