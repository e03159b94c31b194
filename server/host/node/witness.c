#include "host/node/witness.h"

#include "base/mutant.h"
#include "host/node/node_internal.h"

#include <inttypes.h>

_Static_assert((int)RK_HOST_PEERS_MAX <= (int)RK_WAL_PEERS_MAX,
               "the log must store the position of every peer");

static bool has_all_reports(const struct rk_node *node)
{
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *member = node->members[i];
        if (member != node->self && member->disk != 0 && !member->witness.has_confirmed)
            return false;
    }
    return true;
}

static void stop_waiting(struct rk_node *node)
{
    node->witness.is_waiting = false;
    if (node->self->is_damaged) return;
    for (uint32_t id = 0; id <= node->loop->group_count; id++)
        rk_raft_allow_votes(rk_group_mutable_raft(node->groups[id].of));
}

/* Without the wait, this node could elect an outdated member just before the one peer that
 * knows better has connected. */
void rk_witness_start(struct rk_node *node, const struct rk_wal_recovered *found)
{
    node->witness.start_batch = node->witness.batch = found->last_sequence;
    for (uint32_t i = 0; i < found->peers.count; i++) {
        const struct rk_wal_peer *peer = &found->peers.peers[i];
        struct rk_member *member = rk_node_member_by_number(node, peer->number);
        if (member != NULL) member->witness.batch = peer->batch;
    }
    if (has_all_reports(node) || RK_MUTANT(votes_before_reports)) return;
    node->witness.is_waiting = true;
    for (uint32_t id = 0; id <= node->loop->group_count; id++)
        rk_raft_forbid_votes(rk_group_mutable_raft(node->groups[id].of));
}

/* A majority must be able to elect a leader while the other members are down. */
void rk_witness_beat(struct rk_node *node)
{
    const struct rk_loop *loop = node->loop;
    if (node->witness.is_waiting &&
        rk_loop_now(loop) - loop->started_ms >= loop->election_timeout_ms)
        stop_waiting(node);
}

void rk_witness_writing(const struct rk_node *node, struct rk_wal_batch *batch)
{
    struct rk_wal_peers *out = &batch->peers;
    out->count = 0;
    for (uint32_t i = 0; i < node->member_count; i++) {
        const struct rk_member *member = node->members[i];
        if (member->number != 0 && member->witness.batch != 0)
            out->peers[out->count++] =
                (struct rk_wal_peer){member->number, member->witness.batch};
    }
}

void rk_witness_written(struct rk_node *node, const struct rk_wal_batch *batch)
{
    node->witness.batch = batch->result.sequence;
}

/* A restored log reuses batch numbers. A peer is therefore sent none before it has reported
 * the number that it remembers from earlier processes. */
static uint64_t batch_for(const struct rk_node *node, const struct rk_member *to)
{
    return to->witness.has_confirmed ? node->witness.batch : 0;
}

void rk_witness_batch_encode(const struct rk_node *node, struct rk_member *to,
                             struct rk_buf *out)
{
    uint64_t batch = batch_for(node, to);
    if (batch == to->witness.sent_batch) return;
    to->witness.sent_batch = batch;
    rk_buf_varint(out, batch);
}

void rk_witness_batch_receive(struct rk_member *from, struct rk_reader *in)
{
    uint64_t batch = rk_reader_left(in) > 0 ? rk_read_varint(in) : 0;
    if (!in->is_failed && batch > from->witness.batch) from->witness.batch = batch;
}

void rk_witness_encode(const struct rk_node *node, const struct rk_member *to,
                       struct rk_buf *out)
{
    rk_buf_varint(out, batch_for(node, to));
    rk_buf_varint(out, to->witness.batch);
}

void rk_witness_receive(struct rk_node *node, struct rk_member *from, struct rk_reader *in)
{
    struct rk_witness *own = &node->witness;
    rk_witness_batch_receive(from, in);
    uint64_t seen = rk_reader_left(in) > 0 ? rk_read_varint(in) : 0;
    uint64_t end = from->witness.has_confirmed ? own->batch : own->start_batch;
    if (!in->is_failed && seen > end && !RK_MUTANT(older_copy_accepted)) {
        rk_loop_outdated(node->loop,
                         "node %s knows that the log had reached batch %" PRIu64
                         ", but it ends at batch %" PRIu64,
                         from->name, seen, end);
        return;
    }
    from->witness.has_confirmed = true;
    if (own->is_waiting && has_all_reports(node)) stop_waiting(node);
}
