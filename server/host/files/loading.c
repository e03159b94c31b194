/* loading.c - how much memory a snapshot needs, and loading one in place.
 *
 * A received snapshot is normally loaded on another thread while the group's old state
 * keeps serving. If both may not fit, the node only lists the snapshot's segments at first.
 * When Raft installs it, the event loop frees the old state and loads the new one. The node
 * does not respond meanwhile, as during a restart. */
#include "host/files/files_internal.h"

#include "state/record_sizes.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    FILE_FACTOR = 4,    /* the state usually takes up to this multiple of its file */
    RECORD_USUAL = 320, /* bytes of memory that an object takes beyond its record */
    RECORD_LEAST = 64,
    RECORD_MOST = 640,
};

/* --- on any thread ------------------------------------------------------------------- */

enum rk_status rk_files_survey(struct rk_snapshot_survey *out, struct rk_fs *fs,
                               const char *dir, struct rk_snapshot_id id,
                               struct rk_storage_error *error)
{
    struct rk_snapshot_reader *reader = NULL;
    enum rk_status status = rk_snapshot_reader_open(&reader, fs, dir, id, error);
    struct rk_recent_results recent = {{0}};
    *out = (struct rk_snapshot_survey){0};
    rk_buf_init(&out->segments);
    while (status == RK_OK) {
        struct rk_slice record;
        struct rk_segment_id segment;
        bool is_end = false;
        status = rk_snapshot_reader_next(reader, &record, &is_end, error);
        if (status != RK_OK || is_end) break;
        size_t size = rk_record_unshared_size(&recent, record);
        out->least_size += size + RECORD_LEAST;
        out->usual_size += size + RECORD_USUAL;
        out->most_size += record.size + record.size / 4 + RECORD_MOST;
        if (rk_record_segment(&segment, id.group, record))
            rk_buf_append(&out->segments, &segment, sizeof(segment));
    }
    rk_snapshot_reader_free(reader);
    if (status == RK_OK && rk_buf_check(&out->segments) != RK_OK)
        status = rk_storage_fail(error, RK_ENOMEM, "cannot list its segments");
    if (status != RK_OK) rk_buf_fini(&out->segments);
    return status;
}

/* --- the snapshots of a starting node ------------------------------------------------ */

static struct rk_snapshot_id mark_of(const struct rk_wal_recovered *found, uint32_t id)
{
    return (struct rk_snapshot_id){id, found->groups[id].mark_index,
                                   found->groups[id].mark_term};
}

/* Leaves out a file that cannot be read, which loading reports. */
static struct rk_snapshot_survey marks_survey(const struct rk_files *files,
                                              const struct rk_wal_recovered *found)
{
    struct rk_snapshot_survey all = {0}, one;
    for (uint32_t id = 0; id <= files->loop->group_count; id++) {
        if (found->groups[id].mark_index == 0 ||
            rk_files_survey(&one, files->fs, files->snapshot_dir, mark_of(found, id),
                            NULL) != RK_OK)
            continue;
        rk_buf_fini(&one.segments);
        all.least_size += one.least_size;
        all.usual_size += one.usual_size;
    }
    return all;
}

uint64_t rk_files_snapshot_size(const struct rk_files *files, struct rk_snapshot_id id)
{
    struct rk_snapshot_source *source = NULL;
    uint64_t size = 0;
    if (id.index == 0 || rk_snapshot_source_open(&source, &size, files->fs,
                                                 files->snapshot_dir, id, NULL) != RK_OK)
        return 0;
    rk_snapshot_source_free(source);
    return size;
}

static uint64_t marks_file_size(const struct rk_files *files,
                                const struct rk_wal_recovered *found)
{
    uint64_t total = 0;
    for (uint32_t id = 0; id <= files->loop->group_count; id++)
        total += rk_files_snapshot_size(files, mark_of(found, id));
    return total;
}

