/* copies.h - sim --copies: a name or an address is taken by a second process.
 *
 * copies.c has the operator's mistakes, and copies_clients.c the clients and what they must
 * see. */
#ifndef RK_TEST_SIM_COPIES_H
#define RK_TEST_SIM_COPIES_H

#include "sim.h"

enum { SIM_COPIES_WRITES_MAX = 4096, SIM_COPIES_STEPS = 10 /* per election timeout */ };

/* An acquire of a new lock, or a put of a new key. Neither expires during a run. */
struct sim_copies_write {
    struct sim_copies *run;
    char name[12], owner[12];
    bool is_lock;
    bool is_acknowledged; /* by a node of the production cluster */
    bool is_verified;
};

struct sim_copies {
    struct sim *sim;
    uint32_t production; /* slots, as bits, whose responses must hold */
    uint32_t exited;     /* slots that have exited for good */
    struct sim_copies_write writes[SIM_COPIES_WRITES_MAX];
    uint32_t write_count;
};

void sim_copies_config(struct sim *sim);
void sim_copies_run(struct sim *sim);
/* A node reports a fatal error. That fails the seed unless the node is a copy. */
void sim_copies_fatal(struct sim_node *node, const char *text);

/* Runs for that many steps. Clients write to production, and compete with each other and
 * with the clients of all other running nodes for the same names. */
void sim_copies_work(struct sim_copies *run, uint64_t steps);
/* Fails unless every production node is ready and acknowledges writes within the limit. */
void sim_copies_await_service(struct sim_copies *run, uint32_t timeouts, const char *when);
/* Fails unless production has every acknowledged key and lock. */
void sim_copies_verify(struct sim_copies *run);
#endif
