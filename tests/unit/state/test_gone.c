/* Topics and caches that go: by themselves when they are used up, or by a call. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "cache_bench.h"
#include "queue_bench.h"
#include "state/caches/caches.h"
#include "state/queues/queues.h"

#include <stdio.h>

enum { IDLE_MS = RK_NAMES_IDLE_MS };

static int setup(void **state)
{
    int failed = queue_setup(state);
    bench_raise(*state, 2);
    return failed;
}

#define GONE_TEST(name) cmocka_unit_test_setup_teardown(name, setup, queue_teardown)

static bool has_topic(struct bench *bench, const char *name)
{
    return rk_topic_find(bench->machine, text_slice(name)) != NULL;
}

static struct rk_topic_stats totals(struct bench *bench)
{
    struct rk_request request = {.op = RK_OP_QUEUE_STATS};
    return *bench_query(bench, &request)->topic_stats;
}

static void test_a_used_up_topic_goes_and_counts_on(void **state)
{
    struct bench *bench = *state;
    id_text id, late;
    q_put(bench, "1");
    q_take(bench, "t", "1", id);
    bench_pass(bench, 40000); /* handed out anew */
    q_take(bench, "t", "1", late);
    assert_int_equal(q_ack(bench, late), RK_OK);
    struct rk_topic_stats before = totals(bench);
    bench_pass(bench, IDLE_MS - 60000);
    assert_true(has_topic(bench, "t"));
    bench_restore(bench);
    bench_pass(bench, 2 * IDLE_MS);
    assert_false(has_topic(bench, "t"));
    struct rk_topic_stats after = totals(bench);
    assert_int_equal(after.published, 1);
    assert_memory_equal(&after, &before, sizeof(after));
    assert_int_equal(q_ack(bench, id), RK_EGONE);
    assert_int_equal(q_ack(bench, late), RK_EGONE);
    q_put(bench, "2"); /* and comes again */
    q_take(bench, "t", "2", NULL);
    assert_int_equal(totals(bench).published, 2);
}

static void test_what_somebody_counts_on_stays(void **state)
{
    struct bench *bench = *state;
    id_text id;
    struct rk_request configure = q_configure_request("configured");
    configure.visibility_ms = 1000;
    RK_SET(&configure, VISIBILITY_MS);
    assert_int_equal(bench_call(bench, &configure)->status, RK_OK);
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_PAUSE, "paused"), RK_OK);
    (void)q_publish(bench, "full", "1", (struct rk_message_in){0});
    q_put(bench, "poison");
    q_take(bench, "t", "poison", id);
    struct rk_request dead = {.dead = true};
    RK_SET(&dead, DEAD);
    assert_int_equal(q_by_id(bench, RK_OP_QUEUE_NACK, id, dead)->status, RK_OK);
    bench_pass(bench, 5 * IDLE_MS);
    assert_true(has_topic(bench, "configured"));
    assert_true(has_topic(bench, "paused"));
    assert_true(has_topic(bench, "full"));
    assert_true(has_topic(bench, "t")); /* by whose name its dead letters are asked for */
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_RESUME, "paused"), RK_OK);
    struct rk_request purge = {
        .op = RK_OP_QUEUE_PURGE, .topic = text_slice("t"), .dead = true};
    RK_SET(&purge, DEAD);
    assert_int_equal(bench_call(bench, &purge)->count, 1);
    bench_pass(bench, 4 * IDLE_MS);
    assert_false(has_topic(bench, "paused"));
    assert_false(has_topic(bench, "t/dead"));
    assert_false(has_topic(bench, "t"));
    assert_int_equal(bench->machine->queues->topics.count, 2);
}

static void test_any_topic_can_be_deleted(void **state)
{
    struct bench *bench = *state;
    id_text id;
    struct rk_request configure = q_configure_request("t");
    configure.messages_max = 10000;
    RK_SET(&configure, MESSAGES_MAX);
    assert_int_equal(bench_call(bench, &configure)->status, RK_OK);
    for (int i = 0; i < RK_PURGE_SLICE + 10; i++)
        q_put(bench, "1");
    q_take(bench, "t", "1", id);
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_DROP, "t"), RK_OK);
    assert_int_equal(bench->reply.count, RK_PURGE_SLICE + 10);
    assert_int_equal(q_ack(bench, id), RK_EGONE);
    assert_int_equal(q_ready(bench, "t"), 0);
    bench_restore(bench);
    bench_pass(bench, 1); /* the memory of the last ten */
    assert_false(has_topic(bench, "t"));
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_DROP, "t"), RK_OK);
    assert_int_equal(bench->reply.count, 0);
    q_put(bench, "2");
    assert_int_equal(q_info(bench, "t")->settings.messages_max, 0);
    assert_int_equal(q_info(bench, "t")->published, 1);
    assert_int_equal(totals(bench).published, RK_PURGE_SLICE + 11);
}

