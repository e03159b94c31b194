/* internal.h - inside librukun: the client, its calls, links and picture of the cluster.
 *
 * Two kinds of threads. Callers build a struct rk_call, hand it over and wait for it.
 * The one I/O thread owns everything marked (io): links, routing, retries, session.
 * What both touch is under client->lock, marked (lock). */
#ifndef RUKUN_INTERNAL_H
#define RUKUN_INTERNAL_H

#include "api/api.h"
#include "api/encoding/unpack.h"
#include "base/heap.h"
#include "base/list.h"
#include "base/random.h"
#include "net/channel.h"
#include "net/endpoint.h"
#include "util/holds.h"
#include "keepalive.h"
#include "leases.h"
#include "mismatch.h"
#include "lookup.h"
#include "util/platform.h"
#include "util/process.h"
#include "rukun.h"

#include <event2/event.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/types.h>

enum {
    RK_ENDPOINTS_MAX = 32,
    RK_NODES_MAX = 16,
    RK_LINKS_MAX = 256,
    RK_GROUPS_MAX = 257, /* group ids 0 .. 256 */
    RK_SLOTS = 4096,
    RK_CALLS_MAX = 65536,  /* calls under way in one client */
    RK_CALL_LARGE = 65536, /* from here on a call has another connection than the session */
    /* Nodes stop reading from a connection with 1024 calls under way, and what keeps the
     * session alive must not stand behind those that wait. */
    RK_WAITS_FIRST = 128, /* that share a connection with all else */
    RK_WAITS_MAX = 900,   /* on one of their own */
    RK_RETRY_FIRST_MS = 10,
    RK_RETRY_MAX_MS = 500,
    RK_REFRESH_MS = 40, /* between questions for the cluster while it is wanted */
    RK_CONNECT_MS = 1000,
    RK_CONNECT_HASTY_MS = 250, /* while the name has further addresses */
    RK_HELLO_MS = 1000,        /* from the connection to the node's greeting */
    RK_CLOSE_MS = 1000,
    RK_RPC_HELLO = 0, /* rpc ids below RK_RPC_FIRST are the link's own */
    RK_RPC_CLUSTER = 1,
    RK_RPC_PING = 2,
    RK_RPC_EVENTS = 3,
    RK_RPC_NEAR = 4, /* and all up to */
    RK_RPC_FIRST = 16,
    RK_DOCUMENT_PERIOD_MS = 5000, /* the cluster is asked for at least so often */
    RK_UNREACHABLE_MS = 500,      /* a leader out of reach so long: let others forward */
};

/* --- calls */

enum rk_call_state {
    RK_CALL_NEW = 0,
    RK_CALL_QUEUED, /* waits for a leader, a link or its retry time */
    RK_CALL_SENT,
    RK_CALL_DONE
};

struct rk_link;
struct rk_call;
struct rukun_lock;

typedef void (*rk_call_done)(struct rk_call *call, void *context);

/* A number of a write whose fate is not known yet (lock). */
struct rk_open {
    struct rk_list link; /* in client->unanswered, ascending */
    uint64_t seq;        /* 0: a read */
};

