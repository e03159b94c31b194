#include "host/shard/lock_store/fenced.h"

#include "host/shard/shard_internal.h"

#include <inttypes.h>

static const uint64_t TERM_MAX = UINT64_C(1)
                                 << 52; /* a store may compare terms as doubles */

void rk_fenced_observe(struct rk_fenced *fenced, struct rk_group *group,
                       struct rk_host_store_holder holder)
{
    uint64_t now = rk_loop_now(group->loop);
    bool is_usable = holder.term >= rk_raft_term(group->raft) && holder.term < TERM_MAX;
    if (!is_usable || holder.term != fenced->holder.term ||
        holder.activity != fenced->holder.activity ||
        now - fenced->seen_ms > RK_FENCED_GAP_MS)
        *fenced = (struct rk_fenced){.holder = holder, .since_ms = now};
    fenced->seen_ms = now;
    if (now - fenced->since_ms >= RK_FENCED_SILENCE_MS)
        (void)rk_read_index_send(&fenced->confirmation, group);
}

void rk_fenced_confirmed(struct rk_fenced *fenced, const struct rk_raft_read_state *read)
{
    if (rk_read_index_complete(&fenced->confirmation, read) && !read->is_lost)
        fenced->is_confirmed = true;
}

bool rk_fenced_campaign(struct rk_fenced *fenced, struct rk_group *group)
{
    if (!fenced->is_confirmed) return false;
    fenced->is_confirmed = false; /* after a failure, the next rejection asks again */
    uint64_t term = fenced->holder.term;
    if (rk_raft_campaign_above(rk_group_mutable_raft(group), term) != RK_OK) return false;
    rk_loop_log(group->loop, RK_LOG_WARN,
                "locks: the leader of term %" PRIu64
                " has not used the lock store for %d s, "
                "as after a restore of all volumes; starting an election above that term",
                term, RK_FENCED_SILENCE_MS / 1000);
    rk_group_leader_check(group);
    return true;
}
