#include "host/files/files_internal.h"

#include "base/mutant.h"
#include "raft/wire.h"

#include <inttypes.h>

/* A snapshot on its way here: what has been received survives a broken link. Once it is
 * whole it is verified and loaded elsewhere. When its backlog segments are durable here
 * too, Raft decides whether to install it. A snapshot that this node requested is for
 * entries that its log already has, so it replaces the machine and leaves the log
 * unchanged. */

enum { FULL_PAUSE_MS = 5000, PROGRESS_MS = 10000, HUNG_MS = 120000 };

static void ack(struct rk_files_group *group, struct rk_member *to,
                struct rk_snapshot_id id, uint64_t offset, enum rk_snapshot_ack how)
{
    struct rk_buf *out =
        rk_node_section(group->files->node, to, RK_LINK_SNAPSHOT, RK_SECTION_SNAP_ACK);
    rk_buf_varint(out, group->id);
    rk_buf_u64(out, id.index);
    rk_buf_u64(out, id.term);
    rk_buf_u64(out, offset);
    rk_buf_u8(out, (uint8_t)how);
    rk_node_section_end(group->files->node, to, RK_LINK_SNAPSHOT);
}

/* Freeing a large state takes long: it is done elsewhere. */
static void machine_drop(struct rk_files_group *group, struct rk_machine *machine)
{
    if (machine == NULL) return;
    RK_ASSERT(group->dying == NULL); /* finish_start waits for it */
    group->dying = machine;
}

static void receive_end(struct rk_files_group *group)
{
    struct rk_snapshot_receive *receive = &group->receive;
    rk_files_file_end(&receive->file);
    struct rk_host_file file = receive->file;
    if (receive->is_expected) {
        enum rk_status status = rk_backlog_expect(group->loop->backlog, group->id, NULL);
        RK_ASSERT(status == RK_OK);
        group->must_clean = true; /* the file was not installed */
    }
    machine_drop(group, receive->machine);
    rk_buf_fini(&receive->message);
    rk_buf_fini(&receive->waiting);
    memset(receive, 0, sizeof(*receive));
    receive->file = file;
}

static void receive_fail(struct rk_files_group *group, enum rk_status status,
                         const char *why)
{
    /* The group has gone on to what this program does not know: it can not follow. */
    if (status == RK_EUNSUPPORTED) {
        rk_loop_fatal(group->loop, status, "from node %s: %s", group->receive.from->name,
                      why);
        return;
    }
    rk_loop_log(group->loop, RK_LOG_WARN,
                "group %u: discarded the incoming snapshot: %s: %s", group->id,
                rk_status_text(status), why);
    if (status == RK_EFULL) {
        /* A leader that needs this node sends it again at once. */
        group->receive_ms = rk_loop_now(group->loop) + FULL_PAUSE_MS;
        rk_node_snapshot_did_not_fit(group->files->node, RK_ROOM_DISK);
    }
    ack(group, group->receive.from, group->receive.id, 0, RK_ACK_FAILED);
    receive_end(group);
}

struct chunk {
    uint64_t group, offset, size;
    struct rk_snapshot_id id;
    struct rk_slice message, bytes;
};

static bool chunk_decode(struct chunk *out, struct rk_slice body)
{
    struct rk_reader in;
    rk_reader_init(&in, body);
    out->group = rk_read_varint(&in);
    out->id.index = rk_read_u64(&in);
    out->id.term = rk_read_u64(&in);
    out->offset = rk_read_u64(&in);
    out->size = rk_read_u64(&in);
    out->message = rk_read_blob(&in);
    out->bytes = rk_slice_of(in.at, rk_reader_left(&in));
    out->id.group = (uint32_t)out->group;
    return !in.is_failed && out->id.index != 0 && out->offset <= out->size &&
           out->bytes.size <= out->size - out->offset;
}

static void receive_begin(struct rk_files_group *group, struct rk_member *from,
                          const struct chunk *chunk)
{
    struct rk_snapshot_receive *receive = &group->receive;
    receive_end(group);
    rk_buf_init(&receive->message);
    rk_buf_init(&receive->waiting);
    receive->id = chunk->id;
    receive->from = from;
    receive->size = chunk->size;
    receive->state = RK_RECEIVING;
    receive->stored_ms = rk_loop_now(group->loop);
    rk_files_watch(group);
}

