/* queues_internal.h - what queues*.c share. Private to server/redis. */
#ifndef RK_REDIS_QUEUES_INTERNAL_H
#define RK_REDIS_QUEUES_INTERNAL_H

#include "api/contracts/dead_letter.h"
#include "api/contracts/message_clock.h"
#include "api/contracts/outbox.h"
#include "api/contracts/selection.h"
#include "base/slot.h"
#include "redis/lua/layout.h"
#include "redis/queues/store_internal.h"

enum {
    RK_STORE_TOPICS_MAX = 1000000,  /* in one Redis; more are refused */
    RK_STORE_TOPICS_KNOWN = 65536,  /* remembered by a node while nobody uses them */
    RK_CONSUME_BYTES_MAX = 1 << 20, /* of bodies in one answer, after the first message */
    RK_AWAIT_MS = 30000,            /* Redis knows so long that a topic is waited for, */
    RK_AWAIT_AGAIN_MS = 10000,      /* and is told again after this */
    RK_READING_MS = 1000,           /* limits the effect of a lost announcement */
    RK_TOPIC_FENCE_IDLE_MS = 86400000,
    RK_FIGURES_KEYS = 8,
    RK_FIGURES_MOST = 100,     /* topics for /metrics, until it says how many */
    RK_FIGURES_LOOK_MS = 5000, /* between two looks at what is due in them */
    RK_FIGURES_OLD_MS = 15000, /* what is older is not told any more */
};

/* How the key ends that scripts of a topic name beside those that they use. */
#define RK_TOPIC_NONE_SUFFIX ":none"

/* What the last consume script has found in a topic. */
struct rk_topic_reading {
    uint64_t count;      /* of the messages that a consume could take */
    uint64_t expires_ms; /* 0: there is no reading, or the topic has changed since */
    uint64_t look_ms;    /* if it was empty: when its waiters must run the script again */
    bool is_shared;      /* it comes from a notification to the nodes that take turns */
};

/* A topic as this node knows it. */
struct rk_store_topic {
    struct rk_map_node node; /* by key */
    struct rk_map_node number_node;
    uint8_t number_key[8];
    struct rk_heap_node look_node; /* in queues->looks: somebody is parked */
    struct rk_list changed;        /* in noting.changed: its numbers are not noted */
    uint64_t listened_ms;          /* until then it is listened for */
    uint64_t look_ms;
    struct rk_list standby; /* in queues->standbys: another node has the turn */
    uint64_t standby_ms;    /* when this node looks anyway */
    uint64_t awaited_ms;    /* when a script last had new messages announced */
    bool is_passing;        /* a script is giving up this node's turns */
    uint64_t number;        /* 0: not known */
    uint32_t holds;         /* calls that use it */
    uint32_t looks;         /* scripts under way for consumers who wait, or came to wait */
    bool is_woken;          /* while a look was under way */
    bool is_dead;           /* holds dead letters */
    bool runs_tasks;        /* see lua/topic/queue_tasks.lua */
    uint16_t slot;
    struct rk_list parked; /* struct rk_ask, first come first */
    uint32_t parked_count;
    struct rk_topic_reading reading;
    uint32_t
        body_size; /* of the last message that this node saw; 0 after an empty consume */
    struct rk_list publishes; /* struct rk_ask, in order of arrival */
    uint64_t skipped_ms;      /* until then, watches wait, because a consume has failed */
    uint64_t prepared_ms;     /* until then, publishes are expected to take one script */
    struct rk_slice name;     /* they stand in `bytes` */
    struct rk_slice key;      /* of its ready list: begins all its other keys */
    struct rk_slice none;     /* key that never exists: see lua/topic/queue.lua */
    struct rk_slice flight;   /* key of its deliveries */
    uint8_t bytes[];
};

/* Numbers of topics on their way to Redis: see queues_figures.c. */
struct rk_noting {
    struct rk_list changed; /* topics, first come first */
    struct rk_list wanted;  /* calls that wait until what changed before them is noted, */
    struct rk_list served;  /* and those for which that is under way */
    uint64_t next_ms;
    uint64_t burst_full_ms; /* from then on, a whole burst of topics may be read again */
    uint32_t rounds;        /* that were not enough for those in wanted */
    uint32_t asking;        /* topics that are being asked */
    bool is_noting;         /* their lines are being written */
    uint64_t missing;       /* topics of which Redis has no line yet */
    struct rk_arena arena;
    struct rk_slice *args;  /* owned: of the next script, */
    struct rk_slice *lines; /* in which these are names and lines by turns */
    uint32_t count;
};

