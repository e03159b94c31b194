/* sqs.h - the Amazon SQS and SNS protocols, for the listener that --sqs enables. */
#ifndef RK_RUKUND_SQS_H
#define RK_RUKUND_SQS_H

#include "rukund/listener/listener.h"

extern const struct rk_protocol rk_sqs_protocol;

/* --- The SQS adapter
 *
 * `server/rukund/sqs` translates each SQS or SNS request into native requests, so it
 * works with both engines and under the same access control. A handler is a chain of
 * steps, each of which responds or starts one native request (`exchange/exchange.h`).
 *
 * Queue and topic definitions are in group 0. A node reads its own replica, and makes it
 * current before it reports that a queue does not exist. `CreateQueue` first reserves
 * the name, so any node can finish it. A move task acks each message with `publish`, so
 * a takeover loses and duplicates nothing.
 *
 * To add an action, add its shape to `wire/shapes.c` and its handler to the directory's
 * `actions.def`. */

#endif
