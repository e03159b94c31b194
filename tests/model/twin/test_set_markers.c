/* The markers of evicted job sets, on both engines. twin.c compares each response. */
#include "../../unit/state/queue_bench.h"
#include "twin.h"

#include "state/contents.h"
#include "state/kernel/object.h"
#include "state/resources.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum {
    SETS = 400,
    EVICTED = SETS - 32, /* the newest spare and shrunk sets stay */
    HOUR_MS = 3600000,
};

static const struct rk_reply *open_set(struct bench *bench, int number, int keep_ms)
{
    return q_json(bench, RK_OP_JOBSET_OPEN, "{'topic':'t','name':'%04d','keep_ms':%d}",
                  number, keep_ms);
}

static void reclaim(struct bench *bench, bool retain)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_SETS_RECLAIM);
    request.topic = text_slice("t");
    request.number = 1 << 30;
    request.retain = retain;
    RK_SET(&request, TOPIC);
    RK_SET(&request, NUMBER);
    assert_int_equal(bench_call(bench, &request)->status, RK_OK);
}

/* Evicted sets with even numbers are kept for an hour, and those with odd ones for two. */
static void evict_sets(struct bench *bench)
{
    for (int i = 0; i < SETS; i++) {
        assert_true(
            open_set(bench, i, i < EVICTED ? (1 + i % 2) * HOUR_MS : 1000)->created);
        assert_int_equal(
            q_json(bench, RK_OP_JOBSET_SEAL, "{'topic':'t','name':'%04d'}", i)->status,
            RK_OK);
    }
    reclaim(bench, true);
    reclaim(bench, false);
    assert_int_equal(rk_machine_marker_count(bench->machine), EVICTED);
}

static void pass(struct bench *bench, uint64_t ms)
{
    bench_pass(bench, ms);
    twin_sweep(bench);
}

static int64_t redis_markers(void)
{
    return twin_eval(
        "local n = 0 "
        "for _, page in ipairs(redis.call('ZRANGE', 'q:{t}:sets:markers', 0, -1)) "
        "do n = n + math.floor(#page / 16) end return n");
}

static void test_a_name_is_reserved_until_its_keep_ends(void **state)
{
    struct bench *bench = *state;
    evict_sets(bench);
    bench_restore(bench);
    for (int i = 0; i < 5; i++) /* the topic is idle, and has nothing but markers */
        pass(bench, RK_NAMES_IDLE_MS);
    pass(bench, HOUR_MS - 5 * RK_NAMES_IDLE_MS - 1);
    for (int i = 0; i < EVICTED; i++)
        assert_int_equal(open_set(bench, i, 1000)->status, RK_EGONE);

    pass(bench, 1);
    assert_int_equal(rk_machine_marker_count(bench->machine), EVICTED / 2);
    assert_int_equal(redis_markers(), EVICTED / 2);
    bench_restore(bench);
    for (int i = 0; i < EVICTED; i++)
        assert_int_equal(open_set(bench, i, 1000)->status, i % 2 != 0 ? RK_EGONE : RK_OK);
    bench_check_replay(bench);
}

static void test_expired_markers_leave_nothing_behind(void **state)
{
    struct bench *bench = *state;
    evict_sets(bench);
    for (int i = 0; i < 18; i++)
        pass(bench, RK_NAMES_IDLE_MS);
    assert_int_equal(rk_machine_marker_bytes(bench->machine), 0);
    assert_int_equal(bench->machine->kind_bytes[RK_OBJECT_TOPIC], 0);
    assert_int_equal(twin_eval("return #redis.call('KEYS', 'q:{t}:sets*') + "
                               "redis.call('HEXISTS', 'q:{t}:info', 'order')"),
                     0);
}

static void test_a_drop_frees_the_names(void **state)
{
    struct bench *bench = *state;
    evict_sets(bench);
    assert_int_equal(q_simple(bench, RK_OP_QUEUE_DROP, "t"), RK_OK);
    assert_int_equal(rk_machine_marker_bytes(bench->machine), 0);
    assert_int_equal(redis_markers(), 0);
    evict_sets(bench);
    assert_int_equal(redis_markers(), EVICTED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        NEWEST_TEST(test_a_name_is_reserved_until_its_keep_ends),
        NEWEST_TEST(test_expired_markers_leave_nothing_behind),
        NEWEST_TEST(test_a_drop_frees_the_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
