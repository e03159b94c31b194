/* wal_end.h - records how far the write-ahead log has reached, outside its segments.
 *
 * A log whose end was zeroed or removed looks like one that was never longer. The file
 * "newest" therefore names the last durable batch. It is written only after that batch's
 * sync, so after any crash it is at most behind the log, and never causes a false alarm.
 *
 * An older copy of the whole directory is consistent in itself, so only another node can
 * notice it. For that, "newest" also stores how far the logs of the peers have reached. */
#ifndef RK_STORAGE_WAL_END_H
#define RK_STORAGE_WAL_END_H

#include "storage/wal.h"

#define RK_WAL_NEWEST   "newest"
#define RK_WAL_OUTDATED "outdated"

/* The sequence numbers of a segment, and of a durable batch in it. */
struct rk_wal_end {
    uint64_t segment, batch;
    struct rk_wal_peers peers;
};

/* The content of "newest" for the log with this ID. Zeros if it is missing or invalid. */
struct rk_wal_end rk_wal_end_read(struct rk_fs *fs, const char *dir, uint64_t id);
/* Writes "newest" without a sync. A failure only leaves the file behind the log, so it is
 * ignored, and the next call tries again. Disk thread. */
void rk_wal_end_write(struct rk_wal *wal);
/* Syncs "newest" in the log's directory, and with has_new_name the directory too. Blocks.
 * Any thread may call it while the log is being written. */
RK_MUST_CHECK enum rk_status rk_wal_end_sync(struct rk_fs *fs, const char *dir,
                                             bool has_new_name);

/* Durably marks the log as shorter than a peer knows it to have been. rk_wal_open then
 * fails with RK_ECORRUPT. Blocks. Any thread. */
RK_MUST_CHECK enum rk_status rk_wal_mark_outdated(struct rk_fs *fs, const char *dir);
#endif
