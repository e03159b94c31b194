#include "host/restore.h"

#include "host/files/files_internal.h"

#include "api/contracts/message_clock.h"
#include "host/backlog/backlog.h"
#include "raft/wire.h"

#include <inttypes.h>
#include <stdio.h>

/* Backups that were laid into a folder, and what becomes of them at the birth. */

static const char backup_name[] = "backup";
static const char unfinished_name[] = "backup.tmp";

enum {
    SLICE_BYTES = 256 << 10,
    RESTORED_TERM = 1, /* of the entry that the first snapshots stand for */
};

/* --- loading ------------------------------------------------------------------------- */

struct load {
    const struct rk_backup_reader *backup;
    struct rk_restore_group *found; /* NULL: not wanted */
    uint32_t group;
    uint32_t version_max;
    uint64_t index; /* to be the machine's */
};

static void record_count(struct rk_restore_group *found, const struct rk_machine *machine,
                         struct rk_slice record)
{
    found->records++;
    if (record.size == 0 || record.data[0] >= RK_RESTORE_KINDS) return;
    found->kinds[record.data[0]].name = rk_machine_record_name(machine, record);
    found->kinds[record.data[0]].count++;
}

static enum rk_status records_load(const struct load *load, struct rk_machine *machine,
                                   struct rk_snapshot_reader *snapshot,
                                   struct rk_storage_error *error)
{
    char why[RK_MACHINE_WHY_SIZE];
    for (;;) {
        struct rk_slice record;
        bool is_end = false;
        enum rk_status status = rk_snapshot_reader_next(snapshot, &record, &is_end, error);
        if (status != RK_OK || is_end) return status;
        status = rk_machine_restore(machine, record);
        if (status != RK_OK) {
            rk_machine_explain_record(machine, record, why);
            return rk_storage_fail(error, status == RK_EPROTO ? RK_ECORRUPT : status,
                                   "backup: group %" PRIu32 ": cannot load a record: %s",
                                   load->group,
                                   why[0] != '\0' ? why : rk_status_text(status));
        }
        if (load->found != NULL) record_count(load->found, machine, record);
    }
}

static enum rk_status machine_load(const struct load *load, struct rk_machine **out,
                                   struct rk_storage_error *error)
{
    const struct rk_machine_options options = {.struct_size = sizeof(options),
                                               .group = load->group,
                                               .version_max = load->version_max};
    struct rk_snapshot_reader *snapshot = NULL;
    struct rk_machine *machine = NULL;
    (void)rk_storage_fail(error, RK_ENOMEM, "out of memory");
    enum rk_status status = rk_machine_new(&machine, &options);
    if (status == RK_OK)
        status = rk_backup_snapshot_open(load->backup, &snapshot, load->group, error);
    if (status == RK_EPROTO) status = RK_EUNSUPPORTED;
    if (status == RK_OK) status = records_load(load, machine, snapshot, error);
    if (status == RK_OK)
        status = rk_backup_snapshot_check(load->backup, load->group, snapshot, error);
    if (status == RK_OK) {
        status = rk_machine_restore_finish(machine, load->index);
        if (status == RK_EPROTO)
            status = rk_storage_fail(
                error, RK_ECORRUPT,
                "backup: group %" PRIu32 ": the records are inconsistent", load->group);
    }
    if (status == RK_OK)
        status = rk_files_segments_match(load->backup, load->group, machine, error);
    if (status == RK_OK && load->found != NULL)
        load->found->history = rk_snapshot_reader_header(snapshot)->history;
    rk_snapshot_reader_free(snapshot);
    if (status != RK_OK) {
        rk_machine_free(machine);
        return status;
    }
    *out = machine;
    return RK_OK;
}

/* --- verify -------------------------------------------------------------------------- */

static enum rk_status reader_open(struct rk_backup_reader **out, struct rk_fs *fs,
                                  const char *path, struct rk_storage_error *error)
{
    enum rk_status status = rk_backup_reader_open(out, fs, path, error);
    if (status == RK_EPROTO) return RK_EUNSUPPORTED;
    if (status != RK_OK) return status;
    uint32_t groups = rk_backup_reader_header(*out)->group_count;
    if (groups >= 2 && groups <= RK_HOST_GROUPS_MAX + 1) return RK_OK;
    rk_backup_reader_free(*out);
    return rk_storage_fail(error, RK_EUNSUPPORTED,
                           "%s: the backup has %" PRIu32
                           " groups; this binary supports 2 to %d",
                           path, groups, RK_HOST_GROUPS_MAX + 1);
}

