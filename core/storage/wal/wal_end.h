/* wal_end.h - what other threads do about the recorded end of a write-ahead log.
 *
 * These functions work on the log's directory, so any thread may call them while the log is
 * being written. They block. wal_format.h describes the files. */
#ifndef RK_STORAGE_WAL_END_H
#define RK_STORAGE_WAL_END_H

#include "storage/fs/fs.h"

struct rk_wal_end;

/* Syncs the file "newest", and with has_new_name the directory too. */
RK_MUST_CHECK enum rk_status rk_wal_end_sync(struct rk_fs *fs, const char *dir,
                                             bool has_new_name);
/* Durably marks the log as shorter than it has been. rk_wal_open then treats its end as
 * lost, until the mark is removed. */
RK_MUST_CHECK enum rk_status rk_wal_mark_outdated(struct rk_fs *fs, const char *dir);
/* The removal is not synced, because a node with the mark only catches up again. */
RK_MUST_CHECK enum rk_status rk_wal_unmark_outdated(struct rk_fs *fs, const char *dir);
/* Durably marks the log as a copy whose original is in use. Only an operator removes the
 * mark, and rk_wal_open ignores it. */
RK_MUST_CHECK enum rk_status rk_wal_mark_duplicate(struct rk_fs *fs, const char *dir);
bool rk_wal_is_marked_duplicate(struct rk_fs *fs, const char *dir);
/* Whether "newest", from which `end` was read, is a copy of the file that the node wrote.
 */
bool rk_wal_end_is_copy(struct rk_fs *fs, const char *dir, const struct rk_wal_end *end);

/* --- End of the log
 *
 * `newest` has the 512-byte layout of a segment header:
 *
 * Bytes | Content:
 * - 0 to 32 | As in the header of the segment that holds the last batch with records
 * - 32 to 40 | The number of that batch
 * - 40 to 296 | Up to 16 pairs of `u64 node number, u64 position`: how far each peer's
 *   log (server/host/node/witness.h) has reached. Node number 0 ends the list.
 * - 296 to 312 | `u64 inode, u64 creation time in ns` of this file (0: unknown)
 *
 * The node overwrites the file after each batch's sync and before it acknowledges the
 * batch, and after a recovery that found later batches. A separate thread syncs the file
 * once per second, if it has changed. After a crash, the file may therefore be behind
 * the log, torn or missing, but never ahead of it. Recovery ignores an invalid file.
 *
 * A log has lost its end if it is shorter than this file says, or than its last batch's
 * file size.
 *
 * The file | Result:
 * - Lists peers | The node creates `wal/outdated`, starts with what remains, and catches
 *   up.
 * - Lists none, and is a copy | The node starts with a warning, unless a segment is
 *   truncated or missing.
 * - Lists none, and is the original | The node does not start.
 *
 * The file is a copy if its inode or creation time differs from the recorded one. If
 * none is recorded, it is a copy if it was created after its last modification. */

#endif
