#include "host/files/files_internal.h"

#include "base/mutant.h"
#include "raft/wire.h"

#include <inttypes.h>

/* Snapshots of groups, one a node at a time: records are taken from the machine in slices
 * between turns, written as blocks, made durable, marked in the log; then the log before
 * them goes. */

enum {
    SLICE_DISCARDS = 256, /* records freed at once, of a snapshot that was given up */
    SCRATCH_MAX = 256 << 10,
    SHRINK_MIN = 512 << 10, /* a smaller gain is not worth a snapshot */
    RETRY_MS = 10000,
    REPAIR_RETRY_MS = 3000, /* while the node cannot vote */
    BEGIN_RETRY_MS = 1000,
    INDEX_SHARE = 64,   /* of the memory limit, for the log's index in a shortage */
    SHORT_DIVISOR = 8,  /* of what a snapshot may keep aside, in a shortage */
    SHORT_BLOCKS = 2,   /* that may wait for the disk then */
    BLOCKS_SHARE = 128, /* of the memory limit, for such blocks at other times */
};

/* --- taking -------------------------------------------------------------------------- */

static uint64_t bytes_since_mark(const struct rk_files_group *group)
{
    return rk_group_applied_bytes(group->of) - group->marked_bytes;
}

static void blocks_drop(struct rk_snapshot_taking *taking)
{
    rk_snapshot_encoder_fini(&taking->encoder);
    for (; taking->ready_count > 0; taking->ready_count--) {
        rk_buf_fini(&taking->ready[taking->ready_at]);
        taking->ready_at = (taking->ready_at + 1) % RK_HOST_BLOCKS;
    }
}

/* What it left goes in the turns that follow. */
static void give_up(struct rk_files *files)
{
    struct rk_loop *loop = files->loop;
    struct rk_snapshot_taking *taking = &files->taking;
    blocks_drop(taking);
    taking->state = RK_TAKING_ENDING;
    taking->retry_ms =
        rk_loop_now(loop) + (files->may_recover ? REPAIR_RETRY_MS : RETRY_MS);
}

static void failure_report(struct rk_files *files, const struct rk_files_group *group,
                           enum rk_status status, const char *why)
{
    files->loop->metrics.snapshot_failures++;
    rk_loop_log(files->loop, RK_LOG_ERROR, "group %u: snapshot failed: %s: %s", group->id,
                rk_status_text(status), why);
    if (group == rk_files_backup_wanted(files)) rk_files_backup_notify(files, status, why);
}

static void failed(struct rk_files *files, enum rk_status status, const char *why)
{
    failure_report(files, files->taking.group, status, why);
    give_up(files);
}

static void begin(struct rk_files *files, struct rk_files_group *group,
                  uint64_t force_index)
{
    struct rk_loop *loop = files->loop;
    struct rk_snapshot_taking *taking = &files->taking;
    struct rk_host_work *work = &files->works[RK_LANE_TAKING];
    struct rk_snapshot_header header = {
        .id = {group->id, rk_machine_index(rk_group_machine(group->of)), 0},
        .history = rk_machine_history(rk_group_machine(group->of))};
    if ((header.id.index <= group->mark_index && !rk_files_must_rewrite(group)) ||
        rk_entry_log_term(rk_group_log(group->of), &header.id.term, header.id.index) !=
            RK_OK)
        return;
    enum rk_status status = rk_machine_snapshot_begin(rk_group_machine(group->of));
    if (status == RK_EBUSY) return;
    rk_buf_reset(&loop->scratch);
    rk_raft_conf_state_encode(&loop->scratch, rk_group_conf(group->of));
    header.conf = rk_buf_slice(&loop->scratch);
    if (status == RK_OK) status = rk_buf_check(&loop->scratch);
    if (status == RK_OK) status = rk_snapshot_encoder_init(&taking->encoder, &header);
    if (status != RK_OK) {
        rk_machine_snapshot_end(rk_group_machine(group->of));
        failure_report(files, group, status, "cannot start the snapshot");
        taking->retry_ms = rk_loop_now(loop) + BEGIN_RETRY_MS;
        return;
    }
    rk_backlog_snapshot_begin(loop->backlog, group->id, header.id.index);
    taking->state = RK_TAKING_RECORDS;
    taking->group = group;
    taking->id = header.id;
    taking->conf =
        RK_MUTANT(members_not_in_snapshot) ? group->mark_conf : *rk_group_conf(group->of);
    taking->force_index = force_index;
    taking->is_encoded = false;
    taking->file_size = 0;
    taking->has_machine = true;
    taking->state_bytes = rk_machine_bytes(rk_group_machine(group->of));
    group->next_peak_bytes = taking->state_bytes;
    taking->bytes_before = bytes_since_mark(group);
    taking->entries_before = rk_group_applied_entries(group->of) - group->marked_entries;
    work->id = header.id;
    rk_files_work_start(files, work, RK_WORK_CREATE);
}

