/* redis.h - one deployment of Redis or Valkey: a server, a Sentinel group or a Cluster.
 *
 * Commands are copied, routed by key, pipelined over one link to each master, and answered
 * exactly once by their deadline. What a lost connection left open is reported as unknown,
 * what Redis certainly did not do is tried again until the deadline. Nothing here blocks
 * (name lookups neither). Loop thread only. */
#ifndef RK_REDIS_REDIS_H
#define RK_REDIS_REDIS_H

#include "base/bytes.h"
#include "base/containers/list.h"
#include "redis/client/url.h"

#include <hiredis/hiredis.h>

struct event_base;
struct rk_redis; /* opaque */

enum {
    RK_REDIS_COMMAND_MAX = 64 << 20, /* bytes of one command */
    RK_REDIS_REPLY_MAX = 64 << 20,   /* bytes of one reply; more closes the link */
    RK_REDIS_REPLY_SMALL = 64 << 10, /* see rk_redis_ask.reply_size */
    RK_REDIS_ARGS_MAX = 1 << 20,
    /* The limit of ElastiCache Serverless. A script that can exceed it must include
     * lua/lib/long_arguments.lua. */
    RK_REDIS_WIRE_ARGS_MAX = 3999,
    RK_REDIS_PENDING_MAX = 1 << 17,         /* commands not yet answered */
    RK_REDIS_PENDING_BYTES_MAX = 256 << 20, /* of them together */
    RK_REDIS_CHANNELS_MAX = 1024,
    RK_REDIS_NODES_MAX = 256, /* masters of a Cluster */
    RK_REDIS_SLOTS = 16384,
    RK_REDIS_TEXT_MAX = 256, /* of errors, with NUL */
    RK_REDIS_OWN_KEY_SIZE = RK_REDIS_PREFIX_MAX + 48,
    RK_REDIS_READING_SIZE = 48,
};

enum rk_redis_level { RK_REDIS_INFO, RK_REDIS_WARN, RK_REDIS_ERROR };

/* What a master said of itself when it was connected to; what stands in its configuration
 * is read again every check-ms of the URL. */
struct rk_redis_server {
    char address[RK_REDIS_HOST_MAX + 16]; /* "host:port", brackets around IPv6 */
    char run_id[41];                      /* another one after each start of the process */
    char replid[41]; /* of the data set's history; changes at a failover */
    char version[16];
    char policy[24];      /* maxmemory-policy; "" if it may not be read */
    char fsync[12];       /* appendfsync; "" if it may not be read */
    uint64_t maxmemory;   /* 0: no limit, or an unknown one */
    uint64_t memory_used; /* that counts towards it */
    uint64_t key_count;   /* of database 0; 0 if it may not be read */
    uint32_t replicas;    /* connected to it */
    bool is_valkey;
    bool scripts_lack_info;      /* but connections have it; see rk_redis_note_scripts */
    bool hides_maxmemory;        /* `maxmemory` is that of rk_redis_options instead */
    bool is_aof;                 /* appendonly yes; false, too, if it may not be read */
    bool is_aof_incomplete;      /* a rewrite runs that may be its first */
    bool skips_fsync_in_rewrite; /* no-appendfsync-on-rewrite yes */
};

enum rk_redis_owner { RK_REDIS_OWNER_US, RK_REDIS_OWNER_OTHER, RK_REDIS_OWNER_UNDECIDED };

/* What the deployment's user is told. Called from the loop, never within a function of this
 * header. Any function of this header but rk_redis_free may be called within. */
