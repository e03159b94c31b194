#include "host/replay.h"

#include "host/files/files_internal.h"
#include "storage/wal/entry_log.h"
#include "storage/snapshot/snapshot_format.h"
#include "storage/wal/wal_salvage.h"

#include <inttypes.h>

enum { READ_SIZE = 1 << 20 };

struct rk_replay {
    struct rk_fs *fs;
    struct rk_wal *wal;
    struct rk_wal_recovered found;
    struct rk_node_record node; /* points into found */
    char wal_dir[RK_FS_PATH_MAX], snapshot_dir[RK_FS_PATH_MAX];
    struct rk_wal_losses losses;
    struct rk_storage_error damage; /* why the log had to be salvaged; empty: it had not */
};

static enum rk_status snapshot_note(void *context, const char *name)
{
    struct rk_snapshot_id *newest = context, id;
    enum rk_snapshot_suffix suffix;
    if (rk_snapshot_name_parse(name, &id, &suffix) && suffix == RK_SNAPSHOT_FINAL &&
        id.group < RK_WAL_GROUPS_MAX && id.index > newest[id.group].index)
        newest[id.group] = id;
    return RK_OK;
}

/* Each group continues its newest snapshot file, whichever one the log names. */
static enum rk_status log_salvage(const struct rk_replay *replay,
                                  struct rk_wal_recovered *found,
                                  struct rk_wal_losses *losses,
                                  struct rk_storage_error *error)
{
    struct rk_snapshot_id newest[RK_WAL_GROUPS_MAX] = {{0}};
    enum rk_status status =
        replay->fs->list(replay->fs, replay->snapshot_dir, snapshot_note, newest);
    if (status == RK_OK || status == RK_ENOENT)
        status = rk_wal_salvage(found, losses, replay->fs, replay->wal_dir, newest);
    if (status == RK_OK) return RK_OK;
    return rk_storage_fail(error, status, "%s: cannot salvage the log: %s", replay->wal_dir,
                           rk_storage_reason(status));
}

static enum rk_status is_segment(void *context, const char *name)
{
    (void)context;
    return strstr(name, ".wal") != NULL ? RK_EEXIST : RK_OK;
}

static enum rk_status log_open(struct rk_replay *replay, const char *data,
                               struct rk_storage_error *error)
{
    char *dir = replay->wal_dir, id[RK_FS_PATH_MAX];
    struct rk_wal_options options;
    struct rk_file *file = NULL;
    if (rk_fs_join(dir, data, "wal") != RK_OK || rk_fs_join(id, dir, "id") != RK_OK ||
        rk_fs_join(replay->snapshot_dir, data, "snap") != RK_OK)
        return rk_storage_fail(error, RK_ERANGE, "%s: the path is too long", data);
    enum rk_status status = replay->fs->open(replay->fs, &file, id, 0);
    if (status == RK_OK) replay->fs->close(file);
    if (status != RK_OK && replay->fs->list(replay->fs, dir, is_segment, NULL) != RK_EEXIST)
        return rk_storage_fail(error, status, "cannot read %s: is %s a data directory?", id,
                               data);
    rk_wal_options_init(&options);
    options.id = 1;
    status = rk_wal_open(&replay->wal, replay->fs, dir, &options, &replay->found, error);
    if (status == RK_ECORRUPT || status == RK_EIO) {
        replay->damage = *error;
        status = log_salvage(replay, &replay->found, &replay->losses, error);
    }
    if (status != RK_OK) return status == RK_EPROTO ? RK_EUNSUPPORTED : status;
    if (replay->found.node.size != 0)
        status =
            rk_node_record_decode(&replay->node, rk_buf_slice(&replay->found.node), error);
    if (status == RK_OK && replay->node.number == 0 && replay->damage.message[0] != '\0')
        return rk_storage_fail(error, RK_ECORRUPT,
                               "%.200s; the rest of the log does not identify the cluster; "
                               "use another node's directory, or restore a backup",
                               replay->damage.message);
    if (status == RK_OK && replay->node.number == 0)
        return rk_storage_fail(error, RK_ENOENT, "%s: the node never joined a cluster",
                               data);
    return status;
}

