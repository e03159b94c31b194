/* group_batch, details, if_in_flight and a visibility timeout of 0. The Redis twin runs
 * these tests too. */
#include "queue_bench.h"

#include "api/contracts/outbox.h"
#include "api/table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

static id_text ids[10]; /* the last delivery of each message, by its one-digit body */

/* Publishes the bodies 0, 1, ... with the one-letter groups. */
static void put_groups(struct bench *bench, const char *groups)
{
    for (size_t i = 0; groups[i] != '\0'; i++) {
        const char data[] = {(char)('0' + i), '\0'};
        struct rk_message_in in = {.group = rk_slice_of(groups + i, 1)};
        assert_int_equal(q_publish(bench, "t", data, in)->status, RK_OK);
    }
}

static const struct rk_reply *consume(struct bench *bench, const char *topic, uint64_t max,
                                      uint64_t visibility_ms)
{
    struct rk_request request = q_consume_request(topic, max);
    request.group_batch = request.details = true;
    request.visibility_ms = visibility_ms;
    RK_SET(&request, VISIBILITY_MS);
    return bench_call(bench, &request);
}

static void take(struct bench *bench, uint64_t max, uint64_t visibility_ms,
                 const char *bodies)
{
    const struct rk_reply *reply = consume(bench, "t", max, visibility_ms);
    char seen[11] = "";
    for (uint32_t i = 0; i < reply->message_count; i++) {
        seen[i] = (char)reply->messages[i].message.bytes.data[0];
        q_keep(ids[seen[i] - '0'], reply->messages[i].id);
    }
    assert_string_equal(seen, bodies);
}

static void restore(struct bench *bench)
{
    if (bench_twin() == NULL) bench_restore(bench);
}

static void test_a_batch_takes_groups_one_after_another(void **state)
{
    struct bench *bench = *state;
    put_groups(bench, "abaacb");
    take(bench, 2, 1000, "02");
    take(bench, 9, 1000, "154");
    assert_int_equal(q_ack(bench, ids[0]), RK_OK);
    take(bench, 9, 1000, "");
    assert_int_equal(q_ack(bench, ids[2]), RK_OK);
    take(bench, 9, 1000, "3");
}

static void test_a_batch_stops_at_a_message_in_flight(void **state)
{
    struct bench *bench = *state;
    put_groups(bench, "aaaa");
    take(bench, 3, 1000, "012");
    assert_int_equal(q_extend(bench, ids[1], 0), RK_OK);
    take(bench, 9, 1000, "");
    assert_int_equal(q_extend(bench, ids[2], 5000), RK_OK);
    bench_pass(bench, 1000);
    restore(bench);
    take(bench, 9, 1000, "01");
}

static void test_a_returning_group_waits_behind_the_others(void **state)
{
    struct bench *bench = *state;
    put_groups(bench, "abbca");
    take(bench, 3, 0, "041");
    restore(bench);
    take(bench, 9, 0, "30412");
}

static void test_delivery_limits_rule_out_batches(void **state)
{
    struct bench *bench = *state;
    (void)q_json(bench, RK_OP_QUEUE_CONFIGURE, "{'topic':'t','in_flight_max':2}");
    put_groups(bench, "aaabc");
    take(bench, 9, 1000, "03");
}

static void test_details_are_reported_only_on_request(void **state)
{
    struct bench *bench = *state;
    uint64_t published_at = bench->now;
    q_put(bench, "0");
    bench_pass(bench, 50);
    take(bench, 1, 100, "0");
    bench_pass(bench, 100);
    restore(bench);
    const struct rk_delivery_out *line = consume(bench, "t", 1, 0)->messages;
    assert_int_equal(line->published_at, published_at);
    assert_int_equal(line->first_delivered_at, published_at + 50);
    assert_int_equal(line->deliveries, 2);
    line = q_consume(bench, "t", 1)->messages;
    assert_int_equal(line->attempt, 3);
    assert_int_equal(line->published_at + line->first_delivered_at + line->deliveries, 0);
}

static void test_if_in_flight_rejects_an_expired_delivery(void **state)
{
    struct bench *bench = *state;
    const struct rk_request strict = {.if_in_flight = true};
    put_groups(bench, "ab");
    take(bench, 1, 100, "0");
    take(bench, 1, 200, "1");
    bench_pass(bench, 100);
    assert_int_equal(q_by_id(bench, RK_OP_QUEUE_ACK, ids[0], strict)->status, RK_ESTALE);
    assert_int_equal(q_json(bench, RK_OP_QUEUE_EXTEND,
                            "{'id':'%s','visibility_ms':100,'if_in_flight':true}", ids[0])
                         ->status,
                     RK_ESTALE);
    assert_int_equal(q_by_id(bench, RK_OP_QUEUE_ACK, ids[1], strict)->status, RK_OK);
    assert_int_equal(q_ack(bench, ids[0]), RK_OK);
}

