/* loop.h - inside server/host: what its rooms have in common on their event loop, and none
 * of them owns: who this node is, the moment of the turn, the batch for the log, memory for
 * one event, effects and counters.
 *
 * Shards on several threads would each have one. */
#ifndef RK_HOST_LOOP_H
#define RK_HOST_LOOP_H

#include "base/alloc.h"
#include "base/containers/arena.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/random.h"
#include "host/host.h"

enum {
    RK_HOST_NAME_MAX = 64,         /* bytes of a node's name */
    RK_HOST_WHY_SIZE = 256,        /* of a text that says why */
    RK_HOST_APPLY_SIZE = 64 << 10, /* applied in one flush; a millisecond or two */
    RK_HOST_CARRY_MAX = 16 * RK_HOST_APPLY_SIZE, /* copied in one flush; likewise */
    /* See rk_host_expedite. */
    RK_HOST_EXPEDITE_MS = 50,                /* how long it lasts */
    RK_HOST_EXPEDITE_ENTRIES = 40,           /* of data groups, applied in one flush */
    RK_HOST_EXPEDITE_BATCH_SIZE = 512 << 10, /* of a WAL batch that stops bulk input */
};

struct rk_backlog;

struct rk_loop {
    struct rk_host_io io;
    struct rk_fs *fs;
    const char *wal_dir;
    struct rk_backlog *backlog; /* see backlog/backlog.h */
    char name[RK_HOST_NAME_MAX + 1];
    uint64_t number;      /* of this node; 0 before the birth of its cluster */
    uint32_t group_count; /* data groups */
    uint32_t tick_ms, election_timeout_ms, heartbeat_ms;
    uint32_t calls_step;
    uint64_t fence_floor;
    uint32_t machine_version; /* newest that this node takes part in */

    struct rk_host_time now;
    uint64_t started_ms; /* boot time at which it began to take part */
    uint64_t rest_ms;    /* by which the last iteration has put off the next tick */
    bool has_time;
    bool is_running;            /* born or adopted: its groups take part */
    bool is_impaired;           /* see rk_member_is_impaired */
    bool is_dead;               /* fatal was reported */
    bool has_more;              /* the last flush left work */
    uint64_t flush_size;        /* bytes applied in this turn, and of large proposals */
    uint64_t expedite_until_ms; /* see rk_host_expedite */
    uint64_t applying;          /* see rk_host_applying */

    struct rk_wal_batch *filling;
    struct rk_wal_batch *writing; /* NULL: none at the disk */
    uint64_t writing_bytes;       /* its size then; the disk thread changes the batch */
    uint64_t writing_ms;          /* boot time at which the disk got it */
    uint64_t last_write_ms;       /* how long the batch before it took */
    uint64_t snapshot_write_ms;   /* boot time at which the current one began; 0: none */
    bool is_snapshot_hung;        /* that write has taken far too long */
    bool is_urgent;               /* filling must be durable soon */
    bool is_log_over;             /* is_over of the last batch; see struct rk_wal_space */
    bool is_log_shrinking;        /* snapshots are about to free much of the log's space */

    struct rk_random random;
    uint64_t boot_id;
    uint64_t read_request; /* the last one used */

    struct rk_arena arena;   /* decodes; reset at the end of each event */
    struct rk_arena replies; /* queries and merges */
    struct rk_buf scratch;
    struct rk_host_metrics metrics;
};

