#include "host/files/files_internal.h"

#include "host/node/misplaced.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

/* Sends a backup at the pace of its reader: the snapshot files that backup_capture.c has
 * opened, and then the segments that they refer to (backup_segments.c). */

enum {
    SETTLE_MS = 20000, /* with the wait for a quorum, below the CLI's timeout for silence */
    READ_MS = 30000,
    PIECE_SIZE = 256 << 10,
};

/* The transfer lane closes the files. */
static void release(struct rk_files *files)
{
    for (uint32_t id = 0; id <= files->loop->group_count; id++) {
        rk_files_file_end(&files->backup.snapshots[id].file);
        rk_files_backup_pin(files, id, 0);
    }
}

void rk_files_backup_fail(struct rk_files *files, enum rk_status status, const char *format,
                          ...)
{
    struct rk_host_backup *backup = &files->backup;
    va_list arguments;
    RK_ASSERT(backup->encoder != NULL && backup->status == RK_OK && status != RK_OK);
    va_start(arguments, format);
    (void)vsnprintf(backup->why, sizeof(backup->why), format, arguments);
    va_end(arguments);
    backup->status = status;
    release(files);
}

/* Keeps the files that the transfer lane has yet to close. */
static void clear(struct rk_host_backup *backup)
{
    struct rk_host_backup empty = {0};
    for (uint32_t id = 0; id <= RK_HOST_GROUPS_MAX; id++)
        empty.snapshots[id].file = backup->snapshots[id].file;
    rk_free(backup->encoder);
    rk_buf_fini(&backup->piece);
    rk_files_backup_backlog_fini(&backup->backlog);
    *backup = empty;
}

