/* rukun/topic.h - settings, subscriptions, dead letters and inspection of topics.
 * Part of rukun.h, which is the one to include. */
#ifndef RUKUN_TOPIC_H
#define RUKUN_TOPIC_H

#include "../rukun.h"

#ifdef __cplusplus
extern "C" {
#endif

#define RUKUN_UNCHANGED UINT64_MAX /* a setting that keeps its value */

/* _init sets every number to RUKUN_UNCHANGED. For the limits, 0 means no limit. */
typedef struct rukun_topic_opts {
    uint32_t struct_size;
    uint64_t visibility_ms;
    uint64_t deliveries_max; /* before a message becomes a dead letter */
    uint64_t retry_ms;       /* the first backoff */
    uint64_t retry_max_ms;
    uint64_t dedup_ms;
    uint64_t ttl_ms;
    uint64_t messages_max;
    uint64_t bytes_max;
    uint64_t keep_ms; /* of the job history */
    uint64_t in_flight_max;
    uint64_t rate_max; /* deliveries per rate_period_ms */
    uint64_t tenant_in_flight_max;
    uint64_t tenant_rate_max;
    const char *dead_topic;    /* NULL: unchanged; "": the topic's own dead-letter queue */
    const rukun_member *later; /* set by rukun_topic_opts_init */
    uint64_t retry_jitter_ms;  /* 0: unchanged; RUKUN_JITTER_OFF: none */
    /* Of the two rates: 1000 (the default) to 86400000. 0: unchanged. */
    uint64_t rate_period_ms;
    uint64_t tenant_rate_period_ms;
} rukun_topic_opts;

#define RUKUN_JITTER_OFF (UINT64_MAX - 1)

static inline void rukun_topic_opts_init(rukun_topic_opts *opts)
{
    static const rukun_member later[] = {
        {"retry_jitter_ms", offsetof(rukun_topic_opts, retry_jitter_ms)},
        {"rate_period_ms", offsetof(rukun_topic_opts, rate_period_ms)},
        {"tenant_rate_period_ms", offsetof(rukun_topic_opts, tenant_rate_period_ms)},
        {NULL, 0},
    };
    if (opts == NULL) return;
    memset(opts, 0, sizeof(*opts));
    opts->struct_size = (uint32_t)sizeof(*opts);
    opts->visibility_ms = opts->deliveries_max = RUKUN_UNCHANGED;
    opts->retry_ms = opts->retry_max_ms = opts->dedup_ms = RUKUN_UNCHANGED;
    opts->ttl_ms = opts->messages_max = opts->bytes_max = opts->keep_ms = RUKUN_UNCHANGED;
    opts->in_flight_max = opts->rate_max = RUKUN_UNCHANGED;
    opts->tenant_in_flight_max = opts->tenant_rate_max = RUKUN_UNCHANGED;
    opts->later = later;
}

/* Changes the settings of a topic, and creates the topic if necessary. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_configure(rukun_client *client,
                                                              const char *topic,
                                                              const rukun_topic_opts *opts,
                                                              rukun_error *err);

typedef struct rukun_redrive_opts {
    uint32_t struct_size;
    const char *to;            /* any topic; NULL: the topic in which each message failed */
    uint64_t limit;            /* of messages; 0: no limit */
    const rukun_member *later; /* set by _init: what follows, for older libraries */
    /* NULL, or 1 to 1000 message IDs followed by NULL. Only these are moved. */
    const char *const *ids;
} rukun_redrive_opts;

static inline void rukun_redrive_opts_init(rukun_redrive_opts *opts)
{
    static const rukun_member later[] = {
        {"ids", offsetof(rukun_redrive_opts, ids)},
        {NULL, 0},
    };
    if (opts == NULL) return;
    memset(opts, 0, sizeof(*opts));
    opts->struct_size = (uint32_t)sizeof(*opts);
    opts->later = later;
}

/* Requeues the dead letters of a topic, or those that it received as a dead_topic. It moves
 * at most the number that exists at the start, and stops early if the destination is full.
 * *moved (may be NULL) is also set after an error, to the number known to be moved. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_redrive(rukun_client *client,
                                                            const char *topic,
                                                            const rukun_redrive_opts *opts,
                                                            uint64_t *moved,
                                                            rukun_error *err);

/* --- subscriptions */

