/* caches_internal.h - what the files of cache.* share.
 *
 * caches.c life, calls and their answers; caches_script.c what scripts are given and say;
 * caches_eval.c their sending; caches_read.c get and filling; caches_put.c put;
 * caches_write.c delete, touch, add; caches_tags.c tags;
 * caches_reclaim.c the memory of invalid entries and unused tags; caches_scan.c invalidate;
 * caches_clear.c the same in a large Redis; caches_rules.c the writing of its rules;
 * caches_index.c the node's index of keys; caches_barrier.c the check that it is current;
 * caches_find.c the search for keys; caches_figures.c numbers of caches; caches_count.c the
 * walk over their entries; caches_bus.c invalidations and ticks; caches_settings.c
 * settings; caches_attempt.c retries of requests with many commands. Nothing else includes
 * it. */
#ifndef RK_REDIS_CACHES_INTERNAL_H
#define RK_REDIS_CACHES_INTERNAL_H

#include "base/alloc.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/containers/heap.h"
#include "redis/caches/caches.h"
#include "redis/caches/key_index.h"
#include "redis/client/channels.h"
#include "redis/client/mirror.h"
#include "redis/lua/layout.h"

enum { RK_CACHES_WAITING = 256 /* lists of waiting calls, by hash of the key */ };

struct event;
struct rk_cache_tag_round;

/* One key of a call, on its way to Redis or back. */
struct rk_cache_part {
    struct rk_cache_call *call;
    struct rk_slice key;
    struct rk_lru_ticket ticket;
    uint64_t asked_ms;
    uint64_t eval; /* id of the command; 0: none is under way */
    uint64_t token, busy_ms;
    uint64_t position;            /* what the answer says of the key's group */
    uint64_t read_us;             /* when Redis served the read; 0: a copy did */
    uint64_t expires_ms, soft_ms; /* of what was read: see struct rk_lru_copy */
    uint64_t cursor;              /* of the index's load, at the master of this part */
    bool is_scanned;              /* that master's scan has finished */
    uint64_t withheld_size;       /* of a value that is left for a later round; 0: none */
    struct rk_cache_tag_round *round; /* owned: its commands on tags in flight, or NULL */
    struct rk_slice verdict; /* in the call's arena; see lua/caches/cache_tags.lua */
    struct rk_slice tags;    /* of a put, likewise */
    uint64_t invalidated_us; /* the last invalidation of any of those */
    /* In a pass of caches_reclaim.c, which covers several caches. */
    struct rk_slice cache;
    bool is_tag;    /* the key is a tag's name */
    bool is_marked; /* an entry may have that tag */
};

typedef void rk_cache_step(struct rk_cache_part *part);

struct rk_cache_number {
    char text[24];
};

/* One attempt of a request with many commands: see caches_attempt.c. */
struct rk_cache_attempt {
    struct rk_cache_part part;
    uint64_t id;
    uint64_t until_us; /* the end of its lease, by the clock of Redis; 0: it has none */
    uint64_t renew_ms;
    uint32_t doubling_count; /* of the duration of its leases */
    bool has_lost_command;   /* one may still reach Redis, so its own lease must expire */
    bool is_complete;        /* the request, by this attempt or another one */
    uint64_t quiet_ms;       /* from then on, no attempt can write */
    uint64_t others_us;      /* the position of other attempts' deletions; 0: none */
};

/* Where an invalidation gets its keys. */
enum rk_cache_key_source {
    RK_KEYS_AWAITED, /* from the index, once that is loaded and current */
    RK_KEYS_INDEXED,
    RK_KEYS_SCANNED,
};

/* How far a request or a sweep has come: see caches_clear.c. */
struct rk_cache_clear {
    enum { RK_CLEAR_SCANNING, RK_CLEAR_RULES, RK_CLEAR_DONE } step;
    enum rk_cache_key_source source;
    struct rk_slice after;  /* the last key from the index, in the call's arena */
    uint64_t indexed_count; /* the keys from the index */
    bool has_all_indexed;
    bool has_page;              /* the parts are keys that have yet to be removed */
    struct rk_slice page_until; /* the lease under which they were sent */
    struct rk_cache_number page_until_text;
    uint64_t scan_until_ms;
    uint64_t load_until_ms;    /* replaces scan_until_ms if it waits for a load */
    uint64_t barrier_until_ms; /* after that, it may scan instead of waiting */
    uint32_t page_count;
    uint32_t rounds_left;    /* until its rule is in every slot, or in none */
    bool is_writer;          /* in clears->writers */
    bool is_in_round;        /* the round in flight includes its rule */
    bool is_waiting;         /* for another call's round, or for the index */
    uint64_t round_until_us; /* its lease in the round in flight; 0: it needs none */
    uint64_t task_id;
    uint64_t time_us; /* at which the last rule was stored */
};

