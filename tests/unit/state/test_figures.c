/* What a machine says of its topics, locks and caches without looking at all of them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/random.h"
#include "cache_bench.h"
#include "queue_bench.h"
#include "state/figures.h"
#include "state/queues/queues.h"

#include <stdio.h>

enum { MANY = 1500 }; /* more than may be left out of the totals */

static struct rk_topic_stats sum_of_all(const struct bench *bench, uint64_t *count)
{
    struct rk_topic_stats sum = {0};
    struct rk_map_cursor cursor;
    *count = 0;
    rk_map_each (node, &bench->machine->queues->topics, &cursor) {
        const struct rk_topic *topic = RK_CONTAINER_CONST(node, struct rk_topic, node);
        sum.ready += topic->is_dead ? 0 : topic->state_counts[RK_MESSAGE_READY];
        sum.dead += topic->is_dead ? topic->message_count : 0;
        sum.delayed += topic->state_counts[RK_MESSAGE_DELAYED];
        sum.in_flight += topic->state_counts[RK_MESSAGE_IN_FLIGHT];
        sum.bytes += topic->bytes;
        sum.published += topic->is_dead ? 0 : topic->published;
        sum.delivered += topic->delivered;
        sum.acked += topic->acked;
        sum.failed += topic->failed;
        sum.expired += topic->expired;
        *count += !topic->is_dead;
    }
    const struct rk_gone *gone = &bench->machine->gone;
    sum.published += gone->published;
    sum.delivered += gone->delivered;
    sum.acked += gone->acked;
    sum.failed += gone->failed;
    sum.expired += gone->expired;
    return sum;
}

static void check_totals(struct bench *bench)
{
    uint64_t count, expected_count;
    struct rk_topic_stats totals, expected = sum_of_all(bench, &expected_count);
    rk_machine_topic_totals(bench->machine, &totals, &count);
    assert_int_equal(count, expected_count);
    assert_memory_equal(&totals, &expected, sizeof(totals));
}

static void step(struct bench *bench, struct rk_random *random, id_text held[64])
{
    char name[16];
    uint64_t at = rk_random_next(random) % 64;
    (void)snprintf(name, sizeof(name), "t%u", (unsigned)(rk_random_next(random) % MANY));
    switch (rk_random_next(random) % 12) {
    case 0: (void)q_nack_after(bench, held[at], 0); return;
    case 1:
    case 2: (void)q_ack(bench, held[at]); return;
    case 3: bench_pass(bench, rk_random_next(random) % 20000); return;
    case 4: (void)q_simple(bench, RK_OP_QUEUE_PURGE, name); return;
    case 5: (void)q_simple(bench, RK_OP_QUEUE_DROP, name); return;
    case 6:
    case 7: {
        const struct rk_reply *reply = q_consume(bench, name, 0);
        if (reply->message_count != 0) q_keep(held[at], reply->messages[0].id);
        return;
    }
    default: {
        struct rk_message_in in = {.delay_ms = rk_random_next(random) % 2 * 5000};
        assert_int_equal(q_publish(bench, name, "1", in)->status, RK_OK);
    }
    }
}

static void test_totals_are_the_sum(void **state)
{
    struct bench *bench = *state;
    struct rk_random random;
    static id_text held[64];
    memset(held, 0, sizeof(held));
    bench_raise(bench, RK_MACHINE_VERSION);
    rk_random_init(&random, 7);
    for (int i = 0; i < 30000; i++) {
        step(bench, &random, held);
        if (i % 1000 == 0) check_totals(bench);
        if (i % 10000 == 5000) bench_restore(bench);
    }
    check_totals(bench);
}

static void put_many(struct bench *bench, const char *topic, int count)
{
    for (int i = 0; i < count; i++)
        assert_int_equal(q_publish(bench, topic, "1", (struct rk_message_in){0})->status,
                         RK_OK);
}

static uint32_t largest(struct bench *bench, uint32_t max, struct rk_topic_line *out)
{
    return rk_machine_largest_topics(bench->machine, bench->now, max, out);
}

