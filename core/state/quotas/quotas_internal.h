/* quotas_internal.h - inside core/state: the table of quotas and the count of usage. */
#ifndef RK_STATE_QUOTAS_INTERNAL_H
#define RK_STATE_QUOTAS_INTERNAL_H

#include "state/kernel/object.h"
#include "state/quotas.h"

struct rk_quota {
    struct rk_object object; /* first */
    struct rk_name_node order;
    uint64_t bytes_max, objects_max;
    uint8_t prefix[];
};

struct rk_quotas {
    struct rk_names by_prefix;
    uint32_t count;
    uint64_t revision;
    struct rk_quota_rules counted; /* the prefixes of the meter's accounts */
};

/* RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_quota_rules_copy(struct rk_quota_rules *out,
                                                 const struct rk_quota_rules *rules);
void rk_quotas_fini(struct rk_machine *machine);

extern const struct rk_op_handler rk_quota_handlers[], rk_usage_handlers[];
extern const struct rk_object_class rk_quota_classes[];
#endif