static enum rk_status encode_slice(struct rk_files *files)
{
    struct rk_loop *loop = files->loop;
    struct rk_snapshot_taking *taking = &files->taking;
    struct rk_reader in;
    bool is_done = false;
    rk_buf_reset(&loop->scratch);
    enum rk_status status = rk_machine_snapshot_step(
        rk_group_machine(taking->group->of), &loop->scratch, files->slice_bytes, &is_done);
    if (status == RK_OK) status = rk_buf_check(&loop->scratch);
    rk_reader_init(&in, rk_buf_slice(&loop->scratch));
    while (status == RK_OK && rk_reader_left(&in) > 0) {
        struct rk_slice record = rk_read_blob(&in);
        RK_ASSERT(!in.is_failed);
        status = rk_snapshot_encoder_add(&taking->encoder, record);
    }
    if (status == RK_OK && is_done) {
        status = rk_snapshot_encoder_finish(&taking->encoder);
        taking->is_encoded = status == RK_OK;
    }
    if (loop->scratch.capacity > SCRATCH_MAX) {
        rk_buf_fini(&loop->scratch);
        rk_buf_init(&loop->scratch);
    }
    return status;
}

/* Some entries before the mark stay for followers that lag a little: about a quarter of
 * what the log may grow by. */
static uint64_t compact_index(const struct rk_snapshot_taking *taking)
{
    const struct rk_files_group *group = taking->group;
    uint64_t average =
        taking->entries_before == 0 ? 1 : taking->bytes_before / taking->entries_before + 1;
    uint64_t tail = rk_files_log_allowance(group) / 4 / average;
    uint64_t index = taking->id.index > tail ? taking->id.index - tail : 0;
    if (taking->force_index > index) index = taking->force_index;
    return index > taking->id.index ? taking->id.index : index;
}

/* Compacts in the log batch that is being filled. */
static enum rk_status compact(struct rk_files_group *group, uint64_t index)
{
    uint64_t term;
    index = rk_files_held_index(group, index, rk_files_is_log_too_long(group));
    RK_ASSERT(index <= group->mark_index); /* rule 17: a snapshot has what is dropped */
    if (index < rk_entry_log_first(rk_group_log(group->of))) return RK_OK;
    enum rk_status status = rk_entry_log_term(rk_group_log(group->of), &term, index);
    if (status != RK_OK) return status;
    rk_entry_log_compact(rk_group_log(group->of), index);
    return rk_wal_batch_compact(group->loop->filling, group->id, index, term);
}

/* Whether the snapshot's backlog segments are durable. It does not wait for writes that
 * fail, because the snapshot of another group may free the space for them. */
static bool has_segments(struct rk_files *files)
{
    struct rk_snapshot_taking *taking = &files->taking;
    struct rk_backlog *backlog = files->loop->backlog;
    if (rk_backlog_is_durable(backlog, taking->group->id, taking->id.index)) return true;
    if (!rk_backlog_is_failing(backlog)) return false;
    taking->has_machine = false;
    taking->group->must_clean = true; /* its file is complete */
    failed(files, RK_EIO, "cannot write its backlog segments");
    taking->retry_ms = rk_loop_now(files->loop) + BEGIN_RETRY_MS;
    return false;
}

/* A mark stands for entries that the log has: what was applied may still be on its way to
 * a slow disk. */
