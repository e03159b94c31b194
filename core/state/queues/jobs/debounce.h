/* debounce.h - inside core/state: jobs with `unique.replace`.
 *
 * api/contracts/debounce.h has the rules. A function that returns a status needs a touched
 * topic, and can fail with RK_ENOMEM. */
#ifndef RK_STATE_DEBOUNCE_H
#define RK_STATE_DEBOUNCE_H

#include "state/queues/jobs/jobs.h"

/* The hidden group for a new job with this key. */
struct rk_slice rk_debounce_group(uint8_t out[RK_GROUP_MAX],
                                  const struct rk_machine *machine,
                                  const struct rk_topic *topic, struct rk_key key);
/* The job that a message replaces in the topic, or none. */
struct rk_ref rk_debounce_target(const struct rk_machine *machine,
                                 const struct rk_topic *topic,
                                 const struct rk_message_in *in);
/* Gives that job the message's data and options. It frees `old`. */
RK_MUST_CHECK enum rk_status rk_debounce_replace(struct rk_machine *machine,
                                                 struct rk_apply *apply,
                                                 struct rk_message *old,
                                                 const struct rk_message_in *in);
/* The job that the holder of a key has superseded and waits for, or none. */
struct rk_ref rk_debounce_predecessor(const struct rk_machine *machine,
                                      struct rk_ref holder, struct rk_slice name);
/* A former dead letter has arrived in its topic. This can free it. */
RK_MUST_CHECK enum rk_status rk_debounce_return(struct rk_machine *machine,
                                                struct rk_apply *apply,
                                                struct rk_message *message);

/* The job that has superseded a debounced one, or none. */
struct rk_ref rk_debounce_successor(const struct rk_machine *machine,
                                    const struct rk_message *message);

static inline bool rk_job_is_superseded(const struct rk_machine *machine,
                                        const struct rk_message *message)
{
    return rk_group_is_hidden(rk_message_group(message)) &&
           rk_ref_exists(rk_debounce_successor(machine, message));
}
#endif
