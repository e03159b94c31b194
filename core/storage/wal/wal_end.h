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
#endif
