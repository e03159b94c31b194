#include "host/files/files_internal.h"

#include "base/mutant.h"
#include "raft/wire.h"

#include <inttypes.h>

/* A follower that needs entries which are gone gets the newest snapshot's file in chunks,
 * over a link of its own. Any member also sends it on request, to a peer that cannot apply
 * an entry without a lost backlog segment. */

enum { AGAIN_MS = 1000 };

/* Leaves what the transfer lane has to close. */
static void send_clear(struct rk_snapshot_send *send)
{
    rk_files_file_end(&send->file);
    struct rk_host_file file = send->file;
    rk_buf_fini(&send->message);
    memset(send, 0, sizeof(*send));
    send->file = file;
}

static void send_end(struct rk_files_group *group, struct rk_snapshot_send *send,
                     bool is_done)
{
    struct rk_member *to = send->to;
    if (to == NULL) return;
    bool is_requested = send->is_requested;
    send_clear(send);
    rk_backlog_pin(group->loop->backlog, group->id, RK_PIN_PEER + to->at, 0);
    if (is_done) group->loop->metrics.snapshots_sent++;
    if (!is_requested)
        rk_raft_report_snapshot(rk_group_mutable_raft(group->of), to->number, is_done);
}

void rk_files_snapshot_stop(struct rk_files *files, struct rk_member *to)
{
    for (uint32_t id = 0; id <= files->loop->group_count; id++) {
        struct rk_files_group *group = &files->groups[id];
        send_end(group, &group->sends[to->at], false);
        group->holds[to->at] = 0;
    }
}

static const struct rk_raft_progress *progress_of(const struct rk_raft_status *status,
                                                  const struct rk_member *member)
{
    for (uint32_t i = 0; i < status->progress_count; i++)
        if (status->progress[i].id == member->number) return &status->progress[i];
    return NULL;
}

/* Without this a slow follower would be sent one snapshot after the other: when it has one,
 * what follows would be gone again. */
uint64_t rk_files_held_index(struct rk_files_group *group, uint64_t index, bool is_too_much)
{
    const struct rk_node *node = group->files->node;
    struct rk_raft_status status;
    rk_raft_status(rk_group_raft(group->of), &status);
    uint64_t wanted = index;
    for (uint32_t i = 0; i < rk_node_member_count(node); i++) {
        const struct rk_member *to = rk_node_member(node, i);
        uint64_t *hold = &group->holds[to->at];
        if (*hold == 0) continue;
        const struct rk_raft_progress *progress = progress_of(&status, to);
        bool is_sending = group->sends[to->at].to != NULL;
        if (progress == NULL || is_too_much ||
            (!is_sending && (progress->match >= wanted || to->condition.is_paused ||
                             !rk_member_is_up(node, to)))) {
            *hold = 0;
            continue;
        }
        if (progress->match > *hold) *hold = progress->match;
        if (*hold < index) index = *hold;
    }
    return index;
}

/* The send's message is already encoded. The snapshot's segments stay on disk until the
 * send ends, which is after the receiver has fetched them. */
static void send_begin(struct rk_files_group *group, struct rk_member *to,
                       const struct rk_raft_snapshot *snapshot, bool is_requested)
{
    struct rk_loop *loop = group->loop;
    struct rk_snapshot_send *send = &group->sends[to->at];
    send->to = to;
    send->is_requested = is_requested;
    if (rk_buf_check(&send->message) != RK_OK) {
        send_end(group, send, false);
        return;
    }
    rk_files_watch(group);
    send->id = (struct rk_snapshot_id){group->id, snapshot->index, snapshot->term};
    send->moved_ms = rk_loop_now(loop);
    if (!is_requested) group->holds[to->at] = snapshot->index;
    if (!RK_MUTANT(sent_segments_not_pinned))
        rk_backlog_pin(loop->backlog, group->id, RK_PIN_PEER + to->at, snapshot->index);
    rk_loop_log(loop, RK_LOG_INFO, "group %u: sending snapshot %" PRIu64 " to %s",
                group->id, send->id.index, to->name);
}

