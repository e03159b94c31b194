/* worker.h - one event loop with everything that hangs off it; there are no globals.
 *
 * A turn: libevent calls back whatever is ready, then the host is flushed exactly once,
 * then every connection with output gets one write. A turn that has taken its share of
 * calls ends early: what else is ready comes first in the next one. Whoever enters the host
 * calls rk_worker_touch first, so that its clock is set before the first event of the turn.
 */
#ifndef RK_RUKUND_WORKER_H
#define RK_RUKUND_WORKER_H

#include "rukund/listener/secure.h"
#include "rukund/listener/strangers.h"
#include "rukund/runtime/services.h"
#include "rukund/sys/alarm.h"
#include "rukund/sys/background.h"

struct event;
struct evconnlistener;
struct rk_peers;
struct rk_http;
struct rk_rpc;

enum { RK_WORKER_LISTENERS = 3, RK_WORKER_RESERVED = 128 };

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
    struct rk_http *http;
    struct rk_rpc *rpc;
    struct rk_streams streams;
    struct rk_secure secure;
    struct rk_strangers strangers;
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
    struct evconnlistener *listeners[RK_WORKER_LISTENERS];
    char http_address[RK_ADDRESS_MAX]; /* as told to others */
    char rpc_address[RK_ADDRESS_MAX];
    char peer_address[RK_ADDRESS_MAX];
    int descriptor_max;  /* for clients; those above are for files and peers */
    uint64_t stop_by_us; /* while stopping: give up waiting then */
    int exit_code;
    uint64_t flush_us; /* when the host's flush began */
    uint64_t cpu_us;   /* processor time of this thread at the end of the last one */
    uint64_t slice_us; /* before which no slices are taken that are not urgent */
    bool is_restless;  /* do not sleep before the next turn */
    bool is_resting;   /* HTTP takes no connections: there are too many */
    bool has_callers;  /* more of them may wait: they are for the next turn */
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

/* Guards a listener: when accept fails, as for want of descriptors, it rests until
 * rk_worker_listen_again instead of failing in every turn. Undone before it is freed. */
void rk_worker_guard(struct rk_worker *worker, struct evconnlistener *listener);
void rk_worker_unguard(struct rk_worker *worker, struct evconnlistener *listener);
void rk_worker_listen_again(struct rk_worker *worker);
/* For each connection that is taken, or ends: very many at once are for several turns. */
void rk_worker_accepted(struct rk_worker *worker);
/* As many descriptors as the system allows; RK_WORKER_RESERVED of them are not for clients.
 */
void rk_worker_raise_limits(struct rk_worker *worker);
/* Whether clients use all descriptors that are for them. */
bool rk_worker_is_crowded(const struct rk_worker *worker);

/* Makes a listening socket on "host:port"; *address becomes what was bound, with the
 * real port. -1 after logging why. */
int rk_worker_listen(struct rk_worker *worker, const char *what, const char *text,
                     struct rk_address *address);
/* Settles what others are told of the three bound addresses. False after logging why. */
bool rk_worker_advertise(struct rk_worker *worker, const struct rk_address *http,
                         const struct rk_address *rpc, const struct rk_address *peer);
#endif