/* The number of the call that sweeps, and the deadline of each of its steps. */
#define RK_CACHE_SWEEP_NUMBER   UINT64_MAX
#define RK_CACHE_LOAD_NUMBER    (UINT64_MAX - 1) /* the scan that loads the index */
#define RK_CACHE_RECLAIM_NUMBER (UINT64_MAX - 2)
enum { RK_CACHE_SWEEP_STEP_MS = 30000 };

struct rk_cache_clears {
    struct rk_redis_script sweep, rule, tasks;
    char tasks_key[RK_REDIS_OWN_KEY_SIZE];
    uint64_t poll_id, poll_ms; /* the command that asks for a task, and when to ask next */
    uint64_t sweep_id;         /* of the task that this node sweeps, or 0 */
    struct rk_list writers;    /* the calls that write or remove a rule */
    struct rk_cache_call *sender; /* the one whose round is in flight, or NULL */
    uint32_t round;
    struct rk_arena args; /* of that round */
};

enum { RK_CACHE_CURSOR_SIZE = 48 }; /* of cache.find */

struct rk_cache_reclaim {
    struct rk_redis_script script, tag_free;
    char key[RK_REDIS_OWN_KEY_SIZE]; /* of the tasks */
    struct rk_map tasks; /* of the current pass, in the arena; empty: there is none */
    struct rk_arena arena;
    uint8_t *marks;       /* in the arena, or NULL */
    uint32_t passes_left; /* over the entries, including this one; 0: it is over the tags */
    struct rk_buf notes;  /* blobs: the caches whose tasks this node has yet to store */
    uint8_t after[RK_CACHE_CURSOR_SIZE];
    size_t after_size;
    uint64_t masters_seen, next_ms, notes_ms;
    uint64_t poll_id;  /* the command that reads the tasks, or 0 */
    bool is_in_flight; /* a page */
};

struct rk_cache_barrier_part {
    struct rk_redis_caches *caches;
    uint64_t message_id, map_id; /* the commands in flight, or 0 */
    bool is_awaited;             /* its message */
};

struct rk_cache_barrier {
    uint64_t number, deadline_ms;
    uint32_t open_count; /* responses and messages that have yet to arrive */
    struct rk_cache_barrier_part parts[RK_REDIS_NODES_MAX]; /* by master */
};

/* What the complete index is good for. */
enum rk_index_state {
    RK_INDEX_ABSENT,
    RK_INDEX_SNAPSHOT, /* it serves only the requests that arrived before its load began */
    RK_INDEX_NEW,      /* it is live, but takes no removals until a barrier has passed */
    RK_INDEX_LIVE,     /* no notification was lost since its load began */
};

/* How far the load of the next index has come. */
enum rk_load_state {
    RK_LOAD_NONE,
    RK_LOAD_SUBSCRIBING, /* it scans once every master has confirmed the subscription */
    RK_LOAD_DUE,         /* it scans at once, without notifications */
    RK_LOAD_FOLLOWING,   /* it scans, and has all notifications; the result is live */
    RK_LOAD_BLIND,       /* it scans, and may have missed some; the result is a snapshot */
};

/* Where a request is that needs keys. */
enum rk_index_queue {
    RK_QUEUE_NEXT,    /* it waits for the next barrier or load */
    RK_QUEUE_BARRIER, /* it waits for the barrier in flight */
    RK_QUEUE_LOAD,    /* it waits for the load in progress */
    RK_QUEUE_SCAN,    /* it scans by itself */
    RK_QUEUE_COUNT,
};

struct rk_caches_index {
    enum rk_index_state state;
    enum rk_load_state load;
    struct rk_key_index *current, *next; /* the complete one, and the one being loaded */
    uint64_t size_max;                   /* of each */
    uint64_t masters_seen;
    uint64_t run_ms;                        /* the next step of a load, or expires_ms */
    uint32_t page_count, loaded_page_count; /* of SCAN, for `current` and `next` */
    uint32_t step_page_count; /* of the load's last step, if it was at full pace */
    uint64_t step_ms;         /* when that step began */
    uint64_t page_us;         /* the least time per page of such a step; 0: unknown */
    uint64_t asked_ms;        /* when a request last needed keys; 0: never */
    uint64_t use_count;       /* requests since the last load began */
    /* A new load is due at this time or size, or after so many scans for caches that
     * `current` has given up. */
    uint64_t expires_ms, reload_size;
    uint32_t scan_count, scans_max;
    struct rk_list queues[RK_QUEUE_COUNT];
    struct rk_cache_barrier barrier;
};

