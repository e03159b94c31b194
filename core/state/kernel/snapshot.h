/* snapshot.h - inside core/state: the stream of records, its saving side and its loading.
 *
 * A record: u8 kind, varint id, varint generation, u8 timer (1 armed, 2 absolute), varint
 * duration if armed, then the body of its class. The machine's own record comes first. */
#ifndef RK_STATE_SNAPSHOT_H
#define RK_STATE_SNAPSHOT_H

#include "state/kernel/object.h"

enum { RK_RECORD_VERSION = 1 };

/* Fields that are narrower than their encodings. What does not fit fails the reader: a
 * record has one form, so that a restored machine has the hash of the saved one. */
static inline uint32_t rk_record_u32(struct rk_reader *body)
{
    uint64_t value = rk_read_varint(body);
    if (value > UINT32_MAX) body->is_failed = true;
    return (uint32_t)value;
}

static inline int32_t rk_record_i32(struct rk_reader *body)
{
    int64_t value = rk_read_zigzag(body);
    if (value < INT32_MIN || value > INT32_MAX) body->is_failed = true;
    return (int32_t)value;
}

/* Flags of which only those in `known` may be set; a bool knows 1. */
static inline uint8_t rk_record_flags(struct rk_reader *body, uint8_t known)
{
    uint8_t value = rk_read_u8(body);
    if ((value & ~known) != 0) body->is_failed = true;
    return value;
}

/* A record as the stream has it. */
void rk_record_meta(const struct rk_machine *machine, struct rk_buf *out);
void rk_record_object(const struct rk_machine *machine, const struct rk_object *object,
                      struct rk_buf *out);
/* Appends bytes that lie in `blob` (base/containers/blob.h), which is the same one
 * throughout a record. A record that is kept aside holds the blob instead of a copy. */
void rk_record_bytes(const struct rk_machine *machine, struct rk_buf *out,
                     struct rk_slice bytes, const void *blob);
/* The same after their size, as rk_buf_blob. */
void rk_record_value(const struct rk_machine *machine, struct rk_buf *out,
                     struct rk_slice bytes, const void *blob);

/* For `restored` hooks: calls attach for each object of a kind until one call fails.
 * compare defines the order, and receives two `struct rk_object **`. */
RK_MUST_CHECK enum rk_status
rk_restore_attach(struct rk_machine *machine, uint8_t kind,
                  int (*compare)(const void *, const void *),
                  enum rk_status (*attach)(struct rk_machine *, struct rk_object *));

void rk_snapshot_init(struct rk_machine *machine);
/* Before a change or removal: keeps the object's record as of begin, once, if the cursor
 * has not passed it. Without memory the snapshot ends, not the apply. */
void rk_snapshot_save(struct rk_machine *machine, struct rk_object *object);
/* The object leaves the list: the cursor does not stay on it. */
void rk_snapshot_skip(struct rk_machine *machine, struct rk_object *object);

/* --- Snapshot records
 *
 * A later row for a record adds to the earlier ones. docs/internals/storage-format.md
 * has the fields that all records share.
 *
 * Record | From machine version | Fields:
 * - Machine (kind 1), trailing fields | 2 | `varint floor`, the highest dropped fencing
 *   token. Then seven varint totals of deleted topics and caches: published, delivered,
 *   acked, failed, expired, evicted, and expired entries. Then the varint index below
 *   which fill tokens are invalid in a new cache. Trailing zeros are omitted.
 * - Lease of a backup (kind 45) | 8 | `varint number`
 * - Machine (kind 1), trailing fields | 8 | `varint unrouted`, the total of deleted
 *   topics, if it is not 0
 * - Machine (kind 1), trailing fields | 10 | `varint`: the last number given to a
 *   segment or run, if it is not 0. The fields above then precede it.
 * - Calendar (kind 7) | 12 | `varint count`, then for each period `varint start, i64
 *   offset`. The start is in group time. The last period is the current one.
 * - Last backup (kind 8) | 12 | `varint saved, varint reported`, in calendar time.
 *   `reported` is earlier if the calendar has gone back before `saved`. */

#endif
