/* What was removed from caches: what is known of it, and what it takes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/alloc.h"
#include "base/random.h"
#include "cache_bench.h"
#include "state/caches/floors.h"

#include <stdio.h>
#include <string.h>

static void check(const struct rk_floors *floors, const uint64_t model[RK_FLOORS])
{
    uint64_t highest = 0;
    for (uint32_t place = 0; place < RK_FLOORS; place++) {
        assert_int_equal(rk_floors_at(floors, place), model[place]);
        if (model[place] > highest) highest = model[place];
    }
    assert_int_equal(rk_floors_highest(floors), highest);
}

static void test_few_and_many_say_the_same(void **state)
{
    (void)state;
    struct rk_random random;
    rk_random_init(&random, 7);
    struct rk_floors floors = {0};
    uint64_t model[RK_FLOORS] = {0};
    for (int i = 0; i < 4000; i++) {
        uint32_t place = (uint32_t)(rk_random_next(&random) % RK_FLOORS);
        uint64_t index = 1 + rk_random_next(&random) % 100000;
        if (i % 7 == 0) { /* nothing changes without memory */
            rk_alloc_fail(0, 1);
            enum rk_status status = rk_floors_raise(&floors, place, index);
            rk_alloc_fail(-1, 0);
            if (status != RK_OK) check(&floors, model);
        }
        assert_int_equal(rk_floors_raise(&floors, place, index), RK_OK);
        if (model[place] < index) model[place] = index;
        if (i < 2 * RK_FLOORS_FEW || i % 100 == 0) check(&floors, model);
    }
    check(&floors, model);
    rk_floors_fini(&floors);
    check(&floors, (uint64_t[RK_FLOORS]){0});
}

/* One for each visitor, say, with an entry that is deleted soon. */
static void test_a_cache_of_one_entry_is_small(void **state)
{
    enum { COUNT = 2000, EACH_MAX = 2500 };
    struct bench *bench = *state;
    char name[32];
    struct rk_request put = c_put_request("key", "1");
    struct rk_request delete = c_key_request(RK_OP_CACHE_DELETE, "key");
    bench_raise(bench, RK_MACHINE_VERSION);
    int64_t before = rk_alloc_live();
    size_t log = bench->log.capacity;
    for (int i = 0; i < COUNT; i++) {
        (void)snprintf(name, sizeof(name), "visitor-%d", i);
        put.cache = delete.cache = text_slice(name);
        RK_SET(&put, CACHE);
        RK_SET(&delete, CACHE);
        assert_int_equal(bench_call(bench, &put)->status, RK_OK);
        assert_true(bench_call(bench, &delete)->deleted);
    }
    int64_t taken = rk_alloc_live() - before - (int64_t)(bench->log.capacity - log);
    if (taken > (int64_t)COUNT * EACH_MAX)
        fail_msg("%lld bytes for each of them", (long long)(taken / COUNT));
    bench_restore(bench);
    taken = rk_alloc_live() - before - (int64_t)(bench->log.capacity - log);
    assert_true(taken <= (int64_t)COUNT * EACH_MAX);
    bench_check_replay(bench);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_few_and_many_say_the_same),
        CACHE_TEST(test_a_cache_of_one_entry_is_small),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
