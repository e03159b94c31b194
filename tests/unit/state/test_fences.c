/* How long fences are known, and what becomes of late writers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "cache_bench.h"
#include "state/fences/fences.h"
#include "state/queues/queues.h"

#include <stdio.h>

static enum rk_status put(struct bench *bench, const char *key, uint64_t fence)
{
    struct rk_request request = c_put_request(key, "1");
    request.fence = fence;
    request.ttl_ms = 1000;
    RK_SET(&request, FENCE);
    RK_SET(&request, TTL_MS);
    return bench_call(bench, &request)->status;
}

/* As in a group that was raised in the midst of its life. */
static void test_a_late_writer_never_gets_in(void **state)
{
    struct bench *bench = *state;
    assert_int_equal(put(bench, "old", 10), RK_OK);
    bench_pass(bench, 1000);
    bench_raise(bench, 2);
    assert_int_equal(put(bench, "a", 20), RK_OK);
    assert_int_equal(put(bench, "a", 30), RK_OK);
    assert_int_equal(put(bench, "a", 20), RK_EFENCE);
    assert_int_equal(put(bench, "b", 5), RK_OK); /* nothing is forgotten yet */
    bench_pass(bench, RK_FENCE_IDLE_MS - 1);
    assert_int_equal(put(bench, "a", 20), RK_EFENCE);
    bench_pass(bench, 1);
    assert_int_equal(put(bench, "a", 20), RK_EFENCE);
    assert_int_equal(bench->reply.fence, 30);
    assert_int_equal(put(bench, "old", 9), RK_EFENCE);
    bench_restore(bench);
    assert_int_equal(put(bench, "never seen", 20), RK_EFENCE);
    assert_int_equal(put(bench, "a", 30), RK_OK);
    assert_int_equal(put(bench, "a", 31), RK_OK);
    bench_check_replay(bench);
}

/* A leader of weeks writes a new report each day. */
static void test_who_holds_its_lock_is_never_late(void **state)
{
    struct bench *bench = *state;
    bench_raise(bench, 2);
    assert_int_equal(put(bench, "a", 30), RK_OK);
    bench_pass(bench, RK_FENCE_IDLE_MS);
    assert_int_equal(put(bench, "report", 20), RK_EFENCE);
    bench->is_held = true;
    assert_int_equal(put(bench, "report", 20), RK_OK);
    assert_int_equal(put(bench, "report", 19), RK_EFENCE); /* it is known now */
    bench_restore(bench);
    assert_int_equal(put(bench, "report 2", 20), RK_OK);
}

/* One each 5 ms: in the ten minutes for which each is kept more come than find room. */
static void test_where_room_is_short_the_oldest_go(void **state)
{
    enum { EACH_MS = 4, LEAST = RK_FENCE_LEAST_MS / EACH_MS, COUNT = LEAST + 20000 };
    struct bench *bench = *state;
    const struct rk_fences *fences = bench->machine->fences;
    char key[32];
    bench_raise(bench, 2);
    for (uint64_t i = 1; i <= COUNT; i++) {
        (void)snprintf(key, sizeof(key), "order-%llu", (unsigned long long)i);
        if (put(bench, key, i) != RK_OK) fail_msg("%s", bench->reply.text);
        bench_pass(bench, EACH_MS);
    }
    assert_int_equal(fences->by_name.count, LEAST);
    assert_true(fences->bytes > RK_FENCES_ROOM);
    assert_int_equal(put(bench, "order-1", 1), RK_EFENCE);
    assert_int_equal(put(bench, key, COUNT - 1), RK_EFENCE);
    assert_int_equal(put(bench, key, COUNT), RK_OK);
    bench_restore(bench);
    bench_pass(bench, RK_FENCE_IDLE_MS);
    assert_int_equal(bench->machine->fences->by_name.count, 0);
    assert_int_equal(put(bench, "new", COUNT - 1), RK_EFENCE);
}

static void test_where_memory_is_short_the_unused_go(void **state)
{
    struct bench *bench = *state;
    char key[32];
    bench_raise(bench, 4);
    for (uint64_t i = 1; i <= 100; i++) {
        (void)snprintf(key, sizeof(key), "order-%llu", (unsigned long long)i);
        assert_int_equal(put(bench, key, i), RK_OK);
    }
    assert_false(bench_make_room(bench, UINT64_MAX, 1 << 20));
    bench_pass(bench, RK_FENCE_LEAST_MS);
    assert_int_equal(put(bench, "new", 200), RK_OK);
    assert_true(bench_make_room(bench, UINT64_MAX, 1 << 20));
    assert_int_equal(bench->machine->fences->by_name.count, 1);
    assert_int_equal(put(bench, "order-1", 99), RK_EFENCE);
    assert_false(bench_make_room(bench, UINT64_MAX, 1 << 20));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CACHE_TEST(test_a_late_writer_never_gets_in),
        CACHE_TEST(test_who_holds_its_lock_is_never_late),
        CACHE_TEST(test_where_room_is_short_the_oldest_go),
        CACHE_TEST(test_where_memory_is_short_the_unused_go),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
