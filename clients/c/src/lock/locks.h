/* locks.h - a lock handle inside librukun: lock.c makes and ends it, acquire.c gets it
 * granted. */
#ifndef RUKUN_LOCKS_H
#define RUKUN_LOCKS_H

#include "lock/leases.h"
#include "session/session.h"
#include "util/holds.h"
#include "util/unwind.h"

enum { RK_OWNER_SIZE = RK_NAME_MAX + 1 };

/* The events that a node sends about locks, see told.c (io). */

struct rk_told {
    struct rk_link *link; /* who was asked to tell; NULL: nobody */
    char session[80];     /* for this one */
    struct rk_buf after;  /* msgpack: the place of the last event, as the node named it */
    uint32_t after_count; /* its fields */
    uint32_t questions;   /* under way: whether a lock is still held */
};

struct rk_locks {
    /* (lock) */
    struct rk_holds holds;
    struct rk_leases leases;
    struct rk_list reissues; /* see reissue.h */
    uint64_t owner_count;
    bool is_locking; /* the client asks for locks, or is about to */

    struct rk_told told;
};

struct rukun_lock {
    struct rukun_client *client; /* retained */
    char *resource;
    struct rk_resource_in *items; /* NULL, or all of several, in one piece of memory */
    uint32_t item_count;
    char owner[RK_OWNER_SIZE];
    char session[RK_SESSION_ID_SIZE]; /* "" for a lease of its own */
    uint64_t session_number;          /* of the client, at the grant */
    _Atomic uint64_t fence;
    _Atomic uint64_t safe_until_ms; /* without a session */
    _Atomic uint64_t lease_ms;
    atomic_int pins; /* started calls that use it; each delays rukun_lock_free */
    atomic_bool is_released;
    atomic_bool is_unsure; /* it may have become exclusive, under a fence not known here */
    struct rk_hold hold;   /* its place among those that the nodes are asked about */
    struct rk_lease_link *links; /* (lock) one for each resource, see leases.h */
    bool is_end_unmeasured;      /* the wait was counted against max_hold */
    uint64_t visit;              /* (lock) */
    bool is_counted;      /* the cluster counted its acquire: a release undoes only that */
    struct rk_list watch; /* among those whose holders want to hear of a loss */
    void (*on_lost)(void *context, const rukun_lock *lock);
    void *lost_context;
    struct rk_list loss_waits; /* (lock) see loss_waits.h */
    bool has_ended;            /* (lock) it is released for good */
};

/* lock.c */
/* What to ask for: one resource, or several. */
struct rk_wanted {
    const char *resource;
    const rukun_resource *resources;
    size_t count;
    const rukun_lock_opts *opts; /* as given; NULL: the defaults */
    bool is_blocking;            /* this thread does nothing else until it is granted */
};

/* A handle that is not granted yet, once all of it is found to be right; *own gets the
 * options. */
enum rk_status rk_lock_prepare(struct rukun_lock **out, struct rukun_client *client,
                               const struct rk_wanted *wanted, rukun_lock_opts *own,
                               rukun_error *err);
void rk_lock_destroy(struct rukun_lock *lock); /* gives nothing back */
/* The request of a grant; item is lent to it. */
void rk_lock_ask(struct rk_request *request, const struct rukun_lock *lock,
                 const rukun_lock_opts *opts, struct rk_resource_in *item);
/* It is granted: from here on what is said of it counts. Its max_hold, if any, is known to
 * end between end_ms and end_max_ms. */
void rk_lock_hold(struct rukun_lock *lock, const rukun_lock_opts *opts, uint64_t end_ms,
                  uint64_t end_max_ms);
struct rk_request rk_lock_release_request(const char *resource, const char *owner,
                                          const char *session, uint64_t fence);
/* A release to the waiter with the owner name `to`. The handle counts as released until
 * rk_transfer_end gets the call's result. */
enum rk_status rk_transfer_call(struct rk_call **out, struct rukun_lock *lock,
                                struct rk_slice to, rukun_error *err);