struct rk_call {
    struct rk_list link;         /* in client->queued or in its link's sent list (io) */
    struct rk_heap_node timer;   /* by deadline (io) */
    struct rk_list submit;       /* in client->submitted (lock) */
    struct rk_list abandon;      /* in client->abandoned (lock) */
    struct rk_open open;         /* its number among the unanswered (lock) */
    struct rukun_client *client; /* retained */
    struct rukun_lock *lock; /* it is asked for under the session that there is as the call
                              * leaves, and learns which; NULL: no session is wanted */
    struct rk_lease_change *change; /* (lock) its effect on a grant, or NULL */
    struct rk_call_keepalives keepalives;
    enum rk_op op;
    bool is_write;     /* it has a request ID: a write, or a limit.take */
    bool is_resumable; /* if it times out or is cancelled, it continues in the background */
    bool is_wait;      /* its answer may take as long as it asks for */
    uint32_t group;    /* UINT32_MAX: any node */
    struct rk_buf fields; /* msgpack map entries without the map's header */
    uint32_t field_count;
    size_t reason_offset; /* of a last field that may be dropped, see failure.c; 0: none */
    struct rk_buf exact; /* the same with "<name>_json", for nodes that know it; or empty */
    uint32_t exact_count;
    uint32_t depth; /* of the map that they are in */
    uint64_t started_ms;
    uint64_t wait_ms; /* from started_ms. Not in fields: each attempt sends what is left */
    uint64_t deadline_ms;     /* monotonic; UINT64_MAX: none */
    uint64_t denied_until_ms; /* a limit.take is repeated after a denial until then */
    /* (io) */
    uint64_t rpc_id;
    uint64_t sent_ms;  /* the newest attempt */
    size_t sent_size;  /* its message */
    uint64_t retry_ms; /* not before */
    uint32_t attempts;
    uint32_t unsure_count; /* attempts that no node has reported as not done */
    atomic_bool was_sent;  /* once at least: may have happened */
    bool may_forward;      /* this attempt lets the node forward */
    struct rk_link *via;
    char last_node[64];
    enum rk_status last_status; /* of the newest refused attempt, for the error text */
    char last_text[216];
    bool has_caller; /* else it runs in the background, and closing waits for it */
    enum rk_call_state state;
    /* The answer: the thread's until is_done, then the waiter's. */
    bool is_done;             /* (lock) */
    atomic_bool is_abandoned; /* set under the lock: the caller gave up */
    struct rk_latch *waiter;  /* (lock) NULL: done is called, mostly by the thread */
    rk_call_done done;
    void *done_context;
    enum rk_status status; /* RK_OK: body is the result; else text, or a problem in body */
    bool is_problem;
    struct rk_buf body; /* msgpack */
    char text[256];
    char topic[]; /* of a consume from one topic; otherwise "" */
};

/* --- links: one RPC connection a node, and others for large calls and for many waits */

enum rk_link_state { RK_LINK_IDLE = 0, RK_LINK_CONNECTING, RK_LINK_HELLO, RK_LINK_READY };

/* What the node at the other end takes; more would end the connection. */
struct rk_link_bounds {
    uint64_t message_size;
    uint32_t message_depth;
};

struct rk_link {
    struct rukun_client *client;
    struct rk_link *large; /* another one to the same address; NULL: not needed yet */
    struct rk_link *waits; /* another one for calls that wait, which may have the next */
    bool is_second;        /* this is such a one */
    struct rk_link_bounds bounds;
    enum rk_link_state state;
    struct rk_lookup *lookup;    /* of its addresses, while it is under way */
    struct addrinfo *found;      /* owned; all addresses */
    struct addrinfo *next;       /* of them, to be tried when this one fails */
    struct bufferevent *stream;  /* NULL while idle and during the lookup */
    uint32_t socket_slot;        /* of rk_process_socket_add */
    struct rk_buf out;           /* leaves before the loop rests */
    struct rk_channel *channel;  /* NULL: plain text, or not connected */
    struct rk_msgpack_scan scan; /* of the answer that is coming in */
    bool is_skipping;            /* it is too large, and thrown away */
    char address[RK_ADDRESS_SIZE];
    char node[64];     /* name, once known */
    uint64_t retry_ms; /* no connect before */
    uint64_t down_ms;  /* since when it cannot be reached; 0: it can */
    uint32_t failures;
    struct rk_mismatch mismatch;
    uint64_t quiet_ms;   /* since when the node owes an answer and says nothing */
    uint64_t pinged_ms;  /* when it was asked whether it is there; 0: not since then */
    bool is_suspect;     /* a call was abandoned, and the node has been silent since */
    size_t pending_size; /* bytes not yet sent or confirmed at the last look */
    bool has_greeted;    /* a hello has left on this connection */
    bool is_known;       /* named by the newest cluster document or by the options */
    bool is_endpoint;    /* named by the options */
    bool was_member;     /* the address has led to the client's cluster */
    bool has_asked;      /* a cluster.info of ours is under way on it */
    bool has_json;       /* the node knows "<name>_json" */
    bool has_events;     /* and tells of events */
    bool has_changes;    /* of those of caches and topics at least */
    uint64_t asked_ms;
    struct rk_list sent; /* calls without an answer */
    uint32_t sent_count;
    uint32_t wait_count; /* of them, those that wait for something to happen */
};

struct rk_node {
    char name[64];
    char rpc[RK_ADDRESS_SIZE];
    bool is_up;
};