struct rk_cache_call {
    struct rk_redis_caches *caches;
    struct rk_map_node node; /* in caches->calls, by number */
    uint8_t number_key[8];
    struct rk_list link;       /* in unready, clears.writers, or a list of waiting calls */
    struct rk_heap_node timer; /* in caches->timers, by wake_ms */
    struct rk_cache_call *next_free;
    uint64_t number;
    uint64_t wake_ms;
    uint64_t deadline_ms;
    uint64_t wait_ms; /* until then it waits for another caller's value */
    struct rk_request request;
    struct rk_slice client; /* of the request id; empty: it has none */
    uint64_t seq;
    struct rk_buf copy; /* what request points into */
    struct rk_arena arena;
    struct rk_cache_part *parts;
    uint32_t part_count;
    uint32_t open_count;  /* commands under way */
    uint64_t value_bytes; /* of the values read or counted so far */
    uint64_t entry_count; /* internal.cache_usage: entries counted so far */
    uint64_t reader;      /* the ID of its read that may have taken a fill token, or 0 */
    bool is_filling;      /* it waits for another caller's value, with no read in flight */
    bool has_waited;      /* is_filling has been set */
    bool is_outdated;     /* its key may have changed since its last read was sent */
    bool has_done;        /* a key was changed, or may have been */
    struct rk_entry_out *entries;
    struct rk_result *results;
    struct rk_reply failure; /* status RK_OK: none */
    /* cache.invalidate: one master after the other, some keys at a time. */
    struct rk_cache_part *batch; /* owned; the parts while keys are being removed */
    struct rk_position removals; /* owns its items: the latest removal in each group */
    uint64_t removed;
    uint64_t cursor;
    uint64_t masters_seen; /* by the redis client, when the search began */
    uint64_t scan;         /* id of the SCAN under way; 0: none */
    uint32_t scan_node;    /* from 1 */
    uint32_t scan_round;
    uint64_t removed_before; /* this round */
    struct rk_cache_clear clear;
    struct rk_cache_attempt attempt;
    struct {
        uint64_t id;               /* 0: the put is not registered as in flight */
        struct rk_slice older_put; /* the registration whose key it has fenced last */
        uint64_t highest;          /* the highest token of the hash tag */
    } fenced;                      /* see caches_fence.c */
    bool has_read_maps; /* the masters have confirmed that there is no further one */
    bool is_confirmed;  /* the replicas of every master have been asked to confirm */
    bool has_sent_settings;
    bool needs_reclaim; /* it has yet to store its task: see caches_reclaim.c */
    uint64_t
        emptied_us; /* the earliest clock of the masters when it began to empty the cache */
    struct rk_cache_part
        *clocks; /* of an invalidation of tags: one per master, in the arena */
    uint32_t clock_count;
    uint64_t latest_us; /* of those */
    bool has_shown;     /* cache.find: the keys are known, and what they hold is asked */
};

/* What calls did to a cache. */
struct rk_cache_change {
    int64_t entries, bytes;
    uint64_t hits, misses, fills;
    bool is_made; /* it is there from now on */
};

struct rk_cache_tally { /* with its name behind it */
    struct rk_map_node node;
    struct rk_list changed;
    uint64_t hits, misses, fills;  /* at this node, since it started */
    struct rk_cache_change unsaid; /* to Redis */
};

enum {
    RK_CACHE_FIGURES_KEYS = 4,
    RK_CACHE_MEASURES = 600,     /* entries whose size is asked for at a time */
    RK_CACHES_NAMES_MAX = 65536, /* in Redis's list; later ones are in the sums alone */
};

struct rk_cache_figures {
    struct rk_map counts;         /* by name */
    struct rk_list changed;       /* of them */
    struct rk_cache_tally others; /* for which there is no room */
    struct rk_redis_script script;
    struct rk_buf key_texts;
    struct rk_slice keys[RK_CACHE_FIGURES_KEYS];
    struct rk_arena args;
    uint64_t next_ms;
    /* The largest caches, for /metrics. */
    uint64_t top_id; /* the command that asks; 0: none */
    uint64_t at_ms;  /* 0: nothing is known */
    uint32_t most;
    struct rk_arena kept;
    struct rk_cache_line *lines;
    uint32_t line_count;
};

struct rk_cache_measure {
    struct rk_redis_caches *caches;
    void *of;
    size_t key_size;
    uint64_t id;
};

