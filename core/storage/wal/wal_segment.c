#include "base/alloc.h"
#include "base/assert.h"
#include "storage/wal/wal_private.h"
#include "storage/wal/wal_release.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    PAGE = 4096,
    SHORT_MIN = 16 << 10,    /* the size of a segment on a full disk: at least this, */
    SHORT_DIVISOR = 4,       /* and this part of the free space, which snapshots need too */
    OPENING_ROOM = 2 * PAGE, /* for the head and the opening batch of a segment */
};

static const char fill_name[] = "fill.tmp";

enum rk_status rk_wal_segment_path(const struct rk_wal *wal, char out[RK_FS_PATH_MAX],
                                   uint32_t number)
{
    char name[32];
    (void)snprintf(name, sizeof(name), "%08" PRIu32 ".wal", number);
    return rk_fs_join(out, wal->dir, name);
}

void rk_wal_segment_free(struct rk_wal *wal, struct rk_wal_segment *segment)
{
    if (segment == NULL) return;
    wal->fs->close(segment->file);
    rk_free(segment);
}

void rk_wal_add_spare(struct rk_wal *wal, struct rk_wal_segment *segment)
{
    segment->sequence = 0;
    rk_list_push_back(&wal->spare, &segment->link);
    wal->spare_count++;
    wal->spare_bytes += segment->size;
}

uint64_t rk_wal_limit(const struct rk_wal *wal, uint64_t live_bytes)
{
    uint64_t least = RK_WAL_SEGMENTS_MIN * wal->options.segment_first;
    return live_bytes > least / RK_WAL_LIVE_FACTOR ? live_bytes * RK_WAL_LIVE_FACTOR
                                                   : least;
}

static uint64_t free_bytes(const struct rk_wal *wal, uint64_t if_unknown)
{
    struct rk_fs_space space;
    return wal->fs->space(wal->fs, &space, wal->dir) == RK_OK ? space.free_bytes
                                                              : if_unknown;
}

/* Whether a segment fits and leaves as much again. */
static bool has_space(const struct rk_wal *wal, uint64_t size)
{
    return free_bytes(wal, 0) / 2 >= size;
}

/* Large segments where the bound leaves room for them, or where the log is large anyway; on
 * a disk that runs full small ones, which may still fit. */
static uint64_t next_size(const struct rk_wal *wal)
{
    uint32_t count = wal->used_count + wal->spare_count;
    uint64_t first = wal->options.segment_first;
    uint64_t later = wal->options.segment_later;
    uint64_t bytes = wal->used_bytes + wal->spare_bytes;
    if (count < RK_WAL_SEGMENTS_MIN) return first;
    /* A segment whose first write puts the log over its limit would force snapshots of all
     * groups; see rk_wal_space. */
    bool is_large = bytes >= 2 * later ||
                    bytes + 2 * later + first <= rk_wal_limit(wal, wal->live_bytes);
    return is_large && has_space(wal, later) ? later : first;
}

/* The size to try after a segment of `size` bytes did not fit. 0: there is none. */
static uint64_t smaller_size(const struct rk_wal *wal, uint64_t size)
{
    if (size > wal->options.segment_first) return wal->options.segment_first;
    if (size <= SHORT_MIN) return 0;
    uint64_t space = free_bytes(wal, size);
    uint64_t part = (space < size ? space : size) / SHORT_DIVISOR / PAGE * PAGE;
    return part > SHORT_MIN ? part : SHORT_MIN;
}

static enum rk_status fill_begin(struct rk_wal *wal, uint64_t size,
                                 struct rk_storage_error *error)
{
    struct rk_wal_segment *segment = rk_calloc(1, sizeof(*segment));
    if (segment == NULL)
        return rk_storage_fail(error, RK_ENOMEM, "out of memory for a segment");
    segment->number = wal->next_number;
    enum rk_status status = rk_fs_join(segment->path, wal->dir, fill_name);
    if (status == RK_OK)
        status = wal->fs->open(wal->fs, &segment->file, segment->path,
                               RK_FS_WRITE | RK_FS_CREATE | RK_FS_TRUNCATE | RK_FS_NAMED);
    if (status != RK_OK) {
        rk_storage_fail(error, status, "cannot create %s: %s", segment->path,
                        rk_storage_reason(status));
        rk_free(segment);
        return status;
    }
    wal->fill = (struct rk_wal_fill){.segment = segment, .size = size};
    return RK_OK;
}

