/* client.h - what all layers of librukun share: the client, its mutex and its event loop.
 *
 * There are two kinds of threads. Callers build a call, submit it and wait for it. The I/O
 * thread owns everything marked (io). Whatever both use is guarded by client->lock and
 * marked (lock). Each layer keeps its state in a struct that lower layers cannot see. */
#ifndef RUKUN_SHARED_CLIENT_H
#define RUKUN_SHARED_CLIENT_H

#include "base/containers/list.h"
#include "base/random.h"
#include "shared/error.h"
#include "util/platform.h"
#include "util/process.h"

#include <stdatomic.h>

/* An election is the lock with this prefix and its name. */
#define RK_ELECTION_PREFIX "election/"

/* Who runs the loop: see call/drive.c (lock). */
struct rk_drive {
    struct rk_standby standby;   /* (io) */
    pthread_cond_t back;         /* the I/O thread waits here for a caller to leave */
    atomic_bool has_lone_caller; /* the latest call blocked, with no other beside it */
    bool is_lent;                /* a caller may take the loop */
    bool is_driven;              /* a caller has taken it */
    bool is_starting;            /* it will see submitted calls without a wake-up */
    uint32_t callers;            /* that block now */
    uint64_t lent_until_ms;      /* when the I/O thread wakes by itself */
};

struct rukun_client {
    atomic_int references;
    void (*destroy)(struct rukun_client *client);
    uint64_t process; /* rukun_process_id() */
    char name[128];
    char session_name[328]; /* also has the process and the host */
    char id[40];            /* of requests: random */
    uint64_t session_ttl_ms;
    uint64_t default_deadline_ms;
    bool is_forwarding;
    bool must_connect;
    enum rk_encoding values; /* the form in which callers want them */
    bool converts_cache_values;
    bool has_stale_reads;
    int (*interrupted)(void *context);
    void (*on_state)(void *context, const rukun_connection *connection);
    void (*on_call)(void *context, const rukun_call_info *call);
    void (*on_token_needed)(void *context, rukun_client *client);
    void *context;

    pthread_t thread;
    bool has_thread;
    struct rk_wakeup wakeup;
    pthread_mutex_t lock;
    pthread_cond_t changed; /* topology learnt, session opened, closed */

    /* (lock) */
    struct rk_drive drive;
    bool is_closing;
    bool is_closed;
    uint64_t interrupts;
    struct rk_list awaited;      /* see jobs/awaited.c */
    struct rk_list unowned_sets; /* submitted outside any handler; oldest first */

    /* (io) */
    struct event_base *base;
    struct event *timer;
    struct rk_random random;

    struct rk_transport *transport;
    struct rk_topology *topology;
    struct rk_discovery *discovery;
    struct rk_health *health;
    struct rk_calls *calls;
    struct rk_session *session;
    struct rk_keepalives *keepalives;
    struct rk_unreceived *unreceived;
    struct rk_fills *fills;
    struct rk_near_stream *near;
    struct rk_locks *locks;
    struct rk_workers *workers;
};

static inline uint64_t rk_sooner(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms < b_ms ? a_ms : b_ms;
}

void rk_client_retain(struct rukun_client *client);
void rk_client_release(struct rukun_client *client);
enum rk_status rk_client_check(const struct rukun_client *client, rukun_error *err);
/* Makes the I/O thread run an iteration of its loop. */
void rk_client_wake(struct rukun_client *client);
bool rk_client_is_closing(struct rukun_client *client);

/* latch.c */
/* (lock) The end has come. Gives the lock up. */
void rk_latch_open(struct rk_latch *waiter, struct rukun_client *client);
/* (lock) Until the end, or for a while. */
void rk_latch_sleep(struct rk_latch *waiter, struct rukun_client *client);
/* (lock) False if the call is interrupted before its end or, if is_undoable, after it.
 * It can unwind, with the mutex unlocked. */
bool rk_latch_wait(struct rk_latch *waiter, struct rukun_client *client,
                   uint64_t interrupts, bool is_undoable);
#endif
