/* restores.h - seeds in which nodes return to older copies of their disks. */
#ifndef RK_TEST_SIM_RESTORES_H
#define RK_TEST_SIM_RESTORES_H

#include "sim.h"

void sim_restores_config(struct sim *sim);
/* The whole life of a seed. */
void sim_restores_run(struct sim *sim);
/* Replace the usual checks, which assume that no disk forgets anything. */
void sim_restores_flushed(struct sim_node *node);
/* The node reports that its log has diverged from that of the leader. */
void sim_restores_diverged(struct sim_node *node, const char *text);
bool sim_restores_drops(const struct sim_node *to, const struct sim_section *section);
#endif
