/* Turns between tenants, limits on delivery, queue.tenants and the filter of queue.peek. */
#include "queue_bench.h"

#include "api/fields.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { KEPT = 64 };
static id_text deliveries[KEPT]; /* of the last `take` */

static void publish_many(struct bench *bench, struct rk_message_in *messages,
                         uint32_t count)
{
    struct rk_request request = {.op = RK_OP_QUEUE_PUBLISH,
                                 .topic = text_slice("t"),
                                 .messages = messages,
                                 .message_count = count,
                                 .is_bulk = true};
    RK_SET(&request, MESSAGES);
    for (uint32_t i = 0; i < count; i++)
        messages[i].data = (struct rk_value){text_slice("1"), RK_ENCODING_JSON};
    assert_int_equal(bench_call(bench, &request)->status, RK_OK);
}

/* One message for each letter, which is its tenant. '-' is no tenant. */
static void put_at(struct bench *bench, const char *tenants, uint8_t priority)
{
    struct rk_message_in messages[KEPT] = {0};
    uint32_t count = 0;
    for (; tenants[count] != '\0'; count++) {
        messages[count].tenant = rk_slice_of(tenants + count, tenants[count] != '-');
        messages[count].priority = priority;
    }
    publish_many(bench, messages, count);
}

static void put(struct bench *bench, const char *tenants)
{
    put_at(bench, tenants, 0);
}

/* Consumes one batch, and returns its tenants in the same form. */
static const char *take(struct bench *bench, uint64_t max)
{
    static char tenants[KEPT + 1];
    const struct rk_reply *reply = q_consume(bench, "t", max);
    for (uint32_t i = 0; i < reply->message_count; i++) {
        struct rk_slice tenant = reply->messages[i].tenant;
        tenants[i] = (char)(tenant.size != 0 ? tenant.data[0] : '-');
        q_keep(deliveries[i], reply->messages[i].id);
    }
    tenants[reply->message_count] = '\0';
    return tenants;
}

static void configure(struct bench *bench, const char *settings)
{
    assert_true(q_json(bench, RK_OP_QUEUE_CONFIGURE, "{'topic':'t',%s}", settings)->ok);
}

static bool was_woken(struct bench *bench)
{
    uint32_t count = bench_count_events(bench, RK_EVENT_TOPIC_READY, "t");
    bench_forget_events(bench);
    return count != 0;
}

/* Each tenant as its name and its ready, delayed and in-flight messages. */
static const char *tenants_of(struct bench *bench, int limit)
{
    static char text[256];
    const struct rk_reply *reply =
        q_json(bench, RK_OP_QUEUE_TENANTS, "{'topic':'t','limit':%d}", limit);
    int size = snprintf(text, sizeof(text), "%d:", (int)reply->count);
    for (uint32_t i = 0; i < reply->tenant_count; i++) {
        const struct rk_tenant_line *line = &reply->tenants[i];
        size += snprintf(text + size, sizeof(text) - (size_t)size, " %c%d%d%d",
                         line->tenant.size != 0 ? line->tenant.data[0] : '-',
                         (int)line->ready, (int)line->delayed, (int)line->in_flight);
    }
    return text;
}

static void test_tenants_take_turns_across_batches_and_restores(void **state)
{
    struct bench *bench = *state;
    put(bench, "----aaaabbc");
    assert_string_equal(take(bench, 2), "-a");
    bench_restore(bench);
    assert_string_equal(take(bench, 3), "bc-");
    put(bench, "d");
    bench_restore(bench);
    assert_string_equal(take(bench, 20), "ab-da-a");
}

static void test_a_large_backlog_does_not_delay_another_tenant(void **state)
{
    static struct rk_message_in messages[RK_BATCH_MAX];
    struct bench *bench = *state;
    for (int i = 0; i < RK_BATCH_MAX; i++)
        messages[i].tenant = text_slice("a");
    for (int i = 0; i < 100000 / RK_BATCH_MAX; i++)
        publish_many(bench, messages, RK_BATCH_MAX);
    put(bench, "b");
    assert_string_equal(take(bench, 2), "ab");
    assert_true(rk_machine_work(bench->machine) < 20);
}

static void test_each_priority_has_its_own_turns(void **state)
{
    struct bench *bench = *state;
    put(bench, "aabbcc");
    for (const char *next = "abcabc"; *next != '\0'; next++) {
        put_at(bench, "a", 9);
        assert_string_equal(take(bench, 2), ((char[]){'a', *next, '\0'}));
    }
}

