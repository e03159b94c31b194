#include "host/files/files_internal.h"

#include <inttypes.h>
#include <stdio.h>

/* A backup is this node's own snapshots, sent one after the other. Each is one that was
 * made after a majority confirmed where its group is, so what was answered before is in it.
 * What is sent is a file: a slow reader holds nothing up. The segments that the snapshots
 * refer to follow them (backup_segments.c). */

enum {
    SETTLE_MS = 20000, /* plus CONFIRM_MS, below the CLI's timeout for a silent node */
    CONFIRM_MS = 10000,
    SNAPSHOT_MS = 30000,
    AWAY_MS = 1000,
    PIECE_SIZE = 256 << 10,
};

/* Leaves what the transfer lane has to close. */
static void clear(struct rk_host_backup *backup)
{
    rk_files_file_end(&backup->file);
    struct rk_host_file file = backup->file;
    rk_free(backup->encoder);
    rk_buf_fini(&backup->piece);
    rk_files_backup_backlog_fini(&backup->backlog);
    memset(backup, 0, sizeof(*backup));
    backup->file = file;
}

enum rk_status rk_files_backup_begin(struct rk_files *files, const char *program)
{
    struct rk_loop *loop = files->loop;
    struct rk_host_backup *backup = &files->backup;
    bool serves = loop->is_running && !rk_node_is_removed(files->node) && !loop->is_dead;
    if (backup->encoder != NULL) return RK_EBUSY;
    if (serves) backup->encoder = rk_calloc(1, sizeof(*backup->encoder));
    if (backup->encoder == NULL) {
        loop->metrics.backup_failures++;
        return serves ? RK_ENOMEM : RK_EUNAVAILABLE;
    }
    rk_files_transfers_wake(files);
    rk_buf_init(&backup->piece);
    (void)snprintf(backup->program, sizeof(backup->program), "%s", program);
    backup->moved_ms = backup->read_ms = rk_loop_now(loop);
    backup->backlog.settle_ms = rk_loop_now(loop) + SETTLE_MS;
    return RK_OK;
}

bool rk_files_backup_has_snapshots(const struct rk_files *files)
{
    return files->backup.group > files->loop->group_count;
}

void rk_files_backup_end(struct rk_files *files)
{
    for (uint32_t id = 0; files->backup.encoder != NULL && id <= files->loop->group_count;
         id++)
        rk_files_backup_pin(files, id, 0);
    if (files->backup.encoder != NULL && !files->backup.is_done)
        files->loop->metrics.backup_failures++;
    clear(&files->backup);
}

void rk_files_backup_close(struct rk_files *files)
{
    clear(&files->backup);
    rk_files_file_close(&files->backup.file);
}

void rk_files_confirmed(struct rk_files *files, const struct rk_raft_read_state *read)
{
    struct rk_loop *loop = files->loop;
    struct rk_host_backup *backup = &files->backup;
    if (backup->request == 0 || backup->request != read->request) return;
    backup->request = 0;
    if (read->is_lost) return;
    backup->is_confirmed = true;
    backup->moved_ms = rk_loop_now(loop);
    backup->index = read->index;
}

struct rk_files_group *rk_files_backup_wanted(struct rk_files *files)
{
    const struct rk_host_backup *backup = &files->backup;
    if (!backup->is_confirmed || backup->id.index != 0 || backup->status != RK_OK)
        return NULL;
    struct rk_files_group *group = &files->groups[backup->group];
    bool is_applied = rk_machine_index(rk_group_machine(group->of)) >= backup->index;
    bool is_outdated = group->mark_index < backup->index || rk_files_must_rewrite(group);
    return is_applied && is_outdated ? group : NULL;
}

/* A large snapshot takes its time, so the time limit is on a lack of progress. */
void rk_files_backup_notify(struct rk_files *files, enum rk_status status, const char *why)
{
    struct rk_host_backup *backup = &files->backup;
    if (rk_files_backup_wanted(files) == NULL) return;
    backup->moved_ms = rk_loop_now(files->loop);
    if (status == RK_OK) return;
    backup->status = status;
    (void)snprintf(backup->why, sizeof(backup->why), "group %u: snapshot failed: %.200s",
                   backup->group, why);
}

/* Asks for the group's index; again where that was lost on the way. */
static void ask(struct rk_files *files, struct rk_files_group *group)
{
    struct rk_loop *loop = files->loop;
    struct rk_host_backup *backup = &files->backup;
    uint64_t now = rk_loop_now(loop);
    /* A history that began from a backup counts from its first entry on. */
    if (rk_machine_history(rk_group_machine(group->of)) == 0) return;
    if (backup->request != 0 && now - backup->asked_ms < 3 * (uint64_t)loop->heartbeat_ms)
        return;
    uint64_t request = ++loop->read_request;
    if (rk_raft_read_index(rk_group_raft(group->of), request) != RK_OK) return;
    backup->request = request;
    backup->asked_ms = now;
}

