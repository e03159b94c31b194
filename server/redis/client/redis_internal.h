/* redis_internal.h - shared by the sources of redis.h.
 *
 * A call is one command on its way: queued without a link, waiting at its link, sent, held
 * for WAIT, or pausing before it is tried again. A link is one connection, made again and
 * again; what it is for is its role: commands to a master, subscriptions, or the guide, who
 * says which server is the master (Sentinel) or which master has which slot (Cluster). */
#ifndef RK_REDIS_INTERNAL_H
#define RK_REDIS_INTERNAL_H

#include "base/containers/heap.h"
#include "base/random.h"
#include "redis/client/identity.h"
#include "redis/client/redis.h"
#include "redis/client/replicas.h"
#include "redis/client/reply.h"

#include <netinet/in.h>
#include <openssl/ssl.h>

struct bufferevent;
struct event;
struct link_lookup;

enum {
    LINK_SCRIPTS_MAX = 64,
    LINK_ADDRESSES_MAX = 8, /* of one name */
    CALL_TEXT_MAX = 128,
    CALL_BYTES_KEEP = 4096, /* memory that an idle call keeps */
    CALL_ANY_SLOT = RK_REDIS_SLOTS,
    CHANNEL_SLOTS = 128,                /* that have shard channels; see channels.h */
    LINKS_MAX = 4 * RK_REDIS_NODES_MAX, /* with listeners, and those that are leaving */
    SECOND_US = 1000000,
    SHORT_US = 50000, /* the pause after an allocation has failed */
};

/* A Cluster that is to go by host names says so of a node that has none. */
#define RK_REDIS_HOST_NONE "?"

struct rk_redis_timer {
    struct rk_heap_node node;
    uint64_t at_us; /* CLOCK_MONOTONIC */
    bool is_link;
};

enum call_kind {
    CALL_USER,
    CALL_SKIP, /* ASKING, PING: the answer is of no interest */
    CALL_AUTH,
    CALL_SELECT,
    CALL_INFO,
    CALL_MODE,        /* INFO, of a guide or a pub/sub connection */
    CALL_MEMORY,      /* INFO memory, for headroom.c */
    CALL_REPLICATION, /* INFO replication, for replicas.h */
    CALL_FSYNC,
    CALL_NODE_TIMEOUT,
    CALL_ROLE,
    CALL_OWNER,  /* see identity.h */
    CALL_NAME,   /* the last of the greeting */
    CALL_MARKER, /* the write before WAIT */
    CALL_WAIT,
    CALL_GUIDE,
    CALL_SENTINELS,
    CALL_REPLICAS, /* SENTINEL REPLICAS */
};

enum call_place {
    CALL_IDLE,    /* in redis->idle */
    CALL_QUEUED,  /* in redis->queue: no link for it is known, or its master is impaired */
    CALL_WAITING, /* in `waiting` of its lane of the link, or in link->large */
    CALL_SENT,    /* in link->sent */
    CALL_HELD,    /* in link->held: answered, WAIT is not */
    CALL_PAUSED,  /* in no list: its timer sends it again */
};

struct rk_redis_call {
    struct rk_redis_timer timer;
    struct rk_list link_in; /* by place */
    struct rk_redis_link *link;
    uint32_t index; /* in redis->calls */
    uint64_t generation;
    enum call_kind kind;
    enum call_place place;
    bool is_over; /* done was called or is not wanted: only its answer is awaited */
    bool may_repeat;
    bool is_bulk, is_urgent, is_optional, is_impatient;
    bool is_open;   /* it was sent before, and how that ended is not known */
    bool is_asking; /* ASKING goes before it */
    bool has_text;  /* a script's: sent as EVAL */
    uint8_t redirects;
    uint8_t attempts;
    uint32_t slot;
    uint32_t node;
    uint32_t wait_replicas;
    uint32_t required_replicas; /* what that meant when the call was last sent */
    uint32_t large_size;        /* of the expected reply; 0 if it is small */
    uint32_t arg_count;
    uint32_t batch_reply_size; /* 0: it is never part of a batch */
    uint32_t batch_count;      /* of the first call of a batch: its calls, which follow in
                                  link->sent */
    uint32_t batch_place;      /* of its reply among those of its batch */
    struct rk_slice argument;  /* of a call that can be part of a batch; in `bytes` */
    struct rk_redis_merging merging;
    size_t args_at; /* in bytes, of a script: where its keys end */
    uint64_t deadline_us;
    uint64_t sent_us;     /* or, since when a bulk or large call waits */
    uint64_t sent_number; /* among all that the link sent */
    struct rk_redis_script *script;
    rk_redis_done *done;
    void *context;
    struct rk_buf bytes;  /* the command; a script's without EVAL and text or EVALSHA */
    struct rk_arena kept; /* of the reply while held */
    const struct redisReply *reply;
    char text[CALL_TEXT_MAX]; /* why it was not done the last time */
};

