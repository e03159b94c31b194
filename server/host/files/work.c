#include "host/files/files_internal.h"

/* What would hold the loop up is done elsewhere: file work of snapshots, and what takes as
 * long as a state is large. The host hands a job out and gets its end; of each lane at most
 * one job is under way. */

/* --- on whatever thread -------------------------------------------------------------- */

static enum rk_status read_run(struct rk_host_work *work)
{
    enum rk_status status = RK_OK;
    size_t got = 0;
    if (work->source == NULL)
        status = rk_snapshot_source_open(&work->source, &work->file_size, work->fs,
                                         work->dir, work->id, &work->error);
    if (status != RK_OK) return status;
    uint64_t left = work->file_size > work->offset ? work->file_size - work->offset : 0;
    if (work->size > left) work->size = left;
    if (work->size == 0) return RK_OK;
    uint8_t *bytes = rk_buf_extend(&work->block.bytes, (size_t)work->size);
    if (bytes == NULL) return rk_storage_fail(&work->error, RK_ENOMEM, "out of memory");
    status = rk_snapshot_source_read(work->source, &got, work->offset, bytes,
                                     (size_t)work->size);
    if (status == RK_OK && got != work->size) status = RK_ECORRUPT;
    if (status != RK_OK)
        rk_storage_fail(&work->error, status, "group %u: cannot read the snapshot",
                        work->id.group);
    return status;
}

static enum rk_status store_run(struct rk_host_work *work)
{
    enum rk_status status = RK_OK;
    if (work->sink == NULL)
        status =
            rk_snapshot_sink_open(&work->sink, work->fs, work->dir, work->id, &work->error);
    if (status == RK_OK && work->block.bytes.size > 0)
        status = rk_snapshot_sink_write(work->sink, work->offset,
                                        rk_buf_slice(&work->block.bytes), &work->error);
    if (status == RK_OK) work->file_size = rk_snapshot_sink_offset(work->sink);
    return status;
}

static void close_run(struct rk_host_work *work)
{
    rk_snapshot_source_free(work->source);
    rk_snapshot_sink_free(work->sink);
    work->source = NULL;
    work->sink = NULL;
}

static enum rk_status received_run(struct rk_host_work *work)
{
    enum rk_status status = rk_snapshot_sink_finish(work->sink, &work->error);
    work->sink = NULL;
    if (status != RK_OK) return status;
    /* The size of the file says little: a lock takes many times its record. */
    work->is_survey = work->room_bytes != UINT64_MAX;
    if (work->is_survey) {
        status =
            rk_files_survey(&work->survey, work->fs, work->dir, work->id, &work->error);
        if (status != RK_OK || work->survey.most_size > work->room_bytes) return status;
        work->is_survey = false;
    }
    return rk_files_load(work->fs, work->dir, work->id, work->machine_version,
                         &work->machine, &work->error);
}

static enum rk_status finish_run(struct rk_host_work *work)
{
    enum rk_status status = rk_snapshot_file_finish(work->taken, &work->error);
    work->taken = NULL;
    return status;
}

static enum rk_status clean_run(struct rk_host_work *work)
{
    const struct rk_snapshot_clean clean = {.keep = work->id,
                                            .keep_newer = work->keep_newer};
    return rk_snapshot_clean(work->fs, work->dir, &clean);
}

static enum rk_status verify_run(struct rk_host_work *work)
{
    struct rk_snapshot_summary summary;
    return rk_snapshot_verify(work->fs, work->dir, work->id, &summary, &work->error);
}

