/* backup.h - a backup file: a header block, the snapshots of all groups, the backlog
 * segments that they refer to, and an index block. See docs/internals/storage-format.md.
 *
 * Encoder: makes the blocks around the snapshots, whose bytes pass through it; no I/O. */
#ifndef RK_STORAGE_BACKUP_H
#define RK_STORAGE_BACKUP_H

#include "storage/snapshot/segment_id.h"
#include "storage/fs/progress.h"
#include "storage/snapshot/snapshot.h"

enum {
    RK_BACKUP_VERSION = 2, /* a backup without segments has version 1 */
    RK_BACKUP_GROUPS_MAX = 256,
    RK_BACKUP_TEXT_MAX = 128, /* bytes of each text in the header */
};

struct rk_backup_header {
    uint64_t id; /* random: no two backups have the same */
    uint64_t cluster_high, cluster_low;
    uint64_t history;
    uint64_t saved_ms;    /* wall clock, since 1970 */
    uint32_t group_count; /* with group 0 */
    bool has_segments;    /* selects version 2; see rk_backup_segment */
    struct rk_slice cluster;
    struct rk_slice node;    /* that wrote it */
    struct rk_slice program; /* and its version */
};

struct rk_backup_part {
    uint64_t index;
    uint64_t term;
    uint64_t bytes;
    uint32_t crc;
};

struct rk_backup_encoder {
    struct rk_backup_part parts[RK_BACKUP_GROUPS_MAX];
    uint64_t id;
    uint64_t bytes; /* so far */
    uint32_t group_count;
    uint32_t part_count;
    uint32_t chain;
    bool has_segments;
    uint64_t segment_count, segment_bytes;
};

/* Appends the first block to out. RK_ENOMEM; RK_ESIZE: too many groups or too long a text.
 */
RK_MUST_CHECK enum rk_status rk_backup_begin(struct rk_backup_encoder *encoder,
                                             const struct rk_backup_header *header,
                                             struct rk_buf *out);
/* For a writer that can seek: appends a first block that replaces the one from begin. The
 * header may differ only in has_segments. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_backup_header_encode(struct rk_backup_encoder *encoder,
                                                     const struct rk_backup_header *header,
                                                     struct rk_buf *out);
/* The next group's snapshot file follows, in order of groups (asserted), as any number of
 * pieces. */
void rk_backup_part(struct rk_backup_encoder *encoder, struct rk_snapshot_id id);
void rk_backup_bytes(struct rk_backup_encoder *encoder, struct rk_slice bytes);
/* Appends the head of a segment to out. The caller writes the id->size bytes of the segment
 * next. Segments follow the last snapshot (asserted), in order of group and number. They
 * may follow a header without has_segments, since a running cluster can create its first
 * segment at any time. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_backup_segment(struct rk_backup_encoder *encoder,
                                               const struct rk_segment_id *id,
                                               struct rk_buf *out);
/* Appends the last block to out, after all groups (asserted). RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_backup_end(struct rk_backup_encoder *encoder,
                                           struct rk_buf *out);

/* Reader. */

struct rk_backup_reader;

/* Reads and checks the first and the last block and the heads of the segments. RK_ENOENT;
 * RK_EPROTO: a newer format; RK_ECORRUPT: error names file and offset; RK_EIO, RK_ENOMEM.
 */
RK_MUST_CHECK enum rk_status rk_backup_reader_open(struct rk_backup_reader **out,
                                                   struct rk_fs *fs, const char *path,
                                                   struct rk_storage_error *error);
void rk_backup_reader_free(struct rk_backup_reader *reader); /* NULL is fine */
/* Lent until free. */
const struct rk_backup_header *
rk_backup_reader_header(const struct rk_backup_reader *reader);
const struct rk_backup_part *rk_backup_reader_part(const struct rk_backup_reader *reader,
                                                   uint32_t group);
/* Of all that the backup holds; never 0. Copies of one backup have the same. */
uint64_t rk_backup_reader_digest(const struct rk_backup_reader *reader);
uint64_t rk_backup_reader_size(const struct rk_backup_reader *reader);
/* The group's snapshot, to be read with rk_snapshot_reader_next and freed; at its end
 * rk_backup_snapshot_check must be asked, too. */
RK_MUST_CHECK enum rk_status rk_backup_snapshot_open(const struct rk_backup_reader *reader,
                                                     struct rk_snapshot_reader **out,
                                                     uint32_t group,
                                                     struct rk_storage_error *error);
/* RK_ECORRUPT: it is another snapshot than the last block says. */
RK_MUST_CHECK enum rk_status
rk_backup_snapshot_check(const struct rk_backup_reader *reader, uint32_t group,
                         const struct rk_snapshot_reader *snapshot,
                         struct rk_storage_error *error);

struct rk_backup_segment {
    struct rk_segment_id id;
    uint64_t offset; /* of its bytes in the file */
};

/* The segments of a group, in order of number. Lent until free. */
const struct rk_backup_segment *rk_backup_segments(const struct rk_backup_reader *reader,
                                                   uint32_t group, size_t *out_count);
/* The sizes of all segments. */
uint64_t rk_backup_segment_bytes(const struct rk_backup_reader *reader);
/* These replace the contents of out with a whole segment or a page, verified.
 * RK_ECORRUPT: the backup does not have it, or the check failed. RK_EIO, RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_backup_segment_read(const struct rk_backup_reader *reader,
                                                    struct rk_buf *out,
                                                    const struct rk_segment_id *id,
                                                    struct rk_storage_error *error);
RK_MUST_CHECK enum rk_status rk_backup_page_read(const struct rk_backup_reader *reader,
                                                 struct rk_buf *out,
                                                 const struct rk_page_id *page,
                                                 struct rk_storage_error *error);

/* Whether the file begins like a backup. */
bool rk_backup_is_one(struct rk_fs *fs, const char *path);
/* Copies the backup to dir/name: to dir/name.tmp, datasync, rename, sync of the folder.
 * RK_EEXIST: it is there. RK_EIO, RK_EFULL, RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_backup_copy(struct rk_fs *fs, const char *path,
                                            const char *dir, const char *name,
                                            const struct rk_progress *progress,
                                            struct rk_storage_error *error);

/* --- Blocks of a backup
 *
 * Kind | Block number | Payload:
 * - 4, header | 0 | u32 version (1 or 2), u32 groups including group 0, u64 random ID,
 *   u64 cluster ID high, u64 low, u64 history, u64 wall clock in ms, blob cluster name,
 *   blob node name, blob `program` (the version that wrote it)
 * - 5, index | 1 | u64 ID, u64 bytes before this block, u32 groups. For each group: u64
 *   index, u64 term, u64 size, u32 CRC of its snapshot file. In version 2, then: u64
 *   segments, u64 sum of their sizes.
 *
 * A backup without segments has version 1. In version 2, the segments follow the last
 * snapshot, ordered by group and number. Each is a head of 24 bytes (u32 group, u32
 * size, u64 number, u64 digest) and the unmodified segment file. A valid backup has
 * exactly the segments that its snapshots name, except lost ones.
 *
 * A node sends the header before it has chosen all snapshots, and uses version 2 if it
 * has a segment at that time. If that changes during the backup, a version 2 file has no
 * segments, or a version 1 header is followed by segments and a version 2 index. Readers
 * accept both.
 *
 * A backup has at most 256 groups, and each header string has at most 128 bytes. Every
 * byte is covered by a checksum, and errors report the offset. A truncated file has no
 * index block.
 *
 * The digest identifies a backup. It is XXH3-64 over the index block, including its
 * block header. */

#endif
