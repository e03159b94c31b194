/* letters.h - inside core/state: how a message becomes a dead letter, and how it returns.
 *
 * api/dead_letter.h has the rules. Every function here can fail with RK_ENOMEM. */
#ifndef RK_STATE_LETTERS_H
#define RK_STATE_LETTERS_H

#include "state/queues/queues.h"

/* Makes a touched message a dead letter. In <topic>/dead it keeps its number, so a late ack
 * still finds it. With a dead_topic, the relay delivers it as a new message instead. */
RK_MUST_CHECK enum rk_status rk_letter_bury(struct rk_machine *machine,
                                            struct rk_apply *apply,
                                            struct rk_message *message);
/* A touched dead letter becomes an ordinary message. It is in no topic at the moment. */
RK_MUST_CHECK enum rk_status rk_letter_revive(struct rk_machine *machine,
                                              struct rk_message *message);
/* Removes a dead letter from its touched topic, and appends it to an outbox of `from`. */
RK_MUST_CHECK enum rk_status rk_letter_send(struct rk_machine *machine,
                                            struct rk_apply *apply,
                                            struct rk_message *message,
                                            struct rk_topic *from, struct rk_slice to);
#endif
