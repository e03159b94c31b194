#include "host/driver/host_internal.h"

#include "base/mutant.h"
#include "host/node/duplicate.h"
#include "storage/wal/wal_release.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    PASSES = 8,        /* over all groups in one flush */
    START_DIVISOR = 4, /* of a log segment: the free space that a starting node wants */
    SLOW_SYNC_MS = 20,
    SLOW_BYTES_PER_MS = 32 << 10,
};

static bool set_text(char *out, size_t size, const char *text)
{
    int length = snprintf(out, size, "%s", text == NULL ? "" : text);
    return length >= 0 && (size_t)length < size;
}

static enum rk_status fail(char *error, enum rk_status status, const char *text)
{
    if (error != NULL) snprintf(error, 256, "%.255s", text);
    return status;
}

/* --- opening ------------------------------------------------------------------------- */

static enum rk_status options_take(struct rk_loop *loop,
                                   const struct rk_host_options *options, char *error)
{
    if (options->name == NULL || options->name[0] == '\0' ||
        !set_text(loop->name, sizeof(loop->name), options->name))
        return fail(error, RK_EINVAL, "name: must be 1 to 64 bytes long");
    if (options->cluster != NULL && strlen(options->cluster) > RK_HOST_NAME_MAX)
        return fail(error, RK_EINVAL, "cluster: must be at most 64 bytes long");
    loop->group_count = options->group_count == 0 ? 9 : options->group_count;
    if (loop->group_count > RK_HOST_GROUPS_MAX)
        return fail(error, RK_EINVAL, "groups: must be at most 64");
    loop->election_timeout_ms =
        options->election_timeout_ms == 0 ? 1000 : options->election_timeout_ms;
    loop->heartbeat_ms = options->heartbeat_ms == 0 ? 100 : options->heartbeat_ms;
    if (loop->heartbeat_ms * 2 > loop->election_timeout_ms)
        return fail(error, RK_EINVAL,
                    "election-timeout-ms must be at least twice heartbeat-ms");
    loop->tick_ms = loop->heartbeat_ms < 4 ? 1 : loop->heartbeat_ms / 4;
    loop->calls_step = options->calls_step != 0 ? options->calls_step : RK_HOST_CALLS_STEP;
    loop->fence_floor = options->fence_floor;
    loop->machine_version =
        options->machine_version != 0 ? options->machine_version : RK_MACHINE_VERSION;
    return RK_OK;
}

/* The log comes to be when the folder's own name is durable, and not before: it may have
 * been made by a process that ended before it knew. */
static enum rk_status data_name_sync(struct rk_host *host, const char *data)
{
    char path[RK_FS_PATH_MAX];
    struct rk_file *file = NULL;
    enum rk_status status = rk_fs_join(path, host->wal_dir, "id");
    if (status != RK_OK) return status;
    if (host->fs->open(host->fs, &file, path, 0) != RK_ENOENT) {
        host->fs->close(file);
        return RK_OK;
    }
    return rk_fs_sync_name(host->fs, data);
}

static enum rk_status folders_make(struct rk_host *host, const char *data, char *error)
{
    char path[RK_FS_PATH_MAX];
    enum rk_status status = rk_fs_make_dir(host->fs, data);
    if (status == RK_ENOENT)
        return fail(error, status,
                    "data: the parent directory does not exist; create it first");
    if (status != RK_OK)
        return fail(
            error, status,
            "data: cannot create the directory; check the path and its permissions");
    if (rk_fs_join(path, data, "lock") != RK_OK ||
        rk_fs_join(host->wal_dir, data, "wal") != RK_OK ||
        rk_fs_join(host->snapshot_dir, data, "snap") != RK_OK)
        return fail(error, RK_ERANGE, "data: the directory path is too long");
    status = host->fs->lock(host->fs, &host->lock, path);
    if (status == RK_EBUSY)
        return fail(error, status,
                    "data: the directory is in use by another process; give each node its "
                    "own directory");
    if (rk_fs_is_read_only(status))
        return fail(
            error, status,
            "data: the directory is not writable, because it is on a read-only file "
            "system; check its mount options and the kernel log");
    if (status == RK_EDENIED)
        return fail(error, status,
                    "data: the directory is not writable; check its owner, permissions and "
                    "mount options");
    if (status != RK_OK)
        return fail(error, status,
                    "data: cannot lock the directory; check that the path is a directory, "
                    "not a file, and that its disk has free space and no I/O errors");
    status = rk_fs_make_dir(host->fs, host->snapshot_dir);
    if (status != RK_OK)
        return fail(error, status, "data: cannot create the snapshot directory");
    status = data_name_sync(host, data);
    if (status != RK_OK) return fail(error, status, "data: cannot sync the directory");
    return RK_OK;
}

