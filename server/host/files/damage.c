#include "host/files/files_internal.h"

#include <inttypes.h>
#include <stdio.h>

/* Snapshot files are read back now and then, and when a follower did not take the one that
 * it was sent. A node whose data failed a checksum neither votes nor leads (rule 18 of the
 * design): it follows and serves, until it is replaced under a new number. What it has in
 * memory is sound, but it could not come back with these data. */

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
    if (work == NULL || rk_files_is_damaged(files)) return false;
    struct rk_files_group *group = next_to_verify(files);
    if (group == NULL) return false;
    group->is_suspect = false;
    if (group->mark_index == 0) return false; /* none yet */
    work->id = (struct rk_snapshot_id){group->id, group->mark_index, group->mark_term};
    rk_files_work_start(files, work, RK_WORK_VERIFY);
    return true;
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
    rk_loop_log(loop, RK_LOG_ERROR,
                "data on disk is corrupt: %s; this node no longer votes or leads; replace "
                "it with: rukun cluster replace %s",
                why, loop->name);
    for (uint32_t id = 0; id <= loop->group_count; id++)
        rk_raft_forbid_votes(rk_group_raft(files->groups[id].of));
    /* At once, so that nobody hands a leadership back. */
    rk_node_tell(files->node);
}

void rk_files_verified(struct rk_files *files, const struct rk_host_work *work)
{
    struct rk_loop *loop = files->loop;
    const struct rk_files_group *group = &files->groups[work->id.group];
    if (work->status == RK_OK) loop->metrics.snapshots_verified++;
    if (work->status == RK_OK || group->mark_index != work->id.index) return;
    /* The log names it: a file that is gone is as bad as one that is wrong. */
    if (work->status == RK_ECORRUPT || work->status == RK_ENOENT)
        damaged(files, work->error.message);
    else
        rk_loop_log(loop, RK_LOG_WARN, "group %u: cannot verify the snapshot: %s",
                    group->id, work->error.message);
}

/* --- damaged ------------------------------------------------------------------------- */

static bool are_enough(const struct rk_node *node, const struct rk_raft_members *voters)
{
    uint32_t sound = 0;
    for (uint32_t i = 0; i < voters->count; i++) {
        const struct rk_member *member = rk_node_member_by_number(node, voters->ids[i]);
        /* A link that fell says sooner than silence that a node is gone. */
        sound += member != NULL && member != rk_node_self(node) && !member->is_damaged &&
                 rk_member_is_up(node, member) && member->links[RK_LINK_BULK].is_up;
    }
    return sound > voters->count / 2;
}

/* Hands over what it leads. While the others alone could not elect anyone it goes on: then
 * there would be no leader at all. */
void rk_files_beat(struct rk_files *files)
{
    rk_files_repair_beat(files);
    if (!rk_files_is_damaged(files)) return;
    for (uint32_t id = 0; id <= files->loop->group_count; id++) {
        struct rk_group *group = files->groups[id].of;
        const struct rk_raft_conf_state *conf = rk_group_conf(group);
        if (rk_group_is_leader(group) && are_enough(files->node, &conf->voters) &&
            (conf->voters_outgoing.count == 0 ||
             are_enough(files->node, &conf->voters_outgoing)))
            (void)rk_node_step_aside(files->node, group);
    }
}
