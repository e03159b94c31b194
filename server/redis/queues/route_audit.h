/* route_audit.h - reads which routes Redis has, so that group 0 can overrule them.
 *
 * Redis ignores routes that are older than its own. After a restore of all volumes, it can
 * have routes from the abandoned history, which are newer than those of group 0 or unknown
 * to it. The audit visits the topics that group 0 lists, and then those of the topic index.
 * Its first round is fast, and later ones run slowly in the background. Loop thread only.
 */
#ifndef RK_REDIS_ROUTE_AUDIT_H
#define RK_REDIS_ROUTE_AUDIT_H

#include "redis/queues/store.h"

struct rk_route_audit;

/* Called from the loop. Slices are lent. */
struct rk_route_audit_io {
    void *context;
    /* Whether this node is to run the audit now. */
    bool (*is_active)(void *context);
    /* The first topic with an entry in group 0 after that name. Empty: there is none. */
    struct rk_slice (*next_listed)(void *context, struct rk_slice after);
    /* The time of group 0 in ms, from which it derives versions. */
    uint64_t (*time_ms)(void *context);
    /* Redis has this version for the topic. `has_routes` is false if they were removed. */
    void (*found)(void *context, struct rk_slice topic, uint64_t version, bool has_routes);
};

/* RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_route_audit_new(struct rk_route_audit **out,
                                                struct rk_store *store,
                                                const struct rk_route_audit_io *io);
/* Call it after rk_store_free, which ends its requests. NULL is fine. */
void rk_route_audit_free(struct rk_route_audit *audit);

/* --- Routes from another history
 *
 * After a restore of all volumes, Redis can have routes that group 0 did not issue. The
 * holder of the lock store therefore audits `routes_version` in each topic's `:info`,
 * and overrules them (docs/internals/decisions/redis.md). */

#endif
