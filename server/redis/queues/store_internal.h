/* store_internal.h - what store*.c, queues*.c and caches*.c share. Private to server/redis.
 *
 * A call goes: taken -> the meta data of Redis is known -> started by its area -> scripts
 * -> answered. It keeps its request, so that it can be started more than once. A call over
 * several topics or keys has parts, calls of their own, which its area puts together. */
#ifndef RK_REDIS_STORE_INTERNAL_H
#define RK_REDIS_STORE_INTERNAL_H

#include "base/alloc.h"
#include "base/containers/arena.h"
#include "base/assert.h"
#include "base/containers/heap.h"
#include "base/containers/list.h"
#include "base/containers/map.h"
#include "redis/client/channels.h"
#include "redis/client/mirror.h"
#include "redis/queues/store.h"

#include <event2/event.h>

enum {
    RK_STORE_CLIENT_SIZE = 64, /* bytes of a client's id */
    RK_STORE_LANES_MAX = 1 << 17,
};

enum rk_store_script_id {
    RK_SCRIPT_META,
    RK_SCRIPT_TOPICS,
    RK_SCRIPT_BATCH, /* publish, consume, and calls by delivery ID */
    RK_SCRIPT_ADMIN,
    RK_SCRIPT_READ,
    RK_SCRIPT_FIGURES,
    RK_SCRIPT_DELIVER,
    RK_SCRIPT_RELAY,
    RK_SCRIPT_REDRIVE,
    RK_SCRIPT_WATCH,
    RK_SCRIPT_GRACE,
    RK_SCRIPT_CONSUMERS,
    RK_SCRIPT_JOBSETS,
    RK_SCRIPT_UNLIST,
    RK_SCRIPT_IDLE,
    RK_SCRIPT_TRUST,
    RK_SCRIPT_COUNT
};

/* How far a queue.publish is: see queues_publish.c. */
enum rk_publish_step {
    RK_PUBLISH_PREPARING,
    RK_PUBLISH_HELD, /* behind an earlier one */
    RK_PUBLISH_SENT,
};

struct rk_ask;

/* An answer of Redis to a call's script or command. reply is lent. */
typedef void rk_ask_heard(struct rk_ask *call, const struct redisReply *reply);
/* Continues a call whose command has failed for now. False: the call fails instead. */
typedef bool rk_ask_fallback(struct rk_ask *call);
/* A part of the call was answered; *reply is lent. After the last one: is_last. */
typedef void rk_ask_part(struct rk_ask *call, struct rk_ask *part,
                         const struct rk_reply *reply, bool is_last);

struct rk_ask {
    struct rk_store *store;
    struct rk_map_node node; /* by number */
    uint8_t number_key[8];
    struct rk_list all;        /* in store->asks */
    struct rk_list link;       /* in the store's list of calls that wait for meta data */
    struct rk_heap_node timer; /* store->timers, by wake_ms */
    uint64_t wake_ms;
    uint64_t number; /* 0: of no client, or dropped */
    uint64_t redis_id;
    uint64_t came_ms;     /* by rk_store_now */
    uint64_t deadline_ms; /* likewise */
    uint64_t wait_ms;     /* consume: until when it waits; 0: not at all */
    struct rk_buf bytes;  /* the request's, and what it points to */
    struct rk_arena arena;
    struct rk_request request;
    char client[RK_STORE_CLIENT_SIZE + 1];
    uint8_t client_size;
    uint32_t lane; /* + 1, of a call without an id of its own */
    bool is_write;
    bool awaits_replicas; /* a write, or a read whose result must survive a failover */
    bool is_dropped;
    bool keeps_deliveries; /* dropped, but a retry may receive its deliveries */
    bool is_sent;          /* a script of it was sent at least once */
    uint64_t
        listed; /* number under which its topic was entered into the list; 0: it was not */
    uint32_t reply_size; /* as in rk_redis_ask */
    uint8_t begins;      /* anew */
    rk_ask_heard *answered;
    rk_ask_fallback *fallback;  /* of the next command only; may be NULL */
    uint32_t patience_ms;       /* likewise, a shorter deadline; 0: none */
    enum rk_status last_status; /* of the last command, for its fallback */
    bool is_optional;           /* as in rk_redis_ask */
    bool awaits_meta;           /* it begins again after the next check of the meta data */
    void (*finished)(struct rk_ask *call, const struct rk_reply *reply); /* own calls */
    void (*known)(void *context); /* asks nothing: see rk_store_when_known */
    void *context;                /* of finished or known */

    /* Parts. */
    struct rk_ask *whole;
    rk_ask_part *part_done;
    uint32_t open_parts;
    uint32_t part; /* which one of the whole it is */
    bool has_failed;
    bool has_done;  /* a part of it, or may have been */
    void *gathered; /* the area's, in arena */