static void received_ack(struct rk_files_group *group)
{
    const struct rk_snapshot_receive *receive = &group->receive;
    uint64_t offset = receive->stored < receive->size ? receive->stored : receive->size;
    ack(group, receive->from, receive->id, offset, RK_ACK_GOING);
}

/* While memory is short, all groups share one window, and a hung disk gets no more data.
 * The sender repeats what is dropped. */
static bool has_memory_for(const struct rk_files *files, size_t size)
{
    uint64_t held = size;
    if (!files->is_memory_short) return true;
    for (uint32_t id = 0; id <= files->loop->group_count; id++)
        held += files->groups[id].receive.storing + files->groups[id].receive.waiting.size;
    return held <= RK_FILES_WINDOW_SIZE &&
           !rk_node_self(files->node)->condition.is_disk_hung;
}

/* What comes next in the file waits for the transfer lane: at most as much as a sender has
 * under way without an acknowledgement. */
static void chunk_take(struct rk_files_group *group, const struct chunk *chunk)
{
    struct rk_snapshot_receive *receive = &group->receive;
    /* Where the file ends is not known yet: it is likely that the sender goes on there. */
    if (!receive->is_open && receive->waiting.size == 0) receive->stored = chunk->offset;
    uint64_t held = receive->storing + receive->waiting.size;
    uint64_t next = receive->stored + held;
    if (chunk->offset > next || chunk->offset + chunk->bytes.size <= next) {
        if (receive->is_open) received_ack(group);
        return;
    }
    size_t skip = (size_t)(next - chunk->offset);
    struct rk_slice bytes = rk_slice_of(chunk->bytes.data + skip, chunk->bytes.size - skip);
    if (held + bytes.size > RK_FILES_WINDOW_SIZE ||
        !has_memory_for(group->files, bytes.size))
        return;
    rk_buf_reset(&receive->message);
    rk_buf_append_slice(&receive->message, chunk->message);
    rk_buf_append_slice(&receive->waiting, bytes);
    if (rk_buf_check(&receive->message) == RK_OK && !receive->waiting.is_failed) return;
    receive_fail(group, RK_ENOMEM, "out of memory for incoming data");
}

/* Raft's snapshot message is followed by the sender's terms. */
static void terms_of(struct rk_terms *out, struct rk_loop *loop, struct rk_slice message)
{
    struct rk_raft_message ignored;
    struct rk_reader in;
    rk_reader_init(&in, message);
    if (rk_raft_message_decode(&ignored, &loop->arena, &in) != RK_OK)
        rk_reader_init(&in, RK_SLICE_EMPTY);
    rk_terms_decode(out, &in);
}

static bool contradicts_log(const struct rk_files_group *group, struct rk_slice message)
{
    struct rk_terms terms;
    struct rk_raft_status raft;
    terms_of(&terms, group->loop, message);
    rk_raft_status(rk_group_raft(group->of), &raft);
    /* Entries that are not durable yet may still replace others in the entry log. */
    uint64_t commit = raft.hard_state.commit;
    return rk_raft_taken_snapshot(rk_group_raft(group->of)) == 0 &&
           rk_terms_contradict(&terms, rk_group_log(group->of),
                               commit < raft.durable_index ? commit : raft.durable_index);
}

