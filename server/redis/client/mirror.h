/* mirror.h - a small hash that requests for every shard need, with a copy on each master.
 *
 * The original is authoritative while it has its marker field. If its master has lost it, a
 * read restores it from a copy. Outside a Cluster, there is only the original.
 *
 * A marker with the empty name is also a version, which each change raises. A read then
 * replaces an original that was rolled back with the latest copy. */
#ifndef RK_REDIS_MIRROR_H
#define RK_REDIS_MIRROR_H

#include "redis/client/shards.h"

/* The owner sets the first group of members, which are borrowed, and zeroes the rest. */
struct rk_redis_mirror {
    struct rk_redis *redis;
    struct rk_slice key; /* of the original */
    const char *name;    /* of the copies; see rk_redis_shard_key */
    const char *marker;
    /* Ends a read. `hash` is a lent reply to HGETALL, or NULL if nothing could be read. */
    void (*done)(void *context, const struct redisReply *hash);
    void *context;

    uint64_t id;   /* of the command in flight; 0: no read is in progress */
    bool is_copy;  /* the last read could not reach or restore the original */
    bool was_lost; /* the last read found the original without its marker */
    bool may_use_copy;
    uint32_t master;        /* whose copy was asked for last */
    uint64_t version;       /* of the hash that was read last; 0: none */
    uint64_t latest;        /* the highest version that this read has seen */
    uint32_t latest_master; /* whose copy has it; 0: the original */
    struct rk_redis_script script;
};

/* Calls `done` once and later, or returns false. may_use_copy: a copy may stand in for an
 * original that is unreachable. */
bool rk_redis_mirror_read(struct rk_redis_mirror *mirror, bool may_use_copy);
/* Cancels the read in progress, if any. */
void rk_redis_mirror_cancel(struct rk_redis_mirror *mirror);

/* These write in the background and ignore errors, so the owner repeats them. */

/* Sets fields in all copies. `pairs` has names and values in turn. */
void rk_redis_mirror_update(struct rk_redis_mirror *mirror, const struct rk_slice *pairs,
                            uint32_t count);
/* Copies the original that was just read, except over a later version. Adds the marker. */
void rk_redis_mirror_replace(struct rk_redis_mirror *mirror, const struct redisReply *hash);

/* --- Lost originals
 *
 * A node restores a lost original from a copy, so the history changes only if all
 * masters lose their data. If `cache:settings` was rolled back, the copy with the
 * highest version replaces it, and `cache.configure` waits for that. */

#endif
