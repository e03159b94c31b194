#include "host/shard/lock_store/keeper.h"

#include "base/mutant.h"
#include "raft/wire.h"
#include "state/figures.h"

#include <inttypes.h>

/* Limits the durable entries of a group that Raft keeps in memory until they are applied
 * and sent to all followers. Other entries are read back from the WAL. */
#define RAFT_CACHE_SIZE (1280u << 10)

/* Of the entries in one message, which a follower takes in one go. */
#define RAFT_MESSAGE_SIZE (128u << 10)

/* A follower holds about three copies of each entry until it is durable. These fractions of
 * the memory limit apply to what a leader sends ahead in one group, and to what a follower
 * accepts in all groups. */
enum { WINDOW_DIVISOR = 64, UNWRITTEN_DIVISOR = 32, WINDOW_MIN = 4 * RAFT_MESSAGE_SIZE };

/* --- raft's view of the log ---------------------------------------------------------- */

static uint64_t store_first(void *context)
{
    const struct rk_group *group = context;
    return rk_entry_log_first(group->log);
}

static uint64_t store_last(void *context)
{
    const struct rk_group *group = context;
    return rk_entry_log_last(group->log);
}

static enum rk_status store_term(void *context, uint64_t index, uint64_t *out)
{
    const struct rk_group *group = context;
    return rk_entry_log_term(group->log, out, index);
}

static enum rk_status store_entries(void *context, uint64_t lo, uint64_t hi,
                                    uint64_t max_bytes, struct rk_arena *arena,
                                    const struct rk_raft_entry **out, size_t *count)
{
    struct rk_group *group = context;
    struct rk_storage_error why = {""};
    enum rk_status status =
        rk_entry_log_entries(group->log, lo, hi, max_bytes, arena, out, count, &why);
    if (status == RK_ECORRUPT || status == RK_EIO)
        rk_loop_fatal(group->loop, status, "group %u: %s", group->id, why.message);
    return status;
}

static enum rk_status store_snapshot(void *context, struct rk_raft_snapshot *out)
{
    struct rk_group *group = context;
    const struct rk_shard_outside *outside = &group->shard->outside;
    return outside->snapshot(outside->context, group, out);
}

/* --- life ---------------------------------------------------------------------------- */

static struct rk_group *group_new(struct rk_shard *shard, uint32_t id)
{
    struct rk_group *group = rk_calloc(1, sizeof(*group));
    if (group == NULL) return NULL;
    group->shard = shard;
    group->loop = shard->loop;
    group->id = id;
    rk_feed_limit(&group->feed, shard->memory_bytes, shard->loop->group_count);
    rk_map_init(&group->calls);
    rk_map_init(&group->topics);
    rk_list_init(&group->routing);
    rk_list_init(&group->proposed);
    rk_list_init(&group->tried);
    rk_list_init(&group->parked);
    rk_list_init(&group->unled);
    rk_list_init(&group->unled_parked);
    rk_list_init(&group->reads_new);
    rk_list_init(&group->reads_confirmed);
    rk_list_init(&group->reads_ready);
    rk_list_init(&group->reads_paged);
    rk_list_init(&group->unled_reads);
    rk_list_init(&group->woken);
    rk_list_init(&group->reserving);
    rk_group_fills_init(group);
    for (int i = 0; i < RK_HOST_READ_ROUNDS; i++)
        rk_list_init(&group->rounds[i].calls);
    rk_buf_init(&group->proposals);
    rk_buf_init(&group->own);
    rk_buf_init(&group->sizes);
    rk_buf_init(&group->succession.timers);
    return group;
}

static void raft_limits(const struct rk_shard *shard, struct rk_raft_options *options)
{
    if (shard->uncommitted_bytes != 0)
        options->max_uncommitted_bytes = shard->uncommitted_bytes;
    uint64_t window = shard->memory_bytes / WINDOW_DIVISOR;
    if (shard->memory_bytes != 0 && window < options->max_inflight_bytes)
        options->max_inflight_bytes = window > WINDOW_MIN ? window : WINDOW_MIN;
}

