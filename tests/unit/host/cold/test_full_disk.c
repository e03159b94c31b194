/* Disks that another program has filled: one member's, or all of them. */
#include "traffic.h"

enum { LIMIT = 2 * MIB, COUNT = 3000 };

static int setup(void **state)
{
    (void)state;
    traffic_open((struct cluster_options){.groups = 1,
                                          .snapshot_bytes = 4 * MIB,
                                          .spill_bytes = 64 * KIB},
                 LIMIT);
    traffic_publish("t", 0, COUNT);
    traffic_run(500);
    return 0;
}

static void set_disk(uint32_t node, enum rk_host_level level)
{
    rk_host_set_level(traffic.cluster->nodes[node].host, RK_ROOM_DISK, level);
}

static uint64_t snapshot_count(uint32_t node)
{
    return rk_host_metrics(traffic.cluster->nodes[node].host)->snapshots;
}

static void write_for(uint32_t seconds)
{
    for (uint32_t i = 0; i < 5 * seconds; i++) {
        uint64_t call = traffic_call(0, RK_OP_CACHE_PUT, "{\"key\":\"k\",\"value\":%u}", i);
        assert_int_equal(traffic_answer(call)->status, RK_OK);
        traffic_run(200);
    }
}

static void a_paused_member_gets_snapshots_only_if_they_free_space(void **state)
{
    (void)state;
    set_disk(2, RK_LEVEL_FULL);
    traffic_run(5000);
    uint64_t taken = snapshot_count(0) + snapshot_count(1), applied = traffic_applied(2, 1);
    write_for(10);
    assert_int_equal(traffic_applied(2, 1), applied);
    assert_int_equal(snapshot_count(0) + snapshot_count(1), taken);
    assert_int_equal(traffic_metrics().snapshot_bytes_sent, 0);

    traffic_drain("t", 0, COUNT);
    traffic_run(10000);
    assert_int_equal(traffic_totals(2).segment_bytes, 0);
    set_disk(2, RK_LEVEL_CALM);
    traffic_run(2000);
}

static enum rk_status (*disk_open)(struct rk_fs *fs, struct rk_file **out, const char *path,
                                   unsigned flags);

static enum rk_status open_no_snapshot(struct rk_fs *fs, struct rk_file **out,
                                       const char *path, unsigned flags)
{
    if (strstr(path, "data/snap/") == NULL || (flags & RK_FS_CREATE) == 0)
        return disk_open(fs, out, path, flags);
    return RK_EFULL;
}

static void snapshots_that_do_not_fit_become_rare(void **state)
{
    (void)state;
    cluster_kill(traffic.cluster, 2, RK_MEMFS_CRASH_KEEP_ALL);
    cluster_settle(traffic.cluster, 5000);
    traffic_publish("t", COUNT, 6000); /* the log is compacted */
    cluster_start(traffic.cluster, 2);
    struct rk_fs *fs = traffic.cluster->nodes[2].options.fs;
    disk_open = fs->open;
    fs->open = open_no_snapshot;
    traffic_run(40000);
    uint64_t sent = traffic_metrics().snapshot_bytes_sent;
    assert_true(sent > 0);
    traffic_run(30000);
    assert_int_equal(traffic_metrics().snapshot_bytes_sent, sent);
    fs->open = disk_open;
    traffic_run(20000);
}

/* Resizes the disk of node 0, and returns its level 20 ms after it has measured that. */
static enum rk_host_level level_with_free_space(uint64_t free_bytes)
{
    const struct node *node = &traffic.cluster->nodes[0];
    uint64_t size = rk_memfs_used(node->disk) + free_bytes;
    const uint64_t figures[RK_FIGURE_COUNT] = {
        [RK_FIGURE_DISK_SIZE] = size, [RK_FIGURE_DISK_FREE] = free_bytes};
    rk_memfs_set_capacity(node->disk, size);
    rk_host_set_figures(node->host, figures);
    cluster_run(traffic.cluster, 20);
    struct rk_host_status status;
    rk_host_status(node->host, &status);
    return status.disk_level;
}

