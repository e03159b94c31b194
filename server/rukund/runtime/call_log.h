/* call_log.h - what the log says of single calls and messages, and in which trace they are.
 *
 * With --log-level debug each call is a line, with what it was about, who asked, the answer
 * and how long it took. The trace context (W3C traceparent) is that of the HTTP request, or
 * of the message. */
#ifndef RK_RUKUND_CALL_LOG_H
#define RK_RUKUND_CALL_LOG_H

#include "rukund/auth/access.h"
#include "rukund/runtime/calls.h"

enum {
    RK_TRACE_SIZE = 55, /* "00-<32 digits>-<16 digits>-<2 digits>" */
    RK_SUBJECT_MAX = 128,
};

/* What a call is about: a topic, a key, a lock, a name; or empty. No session: who knows its
 * id can speak for it. */
struct rk_slice rk_call_subject(const struct rk_request *request);
/* A text of RK_SUBJECT_MAX bytes at most; what is cut short is still UTF-8. */
void rk_call_subject_put(char out[RK_SUBJECT_MAX + 1], const struct rk_access *access,
                         struct rk_slice subject);

/* Whether anybody will ask for the trace of such a call. */
bool rk_call_is_traced(const struct rk_worker *worker, enum rk_op op);
/* Its traceparent, "" if none is known or it is none. */
void rk_call_trace_put(char out[RK_TRACE_SIZE + 1], const struct rk_call *call,
                       const struct rk_request *request);

/* Where the log wants calls: notes one that begins. */
void rk_call_log_begin(struct rk_worker *worker, struct rk_call *call,
                       const struct rk_request *request);
/* The line of one that was noted. reply: NULL, nobody waits for it any more. */
void rk_call_log_end(struct rk_worker *worker, struct rk_call *call,
                     const struct rk_reply *reply);
#endif