static void test_an_ordering_group_spans_tenants(void **state)
{
    struct bench *bench = *state;
    (void)q_json(bench, RK_OP_QUEUE_PUBLISH,
                 "{'topic':'t','messages':[{'data':1,'tenant':'a','group':'g'},"
                 "{'data':2,'tenant':'b','group':'g'}]}");
    assert_string_equal(take(bench, 5), "a");
    assert_int_equal(q_ack(bench, deliveries[0]), RK_OK);
    assert_string_equal(take(bench, 5), "b");
}

static void test_tenants_leave_nothing_behind(void **state)
{
    struct bench *bench = *state;
    put(bench, "-");
    uint64_t objects = rk_machine_object_count(bench->machine);
    put(bench, "ab");
    assert_int_equal(q_info(bench, "t")->tenants, 2);
    assert_string_equal(take(bench, 5), "-ab");
    assert_int_equal(q_ack(bench, deliveries[1]), RK_OK);
    assert_int_equal(q_ack(bench, deliveries[2]), RK_OK);
    assert_int_equal(rk_machine_object_count(bench->machine), objects);
    assert_string_equal(tenants_of(bench, 5), "1: -001");
}

static void test_in_flight_max(void **state)
{
    struct bench *bench = *state;
    configure(bench, "'in_flight_max':2");
    put(bench, "------");
    assert_int_equal(q_ready(bench, "t"), 2);
    assert_string_equal(take(bench, 5), "--");
    (void)was_woken(bench);
    put(bench, "-");
    assert_false(was_woken(bench));
    assert_int_equal(q_ready(bench, "t"), 0);
    assert_int_equal(q_ack(bench, deliveries[0]), RK_OK);
    assert_true(was_woken(bench));
    assert_string_equal(take(bench, 5), "-");
    configure(bench, "'in_flight_max':0");
    assert_true(was_woken(bench));
    assert_string_equal(take(bench, 9), "----");
}

static void test_a_late_extend_does_not_exceed_the_limit(void **state)
{
    struct bench *bench = *state;
    id_text late;
    configure(bench, "'in_flight_max':1,'visibility_ms':100");
    put(bench, "ab");
    assert_string_equal(take(bench, 5), "a");
    memcpy(late, deliveries[0], sizeof(late));
    bench_pass(bench, 100);
    assert_string_equal(take(bench, 5), "b");
    assert_int_equal(q_extend(bench, late, 1000), RK_ESTALE);
    assert_int_equal(q_ack(bench, deliveries[0]), RK_OK);
    assert_int_equal(q_extend(bench, late, 1000), RK_OK);
}

static void test_a_tenant_at_its_limit_is_skipped(void **state)
{
    struct bench *bench = *state;
    put(bench, "aaaab");
    configure(bench, "'tenant_in_flight_max':2");
    assert_int_equal(q_ready(bench, "t"), 3);
    assert_string_equal(take(bench, 9), "aba");
    bench_restore(bench);
    assert_int_equal(q_ready(bench, "t"), 0);
    (void)was_woken(bench);
    assert_int_equal(q_nack_after(bench, deliveries[0], 5000), RK_OK);
    assert_true(was_woken(bench));
    put(bench, "b");
    assert_string_equal(take(bench, 9), "ba");
    configure(bench, "'tenant_in_flight_max':3");
    assert_string_equal(take(bench, 9), "a");
}

static void test_rate_max(void **state)
{
    struct bench *bench = *state;
    configure(bench, "'rate_max':4");
    put(bench, "--------------------");
    assert_string_equal(take(bench, 20), "----");
    bench_restore(bench);
    (void)was_woken(bench);
    bench_pass(bench, 999);
    assert_false(was_woken(bench));
    assert_string_equal(take(bench, 20), "");
    bench_pass(bench, 1);
    assert_true(was_woken(bench));
    assert_int_equal(q_ready(bench, "t"), 4);
    assert_string_equal(take(bench, 20), "----");
    bench_pass(bench, 20000);
    assert_string_equal(take(bench, 1), "-");

    /* The next period cannot use its allowance right after the rest of this one. */
    bench_pass(bench, 999);
    assert_string_equal(take(bench, 20), "---");
    bench_pass(bench, 1);
    assert_string_equal(take(bench, 20), "-");
}

