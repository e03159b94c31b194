/* continuity.c - keeps a group's timers running through short interruptions.
 *
 * Only an election restarts timers. A gap in the leader's own clock postpones them, and so
 * do a stall of the commits and a leadership transfer while it blocks proposals. After a
 * transfer, the former leader sends their remaining time. Its successor restarts them as
 * usual, and shortens them when the list arrives, so a list that is lost or late does no
 * harm. */

#include "host/shard/lock_store/keeper.h"

#include "base/mutant.h"
#include "state/durations.h"

/* --- Pauses and transfers
 *
 * None of this is replicated:
 *
 * Event | Effect on leases and visibility timeouts:
 * - The leader's event loop has a gap of more than two heartbeats | The timers are
 *   postponed by the gap, less one heartbeat.
 * - The gap is an election timeout or more | Each timer also has at least the gap left,
 *   or its full length. A long freeze thus acts like a restart, while recurring ones
 *   still let timers expire.
 * - Entries have waited for an election timeout, and none has committed | The timers are
 *   paused until one commits. Each then has at least that pause left, or its full
 *   length, because the renewals that waited carry old timestamps.
 * - A transfer blocks proposals | The timers are paused, unless a stall already pauses
 *   them.
 * - A transfer succeeds | The former leader sends the remaining times to its successor.
 *
 * The former leader makes that list after it has stepped down, so it covers every
 * keepalive. A timer restarts if the list is lost, or if it is beyond the list's limit
 * of 65,536 timers. */

enum { GAP_HEARTBEATS = 2 }; /* a longer event loop iteration is a gap */

static struct rk_keeper *keeper_of(const struct rk_group *group)
{
    return group->id == 0 ? group->shard->keeper : NULL;
}

/* --- pauses -------------------------------------------------------------------------- */

static void postpone(struct rk_group *group, struct rk_pause pause)
{
    struct rk_keeper *keeper = keeper_of(group);
    if (!group->is_serving) return;
    rk_machine_pause(group->machine, rk_group_time(group), pause);
    if (keeper == NULL || keeper->machine == NULL) return;
    uint64_t now = rk_keeper_time(keeper);
    rk_machine_pause(keeper->machine, now, pause);
    /* The keeper must not count this time again as a stall of its store. */
    keeper->idle_ms = rk_smaller(keeper->idle_ms + pause.lost_ms, now);
}

/* A restart after every gap would let recurring gaps keep a dead holder's lease forever.
 * After a long one, clients have given up on this node and need time to return. */
void rk_shard_clock_advanced(struct rk_shard *shard, uint64_t passed_ms)
{
    const struct rk_loop *loop = shard->loop;
    if (passed_ms <= GAP_HEARTBEATS * (uint64_t)loop->heartbeat_ms) return;
    if (passed_ms >= RK_HOST_STOOD_MS) {
        shard->stood_ms = passed_ms;
        shard->stood_at_ms = rk_loop_now(loop);
    }
    const struct rk_pause pause = {
        .lost_ms = passed_ms - loop->heartbeat_ms,
        .grace_ms = passed_ms >= loop->election_timeout_ms ? passed_ms : 0};
    for (uint32_t id = 0; loop->is_running && id <= loop->group_count; id++)
        if (!RK_MUTANT(pause_counted)) postpone(shard->groups[id], pause);
}

/* A follower whose disk hangs still responds, so the leader stays in office. The renewals
 * that wait for it carry old timestamps, which the grace makes up for. */
void rk_group_pause_tick(struct rk_group *group)
{
    const struct rk_loop *loop = group->loop;
    uint64_t committed = rk_raft_committed(group->raft);
    bool is_stalled = group->is_serving && committed == group->last_committed &&
                      committed < rk_raft_last_index(group->raft);
    group->last_committed = committed;
    group->uncommitted_ms = is_stalled ? group->uncommitted_ms + loop->tick_ms : 0;
    struct rk_pause pause = {.lost_ms = loop->tick_ms};
    pause.is_stall =
        group->uncommitted_ms > loop->election_timeout_ms && !RK_MUTANT(stall_counted);
    if (pause.is_stall) pause.grace_ms = group->uncommitted_ms - loop->election_timeout_ms;
    if (pause.is_stall || rk_raft_transferee(group->raft) != RK_RAFT_NONE)
        postpone(group, pause);
}