enum link_state {
    LINK_OFF,     /* not wanted, or without an address */
    LINK_RESTING, /* the timer begins an attempt */
    LINK_RESOLVING,
    LINK_CONNECTING, /* TLS included */
    LINK_GREETING,
    LINK_UP,
};

enum marker_result { MARKER_WRITTEN, MARKER_REDIRECTED, MARKER_REJECTED };

struct link_role {
    const char *name;      /* for logs */
    bool is_data;          /* SELECT the database, ask INFO, CONFIG and ROLE */
    uint64_t ask_again_us; /* a guide's: at least so long between two questions */
    /* Sets link's host and port for the attempt; false: there is none now. */
    bool (*aim)(struct rk_redis_link *link);
    void (*up)(struct rk_redis_link *link);
    void (*down)(struct rk_redis_link *link, bool was_up);
    void (*reply)(struct rk_redis_link *link, const struct redisReply *reply);
    void (*push)(struct rk_redis_link *link, const struct redisReply *reply);
    void (*ask)(struct rk_redis_link *link); /* a guide that is up, once more */
};

struct rk_redis_headroom {
    uint64_t read_us;      /* when the master last reported its memory */
    uint64_t taken_size;   /* by the writes that this report may not include */
    uint64_t covered_size; /* the part of it that the reading in flight will include */
    bool is_reading;
    bool replaces_info; /* the last script that tried could not run INFO */
};

/* The bulk calls of a link, or its other calls; see lanes.c. */
struct rk_redis_lane {
    struct rk_list waiting;
    uint32_t sent_count;
    size_t sent_bytes;
};

