/* expiry.h - when a message expires.
 *
 * A message without a TTL of its own takes its topic's. Raising or removing that TTL
 * extends these messages, and nothing shortens them. A change cannot visit millions of
 * messages, so the topic records it as a step instead. A message keeps its original
 * `expires_at`, and its timer starts again if a step has extended it meanwhile.
 *
 * server/redis/lua/topic/queue_expiry.lua has the same rules. */
#ifndef RK_STATE_EXPIRY_H
#define RK_STATE_EXPIRY_H

#include "state/kernel/object.h"

/* Beyond this, the two oldest steps merge, which can only extend their messages. */
enum { RK_TTL_STEPS_MAX = 8 };

/* The messages after the previous step, up to `order`. */
struct rk_ttl_step {
    uint64_t order;
    uint64_t taken_ms;   /* the TTL with which they arrived */
    uint64_t granted_ms; /* the longest one since then; 0: they never expire */
};

struct rk_ttl_steps {
    uint64_t count;
    struct rk_ttl_step items[RK_TTL_STEPS_MAX];
};

struct rk_topic;
struct rk_message;

/* The time until a message that arrives now is due, which its topic's TTL does not count.
 */
uint64_t rk_ttl_delay(const struct rk_machine *machine, const struct rk_message_in *in);
/* Gives an arriving message, whose order is set, the TTL of its topic. */
void rk_ttl_take(const struct rk_machine *machine, struct rk_message *message,
                 const struct rk_topic *topic, uint64_t delay_ms);
/* The expiry of a message that took the TTL of this topic. 0: never. */
uint64_t rk_ttl_extend(const struct rk_topic *topic, uint64_t order, uint64_t expires_at);
/* The expiry of a message that is in a topic. 0: never. */
uint64_t rk_message_expiry(const struct rk_message *message);
/* Records that the TTL of a touched topic is about to become ttl_ms. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_ttl_change(struct rk_machine *machine,
                                           struct rk_topic *topic, uint64_t ttl_ms);

/* The end of a topic's record. RK_EPROTO, RK_ENOMEM. */
void rk_ttl_steps_encode(struct rk_buf *out, const struct rk_ttl_steps *steps);
RK_MUST_CHECK enum rk_status rk_ttl_steps_decode(struct rk_ttl_steps *out,
                                                 struct rk_reader *body);
RK_MUST_CHECK enum rk_status rk_ttl_steps_store(struct rk_machine *machine,
                                                struct rk_topic *topic,
                                                const struct rk_ttl_steps *steps);
#endif
