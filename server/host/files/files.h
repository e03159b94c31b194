/* files.h - what a node has on disk beside its log, and what other threads do for it:
 * snapshots taken, sent, received and read back, backups, restoring one, damaged data. What
 * the host may ask of it.
 *
 * It makes use of the shard and of the node. Its jobs go out by io->work; while one is
 * under way what it works with is its thread's, and its end is void if what it was begun
 * for has ended. */
#ifndef RK_HOST_FILES_FILES_H
#define RK_HOST_FILES_FILES_H

#include "host/node/node.h"

struct rk_files;

/* Takes snapshot_bytes, side_bytes, slice_bytes, verify_ms, has_slices, fs and the memory
 * limit. dir: of the snapshots; copied. */
enum rk_status rk_files_new(struct rk_files **out, struct rk_loop *loop,
                            struct rk_shard *shard, struct rk_node *node,
                            const struct rk_host_options *options, const char *dir);
void rk_files_free(struct rk_files *files); /* may be NULL; before node and shard */

/* Opens a group with what the log has of it, loading its snapshot; NULL: a new group. */
enum rk_status rk_files_open(struct rk_files *files, uint32_t group,
                             struct rk_wal_group *found, struct rk_storage_error *error);

/* Before the groups open: logs how much memory their snapshots need if that exceeds the
 * limit, because a node that the kernel kills cannot say so. Blocks. */
void rk_files_memory_warn(const struct rk_files *files,
                          const struct rk_wal_recovered *found);
/* The same for the error after opening has failed with RK_ENOMEM. */
void rk_files_memory_explain(const struct rk_files *files,
                             const struct rk_wal_recovered *found,
                             struct rk_storage_error *error);

/* At the start: looks whether the folder holds a backup to begin from; one that was
 * restored already goes. */
enum rk_status rk_files_restore_open(struct rk_files *files, const char *data,
                                     struct rk_beginning *out,
                                     struct rk_storage_error *error);
/* Opens a group with what its backup has become. */
enum rk_status rk_files_restored_open(struct rk_files *files, uint32_t group,
                                      struct rk_storage_error *error);
void rk_files_restore_done(struct rk_files *files); /* all of it is durable */
void rk_files_restore_log(struct rk_files *files);  /* its progress, now and then */

/* --- the turn ------------------------------------------------------------------------ */

void rk_files_beat(struct rk_files *files); /* with each heartbeat */
/* Before entries are applied: those of a group whose snapshot is behind wait. */
void rk_files_pace(struct rk_files *files);
void rk_files_run(struct rk_files *files); /* after that: begins jobs and ends them */
bool rk_files_have_more(const struct rk_files *files);
/* A batch is durable. */
void rk_files_written(struct rk_files *files, const struct rk_wal_batch *batch);
/* The live_bytes of the next batch: less than the state if the disk is too small for the
 * usual log. */
uint64_t rk_files_log_basis(struct rk_files *files, uint64_t state_bytes);
/* See struct rk_wal_space. */
void rk_files_log_is_over(struct rk_files *files, uint32_t group, uint64_t index);
/* While memory is short, snapshots are taken early to keep the log's index small. */
void rk_files_set_memory_short(struct rk_files *files, bool is_short);
/* See rk_host_set_memory. */
void rk_files_set_memory(struct rk_files *files, const struct rk_host_memory *memory);

/* --- what shard and node leave ------------------------------------------------------- */

/* See struct rk_shard_outside, */
enum rk_status rk_files_install(struct rk_files *files, struct rk_group *group,
                                const struct rk_raft_snapshot *snapshot);
enum rk_status rk_files_snapshot(struct rk_files *files, struct rk_group *group,
                                 struct rk_raft_snapshot *out);
void rk_files_confirmed(struct rk_files *files, const struct rk_raft_read_state *read);
bool rk_files_ran(struct rk_files *files, struct rk_group *group);
/* and struct rk_node_outside. */
void rk_files_snapshot_send(struct rk_files *files, struct rk_group *group,
                            struct rk_member *to, const struct rk_raft_message *message);
void rk_files_snapshot_wish(struct rk_files *files, struct rk_group *group, uint64_t above);
void rk_files_snapshot_receive(struct rk_files *files, struct rk_member *from,
                               enum rk_section kind, struct rk_slice body);
void rk_files_snapshot_stop(struct rk_files *files, struct rk_member *to);
bool rk_files_is_sender(const struct rk_files *files, const struct rk_member *member);
void rk_files_restore(struct rk_files *files, const struct rk_beginning *from);
enum rk_status rk_files_restore_mark(struct rk_files *files);

/* --- see host.h ---------------------------------------------------------------------- */

void rk_files_work_done(struct rk_files *files, struct rk_host_work *work);
enum rk_host_slices rk_files_slices(const struct rk_files *files);
enum rk_host_slices rk_files_slice(struct rk_files *files);
enum rk_status rk_files_backup_begin(struct rk_files *files, const char *program);
enum rk_status rk_files_backup_read(struct rk_files *files, struct rk_buf *out, size_t size,
                                    bool *is_done, char *error);
bool rk_files_backup_has_snapshots(const struct rk_files *files);
void rk_files_backup_end(struct rk_files *files);
/* What of the data failed a checksum; "": nothing. */
const char *rk_files_damage(const struct rk_files *files);
/* What the operator can do about that damage. */
void rk_files_damage_remedy(char out[RK_HOST_WHY_SIZE], const struct rk_files *files);
const char *rk_files_lost_segment(struct rk_files *files); /* see rk_host_status */

/* --- Snapshots and the event loop
 *
 * The event loop encodes a snapshot incrementally while it keeps applying entries:
 *
 * - Each slice takes about 1 ms. Unless the snapshot is urgent, slices use a quarter of
 *   the loop's time.
 * - An object that changes before it is encoded is copied first. The copies use up to
 *   256 MiB, plus the changes of one iteration.
 * - Above half of that limit, the group's writes are throttled to the snapshot's pace. A
 *   snapshot therefore finishes however fast the state is overwritten.
 * - The file is flushed 1 MiB at a time, because one large flush would stall WAL syncs.
 *
 * Other threads do all access to snapshot files (`server/host/files/work.c`). A hung
 * disk therefore blocks transfers and the WAL, but not heartbeats. */

#endif
