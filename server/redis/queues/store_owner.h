/* store_owner.h - whether a cluster may use the data that rukun:meta describes. */
#ifndef RK_REDIS_STORE_OWNER_H
#define RK_REDIS_STORE_OWNER_H

#include "redis/client/redis.h"

/* `owner` is the field `cluster` of rukun:meta, and `cluster` is the ID of this node's
 * cluster. False: the data is not to be used, and `reason` says why. */
bool rk_store_owner_check(char reason[RK_REDIS_TEXT_MAX], struct rk_slice owner,
                          const char *cluster);
#endif
