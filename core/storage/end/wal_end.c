#include "storage/end/wal_end.h"

#include "base/assert.h"
#include "base/crc32c.h"
#include "storage/wal_private.h"

/* The file has the layout of a segment header. The peers are in the header's unused bytes,
 * which its CRC covers and older versions ignore. */
enum { CRC_AT = 4, CRC_FROM = 8, PEERS_AT = 40, PEER_SIZE = 16 };
_Static_assert(PEERS_AT + RK_WAL_PEERS_MAX * PEER_SIZE <= RK_WAL_SEGMENT_HEAD,
               "the file must fit in one sector");

static void peers_decode(struct rk_wal_peers *out, const uint8_t *bytes)
{
    for (const uint8_t *at = bytes + PEERS_AT;
         out->count < RK_WAL_PEERS_MAX && rk_take_u64(at) != 0; at += PEER_SIZE)
        out->peers[out->count++] =
            (struct rk_wal_peer){rk_take_u64(at), rk_take_u64(at + 8)};
}

static void peers_encode(uint8_t out[RK_WAL_SEGMENT_HEAD], const struct rk_wal_peers *peers)
{
    RK_ASSERT(peers->count <= RK_WAL_PEERS_MAX);
    if (peers->count == 0) return;
    for (size_t i = 0; i < peers->count; i++) {
        rk_put_u64(out + PEERS_AT + i * PEER_SIZE, peers->peers[i].number);
        rk_put_u64(out + PEERS_AT + i * PEER_SIZE + 8, peers->peers[i].batch);
    }
    rk_put_u32(out + CRC_AT, rk_crc32c(0, out + CRC_FROM, RK_WAL_SEGMENT_HEAD - CRC_FROM));
}

struct rk_wal_end rk_wal_end_read(struct rk_fs *fs, const char *dir, uint64_t id)
{
    char path[RK_FS_PATH_MAX];
    struct rk_wal_end end = {0};
    struct rk_wal_segment_head head;
    struct rk_buf bytes;
    uint32_t version;
    rk_buf_init(&bytes);
    if (rk_fs_join(path, dir, RK_WAL_NEWEST) == RK_OK &&
        rk_fs_read_file(fs, &bytes, path, RK_WAL_SEGMENT_HEAD) == RK_OK &&
        bytes.size == RK_WAL_SEGMENT_HEAD &&
        rk_wal_segment_head_decode(&head, &version, bytes.data) == RK_OK && head.id == id) {
        end.segment = head.sequence;
        end.batch = head.first_batch;
        peers_decode(&end.peers, bytes.data);
    }
    rk_buf_fini(&bytes);
    return end;
}

static enum rk_status open_in(struct rk_file **out, struct rk_fs *fs, const char *dir,
                              const char *name, unsigned flags)
{
    char path[RK_FS_PATH_MAX];
    enum rk_status status = rk_fs_join(path, dir, name);
    return status == RK_OK ? fs->open(fs, out, path, flags) : status;
}

void rk_wal_end_write(struct rk_wal *wal)
{
    const struct rk_wal_end *end = &wal->end;
    uint8_t bytes[RK_WAL_SEGMENT_HEAD];
    RK_ASSERT(end->batch <= wal->durable);
    if (!wal->options.notes_newest) return;
    if (wal->end_file == NULL && open_in(&wal->end_file, wal->fs, wal->dir, RK_WAL_NEWEST,
                                         RK_FS_WRITE | RK_FS_CREATE) != RK_OK)
        return;
    rk_wal_segment_head_encode(
        bytes, &(struct rk_wal_segment_head){wal->id, end->segment, end->batch});
    peers_encode(bytes, &end->peers);
    (void)wal->fs->pwrite(wal->end_file, 0, bytes, sizeof(bytes));
}

enum rk_status rk_wal_end_sync(struct rk_fs *fs, const char *dir, bool has_new_name)
{
    struct rk_file *file = NULL;
    enum rk_status status = open_in(&file, fs, dir, RK_WAL_NEWEST, RK_FS_WRITE);
    if (status != RK_OK) return status;
    status = fs->datasync(file);
    fs->close(file);
    return status == RK_OK && has_new_name ? fs->sync_dir(fs, dir) : status;
}

/* The file is empty, so that a full disk can still take it. */
enum rk_status rk_wal_mark_outdated(struct rk_fs *fs, const char *dir)
{
    struct rk_file *file = NULL;
    enum rk_status status =
        open_in(&file, fs, dir, RK_WAL_OUTDATED, RK_FS_WRITE | RK_FS_CREATE);
    if (status != RK_OK) return status;
    fs->close(file);
    return fs->sync_dir(fs, dir);
}
