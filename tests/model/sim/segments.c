/* What must hold for segment files: a snapshot that the WAL names has durable segments, and
 * after the faults every corrupt file is repaired and unused disk space comes back. */
#include "sim.h"

#include "base/assert.h"
#include "host/backlog/backlog.h"
#include "host/driver/host_internal.h"
#include "host/files/files_internal.h"
#include "state/backlog.h"
#include "storage/backup/backlog_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    REPAIR_US = 120000000,
    COVERAGE_SEEDS = 50, /* so many seeds with a backlog reach all its counters */
    PROBLEM_SIZE = 200,
};

static const char directory[] = "data/" RK_BACKLOG_DIR;

void sim_segment_list_add(struct sim_segment_list *list, const struct rk_segment_id *id)
{
    if (list->count == list->capacity) {
        list->capacity = 2 * list->capacity + 16;
        list->ids = realloc(list->ids, list->capacity * sizeof(*list->ids));
        RK_ASSERT(list->ids != NULL);
    }
    list->ids[list->count++] = *id;
}

static bool list_has(const struct sim_segment_list *list, const struct rk_segment_id *id)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (rk_segment_id_is_equal(&list->ids[i], id)) return true;
    return false;
}

void sim_segment_path(char out[RK_FS_PATH_MAX], const struct rk_segment_id *id)
{
    char name[RK_BACKLOG_NAME_SIZE];
    rk_backlog_file_name(name, id);
    RK_ASSERT(rk_fs_join(out, directory, name) == RK_OK);
}

bool sim_segment_is_durable(const struct sim_node *node, const struct rk_segment_id *id)
{
    char path[RK_FS_PATH_MAX];
    struct rk_slice content;
    sim_segment_path(path, id);
    return rk_memfs_durable_content(node->disk, path, &content) &&
           rk_backlog_image_is_valid(id, content);
}

void sim_segments_options(const struct sim *sim, struct rk_host_options *options)
{
    const struct sim_backlog_config *config = &sim->config.backlog;
    if (!config->is_on) return;
    options->hot_bytes = config->hot_bytes;
    options->spill_bytes = config->spill_bytes;
    options->page_cache_bytes = config->page_cache_bytes;
    options->backlog_slack_bytes = config->slack_bytes;
    options->verify_ms = config->verify_ms;
}

enum rk_status sim_segments_query(struct rk_reply *out, struct sim_node *node,
                                  uint32_t group, const struct rk_request *request,
                                  struct rk_arena *arena)
{
    struct sim *sim = node->sim;
    for (uint64_t end_us = sim->now_us + REPAIR_US, now_ms;;) {
        struct rk_machine *machine = rk_host_figures(node->host, group, &now_ms);
        rk_backlog_query_begin(node->host->loop.backlog, UINT64_MAX);
        enum rk_status status = rk_machine_query(machine, request, now_ms, arena, out);
        rk_backlog_query_end(node->host->loop.backlog, status == RK_PAGE_MISSING);
        if (status != RK_PAGE_MISSING || sim->now_us > end_us) return status;
        sim_node_touch(
            node); /* a real query is part of an iteration, which starts the read */
        sim_run_until(sim, sim->now_us + 10000);
    }
}

/* --- the segments of snapshots ------------------------------------------------------- */

