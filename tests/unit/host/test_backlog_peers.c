/* Backlog segments on their way between nodes: catch-up, repair and the fetch protocol. */
#include "load.h"

#include "base/blob.h"
#include "storage/backlog_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum {
    FILES_MAX = 512,
    FRAME_HEADER_SIZE = 1 + 6 * 8 + 1 + 2,
    SEGMENT_REQUEST = 11,
    SEGMENT_CHUNK = 12,
};

#define DIR "data/backlog"

#define RUN_UNTIL(cluster, condition, max_ms)                                              \
    for (uint64_t waited_ms = 0; !(condition); waited_ms += 5) {                           \
        if (waited_ms > (max_ms)) fail_msg("never true: %s", #condition);                  \
        cluster_run(cluster, 5);                                                           \
    }

/* One topic, whose messages are numbered from 0. Node 0 leads its group at first. */
struct queue {
    struct cluster *cluster;
    int message_size;
    uint32_t published, consumed;
};

static const struct rk_host_metrics *metrics(struct cluster *cluster, uint32_t node)
{
    return rk_host_metrics(cluster->nodes[node].host);
}

static uint64_t applied(struct cluster *cluster, uint32_t node)
{
    const struct rk_machine *machine = rk_host_machine(cluster->nodes[node].host, 1);
    return machine == NULL ? 0 : rk_machine_index(machine);
}

static void ask(struct cluster *cluster, uint32_t node, enum rk_op op, const char *json)
{
    const struct rk_reply *reply = cluster_ask(cluster, node, op, json);
    if (reply->status != RK_OK) fail_msg("%.80s: %s", json, reply->text);
}

static void lead(struct cluster *cluster, uint32_t node)
{
    char text[64];
    snprintf(text, sizeof(text), "{\"group\":1,\"to\":\"n%u\"}", node + 1);
    ask(cluster, node, RK_OP_CLUSTER_TRANSFER, text);
    RUN_UNTIL(cluster, rk_host_leads(cluster->nodes[node].host, 1), 5000);
}

static void publish(struct queue *queue, uint32_t count)
{
    size_t size = (size_t)queue->message_size + 64;
    char *text = malloc(size);
    for (uint32_t i = 0; i < count; i++) {
        snprintf(text, size, "{\"topic\":\"t\",\"data\":\"%0*u\"}", queue->message_size,
                 queue->published++);
        ask(queue->cluster, 0, RK_OP_QUEUE_PUBLISH, text);
    }
    free(text);
}

static void delivery_check(struct queue *queue, uint32_t node, const struct rk_reply *reply)
{
    size_t size = (size_t)queue->message_size + 128;
    char *text = malloc(size);
    assert_int_equal(reply->status, RK_OK);
    assert_int_equal(reply->message_count, 1);
    snprintf(text, size, "\"%0*u\"", queue->message_size, queue->consumed++);
    assert_true(
        rk_slice_is_equal(reply->messages[0].message.bytes, rk_slice_of_string(text)));
    snprintf(text, size, "{\"id\":\"%.*s\"}", (int)reply->messages[0].id.size,
             (const char *)reply->messages[0].id.data);
    ask(queue->cluster, node, RK_OP_QUEUE_ACK, text);
    free(text);
}

static void consume(struct queue *queue, uint32_t node, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        delivery_check(
            queue, node,
            cluster_ask(queue->cluster, node, RK_OP_QUEUE_CONSUME, "{\"topic\":\"t\"}"));
}

static struct queue queue_open(struct cluster_options options, int message_size,
                               uint32_t count)
{
    options.groups = 1;
    options.hot_bytes = options.spill_bytes;
    struct queue queue = {cluster_new(options), message_size, 0, 0};
    cluster_settle(queue.cluster, 5000);
    lead(queue.cluster, 0);
    publish(&queue, count);
    cluster_run(queue.cluster, 1500);
    return queue;
}

/* About 25 segments of 8 KiB. */
static struct queue small_open(uint32_t nodes)
{
    return queue_open((struct cluster_options){.nodes = nodes,
                                               .spill_bytes = 8192,
                                               .snapshot_bytes = 16384},
                      1000, 200);
}

/* The remaining messages arrive through this node intact and in order. */
static void queue_close(struct queue *queue, uint32_t node)
{
    struct cluster *cluster = queue->cluster;
    lead(cluster, node);
    consume(queue, node, queue->published - queue->consumed);
    cluster_run(cluster, 500);
    cluster_check_equal(cluster);
    cluster_free(cluster);
}

/* --- files --------------------------------------------------------------------------- */

struct segments {
    struct rk_segment_id ids[FILES_MAX];
    uint32_t count;
};

static struct segments live_segments(struct cluster *cluster, uint32_t node)
{
    struct segments out = {.count = 0};
    struct rk_segment_info info = {.id.number = 0};
    while (rk_machine_next_segment(rk_host_machine(cluster->nodes[node].host, 1),
                                   info.id.number, &info)) {
        assert_true(out.count < FILES_MAX);
        out.ids[out.count++] = info.id;
    }
    return out;
}

static enum rk_status file_check(struct cluster *cluster, uint32_t node,
                                 const struct rk_segment_id *id)
{
    struct rk_storage_error error;
    const uint8_t *image = NULL;
    enum rk_status status = rk_backlog_file_read(
        &image, rk_memfs_fs(cluster->nodes[node].disk), DIR, id, &error);
    if (status == RK_OK) rk_blob_drop(image);
    return status;
}

static uint32_t valid_count(struct cluster *cluster, uint32_t node,
                            const struct segments *all)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < all->count; i++)
        count += file_check(cluster, node, &all->ids[i]) == RK_OK;
    return count;
}