/* The largest topics, for /metrics: at the node that leads the first group. */
struct rk_figures_kept {
    struct rk_arena arena;
    struct rk_topic_line *topics;
    uint32_t topic_count;
    struct rk_topic_stats totals;
    uint64_t topics_all;
    uint64_t at_ms; /* 0: nothing is known */
    uint64_t next_ms, look_ms;
    uint32_t most;
    bool is_asked;
};

enum rk_ranking { RK_RANKING_JOBS, RK_RANKING_SETS, RK_RANKINGS };
/* Finished jobs, spare job sets and shrunk ones. The last two share what sets keep. */
enum rk_reserve { RK_RESERVE_JOBS, RK_RESERVE_SPARE, RK_RESERVE_SHRUNK, RK_RESERVES };

/* The bytes of finished jobs or job sets that a topic keeps: see queues_allowance.c. */
struct rk_allowances {
    struct {
        uint64_t reserve; /* 0: no topic that uses it has reported a maxmemory */
        uint64_t allowances[RK_RESERVES]; /* 0: the whole reserve */
        /* Only for job sets, whose reserve is the master's capacity. */
        uint64_t message_bytes;
        uint64_t rejected_until_ms;    /* a write has been rejected recently */
        bool can_give_way;             /* to such a write */
    } masters[RK_REDIS_NODES_MAX + 1]; /* by number */
    uint64_t masters_seen;             /* for which these numbers hold */
    uint64_t next_ms;                  /* UINT64_MAX: a read is in progress */
    bool is_after_rejection;           /* the last read began after one */
};

/* A pass over the watch list: see queues_watch.c. */
struct rk_watching {
    struct rk_slice keys[2];
    struct rk_buf from; /* where the next page begins, as a range; empty: at the start */
    uint64_t next_ms;   /* when the next pass starts */
    uint32_t open;      /* calls in progress */
};

/* See queues_scan.c. */
struct rk_scan {
    struct rk_list early, late; /* calls that came before the pass began, and after */
    uint32_t master;            /* being scanned; 0: no pass is in progress */
    uint32_t open;              /* the page and the topics that are being read */
    uint64_t cursor, masters_seen, page_id;
    uint64_t began_ms, next_ms, routine_ms;
    bool is_wanted;        /* another pass */
    bool has_gaps;         /* this pass may have missed a topic */
    bool has_index_failed; /* the rest of this pass does not write to it */
};

/* See queues_trust.c. */
struct rk_index_trust {
    uint64_t doubts;                      /* this node has had so many, */
    uint64_t sent_doubts, cleared_doubts; /* and has removed the mark for these */
    bool is_clearing;
    char token[64]; /* of the current pass; empty: it cannot mark the index */
    char mark[48];  /* that it would store */
};

/* See queues_relief.c. */
struct rk_relief {
    struct rk_list calls; /* rejected writes, first come first */
    uint64_t resume_ms;
};

struct rk_queue_store {
    struct rk_map topics;
    struct rk_map numbers;
    struct rk_heap looks;
    struct rk_redis_subscription wake;
    bool is_subscribed;
    char shard_channel[RK_REDIS_CHANNEL_SIZE]; /* of the script being called */
    char tag[sizeof(" abcd")];                 /* of this node, in `:awaited` */
    struct rk_list standbys;                   /* topics, by standby_ms */
    struct rk_slice consumers_key;             /* of consumers.lua, except in a Cluster */
    struct rk_slice idle_key;                  /* of idle.lua */
    struct rk_slice topics_keys[3]; /* of the list of topics: name, number, order */
    struct rk_slice figures_keys[RK_FIGURES_KEYS];
    struct rk_buf keys; /* where those stand */
    struct rk_noting noting;
    struct rk_watching watching;
    struct rk_scan scan;
    struct rk_index_trust trust;
    struct rk_relief relief;
    struct rk_figures_kept kept;
    struct rk_allowances allowances[RK_RANKINGS];
    uint64_t sweep_ms;
    uint32_t sweep_page;
    uint32_t ended_count; /* names that this node has removed since the last page */
    bool is_sweeping;     /* it reads names */
    struct rk_buf sweep_after;
};