static void mark(struct rk_files *files)
{
    struct rk_loop *loop = files->loop;
    struct rk_snapshot_taking *taking = &files->taking;
    struct rk_files_group *group = taking->group;
    struct rk_raft_status raft;
    rk_raft_status(rk_group_raft(group->of), &raft);
    if (raft.durable_index < taking->id.index || !has_segments(files)) return;
    rk_files_rewritten(group, RK_OK, "");
    rk_buf_reset(&loop->scratch);
    rk_raft_conf_state_encode(&loop->scratch, &taking->conf);
    rk_terms_extend(&group->terms, rk_group_log(group->of), taking->id.index);
    rk_terms_encode(&loop->scratch, &group->terms);
    enum rk_status status = rk_buf_check(&loop->scratch);
    bool is_new = taking->id.index > group->mark_index; /* else the file was rewritten */
    if (status == RK_OK && is_new)
        status = rk_wal_batch_mark(loop->filling, group->id, taking->id.index,
                                   taking->id.term, rk_buf_slice(&loop->scratch));
    if (status == RK_OK) {
        group->mark_index = taking->id.index;
        group->mark_term = taking->id.term;
        group->mark_conf = taking->conf;
        status = compact(group, compact_index(taking));
    }
    if (status != RK_OK) {
        rk_loop_fatal(loop, status, "group %u: cannot record the snapshot in the log",
                      group->id);
        return;
    }
    group->mark_file_size = taking->file_size;
    group->mark_state_bytes = taking->state_bytes;
    group->peak_bytes = group->next_peak_bytes;
    group->marked_bytes += taking->bytes_before;
    group->marked_entries += taking->entries_before;
    if (is_new) group->clean_batch = loop->filling;
    loop->is_urgent = true;
    loop->metrics.snapshots++;
    taking->state = RK_TAKING_NONE;
    rk_loop_log(loop, RK_LOG_DEBUG, "group %u: saved snapshot at %" PRIu64, group->id,
                taking->id.index);
}

static uint64_t blocks_max(const struct rk_files *files)
{
    uint64_t most = files->is_memory_short ? SHORT_BLOCKS : RK_HOST_BLOCKS;
    uint64_t count = files->memory_bytes / BLOCKS_SHARE / RK_SNAPSHOT_BLOCK_SIZE;
    if (files->memory_bytes == 0 || count >= most) return most;
    return count > 1 ? count : 1;
}

/* Blocks may wait for a disk that is slower than the encoder. One with a large record
 * counts as several. */
static bool has_room(const struct rk_snapshot_taking *taking)
{
    if (taking->state != RK_TAKING_RECORDS || taking->is_encoded) return false;
    size_t count = 0;
    for (uint32_t i = 0; i < taking->ready_count; i++) {
        size_t size = taking->ready[(taking->ready_at + i) % RK_HOST_BLOCKS].size;
        count += size > RK_SNAPSHOT_BLOCK_SIZE ? size / RK_SNAPSHOT_BLOCK_SIZE : 1;
    }
    return count < blocks_max(taking->group->files);
}

/* Where a block ends is decided by the records alone, not by how fast the disk is: nodes
 * that take a snapshot at the same entry have the same file, byte for byte, and one that
 * was sent by halves by one of them can be sent on by another. */
static void block_take(struct rk_snapshot_taking *taking)
{
    struct rk_snapshot_block block;
    if (!taking->is_encoded && !rk_snapshot_encoder_is_full(&taking->encoder)) return;
    RK_ASSERT(taking->ready_count < RK_HOST_BLOCKS);
    rk_snapshot_encoder_take(&taking->encoder, &block);
    taking->file_size += block.bytes.size;
    taking->ready[(taking->ready_at + taking->ready_count++) % RK_HOST_BLOCKS] =
        block.bytes;
}

static void encode_on(struct rk_files *files)
{
    enum rk_status status = encode_slice(files);
    if (status == RK_OK)
        block_take(&files->taking);
    else
        failed(files, status, "cannot encode the records");
}

static uint64_t side_limit(const struct rk_files *files)
{
    return files->is_memory_short ? files->side_bytes / SHORT_DIVISOR : files->side_bytes;
}

/* What is written meanwhile fills the side faster than it empties. */
static bool is_aside_filling(const struct rk_files *files)
{
    struct rk_snapshot_progress progress;
    rk_machine_snapshot_progress(rk_group_machine(files->taking.group->of), &progress);
    return progress.side_bytes > side_limit(files) / 4;
}

static void write_on(struct rk_files *files)
{
    struct rk_snapshot_taking *taking = &files->taking;
    struct rk_host_work *work = rk_files_work_idle(files, RK_LANE_TAKING);
    if (work == NULL || taking->state != RK_TAKING_RECORDS) return;
    if (taking->ready_count > 0) {
        work->block.bytes = taking->ready[taking->ready_at];
        taking->ready_at = (taking->ready_at + 1) % RK_HOST_BLOCKS;
        taking->ready_count--;
        work->is_urgent = is_aside_filling(files);
        rk_files_work_start(files, work, RK_WORK_WRITE);
    } else if (taking->is_encoded) {
        rk_files_work_start(files, work, RK_WORK_FINISH);
    }
}