/* Flipping the bit again restores the file. */
static void flip(struct cluster *cluster, uint32_t node, const struct rk_segment_id *id)
{
    char name[RK_BACKLOG_NAME_SIZE], path[RK_FS_PATH_MAX];
    rk_backlog_file_name(name, id);
    assert_int_equal(rk_fs_join(path, DIR, name), RK_OK);
    assert_int_equal(rk_memfs_flip(cluster->nodes[node].disk, path, id->size / 2, 1),
                     RK_OK);
}

static void restart(struct cluster *cluster, uint32_t node)
{
    cluster_kill(cluster, node, RK_MEMFS_CRASH_LOSE_ALL);
    cluster_start(cluster, node);
}

/* Replaces node 2, and runs until it has loaded a snapshot and awaits its segments. */
static void replace(struct cluster *cluster)
{
    cluster_kill(cluster, 2, RK_MEMFS_CRASH_LOSE_ALL);
    cluster_wipe(cluster, 2);
    cluster_settle(cluster, 5000);
    ask(cluster, 0, RK_OP_CLUSTER_REPLACE, "{\"name\":\"n3\"}");
    cluster_start(cluster, 2);
    for (uint32_t ms = 0; cluster_status(cluster, 2).backlog.awaited_count == 0; ms++) {
        assert_true(ms < 20000);
        cluster_step(cluster);
    }
}

/* --- catch-up ------------------------------------------------------------------------ */

static void test_a_snapshot_is_installed_only_with_durable_segments(void **state)
{
    (void)state;
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    replace(cluster);
    for (uint32_t ms = 0; applied(cluster, 2) == 0; ms++) {
        assert_true(ms < 5000);
        cluster_step(cluster);
    }
    struct segments installed = live_segments(cluster, 2);
    assert_true(installed.count >= 15);
    assert_int_equal(metrics(cluster, 2)->segments_fetched, installed.count);
    cluster_kill(cluster, 2, RK_MEMFS_CRASH_LOSE_ALL);
    assert_int_equal(valid_count(cluster, 2, &installed), installed.count);
    for (uint32_t node = 0; node < 2; node++)
        assert_true(metrics(cluster, node)->segment_bytes_sent > 0);
    cluster_start(cluster, 2);
    RUN_UNTIL(cluster, load_is_done(cluster, 0, 3), 10000);
    queue_close(&queue, 2);
}

