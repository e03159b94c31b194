/* witness.h - detects that this node runs on an older copy of its data directory.
 *
 * Each node tells its peers the number of its last durable log batch. The peers store that
 * number and report it back. A node whose log ended below it at the start has lost writes
 * or votes that others may rely on, so it exits and does not start again. */
#ifndef RK_HOST_NODE_WITNESS_H
#define RK_HOST_NODE_WITNESS_H

#include "host/loop/loop.h"

struct rk_node;
struct rk_member;

/* This node's log. */
struct rk_witness {
    uint64_t start_batch; /* the last batch at the start of the process */
    uint64_t batch;       /* the last durable batch */
    bool is_waiting;      /* for the reports of the peers; the node does not vote */
};

struct rk_member_witness {
    uint64_t batch;      /* the highest batch of its log that it has reported */
    uint64_t sent_batch; /* the last batch of this node's log that it was sent */
    bool
        has_confirmed; /* since the start, it has reported nothing beyond this node's log */
};

/* The node has restarted from this log, and its groups are open. */
void rk_witness_start(struct rk_node *node, const struct rk_wal_recovered *found);
void rk_witness_beat(struct rk_node *node);
/* The batch goes to the disk, and takes the positions of the peers along. */
void rk_witness_writing(const struct rk_node *node, struct rk_wal_batch *batch);
void rk_witness_written(struct rk_node *node, const struct rk_wal_batch *batch);

/* The optional field that follows a Raft message. */
void rk_witness_batch_encode(const struct rk_node *node, struct rk_member *to,
                             struct rk_buf *out);
void rk_witness_batch_receive(struct rk_member *from, struct rk_reader *in);
/* The fields of the node status section. Receiving them may be fatal. */
void rk_witness_encode(const struct rk_node *node, const struct rk_member *to,
                       struct rk_buf *out);
void rk_witness_receive(struct rk_node *node, struct rk_member *from, struct rk_reader *in);
#endif
