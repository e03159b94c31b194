/* completions.h - what is under way for a queue of completions, and how it ends there.
 * async.c starts it. */
#ifndef RUKUN_COMPLETIONS_H
#define RUKUN_COMPLETIONS_H

#include "cache/cache.h"
#include "cache/near.h"
#include "jobs/steps.h"
#include "jobs/jobs.h"
#include "lock/extend.h"
#include "lock/loss_waits.h"
#include "lock/resign.h"
#include "operation/named.h"
#include "rukun/async.h"

/* What an answer is turned into. */
enum rk_gives {
    RK_GIVES_NOTHING = 0,
    RK_GIVES_LOCK,
    RK_GIVES_DELIVERIES,
    RK_GIVES_VALUE,
    RK_GIVES_VALUES,
    RK_GIVES_TEXT,
    RK_GIVES_IDS,
    RK_GIVES_VERSION,
    RK_GIVES_NUMBER,
    RK_GIVES_DELETED,
    RK_GIVES_COUNT,
    RK_GIVES_LIST,
    RK_GIVES_LIMIT,
};

struct rukun_pending {
    struct rk_list link;          /* in to->under_way, then in to->ended (to) */
    struct rukun_completions *to; /* retained */
    struct rukun_client *client;  /* retained */
    void *context;
    enum rk_gives gives;
    bool has_ended;    /* (to) */
    bool is_cancelled; /* (to) */
    bool is_forgotten; /* (to) nobody will ask for it */
    enum rk_op op;     /* for on_call */
    uint64_t began_us; /* likewise; 0: there is nothing to report */
    /* One of these four is under way. After the end, the calls hold the response. */
    struct rk_call *call;
    struct rk_acquire *acquire;
    struct rk_puts *puts;      /* owned */
    struct rk_loss_wait loss;  /* unused if its lock is NULL */
    atomic_size_t puts_left;   /* the calls of `puts` that have not ended */
    struct rk_steps *steps;    /* owned; NULL unless the call is one of its requests */
    struct rk_near_read *read; /* of a near cache; its key is behind it */
    struct rukun_lock
        *pinned;              /* of `extend` or `resign`, until the caller has the result */
    struct rk_extend extend;  /* of an extension or upgrade; otherwise its lock is NULL */
    struct rk_resign *resign; /* owned; NULL except for a resignation with a successor */
    /* The end. */
    enum rk_status status;
    rukun_error *err; /* NULL where it went well, or without memory */
    struct rukun_lock *lock;
    rukun_deliveries *deliveries;
    rukun_value *value;
    rukun_values *values;
    rukun_text *text;
    char *ids;
    size_t id_count;
    int64_t number;
    rukun_list *list;
    rukun_limit_result limit;
};

/* The arguments that all _start functions have. */
struct rk_begin {
    rukun_pending **out;
    rukun_client *client;
    rukun_completions *to;
    void *context;
    struct rk_call *call; /* for rk_pending_begin, which takes it */
};

/* async.c: starts the call, unless `status` says that it could not be built. */
rukun_status rk_pending_begin(const struct rk_begin *begin, enum rk_gives gives,
                              enum rk_status status, rukun_error *err);

/* The same for steps, with the status of their _begin function. It takes the steps. */
rukun_status rk_pending_begin_steps(const struct rk_begin *begin, struct rk_steps *steps,
                                    enum rk_gives gives, enum rk_status status,
                                    rukun_error *err);

/* Something that is not started yet. */
enum rk_status rk_pending_new(struct rukun_pending **out, struct rukun_client *client,
                              struct rukun_completions *to, void *context,
                              rukun_error *err);
/* Starts what it has of the four. Without any, it has ended. */
void rk_pending_start(struct rukun_pending *pending);
void rk_pending_destroy(struct rukun_pending *pending);
/* Sets the result to an error. */
void rk_pending_fail(struct rukun_pending *pending, enum rk_status status,
                     const rukun_error *err);
/* results.c: turns the responses of an operation that has ended into its result. */
void rk_pending_read(struct rukun_pending *pending);
/* For rk_acquire_new. */
void rk_pending_acquired(void *context, enum rk_status status, const rukun_error *err);
#endif
