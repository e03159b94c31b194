/* An abandoned attempt of a consume must not requeue what another attempt delivers. Each
 * test abandons the attempt after every delay up to its completion, on every node. */
#include "cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { NODES = 3, GROUP = 1, DELAYS_MS = 10, SETTLE_MS = 100 };

#define TOPIC   "{\"topic\":\"t\"}"
#define CONSUME "{\"topic\":\"t\",\"visibility_ms\":600000}"

static struct cluster *cluster;
static uint32_t leader;
static uint64_t seq;

static int setup(void **state)
{
    (void)state;
    cluster = cluster_new((struct cluster_options){.nodes = NODES, .groups = 1});
    cluster_settle(cluster, 3000);
    leader = (uint32_t)cluster_leader(cluster, GROUP);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_free(cluster);
    return 0;
}

/* Leaves one ready message in the topic, and starts a new request ID. */
static void prepare(void)
{
    cluster_ask(cluster, leader, RK_OP_QUEUE_PURGE, TOPIC);
    cluster_ask(cluster, leader, RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t\",\"data\":1}");
    seq++;
}

static uint64_t attempt(uint32_t node)
{
    struct rk_request *request = cluster_request(cluster, RK_OP_QUEUE_CONSUME, CONSUME);
    request->client = RK_SLICE_LITERAL("consumer");
    request->seq = seq;
    request->forward = true;
    return cluster_send(cluster, node, request);
}

static void receive(uint64_t call)
{
    assert_int_equal(cluster_answer(cluster, call, 15000)->message_count, 1);
}

static bool is_requeued(void)
{
    cluster_run(cluster, SETTLE_MS);
    return cluster_ask(cluster, leader, RK_OP_QUEUE_CONSUME, CONSUME)->message_count > 0;
}

/* False: the response came first. */
static bool leave_after(uint32_t node, uint64_t call, uint32_t delay_ms, bool cancels)
{
    cluster_run(cluster, delay_ms);
    if (cluster_has_answer(cluster, call)) return false;
    (cancels ? cluster_cancel : cluster_drop)(cluster, node, call);
    return true;
}

static void check_replay_is_not_requeued(uint32_t node)
{
    for (uint32_t delay = 0; delay < DELAYS_MS; delay++) {
        prepare();
        receive(attempt(leader));
        leave_after(node, attempt(node), delay, false);
        assert_false(is_requeued());
    }
}

static void check_retry_holds_the_delivery(uint32_t node, uint32_t retry_after_ms)
{
    for (uint32_t delay = 0; delay < DELAYS_MS; delay++) {
        prepare();
        leave_after(node, attempt(node), delay, false);
        cluster_run(cluster, retry_after_ms);
        receive(attempt(leader));
        assert_false(is_requeued());
    }
}

static void check_requeued_without_a_retry(uint32_t node)
{
    for (uint32_t delay = 0; delay < DELAYS_MS; delay++) {
        prepare();
        if (leave_after(node, attempt(node), delay, true)) assert_true(is_requeued());
        prepare();
        uint64_t without_id = cluster_call(cluster, node, RK_OP_QUEUE_CONSUME, CONSUME);
        if (leave_after(node, without_id, delay, false)) assert_true(is_requeued());
    }
}

static void test_abandoned_replay_requeues_nothing(void **state)
{
    (void)state;
    for (uint32_t node = 0; node < NODES; node++)
        check_replay_is_not_requeued(node);
}

static void test_retry_holds_what_the_abandoned_attempt_took(void **state)
{
    (void)state;
    for (uint32_t node = 0; node < NODES; node++) {
        check_retry_holds_the_delivery(node, 0);
        check_retry_holds_the_delivery(node, SETTLE_MS);
    }
}

static void test_consume_that_cannot_be_retried_is_requeued(void **state)
{
    (void)state;
    for (uint32_t node = 0; node < NODES; node++)
        check_requeued_without_a_retry(node);
}

static void test_relay_follows_the_same_rules(void **state)
{
    (void)state;
    uint32_t node = (leader + 1) % NODES;
    cluster_cut(cluster, node, leader, true);
    cluster_run(cluster, 5000);
    check_replay_is_not_requeued(node);
    check_retry_holds_the_delivery(node, 0);
    check_requeued_without_a_retry(node);
}

/* The leader gives up on the origin while slow disks delay the commit. */
static void test_leader_requeues_nothing_for_a_lost_origin(void **state)
{
    (void)state;
    uint32_t node = (leader + 1) % NODES;
    uint64_t disk_ms = cluster->disk_ms;
    prepare();
    cluster->disk_ms = 3000;
    attempt(node);
    cluster_run(cluster, DELAYS_MS);
    cluster->disk_ms = disk_ms;
    cluster_kill(cluster, node, RK_MEMFS_CRASH_KEEP_ALL);
    cluster_run(cluster, 6000);
    receive(attempt(leader));
    assert_false(is_requeued());
}

static void test_empty_consume_writes_nothing(void **state)
{
    (void)state;
    const struct rk_host_metrics *metrics = rk_host_metrics(cluster->nodes[leader].host);
    cluster_run(cluster, 5000);
    uint64_t proposals = metrics->proposals;
    for (uint32_t i = 0; i < 2 * NODES; i++) {
        struct rk_request *request =
            cluster_request(cluster, RK_OP_QUEUE_CONSUME,
                            i < NODES ? TOPIC : "{\"topic\":\"t\",\"wait_ms\":50}");
        request->client = RK_SLICE_LITERAL("consumer");
        request->seq = ++seq;
        request->forward = true;
        const struct rk_reply *reply =
            cluster_answer(cluster, cluster_send(cluster, i % NODES, request), 1000);
        assert_int_equal(reply->status, RK_OK);
    }
    assert_int_equal(metrics->proposals, proposals);
}

/* The first attempt ends at its deadline, while its entry waits for the disks. */
static void test_retry_waits_for_an_uncommitted_attempt(void **state)
{
    (void)state;
    prepare();
    cluster->disk_ms = 200;
    cluster_call(cluster, leader, RK_OP_QUEUE_PURGE, TOPIC);
    cluster_run(cluster, 100);
    cluster_call(cluster, leader, RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t\",\"data\":2}");
    struct rk_request *request = cluster_request(cluster, RK_OP_QUEUE_CONSUME, CONSUME);
    request->client = RK_SLICE_LITERAL("consumer");
    request->seq = seq;
    request->deadline_ms = 150;
    assert_int_equal(
        cluster_answer(cluster, cluster_send(cluster, leader, request), 1000)->status,
        RK_EUNKNOWN);
    receive(attempt(leader));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_abandoned_replay_requeues_nothing),
        TEST(test_retry_holds_what_the_abandoned_attempt_took),
        TEST(test_consume_that_cannot_be_retried_is_requeued),
        TEST(test_empty_consume_writes_nothing),
        TEST(test_retry_waits_for_an_uncommitted_attempt),
        TEST(test_relay_follows_the_same_rules),
        TEST(test_leader_requeues_nothing_for_a_lost_origin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
