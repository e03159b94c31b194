#include "host/files/files_internal.h"

#include "raft/wire.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    SIDE_BYTES = 256 << 20,
    SLICE_BYTES = 16 << 10, /* a fraction of a millisecond */
};

/* --- life ---------------------------------------------------------------------------- */

enum rk_status rk_files_new(struct rk_files **out, struct rk_loop *loop,
                            struct rk_shard *shard, struct rk_node *node,
                            const struct rk_host_options *options, const char *dir)
{
    struct rk_files *files = rk_calloc(1, sizeof(*files));
    if (files == NULL) return RK_ENOMEM;
    files->loop = loop;
    files->shard = shard;
    files->node = node;
    files->fs = options->fs;
    (void)snprintf(files->snapshot_dir, sizeof(files->snapshot_dir), "%s", dir);
    files->snapshot_bytes = options->snapshot_bytes;
    files->memory_bytes = options->bounds[RK_ROOM_MEMORY];
    files->reserve_bytes = options->bounds[RK_ROOM_DISK];
    files->side_bytes = options->side_bytes != 0 ? options->side_bytes : SIDE_BYTES;
    files->slice_bytes = options->slice_bytes != 0 ? options->slice_bytes : SLICE_BYTES;
    files->verify_ms = options->verify_ms;
    files->log_factor = RK_WAL_LIVE_FACTOR;
    files->may_shed_segments = options->may_shed_segments;
    files->has_slices = options->has_slices;
    for (uint32_t id = 0; id <= RK_HOST_GROUPS_MAX; id++) {
        struct rk_files_group *group = &files->groups[id];
        group->files = files;
        group->loop = loop;
        group->id = id;
    }
    files->looked_at = UINT64_MAX;
    rk_files_work_init(files);
    *out = files;
    return RK_OK;
}

void rk_files_free(struct rk_files *files)
{
    if (files == NULL) return;
    rk_files_snapshots_close(files);
    rk_files_backup_close(files);
    rk_files_fetches_close(files);
    rk_files_serves_close(files);
    rk_files_work_close(files);
    for (uint32_t id = 0; id <= RK_HOST_GROUPS_MAX; id++) {
        rk_files_sends_close(&files->groups[id]);
        rk_files_receive_close(&files->groups[id]);
        rk_machine_free(files->groups[id].dying);
    }
    rk_free(files);
}

const char *rk_files_damage(const struct rk_files *files)
{
    return files->damage;
}

/* --- opening a group ----------------------------------------------------------------- */

static enum rk_status records_load(struct rk_snapshot_reader *reader,
                                   struct rk_machine *machine, struct rk_snapshot_id id,
                                   struct rk_storage_error *error)
{
    for (;;) {
        struct rk_slice record;
        char why[RK_MACHINE_WHY_SIZE];
        bool is_end = false;
        enum rk_status status = rk_snapshot_reader_next(reader, &record, &is_end, error);
        if (status != RK_OK || is_end) return status;
        status = rk_machine_restore(machine, record);
        if (status == RK_OK) continue;
        rk_machine_explain_record(machine, record, why);
        return rk_storage_fail(error, status == RK_EPROTO ? RK_ECORRUPT : status,
                               "group %u: cannot load a record of snapshot %" PRIu64 ": %s",
                               id.group, id.index,
                               why[0] != '\0' ? why : rk_status_text(status));
    }
}

enum rk_status rk_files_load(struct rk_fs *fs, const char *dir, struct rk_snapshot_id id,
                             uint32_t machine_version, struct rk_machine **out,
                             struct rk_storage_error *error)
{
    struct rk_snapshot_reader *reader = NULL;
    struct rk_machine *machine = NULL;
    enum rk_status status = rk_snapshot_reader_open(&reader, fs, dir, id, error);
    if (status == RK_ENOENT) status = RK_ECORRUPT; /* the log names it */
    if (status == RK_OK) status = rk_group_machine_new(id.group, machine_version, &machine);
    if (status == RK_OK) status = records_load(reader, machine, id, error);
    if (status == RK_OK) {
        status = rk_machine_restore_finish(machine, id.index);
        if (status == RK_EPROTO)
            status = rk_storage_fail(error, RK_ECORRUPT,
                                     "group %u: the snapshot's records are inconsistent",
                                     id.group);
    }
    rk_snapshot_reader_free(reader);
    if (status != RK_OK) {
        rk_machine_free(machine);
        return status;
    }
    *out = machine;
    return RK_OK;
}

