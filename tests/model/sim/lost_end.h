/* lost_end.h - seeds in which a log is zeroed, truncated or restored from an older copy. */
#ifndef RK_TEST_SIM_LOST_END_H
#define RK_TEST_SIM_LOST_END_H

#include "sim.h"

bool sim_lost_end_is_on(const struct sim *sim);
/* Runs on a healthy cluster, before the seed's own faults. */
void sim_lost_end_run(struct sim *sim);
#endif
