/* calls.h - the calls under way at this node, whichever door they came in by.
 *
 * Each gets a number for the engine; the answer finds its way back by the number. What
 * concerns every call stands here: rights, counting, timing, refusals of a node that stops,
 * and the calls that the node answers itself. Loop thread only. */
#ifndef RK_RUKUND_CALLS_H
#define RK_RUKUND_CALLS_H

#include "api/api.h"
#include "base/array.h"
#include "base/list.h"
#include "state/error_texts.h"

struct rk_call_notes;
struct rk_caller;
struct rk_held_answer;
struct rk_login;
struct rk_who;
struct rk_worker;

enum rk_door { RK_DOOR_HTTP = 0, RK_DOOR_RPC = 1, RK_DOOR_COUNT };

/* Embedded in the door's own struct. */
struct rk_call {
    /* The answer; borrowed. Called once, unless dropped; perhaps within rk_calls_start.
     * Must not start, drop or answer calls. */
    void (*done)(struct rk_call *call, const struct rk_reply *reply);
    /* Optional. While its connection has other answers to take: the list in which this one
     * waits behind them, until rk_calls_go_on; else NULL. */
    struct rk_list *(*behind)(struct rk_call *call);
    const struct rk_login *login; /* whose it is; lent until it is done */
    struct rk_caller *client;     /* likewise: by what it calls itself; or NULL */
    const char *trace; /* traceparent of its request, lent until it has begun; or NULL */
    struct rk_call_notes *notes; /* for the log; or NULL */
    uint64_t number;             /* 0: not under way */
    uint64_t started_us;
    uint64_t size;               /* of its values, where they count as under way */
    struct rk_held_answer *held; /* its answer, while that waits for room; or NULL */
    struct rk_who *counted;      /* among the calls of that token; NULL: it has no limit */
    struct rk_error_context error_context;
    uint16_t narrowed; /* a list narrowed to the role's rule with this number, from 1 */
    bool is_filtered;  /* its reply passes through rk_access_filter */
    bool has_next;     /* another rule follows */
    bool is_wait;      /* for something to happen */
    uint8_t door;      /* enum rk_door */
    uint8_t op;
};

struct rk_calls {
    struct rk_array slots; /* by number: low 32 bits are the place + 1 */
    uint32_t slot_count;
    uint32_t free_count;
    uint32_t first_free; /* a place, if free_count is not 0 */
    struct rk_list held; /* struct rk_held_answer */
    uint64_t told;       /* calls that nobody waits for */
};

enum { RK_CALLS_MAX = 1 << 20 };

void rk_calls_init(struct rk_calls *calls);
void rk_calls_fini(struct rk_calls *calls);
uint32_t rk_calls_count(const struct rk_calls *calls);

/* Starts a call, if its login allows it; call->done is called once. The request is borrowed
 * and changed in `forward`, in what rk_access_own does and, where this node makes the
 * secret, in `hash`. */
void rk_calls_start(struct rk_worker *worker, struct rk_call *call, enum rk_door door,
                    struct rk_request *request);
/* A call of this node's own, whose answer nobody waits for. */
void rk_calls_tell(struct rk_worker *worker, const struct rk_request *request);
/* The client went away; done is not called. Fine when it was answered already. */
void rk_calls_drop(struct rk_worker *worker, struct rk_call *call);
/* By the engine. Unknown numbers are ignored: the call was dropped. */
void rk_calls_answer(struct rk_worker *worker, uint64_t number,
                     const struct rk_reply *reply);
/* Answers all that is open, when the node ends: writes have an unknown outcome. */
void rk_calls_end(struct rk_worker *worker);
/* The node was removed: fails the open calls of both engines with a retryable error. */
void rk_calls_turn_away(struct rk_worker *worker);

/* The connection with that list has taken all that was written. */
void rk_calls_go_on(struct rk_calls *calls, struct rk_list *behind);
/* Once a turn: gives one of the answers that waited for room. */
void rk_calls_run(struct rk_worker *worker);
bool rk_calls_have_more(const struct rk_worker *worker); /* for the next turn */

/* Between calls.c and calls_held.c. hold: true if the answer is given later. */
bool rk_calls_hold(struct rk_worker *worker, struct rk_call *call,
                   const struct rk_reply *reply);
void rk_held_answer_free(struct rk_held_answer *held); /* NULL is fine */
void rk_calls_finish(struct rk_worker *worker, struct rk_call *call,
                     const struct rk_reply *reply);

/* An error reply: status, text and, if not NULL, the field. Arguments are borrowed. */
__attribute__((format(printf, 5, 6))) void
rk_reply_problem(struct rk_reply *reply, enum rk_op op, enum rk_status status,
                 const char *field, const char *format, ...);
#endif