struct rk_redis_io {
    void *context;
    /* One line, without a password; something that goes on is said once, then rarely. */
    void (*log)(void *context, enum rk_redis_level level, const char *text);
    /* True once every master is connected (in a Cluster: and all slots have one), false
     * when that ended. At first it is not. */
    void (*state)(void *context, bool is_up);
    /* A master was connected to, again or for the first time; told before any command
     * leaves on that connection. Compare run_id and replid with what they were to notice a
     * restart or a failover. server is lent for the call. May be NULL. */
    void (*server)(void *context, const struct rk_redis_server *server);
    /* Other masters than before, or what one of them said of its configuration was read
     * again: rk_redis_master has it. After server for a new one, and before any command
     * leaves there. May be NULL. */
    void (*facts)(void *context);
    /* Whether the caller can take large replies now. While it cannot, it calls
     * rk_redis_flush regularly. Called within functions of this header. May be NULL. */
    bool (*has_space)(void *context);
    /* Whether data with this `cluster` in rukun:meta may be used, and if not, the reason. A
     * new connection carries no command before that is decided; see identity.h. It must
     * not call this header. An empty `owner` asks whether the server may be claimed.
     * `server` is what it has reported, or NULL. NULL: every server is used. */
    enum rk_redis_owner (*judge_owner)(char reason[RK_REDIS_TEXT_MAX], void *context,
                                       struct rk_slice owner,
                                       const struct rk_redis_server *server);
    /* rk_redis_rejection has got a reason. Required with judge_owner. */
    void (*rejected)(void *context);
    /* Why a master with this configuration must get no commands, or "". Called within
     * functions of this header, which it must not call. May be NULL. */
    void (*judge_server)(char reason[RK_REDIS_TEXT_MAX], void *context,
                         const struct rk_redis_server *server);
};

struct rk_redis_options {
    uint32_t struct_size;
    struct event_base *base;        /* borrowed */
    const struct rk_redis_url *url; /* borrowed until rk_redis_free */
    const char *client_name;        /* CLIENT SETNAME; NULL: none. Copied */
    uint64_t seed;                  /* of the jitter in pauses */
    uint64_t maxmemory;             /* of a master that reports none; 0: unknown */
    bool allows_eviction;           /* a master that can evict data still gets commands */
    struct rk_redis_io io;
};

/* Replaces the OOM error of Redis, which names a script hash but no remedy. */
#define RK_REDIS_FULL_TEXT                                                                 \
    "Redis is full (OOM); consume or purge messages, delete cache entries, drop "          \
    "unused topics, or raise maxmemory"

/* For an unconfirmed write whose `replicas` is -1. */
#define RK_REDIS_UNCONFIRMED_TEXT                                                          \
    "the write was applied, but the connection to Redis was lost or the deadline passed "  \
    "before replication was confirmed; a failover may lose the write"

struct rk_redis_result {
    /* RK_OK: reply is Redis's answer, never an error reply.
     * RK_EUNAVAILABLE: certainly not done: not connected, LOADING, CLUSTERDOWN, READONLY,
     *   MASTERDOWN, MISCONF, BUSY, TRYAGAIN, NOREPLICAS, ... until the deadline.
     * RK_EUNKNOWN: it was sent, and no answer came: it may have been done, or be done yet.
     * RK_EFULL: OOM: Redis is at maxmemory. Not done.
     * RK_EDENIED: NOPERM: the user of the URL may not do that. Not done, unless a script
     *   ran into it.
     * RK_ESIZE: Redis refused its size. Not done.
     * RK_EIO: any other error reply, in text: WRONGTYPE, a script's own error, ... A script
     *   that writes before it fails has written. */
    enum rk_status status;
    const struct redisReply *reply; /* lent for the call; NULL unless RK_OK */
    const char *text; /* lent; "" for RK_OK, else what Redis or the link said */
    /* Replicas that have the write, if wait_replicas was asked for. May be fewer than that:
     * then the write is on the master only, and the caller decides what that is worth.
     * -1: not asked for, or the answer to WAIT never came. */
    int32_t replicas;
    uint32_t required_replicas; /* that had to confirm the write */
    bool has_lost_copy; /* it was repeated, and an earlier copy may still reach Redis */
};

/* Whether Redis has executed the command, but a failover could still undo it. */
static inline bool rk_redis_is_unconfirmed(const struct rk_redis_result *result)
{
    return result->status == RK_OK && result->required_replicas != 0 &&
           result->replicas < (int32_t)result->required_replicas;
}

typedef void rk_redis_done(void *context, const struct rk_redis_result *result);

