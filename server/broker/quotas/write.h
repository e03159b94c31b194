/* write.h - a request that adds data under a quota. Shared by admission.c and costs.c. */
#ifndef RK_BROKER_QUOTAS_WRITE_H
#define RK_BROKER_QUOTAS_WRITE_H

#include "broker/quotas/quotas.h"

enum { RK_QUOTA_STEPS_MAX = 256 }; /* writes of one quota that a tick decides or looks up */

enum lookup { LOOKUP_NONE, LOOKUP_RUNNING, LOOKUP_DONE };

struct charge {
    struct rk_quota_state *quota;
    struct rk_amount cost;
};

struct write {
    struct rk_map_node node;
    struct rk_list link; /* in the first quota's `held`, or in module->settling */
    struct rk_quotas_module *module;
    uint64_t number;
    enum rk_quota_area area;
    uint64_t epoch;  /* of the module, when the write arrived */
    uint64_t due_ms; /* its deadline while it is held; then when it counts as settled */
    bool is_held, is_admitted;
    bool uses_reserve; /* it is judged against a multiple of the limits */
    struct charge *charges;
    uint32_t charge_count, charge_capacity;

    /* Only of a write that was held. */
    struct rk_request *request;
    struct rk_buf bytes;
    struct rk_arena arena;
    enum lookup lookup;
    uint64_t lookup_id;
    bool may_be_deadlocked; /* a delivery from under a quota to a drained topic */
};

/* Sets the area and the charges of a write. False: no memory. */
typedef bool rk_write_charger(struct write *write, const struct rk_request *request);
/* NULL: no quota applies to the request. */
rk_write_charger *rk_write_charger_of(const struct rk_request *request);
struct rk_amount rk_quota_message_cost(const struct rk_message_in *message);
/* Cuts a held delivery to its first `count` messages. */
void rk_write_cut(struct write *write, uint32_t count);
/* Starts a lookup for the first held writes, because they will probably all need one. */
void rk_quota_look_up_held(struct rk_quota_state *quota);
#endif
