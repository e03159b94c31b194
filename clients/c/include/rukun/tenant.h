/* rukun/tenant.h - plans, pauses, and the messages of one tenant or ordering group.
 * Part of rukun.h, which is the one to include. */
#ifndef RUKUN_TENANT_H
#define RUKUN_TENANT_H

#include "../rukun.h"

#ifdef __cplusplus
extern "C" {
#endif

/* As a `tenant`, it keeps a follow-up, a submit or a next step from inheriting one, and
 * selects the keys of the messages that have none. No name is equal to it. */
#define RUKUN_NO_TENANT "\xff"

/* Stops the delivery of a whole topic for for_ms, which is at least 1. RUKUN_WAIT_FOREVER:
 * until it is resumed. Running jobs finish, and no pause shortens an earlier one. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_pause(rukun_client *client,
                                                          const char *topic,
                                                          uint64_t for_ms,
                                                          rukun_error *err);
/* Ends that pause, but not those of tenants and groups. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_resume(rukun_client *client,
                                                           const char *topic,
                                                           rukun_error *err);

/* --- selections */

typedef enum rukun_selector { RUKUN_BY_TENANT = 1, RUKUN_BY_GROUP = 2 } rukun_selector;

/* The messages of one tenant or one ordering group: {"mail", RUKUN_BY_TENANT, "acme"}.
 * A name that is NULL or empty is RUKUN_EINVAL. */
typedef struct rukun_selection {
    const char *topic;
    rukun_selector by;
    const char *name;
} rukun_selection;

/* Like rukun_queue_pause and rukun_queue_resume. */
RUKUN_API RUKUN_MUST_CHECK rukun_status
rukun_selection_pause(rukun_client *client, const rukun_selection *selection,
                      uint64_t for_ms, rukun_error *err);
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_selection_resume(
    rukun_client *client, const rukun_selection *selection, rukun_error *err);
/* Like rukun_queue_peek. A page can be short, but only the last one can be empty. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_selection_peek(
    rukun_list **out, rukun_client *client, const rukun_selection *selection,
    const rukun_peek_opts *opts, rukun_error *err);
/* Requeues the dead letters that exist now. to: any topic, or NULL for the one in which
 * each failed. RUKUN_EBUSY: the destination is full. *moved (may be NULL) is also set after
 * an error, to the number known to be moved. */
RUKUN_API RUKUN_MUST_CHECK rukun_status
rukun_selection_redrive(rukun_client *client, const rukun_selection *selection,
                        const char *to, uint64_t *moved, rukun_error *err);

typedef struct rukun_remove_opts {
    uint32_t struct_size;
    rukun_message_state state; /* delete only the messages in this state */
    int dead;                  /* 1: delete from the topic's dead-letter queue instead */
    const rukun_member *later; /* set by _init: what follows, for older libraries */
    int finished; /* 1: delete the records and results of a tenant's ended jobs instead */
} rukun_remove_opts;

static inline void rukun_remove_opts_init(rukun_remove_opts *opts)
{
    static const rukun_member later[] = {
        {"finished", offsetof(rukun_remove_opts, finished)},
        {NULL, 0},
    };
    if (opts == NULL) return;
    memset(opts, 0, sizeof(*opts));
    opts->struct_size = (uint32_t)sizeof(*opts);
    opts->later = later;
}

/* Deletes the messages that exist now, as rukun_queue_cancel does. *removed (may be NULL)
 * is also set after an error, to the number known to be deleted. */
RUKUN_API RUKUN_MUST_CHECK rukun_status
rukun_selection_remove(rukun_client *client, const rukun_selection *selection,
                       const rukun_remove_opts *opts, uint64_t *removed, rukun_error *err);

/* --- tenants */

/* For a limit that is 0, the topic's default for tenants applies. */
typedef struct rukun_plan_opts {
    uint32_t struct_size;
    uint64_t in_flight_max;
    uint64_t rate_max;         /* deliveries per rate_period_ms */
    uint64_t rate_period_ms;   /* 1000 to 86400000; 0: 1000 */
    const rukun_member *later; /* set by _init: what follows, for older libraries */
} rukun_plan_opts;

static inline void rukun_plan_opts_init(rukun_plan_opts *opts)
{
    if (opts == NULL) return;
    memset(opts, 0, sizeof(*opts));
    opts->struct_size = (uint32_t)sizeof(*opts);
}

/* Replaces the tenant's whole plan. RUKUN_EINVAL: opts has no limit. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_tenant_set_plan(rukun_client *client,
                                                              const char *topic,
                                                              const char *tenant,
                                                              const rukun_plan_opts *opts,
                                                              rukun_error *err);
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_tenant_remove_plan(rukun_client *client,
                                                                 const char *topic,
                                                                 const char *tenant,
                                                                 rukun_error *err);
/* Like rukun_queue_tenants, for one tenant. The list is empty if it has no messages. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_tenant_counts(rukun_list **out,
                                                            rukun_client *client,
                                                            const char *topic,
                                                            const char *tenant,
                                                            rukun_error *err);

/* Like rukun_queue_status_by_key and rukun_queue_cancel_by_key, for a key of this tenant,
 * which may be RUKUN_NO_TENANT. */
RUKUN_API RUKUN_MUST_CHECK rukun_status
rukun_tenant_status_by_key(rukun_list **out, rukun_client *client, const char *topic,
                           const char *tenant, const char *key, rukun_error *err);
RUKUN_API RUKUN_MUST_CHECK rukun_status
rukun_tenant_cancel_by_key(rukun_client *client, const char *topic, const char *tenant,
                           const char *key, int *deleted, rukun_error *err);

/* --- listings */

typedef struct rukun_control {
    const char *tenant; /* one of these two is NULL */
    const char *group;
    uint64_t in_flight_max, rate_max, rate_period_ms; /* of the plan; 0: not set */
    int paused;
    uint64_t resume_at_ms; /* 0: the pause has no end */
} rukun_control;

/* The paused groups of a topic, and then its tenants with a plan or a pause. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_controls(rukun_list **out,
                                                             rukun_client *client,
                                                             const char *topic,
                                                             const rukun_list_opts *opts,
                                                             rukun_error *err);
RUKUN_API const rukun_control *rukun_list_control(const rukun_list *list, size_t index);

/* The members from message_id to tenant describe the group's first message. */
typedef struct rukun_blocked_group {
    const char *group;
    const char *message_id;
    const char *state;  /* "in_flight", "paused" or "delayed" */
    const char *reason; /* of its last failure, or NULL */
    const char *tenant;
    uint64_t messages; /* in the group, counted up to 1000 */
} rukun_blocked_group;

/* The ordering groups whose first message cannot be delivered now, oldest first. A page can
 * be short, but only the last one can be empty. */
RUKUN_API RUKUN_MUST_CHECK rukun_status
rukun_queue_blocked_groups(rukun_list **out, rukun_client *client, const char *topic,
                           const rukun_list_opts *opts, rukun_error *err);
RUKUN_API const rukun_blocked_group *rukun_list_blocked_group(const rukun_list *list,
                                                              size_t index);

#ifdef __cplusplus
}
#endif
#endif
