/* routes.h - subscriptions and dead_topic settings, in group 0.
 *
 * Together they form a graph of topics without cycles. The broker compiles the edges of
 * each source topic and installs them in the engine: see api/contracts/outbox.h. Slices are
 * valid until the next apply. */
#ifndef RK_STATE_ROUTES_H
#define RK_STATE_ROUTES_H

#include "state/machine.h"

enum {
    RK_TOPIC_SUBSCRIPTIONS_MAX = 256,
    RK_ROUTES_MAX = 50000, /* subscriptions and dead_topic settings in the cluster */
};

/* A topic keeps its entry after its last route was removed, until internal.routes_forget.
 */
struct rk_routes_view {
    struct rk_slice topic;
    uint64_t version;           /* at least the time of the last change in ms, times 1000 */
    struct rk_slice dead_topic; /* empty: the topic's own dead-letter queue */
    bool is_empty;
};

/* False: there is none. `next` finds the first topic after a name, which may be empty. */
bool rk_machine_routes_find(const struct rk_machine *machine, struct rk_slice topic,
                            struct rk_routes_view *out);
bool rk_machine_routes_next(const struct rk_machine *machine, struct rk_slice after,
                            struct rk_routes_view *out);
/* Empty: the topic has none. */
struct rk_slice rk_machine_dead_topic(const struct rk_machine *machine,
                                      struct rk_slice topic);
/* Whether it is the dead_topic of any other topic. */
bool rk_machine_is_dead_topic(const struct rk_machine *machine, struct rk_slice topic);
/* How many subscriptions a topic has, and whether one leads to a name with the prefix. */
uint32_t rk_machine_subscription_count(const struct rk_machine *machine,
                                       struct rk_slice topic);
bool rk_machine_has_subscriber(const struct rk_machine *machine, struct rk_slice topic,
                               struct rk_slice prefix);
/* Appends the topic's encoded struct rk_routes. RK_ENOENT, RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_machine_routes_compile(const struct rk_machine *machine,
                                                       struct rk_slice topic,
                                                       struct rk_arena *arena,
                                                       struct rk_buf *out);
/* The topics of the shortest cycle that the edge topic -> to would close, from `to` to
 * `topic`. RK_ENOENT: there is none. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status
rk_machine_routes_cycle(const struct rk_machine *machine, struct rk_slice topic,
                        struct rk_slice to, struct rk_arena *arena, struct rk_strings *out);

/* Whether a backup is in progress, during which the relay must not trim outboxes. */
bool rk_machine_has_backup_hold(const struct rk_machine *machine);
/* The calendar time at which the last backup was complete, or 0. */
uint64_t rk_machine_last_backup(const struct rk_machine *machine);

/* --- Snapshot records
 *
 * A later row for a record adds to the earlier ones. docs/internals/storage-format.md
 * has the fields that all records share.
 *
 * Record | From machine version | Fields:
 * - Topic with routes (kind 43) | 8 | `blob topic, varint version, blob dead_topic`
 * - Subscription (kind 44) | 8 | `varint ID of its record of kind 43, blob destination,
 *   varint created, u8 encoding, blob filter` */

#endif
