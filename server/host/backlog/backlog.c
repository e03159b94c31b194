/* Opening the backlog store, its timers and its status. */
#include "host/backlog/backlog_internal.h"

enum {
    MEMORY_SHARE =
        16, /* of the memory limit, for pages and likewise for unwritten segments */
    MEMORY_MIN = 4 << 20,
    MEMORY_MAX = 64 << 20,
    UNWRITTEN_SEGMENTS = 4, /* the limit if spill_bytes is given */
    SLACK_BYTES = 64 << 20,
    SCRUB_BYTES_MAX = 32 << 20, /* per second */
    LOG_LINES = 8,              /* about corrupt files, per beat */
};

static uint64_t memory_share(uint64_t limit_bytes)
{
    uint64_t share = limit_bytes / MEMORY_SHARE;
    if (share == 0 || share > MEMORY_MAX) return MEMORY_MAX;
    return share < MEMORY_MIN ? MEMORY_MIN : share;
}

static uint64_t given_or(uint64_t given, uint64_t fallback)
{
    return given != 0 ? given : fallback;
}

void rk_backlog_set_memory(struct rk_backlog *backlog, uint64_t limit_bytes)
{
    uint64_t share = memory_share(limit_bytes);
    backlog->unwritten_limit = given_or(UNWRITTEN_SEGMENTS * backlog->spill_bytes, share);
    backlog->cache.limit_bytes = given_or(backlog->page_cache_bytes, share);
}

enum rk_status rk_backlog_new(struct rk_backlog **out, struct rk_loop *loop,
                              const struct rk_host_options *options,
                              struct rk_storage_error *error)
{
    char dir[RK_FS_PATH_MAX];
    enum rk_status status = rk_fs_join(dir, options->data, RK_BACKLOG_DIR);
    if (status == RK_OK) status = rk_fs_make_dir(options->fs, dir);
    /* A node also starts on a full disk. The first write tries again. */
    if (status != RK_OK && status != RK_EFULL)
        return rk_storage_fail(error, status,
                               "data: cannot create the backlog directory: %s",
                               rk_storage_reason(status));
    struct rk_backlog *backlog = rk_calloc(1, sizeof(*backlog));
    if (backlog == NULL) return RK_ENOMEM;
    backlog->loop = loop;
    backlog->fs = options->fs;
    memcpy(backlog->dir, dir, strlen(dir) + 1);
    backlog->spill_bytes = options->spill_bytes;
    backlog->page_cache_bytes = options->page_cache_bytes;
    backlog->slack_bytes = given_or(options->backlog_slack_bytes, SLACK_BYTES);
    backlog->reserve_bytes = options->bounds[RK_ROOM_DISK];
    backlog->verify_ms = options->verify_ms;
    backlog->log_budget = LOG_LINES;
    for (uint32_t id = 0; id <= RK_HOST_GROUPS_MAX; id++)
        backlog->groups[id].backlog = backlog;
    rk_list_init(&backlog->unwritten);
    rk_list_init(&backlog->garbage);
    rk_list_init(&backlog->corrupt);
    rk_pages_init(&backlog->cache);
    rk_backlog_set_memory(backlog, options->bounds[RK_ROOM_MEMORY]);
    *out = backlog;
    return RK_OK;
}

void rk_backlog_free(struct rk_backlog *backlog)
{
    if (backlog == NULL) return;
    for (int lane = 0; lane < RK_BACKLOG_LANES; lane++)
        rk_job_release(&backlog->jobs[lane]);
    rk_pages_fini(&backlog->cache);
    rk_copies_free(backlog);
    rk_free(backlog);
}

static enum rk_status file_found(void *context, const struct rk_segment_id *id)
{
    struct rk_backlog *backlog = context;
    if (id->group > backlog->loop->group_count || id->number == 0) return RK_OK;
    return rk_copy_found(backlog, id, true);
}

/* A node that restarts more often than it scrubs must not verify the same files each time.
 */
static void scrub_start(struct rk_backlog *backlog)
{
    uint64_t skip = backlog->loop->boot_id % backlog->totals.file_count;
    for (; skip >= backlog->groups[backlog->scrub_group].count; backlog->scrub_group++)
        skip -= backlog->groups[backlog->scrub_group].count;
    backlog->scrub_number = backlog->groups[backlog->scrub_group].segments[skip]->id.number;
}

