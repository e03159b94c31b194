/* permissions.h - how long a node may act on its copy of the tokens and roles.
 *
 * The copy is part of group 0. It is confirmed as of the moment at which the node sent a
 * ReadIndex request, once it has every permission change up to the returned index. A
 * confirmation expires after RK_PERMISSIONS_TTL_MS. A member's confirmation also counts for
 * a node that has the same changes. The nodes' clocks need not agree. */
#ifndef RK_HOST_PERMISSIONS_H
#define RK_HOST_PERMISSIONS_H

#include "api/api.h"

struct rk_host;

enum {
    /* A revocation holds everywhere after 5 s. The rest is for requests in transit. */
    RK_PERMISSIONS_TTL_MS = 4000,
    RK_PERMISSIONS_RENEW_MS = 500, /* so that the TTL outlasts an election */
};

struct rk_permissions_status {
    uint64_t until_ms; /* boot time at which the confirmation expires; 0: there is none */
    bool has_asked;    /* this call sent a request, which the next flush carries */
    uint64_t index;    /* the copy has every change up to this index of group 0 */
    uint64_t members_index; /* and so has every member, by its last report */
    /* The rest is false until the confirmation has expired. */
    bool is_behind;   /* the leader responds, but the copy does not catch up */
    bool is_hopeless; /* no confirmation is to be expected soon */
    /* The node reaches no leader and has received no data since the expiry, so it may serve
     * stale reads. */
    bool is_isolated;
};

/* Renews the confirmation when it is due. Call it after each rk_host_process. A node that
 * never calls it sends nothing. */
struct rk_permissions_status rk_host_permissions_check(struct rk_host *host);
/* Whether a response shows only data that this node had before the expiry. */
bool rk_host_permissions_cover(const struct rk_host *host, const struct rk_reply *reply);
/* From this boot time on, the writes of this node's clients are not proposed or forwarded,
 * and wait for a later call of this function. Membership commands are exempt. 0: never. */
void rk_host_permissions_hold_writes(struct rk_host *host, uint64_t from_ms);
#endif
