/* observe.h - reads who leads an election. */
#ifndef RUKUN_LOCK_OBSERVE_H
#define RUKUN_LOCK_OBSERVE_H

#include "jobs/steps.h"

/* The arguments of rukun_election_observe. */
struct rk_observation {
    uint64_t after, wait_ms;
    bool has_vacancies;
};

/* wanted is NULL to ask once. The results are steps->leader, and the fence in number. */
enum rk_status rk_observe_begin(struct rk_steps *steps, const char *election,
                                const struct rk_observation *wanted);
#endif