/* --- slices -------------------------------------------------------------------------- */

/* There is something to do for which no disk has to be waited for. */
static bool has_slice(const struct rk_snapshot_taking *taking)
{
    return has_room(taking) || (taking->state == RK_TAKING_ENDING && taking->has_machine);
}

static void slice(struct rk_files *files)
{
    struct rk_snapshot_taking *taking = &files->taking;
    if (taking->state == RK_TAKING_RECORDS)
        encode_on(files);
    else
        taking->has_machine = !rk_machine_snapshot_discard(
            rk_group_machine(taking->group->of), SLICE_DISCARDS);
}

/* What the side may hold: half of the bound, and of the other half as much as there is of
 * the snapshot. So the writes that change much of a large state slow down to the pace at
 * which it ends, and do not stop before. */
static uint64_t aside_max(const struct rk_files *files,
                          const struct rk_snapshot_progress *progress)
{
    uint64_t half = side_limit(files) / 2;
    if (progress->out_bytes >= progress->all_bytes) return 2 * half;
    return half + (uint64_t)((double)half * (double)progress->out_bytes /
                             (double)progress->all_bytes);
}

static bool is_aside_full(const struct rk_files *files)
{
    const struct rk_snapshot_taking *taking = &files->taking;
    struct rk_snapshot_progress progress;
    if (taking->state != RK_TAKING_RECORDS || taking->is_encoded) return false;
    rk_machine_snapshot_progress(rk_group_machine(taking->group->of), &progress);
    return progress.side_bytes > aside_max(files, &progress);
}

enum rk_host_slices rk_files_slices(const struct rk_files *files)
{
    const struct rk_loop *loop = files->loop;
    const struct rk_snapshot_taking *taking = &files->taking;
    if (loop->is_dead || !has_slice(taking)) return RK_SLICES_NONE;
    if (taking->state != RK_TAKING_RECORDS) return RK_SLICES_MORE;
    return is_aside_filling(files) ? RK_SLICES_URGENT : RK_SLICES_MORE;
}

enum rk_host_slices rk_files_slice(struct rk_files *files)
{
    struct rk_loop *loop = files->loop;
    if (loop->is_dead || !has_slice(&files->taking)) return RK_SLICES_NONE;
    slice(files);
    write_on(files);
    return rk_files_slices(files);
}

void rk_files_pace(struct rk_files *files)
{
    struct rk_loop *loop = files->loop;
    struct rk_snapshot_taking *taking = &files->taking;
    struct rk_files_group *group = is_aside_full(files) ? taking->group : NULL;
    if (taking->held == group) return;
    if (taking->held != NULL)
        rk_raft_hold_apply(rk_group_mutable_raft(taking->held->of), false);
    if (group != NULL) {
        rk_raft_hold_apply(rk_group_mutable_raft(group->of), true);
        loop->metrics.snapshot_holds++;
    }
    taking->held = group;
}

static void take_on(struct rk_files *files)
{
    if (!files->has_slices && has_slice(&files->taking)) slice(files);
    write_on(files);
}

static void end_on(struct rk_files *files)
{
    struct rk_snapshot_taking *taking = &files->taking;
    struct rk_host_work *work = rk_files_work_idle(files, RK_LANE_TAKING);
    if (!files->has_slices && has_slice(taking)) slice(files);
    if (taking->has_machine || work == NULL) return;
    if (work->taken != NULL)
        rk_files_work_start(files, work, RK_WORK_ABORT);
    else
        taking->state = RK_TAKING_NONE;
}

void rk_files_taken(struct rk_files *files, enum rk_work_kind kind)
{
    struct rk_snapshot_taking *taking = &files->taking;
    struct rk_host_work *work = &files->works[RK_LANE_TAKING];
    if (taking->state != RK_TAKING_RECORDS) return;
    if (work->status == RK_OK) rk_files_backup_notify(files, RK_OK, "");
    if (work->status != RK_OK) {
        rk_files_rewritten(taking->group, work->status, work->error.message);
        failed(files, work->status, work->error.message);
    } else if (kind == RK_WORK_FINISH) {
        rk_machine_snapshot_end(rk_group_machine(taking->group->of));
        rk_snapshot_encoder_fini(&taking->encoder);
        taking->state = RK_TAKING_WRITTEN;
        mark(files);
    }
}