/* The arguments of a script, at the positions of lua/arguments.def. */
struct rk_args {
    struct rk_arena *arena;
    struct rk_slice *items; /* NULL: no memory */
    uint32_t count, capacity;
};

/* --- queues_batch.c */

/* Sends a request of RK_SCRIPT_BATCH. */
void rk_args_batch(const struct rk_args *args, struct rk_ask *call,
                   const struct rk_slice *keys, uint32_t key_count, rk_ask_heard *answered);

/* --- queues_topics.c */

/* What stands between the first '{' and the first '}' after it, or empty. */
struct rk_slice rk_topic_tag(struct rk_slice name);
/* Appends `q:{name}`; of a name with a tag `q:{tag}name`, so that topics of one tag stand
 * in one slot of Redis, too. Dead letters end in `:dead`. area: "q:" or "q:inflight:". */
void rk_topic_key(struct rk_buf *out, const char *prefix, const char *area,
                  struct rk_slice name);
/* By the key of its ready list. NULL if it is not known. */
struct rk_store_topic *rk_topic_of_key(struct rk_queue_store *queues, struct rk_slice key);
/* Known, or made: NULL without memory. Lent until the loop turns, unless held. */
struct rk_store_topic *rk_topic_make(struct rk_store *store, struct rk_slice name);
/* Known, or made: NULL without memory. Held until the call ends. */
struct rk_store_topic *rk_topic_hold(struct rk_ask *call, struct rk_slice name);
/* How an ID names its topic. */
static inline uint64_t rk_topic_identity(uint16_t slot, uint64_t number)
{
    return number * RK_SLOT_COUNT + slot % RK_SLOT_COUNT;
}
struct rk_store_topic *rk_topic_of_identity(struct rk_store *store, uint64_t identity);
/* Its number is that; 0: not known. */
void rk_topic_numbered(struct rk_store *store, struct rk_store_topic *topic,
                       uint64_t number);

/* --- queues.c */

/* Makes `count` empty arguments, and room for `more`. */
void rk_args_init(struct rk_args *args, struct rk_arena *arena, uint32_t count,
                  uint32_t more);
/* The same in the store's arena, with the common arguments set. */
void rk_args_begin(struct rk_args *args, struct rk_ask *call, const char *op,
                   uint32_t count, uint32_t more);
/* Adds `count` empty arguments, and returns the position of the first. */
uint32_t rk_args_grow(struct rk_args *args, uint32_t count);
void rk_args_set(struct rk_args *args, uint32_t at, struct rk_slice item); /* borrows */
void rk_args_number(struct rk_args *args, uint32_t at, uint64_t number);
void rk_args_buf(struct rk_args *args, uint32_t at, const struct rk_buf *text); /* copies */
void rk_args_copy(struct rk_args *args, uint32_t at, struct rk_slice text);
void rk_args_selector(struct rk_args *args, uint32_t at, const struct rk_request *request);
void rk_args_id(struct rk_args *args, uint32_t at, const struct rk_delivery_id *id);
/* Topic prefixes, each followed by a NUL. */
void rk_args_scope(struct rk_args *args, uint32_t at, struct rk_strings scope,
                   struct rk_buf *scratch);
void rk_args_setting(struct rk_args *args, const char *name, uint64_t value); /* adds */
/* Runs the script on the call's topic; `other` may be NULL. */
void rk_args_eval(struct rk_args *args, struct rk_ask *call, enum rk_store_script_id script,
                  const struct rk_store_topic *other, rk_ask_heard *answered);
/* RK_NEEDS_LISTING: lists the topic that the call creates, and runs it again. */
void rk_topic_list_first(struct rk_ask *call);
/* Sets the name, number and history of a topic that the script may have to create. */
void rk_args_made(struct rk_args *args, const struct rk_ask *call,
                  const struct rk_store_topic *topic);
/* The `unique_key` of a request: see RK_ADMIN_KEY. */
void rk_args_key(struct rk_args *args, uint32_t at, const struct rk_request *request);

/* --- queues_index.c */

/* In a Cluster, the call continues in `fallback` if its next command fails or is slow. */
void rk_index_allow_failure(struct rk_ask *call, rk_ask_fallback *fallback);
bool rk_index_is_connected(const struct rk_store *store);
/* Gets a number for the topic and lists it. The call continues in `listed`, or fails. */
void rk_topic_list(struct rk_ask *call, struct rk_slice name,
                   void (*listed)(struct rk_ask *call, uint64_t number));
