/* reply.h - one reply struct for every operation; the table says which fields it shows.
 *
 * All slices and arrays are borrowed from whoever filled the reply. */
#ifndef RK_API_REPLY_H
#define RK_API_REPLY_H

#include "api/holdings.h"
#include "api/request.h"

enum rk_outcome { RK_OUTCOME_NOT_DONE = 0, RK_OUTCOME_UNKNOWN = 1 };

struct rk_holder {
    struct rk_slice owner;
    struct rk_slice session;
    uint8_t mode;
    uint64_t fence;
    uint64_t lease_left_ms;
    uint32_t count;      /* reentrant holds */
    uint64_t granted_at; /* ms since 1970 in calendar time */
    struct rk_slice session_name;
};

struct rk_waiter {
    struct rk_slice owner;
    uint8_t mode;
    uint64_t waited_ms;
    int32_t priority;
};

/* A lock in lock.list, a session in session.list, a topic in queue.list. */
struct rk_listed {
    struct rk_slice name;
    uint8_t mode;
    uint64_t holder_count;
    uint64_t waiter_count;
    uint64_t fence;
    uint64_t ttl_ms;
    uint64_t message_count;
    struct rk_slice owner; /* of a lock's first holder */
    uint64_t held_ms, waited_ms, abandoned_ms;
    uint64_t newest_ms; /* of a lock with several holders: the age of the newest grant */
};

/* An edge of lock.graph, and of a deadlock's cycle: owner waits for resource held by `by`.
 */
struct rk_wait_edge {
    struct rk_slice owner;
    struct rk_slice resource;
    struct rk_slice by;
};

struct rk_delivery_out {
    struct rk_slice id;         /* the delivery: what ack takes */
    struct rk_slice message_id; /* the message */
    struct rk_value message;
    uint32_t attempt; /* 1 at the first delivery */
    uint8_t priority;
    struct rk_slice group;
    struct rk_headers headers;
    struct rk_slice state; /* peek: "ready", "delayed", "in_flight", "dead" */
    struct rk_slice tenant;
    struct rk_slice jobset;
    struct rk_slice unique_key;    /* peek */
    struct rk_headers waiting_for; /* peek: "topic" and "name" of a job set, or empty */
    struct rk_slice topic;         /* consume with `topics` */
    uint64_t
        published_at; /* peek, consume with `details`: ms since 1970 in calendar time */
    uint64_t first_delivered_at; /* consume with `details` */
    uint32_t deliveries;         /* likewise; includes this one */
    uint32_t failures;           /* with `report_failures` */
    uint64_t due_at;             /* peek: when its delay or visibility timeout expires */
    uint64_t failed_at;          /* peek: when it became a dead letter */
    bool alone;                  /* its deliveries keep timing out */
    bool last_attempt;           /* only with `alone` */
    bool is_final;               /* a failure of this delivery makes it a dead letter */
    const void *blob; /* of base/containers/blob.h, in which the message lies; or NULL */
};

/* One line of a bulk ack, nack, extend, publish, delete. */
struct rk_result {
    struct rk_slice id; /* or key */
    enum rk_status status;
    uint64_t version; /* of a keepalive: a fencing token */
    bool deleted;     /* of a publish: it was a duplicate */
    bool replaced;    /* likewise: a waiting job took its data */
};

struct rk_entry_out { /* one line of a bulk cache.get */
    struct rk_slice key;
    bool found;
    bool stale;
    struct rk_value value;
    uint64_t version;
    struct rk_strings tags;
    bool is_blob; /* value is one of base/containers/blob.h: it can be held instead of
                     copied */
};

struct rk_topic_stats {
    uint64_t ready, delayed, in_flight, dead, bytes;
    uint64_t published, delivered, acked, failed, expired;
    bool paused;
    struct rk_topic_settings settings;
    uint64_t outbox, outbox_bytes; /* messages that wait for the relay */
    uint64_t unrouted;             /* published messages that matched no subscription */
    uint64_t subscriptions, tenants;
    uint64_t jobsets_open, jobsets_running;
    uint64_t plans, pauses; /* of tenants and groups */
    uint64_t resume_at;     /* ms since 1970 at which the topic's own pause ends, or 0 */
    struct rk_slice dead_topic;
};