enum rk_status rk_replay_open(struct rk_replay **out, struct rk_fs *fs, const char *data,
                              struct rk_storage_error *error)
{
    struct rk_replay *replay = rk_calloc(1, sizeof(*replay));
    if (replay == NULL) return rk_storage_fail(error, RK_ENOMEM, "out of memory");
    replay->fs = fs;
    enum rk_status status = log_open(replay, data, error);
    if (status == RK_OK)
        *out = replay;
    else
        rk_replay_free(replay);
    return status;
}

static bool lacks_named_snapshot(const struct rk_replay *replay)
{
    bool is_missing = false;
    for (uint32_t group = 0; !is_missing && group < RK_WAL_GROUPS_MAX; group++) {
        const struct rk_wal_group *found = &replay->found.groups[group];
        const struct rk_snapshot_id id = {group, found->mark_index, found->mark_term};
        struct rk_snapshot_reader *reader = NULL;
        struct rk_storage_error ignored;
        is_missing = id.index != 0 &&
                     rk_snapshot_reader_open(&reader, replay->fs, replay->snapshot_dir, id,
                                             &ignored) == RK_ENOENT;
        rk_snapshot_reader_free(reader);
    }
    return is_missing;
}

enum rk_status rk_replay_use_stored_snapshots(struct rk_replay *replay,
                                              struct rk_storage_error *error)
{
    if (!lacks_named_snapshot(replay)) return RK_OK;
    struct rk_wal_recovered found = {0};
    struct rk_wal_losses losses = {0};
    enum rk_status status = log_salvage(replay, &found, &losses, error);
    /* Without a snapshot, the end of a log is no use. */
    bool is_usable = status == RK_OK;
    for (uint32_t group = 0; is_usable && group < RK_WAL_GROUPS_MAX; group++)
        is_usable = found.groups[group].mark_index != 0 || losses.entry_counts[group] == 0;
    for (uint32_t group = 0; is_usable && group < RK_WAL_GROUPS_MAX; group++) {
        struct rk_wal_group named = replay->found.groups[group];
        replay->found.groups[group] = found.groups[group];
        found.groups[group] = named;
        replay->losses.entry_counts[group] = losses.entry_counts[group];
    }
    rk_wal_recovered_fini(&found);
    return status;
}

void rk_replay_free(struct rk_replay *replay)
{
    if (replay == NULL) return;
    rk_wal_recovered_fini(&replay->found);
    rk_wal_free(replay->wal);
    rk_free(replay);
}

const char *rk_replay_damage(const struct rk_replay *replay)
{
    return replay->losses.has_lost_batches ? replay->damage.message : NULL;
}

struct rk_backup_header rk_replay_header(const struct rk_replay *replay)
{
    const struct rk_node_record *node = &replay->node;
    return (struct rk_backup_header){.cluster_high = node->cluster.high,
                                     .cluster_low = node->cluster.low,
                                     .history = node->history,
                                     .group_count = (uint32_t)node->group_count + 1,
                                     .cluster = node->cluster_name};
}

struct rk_replay_group rk_replay_group(const struct rk_replay *replay, uint32_t group)
{
    const struct rk_wal_group *found = &replay->found.groups[group];
    struct rk_replay_group out = {0};
    if (!found->is_present) return out;
    out.snapshot_index = found->mark_index;
    out.has_lost_end = replay->losses.has_lost_end;
    out.lost_count = replay->losses.entry_counts[group];
    out.commit_index =
        found->hard.commit > found->mark_index ? found->hard.commit : found->mark_index;
    out.last_index = rk_entry_log_last(found->log);
    if (rk_entry_log_term(found->log, &out.last_term, out.last_index) != RK_OK)
        out.last_term = found->mark_term;
    return out;
}

/* Reads a group's entries one at a time. */
struct cursor {
    struct rk_entry_log *log;
    uint64_t next, end;
    struct rk_arena arena;
    const struct rk_raft_entry *entries;
    size_t count;
};

static void cursor_init(struct cursor *cursor, const struct rk_replay *replay,
                        uint32_t group, uint64_t from)
{
    *cursor = (struct cursor){.log = replay->found.groups[group].log,
                              .next = from,
                              .end = rk_replay_group(replay, group).last_index + 1};
    rk_arena_init(&cursor->arena);
}

