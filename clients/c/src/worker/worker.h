/* worker.h - what the threads in rukun_queue_run share.
 *
 * Threads with the same topic and options form a pool. One idle member consumes a job for
 * each idle member, so a worker never holds a job that it cannot start. During a backlog, a
 * member that only waits for its ack counts too, which saves a round trip. If that ack is
 * slow, the job that was consumed for it is returned after a second, or kept alive if the
 * pool has one member. All pools of a client follow the same rules for suspects, which are
 * jobs that may crash the process.
 * See "Worker scheduling" at the end of this file. */
#ifndef RUKUN_WORKER_WORKER_H
#define RUKUN_WORKER_WORKER_H

#include "jobset/jobset.h"

#include <sys/types.h>

enum { RK_MIDDLEWARE_MAX = 64 };

struct rk_workers {
    pid_t pid;
    atomic_bool is_draining;
    atomic_bool has_dropped_progress, has_warned_of_retention;
    _Atomic uint64_t drain_end_ms; /* UINT64_MAX: there is no time limit */
    /* No later than the first ready_until_ms. It changes only under the lock. */
    _Atomic uint64_t ready_check_ms;
    bool has_announced_drain; /* (io) */
    /* (lock) */
    bool is_overdue;        /* that limit has expired; only the loop's owner changes this */
    uint32_t requeue_count; /* of the jobs that were running then, while in flight */
    pthread_cond_t changed;
    struct rk_list pools;
    struct rk_list works;     /* those that are admitted, until they are settled */
    atomic_uint work_count;   /* can be read without the lock */
    atomic_uint acking_count; /* of those, how many wait for their plain ack */
    /* While a suspect is isolated, no pool consumes. */
    const struct rk_work *isolated;
    uint64_t isolation_end_ms;
    uint64_t budget_ms, budget_at_ms; /* the time left for isolation, as of that moment */
    bool has_waited_for_suspect;
    uint32_t ramp; /* how many more suspects with one failure may run beside the first */
    uint64_t ramp_at_ms;
    /* The current series of rejected follow-ups. */
    uint64_t stalled_since_ms, rejected_at_ms;
};

/* The response to one consume, which its jobs share. */
struct rk_work_batch {
    atomic_uint references;
    rukun_deliveries *deliveries;
};

struct rk_work {
    rukun_work shown; /* first, so that a handler's pointer converts to this struct */
    struct rk_work_batch *batch;
    rukun_keepalive *keepalive;
    /* (lock) */
    struct rk_list link;     /* in workers->works */
    struct rk_list ready;    /* in its pool, until a thread takes it */
    uint64_t ready_until_ms; /* when it is returned if no thread has taken it */
    bool is_started;
    bool has_returned;    /* its handler */
    bool waits_for_space; /* to be acked, after that */
    bool is_overdue;      /* it was requeued at the time limit of a drain */
    bool is_settled, is_acked;
    char settle_error[256]; /* of the last attempt to settle it, or "" */
    /* Only the handler uses these. */
    const struct rk_runner *runner;
    _Atomic uint64_t timeout_at_ms; /* 0: no timeout is running */
    uint64_t suspect_started_ms;    /* 0: it is no suspect, or has not started */
    struct rk_call *pending_ack;    /* built but not sent; see rukun_work_ack */
    rukun_error rejection;          /* of the pending ack */
    struct rk_handler handler;
    bool has_waited; /* its ack then releases the handler's sets */
    bool is_waiting; /* the cluster holds it until a set ends */
    struct rk_buf late_progress;
    uint8_t late_encoding; /* RK_ENCODING_NONE: there is no such report */
};

/* One call of rukun_queue_run. */
struct rk_runner {
    rukun_client *client;
    const char *topic; /* the first one, if opts.topics has several */
    void *context;
    rukun_run_opts opts;
    struct rk_pool *pool;
    uint64_t interrupts;
    /* The thread can be cancelled only in its handler, and while it waits for a job. */
    int cancel_state; /* the caller's */
    /* What the thread holds, in case its stack is unwound. */
    struct rk_work *work;
    struct rk_work_batch *batch;
    struct rk_list admitted; /* of that batch */
    bool is_idle, is_acking, is_polling;
    bool is_alone; /* in its pool, when its last ack began */
};

