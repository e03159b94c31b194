/* replicas.h - how many replicas must confirm a write to a master.
 *
 * With `wait` in the URL, that is its value. Without it, a write waits for all replicas,
 * because a failover can promote any of them. A replica counts from when it is online. It
 * does not stop counting when it disconnects, because that is also what a promoted replica
 * does. It stops once it can no longer be promoted in place of a master that keeps running:
 *
 *   Sentinel   a majority of the Sentinels name this master, and report the replica as down
 *              or as unlinked for down-after-milliseconds
 *   Cluster    it has been silent for cluster-node-timeout, which also sets its `fail` flag
 *   otherwise  it disconnects, has been silent for 5 s, or lacks a write that is 5 s old
 *
 * Private to server/redis/client. */
#ifndef RK_REDIS_REPLICAS_H
#define RK_REDIS_REPLICAS_H

#include "redis/client/redis.h"

struct rk_redis_link;

enum {
    REPLICAS_MAX = 32,
    REPLICA_VOTES_MAX = RK_REDIS_ADDRESSES_MAX + 1,
    OFFSET_SAMPLES_MAX = 16,
};

/* How far the master's replication stream had come at some time. */
struct rk_redis_offset_sample {
    uint64_t at_us, offset;
};

struct rk_redis_replica {
    uint64_t id;            /* a hash of the address that the master reports */
    uint64_t heard_us;      /* when the master last heard from it */
    uint64_t down_after_ms; /* of the Sentinel that listed it last */
    bool is_responsive;     /* in the master's last report */
    /* The Sentinels that have given up on it since it last responded, oldest first. */
    uint64_t voters[REPLICA_VOTES_MAX];
    uint32_t voter_count;
};

struct rk_redis_replicas {
    struct rk_redis_replica counted[REPLICAS_MAX];
    uint32_t counted_count;
    uint32_t responsive_count; /* in the master's last report; some may share an address */
    /* The replicas that the last Sentinel saw linked to this master. A node that connects
     * during a failover learns of the promoted one only from this. */
    uint32_t linked_count;
    struct rk_redis_offset_sample samples[OFFSET_SAMPLES_MAX]; /* newest first; 0: none */
    uint32_t node_timeout_ms; /* cluster-node-timeout; 0: unknown */
    bool is_syncing;          /* a replica is connected, but not online yet */
    bool is_unlisted;         /* the last Sentinel has rejected SENTINEL REPLICAS */
    bool is_wait_rejected;    /* the last WAIT was denied, or is unknown to the server */
};

uint32_t rk_redis_replicas_required(const struct rk_redis_link *master);
/* Takes the master's response to INFO. */
void rk_redis_replicas_read_info(struct rk_redis_link *master, struct rk_slice info);
/* Takes the response to SENTINEL REPLICAS from a Sentinel that names the current master. */
void rk_redis_replicas_read_sentinel(struct rk_redis_link *sentinel,
                                     const struct redisReply *reply);
/* The cause and the remedy while too few replicas respond. */
void rk_redis_replicas_describe(char out[RK_REDIS_TEXT_MAX],
                                const struct rk_redis_link *master);

/* --- Confirmation by replicas
 *
 * Since Redis 7.2, `WAIT` covers only what precedes the connection's own last write, and
 * a retry writes nothing. Before each `WAIT`, a node therefore sets and deletes a key
 * `rukun:{<n>}:wait`. If Redis rejects that write, the node counts no replica. */

#endif