    /* Queues. */
    struct rk_store_topic *topic; /* held: see rk_topic_hold */
    struct rk_list parked;        /* in topic->parked */
    bool is_looking;              /* its script is one of topic->looks */
    bool is_awaiting;             /* that script has new messages announced */
    bool was_parked;
    bool is_collecting;     /* it repeats a consume only to requeue the deliveries */
    bool owes_look;         /* it is parked, but may be a retry whose response Redis has */
    uint64_t token;         /* of its topic on the watch list */
    struct rk_list in_line; /* in topic->publishes */
    enum rk_publish_step step;
    struct { /* see queues_index.c */
        struct rk_slice name;
        uint64_t number, identity;
        bool is_bypassed; /* the index may lack what this call stores */
        bool is_complete; /* it listed every topic when this call looked its ID up */
        bool is_assumed;  /* the topic of its ID is the one that this node remembers */
        void (*listed)(struct rk_ask *call, uint64_t number);
        void (*found)(struct rk_ask *call, struct rk_slice name);
    } index;
};

struct rk_lane {
    uint64_t seq;
};

/* Of one master; see store_grace.c. Times are by rk_store_now, unless they are those of
 * Redis. */
struct rk_grace {
    struct rk_store *store;
    uint32_t slot;        /* of the key that has the heartbeat */
    uint64_t valid_until; /* Redis time until which the last heartbeat's result is valid */
    uint64_t ends_ms;     /* of the grace period */
    uint64_t id;          /* of the grace period */
    bool is_at_limit;     /* timeouts expire although the outages continue */
    uint64_t next_ms, sent_ms, heard_ms; /* of heartbeats */
    uint64_t beat_id;                    /* of the heartbeat in flight */
    uint64_t sent_index;                 /* the permission change that it carries */
    uint64_t stored_index, stored_ms; /* the master's last change, and when it was asked */
    uint64_t replid, replicas;        /* of the master at that time */
};

struct rk_queue_store; /* queues_internal.h */

struct rk_store {
    struct event_base *base;
    struct rk_redis *redis;
    const char *prefix;
    size_t prefix_size;
    uint32_t wait;
    struct rk_store_io io;
    struct rk_redis_script scripts[RK_SCRIPT_COUNT];
    char *script_texts[RK_SCRIPT_COUNT]; /* owned */
    struct event *tick;
    struct rk_map calls; /* with a number */
    struct rk_list asks; /* all */
    uint32_t open;
    struct rk_list waiting; /* for the meta data */
    struct rk_heap timers;
    struct rk_arena replies; /* of the answer being made */
    struct rk_arena args;    /* of the script being called */
    uint64_t tick_ms;        /* when the timer fires */
    struct rk_buf scratch;
    struct rk_lane *lanes;
    uint32_t *free_lanes;
    uint32_t lane_count, free_lane_count;
    char lane_name[32];
    struct rk_buf meta_key;                   /* of rukun:meta, with the prefix */
    uint64_t history;                         /* 0: the meta data is not known */
    uint64_t last_history;                    /* before that */
    struct rk_stored_permissions permissions; /* without what `graces` has */
    uint64_t changed_index;                   /* see rk_store_permissions_publish */
    uint64_t consumed_ms; /* of the last request that took, renewed or settled a delivery */
    uint64_t meta_id;     /* of the command in flight for rukun:meta */
    struct rk_redis_mirror meta_mirror;
    uint32_t common_format; /* as io.common_format last returned it */
    bool is_meta_stale;     /* a check is due */
    bool are_copies_stale;  /* the next check writes them */
    uint64_t meta_retry_ms;
    uint64_t meta_asked_ms; /* when Redis was asked for it last */
    uint64_t meta_known_ms; /* when it said so last */
    char refusal[256];
    char said[256];   /* of it, in the log, */
    uint64_t said_ms; /* and when */
    struct rk_store_stats stats;
    struct rk_grace graces[RK_REDIS_NODES_MAX + 1]; /* by the number of the master */
    uint64_t ready_until_ms;                        /* the node counts as having a quorum */
    struct rk_queue_store *queues;
};

/* Redis may have lost what it held: whose data it holds is asked again. In a Cluster, only
 * calls with awaits_meta wait for that, because the shard of the key may be missing. */
void rk_store_forget(struct rk_store *store);
/* Asks whose data Redis holds, if that is not known and it is time to. */
void rk_store_look(struct rk_store *store);
/* Forgets unless it was asked for a moment ago; whether it did. */
bool rk_store_doubt(struct rk_store *store);
/* Forgets unless it was asked for after the call came; whether it did. What was known
 * before may be of data that Redis has lost since, without a word to anyone. */
bool rk_ask_doubt(struct rk_ask *call);
void rk_asks_free(struct rk_store *store);
uint64_t rk_store_now(void); /* ms, CLOCK_BOOTTIME */
__attribute__((format(printf, 3, 4))) void
rk_store_log(struct rk_store *store, enum rk_redis_level level, const char *format, ...);

/* Appends `part` of a key with `%`, `:`, `{` and `}` %-escaped. */
void rk_store_escape(struct rk_buf *out, struct rk_slice part);

/* --- calls */