/* A new folder's disk id is durable before anything is said to anyone. */
static enum rk_status disk_mint(struct rk_host *host, struct rk_storage_error *why)
{
    struct rk_loop *loop = &host->loop;
    rk_node_disk_mint(host->node);
    rk_buf_reset(&loop->scratch);
    rk_node_identity_encode(host->node, &loop->scratch);
    enum rk_status status = rk_buf_check(&loop->scratch);
    if (status == RK_OK)
        status = rk_wal_batch_node(loop->filling, rk_buf_slice(&loop->scratch));
    if (status == RK_OK) status = rk_wal_write(host->wal, loop->filling, why);
    rk_wal_batch_reset(loop->filling);
    return status;
}

static enum rk_status groups_recover(struct rk_host *host, struct rk_wal_recovered *found,
                                     struct rk_storage_error *why)
{
    rk_files_memory_warn(host->files, found);
    for (uint32_t id = 0; id <= host->loop.group_count; id++) {
        struct rk_wal_group *group = &found->groups[id];
        enum rk_status status =
            rk_files_open(host->files, id, group->is_present ? group : NULL, why);
        if (status == RK_ENOMEM) {
            rk_files_memory_explain(host->files, found, why);
            host->has_memory_advice = true;
        }
        if (status != RK_OK) return status;
    }
    enum rk_status status = rk_node_begin(host->node, false);
    return status == RK_OK ? rk_witness_start(host->node, found, why) : status;
}

/* Consumes and purges free space only through a snapshot. On a full disk, the node makes
 * space for that and for its log from what it can do without. */
static enum rk_status space_make(struct rk_host *host, uint64_t segment_size,
                                 struct rk_storage_error *why)
{
    struct rk_fs_space before, after;
    uint64_t wanted = segment_size / START_DIVISOR, log_room = 0;
    if (host->fs->space(host->fs, &before, host->wal_dir) != RK_OK ||
        before.free_bytes >= wanted)
        return RK_OK;
    enum rk_status status = rk_wal_release(host->wal, &log_room, why);
    if (status != RK_OK || host->fs->space(host->fs, &after, host->wal_dir) != RK_OK)
        return status;
    uint64_t room = after.free_bytes + log_room;
    room += rk_backlog_release(host->loop.backlog, room < wanted ? wanted - room : 0);
    rk_loop_log(
        &host->loop, RK_LOG_WARN,
        "the disk is full; the node starts with %" PRIu64
        " bytes for its log and snapshots; free space, or purge or consume messages",
        room);
    return RK_OK;
}