void rk_shard_set_memory(struct rk_shard *shard, const struct rk_host_memory *memory)
{
    shard->memory_bytes = memory->limit_bytes;
    shard->uncommitted_bytes = memory->uncommitted_bytes;
    shard->limiters.bytes_max = memory->limit_bytes / RK_LIMITERS_DIVISOR;
    struct rk_raft_options options;
    rk_raft_options_init(&options);
    raft_limits(shard, &options);
    for (uint32_t id = 0; id <= RK_HOST_GROUPS_MAX; id++) {
        struct rk_group *group = shard->groups[id];
        if (group == NULL || group->raft == NULL) continue;
        rk_feed_limit(&group->feed, shard->memory_bytes, shard->loop->group_count);
        rk_raft_set_limits(group->raft, &options);
    }
}

static void raft_options(const struct rk_group *group, struct rk_raft_options *options)
{
    struct rk_loop *loop = group->loop;
    rk_raft_options_init(options);
    options->id = loop->number;
    options->seed = rk_hash_mix(rk_random_next(&loop->random), group->id);
    options->heartbeat_tick = loop->heartbeat_ms / loop->tick_ms;
    /* The setting bounds the silence, jitter included: a new leader stands within it. */
    uint32_t timeout = (loop->election_timeout_ms + loop->tick_ms - 1) / loop->tick_ms;
    options->election_tick = rk_loop_quorum_ticks(loop);
    options->election_jitter =
        timeout > options->election_tick ? timeout - options->election_tick : 1;
    options->prevote_retry = options->election_tick / 2;
    options->early_jitter = (20 + loop->tick_ms - 1) / loop->tick_ms;
    options->disk_stall_ticks = 3 * timeout;
    /* What a majority has on disk is answered, however late this node's own disk is. */
    options->apply_unstable = true;
    options->saves_appends = true;
    options->max_message_bytes = RAFT_MESSAGE_SIZE;
    options->max_append_bytes = RK_HOST_CARRY_MAX;
    options->max_carried_bytes = RK_HOST_CARRY_MAX;
    options->max_cached_bytes = RAFT_CACHE_SIZE;
    options->max_committed_bytes_per_ready = RK_HOST_APPLY_SIZE;
    options->check_quorum = true;
    options->pre_vote = true;
    options->early_vote = true;
    options->step_down_on_removal = true;
    raft_limits(group->shard, options);
}

enum rk_status rk_shard_open(struct rk_shard *shard, uint32_t id,
                             const struct rk_group_start *start,
                             struct rk_storage_error *error)
{
    struct rk_raft_options options;
    struct rk_group *group = group_new(shard, id);
    if (group == NULL) {
        rk_entry_log_free(start->log);
        rk_machine_free(start->machine);
        return RK_ENOMEM;
    }
    shard->groups[id] = group;
    rk_group_activate(group);
    group->machine = start->machine;
    group->conf = start->conf;
    group->log =
        start->log != NULL ? start->log : rk_entry_log_new(id, RK_ENTRY_LOG_CACHE_DEFAULT);
    if (group->log == NULL) return RK_ENOMEM;
    rk_machine_counted(group->machine, rk_entry_log_last(group->log));
    rk_feed_jump(&group->feed, rk_machine_index(group->machine));
    raft_options(group, &options);
    options.hard_state = start->hard;
    options.conf = start->conf;
    options.applied = start->applied;
    if (RK_MUTANT(applied_twice) && start->applied >= rk_entry_log_first(group->log))
        options.applied--;
    const struct rk_raft_store store = {group,      store_first,   store_last,
                                        store_term, store_entries, store_snapshot};
    enum rk_status status = rk_raft_open(&group->raft, &options, &store);
    if (status != RK_OK)
        return rk_storage_fail(error, status,
                               "group %u: the log, vote and snapshot are inconsistent", id);
    group->term = rk_raft_term(group->raft);
    group->applied_bytes = group->start_bytes = rk_entry_log_bytes(group->log);
    group->start_index = rk_entry_log_last(group->log);
    group->applied_entries =
        rk_entry_log_last(group->log) + 1 - rk_entry_log_first(group->log);
    group->stamp_ms = rk_machine_time(group->machine);
    group->stamp_boot_ms = rk_loop_now(group->loop);
    return RK_OK;
}