static void set_dead_topic(struct bench *bench, const char *topic, const char *dead_topic)
{
    struct rk_buf encoded;
    rk_buf_init(&encoded);
    rk_routes_encode(&encoded, &(struct rk_routes){.dead_topic = text_slice(dead_topic)});
    struct rk_request request = {.op = RK_OP_ROUTES,
                                 .topic = text_slice(topic),
                                 .number = 1,
                                 .value = {rk_buf_slice(&encoded), RK_ENCODING_RAW}};
    assert_true(bench_call(bench, &request)->ok);
    rk_buf_fini(&encoded);
    (void)q_json(bench, RK_OP_QUEUE_CONFIGURE, "{'topic':'%s','deliveries_max':2}", topic);
}

/* Delivers the first entry of an outbox, and checks its origin header ("": none). */
static void relay(struct bench *bench, const char *topic, const char *to,
                  const char *origin)
{
    struct rk_request request = {.op = RK_OP_OUTBOX_READ,
                                 .topic = text_slice(topic),
                                 .to = text_slice(to),
                                 .limit = 1};
    struct rk_message_in message;
    struct rk_reader reader;
    struct rk_arena arena;
    rk_arena_init(&arena);
    rk_reader_init(&reader,
                   rk_arena_copy(&arena, bench_query(bench, &request)->value.bytes));
    assert_int_equal(rk_message_decode(&message, &reader, &arena), RK_OK);
    struct rk_slice found = RK_SLICE_EMPTY;
    for (uint32_t i = 0; i < message.headers.count; i++)
        if (rk_slice_is_equal(message.headers.items[i].name, RK_HEADER_ORIGIN))
            found = message.headers.items[i].value;
    assert_true(is_text(found, origin));
    request = (struct rk_request){.op = RK_OP_DELIVER,
                                  .topic = text_slice(to),
                                  .messages = &message,
                                  .message_count = 1};
    assert_int_equal(bench_call(bench, &request)->count, 1);
    rk_arena_fini(&arena);
}

static void wear_out(struct bench *bench, const char *topic)
{
    assert_int_equal(consume(bench, topic, 1, 0)->message_count, 1);
    assert_int_equal(consume(bench, topic, 1, 0)->message_count, 1);
    bench_pass(bench, 0);
    assert_int_equal(consume(bench, topic, 1, 0)->message_count, 0);
}

static void test_a_dead_letter_keeps_its_origin_until_a_redrive(void **state)
{
    struct bench *bench = *state;
    id_text id;
    char origin[160];
    set_dead_topic(bench, "t", "u");
    set_dead_topic(bench, "u", "v");
    unsigned long long at = bench->now;
    q_keep(id, q_publish(bench, "t", "0", (struct rk_message_in){0})->id);
    bench_pass(bench, 50);
    wear_out(bench, "t");
    (void)snprintf(origin, sizeof(origin), "2 %s %llu %llu", id, at, at + 50);
    relay(bench, "t", "u", origin);
    bench_pass(bench, 50);
    wear_out(bench, "u");
    origin[0] = '4';
    relay(bench, "u", "v", origin);
    assert_int_equal(q_json(bench, RK_OP_QUEUE_REDRIVE, "{'topic':'v'}")->count, 1);
    relay(bench, "v", "u", "");
}

