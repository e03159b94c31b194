/* resources.h - what a machine holds, what a request would add, and what can be evicted.
 *
 * Nothing here is replicated. All sizes are logical bytes. */
#ifndef RK_STATE_RESOURCES_H
#define RK_STATE_RESOURCES_H

#include "policy/admission.h"
#include "api/holdings.h"
#include "state/command.h"
#include "state/machine.h"

/* --- holdings; each function adds to *sum */

void rk_machine_holdings(const struct rk_machine *machine, struct rk_holdings *sum);
/* The part of RK_HOLDS_SETTINGS that is the caches' tables of removed keys. Their logical
 * size is the largest that they can reach, which is far more than most of them take. */
uint64_t rk_machine_cache_table_bytes(const struct rk_machine *machine);
/* Of one owner (see command.h), or with an empty one of all that has none. A prefix owns
 * what no longer prefix covers. rk_machine_count_usage tells the machine the prefixes. */
void rk_machine_owner_holdings(const struct rk_machine *machine, struct rk_slice owner,
                               struct rk_holdings *sum);
/* The bytes of messages and cache entries under a quota's prefix, in memory and on disk. */
uint64_t rk_machine_stored_bytes(const struct rk_machine *machine, struct rk_slice prefix);
/* The first token after a name that is charged for something, as an owner. Empty: none. */
struct rk_slice rk_machine_token_owner_after(const struct rk_machine *machine,
                                             struct rk_slice after);
/* The longest prefix of a quota that covers a name, or an empty slice. `cache` is that of
 * rk_quota_rules_match. */
struct rk_slice rk_machine_quota_prefix(const struct rk_machine *machine,
                                        struct rk_slice cache, struct rk_slice name);

/* --- growth */

/* Upper bounds on what a request adds if it is applied next. */
struct rk_growth {
    enum rk_purpose purpose;
    uint64_t bytes;           /* in memory */
    uint64_t shared_bytes;    /* further logical bytes, of copies that share their memory */
    uint64_t spillable_bytes; /* of waiting messages, including such copies */
    uint64_t in_flight_bytes;
    uint64_t result_bytes; /* of a job's result, progress or failure reason */
    uint64_t thawed_bytes; /* the part of `bytes` that is loaded from disk */
    uint64_t job_bytes;    /* the part that is records of the jobs that it delivers */
    /* The parts of `bytes` that stay after the request's data is gone. */
    uint64_t record_bytes;
    uint32_t record_kinds; /* one bit per enum rk_holding */
    uint64_t response_bytes;
    bool needs_owner;  /* the command should name one */
    bool is_evictable; /* it adds an entry to a cache that evicts */
    bool is_allotted;  /* or to one that never does, and whose size was chosen */
    bool ends_jobs;    /* so their results can be evicted */
    bool changes_routes;

    /* The name that it concerns, as for rk_quota_rules_match. Borrowed from the request or,
     * until the next apply, from the machine. */
    struct rk_slice cache, name;
    /* What the request's topic holds already of the kind that the request adds: messages in
     * flight for a consume, its outboxes for copies, and else its waiting messages, which
     * for a delivery include those on disk. */
    uint64_t kind_bytes; /* of all controls or job sets in the group, if it adds one */
    uint64_t topic_bytes;
    bool is_starved; /* the destination of a delivery has no message for its consumers */
};

void rk_machine_growth(const struct rk_machine *machine, const struct rk_command *command,
                       const struct rk_request *request, struct rk_growth *out);
/* A simple request concerns one message or lock, so its size usually limits its growth. */
bool rk_request_is_simple(const struct rk_request *request);
struct rk_flat_growth {
    uint64_t bytes, spillable_bytes;
};
/* At least the growth of an encoded simple request. All 0: only rk_machine_growth can tell.
 */
struct rk_flat_growth rk_machine_flat_growth(const struct rk_machine *machine,
                                             struct rk_slice client,
                                             struct rk_slice request);
/* Whether the request removes as much data as it adds, such as a cache write that replaces
 * a value. This takes more lookups than rk_machine_growth. */
bool rk_machine_is_neutral(const struct rk_machine *machine,
                           const struct rk_request *request);
/* For tests: from now on, the machine asserts that each entry stays within its growth. */
void rk_machine_check_growth(struct rk_machine *machine);

/* --- eviction; each function appends one encoded request, or returns false */

typedef bool rk_name_filter(void *context, struct rk_slice name);

/* The size of the entries in all caches whose policy allows eviction. */
uint64_t rk_machine_evictable_bytes(struct rk_machine *machine);
/* About `bytes` from the largest caches, but no more than they hold above `keep`. */
bool rk_machine_evict_caches(struct rk_machine *machine, uint64_t keep, uint64_t bytes,
                             struct rk_buf *out);
/* Keyed responses, watermarks and fences that were not used for ten minutes at `now`.
 * Watermarks and fences stay unless they take more than `keep` bytes. */
bool rk_machine_evict_records(struct rk_machine *machine, uint64_t now, uint64_t keep,
                              uint64_t bytes, struct rk_buf *out);
/* Records of jobs in a dead_topic that only repeat what their dead letters carry. */
bool rk_machine_evict_spare_jobs(struct rk_machine *machine, uint64_t bytes,
                                 struct rk_buf *out);
/* The oldest job records of an eligible topic that has many. */
bool rk_machine_evict_jobs(struct rk_machine *machine, uint64_t bytes,
                           rk_name_filter *is_eligible, void *context, struct rk_buf *out);
/* The logical bytes of the spare job sets with `retain`, and otherwise of the shrunk ones.
 */
uint64_t rk_machine_set_bytes(const struct rk_machine *machine, bool retain);
/* The logical bytes of the markers that reserve the names of evicted job sets. */
uint64_t rk_machine_marker_bytes(const struct rk_machine *machine);
/* With `retain` the oldest spare job sets shrink. Otherwise the oldest shrunk ones go. */
bool rk_machine_evict_sets(struct rk_machine *machine, bool retain, uint64_t bytes,
                           struct rk_buf *out);

#endif