static void test_a_tenant_keeps_its_rate_while_it_has_no_messages(void **state)
{
    struct bench *bench = *state;
    configure(bench, "'tenant_rate_max':1");
    put(bench, "a");
    assert_string_equal(take(bench, 9), "a");
    assert_int_equal(q_ack(bench, deliveries[0]), RK_OK);
    assert_string_equal(tenants_of(bench, 5), "0:");
    bench_restore(bench);
    put(bench, "aabb");
    assert_string_equal(take(bench, 9), "b");
    (void)was_woken(bench);
    bench_pass(bench, 999);
    assert_string_equal(take(bench, 9), "");
    bench_pass(bench, 1);
    assert_true(was_woken(bench));
    assert_string_equal(take(bench, 9), "ab");
}

static void test_purge_and_drop_with_many_tenants(void **state)
{
    static struct rk_message_in messages[RK_BATCH_MAX];
    static char names[RK_BATCH_MAX][16];
    struct bench *bench = *state;
    configure(bench, "'tenant_in_flight_max':1");
    for (int batch = 0; batch < 6; batch++) {
        for (int i = 0; i < RK_BATCH_MAX; i++) {
            (void)snprintf(names[i], sizeof(names[i]), "n%d", batch * RK_BATCH_MAX + i);
            messages[i].tenant = text_slice(names[i]);
        }
        publish_many(bench, messages, RK_BATCH_MAX);
    }
    put(bench, "aa");
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_PURGE, "t"), RK_OK);
    assert_int_equal(q_ready(bench, "t"), 0);
    put(bench, "aa"); /* its purged messages are not removed yet */
    assert_string_equal(tenants_of(bench, 5), "1: a200");
    bench_restore(bench);
    bench_pass(bench, 1);
    assert_string_equal(take(bench, 9), "a");
    assert_true(rk_machine_object_count(bench->machine) < 10);
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_DROP, "t"), RK_OK);
    assert_int_equal(q_json(bench, RK_OP_QUEUE_INFO, "{'topic':'t'}")->status, RK_ENOENT);
}

static void test_the_largest_tenants_are_listed(void **state)
{
    struct bench *bench = *state;
    put(bench, "abbcdddd--eeefg");
    assert_string_equal(take(bench, 2), "ab");
    assert_int_equal(q_nack_after(bench, deliveries[1], 5000), RK_OK);
    assert_string_equal(tenants_of(bench, 2), "8: d400 e300");
    assert_string_equal(tenants_of(bench, 5), "8: d400 e300 -200 b110 a001");
}

static void test_peek_filters_by_state(void **state)
{
    struct bench *bench = *state;
    put(bench, "abcd");
    assert_string_equal(take(bench, 3), "abc");
    assert_int_equal(q_nack_after(bench, deliveries[1], 5000), RK_OK);
    const struct rk_reply *reply =
        q_json(bench, RK_OP_QUEUE_PEEK, "{'topic':'t','state':'delayed'}");
    assert_int_equal(reply->message_count, 1);
    assert_int_equal(reply->after.size, 0);
    assert_int_equal(reply->messages[0].published_at, bench->now);
    assert_int_equal(reply->messages[0].due_at, bench->now + 5000);
    reply = q_json(bench, RK_OP_QUEUE_PEEK, "{'topic':'t','state':'in_flight','limit':1}");
    assert_int_equal(reply->messages[0].due_at, bench->now + 30000);
    id_text after;
    q_keep(after, reply->after);
    reply = q_json(bench, RK_OP_QUEUE_PEEK,
                   "{'topic':'t','state':'in_flight','after':'%s'}", after);
    assert_int_equal(reply->message_count, 1);
    assert_true(is_text(reply->messages[0].tenant, "c"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        NEWEST_TEST(test_tenants_take_turns_across_batches_and_restores),
        NEWEST_TEST(test_a_large_backlog_does_not_delay_another_tenant),
        NEWEST_TEST(test_each_priority_has_its_own_turns),
        NEWEST_TEST(test_an_ordering_group_spans_tenants),
        NEWEST_TEST(test_tenants_leave_nothing_behind),
        NEWEST_TEST(test_in_flight_max),
        NEWEST_TEST(test_a_late_extend_does_not_exceed_the_limit),
        NEWEST_TEST(test_a_tenant_at_its_limit_is_skipped),
        NEWEST_TEST(test_rate_max),
        NEWEST_TEST(test_a_tenant_keeps_its_rate_while_it_has_no_messages),
        NEWEST_TEST(test_purge_and_drop_with_many_tenants),
        NEWEST_TEST(test_the_largest_tenants_are_listed),
        NEWEST_TEST(test_peek_filters_by_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
