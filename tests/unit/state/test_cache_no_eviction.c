/* Caches with the policy "none": they reject writes at their limit and keep every entry. */
#include "cache_bench.h"

#include "state/caches/caches.h"
#include "state/resources.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

enum { LIMIT = 200000, VALUE_SIZE = 1008, DAY_MS = 86400000 };

static const char *text_of_size(size_t size)
{
    static char text[LIMIT];
    memset(text, '1', size);
    text[size] = '\0';
    return text;
}

static enum rk_status put(struct bench *bench, const char *key, size_t size)
{
    struct rk_request request = c_put_request(key, text_of_size(size));
    return bench_call(bench, &request)->status;
}

static enum rk_status add(struct bench *bench, const char *key, int64_t delta)
{
    struct rk_request request = c_key_request(RK_OP_CACHE_ADD, key);
    request.delta = delta;
    RK_SET(&request, DELTA);
    return bench_call(bench, &request)->status;
}

/* Stores k0, k1, ... and then small entries, until not even the smallest one fits. */
static uint64_t fill(struct bench *bench)
{
    char key[32];
    int count = 0;
    for (size_t size = VALUE_SIZE; size > 0; size = size > 1 ? 1 : 0) {
        for (; count < LIMIT / RK_ENTRY_BYTES; count++) {
            snprintf(key, sizeof(key), "k%d", count);
            if (put(bench, key, size) != RK_OK) break;
        }
        assert_int_equal(bench->reply.status, RK_EFULL);
    }
    return c_stats(bench).entries;
}

static struct bench *begin(void **state)
{
    struct bench *bench = *state;
    bench_raise(bench, 7);
    c_configure(bench, LIMIT, "none");
    return bench;
}

static void test_needs_machine_version_7(void **state)
{
    struct bench *bench = *state;
    struct rk_request request = {.op = RK_OP_CACHE_CONFIGURE, .policy = text_slice("none")};
    RK_SET(&request, POLICY);
    bench_raise(bench, 6);
    assert_int_equal(bench_call(bench, &request)->status, RK_ERANGE);
    assert_string_equal(bench->reply.text, "policy is s3fifo or lru");
    bench_raise(bench, 7);
    assert_int_equal(bench_call(bench, &request)->status, RK_OK);
}

static void test_only_growth_is_rejected_at_the_limit(void **state)
{
    struct bench *bench = begin(state);
    assert_int_equal(add(bench, "counter", 9), RK_OK);
    uint64_t entries = fill(bench);
    bench_restore(bench);
    assert_in_range(c_stats(bench).bytes, LIMIT - rk_entry_cost(1, 1), LIMIT);

    bench_forget_events(bench);
    assert_int_equal(put(bench, "k0", 2 * VALUE_SIZE), RK_EFULL);
    assert_int_equal(add(bench, "new", 1), RK_EFULL);
    assert_int_equal(bench_count_events(bench, RK_EVENT_INVALIDATE, "default"), 0);
    c_expect(bench, "k0", text_of_size(VALUE_SIZE));
    c_expect(bench, "new", NULL);

    assert_int_equal(put(bench, "k0", VALUE_SIZE), RK_OK);
    assert_int_equal(add(bench, "counter", 991), RK_OK);
    c_expect(bench, "counter", "1000");
    assert_true(c_delete_key(bench, "k1").deleted);
    assert_int_equal(put(bench, "new", VALUE_SIZE), RK_OK);
    assert_int_equal(c_stats(bench).entries, entries);
    assert_int_equal(c_stats(bench).evicted, 0);
    c_get(bench, "k0");
    assert_int_equal(c_touch(bench), 0); /* reads cause no log entries */
}

static void test_a_rejected_fill_keeps_its_token(void **state)
{
    struct bench *bench = begin(state);
    fill(bench);
    char token[128];
    struct rk_request get = c_key_request(RK_OP_CACHE_GET, "new");
    get.fill_ms = 1000;
    struct rk_slice given = bench_query(bench, &get)->fill_token;
    snprintf(token, sizeof(token), "%.*s", (int)given.size, (const char *)given.data);
    struct rk_request request = c_put_request("new", "1");
    request.fill_token = text_slice(token);
    RK_SET(&request, FILL_TOKEN);
    assert_int_equal(bench_call(bench, &request)->status, RK_EFULL);
    c_configure(bench, 2 * LIMIT, NULL);
    assert_int_equal(bench_call(bench, &request)->status, RK_OK);
}

static void test_expired_entries_free_their_space(void **state)
{
    struct bench *bench = begin(state);
    struct rk_request request = {.op = RK_OP_CACHE_CONFIGURE, .ttl_ms = 1000};
    RK_SET(&request, TTL_MS);
    assert_int_equal(bench_call(bench, &request)->status, RK_OK);
    uint64_t entries = fill(bench);
    bench_pass_dead(bench, 1000);
    assert_int_equal(put(bench, "k0", VALUE_SIZE), RK_OK); /* before its timer has fired */
    bench_pass(bench, 1);
    assert_int_equal(c_stats(bench).expired, entries);
    assert_int_equal(put(bench, "new", VALUE_SIZE), RK_OK);
}