static void test_a_lagging_node_fetches_only_new_segments(void **state)
{
    (void)state;
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    uint32_t before = live_segments(cluster, 2).count;
    cluster_kill(cluster, 2, RK_MEMFS_CRASH_KEEP_ALL);
    publish(&queue, 80);
    cluster_start(cluster, 2);
    RUN_UNTIL(cluster, applied(cluster, 2) == applied(cluster, 0), 10000);
    assert_in_range(metrics(cluster, 2)->segments_fetched, 1,
                    live_segments(cluster, 2).count - before);
    queue_close(&queue, 2);
}

/* The transfer outlasts every timeout, and its segments are consumed meanwhile. */
static void test_a_slow_catch_up_completes_under_load(void **state)
{
    (void)state;
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    cluster->snapshot_ms = 1800;
    replace(cluster);
    uint64_t began_ms = cluster->now_ms;
    uint32_t warnings = cluster->nodes[2].warnings;
    consume(&queue, 0, 200);
    while (applied(cluster, 2) == 0) {
        assert_true(cluster->now_ms - began_ms < 120000);
        publish(&queue, 3);
        consume(&queue, 0, 2);
        cluster_run(cluster, 500);
    }
    assert_true(cluster->now_ms - began_ms > 25000);
    assert_int_equal(cluster->nodes[2].warnings, warnings);
    RUN_UNTIL(cluster, load_is_done(cluster, 0, 3), 60000);
    queue_close(&queue, 2);
}

static void test_a_new_leader_continues_a_catch_up(void **state)
{
    (void)state;
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    cluster->snapshot_ms = 300;
    replace(cluster);
    RUN_UNTIL(cluster, metrics(cluster, 2)->segments_fetched >= 6, 10000);
    publish(&queue, 40);
    lead(cluster, 1);
    RUN_UNTIL(cluster, load_is_done(cluster, 0, 3), 30000);
    assert_in_range(metrics(cluster, 2)->segments_fetched, 15,
                    live_segments(cluster, 2).count);
    queue_close(&queue, 2);
}

static void test_a_dead_receiver_does_not_pin_segments(void **state)
{
    (void)state;
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    struct segments all = live_segments(cluster, 0);
    replace(cluster);
    cluster_kill(cluster, 2, RK_MEMFS_CRASH_KEEP_ALL);
    consume(&queue, 0, 200);
    for (uint32_t i = 0; i < 40; i++) {
        publish(&queue, 1);
        consume(&queue, 0, 1);
    }
    RUN_UNTIL(cluster, valid_count(cluster, 1, &all) == 0, 5000);
    assert_true(valid_count(cluster, 0, &all) >= 15);
    cluster_run(cluster, 25000);
    assert_int_equal(valid_count(cluster, 0, &all), 0);
    cluster_free(cluster);
}

static enum rk_status (*disk_open)(struct rk_fs *, struct rk_file **, const char *,
                                   unsigned);
static uint32_t full_count;

static enum rk_status full_open(struct rk_fs *fs, struct rk_file **out, const char *path,
                                unsigned flags)
{
    if (strstr(path, "/wal/") != NULL || (flags & RK_FS_CREATE) == 0)
        return disk_open(fs, out, path, flags);
    full_count++;
    return RK_EFULL;
}

/* First the segments do not fit, and then the next snapshot does not. The WAL has space. */
static void test_a_receiver_with_a_full_disk_waits(void **state)
{
    (void)state;
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    replace(cluster);
    struct rk_fs *fs = rk_memfs_fs(cluster->nodes[2].disk);
    disk_open = fs->open;
    fs->open = full_open;
    cluster_run(cluster, 45000);
    assert_int_equal(applied(cluster, 2), 0);
    assert_in_range(metrics(cluster, 2)->segments_fetched, 1, 12);
    assert_in_range(full_count, 1, 150);
    assert_in_range(cluster->nodes[2].warnings, 1, 15);
    fs->open = disk_open;
    RUN_UNTIL(cluster, load_is_done(cluster, 0, 3), 30000);
    queue_close(&queue, 2);
}