/* Lists the job's topic under the number that it has. */
void rk_index_restore(struct rk_ask *job, uint64_t number, rk_ask_heard *answered);
/* Reads a page of the names with a prefix, and one more if there are more. */
void rk_topic_page(struct rk_ask *call, struct rk_slice prefix, struct rk_slice after,
                   uint32_t limit, rk_ask_heard *answered);
/* The call continues in `found`, or fails. The name is lent, and empty if no topic exists.
 */
void rk_index_find(struct rk_ask *call, uint64_t identity,
                   void (*found)(struct rk_ask *call, struct rk_slice name));
/* The topic that rk_index_find has named does not have the ID. True: the node's memory of
 * the number may be outdated, so the call continues in `found` once more, or fails. */
bool rk_index_doubt(struct rk_ask *call);

/* --- queues_end.c */

/* Removes the job's topic, which was absent at that time, from the index, and ends the job.
 * counters: RK_UNLIST_COUNTERS. */
void rk_topic_unlist(struct rk_ask *job, uint64_t time_us, struct rk_slice counters);
/* Does that in the background for each topic that this response to a drop names. */
void rk_topics_dropped(struct rk_store *store, const struct redisReply *reply);
/* Lists the topic under its number in the background, if it exists. */
void rk_topic_relist(struct rk_store *store, struct rk_slice name);

/* --- queues_idle.c */

/* In the background: the topic has ended because it was idle, or it was dropped. */
void rk_idle_add(struct rk_store *store, struct rk_slice name);
void rk_idle_forget(struct rk_store *store, struct rk_slice name);
/* The call's topic does not exist. True: this module responds to the call. */
bool rk_idle_look_up(struct rk_ask *call);

/* --- queues_trust.c */

/* The field of the index that has the mark. */
#define RK_INDEX_TRUST_FIELD RK_SLICE_LITERAL("complete")
/* Whether an index with this mark lists every topic. */
bool rk_index_trust_holds(const struct rk_store *store, struct rk_slice mark);
/* The index may lack a topic. */
void rk_index_trust_doubt(struct rk_store *store);
void rk_index_trust_tick(struct rk_store *store);
/* The two ends of a pass that may mark the index. The job goes on to its `finished`. */
void rk_index_trust_begin(struct rk_ask *job);
void rk_index_trust_grant(struct rk_ask *job);

/* --- queues_scan.c */

/* Returns when to be called again at the latest. */
uint64_t rk_scan_tick(struct rk_store *store, uint64_t now);
/* Completes rk_index_find without the index. */
void rk_scan_await(struct rk_ask *call);
/* The index may lack a topic. */
void rk_scan_want(struct rk_store *store);
/* The node has connected to a master, which may have lost its latest writes. */
void rk_scan_connected(struct rk_store *store);

/* --- queues_publish.c */

void rk_publish_start(struct rk_ask *call); /* queue.publish, internal.deliver */
/* The call lets go of its topic: a publish that it held back can start. */
void rk_publish_left(struct rk_ask *call);
/* Sets the arguments of a message from position `at` on. */
void rk_args_message(struct rk_args *args, uint32_t at, const struct rk_message_in *in,
                     struct rk_buf *scratch);

/* Sets RK_FOLLOW_UP_JOBSET at that position, for a set of the call's topic. */
void rk_args_joining(struct rk_args *args, uint32_t at, const struct rk_ask *call,
                     struct rk_slice name);

/* --- queues_jobsets.c */

/* The results borrow from the line, and lack the topic. False: it is malformed. */
bool rk_jobset_line_read(struct rk_jobset_line *out, const struct redisReply *line);
bool rk_member_line_read(struct rk_member_line *out, const struct redisReply *line);
/* Adds a next step, which may be NULL. */
void rk_args_step(struct rk_args *args, const struct rk_message_in *step,
                  struct rk_buf *scratch);
void rk_jobset_open_start(struct rk_ask *call);
void rk_jobset_start(struct rk_ask *call); /* seal, cancel, info */
void rk_jobset_results_start(struct rk_ask *call);
void rk_jobset_list_start(struct rk_ask *call);
void rk_jobset_hashes_start(struct rk_ask *call);
void rk_jobset_owners_start(struct rk_ask *call);
void rk_jobset_reclaim_start(struct rk_ask *call);
/* Sets an argument to the encoding and the bytes of a value, unless there is none. */
void rk_args_value(struct rk_args *args, uint32_t at, struct rk_value value,
                   struct rk_buf *scratch);

