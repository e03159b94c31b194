/* When leaders propose spills and compactions. */
#include "traffic.h"

#include "storage/backup/backlog_file.h"

enum { HOT = 256 * KIB, SEGMENT = 64 * KIB };

static void open_small(uint32_t groups, uint64_t limit_bytes)
{
    traffic_open((struct cluster_options){.groups = groups,
                                          .hot_bytes = HOT,
                                          .spill_bytes = SEGMENT,
                                          .backlog_slack_bytes = 2 * SEGMENT},
                 limit_bytes);
}

static const char *topic_name(uint32_t number)
{
    static char name[16];
    (void)snprintf(name, sizeof(name), "t%u", number);
    return name;
}

static void test_only_the_excess_is_spilled(void **state)
{
    (void)state;
    open_small(3, 0);
    traffic_publish("t", 0, 150);
    traffic_run(300);
    assert_int_equal(traffic_metrics().spills, 0);
    traffic_publish("t", 150, 1850);
    traffic_run(300);
    struct rk_backlog_totals totals = traffic_totals(0);
    assert_in_range(totals.all.spillable_bytes, HOT - 2 * SEGMENT, HOT);
    assert_int_equal(traffic_metrics().spills, totals.segment_count);
    assert_true(totals.all.cold_bytes / totals.segment_count >= SEGMENT);
    traffic_drain("t", 0, 2000);
    assert_int_equal(traffic_totals(0).segment_count, 0);
    assert_int_equal(traffic_metrics().compactions, 0);
}

static void test_a_queue_that_keeps_up_stays_in_memory(void **state)
{
    (void)state;
    struct rk_residency live;
    open_small(1, 0);
    for (uint32_t i = 0; i < 30; i++) {
        traffic_publish("live", 10 * i, 10);
        traffic_publish("t", 100 * i, 100);
        assert_true(
            rk_machine_topic_residency(rk_host_machine(traffic.cluster->nodes[0].host, 1),
                                       RK_SLICE_LITERAL("live"), &live));
        assert_int_equal(live.cold_count, 0);
        traffic_drain("live", 10 * i, 10);
    }
    assert_true(traffic_totals(0).all.cold_count > 2500);
}

static void test_64_groups_share_the_budget(void **state)
{
    (void)state;
    uint64_t calls[100];
    traffic_open((struct cluster_options){.groups = 64, .hot_bytes = 2 * MIB}, 0);
    for (uint32_t round = 0; round < 12; round++) {
        for (uint32_t i = 0; i < 100; i++)
            calls[i] = traffic_publish_call(topic_name(i), 5 * round, 5);
        for (uint32_t i = 0; i < 100; i++)
            assert_int_equal(traffic_answer(calls[i])->status, RK_OK);
    }
    traffic_run(200);
    struct rk_backlog_totals totals = traffic_totals(0);
    assert_in_range(totals.all.spillable_bytes, MIB, 2 * MIB);
    assert_int_equal(traffic_metrics().spills, totals.segment_count);
    assert_true(totals.all.cold_bytes / totals.segment_count >= 2 * MIB / 64);
    for (uint32_t node = 0; node < 3; node++)
        assert_true(rk_host_metrics(traffic.cluster->nodes[node].host)->spills > 0);
}

/* Three times the memory limit, at 200 KB per millisecond, onto slow disks. */
static void test_publishers_wait_for_a_slow_disk(void **state)
{
    (void)state;
    enum { WINDOW = 4, REQUESTS = 120 };
    uint64_t calls[REQUESTS];
    traffic_open((struct cluster_options){.groups = 3, .spill_bytes = SEGMENT}, 2 * MIB);
    for (uint32_t node = 0; node < 3; node++)
        traffic.cluster->nodes[node].work_ms[FILE_LANE] = 10;
    for (uint32_t i = 0; i < REQUESTS + WINDOW; i++) {
        if (i >= WINDOW) assert_int_equal(traffic_answer(calls[i - WINDOW])->status, RK_OK);
        if (i < REQUESTS) calls[i] = traffic_publish_call("t", 50 * i, 50);
    }
    assert_true(traffic.peak_bytes < 2 * MIB / 100 * 62);
    traffic_drain("t", 0, 50 * REQUESTS);
}

/* A version below the floor cannot run beside the newest one, which is 0 here. */
static void restart_all_as(struct cluster *cluster, uint32_t version)
{
    for (uint32_t i = 0; i < 3; i++) {
        cluster_kill(cluster, i, RK_MEMFS_CRASH_KEEP_ALL);
        cluster->nodes[i].machine_version = version;
    }
    for (uint32_t i = 0; i < 3; i++)
        cluster_start(cluster, i);
    cluster_settle(cluster, 5000);
}