/* Takes a snapshot of the machine and loads it into another one. */
static enum rk_status reload(struct rk_machine *machine, uint32_t group)
{
    struct rk_machine *copy = NULL;
    struct rk_buf slice;
    bool is_done = false;
    rk_buf_init(&slice);
    enum rk_status status = rk_group_machine_new(group, 0, &copy);
    if (status == RK_OK) status = rk_machine_snapshot_begin(machine);
    while (status == RK_OK && !is_done) {
        struct rk_reader in;
        rk_buf_reset(&slice);
        status = rk_machine_snapshot_step(machine, &slice, SLICE_BYTES, &is_done);
        rk_reader_init(&in, rk_buf_slice(&slice));
        while (status == RK_OK && rk_reader_left(&in) > 0) {
            struct rk_slice record = rk_read_blob(&in);
            status = record.size > RK_SNAPSHOT_RECORD_MAX
                         ? RK_ESIZE
                         : rk_machine_restore(copy, record);
        }
    }
    rk_machine_snapshot_end(machine);
    if (status == RK_OK)
        status = rk_machine_restore_finish(copy, rk_machine_index(machine));
    rk_machine_free(copy);
    rk_buf_fini(&slice);
    return status;
}

/* Does in memory what a restore does: load, retire, write the first snapshot, load that. */
static enum rk_status group_verify(const struct rk_backup_reader *backup, uint32_t group,
                                   const struct rk_restore_report *report,
                                   struct rk_storage_error *error)
{
    const struct rk_backup_part *part = rk_backup_reader_part(backup, group);
    struct rk_restore_group found = {
        .group = group, .index = part->index, .term = part->term, .bytes = part->bytes};
    const struct load load = {backup, &found, group, 0,
                              part->index + RK_RESTORE_INDEX_STEP};
    struct rk_machine *machine = NULL;
    enum rk_status status = machine_load(&load, &machine, error);
    if (status != RK_OK) return status;
    struct rk_backlog_totals totals;
    rk_machine_backlog_totals(machine, &totals);
    found.segment_count = totals.segment_count;
    found.segment_bytes = totals.segment_bytes;
    found.machine_version = rk_machine_version(machine);
    status = rk_machine_close_held_locks(machine, 0);
    if (status == RK_OK) status = rk_machine_retire(machine);
    if (status == RK_OK) status = reload(machine, group);
    rk_machine_free(machine);
    if (status != RK_OK)
        return rk_storage_fail(error, status == RK_ENOMEM ? status : RK_ECORRUPT,
                               "backup: group %" PRIu32 " loads but cannot be restored: %s",
                               group, rk_status_text(status));
    if (report != NULL && report->group != NULL) report->group(report->context, &found);
    return RK_OK;
}

/* The checksums can be verified even if the records are of a newer version. */
static enum rk_status checksums_verify(const struct rk_backup_reader *backup,
                                       struct rk_storage_error *error)
{
    enum rk_status status = RK_OK;
    uint32_t count = rk_backup_reader_header(backup)->group_count;
    for (uint32_t group = 0; status == RK_OK && group < count; group++) {
        struct rk_snapshot_reader *snapshot = NULL;
        struct rk_slice record;
        bool is_end = false;
        status = rk_backup_snapshot_open(backup, &snapshot, group, error);
        while (status == RK_OK && !is_end)
            status = rk_snapshot_reader_next(snapshot, &record, &is_end, error);
        if (status == RK_OK)
            status = rk_backup_snapshot_check(backup, group, snapshot, error);
        rk_snapshot_reader_free(snapshot);
    }
    return status == RK_OK ? rk_files_segments_verify(backup, NULL, error) : status;
}