/* Reads a copy of the file, because the node's disk counts and fails operations. */
static void mark_load(struct sim_node *node, struct rk_snapshot_id id, struct sim_mark *out)
{
    char name[RK_SNAPSHOT_NAME_SIZE], path[RK_FS_PATH_MAX];
    struct rk_storage_error error = {""};
    struct rk_snapshot_reader *reader = NULL;
    struct rk_segment_id segment;
    struct rk_slice content, record;
    bool is_end = false;
    out->index = id.index;
    out->segments.count = 0;
    if (id.index == 0) return;
    rk_snapshot_name(name, id);
    RK_ASSERT(rk_fs_join(path, node->host->snapshot_dir, name) == RK_OK);
    if (!rk_memfs_content(node->disk, path, &content))
        sim_fail(node->sim, "%s: the WAL names %s, which does not exist", node->name, name);
    struct rk_memfs *copy = rk_memfs_new(0);
    RK_ASSERT(copy != NULL);
    struct rk_fs *fs = rk_memfs_fs(copy);
    RK_ASSERT(fs->mkdir(fs, "snap") == RK_OK);
    RK_ASSERT(rk_fs_write_file(fs, "snap", name, content) == RK_OK);
    enum rk_status status = rk_snapshot_reader_open(&reader, fs, "snap", id, &error);
    while (status == RK_OK && !is_end) {
        status = rk_snapshot_reader_next(reader, &record, &is_end, &error);
        if (status == RK_OK && !is_end && rk_record_segment(&segment, id.group, record))
            sim_segment_list_add(&out->segments, &segment);
    }
    rk_snapshot_reader_free(reader);
    rk_memfs_free(copy);
    if (status != RK_OK) sim_fail(node->sim, "%s: %s", node->name, error.message);
}

static void mark_check(struct sim_node *node, const struct sim_mark *mark)
{
    for (uint32_t i = 0; i < mark->segments.count; i++) {
        const struct rk_segment_id *id = &mark->segments.ids[i];
        node->sim->counts.segments_checked++;
        if (sim_segment_is_durable(node, id) || list_has(&node->segments.corrupted, id))
            continue;
        sim_broken(node->sim, SIM_RULE_SEGMENTS,
                   "%s group %u: segment %" PRIu64 " of the snapshot at %" PRIu64
                   " is not durable",
                   node->name, id->group, id->number, mark->index);
    }
}

static bool has_segments(const struct sim_node *node)
{
    return node->sim->config.backlog.is_on && node->host->loop.is_running;
}

static struct rk_snapshot_id mark_of(const struct sim_node *node, uint32_t group)
{
    const struct rk_files_group *files = &node->host->files->groups[group];
    return (struct rk_snapshot_id){group, files->mark_index, files->mark_term};
}

void sim_segments_opened(struct sim_node *node)
{
    for (uint32_t id = 1; has_segments(node) && id <= node->sim->config.groups; id++) {
        mark_load(node, mark_of(node, id), &node->segments.given[id]);
        mark_check(node, &node->segments.given[id]);
    }
    sim_segments_stored(node);
}

/* Until the batch is complete, a power cut can leave either snapshot. */
void sim_segments_given(struct sim_node *node)
{
    for (uint32_t id = 1; has_segments(node) && id <= node->sim->config.groups; id++) {
        if (mark_of(node, id).index == node->segments.given[id].index) continue;
        mark_load(node, mark_of(node, id), &node->segments.given[id]);
        mark_check(node, &node->segments.given[id]);
    }
}

void sim_segments_stored(struct sim_node *node)
{
    for (uint32_t id = 1; has_segments(node) && id <= node->sim->config.groups; id++) {
        const struct sim_mark *given = &node->segments.given[id];
        struct sim_mark *durable = &node->segments.durable[id];
        if (durable->index == given->index) continue;
        if (node->batch != NULL) mark_check(node, durable);
        durable->index = given->index;
        durable->segments.count = 0;
        for (uint32_t i = 0; i < given->segments.count; i++)
            sim_segment_list_add(&durable->segments, &given->segments.ids[i]);
    }
}

/* --- after the faults ---------------------------------------------------------------- */

struct usage {
    const struct rk_memfs *disk;
    uint64_t bytes;
};

static enum rk_status usage_add(void *context, const char *name)
{
    struct usage *usage = context;
    char path[RK_FS_PATH_MAX];
    struct rk_slice content;
    RK_ASSERT(rk_fs_join(path, directory, name) == RK_OK);
    if (rk_memfs_content(usage->disk, path, &content)) usage->bytes += content.size;
    return RK_OK;
}

