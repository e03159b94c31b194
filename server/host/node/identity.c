#include "host/node/node_internal.h"

#include "base/mutant.h"

#include <inttypes.h>
#include <stdio.h>

/* Who this node is, as its log remembers it. */

enum {
    IDENTITY_PLAIN = 1,
    IDENTITY_VERSION = 2, /* of a history that began from a backup */
};

static const uint64_t YEAR_2020 = 1577836800; /* in seconds since 1970 */

/* Node record of the log: u8 version, u64 disk, u64 cluster high, low, blob cluster name,
 * u64 history, varint number, varint data groups, blob member table; from version 2 on u64
 * digest of the backup, u64 index floor. */
void rk_node_identity_encode(const struct rk_node *node, struct rk_buf *out)
{
    const struct rk_loop *loop = node->loop;
    bool is_restored = loop->number != 0 && node->beginning.digest != 0;
    rk_buf_u8(out, is_restored ? IDENTITY_VERSION : IDENTITY_PLAIN);
    rk_buf_u64(out, node->disk);
    rk_buf_u64(out, node->cluster.high);
    rk_buf_u64(out, node->cluster.low);
    rk_buf_blob(out, rk_slice_of_string(node->cluster_name));
    rk_buf_u64(out, node->history);
    rk_buf_varint(out, loop->number);
    rk_buf_varint(out, loop->number == 0 ? 0 : loop->group_count);
    rk_buf_blob(out, rk_buf_slice(&node->table));
    if (!is_restored) return;
    rk_buf_u64(out, node->beginning.digest);
    rk_buf_u64(out, node->beginning.index_floor);
}

static enum rk_status damaged(struct rk_storage_error *why)
{
    return rk_storage_fail(why, RK_ECORRUPT, "node record: malformed");
}

enum rk_status rk_node_record_decode(struct rk_node_record *out, struct rk_slice bytes,
                                     struct rk_storage_error *why)
{
    struct rk_reader in;
    memset(out, 0, sizeof(*out));
    rk_reader_init(&in, bytes);
    uint8_t version = rk_read_u8(&in);
    if (version > IDENTITY_VERSION)
        return rk_storage_fail(
            why, RK_EUNSUPPORTED,
            "node record: version %u is too new; this binary supports up to %d", version,
            IDENTITY_VERSION);
    out->disk = rk_read_u64(&in);
    out->cluster.high = rk_read_u64(&in);
    out->cluster.low = rk_read_u64(&in);
    out->cluster_name = rk_read_blob(&in);
    out->history = rk_read_u64(&in);
    out->number = rk_read_varint(&in);
    out->group_count = rk_read_varint(&in);
    out->table = rk_read_blob(&in);
    if (version >= IDENTITY_VERSION) {
        out->beginning.digest = rk_read_u64(&in);
        out->beginning.index_floor = rk_read_u64(&in);
    }
    if (rk_reader_check(&in, true) != RK_OK || version == 0 || out->disk == 0)
        return damaged(why);
    if (out->number != 0 &&
        (out->group_count == 0 || out->group_count > RK_HOST_GROUPS_MAX))
        return damaged(why);
    return RK_OK;
}

enum rk_status rk_node_identity_load(struct rk_node *node, struct rk_slice bytes,
                                     struct rk_storage_error *why)
{
    struct rk_loop *loop = node->loop;
    struct rk_node_record record;
    enum rk_status status = rk_node_record_decode(&record, bytes, why);
    if (status != RK_OK) return status;
    const struct rk_slice table = record.table;
    const uint64_t number = record.number;
    node->disk = record.disk;
    node->cluster = record.cluster;
    node->history = record.history;
    node->beginning = record.beginning;
    if (number == 0) return RK_OK;
    if (!rk_node_text_take(node->cluster_name, sizeof(node->cluster_name),
                           record.cluster_name))
        return damaged(why);
    if (table.size > 0 && table.data[0] > RK_MEMBER_TABLE_FORMAT)
        return rk_storage_fail(why, RK_EUNSUPPORTED,
                               "node record: member table version %u is too new; this "
                               "binary supports up to %d",
                               table.data[0], RK_MEMBER_TABLE_FORMAT);
    loop->number = number;
    loop->group_count = (uint32_t)record.group_count;
    status = rk_node_table_take(node, table);
    if (status != RK_OK)
        return rk_storage_fail(why, status == RK_EPROTO ? RK_ECORRUPT : status,
                               "node record: cannot load the member table");
    struct rk_member_table rows;
    const struct rk_member_row *row = rk_member_table_decode(&rows, table) == RK_OK
                                          ? rk_member_table_number(&rows, number)
                                          : NULL;
    if (row != NULL && !rk_slice_is_equal(row->name, rk_slice_of_string(loop->name)))
        return rk_storage_fail(
            why, RK_EINVAL,
            "the data directory belongs to node %.*s; check the name and data settings",
            (int)row->name.size, (const char *)row->name.data);
    return RK_OK;
}

void rk_node_first_conf(const struct rk_node *node, struct rk_raft_conf_state *out)
{
    struct rk_member_table table;
    memset(out, 0, sizeof(*out));
    if (rk_member_table_decode(&table, rk_buf_slice(&node->table)) != RK_OK) return;
    for (uint64_t number = 1; number <= table.birth_count; number++)
        out->voters.ids[out->voters.count++] = number;
}

enum rk_status rk_node_identity_write(struct rk_node *node)
{
    struct rk_loop *loop = node->loop;
    rk_buf_reset(&loop->scratch);
    rk_node_identity_encode(node, &loop->scratch);
    enum rk_status status = rk_buf_check(&loop->scratch);
    if (status == RK_OK)
        status = rk_wal_batch_node(loop->filling, rk_buf_slice(&loop->scratch));
    if (status == RK_OK) loop->is_urgent = true;
    return status;
}

/* A new folder gets its disk id, durable before anything is said to anyone. */
void rk_node_disk_mint(struct rk_node *node)
{
    do
        node->disk = rk_random_next(&node->loop->random);
    while (node->disk == 0);
}

/* Releases up to 0.2.0 stored the value of rk_node_time_floor. */
static uint64_t seconds_of(uint64_t index_floor)
{
    uint64_t seconds = index_floor / 1000000;
    return seconds >= YEAR_2020 ? seconds : YEAR_2020 + (index_floor >> 20);
}

struct rk_node_identity rk_node_identity(const struct rk_node *node)
{
    const struct rk_beginning *from = &node->beginning;
    uint64_t restored_at = from->digest != 0 ? seconds_of(from->index_floor) : 0;
    return (struct rk_node_identity){node->cluster, node->cluster_name, node->history,
                                     from->digest, restored_at};
}

uint64_t rk_node_time_floor(const struct rk_node *node)
{
    int64_t lead = 0;
    if (!RK_MUTANT(floor_by_own_clock)) (void)rk_node_median_lead(node, &lead);
    uint64_t now_ms = node->loop->now.wall_ms + (uint64_t)lead;
    return now_ms > YEAR_2020 * 1000 ? ((now_ms - YEAR_2020 * 1000) << 20) / 1000 : 0;
}

uint64_t rk_node_index_floor(const struct rk_node *node)
{
    uint64_t now_ms = node->loop->now.wall_ms;
    return now_ms > YEAR_2020 * 1000 ? now_ms * 1000 : 0;
}