struct rk_redis_link {
    struct rk_redis_timer timer;
    enum rk_redis_kind kind; /* that a guide's server reports, or else that of the URL */
    struct rk_redis *redis;
    const struct link_role *role;
    struct rk_list in_dirty;  /* redis->dirty */
    struct rk_list in_doomed; /* redis->leaving, and redis->doomed at last */
    char host[RK_REDIS_HOST_MAX + 1];
    uint16_t port;
    enum link_state state;
    bool is_leaving;   /* takes no more commands, closes when the last one is answered */
    bool is_doomed;    /* and is freed then */
    bool is_listed;    /* in the Cluster's map that is being read */
    bool is_pushing;   /* what answers no call is a message */
    bool is_denied;    /* the last attempt failed by what only a person mends */
    bool is_unrelated; /* the last attempt reached a server of another Cluster */
    bool is_overdue;   /* a command's deadline passed, and nothing came since */
    uint64_t epoch;    /* counts connections: told apart within callbacks */
    uint64_t backoff_us;
    struct rk_dns_lookup *lookup; /* while resolving */
    struct sockaddr_storage addresses[LINK_ADDRESSES_MAX];
    uint32_t address_count;
    uint32_t address_at;
    struct bufferevent *bev;
    struct rk_redis_reader reader;
    struct rk_buf out;
    struct {
        struct rk_redis_call *first; /* NULL: none is open */
        size_t size, reply_size;
    } batch; /* the last calls in `sent`; `out` has room for them, but not their bytes yet
              */
    struct rk_redis_lane normal, bulk;
    struct rk_list
        large; /* calls that have left their lane, and wait for large_size to fall */
    size_t large_size;      /* the sum over the sent calls */
    bool takes_newest;      /* of `large`, the last time */
    uint64_t urgent_us;     /* when the last urgent call was sent */
    uint64_t round_trip_us; /* the shortest on this connection; 0: none yet */
    uint64_t wait_us;       /* how long WAIT takes, as a moving average */
    uint64_t answered_us;   /* when the last response arrived */
    struct rk_list sent;
    struct rk_list held;
    uint64_t sent_number;
    uint64_t last_in_us;
    struct {
        uint64_t number;      /* sent_number of the oldest unanswered command */
        size_t left;          /* its bytes that the server had not acknowledged */
        uint64_t progress_us; /* when that count last fell by a relevant amount */
    } upload;
    uint64_t up_us;
    uint64_t lost_us;   /* when it last went down; 0: never */
    bool is_following;  /* it reconnects because its partner has: see follow.c */
    uint64_t asked;     /* subscriptions asked for on this connection */
    uint64_t confirmed; /* of them */
    uint64_t pinged_us; /* while pushing: when PING left, 0: answered */
    uint64_t facts_us;  /* when its configuration is read again */
    struct rk_redis_headroom headroom;
    uint32_t wait_most;  /* asked for by commands since the last flush */
    uint32_t wait_slot;  /* of the last of them */
    uint32_t wait_count; /* of WAIT commands in flight */
    struct rk_redis_replicas replicas;
    enum marker_result marker; /* for the WAIT whose response is next */
    struct {
        const struct rk_redis_script *script;
        uint64_t number; /* of the EVAL that brought its text */
    } scripts[LINK_SCRIPTS_MAX];
    uint32_t script_count;
    struct rk_redis_server server;
    char
        run_before[sizeof(((struct rk_redis_server *)0)->run_id)]; /* when it was up last */
    /* The history that it last saw on a master with a complete append-only file. */
    char durable_replid[sizeof(((struct rk_redis_server *)0)->replid)];
    bool is_replica;
    bool is_cluster_down; /* its last response to a command with a key said so */
    bool lacks_replicas;  /* its last WAIT found fewer than are required */
    bool is_unfit;        /* its configuration can lose data, so it gets no commands */
    uint64_t probe_us;    /* when it next checks its replicas */
    char impairment[RK_REDIS_TEXT_MAX]; /* see impairment.c; "": none */
    uint32_t own_slot; /* its slot with the lowest tag; CALL_ANY_SLOT: none is known */
    struct rk_redis_link *listener; /* of a master's shard channels; owned, may be NULL */
    uint32_t channel;               /* a master's first one; CHANNEL_SLOTS: it has none */
    bool is_heard;                  /* all of them are subscribed */
    bool is_rejected;               /* a listener's SSUBSCRIBE */
    uint32_t tap_count; /* a listener's unconfirmed requests for the plain channel */
    char reason[RK_REDIS_TEXT_MAX];
    char logged[RK_REDIS_TEXT_MAX];
    uint64_t logged_us;
};

/* The shard channels of one slot. */
struct rk_redis_channel {
    struct rk_redis_link *listener; /* that has asked for them; may be NULL */
    bool is_confirmed;
};

/* A Sentinel that the URL does not list. */
struct rk_redis_sentinel {
    char host[RK_REDIS_HOST_MAX + 1];
    uint16_t port;
    bool has_failed; /* the last connection to it */
};

struct rk_redis {
    struct event_base *base;
    const struct rk_redis_url *url;
    struct rk_redis_io io;
    char *client_name; /* or NULL */
    bool allows_eviction;
    uint64_t maxmemory; /* see rk_redis_options */
    struct rk_random random;
    struct rk_trust *trust; /* NULL: no TLS */
    struct event *flush_event;
    struct event *timer_event;
    bool is_flush_due;
    uint64_t armed_us; /* 0: not */
    struct rk_heap timers;

    struct rk_redis_call **calls; /* all there are, idle ones too */
    uint32_t call_count;
    uint32_t call_capacity;
    struct rk_list idle;
    struct rk_list queue;
    size_t pending_bytes;

    struct rk_list dirty;   /* links with bytes to write */
    struct rk_list leaving; /* links of masters that are none any more */
    struct rk_list doomed;  /* to be freed at the end of the turn */
    struct rk_redis_link *nodes[RK_REDIS_NODES_MAX];
    uint32_t node_count;
    uint64_t masters_seen;        /* counts changes: see rk_redis_masters_seen */
    struct rk_redis_link **slots; /* Cluster: RK_REDIS_SLOTS of them */
    bool is_covered;              /* every slot has a master */
    struct rk_redis_link *pubsub;
    struct rk_redis_link *guide; /* NULL: single */
    uint32_t guide_at;           /* which address is next */
    uint64_t guided_us;          /* the last answer */
    uint64_t guide_due_us;       /* when it asks again; 0: when told to */
    struct rk_redis_sentinel sentinels[RK_REDIS_ADDRESSES_MAX];
    uint32_t sentinel_count;
    uint32_t sentinel_total; /* in the group, as the last one reported; 0: unknown */
    uint32_t guide_failures; /* since a Sentinel last named the master */
    uint32_t *tags;          /* by slot, if rk_redis_has_slots; see rk_redis_slot_key */

