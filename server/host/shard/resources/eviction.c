/* eviction.c - frees memory before writes are rejected for lack of it.
 *
 * The spare records of jobs in a dead_topic go first, because their dead letters replace
 * them. Then go cache entries, which can be computed again, then records that have not been
 * used for ten minutes, and the job records of owners that have many. Finished job sets go
 * only just before writes are rejected, and only if they are the cause. Every node finds
 * the same evictions, and proposes those of the groups that it leads. */

#include "host/shard/shard_internal.h"

#include "policy/finished_sets.h"

/* --- Order of evictions
 *
 * From `RK_EVICTING`, leaders propose evictions in this order
 * (`shard/resources/eviction.c`):
 *
 * 1. The spare records (docs/internals/dead-letters.md) of jobs in a `dead_topic`. Then
 *    cache entries, from the largest caches, until all caches together take 1/64 of the
 *    limit.
 * 2. Keyed responses, fencing tokens and watermarks that were not used for ten minutes.
 * 3. The oldest job records of owners that hold more of them than their guarantee. From
 *    `RK_NEAR_FULL`, or if job records take half of the records' share, the other owners
 *    follow, the largest first.
 *
 * From `RK_NEAR_HIGH`, or for a write that waits for memory, finished job sets
 * (core/state/jobsets/jobsets.h) follow the first step if they are the cause of the
 * shortage. */

enum {
    CHECK_MS = 100,
    URGENT_CHECK_MS = 10,
    FLOOR_STEP = 4, /* by which the job records that an owner keeps are divided */
    PARTS = 4,      /* one round evicts a part of the excess: the measurement lags */
    RESULTS_DISK_DIVISOR = 4, /* of the free space */
    /* The formula for a disk's size in docs/operations/sizing.md. */
    DISK_FACTOR = 7,
    DISK_OVERHEAD = 2000000000,
};

static uint64_t group_share(const struct rk_group *group, uint64_t divisor)
{
    return group->shard->account.outlook.limit_bytes / divisor / group->loop->group_count;
}

static bool evict_spare_jobs(struct rk_group *group, uint64_t bytes, struct rk_buf *out)
{
    return rk_machine_evict_spare_jobs(group->machine, bytes, out);
}

static bool evict_caches(struct rk_group *group, uint64_t bytes, struct rk_buf *out)
{
    return rk_machine_evict_caches(group->machine,
                                   group_share(group, RK_CACHES_KEEP_DIVISOR), bytes, out);
}

static bool evict_records(struct rk_group *group, uint64_t bytes, struct rk_buf *out)
{
    return rk_machine_evict_records(group->machine, rk_group_time(group),
                                    group_share(group, RK_LITTLE_DIVISOR), bytes, out);
}

/* The group that holds the most gives way, so that a group with few sets keeps them. */
static bool reclaim_sets(struct rk_group *group, bool retain, uint64_t bytes,
                         struct rk_buf *out)
{
    uint64_t held = rk_machine_set_bytes(group->machine, retain);
    for (uint32_t id = 1; id <= group->loop->group_count; id++)
        if (rk_machine_set_bytes(group->shard->groups[id]->machine, retain) > held)
            return false;
    return rk_machine_evict_sets(group->machine, retain, bytes * group->loop->group_count,
                                 out);
}

static bool shrink_sets(struct rk_group *group, uint64_t bytes, struct rk_buf *out)
{
    return reclaim_sets(group, true, bytes, out);
}

static bool delete_sets(struct rk_group *group, uint64_t bytes, struct rk_buf *out)
{
    return reclaim_sets(group, false, bytes, out);
}

static bool has_many_jobs(void *context, struct rk_slice topic)
{
    const struct rk_group *group = context;
    uint8_t bytes[RK_OWNER_SIZE_MAX];
    struct rk_slice owner = rk_prefix_owner(bytes, group, RK_SLICE_EMPTY, topic);
    struct rk_holdings held = rk_shard_owner_holdings(group->shard, owner);
    return held.bytes[RK_HOLDS_JOBS] > group->shard->account.jobs_floor;
}

