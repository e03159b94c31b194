/* reissue.h - follows a grant when the cluster gives it a new fencing token.
 *
 * Handles with the same owner and resource share one grant, and an upgrade changes its
 * token. A higher token alone does not show that: the grant may have been revoked, and
 * replaced by a new one. An acquire therefore names the token of the grant that it means,
 * and the cluster rejects it if that grant has ended. If it succeeds, all handles with the
 * old token get the new one.
 *
 * A release that is sent meanwhile can reach the cluster after the change, and is then
 * rejected. It is sent again with the new token. */
#ifndef RUKUN_REISSUE_H
#define RUKUN_REISSUE_H

#include "lock/locks.h"

/* The call is an acquire by the owner of `lock` that names the token. RK_ENOMEM. */
enum rk_status rk_reissue_expect(struct rk_call *call, const struct rukun_lock *lock,
                                 uint64_t fence);
/* The call releases a hold of `lock` that the cluster has counted. */
void rk_reissue_follow(struct rk_call *call, const struct rukun_lock *lock, uint64_t fence);
/* Undoes either of these. Allowed for any call. */
void rk_reissue_forget(struct rk_call *call);

/* (io) The response of any call has arrived. */
void rk_reissue_responded(struct rk_call *call);
/* (io) An acquire was granted with this token, although its response did not arrive. */
void rk_reissue_granted(struct rk_call *call, uint64_t fence);
#endif
