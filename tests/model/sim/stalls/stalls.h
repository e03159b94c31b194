/* stalls.h - sim --stalls: faults that recur for the whole run, as on cloud disks and VMs.
 *
 * A seed picks a fault (disk stalls, slow disks, pauses or slow links) and the nodes that
 * have it (one, each in turn, or all). Some also have one node down. Three properties must
 * hold:
 *
 * 1. With one faulty node, a dead holder's lease or delivery ends within twice its length
 *    plus 5 s.
 * 2. A holder that renews on time loses nothing.
 * 3. A fault that all nodes share only slows service, while a sync takes less than the
 *    election timeout.
 *
 * run.c has the faults and the third property, and holders.c has the first two. */
#ifndef RK_SIM_STALLS_H
#define RK_SIM_STALLS_H

#include "../sim.h"

#include "broker/module.h"

enum { SIM_HOLDERS = 9, SIM_LEASE_MAX_MS = 10000, SIM_EXPIRY_SLACK_MS = 5000 };

enum sim_holding { SIM_SESSION, SIM_LEASE, SIM_DELIVERY, SIM_HOLDINGS };

/* A client that holds a lock or a job, and renews it after each third of its length. */
struct sim_holder {
    struct sim *sim;
    enum sim_holding holding;
    char name[16]; /* of its lock or topic */
    char id[96];   /* of its session or delivery */
    uint64_t fence, length_ms;
    uint64_t death_us;   /* when it stops renewing; UINT64_MAX: never */
    uint64_t renewed_us; /* when a renewal was last acknowledged */
    uint64_t next_us;    /* of its next attempt */
    uint32_t at;         /* the node of its last attempt */
    uint32_t group;      /* whose leader runs its timer */
    bool is_done;        /* the last request of its setup has succeeded */
    bool has_expired;
    bool awaits_responses; /* it sends no renewal while one is in flight */
};

void sim_stalls_config(struct sim *sim);
void sim_stalls_run(struct sim *sim);
/* Sends a request to a node. A paused node gets it when it continues, and one that is down
 * never. The strings of the request must outlive the run. */
void sim_stalls_send(struct sim_node *node, const struct rk_request *request,
                     rk_broker_done done, void *context);

/* Takes the locks and jobs. Two thirds of the holders die within `deaths_us` from now. */
void sim_holders_start(struct sim *sim, struct sim_holder holders[SIM_HOLDERS],
                       uint64_t deaths_us);
/* Renews if that is due, and checks property 2. With `must_expire`, also property 1. */
void sim_holder_step(struct sim_holder *holder, bool must_expire);
#endif