/* A walk over all entries: see caches_count.c. */
struct rk_cache_counting {
    struct rk_map caches;
    uint32_t node; /* 0: the names are read first */
    uint64_t cursor;
    uint64_t masters_seen;
    uint64_t began_ms; /* by Redis's clock */
    uint64_t since_ms, next_ms;
    uint64_t id; /* the command under way */
    struct rk_cache_measure measures[RK_CACHE_MEASURES];
    uint32_t open; /* of them */
};

/* A pass over all entries for quotas: see caches_usage.c. */
struct rk_cache_usage {
    struct rk_list waiting, served; /* calls, for the next pass and for this one */
    bool is_running, has_failed;
    uint32_t node; /* the master being scanned, from 1 */
    uint64_t cursor, masters_seen;
    uint64_t scan_id;                /* the SCAN in flight, or 0 */
    struct rk_cache_sizing *sizings; /* of the current page, in the arena */
    uint32_t open_count;             /* those in flight */
    struct rk_arena arena;
};

/* The settings of a cache. */
struct rk_cache_setting {
    struct rk_map_node node;
    uint64_t ttl_ms;
    uint8_t name[];
};

struct rk_redis_caches {
    struct rk_redis_caches_io io;
    struct rk_redis *redis;
    struct event *timer;
    char *node;
    char *channel;
    char shard_channel[RK_REDIS_CHANNEL_SIZE]; /* of the command being made */
    char check[1 + RK_REDIS_READING_SIZE];     /* likewise: see rk_cache_check_flag */
    char *settings_key;
    char *carried_key;
    char *prefix;
    uint32_t wait;
    uint32_t database;
    uint64_t get_bytes;
    uint64_t history; /* stays while is_verified is false, for the calls in flight */
    bool is_verified; /* Redis is known to hold this cluster's data */
    struct rk_redis_script get, put, remove, touch, add, show, mark, setting, barrier,
        fence, release, tag_keep, tag_invalidate, attempt;
    uint64_t last_reader; /* the latest ID of a read for a fill token, a fenced put or an
                             attempt */
    struct rk_cache_figures figures;
    struct rk_cache_counting counting;
    struct rk_cache_usage usage;
    struct rk_cache_clears clears;
    struct rk_cache_reclaim reclaim;
    struct rk_caches_index index;
    struct rk_redis_subscription bus;
    struct rk_lru lru;
    struct rk_map calls;
    struct rk_heap timers;
    struct rk_list waiting[RK_CACHES_WAITING]; /* gets with fill_ms, also while they read */
    bool has_gap;           /* notifications were lost since these calls were last woken */
    struct rk_list unready; /* came before history or settings are known */
    struct rk_cache_call *free_calls;
    uint32_t free_count;
    uint32_t filling;
    struct rk_map settings;
    struct rk_redis_mirror settings_mirror;
    uint64_t settings_ms; /* when they are read next */
    bool has_settings;
    bool is_live;
    uint64_t tick_ms;  /* when the next one is sent */
    uint64_t heard_ms; /* when the last one came back */
    uint64_t tick;
    uint64_t silences;
    struct rk_buf keys[5]; /* of the command being made */
    struct rk_buf text;
};

uint64_t rk_redis_caches_now(void); /* CLOCK_BOOTTIME in ms */

/* caches.c */
/* Notes a failure; the first one counts. */
__attribute__((format(printf, 4, 5))) void rk_cache_call_fail(struct rk_cache_call *call,
                                                              enum rk_status status,
                                                              const char *field,
                                                              const char *format, ...);
/* Answers the call if nothing of it is under way. */
void rk_cache_call_check(struct rk_cache_call *call);
void rk_cache_call_answer(struct rk_cache_call *call, struct rk_reply *reply);
void rk_cache_call_wake_at(struct rk_cache_call *call, uint64_t at_ms);
/* Starts the call once the node has verified Redis's data, or fails it at its deadline. */
void rk_cache_call_postpone(struct rk_cache_call *call);
/* For an invalidation: counts as a command in flight until its timer fires. */
void rk_cache_call_sleep(struct rk_cache_call *call, uint64_t until_ms);
void rk_caches_timer_set(struct rk_redis_caches *caches);
/* Those that waited for history or settings, as far as they are known now. */
void rk_caches_start_ready(struct rk_redis_caches *caches);

/* caches_eval.c */
void rk_cache_scripts_init(struct rk_redis_caches *caches);
/* Sends a script for a part; false: it could not, and the call has failed. */
bool rk_cache_script_eval(struct rk_cache_part *part, struct rk_redis_script *script,
                          const struct rk_slice *keys, uint32_t key_count,
                          const struct rk_slice *args, uint32_t arg_count,
                          rk_redis_done *done);