static bool evict_jobs(struct rk_group *group, uint64_t bytes, struct rk_buf *out)
{
    const struct rk_shard_account *account = &group->shard->account;
    return account->holdings.bytes[RK_HOLDS_JOBS] > account->jobs_floor &&
           rk_machine_evict_jobs(group->machine, bytes, has_many_jobs, group, out);
}

bool rk_shard_relieve(struct rk_shard *shard, rk_relief *relief, uint64_t bytes)
{
    struct rk_loop *loop = shard->loop;
    bool is_found = false;
    for (uint32_t id = 0; id <= loop->group_count; id++) {
        struct rk_group *group = shard->groups[id];
        rk_buf_reset(&loop->scratch);
        if (!relief(group, bytes / PARTS / loop->group_count + 1, &loop->scratch)) continue;
        is_found = true;
        if (!group->is_serving || !rk_group_has_applied(group, &group->relief_index))
            continue;
        rk_group_own(group, &loop->scratch);
        group->relief_index = RK_INDEX_UNKNOWN;
    }
    return is_found;
}

/* Their capacity is the memory that can be in use before publishes are rejected. */
static struct rk_set_eviction set_eviction_of(const struct rk_shard *shard, uint64_t bytes,
                                              bool is_rejected)
{
    const struct rk_shard_account *account = &shard->account;
    struct rk_set_shortage shortage = {
        .limit = account->outlook.limit_bytes,
        .capacity = rk_percent(account->outlook.limit_bytes, RK_HIGH),
        .is_rejected = is_rejected};
    struct rk_finished_sets *held = &shortage.held;
    for (uint32_t id = 1; id <= shard->loop->group_count; id++) {
        held->spare_bytes += rk_machine_set_bytes(shard->groups[id]->machine, true);
        held->shrunk_bytes += rk_machine_set_bytes(shard->groups[id]->machine, false);
    }
    shortage.live_bytes = rk_excess(account->holdings.bytes[RK_HOLDS_MESSAGES],
                                    held->spare_bytes + held->shrunk_bytes);
    return rk_set_eviction_of(&shortage, bytes);
}

/* `lacking` is the memory that a write waits for. */
static bool evict_sets(struct rk_shard *shard, uint64_t lacking)
{
    const struct rk_outlook *outlook = &shard->account.outlook;
    uint64_t bytes =
        rk_excess(outlook->settled_bytes, rk_percent(outlook->limit_bytes, RK_NEAR_HIGH));
    struct rk_set_eviction step =
        set_eviction_of(shard, bytes > lacking ? bytes : lacking, lacking != 0);
    return step.bytes != 0 &&
           rk_shard_relieve(shard, step.retain ? shrink_sets : delete_sets, step.bytes);
}

/* Owners keep their guarantee, unless there are too many of them or other data has taken
 * that memory. Those who hold most then still lose their records first. */
static bool evict_all_jobs(struct rk_shard *shard, uint64_t bytes, bool is_for_disk)
{
    struct rk_shard_account *account = &shard->account;
    uint64_t total = account->holdings.bytes[RK_HOLDS_JOBS];
    bool is_critical =
        is_for_disk || (rk_outlook_reaches(&account->outlook, RK_NEAR_FULL) &&
                        total > account->outlook.limit_bytes / RK_LITTLE_DIVISOR);
    account->jobs_floor = account->record_share.guarantee;
    while (!rk_shard_relieve(shard, evict_jobs, bytes)) {
        if (account->jobs_floor == 0 ||
            (!is_critical && total <= account->record_share.bytes / 2))
            return false;
        account->jobs_floor /= FLOOR_STEP;
    }
    return true;
}

static uint64_t spare_set_bytes(const struct rk_shard *shard)
{
    uint64_t bytes = 0;
    for (uint32_t id = 1; id <= shard->loop->group_count; id++)
        bytes += rk_machine_set_bytes(shard->groups[id]->machine, true);
    return bytes;
}

