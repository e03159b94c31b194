/* witness.h - detects that this node runs on an older copy of its data directory.
 *
 * Each node tells its peers its position, which grows with every durable log batch. The
 * peers store the position and report it back. A node whose log ended below it at the start
 * is outdated: it has lost writes or votes that others may rely on. Raft does not count
 * such a node until it has caught up (raft/outdated.c).
 *
 * A report is too late if the node has already voted, because the new leader may lack what
 * the reporting peer has committed. That peer is left behind, and exits to keep its data.
 */
#ifndef RK_HOST_NODE_WITNESS_H
#define RK_HOST_NODE_WITNESS_H

#include "host/loop/loop.h"

struct rk_node;
struct rk_member;

enum { RK_WITNESS_GAPS_MAX = 16 };

/* This node's log. A position is a batch number plus an offset. */
struct rk_witness {
    uint64_t start_position; /* at the start of the process, or after catching up */
    uint64_t position;       /* of the last durable batch */
    uint64_t batch;          /* the number of that batch */
    uint64_t offset;         /* for the batch that is being filled */
    uint64_t writing_offset; /* for the batch that is being written */
    uint64_t floor;          /* while outdated: the position must get above this */
    /* The positions within a gap were skipped when the node voted without all reports. A
     * peer can know one of them only from a lost copy of the log. */
    struct rk_witness_gap {
        uint64_t from, to;
    } gaps[RK_WITNESS_GAPS_MAX]; /* the oldest first */
    uint32_t gap_count;
    uint64_t wait_from_ms; /* boot time at which the wait for reports began; 0: not yet */
    bool is_waiting;       /* for the reports of the peers; the node does not vote */
    bool has_voted;        /* since the start, as an intact node */
    bool has_advanced;     /* the offset is large enough for `floor` */
    bool is_from_copy;     /* see rk_wal_recovered.is_copy */
};

struct rk_member_witness {
    uint64_t position;      /* the highest one that it has reported for its log */
    uint64_t sent_position; /* the last position of this node that it was sent */
    bool has_reported;      /* since the start, what it knows of this node's log */
    bool has_greeted;       /* since the start, so it is up and its report is due */
    bool is_left_behind;    /* its report came too late */
};

/* The node has restarted from this log, and its groups are open. RK_ECORRUPT: the log has
 * lost its end, and the cluster has no other node that could supply it. */
RK_MUST_CHECK enum rk_status rk_witness_start(struct rk_node *node,
                                              const struct rk_wal_recovered *found,
                                              struct rk_storage_error *why);
void rk_witness_beat(struct rk_node *node);
/* Another node knows that the log has been longer. `evidence` says how. */
void rk_witness_outdated(struct rk_node *node, const char *evidence);
/* Call it for each Raft message that the node sends. */
void rk_witness_sending(struct rk_node *node, const struct rk_raft_message *message);
/* The batch goes to the disk, and takes the positions of the peers along. */
void rk_witness_writing(struct rk_node *node, struct rk_wal_batch *batch);
void rk_witness_written(struct rk_node *node, const struct rk_wal_batch *batch);
/* Whether the node is the only member, and has started from a copy of its files. */
bool rk_witness_is_lone_copy(const struct rk_node *node);

/* The optional field that follows a Raft message. */
void rk_witness_position_encode(const struct rk_node *node, struct rk_member *to,
                                struct rk_buf *out);
void rk_witness_position_receive(struct rk_member *from, struct rk_reader *in);
/* The fields of the node status section. */
void rk_witness_encode(const struct rk_node *node, const struct rk_member *to,
                       struct rk_buf *out);
void rk_witness_receive(struct rk_node *node, struct rk_member *from, struct rk_reader *in);

/* --- Log positions
 *
 * A data directory that was restored from an older copy is consistent in itself, so only
 * a peer can notice it. A node's log position is the number of its last durable WAL
 * batch, which covers the entries and votes of all groups, plus an offset. A design
 * decision (docs/internals/decisions/consensus.md) has the reasons.
 *
 * 1. A node sends its position in each *node* section, and after the next Raft message
 *    when it changes.
 * 2. Each peer keeps the highest position, stores it in `wal/newest`
 *    (storage/wal/wal_end.h) with its next batch, and reports it back in its
 *    *node* sections.
 * 3. A restarted node compares each peer's first report with the end of the log that it
 *    recovered. It sends that peer no position before then, because a restored log
 *    reuses batch numbers.
 * 4. If the report is higher, the node is outdated and creates `wal/outdated`. The same
 *    holds if a heartbeat's commit index is beyond its log.
 * 5. An outdated node sets flag 8 in its Raft responses, and adds a varint tag after
 *    `context`. The leader returns the tag in a heartbeat once the node has caught up.
 * 6. When all groups have caught up, the node raises its offset above every reported
 *    position and above its clock in microseconds. It then removes `wal/outdated`.
 *
 * A restarted node neither votes nor campaigns until every member has reported, or for
 * one election timeout after the first report. If it votes without all reports, it
 * raises its offset too, and stores the range of positions that it skips. A first report
 * above its start, or within such a range, then comes too late. The node ignores that
 * peer's Raft messages, and tells it to exit. */

#endif
