/* Which fill tokens survive the removal of other keys and tags, and what remembering costs.
 */
#include "cache_bench.h"

#include "state/caches/caches.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

struct fill {
    char key[24];
    char token[RK_DELIVERY_ID_SIZE];
};

static struct bench *bench_of(void **state)
{
    bench_raise(*state, RK_MACHINE_VERSION);
    c_put(*state, "stays", "1");
    return *state;
}

static struct fill begin(struct bench *bench, int number)
{
    struct fill fill = {0};
    snprintf(fill.key, sizeof(fill.key), "fill%d", number);
    struct rk_request request = c_key_request(RK_OP_CACHE_GET, fill.key);
    request.fill_ms = 1000;
    struct rk_slice token = bench_query(bench, &request)->fill_token;
    assert_in_range(token.size, 1, sizeof(fill.token) - 1);
    memcpy(fill.token, token.data, token.size);
    return fill;
}

/* The entry has its key as its tag. */
static bool is_stored(struct bench *bench, const struct fill *fill)
{
    struct rk_slice tag = text_slice(fill->key);
    struct rk_request request = c_put_request(fill->key, "1");
    request.ttl_ms = 60000;
    request.tags = (struct rk_strings){&tag, 1};
    request.fill_token = text_slice(fill->token);
    RK_SET(&request, FILL_TOKEN);
    enum rk_status status = bench_call(bench, &request)->status;
    assert_true(status == RK_OK || status == RK_EVOID);
    return status == RK_OK;
}

static void invalidate(struct bench *bench, const char *cache, const char *tag)
{
    struct rk_slice name = text_slice(tag);
    struct rk_request request = {
        .op = RK_OP_CACHE_INVALIDATE, .cache = text_slice(cache), .tags = {&name, 1}};
    assert_true(bench_call(bench, &request)->ok);
}

static void remove_others(struct bench *bench, const char *cache, int count)
{
    for (int i = 0; i < count; i++) {
        char name[24];
        snprintf(name, sizeof(name), "other%d", i);
        struct rk_request request = c_key_request(RK_OP_CACHE_DELETE, name);
        request.cache = text_slice(cache);
        if (i % 2 == 0)
            invalidate(bench, cache, name);
        else
            assert_int_equal(bench_call(bench, &request)->status, RK_OK);
    }
}

static int survivors(struct bench *bench, const char *cache, int removal_count)
{
    struct fill fills[100];
    int count = 0;
    for (int i = 0; i < 100; i++)
        fills[i] = begin(bench, i);
    remove_others(bench, cache, removal_count);
    bench_restore(bench);
    for (int i = 0; i < 100; i++)
        count += is_stored(bench, &fills[i]);
    return count;
}

static void test_other_removals_void_no_fill(void **state)
{
    assert_int_equal(survivors(bench_of(state), "default", RK_REMOVALS_MAX), 100);
}

static void test_an_overflow_voids_few_fills(void **state)
{
    assert_in_range(survivors(bench_of(state), "default", RK_REMOVALS_MAX + 100), 80, 100);
}

static void test_an_overflow_voids_no_fill_of_another_cache(void **state)
{
    assert_int_equal(survivors(bench_of(state), "busy", 3 * RK_REMOVALS_MAX), 100);
}

static void test_no_fill_survives_its_own_removal(void **state)
{
    struct bench *bench = bench_of(state);
    for (int later = 0; later <= 2 * RK_REMOVALS_MAX; later += RK_REMOVALS_MAX) {
        struct fill by_key = begin(bench, later), by_tag = begin(bench, later + 1);
        c_delete_key(bench, by_key.key);
        invalidate(bench, "default", by_tag.key);
        remove_others(bench, "busy", later);
        bench_restore(bench);
        assert_false(is_stored(bench, &by_key));
        assert_false(is_stored(bench, &by_tag));
    }
    bench_check_replay(bench);
}

static void test_an_upgrade_keeps_the_invalidations_of_tags(void **state)
{
    struct bench *bench = *state;
    bench_raise(bench, RK_COMPOSITION_VERSION - 1);
    c_put(bench, "stays", "1");
    struct fill fill = begin(bench, 0);
    invalidate(bench, "default", fill.key);
    bench_raise(bench, RK_MACHINE_VERSION);
    bench_restore(bench);
    assert_false(is_stored(bench, &fill));
    fill = begin(bench, 0);
    assert_true(is_stored(bench, &fill));
}

static void test_memory_does_not_grow_with_invalidations(void **state)
{
    struct bench *bench = bench_of(state);
    const uint64_t *bytes = bench->machine->kind_bytes;
    remove_others(bench, "default", RK_REMOVALS_MAX);
    uint64_t before = bytes[RK_OBJECT_CACHE] + bytes[RK_OBJECT_REMOVALS];
    remove_others(bench, "default", 3 * RK_REMOVALS_MAX);
    assert_int_equal(bytes[RK_OBJECT_CACHE] + bytes[RK_OBJECT_REMOVALS], before);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CACHE_TEST(test_other_removals_void_no_fill),
        CACHE_TEST(test_an_overflow_voids_few_fills),
        CACHE_TEST(test_an_overflow_voids_no_fill_of_another_cache),
        CACHE_TEST(test_no_fill_survives_its_own_removal),
        CACHE_TEST(test_an_upgrade_keeps_the_invalidations_of_tags),
        CACHE_TEST(test_memory_does_not_grow_with_invalidations),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