void rk_files_snapshot_send(struct rk_files *files, struct rk_group *of,
                            struct rk_member *to, const struct rk_raft_message *message)
{
    struct rk_files_group *group = &files->groups[rk_group_id(of)];
    struct rk_snapshot_send *send = &group->sends[to->at];
    send_end(group, send, false);
    rk_buf_init(&send->message);
    rk_raft_message_encode(&send->message, message);
    if (!RK_MUTANT(snapshot_without_terms)) rk_terms_encode(&send->message, &group->terms);
    send_begin(group, to, message->snapshot, false);
}

/* SNAP_REQUEST: varint group, u64 lowest index. The peer repeats it until chunks arrive. */
void rk_files_request_receive(struct rk_files *files, struct rk_member *from,
                              struct rk_slice body)
{
    struct rk_reader in;
    rk_reader_init(&in, body);
    uint64_t id = rk_read_varint(&in);
    uint64_t index = rk_read_u64(&in);
    if (in.is_failed || id > files->loop->group_count || index == 0) {
        files->loop->metrics.frames_dropped++;
        return;
    }
    struct rk_files_group *group = &files->groups[id];
    struct rk_snapshot_send *send = &group->sends[from->at];
    if (send->to != NULL || rk_files_is_damaged(files)) return;
    if (group->mark_index < index) {
        if (rk_machine_index(rk_group_machine(group->of)) >= index)
            rk_files_wish(files, group, 0);
        return;
    }
    const struct rk_raft_snapshot snapshot = {
        .index = group->mark_index, .term = group->mark_term, .conf = group->mark_conf};
    rk_buf_init(&send->message);
    rk_raft_snapshot_encode(&send->message, &snapshot);
    send_begin(group, from, &snapshot, true);
}

/* SNAP_CHUNK: varint group, u64 index, term, offset, size of the file, blob raft message,
 * then the bytes. */
static void chunk_put(struct rk_files_group *group, struct rk_snapshot_send *send,
                      struct rk_slice bytes)
{
    struct rk_node *node = group->files->node;
    struct rk_loop *loop = group->loop;
    struct rk_buf *out = rk_node_section(
        node, send->to, RK_LINK_SNAPSHOT,
        send->is_requested ? RK_SECTION_SNAP_REQUESTED_CHUNK : RK_SECTION_SNAP_CHUNK);
    rk_buf_varint(out, group->id);
    rk_buf_u64(out, send->id.index);
    rk_buf_u64(out, send->id.term);
    rk_buf_u64(out, send->sent);
    rk_buf_u64(out, send->size);
    rk_buf_blob(out, rk_buf_slice(&send->message));
    rk_buf_append_slice(out, bytes);
    rk_node_section_end(node, send->to, RK_LINK_SNAPSHOT);
    send->sent += bytes.size;
    loop->metrics.snapshot_bytes_sent += bytes.size;
}

static bool is_connected(const struct rk_snapshot_send *send)
{
    return send->to->links[RK_LINK_SNAPSHOT].is_up;
}

/* The file can not be opened, or is not what it was when it was opened. */
static void read_fail(struct rk_files_group *group, struct rk_snapshot_send *send,
                      const struct rk_host_work *work)
{
    struct rk_loop *loop = group->loop;
    send->read_ms = rk_loop_now(loop) + AGAIN_MS;
    if (work->status != RK_ENOMEM && send->id.index == group->mark_index)
        rk_files_suspect(group);
    if (send->size != 0) return; /* perhaps it can be read later */
    /* A newer one may have taken its place meanwhile. */
    if (send->id.index == group->mark_index)
        rk_loop_log(loop, RK_LOG_WARN, "group %u: cannot send a snapshot to %s: %s",
                    group->id, send->to->name, work->error.message);
    send_end(group, send, false);
}

void rk_files_chunk_read(struct rk_files_group *group, struct rk_host_work *work)
{
    struct rk_snapshot_send *send = &group->sends[work->at];
    if (work->status != RK_OK) {
        read_fail(group, send, work);
        return;
    }
    send->size = work->file_size;
    /* Something else may be wanted by now: it goes on where the receiver is. */
    if (work->offset == send->sent && is_connected(send) && work->size > 0)
        chunk_put(group, send, rk_buf_slice(&work->block.bytes));
}

