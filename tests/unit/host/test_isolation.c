/* Locks pass bulk work in the host, and bulk work still makes progress. One step of the
 * cluster is one event loop iteration of each node. */
#include "cluster.h"

#include "host/loop/loop.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { BULK = 4000, PER_FLUSH = RK_HOST_EXPEDITE_ENTRIES + 1, LARGE = 100000 };

static struct cluster *cluster;
static uint32_t leader;
static uint64_t bulk[BULK];

static void start(uint32_t nodes)
{
    cluster = cluster_new(
        (struct cluster_options){.nodes = nodes, .groups = 9, .is_adaptive = true});
    cluster_settle(cluster, 3000);
    cluster_run(cluster, 10000);
    leader = (uint32_t)cluster_leader(cluster, 0);
}

static int teardown(void **state)
{
    (void)state;
    cluster_free(cluster);
    return 0;
}

static enum rk_host_intake intake(uint32_t node)
{
    return rk_host_intake(cluster->nodes[node].host);
}

static uint64_t applied(uint32_t node)
{
    return rk_host_metrics(cluster->nodes[node].host)->applied;
}

static void publish(uint32_t node, int count, int size)
{
    static char text[LARGE + 64];
    for (int i = 0; i < count; i++) {
        (void)snprintf(text, sizeof(text), "{\"topic\":\"t%d\",\"data\":\"%0*d\"}", i % 64,
                       size, i);
        bulk[i] = cluster_call(cluster, node, RK_OP_QUEUE_PUBLISH, text);
    }
}

static int published(void)
{
    int count = 0;
    for (int i = 0; i < BULK; i++)
        count += cluster_has_answer(cluster, bulk[i]);
    return count;
}

static uint64_t acquire(uint32_t node)
{
    char text[64];
    (void)snprintf(text, sizeof(text), "{\"resource\":\"r%u\",\"owner\":\"o\"}",
                   (unsigned)cluster->calls);
    return cluster_call(cluster, node, RK_OP_LOCK_ACQUIRE, text);
}

static uint64_t steps_of_a_lock(uint32_t node)
{
    uint64_t start_ms = cluster->now_ms;
    assert_true(cluster_answer(cluster, acquire(node), 1000)->granted);
    return cluster->now_ms - start_ms;
}

static void check_locks_pass(uint32_t node)
{
    uint64_t idle_steps = steps_of_a_lock(node);
    publish(node, BULK, 128);
    cluster_run(cluster, 4);
    for (int i = 0; i < 5; i++)
        assert_in_range(steps_of_a_lock(node), 1, idle_steps + 3);
    assert_true(published() < BULK);
    cluster_run(cluster, 200);
    assert_int_equal(published(), BULK);
    cluster_check_equal(cluster);
}

static void test_locks_pass_bulk_work_on_one_node(void **state)
{
    (void)state;
    start(1);
    check_locks_pass(leader);
}

static void test_locks_pass_bulk_work_on_the_leader(void **state)
{
    (void)state;
    start(3);
    check_locks_pass(leader);
}

static void test_forwarded_locks_pass_forwarded_bulk_work(void **state)
{
    (void)state;
    start(3);
    check_locks_pass((leader + 1) % 3);
}

/* The most entries that the node applies in one of so many iterations. */
static uint64_t most_applied(uint32_t node, int steps)
{
    uint64_t most = 0;
    for (int i = 0; i < steps; i++) {
        uint64_t before = applied(node);
        cluster_step(cluster);
        if (applied(node) - before > most) most = applied(node) - before;
    }
    return most;
}

static void test_a_lock_shortens_the_flushes_of_a_follower_for_a_while(void **state)
{
    (void)state;
    start(3);
    uint32_t follower = (leader + 1) % 3;
    (void)steps_of_a_lock(leader);
    publish(leader, BULK, 128);
    assert_in_range(most_applied(follower, RK_HOST_EXPEDITE_MS - 10), PER_FLUSH / 2,
                    PER_FLUSH);
    assert_true(most_applied(follower, 30) > 2 * PER_FLUSH);
}

static void test_a_lock_is_answered_before_a_data_entry_is_applied(void **state)
{
    (void)state;
    start(1);
    cluster->disk_ms = 2; /* so that an iteration passes in which group 0 has no work */
    publish(leader, 1, 128);
    (void)steps_of_a_lock(leader);
    assert_false(cluster_has_answer(cluster, bulk[0]));
    cluster_step(cluster);
    assert_true(cluster_has_answer(cluster, bulk[0]));
}

static void test_bulk_input_waits_while_the_host_has_work(void **state)
{
    (void)state;
    start(1);
    publish(leader, 10 * PER_FLUSH, 128);
    assert_int_equal(intake(leader), RK_INTAKE_ALL);
    rk_host_expedite(cluster->nodes[leader].host);
    cluster_run(cluster, 5);
    assert_int_equal(intake(leader), RK_INTAKE_BUSY);
    cluster_run(cluster, 30);
    assert_int_equal(intake(leader), RK_INTAKE_SOME);
    (void)acquire(leader);
    assert_int_equal(intake(leader), RK_INTAKE_BUSY);
    cluster_run(cluster, RK_HOST_EXPEDITE_MS + 10);
    assert_int_equal(intake(leader), RK_INTAKE_ALL);
}

static void test_a_full_batch_blocks_bulk_input_unless_the_disk_hangs(void **state)
{
    (void)state;
    start(1);
    cluster->disk_ms = 1000;
    (void)acquire(leader);
    cluster_step(cluster);
    publish(leader, RK_HOST_EXPEDITE_BATCH_SIZE / LARGE - 1, LARGE);
    cluster_run(cluster, 5);
    assert_int_equal(intake(leader), RK_INTAKE_SOME);
    publish(leader, 2, LARGE);
    cluster_run(cluster, 5);
    assert_int_equal(intake(leader), RK_INTAKE_BLOCKED);
    cluster_run(cluster, 20);
    assert_int_equal(intake(leader), RK_INTAKE_SOME);
}

static void test_a_flood_of_locks_does_not_starve_the_data_groups(void **state)
{
    (void)state;
    start(1);
    publish(leader, BULK, 128);
    for (int step = 0; step < 60; step++) {
        for (int i = 0; i < 500; i++)
            (void)acquire(leader);
        cluster_step(cluster);
    }
    assert_true(published() >= 60 / 4 * RK_HOST_EXPEDITE_ENTRIES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_locks_pass_bulk_work_on_one_node, teardown),
        cmocka_unit_test_teardown(test_locks_pass_bulk_work_on_the_leader, teardown),
        cmocka_unit_test_teardown(test_forwarded_locks_pass_forwarded_bulk_work, teardown),
        cmocka_unit_test_teardown(
            test_a_lock_shortens_the_flushes_of_a_follower_for_a_while, teardown),
        cmocka_unit_test_teardown(test_a_lock_is_answered_before_a_data_entry_is_applied,
                                  teardown),
        cmocka_unit_test_teardown(test_bulk_input_waits_while_the_host_has_work, teardown),
        cmocka_unit_test_teardown(test_a_full_batch_blocks_bulk_input_unless_the_disk_hangs,
                                  teardown),
        cmocka_unit_test_teardown(test_a_flood_of_locks_does_not_starve_the_data_groups,
                                  teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