/* Its machine is about to go, with all that it kept for it: what was taken is void. */
void rk_files_snapshot_void(struct rk_files *files, const struct rk_files_group *group)
{
    struct rk_snapshot_taking *taking = &files->taking;
    if (taking->state == RK_TAKING_NONE || taking->group != group) return;
    taking->has_machine = false;
    if (taking->state != RK_TAKING_ENDING) give_up(files);
}

/* A group that waits for a backlog page or for a failing disk must not hold up the others.
 */
bool rk_files_may_begin(const struct rk_files_group *group)
{
    return rk_machine_suspended(rk_group_machine(group->of)) == 0 &&
           rk_backlog_may_snapshot(group->loop->backlog, group->id);
}

void rk_files_wish(struct rk_files *files, struct rk_files_group *group, uint64_t index)
{
    if (files->wish == NULL || index > files->wish_index ||
        (files->wish != group && !rk_files_may_begin(files->wish))) {
        files->wish = group;
        files->wish_index = index;
    }
}

/* Writes that add no data are accepted while memory is short, but each of them extends the
 * log's in-memory index. If the index of the entries since the last snapshots exceeds its
 * share, the group with the largest part is compacted. A quarter of its entries stays for
 * followers that lag a little. */
static void index_limit_enforce(struct rk_files *files)
{
    struct rk_files_group *largest = NULL;
    uint64_t largest_bytes = 0, total_bytes = 0;
    if (!files->is_memory_short || files->memory_bytes == 0 || files->wish != NULL) return;
    for (uint32_t id = 0; id <= files->loop->group_count; id++) {
        struct rk_files_group *group = &files->groups[id];
        uint64_t applied = rk_machine_index(rk_group_machine(group->of));
        if (applied <= group->mark_index) continue;
        uint64_t bytes = rk_entry_log_index_bytes(rk_group_log(group->of),
                                                  group->mark_index + 1, applied + 1);
        total_bytes += bytes;
        if (bytes <= largest_bytes) continue;
        largest = group;
        largest_bytes = bytes;
    }
    if (largest == NULL || total_bytes <= files->memory_bytes / INDEX_SHARE) return;
    uint64_t applied = rk_machine_index(rk_group_machine(largest->of));
    rk_files_wish(files, largest, applied - (applied - largest->mark_index) / 4);
}

/* A purge or an expiry writes little to the log, but leaves the snapshot file too large.
 * The new one frees more space than it takes. A low disk needs a smaller gain too, whether
 * the deleted data is in the snapshot or only in the log. */
static bool has_shrunk(const struct rk_files_group *group)
{
    uint64_t bytes = rk_machine_bytes(rk_group_machine(group->of));
    const struct rk_backlog *backlog = group->loop->backlog;
    return group->mark_state_bytes > 2 * bytes + SHRINK_MIN ||
           (rk_backlog_is_disk_low(backlog) && group->loop->metrics.backlog_files == 0 &&
            group->peak_bytes > bytes + bytes / 4 + SHRINK_MIN);
}

static struct rk_files_group *due_by_log(struct rk_files *files)
{
    struct rk_loop *loop = files->loop;
    bool has_waiting = false;
    if (files->looked_at == loop->metrics.applied) return NULL;
    for (uint32_t id = 0; id <= loop->group_count; id++) {
        struct rk_files_group *group = &files->groups[id];
        if (bytes_since_mark(group) <= rk_files_snapshot_threshold(group) &&
            !has_shrunk(group))
            continue;
        if (rk_files_may_begin(group)) return group;
        has_waiting = true;
    }
    if (!has_waiting) files->looked_at = loop->metrics.applied;
    return NULL;
}

static struct rk_files_group *due(struct rk_files *files)
{
    uint32_t id;
    struct rk_files_group *group = due_by_log(files);
    if (group != NULL) return group;
    if (rk_backlog_wants_snapshot(files->loop->backlog, &id)) return &files->groups[id];
    group = rk_files_due_by_replay(files);
    return group != NULL && rk_files_may_begin(group) ? group : NULL;
}

/* A cleanup would remove a snapshot that is being taken. It keeps the file of mark_index,
 * so it must also wait until the WAL durably names that one. */
static bool may_clean(const struct rk_files *files, const struct rk_files_group *group)
{
    return group->must_clean && group->clean_batch == NULL &&
           (files->taking.state == RK_TAKING_NONE || files->taking.group != group);
}

