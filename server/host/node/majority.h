/* majority.h - the safety check of membership commands, of the steps that carry them out,
 * and of stopping a node.
 *
 * A set of voters passes if more than half of them acknowledge entries and reach each
 * other. If a check fails and `why` is not NULL, it receives the reason and a remedy, in at
 * most RK_HOST_WHY_SIZE bytes. */
#ifndef RK_HOST_NODE_MAJORITY_H
#define RK_HOST_NODE_MAJORITY_H

#include "host/node/health.h"
#include "raft/raft.h"
#include "state/members.h"

struct rk_majority {
    const struct rk_node_group *group;
    struct rk_member_table *table;
    const struct rk_member *absent; /* does not count; may be NULL */
    /* Only these count. They have just stored an entry of rk_majority_probe. May be NULL.
     */
    const struct rk_numbers *confirmed;
    /* The change takes no working voter away, so it need not leave the group able to elect
     * a leader. Members with corrupt data then count: they store entries but do not vote.
     */
    bool is_repair;
};

/* Appends an empty entry to a group that this node leads, and returns its index, or 0.
 * Unlike a report, its acknowledgment shows that a member and its disk work right now. */
uint64_t rk_majority_probe(struct rk_node_group *group);

bool rk_majority_counts(const struct rk_majority *check, uint64_t number);
/* Whether the group already does without this member's vote. */
bool rk_majority_is_without(const struct rk_node_group *group,
                            const struct rk_member *member);

/* Checks the voters that the group would have. */
bool rk_majority_holds(const struct rk_majority *check,
                       const struct rk_raft_members *voters, char *why);
/* Checks the present voters, for check->absent stopping now. is_final: it never returns. */
bool rk_majority_survives_loss(const struct rk_majority *check, bool is_final, char *why);
/* Checks the voters that remain when all changes and the removal of check->absent are done.
 */
bool rk_majority_survives_removal(const struct rk_majority *check, char *why);
#endif
