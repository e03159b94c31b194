/* request.h - one request struct for every operation, whatever it came in as.
 *
 * JSON, msgpack, the raw paths, the log and the peer links all decode into this; the
 * table in operations.def says which fields an operation has and within which bounds.
 * All slices and arrays are borrowed from the decoded input or the decode's arena. */
#ifndef RK_API_REQUEST_H
#define RK_API_REQUEST_H

#include "api/operation.h"
#include "api/topic_settings.h"

enum {
    RK_NAME_MAX = 512,           /* bytes of UTF-8 in any name */
    RK_CONTROL_NAME_MAX = 519,   /* see api/contracts/selection.h */
    RK_BATCH_MAX = 1000,         /* ids, keys, messages, resources in one call */
    RK_VALUE_MAX = 3145728,      /* bytes of a value; a node may allow fewer */
    RK_TAGS_MAX = 16,            /* of a cache entry, and in one invalidation */
    RK_BATCHED_RESULT_MAX = 256, /* bytes of each of an ack's `results` */
    RK_DEPTH_MAX = 64,           /* nesting of a value, and of a JSON text */
    RK_FRAME_DEPTH = 8,          /* what a msgpack message may nest around a value */
    RK_MSGPACK_MAX = 16777216,   /* bytes of a call */
    RK_ANSWER_MAX = 67108864,    /* bytes of an answer that clients read */
    RK_DEADLINE_MAX_MS = 600000  /* a request is dropped after this in any case */
};

enum rk_encoding {
    RK_ENCODING_NONE = 0,
    RK_ENCODING_JSON,
    RK_ENCODING_MSGPACK,
    RK_ENCODING_RAW
};

/* A user's value: bytes as they came, and what they are. */
struct rk_value {
    struct rk_slice bytes;
    uint8_t encoding; /* enum rk_encoding; NONE: absent (in replies: null) */
};

enum rk_mode { RK_MODE_EXCLUSIVE = 0, RK_MODE_SHARED = 1 };

enum rk_consistency {
    RK_CONSISTENCY_DEFAULT = 0,
    RK_CONSISTENCY_LOCAL,
    RK_CONSISTENCY_LINEARIZABLE,
    RK_CONSISTENCY_POSITION
};

enum rk_unique_scope {
    RK_UNIQUE_NONE = 0,
    RK_UNIQUE_QUEUED,
    RK_UNIQUE_ACKED,
    RK_UNIQUE_WINDOW
};

enum rk_topic_order { RK_ORDER_STRICT = 0, RK_ORDER_ROUND_ROBIN, RK_ORDER_ROTATE };

enum rk_state_filter {
    RK_STATE_ANY = 0,
    RK_STATE_READY,
    RK_STATE_DELAYED,
    RK_STATE_IN_FLIGHT
};

/* How a job has ended. The values are stored. */
enum rk_ending {
    RK_ENDING_NONE = 0, /* not yet, or unknown */
    RK_ENDING_DONE,
    RK_ENDING_DEAD,
    RK_ENDING_REMOVED,
    RK_ENDINGS,
    RK_ENDING_PENDING = RK_ENDINGS /* only in jobset.results, for RK_ENDING_NONE */
};

static inline struct rk_slice rk_ending_text(enum rk_ending ending)
{
    return rk_slice_of_string(rk_field_info(RK_FIELD_ENDING)->words[ending]);
}

enum rk_missed { RK_MISSED_ONCE = 0, RK_MISSED_SKIP, RK_MISSED_ALL };
enum rk_overlap { RK_OVERLAP_ALLOW = 0, RK_OVERLAP_SKIP };

struct rk_strings {
    struct rk_slice *items;
    uint32_t count;
};

static inline bool rk_strings_have(struct rk_strings strings, struct rk_slice text)
{
    for (uint32_t i = 0; i < strings.count; i++)
        if (rk_slice_is_equal(strings.items[i], text)) return true;
    return false;
}

