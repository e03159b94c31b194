/* Members whose log is older than it has been, as after the restore of a volume snapshot.
 *
 * Such a member may have forgotten entries, terms and votes, so a majority that includes it
 * need not overlap with an earlier one. It tags its responses, and they count only if all
 * voters agree (see tracker.c). The leader then appends a new entry. Once that entry is
 * committed and the member has it, the member has every committed entry, and a candidate
 * with one of its forgotten votes can no longer win. The member then counts again. */
#include "raft/internal.h"

static void tag_responses(struct rk_raft_queue *queue, uint64_t tag)
{
    for (size_t i = 0; i < queue->count; i++) {
        struct rk_raft_message *message = &queue->items[queue->head + i];
        if (rk_raft_is_response_type(message->type)) message->outdated = tag;
    }
}

void rk_raft_mark_outdated(struct rk_raft *raft)
{
    if (raft->outdated != 0) return;
    /* The tag is random, so that a confirmation for an earlier process does not match. */
    raft->outdated = 1 + rk_random_below(&raft->random, UINT32_MAX);
    if (raft->role != RK_RAFT_FOLLOWER)
        rk_raft_become_follower(raft, raft->term, RK_RAFT_NONE);
    tag_responses(&raft->out, raft->outdated);
    tag_responses(&raft->after, raft->outdated);
    tag_responses(&raft->held, raft->outdated);
}

bool rk_raft_is_outdated(const struct rk_raft *raft)
{
    return raft->outdated != 0;
}

void rk_raft_recovery_track(struct rk_raft *raft, struct rk_raft_peer *peer, uint64_t tag)
{
    RK_ASSERT(raft->role == RK_RAFT_LEADER && peer->id != raft->id);
    if (tag != 0 && tag != peer->outdated) {
        const struct rk_raft_entry fresh = {.type = RK_RAFT_ENTRY_NORMAL};
        rk_raft_peer_reset(peer, rk_raft_log_last(&raft->log) + 1);
        enum rk_status status = rk_raft_leader_append(raft, &fresh, 1);
        RK_ASSERT(status == RK_OK); /* rk_raft_prepare has reserved the space */
        peer->outdated = tag;
        peer->recovery_index = rk_raft_log_last(&raft->log);
        rk_raft_broadcast_append(raft);
    }
    peer->awaits_confirmation = tag != 0;
}

bool rk_raft_recoveries_finish(struct rk_raft *raft)
{
    bool has_finished = false;
    RK_ASSERT(raft->role == RK_RAFT_LEADER);
    for (uint32_t i = 0; i < raft->tracker.count; i++) {
        struct rk_raft_peer *peer = &raft->tracker.peers[i];
        if (peer->recovery_index == 0 || peer->match < peer->recovery_index ||
            (raft->log.committed < peer->recovery_index &&
             !RK_MUTANT(recovers_uncommitted)))
            continue;
        peer->recovery_index = 0;
        if (peer->id == raft->id) raft->outdated = 0;
        has_finished = true;
    }
    return has_finished;
}

uint64_t rk_raft_recovery_confirmation(const struct rk_raft_peer *peer)
{
    return peer->awaits_confirmation && peer->recovery_index == 0 ? peer->outdated : 0;
}