static enum rk_status header_put(struct rk_files *files, struct rk_buf *out)
{
    struct rk_loop *loop = files->loop;
    struct rk_host_backup *backup = &files->backup;
    const struct rk_node_identity who = rk_node_identity(files->node);
    struct rk_backup_header header = {
        .cluster_high = who.cluster.high,
        .cluster_low = who.cluster.low,
        .history = who.history,
        .saved_ms = loop->now.wall_ms,
        .group_count = loop->group_count + 1,
        .has_segments = rk_files_has_segments(files),
        .cluster = rk_slice_of_string(who.cluster_name),
        .node = rk_slice_of_string(loop->name),
        .program = rk_slice_of_string(backup->program),
    };
    const char *lost = rk_files_lost_segment(files);
    if (lost[0] != '\0')
        rk_loop_log(loop, RK_LOG_WARN, "the backup cannot include lost messages: %s", lost);
    while (header.id == 0)
        header.id = rk_random_next(&loop->random);
    return rk_backup_begin(backup->encoder, &header, out);
}

/* Picks a snapshot that is new enough. RK_EBUSY: there is none yet. */
static enum rk_status part_begin(struct rk_files *files, struct rk_files_group *group)
{
    struct rk_host_backup *backup = &files->backup;
    if (!backup->is_confirmed) {
        ask(files, group);
        return RK_EBUSY;
    }
    if (group->mark_index < backup->index || rk_files_must_rewrite(group)) return RK_EBUSY;
    backup->id = (struct rk_snapshot_id){group->id, group->mark_index, group->mark_term};
    rk_files_backup_pin(files, group->id, group->mark_index);
    backup->size = backup->taken = 0;
    backup->check = (struct rk_snapshot_check){0};
    return RK_OK;
}

static void part_end(struct rk_host_backup *backup)
{
    rk_files_file_end(&backup->file);
    backup->id.index = 0;
    rk_buf_reset(&backup->piece);
}

bool rk_files_backup_start(struct rk_files *files)
{
    struct rk_host_backup *backup = &files->backup;
    struct rk_host_work *work = &files->works[RK_LANE_TRANSFER];
    if (backup->file.is_busy) return false;
    if (backup->file.is_stale) {
        rk_files_file_start(files, &backup->file, RK_WORK_CLOSE);
        return true;
    }
    bool is_read = backup->size != 0 && backup->taken + backup->piece.size == backup->size;
    if (backup->id.index == 0 || backup->status != RK_OK || backup->piece.size > 0 ||
        is_read)
        return false;
    work->transfer = RK_TRANSFER_BACKUP;
    work->id = backup->id;
    work->offset = backup->taken;
    work->size = PIECE_SIZE;
    work->file_size = backup->size;
    rk_files_file_start(files, &backup->file, RK_WORK_READ);
    return true;
}

/* A corrupt or truncated file must not leave the node as a complete response. */
static enum rk_status piece_check(struct rk_host_backup *backup, struct rk_host_work *work)
{
    struct rk_slice piece = rk_buf_slice(&work->block.bytes);
    bool is_last = work->offset + piece.size >= work->file_size;
    if (rk_snapshot_check_add(&backup->check, piece) == RK_OK &&
        backup->check.is_complete == is_last)
        return RK_OK;
    return rk_storage_fail(&work->error, RK_ECORRUPT,
                           "group %u: the snapshot file at index %" PRIu64 " is corrupt",
                           work->id.group, work->id.index);
}

void rk_files_piece_read(struct rk_files *files, struct rk_host_work *work)
{
    struct rk_loop *loop = files->loop;
    struct rk_host_backup *backup = &files->backup;
    backup->moved_ms = rk_loop_now(loop);
    if (work->status == RK_ENOENT &&
        files->groups[work->id.group].mark_index != work->id.index) {
        /* A newer one has taken its place before it was open. */
        part_end(backup);
        return;
    }
    if (work->status == RK_OK) work->status = piece_check(backup, work);
    if (work->status == RK_ENOENT) work->status = RK_ECORRUPT; /* the log names the file */
    struct rk_files_group *group = &files->groups[work->id.group];
    bool is_corrupt = work->status == RK_ECORRUPT || work->status == RK_EIO;
    if (is_corrupt && group->mark_index == work->id.index)
        rk_files_snapshot_corrupt(group, work->error.message);
    if (is_corrupt && backup->taken == 0 && !backup->has_retried) {
        backup->has_retried = true;
        part_end(backup);
        return;
    }
    backup->status = work->status;
    (void)snprintf(backup->why, sizeof(backup->why), "%.190s%s", work->error.message,
                   is_corrupt ? "; the node rewrites it, so save the backup again" : "");
    if (work->status != RK_OK) return;
    backup->size = work->file_size;
    rk_buf_fini(&backup->piece);
    backup->piece = work->block.bytes;
    rk_buf_init(&work->block.bytes);
}

