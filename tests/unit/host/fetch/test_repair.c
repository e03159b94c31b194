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

/* Every node has the same corrupt page in the returned segment. */
static struct rk_segment_id lose_page(struct queue *queue, uint32_t nodes)
{
    const struct rk_segment_id id = live_segments(queue->cluster, 0).ids[0];
    for (uint32_t node = 0; node < nodes; node++) {
        flip(queue->cluster, node, &id);
        restart(queue->cluster, node);
    }
    cluster_settle(queue->cluster, 5000);
    return id;
}

/* Consumes until a request waits, and returns that request. */
static uint64_t consume_until_blocked(struct queue *queue)
{
    for (;;) {
        uint64_t call = cluster_call(queue->cluster, 0, RK_OP_QUEUE_CONSUME,
                                     "{\"topic\":\"t\",\"deadline_ms\":60000}");
        cluster_run(queue->cluster, 50);
        if (!cluster_has_answer(queue->cluster, call)) return call;
        delivery_check(queue, 0, cluster_answer(queue->cluster, call, 0));
    }
}

static void wait_readable(struct cluster *cluster, uint32_t nodes)
{
    for (uint32_t node = 0; node < nodes; node++)
        RUN_UNTIL(cluster, cluster_status(cluster, node).lost_segment[0] == '\0', 10000);
}

static void check_lost_page(uint32_t nodes)
{
    char name[RK_BACKLOG_NAME_SIZE];
    struct queue queue = small_open(nodes);
    struct cluster *cluster = queue.cluster;
    const struct rk_segment_id id = lose_page(&queue, nodes);
    rk_backlog_file_name(name, &id);
    uint64_t call = consume_until_blocked(&queue);
    assert_int_equal(cluster_answer(cluster, call, 20000)->status, RK_ECORRUPT);
    publish(&queue, 5);
    for (uint32_t node = 0; node < nodes; node++) {
        RUN_UNTIL(cluster, metrics(cluster, node)->segment_lost == 1, 8000);
        const char *text = cluster_status(cluster, node).lost_segment;
        assert_non_null(strstr(text, name));
        assert_non_null(strstr(text, "rukun queue discard-lost t"));
        assert_int_equal(metrics(cluster, node)->snapshots_adopted, 0);
    }
    cluster_run(cluster, 500);
    cluster_check_equal(cluster);

    /* An operator restores the file on one node. */
    flip(cluster, nodes - 1, &id);
    wait_readable(cluster, nodes);
    backlog_close(&queue, 0);
}

static void test_a_single_node_continues_without_a_lost_page(void **state)
{
    (void)state;
    check_lost_page(1);
}

static void test_a_cluster_continues_without_a_lost_page(void **state)
{
    (void)state;
    check_lost_page(3);
}

static void check_repair_after_a_loss(uint32_t nodes)
{
    struct queue queue = small_open(nodes);
    struct cluster *cluster = queue.cluster;
    (void)lose_page(&queue, nodes);
    uint64_t call = consume_until_blocked(&queue);
    assert_int_equal(cluster_answer(cluster, call, 20000)->status, RK_ECORRUPT);
    cluster_run(cluster, 5000);
    const struct rk_segment_id id = live_segments(cluster, 0).ids[5];
    flip(cluster, 0, &id);
    /* Unlike a consume, a backup finds the file without making it block a request. */
    struct rk_host *host = cluster->nodes[0].host;
    struct rk_buf file;
    char error[256];
    bool is_done = false;
    rk_buf_init(&file);
    assert_int_equal(rk_host_backup_begin(host, "test"), RK_OK);
    while (!is_done && rk_host_backup_read(host, &file, SIZE_MAX, &is_done, error) == RK_OK)
        cluster_step(cluster);
    rk_host_backup_end(host);
    rk_buf_fini(&file);
    if (nodes > 1)
        assert_int_equal(file_check(cluster, 0, &id), RK_OK);
    else
        assert_non_null(strstr(error, "no longer needs it"));
    cluster_free(cluster);
}

static void test_a_lost_page_does_not_stop_other_salvages(void **state)
{
    (void)state;
    check_repair_after_a_loss(1);
}

static void test_a_lost_page_does_not_stop_other_repairs(void **state)
{
    (void)state;
    check_repair_after_a_loss(3);
}

/* The page is valid again when the consume is replayed, which must not change its result.
 */
