/* fenced.h - how a leader that the lock store rejects outlives an abandoned history.
 *
 * After a restore of all volumes, the store has a term that no node remembers. The leader
 * that holds the store changes it at least once per second. If a fenced leader sees no
 * change for RK_FENCED_SILENCE_MS, and a quorum then confirms it, no later leader of its
 * own history exists. It starts an election above the stored term, whose winner may claim.
 */
#ifndef RK_HOST_FENCED_H
#define RK_HOST_FENCED_H

#include "host/shard/shard.h"
#include "host/store.h"

enum {
    RK_FENCED_SILENCE_MS = 5000,
    /* A longer time between two rejections may be an outage, which also stops the holder.
     */
    RK_FENCED_GAP_MS = 2500,
};

/* Zeroed at the start of each term. */
struct rk_fenced {
    struct rk_host_store_holder holder; /* in the last rejection */
    uint64_t since_ms;                  /* boot time of the first one with that holder */
    uint64_t seen_ms;                   /* and of the last one */
    struct rk_read_index confirmation;
    bool is_confirmed;
};

/* The store has rejected the leader of `group`. */
void rk_fenced_observe(struct rk_fenced *fenced, struct rk_group *group,
                       struct rk_host_store_holder holder);
/* Takes any confirmed read of that group. */
void rk_fenced_confirmed(struct rk_fenced *fenced, const struct rk_raft_read_state *read);
/* Starts the election if it is due. True: the node no longer leads. */
bool rk_fenced_campaign(struct rk_fenced *fenced, struct rk_group *group);

/* --- A store that is ahead of the nodes
 *
 * After a restore of all volumes, the store can have a term that no node remembers. A
 * copy of the cluster can also reach the term of the original. The store rejects a lower
 * term, and a second process with the same term. `fenced.c` decides what the rejected
 * leader does:
 *
 * 1. The holder changes a value in the store at least once per second. Each rejection
 *    reports that value and the stored term.
 * 2. The rejected leader claims again every second. It waits until the value has stayed
 *    the same for 5 s. A gap of 2.5 s between two rejections restarts that wait, because
 *    an outage also stops the holder.
 * 3. It confirms its leadership with a quorum, which rules out a later leader of its own
 *    history.
 * 4. It campaigns for the term after the stored one. The winner claims the store and
 *    loads its locks, so holders keep them and fencing tokens continue to increase.
 *
 * docs/internals/decisions/redis.md has the reasons. */

#endif
