/* account.h - a node's account of memory and disk, and the admission of writes against it.
 *
 * The decisions are those of policy/admission.h. */
#ifndef RK_HOST_SHARD_ACCOUNT_H
#define RK_HOST_SHARD_ACCOUNT_H

#include "host/loop/loop.h"
#include "host/shard/requests/call.h"
#include "host/shard/shard.h"
#include "state/command.h"
#include "state/quotas.h"
#include "state/resources.h"

enum { RK_WAITING_NAMES_MAX = 32 };

/* The topics and caches whose writes had to wait in this walk over a group's calls. Later
 * writes to them wait too, which keeps their order. */
struct rk_waiters {
    uint64_t hashes[RK_WAITING_NAMES_MAX];
    uint32_t count;
    bool has_any; /* a call waits for admission, with or without a name */
};

/* The messages in memory, while they exceed their budget and nothing can spill. */
struct rk_pile {
    uint64_t start_ms, start_bytes;
    uint64_t limit_bytes; /* on hot_bytes, for requests that load messages; 0: none */
};

/* Sizes are logical bytes of all groups, and times are boot times. */
struct rk_shard_account {
    uint64_t surveyed_ms;
    struct rk_outlook outlook;
    struct rk_holdings holdings;
    uint64_t hot_bytes, spillable_bytes;
    uint64_t snapshot_bytes; /* of the largest group */
    bool can_evict;          /* evicting from caches would make a difference */
    bool can_evict_sets;     /* finished job sets would give way to a write */
    uint64_t record_bytes;   /* job records are not included */
    struct rk_record_share record_share;
    uint64_t lent_bytes; /* the share, or what records still hold of a larger one before */
    uint64_t jobs_floor; /* the job records that an owner keeps in the current eviction */
    uint64_t quotas_revision;
    struct rk_quota_totals quotas;

    struct rk_reservation reserved; /* by the calls in the logs of groups that advance */
    struct rk_reservation applied;  /* since the survey, which does not include them */
    uint64_t wanted_bytes; /* the most that a call has lacked since the last eviction */

    uint64_t spill_pace; /* spillable bytes above which publishes wait; 0: none */
    /* When something was last found that frees a resource; 0: never. */
    uint64_t spilling_ms, evicting_ms, expiring_ms, compacting_ms;
    struct rk_pile pile;
    uint64_t requeued_ms; /* when a request last moved messages on a low disk */

    /* The call that was admitted last, until it is proposed. */
    const struct rk_call *admitted;
    struct rk_reservation admitted_needs;
    struct rk_slice admitted_owner;
    struct rk_slice admitted_topic; /* of a consume; borrowed from its encoded request */
    uint8_t owner_bytes[RK_OWNER_SIZE_MAX];
};

/* --- account.c */

/* Measures again, unless the last survey is recent. */
void rk_shard_survey(struct rk_shard *shard);
void rk_reservation_add(struct rk_reservation *sum, const struct rk_reservation *part,
                        uint64_t sign);
/* All reservations that a call to this group has to respect. */
struct rk_reservation rk_group_reserved(const struct rk_group *group);
/* The call is proposed. Sets the command's owner, which is valid until the next admission.
 */
void rk_call_reserve(struct rk_call *call, struct rk_command *command);
/* Its entry is applied or lost. Harmless without a reservation. */
void rk_call_release(struct rk_call *call);
/* See command.h. The result is empty if the name is. */
struct rk_slice rk_owner_make(uint8_t out[static RK_OWNER_SIZE_MAX], uint8_t letter,
                              struct rk_slice name);
struct rk_slice rk_prefix_owner(uint8_t out[static RK_OWNER_SIZE_MAX],
                                const struct rk_group *group, struct rk_slice cache,
                                struct rk_slice name);
struct rk_holdings rk_shard_owner_holdings(const struct rk_shard *shard,
                                           struct rk_slice owner);

/* --- pile.c */

/* Updates account->pile from the rest of a new survey. */
void rk_pile_measure(struct rk_shard_account *account, uint64_t now);
/* Whether messages of that logical size may be loaded from disk. The topic may be empty. */
bool rk_pile_fits(const struct rk_group *group, struct rk_slice topic, uint64_t bytes);

/* --- admission.c */

/* At the leader. RK_WAIT: the group is woken when the call should be checked again.
 * RK_REJECT sets `why`. A nack may lose its reason, and a consume its `max`. */
enum rk_verdict rk_call_admit(struct rk_call *call, char why[RK_HOST_WHY_SIZE]);
/* For locks in a store, which neither wait nor reserve. False sets `why`. */
bool rk_shard_admits_lock(struct rk_shard *shard, enum rk_op op,
                          char why[RK_HOST_WHY_SIZE]);

/* --- rejections.c: each function names the limit and a remedy */

void rk_explain_memory(char why[RK_HOST_WHY_SIZE], const struct rk_shard_account *account,
                       enum rk_op op, const struct rk_claim *claim);
void rk_explain_records(char why[RK_HOST_WHY_SIZE], const struct rk_shard_account *account,
                        enum rk_op op, enum rk_holding kind, struct rk_slice owner);
void rk_explain_disk(char why[RK_HOST_WHY_SIZE], const struct rk_outlook *outlook,
                     enum rk_op op);
void rk_explain_pile(char why[RK_HOST_WHY_SIZE], const struct rk_outlook *outlook,
                     enum rk_op op);

/* --- Retained records
 *
 * Publish IDs, relay watermarks, stored fencing tokens, settings, sessions and stored
 * responses outlast the data of their request. Together they have a share of the memory
 * limit. Quotas do not count them.
 *
 * Record | Owner:
 * - One with a name, such as a publish ID | The longest quota prefix that covers the
 *   name
 * - A response with an `Idempotency-Key` | That prefix, or else the token
 * - Other responses, and sessions | The token, or else that prefix
 *
 * The leader writes the owner of responses and sessions into the command, so all
 * replicas agree.
 *
 * The share is 56% of the limit, less what the quotas with a limit can use:
 *
 *     guarantee = share / 2 / max(4, quotas + 1)
 *     share     = max(24%, 56% - quotas * guarantee - 2 * sum of bytes_max)
 *
 * The factor of two covers the reserve of a quota (docs/concepts/quotas.md).
 *
 * When the share is used up, owners above their guarantee are rejected first. */

#endif
