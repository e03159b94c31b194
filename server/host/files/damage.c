#include "host/files/files_internal.h"

#include <inttypes.h>
#include <stdio.h>

/* Snapshot files are read back periodically, and when a follower rejects one. The state in
 * memory is valid, so a corrupt file is rewritten from it. If that fails, the disk cannot
 * be trusted: the node keeps following and serving, but neither votes nor leads. After an
 * I/O error, that ends when a later attempt succeeds. After a second corrupt file, it does
 * not end. */

enum { SUSPECT_AGAIN_MS = 5000 };

bool rk_files_is_damaged(const struct rk_files *files)
{
    return files->damage[0] != '\0';
}

/* --- reading back -------------------------------------------------------------------- */

void rk_files_suspect(struct rk_files_group *group)
{
    uint64_t now = rk_loop_now(group->loop);
    if (group->suspect_ms != 0 && now - group->suspect_ms < SUSPECT_AGAIN_MS) return;
    group->suspect_ms = now;
    group->is_suspect = true;
}

static struct rk_files_group *next_to_verify(struct rk_files *files)
{
    struct rk_loop *loop = files->loop;
    for (uint32_t id = 0; id <= loop->group_count; id++)
        if (files->groups[id].is_suspect) return &files->groups[id];
    if (files->verify_ms == 0 || rk_loop_now(loop) < files->verify_at_ms) return NULL;
    files->verify_at_ms = rk_loop_now(loop) + files->verify_ms / (loop->group_count + 1);
    files->verify_group = (files->verify_group + 1) % (loop->group_count + 1);
    return &files->groups[files->verify_group];
}

bool rk_files_verify_begin(struct rk_files *files)
{
    struct rk_host_work *work = rk_files_work_idle(files, RK_LANE_LONG);
    if (work == NULL) return false;
    struct rk_files_group *group = next_to_verify(files);
    if (group == NULL) return false;
    group->is_suspect = false;
    if (group->mark_index == 0 || rk_files_must_rewrite(group)) return false;
    group->is_rechecking = group->is_rewritten;
    group->is_rewritten = false;
    work->id = (struct rk_snapshot_id){group->id, group->mark_index, group->mark_term};
    rk_files_work_start(files, work, RK_WORK_VERIFY);
    return true;
}

void rk_files_damage_remedy(char out[RK_HOST_WHY_SIZE], const struct rk_files *files)
{
    if (rk_node_member_count(files->node) > 1)
        rk_node_replacement_print(out, files->node, rk_node_self(files->node));
    else
        (void)snprintf(out, RK_HOST_WHY_SIZE,
                       "repair the disk, then save a backup before you restart %s",
                       files->loop->name);
}

/* From now on this node neither votes nor leads; why names file and offset. */
static void damaged(struct rk_files *files, const char *why)
{
    struct rk_loop *loop = files->loop;
    if (rk_files_is_damaged(files)) return;
    (void)snprintf(files->damage, sizeof(files->damage), "%.*s",
                   (int)sizeof(files->damage) - 1, why);
    loop->metrics.damaged = 1;
    rk_node_self(files->node)->is_damaged = true;
    char remedy[RK_HOST_WHY_SIZE];
    rk_files_damage_remedy(remedy, files);
    rk_loop_log(loop, RK_LOG_ERROR,
                "data on disk is corrupt, and rewriting it failed: %s; this node no longer "
                "votes or leads; %s",
                why, remedy);
    for (uint32_t id = 0; id <= loop->group_count; id++)
        rk_raft_forbid_votes(rk_group_mutable_raft(files->groups[id].of));
    /* At once, so that nobody hands a leadership back. */
    rk_node_tell(files->node);
}

bool rk_files_must_rewrite(const struct rk_files_group *group)
{
    return group->corrupt_index != 0 && group->corrupt_index == group->mark_index;
}

void rk_files_snapshot_corrupt(struct rk_files_group *group, const char *why)
{
    if (rk_files_must_rewrite(group)) return;
    group->corrupt_index = group->mark_index;
    rk_loop_log(group->loop, RK_LOG_ERROR,
                "group %u: the snapshot is corrupt or missing: %s; the node rewrites it "
                "from memory; keep it running until then, and check its disk",
                group->id, why);
}

struct rk_files_group *rk_files_due_by_damage(struct rk_files *files)
{
    for (uint32_t id = 0; id <= files->loop->group_count; id++) {
        struct rk_files_group *group = &files->groups[id];
        if ((rk_files_must_rewrite(group) || group->loss_index > group->mark_index) &&
            rk_files_may_begin(group))
            return group;
    }
    return NULL;
}

void rk_files_rewritten(struct rk_files_group *group, enum rk_status status,
                        const char *why)
{
    if (!rk_files_must_rewrite(group)) return;
    if (status == RK_EIO && !rk_files_is_damaged(group->files)) {
        damaged(group->files, why);
        group->files->may_recover = true;
    }
    if (status != RK_OK) return;
    group->corrupt_index = 0;
    group->is_rewritten = true;
    /* A disk that corrupts every write must not keep the node rewriting. */
    group->is_suspect = !rk_files_is_damaged(group->files) || group->files->may_recover;
    rk_loop_log(group->loop, RK_LOG_INFO, "group %u: rewrote the corrupt snapshot",
                group->id);
}

void rk_files_verified(struct rk_files *files, const struct rk_host_work *work)
{
    struct rk_loop *loop = files->loop;
    struct rk_files_group *group = &files->groups[work->id.group];
    bool is_recheck = group->is_rechecking;
    group->is_rechecking = false;
    if (work->status == RK_OK) loop->metrics.snapshots_verified++;
    if (work->status == RK_OK || group->mark_index != work->id.index) return;
    /* The log names the file, so a missing or unreadable one is as bad as a corrupt one. */
    if (work->status != RK_ECORRUPT && work->status != RK_ENOENT &&
        work->status != RK_EIO) {
        rk_loop_log(loop, RK_LOG_WARN, "group %u: cannot verify the snapshot: %s",
                    group->id, work->error.message);
        return;
    }
    if (is_recheck) {
        files->may_recover = false;
        damaged(files, work->error.message);
    }
    if (!group->is_rewritten) rk_files_snapshot_corrupt(group, work->error.message);
}

/* --- damaged ------------------------------------------------------------------------- */

static void recover_if_repaired(struct rk_files *files)
{
    struct rk_loop *loop = files->loop;
    for (uint32_t id = 0; id <= loop->group_count; id++) {
        const struct rk_files_group *group = &files->groups[id];
        if (rk_files_must_rewrite(group) || group->is_rewritten || group->is_rechecking)
            return;
    }
    files->damage[0] = '\0';
    files->may_recover = false;
    loop->metrics.damaged = 0;
    rk_node_self(files->node)->is_damaged = false;
    rk_loop_log(loop, RK_LOG_WARN,
                "all snapshots are valid again, and this node votes again; check its disk");
    for (uint32_t id = 0; id <= loop->group_count; id++)
        rk_raft_allow_votes(rk_group_mutable_raft(files->groups[id].of));
    rk_node_tell(files->node);
}

void rk_files_beat(struct rk_files *files)
{
    rk_files_repair_beat(files);
    if (files->may_recover) recover_if_repaired(files);
}
