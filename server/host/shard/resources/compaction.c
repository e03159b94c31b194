/* compaction.c - decides when leaders dissolve sparse segments.
 *
 * A compaction moves messages into memory and makes its group wait for their pages. So a
 * node proposes one at a time, at a limited rate, and only while there is memory for it. A
 * disk that is low on space makes it more thorough, because it is what frees that space. */
#include "host/shard/shard_internal.h"

#include "host/backlog/backlog.h"

enum {
    SLACK_SEGMENTS = 16,     /* the default slack of a node */
    BYTES_PER_MS = 32 << 10, /* of surviving messages */
    PAUSE_MS = 4,            /* after each compaction, in addition */
    SEARCH_MS = 100,         /* after a search that found nothing */
    DRAINING_MS = 1000,
    /* The least part of a segment that must be dead, normally and if the disk is low. */
    DEAD_DIVISOR = 3,
    LOW_DEAD_DIVISOR = 8,
};

/* Each group may keep two segments, such as the two ends of a queue that is being drained.
 * While consumers take cold messages, a sparse segment may soon be empty without any work.
 * Compaction then starts at 7/4 of the live size instead of 3/2. */
static uint64_t slack_of(struct rk_group *group)
{
    const struct rk_spill_policy *policy = &group->shard->spill_policy;
    struct rk_compaction *compaction = &group->compaction;
    struct rk_backlog_totals totals;
    uint64_t now = rk_loop_now(group->loop), group_count = group->loop->group_count;
    uint64_t slack = SLACK_SEGMENTS * policy->segment_bytes / group_count;
    if (slack < policy->segment_bytes) slack = policy->segment_bytes;
    if (policy->slack_bytes != 0) slack = policy->slack_bytes / group_count;
    rk_machine_backlog_totals(group->machine, &totals);
    if (totals.all.cold_count < compaction->cold_count)
        compaction->draining_until_ms = now + DRAINING_MS;
    compaction->cold_count = totals.all.cold_count;
    return slack + (now < compaction->draining_until_ms ? totals.all.disk_bytes / 4 : 0);
}

/* The sparsest segment that this node can read, if more than 1/divisor of it is dead. */
static bool find_readable(const struct rk_group *group, uint64_t divisor,
                          struct rk_segment_info *out)
{
    struct rk_segment_info segment = {0};
    uint64_t best_live = divisor - 1, best_size = divisor;
    bool is_found = false;
    while (rk_machine_next_segment(group->machine, segment.id.number, &segment)) {
        if (segment.live_size * best_size >= best_live * segment.id.size ||
            !rk_backlog_has(group->loop->backlog, &segment.id))
            continue;
        *out = segment;
        best_live = segment.live_size;
        best_size = segment.id.size;
        is_found = true;
    }
    return is_found;
}

static bool find(struct rk_group *group, struct rk_segment_info *out)
{
    if (!group->is_serving || rk_group_is_stalled(group)) return false;
    uint64_t slack = slack_of(group);
    if (group->shard->account.outlook.disk != RK_DISK_FREE)
        return find_readable(group, LOW_DEAD_DIVISOR, out);
    if (!rk_machine_sparse_segment(group->machine, slack, out)) return false;
    return rk_backlog_has(group->loop->backlog, &out->id) ||
           find_readable(group, DEAD_DIVISOR, out);
}

static void propose(struct rk_group *group, const struct rk_segment_info *segment)
{
    struct rk_compaction *compaction = &group->compaction;
    struct rk_loop *loop = group->loop;
    rk_buf_reset(&loop->scratch);
    rk_compact_request(segment->id.number, &loop->scratch);
    rk_group_own(group, &loop->scratch);
    compaction->index = RK_INDEX_UNKNOWN;
    /* These messages do not count as drained. */
    compaction->cold_count = rk_excess(compaction->cold_count, segment->message_count);
    loop->metrics.compactions++;
}

/* Compactions wait for spills. If the disk takes none, they wait until their old files are
 * deleted, because each one makes the snapshot larger that is needed for that. */
static bool is_busy(struct rk_shard *shard)
{
    const struct rk_shard_account *account = &shard->account;
    bool has_work =
        account->spill_pace != 0 && account->spillable_bytes > account->spill_pace &&
        (account->outlook.disk < RK_DISK_EXHAUSTED ||
         shard->loop->metrics.backlog_dead_bytes > account->spillable_bytes / 2);
    for (uint32_t id = 1; id <= shard->loop->group_count; id++) {
        struct rk_group *group = shard->groups[id];
        has_work |= !rk_group_has_applied(group, &group->compaction.index) &&
                    !rk_group_is_stalled(group);
    }
    return has_work;
}

void rk_shard_compact(struct rk_shard *shard)
{
    struct rk_spill_policy *policy = &shard->spill_policy;
    struct rk_loop *loop = shard->loop;
    uint64_t now = rk_loop_now(loop);
    if (now < policy->compact_ms || is_busy(shard)) return;
    policy->compact_ms = now + SEARCH_MS;
    policy->is_compacting = false;
    const struct rk_outlook *outlook = &shard->account.outlook;
    uint64_t end = outlook->disk != RK_DISK_FREE ? RK_NEAR_FULL : RK_NEAR_HIGH;
    uint64_t free_bytes = rk_outlook_free(outlook, end, shard->account.reserved.bytes);
    for (uint32_t i = 0; i < loop->group_count; i++) {
        struct rk_segment_info segment;
        policy->compact_group = policy->compact_group % loop->group_count + 1;
        struct rk_group *group = shard->groups[policy->compact_group];
        if (!find(group, &segment) || segment.live_size > free_bytes ||
            !rk_pile_fits(group, RK_SLICE_EMPTY, segment.thawed_bytes))
            continue;
        shard->account.compacting_ms = now;
        propose(group, &segment);
        policy->is_compacting = true;
        policy->compact_ms = now + PAUSE_MS + segment.live_size / BYTES_PER_MS;
        return;
    }
}
