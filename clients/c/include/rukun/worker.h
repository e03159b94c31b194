/* rukun/worker.h - runs a handler for each job of a topic, and stops gracefully.
 * Part of rukun.h, which is the one to include. */
#ifndef RUKUN_WORKER_H
#define RUKUN_WORKER_H

#include "../rukun.h"

#ifdef __cplusplus
extern "C" {
#endif

struct rukun_limit_opts;
struct rukun_follow_up;
struct rukun_jobset_info;

/* A job that a worker is running. It is valid until its handler returns. Later versions may
 * append members. */
typedef struct rukun_work {
    rukun_client *client;
    const char *id; /* of this delivery */
    const char *message_id;
    rukun_message message; /* the data is followed by a NUL, which `size` does not count */
    /* For rukun_delivery_attempt, rukun_delivery_header_name and the like. */
    const rukun_deliveries *deliveries;
    size_t index;
} rukun_work;

/* RUKUN_OK acks the job. Any other status nacks it with the topic's backoff, and with
 * err->message as the reason. `err` is initialized and never NULL.
 *
 * A handler can also settle the job itself, with rukun_work_ack or with any function of
 * this client that takes work->id, such as rukun_queue_snooze. Those calls outlast an
 * outage. If one fails for good, or has an invalid argument, the worker nacks the job
 * unless a later call settles it.
 *
 * A C++ exception, pthread_exit or a cancellation nacks the job, and ends the run. */
typedef rukun_status (*rukun_handler)(rukun_work *work, void *context, rukun_error *err);

/* Code around a handler, in the handler's thread. Either function can be NULL.
 *
 * If `before` fails, or settles the job, the middleware inside it and the handler do not
 * run, and neither does its own `after`. It can set *state for its `after`.
 *
 * `after` gets the status and error of what ran inside. Its own failure replaces them.
 * RUKUN_OK passes them on, unless the job is settled, so only a handler that has succeeded
 * causes an ack. It does not run if the handler's stack is unwound. */
typedef struct rukun_middleware {
    rukun_status (*before)(rukun_work *work, void *context, void **state, rukun_error *err);
    rukun_status (*after)(rukun_work *work, void *context, void *state, rukun_status status,
                          rukun_error *err);
    void *context;
} rukun_middleware;

typedef struct rukun_run_opts {
    uint32_t struct_size;
    const char *consumer;   /* NULL: the client's name */
    uint64_t visibility_ms; /* 0: the topic's, which needs the permission queue.info */
    /* NULL, or the name of a rate limiter that must grant each job its tokens. A job that
     * is denied stays in the topic, and uses no attempt. */
    const char *limiter;
    const struct rukun_limit_opts *limit; /* required with `limiter`; wait_ms is ignored */
    /* Receives each failure that the worker survives, in the worker's thread. `work` is
     * NULL if the failure concerns no job. Default: one line on stderr. */
    void (*on_error)(void *context, const rukun_work *work, const rukun_error *err);
    const rukun_member *later; /* set by _init: what follows, for older libraries */
    /* NULL, or up to 64 topics followed by NULL. Pass NULL as the call's `topic` then.
     * The default visibility timeout is the shortest of theirs. */
    const char *const *topics;
    int order;                          /* of `topics`: a rukun_topic_order */
    const rukun_middleware *middleware; /* the first is outermost */
    size_t middleware_count;            /* up to 64 */
    /* 0, or the run time after which a handler has failed. The worker cannot stop it, but
     * no longer keeps its job alive, so another worker gets the retry. */
    uint64_t timeout_ms;
} rukun_run_opts;

static inline void rukun_run_opts_init(rukun_run_opts *opts)
{
    static const rukun_member later[] = {
        {"topics", offsetof(rukun_run_opts, topics)},
        {"order", offsetof(rukun_run_opts, order)},
        {"middleware", offsetof(rukun_run_opts, middleware)},
        {"middleware_count", offsetof(rukun_run_opts, middleware_count)},
        {"timeout_ms", offsetof(rukun_run_opts, timeout_ms)},
        {NULL, 0},
    };
    if (opts == NULL) return;
    memset(opts, 0, sizeof(*opts));
    opts->struct_size = (uint32_t)sizeof(*opts);
    opts->later = later;
}

/* Calls the handler for one job after another, in the calling thread. It keeps the job
 * alive meanwhile, and continues through outages. `context` is passed to both callbacks.
 *
 * Call it from several threads to run several jobs at once. Threads with the same topic and
 * options share one long poll. A job that may have crashed earlier workers pauses the other
 * threads of the client for a few seconds.
 *
 * RUKUN_OK: the client was drained, and the last job is settled.
 * RUKUN_ECANCELLED: it was interrupted.  RUKUN_ECLOSED: the client was closed.
 * Any other status is an error of the consume that a retry cannot fix. */
RUKUN_API RUKUN_MUST_CHECK rukun_status
rukun_queue_run(rukun_client *client, const char *topic, rukun_handler handler,
                void *context, const rukun_run_opts *opts, rukun_error *err);

/* Acks the job with a result (may be NULL) and 0 to 1000 follow-ups, as
 * rukun_queue_ack_publish does. A follow-up whose tenant is NULL gets the job's. It waits
 * for space if a quota or the cluster is full.
 *
 * RUKUN_EFULL: the data can never fit, or the worker has acked nothing for a deadline. The
 * handler can then settle the job in another way. If it returns RUKUN_OK or RUKUN_EFULL
 * instead, the worker keeps repeating this ack. A result that can never fit its job set
 * then makes the job a dead letter. */
RUKUN_API RUKUN_MUST_CHECK rukun_status
rukun_work_ack(rukun_work *work, const rukun_message *job_result,
               const struct rukun_follow_up *follow_ups, size_t count, rukun_error *err);
/* Reports the job's progress, a JSON or msgpack value of up to 4096 bytes. In an outage,
 * the latest value is sent before the ack. A value that a full cluster rejects is dropped.
 * The client's first such drop goes to on_error, without a job. */
RUKUN_API rukun_status rukun_work_progress(rukun_work *work, const rukun_message *value,
                                           rukun_error *err);
/* RUKUN_OK: the job set has ended, and `info` (may be NULL) has its state.
 *
 * RUKUN_ECANCELLED: the job is snoozed until the set ends, and the handler must return. The
 * worker does not report that status. The job holds no thread meanwhile, and uses no
 * attempt. Its handler then runs again from the start. RUKUN_EDEADLOCK: the set needs this
 * job to end first, and the job stays in flight. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_work_wait_for(rukun_work *work,
                                                            const char *topic,
                                                            const char *name,
                                                            struct rukun_jobset_info *info,
                                                            rukun_error *err);
/* RUKUN_OK unless the job is lost or cancelled; see rukun_keepalive_check. No I/O.
 * RUKUN_ECANCELLED: the time limit of a drain has expired. RUKUN_ESTALE also follows the
 * handler's timeout. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_work_check(const rukun_work *work,
                                                         rukun_error *err);

/* Starts a graceful stop, which cannot be undone. It is safe in a signal handler, and does
 * not block.
 *
 * Consumes and campaigns, now and later, fail with RUKUN_ECANCELLED, except those that a
 * running handler makes in its own thread. Each rukun_queue_run returns after its current
 * job. An ack or nack no longer outlasts an outage. Held locks and all
 * other calls are not affected. */
RUKUN_API void rukun_client_drain(rukun_client *client);
/* rukun_client_drain with a time limit, and also safe in a signal handler. When the limit
 * expires, the jobs of running handlers are requeued without using an attempt. The handlers
 * are not stopped, so the process should then exit. The earliest limit applies. */
RUKUN_API void rukun_client_drain_within(rukun_client *client, uint64_t limit_ms);
/* Waits until the client is draining and every rukun_queue_run has returned. Do not call it
 * in a handler. RUKUN_ETIMEOUT: the time limit has expired first.  RUKUN_ECLOSED. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_client_drain_wait(rukun_client *client,
                                                                rukun_error *err);
/* Not 0 after rukun_client_drain. A long handler can then save its state, and requeue its
 * job with rukun_queue_return. */
RUKUN_API int rukun_client_is_draining(const rukun_client *client);

#ifdef __cplusplus
}
#endif
#endif