struct rk_topology {
    uint64_t version;         /* raised at each change here */
    uint64_t members_version; /* of the member table that the nodes come from */
    char cluster[40];
    uint64_t history;
    struct rk_node nodes[RK_NODES_MAX];
    uint32_t node_count;
    char leaders[RK_GROUPS_MAX][64]; /* name, "" unknown */
    uint64_t terms[RK_GROUPS_MAX];
    uint32_t group_count; /* with group 0; 0: nothing known yet */
    uint16_t slots[RK_SLOTS];
};

/* --- session */

enum rk_session_state {
    RK_SESSION_NONE = 0,
    RK_SESSION_OPENING,
    RK_SESSION_OPEN,
    RK_SESSION_LOST
};

/* --- events: what nodes tell without being asked each time (io) */

struct rk_told {
    struct rk_link *link; /* who was asked to tell; NULL: nobody */
    char session[80];     /* for this one */
    struct rk_buf after;  /* msgpack: the place of the last event, as the node named it */
    uint32_t after_count; /* its fields */
    uint32_t questions;   /* under way: whether a lock is still held */
};

/* --- near caches: what is told of changed keys, see near_stream.c */

struct rk_near_stream {
    atomic_uint count;     /* of near caches */
    struct rk_list all;    /* struct rukun_near (lock) */
    uint64_t version;      /* raised with each that comes or goes (lock) */
    uint64_t told_version; /* that the node knows; the rest is (io) */
    struct rk_link *link;  /* who tells; NULL: nobody */
    bool is_begun;         /* it has answered that it does */
    uint64_t expected;     /* rpc id of the next answer */
    uint64_t asked_ms;     /* when that was asked; 0: nothing is */
    uint64_t fresh_ms;     /* all that was answered by then was told */
    uint64_t next_ms;
    uint32_t turn;
    uint64_t history, place[RK_GROUPS_MAX]; /* all up to there was told */
};

/* Who runs the loop: see drive.c (lock). */
struct rk_drive {
    pthread_cond_t back;   /* the thread waits for it here while it is lent */
    atomic_bool is_lent;   /* to callers, one at a time */
    atomic_bool is_wanted; /* back, as soon as nobody runs it */
    bool is_driven;        /* by a caller */
    bool is_starting;      /* who will take in what is submitted without being woken */
    uint32_t callers;      /* that block now */
    uint32_t alone;        /* calls in a row without another one beside or time between */
    uint64_t ended_ms;     /* the last one */
    uint64_t count;
};

struct rukun_client {
    atomic_int references;
    uint64_t process; /* rukun_process_id() */
    char name[128];
    char session_name[328]; /* also has the process and the host */
    char token[256];
    char id[40]; /* of requests: random */
    uint64_t session_ttl_ms;
    uint64_t default_deadline_ms;
    bool is_forwarding;
    struct rk_trust *trust;  /* NULL: plain text */
    enum rk_encoding values; /* the form in which callers want them */
    int (*interrupted)(void *context);
    void *interrupted_context;

    pthread_t thread;
    bool has_thread;
    struct rk_wakeup wakeup;
    pthread_mutex_t lock;
    pthread_cond_t changed; /* topology learnt, session opened, closed */

    /* (lock) */
    struct rk_drive drive;
    struct rk_list submitted;
    struct rk_list abandoned; /* submit links of calls whose caller gave up */
    bool is_closing;
    bool is_closed;
    uint64_t next_seq;
    uint64_t interrupts;
    uint64_t owner_count;
    struct rk_list unanswered; /* writes in the order of seq */
    uint64_t positions[RK_GROUPS_MAX];
    uint64_t position_history;
    struct rk_topology topology; /* written by the I/O thread, under lock */
    struct {
        enum rk_session_state state;
        char id[80];
        uint64_t number; /* raised with every session: locks remember theirs */
        uint64_t ttl_ms;
        uint64_t safe_until_ms; /* boot time: send time + ttl - drift bound */
        char ended_id[80];      /* one that ran out and is to be closed; "": none */
    } session;
    uint64_t keepalive_ms; /* when the next one is due */
    bool is_keepalive_under_way;
    struct rk_holds holds;
    struct rk_leases leases;
    struct rk_keepalives keepalives;
    bool is_locking;      /* it asks for locks, or is about to */
    struct rk_list found; /* lookups that are done */
    char open_text[256];  /* why no endpoint answered, for RUKUN_ECONNECT */
    enum rk_status open_status;
    bool has_mismatch;        /* open_text describes a TLS mismatch, see mismatch.h */
    bool has_only_mismatches; /* every endpoint has one, so opening fails */