void rk_host_memory_advice(char out[RK_HOST_ADVICE_SIZE], uint64_t size)
{
    enum { STEP_MIB = 64 };
    /* The data should stay below the use at which eviction begins. */
    uint64_t mib = ((size >> 20) * 3 / 2 / STEP_MIB + 2) * STEP_MIB;
    (void)snprintf(out, RK_HOST_ADVICE_SIZE,
                   "start the node with about --memory-bytes=%" PRIu64
                   "MiB, and raise the limit of its container or ulimit to match",
                   mib);
}

void rk_files_memory_warn(const struct rk_files *files,
                          const struct rk_wal_recovered *found)
{
    char advice[RK_HOST_ADVICE_SIZE];
    uint64_t limit = files->memory_bytes;
    if (limit == 0 || FILE_FACTOR * marks_file_size(files, found) <= limit) return;
    struct rk_snapshot_survey all = marks_survey(files, found);
    if (all.least_size / 2 + all.usual_size / 2 <= limit) return;
    rk_host_memory_advice(advice, all.usual_size);
    rk_loop_log(files->loop, RK_LOG_ERROR,
                "the snapshots need more memory than the limit; if the node is killed, %s",
                advice);
}

void rk_files_memory_explain(const struct rk_files *files,
                             const struct rk_wal_recovered *found,
                             struct rk_storage_error *error)
{
    char advice[RK_HOST_ADVICE_SIZE];
    uint64_t size = marks_survey(files, found).usual_size;
    /* Whatever the estimate says, the limit was not enough. */
    if (size < files->memory_bytes && files->memory_bytes != UINT64_MAX)
        size = files->memory_bytes;
    rk_host_memory_advice(advice, size);
    rk_storage_fail(error, RK_ENOMEM, "out of memory while loading the snapshots; %s",
                    advice);
}

/* --- received snapshots -------------------------------------------------------------- */

uint64_t rk_files_room_beside(const struct rk_files *files)
{
    const uint64_t *figures = rk_node_usage(files->node)->figures;
    uint64_t limit = rk_percent(figures[RK_FIGURE_MEMORY_BOUND], RK_HIGH);
    uint64_t used = figures[RK_FIGURE_MEMORY_USED];
    if (limit == 0) return UINT64_MAX;
    return limit > used ? limit - used : 0;
}

/* The sender holds the same data. If that takes less than this node's limit, an estimate
 * that is too high must not keep this node from catching up. */
bool rk_files_is_oversize(const struct rk_files_group *group)
{
    const uint64_t *figures = rk_node_usage(group->files->node)->figures;
    uint64_t old_size = rk_machine_bytes(rk_group_machine(group->of));
    const struct rk_snapshot_receive *receive = &group->receive;
    uint64_t limit = rk_percent(figures[RK_FIGURE_MEMORY_BOUND], RK_FULL);
    bool fits_sender =
        receive->from->condition.usage.figures[RK_FIGURE_MEMORY_USED] < limit;
    uint64_t new_size = fits_sender ? receive->least_size : receive->usual_size;
    return limit != 0 && new_size > old_size &&
           figures[RK_FIGURE_MEMORY_USED] + (new_size - old_size) > limit;
}

enum rk_status rk_files_load_in_place(struct rk_files_group *group)
{
    struct rk_files *files = group->files;
    struct rk_loop *loop = group->loop;
    struct rk_snapshot_receive *receive = &group->receive;
    struct rk_storage_error error = {"out of memory"};
    struct rk_machine *empty = NULL;
    rk_loop_log(loop, RK_LOG_INFO,
                "group %u: loading snapshot %" PRIu64
                " in place of the old state to save memory; requests wait meanwhile",
                group->id, receive->id.index);
    enum rk_status status = rk_group_machine_new(group->id, loop->machine_version, &empty);
    if (status == RK_OK) {
        rk_files_snapshot_void(files, group);
        rk_machine_free(rk_group_unload(group->of, empty));
        status = rk_files_load(files->fs, files->snapshot_dir, receive->id,
                               loop->machine_version, &receive->machine, &error);
    }
    /* The WAL still names the old snapshot, so a restart continues from there. */
    if (status != RK_OK)
        rk_loop_fatal(loop, status, "group %u: cannot load snapshot %" PRIu64 ": %s",
                      group->id, receive->id.index, error.message);
    return status;
}