/* From now on, each matching message published to `topic` is copied to `to`, and `topic`
 * stores no new messages. Subscribing again replaces the filter.
 * filter: NULL, or a JSON object of conditions on headers, all of which must hold:
 *     {"region": ["eu", "us"], "type": {"prefix": "order."}, "test": {"exists": false}}
 * An invalid filter or a cycle is rejected, and err->message has the cause. So is a first
 * subscription to a topic that is paused, has limits on delivery or has a consumer. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_subscribe(rukun_client *client,
                                                              const char *topic,
                                                              const char *to,
                                                              const char *filter,
                                                              rukun_error *err);
/* Like rukun_queue_subscribe, but also accepts such a first subscription. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_force_subscribe(rukun_client *client,
                                                                    const char *topic,
                                                                    const char *to,
                                                                    const char *filter,
                                                                    rukun_error *err);
/* *deleted (may be NULL): whether the subscription existed. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_unsubscribe(rukun_client *client,
                                                                const char *topic,
                                                                const char *to,
                                                                int *deleted,
                                                                rukun_error *err);

typedef struct rukun_subscription {
    const char *topic;
    const char *to;
    const char *filter; /* JSON */
    uint64_t created_at_ms;
} rukun_subscription;

/* topic: NULL for the subscriptions of all topics. */
RUKUN_API RUKUN_MUST_CHECK rukun_status
rukun_queue_subscriptions(rukun_list **out, rukun_client *client, const char *topic,
                          const rukun_list_opts *opts, rukun_error *err);
RUKUN_API const rukun_subscription *rukun_list_subscription(const rukun_list *list,
                                                            size_t index);

/* --- inspection */

typedef struct rukun_tenant {
    const char *name; /* NULL: the messages without a tenant */
    uint64_t ready;
    uint64_t delayed;
    uint64_t in_flight;
    uint64_t bytes;
} rukun_tenant;

/* The largest tenants of a topic. limit: up to 1000; 0: 100. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_tenants(rukun_list **out,
                                                            rukun_client *client,
                                                            const char *topic,
                                                            uint32_t limit,
                                                            rukun_error *err);
RUKUN_API const rukun_tenant *rukun_list_tenant(const rukun_list *list, size_t index);
/* The number of all tenants of the topic, including those beyond the limit. */
RUKUN_API uint64_t rukun_list_tenant_total(const rukun_list *list);

/* The messages of a topic that wait to be moved to one destination. */
typedef struct rukun_outbox {
    const char *topic;
    const char *to;
    uint64_t count;
    uint64_t bytes;
    uint64_t oldest_ms; /* age of the oldest message */
} rukun_outbox;

RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_outbox(rukun_list **out,
                                                           rukun_client *client,
                                                           const char *topic,
                                                           const rukun_list_opts *opts,
                                                           rukun_error *err);
RUKUN_API const rukun_outbox *rukun_list_outbox(const rukun_list *list, size_t index);

typedef struct rukun_consumer {
    const char *name;
    const char *address;
    uint64_t waiting; /* long polls in progress */
    uint64_t last_seen_at_ms;
} rukun_consumer;

/* The consumers that recently asked the topic for messages. A new one appears within about
 * a second. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_consumers(rukun_list **out,
                                                              rukun_client *client,
                                                              const char *topic,
                                                              rukun_error *err);
RUKUN_API const rukun_consumer *rukun_list_consumer(const rukun_list *list, size_t index);

typedef enum rukun_message_state {
    RUKUN_STATE_ANY = 0,
    RUKUN_STATE_READY = 1,
    RUKUN_STATE_DELAYED = 2,
    RUKUN_STATE_IN_FLIGHT = 3
} rukun_message_state;

typedef struct rukun_peek_opts {
    uint32_t struct_size;
    uint32_t limit;            /* up to 1000; 0: 100 */
    const char *after;         /* NULL, or rukun_list_after of the previous page */
    rukun_message_state state; /* list only the messages in this state */
    int dead;                  /* 1: list the topic's dead-letter queue */
    const rukun_member *later; /* set by _init: what follows, for older libraries */
    /* NULL, or a text that the payload or the failure reason must contain, in any case. A
     * page can then be empty and still have a cursor. */
    const char *search;
} rukun_peek_opts;

static inline void rukun_peek_opts_init(rukun_peek_opts *opts)
{
    static const rukun_member later[] = {
        {"search", offsetof(rukun_peek_opts, search)},
        {NULL, 0},
    };
    if (opts == NULL) return;
    memset(opts, 0, sizeof(*opts));
    opts->struct_size = (uint32_t)sizeof(*opts);
    opts->later = later;
}

typedef struct rukun_peeked {
    const char *message_id;
    const char *id;    /* of the current delivery */
    const char *state; /* "ready", "delayed", "in_flight" or "dead" */
    rukun_message message;
    const rukun_header *headers;
    const char *group;
    const char *tenant;
    uint32_t attempt;
    int priority;
    uint64_t published_at_ms;
    uint64_t due_at_ms;            /* when its delay or visibility timeout expires */
    uint64_t failed_at_ms;         /* when it became a dead letter, if that was recorded */
    const char *unique_key;        /* that it holds, or NULL */
    const char *waiting_for_topic; /* as in rukun_job */
    const char *waiting_for_name;
} rukun_peeked;

