/* read_lease.c - lets a leader serve cache reads without a quorum round.
 *
 * A majority that confirms a round has not elected another leader before the round was
 * sent. A successor can be elected at any moment afterwards, because elections need not
 * wait for a timeout. Instead, every node that learns of a new term holds back its
 * acknowledgements of cache writes for longer than a lease lasts. A former leader therefore
 * misses no acknowledged write while its lease runs.
 *
 * A consume whose topics take turns uses the lease to look for an earlier attempt, so its
 * takes are held back too. Locks and other queue requests are not.
 *
 * Both periods are measured by the boot clock. The margin between them allows for clocks
 * whose rates differ by a fifth. */
#include "host/shard/shard_internal.h"

#include "base/mutant.h"

enum { LEASE_MS = 200, RENEW_MS = LEASE_MS / 2, HOLD_MS = 250 };

/* The process may have been paused since the iteration began. */
static uint64_t exact_now(const struct rk_loop *loop)
{
    return loop->io.boot_ms != NULL ? loop->io.boot_ms(loop->io.context)
                                    : rk_loop_now(loop);
}

static bool is_only_voter(const struct rk_group *group)
{
    const struct rk_raft_conf_state *conf = &group->conf;
    return conf->voters.count == 1 && conf->voters_outgoing.count == 0 &&
           conf->voters.ids[0] == group->loop->number;
}

void rk_read_lease_reset(struct rk_group *group)
{
    uint64_t hold_ms = RK_MUTANT(read_lease_outlasts_hold) ? HOLD_MS / 5 : HOLD_MS;
    group->lease.until_ms = 0;
    for (int i = 0; i < RK_HOST_READ_ROUNDS; i++)
        group->rounds[i].led_ms = 0;
    uint64_t term = rk_raft_term(group->raft);
    /* A sole voter's predecessor has committed its own removal, which ended its lease. */
    if (term == group->lease.held_term || is_only_voter(group)) return;
    group->lease.hold_until_ms = exact_now(group->loop) + hold_ms;
    if (rk_raft_leader(group->raft) != RK_RAFT_NONE) group->lease.held_term = term;
}

void rk_read_lease_extend(struct rk_group *group, const struct rk_read_round *round)
{
    if (round->led_ms == 0) return;
    uint64_t until_ms = round->led_ms + LEASE_MS;
    if (group->lease.until_ms < until_ms) group->lease.until_ms = until_ms;
}

static bool has_round(const struct rk_group *group)
{
    for (int i = 0; i < RK_HOST_READ_ROUNDS; i++)
        if (group->rounds[i].request.id != 0) return true;
    return !rk_list_is_empty(&group->reads_new);
}

bool rk_read_lease_covers(const struct rk_group *group)
{
    /* Raft may have stepped down since its last ready. A follower can acknowledge a write
     * as soon as this leader has told it of the commit. */
    if (!group->is_serving || !rk_raft_is_leader(group->raft) ||
        rk_raft_term(group->raft) != group->term ||
        rk_machine_index(group->machine) < group->lease.announced_index)
        return false;
    /* In the second half of a lease, one read takes the round that renews it. */
    uint64_t margin_ms = has_round(group) ? 0 : RENEW_MS;
    return exact_now(group->loop) + margin_ms < group->lease.until_ms;
}

bool rk_read_lease_holds(const struct rk_call *call)
{
    return rk_loop_now(call->group->loop) < call->group->lease.hold_until_ms &&
           call->is_write && rk_op_info((enum rk_op)call->op)->names == RK_NAMES_CACHE;
}

bool rk_read_lease_holds_take(const struct rk_call *call)
{
    return call->is_turn &&
           rk_loop_now(call->group->loop) < call->group->lease.hold_until_ms;
}