void rk_files_chunk_receive(struct rk_files *files, struct rk_member *from,
                            struct rk_slice body, bool is_requested)
{
    struct rk_loop *loop = files->loop;
    struct chunk chunk;
    if (!chunk_decode(&chunk, body) || chunk.group > loop->group_count) {
        loop->metrics.frames_dropped++;
        return;
    }
    struct rk_files_group *group = &files->groups[chunk.group];
    struct rk_snapshot_receive *receive = &group->receive;
    bool is_same = receive->state != RK_RECEIVE_NONE && receive->from == from &&
                   receive->is_requested == is_requested &&
                   receive->id.index == chunk.id.index && receive->id.term == chunk.id.term;
    if (!is_same && !is_requested && contradicts_log(group, chunk.message)) {
        rk_group_diverged(group->of);
        return;
    }
    if (chunk.id.index <= rk_machine_index(rk_group_machine(group->of))) {
        ack(group, from, chunk.id, chunk.size, RK_ACK_DONE);
        return;
    }
    if (!is_same) {
        /* Raft's snapshot takes precedence over a requested one. */
        if (is_requested &&
            (receive->state != RK_RECEIVE_NONE || !rk_files_is_stranded(group))) {
            ack(group, from, chunk.id, 0, RK_ACK_DONE);
            return;
        }
        /* The file of one being finished is on another thread; raft is about to say
         * whether it installs one that it was given. */
        if (receive->state == RK_RECEIVE_FINISHING ||
            receive->state == RK_RECEIVE_STEPPED || rk_loop_now(loop) < group->receive_ms)
            return;
        receive_begin(group, from, &chunk);
        receive->is_requested = is_requested;
        if (!is_requested) rk_node_fell_behind(files->node);
    }
    /* Acknowledgments make the sender keep segments, so a hung disk must end them. */
    if (receive->state != RK_RECEIVE_FETCHING &&
        rk_loop_now(loop) - receive->stored_ms > HUNG_MS)
        return;
    if (receive->state == RK_RECEIVING) receive->moved_ms = rk_loop_now(loop);
    if (receive->state != RK_RECEIVING)
        ack(group, from, chunk.id, chunk.size, RK_ACK_GOING);
    else
        chunk_take(group, &chunk);
}

/* The file ends here: what a former attempt has left need not be stored again, and what
 * does not follow it is of no use. */
static void waiting_fit(struct rk_snapshot_receive *receive, uint64_t end)
{
    struct rk_buf *waiting = &receive->waiting;
    uint64_t from = receive->stored;
    bool fits = end >= from && end - from < waiting->size;
    size_t skip = fits ? (size_t)(end - from) : waiting->size;
    if (skip == 0) return;
    memmove(waiting->data, waiting->data + skip, waiting->size - skip);
    waiting->size -= skip;
}

void rk_files_chunk_stored(struct rk_files_group *group, struct rk_host_work *work)
{
    struct rk_snapshot_receive *receive = &group->receive;
    RK_ASSERT(receive->state == RK_RECEIVING);
    receive->storing = 0;
    receive->stored_ms = rk_loop_now(group->loop);
    if (work->status != RK_OK) {
        receive_fail(group, work->status, work->error.message);
        return;
    }
    if (!receive->is_open) waiting_fit(receive, work->file_size);
    receive->stored = work->file_size;
    receive->is_open = true;
    received_ack(group);
    if (receive->stored >= receive->size) receive->state = RK_RECEIVE_COMPLETE;
}

bool rk_files_receive_start(struct rk_files_group *group)
{
    struct rk_files *files = group->files;
    struct rk_host_work *work = &files->works[RK_LANE_TRANSFER];
    struct rk_snapshot_receive *receive = &group->receive;
    if (receive->file.is_busy) return false;
    if (receive->file.is_stale) {
        rk_files_file_start(files, &receive->file, RK_WORK_CLOSE);
        return true;
    }
    bool has_job =
        receive->state == RK_RECEIVING && (!receive->is_open || receive->waiting.size > 0);
    if (!has_job) return false;
    work->transfer = RK_TRANSFER_RECEIVE;
    work->id = receive->id;
    work->offset = receive->stored;
    if (receive->is_open) {
        work->block.bytes = receive->waiting;
        rk_buf_init(&receive->waiting);
        receive->storing = work->block.bytes.size;
    }
    rk_files_file_start(files, &receive->file, RK_WORK_STORE);
    return true;
}

/* --- what was received --------------------------------------------------------------- */