static void test_a_backlog_spills_after_an_upgrade(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new((struct cluster_options){
        .nodes = 3, .groups = 3, .hot_bytes = HOT, .spill_bytes = SEGMENT});
    traffic = (struct traffic){.cluster = cluster};
    restart_all_as(cluster, RK_BACKLOG_VERSION - 1);
    traffic_run(2100);
    traffic_publish("t", 0, 5000);
    assert_int_equal(traffic_metrics().spills, 0);
    restart_all_as(cluster, 0);
    for (int i = 0; i < 10000 && traffic_totals(0).segment_count == 0; i++)
        traffic_run(1);
    traffic_publish("t", 5000, 1);
    assert_true(traffic_totals(0).all.spillable_bytes > 8 * HOT); /* it did not wait */
    traffic_run(1000);
    assert_in_range(traffic_totals(0).all.spillable_bytes, 1, HOT);
    traffic_drain("t", 0, 5001);
}

static void test_the_budget_follows_memory_use(void **state)
{
    (void)state;
    enum { LIMIT = 4 * MIB };
    traffic_open((struct cluster_options){.groups = 3}, LIMIT);
    for (uint32_t i = 0; i < 40; i++)
        traffic_publish(topic_name(i), 0, 20);
    traffic_run(200);
    assert_true(traffic_totals(0).all.spillable_bytes > LIMIT / 8);
    assert_int_equal(traffic_metrics().spills, 0);
    traffic.other_bytes = LIMIT / 100 * 35;
    traffic_run(200);
    assert_true(traffic_metrics().spills > 0);
    assert_true(traffic_totals(0).all.spillable_bytes > LIMIT / 32);
    traffic.other_bytes = LIMIT / 100 * 92;
    traffic_run(200);
    assert_true(traffic_totals(0).all.spillable_bytes <= LIMIT / 64);
}

static void set_disks(enum rk_host_level level)
{
    for (uint32_t node = 0; node < 3; node++)
        rk_host_set_level(traffic.cluster->nodes[node].host, RK_ROOM_DISK, level);
}

static void test_spills_leave_half_of_the_disk_reserve(void **state)
{
    (void)state;
    enum { LIMIT = 8 * MIB };
    open_small(3, LIMIT);
    traffic_publish("t", 0, 150);
    traffic.disk_free_bytes = 0;
    set_disks(RK_LEVEL_FULL);
    traffic.other_bytes = LIMIT / 100 * 75;
    traffic_run(1200);
    assert_int_equal(traffic_metrics().spills, 0);
    traffic.disk_free_bytes = MIB;
    traffic_run(200);
    assert_true(traffic_metrics().spills > 0);
    traffic_drain("t", 0, 150);
}

static uint64_t cache_bytes_per_node(void)
{
    return traffic_metrics().backlog_cache_bytes / traffic.cluster->count;
}

static void test_the_page_cache_shrinks_while_memory_is_short(void **state)
{
    (void)state;
    enum { LIMIT = 16 * MIB, CACHE = MIB, PART = 1500 };
    traffic_open((struct cluster_options){.groups = 1,
                                          .hot_bytes = SEGMENT,
                                          .spill_bytes = SEGMENT,
                                          .page_cache_bytes = CACHE},
                 LIMIT);
    traffic_publish("t", 0, 4 * PART);
    traffic_drain("t", 0, PART);
    assert_in_range(cache_bytes_per_node(), CACHE / 4 * 3, CACHE);

    traffic.other_bytes = LIMIT / 100 * 80;
    traffic_run(3000); /* pages that were read ahead stay for two seconds */
    assert_in_range(cache_bytes_per_node(), 1, CACHE / 4);
    traffic_drain("t", PART, PART);
    assert_in_range(cache_bytes_per_node(), 1, CACHE / 4);

    traffic.other_bytes = 0;
    traffic_drain("t", 2 * PART, PART);
    assert_in_range(cache_bytes_per_node(), CACHE / 4 * 3, CACHE);
}

enum { SPARSE_COUNT = 2000, KEPT_EVERY = 10 };

static struct rk_slice ids[SPARSE_COUNT];

static void publish_cold(uint64_t limit_bytes)
{
    traffic_open((struct cluster_options){.groups = 1,
                                          .hot_bytes = SEGMENT,
                                          .spill_bytes = SEGMENT,
                                          .page_cache_bytes = 2 * SEGMENT,
                                          .backlog_slack_bytes = SEGMENT},
                 limit_bytes);
    for (uint32_t first = 0; first < SPARSE_COUNT; first += 50) {
        const struct rk_reply *reply = traffic_answer(traffic_publish_call("t", first, 50));
        assert_int_equal(reply->ids.count, 50);
        for (uint32_t i = 0; i < 50; i++)
            ids[first + i] = reply->ids.items[i];
    }
    traffic_run(300);
}

/* Keeps every tenth message. The oldest segments become sparse first. */
static void delete_most(void)
{
    for (uint32_t first = 0; first < SPARSE_COUNT; first += 1000) {
        struct rk_slice doomed[1000];
        uint32_t count = 0;
        for (uint32_t i = first; i < first + 1000; i++)
            if (i % KEPT_EVERY != 0) doomed[count++] = ids[i];
        assert_int_equal(traffic_by_ids(0, RK_OP_QUEUE_DELETE, doomed, count), RK_OK);
    }
}