static enum rk_status recover(struct rk_host *host, const struct rk_host_options *options,
                              struct rk_storage_error *why)
{
    struct rk_loop *loop = &host->loop;
    struct rk_beginning beginning = {0};
    struct rk_wal_options wal_options;
    rk_wal_options_init(&wal_options);
    wal_options.notes_newest = options->notes_newest;
    wal_options.accepts_lost_end = true;
    if (options->segment_bytes != 0)
        wal_options.segment_first = wal_options.segment_later = options->segment_bytes;
    do
        wal_options.id = rk_random_next(&loop->random);
    while (wal_options.id == 0);
    struct rk_wal_recovered *found = rk_calloc(1, sizeof(*found));
    if (found == NULL) return RK_ENOMEM;
    enum rk_status status =
        rk_wal_open(&host->wal, host->fs, host->wal_dir, &wal_options, found, why);
    if (status != RK_OK) {
        rk_free(found);
        return status;
    }
    /* The seed may be the same at every start: what must differ between two lives of a node
     * (names of clients, numbers of reads) also depends on how far the log got. */
    rk_random_init(&loop->random, rk_hash_mix(rk_hash_mix(options->seed, found->id),
                                              found->last_sequence));
    loop->boot_id = rk_random_next(&loop->random);
    loop->read_request = rk_random_next(&loop->random) >> 16 << 8;
    if (found->node.size != 0)
        status = rk_node_identity_load(host->node, rk_buf_slice(&found->node), why);
    else
        status = disk_mint(host, why);
    if (status == RK_OK)
        status = rk_files_restore_open(host->files, options->data, &beginning, why);
    if (status == RK_OK && beginning.digest != 0)
        rk_node_beginning_is(host->node, &beginning);
    if (status == RK_OK && loop->number != 0) status = groups_recover(host, found, why);
    if (status == RK_OK && loop->number != 0)
        status = space_make(host, wal_options.segment_first, why);
    rk_wal_recovered_fini(found);
    rk_free(found);
    return status;
}

static enum rk_status rooms_make(struct rk_host *host,
                                 const struct rk_host_options *options)
{
    struct rk_shard_outside of_shard = rk_host_shard_outside;
    struct rk_node_outside of_node = rk_host_node_outside;
    of_shard.context = of_node.context = host;
    const struct rk_shard_options shard = {.outside = &of_shard,
                                           .uncommitted_bytes = options->uncommitted_bytes,
                                           .memory_bytes = options->bounds[RK_ROOM_MEMORY],
                                           .hot_bytes = options->hot_bytes,
                                           .spill_bytes = options->spill_bytes,
                                           .slack_bytes = options->backlog_slack_bytes,
                                           .has_store = options->has_store,
                                           .store_hold_ms = options->store_hold_ms};
    enum rk_status status = rk_shard_new(&host->shard, &host->loop, &shard);
    if (status == RK_OK)
        status = rk_node_new(&host->node, &host->loop, host->shard, &of_node);
    return status;
}

enum rk_status rk_host_open(struct rk_host **out, const struct rk_host_options *options,
                            const struct rk_host_io *io, char *error)
{
    struct rk_storage_error why = {"cannot open the data directory"};
    RK_ASSERT(options->struct_size == sizeof(*options) && options->fs != NULL);
    struct rk_host *host = rk_calloc(1, sizeof(*host));
    if (host == NULL) return fail(error, RK_ENOMEM, "out of memory");
    rk_loop_init(&host->loop, io, options->seed);
    rk_wal_batch_init(&host->batches[0]);
    rk_wal_batch_init(&host->batches[1]);
    host->loop.filling = &host->batches[0];
    host->loop.fs = host->fs = options->fs;
    host->loop.wal_dir = host->wal_dir;

    enum rk_status status = options_take(&host->loop, options, error);
    if (status == RK_OK) status = rooms_make(host, options);
    if (status == RK_OK) {
        status = rk_node_members_of_options(host->node, options);
        if (status != RK_OK && status != RK_ENOMEM)
            fail(error, status, "peers: the list is invalid or does not include this node");
    }
    if (status == RK_OK) status = folders_make(host, options->data, error);
    if (status == RK_OK)
        status = rk_files_new(&host->files, &host->loop, host->shard, host->node, options,
                              host->snapshot_dir);
    if (status == RK_OK) {
        status = rk_duplicate_check_start(&host->loop, &why);
        if (status == RK_OK)
            status = rk_backlog_new(&host->loop.backlog, &host->loop, options, &why);
        if (status == RK_OK) status = recover(host, options, &why);
        if (status != RK_OK) fail(error, status, why.message);
    }
    if (status != RK_OK) {
        if (status == RK_ENOMEM && !host->has_memory_advice)
            fail(error, status, "out of memory");
        rk_host_close(host);
        return status;
    }
    *out = host;
    return RK_OK;
}