/* drain.c */
void rk_workers_init(struct rk_workers *workers);
void rk_workers_fini(struct rk_workers *workers);
/* (lock) */
void rk_drain_call_begin(struct rk_call *call, const struct rk_request *request);
/* (io) Ends the call instead of sending it, if the drain applies to it. */
bool rk_drain_ends(struct rk_call *call);
/* (io) */
void rk_drain_tick(struct rukun_client *client, uint64_t now);
/* (lock) Why the runner must stop, or RK_OK. A drain is RK_ECANCELLED. */
enum rk_status rk_runner_stop_reason(const struct rk_runner *runner);
/* Sleeps, and returns false as soon as the runner must stop. */
bool rk_runner_pause(const struct rk_runner *runner, uint64_t ms);

/* Acts on a pending cancellation of the thread, which must hold no mutex. */
void rk_runner_cancel_point(const struct rk_runner *runner);

/* drain_limit.c (io) */
void rk_drain_limit_tick(struct rukun_client *client, uint64_t now);
uint64_t rk_drain_limit_next(struct rukun_client *client);

/* work.c */
/* Retains the batch. NULL: out of memory. */
struct rk_work *rk_work_new(rukun_client *client, struct rk_work_batch *batch,
                            size_t index);
void rk_work_free(struct rk_work *work);
void rk_work_batch_release(struct rk_work_batch *batch);
/* Records the result of a call that settles a running job. */
void rk_work_note(const struct rk_call *call, const struct rk_reply *reply);
/* See rk_features.invalid. */
void rk_work_note_invalid(struct rukun_client *client, const char *subject,
                          const char *why);
/* Frees a job that no thread will finish. It is nacked in the background if it has started,
 * and otherwise requeued. */
void rk_work_abandon(struct rk_work *work);
/* Starts the time that the option timeout_ms allows. */
void rk_work_start_timeout(struct rk_work *work);
/* Settles the job after its handler has returned this status and error. */
void rk_work_finish(struct rk_runner *runner, struct rk_work *work, enum rk_status status,
                    rukun_error *err);
/* Returns a job that has not started, and reports a failure. */
bool rk_work_postpone(const struct rk_runner *runner, struct rk_work *work,
                      uint64_t delay_ms);
/* work may be NULL. */
void rk_runner_report(const struct rk_runner *runner, const struct rk_work *work,
                      const rukun_error *err);

/* middleware.c */
rukun_status rk_middleware_call(const struct rk_runner *runner, rukun_handler handler,
                                struct rk_work *work, rukun_error *err);

/* nesting.c */
/* Ends the protection of an acked job's sets. After an error, it expires by itself. */
void rk_nesting_release(struct rk_work *work);

/* gate.c: which jobs may run beside each other. */
enum rk_admission { RK_ADMIT, RK_ADMIT_ISOLATED, RK_RETURN, RK_RETURN_LATER };
/* (lock) The time until pools may consume again, or 0. */
uint64_t rk_gate_closed_ms(const struct rk_workers *workers, uint64_t now);
/* (lock) Decides on a job that has just arrived, and lists it if it is admitted. */
enum rk_admission rk_gate_admit(struct rukun_client *client, struct rk_work *work);
/* Waits until an admitted job can start. False: it was returned instead. */
bool rk_gate_enter(const struct rk_runner *runner, struct rk_work *work);
/* Unlists and frees an admitted job. */
void rk_gate_leave(struct rukun_client *client, struct rk_work *work);

/* pool.c */
enum rk_status rk_pool_join(struct rk_runner *runner, rukun_error *err);
/* Also abandons whatever the runner still holds. */
void rk_pool_leave(struct rk_runner *runner);
/* Counts the runner as about to be idle, because it only has to ack its job. True: it must
 * call rk_pool_poll_early once that ack is submitted. */