/* --- the protocol -------------------------------------------------------------------- */

static uint16_t first_section(const struct packet *packet)
{
    return rk_take_u16(packet->bytes.data + FRAME_HEADER_SIZE);
}

/* Loses frames, truncates sections, and changes their fields and payloads. */
static void mangle(struct cluster *cluster, struct packet *packet)
{
    uint16_t kind = first_section(packet);
    if (kind != SEGMENT_REQUEST && kind != SEGMENT_CHUNK) return;
    assert_true(packet->bytes.size < 400 << 10);
    uint8_t *body = packet->bytes.data + FRAME_HEADER_SIZE + 6;
    uint32_t size = rk_take_u32(body - 4);
    uint32_t at = (uint32_t)rk_random_below(&cluster->random, 29);
    switch (rk_random_below(&cluster->random, 16)) {
    case 0: packet->bytes.size = FRAME_HEADER_SIZE; break;
    case 1: body[at] ^= 0x10; break;
    case 2:
        rk_put_u32(body - 4, at);
        packet->bytes.size = FRAME_HEADER_SIZE + 6 + at;
        break;
    default:
        if (size > 1000 && cluster->spoiled++ == 3) body[size - 1] ^= 1;
        break;
    }
}

static void test_large_segments_cross_a_faulty_link(void **state)
{
    (void)state;
    struct queue queue = queue_open((struct cluster_options){.nodes = 3,
                                                             .spill_bytes = 1500000,
                                                             .snapshot_bytes = 1 << 20},
                                    100000, 80);
    struct cluster *cluster = queue.cluster;
    rk_random_init(&cluster->random, 1);
    cluster->spoil = mangle;
    replace(cluster);
    RUN_UNTIL(cluster, load_is_done(cluster, 0, 3), 60000);
    struct segments all = live_segments(cluster, 2);
    assert_true(all.ids[0].size > 1 << 20);
    RUN_UNTIL(cluster, valid_count(cluster, 2, &all) == all.count, 100);
    assert_non_null(strstr(cluster->nodes[2].warning, "digest does not match"));
    assert_true(metrics(cluster, 2)->frames_dropped > 0);
    queue_close(&queue, 2);
}

static void silence_second(struct cluster *cluster, struct packet *packet)
{
    if (packet->from != 1 || packet->link != RK_LINK_SNAPSHOT) return;
    packet->bytes.size = FRAME_HEADER_SIZE;
    cluster->spoiled++;
}

static void test_a_silent_peer_delays_a_catch_up_only_once(void **state)
{
    (void)state;
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    replace(cluster);
    cluster->spoil = silence_second;
    RUN_UNTIL(cluster, applied(cluster, 2) > 0, 7000);
    assert_true(cluster->spoiled > 0);
    cluster_free(cluster);
}

static void test_a_sender_repairs_a_corrupt_copy_instead_of_serving_it(void **state)
{
    (void)state;
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    struct segments all = live_segments(cluster, 0);
    for (uint32_t i = 0; i < all.count; i++)
        flip(cluster, 0, &all.ids[i]);
    replace(cluster);
    RUN_UNTIL(cluster, load_is_done(cluster, 0, 3), 10000);
    assert_null(strstr(cluster->nodes[2].warning, "digest"));
    RUN_UNTIL(cluster, valid_count(cluster, 0, &all) >= 5, 5000);
    queue_close(&queue, 0);
}

/* --- repair -------------------------------------------------------------------------- */

