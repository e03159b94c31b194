/* operation.h - the properties of an operation: one row of operations.def.
 *
 * Code that treats a kind of operation in a special way tests these properties. It never
 * lists operations, because a new operation would silently be missing from the list. */
#ifndef RK_API_OPERATION_H
#define RK_API_OPERATION_H

#include "api/fields.h"

enum rk_op {
    RK_OP_NONE = 0,
#define RK_OPERATION(id, number, ...) RK_OP_##id = (number),
#include "api/operations.def"
    RK_OP_MAX = 256 /* the log stores the number in one byte */
};

/* What the operation does to the data. WRITE and later values go through the log. */
enum rk_op_effect {
    RK_EFFECT_READ,
    RK_EFFECT_LEADER, /* writes no entry, but only the leader can run it */
    RK_EFFECT_WRITE,  /* accepted even when memory or disk is full */
    RK_EFFECT_GROWS,  /* adds data, so it is rejected when memory or disk is full */
    RK_EFFECT_STORES, /* adds data in bulk, so it is rejected before the others */
};

/* ROUTE: the Raft group that gets the request. */
enum rk_group_kind {
    RK_GROUP_NONE,  /* served by the node itself, or proposed to a group that it chooses */
    RK_GROUP_ZERO,  /* sessions, locks, cluster */
    RK_GROUP_TOPIC, /* slot of `topic`; without a topic, like ALL */
    RK_GROUP_ID,    /* slot in the ID, or else of `topic`; a batch is split by group */
    RK_GROUP_KEY,   /* slot of `key`; a batch is split by group */
    RK_GROUP_NAME,  /* slot of `name` */
    RK_GROUP_ALL,   /* every data group; the responses are merged */
};

/* PERMISSION, first value: who has it by default. `admin` has all but INTERNAL. */
enum rk_op_role {
    RK_ROLE_INTERNAL,    /* only nodes */
    RK_ROLE_CREDENTIALS, /* `admin`; it changes tokens or roles */
    RK_ROLE_ADMIN,
    RK_ROLE_OBSERVER,
    RK_ROLE_APP,
    RK_ROLE_READER, /* `app` and `observer` */
    RK_ROLE_HOLDER, /* every role that allows lock.acquire */
    RK_ROLE_ANYONE, /* every role */
};

/* PERMISSION, second value: the names that the prefix in a role's rule must cover. */
enum rk_op_names {
    RK_NAMES_NONE,   /* a rule with a prefix never allows the operation */
    RK_NAMES_LOCK,   /* `resource` or `resources` */
    RK_NAMES_TOPIC,  /* `topic` */
    RK_NAMES_IDS,    /* the topics of the messages in `ids` */
    RK_NAMES_CACHE,  /* `cache` with each key and tag, or with `prefix` */
    RK_NAMES_PREFIX, /* `topic` of a listing, or else its `prefix` */
    RK_NAMES_NAME,   /* `name` of a schedule or a rate limiter */
};

/* PERMISSION, third value. A token's other requests must not delay those that keep or
 * release its locks, so these are exempt from its limits. */
enum rk_op_rate { RK_RATE_LIMITED, RK_RATE_EXEMPT };

/* AUDIT: the pool of the audit log that records the operation. The state machine uses it,
 * so it never changes. */
enum rk_op_audit { RK_AUDIT_NONE, RK_AUDIT_DATA, RK_AUDIT_SECURITY };

/* ENGINES, first value: where the embedded engine implements the operation. */
enum rk_op_embedded {
    RK_EMBEDDED_MACHINE, /* a struct rk_op_handler in core/state */
    RK_EMBEDDED_NODE,    /* in the server, outside the state machine */
};

/* ENGINES, second value: where the Redis engine implements it. */
enum rk_on_redis {
    RK_ON_REDIS_NONE,         /* nowhere: it is rejected as unsupported */
    RK_ON_REDIS_SAME,         /* like the embedded engine, without Redis */
    RK_ON_REDIS_LOCKS,        /* the embedded handler, with the state stored in Redis */
    RK_ON_REDIS_TOPIC_SCRIPT, /* the function admin.VERB in queue_admin.lua */
    RK_ON_REDIS_ID_SCRIPT,    /* the function settle.VERB in queue_settle.lua */
    RK_ON_REDIS_QUEUES,       /* a handler in queues/queues.c */
    RK_ON_REDIS_CACHES,       /* a handler in caches/caches_write.c */
};

struct rk_op_info {
    enum rk_op op;
    const char *name; /* "lock.acquire" */
    const char *verb; /* "acquire" */
    const char *path; /* "/lock/acquire" */
    /* SINCE: nodes reject a client's request until its groups have this machine version.
     * The sender of an internal operation checks the version itself. */
    uint32_t version;
    enum rk_op_effect effect;
    enum rk_group_kind group;
    enum rk_op_role role;
    enum rk_op_names names;
    enum rk_op_rate rate;
    enum rk_op_audit audit;
    enum rk_op_embedded embedded;
    enum rk_on_redis redis;
    bool is_write;    /* the effect is WRITE or later */
    bool grows;       /* the effect is GROWS or later */
    bool is_internal; /* the role is INTERNAL */
    bool is_noted;    /* the audit pool is not NONE */
    const struct rk_field_rule *rules;
    uint32_t rule_count;
    uint8_t name_size;
    uint8_t area_size; /* "lock" of "lock.acquire" */
};

/* NULL if there is none. */
const struct rk_op_info *rk_op_info(enum rk_op op);
const struct rk_op_info *rk_op_by_name(struct rk_slice name);
const struct rk_op_info *rk_op_by_path(struct rk_slice path); /* also under /v1 */

/* The operation that a misspelled name or path most likely means, or NULL. */
const struct rk_op_info *rk_op_near(struct rk_slice text);
#endif