/* Publish ids in their windows may outlive the topic. */
static void test_windows_of_a_deleted_topic(void **state)
{
    struct bench *bench = *state;
    struct rk_message_in once = {.publish_id = text_slice("p1")};
    id_text first;
    q_keep(first, q_publish(bench, "t", "1", once)->id);
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_DROP, "t"), RK_OK);
    bench_restore(bench);
    assert_false(is_text(q_publish(bench, "t", "1", once)->id, first));
    bench_pass(bench, 3 * IDLE_MS);
    q_take(bench, "t", "1", NULL);
}

static void test_more_topics_than_there_were_to_be(void **state)
{
    struct bench *bench = *state;
    char name[32];
    for (int i = 0; i < RK_TOPICS_MAX + 10; i++) {
        (void)snprintf(name, sizeof(name), "reply-%d", i);
        if (q_publish(bench, name, "1", (struct rk_message_in){0})->status != RK_OK)
            fail_msg("%s: %s", name, bench->reply.text);
        assert_int_equal(q_simple(bench, RK_OP_QUEUE_PURGE, name), RK_OK);
    }
    bench_pass(bench, 3 * IDLE_MS);
    assert_int_equal(bench->machine->queues->topics.count, 0);
    assert_int_equal(totals(bench).published, RK_TOPICS_MAX + 10);
}

/* What machine version 1 left behind, with newer ones between, and a snapshot in the midst.
 */
static void test_names_of_version_1_go_over(void **state)
{
    struct bench *bench = *state;
    char name[32];
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(name, sizeof(name), "%03d-old", i);
        (void)q_publish(bench, name, "1", (struct rk_message_in){0});
        if (i != 500) (void)q_simple(bench, RK_OP_QUEUE_PURGE, name);
        struct rk_request put = c_put_request("k", "1");
        put.cache = text_slice(name);
        put.ttl_ms = 10;
        RK_SET(&put, CACHE);
        RK_SET(&put, TTL_MS);
        if (i % 10 == 0) assert_int_equal(bench_call(bench, &put)->status, RK_OK);
    }
    bench_pass(bench, 1000);
    bench_raise(bench, 2);
    for (int i = 0; i < 200; i++) {
        (void)snprintf(name, sizeof(name), "300-new%d", i);
        (void)q_publish(bench, name, "1", (struct rk_message_in){0});
        (void)q_simple(bench, RK_OP_QUEUE_PURGE, name);
    }
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_DROP, "000-old"), RK_OK); /* the first */
    bench_restore(bench);
    bench_pass(bench, 100);
    bench_restore(bench);
    bench_pass(bench, 4 * IDLE_MS);
    assert_int_equal(bench->machine->queues->topics.count, 1);
    assert_true(has_topic(bench, "500-old"));
    assert_int_equal(bench->machine->caches->by_name.count, 0);
}

static struct rk_request get_with(const char *cache, uint64_t fill_ms)
{
    struct rk_request request = c_key_request(RK_OP_CACHE_GET, "k");
    request.cache = text_slice(cache);
    request.fill_ms = fill_ms;
    RK_SET(&request, CACHE);
    RK_SET(&request, FILL_MS);
    return request;
}

/* Who computed a value before the cache went, and its invalidations with it, is too late.
 */
