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
/* What a message with `replace` does to the holder of its key. */
enum rk_replacement {
    RK_HOLDER_STAYS, /* or there is none */
    RK_HOLDER_CHANGES,
    RK_HOLDER_ENDS,
    RK_HOLDER_CONFLICTS, /* the publish fails */
};
struct rk_debounce_plan {
    enum rk_replacement effect;
    struct rk_ref holder; /* if it changes or ends. A cold one may do otherwise once hot */
};
/* `op` is that of the request that stores the message. `topic` may be NULL. */
struct rk_debounce_plan rk_debounce_plan(const struct rk_machine *machine,
                                         const struct rk_topic *topic, enum rk_op op,
                                         const struct rk_message_in *in);
/* The holder to load before an arriving message is stored, or none. */
struct rk_ref rk_debounce_needed(const struct rk_machine *machine,
                                 const struct rk_topic *topic, enum rk_op op,
                                 const struct rk_message_in *in);
/* Adds RK_HEADER_PUBLISHED to a message with `replace`. */
RK_MUST_CHECK enum rk_status rk_debounce_stamp(struct rk_message_in *in,
                                               const struct rk_machine *machine,
                                               struct rk_apply *apply);
/* rk_publish_cost, including that header if the message will get it. */
uint32_t rk_debounce_cost(const struct rk_machine *machine, const struct rk_message_in *in);
/* Gives the holder the message's data and options. It frees `old`. */
RK_MUST_CHECK enum rk_status rk_debounce_replace(struct rk_machine *machine,
                                                 struct rk_apply *apply,
                                                 struct rk_message *old,
                                                 const struct rk_message_in *in);
/* Removes a job in favor of the one with the number `successor`. */
RK_MUST_CHECK enum rk_status rk_debounce_end(struct rk_machine *machine,
                                             struct rk_apply *apply, struct rk_ref ref,
                                             uint64_t successor);
/* The letters in <topic>/dead that a message with `replace` makes obsolete. */
uint32_t rk_debounce_letter_count(const struct rk_machine *machine,
                                  const struct rk_topic *topic,
                                  const struct rk_message_in *in);
RK_MUST_CHECK enum rk_status rk_debounce_end_letters(struct rk_machine *machine,
                                                     struct rk_apply *apply,
                                                     const struct rk_topic *topic,
                                                     const struct rk_message_in *in,
                                                     uint64_t successor);
/* The job that the holder of a key has superseded and waits for, or none. */
struct rk_ref rk_debounce_predecessor(const struct rk_machine *machine,
                                      struct rk_ref holder, struct rk_slice name);
/* The debounced job of `topic`, which may be NULL, that has the key of a dead letter with
 * this stored group and tenant; or none. Load it first, or numbers decide between them. */
struct rk_ref rk_debounce_rival(const struct rk_machine *machine,
                                const struct rk_topic *topic, struct rk_slice group,
                                struct rk_slice tenant);
/* A former dead letter has arrived in its topic. This can free it or its rival. */
RK_MUST_CHECK enum rk_status rk_debounce_return(struct rk_machine *machine,
                                                struct rk_apply *apply,
                                                struct rk_message *message);
/* The number of the job that has superseded a debounced one, or 0. */
uint64_t rk_debounce_successor(const struct rk_machine *machine,
                               const struct rk_message *message);
#endif
