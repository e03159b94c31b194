/* loading.c - how much memory a snapshot needs, and loading one in place.
 *
 * A received snapshot is normally loaded on another thread while the group's old state
 * keeps serving. If both may not fit, the node only lists the snapshot's segments at first.
 * When Raft installs it, the event loop frees the old state and loads the new one. The node
 * does not respond meanwhile, as during a restart. */
#include "host/files/files_internal.h"

#include <inttypes.h>

enum {
    BESIDE_PERCENT = 80, /* of the memory limit, which both states together may reach */
    FILE_FACTOR = 4,     /* the state takes up to about this multiple of its file */
    FULL_PERCENT = 90,
    RECORD_USUAL = 320, /* bytes of memory that an object takes beyond its record */
    RECORD_LEAST = 64,
};

/* --- on any thread ------------------------------------------------------------------- */

enum rk_status rk_files_survey(struct rk_snapshot_survey *out, struct rk_fs *fs,
                               const char *dir, struct rk_snapshot_id id,
                               struct rk_storage_error *error)
{
    struct rk_snapshot_reader *reader = NULL;
    enum rk_status status = rk_snapshot_reader_open(&reader, fs, dir, id, error);
    *out = (struct rk_snapshot_survey){0};
    rk_buf_init(&out->segments);
    while (status == RK_OK) {
        struct rk_slice record;
        struct rk_segment_id segment;
        bool is_end = false;
        status = rk_snapshot_reader_next(reader, &record, &is_end, error);
        if (status != RK_OK || is_end) break;
        out->least_size += record.size + RECORD_LEAST;
        out->usual_size += record.size + RECORD_USUAL;
        if (rk_record_segment(&segment, id.group, record))
            rk_buf_append(&out->segments, &segment, sizeof(segment));
    }
    rk_snapshot_reader_free(reader);
    if (status == RK_OK && rk_buf_check(&out->segments) != RK_OK)
        status = rk_storage_fail(error, RK_ENOMEM, "cannot list its segments");
    if (status != RK_OK) rk_buf_fini(&out->segments);
    return status;
}

/* --- received snapshots -------------------------------------------------------------- */

bool rk_files_fits_beside(const struct rk_files_group *group)
{
    const uint64_t *figures = rk_node_self(group->files->node)->figures;
    uint64_t limit = figures[RK_FIGURE_MEMORY_BOUND];
    return limit == 0 ||
           figures[RK_FIGURE_MEMORY_USED] + FILE_FACTOR * group->receive.size <=
               limit / 100 * BESIDE_PERCENT;
}

/* The sender holds the same data. If that takes less than this node's limit, an estimate
 * that is too high must not keep this node from catching up. */
bool rk_files_is_oversize(const struct rk_files_group *group)
{
    const uint64_t *figures = rk_node_self(group->files->node)->figures;
    uint64_t old_size = rk_machine_bytes(rk_group_machine(group->of));
    const struct rk_snapshot_receive *receive = &group->receive;
    uint64_t limit = figures[RK_FIGURE_MEMORY_BOUND] / 100 * FULL_PERCENT;
    bool fits_sender = receive->from->figures[RK_FIGURE_MEMORY_USED] < limit;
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
