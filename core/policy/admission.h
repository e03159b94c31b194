/* admission.h - the one policy that decides whether a request may use a resource.
 *
 * A caller describes what the request is for, how much it adds at most, and the state of
 * the account that it adds to. The policy is a pure function of these. The host keeps the
 * accounts of memory and disk, and the broker those of quotas. The end of this file
 * gives the reasons for the ceilings. */
#ifndef RK_ADMISSION_ADMISSION_H
#define RK_ADMISSION_ADMISSION_H

#include "policy/pressure.h"

enum rk_purpose {
    RK_FOR_FREEING,   /* acks, releases, deletes, purges, and writes that add nothing net */
    RK_FOR_DRAINING,  /* consumes and redrives, which load messages so that they can go */
    RK_FOR_MOVING,    /* follow-up messages and the relay's deliveries */
    RK_FOR_SPLITTING, /* a worker's new job set, which must leave space for its jobs */
    RK_FOR_LOCKING,   /* locks and sessions */
    RK_FOR_SETTINGS,  /* new topics, caches, subscriptions, schedules, tokens and roles */
    RK_FOR_STORING,   /* publishes and cache writes */
    RK_FOR_RESULTS,   /* acks and progress reports with a large value */
    RK_FOR_SET_RESULTS, /* acks whose value a job set keeps, so that it cannot be evicted */
    RK_FOR_REASONS,     /* nacks with a reason, which they can go without */
    RK_FOR_RETRIES,     /* the response that any request stores for a retry */
    RK_FOR_BOOKKEEPING, /* cache entries that cannot be evicted, and excess locks or
                           settings */
    RK_PURPOSE_COUNT
};

enum rk_resource {
    RK_RESOURCE_MEMORY,    /* resident memory; the limit is --memory-bytes */
    RK_RESOURCE_SPILLABLE, /* waiting messages in memory; the same limit */
    RK_RESOURCE_IN_FLIGHT, /* delivered messages; the same limit */
    RK_RESOURCE_RECORDS,   /* retained records; the limit is their share of memory */
    RK_RESOURCE_PROPOSED,  /* the growth of entries that are not applied yet */
    RK_RESOURCE_QUOTA,     /* bytes or objects under a prefix */
    RK_RESOURCE_WAITING,   /* the same for copies that wait in outboxes */
    RK_RESOURCE_COUNT
};

/* Those who hold little may use a reserve that the others cannot take. */
enum rk_standing {
    RK_HOLDS_MUCH,
    RK_HOLDS_LITTLE, /* the request's topic or owner is not the cause of a shortage */
    RK_HOLDS_LAST,   /* besides, no other request could free the resource */
    RK_STANDING_COUNT
};

struct rk_claim {
    enum rk_resource resource;
    enum rk_purpose purpose;
    enum rk_standing standing;
    uint64_t amount;   /* an upper bound on what the request adds */
    uint64_t limit;    /* 0: none */
    uint64_t used;     /* at the last measurement */
    uint64_t reserved; /* by admitted requests that it does not include yet */
    /* While the resource is being freed, those who hold much wait above this; 0: never. */
    uint64_t pace;
    bool is_being_freed; /* by spills or evictions that the request can wait for */
};

enum rk_verdict { RK_PROCEED, RK_WAIT, RK_REJECT }; /* the later one prevails */

enum rk_verdict rk_admit(const struct rk_claim *claim);
bool rk_disk_admits(enum rk_disk_use use, enum rk_purpose purpose,
                    enum rk_standing standing);

/* The most that `used` may be after the request; UINT64_MAX: there is no such limit. */
uint64_t rk_claim_ceiling(const struct rk_claim *claim);

/* The memory of retained records. */
struct rk_record_share {
    uint64_t bytes;     /* the limit of their claims */
    uint64_t guarantee; /* an owner with less holds little */
};

/* Their share of a memory limit, beside `quota_count` quotas that have a limit and together
 * allow `quota_bytes`. */
struct rk_record_share rk_record_share(uint64_t limit, uint32_t quota_count,
                                       uint64_t quota_bytes);

/* The memory that connections may take, and likewise lock waits, while `used` of
 * `limit` is in use. Some is always left, so that clients can drain a full node. */
