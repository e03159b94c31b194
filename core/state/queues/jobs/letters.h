/* letters.h - inside core/state: how a message becomes a dead letter, and how it returns.
 *
 * api/contracts/dead_letter.h has the rules. Every function here can fail with RK_ENOMEM.
 */
#ifndef RK_STATE_LETTERS_H
#define RK_STATE_LETTERS_H

#include "state/queues/jobs/jobs.h"

#define RK_HEADER_SOURCE_ID RK_SLICE_LITERAL("rukun-source-id")

/* Makes a touched message a dead letter. In <topic>/dead it keeps its number, so a late ack
 * still finds it. With a dead_topic, the relay delivers it as a new message instead. */
RK_MUST_CHECK enum rk_status rk_letter_bury(struct rk_machine *machine,
                                            struct rk_apply *apply,
                                            struct rk_message *message);
/* The same for a message whose last delivery has timed out, unless it is overdue. */
RK_MUST_CHECK enum rk_status rk_letter_time_out(struct rk_machine *machine,
                                                struct rk_apply *apply,
                                                struct rk_message *message);
/* Sets result->status for a request on a delivery whose message is gone, if it went to a
 * dead_topic, and carries out a late ack. */
RK_MUST_CHECK enum rk_status rk_letter_settle(struct rk_machine *machine,
                                              struct rk_apply *apply,
                                              struct rk_result *result);
/* The same for queue.delete, which also works after a nack. */
RK_MUST_CHECK enum rk_status rk_letter_delete(struct rk_machine *machine,
                                              struct rk_apply *apply,
                                              struct rk_result *result);
/* Has the dead letter redriven, if the timeout of this delivery from `topic` sent it to a
 * dead_topic. */
RK_MUST_CHECK enum rk_status rk_letter_recall(struct rk_machine *machine,
                                              struct rk_apply *apply,
                                              const struct rk_topic *topic,
                                              const struct rk_delivery_id *id);
/* The dead letter of the job with that ID, if it is in this dead_topic, which may be NULL.
 */
struct rk_ref rk_letter_find(const struct rk_machine *machine, const struct rk_topic *topic,
                             struct rk_slice id);
/* The dead letter that an outbox entry recalls from the topic, which may be NULL; or none.
 */
struct rk_ref rk_letter_recalled(const struct rk_machine *machine,
                                 const struct rk_topic *topic,
                                 const struct rk_message_in *in);
/* Acts on the hidden header of an outbox entry that arrives in a touched topic. *is_void:
 * there is nothing to store. */
RK_MUST_CHECK enum rk_status
rk_letter_receive(struct rk_machine *machine, struct rk_apply *apply,
                  struct rk_topic *topic, const struct rk_message_in *in, bool *is_void);
/* A touched dead letter, which is in no topic at the moment, becomes an ordinary message.
 * `home` is the topic in which it failed if it returns there, and otherwise NULL. */
RK_MUST_CHECK enum rk_status rk_letter_revive(struct rk_machine *machine,
                                              struct rk_apply *apply,
                                              struct rk_message *message,
                                              struct rk_topic *home);
/* Removes a dead letter from its touched topic, and appends it to an outbox of `from`. */
RK_MUST_CHECK enum rk_status rk_letter_send(struct rk_machine *machine,
                                            struct rk_apply *apply,
                                            struct rk_message *message,
                                            struct rk_topic *from, struct rk_slice to);

/* --- ties.c: notices, since machine version 17 */

/* A message has left the topic for good. This does nothing unless it is a dead letter. */
RK_MUST_CHECK enum rk_status rk_notice_add(struct rk_apply *apply,
                                           const struct rk_topic *topic, struct rk_tie tie,
                                           bool is_removed);
/* The same for an arriving message that is copied to subscribers, or removed by a purge. */
RK_MUST_CHECK enum rk_status rk_notice_add_unstored(const struct rk_machine *machine,
                                                    struct rk_apply *apply,
                                                    const struct rk_topic *topic,
                                                    const struct rk_message_in *in,
                                                    bool is_removed);
/* A job has ended, and does not live on elsewhere. This does nothing unless it is a step.
 */
RK_MUST_CHECK enum rk_status
rk_notice_add_step(struct rk_apply *apply, const struct rk_job_ref *job, struct rk_tie tie);
/* The same for an arriving message that the topic does not store. */
RK_MUST_CHECK enum rk_status rk_notice_add_dropped(struct rk_apply *apply,
                                                   const struct rk_topic *topic,
                                                   const struct rk_message_in *in);
/* Appends the entry's notices to their outboxes. */
RK_MUST_CHECK enum rk_status rk_notices_send(struct rk_machine *machine,
                                             struct rk_apply *apply);
RK_MUST_CHECK enum rk_status rk_notice_receive(struct rk_machine *machine,
                                               struct rk_apply *apply,
                                               const struct rk_message_in *in);
#endif