void rk_group_free(struct rk_group *group)
{
    if (group == NULL) return;
    rk_group_topics_free(group);
    rk_group_fills_fini(group);
    rk_raft_free(group->raft);
    rk_machine_free(group->machine);
    rk_feed_fini(&group->feed);
    rk_group_consumers_fini(group);
    rk_prefault_end(&group->for_call);
    rk_prefault_end(&group->for_raft);
    rk_entry_log_free(group->log);
    rk_map_fini(&group->calls);
    rk_map_fini(&group->topics);
    rk_buf_fini(&group->proposals);
    rk_buf_fini(&group->own);
    rk_buf_fini(&group->sizes);
    rk_buf_fini(&group->succession.timers);
    rk_free(group);
}

/* --- what others see ----------------------------------------------------------------- */

uint32_t rk_group_id(const struct rk_group *group)
{
    return group->id;
}

struct rk_raft *rk_group_mutable_raft(const struct rk_group *group)
{
    rk_group_activate(group);
    return group->raft;
}

const struct rk_raft *rk_group_raft(const struct rk_group *group)
{
    return group->raft;
}

struct rk_machine *rk_group_machine(const struct rk_group *group)
{
    return group->machine;
}

struct rk_entry_log *rk_group_log(const struct rk_group *group)
{
    return group->log;
}

const struct rk_raft_conf_state *rk_group_conf(const struct rk_group *group)
{
    return &group->conf;
}

struct rk_machine *rk_group_figures(const struct rk_group *group, uint64_t *now_ms)
{
    const struct rk_keeper *keeper = group->id == 0 ? group->shard->keeper : NULL;
    bool is_kept = keeper != NULL && keeper->machine != NULL;
    *now_ms = is_kept ? rk_keeper_time(keeper) : rk_group_time(group);
    return is_kept ? keeper->machine : group->machine;
}

const struct rk_feed *rk_group_feed(const struct rk_group *group)
{
    return &group->feed;
}

bool rk_group_is_leader(const struct rk_group *group)
{
    return rk_raft_is_leader(group->raft);
}

bool rk_group_is_serving(const struct rk_group *group)
{
    return group->is_serving;
}

bool rk_group_has_leader(const struct rk_group *group)
{
    return group->leader != RK_RAFT_NONE;
}

bool rk_group_is_lone(const struct rk_group *group)
{
    return group->is_lone;
}

uint64_t rk_group_changed_ms(const struct rk_group *group)
{
    return group->changed_ms;
}

uint64_t rk_group_applied_bytes(const struct rk_group *group)
{
    return group->applied_bytes;
}

uint64_t rk_group_applied_entries(const struct rk_group *group)
{
    return group->applied_entries;
}

/* Entries from before the snapshot count as left, so the estimate is rather high. */
void rk_group_replay_add(const struct rk_group *group, struct rk_host_replay *total)
{
    uint64_t done = group->applied_bytes - group->start_bytes;
    total->done_size += done;
    if (rk_machine_index(group->machine) < group->start_index && done < group->start_bytes)
        total->left_size += group->start_bytes - done;
}

void rk_group_watch(struct rk_group *group, bool is_watched)
{
    group->is_watched = is_watched;
    rk_group_activate(group);
}

void rk_group_wake(struct rk_group *group)
{
    group->is_dirty = true;
    rk_group_activate(group);
}

bool rk_group_has_contact(const struct rk_group *group)
{
    const struct rk_shard_outside *outside = &group->shard->outside;
    return outside->has_contact(outside->context, group);
}