enum rk_status rk_restore_verify(struct rk_fs *fs, const char *path,
                                 const struct rk_restore_report *report,
                                 struct rk_storage_error *error)
{
    struct rk_backup_reader *backup = NULL;
    enum rk_status status = reader_open(&backup, fs, path, error);
    if (status != RK_OK) return status;
    const struct rk_backup_header *header = rk_backup_reader_header(backup);
    if (report != NULL && report->header != NULL)
        report->header(report->context, header, rk_backup_reader_digest(backup),
                       rk_backup_reader_size(backup));
    for (uint32_t i = 0; status == RK_OK && i < header->group_count; i++)
        status = group_verify(backup, i, report, error);
    if (status == RK_OK) status = rk_files_segments_verify(backup, report, error);
    if (status == RK_EUNSUPPORTED && checksums_verify(backup, error) == RK_ECORRUPT)
        status = RK_ECORRUPT;
    rk_backup_reader_free(backup);
    return status;
}

/* --- prepare ------------------------------------------------------------------------- */

static enum rk_status name_check(void *context, const char *name)
{
    static const char *const ours[] = {
        "wal", "snap", "lock", "reserve", RK_BACKLOG_DIR, backup_name, unfinished_name};
    char *found = context;
    for (size_t i = 0; i < sizeof(ours) / sizeof(ours[0]); i++)
        if (strcmp(name, ours[i]) == 0) (void)snprintf(found, 16, "%s", name);
    return RK_OK;
}

static enum rk_status data_check(struct rk_fs *fs, const char *data,
                                 struct rk_storage_error *error)
{
    char found[16] = "";
    enum rk_status status = rk_fs_make_dir(fs, data);
    if (status == RK_OK) status = fs->list(fs, data, name_check, found);
    if (status != RK_OK)
        return rk_storage_fail(error, status, "%s: cannot create or read the directory: %s",
                               data, rk_storage_reason(status));
    if (found[0] != '\0')
        return rk_storage_fail(
            error, RK_EEXIST,
            "%s: already contains node data (%s); restore into an empty directory", data,
            found);
    return RK_OK;
}

enum rk_status
rk_restore_load(struct rk_fs *fs, const char *path,
                enum rk_status (*machine)(void *context, struct rk_machine *machine,
                                          const struct rk_restore_group *found),
                void *context, const struct rk_progress *progress,
                struct rk_storage_error *error)
{
    struct rk_backup_reader *backup = NULL;
    enum rk_status status = reader_open(&backup, fs, path, error);
    if (status != RK_OK) return status;
    struct rk_backup_pages pages = {.backup = backup, .progress = progress, .error = error};
    uint32_t count = rk_backup_reader_header(backup)->group_count;
    for (uint32_t i = 0; status == RK_OK && i < count; i++) {
        const struct rk_backup_part *part = rk_backup_reader_part(backup, i);
        struct rk_restore_group found = {.group = i, .index = part->index};
        const struct load load = {backup, &found, i, 0, part->index};
        struct rk_machine *loaded = NULL;
        status = machine_load(&load, &loaded, error);
        if (status == RK_OK) {
            rk_files_pages_attach(&pages, loaded);
            status = rk_machine_retire(loaded);
            if (status != RK_OK) (void)rk_storage_fail(error, status, "out of memory");
        }
        if (status == RK_OK) status = machine(context, loaded, &found);
        if (pages.status != RK_OK) status = pages.status;
        rk_machine_free(loaded);
    }
    rk_buf_fini(&pages.page);
    rk_backup_reader_free(backup);
    return status;
}

/* Until the bootstrap is durable, the directory holds the backup and what is made of it. */
static enum rk_status space_check(struct rk_fs *fs, const char *path, const char *data,
                                  struct rk_storage_error *error)
{
    struct rk_backup_reader *backup = NULL;
    enum rk_status status = reader_open(&backup, fs, path, error);
    if (status != RK_OK) return status;
    status = rk_files_space_check(fs, data, 2 * rk_backup_reader_size(backup), error);
    rk_backup_reader_free(backup);
    return status;
}

enum rk_status rk_restore_prepare(struct rk_fs *fs, const char *path, const char *data,
                                  const struct rk_progress *progress,
                                  struct rk_storage_error *error)
{
    const struct rk_restore_report report = {.progress = progress};
    enum rk_status status = data_check(fs, data, error);
    if (status == RK_OK) status = space_check(fs, path, data, error);
    if (status == RK_OK) status = rk_restore_verify(fs, path, &report, error);
    if (status == RK_OK)
        status = rk_backup_copy(fs, path, data, backup_name, progress, error);
    return status;
}

