/* The table of invalidated prefixes, against a list of all invalidations. */
#include "state/caches/prefix_floors.h"

#include "api/request.h"
#include "base/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { INVALIDATIONS = 1000, TEXT_SIZE = 32 };

static void raise_at(struct rk_prefix_floors *floors, const char *prefix, uint64_t index)
{
    assert_int_equal(rk_prefix_floors_raise(floors, rk_slice_of_string(prefix), index),
                     RK_OK);
    assert_in_range(floors->size, 1, RK_PREFIX_FLOORS_SIZE_MAX);
    assert_int_equal(rk_prefix_floors_highest(floors), index);
}

static uint64_t floor_of(const struct rk_prefix_floors *floors, const char *key)
{
    return rk_prefix_floors_at(floors, rk_slice_of_string(key));
}

static void random_name(char out[TEXT_SIZE], struct rk_random *random, const char *suffix)
{
    static const char *const families[] = {"user/", "order/", "users/by-name/"};
    const char *family = families[rk_random_below(random, 3)];
    (void)snprintf(out, TEXT_SIZE, "%s%u%s", family,
                   (unsigned)rk_random_below(random, 3000), suffix);
}

static void test_a_floor_is_never_too_low_and_recent_ones_are_exact(void **state)
{
    (void)state;
    static char prefixes[INVALIDATIONS + 1][TEXT_SIZE];
    struct rk_prefix_floors floors = {0};
    struct rk_random random;
    rk_random_init(&random, 1);
    for (uint64_t index = 1; index <= INVALIDATIONS; index++) {
        random_name(prefixes[index], &random, "/");
        raise_at(&floors, prefixes[index], index);
        char key[2 * TEXT_SIZE];
        if (index % 2 == 0)
            random_name(key, &random, "/cart");
        else
            (void)snprintf(key, sizeof(key), "%scart",
                           prefixes[1 + rk_random_below(&random, index)]);
        uint64_t exact = index;
        while (exact > 0 && strncmp(key, prefixes[exact], strlen(prefixes[exact])) != 0)
            exact--;
        uint64_t floor = floor_of(&floors, key);
        assert_true(floor >= exact);
        assert_true(floor == exact || floor + RK_PREFIX_FLOORS_MAX / 2 <= index);
        assert_int_equal(floor_of(&floors, "report/daily"), 0);
    }
    rk_prefix_floors_fini(&floors);
}

static void test_long_unrelated_prefixes_stay_within_the_size(void **state)
{
    (void)state;
    char prefix[RK_NAME_MAX + 1] = "";
    struct rk_prefix_floors floors = {0};
    for (int letter = 1; letter < 128; letter++) {
        memset(prefix, letter, RK_NAME_MAX);
        raise_at(&floors, prefix, (uint64_t)letter);
    }
    for (int letter = 1; letter < 128; letter++) {
        memset(prefix, letter, RK_NAME_MAX);
        assert_true(floor_of(&floors, prefix) >= (uint64_t)letter);
    }
    rk_prefix_floors_fini(&floors);
}

static void test_a_restore_rejects_corrupt_records(void **state)
{
    (void)state;
    struct rk_prefix_floors floors = {0}, copy = {0};
    raise_at(&floors, "a/", 5);
    raise_at(&floors, "b/", 7);
    struct rk_slice records = rk_slice_of(floors.records, floors.size);
    assert_int_equal(rk_prefix_floors_restore(&copy, records), RK_OK);
    assert_int_equal(floor_of(&copy, "a/1"), 5);
    rk_prefix_floors_fini(&copy);
    assert_int_equal(rk_prefix_floors_restore(&copy, RK_SLICE_EMPTY), RK_EPROTO);
    assert_int_equal(
        rk_prefix_floors_restore(&copy, rk_slice_of(records.data, records.size - 1)),
        RK_EPROTO);
    floors.records[0] = 9; /* the first index is now above the second */
    assert_int_equal(rk_prefix_floors_restore(&copy, records), RK_EPROTO);
    rk_prefix_floors_fini(&floors);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_floor_is_never_too_low_and_recent_ones_are_exact),
        cmocka_unit_test(test_long_unrelated_prefixes_stay_within_the_size),
        cmocka_unit_test(test_a_restore_rejects_corrupt_records),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
