/* jobset_check.h - compares the job sets of a machine with the messages that it holds. */
#ifndef RK_TESTS_JOBSET_CHECK_H
#define RK_TESTS_JOBSET_CHECK_H

#include "state/machine.h"

/* The first rule that a set breaks, as a static text, or NULL. */
const char *jobsets_problem(const struct rk_machine *machine);
#endif