/* The same for a command whose second word is its key. */
bool rk_cache_part_send(struct rk_cache_part *part, const struct rk_slice *args,
                        uint32_t count, rk_redis_done *done);
/* The same for a script on an entry, with caches->keys and the rules of their slot. */
bool rk_cache_part_eval(struct rk_cache_part *part, struct rk_redis_script *script,
                        uint32_t key_count, const struct rk_slice *args, uint32_t arg_count,
                        rk_redis_done *done);
/* The command of the part came back: false if it failed, or too few replicas have it, and
 * the call has failed with it. */
bool rk_cache_part_done(struct rk_cache_part *part, const struct rk_redis_result *result);
/* The same for a script, which answers with a list. */
bool rk_cache_part_came(struct rk_cache_part *part, const struct rk_redis_result *result);

/* caches_script.c */
struct rk_slice rk_cache_call_cache(const struct rk_cache_call *call); /* "" for default */
/* The key of an entry, or of what belongs to it by `suffix`, into caches->keys[at]. */
struct rk_slice rk_caches_key(struct rk_redis_caches *caches, uint32_t at,
                              struct rk_slice cache, struct rk_slice key,
                              const char *suffix);
/* False unless the text ends with the suffix, which it then loses. */
bool rk_cache_suffix_strip(struct rk_slice *text, struct rk_slice suffix);
/* Takes apart the Redis key of an entry or of its fill tokens. Returns the entry's key in
 * caches->text, and its cache in caches->keys[0]. Empty for any other Redis key. */
struct rk_slice rk_cache_key_split(struct rk_redis_caches *caches, struct rk_slice text,
                                   struct rk_slice *cache, bool *is_entry);
/* caches->keys[0], followed by `kind` and the request's ID, into caches->keys[at]. */
void rk_caches_request_key(const struct rk_cache_call *call, uint32_t at, const char *kind);
/* How long Redis keeps an answer, in ms; 0: the call has no id under which it could come
 * again. Its client may ask with another deadline than before, or another client for it. */
uint64_t rk_cache_call_keep_ms(const struct rk_cache_call *call);
/* For lua/caches/cache_headroom.lua: whether the script must read the memory use of Redis.
 * caches->keys[0] must be the key of the entry. */
struct rk_slice rk_cache_check_flag(const struct rk_cache_part *part);
/* The beginning of an invalidation, up to its version, into caches->text. A deletion names
 * its database, because all databases of a server share the channel. */
struct rk_slice rk_caches_message(struct rk_redis_caches *caches, struct rk_slice cache,
                                  struct rk_slice key, bool is_deletion);
/* The same for the invalidation of a tag. */
struct rk_slice rk_caches_tag_message(struct rk_redis_caches *caches, struct rk_slice cache,
                                      struct rk_slice tag);
/* A number in decimal, as an argument. */
struct rk_slice rk_cache_number(struct rk_cache_number *out, uint64_t value);
/* The time of the grant, or false: the request's token is none of this key and history. */
bool rk_cache_token_time(const struct rk_cache_call *call, uint64_t *out);
/* What a script answered: its n-th element. */
uint64_t rk_cache_reply_number(const struct redisReply *reply, size_t at); /* or 0 */
uint64_t rk_cache_reply_time_us(const struct redisReply *reply);           /* of TIME */
struct rk_slice rk_cache_reply_text(const struct redisReply *reply, size_t at); /* or "" */
/* Whether its first element is this word. */
bool rk_cache_reply_is(const struct redisReply *reply, const char *word);

/* caches_attempt.c */
/* Precedes each step that writes. True: it has asked for a lease or failed the call, so the
 * step must wait. The request may then turn out to be complete. */
bool rk_cache_attempt_renew(struct rk_cache_call *call);
bool rk_cache_attempt_may_write(const struct rk_cache_call *call);
/* The argument with the end of its lease. */
struct rk_slice rk_cache_attempt_until(struct rk_cache_number *out,
                                       const struct rk_cache_call *call);
/* The next renewal, or the deadline if that comes first. */
uint64_t rk_cache_attempt_wake_ms(const struct rk_cache_call *call);
/* Redis has ignored a command as late. The caller repeats its step. */
void rk_cache_attempt_expire(struct rk_cache_call *call);
/* Follows the last step. False: the call can report its success. */
bool rk_cache_attempt_finish(struct rk_cache_call *call);

/* caches_fence.c */
/* The key `{tag}`, whose fencing tokens cover the hash tag of the put. Empty without a
 * fence_name. */
struct rk_slice rk_cache_tag_key(const struct rk_cache_call *call);
/* Registers a put that has such a key, and then calls rk_cache_put_send or fails it. */
void rk_cache_fence_begin(struct rk_cache_call *call);
/* The put can no longer land. */
void rk_cache_fence_end(struct rk_cache_call *call);