struct rk_cache_stats {
    uint64_t entries, bytes, bytes_max, hits, misses, evicted, expired;
};

/* A token in token.list, a role in role.list. Times are ms since 1970 in calendar time. */
struct rk_right_out {
    struct rk_slice name;
    struct rk_slice role;    /* of a token */
    struct rk_slice limits;  /* of a token */
    struct rk_strings rules; /* of a role */
    uint64_t created_at;
    uint64_t rotated_at; /* 0: never */
    uint64_t expires_at; /* 0: never */
    uint64_t
        former_until; /* the secret before the present one is good, too; 0: it is not */
};

/* A topic in queue.top and queue.table; names are lent until the next apply. */
struct rk_topic_line {
    struct rk_slice name;
    struct rk_topic_stats stats; /* dead: those of its dead letters */
    uint64_t
        oldest_ms; /* for so long a message that could be handed out was not; 0: none */
    /* The tenant whose ready messages have waited longest for one of its own limits, the
     * name of that limit, and that time. Only the diagnosis reads them. */
    struct rk_slice limited_tenant, limit;
    uint64_t limited_ms;
};

struct rk_cache_line { /* a cache in cache.top */
    struct rk_slice name;
    struct rk_cache_stats stats;
    uint64_t fills; /* puts with a fill token, since the node started */
};

struct rk_job_out { /* times are ms since 1970 in calendar time; 0: not yet */
    struct rk_slice topic, state, consumer, reason, tenant;
    uint32_t attempts, failures;
    uint64_t published_at, taken_at, ended_at;
    struct rk_value progress, result;
    struct rk_slice id;            /* in queue.finished */
    struct rk_slice replaced_by;   /* a message ID */
    struct rk_headers waiting_for; /* as in struct rk_delivery_out */
};

/* The `revision` of queue.job. Every node and engine computes the same text. */
enum { RK_REVISION_SIZE = 17 };
struct rk_slice rk_job_revision(char out[RK_REVISION_SIZE], const struct rk_job_out *job);

enum {
    RK_FINISHED_EXAMINED_MAX = 1024, /* records for one page of queue.finished */
    RK_FINISHED_RESULT_MAX = 1024,   /* bytes; a page leaves out larger results */
};

struct rk_try_out { /* a delivery that failed */
    struct rk_slice consumer, end, reason;
    uint64_t taken_at, ended_at;
};

struct rk_jobset_line { /* times are ms since 1970 in calendar time; 0: none */
    struct rk_slice topic, name, state, tenant;
    uint64_t incarnation;
    uint64_t total, pending, done, dead, removed;
    uint64_t added, checksum;
    uint64_t created_at, ended_at, expires_at;
    uint64_t bytes;
    uint64_t digest, origin;
    bool keyed, shrunk;
    uint64_t idle_ms;                         /* only in reads */
    struct rk_slice steps[3], step_topics[3]; /* only in jobset.info; by rk_jobset_step */
};

struct rk_member_line { /* a job in jobset.results */
    struct rk_slice id, state, reason;
    int32_t index;
    struct rk_value result;
};

/* A line of audit.list. */
struct rk_note_out {
    uint64_t at;           /* ms since 1970 in calendar time */
    struct rk_slice token; /* its name; empty: none was needed */
    struct rk_slice operation;
    struct rk_slice name; /* of what it was done to */
    struct rk_slice from; /* address */
    struct rk_slice tenant, group;
};

struct rk_subscription_line {
    struct rk_slice topic, to;
    struct rk_value filter;
    uint64_t created_at;
};

/* The messages of one topic that wait for the relay to move them to one destination. */
struct rk_outbox_line {
    struct rk_slice topic, to;
    uint64_t count, bytes, oldest_ms;
    uint64_t seq; /* no entry has a higher one; not in the log form */
};

