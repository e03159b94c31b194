/* Who fills a missing key: one caller in the cluster, and the next one when that one is
 * gone.
 */
#include "cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct cluster *cluster;

static int setup(void **state)
{
    (void)state;
    cluster = cluster_new((struct cluster_options){.nodes = 3, .groups = 2});
    cluster_settle(cluster, 3000);
    cluster_run(cluster, 1500); /* until all know what the others know */
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_run(cluster, 1000);
    cluster_check_equal(cluster);
    cluster_free(cluster);
    return 0;
}

#define GET  "{\"key\":\"k\",\"fill_ms\":5000}"
#define WAIT "{\"key\":\"k\",\"fill_ms\":5000,\"wait_ms\":20000}"

struct token {
    char text[64];
};

static struct token token_of(const struct rk_reply *reply)
{
    struct token token;
    assert_int_equal(reply->status, RK_OK);
    assert_in_range(reply->fill_token.size, 1, sizeof(token.text) - 1);
    (void)snprintf(token.text, sizeof(token.text), "%.*s", (int)reply->fill_token.size,
                   (const char *)reply->fill_token.data);
    return token;
}

static enum rk_status put(uint32_t node, struct token token, const char *more)
{
    char json[256];
    (void)snprintf(json, sizeof(json),
                   "{\"key\":\"k\",\"value\":1,\"fill_token\":\"%s\"%s}", token.text, more);
    return cluster_ask(cluster, node, RK_OP_CACHE_PUT, json)->status;
}

static void test_one_fills_and_the_others_wait(void **state)
{
    (void)state;
    uint64_t calls[9];
    for (uint32_t i = 0; i < 9; i++)
        calls[i] = cluster_call(cluster, i % 3, RK_OP_CACHE_GET, WAIT);
    cluster_run(cluster, 300);
    uint32_t filler = 9;
    for (uint32_t i = 0; i < 9; i++) {
        if (!cluster_has_answer(cluster, calls[i])) continue;
        assert_int_equal(filler, 9);
        filler = i;
    }
    assert_in_range(filler, 0, 8);
    struct token token = token_of(cluster_answer(cluster, calls[filler], 1));
    /* Who does not wait is told at once that there is nothing. */
    const struct rk_reply *reply = cluster_ask(cluster, 1, RK_OP_CACHE_GET, GET);
    assert_true(!reply->found && reply->fill_token.size == 0);
    assert_int_equal(put(2, token, ""), RK_OK);
    for (uint32_t i = 0; i < 9; i++) {
        if (i == filler) continue;
        reply = cluster_answer(cluster, calls[i], 200);
        assert_true(reply->found && reply->fill_token.size == 0);
    }
    assert_int_equal(put(2, token, ""), RK_EVOID);
}

static void test_the_next_one_fills_when_the_first_is_gone(void **state)
{
    (void)state;
    uint64_t began = cluster->now_ms;
    struct token lost = token_of(cluster_ask(cluster, 0, RK_OP_CACHE_GET, GET));
    uint64_t second = cluster_call(cluster, 1, RK_OP_CACHE_GET, WAIT);
    cluster_run(cluster, 100);
    uint64_t third = cluster_call(cluster, 2, RK_OP_CACHE_GET, WAIT);
    uint64_t brief = cluster_call(cluster, 2, RK_OP_CACHE_GET,
                                  "{\"key\":\"k\",\"fill_ms\":5000,\"wait_ms\":1000}");
    assert_int_equal(cluster_answer(cluster, brief, 1300)->fill_token.size, 0);
    struct token token = token_of(cluster_answer(cluster, second, 6000));
    assert_in_range(cluster->now_ms - began, 4900, 5400);
    assert_false(cluster_has_answer(cluster, third));
    /* The first one was only slow: what it found counts all the same. */
    assert_int_equal(put(0, lost, ""), RK_OK);
    assert_true(cluster_answer(cluster, third, 200)->found);
    assert_int_equal(put(1, token, ""), RK_EVOID);
}

static void test_waiters_also_wait_for_the_successor_of_a_slow_client(void **state)
{
    (void)state;
    const char *get = "{\"key\":\"k\",\"fill_ms\":10000,\"wait_ms\":9990}";
    struct token slow = token_of(cluster_ask(cluster, 0, RK_OP_CACHE_GET, get));
    uint64_t next = cluster_call(cluster, 1, RK_OP_CACHE_GET, get);
    cluster_run(cluster, 100);
    uint64_t patient = cluster_call(cluster, 2, RK_OP_CACHE_GET, get);
    uint64_t brief = cluster_call(cluster, 0, RK_OP_CACHE_GET,
                                  "{\"key\":\"k\",\"fill_ms\":10000,\"wait_ms\":8000}");
    uint64_t hurried = cluster_call(
        cluster, 1, RK_OP_CACHE_GET,
        "{\"key\":\"k\",\"fill_ms\":10000,\"wait_ms\":10000,\"deadline_ms\":14000}");
    assert_int_equal(cluster_answer(cluster, brief, 8300)->fill_token.size, 0);
    (void)token_of(cluster_answer(cluster, next, 2500));
    cluster_run(cluster, 2000);
    assert_false(cluster_has_answer(cluster, hurried));
    const struct rk_reply *reply = cluster_answer(cluster, hurried, 1500);
    assert_true(reply->status == RK_OK && !reply->found && reply->fill_token.size == 0);
    assert_false(cluster_has_answer(cluster, patient));
    assert_int_equal(put(0, slow, ""), RK_OK);
    assert_true(cluster_answer(cluster, patient, 200)->found);
}