/* Whether an earlier item equals the one at that position. */
static inline bool rk_strings_repeat(struct rk_strings strings, uint32_t at)
{
    return rk_strings_have((struct rk_strings){strings.items, at}, strings.items[at]);
}

struct rk_header {
    struct rk_slice name;
    struct rk_slice value;
};

/* Compares header names without regard to ASCII case, which HTTP clients change. */
static inline bool rk_header_name_is(struct rk_slice name, struct rk_slice other)
{
    if (name.size != other.size) return false;
    for (size_t i = 0; i < name.size; i++) {
        uint8_t lower = name.data[i] | 0x20;
        bool is_letter = lower >= 'a' && lower <= 'z';
        if (is_letter ? lower != (other.data[i] | 0x20) : name.data[i] != other.data[i])
            return false;
    }
    return true;
}

/* The reason of a message's last failure. */
#define RK_HEADER_REASON RK_SLICE_LITERAL("rukun-reason")

struct rk_headers {
    struct rk_header *items;
    uint32_t count;
};

/* Identifies a message that the relay or the scheduler delivers. The destination keeps the
 * highest seq of each source and stream, and drops a message that is not above it. */
struct rk_origin {
    struct rk_slice source; /* a topic or a schedule; empty: the message has no origin */
    uint64_t stream;        /* the history in which seq was assigned */
    uint64_t seq;
    bool is_dead_letter; /* it failed in the topic `source` */
};

/* An item of queue.publish {messages}; the single form is decoded into messages[0]. */
struct rk_message_in {
    struct rk_value data;
    struct rk_slice publish_id;
    struct rk_slice unique_key;
    uint8_t unique_scope; /* enum rk_unique_scope */
    bool replaces;        /* it is debounced: see api/contracts/debounce.h */
    uint8_t priority;     /* 0-9, 9 first */
    struct rk_slice group;
    uint64_t delay_ms;
    uint64_t deliver_at;   /* ms since 1970 in calendar time; 0: unset */
    uint64_t ttl_ms;       /* 0: the topic's */
    uint64_t delay_max_ms; /* with `replaces`; 0: no limit */
    struct rk_headers headers;
    struct rk_slice tenant;
    struct rk_slice topic;  /* the destination of an item of queue.ack {publish} */
    struct rk_slice jobset; /* the set that such an item joins */
    struct rk_origin origin;
};

/* An item of lock.acquire {resources}; the single form is decoded into resources[0]. */
struct rk_resource_in {
    struct rk_slice resource;
    uint8_t mode; /* enum rk_mode */
};

/* An item of cache.put {entries}. */
struct rk_entry_in {
    struct rk_slice key;
    struct rk_value value;
    uint64_t ttl_ms; /* 0: the cache's */
    uint64_t soft_ttl_ms;
    struct rk_strings tags;
};

/* An item of RK_OP_DUE and RK_OP_ELAPSED. */
struct rk_due_in {
    uint8_t kind; /* enum rk_object_kind of state */
    uint64_t id;
    uint64_t generation;
};

struct rk_position_item {
    uint32_t group;
    uint64_t index;
};

/* What a client has seen. As text: "<history hex>:<group>=<index>,<group>=<index>". */
struct rk_position {
    uint64_t history; /* 0: no position */
    struct rk_position_item *items;
    uint32_t count;
};

/* Whether a field was given: RK_HAS(request, IF_VERSION), names as in fields.def. Defaults
 * are already filled in where it was not. */
