/* Up to what moment this node's copy of a group is complete, for those who rely on being
 * told of all that changes. A node that is cut off from the others says nothing wrong, and
 * nothing new; so it has to ask the leader, as reads do. */
#include "host/shard/shard_internal.h"

#include "base/mutant.h"

static void begin(struct rk_group *group)
{
    struct rk_loop *loop = group->loop;
    struct rk_fresh *fresh = &group->fresh;
    uint64_t request = ++loop->read_request;
    fresh->request = 0;
    /* A history that began from a backup counts from its first entry on. */
    if (rk_machine_history(group->machine) == 0 ||
        rk_raft_read_index(rk_group_mutable_raft(group), request) != RK_OK)
        return;
    fresh->request = request;
    fresh->running = fresh->asked;
    fresh->asked_ms = rk_loop_now(loop);
}

uint64_t rk_shard_fresh_ask(struct rk_shard *shard, uint32_t number)
{
    struct rk_loop *loop = shard->loop;
    if (!loop->is_running || number > loop->group_count) return 0;
    struct rk_group *group = shard->groups[number];
    struct rk_fresh *fresh = &group->fresh;
    bool is_news = fresh->asked == 0 || !RK_MUTANT(complete_of_before);
    if (fresh->asked == fresh->running && is_news) fresh->asked++;
    if (fresh->request == 0 && fresh->index == 0) begin(group);
    return fresh->asked;
}

void rk_group_fresh_confirmed(struct rk_group *group, const struct rk_raft_read_state *read)
{
    struct rk_fresh *fresh = &group->fresh;
    if (fresh->request == 0 || fresh->request != read->request) return;
    fresh->request = 0;
    if (!read->is_lost) fresh->index = read->index;
}

uint64_t rk_shard_fresh_seen(struct rk_shard *shard, uint32_t number)
{
    struct rk_loop *loop = shard->loop;
    if (!loop->is_running || number > loop->group_count) return 0;
    struct rk_group *group = shard->groups[number];
    struct rk_fresh *fresh = &group->fresh;
    if (fresh->index != 0 && (rk_machine_index(group->machine) >= fresh->index ||
                              RK_MUTANT(complete_before_apply))) {
        fresh->seen = fresh->running;
        fresh->index = 0;
    }
    bool is_late = fresh->request != 0 &&
                   rk_loop_now(loop) - fresh->asked_ms >= 3 * (uint64_t)loop->heartbeat_ms;
    bool is_idle = fresh->request == 0 && fresh->index == 0;
    if (fresh->seen < fresh->asked && (is_idle || is_late)) begin(group);
    return fresh->seen;
}