void rk_host_close(struct rk_host *host)
{
    if (host == NULL) return;
    rk_files_free(host->files);
    rk_node_free(host->node);
    rk_shard_free(host->shard);
    rk_backlog_free(host->loop.backlog);
    rk_wal_batch_fini(&host->batches[0]);
    rk_wal_batch_fini(&host->batches[1]);
    rk_wal_free(host->wal);
    if (host->lock != NULL) host->fs->close(host->lock);
    rk_loop_fini(&host->loop);
    rk_free(host);
}

const uint64_t *rk_host_applying(const struct rk_host *host)
{
    return &host->loop.applying;
}

/* --- time ---------------------------------------------------------------------------- */

static uint64_t work_count(const struct rk_loop *loop)
{
    return loop->metrics.calls + loop->metrics.batches;
}

/* A node that has had no request and no log write for a heartbeat interval skips the ticks
 * before the next heartbeat. It gets them all at once when it wakes. That hides short
 * stalls, so a node with symptoms takes every tick. */
static uint64_t rest_ms(const struct rk_host *host)
{
    const struct rk_loop *loop = &host->loop;
    bool can_rest = work_count(loop) == host->earlier_work_count && loop->is_running &&
                    rk_wal_batch_is_empty(loop->filling) &&
                    !rk_node_has_symptoms(host->node) &&
                    rk_shard_can_rest(host->shard, loop->heartbeat_ms / loop->tick_ms);
    return can_rest ? rk_excess(host->beat_ms, host->ticked_ms + loop->tick_ms) : 0;
}

/* Work of each heartbeat, and of each second. */
static void beat(struct rk_host *host)
{
    const struct rk_loop *loop = &host->loop;
    uint64_t now = rk_loop_now(loop);
    if (now < host->beat_ms) return;
    host->beat_ms = host->ticked_ms + loop->heartbeat_ms / loop->tick_ms * loop->tick_ms;
    host->earlier_work_count = host->beat_work_count;
    host->beat_work_count = work_count(loop);
    rk_files_restore_log(host->files);
    bool takes_part = loop->is_running && !rk_node_is_removed(host->node);
    if (takes_part) {
        rk_files_beat(host->files);
        rk_shard_beat(host->shard);
    }
    rk_node_beat(host->node);
    if (!takes_part || now < host->second_ms) return;
    host->second_ms = now + 1000;
    rk_node_second(host->node);
}

static void begin_time(struct rk_host *host, struct rk_host_time now)
{
    struct rk_loop *loop = &host->loop;
    loop->has_time = true;
    loop->now = now;
    loop->started_ms = now.boot_ms;
    host->ticked_ms = now.boot_ms;
    /* Two lives of a node must not number their reads or name their clients alike, also
     * with equal seeds and when the disk lost all that the first one wrote. */
    uint64_t moment = rk_hash_mix(now.boot_ms, now.wall_ms);
    loop->read_request ^= moment << 32;
    loop->boot_id = rk_hash_mix(loop->boot_id, moment);
    rk_shard_start(host->shard);
}

void rk_host_tick(struct rk_host *host, struct rk_host_time now)
{
    struct rk_loop *loop = &host->loop;
    if (loop->is_dead) return;
    if (!loop->has_time) begin_time(host, now);
    RK_ASSERT(now.boot_ms >= loop->now.boot_ms);
    uint64_t passed_ms = now.boot_ms - loop->now.boot_ms;
    loop->now = now;
    rk_shard_clock_advanced(host->shard, passed_ms);
    uint64_t ticks = (now.boot_ms - host->ticked_ms) / loop->tick_ms;
    if (ticks > 0) {
        host->ticked_ms += ticks * loop->tick_ms;
        /* After a pause of the whole process a follower first hears what came meanwhile. */
        if (ticks > 8) ticks = 8;
        if (loop->is_running)
            rk_shard_tick(host->shard, rk_node_is_removed(host->node) ? 0 : ticks,
                          now.boot_ms >= host->beat_ms);
        if (!rk_wal_batch_is_empty(loop->filling)) loop->is_urgent = true;
    }
    beat(host);
    rk_shard_timers(host->shard);
}