#define RK_HAS(request, field)                                                             \
    (((request)->given[RK_FIELD_##field / 64] & RK_FIELD_BIT_##field) != 0)

enum rk_traffic {
    RK_TRAFFIC_INTERNAL,
    RK_TRAFFIC_LIGHT, /* a small request of a connection that sends no bulk traffic */
    RK_TRAFFIC_BULK,  /* the other kinds may overtake it */
};

struct rk_request {
    enum rk_op op;
    union {
        uint64_t given[RK_FIELD_WORDS]; /* a set of fields: see RK_HAS and RK_SET */
        uint64_t present;               /* its first word: fields 0 to 63 only */
    };

    /* The call: any operation may carry these. */
    struct rk_slice client; /* empty: the receiving node gives one */
    uint64_t seq;
    uint64_t first_unanswered;
    uint64_t deadline_ms; /* from reception; 0: the operation's default */
    struct rk_position position;
    struct rk_slice caller; /* the token's name, set by the server; empty without one */
    bool forward;           /* default true; false: 421 instead of forwarding */
    bool is_kept;           /* the answer is kept for a time of its own: see rk_command */
    /* Of a request with an Idempotency-Key: rk_request_fingerprint. Otherwise 0. */
    uint32_t fingerprint;
    /* For protocol adapters; never on the wire or in the log. rk_request_check then accepts
     * a visibility_ms of 0 and header values of up to RK_VALUE_MAX bytes. */
    bool has_wide_limits;
    /* Local too: part of a consume from several topics, which skips a failing Redis shard.
     */
    bool may_skip;
    bool
        use_reserve; /* on the wire, but not in the log: the write finishes accepted work */
    bool force;      /* of queue.subscribe; on the wire, but not in the log */
    uint8_t traffic; /* enum rk_traffic; set by the receiving node, and local to it */

    /* Names. */
    struct rk_slice resource;
    struct rk_slice owner;
    struct rk_slice session;
    struct rk_slice topic;
    struct rk_slice consumer;
    struct rk_slice cache;
    struct rk_slice key;
    struct rk_slice id;
    struct rk_slice name;
    struct rk_slice fence_name;
    struct rk_slice fill_token;
    struct rk_slice prefix;
    struct rk_slice after;
    struct rk_slice to;            /* cluster.transfer: node name; queue.redrive: topic */
    struct rk_slice target_client; /* "client" of lock.cancel, call.cancel */
    struct rk_slice peer;          /* addresses of cluster.add and replace */
    struct rk_slice http;
    struct rk_slice rpc;
    struct rk_slice policy; /* cache.configure: "s3fifo", "lru" or "none" */
    struct rk_slice role;
    struct rk_slice hash;   /* of a token: SHA-256 in hex */
    struct rk_slice limits; /* of a token: "calls=100,in_flight=20,connections=5" */
    struct rk_slice dead_topic;
    struct rk_slice cron;
    struct rk_slice timezone;
    struct rk_slice jobset;
    struct rk_slice tenant, group; /* see api/contracts/selection.h and keys.h */
    struct rk_slice unique_key;    /* names a job of `topic`, instead of `id` */
    struct rk_slice after_revision;

    /* Lists. */
    struct rk_strings ids;   /* the single form `id` is decoded into ids too */
    struct rk_strings keys;  /* likewise `key` for cache.get and cache.delete */
    struct rk_strings rules; /* of a role (rights.h), or the logged scope of a redrive */
    struct rk_strings topics;
    struct rk_strings tags;
    struct rk_strings jobset_keys;                 /* one for each message */
    struct rk_strings jobset_hashes;               /* likewise */
    struct rk_strings other_topics, other_jobsets; /* of queue.wait_for; equally long */
    struct rk_strings results; /* of an ack: JSON texts, one for each ID */
    /* Topic prefixes to which the node restricts queue.find and calls by message id; empty:
     * no restriction. Set from the caller's role; never on the wire or in the log. */
    struct rk_strings scope;
    /* Where a redrive with new data goes, if the broker has looked that up. Local too. */
    struct rk_slice destination;
    struct rk_message_in *messages;
    uint32_t message_count;
    struct rk_resource_in *resources;
    uint32_t resource_count;
    struct rk_resource_in single_resource; /* for rk_request_check: see there */
    struct rk_entry_in *entries; /* only of the plural form: see rk_request_entry */
    uint32_t entry_count;
    struct rk_due_in *due;
    uint32_t due_count;
    bool is_bulk; /* the plural form was used: answer in the plural */

    struct rk_value value;
    struct rk_value filter;
    struct rk_message_in *on_complete, *on_success, *on_abort; /* or NULL */

    /* Numbers. Other operations also use ttl_ms, visibility_ms and bytes_max. */
    RK_TOPIC_SETTINGS(RK_TOPIC_SETTING_MEMBER)
    uint64_t soft_ttl_ms;
    uint64_t lease_ms;
    uint64_t wait_ms;
    uint64_t min_hold_ms;
    uint64_t max_hold_ms;
    uint64_t lock_delay_ms;
    uint64_t delay_ms;
    uint64_t fill_ms;
    uint64_t takeover_ms;
    uint64_t stuck_ms;
    uint64_t for_ms;
    uint64_t fence;
    uint64_t if_version;
    uint64_t target_seq;
    uint64_t limit;
    uint64_t max;
    uint64_t number;   /* node number; machine version; scope of a lock's owner */
    uint64_t group_id; /* "group" of cluster.transfer */
    uint64_t history;
    uint64_t fence_floor;
    struct rk_slice reason;
    struct rk_slice search;   /* queue.peek and jobset.list */
    struct rk_slice contains; /* of searches, as are below and sort */
    struct rk_slice below;
    uint64_t objects_max;
    uint64_t every_ms;
    uint64_t rate;
    uint64_t per_ms;
    uint64_t burst;
    uint64_t cost;
    uint64_t added;       /* also jobset_offset */
    uint64_t incarnation; /* also jobset_incarnation */
    uint64_t checksum;    /* also digest and origin */
    int64_t delta;
    int64_t initial;
    int32_t priority;
    uint8_t mode;        /* enum rk_mode */
    uint8_t consistency; /* enum rk_consistency */
    uint8_t sort;        /* enum rk_topic_sort of state */
    uint8_t order;       /* enum rk_topic_order */
    uint8_t state;       /* enum rk_state_filter */
    uint8_t missed;      /* enum rk_missed */
    uint8_t overlap;     /* enum rk_overlap */
    uint8_t ending;      /* enum rk_ending */
    uint8_t set_state;   /* enum rk_jobset_filter */
    bool if_absent;
    bool reentrant;
    bool dead;
    bool group_batch;
    bool details;
    bool if_in_flight;
    bool retain;
    bool snooze;
    bool report_failures;
    bool report_duplicates;
    bool finished;
};

/* The number of keys of a cache request, in any of its forms. */
static inline uint32_t rk_request_key_count(const struct rk_request *request)
{
    if (request->entry_count != 0) return request->entry_count;
    return request->keys.count != 0 ? request->keys.count : 1;
}

static inline struct rk_slice rk_request_key(const struct rk_request *request, uint32_t at)
{
    if (request->entry_count != 0) return request->entries[at].key;
    return request->keys.count != 0 ? request->keys.items[at] : request->key;
}

/* What a cache write stores under the key at that position. */
static inline struct rk_entry_in rk_request_entry(const struct rk_request *request,
                                                  uint32_t at)
{
    if (request->entry_count != 0) return request->entries[at];
    return (struct rk_entry_in){request->key, request->value, request->ttl_ms,
                                request->soft_ttl_ms, request->tags};
}

/* Whether a cache.put has a tagged entry without a TTL of its own. */
static inline bool rk_request_needs_cache_ttl(const struct rk_request *request)
{
    for (uint32_t i = 0; i < request->entry_count; i++)
        if (request->entries[i].tags.count != 0 && request->entries[i].ttl_ms == 0)
            return true;
    return request->tags.count != 0 && request->ttl_ms == 0;
}

static inline bool rk_request_has_selector(const struct rk_request *request)
{
    return request->tenant.size != 0 || request->group.size != 0;
}

/* Whether it is a redrive that gives its message new data. */
static inline bool rk_request_repairs(const struct rk_request *request)
{
    return request->op == RK_OP_QUEUE_REDRIVE &&
           request->value.encoding != RK_ENCODING_NONE;
}
#endif
