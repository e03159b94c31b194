/* leases.h - keeps the safe time of lock handles right while requests change their grant.
 *
 * Handles with the same owner and resource share one grant in the cluster. A renewal or a
 * repeated acquire replaces the lease of that grant, and a release ends it. Such a request
 * may take effect as soon as it is sent, and in any order with other requests in flight.
 * So all affected handles are lowered before it is sent, and a response extends a handle
 * only by the shortest lease among the requests that may be applied after it. */
#ifndef RUKUN_LEASES_H
#define RUKUN_LEASES_H

#include "api/api.h"
#include "base/containers/list.h"
#include "call/call.h"

enum { RK_LEASE_BUCKETS = 1024 };

struct rk_call;
struct rk_lease_change;

/* Links a handle or a request to one pair of owner and resource. */
struct rk_lease_link {
    struct rk_list bucket;
    uint64_t key;
    struct rukun_lock *lock; /* exactly one of these two is set */
    struct rk_lease_change *change;
};

struct rk_leases { /* (lock) */
    struct rk_list buckets[RK_LEASE_BUCKETS];
    struct rk_list unresolved; /* requests that ended with an unknown outcome */
    uint64_t visit;            /* number of the latest walk over handles */
};

enum rk_lease_flags {
    RK_LEASE_IN_SESSION = 1, /* an acquire that gets its session when it is sent */
    RK_LEASE_COUNTED = 2,    /* a release of a hold that the cluster counted on its own */
};

void rk_leases_init(struct rk_leases *leases);
void rk_leases_fini(struct rk_leases *leases);

/* rk_call_new for a request that may change a grant. Other requests are allowed. */
enum rk_status rk_lease_call_new(struct rk_call **out, struct rukun_client *client,
                                 struct rk_request *request, uint64_t wait_ms,
                                 unsigned flags, rukun_error *err);
/* (lock) The call's outcome is known: it cannot be applied later. */
void rk_lease_call_resolved(struct rk_call *call);
/* (lock) The call is about to be sent again as a new request. */
void rk_lease_call_repeated(struct rk_call *call);
/* (lock) The call is being freed. */
void rk_lease_call_end(struct rk_call *call);

/* Allocates the links of a handle. RK_ENOMEM. */
enum rk_status rk_lease_prepare(struct rukun_lock *lock);
/* Whether a concurrent release by the same owner may end the grant of this acquire. */
bool rk_lease_is_being_released(const struct rk_call *call, uint64_t fence);
/* The call was granted the lock, under lock->fence: the handle is held from now on. */
void rk_lease_granted(struct rukun_lock *lock, const struct rk_call *call,
                      bool is_reentrant);
/* The call has started a lease of lease_ms: sets the safe time of the handle. */
void rk_lease_confirmed(struct rukun_lock *lock, const struct rk_call *call,
                        uint64_t lease_ms);
/* (lock) The handle no longer holds its grant. Allowed for one that never did. */
void rk_lease_forget(struct rukun_lock *lock);
/* Whether a handle holds the grant that this release request names. */
bool rk_lease_is_in_use(struct rukun_client *client, const struct rk_request *release);

/* The highest token among the held handles of this owner and resource, or 0. */
uint64_t rk_lease_held_fence(const struct rukun_lock *lock);
/* The grant that this release request names has a new token. A lost handle stays lost. */
void rk_lease_rename(struct rukun_client *client, const struct rk_request *release,
                     uint64_t fence);
/* The cluster has no grant with the token that this release request names. */
void rk_lease_revoke(struct rukun_client *client, const struct rk_request *release);
/* The grant of this handle may have a token that the client does not know. */
void rk_lease_doubt(struct rukun_lock *lock);

/* --- Safe time of a lock
 *
 * A request can take effect even if its response never arrives. The client therefore
 * lowers a lock's remaining time before it sends a request that could shorten it:
 *
 * - A shorter lease applies at once. While that request may still be applied, it also
 *   limits a longer extension.
 * - After a release or a session close, the lock no longer counts as held, unless an
 *   outer reentrant hold remains.
 * - After a resignation in favor of a candidate, the leadership is restored only if the
 *   outcome is `not_done`.
 *
 * This covers all of the client's handles with the same owner and resource, and
 * operations sent with `call`. It does not cover another client that uses the same owner
 * name.
 *
 * A lease within the margin for clock drift (docs/concepts/locks.md) is still returned,
 * and `check()` then fails at once. Without the permission `lock.renew`, a wait counts
 * against `max_hold`, because the SDK cannot learn when the grant began. */

#endif