static bool find_problem(struct sim_node *node, char out[PROBLEM_SIZE])
{
    const struct sim_config *config = &node->sim->config;
    struct rk_fs *fs = rk_memfs_fs(node->disk);
    struct usage usage = {node->disk, 0};
    struct rk_host_status status;
    uint64_t live = 0, slack = 0;
    for (uint32_t group = 1; group <= config->groups; group++) {
        struct rk_segment_info info = {0};
        /* Sparse segments and dead ones may each waste the slack. A snapshot is not worth
         * taking for dead segments that are much smaller than it. */
        slack += 2 * config->backlog.slack_bytes +
                 rk_machine_bytes(rk_host_machine(node->host, group)) / 2;
        while (rk_machine_next_segment(rk_host_machine(node->host, group), info.id.number,
                                       &info)) {
            live += info.live_size;
            if (sim_segment_is_durable(node, &info.id)) continue;
            (void)snprintf(out, PROBLEM_SIZE,
                           "segment %" PRIu64 " of group %u is not repaired",
                           info.id.number, group);
            return true;
        }
    }
    rk_host_status(node->host, &status);
    if (status.backlog.corrupt_count != 0 || status.backlog.awaited_count != 0 ||
        status.backlog.is_failing) {
        (void)snprintf(out, PROBLEM_SIZE, "its status still reports a problem: %s",
                       status.backlog.problem);
        return true;
    }
    uint64_t limit = 2 * live + slack;
    RK_ASSERT(fs->list(fs, directory, usage_add, &usage) == RK_OK);
    (void)snprintf(out, PROBLEM_SIZE,
                   "its files take %" PRIu64 " bytes (reported: %" PRIu64 ") for %" PRIu64
                   " live ones, and the limit is %" PRIu64,
                   usage.bytes, status.backlog.file_bytes, live, limit);
    return usage.bytes > limit || usage.bytes != status.backlog.file_bytes;
}

void sim_segments_await_repair(struct sim *sim)
{
    uint64_t end_us = sim->now_us + REPAIR_US;
    char problem[PROBLEM_SIZE];
    for (uint32_t i = 0; sim->config.backlog.is_on && i < sim->config.slots; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (!sim_members_has(sim, node)) continue;
        RK_ASSERT(sim_node_is_up(node));
        while (find_problem(node, problem)) {
            if (sim->now_us > end_us)
                sim_fail(sim, "%s after healing: %s", node->name, problem);
            sim_run_until(sim, sim->now_us + 250000);
        }
    }
}

void sim_segments_count_repairs(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->config.slots; i++) {
        const struct sim_segment_list *corrupted = &sim->nodes[i].segments.corrupted;
        for (uint32_t at = 0; at < corrupted->count; at++)
            sim->counts.repairs +=
                sim_segment_is_durable(&sim->nodes[i], &corrupted->ids[at]);
    }
}

/* --- counters ------------------------------------------------------------------------ */

void sim_segments_count(struct sim_node *node)
{
    const struct rk_host_metrics *metrics = rk_host_metrics(node->host);
    struct sim_counts *counts = &node->sim->counts;
#define SIM_BACKLOG_COUNT(field, text) counts->field += metrics->field;
#include "backlog_counts.def"
#undef SIM_BACKLOG_COUNT
}

bool sim_segments_are_covered(const struct sim_counts *counts)
{
    const char *missing = counts->repairs == 0 ? "repairs" : NULL;
#define SIM_BACKLOG_COUNT(field, text)                                                     \
    if (counts->field == 0) missing = text;
#include "backlog_counts.def"
#undef SIM_BACKLOG_COUNT
    if (missing == NULL || counts->backlogs < COVERAGE_SEEDS) return true;
    fprintf(stderr, "sim: INCOMPLETE: no %s in %" PRIu64 " seeds with a backlog\n", missing,
            counts->backlogs);
    return false;
}

void sim_segments_forget(struct sim_node *node)
{
    for (uint32_t id = 0; id < SIM_GROUPS_MAX; id++) {
        free(node->segments.given[id].segments.ids);
        free(node->segments.durable[id].segments.ids);
    }
    free(node->segments.corrupted.ids);
    node->segments = (struct sim_node_segments){0};
}