static bool is_dense(uint64_t slack_bytes)
{
    struct rk_backlog_totals totals = traffic_totals(0);
    return totals.segment_bytes <= totals.all.disk_bytes * 3 / 2 + slack_bytes;
}

static void test_an_idle_group_is_compacted(void **state)
{
    (void)state;
    publish_cold(0);
    uint64_t segment_count = traffic_totals(0).segment_count;
    delete_most();
    traffic_run(20);
    assert_in_range(traffic_metrics().compactions, 0, 10);
    traffic_run(2000);
    assert_true(is_dense(SEGMENT));
    uint64_t compactions = traffic_metrics().compactions;
    assert_in_range(compactions, segment_count / 2, segment_count);
    traffic_run(2000);
    assert_int_equal(traffic_metrics().compactions, compactions);
    for (uint32_t i = 0; i < SPARSE_COUNT; i += KEPT_EVERY)
        traffic_drain("t", i, 1);
}

static void test_compaction_needs_memory_but_no_disk_space(void **state)
{
    (void)state;
    enum { LIMIT = 16 * MIB };
    publish_cold(LIMIT);
    set_disks(RK_LEVEL_FULL);
    traffic.other_bytes = LIMIT / 100 * RK_NEAR_FULL;
    traffic_run(50);
    delete_most();
    traffic_run(2000);
    assert_int_equal(traffic_metrics().compactions, 0);
    traffic.other_bytes = 0;
    traffic_run(2000);
    assert_true(is_dense(SEGMENT));
}

/* A quarter of each segment is dead, which is too little for a normal compaction. */
static void test_a_low_disk_gets_back_the_space_of_deleted_messages(void **state)
{
    (void)state;
    struct rk_slice doomed[SPARSE_COUNT / 4];
    publish_cold(16 * MIB);
    uint64_t before = traffic_totals(0).segment_bytes;
    for (uint32_t i = 0; i < SPARSE_COUNT / 4; i++)
        doomed[i] = ids[4 * i];
    assert_int_equal(traffic_by_ids(0, RK_OP_QUEUE_DELETE, doomed, SPARSE_COUNT / 4),
                     RK_OK);
    traffic_run(1000);
    assert_int_equal(traffic_metrics().compactions, 0);
    set_disks(RK_LEVEL_HIGH);
    traffic_run(2000);
    assert_true(traffic_totals(0).segment_bytes < before / 10 * 8);
    uint64_t compactions = traffic_metrics().compactions;
    traffic_run(1000);
    assert_int_equal(traffic_metrics().compactions, compactions);
}

static void test_a_corrupt_segment_is_not_compacted(void **state)
{
    (void)state;
    struct cluster *cluster;
    struct rk_segment_info first, found;
    char name[RK_BACKLOG_NAME_SIZE], path[128];
    publish_cold(0);
    cluster = traffic.cluster;
    uint32_t leader = (uint32_t)cluster_leader(cluster, 1);
    const struct rk_machine *machine = rk_host_machine(cluster->nodes[leader].host, 1);
    assert_true(rk_machine_next_segment(machine, 0, &first));
    rk_backlog_file_name(name, &first.id);
    (void)snprintf(path, sizeof(path), "data/backlog/%s", name);
    for (uint32_t node = 0; node < 3; node++)
        assert_int_equal(rk_memfs_flip(cluster->nodes[node].disk, path, 100, 1), RK_OK);
    uint64_t peek = traffic_call(leader, RK_OP_QUEUE_PEEK,
                                 "{\"topic\":\"t\",\"limit\":200,\"deadline_ms\":200}");
    assert_int_equal(traffic_answer(peek)->status, RK_EUNAVAILABLE);
    delete_most();
    traffic_run(3000);
    assert_true(is_dense(2 * SEGMENT));
    assert_true(rk_machine_next_segment(machine, 0, &found));
    assert_int_equal(found.id.number, first.id.number);
    assert_int_equal(rk_machine_suspended(machine), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, traffic_close)
    const struct CMUnitTest tests[] = {
        TEST(test_only_the_excess_is_spilled),
        TEST(test_a_queue_that_keeps_up_stays_in_memory),
        TEST(test_64_groups_share_the_budget),
        TEST(test_publishers_wait_for_a_slow_disk),
        TEST(test_a_backlog_spills_after_an_upgrade),
        TEST(test_the_budget_follows_memory_use),
        TEST(test_spills_leave_half_of_the_disk_reserve),
        TEST(test_the_page_cache_shrinks_while_memory_is_short),
        TEST(test_an_idle_group_is_compacted),
        TEST(test_compaction_needs_memory_but_no_disk_space),
        TEST(test_a_low_disk_gets_back_the_space_of_deleted_messages),
        TEST(test_a_corrupt_segment_is_not_compacted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
