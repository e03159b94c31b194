/* call_log.h - what the log says of single calls and messages, and in which trace they are.
 *
 * With --log-level debug each call is a line, with what it was about, who asked, the answer
 * and how long it took. The trace context (W3C traceparent) is that of the HTTP request, or
 * of the message. */
#ifndef RK_RUKUND_CALL_LOG_H
#define RK_RUKUND_CALL_LOG_H

#include "rukund/runtime/calls.h"

/* Whether anybody will ask for the trace of such a call. */
bool rk_call_is_traced(const struct rk_services *services, enum rk_op op);

/* Where the log wants calls: notes one that begins. */
void rk_call_log_begin(const struct rk_services *services, struct rk_call *call,
                       const struct rk_request *request);
/* The line of one that was noted. reply: NULL, nobody waits for it any more. */
void rk_call_log_end(const struct rk_services *services, struct rk_call *call,
                     const struct rk_reply *reply);
#endif
