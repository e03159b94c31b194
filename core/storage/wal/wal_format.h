/* wal_format.h - the bytes of the write-ahead log: segment heads, batch heads, records.
 * The end of this file has the layouts. Private to storage. */
#ifndef RK_STORAGE_WAL_FORMAT_H
#define RK_STORAGE_WAL_FORMAT_H

#include "storage/wal/wal.h"

enum {
    RK_WAL_SECTOR = 512,        /* batches begin at multiples of it */
    RK_WAL_BATCH_HEAD = 48,     /* bytes before the records */
    RK_WAL_SEGMENT_HEAD = 512,  /* bytes before the first batch */
    RK_WAL_ID_SIZE = 32,        /* of the file "id" */
    RK_WAL_RECORD_OVERHEAD = 40 /* most that a record needs beyond its bytes */
};

enum rk_wal_kind {
    RK_WAL_ENTRY = 1,
    RK_WAL_HARD = 2,
    RK_WAL_TRUNCATE = 3,
    RK_WAL_COMPACT = 4,
    RK_WAL_MARK = 5,
    RK_WAL_INSTALL = 6,
    RK_WAL_META = 7,
    RK_WAL_NODE = 8,
    RK_WAL_LAST = 9, /* only in a segment's opening batch */
};

/* Any record; fields that its kind does not have are 0. */
struct rk_wal_record {
    enum rk_wal_kind kind;
    uint32_t group;
    uint64_t index; /* entry, truncate (from), compact, mark, install, last */
    uint64_t term;
    uint64_t vote;
    uint64_t commit;
    uint32_t count; /* entry: a run of so many from index on; 1 when read */
    uint8_t type;   /* entry */
    struct rk_slice blob;
};

/* The head of a segment. */
struct rk_wal_segment_head {
    uint64_t id; /* of the log */
    uint64_t sequence;
    uint64_t first_batch;
};

/* A log whose end was zeroed or removed looks like one that was never longer. This file
 * therefore names the last durable batch. It is written only after that batch's sync, so
 * after any crash it is at most behind the log, and never causes a false alarm.
 *
 * An older copy of the whole directory is consistent in itself, so only another node can
 * notice it. For that, the file also stores how far the logs of the peers have reached.
 *
 * A backup tool reads this file after the segments, so its copy can be ahead of theirs. The
 * file therefore records its own identity, which a copy does not share. */
#define RK_WAL_NEWEST "newest"
/* An empty file: the log has been longer, and the node has not caught up since. */
#define RK_WAL_OUTDATED "outdated"
/* An empty file: the log is an outdated copy, and its original is in use. */
#define RK_WAL_DUPLICATE "duplicate"

/* The content of "newest": the numbers of a segment, and of a durable batch in it. */
struct rk_wal_end {
    uint64_t segment, batch;
    struct rk_wal_peers peers;
    uint64_t inode, created_ns; /* of the file itself; 0 from older writers */
};

enum { RK_WAL_FLAG_OPENING = 1 }; /* the batch states all groups, nothing new */

struct rk_wal_batch_head {
    uint64_t sequence;
    uint64_t durable; /* the last batch known durable when this one was written */
    uint64_t oldest;  /* the oldest segment that recovery needs */
    uint32_t size;    /* bytes of records */
    uint32_t count;   /* records */
    uint32_t flags;
    uint32_t allocated; /* the file durably has this size or more; 0 from older writers */
};

/* The start value of a batch's CRC in this life of a segment file. */
uint32_t rk_wal_salt(uint64_t id, uint64_t sequence);

void rk_wal_segment_head_encode(uint8_t out[RK_WAL_SEGMENT_HEAD],
                                const struct rk_wal_segment_head *head);
/* RK_ENOENT: no head, or a damaged one. RK_EPROTO: of another version, given in
 * *out_version. */
RK_MUST_CHECK enum rk_status
rk_wal_segment_head_decode(struct rk_wal_segment_head *out, uint32_t *out_version,
                           const uint8_t bytes[RK_WAL_SEGMENT_HEAD]);

void rk_wal_end_encode(uint8_t out[RK_WAL_SEGMENT_HEAD], uint64_t id,
                       const struct rk_wal_end *end);
/* Returns zeros if the bytes are invalid, or belong to a log with another ID. */
struct rk_wal_end rk_wal_end_decode(struct rk_slice bytes, uint64_t id);

void rk_wal_id_encode(uint8_t out[RK_WAL_ID_SIZE], uint64_t id);
/* RK_ECORRUPT; RK_EPROTO with *out_version. */
RK_MUST_CHECK enum rk_status rk_wal_id_decode(uint64_t *out, uint32_t *out_version,
                                              struct rk_slice bytes);

/* Fills the head in front of head->size bytes of records; the CRC covers both. */
void rk_wal_batch_seal(uint8_t *bytes, const struct rk_wal_batch_head *head, uint32_t salt);
/* True if an undamaged head of that salt begins at bytes, whatever became of the records.
 */