/* Raft is told, now that the whole state is there. */
static void step(struct rk_files_group *group)
{
    struct rk_loop *loop = group->loop;
    struct rk_snapshot_receive *receive = &group->receive;
    struct rk_raft_message message;
    struct rk_reader in;
    rk_reader_init(&in, rk_buf_slice(&receive->message));
    enum rk_status status = rk_raft_message_decode(&message, &loop->arena, &in);
    if (status == RK_OK &&
        (message.type != RK_RAFT_MSG_SNAP || message.snapshot == NULL ||
         message.from != receive->from->number || message.to != loop->number ||
         message.snapshot->index != receive->id.index))
        status = RK_EPROTO;
    if (status == RK_OK) status = rk_raft_step(rk_group_mutable_raft(group->of), &message);
    if (status == RK_ELOST) rk_group_diverged(group->of);
    if (status != RK_OK) {
        receive_fail(group, status, "Raft rejected the snapshot");
        return;
    }
    receive->state = RK_RECEIVE_STEPPED;
}

/* The received machine has replaced `former`. The snapshot's file and segments are durable,
 * so the WAL may name it. The former machine's files go when that record is durable. */
static enum rk_status swapped(struct rk_files_group *group, struct rk_machine *former,
                              const struct rk_raft_snapshot *snapshot)
{
    struct rk_loop *loop = group->loop;
    struct rk_snapshot_receive *receive = &group->receive;
    receive->machine = NULL;
    receive->is_expected = false;
    rk_files_snapshot_void(group->files, group);
    machine_drop(group, former);
    enum rk_status status =
        rk_backlog_attach(loop->backlog, group->id, rk_group_machine(group->of));
    rk_buf_reset(&loop->scratch);
    rk_raft_conf_state_encode(&loop->scratch, &snapshot->conf);
    if (receive->is_requested)
        rk_terms_extend(&group->terms, rk_group_log(group->of), snapshot->index);
    else
        terms_of(&group->terms, loop, rk_buf_slice(&receive->message));
    rk_terms_encode(&loop->scratch, &group->terms);
    if (status == RK_OK) status = rk_buf_check(&loop->scratch);
    if (status != RK_OK) return status;
    struct rk_slice conf = rk_buf_slice(&loop->scratch);
    if (!receive->is_requested)
        status = rk_wal_batch_install(loop->filling, group->id, snapshot->index,
                                      snapshot->term, conf);
    else if (!RK_MUTANT(adopted_snapshot_not_marked))
        status = rk_wal_batch_mark(loop->filling, group->id, snapshot->index,
                                   snapshot->term, conf);
    if (status != RK_OK) return status;
    group->mark_conf = snapshot->conf;
    group->mark_index = snapshot->index;
    group->mark_term = snapshot->term;
    group->mark_file_size = receive->size;
    group->mark_state_bytes = rk_machine_bytes(rk_group_machine(group->of));
    group->peak_bytes = group->mark_state_bytes;
    group->marked_bytes = rk_group_applied_bytes(group->of);
    group->marked_entries = rk_group_applied_entries(group->of);
    group->clean_batch = loop->filling;
    loop->is_urgent = true;
    ack(group, receive->from, receive->id, 0, RK_ACK_DONE);
    receive_end(group);
    rk_loop_log(loop, RK_LOG_INFO, "group %u: installed snapshot %" PRIu64, group->id,
                snapshot->index);
    return RK_OK;
}

/* Continues from a requested snapshot. False: the log has not reached it yet. */
static bool adopt(struct rk_files_group *group)
{
    struct rk_snapshot_receive *receive = &group->receive;
    struct rk_raft_snapshot snapshot;
    struct rk_reader in;
    rk_reader_init(&in, rk_buf_slice(&receive->message));
    enum rk_status status = rk_raft_snapshot_decode(&snapshot, &in);
    if (status == RK_OK &&
        (snapshot.index != receive->id.index || snapshot.term != receive->id.term))
        status = RK_EPROTO;
    if (status == RK_OK) status = rk_raft_may_skip(rk_group_raft(group->of), &snapshot);
    if (status == RK_EBUSY) return false;
    bool is_in_place = status == RK_OK && receive->machine == NULL;
    if (is_in_place && rk_files_load_in_place(group) != RK_OK) return true;
    if (status == RK_OK) status = rk_group_skip(group->of, &receive->machine, &snapshot);
    if (status != RK_OK && !is_in_place) {
        receive_fail(group, status, "cannot continue from the requested snapshot");
        return true;
    }
    group->loop->metrics.snapshots_adopted++;
    if (status == RK_OK) status = swapped(group, receive->machine, &snapshot);
    if (status != RK_OK)
        rk_loop_fatal(group->loop, status,
                      "group %u: cannot record the snapshot in the log", group->id);
    return true;
}

