/* memories.h - eviction under memory pressure, across subsystems. */
#ifndef RK_STATE_MEMORIES_H
#define RK_STATE_MEMORIES_H

#include "state/kernel/object.h"

/* RK_OP_EVICT. Evicts from the named caches. Without names it removes the oldest finished
 * jobs, then fencing token and idempotency records that were unused for ten minutes. */
enum rk_status rk_memories_evict(struct rk_machine *machine, struct rk_apply *apply);
#endif