/* Each segment is valid on one member only. */
static void test_all_members_have_different_corrupt_segments(void **state)
{
    (void)state;
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    struct segments all = live_segments(cluster, 0);
    for (uint32_t node = 0; node < 3; node++) {
        for (uint32_t i = 0; i < all.count; i++)
            if (i % 3 != node) flip(cluster, node, &all.ids[i]);
        restart(cluster, node);
    }
    cluster_settle(cluster, 5000);
    consume(&queue, 0, 200);
    for (uint32_t node = 0; node < 3; node++) {
        RUN_UNTIL(cluster, applied(cluster, node) >= applied(cluster, 0), 10000);
        assert_true(metrics(cluster, node)->segments_fetched >= 5);
        assert_string_equal(cluster_status(cluster, node).lost_segment, "");
    }
    queue_close(&queue, 1);
}

static void test_missing_files_are_fetched_without_a_consumer(void **state)
{
    (void)state;
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    struct segments all = live_segments(cluster, 0);
    struct rk_storage_error error;
    cluster_kill(cluster, 1, RK_MEMFS_CRASH_KEEP_ALL);
    for (uint32_t i = 0; i < 10; i++)
        assert_int_equal(rk_backlog_file_remove(rk_memfs_fs(cluster->nodes[1].disk), DIR,
                                                &all.ids[i], &error),
                         RK_OK);
    cluster_start(cluster, 1);
    RUN_UNTIL(cluster, valid_count(cluster, 1, &all) == all.count, 5000);
    assert_int_equal(metrics(cluster, 1)->segments_fetched, 10);
    queue_close(&queue, 1);
}

static void isolate_third(struct cluster *cluster, struct packet *packet)
{
    (void)cluster;
    if (packet->from == 2 && packet->link == RK_LINK_SNAPSHOT)
        packet->bytes.size = FRAME_HEADER_SIZE;
}

/* Node 2 has the whole log, but waits for a segment that the others have deleted. */
static struct queue stranded_open(void)
{
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    const struct rk_segment_id id = live_segments(cluster, 0).ids[3];
    flip(cluster, 2, &id);
    restart(cluster, 2);
    cluster->spoil = isolate_third;
    consume(&queue, 0, 100);
    publish(&queue, 40);
    for (uint32_t node = 0; node < 2; node++)
        RUN_UNTIL(cluster, file_check(cluster, node, &id) == RK_ENOENT, 5000);
    assert_true(applied(cluster, 2) + 100 < applied(cluster, 0));
    cluster->spoil = NULL;
    return queue;
}

static void test_a_stranded_node_adopts_a_snapshot(void **state)
{
    (void)state;
    struct queue queue = stranded_open();
    struct cluster *cluster = queue.cluster;
    RUN_UNTIL(cluster, applied(cluster, 2) == applied(cluster, 0), 15000);
    assert_int_equal(metrics(cluster, 2)->snapshots_adopted, 1);
    cluster_run(cluster, 500);
    assert_string_equal(cluster_status(cluster, 2).lost_segment, "");
    restart(cluster, 2);
    RUN_UNTIL(cluster, applied(cluster, 2) == applied(cluster, 0), 5000);
    assert_int_equal(metrics(cluster, 2)->snapshots_adopted, 0);
    queue_close(&queue, 2);
}

/* The power fails at each file operation from the first chunk until the old files are gone.
 */
static void test_an_adoption_survives_power_cuts(void **state)
{
    (void)state;
    const char *step = getenv("RK_POWER_STEP");
    for (uint64_t at = 1;; at += step == NULL ? 13 : strtoul(step, NULL, 10)) {
        struct queue queue = stranded_open();
        struct cluster *cluster = queue.cluster;
        struct node *node = &cluster->nodes[2];
        uint64_t target = applied(cluster, 0);
        node->is_chatty = true;
        rk_memfs_crash_at(node->disk, rk_memfs_op_count(node->disk) + at);
        RUN_UNTIL(cluster, rk_memfs_is_down(node->disk) || applied(cluster, 2) >= target,
                  15000);
        for (uint32_t ms = 0; ms < 200 && !rk_memfs_is_down(node->disk); ms++)
            cluster_step(cluster);
        if (!rk_memfs_is_down(node->disk)) {
            assert_true(at > 20);
            cluster_free(cluster);
            return;
        }
        cluster_kill(cluster, 2, RK_MEMFS_CRASH_RANDOM);
        rk_memfs_restart(node->disk, RK_MEMFS_CRASH_RANDOM);
        node->is_chatty = false;
        cluster_start(cluster, 2);
        RUN_UNTIL(cluster, applied(cluster, 2) >= target, 40000);
        queue_close(&queue, 2);
    }
}

