/* content.h - what both engines hold of queues and caches, one thing at a time.
 *
 * It is how data goes from one engine to the other: the machine of a group gives and takes
 * such things (state/contents.h), and so does Redis (redis/import.h). All slices are
 * borrowed. Times are ms since 1970, 0 where there is none. */
#ifndef RK_API_CONTENT_H
#define RK_API_CONTENT_H

#include "api/contracts/cache_policy.h"
#include "api/jobset.h"
#include "api/request.h"
#include "api/topic_settings.h"
#include "base/bytes.h"

enum rk_content_kind {
    RK_CONTENT_TOPIC,   /* before what stands in it */
    RK_CONTENT_MESSAGE, /* of one topic: in publish order */
    RK_CONTENT_WINDOW,  /* a publish id or unique key that stands for a message */
    RK_CONTENT_TOPIC_FENCE,
    RK_CONTENT_CACHE, /* before its entries */
    RK_CONTENT_ENTRY,
    RK_CONTENT_CACHE_FENCE,
    RK_CONTENT_ROUTES,     /* after the topics, before the outbox entries of its topic */
    RK_CONTENT_OUTBOX,     /* one entry; those of one outbox come in order */
    RK_CONTENT_WATERMARK,  /* its topic need not exist */
    RK_CONTENT_JOBSET,     /* after its topic */
    RK_CONTENT_JOBSET_ROW, /* in order, after its set and before the messages */
    RK_CONTENT_CONTROL,    /* after its topic */
    RK_CONTENT_BUCKET,     /* likewise; only those with a period above a second */
    RK_CONTENT_KINDS
};

struct rk_content_topic {
    struct rk_topic_settings settings;
    uint64_t published, delivered, acked, failed, expired;
    uint64_t last; /* no message of it has a higher number */
    bool is_paused;
};

struct rk_content_message {
    uint64_t number;
    struct rk_slice headers; /* encoded; empty: none */
    struct rk_slice group;
    struct rk_slice tenant;
    struct rk_slice dead_source; /* the topic in which a dead letter failed, or empty */
    struct rk_slice unique_key;  /* goes with the message */
    uint64_t expires_at;
    uint64_t first_delivered_at;
    uint64_t delay; /* 0: it is ready, else when it is: is_absolute tells what it says */
    uint32_t attempt, deliveries, failures;
    uint8_t timeouts; /* consecutive deliveries that timed out, up to 2 */
    uint8_t priority;
    uint8_t unique_scope; /* enum rk_unique_scope; 0: no such key */
    bool is_delayed, is_absolute;
    bool is_settled;
    bool has_topic_ttl; /* raising that TTL extends expires_at */
};

/* `key` is its stored name: see keys.h. */
struct rk_content_window {
    struct rk_slice home; /* the topic of the message, which may be gone */
    uint64_t number;
    uint64_t expires_at;
    bool is_unique; /* a unique key, else a publish id */
};

/* `value` is the encoded struct rk_routes, or empty if none were installed. */
struct rk_content_routes {
    uint64_t version;
    uint64_t seq; /* no outbox entry of the topic ever had a higher one */
    uint64_t unrouted;
};

/* `key` is the destination. `value` is the message, with its origin, in the form of
 * rk_message_encode. */
struct rk_content_outbox {
    uint64_t appended_at;
};

/* `name` is the destination and `key` is the source. */
struct rk_content_watermark {
    uint64_t stream, seq;
    uint64_t expires_at;
};

/* `key` is the name of the set. Its counts follow from its rows. */
struct rk_content_jobset {
    struct rk_slice tenant;
    uint64_t incarnation, fingerprint;
    uint64_t added, checksum, digest;
    uint64_t
        shrunk_total; /* with is_shrunk: its jobs, which were all done. It has no rows. */
    bool is_shrunk;
    uint64_t ttl_ms, keep_ms;
    uint64_t created_at, ended_at, expires_at;
    /* In the form of rk_message_encode. Empty: there is none, or it was published. */
    struct rk_slice steps[RK_JOBSET_STEPS];
    uint8_t state; /* enum rk_jobset_state */
};

/* `key` is the name of the set. `value` is the result, or the reason as raw bytes. A
 * pending row counts as removed until its message arrives, which also gives a row its new
 * number. */
struct rk_content_jobset_row {
    uint64_t number;
    int32_t index;
    uint8_t ending; /* enum rk_ending */
};

/* `key` is its name: see rk_control_name. */
struct rk_content_control {
    uint64_t in_flight_max, rate_max, rate_period_ms; /* the period as it is stored */
    uint64_t resume_at;
    bool is_paused;
};

/* What was taken from the rate of the topic, or of the tenant `key`, which may be empty. */
struct rk_content_bucket {
    uint64_t used, at, period_ms, fill_ms, count, age_ms; /* as in struct rk_bucket */
    bool is_tenant;
};

struct rk_content_cache {
    uint64_t ttl_ms;
    uint64_t bytes_max; /* of the group that says so; 0: the usual */
    uint8_t policy;     /* enum rk_cache_policy */
};

struct rk_content_entry {
    uint64_t version;
    uint64_t expires_at;
    uint64_t soft_at;
    struct rk_strings tags;
};

struct rk_content_fence {
    uint64_t highest;
    bool is_named; /* key is the fence's name; else, in a cache, an entry's key */
};

struct rk_content {
    enum rk_content_kind kind;
    struct rk_slice name;  /* of the topic or cache */
    struct rk_slice key;   /* of an entry, a window or a fence */
    struct rk_slice value; /* of a message or entry */
    uint8_t encoding;      /* enum rk_encoding, of value */
    union {
        struct rk_content_topic topic;
        struct rk_content_message message;
        struct rk_content_window window;
        struct rk_content_routes routes;
        struct rk_content_outbox outbox;
        struct rk_content_watermark watermark;
        struct rk_content_jobset jobset;
        struct rk_content_jobset_row row;
        struct rk_content_control control;
        struct rk_content_bucket bucket;
        struct rk_content_cache cache;
        struct rk_content_entry entry;
        struct rk_content_fence fence;
    };
};

/* Anything but RK_OK ends what gives it. */
typedef enum rk_status rk_content_take(void *context, const struct rk_content *content);
#endif