    /* (io) */
    struct event_base *base;
    struct event *wake_event;
    struct event *timer;
    struct rk_link *links[RK_LINKS_MAX];
    uint32_t link_count;
    struct rk_call **by_id; /* calls sent, at rpc_id & (by_id_size - 1) */
    uint32_t by_id_size;
    uint32_t by_id_count;
    uint32_t asked; /* link that was asked last for the cluster */
    struct rk_list queued;
    struct rk_heap deadlines;
    struct rk_random random;
    uint64_t next_rpc_id;
    uint64_t *left; /* ids of consumes without a caller, whose answers may still come: as
                     * by_id, so that there is room for all that were under way */
    struct rk_list fills; /* see fills.c */
    uint32_t fill_count;
    uint64_t refresh_ms; /* when to ask for the cluster again; UINT64_MAX: not wanted */
    struct rk_told told;
    struct rk_near_stream near;
    struct rk_learner *learners[RK_ENDPOINTS_MAX];
    uint32_t learner_count;
    bool has_met_other_cluster; /* since the last document that was accepted */
    uint32_t call_count;
    bool is_pump_wanted;
};

/* client.c */
void rk_client_retain(struct rukun_client *client);
void rk_client_release(struct rukun_client *client);
enum rk_status rk_client_check(const struct rukun_client *client, rukun_error *err);
void rk_client_wake(struct rukun_client *client);

/* call.c: the callers' side. */
/* A call for the request, its group, id and deadline set. wait_ms is added to the deadline.
 */
enum rk_status rk_call_new(struct rk_call **out, struct rukun_client *client,
                           struct rk_request *request, uint64_t wait_ms, rukun_error *err);
void rk_call_free(struct rk_call *call);
void rk_call_submit(struct rk_call *call);
/* Like rk_call_submit, but returns false instead of ending the call of a closed client. */
bool rk_call_try_submit(struct rk_call *call);
/* (lock) A new number, if it writes. */
void rk_call_number(struct rk_call *call);
/* The deadline that the calling thread has set, or else that of the client. */
uint64_t rk_deadline_ms(const struct rukun_client *client);
/* (lock) Ends it with RK_ECANCELLED, if it is not done; then wake the client. What follows
 * from it ends, too. */
void rk_call_abandon(struct rk_call *call);
/* (io) The same request once more, as a new one: it has ended, and nothing came of it. */
void rk_call_again(struct rk_call *call);
/* (lock) The end has come. Gives the lock up. */
void rk_latch_open(struct rk_latch *waiter, struct rukun_client *client);
/* (lock) Until the end, or for a while. */
void rk_latch_sleep(struct rk_latch *waiter, struct rukun_client *client);
/* (lock) False if the call is interrupted before its end or, if is_undoable, after it. */
bool rk_latch_wait(struct rk_latch *waiter, struct rukun_client *client,
                   uint64_t interrupts, bool is_undoable);
/* Submits, waits, decodes into *reply (memory in arena and call). Takes the call: on an
 * error it is freed, or left to the I/O thread. On RK_OK free it after the reply was used.
 */
enum rk_status rk_call_wait(struct rk_call *call, struct rk_arena *arena,
                            struct rk_reply *reply, rukun_error *err);
/* rk_call_wait for a call whose reply has no fields of interest. Always takes the call. */
enum rk_status rk_call_wait_status(struct rk_call *call, rukun_error *err);
/* New and wait in one. */
enum rk_status rk_call_run(struct rk_call **out, struct rukun_client *client,
                           struct rk_request *request, uint64_t wait_ms,
                           struct rk_arena *arena, struct rk_reply *reply,
                           rukun_error *err);
enum rk_status rk_call_decode(struct rk_call *call, struct rk_arena *arena,
                              struct rk_reply *reply);
/* The same, where a refusal is an error. */
enum rk_status rk_call_result(struct rk_call *call, struct rk_arena *arena,
                              struct rk_reply *reply, rukun_error *err);
