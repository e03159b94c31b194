/* controls.h - inside core/state: the plans and pauses of a topic.
 *
 * A control holds the plan and the pause of one tenant, or the pause of one ordering group.
 * It exists while it has either, whether or not it has messages. A pause of the whole topic
 * is a flag of the topic, and has a control with an empty name only if it has an end.
 *
 * A paused tenant is not scheduled, and the first message of a paused group is not among
 * the ready ones, so a consume looks at neither. */
#ifndef RK_STATE_CONTROLS_H
#define RK_STATE_CONTROLS_H

#include "api/contracts/selection.h"
#include "state/queues/queues.h"
#include "state/queues/tenants/bucket.h"

/* 0 stands for no limit, and in a plan for the topic's default. */
struct rk_limits {
    uint64_t in_flight_max;
    struct rk_rate rate;
};

struct rk_control {
    struct rk_object object; /* first; its timer ends the pause */
    uint64_t topic_id;
    struct rk_limits plan;
    bool is_paused;

    /* Derived. The key is the tenant's name, or a NUL and the group's digest. */
    uint8_t group_key[1 + sizeof(struct rk_digest)];
    struct rk_map_node node;
    struct rk_name_node name_node;
    struct rk_list link;
    uint8_t name[]; /* see rk_control_name */
};

/* Derived. A topic has it while it has controls. */
struct rk_controls {
    struct rk_map by_key;
    struct rk_list all; /* in creation order, so the dropped ones come first */
    /* These leave out the dropped ones, and that of the whole topic. */
    struct rk_names names;
    uint64_t plan_count, pause_count;
    uint64_t group_count;
};

/* Its topic was dropped, and it is not removed yet. */
static inline bool rk_control_is_dropped(const struct rk_control *control,
                                         const struct rk_topic *topic)
{
    return control->object.id <= topic->dropped;
}

/* These return NULL if there is none. */
struct rk_control *rk_control_find(const struct rk_topic *topic, struct rk_slice name);
struct rk_control *rk_control_of_tenant(const struct rk_topic *topic,
                                        struct rk_slice tenant);
struct rk_control *rk_control_of_group(const struct rk_topic *topic,
                                       struct rk_digest digest);

static inline bool rk_group_is_paused(const struct rk_topic *topic, struct rk_digest digest)
{
    return topic->controls != NULL && topic->controls->group_count != 0 &&
           rk_control_of_group(topic, digest) != NULL;
}

/* The group time at which its pause ends. 0: it has no end, or `control` is NULL. */
static inline uint64_t rk_control_resume_at(const struct rk_control *control)
{
    return control != NULL && rk_timer_is_armed(&control->object)
               ? control->object.timer.duration_ms
               : 0;
}

struct rk_control_state {
    struct rk_limits plan;
    bool is_paused;
    uint64_t resume_at; /* group time; 0: the pause has no end */
};

struct rk_control_state rk_control_state_of(const struct rk_topic *topic,
                                            struct rk_slice name);
/* For stored data: whether a control of that name can have that state. */
bool rk_control_is_valid(struct rk_slice name, const struct rk_control_state *state);

/* The functions below need a touched topic, and can fail with RK_ENOMEM. */

/* Creates, changes or removes a control, and updates what is deliverable. apply may be
 * NULL: no events. */
RK_MUST_CHECK enum rk_status rk_control_set(struct rk_machine *machine,
                                            struct rk_apply *apply, struct rk_topic *topic,
                                            struct rk_slice name,
                                            struct rk_control_state state);
/* For queue.drop, after topic->dropped is set: ends all controls in O(1). */
void rk_controls_drop(struct rk_topic *topic);
/* Removes a step of those, and sets *has_more if some are left. */
RK_MUST_CHECK enum rk_status rk_controls_sweep(struct rk_machine *machine,
                                               struct rk_topic *topic, bool *has_more);
void rk_controls_free(struct rk_controls *controls); /* may be NULL */

enum rk_status rk_queue_controls(struct rk_machine *machine,
                                 const struct rk_request *request, uint64_t now,
                                 struct rk_arena *arena, struct rk_reply *reply);

extern const struct rk_object_class rk_control_classes[];
#endif