static void test_a_replay_repeats_the_loss(void **state)
{
    (void)state;
    struct queue queue = small_open(1);
    struct cluster *cluster = queue.cluster;
    const struct rk_segment_id id = lose_page(&queue, 1);
    uint64_t call = consume_until_blocked(&queue);
    while (!cluster_has_answer(cluster, call))
        cluster_step(cluster);
    assert_int_equal(cluster_answer(cluster, call, 0)->status, RK_ECORRUPT);
    cluster_kill(cluster, 0, RK_MEMFS_CRASH_KEEP_ALL);
    flip(cluster, 0, &id);
    cluster_start(cluster, 0);
    cluster_settle(cluster, 5000);
    cluster_run(cluster, 1000);
    wait_readable(cluster, 1);
    backlog_close(&queue, 0);
}

static void test_a_member_that_is_down_may_have_the_page(void **state)
{
    (void)state;
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    (void)lose_page(&queue, 2);
    cluster_kill(cluster, 2, RK_MEMFS_CRASH_KEEP_ALL);
    cluster_settle(cluster, 5000);
    uint64_t call = consume_until_blocked(&queue);
    cluster_run(cluster, 20000);
    assert_false(cluster_has_answer(cluster, call));
    assert_non_null(strstr(cluster_status(cluster, 0).lost_segment, "nodes that are down"));
    cluster_start(cluster, 2);
    delivery_check(&queue, 0, cluster_answer(cluster, call, 10000));
    wait_readable(cluster, 3);
    backlog_close(&queue, 0);
}

static void test_pages_are_collected_from_corrupt_copies(void **state)
{
    (void)state;
    char name[RK_BACKLOG_NAME_SIZE], path[RK_FS_PATH_MAX];
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    const struct rk_segment_id id = live_segments(cluster, 0).ids[0];
    rk_backlog_file_name(name, &id);
    assert_int_equal(rk_fs_join(path, DIR, name), RK_OK);
    for (uint32_t node = 0; node < 3; node++) {
        assert_int_equal(
            rk_memfs_flip(cluster->nodes[node].disk, path, 100 + node * id.size / 3, 0),
            RK_OK);
        restart(cluster, node);
    }
    cluster_settle(cluster, 5000);
    while (queue.consumed < queue.published) {
        uint64_t call = cluster_call(cluster, 0, RK_OP_QUEUE_CONSUME,
                                     "{\"topic\":\"t\",\"deadline_ms\":60000}");
        delivery_check(&queue, 0, cluster_answer(cluster, call, 30000));
    }
    for (uint32_t node = 0; node < 3; node++)
        RUN_UNTIL(cluster, applied(cluster, node) >= applied(cluster, 0), 20000);
    backlog_close(&queue, 0);
}

/* Node 2 gets its valid file back after it has denied the page, but before it learns of the
 * salvage. */
static void test_a_member_that_missed_a_salvage_adopts_a_snapshot(void **state)
{
    (void)state;
    struct queue queue = small_open(3);
    struct cluster *cluster = queue.cluster;
    const struct rk_segment_id id = lose_page(&queue, 3);
    lead(cluster, 0);
    uint64_t call = consume_until_blocked(&queue);
    /* Node 0 stalls, and transfers the group to node 1. */
    for (int ms = 0; strstr(cluster->nodes[1].warning, "no node has a valid") == NULL;
         ms++) {
        assert_true(ms < 20000);
        cluster_step(cluster);
    }
    cluster_kill(cluster, 2, RK_MEMFS_CRASH_KEEP_ALL);
    assert_int_equal(cluster_answer(cluster, call, 5000)->status, RK_ECORRUPT);
    flip(cluster, 2, &id);
    cluster_start(cluster, 2);
    RUN_UNTIL(cluster, metrics(cluster, 2)->snapshots_adopted == 1, 20000);
    wait_readable(cluster, 3);
    backlog_close(&queue, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_all_members_have_different_corrupt_segments),
        cmocka_unit_test(test_missing_files_are_fetched_without_a_consumer),
        cmocka_unit_test(test_a_stranded_node_adopts_a_snapshot),
        cmocka_unit_test(test_a_stranded_leader_recovers),
        cmocka_unit_test(test_an_adoption_survives_power_cuts),
        cmocka_unit_test(test_a_single_node_continues_without_a_lost_page),
        cmocka_unit_test(test_a_cluster_continues_without_a_lost_page),
        cmocka_unit_test(test_a_lost_page_does_not_stop_other_salvages),
        cmocka_unit_test(test_a_lost_page_does_not_stop_other_repairs),
        cmocka_unit_test(test_a_replay_repeats_the_loss),
        cmocka_unit_test(test_a_member_that_is_down_may_have_the_page),
        cmocka_unit_test(test_pages_are_collected_from_corrupt_copies),
        cmocka_unit_test(test_a_member_that_missed_a_salvage_adopts_a_snapshot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
