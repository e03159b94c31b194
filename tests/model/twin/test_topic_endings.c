/* Names that are no longer used leave nothing behind, on either engine. twin.c compares
 * each response. */
#include "../../unit/state/queue_bench.h"
#include "twin.h"

#include "api/contracts/outbox.h"
#include "state/kernel/object.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

enum { HOUR_MS = 3600000, DAY_MS = 24 * HOUR_MS, ROUNDS = 20 };

#define CALL(op, ...)                                                                      \
    assert_int_equal(q_json(bench, RK_OP_##op, __VA_ARGS__)->status, RK_OK)

static enum rk_status info_status(struct bench *bench, const char *topic)
{
    return q_json(bench, RK_OP_QUEUE_INFO, "{'topic':'%s'}", topic)->status;
}

static void take(struct bench *bench, const char *topic, id_text out)
{
    const struct rk_reply *reply = q_consume(bench, topic, 1);
    assert_int_equal(reply->message_count, 1);
    q_keep(out, reply->messages[0].id);
}

/* Time passes while the sweep runs. Dead letters end before their topic. */
static void idle(struct bench *bench, uint64_t ms)
{
    bench_pass(bench, ms);
    for (int i = 0; i < 6; i++) {
        twin_sweep(bench);
        bench_pass(bench, RK_NAMES_IDLE_MS);
    }
}

static void routes_set(struct bench *bench, const char *topic, uint64_t version,
                       const char *dead_topic)
{
    struct rk_request request;
    struct rk_buf bytes;
    rk_buf_init(&bytes);
    rk_routes_encode(&bytes, &(struct rk_routes){.dead_topic = text_slice(dead_topic)});
    rk_request_init(&request, RK_OP_ROUTES);
    request.topic = text_slice(topic);
    request.number = version;
    request.value = (struct rk_value){rk_buf_slice(&bytes), RK_ENCODING_RAW};
    RK_SET(&request, TOPIC);
    RK_SET(&request, NUMBER);
    RK_SET(&request, VALUE);
    assert_int_equal(bench_call(bench, &request)->status, RK_OK);
    rk_buf_fini(&bytes);
}

/* Publishes a message that has a new name of each kind. */
static void publish_named(struct bench *bench, const char *topic, int n)
{
    CALL(QUEUE_PUBLISH,
         "{'topic':'%s','data':1,'publish_id':'p%d','unique':{'key':'u%d'},'group':'g%d',"
         "'tenant':'t%d','priority':3,'fence':5,'fence_name':'f%d'}",
         topic, n, n, n, n, n);
}

static void use_names(struct bench *bench, int n)
{
    char topic[32], other[32];
    id_text id;
    snprintf(topic, sizeof(topic), "idle%d", n);
    publish_named(bench, topic, n);
    take(bench, topic, id);
    assert_int_equal(q_ack(bench, id), RK_OK);
    CALL(QUEUE_PUBLISH, "{'topic':'expiring%d','data':1,'ttl_ms':1000}", n);
    CALL(QUEUE_PURGE, "{'topic':'absent%d'}", n);

    snprintf(topic, sizeof(topic), "dropped%d", n);
    CALL(QUEUE_CONFIGURE, "{'topic':'%s','keep_ms':60000,'in_flight_max':9}", topic);
    publish_named(bench, topic, n);
    take(bench, topic, id);
    CALL(QUEUE_NACK, "{'id':'%s','dead':true}", id);
    CALL(JOBSET_OPEN, "{'topic':'%s','name':'s%d'}", topic, n);
    CALL(QUEUE_PUBLISH, "{'topic':'%s','data':1,'jobset':'s%d'}", topic, n);
    CALL(QUEUE_DROP, "{'topic':'%s'}", topic);

    snprintf(topic, sizeof(topic), "sets%d", n);
    CALL(JOBSET_OPEN, "{'topic':'%s','name':'s%d','keep_ms':1000}", topic, n);
    CALL(QUEUE_PUBLISH, "{'topic':'%s','data':1,'jobset':'s%d'}", topic, n);
    CALL(JOBSET_SEAL, "{'topic':'%s','name':'s%d'}", topic, n);
    take(bench, topic, id);
    assert_int_equal(q_ack(bench, id), RK_OK);

    snprintf(topic, sizeof(topic), "{tag%d}from", n);
    snprintf(other, sizeof(other), "{tag%d}to", n);
    CALL(QUEUE_PUBLISH, "{'topic':'%s','data':1}", topic);
    take(bench, topic, id);
    CALL(QUEUE_NACK, "{'id':'%s','dead':true}", id);
    CALL(QUEUE_REDRIVE, "{'topic':'%s','to':'%s'}", topic, other);
    CALL(QUEUE_PURGE, "{'topic':'%s'}", other);

    snprintf(topic, sizeof(topic), "routed%d", n);
    routes_set(bench, topic, 1, "letters");
    routes_set(bench, topic, 2, "");
    snprintf(topic, sizeof(topic), "unrouted%d", n);
    routes_set(bench, topic, 2, "");
}

/* Their number has a limit of its own. */
static uint64_t items_beside_idle_names(void)
{
    return twin_lasting_items() -
           (uint64_t)twin_eval("return redis.call('ZCARD', '{q:topics}:idle')");
}

static void test_new_names_leave_nothing_behind(void **state)
{
    struct bench *bench = *state;
    uint64_t objects = 0, items = 0;
    for (int n = 0; n < ROUNDS; n++) {
        use_names(bench, n);
        if (n != 0 && n != ROUNDS - 1) continue;
        idle(bench, 8 * (uint64_t)DAY_MS);
        if (n == 0) objects = rk_machine_object_count(bench->machine);
        if (n == 0) items = items_beside_idle_names();
    }
    assert_int_equal(q_json(bench, RK_OP_QUEUE_LIST, "{}")->listed_count, 0);
    assert_int_equal(rk_machine_object_count(bench->machine), objects);
    assert_int_equal(items_beside_idle_names(), items);
    /* The test's clock, rukun:meta, the topic counter and the sums. */
    assert_int_equal(items, 6);
}

static void test_a_drop_ends_the_topic_at_once(void **state)
{
    struct bench *bench = *state;
    id_text old, id;
    for (int i = 0; i < 50; i++) /* the numbers run ahead of the clock */
        q_put(bench, "1");
    q_take(bench, "t", "1", old);
    CALL(QUEUE_DROP, "{'topic':'t'}");
    assert_int_equal(info_status(bench, "t"), RK_ENOENT);
    assert_int_equal(q_json(bench, RK_OP_QUEUE_LIST, "{}")->listed_count, 0);
    assert_int_equal(q_json(bench, RK_OP_QUEUE_STATS, "{}")->topic_stats->published, 50);
    q_put(bench, "2");
    q_take(bench, "t", "2", id);
    assert_int_equal(q_ack(bench, old), RK_EGONE);
    assert_int_equal(q_ack(bench, id), RK_OK);
    assert_int_equal(q_info(bench, "t")->published, 1);
    assert_int_equal(q_json(bench, RK_OP_QUEUE_STATS, "{}")->topic_stats->published, 51);
}

static void test_a_retry_does_not_drop_the_next_topic(void **state)
{
    struct bench *bench = *state;
    struct rk_request drop = q_configure_request("t"), pause = drop;
    drop.op = RK_OP_QUEUE_DROP;
    pause.op = RK_OP_QUEUE_PAUSE;
    q_put(bench, "1");
    assert_int_equal(bench_call(bench, &drop)->count, 1);
    uint64_t seq = bench->seq;
    assert_int_equal(bench_call_as(bench, &pause, ++bench->seq, seq)->status, RK_OK);
    assert_int_equal(bench_call_as(bench, &drop, seq, seq)->count, 1);
    assert_true(q_info(bench, "t")->paused);
}

static void test_a_topic_in_use_stays(void **state)
{
    static const char *const kept[] = {"full", "configured", "paused", "t", "routed"};
    struct bench *bench = *state;
    id_text id;
    CALL(QUEUE_PUBLISH, "{'topic':'full','data':1}");
    CALL(QUEUE_CONFIGURE, "{'topic':'configured','retry_jitter_ms':5}");
    CALL(QUEUE_PAUSE, "{'topic':'paused'}");
    q_put(bench, "1");
    take(bench, "t", id);
    CALL(QUEUE_NACK, "{'id':'%s','dead':true}", id);
    routes_set(bench, "routed", 1, "letters");
    for (int i = 0; i < 6; i++) {
        CALL(QUEUE_PUBLISH, "{'topic':'busy','data':1}");
        take(bench, "busy", id);
        assert_int_equal(q_ack(bench, id), RK_OK);
        twin_sweep(bench);
        bench_pass(bench, RK_NAMES_IDLE_MS - 1);
        twin_sweep(bench);
        assert_int_equal(q_info(bench, "busy")->published, i + 1);
    }
    idle(bench, DAY_MS);
    assert_int_equal(info_status(bench, "busy"), RK_ENOENT);
    for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++)
        assert_int_equal(info_status(bench, kept[i]), RK_OK);
}

static void test_a_redriven_message_outlives_its_topic(void **state)
{
    struct bench *bench = *state;
    id_text id;
    CALL(QUEUE_PUBLISH, "{'topic':'{a}from','data':1}");
    take(bench, "{a}from", id);
    CALL(QUEUE_NACK, "{'id':'%s','dead':true}", id);
    CALL(QUEUE_REDRIVE, "{'topic':'{a}from','to':'{a}to'}");
    CALL(QUEUE_DROP, "{'topic':'{a}from'}");
    idle(bench, DAY_MS);
    take(bench, "{a}to", id);
    assert_int_equal(q_ack(bench, id), RK_OK);
    twin_sweep(bench);
    assert_int_equal(info_status(bench, "{a}from"), RK_ENOENT);
    assert_int_equal(twin_store_reply()->status, RK_ENOENT);
}

/* A node remembers the number of a topic that another node has dropped. */
static void test_a_number_serves_its_next_topic(void **state)
{
    struct bench *bench = *state;
    id_text id;
    CALL(QUEUE_PUBLISH, "{'topic':'{a}old','data':1}");
    CALL(QUEUE_DROP, "{'topic':'{a}old'}");
    bench_pass(bench, HOUR_MS);
    assert_int_equal(twin_eval("return redis.call('HSET', '{q:topics}:numbers', 'last', "
                               "2 ^ 21 - 1)"),
                     0);
    CALL(QUEUE_PUBLISH, "{'topic':'{a}new','data':1}");
    assert_int_equal(twin_eval("return redis.call('HGET', '{q:topics}', '{a}new') + 0"), 1);
    take(bench, "{a}new", id);
    twin_remember("{a}old", 1);
    CALL(QUEUE_JOB, "{'id':'%s'}", id);
    twin_remember("{a}old", 1);
    assert_int_equal(q_ack(bench, id), RK_OK);
}

static void test_a_check_restores_the_entry_of_a_live_topic(void **state)
{
    struct bench *bench = *state;
    q_put(bench, "1");
    assert_int_equal(
        twin_eval("return redis.call('DEL', '{q:topics}', '{q:topics}:names')"), 2);
    q_put(bench, "2");
    CALL(QUEUE_STATS, "{}");
    assert_int_equal(q_json(bench, RK_OP_QUEUE_LIST, "{}")->listed_count, 1);
}

static enum rk_status redis_status(struct bench *bench, enum rk_op op, const char *topic)
{
    q_json(bench, op, "{'topic':'%s'}", topic);
    return twin_store_reply()->status;
}

static void use_once(struct bench *bench, const char *topic)
{
    CALL(QUEUE_PUBLISH, "{'topic':'%s','data':1}", topic);
    CALL(QUEUE_PURGE, "{'topic':'%s'}", topic);
}

static void test_an_idle_topic_reads_as_empty_on_redis(void **state)
{
    static const enum rk_op reads[] = {
        RK_OP_QUEUE_STATS,  RK_OP_QUEUE_PEEK,   RK_OP_QUEUE_TENANTS, RK_OP_QUEUE_REDRIVE,
        RK_OP_QUEUE_RESUME, RK_OP_QUEUE_OUTBOX, RK_OP_QUEUE_INFO};
    struct bench *bench = *state;
    use_once(bench, "quiet");
    const struct rk_topic_stats empty = {.settings = q_info(bench, "quiet")->settings};
    idle(bench, DAY_MS);
    assert_int_equal(twin_eval("return redis.call('EXISTS', 'q:{quiet}:info')"), 0);
    for (size_t i = 0; i < sizeof(reads) / sizeof(reads[0]); i++) {
        assert_int_equal(redis_status(bench, reads[i], "unknown"), RK_ENOENT);
        assert_int_equal(redis_status(bench, reads[i], "quiet"), RK_OK);
    }
    assert_int_equal(twin_store_reply()->topic_stats->ready, 0);
    assert_memory_equal(&twin_store_reply()->topic_stats->settings, &empty.settings,
                        sizeof(empty.settings));
    CALL(QUEUE_DROP, "{'topic':'quiet'}");
    assert_int_equal(redis_status(bench, RK_OP_QUEUE_INFO, "quiet"), RK_ENOENT);
}

static void test_the_idle_names_that_were_asked_for_last_stay(void **state)
{
    struct bench *bench = *state;
    use_once(bench, "asked");
    idle(bench, DAY_MS);
    use_once(bench, "forgotten");
    idle(bench, DAY_MS);
    twin_eval(
        "local last = redis.call('ZSCORE', '{q:topics}:idle', 'forgotten')\n"
        "for n = 1, 9998 do redis.call('ZADD', '{q:topics}:idle', last, 'other' .. n) end\n"
        "return 0");
    assert_int_equal(redis_status(bench, RK_OP_QUEUE_INFO, "asked"), RK_OK);
    use_once(bench, "newest");
    idle(bench, DAY_MS);
    assert_int_equal(twin_eval("return redis.call('ZCARD', '{q:topics}:idle')"), 10000);
    assert_int_equal(redis_status(bench, RK_OP_QUEUE_INFO, "forgotten"), RK_ENOENT);
    assert_int_equal(redis_status(bench, RK_OP_QUEUE_INFO, "asked"), RK_OK);
    assert_int_equal(redis_status(bench, RK_OP_QUEUE_INFO, "newest"), RK_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        NEWEST_TEST(test_new_names_leave_nothing_behind),
        NEWEST_TEST(test_a_drop_ends_the_topic_at_once),
        NEWEST_TEST(test_a_retry_does_not_drop_the_next_topic),
        NEWEST_TEST(test_a_topic_in_use_stays),
        NEWEST_TEST(test_a_redriven_message_outlives_its_topic),
        NEWEST_TEST(test_a_number_serves_its_next_topic),
        NEWEST_TEST(test_a_check_restores_the_entry_of_a_live_topic),
        NEWEST_TEST(test_an_idle_topic_reads_as_empty_on_redis),
        NEWEST_TEST(test_the_idle_names_that_were_asked_for_last_stay),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