static void test_the_largest_come_first(void **state)
{
    struct bench *bench = *state;
    struct rk_topic_line found[8];
    struct rk_request dead = {.dead = true};
    id_text id;
    for (int i = 0; i < 300; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "idle%d", i);
        put_many(bench, name, 1);
    }
    put_many(bench, "much", 200);
    put_many(bench, "more", 1000);
    put_many(bench, "broken", 1);
    RK_SET(&dead, DEAD);
    q_take(bench, "broken", "1", id);
    assert_int_equal(q_by_id(bench, RK_OP_QUEUE_NACK, id, dead)->status, RK_OK);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(largest(bench, 3, found), 3);
        assert_true(is_text(found[0].name, "more"));
        assert_true(is_text(found[1].name, "much"));
        assert_true(is_text(found[2].name, "broken"));
        assert_int_equal(found[0].stats.ready, 1000);
        assert_int_equal(found[2].stats.dead, 1);
        bench_restore(bench);
    }
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_PURGE, "more"), RK_OK);
    assert_int_equal(largest(bench, 8, found), 8);
    assert_true(is_text(found[0].name, "much"));
    assert_true(is_text(found[2].name, "more")); /* most went through it */
    for (int i = 0; i < 8; i++)
        for (int k = 0; k < i; k++)
            assert_false(rk_slice_is_equal(found[i].name, found[k].name));
}

static void test_the_oldest_counts_from_when_it_was_ready(void **state)
{
    struct bench *bench = *state;
    struct rk_topic_line found;
    id_text id;
    assert_int_equal(
        q_publish(bench, "t", "1", (struct rk_message_in){.delay_ms = 50000})->status,
        RK_OK);
    bench_pass(bench, 49999);
    assert_int_equal(largest(bench, 1, &found), 1);
    assert_int_equal(found.oldest_ms, 0);
    bench_pass(bench, 3001);
    put_many(bench, "t", 5);
    assert_int_equal(largest(bench, 1, &found), 1);
    assert_int_equal(found.oldest_ms, 3000);
    q_take(bench, "t", "1", id);
    assert_int_equal(largest(bench, 1, &found), 1);
    assert_int_equal(found.oldest_ms, 0);
    bench_pass(bench, 1000);
    assert_int_equal(q_nack_after(bench, id, 0), RK_OK);
    bench_pass(bench, 500);
    assert_int_equal(largest(bench, 1, &found), 1);
    assert_int_equal(found.oldest_ms, 1500); /* of those that were not taken */
}

static void test_pages_are_by_name(void **state)
{
    struct bench *bench = *state;
    struct rk_topic_line found[4];
    put_many(bench, "b1", 1);
    put_many(bench, "a", 1);
    put_many(bench, "b2", 2);
    uint32_t count = rk_machine_topics_page(bench->machine, bench->now, text_slice("b"),
                                            RK_SLICE_EMPTY, 4, found);
    assert_int_equal(count, 2);
    assert_true(is_text(found[1].name, "b2"));
    assert_int_equal(found[1].stats.ready, 2);
    count = rk_machine_topics_page(bench->machine, bench->now, RK_SLICE_EMPTY,
                                   text_slice("a"), 1, found);
    assert_int_equal(count, 1);
    assert_true(is_text(found[0].name, "b1"));
}

static void test_caches_by_bytes(void **state)
{
    struct bench *bench = *state;
    struct rk_cache_line found[4], one;
    struct rk_request small = c_put_request("k", "1");
    small.cache = text_slice("small");
    RK_SET(&small, CACHE);
    assert_int_equal(bench_call(bench, &small)->status, RK_OK);
    for (int i = 0; i < 100; i++) {
        char key[16];
        (void)snprintf(key, sizeof(key), "k%d", i);
        (void)c_put(bench, key, "1");
    }
    c_expect(bench, "k1", "1");
    assert_int_equal(rk_machine_largest_caches(bench->machine, 4, found), 2);
    assert_true(is_text(found[0].name, "default"));
    assert_int_equal(found[0].stats.entries, 100);
    assert_int_equal(found[0].stats.hits, 1);
    assert_true(rk_machine_cache_figures(bench->machine, text_slice("small"), &one));
    assert_int_equal(one.stats.entries, 1);
    assert_false(rk_machine_cache_figures(bench->machine, text_slice("none"), &one));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        QUEUE_TEST(test_totals_are_the_sum),
        QUEUE_TEST(test_the_largest_come_first),
        QUEUE_TEST(test_the_oldest_counts_from_when_it_was_ready),
        QUEUE_TEST(test_pages_are_by_name),
        CACHE_TEST(test_caches_by_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
