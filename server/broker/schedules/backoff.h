/* backoff.h - the topics that recently did not accept all messages of the scheduler.
 *
 * Such a topic gets one batch per retry interval, however many schedules wait for it. */
#ifndef RK_BROKER_BACKOFF_H
#define RK_BROKER_BACKOFF_H

#include "base/list.h"
#include "base/map.h"

struct rk_backoff {
    struct rk_map by_topic;
    struct rk_list all; /* the least recently used first */
};

void rk_backoff_init(struct rk_backoff *backoff);
void rk_backoff_fini(struct rk_backoff *backoff);

/* When the topic may be tried again, or 0 if it has not failed recently. */
uint64_t rk_backoff_until(const struct rk_backoff *backoff, struct rk_slice topic);
/* Holds the topic back, longer with each call. Returns the time of the next attempt. */
uint64_t rk_backoff_extend(struct rk_backoff *backoff, struct rk_slice topic, uint64_t now);
void rk_backoff_clear(struct rk_backoff *backoff, struct rk_slice topic);
/* Forgets the topics that have not been tried for a while. */
void rk_backoff_expire(struct rk_backoff *backoff, uint64_t now);
#endif
