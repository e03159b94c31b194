/* worker.h - one event loop with everything that hangs off it; there are no globals.
 *
 * A turn: libevent calls back whatever is ready, then the host is flushed exactly once,
 * then every connection with output gets one write. A turn that has taken its share of
 * calls ends early: what else is ready comes first in the next one. Whoever enters the host
 * calls rk_worker_touch first, so that its clock is set before the first event of the turn.
 */
#ifndef RK_RUKUND_WORKER_H
#define RK_RUKUND_WORKER_H

#include "rukund/listener/listener.h"
#include "rukund/runtime/services.h"
#include "rukund/sys/alarm.h"
#include "rukund/sys/background.h"

struct event;
struct rk_peers;

struct rk_worker {
    const struct rk_config *config;
    struct rk_log log;
    struct event_base *base;
    struct rk_reactor reactor;
    struct rk_services services;
    struct rk_documents documents;
    struct rk_pressure pressure;
    struct rk_host *host;
    struct rk_engine engine;
    struct rk_disk *disk;
    struct rk_wal *wal;
    struct rk_wal_batch *batch; /* for the disk at the end of this turn, or NULL */
    struct rk_background *lanes[RK_HOST_LANES]; /* a thread each for work of the host */
    struct rk_access *access;
    struct rk_converter *converter;
    struct rk_peers *peers;
    struct rk_listeners *listeners;
    struct rk_streams streams;
    struct rk_calls calls;
    struct rk_buffers buffers;     /* of clients' connections */
    struct rk_answers_all answers; /* large ones that wait for their readers */
    uint64_t answers_most;         /* bytes of values that only they hold */
    struct rk_metrics metrics;
    struct rk_memory memory;
    struct rk_random random;
    struct rk_arena arena;       /* of the request being decoded */
    struct rk_arena reply_arena; /* of the reply being encoded */
    struct rk_buf reply_buf;
    struct rk_buf scratch; /* of the document being made */
    struct rk_alarm alarm;
    struct event *signals[2];
    uint64_t stop_by_us; /* while stopping: give up waiting then */
    int exit_code;
    uint64_t flush_us; /* when the host's flush began */
    uint64_t cpu_us;   /* processor time of this thread at the end of the last one */
    uint64_t slice_us; /* before which no slices are taken that are not urgent */
    bool is_restless;  /* do not sleep before the next turn */
};

/* All that needs neither a loop nor a host. */
void rk_worker_init(struct rk_worker *worker, const struct rk_config *config);
/* Runs a node until it is told to stop; the process's exit code. */
int rk_worker_run(const struct rk_config *config);

/* Opens the engine and access control, once the host and the event base exist. */
RK_MUST_CHECK enum rk_status rk_worker_open_services(struct rk_worker *worker);
/* The reactor's `begin` hook. */
void rk_worker_begin(void *context);
/* Turns, until the node is over. */
void rk_worker_loop(struct rk_worker *worker);
/* Of struct rk_host_io; the context is the worker. */
bool rk_worker_is_spent(void *context);

/* For code that does not take struct rk_services yet. */
#define rk_worker_us()              rk_clock_us()
#define rk_worker_touch(worker)     rk_reactor_touch(&(worker)->reactor)
#define rk_worker_count(worker)     rk_reactor_count(&(worker)->reactor)
#define rk_worker_pace(worker, now) rk_reactor_pace(&(worker)->reactor, now)
#define rk_worker_may_take(worker, stream, size)                                           \
    rk_reactor_may_take(&(worker)->reactor, stream, size)
#endif
