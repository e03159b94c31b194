/* redis_durability.h - keeps a node from using a Redis that can forget acknowledged writes.
 *
 * A master must sync every write to its append-only file. A Redis without this cluster's
 * data is claimed only once, because a second one means that the data is lost or elsewhere.
 * `--redis-durability unchecked` waives both rules.
 *
 * Redis cannot remember its own past, so the node keeps a record in its data directory.
 * Loop thread only. */
#ifndef RK_RUKUND_REDIS_DURABILITY_H
#define RK_RUKUND_REDIS_DURABILITY_H

#include "redis/client/redis.h"
#include "rukund/engine/engine.h"

enum { RK_REDIS_PASSED_MAX = 2 * RK_REDIS_NODES_MAX };

/* A master that has passed the check, as hashes. */
struct rk_redis_passed {
    uint64_t address, run_id;
};

struct rk_redis_durability {
    const struct rk_engine *engine;
    const struct rk_redis_url *url;
    bool is_checked;
    uint64_t cluster; /* a hash of the ID of the cluster that has had data in Redis, or 0 */
    struct rk_redis_passed passed[RK_REDIS_PASSED_MAX]; /* oldest first */
    uint32_t passed_count;
    bool is_unsaved; /* the last write of the record has failed */
};

/* Reads the record. `engine` and `url` are borrowed. Any error of reading a file, or
 * RK_ECORRUPT: `err` says what to do. */
RK_MUST_CHECK enum rk_status
rk_redis_durability_init(struct rk_redis_durability *durability,
                         const struct rk_engine *engine, const struct rk_redis_url *url,
                         struct rk_redis_error *err);
/* Why the master must not be used, or "". */
void rk_redis_durability_judge(char out[RK_REDIS_TEXT_MAX],
                               struct rk_redis_durability *durability,
                               const struct rk_redis_server *server);
/* Records that Redis has had data of this cluster. */
void rk_redis_durability_note_claim(struct rk_redis_durability *durability,
                                    const char *cluster);
/* Whether the node may take a Redis without an owner, and if not, the reason. `server` is
 * what that Redis has reported, or NULL. */
bool rk_redis_durability_may_claim(char reason[RK_REDIS_TEXT_MAX],
                                   const struct rk_redis_durability *durability,
                                   const char *cluster,
                                   const struct rk_redis_server *server);
#endif