/* The results of jobs and of finished sets that the next snapshots have no space for. A
 * disk of the documented size holds them all, unless it is full or its backlog needs the
 * space. */
static uint64_t excess_results(const struct rk_shard *shard)
{
    const struct rk_outlook *outlook = &shard->account.outlook;
    uint64_t kept = outlook->disk_bytes / RESULTS_DISK_DIVISOR;
    uint64_t overhead = rk_smaller(DISK_OVERHEAD, outlook->disk_size / 2);
    uint64_t by_size = (outlook->disk_size - overhead) / DISK_FACTOR;
    bool has_backlog = shard->loop->metrics.backlog_files != 0;
    if (kept < by_size && outlook->disk < (has_backlog ? RK_DISK_LOW : RK_DISK_FULL))
        kept = by_size;
    return rk_excess(shard->account.holdings.bytes[RK_HOLDS_JOBS] + spare_set_bytes(shard),
                     kept);
}

/* The kind that holds more gives way first. Of job records, those of owners that exceed
 * their guarantee go first. */
static bool evict_for_disk(struct rk_shard *shard)
{
    uint64_t bytes = excess_results(shard) * PARTS; /* this measurement does not lag */
    if (bytes == 0) return false;
    bool are_sets_larger =
        spare_set_bytes(shard) > shard->account.holdings.bytes[RK_HOLDS_JOBS];
    return (are_sets_larger && rk_shard_relieve(shard, shrink_sets, bytes)) ||
           evict_all_jobs(shard, bytes, true) ||
           rk_shard_relieve(shard, shrink_sets, bytes);
}

void rk_shard_evict(struct rk_shard *shard)
{
    struct rk_shard_account *account = &shard->account;
    uint64_t now = rk_loop_now(shard->loop), used = account->outlook.settled_bytes;
    bool is_urgent = account->outlook.disk != RK_DISK_FREE || account->wanted_bytes != 0 ||
                     excess_results(shard) != 0 ||
                     rk_outlook_reaches(&account->outlook, RK_PAST_EVICTING);
    if (now - shard->eviction_ms < (is_urgent ? URGENT_CHECK_MS : CHECK_MS)) return;
    shard->eviction_ms = now;
    uint64_t evictable = 0, limit = account->outlook.limit_bytes;
    for (uint32_t id = 1; id <= shard->loop->group_count; id++)
        if (rk_machine_can_serve(shard->groups[id]->machine))
            evictable += rk_machine_evictable_bytes(shard->groups[id]->machine);
    account->can_evict = evictable > 2 * (limit / RK_CACHES_KEEP_DIVISOR);
    account->can_evict_sets = set_eviction_of(shard, 1, true).bytes != 0;

    uint64_t bytes = rk_excess(used, rk_percent(limit, RK_EVICTING));
    uint64_t records =
        rk_excess(account->record_bytes,
                  rk_percent(account->record_share.bytes, RK_RECORDS_EVICT_PERCENT));
    bool is_short = bytes != 0;
    if (evict_for_disk(shard)) account->compacting_ms = now;
    uint64_t lacking = account->wanted_bytes;
    if (bytes < lacking) bytes = lacking;
    account->wanted_bytes = 0;
    if (records != 0 && rk_shard_relieve(shard, evict_records, records))
        account->expiring_ms = now;
    if (bytes != 0 && rk_shard_relieve(shard, evict_spare_jobs, bytes)) {
        account->evicting_ms = now;
        return;
    }
    if (bytes != 0 && rk_shard_relieve(shard, evict_caches, bytes))
        account->evicting_ms = now;
    if (account->can_evict) return;
    if (evict_sets(shard, lacking)) account->evicting_ms = now;
    /* One large request may not displace records. */
    if (is_short && (rk_shard_relieve(shard, evict_records, bytes) ||
                     evict_all_jobs(shard, bytes, false)))
        account->evicting_ms = now;
}
