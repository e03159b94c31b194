/* outboxes.h - inside core/state: routes, outboxes and watermarks, as
 * api/contracts/outbox.h specifies them.
 *
 * This module stores them by topic name and knows nothing else about topics. From machine
 * version 11, an outbox keeps its entries in a queue (queues/outbox/outbox_queue.h). The
 * entry objects of this module are those of earlier versions. */
#ifndef RK_STATE_OUTBOXES_H
#define RK_STATE_OUTBOXES_H

#include "api/contracts/outbox.h"
#include "state/kernel/object.h"

enum {
    /* Logical bytes, without names and contents. */
    RK_SOURCE_BYTES = 384,
    RK_ROUTES_BYTES = 4096,      /* the first block of their arena */
    RK_OUTBOX_ENTRY_BYTES = 384, /* also covers the outbox, which may have only one entry */
    RK_WATERMARK_BYTES = 224,
};

/* The routes and outboxes of one topic. It is removed only after RK_NAMES_IDLE_MS without
 * routes and entries, so that neither `version` nor `seq` can go back. */
struct rk_source {
    struct rk_object object; /* first */
    struct rk_name_node name_node;
    uint64_t version; /* of the routes; 0: none were installed */
    uint64_t seq;     /* of the newest entry */
    uint64_t unrouted;
    struct rk_slice encoded;
    uint8_t *encoded_bytes; /* owned; outside the arena, which empty routes do not need */

    /* Derived. */
    struct rk_outboxes *all;
    struct rk_routes routes;
    struct rk_arena arena;
    struct rk_names outboxes; /* struct rk_outbox by destination */
    uint64_t entry_count, bytes;
    struct rk_account retained; /* the sum of its outboxes */
    uint8_t name[];
};

struct rk_topic;

/* Derived from its entries and its queue, and freed when it has neither. */
struct rk_outbox {
    struct rk_name_node name_node;
    struct rk_source *source;
    struct rk_list entries;     /* by seq; they precede those in the queue */
    struct rk_topic *queue;     /* or NULL */
    struct rk_list news;        /* in rk_outboxes.news until the relay takes it */
    struct rk_list unconverted; /* in rk_outboxes.unconverted while it has `entries` */
    uint64_t entry_count, bytes;
    uint64_t bookmark; /* the ID of the last entry that a read skipped */
    /* Entries of the queue up to this seq are delivered, and stay only for a backup. It is
     * stored in the record of the queue. */
    uint64_t retained_seq;
    struct rk_account retained; /* their part of entry_count and bytes */
    uint8_t to[];
};

/* A message without its origin. The copies for several destinations share both blobs. */
struct rk_outbox_body {
    struct rk_slice data;
    const void *data_blob; /* held; contains data */
    struct rk_slice rest;  /* a held blob: the encoded message with empty data */
    uint32_t cost;         /* what it counts toward the bytes_max of its source */
    bool is_dead_letter;
};

struct rk_outbox_entry {
    struct rk_object object; /* first */
    struct rk_outbox *outbox;
    struct rk_list link;
    uint64_t stream, seq;
    uint64_t appended_ms;
    struct rk_outbox_body body;
};

/* The highest seq that a topic has accepted from one source and stream. */
struct rk_watermark {
    struct rk_object object; /* first */
    struct rk_name_node name_node;
    struct rk_list use_link; /* derived: in rk_outboxes.used_watermarks */
    uint64_t seq;
    uint8_t key[]; /* blob topic, blob source, varint stream */
};

struct rk_outboxes {
    struct rk_names sources;
    struct rk_names watermarks;
    struct rk_names forwardings;

    /* Derived. */
    struct rk_list used_watermarks; /* about in the order of their last use */
    struct rk_list news, unconverted;
    uint64_t entry_count, bytes, unrouted; /* of all sources */
};

/* Every function here that returns a status can fail with RK_ENOMEM. */

/* --- sources.c */

struct rk_source *rk_source_find(const struct rk_machine *machine, struct rk_slice topic);
/* The source of a topic, touched. It is created if there is none. */
RK_MUST_CHECK enum rk_status
rk_source_ensure(struct rk_source **out, struct rk_machine *machine, struct rk_slice topic);
/* Replaces the routes of a touched source. RK_EPROTO: `encoded` is malformed, and nothing
 * changed. */
RK_MUST_CHECK enum rk_status rk_source_set_routes(struct rk_machine *machine,
                                                  struct rk_source *source,
                                                  uint64_t version,
                                                  struct rk_slice encoded);
/* Whether it has routes or outboxes. NULL has neither. */
bool rk_source_is_used(const struct rk_source *source);
/* Starts the countdown to the removal of a touched source, if it is unused. */
void rk_source_watch(struct rk_machine *machine, struct rk_source *source);
/* Adds to the count of unrouted messages of a touched source. */
void rk_source_count_unrouted(struct rk_machine *machine, struct rk_source *source,
                              uint64_t count);
/* Resets that count. The total of the group stays the same. */
void rk_source_reset_unrouted(struct rk_machine *machine, struct rk_source *source);

/* The origin of the next entry of a source. */
struct rk_origin rk_source_next_origin(const struct rk_machine *machine,
                                       const struct rk_source *source);

