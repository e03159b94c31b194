/* spill.c - decides when leaders move waiting messages into segments.
 *
 * The groups of a node share one budget of spillable bytes. Every node holds every group,
 * so all nodes find the same groups to be the largest, and each proposes for those it
 * leads. Publishes wait while spilling falls behind (backpressure). */
#include "host/shard/shard_internal.h"

#include "host/backlog/backlog.h"
#include "state/figures.h"
#include "state/outbox.h"

enum {
    CHECK_MS = 2,
    SEGMENT_BYTES = 2 << 20,
    BUDGET_MAX = 64 << 20,
    RUN_BYTES = 32 << 10, /* a topic should be able to fill a page before it spills */
    WIDE_FACTOR = 3,      /* the budget for many topics, relative to the normal one */
    SHORT_DIVISOR = 8,
};

/* One check of all data groups. */
struct survey {
    uint64_t left[RK_HOST_GROUPS_MAX + 1]; /* spillable bytes that no spill is to take */
    uint64_t left_bytes;                   /* their sum */
    uint64_t spillable_bytes;
    uint64_t topic_count;
    uint32_t pending_count;
    bool can_spill; /* some group's machine version allows it */
};

void rk_shard_spills_init(struct rk_shard *shard, const struct rk_shard_options *options)
{
    struct rk_spill_policy *policy = &shard->spill_policy;
    policy->hot_bytes = options->hot_bytes;
    uint64_t bytes = options->spill_bytes != 0 ? options->spill_bytes : SEGMENT_BYTES;
    policy->segment_bytes = rk_smaller(bytes, RK_SPILL_BYTES_MAX);
    policy->slack_bytes = options->slack_bytes;
}

bool rk_group_has_applied(const struct rk_group *group, uint64_t *index)
{
    if (*index == RK_INDEX_UNKNOWN && group->own.size == 0)
        *index = rk_raft_last_index(group->raft);
    return !group->is_serving || rk_machine_index(group->machine) >= *index;
}

/* Forgets the group's spills that are applied, and returns the bytes of the others. */
static uint64_t pending_bytes(struct rk_group *group)
{
    struct rk_spills *spills = &group->spills;
    uint64_t bytes = 0;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < spills->count; i++) {
        if (rk_group_has_applied(group, &spills->pending[i].index)) continue;
        bytes += spills->pending[i].bytes;
        spills->pending[kept++] = spills->pending[i];
    }
    spills->count = kept;
    return bytes;
}

static void survey_group(struct survey *survey, struct rk_group *group)
{
    struct rk_backlog_totals totals;
    struct rk_topic_stats stats;
    uint64_t topic_count = 0;
    rk_machine_backlog_totals(group->machine, &totals);
    uint64_t spillable = totals.all.spillable_bytes, pending = pending_bytes(group);
    if (spillable > 0) rk_machine_topic_totals(group->machine, &stats, &topic_count);
    survey->left[group->id] = rk_excess(spillable, pending);
    survey->left_bytes += survey->left[group->id];
    survey->spillable_bytes += spillable;
    survey->topic_count += topic_count;
    /* A stalled group must not use up the spills of the others. */
    if (!rk_group_is_stalled(group)) survey->pending_count += group->spills.count;
    if (rk_machine_can_serve(group->machine)) survey->can_spill = true;
}

/* What the topics that a spill request names have to spill. */
static uint64_t named_bytes(const struct rk_group *group, const struct rk_buf *encoded)
{
    struct rk_request request;
    struct rk_residency residency;
    uint64_t bytes = 0;
    if (rk_request_decode(&request, rk_buf_slice(encoded), &group->loop->arena) != RK_OK)
        return 0;
    for (uint32_t i = 0; i < request.keys.count; i++)
        if (rk_machine_topic_residency(group->machine, request.keys.items[i], &residency))
            bytes += residency.spillable_bytes;
    return bytes;
}

static bool propose(struct rk_group *group, uint64_t bytes)
{
    struct rk_spills *spills = &group->spills;
    struct rk_buf *request = &group->loop->scratch;
    if (!group->is_serving || rk_group_is_stalled(group)) return false;
    rk_buf_reset(request);
    if (!rk_machine_spill_request(group->machine, bytes, request)) return false;
    /* The pending spills name the same topics, and may leave little for this one. */
    uint64_t pending = pending_bytes(group);
    if (pending > 0 && named_bytes(group, request) < pending + bytes) return false;
    rk_group_own(group, request);
    spills->pending[spills->count++] = (struct rk_pending_spill){RK_INDEX_UNKNOWN, bytes};
    group->loop->metrics.spills++;
    return true;
}