void rk_host_work_run(struct rk_host_work *work)
{
    work->status = RK_OK;
    switch (work->kind) {
    case RK_WORK_CREATE:
        work->status = rk_snapshot_file_create(&work->taken, work->fs, work->dir, work->id,
                                               &work->error);
        break;
    case RK_WORK_WRITE:
        work->status = rk_snapshot_file_write(work->taken, &work->block, &work->error);
        break;
    case RK_WORK_FINISH: work->status = finish_run(work); break;
    case RK_WORK_ABORT:
        rk_snapshot_file_abort(work->taken);
        work->taken = NULL;
        break;
    case RK_WORK_READ: work->status = read_run(work); break;
    case RK_WORK_STORE: work->status = store_run(work); break;
    case RK_WORK_CLOSE: close_run(work); break;
    case RK_WORK_RECEIVED: work->status = received_run(work); break;
    case RK_WORK_CLEAN: work->status = clean_run(work); break;
    case RK_WORK_FREE:
        rk_machine_free(work->machine);
        work->machine = NULL;
        break;
    case RK_WORK_VERIFY: work->status = verify_run(work); break;
    case RK_WORK_RESTORE:
        work->status = rk_files_restore_convert(work->restore, &work->error);
        break;
    case RK_WORK_FORGET:
        work->status = rk_files_restore_forget(work->restore, work->fs, &work->error);
        break;
    case RK_WORK_LOCKS: rk_lock_load_run(&work->locks); break;
    case RK_WORK_BACKLOG: rk_backlog_job_run(work->job); break;
    case RK_WORK_NONE: break;
    }
}

bool rk_host_work_has_time(const struct rk_host_work *work)
{
    return work->kind == RK_WORK_WRITE && !work->is_urgent;
}

uint32_t rk_host_work_lane(const struct rk_host_work *work)
{
    return (uint32_t)work->lane;
}

/* --- handing out --------------------------------------------------------------------- */

void rk_files_work_init(struct rk_files *files)
{
    for (int lane = 0; lane < RK_HOST_LANES; lane++) {
        files->works[lane].lane = (enum rk_work_lane)lane;
        rk_buf_init(&files->works[lane].block.bytes);
        rk_lock_load_init(&files->works[lane].locks);
    }
}

struct rk_host_work *rk_files_work_idle(struct rk_files *files, enum rk_work_lane lane)
{
    return files->works[lane].is_busy ? NULL : &files->works[lane];
}

void rk_files_work_start(struct rk_files *files, struct rk_host_work *work,
                         enum rk_work_kind kind)
{
    struct rk_loop *loop = files->loop;
    RK_ASSERT(!work->is_busy);
    work->is_busy = true;
    work->kind = kind;
    work->fs = files->fs;
    work->dir = files->snapshot_dir;
    work->machine_version = loop->machine_version;
    if (work->lane == RK_LANE_TAKING) loop->snapshot_write_ms = rk_loop_now(loop);
    if (loop->io.work != NULL) {
        loop->io.work(loop->io.context, work);
        return;
    }
    rk_host_work_run(work);
    rk_files_work_done(files, work);
}

void rk_files_backlog_run(struct rk_files *files)
{
    struct rk_backlog *backlog = files->loop->backlog;
    for (int lane = 0; lane < RK_BACKLOG_LANES; lane++) {
        struct rk_host_work *work = &files->works[RK_LANE_BACKLOG + lane];
        if (work->is_busy) continue;
        work->job = rk_backlog_job_next(backlog, (enum rk_backlog_lane)lane);
        if (work->job != NULL) rk_files_work_start(files, work, RK_WORK_BACKLOG);
    }
}

void rk_files_lock_load_run(struct rk_files *files)
{
    struct rk_host_work *work = rk_files_work_idle(files, RK_LANE_LONG);
    if (work != NULL && rk_shard_lock_load_take(files->shard, &work->locks))
        rk_files_work_start(files, work, RK_WORK_LOCKS);
}

/* --- files on their way -------------------------------------------------------------- */

void rk_files_file_start(struct rk_files *files, struct rk_host_file *file,
                         enum rk_work_kind kind)
{
    struct rk_host_work *work = &files->works[RK_LANE_TRANSFER];
    RK_ASSERT(!file->is_busy && work->source == NULL && work->sink == NULL);
    file->is_busy = true;
    work->file = file;
    work->use = file->use;
    work->source = file->source;
    work->sink = file->sink;
    file->source = NULL;
    file->sink = NULL;
    rk_files_work_start(files, work, kind);
}