/* --- transfers ----------------------------------------------------------------------- */

void rk_group_succession_observe(struct rk_group *group,
                                 const struct rk_raft_message *message)
{
    struct rk_succession *succession = &group->succession;
    if (message->type == RK_RAFT_MSG_TIMEOUT_NOW) {
        succession->planned_term = message->term + 1;
        succession->successor = message->to;
    } else if (message->type == RK_RAFT_MSG_VOTE &&
               message->campaign == RK_RAFT_CAMPAIGN_TRANSFER) {
        succession->planned_term = message->term;
        succession->successor = message->from;
    }
}

void rk_group_succession_record(struct rk_group *group)
{
    struct rk_succession *succession = &group->succession;
    if (group->leader == RK_RAFT_NONE) return;
    if (group->term != succession->planned_term && group->leader != succession->leader) {
        succession->deposed = succession->leader;
        succession->deposed_ms = rk_loop_now(group->loop);
    }
    succession->leader = group->leader;
}

bool rk_group_has_deposed(const struct rk_group *group, uint64_t number, uint64_t within_ms)
{
    return group->succession.deposed == number &&
           rk_loop_now(group->loop) - group->succession.deposed_ms < within_ms;
}

/* The machine with the group's leases, and its time. NULL: this node does not serve them.
 */
static struct rk_machine *leases_of(const struct rk_group *group, uint64_t *now)
{
    const struct rk_keeper *keeper = keeper_of(group);
    if (!group->is_serving || (keeper != NULL && keeper->state != RK_KEEPER_SERVING))
        return NULL;
    return rk_group_figures(group, now);
}

void rk_group_timers_send(struct rk_group *group, uint64_t led_term)
{
    const struct rk_shard_outside *outside = &group->shard->outside;
    const struct rk_keeper *keeper = keeper_of(group);
    uint64_t now;
    struct rk_buf list;
    struct rk_machine *machine = leases_of(group, &now);
    /* After any other term, another leader may have renewed sessions meanwhile. */
    if (machine == NULL || group->succession.planned_term != led_term + 1) return;
    /* No renewal could be applied since the keeper began to wait for its store. */
    if (keeper != NULL && keeper->has_batch) now = keeper->idle_ms;
    rk_buf_init(&list);
    rk_buf_varint(&list, led_term + 1);
    rk_machine_durations_encode(machine, now, &list);
    if (rk_buf_check(&list) == RK_OK)
        outside->send_timers(outside->context, group, group->succession.successor,
                             rk_buf_slice(&list));
    rk_buf_fini(&list);
}

void rk_group_timers_receive(struct rk_group *group, struct rk_slice list)
{
    rk_buf_fini(&group->succession.timers);
    rk_buf_init(&group->succession.timers);
    rk_buf_append_slice(&group->succession.timers, list);
}

void rk_group_timers_resume(struct rk_group *group)
{
    struct rk_succession *succession = &group->succession;
    struct rk_reader in;
    uint64_t now = 0;
    if (succession->timers.size == 0) return;
    rk_reader_init(&in, rk_buf_slice(&succession->timers));
    uint64_t term = rk_read_varint(&in);
    if (term == succession->planned_term && term == rk_raft_term(group->raft)) {
        struct rk_machine *machine = leases_of(group, &now);
        if (machine == NULL) return;
        /* Renewals that the transfer held up need a moment to get here. */
        if (!RK_MUTANT(transfer_restarts_timers))
            rk_machine_durations_resume(machine, now + group->loop->heartbeat_ms,
                                        rk_slice_of(in.at, rk_reader_left(&in)));
    }
    rk_buf_fini(&succession->timers);
    rk_buf_init(&succession->timers);
}
