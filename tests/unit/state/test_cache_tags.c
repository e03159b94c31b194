/* Tags whose entries are too many to go at once. test_cache_model.c covers the others. */
#include "cache_bench.h"

#include "state/caches/caches.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

static struct rk_request tagged_put(const char *key, struct rk_slice *tag)
{
    struct rk_request request = c_put_request(key, "1");
    request.ttl_ms = 60000;
    request.tags = (struct rk_strings){tag, 1};
    return request;
}

static void fill(struct bench *bench, const char *tag, int count)
{
    struct rk_slice name = text_slice(tag);
    bench_raise(bench, RK_CONTROLS_VERSION);
    for (int i = 0; i < count; i++) {
        char key[24];
        snprintf(key, sizeof(key), "%s%d", tag, i);
        struct rk_request request = tagged_put(key, &name);
        assert_int_equal(bench_call(bench, &request)->status, RK_OK);
    }
}

static void invalidate(struct bench *bench, const char *tag)
{
    struct rk_slice name = text_slice(tag);
    struct rk_request request = {.op = RK_OP_CACHE_INVALIDATE, .tags = {&name, 1}};
    assert_true(bench_call(bench, &request)->ok);
}

static void test_every_operation_misses_entries_that_await_removal(void **state)
{
    struct bench *bench = *state;
    fill(bench, "a", 600);
    fill(bench, "b", 1);
    invalidate(bench, "a");
    assert_true(c_stats(bench).entries > 500);
    bench_restore(bench);
    c_expect(bench, "a599", NULL);
    assert_false(c_delete_key(bench, "a598").deleted);

    struct rk_request request = c_key_request(RK_OP_CACHE_TOUCH, "a597");
    request.ttl_ms = 1000;
    assert_false(bench_call(bench, &request)->touched);
    request = c_key_request(RK_OP_CACHE_ADD, "a596");
    request.delta = 5;
    assert_int_equal(bench_call(bench, &request)->number_value, 5);
    struct rk_slice tag = text_slice("a");
    request = tagged_put("a595", &tag);
    request.if_absent = true;
    assert_int_equal(bench_call(bench, &request)->status, RK_OK);

    bench_restore(bench);
    bench_pass(bench, 1);
    assert_int_equal(c_stats(bench).entries, 3);
    c_expect(bench, "a595", "1");
    c_expect(bench, "a596", "5");
    c_expect(bench, "b0", "1");
}

static void test_the_work_does_not_depend_on_the_entries(void **state)
{
    struct bench *bench = *state;
    fill(bench, "a", 100);
    fill(bench, "b", 3000);
    invalidate(bench, "a");
    uint64_t work = bench->machine->work;
    invalidate(bench, "b");
    assert_int_equal(bench->machine->work, work);
}

static void test_a_purge_takes_the_tags_along(void **state)
{
    struct bench *bench = *state;
    fill(bench, "a", RK_PURGE_SLICE);
    fill(bench, "b", 100);
    invalidate(bench, "b");
    struct rk_request request = {.op = RK_OP_CACHE_INVALIDATE};
    assert_true(bench_call(bench, &request)->ok);
    assert_int_equal(c_stats(bench).bytes, 0);
    fill(bench, "a", 1);
    bench_restore(bench);
    bench_pass(bench, 1);
    c_expect(bench, "a0", "1");
    invalidate(bench, "a");
    assert_int_equal(c_stats(bench).bytes, 0);
    assert_int_equal(bench->machine->kind_bytes[RK_OBJECT_TAG], 0);
}

static void test_a_full_table_voids_only_older_tokens(void **state)
{
    (void)state;
    struct rk_tag_floors floors = {0};
    const struct rk_slice first = text_slice("1"), other = text_slice("other");
    for (uint64_t index = 1; index <= 2 * RK_TAG_FLOORS_MAX; index++)
        assert_int_equal(rk_tag_floors_raise(&floors, first, index), RK_OK);
    assert_false(rk_tag_floors_void(&floors, other, 0));
    rk_tag_floors_fini(&floors);
    for (uint64_t index = 1; index <= RK_TAG_FLOORS_MAX + 10; index++) {
        char tag[24];
        snprintf(tag, sizeof(tag), "%d", (int)index);
        assert_int_equal(rk_tag_floors_raise(&floors, text_slice(tag), index), RK_OK);
    }
    assert_int_equal(floors.count, RK_TAG_FLOORS_MAX);
    assert_true(rk_tag_floors_void(&floors, first, 0));
    assert_true(rk_tag_floors_void(&floors, text_slice("12"), 11));
    assert_false(rk_tag_floors_void(&floors, other, 11));
    rk_tag_floors_fini(&floors);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CACHE_TEST(test_every_operation_misses_entries_that_await_removal),
        CACHE_TEST(test_the_work_does_not_depend_on_the_entries),
        CACHE_TEST(test_a_purge_takes_the_tags_along),
        cmocka_unit_test(test_a_full_table_voids_only_older_tokens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