static bool is_cleaning(const struct rk_files *files, const struct rk_files_group *group)
{
    const struct rk_host_work *work = &files->works[RK_LANE_LONG];
    return work->is_busy && work->kind == RK_WORK_CLEAN && work->id.group == group->id;
}

/* What takes long and has time: removing large files, freeing a state that was replaced. */
static bool tidy_begin(struct rk_files *files)
{
    struct rk_loop *loop = files->loop;
    struct rk_host_work *work = rk_files_work_idle(files, RK_LANE_LONG);
    if (work == NULL) return true;
    for (uint32_t id = 0; id <= loop->group_count; id++) {
        struct rk_files_group *group = &files->groups[id];
        if (may_clean(files, group)) {
            group->must_clean = false;
            work->keep_newer = group->receive.is_expected;
            work->id = (struct rk_snapshot_id){id, group->mark_index, group->mark_term};
            rk_files_work_start(files, work, RK_WORK_CLEAN);
            return true;
        }
        if (group->dying != NULL) {
            work->machine = group->dying;
            group->dying = NULL;
            rk_files_work_start(files, work, RK_WORK_FREE);
            return true;
        }
    }
    if (!files->restore.must_forget) return false;
    files->restore.must_forget = false;
    work->restore = &files->restore;
    rk_files_work_start(files, work, RK_WORK_FORGET);
    return true;
}

/* A backup comes first, since it needs only one snapshot of each group and the others may
 * never end. What the log wishes comes before what is due by size. */
static void begin_next(struct rk_files *files)
{
    struct rk_loop *loop = files->loop;
    struct rk_files_group *group = rk_files_backup_wanted(files);
    uint64_t index = 0;
    if (group != NULL && !rk_files_may_begin(group)) group = NULL;
    index_limit_enforce(files);
    bool needs_snapshot =
        files->wish != NULL &&
        (files->wish_index == 0 || files->wish_index > files->wish->mark_index);
    if (group == NULL) group = rk_files_due_by_damage(files);
    if (group == NULL && (!needs_snapshot || rk_files_may_begin(files->wish))) {
        group = files->wish;
        index = group == NULL ? 0 : files->wish_index;
        files->wish = NULL;
        files->wish_index = 0;
    }
    if (group != NULL && index != 0 && index <= group->mark_index) {
        enum rk_status status = compact(group, index);
        if (status != RK_OK)
            rk_loop_fatal(loop, status, "group %u: cannot compact the log", group->id);
        return;
    }
    if (group == NULL) group = due(files);
    if (group != NULL && group->clean_batch == NULL && !group->must_clean &&
        !is_cleaning(files, group))
        begin(files, group, index);
}

void rk_files_snapshots_run(struct rk_files *files)
{
    struct rk_loop *loop = files->loop;
    struct rk_snapshot_taking *taking = &files->taking;
    bool has_begun = tidy_begin(files);
    switch (taking->state) {
    case RK_TAKING_RECORDS: take_on(files); break;
    case RK_TAKING_WRITTEN: mark(files); break;
    case RK_TAKING_ENDING: end_on(files); break;
    case RK_TAKING_NONE:
        if (!has_begun) (void)rk_files_verify_begin(files);
        if (rk_loop_now(loop) >= taking->retry_ms) begin_next(files);
        break;
    }
}

bool rk_files_have_more(const struct rk_files *files)
{
    const struct rk_snapshot_taking *taking = &files->taking;
    bool may_go_on = taking->held != NULL && !is_aside_full(files);
    if (may_go_on) return true;
    if (has_slice(taking)) return !files->has_slices;
    return taking->state != RK_TAKING_NONE && taking->state != RK_TAKING_WRITTEN &&
           !files->works[RK_LANE_TAKING].is_busy;
}

/* A batch with marks or installations is durable: older files may go. */
void rk_files_written(struct rk_files *files, const struct rk_wal_batch *batch)
{
    struct rk_loop *loop = files->loop;
    for (uint32_t id = 0; loop->is_running && id <= loop->group_count; id++) {
        struct rk_files_group *group = &files->groups[id];
        if (group->clean_batch != batch) continue;
        group->clean_batch = NULL;
        group->must_clean = true;
        rk_backlog_marked(loop->backlog, id, group->mark_index);
    }
}

void rk_files_snapshots_close(struct rk_files *files)
{
    struct rk_snapshot_taking *taking = &files->taking;
    if (taking->state == RK_TAKING_RECORDS) blocks_drop(taking);
}