/* --- queues_outbox.c */

void rk_routes_start(struct rk_ask *call);
void rk_outbox_read_start(struct rk_ask *call);
void rk_outbox_trim_start(struct rk_ask *call);
void rk_watermark_start(struct rk_ask *call);
void rk_outbox_page_start(struct rk_ask *call); /* queue.outbox */
/* Parses an entry of queue_outbox.lua. The origin's source and seq are not part of it. The
 * result borrows from bytes and the arena. RK_EPROTO, RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_outbox_entry_parse(struct rk_message_in *out,
                                                   struct rk_slice bytes,
                                                   struct rk_arena *arena);
/* Wakes the relay, if it runs on this node. */
void rk_outbox_wake(struct rk_store *store, struct rk_slice topic, struct rk_slice to);
/* A message on the wake channel that starts with NUL. */
void rk_outbox_announced(struct rk_store *store, struct rk_slice payload);

/* --- queues_outbox_list.c */

void rk_outbox_list_start(struct rk_ask *call);

/* --- queues_watch.c */

/* RK_NEEDS_WATCH: adds the topic to the watch list, and runs the call again. */
void rk_watch_first(struct rk_ask *call, const struct redisReply *reply);
/* Adds the topic to the list in the background, in case Redis has lost it there. */
void rk_watch_repair(struct rk_store *store, struct rk_slice name);
/* Reads names and tokens, starting at a range such as "-", "(name" or "[name". */
void rk_watch_page(struct rk_ask *call, struct rk_slice from, uint32_t limit,
                   rk_ask_heard *answered);
/* Runs its timers and wakes its outboxes, if this node leads it. The token may be 0. */
void rk_watch_poll(struct rk_store *store, struct rk_slice name, uint64_t token);
void rk_watch_tick(struct rk_store *store, uint64_t now);

/* --- queues_consume.c */

void rk_consume_start(struct rk_ask *call);
/* The topic may have something for those who wait. */
void rk_topic_woken(struct rk_store *store, struct rk_store_topic *topic);
/* The same, when Redis has announced it. */
void rk_topic_notified(struct rk_store *store, struct rk_store_topic *topic);
/* Those who wait for it, if any, look at that moment. */
void rk_topic_look_by(struct rk_store *store, struct rk_store_topic *topic, uint64_t at_ms);
/* A look ended without an answer of the script. */
void rk_topic_looked(struct rk_ask *call);
void rk_consume_park_end(struct rk_ask *call);

/* --- queues_wake.c */

/* Subscribes to the wake channel. */
RK_MUST_CHECK enum rk_status rk_wake_open(struct rk_store *store, const char *channel);
/* This node's tag if it takes turns, or else empty. */
struct rk_slice rk_wake_tag(const struct rk_store *store);
/* Whether a new message of the topic would be announced to this node. */
bool rk_wake_hears(const struct rk_store *store, const struct rk_store_topic *topic);
/* Returns when to be called again at the latest. */
uint64_t rk_wake_tick(struct rk_store *store, uint64_t now);

/* --- queues_probe.c */

void rk_probe_start(struct rk_ask *call);

/* --- queues_ids.c */

void rk_ids_start(struct rk_ask *call);

/* --- queues_jobs.c */

void rk_finished_start(struct rk_ask *call);
/* queue.job, internal.message_usage and internal.forwardings */
void rk_job_start(struct rk_ask *call);
void rk_job_by_key_start(struct rk_ask *call); /* with the topic held */
void rk_letter_find_start(struct rk_ask *call);
/* False: this message on the wake channel is not about ended jobs. */
bool rk_jobs_announced(struct rk_store *store, struct rk_slice payload);

/* --- queues_overview.c */

void rk_overview_start(struct rk_ask *call); /* tenants, controls, groups */

/* --- queues_walk.c */

void rk_walk_start(struct rk_ask *call); /* list, table */
/* A question of the store's own about a topic, which it holds. NULL: no memory. */
struct rk_ask *rk_topic_job(struct rk_store *store, struct rk_slice name,
                            void (*finished)(struct rk_ask *, const struct rk_reply *));