static void test_a_cache_that_went_takes_no_old_value(void **state)
{
    struct bench *bench = *state;
    id_text token;
    struct rk_request put = c_put_request("k", "1");
    put.cache = text_slice("c");
    RK_SET(&put, CACHE);
    assert_int_equal(bench_call(bench, &put)->status, RK_OK);
    struct rk_request request = get_with("c", 1000);
    request.key = text_slice("other");
    q_keep(token, bench_query(bench, &request)->fill_token);
    assert_true(token[0] != '\0');
    struct rk_request drop = {.op = RK_OP_CACHE_DROP, .cache = text_slice("c")};
    RK_SET(&drop, CACHE);
    assert_int_equal(bench_call(bench, &drop)->count, 1);
    assert_int_equal(bench->machine->caches->by_name.count, 0);
    assert_int_equal(bench_call(bench, &drop)->count, 0);
    bench_restore(bench);
    put.key = text_slice("other");
    put.fill_token = text_slice(token);
    RK_SET(&put, FILL_TOKEN);
    assert_int_equal(bench_call(bench, &put)->status, RK_EVOID);
    bench_pass(bench, 3 * IDLE_MS);
    assert_int_equal(bench->machine->caches->by_name.count, 0);
    for (int i = 0; i < RK_CACHES_MAX + 10; i++) {
        char name[32];
        (void)snprintf(name, sizeof(name), "cache-%d", i);
        put = c_put_request("k", "1");
        put.cache = text_slice(name);
        put.ttl_ms = 10;
        RK_SET(&put, CACHE);
        RK_SET(&put, TTL_MS);
        assert_int_equal(bench_call(bench, &put)->status, RK_OK);
    }
    bench_pass(bench, 3 * IDLE_MS);
    assert_int_equal(bench->machine->caches->by_name.count, 0);
    assert_int_equal(c_stats(bench).expired, RK_CACHES_MAX + 10);
}

static uint32_t entries_of(struct bench *bench)
{
    return (uint32_t)c_stats(bench).entries;
}

/* What is put while the memory of a million old entries is given back is none of them. */
static void test_a_vast_cache_is_empty_at_once(void **state)
{
    enum { COUNT = 2 * RK_PURGE_SLICE + 10 };
    struct bench *bench = *state;
    bench_raise(bench, 3);
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < COUNT; i++) {
            char key[32];
            (void)snprintf(key, sizeof(key), "k%d", i);
            struct rk_request put = c_put_request(key, "1");
            put.ttl_ms = i % 3 == 0 ? 60000 : 0;
            if (i % 3 == 0) RK_SET(&put, TTL_MS);
            assert_int_equal(bench_call(bench, &put)->status, RK_OK);
        }
        uint64_t objects = rk_machine_object_count(bench->machine);
        struct rk_request clear = {.op = round == 0 ? RK_OP_CACHE_INVALIDATE
                                                    : RK_OP_CACHE_DROP,
                                   .cache = text_slice("default")};
        RK_SET(&clear, CACHE);
        assert_int_equal(bench_call(bench, &clear)->count, COUNT);
        assert_int_equal(entries_of(bench), 0);
        assert_int_equal(rk_machine_object_count(bench->machine), objects);
        struct rk_request get = c_key_request(RK_OP_CACHE_GET, "k1");
        assert_false(bench_query(bench, &get)->found);
        struct rk_request put = c_put_request("k1", "2");
        assert_int_equal(bench_call(bench, &put)->status, RK_OK);
        bench_restore(bench);
        bench_pass(bench, 1);
        assert_in_range(rk_machine_object_count(bench->machine), 1,
                        objects - RK_PURGE_SLICE);
        bench_restore(bench);
        bench_pass(bench, 10);
        assert_int_equal(entries_of(bench), 1);
        assert_in_range(rk_machine_object_count(bench->machine), 1, 10);
        assert_true(bench_query(bench, &get)->found);
    }
    /* Nobody uses it: it goes with the last of them. */
    for (int i = 0; i < COUNT; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "k%d", i);
        struct rk_request put = c_put_request(key, "1");
        assert_int_equal(bench_call(bench, &put)->status, RK_OK);
    }
    struct rk_request drop = {.op = RK_OP_CACHE_DROP, .cache = text_slice("default")};
    RK_SET(&drop, CACHE);
    assert_int_equal(bench_call(bench, &drop)->count, COUNT);
    bench_pass(bench, 10);
    assert_int_equal(bench->machine->caches->by_name.count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        GONE_TEST(test_a_used_up_topic_goes_and_counts_on),
        GONE_TEST(test_what_somebody_counts_on_stays),
        GONE_TEST(test_any_topic_can_be_deleted),
        GONE_TEST(test_windows_of_a_deleted_topic),
        GONE_TEST(test_more_topics_than_there_were_to_be),
        QUEUE_TEST(test_names_of_version_1_go_over),
        GONE_TEST(test_a_cache_that_went_takes_no_old_value),
        GONE_TEST(test_a_vast_cache_is_empty_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
