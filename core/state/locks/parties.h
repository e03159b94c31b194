/* parties.h - inside core/state: owners that are one in the search for deadlocks.
 *
 * Each lock that a thread takes has an owner of its own, so that all exclude each other.
 * Who waits is the thread: it gives nothing back until it goes on. Its name stands in those
 * of its owners: "client/id.t3-17" belongs to "client/id.t3", which owns what that thread
 * holds re-entrantly. Since machine version 4. */
#ifndef RK_STATE_PARTIES_H
#define RK_STATE_PARTIES_H

#include "state/locks/locks.h"

struct rk_party {
    struct rk_map_node node;
    struct rk_list owners;
    uint8_t name[]; /* scope, then the name of the thread */
};

/* An owner that is new. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_party_join(struct rk_machine *machine,
                                           struct rk_owner *owner);
void rk_party_leave(struct rk_machine *machine, struct rk_owner *owner);
/* The version is raised: those who are there come together. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_parties_begin(struct rk_machine *machine);
void rk_parties_free(struct rk_locks *locks);

static inline bool rk_owner_is_one(const struct rk_owner *a, const struct rk_owner *b)
{
    return a == b || (a->party != NULL && a->party == b->party);
}
/* The one that stands for all. */
static inline struct rk_owner *rk_owner_first(struct rk_owner *owner)
{
    return owner->party == NULL
               ? owner
               : RK_CONTAINER(owner->party->owners.next, struct rk_owner, party_link);
}
/* The next of the party, or NULL. */
static inline struct rk_owner *rk_owner_next(const struct rk_owner *owner)
{
    return owner->party == NULL || owner->party_link.next == &owner->party->owners
               ? NULL
               : RK_CONTAINER(owner->party_link.next, struct rk_owner, party_link);
}
#endif