/* A call of the store's own, without an id; finished (may be NULL) gets its answer. The
 * request is copied. NULL: no memory. Start it with rk_ask_begin. */
struct rk_ask *rk_ask_own(struct rk_store *store, const struct rk_request *request,
                          uint64_t deadline_ms,
                          void (*finished)(struct rk_ask *, const struct rk_reply *),
                          void *context);
/* A part of `whole`, with its ids and deadline. NULL: no memory. */
struct rk_ask *rk_ask_part_new(struct rk_ask *whole, const struct rk_request *request,
                               uint32_t part);
/* Keeps the first error of the call's parts. reply is NULL if a part could not start. */
void rk_ask_part_failed(struct rk_ask *whole, struct rk_reply *failure,
                        const struct rk_reply *reply);
void rk_ask_begin(struct rk_ask *call);
/* Redis is not what it was: begins anew once it is known what it is. */
void rk_ask_again(struct rk_ask *call);
/* At which moment rk_ask_woken is called, unless answered before. */
void rk_ask_wake_at(struct rk_ask *call, uint64_t at_ms);
void rk_ask_answer(struct rk_ask *call, struct rk_reply *reply); /* frees the call */
/* Responds to the client, and leaves the call to continue without one. */
void rk_ask_detach(struct rk_ask *call, const struct rk_reply *reply);
__attribute__((format(printf, 4, 5))) void rk_ask_fail(struct rk_ask *call,
                                                       enum rk_status status,
                                                       const char *field,
                                                       const char *format, ...);
void rk_ask_free(struct rk_ask *call);
/* Its ids as a script takes them: text of client, seq, first_unanswered, ms to keep. A read
 * has none. */
void rk_ask_ids(struct rk_ask *call, struct rk_slice out[4]);

/* Runs the script; `answered` gets what it says. What goes wrong is the call's answer.
 * Calls without a key may run on any master. Everything is copied. */
void rk_ask_eval(struct rk_ask *call, enum rk_store_script_id script,
                 const struct rk_slice *keys, uint32_t key_count,
                 const struct rk_slice *args, uint32_t arg_count, rk_ask_heard *answered);
/* The same for one request of RK_SCRIPT_BATCH, whose response has at most reply_size bytes.
 */
void rk_ask_batch(struct rk_ask *call, const struct rk_slice *keys, uint32_t key_count,
                  struct rk_slice request, uint32_t reply_size,
                  struct rk_redis_merging merging, rk_ask_heard *answered);
void rk_ask_command(struct rk_ask *call, const struct rk_slice *args, uint32_t arg_count,
                    rk_ask_heard *answered);

/* The store's timer fires at that moment or before. */
void rk_store_tick_by(struct rk_store *store, uint64_t at_ms);
/* A number as text, in the store's arena of arguments. */
struct rk_slice rk_store_text(struct rk_store *store, uint64_t number);
struct rk_slice rk_number_text(struct rk_arena *arena, uint64_t number);

/* --- store_grace.c */

void rk_grace_tick(struct rk_store *store, uint64_t now);
/* The node has connected to a master. */
void rk_grace_connected(struct rk_store *store);
void rk_grace_close(struct rk_store *store);
struct rk_args;
/* Sets the arguments on outages and grace periods, for the topic with that key. */
void rk_args_grace(struct rk_args *args, const struct rk_store *store, struct rk_slice key);

/* --- areas */

RK_MUST_CHECK enum rk_status rk_queues_open(struct rk_store *store);
void rk_queues_close(struct rk_store *store);
/* The meta data is known. */
bool rk_queues_has_handler(enum rk_op op);
void rk_queues_start(struct rk_ask *call);
/* The time given to rk_ask_wake_at came. */
void rk_queues_woken(struct rk_ask *call);
/* Too few replicas have confirmed a consume, so its deliveries are requeued. True: this
 * also ends the call. */
bool rk_consume_unconfirmed(struct rk_ask *call, const struct rk_redis_result *result);
/* Redis has not responded to a consume. True: the call goes on, to requeue its deliveries.
 */
bool rk_consume_unanswered(struct rk_ask *call);
/* A full Redis has rejected the call. True: it runs again after finished job sets have
 * given way. */
bool rk_relief_await(struct rk_ask *call);
/* Its client went away; true: it is done with. */
bool rk_queues_dropped(struct rk_ask *call);
/* What is remembered of Redis may be wrong. */
void rk_queues_forget(struct rk_store *store);
/* Does what is due; returns when to be called again at the latest. */
uint64_t rk_queues_tick(struct rk_store *store, uint64_t now);
/* The call waits for nothing any more. */
void rk_queues_waited(struct rk_ask *call);
/* The call ends: its topic is let go. */
void rk_queues_left(struct rk_ask *call);

/* Whether nodes that know only RK_STORE_FORMAT_SERVED may be running. */
static inline bool rk_store_has_old_nodes(const struct rk_store *store)
{
    return store->common_format < RK_STORE_FORMAT;
}
#endif
