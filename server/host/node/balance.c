/* balance.c - the rules that move a leader without an election.
 *
 * 1. A leader that is unfit resigns. One slow sync does not make it unfit.
 * 2. Placement moves one group at a time, and never soon after a change. Spread assigns the
 *    groups to the members in the order of their names. Together moves them to the member
 *    that already leads the most.
 * 3. An operator asks for it with cluster.transfer.
 *
 * Each transfer carries the group's timers; see shard/continuity.c. */
#include "host/node/node_internal.h"

#include "base/mutant.h"

enum {
    SETTLE_STEPS = 5, /* after a change of leader, or the start */
    /* A member that lost a group in an election does not get it back for this long. Its
     * next fault would otherwise restart the same timers again. */
    DEPOSED_STEPS = RK_ELAPSED_FROM_MS / 1000,
    HOLD_MS = 600000, /* after a leader was placed by hand */
    CATCH_UP_ENTRIES = 1024,
    /* By then, the other members have reported an outage that they share. A change of
     * leader during one would cost the holders their locks. */
    STORE_PATIENCE_MS = 10000,
};

static uint64_t settle_ms(const struct rk_node *node)
{
    return SETTLE_STEPS * (uint64_t)node->placement.step_ms;
}

static bool is_voter(const struct rk_node_group *group, const struct rk_member *member)
{
    for (uint32_t i = 0; i < rk_group_conf(group->of)->voters.count; i++)
        if (rk_group_conf(group->of)->voters.ids[i] == member->number) return true;
    return false;
}

static bool is_stalled(const struct rk_node_group *group, const struct rk_member *member)
{
    return group->id != 0 && (member->stalled_groups >> (group->id - 1) & 1) != 0;
}

/* This matters for the data groups too, because clients and the relay follow their leaders.
 */
static bool lacks_store(const struct rk_node *node, const struct rk_member *member)
{
    return member->is_store_unusable &&
           (member != node->self ||
            rk_loop_now(node->loop) - node->store_patience_ms >= STORE_PATIENCE_MS);
}

static bool may_keep(const struct rk_node_group *group, const struct rk_member *member)
{
    return member->wish != RK_MEMBER_LEAVING && !member->is_damaged &&
           is_voter(group, member);
}

/* The members in the order in which they are to lead the group: `place` 0 is the first. */
static struct rk_member *in_line(const struct rk_node_group *group, uint32_t place)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < group->node->member_count; i++)
        count += may_keep(group, group->node->members[i]);
    if (place >= count) return NULL;
    uint32_t first = group->node->self->placement.is_spread ? group->id : 0;
    uint32_t wanted = (first + place) % count;
    for (uint32_t i = 0; i < group->node->member_count; i++) {
        struct rk_member *member = group->node->members[i];
        if (may_keep(group, member) && wanted-- == 0) return member;
    }
    return NULL;
}

bool rk_node_can_lead(const struct rk_node_group *group, const struct rk_member *member)
{
    return may_keep(group, member) && rk_member_is_up(group->node, member) &&
           !is_stalled(group, member) && !lacks_store(group->node, member) &&
           !member->is_aside && rk_node_is_clock_fit(group->node, member);
}

static uint32_t led_count(const struct rk_node *node, const struct rk_member *member)
{
    uint32_t count = 0;
    for (uint32_t id = 0; id <= node->loop->group_count; id++)
        count += rk_raft_leader(rk_group_raft(node->groups[id].of)) == member->number;
    return count;
}

struct rk_member *rk_node_main_leader(const struct rk_node_group *group)
{
    const struct rk_node *node = group->node;
    struct rk_member *best = NULL;
    uint32_t best_count = 0;
    for (uint32_t i = 0; i < node->member_count; i++) {
        if (!rk_node_can_lead(group, node->members[i])) continue;
        uint32_t count = led_count(node, node->members[i]);
        if (best != NULL && count <= best_count) continue;
        best = node->members[i];
        best_count = count;
    }
    return best;
}

static struct rk_member *preferred(const struct rk_node_group *group)
{
    return group->node->self->placement.is_spread ? in_line(group, 0)
                                                  : rk_node_main_leader(group);
}