static void test_a_change_gives_the_right_to_the_next(void **state)
{
    (void)state;
    static const struct {
        enum rk_op op;
        const char *json;
    } changes[] = {
        {RK_OP_CACHE_DELETE, "{\"key\":\"k\"}"},
        {RK_OP_CACHE_INVALIDATE, "{}"},
        {RK_OP_CACHE_INVALIDATE, "{\"prefix\":\"k\"}"},
    };
    struct token token = token_of(cluster_ask(cluster, 0, RK_OP_CACHE_GET, GET));
    for (uint32_t i = 0; i < 3; i++) {
        uint64_t next = cluster_call(cluster, i, RK_OP_CACHE_GET, WAIT);
        cluster_run(cluster, 100);
        assert_false(cluster_has_answer(cluster, next));
        cluster_ask(cluster, (i + 1) % 3, changes[i].op, changes[i].json);
        struct token later = token_of(cluster_answer(cluster, next, 300));
        assert_int_equal(put(i, token, ""), RK_EVOID);
        token = later;
    }
    assert_int_equal(put(0, token, ""), RK_OK);
}

static void test_a_right_given_back_goes_to_the_next(void **state)
{
    (void)state;
    char json[160];
    struct token token = token_of(cluster_ask(cluster, 0, RK_OP_CACHE_GET, GET));
    uint64_t next = cluster_call(cluster, 1, RK_OP_CACHE_GET, WAIT);
    cluster_run(cluster, 100);
    (void)snprintf(json, sizeof(json), "{\"key\":\"k\",\"fill_token\":\"%s\"}", token.text);
    const struct rk_reply *reply = cluster_ask(cluster, 2, RK_OP_CACHE_GET, json);
    assert_true(reply->status == RK_OK && !reply->found && reply->fill_token.size == 0);
    (void)token_of(cluster_answer(cluster, next, 200));
}

static void release(struct token token)
{
    char json[160];
    (void)snprintf(json, sizeof(json), "{\"key\":\"k\",\"fill_token\":\"%s\"}", token.text);
    assert_int_equal(cluster_ask(cluster, 2, RK_OP_CACHE_GET, json)->status, RK_OK);
    cluster_run(cluster, 100);
}

/* The calls that have their tokens, which must be the first ones. */
static uint32_t answered_count(const uint64_t *calls, uint32_t count)
{
    uint32_t answered = 0;
    for (uint32_t i = 0; i < count; i++)
        if (cluster_has_answer(cluster, calls[i])) assert_int_equal(i, answered++);
    return answered;
}

static void test_failures_fan_out(void **state)
{
    (void)state;
    enum { WAITERS = 20 };
    uint64_t calls[WAITERS];
    struct token token = token_of(cluster_ask(cluster, 0, RK_OP_CACHE_GET, GET));
    for (uint32_t i = 0; i < WAITERS; i++) {
        calls[i] = cluster_call(cluster, i % 3, RK_OP_CACHE_GET, WAIT);
        cluster_run(cluster, 30);
    }
    for (uint32_t failure = 0, taken = 0; failure < 4; failure++) {
        release(token);
        assert_int_equal(answered_count(calls + taken, WAITERS - taken), 1u << failure);
        for (uint32_t i = 0; i < 1u << failure; i++)
            token = token_of(cluster_answer(cluster, calls[taken++], 1));
    }
    assert_int_equal(put(0, token, ""), RK_OK);
    assert_true(cluster_answer(cluster, calls[WAITERS - 1], 200)->found);
}

/* A function can fail later than its token expires, for example after a long timeout. */
static void test_late_failures_fan_out_too(void **state)
{
    (void)state;
    uint64_t calls[5];
    struct token first = token_of(cluster_ask(cluster, 0, RK_OP_CACHE_GET, GET));
    for (uint32_t i = 0; i < 5; i++) {
        calls[i] = cluster_call(cluster, i % 3, RK_OP_CACHE_GET, WAIT);
        cluster_run(cluster, 30);
    }
    cluster_ask(cluster, 0, RK_OP_CACHE_INVALIDATE, "{\"prefix\":\"other\"}");
    assert_int_equal(answered_count(calls, 5), 0);
    struct token second = token_of(cluster_answer(cluster, calls[0], 6000));
    release(first);
    assert_int_equal(answered_count(calls + 1, 4), 0);
    struct token third = token_of(cluster_answer(cluster, calls[1], 6000));
    release(second);
    assert_int_equal(answered_count(calls + 2, 3), 2);
    assert_int_equal(put(0, third, ""), RK_OK);
}

