/* worker.h - one event loop with everything that hangs off it; there are no globals.
 *
 * A turn: libevent calls back whatever is ready, then the host is flushed exactly once,
 * then every connection with output gets one write. A turn that has taken its share of
 * calls ends early: what else is ready comes first in the next one. Whoever enters the host
 * calls rk_worker_touch first, so that its clock is set before the first event of the turn.
 */
#ifndef RK_RUKUND_WORKER_H
#define RK_RUKUND_WORKER_H

#include "base/arena.h"
#include "base/random.h"
#include "host/host.h"
#include "rukund/sys/alarm.h"
#include "rukund/net/answers.h"
#include "rukund/sys/background.h"
#include "rukund/metrics/callers.h"
#include "rukund/runtime/calls.h"
#include "rukund/config/config.h"
#include "rukund/sys/convert.h"
#include "rukund/sys/disk.h"
#include "rukund/runtime/engine.h"
#include "rukund/sys/log.h"
#include "rukund/sys/memory.h"
#include "rukund/metrics/metrics.h"
#include "rukund/listener/secure.h"
#include "rukund/listener/strangers.h"
#include "rukund/net/stream.h"

struct event;
struct event_base;
struct evconnlistener;
struct evdns_base;
struct rk_peers;
struct rk_access;
struct rk_http;
struct rk_rpc;
struct rk_redis_engine;

enum { RK_WORKER_LISTENERS = 3, RK_WORKER_RESERVED = 128 };

struct rk_worker {
    const struct rk_config *config;
    struct rk_log log;
    struct event_base *base;
    struct evdns_base *dns;
    struct rk_host *host;
    const struct rk_engine *engine;
    struct rk_redis_engine *redis; /* the redis engine's own; NULL with the embedded one */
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
    struct rk_callers clients,
        tokens;                /* who asks, by what they call themselves and by token */
    struct rk_buffers buffers; /* of clients' connections */
    uint64_t cuts_said, cuts_said_us; /* of those, in the log */
    struct rk_answers_all answers;    /* large ones that wait for their readers */
    uint64_t warm_most;               /* see rk_alloc_keep_warm */
    uint64_t answers_most;            /* bytes of values that only they hold */
    struct rk_metrics metrics;
    struct rk_memory memory;
    struct rk_random random;
    struct rk_arena arena;       /* of the request being decoded */
    struct rk_arena reply_arena; /* of the reply being encoded */
    struct rk_buf reply_buf;
    struct rk_buf scratch;    /* of the document being made */
    struct rk_buf slots_text; /* part of a document, of this version of the slot map: */
    uint64_t slots_version;
    struct rk_alarm alarm;
    struct event *signals[2];
    struct evconnlistener *listeners[RK_WORKER_LISTENERS];
    char http_address[RK_ADDRESS_MAX]; /* as told to others */
    char rpc_address[RK_ADDRESS_MAX];
    char peer_address[RK_ADDRESS_MAX];
    int descriptor_max;  /* for clients; those above are for files and peers */
    uint64_t stop_by_us; /* while stopping: give up waiting then */
    int exit_code;
    bool is_turn_open;
    bool is_late;       /* this turn takes no further calls */
    uint64_t turn_us;   /* when it began */
    size_t copy_size;   /* of the large copies of this turn */
    uint64_t take_turn; /* before it they are the host's */
    uint64_t flush_us;  /* and when the flush of the host did */
    uint64_t asked_us;  /* when that last asked for its time */
    uint64_t cpu_us;    /* processor time of this thread at the end of the last one */
    uint64_t slice_us;  /* before which no slices are taken that are not urgent */
    bool is_full;       /* as told to the host */
    bool is_restless;   /* do not sleep before the next turn */
    bool is_stopping;
    bool is_resting;  /* HTTP takes no connections: there are too many */
    bool has_callers; /* more of them may wait: they are for the next turn */
    bool is_over;
};

/* All that needs neither a loop nor a host. */
void rk_worker_init(struct rk_worker *worker, const struct rk_config *config);
/* Runs a node until it is told to stop; the process's exit code. */
int rk_worker_run(const struct rk_config *config);

/* Opens the turn: sets the host's clock, once a turn. */
void rk_worker_touch(struct rk_worker *worker);
/* room.c: what it uses of disk and memory, at the beginning of a turn. */
void rk_worker_look(struct rk_worker *worker);
/* With less free disk growth is refused. */
uint64_t rk_worker_disk_bound(const struct rk_worker *worker);
/* Ends the turn soon if what it did so far took long; now_us as of rk_worker_us. */
void rk_worker_pace(struct rk_worker *worker, uint64_t now_us);
/* Both, for work that the host knows nothing of. */
void rk_worker_count(struct rk_worker *worker);
/* Turns, until the node is over. */
void rk_worker_loop(struct rk_worker *worker);
/* Of struct rk_host_io; the context is the worker. */
bool rk_worker_is_spent(void *context);
bool rk_worker_prefault(void *context, struct rk_prefault *prefault,
                        struct rk_prefault_need need);
/* Before a whole message of the stream is copied. False: it is shown again. */
bool rk_worker_may_take(struct rk_worker *worker, struct rk_stream *stream, size_t size);
/* CLOCK_MONOTONIC in microseconds. */
uint64_t rk_worker_us(void);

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
