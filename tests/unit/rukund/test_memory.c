/* How much of the memory that the kernel reports counts against a limit. */
#include "rukund/sys/memory.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { LIMIT = 10000 };

static uint64_t used(uint64_t resident, uint64_t needed)
{
    return rk_memory_used(RK_MEMORY_RESIDENT, resident, needed, LIMIT);
}

static void every_level_begins_before_resident_memory_reaches_the_limit(void **state)
{
    (void)state;
    for (uint64_t needed = 0; needed <= LIMIT; needed += 100) {
        assert_int_not_equal(rk_host_level_of(RK_LEVEL_CALM, used(8700, needed), LIMIT),
                             RK_LEVEL_CALM);
        assert_int_equal(rk_host_level_of(RK_LEVEL_CALM, used(9150, needed), LIMIT),
                         RK_LEVEL_FULL);
        assert_int_equal(used(LIMIT, needed), LIMIT);
        assert_int_equal(used(2 * LIMIT, needed), 2 * LIMIT);
    }
}

static void deleting_data_lifts_a_rejection_without_freeing_a_page(void **state)
{
    (void)state;
    assert_int_equal(used(8200, 8200), 8200);
    assert_int_equal(rk_host_level_of(RK_LEVEL_HIGH, used(8200, 6000), LIMIT),
                     RK_LEVEL_CALM);
}

static void the_figure_stays_close_to_resident_memory(void **state)
{
    (void)state;
    for (uint64_t resident = 0; resident <= LIMIT; resident += 100)
        assert_true(resident - used(resident, 0) <= LIMIT / 8);
}

/* The heap keeps its address space when it returns pages. */
static void free_address_space_is_available(void **state)
{
    (void)state;
    assert_int_equal(rk_memory_used(RK_MEMORY_SPACE, LIMIT, 0, LIMIT), LIMIT / 4);
}

static bool admits(uint64_t used_size, uint64_t total, uint64_t unmeasured)
{
    const struct rk_memory memory = {.used = used_size, .bound = LIMIT};
    return rk_memory_admits(&memory, total, unmeasured);
}

static void connections_get_a_smaller_share_of_a_fuller_node(void **state)
{
    (void)state;
    assert_true(admits(3 * LIMIT, 300, 300));
    assert_false(admits(9000, 400, 0));
    assert_true(admits(8500, 2500, 0));
    assert_false(admits(8500, 2500, 400));
    assert_false(admits(7900, 2600, 0));
    assert_true(admits(7400, 5000, 0));
    assert_false(admits(0, 5100, 0));
}

static void a_new_limit_applies_without_waiting_for_the_next_measurement(void **state)
{
    (void)state;
    enum { NOW_US = 1000000, LIVE = 1 << 20 };
    struct rk_memory memory;
    rk_memory_open(&memory, 0);
    assert_false(rk_memory_look(&memory, NOW_US, LIVE));
    assert_true(rk_memory_set_group_limit(&memory, LIMIT));
    assert_true(rk_memory_look(&memory, NOW_US + 1, LIVE));
    assert_int_equal(memory.level, RK_LEVEL_FULL);
    rk_memory_close(&memory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_level_begins_before_resident_memory_reaches_the_limit),
        cmocka_unit_test(deleting_data_lifts_a_rejection_without_freeing_a_page),
        cmocka_unit_test(the_figure_stays_close_to_resident_memory),
        cmocka_unit_test(free_address_space_is_available),
        cmocka_unit_test(connections_get_a_smaller_share_of_a_fuller_node),
        cmocka_unit_test(a_new_limit_applies_without_waiting_for_the_next_measurement),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
