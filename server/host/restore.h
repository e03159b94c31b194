/* restore.h - a backup, checked, and made the beginning of a new history.
 *
 * `rukund restore` lays a backup into an empty folder. At the birth of the cluster each
 * node turns its copy into the first snapshots of its groups: the same on every node, since
 * nothing but the backup and what the birth decided goes in. */
#ifndef RK_HOST_RESTORE_H
#define RK_HOST_RESTORE_H

#include "host/host.h"
#include "storage/backup/backup.h"

/* A restored group starts at least this far above its index in the backup. */
enum { RK_RESTORE_INDEX_STEP = 1 << 20 };

enum { RK_RESTORE_KINDS = 64 };

struct rk_restore_group {
    uint32_t group;
    uint64_t index, term, bytes;
    uint64_t history;
    uint64_t records;
    uint64_t segment_count, segment_bytes;
    uint32_t machine_version;
    struct {
        const char *name; /* of the kind of record; NULL: none of that kind */
        uint64_t count;
    } kinds[RK_RESTORE_KINDS];
};

/* Each member may be NULL. */
struct rk_restore_report {
    /* Of the header, with its texts; borrowed for the call. */
    void (*header)(void *context, const struct rk_backup_header *header, uint64_t digest,
                   uint64_t size);
    void (*group)(void *context, const struct rk_restore_group *group);
    void *context;
    /* Of each segment once it is verified, after all groups. */
    void (*segment)(void *context, const struct rk_backup_segment *segment);
    const struct rk_progress *progress;
};

/* Reads all of the backup, checks its checksums, and loads each group's state as a
 * restore does. report may be NULL. RK_ECORRUPT: the error names file and offset, or the
 * group; RK_EUNSUPPORTED: a newer format or machine version; RK_ENOENT, RK_EIO, RK_ENOMEM.
 */
RK_MUST_CHECK enum rk_status rk_restore_verify(struct rk_fs *fs, const char *path,
                                               const struct rk_restore_report *report,
                                               struct rk_storage_error *error);
/* Loads the groups of the backup one after the other and gives each machine, retired (see
 * rk_machine_retire); found says what there was before that. The machine reads its pages
 * from the file. What machine returns, if not RK_OK, ends it. progress may be NULL. Else as
 * verify. */
RK_MUST_CHECK enum rk_status
rk_restore_load(struct rk_fs *fs, const char *path,
                enum rk_status (*machine)(void *context, struct rk_machine *machine,
                                          const struct rk_restore_group *found),
                void *context, const struct rk_progress *progress,
                struct rk_storage_error *error);
/* Verifies the backup and lays it into the folder (made if missing) of a node that was
 * never started. RK_EEXIST: the folder holds a node's data already. RK_EFULL: the disk
 * cannot hold the backup and the segments that the node will extract from it. progress may
 * be NULL. Else as verify. */
RK_MUST_CHECK enum rk_status rk_restore_prepare(struct rk_fs *fs, const char *path,
                                                const char *data,
                                                const struct rk_progress *progress,
                                                struct rk_storage_error *error);

typedef enum rk_status (*rk_restore_sink)(void *context, struct rk_snapshot_block *block);
/* Encodes all records of the machine and lends each block to `sink`, until an error. */
RK_MUST_CHECK enum rk_status rk_restore_encode(struct rk_machine *machine,
                                               struct rk_snapshot_encoder *encoder,
                                               rk_restore_sink sink, void *context);

/* --- Steps of a restore
 *
 * When a cluster bootstraps from a backup, each node does the following:
 *
 * 1. It writes the segments to `backlog/` and syncs them. After a crash it keeps the
 *    valid files.
 * 2. It loads each group's state and removes everything that belonged to clients of the
 *    old history.
 * 3. It writes the result as the group's first snapshot, with history 0, term 1 and the
 *    index max(backup index + 2^20, index floor).
 * 4. It writes one WAL batch with its node record, and with `install` and `hard-state`
 *    for each group. The hard state has term 1, no vote, and that index as the commit
 *    index. */

#endif