void rk_loop_init(struct rk_loop *loop, const struct rk_host_io *io, uint64_t seed);
void rk_loop_fini(struct rk_loop *loop);
static inline uint64_t rk_loop_now(const struct rk_loop *loop)
{
    return loop->now.boot_ms;
}
/* See rk_host_expedite. */
static inline void rk_loop_expedite(struct rk_loop *loop)
{
    loop->expedite_until_ms = rk_loop_now(loop) + RK_HOST_EXPEDITE_MS;
}
static inline bool rk_loop_is_expediting(const struct rk_loop *loop)
{
    return rk_loop_now(loop) < loop->expedite_until_ms;
}
/* This turn has done as much as one may: the rest is for the next one. */
bool rk_loop_is_sated(const struct rk_loop *loop);
/* An entry was applied, with work as of so many bytes. */
void rk_loop_applied(struct rk_loop *loop, uint64_t size);
/* Bytes of entries were copied, to or from a peer, a caller or the log. */
static inline void rk_loop_carried(struct rk_loop *loop, uint64_t size)
{
    loop->flush_size += size / (RK_HOST_CARRY_MAX / RK_HOST_APPLY_SIZE);
}
__attribute__((format(printf, 3, 4))) void
rk_loop_log(const struct rk_loop *loop, enum rk_log_level level, const char *format, ...);
/* The node can not go on. Only the first reason is said. */
__attribute__((format(printf, 3, 4))) void
rk_loop_fatal(struct rk_loop *loop, enum rk_status status, const char *format, ...);
/* Sets or removes the mark of storage/wal/wal_end.h. It waits for the disk. */
RK_MUST_CHECK enum rk_status rk_loop_mark_outdated(const struct rk_loop *loop,
                                                   bool is_outdated);
/* Likewise for the mark of a duplicate; see node/duplicate.h. */
RK_MUST_CHECK enum rk_status rk_loop_mark_duplicate(const struct rk_loop *loop);
bool rk_loop_is_marked_duplicate(const struct rk_loop *loop);
/* Other nodes have continued from older copies of their data, as the text says. This is
 * fatal, because following them would overwrite this node's data. */
__attribute__((format(printf, 2, 3))) void rk_loop_diverged(struct rk_loop *loop,
                                                            const char *format, ...);

/* A leader steps down unless a majority responds within two thirds of the election timeout.
 */
static inline uint32_t rk_loop_quorum_ticks(const struct rk_loop *loop)
{
    uint32_t timeout = (loop->election_timeout_ms + loop->tick_ms - 1) / loop->tick_ms;
    return (2 * timeout + 2) / 3;
}

/* --- The event loop
 *
 * --- Responsiveness
 *
 * One thread serves all requests of a node. An iteration should finish within 5 ms for
 * any request.
 *
 * - An iteration spends up to 1.5 ms reading input and 1.5 ms applying entries.
 * - A separate thread decodes large requests and converts between JSON and msgpack
 *   (`server/rukund/sys/convert.c`). Later requests on the same connection wait for it.
 * - Large responses are sent in pieces as the client reads them. All connections share
 *   one buffer limit (docs/internals/decisions/storage.md).
 * - A purge, a cache drop, an invalidation by prefix and a `lock.break` with many
 *   holders take effect at once. Their memory is freed in steps, with one log entry per
 *   step.
 * - Tables are never copied whole. Hash maps split a few buckets per insert, and arrays
 *   grow by one page.
 *
 * --- Locks beside bulk traffic
 *
 * A lock request needs several iterations: one to read it, and one after each sync and
 * each acknowledgement. While latency matters, the node therefore *expedites*: it does
 * bulk work in iterations of a few dozen requests, and leaves the rest in the clients'
 * sockets.
 *
 * A connection is *bulk* while it has more than 32 requests or 32 KiB to read. The node
 * expedites for 50 ms after a request of group 0, or of a light connection beside a bulk
 * one. Peers, light connections and group 0 then go first.
 *
 * Bulk input never stops for more than about 25 ms, because a release or a keepalive may
 * follow on the same connection. Such a request still waits for those before it, so a
 * bulk publisher should have its own client. A single entry is never split: a lock can
 * wait for one large publish, consume or ack.
 *
 * Redis executes the commands of a connection in order. With that engine, other commands
 * therefore overtake the bulk requests that the node has not sent, and it keeps few of
 * those in flight (`server/redis/client/lanes.c`). */

#endif
