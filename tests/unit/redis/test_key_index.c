#include "redis/caches/key_index.h"

#include "base/alloc.h"
#include "base/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define TEXT(text) rk_slice_of_string(text)

enum { KEY_COUNT = 3000, STEP_COUNT = 40000 };

/* Keys sort by their number. Some are as long as possible. */
static struct rk_slice key_of(char out[RK_KEY_INDEX_KEY_SIZE_MAX], uint32_t number)
{
    memset(out, 'x', RK_KEY_INDEX_KEY_SIZE_MAX);
    out[snprintf(out, RK_KEY_INDEX_KEY_SIZE_MAX, "%04u", number)] = ':';
    return rk_slice_of(out, number % 50 == 0 ? RK_KEY_INDEX_KEY_SIZE_MAX : 4 + number % 40);
}

static uint32_t count_keys(const struct rk_key_index *index, const char *cache)
{
    uint32_t count = 0;
    struct rk_slice key = RK_SLICE_EMPTY;
    while ((key = rk_key_index_next(index, TEXT(cache), RK_SLICE_EMPTY, key)).size != 0)
        count++;
    return count;
}

static void add_keys(struct rk_key_index *index, const char *cache, uint32_t count)
{
    char text[RK_KEY_INDEX_KEY_SIZE_MAX];
    for (uint32_t number = 0; number < count; number++)
        (void)rk_key_index_add(index, TEXT(cache), key_of(text, number), 1);
}

/* The prefix of two digits covers a hundred numbers. */
static void check_hundred(const struct rk_key_index *index, const bool *exists,
                          uint32_t hundred)
{
    char text[RK_KEY_INDEX_KEY_SIZE_MAX], prefix[12];
    struct rk_slice key = RK_SLICE_EMPTY;
    (void)snprintf(prefix, sizeof(prefix), "%02u", hundred);
    for (uint32_t number = hundred * 100; number < (hundred + 1) * 100; number++) {
        if (!exists[number]) continue;
        key = rk_key_index_next(index, TEXT(""), TEXT(prefix), key);
        assert_true(rk_slice_is_equal(key, key_of(text, number)));
    }
    assert_int_equal(rk_key_index_next(index, TEXT(""), TEXT(prefix), key).size, 0);
}

static void test_it_agrees_with_a_model(void **state)
{
    struct rk_key_index *index = rk_key_index_new(UINT64_MAX);
    struct rk_random random;
    char text[RK_KEY_INDEX_KEY_SIZE_MAX];
    bool exists[KEY_COUNT] = {false};
    (void)state;
    rk_random_init(&random, 1);
    for (uint32_t step = 0; step < STEP_COUNT; step++) {
        uint32_t number = (uint32_t)rk_random_below(&random, KEY_COUNT);
        /* It first grows, and then shrinks. */
        bool adds = rk_random_below(&random, STEP_COUNT) > step;
        if (adds)
            assert_int_equal(rk_key_index_add(index, TEXT(""), key_of(text, number), 1),
                             !exists[number]);
        else
            rk_key_index_remove(index, TEXT(""), key_of(text, number), 1);
        exists[number] = adds;
        if (step % 16 == 0) check_hundred(index, exists, number / 100);
    }
    for (uint32_t number = 0; number < KEY_COUNT; number++)
        rk_key_index_remove(index, TEXT(""), key_of(text, number), 1);
    assert_int_equal(rk_key_index_size(index), 0);
    rk_key_index_free(index);
}

static void test_a_key_that_equals_the_prefix_is_found(void **state)
{
    struct rk_key_index *index = rk_key_index_new(UINT64_MAX);
    (void)state;
    assert_true(rk_key_index_add(index, TEXT("c"), TEXT("user"), 1));
    assert_true(rk_key_index_add(index, TEXT("cc"), TEXT("users"), 1));
    struct rk_slice key = rk_key_index_next(index, TEXT("c"), TEXT("user"), RK_SLICE_EMPTY);
    assert_true(rk_slice_is_equal(key, TEXT("user")));
    assert_int_equal(rk_key_index_next(index, TEXT("c"), TEXT("user"), key).size, 0);
    rk_key_index_free(index);
}

/* A key has moved from master 1 to master 2, and the messages of master 1 arrive late. */
static void test_only_the_source_of_all_additions_removes_a_key(void **state)
{
    struct rk_key_index *index = rk_key_index_new(UINT64_MAX);
    (void)state;
    (void)rk_key_index_add(index, TEXT("c"), TEXT("moved"), 2);
    rk_key_index_remove(index, TEXT("c"), TEXT("moved"), 1);
    assert_int_equal(count_keys(index, "c"), 1);
    (void)rk_key_index_add(index, TEXT("c"), TEXT("moved"), 1);
    for (uint16_t source = RK_KEY_SOURCE_UNORDERED; source <= 2; source++)
        rk_key_index_remove(index, TEXT("c"), TEXT("moved"), source);
    assert_int_equal(count_keys(index, "c"), 1);
    rk_key_index_free(index);
}

static void test_the_largest_cache_gives_way(void **state)
{
    struct rk_key_index *index = rk_key_index_new(100000);
    (void)state;
    add_keys(index, "large", 2000);
    assert_true(rk_key_index_covers(index, TEXT("large")));
    add_keys(index, "small", 500);
    add_keys(index, "large", 10);
    assert_false(rk_key_index_covers(index, TEXT("large")));
    assert_true(rk_key_index_covers(index, TEXT("small")));
    assert_true(rk_key_index_covers(index, TEXT("empty")));
    assert_int_equal(count_keys(index, "small"), 500);
    assert_true(rk_key_index_size(index) < 30000);
    rk_key_index_free(index);
}

static void test_too_many_caches_leave_none_covered(void **state)
{
    struct rk_key_index *index = rk_key_index_new(10000);
    char name[12];
    (void)state;
    for (uint32_t number = 0; number < 1000; number++) {
        (void)snprintf(name, sizeof(name), "%u", number);
        (void)rk_key_index_add(index, TEXT(name), TEXT("key"), 1);
        assert_true(rk_key_index_size(index) <= 10000);
    }
    assert_false(rk_key_index_covers(index, TEXT("999")));
    rk_key_index_free(index);
}

static void test_a_failed_allocation_loses_no_key_silently(void **state)
{
    uint32_t abandoned_count = 0;
    (void)state;
    for (int64_t after = 0; after < 250; after++) {
        struct rk_key_index *index = rk_key_index_new(UINT64_MAX);
        rk_alloc_fail(after, false);
        add_keys(index, "c", 200);
        rk_alloc_fail(-1, false);
        if (rk_key_index_covers(index, TEXT("c")))
            assert_int_equal(count_keys(index, "c"), 200);
        else
            abandoned_count++;
        rk_key_index_free(index);
    }
    assert_true(abandoned_count >= 200);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_it_agrees_with_a_model),
        cmocka_unit_test(test_a_key_that_equals_the_prefix_is_found),
        cmocka_unit_test(test_only_the_source_of_all_additions_removes_a_key),
        cmocka_unit_test(test_the_largest_cache_gives_way),
        cmocka_unit_test(test_too_many_caches_leave_none_covered),
        cmocka_unit_test(test_a_failed_allocation_loses_no_key_silently),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
