/* Backlogs on disks that are slow, small or failing. */
#include "traffic.h"

enum { SEGMENT = 64 * KIB };

static int setup(void **state)
{
    (void)state;
    traffic_open((struct cluster_options){.groups = 1,
                                          .snapshot_bytes = 256 * KIB,
                                          .segment_bytes = 128 * KIB,
                                          .hot_bytes = SEGMENT,
                                          .spill_bytes = SEGMENT},
                 0);
    return 0;
}

static struct rk_host_backlog backlog_of(uint32_t node)
{
    struct rk_host_status status;
    rk_host_status(traffic.cluster->nodes[node].host, &status);
    return status.backlog;
}

static bool is_log_compacted(uint32_t node)
{
    struct rk_host_status status;
    rk_host_status(traffic.cluster->nodes[node].host, &status);
    return status.groups[1].first_index > 1;
}

static enum rk_status try_publish(uint32_t first, uint32_t count)
{
    return traffic_answer(traffic_publish_call("t", first, count))->status;
}

static void power_cut(void)
{
    for (uint32_t node = 0; node < 3; node++)
        cluster_kill(traffic.cluster, node, RK_MEMFS_CRASH_LOSE_ALL);
    for (uint32_t node = 0; node < 3; node++)
        cluster_start(traffic.cluster, node);
    cluster_settle(traffic.cluster, 10000);
}

static void a_snapshot_waits_for_its_segments(void **state)
{
    (void)state;
    for (uint32_t node = 0; node < 3; node++)
        traffic_hang(node, FILE_LANE, true);
    (void)traffic_publish("t", 0, 200);
    traffic_run(500);
    assert_true(backlog_of(0).unwritten_bytes > 0);
    (void)traffic_publish("t", 200, 100); /* a snapshot is due */
    traffic_run(500);
    assert_false(is_log_compacted(0));
    for (uint32_t node = 0; node < 3; node++)
        traffic_hang(node, FILE_LANE, false);
    traffic_run(100);
    assert_true(is_log_compacted(0));
    power_cut();
    assert_int_equal(traffic_metrics().backlog_corruptions, 0);
    traffic_drain("t", 0, 300);
}

static void an_idle_node_frees_a_drained_backlog(void **state)
{
    (void)state;
    (void)traffic_publish("t", 0, 800);
    traffic_run(200);
    traffic_drain("t", 0, 800);
    assert_true(backlog_of(1).dead_bytes > 0);
    traffic_run(6000);
    for (uint32_t node = 0; node < 3; node++)
        assert_int_equal(backlog_of(node).file_count, 0);
}

static void one_small_disk_stops_publishing_until_the_drain(void **state)
{
    uint32_t count = 0;
    enum rk_status status;
    (void)state;
    rk_memfs_set_capacity(traffic.cluster->nodes[2].disk, 4 * MIB);
    for (; (status = try_publish(count, 20)) == RK_OK; count += 20)
        assert_true(count < 4000);
    assert_int_equal(status, RK_EFULL);
    assert_true(count > 1500);
    assert_int_equal(traffic_metrics().backlog_write_failures, 0);
    traffic_drain("t", 0, count / 2);
    traffic_run(1000);
    assert_int_equal(try_publish(count, 20), RK_OK);
    traffic_drain("t", count / 2, count / 2 + 20);
    assert_int_equal(traffic_metrics().snapshot_failures, 0);
}

static enum rk_status (*disk_open)(struct rk_fs *, struct rk_file **, const char *,
                                   unsigned);

static enum rk_status open_without_segments(struct rk_fs *fs, struct rk_file **out,
                                            const char *path, unsigned flags)
{
    if ((flags & RK_FS_CREATE) && strstr(path, ".seg") != NULL) return RK_EIO;
    return disk_open(fs, out, path, flags);
}

static void failing_writes_stop_publishes_but_not_consumers(void **state)
{
    struct rk_fs *fs = rk_memfs_fs(traffic.cluster->nodes[1].disk);
    uint32_t count = 400;
    (void)state;
    (void)traffic_publish("t", 0, count);
    disk_open = fs->open;
    fs->open = open_without_segments;
    for (; try_publish(count, 20) == RK_OK; count += 20)
        assert_true(count < 800);
    assert_true(backlog_of(1).is_failing);
    assert_non_null(strstr(traffic.cluster->nodes[1].error, "backlog"));
    traffic_drain("t", 0, 300);
    traffic_run(1000);
    assert_int_equal(traffic_applied(1, 1), traffic_applied(0, 1));
    assert_int_equal(try_publish(count, 20), RK_EFULL);

    fs->open = disk_open;
    traffic_run(1000);
    assert_int_equal(try_publish(count, 20), RK_OK);
    power_cut();
    assert_int_equal(traffic_metrics().backlog_corruptions, 0);
    traffic_drain("t", 300, count + 20 - 300);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, traffic_close)
    const struct CMUnitTest tests[] = {
        TEST(a_snapshot_waits_for_its_segments),
        TEST(an_idle_node_frees_a_drained_backlog),
        TEST(one_small_disk_stops_publishing_until_the_drain),
        TEST(failing_writes_stop_publishes_but_not_consumers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