    struct rk_redis_identity identity;

    struct rk_list subscriptions;
    uint32_t subscription_count;
    struct rk_list *subscription_next; /* of the walk under way */
    struct rk_redis_channel channels[CHANNEL_SLOTS];
    struct rk_redis_subscription *tapped; /* may be NULL */
    bool has_channels;                    /* rk_redis_channels_start was called */
    bool was_confirmed;                   /* a shard channel, at any time */
    bool has_logged_broadcast;
    uint64_t broadcast_us; /* until then, some node depends on broadcasts */

    bool is_up;
    struct rk_redis_stats stats;
};

/* redis.c */
uint64_t rk_redis_now(void);
__attribute__((format(printf, 3, 4))) void
rk_redis_log(struct rk_redis *redis, enum rk_redis_level level, const char *format, ...);
void rk_redis_wake_at(struct rk_redis *redis, struct rk_redis_timer *timer, uint64_t at_us);
void rk_redis_unwake(struct rk_redis *redis, struct rk_redis_timer *timer);
/* The end of the turn is to flush. */
void rk_redis_touch(struct rk_redis *redis);
/* Tells io.state if it changed. */
void rk_redis_note_state(struct rk_redis *redis);
/* Tells io.facts. */
void rk_redis_note_facts(struct rk_redis *redis);
/* Sends every queued call to the link that it has now. */
void rk_redis_drain_queue(struct rk_redis *redis);
uint64_t rk_redis_jitter(struct rk_redis *redis, uint64_t below_us);

/* call.c */
struct rk_redis_call *rk_redis_call_take(struct rk_redis *redis);
void rk_redis_call_put(struct rk_redis *redis, struct rk_redis_call *call);
/* In no list of a link or of redis. */
void rk_redis_call_unlink(struct rk_redis *redis, struct rk_redis_call *call);
/* Appends one command, or the rest of one whose head is written elsewhere. */
void rk_redis_write_head(struct rk_buf *out, uint32_t arg_count);
void rk_redis_write_arg(struct rk_buf *out, struct rk_slice arg);
/* All of them as one argument, which is a msgpack array of strings. */
void rk_redis_write_packed(struct rk_buf *out, const struct rk_slice *args, uint32_t count);
/* What precedes the bytes of an argument. */
void rk_redis_write_arg_size(struct rk_buf *out, size_t size);
/* The start of a script's command, up to the number of its keys. */
void rk_redis_write_script(struct rk_buf *out, const struct rk_redis_call *call,
                           uint32_t arg_count);
void rk_redis_write_call(struct rk_buf *out, const struct rk_redis_call *call);
size_t rk_redis_call_size(const struct rk_redis_call *call);
struct rk_redis_call *rk_redis_call_of(const struct rk_redis *redis, uint64_t id);
uint64_t rk_redis_call_id(const struct rk_redis_call *call);

/* batch.c */
/* Adds the call to the open batch if it fits; otherwise closes that. False: it was not
 * added. */
bool rk_redis_batch_join(struct rk_redis_link *link, const struct rk_redis_call *call);
/* link->out must have room for the call. */
void rk_redis_batch_open(struct rk_redis_link *link, struct rk_redis_call *call);
/* Writes the open batch, if there is one, to link->out. */
void rk_redis_batch_close(struct rk_redis_link *link);
/* Gives each call of the batch at the head of link->sent its part of the reply. */
void rk_redis_batch_answer(struct rk_redis_link *link, const struct redisReply *reply);

/* answer.c */
/* Where the call belongs now; NULL: not known. */
struct rk_redis_link *rk_redis_aim(struct rk_redis *redis,
                                   const struct rk_redis_call *call);
/* Queues a call until a master can take it. One that must not wait fails instead. */
void rk_redis_postpone(struct rk_redis *redis, struct rk_redis_call *call);
/* To its link, or to the queue. */
void rk_redis_route(struct rk_redis *redis, struct rk_redis_call *call);
/* The reply to a user's call, which is out of link->sent. */
void rk_redis_answer(struct rk_redis_link *link, struct rk_redis_call *call,
                     const struct redisReply *reply);