/* --- effects of raft ----------------------------------------------------------------- */

/* A batch is never too full for a ready: rk_group_run takes no append when it is over the
 * soft bound, and what one brings is bounded. Marks of snapshots, one at a time, have the
 * rest. */
_Static_assert(RK_HOST_BATCH_SOFT + RK_HOST_READY_MAX + RK_WAL_BLOB_MAX <= RK_WAL_BATCH_MAX,
               "a ready fits into a batch that is not over the soft bound");
_Static_assert(RK_HOST_CARRY_MAX + RK_WAL_ENTRY_MAX + RK_WAL_BLOB_MAX + (64 << 10) <=
                   RK_HOST_READY_MAX,
               "entries or the largest one, a membership and small records");

static bool append(struct rk_group *group, const struct rk_raft_ready *ready)
{
    struct rk_loop *loop = group->loop;
    const struct rk_shard_outside *outside = &group->shard->outside;
    size_t before = rk_wal_batch_size(loop->filling);
    enum rk_status status = RK_OK;
    if (ready->snapshot != NULL)
        status = outside->install(outside->context, group, ready->snapshot);
    if (status == RK_OK && ready->entry_count > 0) {
        uint64_t from = ready->entries[0].index;
        if (group->id == 0) rk_loop_expedite(loop);
        if (from <= rk_entry_log_last(group->log)) {
            rk_entry_log_truncate(group->log, from);
            status = rk_wal_batch_truncate(loop->filling, group->id, from);
        }
        if (status == RK_OK)
            status = rk_entry_log_append(group->log, ready->entries, ready->entry_count);
        if (status == RK_OK)
            status = rk_wal_batch_entries(loop->filling, group->id, ready->entries,
                                          ready->entry_count);
        for (size_t i = 0; i < ready->entry_count; i++)
            loop->metrics.entry_bytes += ready->entries[i].data.size;
    }
    /* Last, since its commit may cover entries that took the place of others: the batch is
     * durable as a whole or not at all. */
    if (status == RK_OK && ready->has_hard_state)
        status = rk_wal_batch_hard_state(loop->filling, group->id, ready->hard_state);
    if (loop->is_dead) return false;
    if (status != RK_OK) {
        rk_loop_fatal(loop, status, "group %u: cannot append Raft entries to the log: %s",
                      group->id, rk_status_text(status));
        return false;
    }
    size_t grown = rk_wal_batch_size(loop->filling) - before;
    RK_ASSERT(grown <= RK_HOST_READY_MAX);
    rk_loop_carried(loop, grown);
    bool is_all = rk_entry_log_last(group->log) == rk_raft_last_index(group->raft);
    group->received_bytes -=
        is_all || grown > group->received_bytes ? group->received_bytes : grown;
    group->collecting = ready->number;
    if (ready->must_sync) loop->is_urgent = true;
    return true;
}

void rk_group_leader_check(struct rk_group *group)
{
    struct rk_shard *shard = group->shard;
    struct rk_loop *loop = group->loop;
    const struct rk_shard_outside *outside = &shard->outside;
    uint64_t term = rk_raft_term(group->raft);
    uint64_t leader = rk_raft_leader(group->raft);
    if (term == group->term && leader == group->leader) return;
    rk_read_lease_reset(group);
    bool was_leader = group->leader == loop->number;
    bool is_leader = leader == loop->number;
    bool has_changed = leader != group->leader || (is_leader && term != group->term);
    /* Without a higher term only the majority can have gone. */
    group->is_lone = was_leader && leader == RK_RAFT_NONE && term == group->term;
    if (was_leader) rk_group_timers_send(group, group->term);
    group->term = term;
    group->leader = leader;
    if (!has_changed) return;
    group->changed_ms = rk_loop_now(loop);
    rk_group_succession_record(group);
    rk_group_retry(group);
    if (was_leader) {
        group->is_serving = false;
        if (group->id == 0 && shard->keeper != NULL) rk_keeper_unlead(shard->keeper);
        rk_group_calls_unlead(group);
    }
    if (is_leader) {
        loop->metrics.elections++;
        rk_loop_log(loop, RK_LOG_INFO, "group %u: became leader in term %" PRIu64,
                    group->id, term);
    } else if (leader != 0) {
        rk_loop_log(loop, RK_LOG_DEBUG,
                    "group %u: node number %" PRIu64 " is leader in term %" PRIu64,
                    group->id, leader, term);
    }
    outside->leader_changed(outside->context, group);
}