/* The sender keeps the segments for as long as its chunks are acknowledged. A transfer may
 * take any time, but one that makes no progress must release them. All groups share the
 * fetches, so bytes for any group count as progress. */
static void progress_check(struct rk_files_group *group)
{
    struct rk_loop *loop = group->loop;
    struct rk_snapshot_receive *receive = &group->receive;
    uint64_t now = rk_loop_now(loop);
    uint64_t awaited = rk_backlog_awaited(loop->backlog, group->id);
    if (awaited < receive->awaited) receive->moved_ms = now;
    receive->awaited = awaited;
    if (now - receive->moved_ms > RK_FILES_GIVE_UP_MS &&
        now - group->files->segments.moved_ms > RK_FILES_GIVE_UP_MS) {
        if (awaited == 0)
            receive_fail(group, RK_ETIMEOUT, "the log has not reached its index");
        else if (rk_backlog_is_failing(loop->backlog) ||
                 rk_node_usage(group->files->node)->levels[RK_ROOM_DISK] == RK_LEVEL_FULL)
            receive_fail(
                group, RK_EFULL,
                "cannot write its backlog segments; check the disk and its free space");
        else
            receive_fail(group, RK_ETIMEOUT, "no peer provides its backlog segments");
        return;
    }
    if (awaited == 0 || (receive->logged_ms != 0 && now - receive->logged_ms < PROGRESS_MS))
        return;
    struct rk_host_backlog backlog;
    rk_backlog_status(loop->backlog, &backlog);
    receive->logged_ms = now;
    rk_loop_log(loop, RK_LOG_INFO,
                "group %u: fetching the backlog of snapshot %" PRIu64 ": %" PRIu64
                " segments left (%" PRIu64 " MiB left in all groups)",
                group->id, receive->id.index, awaited, backlog.awaited_bytes >> 20);
}

/* The snapshot is committed, and this node's log ends before it. A majority without this
 * node therefore stores it, and no longer depends on the segments that it does not list. */
static void obsolete_segments_delete(struct rk_files_group *group)
{
    struct rk_loop *loop = group->loop;
    if (!group->files->may_shed_segments ||
        rk_node_usage(group->files->node)->levels[RK_ROOM_DISK] == RK_LEVEL_CALM ||
        rk_entry_log_last(rk_group_log(group->of)) >= group->receive.id.index)
        return;
    uint64_t size = rk_backlog_shed(loop->backlog, group->id);
    if (size == 0) return;
    rk_loop_log(loop, RK_LOG_INFO,
                "group %u: deleting %" PRIu64 " MiB of segments that snapshot %" PRIu64
                " makes obsolete, because disk space is low",
                group->id, size >> 20, group->receive.id.index);
}

static bool fetching_run(struct rk_files_group *group)
{
    struct rk_snapshot_receive *receive = &group->receive;
    /* The group has applied these entries from its log meanwhile. */
    if (receive->id.index <= rk_machine_index(rk_group_machine(group->of))) {
        ack(group, receive->from, receive->id, receive->size, RK_ACK_DONE);
        receive_end(group);
        return true;
    }
    if (rk_files_is_oversize(group) &&
        rk_node_may_pause(group->files->node, RK_ROOM_MEMORY)) {
        rk_node_snapshot_did_not_fit(group->files->node, RK_ROOM_MEMORY);
        receive_fail(group, RK_EFULL, "it does not fit into memory; raise --memory-bytes");
        return true;
    }
    if (rk_files_is_fetched(group) || RK_MUTANT(installed_before_segments)) {
        if (!receive->is_requested) {
            step(group);
            return true;
        }
        if (adopt(group)) return true;
    }
    obsolete_segments_delete(group);
    progress_check(group);
    return false;
}

