/* Very many calls that have to move or end together do so over many turns, and none is
 * lost.
 */
#include "cluster.h"

#include "host/driver/host_internal.h"
#include "host/shard/shard_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { CROWD = 4000, MOST = 2 * RK_HOST_CALLS_STEP };

static struct cluster *cluster;
static uint64_t calls[CROWD];

static int setup(void **state)
{
    (void)state;
    cluster = cluster_new((struct cluster_options){.nodes = 3, .groups = 1});
    cluster_settle(cluster, 3000);
    cluster_run(cluster, 2000);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_free(cluster);
    return 0;
}

static void readers(uint32_t node)
{
    char text[128];
    assert_true(cluster_ask(cluster, node, RK_OP_LOCK_ACQUIRE,
                            "{\"resource\":\"r\",\"owner\":\"w\",\"lease_ms\":60000}")
                    ->granted);
    for (int i = 0; i < CROWD; i++) {
        (void)snprintf(
            text, sizeof(text),
            "{\"resource\":\"r\",\"owner\":\"o%d\",\"mode\":\"shared\",\"wait_ms\":60000}",
            i);
        calls[i] = cluster_call(cluster, node, RK_OP_LOCK_ACQUIRE, text);
    }
    cluster_run(cluster, 200);
}

static void consumers(uint32_t node, int wait_ms)
{
    char text[128];
    for (int i = 0; i < CROWD; i++) {
        (void)snprintf(text, sizeof(text), "{\"topic\":\"t%d\",\"wait_ms\":%d}", i,
                       wait_ms);
        calls[i] = cluster_call(cluster, node, RK_OP_QUEUE_CONSUME, text);
    }
    cluster_run(cluster, 200);
}

static void move(uint32_t group, uint32_t to)
{
    char text[64];
    (void)snprintf(text, sizeof(text), "{\"group\":%u,\"to\":\"n%u\"}", group, to + 1);
    (void)cluster_call(cluster, to, RK_OP_CLUSTER_TRANSFER, text);
}

static const struct rk_host_metrics *metrics(uint32_t node)
{
    return rk_host_metrics(cluster->nodes[node].host);
}

/* Within that time the figure changes by the whole crowd, and in no turn by much. */
static void assert_in_steps(const uint64_t *figure, uint64_t ms)
{
    uint64_t sum = 0;
    for (uint64_t i = 0; i < ms; i++) {
        uint64_t before = *figure;
        cluster_step(cluster);
        uint64_t change = *figure > before ? *figure - before : before - *figure;
        assert_in_range(change, 0, MOST);
        sum += change;
    }
    assert_true(sum >= CROWD);
}

static void test_waits_follow_the_leader(void **state)
{
    (void)state;
    uint32_t home = (uint32_t)cluster_leader(cluster, 0);
    readers(home);
    for (uint32_t i = 1; i < 3; i++) {
        move(0, (home + i) % 3);
        assert_in_steps(&metrics(home)->forwarded, 500);
    }
    assert_in_steps(&metrics(home)->forwarded, 4500); /* in case a frame was lost */
    assert_true(cluster_ask(cluster, home, RK_OP_LOCK_RELEASE,
                            "{\"resource\":\"r\",\"owner\":\"w\"}")
                    ->released);
    uint64_t fence = cluster_answer(cluster, calls[0], 1000)->fence;
    for (uint64_t i = 1; i < CROWD; i++)
        assert_int_equal(cluster_answer(cluster, calls[i], 1000)->fence, fence + i);
}

static void test_consumers_follow_the_leader_and_leave(void **state)
{
    (void)state;
    uint32_t home = (uint32_t)cluster_leader(cluster, 1), next = (home + 1) % 3;
    consumers(home, 30000);
    move(1, next);
    assert_in_steps(&metrics(home)->forwarded, 500);
    assert_int_equal(metrics(next)->calls_waiting, CROWD);
    (void)cluster_call(cluster, home, RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t0\",\"data\":1}");
    assert_int_equal(cluster_answer(cluster, calls[0], 100)->message_count, 1);
    for (int i = 1; i < CROWD; i++)
        cluster_drop(cluster, home, calls[i]);
    cluster_run(cluster, 100);
    assert_int_equal(metrics(next)->calls_waiting, 0);
}