/* Lists messages without consuming them. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_peek(rukun_list **out,
                                                         rukun_client *client,
                                                         const char *topic,
                                                         const rukun_peek_opts *opts,
                                                         rukun_error *err);
RUKUN_API const rukun_peeked *rukun_list_peeked(const rukun_list *list, size_t index);

/* --- single jobs. `id` is a message ID or a delivery ID. */

/* Deletes the job in any state. Its worker learns of that from rukun_keepalive_check.
 * *deleted (may be NULL): whether the job existed. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_cancel(rukun_client *client,
                                                           const char *id, int *deleted,
                                                           rukun_error *err);

/* The members from `consumer` on are recorded only if the topic has keep_ms. */
typedef struct rukun_job {
    const char *topic;
    const char *state; /* "ready", "delayed", "in_flight", "done", "dead" or "removed" */
    int has_ended;     /* the state is one of the last three */
    uint32_t attempts;
    uint32_t failures;
    uint64_t published_at_ms;
    const char *reason; /* of the latest failure */
    const char *consumer;
    uint64_t taken_at_ms;
    uint64_t ended_at_ms;
    rukun_message progress; /* its data is NULL if there is none */
    rukun_message result;   /* likewise */
    const char *revision;   /* it changes with the state, the attempts and the progress */
    /* Set only by rukun_queue_status_by_key, and by a wait that has followed replaced_by.
     */
    const char *message_id;
    const char *tenant;      /* or NULL */
    const char *replaced_by; /* the debounced job that has removed this one, or NULL */
    /* The job set of its last wait, until the job fails or ends; or NULL. The job is
     * waiting while its state is "delayed". These two do not need keep_ms. */
    const char *waiting_for_topic;
    const char *waiting_for_name;
} rukun_job;

typedef struct rukun_failure {
    const char *consumer;
    const char *end; /* "failed" or "timed_out" */
    const char *reason;
    uint64_t taken_at_ms;
    uint64_t ended_at_ms;
} rukun_failure;

/* The status of a job, for rukun_list_job. The items of the list are its recent failures.
 * RUKUN_ENOENT: the job is unknown, or has ended in a topic without keep_ms. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_status(rukun_list **out,
                                                           rukun_client *client,
                                                           const char *id,
                                                           rukun_error *err);
/* Like rukun_queue_status, once the job has ended or wait_ms has passed. wait_ms may be
 * RUKUN_WAIT_FOREVER. If the job is replaced, the wait continues with its successor. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_wait(rukun_list **out,
                                                         rukun_client *client,
                                                         const char *id, uint64_t wait_ms,
                                                         rukun_error *err);
/* Calls `receive` with the job's status, and again whenever its revision changes. A slow
 * receiver skips to the latest status. `job` is valid during the call. If the job is
 * replaced, the statuses of its successor follow instead of its removal.
 *
 * RUKUN_OK: the job has ended. Without keep_ms, an ack or a removal has no last status.
 * RUKUN_ETIMEOUT: wait_ms has passed, which may be RUKUN_WAIT_FOREVER. Any other status of
 * `receive` than RUKUN_OK also ends the call, and is its result. */
RUKUN_API RUKUN_MUST_CHECK rukun_status
rukun_queue_updates(rukun_client *client, const char *id, uint64_t wait_ms,
                    rukun_status (*receive)(const rukun_job *job, void *context),
                    void *context, rukun_error *err);
RUKUN_API const rukun_job *rukun_list_job(const rukun_list *list);
RUKUN_API const rukun_failure *rukun_list_failure(const rukun_list *list, size_t index);

/* Like rukun_queue_status and rukun_queue_cancel, for the job that holds a unique key. The
 * second also deletes a debounced job that this one waits for. RUKUN_EINVAL: no job without
 * a tenant holds it, and the topic has jobs of tenants; see rukun_tenant_status_by_key. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_status_by_key(rukun_list **out,
                                                                  rukun_client *client,
                                                                  const char *topic,
                                                                  const char *key,
                                                                  rukun_error *err);
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_queue_cancel_by_key(rukun_client *client,
                                                                  const char *topic,
                                                                  const char *key,
                                                                  int *deleted,
                                                                  rukun_error *err);

#ifdef __cplusplus
}
#endif

#include "tenant.h" /* last, because it uses the types above */

#endif
