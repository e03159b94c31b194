/* internal.topic_watch with a list of topics: it waits in all their lines at once, and a
 * leader serves a probe under its read lease. */
#include "cluster.h"

#include "api/table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { GROUP = 1, TOPICS = 3, WAIT_MS = 5000, LEASE_MS = 200 };

static struct cluster *cluster;
static uint32_t leader, follower;

static int setup(void **state)
{
    (void)state;
    cluster = cluster_new((struct cluster_options){.nodes = 3, .groups = 1});
    cluster_settle(cluster, 3000);
    cluster_run(cluster, 5000);
    leader = (uint32_t)cluster_leader(cluster, GROUP);
    follower = (leader + 1) % 3;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_free(cluster);
    return 0;
}

/* Of the topics a, b and c. Without wait_ms, it is a probe that may use the lease. */
static uint64_t watch(uint32_t node, uint64_t wait_ms)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_TOPIC_WATCH);
    request.topic = RK_SLICE_LITERAL("a");
    request.value = (struct rk_value){RK_SLICE_LITERAL("\1a\0\1b\0\1c\0"), RK_ENCODING_RAW};
    request.wait_ms = wait_ms;
    if (wait_ms == 0) request.consistency = RK_CONSISTENCY_POSITION;
    RK_SET(&request, TOPIC);
    RK_SET(&request, VALUE);
    RK_SET(&request, WAIT_MS);
    return cluster_send(cluster, node, &request);
}

static void publish(char topic)
{
    char json[64];
    (void)snprintf(json, sizeof(json), "{\"topic\":\"%c\",\"data\":1}", topic);
    assert_int_equal(cluster_ask(cluster, leader, RK_OP_QUEUE_PUBLISH, json)->status,
                     RK_OK);
}

static void check_counts(uint64_t call, const char *expected)
{
    const struct rk_reply *reply = cluster_answer(cluster, call, 20);
    char counts[TOPICS + 1] = "";
    struct rk_reader in;
    rk_reader_init(&in, reply->value.bytes);
    for (int i = 0; i < TOPICS; i++) {
        counts[i] = (char)('0' + rk_read_varint(&in));
        (void)rk_read_varint(&in);
        (void)rk_read_varint(&in);
    }
    assert_string_equal(counts, expected);
}

static void test_one_message_wakes_the_first_in_its_line(void **state)
{
    (void)state;
    uint64_t first = watch(follower, WAIT_MS);
    cluster_run(cluster, 20);
    uint64_t single = cluster_call(cluster, leader, RK_OP_QUEUE_CONSUME,
                                   "{\"topic\":\"b\",\"wait_ms\":5000}");
    cluster_run(cluster, 20);
    uint64_t last = watch(leader, WAIT_MS);
    cluster_run(cluster, 20);
    assert_false(cluster_has_answer(cluster, first));

    publish('c');
    check_counts(first, "001");
    publish('b'); /* `first` has left this line too */
    assert_int_equal(cluster_answer(cluster, single, 20)->message_count, 1);
    assert_false(cluster_has_answer(cluster, last));
    /* Nobody takes the message that was reserved for `first`. */
    cluster_run(cluster, 120);
    check_counts(last, "001");
}

static void test_a_passed_turn_wakes_the_next_at_once(void **state)
{
    (void)state;
    uint64_t first = watch(follower, WAIT_MS);
    cluster_run(cluster, 20);
    uint64_t next = watch(leader, WAIT_MS);
    publish('b');
    check_counts(first, "010");
    assert_false(cluster_has_answer(cluster, next));
    struct rk_request pass;
    rk_request_init(&pass, RK_OP_TOPIC_WATCH);
    pass.topic = RK_SLICE_LITERAL("b");
    pass.value.encoding = RK_ENCODING_RAW;
    RK_SET(&pass, TOPIC);
    RK_SET(&pass, VALUE);
    (void)cluster_send(cluster, follower, &pass);
    check_counts(next, "010");
}

static void test_a_dropped_watch_leaves_every_line(void **state)
{
    (void)state;
    uint64_t dropped = watch(follower, WAIT_MS);
    cluster_run(cluster, 20);
    uint64_t next = watch(leader, WAIT_MS);
    cluster_drop(cluster, follower, dropped);
    cluster_run(cluster, 20);
    publish('b');
    check_counts(next, "010");
}

static void test_a_watch_ends_after_its_wait(void **state)
{
    (void)state;
    const struct rk_reply *reply = cluster_answer(cluster, watch(follower, 50), 80);
    assert_int_equal(reply->status, RK_OK);
    assert_int_equal(reply->count, 0);
}

static void test_a_watch_follows_the_leader(void **state)
{
    (void)state;
    uint64_t call = watch(follower, 4 * WAIT_MS);
    cluster_run(cluster, 20);
    cluster_kill(cluster, leader, RK_MEMFS_CRASH_KEEP_ALL);
    cluster_settle(cluster, 3000);
    leader = (uint32_t)cluster_leader(cluster, GROUP);
    publish('a');
    check_counts(call, "100");
}

static void test_a_probe_needs_no_round_while_the_lease_lasts(void **state)
{
    (void)state;
    publish('b');
    check_counts(watch(leader, 0), "010");
    for (uint32_t node = 0; node < 3; node++)
        if (node != leader) cluster_cut(cluster, leader, node, true);
    check_counts(watch(leader, 0), "010");
    cluster_run(cluster, LEASE_MS);
    uint64_t late = watch(leader, 0);
    cluster_run(cluster, LEASE_MS);
    assert_false(cluster_has_answer(cluster, late));
}

static void test_a_new_leader_takes_no_turn_while_a_lease_may_last(void **state)
{
    (void)state;
    publish('a');
    publish('a');
    cluster_kill(cluster, leader, RK_MEMFS_CRASH_KEEP_ALL);
    cluster_settle(cluster, 3000);
    leader = (uint32_t)cluster_leader(cluster, GROUP);
    struct rk_request *take =
        cluster_request(cluster, RK_OP_QUEUE_CONSUME, "{\"topic\":\"a\"}");
    assert_int_equal(
        cluster_answer(cluster, cluster_send(cluster, leader, take), 20)->message_count, 1);
    take = cluster_request(cluster, RK_OP_QUEUE_CONSUME, "{\"topic\":\"a\"}");
    take->order = RK_ORDER_ROTATE;
    RK_SET(take, ORDER);
    uint64_t turn = cluster_send(cluster, leader, take);
    cluster_run(cluster, LEASE_MS);
    assert_false(cluster_has_answer(cluster, turn));
    assert_int_equal(cluster_answer(cluster, turn, LEASE_MS)->message_count, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_one_message_wakes_the_first_in_its_line),
        TEST(test_a_passed_turn_wakes_the_next_at_once),
        TEST(test_a_dropped_watch_leaves_every_line),
        TEST(test_a_watch_ends_after_its_wait),
        TEST(test_a_watch_follows_the_leader),
        TEST(test_a_probe_needs_no_round_while_the_lease_lasts),
        TEST(test_a_new_leader_takes_no_turn_while_a_lease_may_last),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