static enum rk_status mark_read(struct rk_files_group *group,
                                const struct rk_wal_group *found)
{
    if (found == NULL || found->mark_index == 0) {
        rk_node_first_conf(group->files->node, &group->mark_conf);
        return RK_OK;
    }
    struct rk_reader in;
    rk_reader_init(&in, rk_buf_slice(&found->mark_conf));
    if (rk_raft_conf_state_decode(&group->mark_conf, &in) != RK_OK) return RK_ECORRUPT;
    rk_terms_decode(&group->terms, &in);
    group->mark_index = found->mark_index;
    group->mark_term = found->mark_term;
    return RK_OK;
}

enum rk_status rk_files_open(struct rk_files *files, uint32_t id,
                             struct rk_wal_group *found, struct rk_storage_error *error)
{
    struct rk_loop *loop = files->loop;
    struct rk_files_group *group = &files->groups[id];
    struct rk_group_start start = {.log = NULL};
    enum rk_status status = mark_read(group, found);
    if (status != RK_OK)
        return rk_storage_fail(error, status,
                               "group %u: cannot read the membership from the log", id);
    const struct rk_snapshot_id mark = {id, group->mark_index, group->mark_term};
    if (mark.index != 0)
        status = rk_files_load(files->fs, files->snapshot_dir, mark, loop->machine_version,
                               &start.machine, error);
    else
        status = rk_group_machine_new(id, loop->machine_version, &start.machine);
    group->mark_file_size = rk_files_snapshot_size(files, mark);
    if (status == RK_OK) group->mark_state_bytes = rk_machine_bytes(start.machine);
    if (status == RK_OK && id == 0) status = rk_backlog_scan(loop->backlog, error);
    if (status == RK_OK) status = rk_backlog_attach(loop->backlog, id, start.machine);
    if (status != RK_OK) {
        rk_machine_free(start.machine);
        return status;
    }
    /* Files left by a snapshot that was not finished. */
    struct rk_snapshot_clean clean = {.keep = mark};
    status = rk_snapshot_clean(files->fs, files->snapshot_dir, &clean);
    if (status != RK_OK)
        rk_loop_log(loop, RK_LOG_WARN, "group %u: cannot remove old snapshots: %s", id,
                    rk_storage_reason(status));
    start.conf = group->mark_conf;
    start.applied = group->mark_index;
    if (found != NULL) {
        start.hard = found->hard;
        start.log = found->log;
        found->log = NULL;
    }
    status = rk_shard_open(files->shard, id, &start, error);
    group->of = rk_shard_group(files->shard, id);
    return status;
}

/* --- what the shard asks ------------------------------------------------------------- */

enum rk_status rk_files_snapshot(struct rk_files *files, struct rk_group *of,
                                 struct rk_raft_snapshot *out)
{
    struct rk_files_group *group = &files->groups[rk_group_id(of)];
    if (group->mark_index == 0 ||
        group->mark_index + 1 < rk_entry_log_first(rk_group_log(of))) {
        rk_files_wish(files, group, 0);
        return RK_EBUSY;
    }
    out->index = group->mark_index;
    out->term = group->mark_term;
    out->conf = group->mark_conf;
    return RK_OK;
}

void rk_files_snapshot_wish(struct rk_files *files, struct rk_group *of, uint64_t above)
{
    struct rk_files_group *group = &files->groups[rk_group_id(of)];
    if (above > group->mark_index) rk_files_wish(files, group, 0);
}

void rk_files_log_is_over(struct rk_files *files, uint32_t group, uint64_t index)
{
    rk_files_wish(files, &files->groups[group], index);
}

void rk_files_set_memory(struct rk_files *files, const struct rk_host_memory *memory)
{
    files->memory_bytes = memory->limit_bytes;
    files->side_bytes = memory->side_bytes;
}

void rk_files_set_memory_short(struct rk_files *files, bool is_short)
{
    files->is_memory_short = is_short;
}

void rk_files_run(struct rk_files *files)
{
    rk_backlog_tick(files->loop->backlog);
    rk_files_lock_load_run(files);
    rk_files_repair_run(files);
    rk_files_backlog_run(files);
    rk_files_peaks_note(files);
    rk_files_snapshots_run(files);
    rk_files_backup_run(files);
    files->loop->is_log_shrinking = rk_files_is_log_shrinking(files);
    if (!files->loop->is_dead) rk_files_transfers_run(files);
}