void rk_files_file_end(struct rk_host_file *file)
{
    file->use++;
    file->is_stale = file->source != NULL || file->sink != NULL;
}

void rk_files_file_close(struct rk_host_file *file)
{
    rk_snapshot_source_free(file->source);
    rk_snapshot_sink_free(file->sink);
    file->source = NULL;
    file->sink = NULL;
}

static void transferred(struct rk_files *files, struct rk_host_work *work,
                        enum rk_work_kind kind)
{
    struct rk_host_file *file = work->file;
    file->is_busy = false;
    file->source = work->source;
    file->sink = work->sink;
    work->source = NULL;
    work->sink = NULL;
    bool is_open = file->source != NULL || file->sink != NULL;
    file->is_stale = is_open && work->use != file->use;
    if (kind == RK_WORK_CLOSE || work->use != file->use) return;
    switch (work->transfer) {
    case RK_TRANSFER_SEND: rk_files_chunk_read(&files->groups[work->id.group], work); break;
    case RK_TRANSFER_RECEIVE:
        rk_files_chunk_stored(&files->groups[work->id.group], work);
        break;
    case RK_TRANSFER_BACKUP: rk_files_piece_read(files, work); break;
    }
}

/* --- their ends ---------------------------------------------------------------------- */

static void long_done(struct rk_files *files, struct rk_host_work *work,
                      enum rk_work_kind kind)
{
    struct rk_loop *loop = files->loop;
    switch (kind) {
    case RK_WORK_VERIFY: rk_files_verified(files, work); break;
    case RK_WORK_RESTORE:
        rk_node_restored(files->node, work->status, work->error.message);
        break;
    case RK_WORK_LOCKS: rk_shard_lock_load_done(files->shard, &work->locks); break;
    case RK_WORK_RECEIVED: rk_files_received(&files->groups[work->id.group], work); break;
    case RK_WORK_CLEAN:
        if (work->status != RK_OK)
            rk_loop_log(loop, RK_LOG_WARN, "group %u: cannot remove old snapshots: %s",
                        work->id.group, rk_storage_reason(work->status));
        break;
    case RK_WORK_FORGET:
        if (work->status != RK_OK)
            rk_loop_log(loop, RK_LOG_WARN, "%s", work->error.message);
        break;
    default: break;
    }
}

void rk_files_work_done(struct rk_files *files, struct rk_host_work *work)
{
    struct rk_loop *loop = files->loop;
    enum rk_work_kind kind = work->kind;
    RK_ASSERT(work->is_busy);
    work->is_busy = false;
    work->kind = RK_WORK_NONE;
    loop->has_more = true;
    if (work->lane == RK_LANE_TAKING) loop->snapshot_write_ms = 0;
    switch (loop->is_dead ? -1 : (int)work->lane) {
    case RK_LANE_TAKING: rk_files_taken(files, kind); break;
    case RK_LANE_TRANSFER: transferred(files, work, kind); break;
    case RK_LANE_LONG: long_done(files, work, kind); break;
    case -1: break;
    default: rk_backlog_job_done(loop->backlog, work->job); break;
    }
    /* Of the transfer lane the bytes were taken, or are of no use any more. */
    if (!work->is_busy) rk_buf_fini(&work->block.bytes);
}

void rk_files_work_close(struct rk_files *files)
{
    for (int lane = 0; lane < RK_HOST_LANES; lane++) {
        struct rk_host_work *work = &files->works[lane];
        rk_snapshot_file_abort(work->taken);
        rk_snapshot_source_free(work->source);
        rk_snapshot_sink_free(work->sink);
        rk_machine_free(work->machine);
        rk_lock_load_clear(&work->locks);
        rk_buf_fini(&work->survey.segments);
        rk_buf_fini(&work->block.bytes);
    }
}