static void test_failures_are_forgotten(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++)
        release(token_of(cluster_ask(cluster, 0, RK_OP_CACHE_GET, GET)));
    cluster_run(cluster, 1500);
    struct token token = token_of(cluster_ask(cluster, 0, RK_OP_CACHE_GET, GET));
    uint64_t calls[3];
    for (uint32_t i = 0; i < 3; i++) {
        calls[i] = cluster_call(cluster, i, RK_OP_CACHE_GET, WAIT);
        cluster_run(cluster, 30);
    }
    release(token);
    assert_int_equal(answered_count(calls, 3), 1);
    assert_int_equal(put(0, token_of(cluster_answer(cluster, calls[0], 1)), ""), RK_OK);
}

static void test_stale_values_are_given_meanwhile(void **state)
{
    (void)state;
    struct token token = token_of(cluster_ask(cluster, 0, RK_OP_CACHE_GET, GET));
    assert_int_equal(put(0, token, ",\"soft_ttl_ms\":100"), RK_OK);
    cluster_run(cluster, 200);
    const struct rk_reply *reply = cluster_ask(cluster, 1, RK_OP_CACHE_GET, WAIT);
    assert_true(reply->found && reply->stale);
    token = token_of(reply);
    reply = cluster_ask(cluster, 2, RK_OP_CACHE_GET, WAIT);
    assert_true(reply->found && reply->stale && reply->fill_token.size == 0);
    assert_int_equal(put(1, token, ""), RK_OK);
    assert_false(cluster_ask(cluster, 2, RK_OP_CACHE_GET, WAIT)->stale);
}

static void test_who_left_gets_no_right(void **state)
{
    (void)state;
    struct token token = token_of(cluster_ask(cluster, 0, RK_OP_CACHE_GET, GET));
    uint64_t left[3];
    for (uint32_t i = 0; i < 3; i++)
        left[i] = cluster_call(cluster, i, RK_OP_CACHE_GET, WAIT);
    cluster_run(cluster, 100);
    uint64_t next = cluster_call(cluster, 2, RK_OP_CACHE_GET, WAIT);
    cluster_run(cluster, 100);
    for (uint32_t i = 0; i < 3; i++)
        cluster_drop(cluster, i, left[i]);
    cluster_run(cluster, 50);
    cluster_ask(cluster, 1, RK_OP_CACHE_DELETE, "{\"key\":\"k\"}");
    (void)token_of(cluster_answer(cluster, next, 200));
    assert_int_equal(put(0, token, ""), RK_EVOID);
}

static void test_waits_survive_the_leader(void **state)
{
    (void)state;
    for (uint32_t group = 1; group <= 2; group++) {
        (void)cluster_ask(cluster, 0, RK_OP_CACHE_GET, GET);
        uint32_t leader = (uint32_t)cluster_leader(cluster, group);
        uint64_t calls[4];
        for (uint32_t i = 0; i < 4; i++)
            calls[i] =
                cluster_call(cluster, (leader + 1 + i % 2) % 3, RK_OP_CACHE_GET, WAIT);
        cluster_run(cluster, 200);
        cluster_kill(cluster, leader, RK_MEMFS_CRASH_KEEP_ALL);
        cluster_run(cluster, 6500);
        uint32_t count = 0;
        for (uint32_t i = 0; i < 4; i++) {
            if (!cluster_has_answer(cluster, calls[i])) continue;
            (void)token_of(cluster_answer(cluster, calls[i], 1));
            count++;
        }
        assert_in_range(count, 1, 2); /* a new leader begins anew; then 5 s are over */
        cluster_ask(cluster, (leader + 1) % 3, RK_OP_CACHE_PUT,
                    "{\"key\":\"k\",\"value\":1}");
        for (uint32_t i = 0; i < 4; i++)
            assert_int_equal(cluster_answer(cluster, calls[i], 300)->status, RK_OK);
        cluster_ask(cluster, (leader + 1) % 3, RK_OP_CACHE_DELETE, "{\"key\":\"k\"}");
        cluster_start(cluster, leader);
        cluster_settle(cluster, 5000);
        if (group == 1) cluster_run(cluster, RK_ELAPSED_FROM_MS + 2000); /* for placement */
    }
}

int main(void)
{
#define FILL_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        FILL_TEST(test_one_fills_and_the_others_wait),
        FILL_TEST(test_the_next_one_fills_when_the_first_is_gone),
        FILL_TEST(test_waiters_also_wait_for_the_successor_of_a_slow_client),
        FILL_TEST(test_a_change_gives_the_right_to_the_next),
        FILL_TEST(test_a_right_given_back_goes_to_the_next),
        FILL_TEST(test_failures_fan_out),
        FILL_TEST(test_late_failures_fan_out_too),
        FILL_TEST(test_failures_are_forgotten),
        FILL_TEST(test_stale_values_are_given_meanwhile),
        FILL_TEST(test_who_left_gets_no_right),
        FILL_TEST(test_waits_survive_the_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