static void test_lowering_the_limit_removes_nothing(void **state)
{
    struct bench *bench = begin(state);
    assert_int_equal(put(bench, "large", LIMIT / 10), RK_OK);
    uint64_t entries = fill(bench);
    c_configure(bench, RK_CACHE_BYTES_MIN, NULL);
    assert_int_equal(put(bench, "large", LIMIT / 10), RK_OK);
    assert_int_equal(put(bench, "k0", 1), RK_OK);
    assert_int_equal(put(bench, "k0", VALUE_SIZE), RK_EFULL);
    assert_int_equal(put(bench, "new", LIMIT / 10), RK_ESIZE);
    assert_int_equal(c_stats(bench).entries, entries);
}

static void test_switching_the_policy_of_a_full_cache(void **state)
{
    struct bench *bench = begin(state);
    uint64_t entries = fill(bench);
    c_configure(bench, LIMIT, "lru");
    assert_int_equal(put(bench, "new", VALUE_SIZE), RK_OK);
    assert_int_equal(c_stats(bench).evicted, 1);
    c_configure(bench, LIMIT / 2, "none"); /* the policy applies before the limit */
    assert_int_equal(c_stats(bench).entries, entries);
    assert_int_equal(put(bench, "newer", VALUE_SIZE), RK_EFULL);
    c_configure(bench, LIMIT / 2, "s3fifo");
    assert_in_range(c_stats(bench).bytes, LIMIT / 4, LIMIT / 2);
}

static void put_into_other(struct bench *bench)
{
    struct rk_request request = c_put_request("k", "1");
    request.cache = text_slice("other");
    RK_SET(&request, CACHE);
    assert_int_equal(bench_call(bench, &request)->status, RK_OK);
}

static void test_memory_pressure_evicts_only_other_caches(void **state)
{
    struct bench *bench = begin(state);
    uint64_t entries = fill(bench);
    put_into_other(bench);
    bench_restore(bench);
    assert_int_equal(rk_machine_evictable_bytes(bench->machine), rk_entry_cost(1, 1));
    assert_false(bench_make_room(bench, rk_entry_cost(1, 1), LIMIT));
    assert_true(bench_make_room(bench, 0, LIMIT));
    assert_false(bench_make_room(bench, 0, LIMIT));

    /* The leader can propose an eviction just before the policy changes. */
    struct rk_slice name = text_slice("default");
    struct rk_request late = {
        .op = RK_OP_EVICT, .number = LIMIT, .keys = {&name, 1}, .is_bulk = true};
    RK_SET(&late, KEYS);
    RK_SET(&late, NUMBER);
    assert_int_equal(bench_call(bench, &late)->status, RK_OK);
    assert_int_equal(c_stats(bench).entries, entries);
    assert_int_equal(c_stats(bench).evicted, 1);
}

static void test_an_emptied_cache_does_not_stop_evictions(void **state)
{
    struct bench *bench = begin(state);
    fill(bench);
    put_into_other(bench);
    c_configure(bench, LIMIT, "s3fifo");
    struct rk_request request = {.op = RK_OP_CACHE_INVALIDATE};
    assert_int_equal(bench_call(bench, &request)->status, RK_OK);
    assert_true(bench_make_room(bench, 0, LIMIT));
    assert_int_equal(c_stats(bench).entries, 0);
}

static bool has_policy(struct bench *bench, const char *policy)
{
    struct rk_request request = {.op = RK_OP_CACHE_STATS, .cache = text_slice("default")};
    return is_text(bench_query(bench, &request)->policy, policy);
}

static void test_only_drop_forgets_the_policy(void **state)
{
    struct bench *bench = begin(state);
    c_configure(bench, 0, NULL);
    struct rk_request request = {.op = RK_OP_CACHE_INVALIDATE};
    assert_int_equal(bench_call(bench, &request)->status, RK_OK);
    bench_pass(bench, DAY_MS);
    assert_true(has_policy(bench, "none"));
    request = (struct rk_request){.op = RK_OP_CACHE_DROP, .cache = text_slice("default")};
    RK_SET(&request, CACHE);
    assert_int_equal(bench_call(bench, &request)->status, RK_OK);
    assert_true(has_policy(bench, "s3fifo"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CACHE_TEST(test_needs_machine_version_7),
        CACHE_TEST(test_only_growth_is_rejected_at_the_limit),
        CACHE_TEST(test_a_rejected_fill_keeps_its_token),
        CACHE_TEST(test_expired_entries_free_their_space),
        CACHE_TEST(test_lowering_the_limit_removes_nothing),
        CACHE_TEST(test_switching_the_policy_of_a_full_cache),
        CACHE_TEST(test_memory_pressure_evicts_only_other_caches),
        CACHE_TEST(test_an_emptied_cache_does_not_stop_evictions),
        CACHE_TEST(test_only_drop_forgets_the_policy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