/* Starts the background work that a script's reply asks for. The topic may be NULL. */
void rk_topic_follow(struct rk_store *store, const struct rk_store_topic *topic,
                     const struct redisReply *reply);
void rk_sweep(struct rk_store *store, uint64_t now);

/* --- queues_usage.c */

void rk_usage_start(struct rk_ask *call);

/* --- queues_figures.c */

RK_MUST_CHECK enum rk_status rk_figures_open(struct rk_store *store);
void rk_figures_close(struct rk_store *store);
void rk_figures_tick(struct rk_store *store, uint64_t now);
/* A call of this node changed what the topic holds; NULL is fine. */
void rk_topic_changed(struct rk_store *store, struct rk_store_topic *topic);
/* An answer to queue.info: the numbers in it are noted, too. */
void rk_figures_told(struct rk_ask *call, const struct redisReply *reply);
/* Carries out what is due in the topic and notes its numbers. False: no memory. */
bool rk_topic_note(struct rk_store *store, struct rk_slice name, bool is_sweep);
/* queue.top, queue.find, queue.stats of all: once what this node changed is noted. */
void rk_figures_start(struct rk_ask *call);
void rk_figures_eval(struct rk_ask *call, const struct rk_slice *args, uint32_t arg_count,
                     rk_ask_heard *answered);

/* --- queues_allowance.c */

/* Takes the master's current maxmemory from the response to a check of a topic. */
void rk_allowances_checked(const struct rk_ask *call, const struct redisReply *reply);
/* Redis has rejected a write to the topic for lack of memory, or with NULL one to any
 * master. Returns whether finished job sets may give way to it. */
bool rk_allowances_rejected(struct rk_store *store, const struct rk_store_topic *topic);
void rk_allowances_tick(struct rk_store *store, uint64_t now);
/* Sets the allowance of the call's topic, if one is known. */
void rk_args_allowance(struct rk_args *args, uint32_t at, const struct rk_ask *call,
                       enum rk_reserve kind);

/* --- queues_relief.c */

/* Returns when to be called again at the latest. */
uint64_t rk_relief_tick(struct rk_store *store, uint64_t now);

/* --- queues_top.c */

void rk_figures_read(struct rk_ask *call);
void rk_figures_top(struct rk_ask *call, uint64_t limit, rk_ask_heard *answered);
/* The line that figures.lua gave there; false, and zeroed: there is none. */
bool rk_figures_line(const struct redisReply *reply, size_t at, struct rk_topic_line *out);
/* The sums; returns how many topics there are. */
uint64_t rk_figures_sums(const struct redisReply *reply, struct rk_topic_stats *out);

/* --- queues_reply.c */

/* Whether the script succeeded. If not, the call has been answered or will run again. */
bool rk_script_ok(struct rk_ask *call, const struct redisReply *reply);
bool rk_answer_is(const struct redisReply *reply, enum rk_status status);
uint64_t rk_answer_number(const struct redisReply *reply, size_t at);
struct rk_slice rk_answer_text(const struct redisReply *reply);
struct rk_slice rk_answer_text_at(const struct redisReply *reply, size_t at);
struct rk_value rk_answer_value(const struct redisReply *reply); /* after its encoding */
/* The number of elements from a position on. */
size_t rk_answer_rest(const struct redisReply *reply, size_t from);
/* Appends the body of a message as Redis keeps it, and returns the message's cost. */
uint64_t rk_body_encode(struct rk_buf *out, const struct rk_message_in *in);
/* The result borrows from bytes and the arena. RK_EPROTO, RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_body_decode(struct rk_value *data,
                                            struct rk_headers *headers,
                                            struct rk_slice bytes, struct rk_arena *arena);
/* What a message of that size counts toward bytes_max, as in core/state. */
#define RK_STORE_COST(size) (320 + ((size) + 15) / 16 * 16)
/* From one of a consume or peek. RK_EPROTO: not what the scripts write. */
RK_MUST_CHECK enum rk_status rk_message_read(const struct rk_ask *call,
                                             const struct redisReply *line,
                                             bool is_delivery, bool is_dead,
                                             struct rk_delivery_out *out);
/* That went wrong: the call's answer. */
void rk_ask_unreadable(struct rk_ask *call, enum rk_status status);
/* The numbers of an answer to queue.info; the name stays. */
void rk_stats_read(const struct redisReply *reply, struct rk_topic_line *out);
#endif