static void spill_excess(struct rk_shard *shard, struct survey *survey,
                         uint64_t budget_bytes)
{
    const struct rk_spill_policy *policy = &shard->spill_policy;
    uint32_t group_count = shard->loop->group_count;
    bool is_passed[RK_HOST_GROUPS_MAX + 1] = {false};
    while (survey->left_bytes > budget_bytes &&
           survey->pending_count < RK_HOST_SPILLS_PENDING) {
        uint32_t largest = 0;
        for (uint32_t id = 1; id <= group_count; id++)
            if (!is_passed[id] && survey->left[id] > survey->left[largest]) largest = id;
        /* Groups with less than an equal share of the budget are not the cause. */
        uint64_t left = survey->left[largest];
        if (left <= budget_bytes / group_count) return;
        /* The last quarter stays, and with it the topics whose consumers keep up. */
        uint64_t bytes = rk_smaller(left - left / 4, policy->segment_bytes);
        if (propose(shard->groups[largest], bytes)) {
            survey->pending_count++;
        } else {
            /* Its own leader, or a later check, reduces it to that share. */
            is_passed[largest] = true;
            bytes = left - budget_bytes / group_count;
        }
        survey->left[largest] -= bytes;
        survey->left_bytes -= bytes;
    }
}

/* Returns the budget of spillable bytes, and sets the pace above which publishes wait. */
static uint64_t plan(struct rk_shard *shard, const struct survey *survey)
{
    const struct rk_spill_policy *policy = &shard->spill_policy;
    const struct rk_outlook *outlook = &shard->account.outlook;
    uint64_t *pace = &shard->account.spill_pace;
    uint64_t normal = rk_smaller(outlook->limit_bytes / RK_SPILL_DIVISOR, BUDGET_MAX);
    /* Short runs cost more index and more page reads per message. */
    uint64_t wide = rk_smaller(survey->topic_count * RUN_BYTES, WIDE_FACTOR * normal);
    if (policy->hot_bytes != 0) wide = normal = policy->hot_bytes;
    if (wide < normal) wide = normal;
    /* The pace follows the spillable bytes down, so a backlog that was in memory before
     * spilling became possible, as after an upgrade, delays no publish. */
    uint64_t margin = normal + RK_HOST_SPILLS_PENDING * policy->segment_bytes;
    *pace = rk_smaller(*pace != 0 ? *pace : UINT64_MAX, survey->spillable_bytes + margin);
    if (*pace < wide + margin) *pace = wide + margin;
    /* Only a snapshot frees disk space, and the state must stay small enough for one. */
    if (outlook->disk != RK_DISK_FREE) *pace = 2 * (normal / SHORT_DIVISOR);
    if (!survey->can_spill) *pace = 0;
    if (outlook->disk != RK_DISK_FREE || rk_outlook_reaches(outlook, RK_NEAR_EVICTING))
        return normal / SHORT_DIVISOR;
    return rk_outlook_reaches(outlook, RK_BUSY) ? normal / 2 : wide;
}

/* Outbox entries from before machine version 11 can spill only after their conversion. */
static bool convert_outbox(struct rk_group *group, uint64_t excess, struct rk_buf *out)
{
    (void)excess;
    uint64_t bytes = group->shard->spill_policy.segment_bytes;
    return rk_machine_convert_request(group->machine, bytes, out);
}

void rk_shard_spill(struct rk_shard *shard)
{
    struct rk_spill_policy *policy = &shard->spill_policy;
    struct rk_shard_account *account = &shard->account;
    struct rk_loop *loop = shard->loop;
    if (rk_loop_now(loop) - policy->checked_ms < CHECK_MS) return;
    policy->checked_ms = rk_loop_now(loop);
    struct survey survey = {0};
    for (uint32_t id = 1; id <= loop->group_count; id++)
        survey_group(&survey, shard->groups[id]);

    /* The second half of the disk reserve is for the log and for snapshots. */
    bool can_spill = survey.can_spill && account->outlook.disk < RK_DISK_EXHAUSTED;
    uint64_t budget_bytes = plan(shard, &survey);
    bool is_converting = survey.left_bytes <= budget_bytes + policy->segment_bytes &&
                         rk_shard_relieve(shard, convert_outbox, 0);
    if (can_spill && (is_converting || survey.spillable_bytes > budget_bytes))
        account->spilling_ms = rk_loop_now(loop);
    if (can_spill && !rk_backlog_is_behind(loop->backlog))
        spill_excess(shard, &survey, budget_bytes);
    rk_shard_compact(shard);
}
