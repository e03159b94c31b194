/* write.h - a request that adds data under a quota.
 *
 * costs.c estimates its net growth under each quota, and claims.c puts that to rk_admit.
 * Before a write is rejected, lookups.c asks the engine for facts that could change the
 * verdict. admission.c holds, passes and rejects writes. */
#ifndef RK_BROKER_QUOTAS_WRITE_H
#define RK_BROKER_QUOTAS_WRITE_H

#include "policy/admission.h"
#include "broker/quotas/quotas.h"

enum { RK_QUOTA_STEPS_MAX = 256 }; /* writes of one quota that a tick decides or looks up */

enum lookup { LOOKUP_NONE, LOOKUP_RUNNING, LOOKUP_DONE };

struct charge {
    struct rk_quota_state *quota;
    struct rk_amount cost;
    /* Of a publish or a delivery: how often each message counts. */
    uint32_t stored_copies, waiting_copies;
    bool is_move; /* the data comes from a topic under the same quota */
};

struct write {
    struct rk_map_node node;
    struct rk_list link; /* in the first quota's `held`, or in module->settling */
    struct rk_quotas_module *module;
    uint64_t number;
    enum rk_op op;
    enum rk_quota_area area;
    uint64_t epoch;  /* of the module, when the write arrived */
    uint64_t due_ms; /* its deadline while it is held; then when it counts as settled */
    bool is_held, is_admitted;
    bool uses_reserve; /* the request has use_reserve */
    struct charge *charges;
    uint32_t charge_count, charge_capacity;
    struct rk_amount one_copy; /* of a publish or a delivery, as if it waited */
    uint32_t id_at;            /* the ID of an ack that is being looked up */
    struct rk_amount acked;    /* of an ack: its message, which the charges omit */
    uint64_t set_bytes;        /* likewise: the size of its job set, or 0 */

    /* Only of a write that was held. */
    struct rk_request *request;
    struct rk_buf bytes;
    struct rk_arena arena;
    enum lookup lookup;
    uint64_t lookup_id;
    struct rk_slice topic; /* whose outboxes get the write's waiting messages */
    bool knows_outboxes;
    struct rk_amount outboxes;        /* of that topic, at the lookup */
    struct rk_amount admitted_before; /* by the first quota, and applied before it */
    bool feeds_drained_topic;         /* a delivery from under a quota to such a topic */
    bool feeds_drained_set;     /* it may use the reserve for a job set on such a topic */
    bool is_last;               /* that delivery was therefore cut to one message */
    uint32_t drained_count;     /* of an ack's first follow-ups, whose topics are drained */
    struct rk_reply *rejection; /* of a delivery, unless it starts with duplicates */
};

/* costs.c */

/* Sets the area and the charges of a write. False: no memory. */
typedef bool rk_write_charger(struct write *write, const struct rk_request *request);
/* NULL: no quota applies to the request, or it is an ack. */
rk_write_charger *rk_write_charger_of(const struct rk_request *request);
/* The same for a held ack, whose message in write->topic counts `freed_bytes`. */
bool rk_write_charge_ack(struct write *write, uint64_t freed_bytes, bool is_member);
/* Whether it is an ack with follow-ups, or with a result that can exceed its message. A job
 * set keeps that result. */
bool rk_ack_may_grow(const struct rk_request *request);
/* Charges a held delivery for its first `count` messages only. */
void rk_write_charge_first(struct write *write, uint32_t count);
/* Charges a held cache write anew, given what a read has found for each of its keys. */
void rk_write_charge_replacing(struct write *write, const struct rk_entry_out *old);
/* Whether a quota with limits covers the topic. */
bool rk_quotas_cover(const struct rk_quotas_module *module, struct rk_slice topic);

/* claims.c */

/* Asks for the measurements that it needs. *worst is the charge that decided. */
enum rk_verdict rk_write_judge(const struct write *write, const struct charge **worst);
/* Whether the write fits the last measurements. */
bool rk_write_fits(const struct write *write);
/* Whether other writes may have changed the write's standing since its lookup. */
bool rk_write_is_outdated(const struct write *write);
/* The errors for a write that a charge does not fit, and for one that ran out of time. */
void rk_write_rejection(struct rk_reply *out, const struct write *write,
                        const struct charge *charge);
void rk_write_timeout(struct rk_reply *out, const struct write *write);

/* lookups.c */

/* Starts a lookup for the first held writes, because they will probably all need one. */
void rk_quota_look_up_held(struct rk_quota_state *quota);
#endif