uint64_t rk_waiters_share(uint64_t limit, uint64_t used);
/* The same for long polls and watchers, which are rejected before publishes. */
uint64_t rk_polls_share(uint64_t limit, uint64_t used);
/* When that share is used up, clients with few waiting requests get a reserve, so that one
 * client cannot keep out the others. `count` requests use it, and the client has `own`. */
bool rk_waiters_reserve_admits(uint64_t limit, uint32_t count, uint32_t own);
/* Whether a node that is short of memory may decode a request of this size. */
bool rk_request_fits(uint64_t size, uint64_t value_size_max, uint64_t limit, uint64_t used);

/* --- How a write is admitted
 *
 * A leader decides for each write whether it proceeds, waits or is rejected.
 *
 * `core/state/machine/growth.c` computes an upper bound on what a request adds,
 * including copies, follow-ups and its stored response. `server/host/shard/resources`
 * turns that into claims on memory and disk, and `server/broker/quotas` into claims on
 * quotas. `core/policy` decides each claim, with the levels in `thresholds.h`.
 *
 * --- Claims
 *
 * A claim has a resource, an amount, a purpose and a standing. The policy looks up a
 * ceiling for these:
 *
 * - The request proceeds if the measured use, the reservations and its amount fit.
 * - It waits if only reservations are in the way. They are upper bounds, so they never
 *   reject.
 * - It also waits while spills or evictions free the resource, for at most 5 s or half
 *   of its deadline.
 * - Otherwise it is rejected with `full`.
 *
 * A retry of a request that is already in the log always proceeds. A write that removes
 * as much as it adds needs no memory. A nack that would be rejected loses its `reason`
 * instead. Later writes to a topic or cache stay behind one that waits.
 *
 * The leader's own entries are not admitted: expiry, spills, compactions and evictions.
 *
 * The standing keeps a reserve for those who did not cause a shortage:
 *
 * Standing | For messages | For records:
 * - Much | Any other request | Any other owner
 * - Little | The topic holds at most 1/256 of the memory limit of what the request adds,
 *   or it is a relay destination without ready messages | The owner holds less than its
 *   guarantee (server/host/shard/resources/account.h)
 * - Last | Besides, almost no message is in memory, so nothing else could free any
 *
 * --- Ceilings
 *
 * The table in `core/policy/admission.c` has a ceiling for each resource, purpose and
 * standing. Work that must not cause a level stops a margin before it, and work that
 * relieves a level may go past it. The fullest member decides, and its use is scaled to
 * the lowest limit.
 *
 * Publishes outlast what is neither a message nor evictable. New counters and entries of
 * caches that never evict stop at `RK_BOOKKEEPING_END`, unless the operator has chosen
 * such a cache's size. So do locks, settings, caches, controls and job sets, once they
 * hold an eighth of the limit.
 *
 * Entries that are proposed and not applied may add 1/32 of the limit. Further requests
 * wait, except small ones that free resources or take locks.
 *
 * A disk has levels instead of percentages:
 *
 * Level | Free space | Effect:
 * - Low | Less than draining and the next snapshot need (docs/operations/sizing.md) |
 *   Storing and moving are rejected with the standing much
 * - Tight | The reserve plus a sixteenth of the disk, at most 128 MiB | Large requests
 *   wait for compactions and snapshots. Storing is rejected, and so is draining with the
 *   standing much.
 * - Full | The reserve | Settings are rejected. So are results and progress reports
 *   above 1 KiB, but they first wait for evictions and snapshots that are freeing space.
 * - Exhausted | Half of the reserve | Locking is rejected
 *
 * An exhausted disk takes no spills, so a message that is loaded and then fails stays in
 * memory. Once those exceed 1/8 of the memory limit, `pile.c` caps the messages in
 * memory, and raises the cap ever more slowly. Only a delivery can show that a worker
 * was fixed, so the cap cannot stop rising.
 *
 * Deleting data frees space only through a snapshot, so every level keeps space for the
 * next one. The results of jobs and finished sets are evicted down to a quarter of the
 * free space. The amount that the sizing formula (docs/operations/sizing.md) allows
 * stays, unless the disk is full, or low with a backlog. */

#endif
