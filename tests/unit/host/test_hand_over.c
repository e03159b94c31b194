/* A waiting consume shares the commit of the publish that gives it a message. */
#include "cluster.h"

#include "api/table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { GROUP = 1, SYNC_MS = 20, ONE_COMMIT_MS = SYNC_MS * 3 / 2 };

static struct cluster *cluster;
static uint32_t leader, follower;

static void rest(void)
{
    cluster_run(cluster, (uint64_t)10 * SYNC_MS);
}

static void ask(enum rk_op op, const char *json)
{
    assert_int_equal(cluster_ask(cluster, leader, op, json)->status, RK_OK);
    rest();
}

static int setup(void **state)
{
    (void)state;
    cluster = cluster_new((struct cluster_options){.nodes = 3, .groups = 1});
    cluster_settle(cluster, 3000);
    cluster_run(cluster, 5000);
    leader = (uint32_t)cluster_leader(cluster, GROUP);
    follower = (leader + 1) % 3;
    cluster->disk_ms = SYNC_MS;
    ask(RK_OP_QUEUE_PUBLISH, "{\"topic\":\"other\",\"data\":1}");
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_free(cluster);
    return 0;
}

static uint64_t consume(uint32_t node)
{
    uint64_t call = cluster_call(cluster, node, RK_OP_QUEUE_CONSUME,
                                 "{\"topic\":\"a\",\"wait_ms\":9000}");
    rest();
    return call;
}

static uint64_t watch(uint32_t node)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_TOPIC_WATCH);
    request.topic = RK_SLICE_LITERAL("a");
    request.value = (struct rk_value){RK_SLICE_LITERAL("\1a\0\1b\0"), RK_ENCODING_RAW};
    request.wait_ms = 9000;
    RK_SET(&request, TOPIC);
    RK_SET(&request, VALUE);
    RK_SET(&request, WAIT_MS);
    uint64_t call = cluster_send(cluster, node, &request);
    rest();
    return call;
}

static uint64_t publish(const char *options)
{
    char json[128];
    (void)snprintf(json, sizeof(json), "{\"topic\":\"a\",\"data\":1%s}", options);
    return cluster_call(cluster, leader, RK_OP_QUEUE_PUBLISH, json);
}

/* The entries that the leader proposes for a publish and whatever follows it. */
static uint64_t entries_of(const char *options)
{
    uint64_t before = rk_host_metrics(cluster->nodes[leader].host)->proposals;
    uint64_t call = publish(options);
    rest();
    assert_int_equal(cluster_answer(cluster, call, 1)->status, RK_OK);
    return rk_host_metrics(cluster->nodes[leader].host)->proposals - before;
}

static void test_a_job_starts_one_commit_after_its_publish(void **state)
{
    (void)state;
    const char *options[] = {"", ",\"group\":\"g\"", ",\"tenant\":\"t\"",
                             ",\"unique\":{\"key\":\"k\"}"};
    for (size_t i = 0; i < sizeof(options) / sizeof(*options); i++) {
        uint64_t call = consume(i % 2 == 0 ? leader : follower);
        (void)publish(options[i]);
        assert_int_equal(cluster_answer(cluster, call, ONE_COMMIT_MS)->message_count, 1);
    }
}

static void test_the_consume_after_a_watch_shares_the_commit(void **state)
{
    (void)state;
    uint64_t first = watch(follower), second = watch(follower), began_ms = cluster->now_ms;
    (void)publish("");
    assert_int_equal(cluster_answer(cluster, first, SYNC_MS / 2)->count, 1);
    uint64_t take =
        cluster_call(cluster, follower, RK_OP_QUEUE_CONSUME, "{\"topic\":\"a\"}");
    assert_int_equal(cluster_answer(cluster, take, ONE_COMMIT_MS)->message_count, 1);
    assert_true(cluster->now_ms - began_ms <= ONE_COMMIT_MS);
    rest();
    assert_false(cluster_has_answer(cluster, second));
}

static void test_a_publish_does_not_wait_long_for_a_consume_that_never_comes(void **state)
{
    (void)state;
    (void)watch(follower);
    assert_int_equal(cluster_answer(cluster, publish(""), ONE_COMMIT_MS)->status, RK_OK);
}

static void test_one_message_proposes_one_consume(void **state)
{
    (void)state;
    uint64_t first = consume(leader), second = consume(follower);
    assert_int_equal(entries_of(""), 2);
    assert_true(cluster_has_answer(cluster, first));
    assert_false(cluster_has_answer(cluster, second));
}

static void test_a_message_that_must_wait_proposes_no_consume(void **state)
{
    (void)state;
    (void)consume(leader);
    assert_int_equal(entries_of(",\"group\":\"g\",\"tenant\":\"t\",\"publish_id\":\"p\""),
                     2);
    uint64_t call = consume(leader);
    assert_int_equal(entries_of(",\"tenant\":\"t\",\"publish_id\":\"p\""), 1);
    assert_int_equal(entries_of(",\"group\":\"g\""), 1);
    assert_int_equal(entries_of(",\"delay_ms\":60000"), 1);
    ask(RK_OP_QUEUE_PAUSE, "{\"topic\":\"a\",\"tenant\":\"paused\"}");
    assert_int_equal(entries_of(",\"tenant\":\"paused\""), 1);
    ask(RK_OP_QUEUE_CONFIGURE, "{\"topic\":\"a\",\"tenant_in_flight_max\":1}");
    assert_int_equal(entries_of(",\"tenant\":\"t\""), 1);
    ask(RK_OP_QUEUE_CONFIGURE, "{\"topic\":\"a\",\"in_flight_max\":1}");
    assert_int_equal(entries_of(""), 1);
    ask(RK_OP_QUEUE_PAUSE, "{\"topic\":\"a\"}");
    ask(RK_OP_QUEUE_CONFIGURE, "{\"topic\":\"a\",\"in_flight_max\":0}");
    assert_int_equal(entries_of(""), 1);
    assert_false(cluster_has_answer(cluster, call));
}

static void test_a_consume_that_finds_nothing_waits_again(void **state)
{
    (void)state;
    uint64_t first = consume(leader), second = consume(follower);
    (void)publish(",\"publish_id\":\"twice\"");
    (void)publish(",\"publish_id\":\"twice\"");
    rest();
    assert_int_equal(cluster_answer(cluster, first, 1)->message_count, 1);
    assert_false(cluster_has_answer(cluster, second));
    assert_int_equal(entries_of(""), 2);
    assert_int_equal(cluster_answer(cluster, second, 1)->message_count, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_job_starts_one_commit_after_its_publish),
        TEST(test_the_consume_after_a_watch_shares_the_commit),
        TEST(test_a_publish_does_not_wait_long_for_a_consume_that_never_comes),
        TEST(test_one_message_proposes_one_consume),
        TEST(test_a_message_that_must_wait_proposes_no_consume),
        TEST(test_a_consume_that_finds_nothing_waits_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