/* How many are to lead it before this node. */
static uint32_t place_of(const struct rk_node_group *group)
{
    uint32_t place = 0;
    for (struct rk_member *member = in_line(group, 0);
         member != NULL && member != group->node->self; member = in_line(group, place))
        place++;
    return place;
}

static bool is_healthy(const struct rk_node *node, const struct rk_member *member)
{
    return !rk_member_is_impaired(member) && !member->condition.is_disk_hung &&
           !lacks_store(node, member) && rk_node_is_clock_fit(node, member);
}

/* A slow member may be about to get the same verdict as the leader. */
static bool is_good_successor(const struct rk_node *node, const struct rk_member *member)
{
    return is_healthy(node, member) && !member->condition.is_slow;
}

/* The other voter with the most of the log, of the good successors if there are any. A tie
 * goes to the heir. */
static struct rk_member *successor(const struct rk_node_group *group,
                                   const struct rk_raft_status *status)
{
    const struct rk_node *node = group->node;
    struct rk_member *best = NULL;
    uint64_t best_match = 0;
    bool is_best_fit = false;
    for (uint32_t i = 0; i < status->progress_count; i++) {
        const struct rk_raft_progress *progress = &status->progress[i];
        struct rk_member *member = rk_node_member_by_number(node, progress->id);
        if (member == NULL || member == node->self || progress->is_learner ||
            member->wish == RK_MEMBER_LEAVING || member->is_damaged ||
            is_stalled(group, member) || !rk_member_is_up(node, member))
            continue;
        bool is_fit = is_good_successor(node, member);
        bool is_ahead = progress->match == best_match
                            ? member->number == node->self->placement.heir
                            : progress->match > best_match;
        bool is_better = is_fit == is_best_fit ? is_ahead : is_fit;
        if (best != NULL && !is_better) continue;
        best = member;
        best_match = progress->match;
        is_best_fit = is_fit;
    }
    return best;
}

/* It has most of the log, and on its disk what was committed a second ago (`committed`):
 * behind a disk that hangs the next leader would have to be found at once. */
static bool is_caught_up(const struct rk_raft_status *status,
                         const struct rk_member *member, uint64_t committed)
{
    for (uint32_t i = 0; i < status->progress_count; i++)
        if (status->progress[i].id == member->number)
            return status->progress[i].match + CATCH_UP_ENTRIES >= status->last_index &&
                   status->progress[i].match >= committed;
    return false;
}

static bool hand_over(struct rk_node_group *group, struct rk_member *to)
{
    if (rk_raft_transfer(rk_group_mutable_raft(group->of), to->number) != RK_OK)
        return false;
    group->transfer_ms = rk_loop_now(group->loop);
    rk_loop_log(group->loop, RK_LOG_INFO, "group %u: transferring leadership to %s",
                group->id, to->name);
    return true;
}

/* TIMERS: varint group, and the list. It can be large, so it stays off the control link. */
void rk_node_timers_send(struct rk_node *node, const struct rk_group *group, uint64_t to,
                         struct rk_slice list)
{
    struct rk_member *member = rk_node_member_by_number(node, to);
    if (member == NULL || member == node->self) return;
    struct rk_buf *out = rk_node_section(node, member, RK_LINK_BULK, RK_SECTION_TIMERS);
    rk_buf_varint(out, rk_group_id(group));
    rk_buf_append_slice(out, list);
    rk_node_section_end(node, member, RK_LINK_BULK);
}

void rk_node_timers_receive(struct rk_node *node, struct rk_slice body)
{
    struct rk_reader in;
    rk_reader_init(&in, body);
    uint64_t id = rk_read_varint(&in);
    if (in.is_failed || id > node->loop->group_count)
        node->loop->metrics.frames_dropped++;
    else
        rk_group_timers_receive(node->groups[id].of,
                                rk_slice_of(in.at, rk_reader_left(&in)));
}

/* --- rule 1: an unfit leader resigns ------------------------------------------------- */