/* --- the folder at the start --------------------------------------------------------- */

static bool exists(struct rk_fs *fs, const char *path)
{
    struct rk_file *file = NULL;
    if (fs->open(fs, &file, path, 0) == RK_ENOENT) return false;
    fs->close(file);
    return true;
}

/* What the folder began from is of no use any more. */
enum rk_status rk_files_restore_forget(const struct rk_files_restore *restore,
                                       struct rk_fs *fs, struct rk_storage_error *error)
{
    if (!exists(fs, restore->path)) return RK_OK;
    enum rk_status status = fs->unlink(fs, restore->path);
    if (status == RK_OK) status = fs->sync_dir(fs, restore->dir);
    if (status == RK_OK) return RK_OK;
    return rk_storage_fail(error, status, "%s: cannot be removed: %s", restore->path,
                           rk_storage_reason(status));
}

/* Only the backup that this history began from is removed. Any other one is the operator's.
 */
static void leftover_remove(struct rk_files *files)
{
    const struct rk_files_restore *restore = &files->restore;
    struct rk_storage_error why = {""};
    struct rk_backup_reader *backup = NULL;
    if (reader_open(&backup, files->fs, restore->path, NULL) != RK_OK) return;
    bool is_ours = rk_backup_reader_digest(backup) == rk_node_identity(files->node).backup;
    rk_backup_reader_free(backup);
    if (!is_ours)
        rk_loop_log(files->loop, RK_LOG_WARN,
                    "%s is ignored: a backup can only be restored into an empty directory",
                    restore->path);
    else if (rk_files_restore_forget(restore, files->fs, &why) != RK_OK)
        rk_loop_log(files->loop, RK_LOG_WARN, "%s", why.message);
}

enum rk_status rk_files_restore_open(struct rk_files *files, const char *data,
                                     struct rk_beginning *out,
                                     struct rk_storage_error *error)
{
    struct rk_loop *loop = files->loop;
    struct rk_files_restore *restore = &files->restore;
    char unfinished[RK_FS_PATH_MAX];
    struct rk_backup_reader *backup = NULL;
    if (rk_fs_join(restore->path, data, backup_name) != RK_OK ||
        rk_fs_join(unfinished, data, unfinished_name) != RK_OK)
        return rk_storage_fail(error, RK_ERANGE, "data: the directory path is too long");
    (void)snprintf(restore->dir, sizeof(restore->dir), "%s", data);
    if (loop->number != 0) {
        leftover_remove(files);
        return RK_OK;
    }
    if (exists(files->fs, unfinished))
        return rk_storage_fail(error, RK_EINVAL,
                               "data: the directory contains an incomplete restore; empty "
                               "it and restore again");
    if (!exists(files->fs, restore->path)) return RK_OK;
    enum rk_status status = reader_open(&backup, files->fs, restore->path, error);
    if (status != RK_OK) return status;
    out->digest = rk_backup_reader_digest(backup);
    out->group_count = rk_backup_reader_header(backup)->group_count - 1;
    out->origin = rk_backup_reader_header(backup)->cluster_high;
    rk_backup_reader_free(backup);
    rk_loop_log(
        loop, RK_LOG_INFO,
        "found a backup to restore when the new cluster bootstraps: digest %016" PRIx64,
        out->digest);
    return RK_OK;
}

/* --- the new beginning --------------------------------------------------------------- */

/* Versions of cache entries are indexes: like fences they go on above all that the lost end
 * of the old history can have given out. */
static uint64_t restored_index(uint64_t last, uint64_t skipped, uint64_t floor)
{
    last += skipped != 0 ? skipped : RK_RESTORE_INDEX_STEP;
    return last > floor ? last : floor;
}

/* The same on all nodes, because the floor is the time of the bootstrap. */
static uint64_t backup_age_ms(const struct rk_backup_reader *backup, uint64_t floor)
{
    uint64_t saved_ms = rk_backup_reader_header(backup)->saved_ms, now_ms = floor / 1000;
    bool is_known = saved_ms >= RK_CLOCK_EPOCH_US / 1000 && saved_ms < now_ms;
    return is_known ? now_ms - saved_ms : 0;
}