static void fill_give_up(struct rk_wal *wal)
{
    (void)wal->fs->unlink(wal->fs, wal->fill.segment->path);
    rk_wal_segment_free(wal, wal->fill.segment);
    wal->fill = (struct rk_wal_fill){0};
}

/* The whole file is zeros and synced: it takes its name. */
static enum rk_status fill_end(struct rk_wal *wal)
{
    struct rk_wal_segment *segment = wal->fill.segment;
    char path[RK_FS_PATH_MAX];
    enum rk_status status = rk_wal_segment_path(wal, path, segment->number);
    if (status == RK_OK) status = wal->fs->rename(wal->fs, segment->path, path);
    if (status != RK_OK) return status;
    memcpy(segment->path, path, sizeof(path));
    status = wal->fs->sync_dir(wal->fs, wal->dir);
    if (status != RK_OK) return status;
    segment->size = wal->fill.size;
    wal->next_number++;
    wal->fill = (struct rk_wal_fill){0};
    rk_wal_add_spare(wal, segment);
    return RK_OK;
}

enum rk_status rk_wal_fill_step(struct rk_wal *wal, uint64_t bytes,
                                struct rk_storage_error *error)
{
    enum rk_status status = RK_OK;
    if (wal->fill.segment == NULL) {
        uint64_t size = next_size(wal);
        /* An attempt would take the last free space away from snapshots for a while. */
        if (free_bytes(wal, size) < size)
            return rk_storage_fail(error, RK_EFULL, "%s: no space for the next segment",
                                   wal->dir);
        status = fill_begin(wal, size, error);
        if (status != RK_OK) return status;
    }
    struct rk_wal_fill *fill = &wal->fill;
    struct rk_file *file = fill->segment->file;
    uint64_t end = fill->size - fill->done < bytes ? fill->size : fill->done + bytes;
    while (status == RK_OK && fill->done < end) {
        uint64_t left = end - fill->done;
        size_t size = left < RK_WAL_ZEROS ? (size_t)left : RK_WAL_ZEROS;
        status = wal->fs->pwrite(file, fill->done, wal->zeros, size);
        if (status == RK_OK) fill->done += size;
    }
    /* Each piece is synced at once: a large dirty file would stall the log's own sync. */
    if (status == RK_OK) status = wal->fs->datasync(file);
    if (status == RK_OK && fill->done == fill->size) status = fill_end(wal);
    if (status != RK_OK) {
        rk_storage_fail(error, status,
                        "cannot fill %s with zeros up to byte %" PRIu64 ": %s",
                        fill->segment->path, end, rk_storage_reason(status));
        fill_give_up(wal);
    }
    return status;
}

/* Makes a spare segment at once. A write is waiting for it, so a smaller one will do. */
static enum rk_status fill_now(struct rk_wal *wal, struct rk_storage_error *error)
{
    uint64_t size = wal->fill.segment != NULL ? wal->fill.size : next_size(wal);
    enum rk_status status = RK_EFULL;
    while (status == RK_EFULL && size != 0) {
        status = wal->fill.segment != NULL ? RK_OK : fill_begin(wal, size, error);
        if (status == RK_OK) status = rk_wal_fill_step(wal, UINT64_MAX, error);
        if (status == RK_EFULL) size = smaller_size(wal, size);
    }
    return status;
}

static enum rk_status ensure_spare(struct rk_wal *wal, struct rk_storage_error *error)
{
    if (!rk_list_is_empty(&wal->spare)) return RK_OK;
    wal->stats.fill_stalls++;
    return fill_now(wal, error);
}

/* Appends zeros, and syncs them before a batch records the new size. */
static enum rk_status extend_spare(struct rk_wal *wal, struct rk_wal_segment *segment,
                                   uint64_t size, struct rk_storage_error *error)
{
    enum rk_status status = RK_OK;
    uint64_t end = segment->size;
    if (end >= size) return RK_OK;
    for (; status == RK_OK && end < size; end += PAGE)
        status = wal->fs->pwrite(segment->file, end, wal->zeros, PAGE);
    if (status == RK_OK) status = wal->fs->datasync(segment->file);
    if (status != RK_OK)
        return rk_storage_fail(error, status, "cannot extend %s: %s", segment->path,
                               rk_storage_reason(status));
    wal->spare_bytes += end - segment->size;
    segment->size = end;
    return RK_OK;
}

