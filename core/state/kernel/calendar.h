/* calendar.h - the corrections of the calendar, inside core/state. */
#ifndef RK_STATE_KERNEL_CALENDAR_H
#define RK_STATE_KERNEL_CALENDAR_H

#include "state/calendar.h"
#include "state/kernel/object.h"

extern const struct rk_object_class rk_calendar_classes[];

/* RK_OP_CALENDAR. It visits every object, which is acceptable because clocks seldom jump.
 */
RK_MUST_CHECK enum rk_status rk_calendar_apply(struct rk_machine *machine,
                                               struct rk_apply *apply);
#endif