/* caches_put.c */
void rk_cache_put_start(struct rk_cache_call *call);
void rk_cache_put_send(struct rk_cache_part *part);
/* Fails the call with a script's reason for rejecting a put or a delete. */
void rk_cache_put_refused(struct rk_cache_call *call, const struct redisReply *reply);

/* caches_tags.c */
/* The argument that tells a script what the node knows of the tags of the part's entry. */
struct rk_slice rk_cache_verdict(const struct rk_cache_part *part);
/* Reads these tags of an entry in a Cluster, sets the part's verdict, and calls `next`. */
void rk_cache_tags_check(struct rk_cache_part *part, struct rk_slice tags,
                         rk_cache_step *next);
/* Does that if a script has responded so, and checks the call. False: it has not, and the
 * result is the caller's. */
bool rk_cache_tags_intercept(struct rk_cache_part *part,
                             const struct rk_redis_result *result, rk_cache_step *next);
/* Gives part->tags their generations in a Cluster, and calls `next`. If Redis is full, that
 * sets the status of the part's result instead. */
void rk_cache_tags_keep(struct rk_cache_part *part, uint64_t ttl_ms, rk_cache_step *next);
void rk_cache_tags_abandon(struct rk_cache_part *part);
void rk_cache_tags_invalidate(struct rk_cache_call *call);
void rk_cache_tags_invalidated(struct rk_cache_call *call);

/* caches_read.c */
/* From a copy, without a call; false: it has to go to Redis. */
bool rk_caches_read_now(struct rk_redis_caches *caches, uint64_t number,
                        const struct rk_request *request);
void rk_cache_read_start(struct rk_cache_call *call);
void rk_cache_read_done(struct rk_cache_call *call);
void rk_cache_read_wake(struct rk_cache_call *call);
/* The call ends. Releases a fill token that it may have taken, and has not returned. */
void rk_cache_read_abandon(struct rk_cache_call *call);
/* One item a group, with the highest of its keys. */
void rk_cache_positions_fill(struct rk_cache_call *call, struct rk_reply *reply);
/* The key has another value: whoever waits for it asks again. */
void rk_caches_wake(struct rk_redis_caches *caches, struct rk_slice cache,
                    struct rk_slice key);
/* The same for all keys with this prefix. */
void rk_caches_wake_prefix(struct rk_redis_caches *caches, struct rk_slice cache,
                           struct rk_slice prefix);
/* Notifications were lost: wakes the calls whose keys the node is subscribed to again. */
void rk_caches_wake_after_gap(struct rk_redis_caches *caches);

/* caches_write.c */
/* Runs a write script on the keys that the caller has set. Fills in the row CHANGE. */
bool rk_cache_change_eval(struct rk_cache_part *part, struct rk_redis_script *script,
                          uint32_t key_count, struct rk_slice *args, uint32_t count,
                          rk_redis_done *done);
/* False if that script failed, or rejected the part for its ID or for memory. */
bool rk_cache_change_came(struct rk_cache_part *part, const struct rk_redis_result *result);
/* Redis has no memory for the part. Only in a batch of entries does the call go on. */
void rk_cache_part_full(struct rk_cache_part *part);
/* The key was changed to `version`: copies of before go, and the answer says so. */
void rk_cache_part_changed(struct rk_cache_part *part, uint64_t version);
/* Counts a stored value in the statistics of its cache. */
void rk_cache_part_count(struct rk_cache_part *part, bool is_new, size_t value_size);
struct rk_redis_cache_handler {
    void (*start)(struct rk_cache_call *call);
    void (*done)(struct rk_cache_call *call); /* no command is in flight, and none failed */
};
extern const struct rk_redis_cache_handler rk_redis_cache_handlers[RK_OP_MAX];

/* caches_scan.c */
void rk_cache_scan_start(struct rk_cache_call *call);
void rk_cache_scan_done(struct rk_cache_call *call);
/* How the keys of all entries begin, as SCAN wants it. */
void rk_cache_pattern_begin(struct rk_buf *out, const struct rk_redis_caches *caches);
/* The next page of the call's keys; done begins with rk_cache_scanned: what was found, or
 * NULL after a failure. */
void rk_cache_scan_ask(struct rk_cache_call *call, uint32_t key_count, rk_redis_done *done);
const struct redisReply *rk_cache_scanned(struct rk_cache_call *call,
                                          const struct rk_redis_result *result);
/* The key of an entry, or of a right to fill one, in caches->text; empty: neither. */
struct rk_slice rk_cache_scan_key(struct rk_cache_call *call, struct rk_slice text,
                                  bool *is_entry);

