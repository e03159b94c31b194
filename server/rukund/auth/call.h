/* call.h - one request in flight, as access control sees it. runtime/calls.h runs it. */
#ifndef RK_RUKUND_CALL_H
#define RK_RUKUND_CALL_H

#include "base/containers/list.h"
#include "rukund/sys/problem.h"
#include "state/error_texts.h"

struct rk_access;

enum {
    RK_TRACE_SIZE = 55, /* "00-<32 digits>-<16 digits>-<2 digits>" */
    RK_SUBJECT_MAX = 128,
    RK_CALL_LIGHT_SIZE = 32 << 10, /* a larger request counts as bulk traffic */
};

/* Embedded in a protocol's own struct. The protocol sets the first group of fields. */
struct rk_call {
    /* Receives the borrowed response once, unless the call is dropped. It may run within
     * rk_calls_start, and must not start, drop or finish calls. */
    void (*done)(struct rk_call *call, const struct rk_reply *reply);
    /* Optional. While the connection has other responses to send, returns the list in which
     * this one waits until rk_calls_go_on. Otherwise returns NULL. */
    struct rk_list *(*behind)(struct rk_call *call);
    const struct rk_login *login; /* borrowed until the call is done */
    /* Of an internal call: the login whose request it is a part of, or NULL. */
    const struct rk_login *on_behalf;
    struct rk_caller *client; /* likewise, or NULL */
    const char *address;      /* the client's IP address, borrowed like `trace`, or NULL */
    const char *trace;        /* the traceparent, borrowed during rk_calls_start, or NULL */
    uint32_t other_waits;     /* the waiting requests that its connection already has */
    bool is_bulk;             /* its connection sends bulk traffic; see enum rk_traffic */
    bool is_internal;         /* the node's own: no access control, limits or auditing */
    bool
        must_forward; /* the client cannot follow a redirect, so --forward does not apply */

    struct rk_protocol_metrics *protocol; /* where it is counted */
    struct rk_call_notes *notes;          /* for the debug log, or NULL */
    uint64_t number;                      /* 0: not in flight */
    uint64_t started_us;
    uint64_t size;               /* of its values, if they count toward the buffer limit */
    struct rk_held_answer *held; /* the response while it waits for buffer space, or NULL */
    struct rk_paused_call *paused; /* while it waits for current permissions, or NULL */
    uint64_t end_ms;               /* boot time at which calls_age.c ends it; 0: never */
    struct rk_who *counted;        /* the token whose in-flight limit it uses, or NULL */
    struct rk_wait *wait;          /* see rk_access_watch, or NULL */
    struct rk_consumer *consumer;  /* of a queue.consume, or NULL */
    struct rk_error_context error_context;
    uint32_t wait_size;  /* the memory that calls_waits.c counts for it */
    uint16_t narrowed;   /* a list narrowed to the role's rule with this number, from 1 */
    bool is_filtered;    /* the response passes through rk_access_filter */
    bool has_next;       /* another rule follows */
    bool is_withheld;    /* `held` waits for current permissions */
    bool is_unpublished; /* `held` is that of rk_calls_hold_change */
    bool is_first_token; /* it enables authentication, with an external store */
    bool is_wait;        /* a long poll */
    bool is_in_reserve;  /* see rk_waiters_reserve_admits */
    bool is_denied_wait; /* a consume that takes ready messages, but may not wait for any */
    uint8_t op;
};

/* Marks the error that ends a call which the engine may have executed. */
void rk_call_mark_interrupted(const struct rk_call *call, struct rk_reply *error);
/* Copies a name for a log line: secrets are masked, and it is truncated to valid UTF-8. */
void rk_call_subject_put(char out[RK_SUBJECT_MAX + 1], const struct rk_access *access,
                         struct rk_slice subject);
/* These write a W3C traceparent, or "" if there is no valid one. The second prefers that
 * of the request's first message to the call's own. */
void rk_trace_of_headers(char out[RK_TRACE_SIZE + 1], struct rk_headers headers);
void rk_call_trace_put(char out[RK_TRACE_SIZE + 1], const struct rk_call *call,
                       const struct rk_request *request);
#endif
