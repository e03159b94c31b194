/* flow.h - inside core/state: fairness between tenants, and limits on delivery.
 *
 * A topic has a struct rk_flow only while it has limits, named tenants or a used bucket.
 * Each tenant then has its own ready messages. Within a priority, the tenant that was
 * served least recently is next, and a new tenant starts last. A tenant that has reached a
 * limit is not scheduled, so a consume never looks at it.
 *
 * Records hold the turns and the token buckets. The schedule is derived from them. */
#ifndef RK_STATE_FLOW_H
#define RK_STATE_FLOW_H

#include "state/queues/queues.h"
#include "state/queues/tenants/controls.h"

enum {
    RK_FLOW_BYTES = 512, /* logical bytes */
    RK_TENANT_BYTES = 640,
};

struct rk_flow {
    /* First. Its timer expires when the bucket has a token again, or when the flow is no
     * longer needed. */
    struct rk_object object;
    /* The flow's record holds the topic's limits on delivery, so the flow is touched
     * before they change. */
    struct rk_topic *topic;
    struct rk_bucket bucket;
    uint64_t turn; /* the last one given to a tenant */

    /* Derived. */
    struct rk_map by_name;
    struct rk_list tenants; /* in creation order */
    uint64_t named_count;   /* tenants with a name */
    uint64_t active_count;  /* of these, the ones with messages */
    uint64_t offered;       /* the sum over the scheduled tenants */
    /* The schedule. A tenant that was just served goes to the end of a list in O(1). The
     * heap is for tenants that return with an earlier turn. */
    struct rk_list waiting[RK_PRIORITY_COUNT];
    struct rk_heap returned;
    struct rk_heap by_size; /* the tenants with messages: most first, then by name */
};

/* Exists while it has messages or its bucket is not full. The messages without a tenant
 * have one with an empty name. */
struct rk_tenant {
    struct rk_object object; /* first; its timer follows the bucket */
    struct rk_flow *flow;
    uint64_t turns[RK_PRIORITY_COUNT]; /* when it was last served, or else started */
    struct rk_bucket bucket;
    bool is_throttled; /* the bucket was empty, and the timer has not expired since */

    /* Derived. */
    struct rk_map_node node;
    struct rk_list link;
    struct rk_control *control; /* or NULL; see rk_tenant_control */
    uint64_t purged_order;      /* if the topic's differs, everything below is outdated */
    struct rk_list waiting_link;
    struct rk_heap_node waiting_node;
    struct rk_heap_node size_node;
    uint8_t priority; /* at which it is scheduled */
    uint64_t offered; /* messages that it may deliver at once; 0: it is not scheduled */
    uint64_t state_counts[3];
    uint64_t bytes;
    uint64_t ranked_count;   /* its messages, as by_size knows them */
    struct rk_tree messages; /* RK_INDEX_TENANT */
    uint64_t cold_count;     /* the rest of its messages, if it has a name */
    /* Its own, or the topic's if it has no name. A topic with a backlog therefore gets its
     * first tenant in O(1). */
    struct rk_ready *ready;
    struct rk_ready own_ready;
    uint8_t name[];
};

/* Its plan and its pause. NULL: it has neither, or `tenant` is NULL. */
static inline const struct rk_control *rk_tenant_control(const struct rk_tenant *tenant)
{
    const struct rk_control *control = tenant != NULL ? tenant->control : NULL;
    return control != NULL && !rk_control_is_dropped(control, tenant->flow->topic) ? control
                                                                                   : NULL;
}

static inline bool rk_tenant_is_paused(const struct rk_tenant *tenant)
{
    return rk_tenant_control(tenant) != NULL && tenant->control->is_paused;
}

/* Those of its plan, or else the topic's defaults. */
static inline struct rk_limits rk_tenant_limits(const struct rk_tenant *tenant)
{
    const struct rk_topic_settings *settings = &tenant->flow->topic->settings;
    const struct rk_control *control = rk_tenant_control(tenant);
    struct rk_limits limits = {
        settings->tenant_in_flight_max,
        {settings->tenant_rate_max, settings->tenant_rate_period_ms}};
    if (control == NULL) return limits;
    if (control->plan.in_flight_max != 0)
        limits.in_flight_max = control->plan.in_flight_max;
    if (control->plan.rate.max != 0) limits.rate = control->plan.rate;
    return limits;
}

/* Every function here that returns a status can fail with RK_ENOMEM. */

/* --- flow.c: limits and the schedule */

bool rk_flow_has_limits(const struct rk_topic *topic);
/* Changes the settings of a touched topic. O(tenants) if a tenant limit changes. */
RK_MUST_CHECK enum rk_status rk_topic_configure(struct rk_machine *machine,
                                                struct rk_topic *topic,
                                                const struct rk_topic_settings *next);
