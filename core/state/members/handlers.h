/* handlers.h - the operations that change the member table of state/members.h. */
#ifndef RK_STATE_MEMBERS_HANDLERS_H
#define RK_STATE_MEMBERS_HANDLERS_H

#include "state/kernel/object.h"

extern const struct rk_op_handler rk_member_handlers[];
#endif
