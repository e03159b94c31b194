/* mode.h - what the rest of the simulator calls in a run with --overload. */
#ifndef RK_TEST_SIM_OVERLOAD_MODE_H
#define RK_TEST_SIM_OVERLOAD_MODE_H

#include "host/host.h"

struct sim;
struct sim_node;

/* What clients saw in a run with --impaired. */
struct harm {
    uint64_t served, rejected, cache_bytes_min;
};

/* Counts the memory of each node from now on. Call it before the first allocation. */
void overload_meter_enable(void);
/* Charges further allocations to a node, or with NULL to nobody. Returns the last one. */
struct sim_node *overload_meter_charge(struct sim_node *node);

/* Picks the cluster and the teams of the seed, and sets sim->overload. */
void overload_plan(struct sim *sim, uint64_t memory_mib);
void overload_run(struct sim *sim);
void overload_free(struct sim *sim);

void overload_node_options(struct sim_node *node, struct rk_host_options *options);
/* Reports memory and disk use to the host, as rukund does in each event loop iteration. */
void overload_node_measure(struct sim_node *node);
void overload_node_closed(struct sim_node *node);
void overload_node_reply(struct sim_node *node, uint64_t call,
                         const struct rk_reply *reply);
#endif