static bool others_can_elect(const struct rk_node *node,
                             const struct rk_raft_members *voters)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < voters->count; i++) {
        const struct rk_member *member = rk_node_member_by_number(node, voters->ids[i]);
        /* A closed link shows sooner than silence that a node is gone. */
        count += member != NULL && member != node->self && !member->is_damaged &&
                 rk_member_is_up(node, member) && member->links[RK_LINK_BULK].is_up;
    }
    return voters->count == 0 || count > voters->count / 2;
}

/* Whether any successor is better than this node. A node with corrupt data does not vote,
 * so it keeps leading if the group would otherwise have no leader. */
static bool must_resign(const struct rk_node_group *group)
{
    const struct rk_node *node = group->node;
    const struct rk_raft_conf_state *conf = rk_group_conf(group->of);
    return node->is_stopping || is_stalled(group, node->self) ||
           (node->self->wish == RK_MEMBER_LEAVING && rk_group_is_serving(group->of) &&
            conf->voters_outgoing.count == 0) ||
           (node->self->is_damaged && others_can_elect(node, &conf->voters) &&
            others_can_elect(node, &conf->voters_outgoing));
}

static struct rk_member *successor_now(const struct rk_node_group *group)
{
    struct rk_raft_status status;
    rk_raft_status(rk_group_raft(group->of), &status);
    return successor(group, &status);
}

bool rk_node_has_successor(const struct rk_node_group *group)
{
    return rk_group_is_leader(group->of) && successor_now(group) != NULL;
}

void rk_node_resign_if_unfit(struct rk_node *node)
{
    const struct rk_loop *loop = node->loop;
    /* A failed transfer blocks proposals, so attempts are spaced out. */
    uint64_t spacing_ms = node->is_stopping ? 0 : 2 * (uint64_t)loop->election_timeout_ms;
    for (uint32_t id = 0; id <= loop->group_count; id++) {
        struct rk_node_group *group = &node->groups[id];
        if (!rk_group_is_leader(group->of) ||
            rk_raft_transferee(rk_group_raft(group->of)) != RK_RAFT_NONE ||
            rk_loop_now(loop) - group->transfer_ms < spacing_ms)
            continue;
        bool must = must_resign(group);
        if (!must && is_healthy(node, node->self)) continue;
        struct rk_member *to = successor_now(group);
        if (to != NULL && (must || is_good_successor(node, to))) (void)hand_over(group, to);
    }
}

/* --- rule 2: placement --------------------------------------------------------------- */

static bool balance_one(struct rk_node_group *group)
{
    struct rk_node *node = group->node;
    struct rk_loop *loop = group->loop;
    struct rk_raft_status status;
    uint64_t now = rk_loop_now(loop);
    if (!rk_group_is_serving(group->of)) return false;
    rk_raft_status(rk_group_raft(group->of), &status);
    uint64_t committed = group->balance_commit;
    group->balance_commit = status.hard_state.commit;
    /* One slow sync sets this node aside, which would make another one the main leader. */
    if (node->self->condition.is_slow) return false;
    struct rk_member *wanted = preferred(group);
    if (wanted == NULL || wanted == node->self || now < group->hold_ms ||
        now - rk_group_changed_ms(group->of) < settle_ms(node) ||
        now - group->transfer_ms < settle_ms(node) || !rk_node_can_lead(group, wanted))
        return false;
    if (rk_group_has_deposed(group->of, wanted->number,
                             DEPOSED_STEPS * (uint64_t)node->placement.step_ms) &&
        !RK_MUTANT(deposed_leader_returns))
        return false;
    /* A node that works towards the other placement would send the group back. */
    if (wanted->placement.is_spread != node->self->placement.is_spread) return false;
    return status.transferee == 0 && is_caught_up(&status, wanted, committed) &&
           hand_over(group, wanted);
}

void rk_node_balance(struct rk_node *node)
{
    struct rk_loop *loop = node->loop;
    if (node->is_stopping || rk_loop_now(loop) - loop->started_ms < settle_ms(node)) return;
    for (uint32_t id = 0; id <= loop->group_count; id++)
        if (balance_one(&node->groups[id])) return;
}

/* At the start, when all would campaign at once, the node that the group is dealt to goes
 * first, and each next one a heartbeat later: those before it may be away, or their logs
 * behind. */
