#include "host/driver/host_internal.h"

#include "host/consumers.h"
#include "host/node/permissions.h"

/* What host.h and store.h promise and one of the rooms does. */

/* --- calls and peers ----------------------------------------------------------------- */

void rk_host_call(struct rk_host *host, uint64_t number, const struct rk_request *request)
{
    RK_ASSERT(number != 0);
    host->loop.metrics.calls++;
    if (!host->loop.is_dead) rk_node_call(host->node, number, request);
}

void rk_host_drop(struct rk_host *host, uint64_t number, bool is_cancelled)
{
    if (!host->loop.is_dead) rk_node_drop(host->node, number, is_cancelled);
}

void rk_host_client_closed(struct rk_host *host, struct rk_slice client)
{
    if (host->loop.is_running && !host->loop.is_dead && !rk_node_is_removed(host->node))
        rk_shard_client_closed(host->shard, client);
}

void rk_host_note(struct rk_host *host, struct rk_request *request)
{
    if (host->loop.is_running && !host->loop.is_dead && !rk_node_is_removed(host->node))
        rk_shard_note(host->shard, request);
}

void rk_host_report_consumers(struct rk_host *host, uint32_t group, struct rk_slice report)
{
    if (host->loop.is_running && !host->loop.is_dead && !rk_node_is_removed(host->node))
        rk_group_report_consumers(rk_shard_group(host->shard, group), report);
}

void rk_host_receive(struct rk_host *host, const char *from, enum rk_host_link link,
                     struct rk_slice frame)
{
    (void)link;
    rk_node_receive(host->node, from, frame);
}

void rk_host_link_up(struct rk_host *host, const char *name, enum rk_host_link link)
{
    rk_node_link_up(host->node, name, link);
}

void rk_host_link_down(struct rk_host *host, const char *name, enum rk_host_link link,
                       bool is_refused)
{
    rk_node_link_down(host->node, name, link, is_refused);
}

static void report_level(struct rk_host *host, enum rk_host_room room,
                         enum rk_host_level level)
{
    if (rk_node_usage(host->node)->levels[room] == level) return;
    struct rk_usage usage = *rk_node_usage(host->node);
    usage.levels[room] = level;
    rk_node_set_usage(host->node, &usage);
}

void rk_host_disk_level_update(struct rk_host *host)
{
    enum rk_host_level level = host->disk_level;
    if (level < RK_LEVEL_HIGH && rk_backlog_is_disk_low(host->loop.backlog))
        level = RK_LEVEL_HIGH;
    report_level(host, RK_ROOM_DISK, level);
}

void rk_host_set_level(struct rk_host *host, enum rk_host_room room,
                       enum rk_host_level level)
{
    if (room == RK_ROOM_MEMORY) {
        rk_backlog_set_memory_short(host->loop.backlog, level >= RK_LEVEL_HIGH);
        rk_files_set_memory_short(host->files, level >= RK_LEVEL_HIGH);
        report_level(host, room, level);
        return;
    }
    if (level != host->disk_level) rk_shard_forget_survey(host->shard);
    host->disk_level = level;
    rk_host_disk_level_update(host);
}

void rk_host_set_memory(struct rk_host *host, const struct rk_host_memory *memory)
{
    RK_ASSERT(memory->limit_bytes != 0 && memory->side_bytes != 0 &&
              memory->uncommitted_bytes != 0);
    rk_shard_set_memory(host->shard, memory);
    rk_files_set_memory(host->files, memory);
    rk_backlog_set_memory(host->loop.backlog, memory->limit_bytes);
    struct rk_usage usage = *rk_node_usage(host->node);
    usage.bounds[RK_ROOM_MEMORY] = memory->limit_bytes;
    rk_node_set_usage(host->node, &usage);
}

void rk_host_set_figures(struct rk_host *host, const uint64_t figures[RK_FIGURE_COUNT])
{
    struct rk_usage usage = *rk_node_usage(host->node);
    memcpy(usage.figures, figures, sizeof(usage.figures));
    usage.figures[RK_FIGURE_STATE_BYTES] = rk_shard_bytes(host->shard);
    rk_node_set_usage(host->node, &usage);
    if (figures[RK_FIGURE_DISK_SIZE] != 0 && !host->loop.is_dead)
        rk_backlog_note_free_space(host->loop.backlog, figures[RK_FIGURE_DISK_FREE]);
}

void rk_host_set_store_unusable(struct rk_host *host, bool is_unusable)
{
    rk_node_set_store_unusable(host->node, is_unusable);
}

void rk_host_set_tls_unusable(struct rk_host *host, bool is_unusable)
{
    rk_node_set_tls_unusable(host->node, is_unusable);
}

void rk_host_set_cpu(struct rk_host *host, struct rk_host_cpu cpu)
{
    rk_node_set_cpu(host->node, cpu);
}

/* --- files --------------------------------------------------------------------------- */

void rk_host_work_done(struct rk_host *host, struct rk_host_work *work)
{
    rk_files_work_done(host->files, work);
}

enum rk_host_slices rk_host_slices(const struct rk_host *host)
{
    return rk_files_slices(host->files);
}

enum rk_host_slices rk_host_slice(struct rk_host *host)
{
    return rk_files_slice(host->files);
}

enum rk_status rk_host_backup_begin(struct rk_host *host, const char *program)
{
    return rk_files_backup_begin(host->files, program);
}

enum rk_status rk_host_backup_read(struct rk_host *host, struct rk_buf *out, size_t size,
                                   bool *is_done, char *error)
{
    return rk_files_backup_read(host->files, out, size, is_done, error);
}

bool rk_host_backup_has_snapshots(const struct rk_host *host)
{
    return rk_files_backup_has_snapshots(host->files);
}

void rk_host_backup_end(struct rk_host *host)
{
    rk_files_backup_end(host->files);
}

/* --- groups -------------------------------------------------------------------------- */

uint64_t rk_host_fresh_ask(struct rk_host *host, uint32_t group)
{
    return rk_shard_fresh_ask(host->shard, group);
}

uint64_t rk_host_fresh_seen(struct rk_host *host, uint32_t group)
{
    return rk_shard_fresh_seen(host->shard, group);
}

struct rk_permissions_status rk_host_permissions_check(struct rk_host *host)
{
    return rk_permissions_check(host->node);
}

void rk_host_permissions_hold_writes(struct rk_host *host, uint64_t from_ms)
{
    rk_shard_hold_writes(host->shard, from_ms);
}

bool rk_host_permissions_cover(const struct rk_host *host, const struct rk_reply *reply)
{
    return rk_permissions_cover(host->node, reply);
}

void rk_host_store_record(struct rk_host *host, uint64_t number, struct rk_slice record)
{
    rk_shard_store_record(host->shard, number, record);
}

void rk_host_store_loaded(struct rk_host *host, const struct rk_host_store_answer *answer,
                          const struct rk_host_store_found *found)
{
    rk_shard_store_loaded(host->shard, answer, found);
}

void rk_host_stored(struct rk_host *host, const struct rk_host_store_answer *answer)
{
    rk_shard_stored(host->shard, answer);
}

bool rk_host_store_status(const struct rk_host *host, struct rk_host_store_status *out)
{
    return rk_shard_store_status(host->shard, out);
}
