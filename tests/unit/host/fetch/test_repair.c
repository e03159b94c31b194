/* Missing and corrupt backlog segments are repaired from peers, or reported. */
#include "fixture.h"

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
    backlog_close(&queue, 1);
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
    backlog_close(&queue, 1);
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
    backlog_close(&queue, 2);
}

/* The consume that needs the segment waits on the leader, while the followers move on. */
static void test_a_stranded_leader_recovers(void **state)
{
    (void)state;
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    const struct rk_segment_id id = live_segments(cluster, 0).ids[3];
    flip(cluster, 2, &id);
    restart(cluster, 2);
    lead(cluster, 2);
    cluster->spoil = isolate_third;
    consume(&queue, 0, 100);
    publish(&queue, 40);
    cluster->spoil = NULL;
    RUN_UNTIL(cluster, applied(cluster, 2) == applied(cluster, 0), 15000);
    assert_int_equal(metrics(cluster, 2)->snapshots_adopted, 1);
    backlog_close(&queue, 2);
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
        backlog_close(&queue, 2);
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
    backlog_close(&queue, 0);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_all_members_have_different_corrupt_segments),
        cmocka_unit_test(test_missing_files_are_fetched_without_a_consumer),
        cmocka_unit_test(test_a_stranded_node_adopts_a_snapshot),
        cmocka_unit_test(test_a_stranded_leader_recovers),
        cmocka_unit_test(test_an_adoption_survives_power_cuts),
        cmocka_unit_test(test_a_single_node_reports_a_lost_segment_and_waits),
        cmocka_unit_test(test_a_cluster_reports_a_lost_segment_and_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
