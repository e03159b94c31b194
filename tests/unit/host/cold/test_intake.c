/* Consumes and redrives of a backlog that is larger than the memory. */
#include "traffic.h"

#include <string.h>

enum { LIMIT = 2 * MIB, COUNT = 3000, BATCH = 20 };

static int setup(void **state)
{
    (void)state;
    traffic_open((struct cluster_options){.groups = 3, .spill_bytes = 64 * KIB}, LIMIT);
    traffic_publish("t", 0, COUNT);
    return 0;
}

static uint64_t consume_call(const char *topic, uint32_t wait_ms)
{
    return traffic_call(1, RK_OP_QUEUE_CONSUME,
                        "{\"topic\":\"%s\",\"max\":%u,\"wait_ms\":%u}", topic, BATCH,
                        wait_ms);
}

static void check_rejection(const struct rk_reply *reply, const char *advice)
{
    assert_int_equal(reply->status, RK_EFULL);
    assert_int_equal(reply->outcome, RK_OUTCOME_NOT_DONE);
    assert_true(reply->retry_after_ms > 0);
    assert_non_null(strstr(reply->text, "--memory-bytes=2097152"));
    assert_non_null(strstr(reply->text, advice));
}

/* All requests arrive at once. Returns how many of the first replies have messages. */
static uint32_t answer_all(const struct rk_reply **out, const uint64_t *calls,
                           uint32_t count)
{
    uint32_t served = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct rk_reply *reply = traffic_answer(calls[i]);
        if (reply->status == RK_OK)
            out[served++] = reply;
        else
            check_rejection(reply, "consume rejected");
    }
    return served;
}

static void test_consumers_that_do_not_ack_are_rejected(void **state)
{
    (void)state;
    enum { REQUESTS = COUNT / BATCH };
    uint64_t calls[REQUESTS];
    const struct rk_reply *served[REQUESTS];
    traffic_publish("other", 0, 1000);
    for (uint32_t i = 0; i < REQUESTS; i++)
        calls[i] = consume_call("t", 0);
    uint32_t count = answer_all(served, calls, REQUESTS);
    assert_in_range(count, 10, REQUESTS / 2);
    assert_in_range(traffic.peak_bytes / (LIMIT / 100), 50, 84);
    /* A consumer of the other topic crashes with its message. The next one is served. */
    traffic_drain("other", 0, BATCH);
    const struct rk_reply *left = traffic_answer(
        traffic_call(1, RK_OP_QUEUE_CONSUME, "{\"topic\":\"other\",\"max\":1}"));
    assert_int_equal(left->message_count, 1);
    traffic_drain("other", BATCH + 1, 1000 - BATCH - 1);
    for (uint32_t i = 0; i < count; i++)
        traffic_settle(RK_OP_QUEUE_ACK, served[i]);
    traffic_drain("t", count * BATCH, COUNT - count * BATCH);
}

/* The consumes are parked when the messages become deliverable. */
static void test_long_polls_are_limited_too(void **state)
{
    (void)state;
    enum { REQUESTS = COUNT / BATCH };
    uint64_t calls[REQUESTS];
    const struct rk_reply *served[REQUESTS];
    assert_int_equal(
        traffic_answer(traffic_call(0, RK_OP_QUEUE_PAUSE, "{\"topic\":\"t\"}"))->status,
        RK_OK);
    for (uint32_t i = 0; i < REQUESTS; i++)
        calls[i] = consume_call("t", 8000);
    traffic_run(200);
    assert_false(cluster_has_answer(traffic.cluster, calls[0]));
    traffic_call(0, RK_OP_QUEUE_RESUME, "{\"topic\":\"t\"}");
    assert_in_range(answer_all(served, calls, REQUESTS), 10, REQUESTS / 2);
    assert_in_range(traffic.peak_bytes / (LIMIT / 100), 50, 84);
}

static void test_draining_works_while_publishes_are_rejected(void **state)
{
    (void)state;
    traffic.other_bytes = LIMIT / 100 * 80;
    traffic_run(200);
    assert_int_equal(traffic_answer(traffic_publish_call("t", 0, 1))->status, RK_EFULL);
    traffic_drain("t", 0, COUNT);
}

static void test_a_rejection_names_the_fullest_node(void **state)
{
    (void)state;
    traffic.other_bytes = LIMIT / 100 * 70;
    traffic_run(200);
    while (traffic_answer(consume_call("t", 0))->status == RK_OK) {
    }
    for (uint32_t node = 0; node < 3; node++) {
        char named[32];
        (void)snprintf(named, sizeof(named), "node n%u is near", node + 1);
        traffic.extra_bytes[node] = LIMIT / 100 * 3;
        traffic_run(200);
        check_rejection(traffic_answer(consume_call("t", 0)), named);
        traffic.extra_bytes[node] = 0;
    }
}

/* The client never says that it has received a response, so all are kept. */
static void test_records_of_consumes_do_not_keep_their_messages(void **state)
{
    (void)state;
    for (uint32_t count = 0; count < COUNT; count += BATCH) {
        const struct rk_reply *reply = traffic_answer(traffic_call(
            1, RK_OP_QUEUE_CONSUME,
            "{\"topic\":\"t\",\"max\":%u,\"client\":\"c%u\",\"seq\":1}", BATCH, count));
        assert_int_equal(reply->message_count, BATCH);
        traffic_settle(RK_OP_QUEUE_ACK, reply);
    }
    assert_true(traffic.peak_bytes < LIMIT / 2);
}

static const struct rk_reply *redrive(const char *topic, uint32_t limit)
{
    return traffic_answer(
        traffic_call(2, RK_OP_QUEUE_REDRIVE,
                     "{\"topic\":\"%s\",\"to\":\"elsewhere\",\"limit\":%u}", topic, limit));
}

static void nack_all(void)
{
    for (uint32_t i = 0; i < COUNT; i += BATCH)
        traffic_settle(RK_OP_QUEUE_NACK, traffic_answer(consume_call("t", 0)));
}

/* Full caches keep the memory use just below the level at which redrives stop. */
static void test_a_small_redrive_needs_little_memory(void **state)
{
    (void)state;
    nack_all();
    traffic.other_bytes = LIMIT / 100 * 66;
    traffic_run(2000);
    assert_int_equal(redrive("t", 5)->count, 5);
    check_rejection(redrive("t", 1000), "smaller limit");
    check_rejection(redrive("t/dead", 1000), "smaller limit");
}

/* These nodes have no relay, so the outbox only grows. */
static void test_an_outbox_spills(void **state)
{
    (void)state;
    nack_all();
    for (uint32_t count = 0; count < COUNT; count += 100)
        assert_int_equal(redrive("t", 100)->count, 100);
    assert_true(traffic.peak_bytes < LIMIT / 100 * 62);
    assert_true(traffic_totals(0).all.cold_count > COUNT / 2);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, traffic_close)
    const struct CMUnitTest tests[] = {
        TEST(test_consumers_that_do_not_ack_are_rejected),
        TEST(test_long_polls_are_limited_too),
        TEST(test_draining_works_while_publishes_are_rejected),
        TEST(test_a_rejection_names_the_fullest_node),
        TEST(test_records_of_consumes_do_not_keep_their_messages),
        TEST(test_a_small_redrive_needs_little_memory),
        TEST(test_an_outbox_spills),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
