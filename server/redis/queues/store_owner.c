#include "redis/queues/store_owner.h"

#include "redis/queues/store.h"

#include <stdio.h>

enum { SHOWN_MAX = 64 }; /* bytes of an ID in a message */

bool rk_store_owner_check(char reason[RK_REDIS_TEXT_MAX], struct rk_slice owner,
                          const char *cluster)
{
    if (rk_slice_is_equal(owner, rk_slice_of_string(cluster))) return true;
    if (owner.size == 0) owner = RK_SLICE_LITERAL("?");
    if (rk_slice_is_equal(owner, RK_SLICE_LITERAL(RK_STORE_UNFINISHED)))
        (void)snprintf(
            reason, RK_REDIS_TEXT_MAX,
            "Redis contains data from a migration that is in progress or incomplete");
    else
        (void)snprintf(reason, RK_REDIS_TEXT_MAX,
                       "Redis contains the data of cluster %.*s, but this is cluster %.*s; "
                       "use another prefix or database",
                       owner.size < SHOWN_MAX ? (int)owner.size : SHOWN_MAX,
                       (const char *)owner.data, SHOWN_MAX, cluster);
    return false;
}