struct rk_tenant_line {
    struct rk_slice tenant; /* empty: the messages without a tenant */
    uint64_t ready, delayed, in_flight, bytes;
};

struct rk_control_line {
    struct rk_slice tenant, group; /* one is set */
    uint64_t in_flight_max, rate_max, rate_period_ms;
    bool paused;
    uint64_t resume_at; /* ms since 1970; 0: the pause has no end */
};

struct rk_group_line {
    struct rk_slice group;
    struct rk_slice id, state, reason, tenant; /* of its first message */
    uint64_t messages;
};

struct rk_consumer_line {
    struct rk_slice consumer, address;
    uint64_t waiting; /* long polls in progress */
    uint64_t last_seen_at;
};

struct rk_schedule_line {
    struct rk_slice name, cron, timezone, topic, missed, overlap;
    uint64_t every_ms;
    struct rk_value data;
    struct rk_headers headers;
    struct rk_slice group, tenant;
    uint8_t priority;
    uint64_t ttl_ms;
    bool paused;
    uint64_t next_at, last_at; /* ms since 1970; 0: none */
    uint64_t fired, skipped;
    bool blocked;
};

struct rk_quota_line {
    struct rk_slice prefix;
    uint64_t bytes_max, objects_max, bytes, objects;
    uint64_t waiting_bytes, waiting_objects; /* not in the log form: the broker adds them */
};

/* What one owner holds in the memory of the node that responds. */
struct rk_memory_line {
    struct rk_slice prefix, token; /* neither is set on the line for the rest */
    uint64_t bytes;
    struct rk_holdings holdings;
};

struct rk_reply {
    enum rk_op op;
    enum rk_status status; /* RK_OK, or a problem document is made of the error fields */

    /* Position of the group after this reply; the host fills it. */
    uint32_t position_group;
    uint64_t position_index;
    uint64_t position_history;
    /* Of an answer over several groups instead; not in the log form. */
    struct rk_position_item *positions;
    uint32_t position_count;

    /* Of the request for which it was stored, or 0. It is only in the log form. */
    uint32_t fingerprint;

    /* Errors. text is one impersonal line with values; field the offending field's name. */
    char text[256];
    struct rk_slice field;
    uint8_t outcome; /* enum rk_outcome */
    uint64_t retry_after_ms;
    struct rk_slice leader; /* address of the leader where known */

    /* Answers. */
    bool granted;
    bool renewed;
    bool released;
    bool held;
    bool closed;
    bool ok;
    bool ack;
    bool found;
    bool stale;
    bool deleted;
    bool touched;
    bool cancelled;
    bool created;
    bool replaced;
    bool is_bulk;
    bool more; /* redrive: it stopped at the limit on bytes read from disk */
    uint8_t mode;
    uint64_t fence;
    uint64_t lease_ms; /* of cache.get: how long the entry is fresh */
    uint64_t ttl_ms;
    uint64_t visibility_ms;
    uint64_t version;
    uint64_t count;       /* purge, redrive, invalidate: how many */
    int64_t number_value; /* cache.add */
    struct rk_slice session;
    struct rk_slice resource;
    struct rk_slice topic;
    struct rk_slice id;
    struct rk_slice fill_token;
    struct rk_slice after; /* lists: pass as `after` for the next page; empty at the end */
    struct rk_value value;