enum rk_status rk_wal_allocate(struct rk_wal *wal, const struct rk_wal_batch *batch,
                               struct rk_storage_error *error)
{
    if (wal->is_failed || rk_wal_batch_is_empty(batch)) return RK_OK;
    uint64_t room = rk_wal_batch_room(batch->buf.size - RK_WAL_BATCH_HEAD);
    if (wal->offset + room <= rk_wal_current(wal)->size) return RK_OK;
    enum rk_status status = ensure_spare(wal, error);
    if (status == RK_OK) {
        struct rk_wal_segment *next = rk_wal_segment_of(rk_list_first(&wal->spare));
        if (next->size < wal->options.segment_first)
            status = extend_spare(wal, next, OPENING_ROOM + room, error);
    }
    if (status != RK_OK && status != RK_EFULL) wal->is_failed = true;
    return status;
}

/* A spare segment, made now if none is ready. */
static enum rk_status take_spare(struct rk_wal *wal, struct rk_wal_segment **out,
                                 struct rk_storage_error *error)
{
    enum rk_status status = ensure_spare(wal, error);
    if (status != RK_OK) return status;
    struct rk_wal_segment *segment = rk_wal_segment_of(rk_list_first(&wal->spare));
    rk_list_remove(&segment->link);
    wal->spare_count--;
    wal->spare_bytes -= segment->size;
    *out = segment;
    return RK_OK;
}

/* The head and the opening batch into wal->opening. */
static enum rk_status encode_opening(struct rk_wal *wal,
                                     const struct rk_wal_segment *segment)
{
    struct rk_buf *buf = &wal->opening;
    rk_buf_reset(buf);
    uint8_t *head = rk_buf_extend(buf, RK_WAL_SEGMENT_HEAD + RK_WAL_BATCH_HEAD);
    if (head == NULL) return RK_ENOMEM;
    uint32_t count = 0;
    rk_wal_state_write(&wal->state, buf, &count);
    if (rk_buf_check(buf) != RK_OK) return RK_ENOMEM;
    size_t size = buf->size - RK_WAL_SEGMENT_HEAD - RK_WAL_BATCH_HEAD;
    size_t room = (size_t)rk_wal_batch_room(size) - RK_WAL_BATCH_HEAD;
    uint8_t *padding = rk_buf_extend(buf, room - size);
    if (padding == NULL && room > size) return RK_ENOMEM;
    if (room > size) memset(padding, 0, room - size);
    rk_wal_segment_head_encode(
        buf->data, &(struct rk_wal_segment_head){wal->id, segment->sequence, wal->next});
    rk_wal_batch_seal(buf->data + RK_WAL_SEGMENT_HEAD,
                      &(struct rk_wal_batch_head){.sequence = wal->next,
                                                  .durable = wal->durable,
                                                  .oldest = wal->oldest,
                                                  .size = (uint32_t)size,
                                                  .count = count,
                                                  .allocated = (uint32_t)segment->size,
                                                  .flags = RK_WAL_FLAG_OPENING},
                      segment->salt);
    return RK_OK;
}

enum rk_status rk_wal_roll(struct rk_wal *wal, struct rk_storage_error *error)
{
    struct rk_wal_segment *segment = NULL;
    RK_ASSERT(!wal->is_failed); /* rule 19 */
    enum rk_status status = take_spare(wal, &segment, error);
    if (status != RK_OK) return status;
    uint64_t sequence =
        rk_list_is_empty(&wal->used) ? 1 : rk_wal_current(wal)->sequence + 1;
    bool is_recycled = segment->first_batch != 0;
    segment->sequence = sequence;
    segment->salt = rk_wal_salt(wal->id, sequence);
    segment->first_batch = wal->next;
    memset(segment->last, 0, sizeof(segment->last));
    if (rk_list_is_empty(&wal->used)) wal->oldest = sequence;
    status = encode_opening(wal, segment);
    if (status == RK_OK)
        status = wal->fs->pwrite(segment->file, 0, wal->opening.data, wal->opening.size);
    if (status != RK_OK) {
        rk_storage_fail(error, status, "cannot open segment %" PRIu64 " in %s: %s",
                        sequence, segment->path, rk_storage_reason(status));
        rk_wal_segment_free(wal, segment);
        return status;
    }
    if (wal->opening.size > segment->size) segment->size = wal->opening.size;
    rk_list_push_back(&wal->used, &segment->link);
    wal->used_count++;
    wal->used_bytes += segment->size;
    wal->offset = wal->opening.size;
    wal->next++;
    wal->stats.bytes += wal->opening.size;
    wal->stats.segments_opened++;
    if (is_recycled) wal->stats.segments_recycled++;
    return RK_OK;
}

