/* quotas.h - the quotas in group 0, and the usage that a group has under their prefixes.
 *
 * The table of quotas is replicated. Usage is not: each node counts it in its own replicas,
 * and internal.topic_usage, cache_usage and lock_usage report it. */
#ifndef RK_STATE_QUOTAS_H
#define RK_STATE_QUOTAS_H

#include "state/machine.h"

enum { RK_QUOTAS_MAX = 1000, RK_QUOTA_NONE = -1 };

struct rk_quota_rule {
    struct rk_slice prefix;
    uint64_t bytes_max, objects_max; /* 0: no limit */
    int32_t parent; /* the rule with the longest shorter prefix, or RK_QUOTA_NONE */
};

/* A copy of the table, in order of prefix. All zero is an empty one. */
struct rk_quota_rules {
    struct rk_quota_rule *items; /* owned, with the prefixes */
    uint32_t count;
    uint64_t prefix_hash; /* of all prefixes; 0 if there are none */
};

struct rk_quota_totals {
    uint32_t limited_count; /* quotas that have a limit */
    uint64_t bytes_max;     /* of those not nested in another with a bytes_max; saturates */
};

/* A value that changes whenever the table does. */
uint64_t rk_machine_quotas_revision(const struct rk_machine *machine);
/* O(quotas). */
struct rk_quota_totals rk_machine_quota_totals(const struct rk_machine *machine);
/* RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_quota_rules_init(struct rk_quota_rules *out,
                                                 const struct rk_machine *machine);
void rk_quota_rules_fini(struct rk_quota_rules *rules);
/* The rule with the longest prefix of a name, or RK_QUOTA_NONE. Its parents apply too. The
 * name of a cache entry is CACHE/KEY, or only the key if `cache` is empty or "default". */
int32_t rk_quota_rules_match(const struct rk_quota_rules *rules, struct rk_slice cache,
                             struct rk_slice name);

/* Makes the machine count its usage under these prefixes, and does a short step of that.
 * True: another step has work to do. With empty rules, the machine counts nothing. */
bool rk_machine_count_usage(struct rk_machine *machine, const struct rk_quota_rules *rules);

/* --- Snapshot records
 *
 * A later row for a record adds to the earlier ones. docs/internals/storage-format.md
 * has the fields that all records share.
 *
 * Record | From machine version | Fields:
 * - Quota (kind 48) | 8 | `blob prefix, varint bytes_max, varint objects_max`. Usage is
 *   not stored. */

#endif