/* As many as a turn looks at. */
static void test_calls_that_are_stuck_keep_no_consumer_waiting(void **state)
{
    (void)state;
    uint32_t home = (uint32_t)cluster_leader(cluster, 1);
    struct rk_group *group = rk_shard_group(cluster->nodes[home].host->shard, 1);
    consumers(home, 30000);
    for (int i = 0; i < RK_HOST_CALLS_STEP; i++)
        (void)cluster_call(cluster, home, RK_OP_CACHE_PUT, "{\"k\":\"k\",\"v\":1}");
    rk_list_each (link, &group->routing)
        RK_CONTAINER(link, struct rk_call, link)->retry_ms = UINT64_MAX;
    (void)cluster_call(cluster, home, RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t0\",\"data\":1}");
    for (int i = 0; i < 10; i++) {
        rk_group_wake(group);
        cluster_step(cluster);
    }
    assert_int_equal(cluster_answer(cluster, calls[0], 100)->message_count, 1);
}

static void test_waits_run_out(void **state)
{
    (void)state;
    uint32_t home = (uint32_t)cluster_leader(cluster, 1);
    consumers(home, 1000);
    assert_in_steps(&metrics(home)->calls_waiting, 900);
}

static void test_the_home_of_waits_dies(void **state)
{
    (void)state;
    uint32_t leader = (uint32_t)cluster_leader(cluster, 1), home = (leader + 1) % 3;
    consumers(home, 30000);
    cluster_kill(cluster, home, RK_MEMFS_CRASH_KEEP_ALL);
    assert_in_steps(&metrics(leader)->calls_waiting, 100);
}

static void test_the_majority_is_gone(void **state)
{
    (void)state;
    uint32_t home = (uint32_t)cluster_leader(cluster, 1);
    consumers(home, 30000);
    for (uint32_t i = 1; i < 3; i++)
        cluster_kill(cluster, (home + i) % 3, RK_MEMFS_CRASH_KEEP_ALL);
    assert_in_steps(&metrics(home)->calls_failed, 4600);
}

static void test_reads_pile_up_in_an_election(void **state)
{
    (void)state;
    uint32_t leader = (uint32_t)cluster_leader(cluster, 1), home = (leader + 1) % 3;
    assert_true(cluster_ask(cluster, home, RK_OP_CACHE_PUT, "{\"k\":\"k\",\"v\":1}")->ok);
    cluster_kill(cluster, leader, RK_MEMFS_CRASH_KEEP_ALL);
    for (int i = 0; i < CROWD; i++)
        calls[i] = cluster_call(cluster, home, RK_OP_CACHE_GET, "{\"k\":\"k\"}");
    assert_in_steps(&metrics(home)->reads, 2000);
    for (int i = 0; i < CROWD; i++)
        assert_true(cluster_answer(cluster, calls[i], 1)->found);
}

static void test_a_stampede_follows_the_leader_and_gets_the_value(void **state)
{
    (void)state;
    const char *get = "{\"k\":\"k\",\"fill_ms\":30000,\"wait_ms\":30000}";
    uint32_t home = (uint32_t)cluster_leader(cluster, 1), next = (home + 1) % 3;
    (void)cluster_call(cluster, home, RK_OP_CACHE_GET, get);
    for (int i = 0; i < CROWD; i++)
        calls[i] = cluster_call(cluster, home, RK_OP_CACHE_GET, get);
    cluster_run(cluster, 200);
    move(1, next);
    assert_in_steps(&metrics(home)->forwarded, 500);
    (void)cluster_call(cluster, next, RK_OP_CACHE_PUT, "{\"k\":\"k\",\"v\":1}");
    (void)cluster_call(cluster, next, RK_OP_CACHE_GET, get);
    assert_in_steps(&metrics(next)->reads, 200);
    int found = 0;
    for (int i = 0; i < CROWD; i++)
        found += cluster_answer(cluster, calls[i], 1)->found;
    assert_int_equal(found, CROWD - 1); /* one was to fill it for the new leader */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_waits_follow_the_leader),
        TEST(test_consumers_follow_the_leader_and_leave),
        TEST(test_calls_that_are_stuck_keep_no_consumer_waiting),
        TEST(test_waits_run_out),
        TEST(test_the_home_of_waits_dies),
        TEST(test_the_majority_is_gone),
        TEST(test_reads_pile_up_in_an_election),
        TEST(test_a_stampede_follows_the_leader_and_gets_the_value),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