uint64_t rk_host_next_tick(const struct rk_host *host)
{
    const struct rk_loop *loop = &host->loop;
    if (loop->is_dead) return UINT64_MAX;
    if (!loop->has_time || loop->has_more) return rk_loop_now(loop);
    uint64_t next =
        loop->is_running ? host->ticked_ms + loop->tick_ms + loop->rest_ms : host->beat_ms;
    uint64_t due = rk_shard_due_ms(host->shard);
    if (due < next) next = due;
    due = rk_node_due_ms(host->node);
    return due < next ? due : next;
}

/* --- the log ------------------------------------------------------------------------- */

/* The identity is durable: the node begins to take part. */
static void begin(struct rk_host *host, bool is_restored)
{
    struct rk_loop *loop = &host->loop;
    for (uint32_t id = 0; id <= loop->group_count; id++) {
        struct rk_storage_error why = {"out of memory"};
        enum rk_status status = is_restored ? rk_files_restored_open(host->files, id, &why)
                                            : rk_files_open(host->files, id, NULL, &why);
        if (status != RK_OK) {
            rk_loop_fatal(loop, status, "cannot open group %u: %s", id, why.message);
            return;
        }
    }
    if (is_restored) rk_files_restore_done(host->files);
    enum rk_status status = rk_node_begin(host->node, true);
    if (status != RK_OK) rk_loop_fatal(loop, status, "cannot build the slot map");
}

void rk_host_written(struct rk_host *host, enum rk_status status)
{
    struct rk_loop *loop = &host->loop;
    struct rk_wal_batch *batch = loop->writing;
    RK_ASSERT(batch != NULL);
    if (loop->is_dead) return;
    if (status != RK_OK && !RK_MUTANT(write_error_ignored)) {
        rk_loop_fatal(loop, status, "cannot write the log: %s", rk_status_text(status));
        return;
    }
    loop->last_write_ms = rk_loop_now(loop) - loop->writing_ms;
    loop->metrics.batches++;
    loop->metrics.log_bytes += batch->result.written_bytes;
    loop->metrics.log_space = batch->result.space.file_bytes;
    loop->metrics.log_limit = batch->result.space.limit_bytes;
    loop->is_log_over = batch->result.space.is_over;
    rk_witness_written(host->node, batch);
    rk_shard_written(host->shard);
    if (loop->is_dead) return;
    if (loop->is_running && batch->result.space.is_over &&
        batch->result.space.group <= loop->group_count)
        rk_files_log_is_over(host->files, batch->result.space.group,
                             batch->result.space.index);
    rk_wal_batch_reset(batch);
    loop->writing = NULL;
    rk_files_written(host->files, batch);
    bool is_restored = rk_node_is_restoring(host->node);
    if (rk_node_written(host->node)) begin(host, is_restored);
}

static void batch_hand_over(struct rk_host *host)
{
    struct rk_loop *loop = &host->loop;
    if (loop->writing != NULL || !loop->is_urgent || rk_wal_batch_is_empty(loop->filling))
        return;
    RK_ASSERT(!loop->is_dead); /* rule 19: nothing is written after a failure */
    loop->writing = loop->filling;
    loop->filling =
        loop->writing == &host->batches[0] ? &host->batches[1] : &host->batches[0];
    loop->is_urgent = false;
    loop->writing->live_bytes =
        rk_files_log_basis(host->files, rk_shard_bytes(host->shard));
    rk_shard_writing(host->shard);
    rk_node_writing(host->node);
    rk_witness_writing(host->node, loop->writing);
    loop->writing_ms = rk_loop_now(loop);
    loop->writing_bytes = rk_wal_batch_size(loop->writing);
    loop->io.write(loop->io.context, host->wal, loop->writing);
}

