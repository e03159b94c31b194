/* Stored responses: what they keep, who is charged for them, and when they go. */
#include "queue_bench.h"

#include "state/resources.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { MINUTE_MS = 60000, BODY_SIZE = 10000 };

static uint64_t held_by(struct bench *bench, const char *owner, enum rk_holding kind)
{
    struct rk_holdings holdings = {{0}};
    rk_machine_owner_holdings(bench->machine, text_slice(owner), &holdings);
    return holdings.bytes[kind];
}

static const struct rk_reply *keyed_consume(struct bench *bench, const char *key)
{
    bench->key = key;
    bench->owner = "tworker";
    const struct rk_reply *reply = q_consume(bench, "t", 2);
    bench->key = bench->owner = NULL;
    return reply;
}

static void put_large(struct bench *bench)
{
    static char body[BODY_SIZE + 1];
    memset(body, '7', BODY_SIZE);
    q_put(bench, body);
}

static void check_ack_frees_messages(struct bench *bench)
{
    id_text first, second;
    const struct rk_reply *reply = keyed_consume(bench, "key");
    assert_int_equal(reply->message_count, 2);
    assert_int_equal(reply->messages[1].message.bytes.size, BODY_SIZE);
    q_keep(first, reply->messages[0].id);
    q_keep(second, reply->messages[1].id);

    assert_int_equal(q_ack(bench, first), RK_OK);
    reply = keyed_consume(bench, "key");
    assert_int_equal(reply->message_count, 1);
    assert_true(is_text(reply->messages[0].id, second));
    assert_int_equal(q_ack(bench, second), RK_OK);
    assert_true(rk_machine_bytes(bench->machine) < BODY_SIZE);

    put_large(bench);
    assert_int_equal(keyed_consume(bench, "key")->message_count, 0);
    assert_int_equal(q_info(bench, "t")->ready, 1);
}

static void test_a_stored_consume_lets_go_of_acked_messages(void **state)
{
    struct bench *bench = *state;
    put_large(bench);
    put_large(bench);
    assert_int_equal(keyed_consume(bench, "key")->message_count, 2);
    bench_restore(bench);
    check_ack_frees_messages(bench);
}

static void test_an_upgrade_frees_the_messages_of_older_responses(void **state)
{
    struct bench *bench = *state;
    bench_raise(bench, RK_RESOURCES_VERSION - 1);
    put_large(bench);
    put_large(bench);
    assert_int_equal(keyed_consume(bench, "key")->message_count, 2);
    bench_raise(bench, RK_RESOURCES_VERSION);
    check_ack_frees_messages(bench);
}

static void test_keyed_responses_are_charged_and_evicted(void **state)
{
    struct bench *bench = *state;
    enum { COUNT = 200 };
    char key[16];
    for (int i = 0; i < COUNT; i++) {
        (void)snprintf(key, sizeof(key), "key-%d", i);
        q_put(bench, "1");
        id_text id;
        q_keep(id, keyed_consume(bench, key)->messages[0].id);
        assert_int_equal(q_ack(bench, id), RK_OK);
    }
    uint64_t bytes = held_by(bench, "tworker", RK_HOLDS_KEYED_RESPONSES);
    assert_in_range(bytes / COUNT, 80, 200);
    assert_int_equal(held_by(bench, "", RK_HOLDS_KEYED_RESPONSES), 0);
    bench_restore(bench);
    assert_int_equal(held_by(bench, "tworker", RK_HOLDS_KEYED_RESPONSES), bytes);

    bench_pass(bench, 9 * MINUTE_MS);
    assert_false(bench_make_room(bench, 0, bytes));
    bench_pass(bench, 3 * MINUTE_MS);
    while (bench_make_room(bench, 0, bytes)) {
    }
    assert_int_equal(held_by(bench, "tworker", RK_HOLDS_KEYED_RESPONSES), 0);
    assert_int_equal(rk_machine_token_owner_after(bench->machine, RK_SLICE_EMPTY).size, 0);
}

/* The client's first request stays unanswered, as one that waits for a lock does. */
static void test_a_long_wait_does_not_pin_later_responses(void **state)
{
    struct bench *bench = *state;
    enum { COUNT = 30000 };
    struct rk_request pause = {.op = RK_OP_QUEUE_PAUSE, .topic = text_slice("t")};
    struct rk_message_in message = {.data = {text_slice("1"), RK_ENCODING_RAW}};
    struct rk_request publish = {.op = RK_OP_QUEUE_PUBLISH,
                                 .topic = text_slice("t"),
                                 .messages = &message,
                                 .message_count = 1};
    assert_int_equal(bench_call_as(bench, &publish, 2, 1)->status, RK_OK);
    for (uint64_t seq = 3; seq < COUNT; seq++)
        assert_int_equal(bench_call_as(bench, &pause, seq, 1)->status, RK_OK);
    assert_true(held_by(bench, "", RK_HOLDS_RESPONSES) < COUNT * 64);
    bench_restore(bench);
    assert_int_equal(bench_call_as(bench, &publish, 2, 1)->status, RK_OK);
    bench->seq = COUNT;
    assert_int_equal(q_info(bench, "t")->ready, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        NEWEST_TEST(test_a_stored_consume_lets_go_of_acked_messages),
        QUEUE_TEST(test_an_upgrade_frees_the_messages_of_older_responses),
        NEWEST_TEST(test_keyed_responses_are_charged_and_evicted),
        NEWEST_TEST(test_a_long_wait_does_not_pin_later_responses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