/* For both kinds of command. A zeroed one with done set is right for most. */
struct rk_redis_ask {
    rk_redis_done *done; /* NULL: nobody wants to know */
    void *context;
    uint32_t deadline_ms; /* from now; 0: the URL's timeout-ms */
    /* Harmless when done twice: after a lost connection it is sent again, and is unknown
     * only when the deadline passes. */
    bool may_repeat;
    bool is_bulk;      /* until it is sent, commands without this flag overtake it */
    bool is_urgent;    /* for a while, few bulk commands are sent ahead of others */
    bool is_optional;  /* it fails instead of waiting for a missing shard; see shards.h */
    bool is_impatient; /* it fails at the first LOADING, BUSY, MISCONF or NOREPLICAS */
    /* WAIT for so many replicas before done. 0: none. It can be RK_REDIS_WAIT_ALL if the
     * URL's `wait` is. */
    uint32_t wait_replicas;
    uint32_t node; /* 1 to rk_redis_node_count: that master instead of the key's */
    /* The expected size of the reply. Above RK_REDIS_REPLY_SMALL, few such commands are in
     * flight at a time, and later commands overtake those that wait. */
    uint32_t reply_size;
};

struct rk_redis_command {
    const struct rk_slice *args; /* all of it: {"HGET", key, field} */
    uint32_t arg_count;
    struct rk_slice key; /* routes in a Cluster; empty: any master will do */
    struct rk_redis_ask ask;
};

/* A script from any text. rk_redis_embed(variable NAME file.lua) of CMake compiles
 * a file in as `const char rk_lua_NAME[]`, for RK_REDIS_SCRIPT(NAME). */
struct rk_redis_script {
    const char *name; /* for logs */
    const char *text;
    size_t size;
    char sha[41]; /* set by rk_redis_script_init */
};