/* What the state machine is given of the next entry: nothing of a membership change. */
static enum rk_status cursor_take(struct cursor *cursor, struct rk_slice *out,
                                  struct rk_storage_error *error)
{
    if (cursor->count == 0) {
        rk_arena_reset(&cursor->arena);
        (void)rk_storage_fail(error, RK_EIO, "cannot read entry %" PRIu64, cursor->next);
        enum rk_status status =
            rk_entry_log_entries(cursor->log, cursor->next, cursor->end, READ_SIZE,
                                 &cursor->arena, &cursor->entries, &cursor->count, error);
        if (status != RK_OK) return status;
    }
    const struct rk_raft_entry *entry = cursor->entries++;
    cursor->count--;
    cursor->next++;
    *out = entry->type == RK_RAFT_ENTRY_NORMAL ? entry->data : RK_SLICE_EMPTY;
    return RK_OK;
}

static enum rk_status apply_next(struct cursor *cursor, struct rk_machine *machine,
                                 uint64_t *applying, const struct rk_replay_pages *pages,
                                 struct rk_storage_error *error)
{
    char why[RK_MACHINE_WHY_SIZE] = "";
    struct rk_slice data;
    uint32_t group = rk_entry_log_group(cursor->log);
    uint64_t index = cursor->next;
    enum rk_status status = cursor_take(cursor, &data, error);
    if (status != RK_OK) return status;
    if (rk_slice_is_equal(data, RK_WAL_LOST_ENTRY)) {
        rk_machine_diverge(machine, UINT64_MAX);
        data = RK_SLICE_EMPTY;
    }
    rk_host_entry_store(applying, rk_host_entry(group, index));
    status = rk_machine_apply(machine, index, data, NULL);
    while (status == RK_PAGE_MISSING && rk_machine_missed(machine) != index) {
        rk_host_entry_store(applying, 0);
        status = pages->failed(pages->context, machine, error);
        if (status != RK_OK) return status;
        rk_host_entry_store(applying, rk_host_entry(group, index));
        status = rk_machine_resume(machine, NULL);
    }
    if (status == RK_OK || status == RK_EUNSUPPORTED) rk_host_entry_store(applying, 0);
    if (status == RK_OK) return RK_OK;
    rk_machine_explain_entry(machine, data, why);
    return rk_storage_fail(error, status,
                           "group %" PRIu32 ": cannot apply entry %" PRIu64 ": %s", group,
                           index, why[0] != '\0' ? why : rk_status_text(status));
}

bool rk_replay_follows(const struct rk_replay *replay, uint32_t group, uint64_t index)
{
    const struct rk_wal_group *found = &replay->found.groups[group];
    if (!found->is_present) return index == 0;
    return index + 1 >= rk_entry_log_first(found->log) &&
           index <= rk_replay_group(replay, group).commit_index;
}

/* Two majorities that know nothing of each other can use the same term, so the data is
 * compared too. */
enum rk_status rk_replay_compare(const struct rk_replay *replay, enum rk_log_match *out,
                                 const struct rk_replay *other, uint32_t group,
                                 struct rk_storage_error *error)
{
    uint64_t index = rk_replay_group(other, group).commit_index, terms[2];
    *out = index == 0 ? RK_LOGS_AGREE : RK_LOGS_DIVERGE;
    if (index == 0 || rk_replay_group(replay, group).last_index < index) return RK_OK;
    *out = RK_LOGS_COMPACTED;
    struct rk_entry_log *logs[2] = {replay->found.groups[group].log,
                                    other->found.groups[group].log};
    if (rk_entry_log_term(logs[0], &terms[0], index) != RK_OK ||
        rk_entry_log_term(logs[1], &terms[1], index) != RK_OK)
        return RK_OK;
    if (terms[0] != terms[1]) *out = RK_LOGS_DIVERGE;
    if (terms[0] != terms[1] || index < rk_entry_log_first(logs[0]) ||
        index < rk_entry_log_first(logs[1]))
        return RK_OK;

    struct cursor cursors[2];
    struct rk_slice data[2];
    cursor_init(&cursors[0], replay, group, index);
    cursor_init(&cursors[1], other, group, index);
    enum rk_status status = cursor_take(&cursors[0], &data[0], error);
    if (status == RK_OK) status = cursor_take(&cursors[1], &data[1], error);
    if (status == RK_OK)
        *out = rk_slice_is_equal(data[0], data[1]) ? RK_LOGS_AGREE : RK_LOGS_DIVERGE;
    rk_arena_fini(&cursors[0].arena);
    rk_arena_fini(&cursors[1].arena);
    return status;
}