static enum rk_status segments_expect(struct rk_files_group *group,
                                      const struct rk_host_work *work)
{
    struct rk_backlog *backlog = group->loop->backlog;
    const struct rk_buf *ids = &work->survey.segments;
    group->receive.is_expected = true;
    if (!work->is_survey)
        return rk_backlog_expect(backlog, group->id, group->receive.machine);
    group->receive.least_size = work->survey.least_size;
    group->receive.usual_size = work->survey.usual_size;
    return rk_backlog_expect_ids(backlog, group->id, (const void *)ids->data,
                                 ids->size / sizeof(struct rk_segment_id));
}

/* The file is verified, durable and loaded or surveyed, or that has failed. */
void rk_files_received(struct rk_files_group *group, struct rk_host_work *work)
{
    enum rk_status status = work->status;
    group->receive.machine = work->machine;
    work->machine = NULL;
    if (status == RK_EPROTO) status = RK_EUNSUPPORTED; /* another format of the file */
    if (status == RK_OK) {
        status = segments_expect(group, work);
        if (status != RK_OK)
            rk_storage_fail(&work->error, status, "cannot list its segments");
    }
    rk_buf_fini(&work->survey.segments);
    if (status == RK_OK) {
        group->receive.state = RK_RECEIVE_FETCHING;
        group->receive.moved_ms = rk_loop_now(group->loop);
        rk_files_repair_wake(group);
        return;
    }
    group->loop->metrics.snapshot_failures++;
    receive_fail(group, status, work->error.message);
}

/* A state that was replaced goes first, so that there is never a second one. */
static bool finish_start(struct rk_files_group *group)
{
    struct rk_snapshot_receive *receive = &group->receive;
    struct rk_host_work *work = rk_files_work_idle(group->files, RK_LANE_LONG);
    if (work == NULL || group->dying != NULL) return false;
    receive->state = RK_RECEIVE_FINISHING;
    work->id = receive->id;
    work->room_bytes = rk_files_room_beside(group->files);
    work->sink = receive->file.sink;
    receive->file.sink = NULL;
    rk_files_work_start(group->files, work, RK_WORK_RECEIVED);
    return true;
}

bool rk_files_receive_run(struct rk_files_group *group)
{
    struct rk_loop *loop = group->loop;
    struct rk_snapshot_receive *receive = &group->receive;
    switch (receive->state) {
    case RK_RECEIVE_COMPLETE: return finish_start(group);
    case RK_RECEIVE_FETCHING: return fetching_run(group);
    case RK_RECEIVE_STEPPED:
        if (rk_raft_taken_snapshot(rk_group_raft(group->of)) == receive->id.index)
            return false;
        /* Raft had its say in the ready before: it did not want it. */
        if (rk_raft_has_ready(rk_group_raft(group->of))) return true;
        ack(group, receive->from, receive->id, 0, RK_ACK_FAILED);
        receive_end(group);
        return true;
    case RK_RECEIVING:
        if (rk_loop_now(loop) - receive->moved_ms > RK_FILES_GIVE_UP_MS) receive_end(group);
        return false;
    default: return false;
    }
}

enum rk_status rk_files_install(struct rk_files *files, struct rk_group *of,
                                const struct rk_raft_snapshot *snapshot)
{
    struct rk_files_group *group = &files->groups[rk_group_id(of)];
    struct rk_snapshot_receive *receive = &group->receive;
    if (receive->state != RK_RECEIVE_STEPPED || receive->id.index != snapshot->index)
        return RK_ECORRUPT;
    enum rk_status status =
        receive->machine == NULL ? rk_files_load_in_place(group) : RK_OK;
    if (status != RK_OK) return status;
    /* Raft counts it as applied once the batch is durable. */
    return swapped(group, rk_group_install(of, receive->machine, snapshot), snapshot);
}

void rk_files_receive_close(struct rk_files_group *group)
{
    receive_end(group);
    rk_files_file_close(&group->receive.file);
}
