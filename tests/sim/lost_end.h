/* lost_end.h - seeds in which a log is zeroed, truncated or restored from an older copy. */
#ifndef RK_TEST_SIM_LOST_END_H
#define RK_TEST_SIM_LOST_END_H

#include "sim.h"

bool sim_lost_end_is_on(const struct sim *sim);
/* Runs on a healthy cluster, before the seed's own faults. */
void sim_lost_end_run(struct sim *sim);
/* The event that follows the damaged node's fatal error. */
void sim_lost_end_exit(struct sim *sim, struct sim_node *node, void *context,
                       uint64_t number);
/* Replaces the usual checks of a message for the damaged node. */
void sim_lost_end_check(struct sim_node *node, const struct rk_raft_message *message);
#endif
