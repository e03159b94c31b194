/* sleepers.h - the jobs that this node wakes when a job set ends.
 *
 * They are only in memory, and their number is limited. If a job finds no space, the node
 * crashes or the event is lost, the job runs again when its delay ends, and then waits
 * again. A node that shuts down wakes all of its jobs, so that other nodes take over. */
#ifndef RK_BROKER_SLEEPERS_H
#define RK_BROKER_SLEEPERS_H

#include "broker/module.h"

#include "api/delivery_id.h"

struct rk_sleeper;

/* Starts to listen for the end of the set with this rk_jobset_event_id. Call it before
 * reading the set, so that no end is missed. NULL: there is no space. The next three
 * functions accept NULL. */
struct rk_sleeper *rk_sleeper_new(struct rk_broker *broker,
                                  const struct rk_delivery_id *event);
/* A read has shown that the set has ended. */
void rk_sleeper_note_end(struct rk_broker *broker, struct rk_sleeper *sleeper);
/* The job of this delivery waits for delay_ms at most. The module takes the sleeper. */
void rk_sleeper_start(struct rk_broker *broker, struct rk_sleeper *sleeper,
                      const struct rk_delivery_id *delivery, uint64_t delay_ms);
/* For a sleeper that was not started. */
void rk_sleeper_free(struct rk_broker *broker, struct rk_sleeper *sleeper);
#endif
