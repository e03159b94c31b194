/* admission.h - the one policy that decides whether a request may use a resource.
 *
 * A caller describes what the request is for, how much it adds at most, and the state of
 * the account that it adds to. The policy is a pure function of these. The host keeps the
 * accounts of memory and disk, and the broker those of quotas. docs/internals/admission.md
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
#endif
