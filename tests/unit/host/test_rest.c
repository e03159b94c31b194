/* An idle node wakes once per heartbeat, and for every tick as soon as one matters. */
#include "cluster.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { TICK_MS = 25, HEARTBEAT_MS = 100, BEATS = 10 };

static struct cluster *cluster;
static uint32_t leader, follower;

static int setup(void **state)
{
    (void)state;
    cluster = cluster_new((struct cluster_options){.nodes = 3, .groups = 9});
    cluster_settle(cluster, 3000);
    cluster_run(cluster, 10000);
    leader = (uint32_t)cluster_leader(cluster, 0);
    follower = (leader + 1) % 3;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_free(cluster);
    return 0;
}

static uint64_t sleep_ms(uint32_t node)
{
    return rk_excess(rk_host_next_tick(cluster->nodes[node].host), cluster->now_ms);
}

static uint64_t longest_sleep_ms(uint32_t node, uint64_t span_ms)
{
    uint64_t longest = 0;
    for (uint64_t i = 0; i < span_ms; i++) {
        cluster_step(cluster);
        if (sleep_ms(node) > longest) longest = sleep_ms(node);
    }
    return longest;
}

static void test_an_idle_node_sleeps_until_the_next_heartbeat(void **state)
{
    (void)state;
    for (uint32_t node = 0; node < 3; node++)
        assert_in_range(longest_sleep_ms(node, 2 * HEARTBEAT_MS), HEARTBEAT_MS - 1,
                        HEARTBEAT_MS);
}

static uint32_t heartbeat_frames;

static void count_frames(struct cluster *of, struct packet *packet)
{
    (void)of;
    heartbeat_frames += packet->from == leader && packet->to == follower;
}

/* Each node leads some groups, so a link carries heartbeats and responses to them. */
static void test_all_groups_share_their_heartbeats(void **state)
{
    (void)state;
    cluster->spoil = count_frames;
    cluster_run(cluster, BEATS * HEARTBEAT_MS);
    assert_in_range(heartbeat_frames, BEATS, 2 * BEATS + 2);
}

static void test_a_write_ends_the_rest_of_every_node(void **state)
{
    (void)state;
    assert_true(cluster_ask(cluster, leader, RK_OP_LOCK_ACQUIRE,
                            "{\"resource\":\"r\",\"owner\":\"a\"}")
                    ->granted);
    cluster_run(cluster, 5);
    for (uint32_t node = 0; node < 3; node++)
        assert_in_range(sleep_ms(node), 0, TICK_MS);
}

static void test_a_node_without_a_leader_takes_every_tick(void **state)
{
    (void)state;
    for (uint32_t node = 0; node < 3; node++)
        if (node != follower) cluster_cut(cluster, follower, node, true);
    cluster_run(cluster, 3000);
    assert_in_range(longest_sleep_ms(follower, 1000), 0, TICK_MS);
}

/* Otherwise its sleep would hide further stalls of about the same length. */
static void test_a_node_that_has_stalled_takes_every_tick_for_a_while(void **state)
{
    (void)state;
    struct rk_host *host = cluster->nodes[follower].host;
    cluster->nodes[follower].host = NULL;
    cluster_run(cluster, 5 * HEARTBEAT_MS);
    cluster->nodes[follower].host = host;
    assert_in_range(longest_sleep_ms(follower, 4 * HEARTBEAT_MS), 0, TICK_MS);
    cluster_run(cluster, 2000);
    assert_in_range(longest_sleep_ms(follower, 2 * HEARTBEAT_MS), HEARTBEAT_MS - 1,
                    HEARTBEAT_MS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_an_idle_node_sleeps_until_the_next_heartbeat),
        TEST(test_all_groups_share_their_heartbeats),
        TEST(test_a_write_ends_the_rest_of_every_node),
        TEST(test_a_node_without_a_leader_takes_every_tick),
        TEST(test_a_node_that_has_stalled_takes_every_tick_for_a_while),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