bool rk_files_send_start(struct rk_files_group *group, uint32_t at)
{
    struct rk_files *files = group->files;
    struct rk_loop *loop = group->loop;
    struct rk_host_work *work = &files->works[RK_LANE_TRANSFER];
    struct rk_snapshot_send *send = &group->sends[at];
    if (send->file.is_busy) return false;
    if (send->file.is_stale) {
        rk_files_file_start(files, &send->file, RK_WORK_CLOSE);
        return true;
    }
    if (send->to == NULL || !is_connected(send) || rk_loop_now(loop) < send->read_ms)
        return false;
    bool is_all_sent = send->size != 0 && send->sent == send->size;
    if (is_all_sent || send->sent - send->acked >= RK_FILES_WINDOW_SIZE) return false;
    work->transfer = RK_TRANSFER_SEND;
    work->id = send->id;
    work->at = at;
    work->offset = send->sent;
    work->size = RK_HOST_CHUNK_SIZE;
    work->file_size = send->size;
    rk_files_file_start(files, &send->file, RK_WORK_READ);
    return true;
}

/* An impaired member must not keep the disk space that consumers free for publishers. */
static bool holds_needed_space(const struct rk_files_group *group,
                               const struct rk_member *to)
{
    return rk_member_is_impaired(to) &&
           rk_node_usage(group->files->node)->levels[RK_ROOM_DISK] != RK_LEVEL_CALM &&
           rk_backlog_pinned_bytes(group->loop->backlog, group->id, RK_PIN_PEER + to->at) !=
               0;
}

void rk_files_sends_run(struct rk_files_group *group)
{
    struct rk_loop *loop = group->loop;
    uint64_t now = rk_loop_now(loop);
    for (uint32_t at = 0; at < RK_HOST_PEERS_MAX; at++) {
        struct rk_snapshot_send *send = &group->sends[at];
        if (send->to == NULL) continue;
        uint64_t idle = now - send->moved_ms;
        if (idle > RK_FILES_GIVE_UP_MS || holds_needed_space(group, send->to) ||
            (!send->is_requested && !rk_group_is_leader(group->of))) {
            send_end(group, send, false);
            continue;
        }
        /* What was under way is lost with the link. */
        if (!is_connected(send)) send->sent = send->acked;
        if (idle <= AGAIN_MS || now <= send->again_ms || !is_connected(send)) continue;
        send->again_ms = now + AGAIN_MS;
        /* Probably lost with a link; where all arrived, the verdict was: an empty chunk
         * asks for it. */
        send->sent = send->acked;
        if (send->size != 0 && send->sent == send->size)
            chunk_put(group, send, RK_SLICE_EMPTY);
    }
}

/* SNAP_ACK: varint group, u64 index, term, u64 next offset, u8 how it goes. */
void rk_files_ack_receive(struct rk_files *files, struct rk_member *from,
                          struct rk_slice body)
{
    struct rk_loop *loop = files->loop;
    struct rk_reader in;
    rk_reader_init(&in, body);
    uint64_t id = rk_read_varint(&in);
    uint64_t index = rk_read_u64(&in);
    uint64_t term = rk_read_u64(&in);
    uint64_t offset = rk_read_u64(&in);
    uint8_t how = rk_read_u8(&in);
    if (in.is_failed || id > loop->group_count) {
        loop->metrics.frames_dropped++;
        return;
    }
    struct rk_files_group *group = &files->groups[id];
    struct rk_snapshot_send *send = &group->sends[from->at];
    if (send->to == NULL || send->id.index != index || send->id.term != term ||
        offset > send->size)
        return;
    send->moved_ms = rk_loop_now(loop);
    if (how != RK_ACK_GOING) {
        if (how == RK_ACK_FAILED) rk_files_suspect(group);
        send_end(group, send, how == RK_ACK_DONE);
        return;
    }
    /* Before: it lost what it had, as after a power cut. Beyond: it has some of before. */
    if (offset < send->acked || offset > send->sent) send->sent = offset;
    send->acked = offset;
}

void rk_files_sends_close(struct rk_files_group *group)
{
    for (uint32_t i = 0; i < RK_HOST_PEERS_MAX; i++) {
        send_clear(&group->sends[i]);
        rk_files_file_close(&group->sends[i].file);
    }
}