static void check_lost_segment(uint32_t nodes)
{
    char name[RK_BACKLOG_NAME_SIZE];
    struct queue queue = small_open(nodes);
    struct cluster *cluster = queue.cluster;
    const struct rk_segment_id id = live_segments(cluster, 0).ids[0];
    rk_backlog_file_name(name, &id);
    for (uint32_t node = 0; node < nodes; node++) {
        flip(cluster, node, &id);
        restart(cluster, node);
    }
    cluster_settle(cluster, 5000);
    uint64_t call;
    for (;;) {
        call = cluster_call(cluster, 0, RK_OP_QUEUE_CONSUME,
                            "{\"topic\":\"t\",\"deadline_ms\":60000}");
        cluster_run(cluster, 200);
        if (!cluster_has_answer(cluster, call)) break;
        delivery_check(&queue, 0, cluster_answer(cluster, call, 0));
    }
    for (uint32_t node = 0; node < nodes; node++) {
        RUN_UNTIL(cluster, metrics(cluster, node)->segment_lost == 1, 8000);
        assert_non_null(strstr(cluster_status(cluster, node).lost_segment, name));
        assert_non_null(strstr(cluster->nodes[node].error, name));
        assert_non_null(strstr(cluster->nodes[node].error, "rukund recover"));
        cluster->nodes[node].error[0] = '\0';
    }
    cluster_run(cluster, 10000);
    assert_false(cluster_has_answer(cluster, call));
    ask(cluster, 0, RK_OP_LOCK_ACQUIRE, "{\"resource\":\"r\",\"owner\":\"o\"}");
    for (uint32_t node = 0; node < nodes; node++)
        assert_string_equal(cluster->nodes[node].error, "");

    /* An operator restores the file on one node. */
    flip(cluster, nodes - 1, &id);
    delivery_check(&queue, 0, cluster_answer(cluster, call, 10000));
    for (uint32_t node = 0; node < nodes; node++)
        RUN_UNTIL(cluster, cluster_status(cluster, node).lost_segment[0] == '\0', 5000);
    queue_close(&queue, 0);
}

static void test_a_single_node_reports_a_lost_segment_and_waits(void **state)
{
    (void)state;
    check_lost_segment(1);
}

static void test_a_cluster_reports_a_lost_segment_and_waits(void **state)
{
    (void)state;
    check_lost_segment(3);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_snapshot_is_installed_only_with_durable_segments),
        cmocka_unit_test(test_a_lagging_node_fetches_only_new_segments),
        cmocka_unit_test(test_a_slow_catch_up_completes_under_load),
        cmocka_unit_test(test_a_new_leader_continues_a_catch_up),
        cmocka_unit_test(test_a_dead_receiver_does_not_pin_segments),
        cmocka_unit_test(test_a_receiver_with_a_full_disk_waits),
        cmocka_unit_test(test_large_segments_cross_a_faulty_link),
        cmocka_unit_test(test_a_silent_peer_delays_a_catch_up_only_once),
        cmocka_unit_test(test_a_sender_repairs_a_corrupt_copy_instead_of_serving_it),
        cmocka_unit_test(test_all_members_have_different_corrupt_segments),
        cmocka_unit_test(test_missing_files_are_fetched_without_a_consumer),
        cmocka_unit_test(test_a_stranded_node_adopts_a_snapshot),
        cmocka_unit_test(test_an_adoption_survives_power_cuts),
        cmocka_unit_test(test_a_single_node_reports_a_lost_segment_and_waits),
        cmocka_unit_test(test_a_cluster_reports_a_lost_segment_and_waits),
    };
    if (argc > 1) cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