    struct rk_holder *holders;
    uint32_t holder_count;
    struct rk_waiter *waiters;
    uint32_t waiter_count;
    struct rk_wait_edge *edges; /* lock.graph; the cycle of a deadlock */
    uint32_t edge_count;
    struct rk_delivery_out *messages; /* consume, peek; [0] is the single form */
    uint32_t message_count;
    struct rk_result *results;
    uint32_t result_count;
    struct rk_entry_out *entries;
    uint32_t entry_count;
    struct rk_listed *listed;
    uint32_t listed_count;
    struct rk_right_out *rights;
    uint32_t right_count;
    struct rk_note_out *notes;
    uint32_t note_count;
    struct rk_slice hash;  /* of a token, as it stands now */
    struct rk_slice token; /* with its secret; not in the log form: the node that made it
                            * says it */
    struct rk_topic_line *topics;
    uint32_t topic_count;
    struct rk_cache_line *caches;
    uint32_t cache_count;
    const struct rk_job_out *job;
    struct rk_try_out *tries;
    struct rk_job_out *finished;
    uint32_t try_count, finished_count;
    const struct rk_jobset_line *jobset;
    struct rk_jobset_line *jobsets;
    struct rk_member_line *members;
    uint32_t jobset_count, member_count;
    struct rk_control_line *controls;
    struct rk_group_line *groups;
    uint32_t control_count, group_count;
    struct rk_slice revision; /* of queue.job; not in the log form: the broker sets it */
    struct rk_slice ending;   /* of queue.watch; not in the log form: the broker sets it */
    struct rk_subscription_line *subscriptions;
    struct rk_outbox_line *outboxes;
    struct rk_tenant_line *tenants;
    struct rk_consumer_line *consumers;
    struct rk_schedule_line *schedules;
    struct rk_quota_line *quotas;
    uint32_t subscription_count, outbox_count, tenant_count, consumer_count;
    struct rk_memory_line *memory; /* not in the log form */
    uint32_t schedule_count, quota_count, memory_count;
    uint64_t logged_keep_ms; /* where the log form has keep_ms of topic_stats */
    struct rk_strings ids;   /* bulk publish */
    struct rk_strings tags;  /* of a cache entry */
    const struct rk_topic_stats *topic_stats;
    const struct rk_cache_stats *cache_stats;
    struct rk_slice policy;     /* in the stats of one cache */
    struct rk_slice sqs;        /* of queue.info; not in the log form: the broker adds it */
    struct rk_slice durability; /* of stats: what an answered write is worth; not in the
                                 * log form: whoever answers says it */
    struct rk_slice node; /* of cache.stats: whose reads it counts; not in the log form */
    struct rk_value
        document; /* cluster.info and the like: a JSON text made by the server */
};

/* Its position as clients see it; one is room for the usual single item. */
static inline struct rk_position rk_reply_position(const struct rk_reply *reply,
                                                   struct rk_position_item *one)
{
    *one = (struct rk_position_item){reply->position_group, reply->position_index};
    if (reply->position_count == 0)
        return (struct rk_position){reply->position_history, one, 1};
    return (struct rk_position){reply->position_history, reply->positions,
                                reply->position_count};
}

/* Whether the response to a publish tells what became of each message. */
static inline bool rk_publish_reports(const struct rk_request *request)
{
    for (uint32_t i = 0; !request->report_duplicates && i < request->message_count; i++)
        if (request->messages[i].replaces) return true;
    return request->report_duplicates;
}

/* Completes such a response, given a result per message. */
static inline void rk_reply_duplicates(struct rk_reply *reply,
                                       const struct rk_request *request,
                                       struct rk_result *results)
{
    reply->found = !request->is_bulk && results[0].deleted;
    reply->replaced = !request->is_bulk && results[0].replaced;
    reply->results = results;
    reply->result_count = request->is_bulk ? request->message_count : 0;
}

/* Adds the counters of one group to a sum. The settings of a topic are not changed. */
void rk_topic_stats_merge(struct rk_topic_stats *sum, const struct rk_topic_stats *part);
void rk_cache_stats_merge(struct rk_cache_stats *sum, const struct rk_cache_stats *part);

/* Puts the largest first, and returns how many there are, at most `most`. Of a cache each
 * group has a share: those are added up. */
uint32_t rk_topic_lines_sort(struct rk_topic_line *lines, uint32_t count, uint64_t most);
uint32_t rk_cache_lines_sort(struct rk_cache_line *lines, uint32_t count, uint64_t most);
#endif
