/* Entries and queries that wait for the backlog store. */
#include "traffic.h"

#include <string.h>

enum { COUNT = 600 };

static struct cluster *cluster;
static uint32_t group, leader, follower;

/* Nearly all messages of topic "t" are cold, and no node has a page in memory. */
static int setup(void **state)
{
    (void)state;
    traffic_open((struct cluster_options){.groups = 3,
                                          .snapshot_bytes = 64 * KIB,
                                          .hot_bytes = 1,
                                          .spill_bytes = 64 * KIB,
                                          .page_cache_bytes = 128 * KIB},
                 0);
    cluster = traffic.cluster;
    group = traffic_publish("t", 0, COUNT);
    traffic_run(500);
    assert_true(traffic_totals(0).all.cold_count > COUNT - 10);
    leader = (uint32_t)cluster_leader(cluster, group);
    follower = (leader + 1) % 3;
    return 0;
}

static struct rk_host_group_status status_of(uint32_t node)
{
    struct rk_host_status status;
    rk_host_status(cluster->nodes[node].host, &status);
    return status.groups[group];
}

static uint64_t consume_call(uint32_t node, uint32_t count)
{
    return traffic_call(node, RK_OP_QUEUE_CONSUME, "{\"topic\":\"t\",\"max\":%u}", count);
}

static void check_numbers(const struct rk_reply *reply, uint32_t first, uint32_t count)
{
    assert_int_equal(reply->status, RK_OK);
    assert_int_equal(reply->message_count, count);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(traffic_number(&reply->messages[i]), first + i);
}

static void test_a_short_wait_needs_no_tick(void **state)
{
    (void)state;
    traffic_hang(leader, PAGE_LANE, true);
    uint64_t first = consume_call(leader, 300), second = consume_call(leader, 5);
    traffic_run(101);
    assert_false(cluster_has_answer(cluster, first) || cluster_has_answer(cluster, second));
    uint64_t began_ms = cluster->now_ms;
    traffic_hang(leader, PAGE_LANE, false);
    check_numbers(traffic_answer(first), 0, 300);
    check_numbers(traffic_answer(second), 300, 5);
    assert_in_range(cluster->now_ms - began_ms, 1, 24);
    assert_int_equal(cluster_leader(cluster, group), leader);
    assert_int_equal(cluster->nodes[leader].warnings, 0);
    assert_true(rk_host_metrics(cluster->nodes[leader].host)->suspended_ms >= 90);
}

/* The third node is down, so every commit and the election need the suspended one. */
static void test_a_suspended_follower_replicates_and_votes(void **state)
{
    (void)state;
    uint32_t third = (leader + 2) % 3;
    struct rk_host *host = cluster->nodes[follower].host;
    traffic_hang(follower, PAGE_LANE, true);
    check_numbers(traffic_answer(consume_call(leader, 300)), 0, 300);
    traffic_run(200);
    uint64_t applied = traffic_applied(follower, group), index, hash;
    assert_int_equal(rk_host_group_hash(host, group, &index, &hash), RK_EBUSY);
    assert_int_equal(*rk_host_applying(host), 0);
    cluster_kill(cluster, third, RK_MEMFS_CRASH_KEEP_ALL);
    cluster_kill(cluster, leader, RK_MEMFS_CRASH_KEEP_ALL);
    cluster_start(cluster, leader);
    traffic_run(6000);
    check_numbers(traffic_answer(consume_call(leader, 5)), 300, 5);
    traffic_run(200);
    assert_int_equal(traffic_applied(follower, group), applied);
    assert_int_equal(status_of(follower).commit, status_of(leader).commit);

    /* Its other groups work, and it sleeps. */
    uint32_t served = 0, sleeps = 0;
    for (uint32_t i = 0; i < 12; i++) {
        uint64_t call =
            traffic_call(follower, RK_OP_CACHE_PUT, "{\"k\":\"%u\",\"v\":1}", i);
        const struct rk_reply *reply = traffic_answer(call);
        traffic_run(50);
        if (reply->position_group == group) continue;
        assert_true(traffic_applied(follower, (uint32_t)reply->position_group) >=
                    reply->position_index);
        served++;
    }
    for (uint32_t i = 0; i < 100; i++) {
        traffic_run(1);
        sleeps += rk_host_next_tick(host) > cluster->now_ms;
    }
    assert_true(served > 0 && sleeps >= 95);
    traffic_hang(follower, PAGE_LANE, false);
    cluster_start(cluster, third);
    traffic_run(2000);
}

static void test_a_stalled_leader_transfers_leadership(void **state)
{
    (void)state;
    traffic_hang(leader, PAGE_LANE, true);
    uint64_t began_ms = cluster->now_ms;
    check_numbers(traffic_answer(consume_call(leader, 300)), 0, 300);
    assert_in_range(cluster->now_ms - began_ms, 1000, 1500);
    assert_non_null(strstr(cluster->nodes[leader].warning, "for a backlog segment"));
    uint64_t term = status_of(follower).term;
    traffic_run(12000);
    assert_int_not_equal(cluster_leader(cluster, group), leader);
    assert_int_equal(status_of(follower).term, term);
    uint64_t call = traffic_call(follower, RK_OP_CLUSTER_TRANSFER,
                                 "{\"group\":%u,\"to\":\"n%u\"}", group, leader + 1);
    assert_int_equal(traffic_answer(call)->status, RK_EUNAVAILABLE);
    traffic_hang(leader, PAGE_LANE, false);
    traffic_run(4000);
    assert_int_equal(cluster_leader(cluster, group), leader);
}