struct file_sink {
    struct rk_snapshot_file *file;
    struct rk_storage_error *error;
};

static enum rk_status block_write(void *context, struct rk_snapshot_block *block)
{
    const struct file_sink *sink = context;
    return rk_snapshot_file_write(sink->file, block, sink->error);
}

enum rk_status rk_restore_encode(struct rk_machine *machine,
                                 struct rk_snapshot_encoder *encoder, rk_restore_sink sink,
                                 void *context)
{
    struct rk_buf slice;
    bool is_done = false;
    rk_buf_init(&slice);
    enum rk_status status = rk_machine_snapshot_begin(machine);
    while (status == RK_OK && !is_done) {
        struct rk_reader in;
        rk_buf_reset(&slice);
        status = rk_machine_snapshot_step(machine, &slice, SLICE_BYTES, &is_done);
        rk_reader_init(&in, rk_buf_slice(&slice));
        while (status == RK_OK && rk_reader_left(&in) > 0)
            status = rk_snapshot_encoder_add(encoder, rk_read_blob(&in));
        if (status == RK_OK && is_done) status = rk_snapshot_encoder_finish(encoder);
        if (status != RK_OK) break;
        struct rk_snapshot_block block;
        rk_snapshot_encoder_take(encoder, &block);
        status = sink(context, &block);
        rk_buf_fini(&block.bytes);
    }
    rk_machine_snapshot_end(machine);
    rk_buf_fini(&slice);
    return status;
}

static enum rk_status snapshot_write(const struct rk_files_restore *restore,
                                     struct rk_machine *machine, struct rk_snapshot_id id,
                                     struct rk_storage_error *error)
{
    struct rk_snapshot_encoder encoder = {0};
    struct rk_snapshot_file *file = NULL;
    struct rk_buf conf;
    rk_buf_init(&conf);
    rk_raft_conf_state_encode(&conf, &restore->conf);
    const struct rk_snapshot_header header = {.id = id, .conf = rk_buf_slice(&conf)};
    (void)rk_storage_fail(error, RK_ENOMEM, "out of memory");
    enum rk_status status = rk_buf_check(&conf);
    if (status == RK_OK) status = rk_snapshot_encoder_init(&encoder, &header);
    if (status == RK_OK)
        status =
            rk_snapshot_file_create(&file, restore->fs, restore->snapshot_dir, id, error);
    struct file_sink sink = {file, error};
    if (status == RK_OK) status = rk_restore_encode(machine, &encoder, block_write, &sink);
    if (status == RK_OK)
        status = rk_snapshot_file_finish(file, error);
    else
        rk_snapshot_file_abort(file);
    rk_snapshot_encoder_fini(&encoder);
    rk_buf_fini(&conf);
    return status;
}

static enum rk_status group_convert(struct rk_files_restore *restore,
                                    const struct rk_backup_reader *backup, uint32_t group,
                                    struct rk_storage_error *error)
{
    const struct rk_backup_part *part = rk_backup_reader_part(backup, group);
    struct rk_snapshot_id *id = &restore->ids[group];
    struct rk_machine *machine = NULL;
    uint64_t floor = restore->from.index_floor;
    *id = (struct rk_snapshot_id){group, restored_index(part->index, 0, floor),
                                  RESTORED_TERM};
    const struct load load = {backup, NULL, group, restore->machine_version, id->index};
    /* What an earlier attempt left. */
    const struct rk_snapshot_clean clean = {.keep = {.group = group},
                                            .remove_received = true};
    enum rk_status status = rk_snapshot_clean(restore->fs, restore->snapshot_dir, &clean);
    if (status != RK_OK)
        return rk_storage_fail(error, status, "%s: cannot remove old snapshots: %s",
                               restore->snapshot_dir, rk_storage_reason(status));
    status = machine_load(&load, &machine, error);
    if (status != RK_OK) return status;
    uint64_t age_ms = backup_age_ms(backup, floor);
    status = rk_machine_close_held_locks(machine, age_ms);
    if (status == RK_OK) status = rk_machine_retire(machine);
    uint64_t skipped = rk_machine_skip(machine, age_ms);
    id->index = restored_index(part->index, skipped, floor);
    if (status != RK_OK)
        rk_storage_fail(error, status, "out of memory");
    else
        status = snapshot_write(restore, machine, *id, error);
    rk_machine_free(machine);
    return status;
}

