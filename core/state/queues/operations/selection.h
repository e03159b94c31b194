/* selection.h - inside core/state: the messages of one tenant or one ordering group.
 *
 * api/contracts/selection.h has the rules. A group has an index. A tenant has one of its
 * hot messages, and its cold ones are found in the lanes of the runs, which needs no page.
 */
#ifndef RK_STATE_SELECTION_H
#define RK_STATE_SELECTION_H

#include "api/contracts/selection.h"
#include "state/queues/cold/cold.h"

struct rk_selection {
    const struct rk_machine *machine;
    const struct rk_request *request; /* its selector and `state` apply, if it has them */
    struct rk_digest digest;          /* of its group */
    struct rk_selection_position position;
    uint32_t looks_left;
    /* Returns the next message that can match, with no match before it. NULL: any can. */
    struct rk_ref (*find)(struct rk_selection *selection, struct rk_stretch *stretch,
                          const struct rk_topic *topic);
};

/* Starts where the request's `after` says, or else with all that the topics have now. Each
 * topic may be NULL. */
void rk_selection_begin(struct rk_selection *out, const struct rk_machine *machine,
                        const struct rk_request *request, const struct rk_topic *first,
                        const struct rk_topic *second);
/* Advances stretch `at` to just before its next match, and returns that. None: the stretch
 * has ended, or the request has examined enough. */
struct rk_ref rk_selection_next(struct rk_selection *selection, uint32_t at,
                                const struct rk_topic *topic, enum rk_walk_scope scope);
/* For `find`, which has searched the indexes in memory: returns `found` or an earlier cold
 * message that passes the filter. A long search stops at some other message. */
struct rk_ref rk_selection_search_cold(struct rk_selection *selection,
                                       struct rk_stretch *stretch,
                                       const struct rk_topic *topic, struct rk_ref found,
                                       struct rk_cold_filter filter);
void rk_selection_spend(struct rk_selection *selection, uint64_t looks);
/* Advances stretch `at` past the message with that order. */
void rk_selection_pass(struct rk_selection *selection, uint32_t at, uint64_t order);
/* Sets the response's `after`, unless both stretches have ended. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_selection_end(const struct rk_selection *selection,
                                              struct rk_arena *arena,
                                              struct rk_reply *reply);

/* Whether a message passes the request's `state`. */
bool rk_state_matches(const struct rk_request *request, struct rk_ref ref);

enum rk_status rk_queue_remove(struct rk_machine *machine, struct rk_apply *apply);
/* blocked_groups.c */
enum rk_status rk_queue_groups(struct rk_machine *machine, const struct rk_request *request,
                               uint64_t now, struct rk_arena *arena,
                               struct rk_reply *reply);
#endif
