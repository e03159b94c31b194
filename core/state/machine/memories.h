/* memories.h - inside core/state: what is only remembered gives way before anybody is
 * refused for want of memory. */
#ifndef RK_STATE_MEMORIES_H
#define RK_STATE_MEMORIES_H

#include "state/kernel/object.h"

/* RK_OP_EVICT without names of caches: ended jobs go first, then fences and answers under
 * keys that nobody used for ten minutes; of each the oldest. */
RK_MUST_CHECK enum rk_status rk_memories_give(struct rk_machine *machine,
                                              struct rk_apply *apply);
/* There is something to go. */
bool rk_memories_can_give(const struct rk_machine *machine);
#endif