enum rk_status rk_files_backup_begin(struct rk_files *files, const char *program)
{
    struct rk_loop *loop = files->loop;
    struct rk_host_backup *backup = &files->backup;
    bool serves = loop->is_running && !rk_node_is_removed(files->node) &&
                  rk_node_misplaced(files->node) == NULL && !loop->is_dead;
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

void rk_files_backup_end(struct rk_files *files)
{
    if (files->backup.encoder == NULL) return;
    files->loop->metrics.backup_failures += !files->backup.is_done;
    release(files);
    clear(&files->backup);
}

void rk_files_backup_close(struct rk_files *files)
{
    clear(&files->backup);
    for (uint32_t id = 0; id <= RK_HOST_GROUPS_MAX; id++)
        rk_files_file_close(&files->backup.snapshots[id].file);
}

bool rk_files_backup_is_active(const struct rk_files *files)
{
    for (uint32_t id = 0; id <= files->loop->group_count; id++) {
        const struct rk_host_file *file = &files->backup.snapshots[id].file;
        if (file->is_busy || file->source != NULL) return true;
    }
    return files->backup.encoder != NULL;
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

static void read_start(struct rk_files *files, struct rk_backup_snapshot *snapshot,
                       uint64_t offset)
{
    struct rk_host_work *work = &files->works[RK_LANE_TRANSFER];
    work->transfer = RK_TRANSFER_BACKUP;
    work->id = snapshot->id;
    work->offset = offset;
    work->size = PIECE_SIZE;
    work->file_size = snapshot->size;
    rk_files_file_start(files, &snapshot->file, RK_WORK_READ);
}

bool rk_files_backup_start(struct rk_files *files)
{
    struct rk_host_backup *backup = &files->backup;
    for (uint32_t id = 0; id <= files->loop->group_count; id++) {
        if (!backup->snapshots[id].file.is_stale) continue;
        rk_files_file_start(files, &backup->snapshots[id].file, RK_WORK_CLOSE);
        return true;
    }
    uint32_t next = backup->capture.group;
    if (backup->status != RK_OK) return false;
    if (next <= files->loop->group_count && backup->snapshots[next].id.index != 0)
        read_start(files, &backup->snapshots[next], 0);
    else if (backup->group < next && backup->piece.size == 0)
        read_start(files, &backup->snapshots[backup->group], backup->taken);
    else
        return false;
    return true;
}

/* A corrupt or truncated file must not leave the node as a complete response. */
static enum rk_status piece_check(struct rk_snapshot_check *check,
                                  struct rk_host_work *work)
{
    struct rk_slice piece = rk_buf_slice(&work->block.bytes);
    bool is_last = work->offset + piece.size >= work->file_size;
    if (rk_snapshot_check_add(check, piece) == RK_OK && check->is_complete == is_last)
        return RK_OK;
    return rk_storage_fail(&work->error, RK_ECORRUPT,
                           "group %u: the snapshot file at index %" PRIu64 " is corrupt",
                           work->id.group, work->id.index);
}

void rk_files_piece_read(struct rk_files *files, struct rk_host_work *work)
{
    struct rk_host_backup *backup = &files->backup;
    struct rk_files_group *group = &files->groups[work->id.group];
    struct rk_snapshot_check check = {0};
    bool is_current = group->mark_index == work->id.index;
    if (work->offset != 0) check = backup->check;
    if (work->status == RK_OK) work->status = piece_check(&check, work);
    if (work->status == RK_ENOENT && is_current) work->status = RK_ECORRUPT;
    bool is_corrupt = work->status == RK_ECORRUPT || work->status == RK_EIO;
    if (is_corrupt && is_current) rk_files_snapshot_corrupt(group, work->error.message);
    if (group->id == backup->capture.group && !rk_files_backup_opened(files, work)) return;
    if (work->status != RK_OK) {
        rk_files_backup_fail(files, work->status, "%.190s%s", work->error.message,
                             is_corrupt ? "; the node rewrites it, so save the backup again"
                                        : "");
        return;
    }
    if (group->id != backup->group) return; /* it is read again in its turn */
    backup->moved_ms = rk_loop_now(files->loop);
    backup->check = check;
    rk_buf_fini(&backup->piece);
    backup->piece = work->block.bytes;
    rk_buf_init(&work->block.bytes);
}

static enum rk_status piece_take(struct rk_files *files, struct rk_buf *out)
{
    struct rk_host_backup *backup = &files->backup;
    struct rk_backup_snapshot *snapshot = &backup->snapshots[backup->group];
    enum rk_status status = RK_OK;
    if (backup->piece.size == 0) return RK_EBUSY;
    if (backup->taken == 0) {
        if (backup->group == 0) status = header_put(files, out);
        if (status != RK_OK) return status;
        rk_backup_part(backup->encoder, snapshot->id);
    }
    rk_buf_append_slice(out, rk_buf_slice(&backup->piece));
    if (rk_buf_check(out) != RK_OK ||
        rk_files_backup_scan(backup, rk_buf_slice(&backup->piece)) != RK_OK)
        return RK_ENOMEM;
    rk_backup_bytes(backup->encoder, rk_buf_slice(&backup->piece));
    backup->taken += backup->piece.size;
    rk_buf_reset(&backup->piece);
    if (backup->taken < snapshot->size) return RK_OK;
    rk_files_file_end(&snapshot->file);
    snapshot->size = backup->taken = 0;
    if (++backup->group > files->loop->group_count) rk_files_backup_sort(&backup->backlog);
    return RK_OK;
}

static enum rk_status step(struct rk_files *files, struct rk_buf *out, bool *is_done,
                           struct rk_storage_error *error)
{
    struct rk_loop *loop = files->loop;
    struct rk_host_backup *backup = &files->backup;
    enum rk_status status;
    if (backup->group > loop->group_count) {
        if (rk_files_backup_has_segments_left(backup))
            return rk_files_backup_segment_take(files, out, error);
        status = rk_backup_end(backup->encoder, out);
        *is_done = backup->is_done = status == RK_OK;
        loop->metrics.backups += backup->is_done;
        return status;
    }
    status = piece_take(files, out);
    uint64_t now = rk_loop_now(loop);
    if (status != RK_EBUSY || backup->group == backup->capture.group)
        backup->moved_ms = now;
    if (now - backup->moved_ms > READ_MS)
        return rk_storage_fail(error, RK_EUNAVAILABLE, "group %u: cannot read the snapshot",
                               backup->group);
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
    uint64_t now = rk_loop_now(loop);
    if (!backup->capture.is_started) {
        backup->capture = (struct rk_backup_capture){.is_started = true, .moved_ms = now};
        loop->has_more = true;
    }
    /* A pause of the reader does not count toward the time limits. */
    if (backup->has_given) {
        backup->paused_ms += now - backup->read_ms;
        backup->moved_ms = now;
    }
    backup->read_ms = now;
    size_t size_before = out->size;
    if (backup->status != RK_OK)
        status = rk_storage_fail(&why, backup->status, "%s", backup->why);
    if (rk_node_is_removed(files->node) || rk_node_misplaced(files->node) != NULL ||
        loop->is_dead)
        status = rk_storage_fail(&why, RK_EUNAVAILABLE,
                                 "the node is no longer serving; use another node");
    while (status == RK_OK && !*is_done && out->size < size)
        status = step(files, out, is_done, &why);
    if (size > size_before) backup->has_given = out->size > size_before;
    if (status == RK_OK || status == RK_EBUSY) return RK_OK;
    (void)snprintf(error, 256, "%.255s", why.message);
    return status;
}