enum rk_status rk_files_restore_convert(struct rk_files_restore *restore,
                                        struct rk_storage_error *error)
{
    struct rk_backup_reader *backup = NULL;
    enum rk_status status = reader_open(&backup, restore->fs, restore->path, error);
    if (status != RK_OK) return status;
    if (rk_backup_reader_digest(backup) != restore->from.digest)
        status = rk_storage_fail(error, RK_ECORRUPT,
                                 "%s: the backup file changed after the node started",
                                 restore->path);
    if (status == RK_OK) status = rk_files_segments_extract(restore, backup, error);
    for (uint32_t i = 0; status == RK_OK && i <= restore->from.group_count; i++)
        status = group_convert(restore, backup, i, error);
    rk_backup_reader_free(backup);
    return status;
}

void rk_files_restore(struct rk_files *files, const struct rk_beginning *from)
{
    struct rk_loop *loop = files->loop;
    struct rk_files_restore *restore = &files->restore;
    restore->from = *from;
    restore->fs = files->fs;
    restore->snapshot_dir = files->snapshot_dir;
    restore->backlog_dir = rk_backlog_dir(loop->backlog);
    restore->machine_version = loop->machine_version;
    rk_node_first_conf(files->node, &restore->conf);
    rk_loop_log(loop, RK_LOG_INFO, "restoring backup %016" PRIx64, restore->from.digest);
    struct rk_host_work *work = rk_files_work_idle(files, RK_LANE_LONG);
    RK_ASSERT(work != NULL); /* no group is open that could have work */
    work->restore = restore;
    rk_files_work_start(files, work, RK_WORK_RESTORE);
}

/* The first snapshots are durable: the log names them in the batch that has the identity.
 */
enum rk_status rk_files_restore_mark(struct rk_files *files)
{
    struct rk_loop *loop = files->loop;
    const struct rk_files_restore *restore = &files->restore;
    struct rk_buf *conf = &loop->scratch;
    enum rk_status status = RK_OK;
    for (uint32_t id = 0; status == RK_OK && id <= loop->group_count; id++) {
        const struct rk_snapshot_id *snapshot = &restore->ids[id];
        const struct rk_raft_hard_state hard = {snapshot->term, 0, snapshot->index};
        rk_buf_reset(conf);
        rk_raft_conf_state_encode(conf, &restore->conf);
        status = rk_buf_check(conf);
        if (status == RK_OK)
            status = rk_wal_batch_install(loop->filling, id, snapshot->index,
                                          snapshot->term, rk_buf_slice(conf));
        if (status == RK_OK) status = rk_wal_batch_hard_state(loop->filling, id, hard);
    }
    return status;
}

/* What recovery would find in the log now. */
static enum rk_status found(const struct rk_files *files, uint32_t group,
                            struct rk_wal_group *out)
{
    const struct rk_snapshot_id *id = &files->restore.ids[group];
    out->is_present = true;
    out->hard = (struct rk_raft_hard_state){id->term, 0, id->index};
    out->mark_index = id->index;
    out->mark_term = id->term;
    rk_raft_conf_state_encode(&out->mark_conf, &files->restore.conf);
    out->log = rk_entry_log_new(group, RK_ENTRY_LOG_CACHE_DEFAULT);
    if (out->log == NULL || rk_buf_check(&out->mark_conf) != RK_OK) return RK_ENOMEM;
    rk_entry_log_install(out->log, id->index, id->term);
    return RK_OK;
}

enum rk_status rk_files_restored_open(struct rk_files *files, uint32_t group,
                                      struct rk_storage_error *error)
{
    struct rk_wal_group log = {0};
    rk_buf_init(&log.mark_conf);
    enum rk_status status = found(files, group, &log);
    if (status == RK_OK) status = rk_files_open(files, group, &log, error);
    rk_buf_fini(&log.mark_conf);
    rk_entry_log_free(log.log);
    return status;
}

void rk_files_restore_done(struct rk_files *files)
{
    files->restore.must_forget = true;
}