/* After an error, the lock is held again, or lost if the outcome is unknown. */
void rk_transfer_end(struct rukun_lock *lock, enum rk_status status, bool is_unknown);
/* The end of a release in the background. */
void rk_lock_released(struct rk_call *call, void *context);

/* Releases it in the background; done frees the call. False: it is not held, or no memory.
 */
bool rk_lock_let_go(struct rukun_lock *lock, rk_call_done done, void *context);
/* A release to be waited for; the handle is released from here on. */
enum rk_status rk_release_call(struct rk_call **out, struct rukun_lock *lock,
                               rukun_error *err);

/* election.c */
/* The lock that a candidate acquires. opts.owner points to `owner`: do not copy this. */
struct rk_candidate {
    char resource[RK_NAME_MAX + 1];
    char owner[RK_OWNER_SIZE];
    rukun_lock_opts opts;
};

/* The name of the election's lock. It also checks the client. */
enum rk_status rk_election_resource(char out[RK_NAME_MAX + 1], rukun_client *client,
                                    const char *election, rukun_error *err);
enum rk_status rk_candidate_init(struct rk_candidate *out, struct rukun_client *client,
                                 const char *election, const char *value,
                                 const rukun_lock_opts *opts, rukun_error *err);
/* The candidate's value in an owner name, which is "id.number=value". */
struct rk_slice rk_election_value(struct rk_slice owner);
/* A call that reads the leader and the candidates from the election's lock. */
enum rk_status rk_election_info_call(struct rk_call **out, rukun_client *client,
                                     const char *resource, rukun_error *err);

/* lost.c */
/* (lock) Until when the lock is held, by what is known now; 0: it is lost. */
uint64_t rk_lost_at(const struct rukun_lock *lock);
/* (lock) Makes the I/O thread look for losses by then. */
void rk_lost_plan(const struct rukun_lock *lock);
/* It is granted: on_lost is called once, unless it is forgotten before. */
void rk_lost_watch(struct rukun_lock *lock);
/* When this returns on_lost does not run, and will not. */
void rk_lost_forget(struct rukun_lock *lock);

void rk_lost_tick(struct rukun_client *client, uint64_t now);
uint64_t rk_lost_next(struct rukun_client *client);

/* told.c: events, and questions where none are told. */
void rk_told_tick(struct rukun_client *client, uint64_t now); /* before calls leave */
uint64_t rk_told_next(struct rukun_client *client);
void rk_told_answer(struct rk_link *link, bool is_problem, const msgpack_object *body);
void rk_told_event(struct rk_link *link, const msgpack_object *event);
void rk_told_closed(struct rk_link *link);
/* (io) The client has switched to another cluster, so all its locks are lost. */
void rk_told_reset(struct rukun_client *client);

/* acquire.c */
struct rk_acquire;
/* The end: the lock is held, or it is not and err says why. In the I/O thread, or in
 * rk_acquire_start if the client is closed. */
typedef void (*rk_acquire_done)(void *context, enum rk_status status,
                                const rukun_error *err);
/* The lock is lent until the end, with which the object goes. */
enum rk_status rk_acquire_new(struct rk_acquire **out, struct rukun_lock *lock,
                              const rukun_lock_opts *opts, rk_acquire_done done,
                              void *context, rukun_error *err);
void rk_acquire_start(struct rk_acquire *acquire);
/* (io) Runs before each attempt of any call. False: the call has ended. */
bool rk_acquire_prepare(struct rk_call *call);
/* (lock) Before the end, which then comes at once; wake the client. */
void rk_acquire_cancel(struct rk_acquire *acquire);
/* The last step of a successful acquire, in the thread that receives the lock. If the lock
 * is already lost, releases it and returns RK_ESESSION, RK_ELOST or RK_ECLOSED. Otherwise,
 * on_lost is called from now on. */
enum rk_status rk_acquire_check(struct rukun_lock *lock, rukun_error *err);
/* Start and wait. */
enum rk_status rk_lock_acquire(struct rukun_lock *lock, const rukun_lock_opts *opts,
                               rukun_error *err);
#endif
