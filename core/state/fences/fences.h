/* fences.h - the highest fence that writers have shown, for queue.publish and cache.put.
 *
 * Kept for each topic or cache and fence name, apart from messages and entries: deleting,
 * evicting or acknowledging those forgets no fence. Without a fence name a cache's fences
 * count for the key, a topic's for the whole topic.
 *
 * One goes a day after its last use; where room is short the oldest go, after ten minutes
 * at least. The group's floor then rises to it, and a name that is not known refuses what
 * is below, so a late writer never overwrites a successor. The floor is shared by all names
 * of the group and any writer can raise it, so it never applies to the token of a held
 * lock: the leader checks that with group 0 (rk_command.is_held). */
#ifndef RK_STATE_FENCES_H
#define RK_STATE_FENCES_H

#include "state/kernel/object.h"

enum {
    RK_FENCES_MAX = 65536, /* a group, machine version 1: more are refused */
    RK_FENCE_IDLE_MS = 86400000,
    /* From version 2 on. */
    RK_FENCE_LEAST_MS = 600000,
    RK_FENCES_ROOM = 32 << 20, /* logical bytes in a group */
};

struct rk_fence; /* opaque */

struct rk_fences {
    struct rk_map by_name;
    struct rk_heap by_use; /* those used since machine version 2, the oldest first */
    uint64_t bytes;        /* logical, of all */
    uint64_t ceiling;      /* no remembered token is higher; never used by apply */
};

enum rk_fence_area { RK_FENCE_TOPIC = 0, RK_FENCE_CACHE = 1 }; /* stand in records */

void rk_fences_init(struct rk_fences *fences);
void rk_fences_fini(struct rk_fences *fences); /* the objects are the machine's */

/* Whether the request's fence may pass; true also if it has none. False: the reply is set
 * to RK_EFENCE; in machine version 1 to RK_ELIMIT when RK_FENCES_MAX names are known.
 * `place` is the topic or cache, `key` the cache key. Changes nothing. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_fence_check(struct rk_machine *machine,
                                            struct rk_apply *apply, enum rk_fence_area area,
                                            struct rk_slice place, struct rk_slice key,
                                            bool *is_passed);
/* Notes the request's fence, if it has one, once the write is done. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_fence_note(struct rk_machine *machine,
                                           struct rk_apply *apply, enum rk_fence_area area,
                                           struct rk_slice place, struct rk_slice key);

/* A fence that was seen elsewhere; the higher one counts. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_fence_fill(struct rk_machine *machine,
                                           enum rk_fence_area area, bool is_named,
                                           struct rk_slice place, struct rk_slice key,
                                           uint64_t highest);
/* The oldest go until the others take `room` bytes, at most *steps of them, which is
 * counted down; none that was used in the last ten minutes. */
RK_MUST_CHECK enum rk_status rk_fences_give(struct rk_machine *machine, uint64_t now,
                                            uint64_t room, uint32_t *steps);
bool rk_fences_can_give(const struct rk_machine *machine, uint64_t now);
/* Its name, of which fences.c knows the parts, and the highest one seen. */
struct rk_slice rk_fence_name(const struct rk_fence *fence);
/* The topic that it guards, or the key, and then its cache in *cache. */
struct rk_slice rk_fence_subject(const struct rk_fence *fence, struct rk_slice *cache);
uint64_t rk_fence_highest(const struct rk_fence *fence);

extern const struct rk_object_class rk_fence_classes[];

/* --- Snapshot records
 *
 * A later row for a record adds to the earlier ones. docs/internals/storage-format.md
 * has the fields that all records share.
 *
 * Record | From machine version | Fields:
 * - Fencing token (kind 32), trailing fields | 2 | `varint used`: the group time of its
 *   last use */

/* --- Fencing tokens
 *
 * A data group keeps the highest fencing token per key, topic or `fence_name` for a
 * limited time (docs/operations/sizing.md). When it drops one, the group's *floor* rises
 * to that token. For an unknown name, a token below the floor is accepted only if a lock
 * is currently held with it.
 *
 * The data group's leader looks the token up in its replica of group 0 and records the
 * result in the log entry. That replica may lag, so the write first waits for a
 * ReadIndex round of group 0 (`server/host/shard/services/holders.c`). While group 0 has
 * no leader, the write waits and then fails with `unavailable`, not `stale_fence`. */

#endif