/* *value in the form that the client's callers want, where it has that form. RK_ENOMEM. */
enum rk_status rk_call_value(const struct rukun_client *client, struct rk_value *value,
                             struct rk_arena *arena);
enum rk_status rk_error_of_reply(rukun_error *err, const struct rk_call *call,
                                 const struct rk_reply *reply);
enum rk_status rk_error_set(rukun_error *err, enum rk_status status, const char *format,
                            ...) __attribute__((format(printf, 3, 4)));
enum rk_status rk_error_of_api(rukun_error *err, const struct rk_api_error *error);
/* Marks the error of an operation of which some part may have taken effect. */
void rk_error_set_unknown(rukun_error *err);
void rk_error_copy(rukun_error *err, const rukun_error *from);
/* A call without a waiter; done runs in the I/O thread and frees it. */
enum rk_status rk_call_background(struct rukun_client *client, struct rk_request *request,
                                  rk_call_done done, void *context);

/* The same for a call that exists already. */
void rk_call_start_background(struct rk_call *call, rk_call_done done, void *context);

/* io.c: the thread. All functions below run in it, or in a caller that runs its loop. */
void *rk_io_main(void *client);
/* What is to be done now. is_thread: this is the I/O thread. */
void rk_io_turn(struct rukun_client *client, bool is_thread);
/* Waits for something to happen, until then at most, and does it. */
void rk_io_once(struct rukun_client *client, uint64_t until, bool is_thread);
bool rk_io_is_closing(struct rukun_client *client);
void rk_io_queue(struct rk_call *call);
/* Ends the call without an answer from a node; also from rk_call_submit. */
void rk_io_finish(struct rk_call *call, enum rk_status status, const char *text);
/* Ends the call with the node's answer, a problem document or a result. */
void rk_io_answer(struct rk_call *call, bool is_problem, struct rk_slice body);

/* route.c: which node gets a call, and what to do with refusals. */
void rk_route_pump(struct rukun_client *client, uint64_t now);
void rk_route_refresh(struct rukun_client *client, uint64_t now);
void rk_route_want_refresh(struct rukun_client *client, uint64_t at_ms);
void rk_route_problem(struct rk_call *call, struct rk_slice body);
/* True if the response denies a limit.take that can wait. The call is queued again then. */
bool rk_route_denial(struct rk_call *call, struct rk_slice body);
void rk_route_retry(struct rk_call *call, bool is_at_once);
/* Whether this write had no effect so far, and was last rejected as busy. */
bool rk_route_is_held_back(const struct rk_call *call);
/* The token is refused: what waits for a node waits for nothing. */
void rk_route_end_all(struct rukun_client *client, const char *why);

/* learn.c: endpoints that speak HTTP, asked for /cluster until the cluster is known, and
 * again if it may have been replaced. */
struct rk_learner;
/* False: no memory, or RK_ENDPOINTS_MAX of them. Once more is fine. */
bool rk_learn_add(struct rukun_client *client, const char *address);
void rk_learn_tick(struct rukun_client *client, uint64_t now);
const char *rk_learn_address(const struct rk_learner *learner);
bool rk_learn_is_mismatch(const struct rk_learner *learner);
void rk_learn_stop(struct rukun_client *client);

/* link.c */
struct rk_link *rk_link_of(struct rukun_client *client, const char *address);
/* Another one to the same node, in link->large or link->waits; NULL: no memory, or too many
 * links. */
struct rk_link *rk_link_second(const struct rk_link *link, struct rk_link **place);
void rk_link_connect(struct rk_link *link, uint64_t now);
void rk_link_ask(struct rk_link *link, uint64_t now);
void rk_link_close(struct rk_link *link, const char *why);
void rk_link_free(struct rk_link *link);

/* send.c */
/* Bytes to the node, of whole messages; they leave with the next flush. False: no memory.
 */
bool rk_link_write(struct rk_link *link, const void *data, size_t size);
void rk_link_flush(struct rk_link *link);
/* What the node would not take is refused here, by name. False: the call is over. */
bool rk_link_takes(struct rk_link *link, struct rk_call *call, size_t size);
void rk_link_send(struct rk_link *link, struct rk_call *call, bool may_forward);
/* Tells the node that nobody waits for the call any more, and forgets it. */
void rk_link_abandon(struct rk_call *call);
/* The node need not remember any answer for this client any more. */
void rk_link_say_closed(struct rk_link *link);