bool rk_node_may_campaign(struct rk_node *node, struct rk_group *of)
{
    struct rk_node_group *group = rk_node_group(node, of);
    const struct rk_loop *loop = node->loop;
    uint64_t now = rk_loop_now(loop);
    if (node->witness.is_waiting || !rk_node_has_contact(node, of)) return false;
    if (group->contact_ms == 0) group->contact_ms = now;
    return now - group->contact_ms >= place_of(group) * (uint64_t)loop->heartbeat_ms;
}

/* --- rule 3: cluster.transfer -------------------------------------------------------- */

/* HOLD: varint group, varint ms. The others leave the group alone for so long. */
static void hold_send(struct rk_node_group *group)
{
    struct rk_node *node = group->node;
    struct rk_loop *loop = group->loop;
    for (uint32_t i = 0; i < node->member_count; i++) {
        struct rk_member *member = node->members[i];
        if (member == node->self || member->number == 0) continue;
        struct rk_buf *out =
            rk_node_section(node, member, RK_LINK_CONTROL, RK_SECTION_HOLD);
        rk_buf_varint(out, group->id);
        rk_buf_varint(out, HOLD_MS);
        rk_node_section_end(node, member, RK_LINK_CONTROL);
    }
    group->hold_ms = rk_loop_now(loop) + HOLD_MS;
}

void rk_node_hold_receive(struct rk_node *node, struct rk_slice body)
{
    struct rk_loop *loop = node->loop;
    struct rk_reader in;
    rk_reader_init(&in, body);
    uint64_t id = rk_read_varint(&in);
    uint64_t ms = rk_read_varint(&in);
    if (in.is_failed || id > loop->group_count || ms > HOLD_MS) {
        loop->metrics.frames_dropped++;
        return;
    }
    node->groups[id].hold_ms = rk_loop_now(loop) + ms;
}

static void moved(struct rk_call *call)
{
    struct rk_reply reply;
    rk_host_reply_init(&reply, RK_OP_CLUSTER_TRANSFER);
    reply.ok = true;
    rk_call_answer(call, &reply);
}

void rk_node_transfer(struct rk_node *node, struct rk_call *call,
                      const struct rk_request *request)
{
    struct rk_node_group *group = rk_node_group(node, call->group);
    struct rk_raft_status status;
    struct rk_member *to;
    rk_raft_status(rk_group_raft(group->of), &status);
    if (RK_HAS(request, TO)) {
        to = rk_node_member_by_name(node, request->to);
    } else {
        to = preferred(group);
        if (to == NULL || to == node->self) to = successor(group, &status);
    }
    if (to == NULL || to->number == 0 || !is_voter(group, to)) {
        rk_call_fail(call, RK_ENOENT,
                     "to: the node is not a voter in group %u; list the voters with: rukun "
                     "cluster info",
                     group->id);
        return;
    }
    if (to == node->self) {
        hold_send(group);
        moved(call);
        return;
    }
    if (to->is_damaged || rk_member_is_impaired(to) || is_stalled(group, to) ||
        !rk_member_is_up(node, to) || !hand_over(group, to)) {
        rk_call_fail(call, RK_EUNAVAILABLE,
                     "node %s cannot lead group %u right now; check that it is up and "
                     "healthy, then retry",
                     to->name, group->id);
        return;
    }
    hold_send(group);
    call->min_index = to->number;
    call->state = RK_CALL_MOVING;
    rk_list_remove(&call->link);
    rk_list_push_back(&group->moving, &call->link);
}

void rk_node_moving_check(struct rk_node_group *group)
{
    struct rk_loop *loop = group->loop;
    uint64_t leader = rk_raft_leader(rk_group_raft(group->of));
    struct rk_raft_status status;
    if (rk_list_is_empty(&group->moving) || leader == RK_RAFT_NONE) return;
    rk_raft_status(rk_group_raft(group->of), &status);
    rk_list_each_safe (link, &group->moving) {
        struct rk_call *call = RK_CONTAINER(link, struct rk_call, link);
        if (leader == call->min_index)
            moved(call);
        else if (leader != loop->number || status.transferee != call->min_index)
            rk_call_fail(call, RK_EUNAVAILABLE,
                         "group %u: the leadership transfer did not complete; retry",
                         group->id);
    }
}