#define RK_REDIS_SCRIPT(name)                                                              \
    ((struct rk_redis_script){#name, rk_lua_##name, strlen(rk_lua_##name), ""})

/* Lets the calls of a batch share an argument. A call's argument is then a head, items and
 * a tail, followed by two parts that only merging uses: a shared head and a member. Calls
 * with the same shared head and tail leave as one argument: that head, the items of each,
 * that tail, and the member of each.
 *
 * The script still returns a reply for each call, in the order of the members. An integer n
 * stands for the head of a shared array and its next n items. The size of that head and the
 * array follow the replies of all calls, for each shared array in turn. */
struct rk_redis_merging {
    size_t items_at, tail_at, shared_at, member_at; /* all 0: the call never merges */
    uint64_t line; /* a call overtakes no earlier one with the same number */
};

struct rk_redis_eval {
    struct rk_redis_script *script; /* initialised; outlives the answer */
    const struct rk_slice *keys;    /* all in one slot; the first one routes */
    uint32_t key_count;             /* 0: any master */
    const struct rk_slice *args;
    uint32_t arg_count;
    /* Not 0: consecutive calls of this script for one slot may leave as one command, with
     * the keys of the first. Each has exactly one argument. The script returns an array
     * with a reply for each argument, of at most this many bytes. Every call still has its
     * own result. */
    uint32_t batch_reply_size;
    struct rk_redis_merging merging;
    struct rk_redis_ask ask;
};

/* A channel's listener. Zeroed and set, it is registered by rk_redis_subscribe and must
 * stay in its place until rk_redis_unsubscribe or rk_redis_free. */
struct rk_redis_subscription {
    const char *channel; /* borrowed; the whole name, prefix and all */
    void *context;
    void (*message)(void *context, struct rk_slice payload); /* lent for the call */
    /* True once Redis confirmed the subscription: what is published from then on arrives.
     * False when its connection was lost: what is published meanwhile never arrives. */
    void (*state)(void *context, bool is_up);
    /* Messages of its shard channels may have been lost; see channels.h. May be NULL. */
    void (*gap)(void *context);
    /* A message of the plain channel from a master; see rk_redis_channels_tap. */
    void (*tap)(void *context, struct rk_slice payload);
    bool is_up; /* read only, as what follows */
    /* Within `message` and `tap`: the number of the master that delivered it. 0 for the
     * plain channel of a Cluster, which any server can deliver. */
    uint32_t master;
    uint64_t asked;
    struct rk_list link;
};

struct rk_redis_stats {
    uint64_t commands; /* taken by rk_redis_send and rk_redis_eval */
    uint64_t sent;     /* written to links, repetitions among them */
    uint64_t ok;       /* answered, by status of the result */
    uint64_t refused;  /* RK_EIO, RK_EFULL, RK_EDENIED, RK_ESIZE */
    uint64_t not_done; /* RK_EUNAVAILABLE */
    uint64_t unknown;  /* RK_EUNKNOWN */
    uint64_t repeated; /* sent again: refused for now, redirected, or lost and may_repeat */
    uint64_t redirects; /* MOVED and ASK */
    uint64_t scripts_loaded;
    uint64_t connects;  /* links that came up */
    uint64_t losses;    /* links that were up and went down */
    uint64_t failovers; /* a master's place was taken by another server */
    uint64_t messages;  /* of subscriptions */
    uint64_t bytes_in;
    uint64_t bytes_out;
    uint32_t pending; /* commands not yet answered */
    uint32_t links_up;
};

/* Starts to connect. options->url and what io points to outlive it.
 * RK_EINVAL: a file of the URL's TLS parameters cannot be used: err->text. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_redis_new(struct rk_redis **out,
                                          const struct rk_redis_options *options,
                                          struct rk_redis_error *err);
/* Closes everything; no callback is made, commands not yet answered are forgotten. Not
 * within a callback. NULL is fine. */
void rk_redis_free(struct rk_redis *redis);

/* Copies the command and queues it; it leaves at the end of this turn of the loop, with one
 * write for all that go to the same master. done is called once, later, never within this
 * function. Commands for one key and with the same is_bulk leave in the order of these
 * calls; one that is repeated may come after later ones. Returns its id, or 0:
 * RK_REDIS_PENDING_MAX or _BYTES_MAX reached, or no memory: done is not called, and it is
 * certainly not done. Sizes above the bounds, or no argument, assert. */
uint64_t rk_redis_send(struct rk_redis *redis, const struct rk_redis_command *command);
/* The same for EVALSHA; a server that does not know the script is given it. */
uint64_t rk_redis_eval(struct rk_redis *redis, const struct rk_redis_eval *eval);
/* Writes the queued commands now. Callbacks may run within it if a link fails, so do not
 * call it within one. */
void rk_redis_flush(struct rk_redis *redis);
/* Whether Redis may have received the command. False once done has been called. */
bool rk_redis_was_sent(const struct rk_redis *redis, uint64_t id);
/* No callback any more. What was not sent yet is not sent. An id that was answered is fine.
 */
void rk_redis_forget(struct rk_redis *redis, uint64_t id);

/* Sets script->sha from its text. */
void rk_redis_script_init(struct rk_redis_script *script);

/* state(true) follows once Redis confirmed. In a Cluster any live node serves it, another
 * one when that dies. RK_ELIMIT: RK_REDIS_CHANNELS_MAX. RK_EEXIST: registered already;
 * several subscriptions of one channel are fine. */
RK_MUST_CHECK enum rk_status rk_redis_subscribe(struct rk_redis *redis,
                                                struct rk_redis_subscription *subscription);
/* No callback any more, also when called within one. One not registered is fine. */
void rk_redis_unsubscribe(struct rk_redis *redis,
                          struct rk_redis_subscription *subscription);

/* What io.state told last. */
bool rk_redis_is_up(const struct rk_redis *redis);
/* Why it is not up, one line; "" when it is. Lent until the next turn. */
const char *rk_redis_reason(const struct rk_redis *redis);
/* Why commands fail at once: the URL leads to the data of another owner, and no failover is
 * to be expected. Otherwise "". Lent until the next turn. */
const char *rk_redis_rejection(const struct rk_redis *redis);
/* The master that serves the key now; NULL while it is not connected. Lent until the next
 * turn. An empty key: any master. */
const struct rk_redis_server *rk_redis_server_of(const struct rk_redis *redis,
                                                 struct rk_slice key);
/* The memory use from which cache entries are rejected, as in cache_headroom.lua. */
uint64_t rk_redis_cache_limit(const struct rk_redis_server *server);
/* Accounts for a write of up to `size` bytes that the caller sends next. True: the key's
 * master has no maxmemory, or a reading of the last second shows enough space below
 * rk_redis_cache_limit. False: not known, so the write's script must check. */
bool rk_redis_take_headroom(struct rk_redis *redis, struct rk_slice key, uint64_t size);
/* Records whether a script on the master of that number could run INFO, which some managed
 * services allow only on a connection. Call it regularly: if not, it reads the memory use.
 */
void rk_redis_note_scripts(struct rk_redis *redis, uint32_t number, bool has_info);
enum rk_redis_reading {
    RK_READING_MEASURED,     /* for scripts that evict, which a guess must not cause */
    RK_READING_WITH_PENDING, /* also counts the cache writes since the measurement */
};
/* Writes what a script needs instead of INFO, as lua/lib/memory.lua reads it, and returns
 * its size. That is 0 if the scripts of the key's master can run INFO. */
size_t rk_redis_memory_reading(char out[RK_REDIS_READING_SIZE], struct rk_redis *redis,
                               struct rk_slice key, enum rk_redis_reading kind);
/* The replicas that a write to the master of that number waits for now. */
uint32_t rk_redis_wait_count(const struct rk_redis *redis, uint32_t number);
/* How long a WAIT can delay a command; 0 if writes wait for no replica now. */
uint32_t rk_redis_wait_ms(const struct rk_redis *redis);
/* Whether keys of one call may have different masters. */
bool rk_redis_is_cluster(const struct rk_redis *redis);
bool rk_redis_has_reserves(const struct rk_redis *redis); /* `reserve` in its URL */
/* Whether the keys of a command must share a slot: in a Cluster, and once a server has
 * returned CROSSSLOT, as a proxy for several shards does. */
bool rk_redis_has_slots(const struct rk_redis *redis);
/* A key with that name in the slot, which needs rk_redis_has_slots. RK_REDIS_SLOTS means
 * any. */
struct rk_slice rk_redis_slot_key(char out[RK_REDIS_OWN_KEY_SIZE],
                                  const struct rk_redis *redis, uint32_t slot,
                                  const char *name);
/* Masters known: 1 unless a Cluster; 0 before its map is known. The numbering for
 * rk_redis_ask.node holds until the map changes. */
uint32_t rk_redis_node_count(const struct rk_redis *redis);
/* The master of that number, from 1; NULL while it is not connected. Lent until the next
 * turn. */
const struct rk_redis_server *rk_redis_master(const struct rk_redis *redis,
                                              uint32_t number);
/* Another value once a master has another number, or is another process than before, as
 * after a restart or a failover. What was learned from a master then says nothing any more:
 * a cursor of SCAN, what it had acknowledged. */
uint64_t rk_redis_masters_seen(const struct rk_redis *redis);
/* Connects to the unknown masters in a server's response to CLUSTER SLOTS. */
void rk_redis_masters_add(struct rk_redis *redis, const struct redisReply *map);
/* Whether that master's response to CLUSTER SLOTS has only known masters, and the shard
 * channels where this node expects them. If not, the node reads the slot map again. */
bool rk_redis_map_check(struct rk_redis *redis, uint32_t number,
                        const struct redisReply *map);
void rk_redis_stats(const struct rk_redis *redis, struct rk_redis_stats *out);

/* The value in a reply of alternating names and values; empty if it has none. */
struct rk_slice rk_redis_field(const struct redisReply *pairs, const char *name);

/* The slot of a key in a Cluster: CRC16 (XMODEM) of what stands in the first {...} that is
 * not empty, or of all of it. */
uint32_t rk_redis_slot(struct rk_slice key);

/* --- Connections
 *
 * A node has one connection per master, one for pub/sub and, with Sentinel or Cluster,
 * one for discovery. In a Cluster, it has another per master for shard channels
 * (server/redis/client/shards.h). It reconnects with a backoff of up to 2 s, or 15 s
 * after an error that needs an operator.
 *
 * The node closes a connection if a command has missed its deadline and nothing has
 * arrived for 1 s. */

#endif