static bool is_needed(const struct rk_wal *wal, const struct rk_wal_segment *segment)
{
    for (uint32_t i = 0; i < wal->group_end; i++)
        if (segment->last[i] > wal->state.groups[i].compact_index) return true;
    return false;
}

void rk_wal_find_oldest(struct rk_wal *wal)
{
    const struct rk_wal_segment *current = rk_wal_current(wal);
    rk_list_each (link, &wal->used) {
        const struct rk_wal_segment *segment = rk_wal_segment_of(link);
        if (segment->sequence < wal->oldest) continue;
        wal->oldest = segment->sequence;
        if (segment == current || is_needed(wal, segment)) return;
    }
}

void rk_wal_recycle(struct rk_wal *wal)
{
    while (!rk_list_is_empty(&wal->used)) {
        struct rk_wal_segment *segment = rk_wal_segment_of(rk_list_first(&wal->used));
        if (segment->sequence >= wal->oldest_noted) return;
        rk_list_remove(&segment->link);
        wal->used_count--;
        wal->used_bytes -= segment->size;
        rk_wal_add_spare(wal, segment);
    }
}

static enum rk_status spare_remove(struct rk_wal *wal, struct rk_wal_segment *segment,
                                   struct rk_storage_error *error)
{
    enum rk_status status = wal->fs->unlink(wal->fs, segment->path);
    bool is_gone = status == RK_OK; /* never to be used again, whatever the sync says */
    if (is_gone) status = wal->fs->sync_dir(wal->fs, wal->dir);
    if (status != RK_OK)
        rk_storage_fail(error, status, "cannot remove %s: %s", segment->path,
                        rk_storage_reason(status));
    if (!is_gone) return status;
    rk_list_remove(&segment->link);
    wal->spare_count--;
    wal->spare_bytes -= segment->size;
    rk_wal_segment_free(wal, segment);
    return status;
}

/* A spare segment that is left over from a full disk or from a burst. NULL: none. */
static struct rk_wal_segment *surplus(const struct rk_wal *wal)
{
    uint64_t first = wal->options.segment_first;
    struct rk_wal_segment *largest = NULL;
    rk_list_each (link, &wal->spare) {
        struct rk_wal_segment *segment = rk_wal_segment_of(link);
        if (segment->size < first && has_space(wal, first)) return segment;
        if (largest == NULL || segment->size > largest->size) largest = segment;
    }
    bool is_over = wal->used_bytes + wal->spare_bytes > rk_wal_limit(wal, wal->live_bytes);
    return wal->spare_count >= 2 && is_over ? largest : NULL;
}

enum rk_status rk_wal_shrink(struct rk_wal *wal, bool *out_removed,
                             struct rk_storage_error *error)
{
    struct rk_wal_segment *segment = surplus(wal);
    enum rk_status status = segment != NULL ? spare_remove(wal, segment, error) : RK_OK;
    *out_removed = segment != NULL && status == RK_OK;
    return status;
}

enum rk_status rk_wal_release(struct rk_wal *wal, uint64_t *out,
                              struct rk_storage_error *error)
{
    struct rk_wal_segment *current = rk_wal_current(wal);
    rk_list_each_safe (link, &wal->spare) {
        enum rk_status status = spare_remove(wal, rk_wal_segment_of(link), error);
        if (status != RK_OK) return status;
    }
    uint64_t unused = current->size > wal->offset ? current->size - wal->offset : 0;
    uint64_t cut = unused / 2 / PAGE * PAGE;
    *out = unused - cut;
    if (cut == 0) return RK_OK;
    /* The log records the new size first, or recovery would take the file for corrupt. */
    current->size -= cut;
    wal->used_bytes -= cut;
    *out -= RK_WAL_SECTOR;
    enum rk_status status = rk_wal_write_note(wal, error);
    if (status != RK_OK) return status;
    status = wal->fs->truncate(current->file, current->size);
    if (status == RK_OK) status = wal->fs->datasync(current->file);
    if (status != RK_OK)
        return rk_storage_fail(error, status, "cannot truncate %s: %s", current->path,
                               rk_storage_reason(status));
    return RK_OK;
}
