#include "ring/slots.h"

#include "base/alloc.h"
#include "base/hash.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>

#include <cmocka.h>

/* Stored data lies where this map says: it may never change. */
static void test_fixed_map(void **state)
{
    (void)state;
    struct rk_slot_map map;
    assert_int_equal(rk_slot_map_lay(&map, 8), RK_OK);
    struct rk_buf buf;
    rk_buf_init(&buf);
    rk_buf_varint(&buf, 1);
    rk_buf_varint(&buf, map.version);
    uint32_t run_count = 0;
    for (uint32_t first = 0, end = 0; first < RK_SLOT_COUNT; first = end, run_count++) {
        while (end < RK_SLOT_COUNT && map.group[end] == map.group[first])
            end++;
        rk_buf_varint(&buf, end - first);
        rk_buf_varint(&buf, map.group[first]);
    }
    assert_in_range(run_count, 8, 512); /* GET /cluster lists every run */
    assert_int_equal(rk_hash(rk_buf_slice(&buf)), UINT64_C(0x4e0950d5bfa57cf0));
    rk_buf_fini(&buf);
}

/* Every number up to 40, then some: laying for hundreds is slow under a sanitizer. */
static void test_level_for_any_number_of_groups(void **state)
{
    (void)state;
    for (uint32_t group_count = 1; group_count <= RK_SLOT_GROUPS_MAX;
         group_count += group_count < 40 ? 1 : 72) {
        struct rk_slot_map map;
        uint32_t counts[RK_SLOT_GROUPS_MAX + 1] = {0};
        assert_int_equal(rk_slot_map_lay(&map, group_count), RK_OK);
        assert_int_equal(map.version, 1);
        for (uint32_t slot = 0; slot < RK_SLOT_COUNT; slot++) {
            assert_in_range(map.group[slot], 1, group_count);
            counts[map.group[slot]]++;
        }
        uint32_t share = RK_SLOT_COUNT / group_count;
        for (uint32_t group = 1; group <= group_count; group++)
            assert_in_range(counts[group], share,
                            share + (RK_SLOT_COUNT % group_count != 0));
    }
}

/* One group more takes its share and disturbs little else. */
static void test_one_group_more(void **state)
{
    (void)state;
    struct rk_slot_map eight, nine;
    assert_int_equal(rk_slot_map_lay(&eight, 8), RK_OK);
    assert_int_equal(rk_slot_map_lay(&nine, 9), RK_OK);
    int moved_count = 0;
    for (uint32_t slot = 0; slot < RK_SLOT_COUNT; slot++)
        moved_count += eight.group[slot] != nine.group[slot];
    assert_in_range(moved_count, RK_SLOT_COUNT / 9, RK_SLOT_COUNT / 9 * 3);
}

static void test_lay_refused(void **state)
{
    (void)state;
    struct rk_slot_map map, before;
    assert_int_equal(rk_slot_map_lay(&map, 3), RK_OK);
    before = map;
    assert_int_equal(rk_slot_map_lay(&map, 0), RK_ERANGE);
    assert_int_equal(rk_slot_map_lay(&map, RK_SLOT_GROUPS_MAX + 1), RK_ERANGE);
    for (int64_t after = 0; after < 5; after++) {
        rk_alloc_fail(after, 0);
        assert_int_equal(rk_slot_map_lay(&map, 5), RK_ENOMEM);
        rk_alloc_fail(-1, 0);
        assert_memory_equal(map.group, before.group, sizeof(map.group));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fixed_map),
        cmocka_unit_test(test_level_for_any_number_of_groups),
        cmocka_unit_test(test_one_group_more),
        cmocka_unit_test(test_lay_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