/* Job results fill the disk through the log and the snapshots, without writing a segment.
 * Several rounds rule out a periodic measurement that happens to be due. */
static void a_low_disk_is_noticed_without_a_spill(void **state)
{
    (void)state;
    for (int round = 0; round < 3; round++) {
        (void)level_with_free_space(100 * MIB);
        traffic_run(1100);
        assert_int_equal(level_with_free_space(100 * MIB), RK_LEVEL_CALM);
        assert_int_equal(level_with_free_space(100 * KIB), RK_LEVEL_HIGH);
    }
}

static const struct rk_reply *consume(const char *topic)
{
    return traffic_answer(
        traffic_call(0, RK_OP_QUEUE_CONSUME, "{\"topic\":\"%s\",\"max\":10}", topic));
}

/* Returns the number of messages that were acked or failed in that time. */
static uint32_t work_for(const char *topic, enum rk_op op, uint64_t ms)
{
    uint32_t count = 0;
    for (uint64_t end_ms = traffic.cluster->now_ms + ms;
         traffic.cluster->now_ms < end_ms;) {
        const struct rk_reply *reply = consume(topic);
        if (reply->status == RK_EFULL && strstr(reply->text, "jobs that have failed"))
            continue;
        if (reply->status != RK_OK) fail_msg("%s: %s", topic, reply->text);
        traffic_settle(op, reply);
        count += reply->message_count;
    }
    return count;
}

static void exhaust_disks(void)
{
    work_for("t", RK_OP_QUEUE_NACK, 500); /* some dead letters go to disk */
    traffic_run(100);
    for (uint32_t node = 0; node < 3; node++)
        set_disk(node, RK_LEVEL_FULL);
    traffic_run(100);
}

static void jobs_that_keep_failing_do_not_fill_memory(void **state)
{
    (void)state;
    exhaust_disks();
    work_for("t", RK_OP_QUEUE_NACK, 500000);
    assert_in_range(traffic_totals(0).all.spillable_bytes, LIMIT / 4, LIMIT / 3);
    assert_in_range(work_for("t", RK_OP_QUEUE_ACK, 12000), 200, COUNT);
}

static void failing_jobs_do_not_slow_other_topics(void **state)
{
    (void)state;
    traffic_publish("other", 0, 1000);
    traffic_run(500);
    traffic_drain("other", 0, 300); /* including those that were in memory */
    exhaust_disks();
    work_for("t", RK_OP_QUEUE_NACK, 20000);
    assert_in_range(work_for("other", RK_OP_QUEUE_ACK, 500), 200, 1000);
}

static void failing_jobs_do_not_stop_a_fixed_worker(void **state)
{
    (void)state;
    exhaust_disks();
    work_for("t", RK_OP_QUEUE_NACK, 20000);
    assert_in_range(traffic_totals(0).all.spillable_bytes, LIMIT / 8, LIMIT / 4);
    traffic_run(2000);
    assert_in_range(work_for("t", RK_OP_QUEUE_ACK, 1000), 50, COUNT);

    /* Near the limit, only the topic with those messages may load more. */
    traffic.other_bytes = LIMIT / 100 * 70;
    traffic_run(100);
    assert_int_equal(consume("t")->status, RK_EFULL);
    while (traffic_totals(0).all.spillable_bytes > LIMIT / 16)
        assert_true(work_for("t/dead", RK_OP_QUEUE_ACK, 1) > 0);
    assert_true(work_for("t", RK_OP_QUEUE_ACK, 100) > 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, traffic_close)
    const struct CMUnitTest tests[] = {
        TEST(a_paused_member_gets_snapshots_only_if_they_free_space),
        TEST(snapshots_that_do_not_fit_become_rare),
        TEST(a_low_disk_is_noticed_without_a_spill),
        TEST(jobs_that_keep_failing_do_not_fill_memory),
        TEST(failing_jobs_do_not_slow_other_topics),
        TEST(failing_jobs_do_not_stop_a_fixed_worker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