enum rk_status rk_backlog_scan(struct rk_backlog *backlog, struct rk_storage_error *error)
{
    struct rk_fs *fs = backlog->fs;
    enum rk_status status = rk_backlog_dir_clean(fs, backlog->dir);
    if (status != RK_OK)
        rk_loop_log(backlog->loop, RK_LOG_WARN, "%s: cannot remove temporary files: %s",
                    backlog->dir, rk_storage_reason(status));
    status = rk_backlog_file_list(fs, backlog->dir, file_found, backlog);
    if (status != RK_OK)
        return rk_storage_fail(error, status, "%s: cannot list the directory: %s",
                               backlog->dir, rk_storage_reason(status));
    if (backlog->totals.file_count == 0) return RK_OK;
    /* The previous process may have died before it made these names durable. */
    status = rk_fs_sync_name(fs, backlog->dir);
    if (status == RK_OK) status = rk_fs_sync_names(fs, backlog->dir);
    if (status != RK_OK)
        return rk_storage_fail(error, status, "%s: cannot sync the directory: %s",
                               backlog->dir, rk_storage_reason(status));
    backlog->is_dir_durable = true;
    scrub_start(backlog);
    return RK_OK;
}

const char *rk_backlog_dir(const struct rk_backlog *backlog)
{
    return backlog->dir;
}

bool rk_backlog_is_behind(const struct rk_backlog *backlog)
{
    return backlog->totals.unwritten_bytes >= backlog->unwritten_limit &&
           !backlog->totals.is_failing;
}

bool rk_backlog_is_failing(const struct rk_backlog *backlog)
{
    return backlog->totals.is_failing;
}

void rk_backlog_status(const struct rk_backlog *backlog, struct rk_host_backlog *out)
{
    *out = backlog->totals;
    out->cache_bytes = backlog->cache.loaded_bytes;
    out->problem = out->is_failing          ? backlog->write_error.message
                   : out->corrupt_count > 0 ? backlog->corrupt_error.message
                                            : "";
}

/* A pass takes four fifths of verify_ms, which leaves time for other jobs. For a very large
 * backlog it takes longer, because the scrub must not saturate the disk. */
static void scrub_pace(struct rk_backlog *backlog, uint64_t passed_ms)
{
    double all = (double)backlog->totals.file_bytes;
    if (backlog->verify_ms == 0) return;
    double per_ms = 1.25 * all / (double)backlog->verify_ms;
    if (per_ms > SCRUB_BYTES_MAX / 1000.0) per_ms = SCRUB_BYTES_MAX / 1000.0;
    double most = all < SCRUB_BYTES_MAX ? all : SCRUB_BYTES_MAX;
    backlog->scrub_credit += per_ms * (double)passed_ms;
    if (backlog->scrub_credit > most) backlog->scrub_credit = most;
}

static uint64_t blocked_count(const struct rk_backlog *backlog)
{
    bool is_blocked[RK_HOST_GROUPS_MAX + 1] = {false};
    uint64_t count = 0;
    rk_list_each (link, &backlog->corrupt) {
        const struct rk_copy *segment = RK_CONTAINER(link, struct rk_copy, state_link);
        struct rk_segment_info info;
        if (!segment->is_blocking || !segment->is_live ||
            !rk_machine_next_segment(backlog->groups[segment->id.group].machine,
                                     segment->id.number - 1, &info) ||
            info.is_lost)
            continue;
        count += !is_blocked[segment->id.group];
        is_blocked[segment->id.group] = true;
    }
    return count;
}

static void beat(struct rk_backlog *backlog, uint64_t passed_ms)
{
    backlog->is_write_paused = backlog->is_delete_paused = false;
    backlog->is_recheck_due = true;
    backlog->is_space_due = backlog->totals.file_count > 0 || backlog->is_disk_low;
    backlog->log_budget = LOG_LINES;
    backlog->totals.blocked_count = blocked_count(backlog);
    scrub_pace(backlog, passed_ms);
    rk_copies_beat(backlog);
    rk_pages_beat(backlog);
}

bool rk_backlog_take_news(struct rk_backlog *backlog)
{
    bool has_news = backlog->has_news;
    backlog->has_news = false;
    return has_news;
}

void rk_backlog_tick(struct rk_backlog *backlog)
{
    struct rk_host_metrics *metrics = &backlog->loop->metrics;
    uint64_t now = rk_loop_now(backlog->loop);
    if (backlog->beat_ms == 0 || now - backlog->beat_ms >= RK_BACKLOG_BEAT_MS) {
        beat(backlog, backlog->beat_ms == 0 ? 0 : now - backlog->beat_ms);
        backlog->beat_ms = now;
    }
    metrics->backlog_files = backlog->totals.file_count;
    metrics->backlog_file_bytes = backlog->totals.file_bytes;
    metrics->backlog_dead_bytes = backlog->totals.dead_bytes;
    metrics->backlog_unwritten_bytes = backlog->totals.unwritten_bytes;
    metrics->backlog_cache_bytes = backlog->cache.loaded_bytes;
    metrics->backlog_blocked = backlog->totals.blocked_count;
    metrics->backlog_corrupt = backlog->totals.corrupt_count;
}
