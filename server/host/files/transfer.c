#include "host/files/files_internal.h"

/* --- Snapshot transfer
 *
 * When Raft requests a snapshot, the sender transmits the file in chunks of 256 KiB,
 * with at most four unacknowledged. The receiver acknowledges a chunk after writing it
 * and names the next offset that it needs. An interrupted transfer resumes there. A
 * lower offset means that the receiver lost its data.
 *
 * The receiver verifies, syncs and loads the file, and fetches the backlog segments that
 * it lacks. It processes the Raft message that every chunk carries only when all of them
 * are durable. A transfer ends after 20 s without progress. Fetched segments outlast it,
 * so a node catches up as long as it fetches faster than clients publish. */

/* Files of snapshots on their way from and to others are read and written by the transfer
 * lane, a chunk or what has come at a time, so that a disk that is slow or hangs holds up
 * nothing but the transfer itself. */

enum { TRANSFERS = RK_HOST_PEERS_MAX + 1 }; /* of a group */

void rk_files_transfers_wake(struct rk_files *files)
{
    files->has_transfers = true;
}

/* Something is to go to or come from others for this group. */
void rk_files_watch(struct rk_files_group *group)
{
    rk_group_watch(group->of, true);
    rk_files_transfers_wake(group->files);
}

static bool is_used(const struct rk_host_file *file)
{
    return file->is_busy || file->source != NULL || file->sink != NULL;
}

static bool is_moving(const struct rk_files_group *group)
{
    bool is_any = group->receive.state != RK_RECEIVE_NONE || is_used(&group->receive.file);
    for (uint32_t at = 0; at < RK_HOST_PEERS_MAX && !is_any; at++)
        is_any = group->sends[at].to != NULL || is_used(&group->sends[at].file);
    return is_any;
}

/* --- whose turn it is ---------------------------------------------------------------- */

static bool transfer_start(struct rk_files *files, uint32_t at)
{
    struct rk_loop *loop = files->loop;
    uint32_t id = at / TRANSFERS, send = at % TRANSFERS;
    if (id > loop->group_count) return rk_files_backup_start(files);
    if (send == RK_HOST_PEERS_MAX) return rk_files_receive_start(&files->groups[id]);
    return rk_files_send_start(&files->groups[id], send);
}

static bool have_transfers(const struct rk_files *files)
{
    bool is_any = rk_files_backup_is_active(files);
    for (uint32_t id = 0; id <= files->loop->group_count && !is_any; id++)
        is_any = is_moving(&files->groups[id]);
    return is_any;
}

void rk_files_transfers_run(struct rk_files *files)
{
    struct rk_loop *loop = files->loop;
    uint32_t count = (loop->group_count + 1) * TRANSFERS + 1;
    if (!files->has_transfers) return;
    for (uint32_t idle = 0; idle < count && !files->works[RK_LANE_TRANSFER].is_busy;) {
        files->transfer_at = (files->transfer_at + 1) % count;
        idle = transfer_start(files, files->transfer_at) ? 0 : idle + 1;
        if (loop->is_dead) return;
    }
    files->has_transfers = have_transfers(files);
}

bool rk_files_ran(struct rk_files *files, struct rk_group *of)
{
    struct rk_files_group *group = &files->groups[rk_group_id(of)];
    rk_files_sends_run(group);
    bool has_more = rk_files_receive_run(group);
    rk_group_watch(of, is_moving(group));
    return has_more;
}

void rk_files_snapshot_receive(struct rk_files *files, struct rk_member *from,
                               enum rk_section kind, struct rk_slice body)
{
    if (kind == RK_SECTION_SNAP_ACK)
        rk_files_ack_receive(files, from, body);
    else if (kind == RK_SECTION_SNAP_REQUEST)
        rk_files_request_receive(files, from, body);
    else if (kind == RK_SECTION_SEGMENT_REQUEST)
        rk_files_segment_request_receive(files, from, body);
    else if (kind == RK_SECTION_SEGMENT_CHUNK)
        rk_files_segment_chunk_receive(files, from, body);
    else
        rk_files_chunk_receive(files, from, body, kind == RK_SECTION_SNAP_REQUESTED_CHUNK);
}

bool rk_files_is_sender(const struct rk_files *files, const struct rk_member *member)
{
    for (uint32_t id = 0; id <= files->loop->group_count; id++)
        if (files->groups[id].receive.state != RK_RECEIVE_NONE &&
            files->groups[id].receive.from == member)
            return true;
    return false;
}