/* The group tries again in the next iteration. During replay no request can free memory, so
 * the node exits, which tells the operator how much it needs. */
static void ready_failed(struct rk_group *group, enum rk_status status)
{
    enum { REPLAY_PATIENCE_MS = 3000 };
    struct rk_loop *loop = group->loop;
    uint64_t now = rk_loop_now(loop);
    bool is_replaying = rk_machine_index(group->machine) < group->start_index;
    if (group->failing_ms == 0) {
        group->failing_ms = now;
        rk_loop_log(loop, RK_LOG_WARN, "group %u: cannot process Raft output: %s",
                    group->id, rk_status_text(status));
    } else if (status == RK_ENOMEM && is_replaying &&
               now - group->failing_ms >= REPLAY_PATIENCE_MS) {
        rk_loop_fatal(loop, status, "group %u: no memory for the next log entries",
                      group->id);
    }
}

static bool run_once(struct rk_group *group)
{
    struct rk_shard *shard = group->shard;
    struct rk_loop *loop = group->loop;
    const struct rk_shard_outside *outside = &shard->outside;
    struct rk_raft_ready ready;
    enum rk_status status = rk_raft_ready(group->raft, &ready);
    if (loop->is_dead) return false;
    if (status != RK_OK) {
        ready_failed(group, status);
        return false;
    }
    group->failing_ms = 0;
    rk_group_leader_check(group);
    group->lease.announced_index = rk_raft_committed(group->raft);
    if (ready.has_append && !append(group, &ready)) return false;
    for (size_t i = 0; i < ready.message_count; i++) {
        rk_group_succession_observe(group, &ready.messages[i]);
        outside->send(outside->context, group, &ready.messages[i]);
    }
    rk_loop_carried(loop, ready.carried_bytes);
    group->committed = ready.committed;
    group->committed_count = ready.committed_count;
    if (!rk_group_apply(group)) return false;
    if (ready.read_count > 0) rk_group_reads_released(group, ready.reads, ready.read_count);
    return true;
}

/* Most groups have nothing to do in most turns, and a turn may be for a single call. */
bool rk_group_is_idle(const struct rk_group *group)
{
    bool is_full = rk_wal_batch_size(group->loop->filling) >= RK_HOST_BATCH_SOFT;
    return !group->is_dirty && !group->is_laden && !group->is_watched &&
           group->batch_calls == 0 && group->fills.count == 0 &&
           rk_list_is_empty(&group->woken) && rk_list_is_empty(&group->reads_new) &&
           rk_list_is_empty(&group->reads_ready) && group->is_held == is_full &&
           group->committed_count == 0 && !rk_raft_has_ready(group->raft);
}

bool rk_group_run(struct rk_group *group)
{
    const struct rk_shard_outside *outside = &group->shard->outside;
    bool has_run = false;
    group->is_held = rk_wal_batch_size(group->loop->filling) >= RK_HOST_BATCH_SOFT;
    rk_raft_hold_appends(group->raft, group->is_held);
    /* What a ready's effects make ready in turn (a lone voter's commit) comes in the next
     * pass, fairly after the other groups. */
    if (group->committed_count > 0) /* lent until the next ready */
        has_run = rk_group_apply(group);
    else if (rk_raft_has_ready(group->raft) && rk_group_prefault_ready(group))
        has_run = run_once(group);
    if (group->loop->is_dead) return false;
    return (group->is_watched && outside->ran(outside->context, group)) || has_run;
}

