/* Pins the contents of a backup, independently of its reader.
 *
 * For each group in turn, a majority confirms the commit index, the node takes a snapshot
 * that includes it, and the file is opened. From then on the backup holds only disk space,
 * and it fails rather than keep space that writes need. */
#include "host/files/files_internal.h"

#include <inttypes.h>

enum {
    CONFIRM_MS = 10000,
    SNAPSHOT_MS = 30000,
    MEASURE_MS = 50,
    SLOW_READER_MS = 2000, /* of pauses in total */
};

bool rk_files_backup_has_snapshots(const struct rk_files *files)
{
    return files->backup.capture.group > files->loop->group_count;
}

void rk_files_confirmed(struct rk_files *files, const struct rk_raft_read_state *read)
{
    struct rk_backup_capture *capture = &files->backup.capture;
    if (!rk_read_index_complete(&capture->request, read) || read->is_lost) return;
    capture->is_confirmed = true;
    capture->moved_ms = rk_loop_now(files->loop);
    capture->index = read->index;
}

static bool is_outdated(const struct rk_files_group *group)
{
    return group->mark_index < group->files->backup.capture.index ||
           rk_files_must_rewrite(group);
}

struct rk_files_group *rk_files_backup_wanted(struct rk_files *files)
{
    const struct rk_host_backup *backup = &files->backup;
    const struct rk_backup_capture *capture = &backup->capture;
    if (!capture->is_confirmed || backup->snapshots[capture->group].id.index != 0 ||
        backup->status != RK_OK)
        return NULL;
    struct rk_files_group *group = &files->groups[capture->group];
    bool is_applied = rk_machine_index(rk_group_machine(group->of)) >= capture->index;
    return is_applied && is_outdated(group) ? group : NULL;
}

/* A large snapshot takes its time, so the time limit is on a lack of progress. */
void rk_files_backup_notify(struct rk_files *files, enum rk_status status, const char *why)
{
    struct rk_backup_capture *capture = &files->backup.capture;
    if (rk_files_backup_wanted(files) == NULL) return;
    capture->moved_ms = rk_loop_now(files->loop);
    if (status != RK_OK)
        rk_files_backup_fail(files, status, "group %u: snapshot failed: %.200s",
                             capture->group, why);
}

bool rk_files_backup_opened(struct rk_files *files, const struct rk_host_work *work)
{
    struct rk_backup_capture *capture = &files->backup.capture;
    struct rk_backup_snapshot *snapshot = &files->backup.snapshots[capture->group];
    bool is_corrupt = work->status == RK_ECORRUPT || work->status == RK_EIO;
    RK_ASSERT(capture->is_confirmed && work->offset == 0);
    capture->moved_ms = rk_loop_now(files->loop);
    /* A missing file was replaced by a newer snapshot. */
    if (work->status == RK_ENOENT || (is_corrupt && !capture->has_retried)) {
        capture->has_retried |= is_corrupt;
        rk_files_file_end(&snapshot->file);
        snapshot->id.index = 0;
        return false;
    }
    if (work->status != RK_OK) return true;
    snapshot->size = work->file_size;
    capture->group++;
    capture->is_confirmed = capture->has_retried = false;
    return true;
}

static void capture_next(struct rk_files *files)
{
    struct rk_backup_capture *capture = &files->backup.capture;
    struct rk_files_group *group = &files->groups[capture->group];
    struct rk_snapshot_id *id = &files->backup.snapshots[group->id].id;
    uint64_t now = rk_loop_now(files->loop);
    if (rk_files_backup_awaits_repairs(files)) {
        capture->moved_ms = now;
    } else if (!capture->is_confirmed) {
        /* A restored group has no history until it has applied its first entry. */
        if (rk_machine_history(rk_group_machine(group->of)) != 0)
            (void)rk_read_index_send(&capture->request, group->of);
    } else if (id->index == 0 && !is_outdated(group)) {
        *id = (struct rk_snapshot_id){group->id, group->mark_index, group->mark_term};
        rk_files_backup_pin(files, group->id, group->mark_index);
        capture->moved_ms = now;
    }
    if (now - capture->moved_ms <= (capture->is_confirmed ? SNAPSHOT_MS : CONFIRM_MS))
        return;
    rk_files_backup_fail(
        files, RK_EUNAVAILABLE, "group %u: %s", group->id,
        id->index != 0 ? "cannot read the snapshot"
        : capture->is_confirmed
            ? "timed out waiting for a snapshot: the disk is stalled, or the node is "
              "lagging"
            : "timed out waiting for a quorum to confirm the commit index");
}

/* The size of the files that would be deleted if the backup ended. */
static uint64_t retained_bytes(const struct rk_files *files)
{
    uint64_t bytes = 0;
    for (uint32_t id = 0; id < files->backup.capture.group; id++) {
        const struct rk_backup_snapshot *snapshot = &files->backup.snapshots[id];
        if (snapshot->id.index != files->groups[id].mark_index)
            bytes += snapshot->size +
                     rk_backlog_pinned_bytes(files->loop->backlog, id, RK_PIN_BACKUP);
    }
    return bytes;
}

/* A slow backup may retain as much space as it leaves for writes, so it ends before any of
 * them is rejected. A reader that keeps up can still back up a node with a full disk. */
static void check_space(struct rk_files *files)
{
    struct rk_host_backup *backup = &files->backup;
    const uint64_t *figures = rk_node_usage(files->node)->figures;
    uint64_t now = rk_loop_now(files->loop);
    uint64_t paused_ms =
        backup->paused_ms + (backup->has_given ? now - backup->read_ms : 0);
    if (paused_ms < SLOW_READER_MS || figures[RK_FIGURE_DISK_SIZE] == 0 ||
        now - backup->capture.measured_ms < MEASURE_MS)
        return;
    backup->capture.measured_ms = now;
    uint64_t retained = retained_bytes(files);
    uint64_t required = files->loop->metrics.backlog_required_bytes;
    if (required < files->reserve_bytes) required = files->reserve_bytes;
    if (retained == 0 || figures[RK_FIGURE_DISK_FREE] >= required + retained) return;
    rk_files_backup_fail(files, RK_EFULL,
                         "the node needs the %" PRIu64
                         " bytes of disk space that it kept for this backup; "
                         "download faster, use another node or add disk space",
                         retained);
}

void rk_files_backup_run(struct rk_files *files)
{
    const struct rk_host_backup *backup = &files->backup;
    if (!backup->capture.is_started || backup->status != RK_OK) return;
    if (!rk_files_backup_has_snapshots(files)) capture_next(files);
    if (backup->status == RK_OK) check_space(files);
}