static void test_no_transfer_between_stalled_nodes(void **state)
{
    (void)state;
    for (uint32_t node = 0; node < 3; node++)
        traffic_hang(node, PAGE_LANE, true);
    uint64_t call = consume_call(follower, 300);
    traffic_run(2000);
    uint64_t term = status_of(follower).term;
    traffic_run(6000);
    assert_int_equal(status_of(follower).term, term);
    for (uint32_t node = 0; node < 3; node++)
        traffic_hang(node, PAGE_LANE, false);
    check_numbers(traffic_answer(call), 0, 300);
}

static void test_a_snapshot_replaces_a_suspended_machine(void **state)
{
    (void)state;
    traffic_hang(follower, PAGE_LANE, true);
    traffic_settle(RK_OP_QUEUE_ACK, traffic_answer(consume_call(leader, 300)));
    traffic_run(200);
    uint64_t applied = traffic_applied(follower, group);
    assert_true(applied < status_of(follower).commit);
    for (uint32_t node = 0; node < 3; node++)
        if (node != follower) cluster_cut(cluster, node, follower, true);
    for (uint32_t i = 0;
         status_of(leader).first_index <= status_of(follower).last_index + 1; i++) {
        assert_true(i < 3000);
        uint64_t call = traffic_call(leader, RK_OP_QUEUE_PUBLISH,
                                     "{\"topic\":\"t\",\"data\":\"%0400u\"}", i);
        assert_int_equal(traffic_answer(call)->status, RK_OK);
    }
    for (uint32_t node = 0; node < 3; node++)
        if (node != follower) cluster_cut(cluster, node, follower, false);
    traffic_run(3000);
    assert_int_equal(traffic_applied(follower, group), traffic_applied(leader, group));
    traffic_hang(follower, PAGE_LANE, false);
}

static void test_a_stalled_leader_stops_gracefully(void **state)
{
    (void)state;
    traffic_hang(leader, PAGE_LANE, true);
    uint64_t call = consume_call(follower, 300);
    traffic_run(50);
    rk_host_stop(cluster->nodes[leader].host);
    traffic_run(300);
    assert_true(rk_host_is_idle(cluster->nodes[leader].host));
    check_numbers(cluster_answer(cluster, call, 0), 0, 300);
    cluster_kill(cluster, leader, RK_MEMFS_CRASH_KEEP_ALL);
}

/* With a read position, a node responds without asking the leader. */
static uint64_t local_call(uint32_t node, enum rk_op op, const char *json)
{
    struct rk_request *request = cluster_request(cluster, op, json);
    struct rk_position_item item = {.group = group, .index = traffic_applied(node, group)};
    request->position = (struct rk_position){
        .history = rk_host_history(cluster->nodes[node].host), .items = &item, .count = 1};
    return cluster_send(cluster, node, request);
}

static void test_queries_wait_for_pages(void **state)
{
    (void)state;
    const char *peek = "{\"topic\":\"t\",\"limit\":200}";
    uint64_t calls[2];
    traffic_hang(follower, PAGE_LANE, true);
    uint64_t late = traffic_call(follower, RK_OP_QUEUE_PEEK,
                                 "{\"topic\":\"t\",\"limit\":200,\"deadline_ms\":200}");
    assert_int_equal(traffic_answer(late)->status, RK_EUNAVAILABLE);
    calls[0] = cluster_call(cluster, follower, RK_OP_QUEUE_PEEK, peek);
    calls[1] = local_call(follower, RK_OP_QUEUE_PEEK, peek);
    traffic_run(100);
    assert_false(cluster_has_answer(cluster, calls[0]) ||
                 cluster_has_answer(cluster, calls[1]));
    traffic_hang(follower, PAGE_LANE, false);
    for (int i = 0; i < 2; i++)
        check_numbers(traffic_answer(calls[i]), 0, 200);
}

/* Every consume is suspended, so the machine is complete only between two of them. */
static void test_queries_are_served_between_suspended_entries(void **state)
{
    (void)state;
    uint64_t last = 0;
    cluster->nodes[leader].work_ms[PAGE_LANE] = 20;
    for (int i = 0; i < 5; i++)
        last = consume_call(leader, 110);
    traffic_run(15);
    uint64_t call = local_call(leader, RK_OP_QUEUE_INFO, "{\"topic\":\"t\"}");
    assert_int_equal(traffic_answer(call)->status, RK_OK);
    assert_false(cluster_has_answer(cluster, last));
    check_numbers(traffic_answer(last), 440, 110);
}

static void test_a_follower_waits_for_its_segment_writes(void **state)
{
    (void)state;
    struct rk_host_status status;
    traffic_hang(follower, FILE_LANE, true);
    uint32_t count = 0;
    while (rk_host_metrics(cluster->nodes[follower].host)->suspended_entries == 0) {
        assert_true(count < 40000);
        traffic_publish("t", COUNT + count, 50);
        count += 50;
    }
    rk_host_status(cluster->nodes[follower].host, &status);
    uint64_t unwritten = status.backlog.unwritten_bytes;
    traffic_publish("t", COUNT + count, 500);
    rk_host_status(cluster->nodes[follower].host, &status);
    assert_int_equal(status.backlog.unwritten_bytes, unwritten);
    traffic_hang(follower, FILE_LANE, false);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, traffic_close)
    const struct CMUnitTest tests[] = {
        TEST(test_a_short_wait_needs_no_tick),
        TEST(test_a_suspended_follower_replicates_and_votes),
        TEST(test_a_stalled_leader_transfers_leadership),
        TEST(test_no_transfer_between_stalled_nodes),
        TEST(test_a_snapshot_replaces_a_suspended_machine),
        TEST(test_a_stalled_leader_stops_gracefully),
        TEST(test_queries_wait_for_pages),
        TEST(test_queries_are_served_between_suspended_entries),
        TEST(test_a_follower_waits_for_its_segment_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