void rk_group_appended(struct rk_group *group, uint64_t *number)
{
    uint64_t done = *number;
    if (done == 0) return;
    *number = 0;
    enum rk_status status = rk_raft_persisted(rk_group_mutable_raft(group), done);
    if (status == RK_ENOMEM && group->collecting == 0) group->collecting = done; /* again */
    if (status != RK_OK && status != RK_ENOMEM)
        rk_loop_fatal(group->loop, status,
                      "group %u: Raft rejected the persisted state: %s", group->id,
                      rk_status_text(status));
}

void rk_group_written(struct rk_group *group)
{
    struct rk_loop *loop = group->loop;
    enum rk_status status;
    if (group->writing == 0) return;
    int tries = 0;
    do
        status = rk_entry_log_stored(group->log, loop->writing);
    while (status == RK_ENOMEM && ++tries < 3);
    if (status != RK_OK)
        rk_loop_fatal(loop, status, "group %u: cannot index the written log entries: %s",
                      group->id, rk_status_text(status));
    else
        rk_group_appended(group, &group->writing);
}

/* No entry is larger than the log takes: who leads has written it. */
static bool has_large_entry(const struct rk_raft_message *message)
{
    for (size_t i = 0; i < message->entry_count; i++)
        if (message->entries[i].data.size > RK_WAL_ENTRY_MAX) return true;
    return false;
}

uint64_t rk_shard_unwritten_bytes(const struct rk_shard *shard)
{
    const struct rk_loop *loop = shard->loop;
    return rk_wal_batch_size(loop->filling) +
           (loop->writing != NULL ? loop->writing_bytes : 0);
}

/* Whether so many entries wait for the disk that further ones must not take memory. */
static bool is_disk_behind(const struct rk_shard *shard)
{
    if (shard->memory_bytes == 0) return false;
    uint64_t bytes = rk_shard_unwritten_bytes(shard);
    for (uint32_t id = 0; id <= shard->loop->group_count; id++)
        bytes += shard->groups[id]->received_bytes;
    return bytes > WINDOW_MIN && bytes > shard->memory_bytes / UNWRITTEN_DIVISOR;
}

void rk_group_diverged(const struct rk_group *group)
{
    rk_loop_diverged(group->loop,
                     "group %u: the leader lacks committed entries that this node has",
                     group->id);
}

bool rk_group_receive(struct rk_group *group, uint64_t from, struct rk_reader *in)
{
    struct rk_loop *loop = group->loop;
    struct rk_raft_message message;
    size_t size = rk_reader_left(in);
    rk_loop_carried(loop, size);
    enum rk_status status = rk_raft_message_decode(&message, &loop->arena, in);
    if (status == RK_ENOMEM) return false;
    /* Snapshots come in chunks, and every message from who sent the frame. */
    if (status != RK_OK || message.from != from || message.to != loop->number ||
        message.type == RK_RAFT_MSG_SNAP || has_large_entry(&message)) {
        loop->metrics.frames_dropped++;
        return false;
    }
    /* The leader sends dropped entries again when its next append does not fit the log. */
    if (message.entry_count > 0)
        rk_raft_drop_entries(group->raft,
                             group->shard->is_paused || is_disk_behind(group->shard));
    rk_group_succession_observe(group, &message);
    uint64_t last_index = rk_raft_last_index(group->raft);
    status = rk_raft_step(rk_group_mutable_raft(group), &message);
    if (rk_raft_last_index(group->raft) > last_index) group->received_bytes += size;
    rk_group_given(group, size);
    if (status == RK_ECORRUPT) {
        rk_raft_mark_outdated(group->raft);
        group->shard->outside.outdated(group->shard->outside.context);
    } else if (status == RK_ELOST)
        rk_group_diverged(group);
    else if (status == RK_EPROTO || status == RK_EINVAL || status == RK_ENOENT)
        loop->metrics.frames_dropped++;
    return true;
}
