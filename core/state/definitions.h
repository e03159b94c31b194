/* definitions.h - what protocol adapters store about topics, in group 0.
 *
 * The table maps a kind and a topic name to an opaque value. It is read from the node's own
 * replica, and written with these internal operations. `number` is the kind.
 *
 * internal.definition_put {number, topic, value, if_version?}
 *     Responds with `version` and with `found`: the definition existed. RK_EVERSION if
 *     if_version differs from the current version, which is 0 for a missing definition. A
 * put of the value that is already stored changes nothing and succeeds with any if_version,
 *     so it can be applied twice. RK_ELIMIT if the table is full.
 * internal.definition_delete {number, topic, if_version?}
 *     Responds with `deleted`. A missing definition is no error. RK_EVERSION.
 * internal.definitions_drop {topic, if_version}
 *     Deletes the topic's definitions of all kinds that were created before the index
 *     if_version. The broker sends it as the last step of queue.drop.
 * internal.definitions_sync {}
 *     After its response, the node's replica has every write that was completed before. The
 *     response to a write can arrive before the replica has that write. */
#ifndef RK_STATE_DEFINITIONS_H
#define RK_STATE_DEFINITIONS_H

#include "state/machine.h"

enum {
    RK_DEFINITIONS_VERSION = 9,  /* the sender checks that the cluster has this version */
    RK_DEFINITIONS_MAX = 100000, /* of each kind */
    RK_DEFINITIONS_BYTES_MAX = 128 << 20,
    RK_DEFINITION_VALUE_MAX = 1 << 20,
};

/* The numbers are stored in logs and snapshots. */
enum rk_definition_kind {
    RK_DEFINITION_SQS_QUEUE = 1,
    RK_DEFINITION_SQS_MOVE_TASKS = 2,
    RK_DEFINITION_SNS_TOPIC = 3,
    /* The broker's copy of the settings that an SQS queue has in Redis. It can exist only
     * while the queue's definition does. */
    RK_DEFINITION_SETTINGS = 4,
    RK_DEFINITION_KIND_END
};

struct rk_definition {
    enum rk_definition_kind kind;
    struct rk_slice topic, value;
    uint64_t version;       /* the log index of the last change */
    uint64_t created_index; /* differs after a deletion and a new put */
    uint64_t created_at;    /* ms since 1970 in group time */
};

/* The results are valid until the next apply. NULL: there is none. */
const struct rk_definition *rk_definition_find(const struct rk_machine *machine,
                                               enum rk_definition_kind kind,
                                               struct rk_slice topic);
/* The first one in name order that has the prefix and is greater than `after`. */
const struct rk_definition *rk_definition_next(const struct rk_machine *machine,
                                               enum rk_definition_kind kind,
                                               struct rk_slice prefix,
                                               struct rk_slice after);
/* Whether the topic has a definition of any kind. */
bool rk_definitions_exist(const struct rk_machine *machine, struct rk_slice topic);
uint32_t rk_definitions_count(const struct rk_machine *machine,
                              enum rk_definition_kind kind);
/* A value that changes whenever the table does. */
uint64_t rk_definitions_revision(const struct rk_machine *machine);

/* --- Snapshot records
 *
 * A later row for a record adds to the earlier ones. docs/internals/storage-format.md
 * has the fields that all records share.
 *
 * Record | From machine version | Fields:
 * - Definition (kind 49) | 9 | `u8 kind, blob topic, varint version, varint index of
 *   creation, varint created, blob value`. The value is JSON for an SQS queue (kind 1),
 *   its move tasks (2) and an SNS topic (3). For the copy of a queue's topic settings
 *   (4), it is a `queue.configure` request (core/api/log/request_log.c). */

#endif
