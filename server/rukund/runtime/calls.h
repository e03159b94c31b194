/* calls.h - the calls under way at this node, whichever door they came in by.
 *
 * Each gets a number for the engine; the answer finds its way back by the number. What
 * concerns every call stands here: rights, counting, timing, refusals of a node that stops,
 * and the calls that the node answers itself. Loop thread only. */
#ifndef RK_RUKUND_CALLS_H
#define RK_RUKUND_CALLS_H

#include "base/containers/array.h"
#include "rukund/auth/access.h"
#include "rukund/metrics/metrics.h"
#include "rukund/runtime/consumers.h"
#include "rukund/runtime/history.h"

struct rk_services;

/* The memory of waiting requests, in bytes. */
struct rk_waits {
    uint64_t lock_size;
    uint64_t poll_size;       /* of all others */
    uint64_t unmeasured_size; /* of those that began after `measured_us` */
    uint64_t measured_us;
    uint64_t reserve_size; /* of those beyond their share */
};

struct rk_calls {
    const struct rk_services *services;
    struct rk_array slots; /* by number: low 32 bits are the place + 1 */
    uint32_t slot_count;
    uint32_t free_count;
    uint32_t first_free;        /* a place, if free_count is not 0 */
    struct rk_list held;        /* struct rk_held_answer */
    struct rk_list withheld;    /* the same, until the permissions are current */
    struct rk_list unpublished; /* the same; until other nodes can learn of a change */
    struct rk_list paused;      /* struct rk_paused_call, oldest first */
    uint64_t sweep_ms;          /* the earliest end_ms of a call, or less */
    enum rk_age age;            /* of the permissions, in the last iteration */
    uint64_t told;              /* calls that nobody waits for */
    struct rk_waits waits;
    struct rk_consumers consumers;
    struct rk_history history;
};

enum { RK_CALLS_MAX = 1 << 20 };

void rk_calls_init(struct rk_calls *calls, const struct rk_services *services);
void rk_calls_fini(struct rk_calls *calls);
uint32_t rk_calls_count(const struct rk_calls *calls);

/* Starts a call, if its login allows it; call->done is called once. The request is borrowed
 * and changed in `forward`, in what rk_access_own does and, where this node makes the
 * secret, in `hash`. An internal call without a protocol needs no login, and is neither
 * counted nor logged. */
void rk_calls_start(struct rk_calls *calls, struct rk_call *call,
                    struct rk_protocol_metrics *protocol, struct rk_request *request);
/* Whether the node has the memory for a wait, on a connection that has so many already. */
bool rk_calls_may_wait(struct rk_calls *calls, enum rk_op op, uint32_t other_waits);
/* Passes a call that access control has allowed to the broker. */
void rk_calls_submit(struct rk_calls *calls, uint64_t number,
                     const struct rk_request *request);
/* A call of this node's own, whose answer nobody waits for. */
void rk_calls_tell(struct rk_calls *calls, const struct rk_request *request);
/* The client went away; done is not called. Fine when it was answered already. */
void rk_calls_drop(struct rk_calls *calls, struct rk_call *call);
/* Like rk_calls_drop, but the client has declared that it will not retry the request. */
void rk_calls_cancel(struct rk_calls *calls, struct rk_call *call);
/* Like rk_calls_cancel, but `done` receives this error. The call must be in flight. */
void rk_calls_reject(struct rk_calls *calls, struct rk_call *call,
                     const struct rk_reply *reply);
/* By the engine. Unknown numbers are ignored: the call was dropped. */
void rk_calls_answer(struct rk_calls *calls, uint64_t number, const struct rk_reply *reply);
/* Answers all that is open, when the node ends: writes have an unknown outcome. */
void rk_calls_end(struct rk_calls *calls);
/* If the node is out of service, fails the open calls of both engines with a retryable
 * error. */
void rk_calls_turn_away(struct rk_calls *calls);

/* See rk_access_options.restrict_calls. */
void rk_calls_restrict(struct rk_calls *calls, uint64_t until_ms);

/* Once per iteration, before the flush: ends or resumes calls by the age of the
 * permissions, reports the consumers and samples the history and the refusals. */
void rk_calls_prepare(struct rk_calls *calls);
/* The connection with that list has taken all that was written. */
void rk_calls_go_on(struct rk_calls *calls, struct rk_list *behind);
/* Once a turn: gives one of the answers that waited for room. */
void rk_calls_run(struct rk_calls *calls);
bool rk_calls_have_more(const struct rk_calls *calls); /* for the next turn */

/* Between calls.c and calls_held.c. hold: true if the answer is given later. */
bool rk_calls_hold(struct rk_calls *calls, struct rk_call *call,
                   const struct rk_reply *reply);
void rk_held_answer_free(struct rk_held_answer *held); /* NULL is fine */
void rk_calls_finish(struct rk_calls *calls, struct rk_call *call,
                     const struct rk_reply *reply);
/* Keeps the response until rk_calls_release_withheld. False: out of memory. */
bool rk_calls_withhold(struct rk_calls *calls, struct rk_call *call,
                       const struct rk_reply *reply);
void rk_calls_release_withheld(struct rk_calls *calls);
/* With an external store: rejects a rotation or the first token if rk_access_publish is
 * bound to fail, because the new secret would be lost. True: the call has failed. */
bool rk_calls_refuse_change(struct rk_calls *calls, struct rk_call *call);
/* With an external store, a response that acknowledges the loss of a permission waits for
 * rk_access_publish. True: the call was kept or has failed. */
bool rk_calls_hold_change(struct rk_calls *calls, struct rk_call *call,
                          const struct rk_reply *reply);
void rk_calls_release_published(struct rk_calls *calls);

/* Between calls.c and calls_waits.c. begin counts a request with wait_ms. False: the node
 * lacks the memory, and the call has failed. A consume then goes on without wait_ms
 * instead. */
bool rk_calls_wait_begin(struct rk_calls *calls, struct rk_call *call,
                         struct rk_request *request);
void rk_calls_wait_end(struct rk_calls *calls, struct rk_call *call);
void rk_calls_wait_error(struct rk_reply *out, enum rk_op op);

/* Between calls.c and calls_age.c. */
struct rk_call *rk_calls_at(const struct rk_calls *calls, uint32_t place); /* or NULL */
/* Gives the call a number. False: it was rejected. */
bool rk_calls_add(struct rk_calls *calls, struct rk_call *call,
                  const struct rk_request *request);
void rk_calls_remove(struct rk_calls *calls, struct rk_call *call);
/* Checks the permissions of a new call, and submits it. */
void rk_calls_authorize(struct rk_calls *calls, struct rk_call *call,
                        struct rk_request *request);
/* These two return false if they have rejected or kept the call. */
bool rk_calls_age_start(struct rk_calls *calls, struct rk_call *call,
                        const struct rk_request *request);
bool rk_calls_age_answer(struct rk_calls *calls, struct rk_call *call,
                         const struct rk_reply *reply);
void rk_calls_age_run(struct rk_calls *calls);
bool rk_calls_can_resume(const struct rk_calls *calls);
void rk_paused_call_free(struct rk_paused_call *paused); /* NULL is fine */
#endif