enum rk_status rk_replay_load(const struct rk_replay *replay, struct rk_machine **out,
                              uint32_t group, struct rk_storage_error *error)
{
    const struct rk_wal_group *found = &replay->found.groups[group];
    const struct rk_snapshot_id id = {group, found->mark_index, found->mark_term};
    (void)rk_storage_fail(error, RK_ENOMEM, "out of memory");
    return id.index != 0
               ? rk_files_load(replay->fs, replay->snapshot_dir, id, 0, out, error)
               : rk_group_machine_new(group, 0, out);
}

static enum rk_status foresee(const struct rk_replay *replay, struct rk_machine *machine,
                              uint32_t group, uint64_t before,
                              struct rk_storage_error *error)
{
    struct cursor cursor;
    enum rk_status status = RK_OK;
    cursor_init(&cursor, replay, group, rk_machine_index(machine) + 1);
    while (status == RK_OK && cursor.next < cursor.end && cursor.next < before) {
        struct rk_slice data;
        status = cursor_take(&cursor, &data, error);
        if (status == RK_OK) status = rk_machine_foresee(machine, cursor.next - 1, data);
    }
    rk_arena_fini(&cursor.arena);
    return status;
}

enum rk_status rk_replay_run(struct rk_replay *replay, struct rk_machine *machine,
                             uint32_t group, uint64_t before, uint64_t *applying,
                             const struct rk_replay_pages *pages,
                             struct rk_storage_error *error)
{
    uint64_t index = rk_machine_index(machine);
    struct cursor cursor;
    if (before <= index)
        return rk_storage_fail(error, RK_EINVAL,
                               "group %" PRIu32 ": cannot stop before entry %" PRIu64
                               ": the snapshot already includes the entries up to %" PRIu64,
                               group, before, index);
    rk_machine_set_store(machine, &pages->store);
    enum rk_status status = foresee(replay, machine, group, before, error);
    cursor_init(&cursor, replay, group, index + 1);
    while (status == RK_OK && cursor.next < cursor.end && cursor.next < before)
        status = apply_next(&cursor, machine, applying, pages, error);
    rk_arena_fini(&cursor.arena);
    return status;
}

enum rk_status rk_replay_topics(struct rk_replay *replay, uint32_t group,
                                void (*visit)(void *context, struct rk_slice topic),
                                void *context, struct rk_storage_error *error)
{
    const struct rk_wal_group *found = &replay->found.groups[group];
    struct cursor cursor;
    enum rk_status status = RK_OK;
    if (!found->is_present) return RK_OK;
    cursor_init(&cursor, replay, group, rk_entry_log_first(found->log));
    while (status == RK_OK && cursor.next < cursor.end) {
        struct rk_slice data;
        struct rk_command command;
        struct rk_request request;
        status = cursor_take(&cursor, &data, error);
        if (status == RK_OK && rk_command_decode(&command, data) == RK_OK &&
            rk_request_op(command.request) == RK_OP_QUEUE_PUBLISH &&
            rk_request_decode(&request, command.request, &cursor.arena) == RK_OK)
            visit(context, request.topic);
    }
    rk_arena_fini(&cursor.arena);
    return status;
}

/* The request is not decoded, since that may be what crashes. Its second byte is the
 * operation. */
static enum rk_op op_of(struct rk_slice data)
{
    struct rk_command command;
    if (rk_command_decode(&command, data) != RK_OK || command.request.size < 2)
        return RK_OP_NONE;
    enum rk_op op = (enum rk_op)command.request.data[1];
    return rk_op_info(op) != NULL ? op : RK_OP_NONE;
}

enum rk_status rk_replay_count(struct rk_replay *replay, uint64_t counts[RK_OP_MAX],
                               uint32_t group, uint64_t from,
                               struct rk_storage_error *error)
{
    struct cursor cursor;
    enum rk_status status = RK_OK;
    cursor_init(&cursor, replay, group, from);
    while (status == RK_OK && cursor.next < cursor.end) {
        struct rk_slice data;
        status = cursor_take(&cursor, &data, error);
        if (status == RK_OK) counts[op_of(data)]++;
    }
    rk_arena_fini(&cursor.arena);
    return status;
}