/* The deliveries that the limits of the whole topic allow at `now`. */
uint64_t rk_flow_headroom(const struct rk_flow *flow, uint64_t now);
/* A number of messages that can be delivered at `now`. It is 0 only if none can. */
uint64_t rk_flow_allowance(const struct rk_flow *flow, uint64_t now);
/* The first message of the tenant that is next, or none. Ignores the topic's limits. */
struct rk_ref rk_flow_next(const struct rk_flow *flow);
/* Ends the turn of the message's tenant and takes the tokens for one delivery. Call it
 * before the message is moved in flight. */
RK_MUST_CHECK enum rk_status rk_flow_charge(struct rk_machine *machine,
                                            const struct rk_message *message);
/* Gives a tenant, which may be NULL, one delivery of its rate back. */
RK_MUST_CHECK enum rk_status rk_tenant_refund(struct rk_machine *machine,
                                              struct rk_tenant *tenant);
/* Whether the limits on messages in flight allow this one in addition. */
bool rk_flow_admits(const struct rk_message *message);
/* The name of the limit of its own that stops the tenant's deliveries, or NULL. */
const char *rk_tenant_limit_reached(const struct rk_tenant *tenant);
/* Empties the schedule in O(1), after the topic was purged. */
void rk_flow_purge(struct rk_flow *flow);
/* Updates the place of a tenant in the schedule and in by_size, after any change to it. */
void rk_tenant_schedule(struct rk_tenant *tenant);
void rk_tenant_unschedule(struct rk_tenant *tenant);
/* The same after a change to its limits or its pause. */
RK_MUST_CHECK enum rk_status rk_tenant_reconsider(struct rk_machine *machine,
                                                  struct rk_tenant *tenant);
enum rk_status rk_flow_due(struct rk_machine *machine, struct rk_apply *apply,
                           struct rk_object *object);
enum rk_status rk_tenant_due(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_object *object);
bool rk_tenant_is_before(const struct rk_heap_node *a, const struct rk_heap_node *b);

/* --- flow_tenants.c: creation, removal and records */

/* Creates the flow of a topic if it has none. */
RK_MUST_CHECK enum rk_status rk_flow_ensure(struct rk_machine *machine,
                                            struct rk_topic *topic);
/* Removes the flow of a topic if it is not needed, now or when its buckets are full. */
RK_MUST_CHECK enum rk_status rk_flow_release(struct rk_machine *machine,
                                             struct rk_topic *topic);
/* For queue.drop, after the purge: resets the settings and removes one step of tenants. */
RK_MUST_CHECK enum rk_status rk_topic_reset(struct rk_machine *machine,
                                            struct rk_topic *topic);
/* Removes a further step of them, and sets *has_more if some are left. */
RK_MUST_CHECK enum rk_status rk_tenants_sweep(struct rk_machine *machine,
                                              struct rk_topic *topic, bool *has_more);
/* The tenant with that name, up to date. NULL if there is none, or no flow. */
struct rk_tenant *rk_tenant_find(const struct rk_topic *topic, struct rk_slice name);
/* Resets a tenant whose messages were purged. */
void rk_tenant_refresh(struct rk_tenant *tenant);
/* The tenant for one more message of the topic. RK_EPROTO: a restore has no record of it.
 */
RK_MUST_CHECK enum rk_status rk_tenant_join(struct rk_tenant **out,
                                            struct rk_machine *machine,
                                            struct rk_topic *topic, struct rk_slice name);
/* If the tenant has no messages, removes it now or when its bucket is full. The flow may be
 * removed with it. */
RK_MUST_CHECK enum rk_status rk_tenant_release(struct rk_machine *machine,
                                               struct rk_tenant *tenant);
/* For a migration: sets the bucket of the tenant `name`, or with NULL that of the topic. */
RK_MUST_CHECK enum rk_status rk_flow_fill_bucket(struct rk_machine *machine,
                                                 struct rk_topic *topic,
                                                 const struct rk_slice *name,
                                                 struct rk_bucket bucket);
static inline uint64_t rk_tenant_message_count(const struct rk_tenant *tenant)
{
    return tenant->state_counts[0] + tenant->state_counts[1] + tenant->state_counts[2];
}

/* --- flow_read.c */

bool rk_tenant_is_larger(const struct rk_heap_node *a, const struct rk_heap_node *b);
/* Updates the place of a tenant in by_size. */
void rk_tenant_rank(struct rk_tenant *tenant);

enum rk_status rk_queue_tenants(struct rk_machine *machine,
                                const struct rk_request *request, uint64_t now,
                                struct rk_arena *arena, struct rk_reply *reply);

extern const struct rk_object_class rk_flow_classes[];
#endif