/* caches_index.c */
void rk_caches_index_init(struct rk_redis_caches *caches);
void rk_caches_index_discard(struct rk_redis_caches *caches);
void rk_caches_index_gap(struct rk_redis_caches *caches);    /* notifications may be lost */
void rk_caches_index_expire(struct rk_redis_caches *caches); /* replaces it early */
void rk_caches_index_run(struct rk_redis_caches *caches, uint64_t now_ms);
/* A page of the scan that loads the index. Returns the number of new keys. */
uint64_t rk_caches_index_load(struct rk_redis_caches *caches,
                              const struct redisReply *found, uint32_t master);
void rk_caches_index_loaded(struct rk_redis_caches *caches, enum rk_status status);
void rk_caches_index_change(struct rk_redis_caches *caches, struct rk_slice cache,
                            struct rk_slice key, bool is_deleted, uint16_t source);
void rk_caches_index_passed(struct rk_redis_caches *caches); /* the barrier */
/* Puts the call to sleep, and changes its source once the wait is over. False: the
 * call must scan by itself. */
bool rk_caches_index_wait(struct rk_cache_call *call, uint64_t now_ms);
void rk_caches_index_scans(struct rk_cache_call *call); /* it scans by itself */
bool rk_caches_index_takes_changes(const struct rk_redis_caches *caches);
/* The pages that the call has searched, or that the load has for which it waits. */
uint32_t rk_caches_index_page_count(const struct rk_cache_call *call);
/* The load sends a SCAN to so many masters. Returns how many pages each one covers. */
uint32_t rk_caches_index_load_step(struct rk_redis_caches *caches, uint32_t master_count,
                                   uint64_t now_ms);
/* Whether the call should keep waiting for a load of so many pages, and store no rule. */
bool rk_caches_index_beats_rule(const struct rk_cache_call *call, uint64_t page_count,
                                uint64_t now_ms);
/* NULL unless it is loaded and covers the call's cache. */
const struct rk_key_index *rk_caches_index_of(const struct rk_cache_call *call);
uint64_t rk_caches_index_size(const struct rk_redis_caches *caches);

/* caches_barrier.c */
bool rk_cache_barrier_send(struct rk_redis_caches *caches); /* false: cancel it */
void rk_cache_barrier_hear(struct rk_redis_caches *caches, uint64_t number,
                           uint32_t master);
bool rk_cache_barrier_is_overdue(const struct rk_redis_caches *caches, uint64_t now_ms);
void rk_cache_barrier_cancel(struct rk_redis_caches *caches);

/* caches_clear.c */
enum rk_status rk_cache_clears_open(struct rk_redis_caches *caches);
void rk_cache_clears_close(struct rk_redis_caches *caches);
/* Starts a sweep if this node is responsible and a task waits. */
void rk_cache_clears_run(struct rk_redis_caches *caches, uint64_t now_ms);
void rk_cache_clears_swept(struct rk_redis_caches *caches, enum rk_status status);
/* The start of the Redis keys that the call clears, in caches->keys[0]. Empty: out of
 * memory. */
struct rk_slice rk_cache_clear_start(struct rk_cache_call *call);
/* Replaces the parts of the call's last step. False: the call has failed. */
bool rk_cache_parts_renew(struct rk_cache_call *call, uint32_t count);
/* After the scan: a request adds its rules, and a sweep removes them. Both functions send
 * the next commands or fail the call. False: no step is left. */
void rk_cache_clear_begin(struct rk_cache_call *call);
bool rk_cache_clear_continue(struct rk_cache_call *call);

static inline bool rk_cache_is_sweep(const struct rk_cache_call *call)
{
    return call->number == RK_CACHE_SWEEP_NUMBER;
}

/* caches_rules.c */
/* The key of the rules that apply to an entry's key. */
struct rk_slice rk_cache_rules_key(char out[RK_REDIS_OWN_KEY_SIZE],
                                   const struct rk_redis_caches *caches,
                                   struct rk_slice key);
void rk_cache_rules_join(struct rk_cache_call *call);
/* Sends a round, waits for one, or fails the call. False: its rule is written or removed.
 */
bool rk_cache_rules_continue(struct rk_cache_call *call);
void rk_cache_rules_leave(struct rk_cache_call *call); /* may be called for any call */

