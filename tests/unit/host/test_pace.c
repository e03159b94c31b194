/* Frames that a busy node holds back: they are fewer, and nobody waits for them. */
#include "cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { CALLS = 120, ROUND_MS = 3, HOLD_MS = 3 }; /* a round: there, a disk, and back */

static struct cluster *cluster;
static uint32_t leader;
static uint64_t frames[3]; /* of the leader's bulk links, by receiver */
static uint64_t acks[3];   /* frames to the leader on those links, by sender */

static void count(struct cluster *of, struct packet *packet)
{
    (void)of;
    if (packet->from == leader && packet->link == RK_LINK_BULK) frames[packet->to]++;
    if (packet->to == leader && packet->link == RK_LINK_BULK) acks[packet->from]++;
}

static int setup(void **state)
{
    (void)state;
    cluster =
        cluster_new((struct cluster_options){.nodes = 3, .groups = 1, .is_adaptive = true});
    cluster->disk_ms = 1;
    cluster_settle(cluster, 3000);
    cluster_run(cluster, 5000);
    leader = (uint32_t)cluster_leader(cluster, 0);
    cluster->spoil = count;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_free(cluster);
    return 0;
}

static uint64_t take(void)
{
    return cluster_call(cluster, leader, RK_OP_LOCK_ACQUIRE,
                        "{\"resource\":\"r\",\"owner\":\"a\"}");
}

/* A call each millisecond. Returns how many took more than a round. */
static uint32_t load(void)
{
    uint64_t calls[CALLS];
    uint32_t late = 0;
    memset(frames, 0, sizeof(frames));
    for (uint32_t i = 0; i < CALLS; i++) {
        calls[i] = take();
        cluster_step(cluster);
        if (i >= ROUND_MS) late += !cluster_has_answer(cluster, calls[i - ROUND_MS]);
    }
    return late;
}

static uint32_t spare(void)
{
    uint32_t a = (leader + 1) % 3, b = (leader + 2) % 3;
    return frames[a] < frames[b] ? a : b;
}

static uint64_t applied(uint32_t node)
{
    return rk_machine_index(rk_host_machine(cluster->nodes[node].host, 0));
}

static void test_one_follower_gets_fewer_frames(void **state)
{
    (void)state;
    assert_int_equal(load(), 0);
    assert_in_range(frames[spare()], CALLS / (HOLD_MS + 1), CALLS / 2);
    assert_int_equal(frames[3 - leader - spare()], CALLS);
}

static void test_what_is_held_leaves_by_itself(void **state)
{
    (void)state;
    (void)load();
    for (int i = 0; i < 30; i++) {
        uint64_t sent = frames[spare()];
        (void)take();
        cluster_step(cluster);
        if (frames[spare()] == sent)
            assert_true(rk_host_next_tick(cluster->nodes[leader].host) <=
                        cluster->now_ms + HOLD_MS);
    }
    cluster_run(cluster, ROUND_MS + HOLD_MS + 1);
    cluster_check_equal(cluster);
}

static void test_the_spare_follower_steps_in(void **state)
{
    (void)state;
    (void)load();
    uint32_t other = 3 - leader - spare();
    cluster->cut[leader][other] = true; /* and nobody is told */
    assert_in_range(load(), 1, 2 * (HOLD_MS + ROUND_MS));
    assert_int_equal(load(), 0);
}

static void load_after_reads(enum rk_op op, const char *json)
{
    (void)load();
    for (uint32_t i = 1; i < 3; i++)
        (void)cluster_call(cluster, (leader + i) % 3, op, json);
    (void)load();
    assert_int_equal(load(), 0);
}

static void test_a_follower_that_reads_is_not_behind(void **state)
{
    (void)state;
    load_after_reads(RK_OP_QUEUE_INFO, "{\"topic\":\"t\"}");
    assert_int_equal(frames[spare()], CALLS);
}

/* The permission checks make such reads all the time. */
static void test_reads_of_group_0_do_not_end_the_delay(void **state)
{
    (void)state;
    load_after_reads(RK_OP_LOCK_INFO, "{\"resource\":\"r\"}");
    assert_in_range(frames[spare()], 1, CALLS / 2);
}

/* A call every other millisecond, every fourth one to group 1. The commit index of that
 * group then arrives in a frame with entries of group 0. */
static void test_a_commit_index_is_acknowledged_with_the_next_entries(void **state)
{
    (void)state;
    assert_int_equal(cluster_leader(cluster, 1), leader);
    for (uint32_t i = 0; i < 2 * CALLS; i++) {
        if (i == CALLS) {
            memset(frames, 0, sizeof(frames));
            memset(acks, 0, sizeof(acks));
        }
        if (i % 4 != 0)
            (void)take();
        else
            (void)cluster_call(cluster, leader, RK_OP_QUEUE_PUBLISH,
                               "{\"topic\":\"t\",\"data\":1}");
        cluster_run(cluster, 2);
    }
    uint32_t other = 3 - leader - spare();
    assert_in_range(acks[other], CALLS - 2, CALLS + 10);
}

static void test_with_a_slow_disk_nothing_is_held(void **state)
{
    (void)state;
    cluster->disk_ms = 20;
    (void)load();
    assert_int_equal(frames[spare()], CALLS);
}

static void test_a_calm_node_holds_nothing(void **state)
{
    (void)state;
    assert_true(cluster_answer(cluster, take(), 100)->granted);
    cluster_step(cluster);
    for (uint32_t node = 0; node < 3; node++)
        assert_int_equal(applied(node), applied(leader));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_one_follower_gets_fewer_frames),
        TEST(test_what_is_held_leaves_by_itself),
        TEST(test_the_spare_follower_steps_in),
        TEST(test_a_follower_that_reads_is_not_behind),
        TEST(test_reads_of_group_0_do_not_end_the_delay),
        TEST(test_a_commit_index_is_acknowledged_with_the_next_entries),
        TEST(test_with_a_slow_disk_nothing_is_held),
        TEST(test_a_calm_node_holds_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