bool rk_wal_batch_head_parse(struct rk_wal_batch_head *out, struct rk_slice bytes,
                             uint32_t salt);
/* True if a whole, undamaged batch of that salt begins at bytes. */
bool rk_wal_batch_parse(struct rk_wal_batch_head *out, struct rk_slice bytes,
                        uint32_t salt);
/* What it takes of the file: head, records, padding. */
static inline uint64_t rk_wal_batch_room(uint64_t size)
{
    return (RK_WAL_BATCH_HEAD + size + RK_WAL_SECTOR - 1) / RK_WAL_SECTOR * RK_WAL_SECTOR;
}

void rk_wal_record_write(struct rk_buf *buf, const struct rk_wal_record *record);
/* False: malformed. The blob points into the input. */
bool rk_wal_record_read(struct rk_reader *reader, struct rk_wal_record *out);

/* --- ID file (32 bytes)
 *
 * Offset | Type | Field:
 * - 0 | u32 | Magic `RKWI`
 * - 4 | u32 | CRC of bytes 8 to 32
 * - 8 | u32 | Version, 1
 * - 12 | u32 | 0
 * - 16 | u64 | WAL ID, random
 * - 24 | u64 | 0
 *
 * After the first segment is durable, the node writes `id.tmp`, syncs it, renames it and
 * syncs the directory. The WAL exists from that point. A directory with a used WAL and
 * no `id` is rejected rather than treated as empty.
 *
 * --- Segment header (512 bytes)
 *
 * Offset | Type | Field:
 * - 0 | u32 | Magic `RKWS`
 * - 4 | u32 | CRC of bytes 8 to 512
 * - 8 | u32 | Version, 1
 * - 12 | u32 | 0
 * - 16 | u64 | WAL ID
 * - 24 | u64 | Sequence number
 * - 32 | u64 | Number of the first batch
 * - 40 | - | Zeros
 *
 * --- Batch
 *
 * A batch starts at a multiple of 512 bytes, so a write never touches another batch's
 * sector. The padding after it is ignored.
 *
 * Offset | Type | Field:
 * - 0 | u32 | Magic `RKWB`
 * - 4 | u32 | CRC of bytes 8 to 48 and the records, seeded with the salt
 * - 8 | u64 | Batch number
 * - 16 | u64 | Number of the last batch that was known to be durable when this one was
 *   written
 * - 24 | u64 | Sequence number of the oldest segment that recovery needs
 * - 32 | u32 | Size of the records in bytes
 * - 36 | u32 | Record count
 * - 40 | u32 | The durable size of the file, rounded down to a multiple of 512 (0:
 *   unknown), plus flags. 1: opening batch.
 * - 44 | u32 | CRC of bytes 8 to 44, seeded with the salt
 * - 48 | - | Records
 *
 * The salt is the low half of XXH3-64 over 16 bytes: the WAL ID and the segment's
 * sequence number. Batches from an earlier use of the file therefore fail their CRC, and
 * user data cannot imitate a batch.
 *
 * Each segment starts with an opening batch. For each existing group in order, it has
 * the records `last`, `hard-state`, `mark`, `compact` and `meta`. A `node` record
 * follows. It only repeats known state, so deleting older segments never deletes the
 * only copy. It is written together with the batch that needed the new segment.
 *
 * An idle batch has no records. It is written after 20 ms without writes, to record that
 * the previous batch is durable.
 *
 * --- Records
 *
 * A record is `u8 kind, varint group`, followed by the fields below. The group is 0 for
 * `node`.
 *
 * Kind | Name | Fields | Meaning:
 * - 1 | entry | varint index, varint term, u8 type, blob data | Appends to the group's
 *   log.
 * - 2 | hard-state | varint term, varint vote, varint commit | Replaces the previous
 *   hard state.
 * - 3 | truncate | varint index | Removes the entries from this index on.
 * - 4 | compact | varint index, varint term | Entries up to this index are no longer
 *   needed.
 * - 5 | mark | varint index, varint term, blob configuration | Names the newest durable
 *   snapshot.
 * - 6 | install | varint index, varint term, blob configuration | Like `mark`, but
 *   removes all entries. The log continues after this index.
 * - 7 | meta | blob | Replaces the group's metadata. That of group 0 is varints: the
 *   offset of the log position (server/host/node/witness.h), and the two ends of each
 *   skipped range, oldest first. Two zeros mean no range.
 * - 8 | node | blob | Replaces the node record.
 * - 9 | last | varint index | The group's last index. Only in opening batches.
 *
 * Both the writer and the reader reject:
 *
 * - an entry that does not directly follow the last one
 * - a decreasing term
 * - a truncation at or below the commit index or the mark
 * - a compaction above the mark or the last entry
 * - a mark above the last entry
 *
 * --- Node record
 *
 * The node record is `u8 version, u64 disk ID, u64 cluster ID high, u64 low, blob
 * cluster name, u64 history, varint node number, varint data groups, blob member table`.
 * A node that bootstrapped from a backup writes version 2, which appends `u64 digest,
 * u64 index floor`. Other nodes write version 1. */

#endif