/* by_id.c. (io) False: no memory. */
bool rk_by_id_add(struct rukun_client *client, struct rk_call *call);
struct rk_call *rk_by_id_find(const struct rukun_client *client, uint64_t id);
/* Whether this was a consume for which nobody waits any more: true once. */
bool rk_by_id_take_left(struct rukun_client *client, uint64_t id);
void rk_call_detach(struct rk_call *call); /* from its link's books */

/* fills.c */
/* Whether the response may contain a fill token. */
bool rk_call_is_fill(const struct rk_call *call);
/* (io) Remembers a cancelled fill that has no response yet. Without memory, or after too
 * many others, it is forgotten and its token expires. */
void rk_fills_abandon(const struct rk_call *call);
/* Releases the token of a cancelled fill that already has its response. */
void rk_fills_release(const struct rk_call *call);
/* Handles a response whose call has ended. */
void rk_fills_respond(struct rukun_client *client, uint64_t rpc_id, bool is_problem,
                      struct rk_slice body);
void rk_fills_fini(struct rukun_client *client);

/* watch.c */
void rk_watch_heard(struct rk_link *link, uint64_t now);
void rk_watch_tick(struct rukun_client *client, uint64_t now);
uint64_t rk_watch_next(const struct rukun_client *client);

/* told.c: events, and questions where none are told. */
void rk_told_tick(struct rukun_client *client, uint64_t now); /* before calls leave */
uint64_t rk_told_next(struct rukun_client *client);
void rk_told_answer(struct rk_link *link, bool is_problem, const msgpack_object *body);
void rk_told_event(struct rk_link *link, const msgpack_object *event);
void rk_told_closed(struct rk_link *link);

/* lost.c: tells holders of their losses. */
void rk_lost_tick(struct rukun_client *client, uint64_t now);
uint64_t rk_lost_next(struct rukun_client *client);

/* topology.c */
/* An endpoint's cluster document in JSON. RK_EPROTO: not one. */
enum rk_status rk_topology_take(struct rukun_client *client, struct rk_slice json);
/* The same from a link. RK_EDENIED: the node is not part of the client's cluster. */
enum rk_status rk_topology_take_msgpack(struct rk_link *from, struct rk_slice document);
/* As the answer to a hello, which also tells the bounds of the node; those that an older
 * one does not tell stay as they are. */
enum rk_status rk_topology_take_hello(struct rk_link *from, struct rk_slice document);
/* (lock) The group of a request; UINT32_MAX: any node, or not known yet. */
uint32_t rk_topology_group(const struct rukun_client *client,
                           const struct rk_request *request, const struct rk_op_info *info);
const struct rk_node *rk_topology_node(const struct rukun_client *client, const char *name);
/* A refusal named this leader, by name or address. True if that is news. */
bool rk_topology_hint(struct rukun_client *client, uint32_t group, struct rk_slice leader);

/* failure.c */
/* (io) True if the node rejected a nack for its reason. The call then has none. */
bool rk_fail_drop_reason(struct rk_call *call, const struct rk_reply *rejection);

/* settle.c */
/* Nobody takes the messages in this answer to a consume: others get them at once. done (may
 * be NULL) frees the call that tells so. False: there is nothing to tell, or no memory. */
bool rk_queue_hand_back(struct rukun_client *client, struct rk_slice body,
                        rk_call_done done, void *context);

/* session.c */
/* (io) Whether the call can leave under a session. False: later, when one is open, or it
 * has ended since there will be none. */
bool rk_session_give(struct rk_call *call);
/* The session ended at the server: its locks are lost. */
void rk_session_lose(struct rukun_client *client, uint64_t number);
void rk_session_ended(struct rukun_client *client, struct rk_slice id);
/* What is left of the lease of that session by this clock; 0 once and for all when it ran
 * out, when it was lost, or when it is not the client's session any more. */
uint64_t rk_session_left_ms(struct rukun_client *client, uint64_t number);
void rk_session_tick(struct rukun_client *client, uint64_t now); /* (io) */
uint64_t rk_session_next(struct rukun_client *client);           /* (io) */
void rk_session_close(struct rukun_client *client);              /* (io) */
#endif
