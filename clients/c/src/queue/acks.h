/* acks.h - merges a worker's acks into one request per topic.
 *
 * An ack is sent at once, unless the worker is starting the jobs that it has just received.
 * It then leaves with the consume that follows. So does the ack of a worker with one slot,
 * however long its handler has run. Every ack remains a call of its own, and is
 * sent by itself if the merged request does not confirm it. */
#ifndef RUKUN_QUEUE_ACKS_H
#define RUKUN_QUEUE_ACKS_H

#include "call/call.h"

/* See rukun_queue_ack_batched_start. */
enum rk_status rk_ack_batched_call(struct rk_call **out, struct rukun_client *client,
                                   const char *id, rukun_error *err);
/* Holds acks until the next consume, or for a few milliseconds. The loop does not know of
 * that limit before it is woken, so the caller must make a call or wake it. */
void rk_acks_hold(struct rukun_client *client);
/* Holds acks if the last consume took a single job, and no other has begun since. */
void rk_acks_hold_if_expected(struct rukun_client *client);
/* (lock) */
void rk_acks_call_begin(const struct rk_call *call);
/* (io) Runs after rk_keepalive_start. */
void rk_acks_responded(const struct rk_call *call);
/* (io) Queues the acks that are due, ahead of other calls. */
void rk_acks_tick(struct rukun_client *client, uint64_t now);
/* (io) When the next tick is due, or UINT64_MAX. */
uint64_t rk_acks_next(struct rukun_client *client);
#endif