static enum rk_status piece_take(struct rk_files *files, struct rk_buf *out)
{
    struct rk_host_backup *backup = &files->backup;
    enum rk_status status = RK_OK;
    if (backup->piece.size == 0) return RK_EBUSY;
    if (backup->taken == 0) {
        if (backup->id.group == 0) status = header_put(files, out);
        if (status != RK_OK) return status;
        rk_backup_part(backup->encoder, backup->id);
        backup->is_confirmed = false;
    }
    rk_buf_append_slice(out, rk_buf_slice(&backup->piece));
    if (rk_buf_check(out) != RK_OK ||
        rk_files_backup_scan(backup, rk_buf_slice(&backup->piece)) != RK_OK)
        return RK_ENOMEM;
    rk_backup_bytes(backup->encoder, rk_buf_slice(&backup->piece));
    backup->taken += backup->piece.size;
    rk_buf_reset(&backup->piece);
    if (backup->taken < backup->size) return RK_OK;
    part_end(backup);
    backup->group++;
    backup->has_retried = false;
    if (rk_files_backup_has_snapshots(files)) rk_files_backup_sort(&backup->backlog);
    return RK_OK;
}

static enum rk_status step(struct rk_files *files, struct rk_buf *out, bool *is_done,
                           struct rk_storage_error *error)
{
    struct rk_loop *loop = files->loop;
    struct rk_host_backup *backup = &files->backup;
    enum rk_status status;
    if (backup->status != RK_OK)
        return rk_storage_fail(error, backup->status, "%s", backup->why);
    if (rk_files_backup_has_snapshots(files)) {
        if (rk_files_backup_has_segments_left(backup))
            return rk_files_backup_segment_take(files, out, error);
        status = rk_backup_end(backup->encoder, out);
        *is_done = backup->is_done = status == RK_OK;
        loop->metrics.backups += backup->is_done;
        return status;
    }
    if (rk_files_backup_awaits_repairs(files)) {
        backup->moved_ms = rk_loop_now(loop);
        return RK_EBUSY;
    }
    status = backup->id.index == 0 ? part_begin(files, &files->groups[backup->group])
                                   : piece_take(files, out);
    uint64_t now = rk_loop_now(loop);
    if (status != RK_EBUSY) backup->moved_ms = now;
    bool is_reading = backup->id.index != 0;
    uint64_t limit_ms = is_reading || backup->is_confirmed ? SNAPSHOT_MS : CONFIRM_MS;
    if (status == RK_EBUSY && now - backup->moved_ms > limit_ms)
        return rk_storage_fail(
            error, RK_EUNAVAILABLE, "group %u: %s", backup->group,
            is_reading ? "cannot read the snapshot"
            : backup->is_confirmed
                ? "timed out waiting for a snapshot: the disk is stalled, or the node is "
                  "lagging"
                : "timed out waiting for a quorum to confirm the commit index");
    return status;
}

enum rk_status rk_files_backup_read(struct rk_files *files, struct rk_buf *out, size_t size,
                                    bool *is_done, char *error)
{
    struct rk_loop *loop = files->loop;
    struct rk_host_backup *backup = &files->backup;
    struct rk_storage_error why = {"out of memory"};
    enum rk_status status = RK_OK;
    *is_done = false;
    RK_ASSERT(backup->encoder != NULL);
    /* While the reader was away nothing was waited for. */
    uint64_t now = rk_loop_now(loop);
    if (backup->has_given && now - backup->read_ms > AWAY_MS) backup->moved_ms = now;
    backup->read_ms = now;
    size_t size_before = out->size;
    if (rk_node_is_removed(files->node) || loop->is_dead)
        status = rk_storage_fail(&why, RK_EUNAVAILABLE,
                                 "the node is no longer serving; use another node");
    while (status == RK_OK && !*is_done && out->size < size)
        status = step(files, out, is_done, &why);
    backup->has_given = out->size > size_before;
    if (status == RK_OK || status == RK_EBUSY) return RK_OK;
    (void)snprintf(error, 256, "%.255s", why.message);
    return status;
}