/* Completes the held calls up to that sent_number. */
void rk_redis_answer_held(struct rk_redis_link *link, uint64_t sent_number,
                          int32_t replicas, uint32_t required);
/* The connection on which it was sent is gone. */
void rk_redis_lose(struct rk_redis *redis, struct rk_redis_call *call, const char *reason);
/* Its timer: the end of a pause, or its deadline. */
void rk_redis_call_timer(struct rk_redis *redis, struct rk_redis_call *call, uint64_t now);

/* link.c */
struct rk_redis_link *rk_redis_link_new(struct rk_redis *redis,
                                        const struct link_role *role);
void rk_redis_link_free(struct rk_redis_link *link);
/* Begins to connect after the delay, if it is off or resting. */
void rk_redis_link_start(struct rk_redis_link *link, uint64_t delay_us);
/* Ends the connection, and rests before the next attempt. */
__attribute__((format(printf, 2, 3))) void rk_redis_link_fail(struct rk_redis_link *link,
                                                              const char *format, ...);
/* Ends the connection for good: off, no role is told. Its calls go where they belong. */
void rk_redis_link_stop(struct rk_redis_link *link, const char *reason);
/* No more commands; fails once all are answered. */
void rk_redis_link_leave(struct rk_redis_link *link, const char *reason);
/* Appends a call that is in no list to the output. False without memory. */
bool rk_redis_link_send(struct rk_redis_link *link, struct rk_redis_call *call);
void rk_redis_link_flush(struct rk_redis_link *link);
void rk_redis_link_timer(struct rk_redis_link *link, uint64_t now);
/* A command of the link's own. False without memory. */
bool rk_redis_link_say(struct rk_redis_link *link, enum call_kind kind, uint32_t arg_count,
                       const char *const args[]);
/* The same without a call that awaits the answer. */
bool rk_redis_link_shout(struct rk_redis_link *link, uint32_t arg_count,
                         const char *const args[]);
/* "host:port" into out. */
void rk_redis_link_address(char *out, size_t size, const struct rk_redis_link *link);

/* shards.c: whether the link to a Cluster's master has failed and is not up again. NULL
 * stands for a slot without a master. */
bool rk_redis_link_is_lost(const struct rk_redis *redis, const struct rk_redis_link *link);

/* impairment.c */
/* Updates link->impairment from the configuration and the replicas, and postpones the
 * waiting calls that it blocks. True: it has changed, so queued calls may be able to leave.
 */
bool rk_redis_link_judge(struct rk_redis_link *link);
/* Whether the master is connected, but too impaired for the call. */
bool rk_redis_link_blocks(const struct rk_redis_link *link,
                          const struct rk_redis_call *call);

/* wait.c */
/* Checks the replicas if that is due. */
void rk_redis_wait_probe(struct rk_redis_link *link, uint64_t now);
/* Sends one WAIT for all earlier commands. Without memory, link->wait_most stays set. */
void rk_redis_wait_send(struct rk_redis_link *link);
/* Acts on a change of link->replicas. */
void rk_redis_wait_recount(struct rk_redis_link *link);
/* Takes the reply to CALL_MARKER, CALL_WAIT or CALL_REPLICATION. */
void rk_redis_wait_read(struct rk_redis_link *link, const struct rk_redis_call *call,
                        const struct redisReply *reply);

/* slot.c */
/* Computes the tags. Returns false without memory. */
bool rk_redis_use_slots(struct rk_redis *redis);

/* lanes.c */
/* Sends the call, or lets it wait here. */
void rk_redis_link_give(struct rk_redis_link *link, struct rk_redis_call *call);
/* Sends what waits, as far as the pipeline takes it. */
void rk_redis_link_pump(struct rk_redis_link *link);
/* Measures the response to the oldest sent call, which has just arrived. */
void rk_redis_link_time(struct rk_redis_link *link, const struct rk_redis_call *call);
/* Moves the waiting calls to the end of `to`. */
void rk_redis_link_take_waiting(struct rk_redis_link *link, struct rk_list *to);
/* Routes each call of such a list again. */
void rk_redis_route_all(struct rk_redis *redis, struct rk_list *calls);

static inline struct rk_redis_lane *rk_redis_lane_of(struct rk_redis_link *link,
                                                     const struct rk_redis_call *call)
{
    return call->is_bulk ? &link->bulk : &link->normal;
}

