/* meter.h - sums of the objects' logical bytes by account, for quotas. Not replicated.
 *
 * A cursor assigns the objects to accounts in creation order, a few at a time. The kernel
 * then keeps the sums up to date when an assigned object changes its size or is removed. */
#ifndef RK_STATE_METER_H
#define RK_STATE_METER_H

#include "state/kernel/object.h"

/* Starts again with empty accounts 1 to count - 1. An object in account 0 is not counted.
 * A count of 0 turns the meter off. RK_ENOMEM: it is off. */
RK_MUST_CHECK enum rk_status rk_meter_reset(struct rk_machine *machine, uint32_t count,
                                            rk_meter_assign assign);
/* Assigns up to `steps` more objects. True: all are assigned. */
bool rk_meter_advance(struct rk_machine *machine, uint32_t steps);
/* Call it when the object belongs to another name than before. */
void rk_meter_reassign(struct rk_machine *machine, struct rk_object *object);

static inline bool rk_meter_has(const struct rk_meter *meter,
                                const struct rk_object *object)
{
    return meter->accounts != NULL && object->place <= meter->last_place;
}

/* Call it when the `usage` of an object's class has decreased by `amount`. */
void rk_meter_subtract(struct rk_machine *machine, const struct rk_object *object,
                       struct rk_account amount);
/* For the kernel, before it unlinks an object that the meter has. */
void rk_meter_leave(struct rk_machine *machine, struct rk_object *object);
#endif
