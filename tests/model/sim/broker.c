/* The broker of a node, between its clients and its host. */
#include "sim.h"

#include "base/assert.h"

enum { FAILED_DELIVERIES = 8 };

static void call(void *context, uint64_t number, const struct rk_request *request)
{
    const struct sim_node *node = context;
    if (node->sim->expected == SIM_RELAY_DELIVERY_FAILS && request->op == RK_OP_DELIVER &&
        rk_slice_is_equal(request->topic, RK_SLICE_LITERAL("fa")) &&
        node->sim->counts.situations[SIM_RELAY_DELIVERY_FAILS] < FAILED_DELIVERIES) {
        sim_situation_record(node->sim, SIM_RELAY_DELIVERY_FAILS);
        rk_broker_reply(node->broker, number,
                        &(struct rk_reply){.op = request->op, .status = RK_EUNAVAILABLE});
        return;
    }
    rk_host_call(node->host, number, request);
}

static void drop(void *context, uint64_t number, bool is_cancelled)
{
    const struct sim_node *node = context;
    rk_host_drop(node->host, number, is_cancelled);
}

static void respond(void *context, uint64_t number, const struct rk_reply *reply)
{
    struct sim_node *node = context;
    if (node->sim->overload != NULL)
        overload_node_reply(node, number, reply);
    else
        sim_clients_reply(node, number, reply);
}

void sim_broker_open(struct sim_node *node)
{
    const struct rk_broker_options options = {
        .host = node->host,
        .io = {.context = node, .call = call, .drop = drop, .respond = respond},
    };
    RK_ASSERT(rk_broker_new(&node->broker, &options) == RK_OK);
}

void sim_broker_close(struct sim_node *node)
{
    rk_broker_free(node->broker);
    rk_host_close(node->host);
    node->broker = NULL;
    node->host = NULL;
    if (node->sim->overload != NULL) overload_node_closed(node);
}

/* The checks expect one flush per turn, so the second run's requests wait for the next. */
void sim_broker_flush(struct sim_node *node)
{
    (void)rk_broker_run(node->broker);
    RK_ASSERT(!rk_host_has_overlooked_work(node->host));
    rk_host_flush(node->host);
    node->has_broker_calls = !node->has_fallen && rk_broker_run(node->broker);
}