/* connect.c */
/* Begins an attempt: resolves, connects, and greets. */
void rk_redis_link_begin(struct rk_redis_link *link);
/* Another address of the name, while connecting; false: there is none. */
bool rk_redis_link_try_next(struct rk_redis_link *link);
/* Ends the connection or the attempt at one; calls are left alone. */
void rk_redis_link_close(struct rk_redis_link *link);
/* Greeted: commands may leave. */
void rk_redis_link_is_up(struct rk_redis_link *link);
/* Takes what came in: replies to what was sent, and messages. */
void rk_redis_link_read(struct rk_redis_link *link);

/* headroom.c */
/* Takes the memory use and its limit from a response to INFO. */
void rk_redis_headroom_read_info(struct rk_redis_link *link, struct rk_slice info);
/* Takes the reply to CALL_MEMORY. */
void rk_redis_headroom_read(struct rk_redis_link *link, const struct redisReply *reply);

/* greet.c */
bool rk_redis_greet(struct rk_redis_link *link);
/* Asks for the configuration once more. False without memory. */
bool rk_redis_greet_again(struct rk_redis_link *link);
/* An error message with the URL that the link's server needs if it is of that kind. */
void rk_redis_advise_url(char out[RK_REDIS_TEXT_MAX], const struct rk_redis_link *link,
                         enum rk_redis_kind kind);
/* Fails a guide with that URL if its server is of another kind, or else with `error`. */
void rk_redis_guide_fail(struct rk_redis_link *link, const char *error);
/* The reply to one of the commands that these sent. May fail the link. */
void rk_redis_greeted(struct rk_redis_link *link, const struct rk_redis_call *call,
                      const struct redisReply *reply);

/* tls.c */
RK_MUST_CHECK enum rk_status rk_redis_tls_new(struct rk_trust **out,
                                              const struct rk_redis_url *url,
                                              struct rk_redis_error *err);
/* For one connection, with the files as they are now; NULL without memory. */
SSL *rk_redis_tls_start(struct rk_redis *redis, const char *host);
/* Why a TLS connection failed; *is_denied: trying again will not help. */
void rk_redis_tls_reason(char *out, size_t size, struct bufferevent *bev, bool *is_denied);

/* master.c */
extern const struct link_role rk_redis_master_role;
/* Ends the connection to a server that has turned out to be a replica. */
void rk_redis_master_demoted(struct rk_redis_link *link);

/* pubsub.c */
extern const struct link_role rk_redis_pubsub_role;
/* The servers changed: subscribes where it should. */
void rk_redis_pubsub_move(struct rk_redis *redis, const char *reason);

/* follow.c */
/* Whether it is a master's data or pub/sub connection, and the other one exists. */
bool rk_redis_has_partner(const struct rk_redis_link *link);
/* The link has come up. */
void rk_redis_partner_follow(struct rk_redis_link *link);

/* channels.c */
extern const struct link_role rk_redis_listener_role;
/* Moves the subscriptions to where the slot map has their channels. */
void rk_redis_channels_follow(struct rk_redis *redis);
/* Closes the listener of a server that is no longer a master. */
void rk_redis_channels_drop(struct rk_redis_link *master);

/* sentinel.c, cluster.c */
extern const struct link_role rk_redis_sentinel_role;
extern const struct link_role rk_redis_cluster_role;
/* Takes the reply to CALL_SENTINELS. */
void rk_redis_sentinels_read(struct rk_redis *redis, const struct redisReply *reply);
/* Takes the reply to CALL_REPLICAS. */
void rk_redis_sentinel_replicas_read(struct rk_redis_link *link,
                                     const struct redisReply *reply);
/* Asks anew, soon: what is known seems to be wrong. Nothing for a single server. */
void rk_redis_ask_guide(struct rk_redis *redis);
/* Reads one element of a response to CLUSTER SLOTS. False: it is malformed. */
bool rk_redis_map_range(const struct redisReply *range, const struct redisReply **master,
                        uint32_t *first, uint32_t *last);
/* False if the map has no usable host for it. Empty means the responding server's. */
bool rk_redis_map_host(char out[RK_REDIS_HOST_MAX + 1], const struct redisReply *master);
/* The slot is on that server now; its link, NULL without memory or room. */
struct rk_redis_link *rk_redis_cluster_node(struct rk_redis *redis, const char *host,
                                            uint16_t port);
#endif