static void test_dead_jobs_do_not_displace_the_results_of_other_topics(void **state)
{
    static const uint8_t large[2 << 20];
    struct bench *bench = *state;
    if (bench_twin() != NULL) return; /* Redis has a limit for each topic */
    struct rk_request more = {
        .value = {rk_slice_of(large, sizeof(large)), RK_ENCODING_RAW}};
    RK_SET(&more, VALUE);
    set_dead_topic(bench, "t", "u");
    (void)q_json(bench, RK_OP_QUEUE_CONFIGURE, "{'topic':'t','keep_ms':1}");
    (void)q_json(bench, RK_OP_QUEUE_CONFIGURE, "{'topic':'v','keep_ms':60000}");
    for (int i = 0; i < 32; i++) {
        q_put(bench, "0");
        q_take(bench, "t", "0", ids[0]);
        assert_int_equal(q_by_id(bench, RK_OP_QUEUE_PROGRESS, ids[0], more)->status, RK_OK);
        (void)q_json(bench, RK_OP_QUEUE_NACK, "{'id':'%s','dead':true}", ids[0]);
    }
    bench_pass(bench, 50);
    for (int i = 0; i < 10; i++) {
        (void)q_publish(bench, "v", "0", (struct rk_message_in){0});
        q_take(bench, "v", "0", ids[i]);
        assert_int_equal(q_by_id(bench, RK_OP_QUEUE_ACK, ids[i], more)->status, RK_OK);
    }
    struct rk_request first = {.op = RK_OP_QUEUE_JOB, .id = text_slice(ids[0])};
    RK_SET(&first, ID);
    assert_int_equal(bench_query(bench, &first)->status, RK_OK);
}

static void test_a_large_header_reaches_the_dead_topic(void **state)
{
    static char value[1400000]; /* 1 MiB in base64 */
    struct bench *bench = *state;
    memset(value, 'x', sizeof(value));
    struct rk_header header = {text_slice("h"), rk_slice_of(value, sizeof(value))};
    id_text id;
    set_dead_topic(bench, "t", "u");
    (void)q_publish(bench, "t", "0", (struct rk_message_in){.headers = {&header, 1}});
    restore(bench);
    q_take(bench, "t", "0", id);
    (void)q_json(bench, RK_OP_QUEUE_NACK, "{'id':'%s','dead':true}", id);
    restore(bench);
    relay(bench, "t", "u", "");
    const struct rk_delivery_out *line = q_consume(bench, "u", 1)->messages;
    assert_true(rk_slice_is_equal(line->headers.items[0].value, header.value));
}

static void test_only_adapters_get_the_wide_limits(void **state)
{
    (void)state;
    static char value[RK_HEADER_VALUE_MAX + 1];
    memset(value, 'x', sizeof(value));
    struct rk_header header = {text_slice("h"), rk_slice_of(value, sizeof(value))};
    struct rk_message_in in = {.data = {text_slice("0"), RK_ENCODING_JSON},
                               .headers = {&header, 1}};
    struct rk_request requests[] = {q_consume_request("t", 1),
                                    {.op = RK_OP_QUEUE_PUBLISH,
                                     .topic = text_slice("t"),
                                     .messages = &in,
                                     .message_count = 1}};
    RK_SET(&requests[0], VISIBILITY_MS);
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(rk_request_check(&requests[i], NULL), RK_ERANGE);
        requests[i].has_wide_limits = true;
        assert_int_equal(rk_request_check(&requests[i], NULL), RK_OK);
    }
    assert_int_equal(rk_request_version(&requests[0]), 9);
}

static void test_a_new_job_is_edited_from_version_23(void **state)
{
    struct bench *bench = *state;
    id_text id;
    bench_raise(bench, RK_SAFEGUARDS_VERSION - 1);
    q_keep(id, q_json(bench, RK_OP_QUEUE_PUBLISH, "{'topic':'t','data':1}")->id);
    /* The scripts of the Redis engine have no older behavior. */
    for (uint64_t is_raised = bench_twin() != NULL; is_raised <= 1; is_raised++) {
        if (is_raised) bench_raise(bench, RK_SAFEGUARDS_VERSION);
        const struct rk_reply *reply =
            q_json(bench, RK_OP_QUEUE_REDRIVE, "{'topic':'t','ids':['%s'],'data':2}", id);
        assert_int_equal(reply->count, is_raised);
    }
    q_take(bench, "t", "2", NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        QUEUE_TEST(test_a_new_job_is_edited_from_version_23),
        NEWEST_TEST(test_a_batch_takes_groups_one_after_another),
        NEWEST_TEST(test_a_batch_stops_at_a_message_in_flight),
        NEWEST_TEST(test_a_returning_group_waits_behind_the_others),
        NEWEST_TEST(test_delivery_limits_rule_out_batches),
        NEWEST_TEST(test_details_are_reported_only_on_request),
        NEWEST_TEST(test_if_in_flight_rejects_an_expired_delivery),
        NEWEST_TEST(test_a_dead_letter_keeps_its_origin_until_a_redrive),
        NEWEST_TEST(test_dead_jobs_do_not_displace_the_results_of_other_topics),
        NEWEST_TEST(test_a_large_header_reaches_the_dead_topic),
        cmocka_unit_test(test_only_adapters_get_the_wide_limits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