struct rk_outbox *rk_outbox_find(const struct rk_source *source, struct rk_slice to);
/* The outbox, which is created if there is none. NULL: no memory. */
struct rk_outbox *rk_outbox_ensure(struct rk_source *source, struct rk_slice to);
/* Adds entries to the counts of the outbox, its source and the group, modulo 2^64. */
void rk_outbox_count(struct rk_outbox *outbox, uint64_t count, uint64_t bytes);
/* Reports the outbox to the relay. */
void rk_outbox_announce(struct rk_outbox *outbox);
/* Frees the outbox if it has neither entries nor a queue. */
RK_MUST_CHECK enum rk_status rk_outbox_release(struct rk_machine *machine,
                                               struct rk_outbox *outbox);

/* --- entries.c */

/* Copies the message. If data_blob is not NULL, it contains the message's data and is held
 * instead. Call rk_outbox_body_fini afterwards, also after a failure. */
RK_MUST_CHECK enum rk_status rk_outbox_body_init(struct rk_outbox_body *out,
                                                 const struct rk_message_in *message,
                                                 const void *data_blob, uint32_t cost);
void rk_outbox_body_fini(struct rk_outbox_body *body);
/* Appends an entry to an outbox of a touched source. RK_ERANGE: its seq is not above that
 * of the last entry. */
RK_MUST_CHECK enum rk_status rk_outbox_fill(struct rk_machine *machine,
                                            struct rk_source *source, struct rk_slice to,
                                            const struct rk_outbox_body *body,
                                            const struct rk_origin *origin,
                                            uint64_t appended_ms);
/* Removes an entry. Call rk_outbox_release afterwards. */
RK_MUST_CHECK enum rk_status rk_outbox_entry_remove(struct rk_machine *machine,
                                                    struct rk_outbox_entry *entry);
/* The message of an entry, with its origin. It borrows from the entry and the arena. */
RK_MUST_CHECK enum rk_status rk_outbox_entry_message(struct rk_message_in *out,
                                                     const struct rk_outbox_entry *entry,
                                                     struct rk_arena *arena);

/* --- watermarks.c */

/* The watermark for the origin's source and stream, touched and with a new TTL. A new one
 * has seq 0. */
RK_MUST_CHECK enum rk_status
rk_watermark_use(struct rk_watermark **out, struct rk_machine *machine,
                 struct rk_slice topic, const struct rk_origin *origin, uint64_t ttl_ms);
/* Takes its key apart. The results borrow from it. */
struct rk_slice rk_watermark_topic(const struct rk_watermark *watermark,
                                   struct rk_origin *origin);

/* Shortens the TTL of the watermarks of a dropped topic. */
RK_MUST_CHECK enum rk_status rk_watermarks_drop(struct rk_machine *machine,
                                                struct rk_slice topic);
/* Lists up to `max` watermarks that were not used for RK_NAMES_IDLE_MS. */
uint32_t rk_watermarks_idle(const struct rk_machine *machine, uint64_t now,
                            struct rk_due_in *out, uint32_t max);
/* RK_OP_WATERMARK */
enum rk_status rk_watermarks_raise(struct rk_machine *machine, struct rk_apply *apply);

/* --- forwardings.c */

/* The record of job `number`, which went from `topic` to the dead_topic `to`, is evicted.
 */
RK_MUST_CHECK enum rk_status rk_forwarding_add(struct rk_machine *machine,
                                               struct rk_slice topic, struct rk_slice to,
                                               uint64_t number);
/* Whether that may have happened to this job. */
bool rk_forwarding_covers(const struct rk_machine *machine, struct rk_slice topic,
                          uint64_t number);
/* Fills the response to RK_OP_FORWARDINGS for a job of any topic in the slot. */
RK_MUST_CHECK enum rk_status rk_forwardings_list(const struct rk_machine *machine,
                                                 uint32_t slot, uint64_t number,
                                                 struct rk_arena *arena,
                                                 struct rk_reply *reply);
/* Removes those of a topic, or all if it is empty. */
RK_MUST_CHECK enum rk_status rk_forwardings_drop(struct rk_machine *machine,
                                                 struct rk_slice topic);

/* --- for the machine */

void rk_outboxes_init(struct rk_outboxes *outboxes);
extern const struct rk_object_class rk_source_classes[], rk_outbox_entry_classes[],
    rk_watermark_classes[], rk_forwarding_classes[];

/* --- Snapshot records
 *
 * A later row for a record adds to the earlier ones. docs/internals/storage-format.md
 * has the fields that all records share.
 *
 * Record | From machine version | Fields:
 * - Routes of a topic (kind 25) | 8 | `blob topic, varint version, varint seq, varint
 *   unrouted, blob routes`. `seq` belongs to the newest outbox entry. `routes` is empty
 *   or the result of `rk_routes_encode`.
 * - Outbox entry (kind 26) | 8, created only before 11 | `varint ID of the routes
 *   record, blob destination, varint stream, varint seq, varint appended, varint cost,
 *   u8 dead letter, blob data, blob message`. `message` has the form of request version
 *   3, with empty data and no origin. `cost` counts toward the topic's `bytes_max`.
 * - Watermark (kind 27) | 8 | `varint seq, blob topic, blob source, varint stream` */

#endif
