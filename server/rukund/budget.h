/* budget.h - divides the node's memory limit among its subsystems, and does so again when
 * the limit of its cgroup changes. Loop thread only. */
#ifndef RK_RUKUND_BUDGET_H
#define RK_RUKUND_BUDGET_H

#include "host/host.h"

struct rk_worker;

/* The kernel can take many milliseconds to list mounts or a cgroup's statistics, so a
 * thread reads the limit. */
struct rk_budget {
    struct rk_background *reader;
    uint64_t group_limit; /* written by the reader */
    uint64_t due_us;      /* of the next reading; UINT64_MAX while one is in progress */
};

/* Sets the shares of the worker's own subsystems, and returns those of the host. */
struct rk_host_memory rk_budget_divide(struct rk_worker *worker);
/* Starts the thread. Needs the event base. */
RK_MUST_CHECK enum rk_status rk_budget_open(struct rk_worker *worker);
void rk_budget_close(struct rk_worker *worker); /* also without a successful open */
/* Runs in each iteration, and starts a reading about once per second. */
void rk_budget_poll(struct rk_worker *worker);
#endif