/* --- the end of a turn --------------------------------------------------------------- */

void rk_host_process(struct rk_host *host)
{
    struct rk_loop *loop = &host->loop;
    if (loop->is_dead || !loop->has_time) return;
    bool has_more = false;
    if (loop->is_running) {
        has_more = true;
        /* What came in this turn may have been so large that what follows of it is for the
         * next one; but not twice in a row, whatever comes then. */
        host->was_sated = !host->was_sated && rk_loop_is_sated(loop);
        if (!host->was_sated) loop->flush_size = 0;
        (void)rk_backlog_take_news(loop->backlog); /* this iteration sees them */
        rk_host_disk_level_update(host);
        rk_files_pace(host->files);
        rk_node_review(host->node);
        rk_node_readiness_check(host->node);
        int passes = rk_shard_priority_pass(host->shard) ? 1 : PASSES;
        for (int i = 0; i < passes && has_more && !rk_loop_is_sated(loop); i++)
            has_more = rk_shard_pass(host->shard);
        if (!loop->is_dead) rk_files_run(host->files);
        if (!loop->is_dead) rk_node_readiness_check(host->node);
        if (!loop->is_dead) rk_node_containment_check(host->node);
        has_more |= rk_backlog_take_news(loop->backlog);
        loop->flush_size = 0;
    }
    if (loop->is_dead) return;
    rk_shard_end_turn(host->shard);
    loop->has_more = has_more;
}

void rk_host_emit(struct rk_host *host)
{
    struct rk_loop *loop = &host->loop;
    if (loop->is_dead || !loop->has_time) return;
    batch_hand_over(host);
    rk_node_frames_send(host->node);
    loop->has_more |= rk_node_has_review(host->node) ||
                      (loop->is_running && rk_files_have_more(host->files));
    loop->metrics.calls_waiting = rk_shard_call_count(host->shard);
    loop->rest_ms = rest_ms(host);
    rk_arena_reset(&loop->arena);
    rk_arena_reset(&loop->replies);
}

void rk_host_flush(struct rk_host *host)
{
    rk_host_process(host);
    rk_host_emit(host);
}

void rk_host_expedite(struct rk_host *host)
{
    rk_loop_expedite(&host->loop);
}

/* A lock waits for the batch in flight and then for its own, so both must stay small. A
 * disk that is very slow holds nothing up, because a majority can commit without it. */
static bool is_batch_full(const struct rk_loop *loop)
{
    return loop->writing != NULL &&
           rk_wal_batch_size(loop->filling) >= RK_HOST_EXPEDITE_BATCH_SIZE &&
           rk_loop_now(loop) - loop->writing_ms <
               SLOW_SYNC_MS + loop->writing_bytes / SLOW_BYTES_PER_MS;
}

enum rk_host_intake rk_host_intake(const struct rk_host *host)
{
    const struct rk_loop *loop = &host->loop;
    if (!rk_loop_is_expediting(loop) || !loop->is_running) return RK_INTAKE_ALL;
    if (is_batch_full(loop)) return RK_INTAKE_BLOCKED;
    return loop->has_more || rk_shard_has_priority_work(host->shard) ? RK_INTAKE_BUSY
                                                                     : RK_INTAKE_SOME;
}

void rk_host_stop(struct rk_host *host)
{
    if (rk_node_is_stopping(host->node)) return;
    host->stop_ms = rk_loop_now(&host->loop);
    rk_node_stop(host->node);
}

bool rk_host_is_idle(const struct rk_host *host)
{
    const struct rk_loop *loop = &host->loop;
    if (!loop->is_running || loop->is_dead || rk_node_is_removed(host->node)) return true;
    if (rk_node_is_stopping(host->node) && rk_loop_now(loop) - host->stop_ms >= 2000)
        return true;
    for (uint32_t id = 0; id <= loop->group_count; id++)
        if (rk_group_is_leader(rk_shard_group(host->shard, id))) return false;
    return true;
}
