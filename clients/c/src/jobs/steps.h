/* steps.h - an operation that takes several requests, written once for the blocking and the
 * non-blocking interface.
 *
 * A function that ends in _begin checks the arguments and sends the first request. Each
 * response goes to a step, which sends the next request or ends the operation.
 * rk_steps_run waits between the steps, and async/completions.c does not. */
#ifndef RUKUN_CALL_STEPS_H
#define RUKUN_CALL_STEPS_H

#include "call/call.h"
#include "util/unwind.h"

struct rk_steps;

/* reply is valid only if status is RK_OK. An error is described in steps->err, and
 * returning one ends the operation. So does returning RK_OK without having sent a request.
 */
typedef enum rk_status (*rk_step)(struct rk_steps *steps, enum rk_status status,
                                  const struct rk_reply *reply);

/* It can be moved, so the state must not point into it. */
struct rk_steps {
    struct rukun_client *client;
    bool is_blocking;     /* so the caller's arguments outlive the operation */
    uint64_t deadline_ms; /* the settings of the thread that began it */
    rukun_retry retry;
    struct rk_arena arena;
    void *state;               /* in the arena */
    void (*fini)(void *state); /* or NULL */
    struct rk_call *call;      /* the next request */
    rk_step then;
    const struct rk_call *ended; /* during a step: the call of its reply */
    bool has_effect;             /* so an error has an unknown outcome */
    rukun_error err;
    /* The results. */
    rukun_list *list; /* owned */
    uint64_t number;
    const rukun_jobset_info *jobset; /* in the arena, or NULL */
    const char *leader;              /* likewise */
};

void rk_steps_init(struct rk_steps *steps, struct rukun_client *client, bool is_blocking);
/* Takes a struct rk_steps, so that it suits RK_GUARD. */
void rk_steps_fini(void *context);

/* Declares the steps of a blocking function. */
#define RK_BLOCKING_STEPS(name, client)                                                    \
    struct rk_steps name;                                                                  \
    rk_steps_init(&name, client, true);                                                    \
    RK_GUARD(name##_guard, rk_steps_fini, &name)

/* Sets the error to RK_ENOMEM, and returns that. */
enum rk_status rk_steps_no_memory(struct rk_steps *steps);
/* Allocates the zeroed state. NULL: no memory. */
void *rk_steps_state(struct rk_steps *steps, size_t size);
/* These replace what the caller has lent by copies, unless the caller blocks. */
enum rk_status rk_steps_keep(struct rk_steps *steps, struct rk_slice *bytes);
enum rk_status rk_steps_keep_text(struct rk_steps *steps, const char **text);
enum rk_status rk_steps_keep_request(struct rk_steps *steps, struct rk_request *request);

/* Makes this the next request. */
enum rk_status rk_steps_send(struct rk_steps *steps, const struct rk_request *request,
                             rk_step then);
/* Delays the next request. */
void rk_steps_pause(struct rk_steps *steps, uint64_t pause_ms);

/* Runs the step for a call that was steps->call. */
enum rk_status rk_steps_advance(struct rk_steps *steps, const struct rk_call *call,
                                enum rk_status status, const struct rk_reply *reply);
/* Reports the end of the operation in err, and passes the status on. */
enum rk_status rk_steps_end(const struct rk_steps *steps, enum rk_status status,
                            rukun_error *err);
/* Blocks until the end. status is that of the _begin function. */
rukun_status rk_steps_run(struct rk_steps *steps, enum rk_status status, rukun_error *err);
/* The same for a listing. */
rukun_status rk_steps_run_list(rukun_list **out, struct rk_steps *steps,
                               enum rk_status status, rukun_error *err);
#endif