/* caches_reclaim.c */
enum rk_status rk_cache_reclaim_open(struct rk_redis_caches *caches);
void rk_cache_reclaim_close(struct rk_redis_caches *caches);
/* The last step of a request with needs_reclaim. True: a command is in flight. */
bool rk_cache_reclaim_store(struct rk_cache_call *call);
/* The call's cache may have unused tags. Its task follows within a second. */
void rk_cache_reclaim_note(struct rk_cache_call *call);
/* The pass has found an entry with this field `tags`. */
void rk_cache_reclaim_mark(const struct rk_cache_part *part, struct rk_slice tags);
/* Whether the pass visits this Redis key. If so, it sets the part's key and its members for
 * a pass. The key is lent from caches->text. */
bool rk_cache_reclaim_selects(struct rk_cache_part *out, struct rk_slice text);
void rk_cache_reclaim_tag(struct rk_cache_part *part); /* frees it unless it is in use */
void rk_cache_reclaim_run(struct rk_redis_caches *caches, uint64_t now_ms);
void rk_cache_reclaim_found(struct rk_redis_caches *caches, const struct rk_reply *reply);

static inline bool rk_cache_is_reclaim(const struct rk_cache_call *call)
{
    return call->number == RK_CACHE_RECLAIM_NUMBER;
}

static inline struct rk_slice rk_cache_part_cache(const struct rk_cache_part *part)
{
    return rk_cache_is_reclaim(part->call) ? part->cache : rk_cache_call_cache(part->call);
}

/* caches_find.c */
void rk_cache_find_start(struct rk_cache_call *call);
void rk_cache_find_done(struct rk_cache_call *call);

/* caches_figures.c */
void rk_cache_figures_init(struct rk_redis_caches *caches);
enum rk_status rk_cache_figures_open(struct rk_redis_caches *caches);
void rk_cache_figures_close(struct rk_redis_caches *caches);
void rk_cache_figures_run(struct rk_redis_caches *caches, uint64_t now_ms);
void rk_cache_tally(struct rk_redis_caches *caches, struct rk_slice cache,
                    const struct rk_cache_change *change);
/* cache.top, cache.list, cache.stats */
void rk_cache_figures_start(struct rk_cache_call *call);
void rk_cache_figures_drop(struct rk_redis_caches *caches, struct rk_slice cache);
/* As core/state counts it. */
uint64_t rk_cache_entry_cost(size_t key_size, size_t value_size);
/* Runs cache_figures.lua; the id of the command, or 0. */
uint64_t rk_cache_figures_eval(struct rk_redis_caches *caches, const struct rk_slice *args,
                               uint32_t count, rk_redis_done *done, void *context);
/* The name at that place of an answer, and the line after it; false: it has none. */
bool rk_cache_figures_line(const struct redisReply *reply, size_t at,
                           struct rk_cache_line *out);

/* caches_count.c */
void rk_cache_counting_run(struct rk_redis_caches *caches, uint64_t now_ms);
void rk_cache_counting_end(struct rk_redis_caches *caches);

/* caches_usage.c */
void rk_cache_usage_init(struct rk_redis_caches *caches);
void rk_cache_usage_fini(struct rk_redis_caches *caches);
void rk_cache_usage_start(struct rk_cache_call *call);

/* caches_bus.c */
enum rk_status rk_caches_bus_open(struct rk_redis_caches *caches);
void rk_caches_bus_close(struct rk_redis_caches *caches);
void rk_caches_bus_run(struct rk_redis_caches *caches, uint64_t now_ms);
/* The channel for a script on caches->keys[0]. */
struct rk_slice rk_caches_channel(struct rk_redis_caches *caches);
/* Whether a change of the entry would reach this node. Overwrites caches->keys[0]. */
bool rk_caches_hears(struct rk_redis_caches *caches, struct rk_slice cache,
                     struct rk_slice key);
void rk_caches_publish(struct rk_redis_caches *caches, struct rk_slice message);

/* caches_settings.c */
void rk_caches_settings_open(struct rk_redis_caches *caches);
void rk_caches_settings_close(struct rk_redis_caches *caches);
void rk_caches_settings_run(struct rk_redis_caches *caches, uint64_t now_ms);
uint64_t rk_caches_setting_ttl(const struct rk_redis_caches *caches, struct rk_slice cache);
void rk_cache_configure_start(struct rk_cache_call *call);
void rk_cache_configure_done(struct rk_cache_call *call);
/* The name of the cache as users write it: "default" if the request has none. */
struct rk_slice rk_cache_call_name(const struct rk_cache_call *call);
/* The address of a master that is not known to have maxmemory-policy noeviction, or NULL.
 */
const char *rk_caches_unverified_master(const struct rk_redis_caches *caches);
/* Stores the settings of cache.configure, or removes them for cache.drop. False: done. */
bool rk_cache_settings_continue(struct rk_cache_call *call);
#endif