bool rk_pool_expect(struct rk_runner *runner);
void rk_pool_poll_early(void *runner);
/* Waits for an admitted job, and stores it in runner->work. An error ends the run. */
enum rk_status rk_pool_next(struct rk_runner *runner, rukun_error *err);
/* (io) Returns the jobs that have waited too long for a thread. */
void rk_pools_tick(struct rukun_client *client, uint64_t now);
uint64_t rk_pools_next(struct rukun_client *client);

/* --- Worker scheduling
 *
 * The Python, Go and TypeScript workers follow these rules, and C most of them. A
 * handler is *live* until it returns or is written off (docs/clients/workers.md), even
 * if its job has timed out or was cancelled.
 *
 * --- Slots
 *
 * One long poll asks for as many jobs as there are free slots. A job gives up its slot
 * early in two cases: its handler is *abandoned* at the timeout, or its ack has waited
 * for 1 s. The poll skips a topic that has more than `concurrency` such jobs. A topic
 * therefore has at most twice `concurrency` live handlers.
 *
 * --- Batched acks
 *
 * When handlers return, the worker sends their acks in one request per topic, together
 * with its next consume. Up to `concurrency` jobs whose acks are in flight lend their
 * slots to that consume.
 *
 * An ack waits neither for a running handler nor for the response to another ack. In
 * TypeScript, only the acks of one tick share a request, unless the worker has
 * `nonBlocking`. An ack that its batch does not confirm is sent again by itself, so each
 * job gets its own error.
 *
 * An ack with follow-ups, and that of a suspect or a rate-limited job, are not batched.
 * Neither is a handler's own ack, unless it has only a result of up to 256 bytes. In
 * Python, the ack of a result that a typed handler returns lends its slot as a plain one
 * does.
 *
 * --- One slot
 *
 * A worker with one slot also sends its plain ack and its next consume together, in that
 * order, so that they share a commit. The next handler starts only after the ack has
 * succeeded or failed for good. A job that has waited 1 s for that is returned, and the
 * worker does not consume again until the ack has ended.
 *
 * The consume waits for the ack's response if the worker has several topics and the job
 * has an ordering group. It would otherwise choose a topic before the group's next job is
 * ready.
 *
 * In C and Lua, one thread waits for both responses, so that consume does not wait for
 * jobs. It is sent only during a backlog, and its job is kept alive instead of returned.
 *
 * --- Blocked jobs
 *
 * A job does not start beside a live handler of | Unless:
 * - The same message
 * - The same ordering group | That handler has settled its job itself, or has timed out
 *   without being cancelled
 * - Another suspect, if the job is a suspect too | That handler has given up its slot or
 *   waits for this job, or both have timed out only once
 *
 * In the first two cases, the job waits up to 2 s for a handler that is not abandoned.
 * The worker then returns it, so that a crash cannot count against a job that never
 * started. The delay is a quarter of the blocking handler's run time, between 1 and 10
 * s. This raises `attempt`, but not `failures`.
 *
 * --- Suspects
 *
 * A suspect is a delivery with the flag `alone`. A worker has a budget of 8 s for
 * isolating suspects, and regains 1 s in every 10 s of ordinary work. If no other
 * suspect is running, the worker:
 *
 * 1. Stops polling, and returns the rest of the batch.
 * 2. Waits for its running jobs, for up to half of the budget. It returns a last attempt
 *    meanwhile.
 * 3. Starts the suspect, and waits until it ends or the budget is spent.
 * 4. Takes a single job from the same topic if some budget is left, because that may be
 *    a suspect too.
 *
 * A suspect that outlasts the budget continues beside ordinary jobs. If it crashes then,
 * each of them loses an attempt. They become suspects before their last one, and no
 * longer run beside it.
 *
 * --- The C worker
 *
 * Threads that call `rukun_queue_run` with the same topic and options form a pool. One
 * idle thread consumes a job for each idle thread. A thread waits for its own ack, so a
 * job never gives up its slot early, and no handler is abandoned or written off.
 *
 * The rules for blocked jobs and suspects apply to all pools of a client, except that a
 * blocked job is always postponed by 1 s, and that the poll after a suspect is not
 * limited to one job. */

#endif
