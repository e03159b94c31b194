/* owners.h - inside core/state: who is charged for stored responses and sessions.
 *
 * These objects have no name that a quota could cover, so their records name the owner that
 * the leader put into the command. The sums are derived. */
#ifndef RK_STATE_OWNERS_H
#define RK_STATE_OWNERS_H

#include "api/holdings.h"
#include "state/kernel/object.h"

/* Exists while an object refers to it. */
struct rk_payer {
    struct rk_name_node name_node;
    uint64_t references;
    uint64_t bytes[RK_HOLDING_COUNT - RK_HOLDS_FIRST_OWNED];
    uint8_t name[];
};

/* The empty name stands for all that have no owner. RK_ENOMEM. RK_EPROTO: the name is too
 * long. */
RK_MUST_CHECK enum rk_status
rk_payer_retain(struct rk_payer **out, struct rk_machine *machine, struct rk_slice name);
void rk_payer_release(struct rk_machine *machine, struct rk_payer *owner);
void rk_payers_fini(struct rk_machine *machine);

/* The owner of what the entry creates. Empty before machine version 11. */
static inline struct rk_slice rk_apply_owner(const struct rk_machine *machine,
                                             const struct rk_apply *apply)
{
    return machine->version >= RK_RESOURCES_VERSION ? apply->command->owner
                                                    : RK_SLICE_EMPTY;
}

static inline struct rk_slice rk_payer_name(const struct rk_payer *owner)
{
    return owner->name_node.name;
}

/* Adds bytes, modulo 2^64. */
static inline void rk_payer_charge(struct rk_payer *owner, enum rk_holding kind,
                                   uint64_t bytes)
{
    owner->bytes[kind - RK_HOLDS_FIRST_OWNED] += bytes;
}

#endif
