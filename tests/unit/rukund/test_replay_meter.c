/* The estimate of the memory that a log needs. */
#include "rukund/runtime/replay_meter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { BASE = 1000, LOG_SIZE = 10000 };

/* The first `idle` bytes of the log add nothing, and each later one adds `factor`. */
static uint64_t estimate_at(uint64_t end, uint64_t idle, uint64_t factor)
{
    struct rk_replay_meter meter = {0};
    for (uint64_t done = 0; done <= end; done += 10) {
        uint64_t live = BASE + (done > idle ? (done - idle) * factor : 0);
        rk_replay_meter_add(&meter,
                            (struct rk_replay_sample){live, {done, LOG_SIZE - done}});
    }
    return rk_replay_meter_estimate(&meter);
}

static void steady_growth_continues_to_the_end_of_the_log(void **state)
{
    (void)state;
    assert_int_equal(estimate_at(3000, 0, 4), BASE + 4 * LOG_SIZE);
}

static void a_burst_is_not_averaged_with_the_entries_before_it(void **state)
{
    (void)state;
    assert_int_equal(estimate_at(9020, 9000, 100), BASE + 100 * 1000);
    assert_int_equal(estimate_at(9300, 9000, 100), BASE + 100 * 1000);
}

static void without_growth_the_estimate_is_the_current_use(void **state)
{
    (void)state;
    assert_int_equal(estimate_at(5000, LOG_SIZE, 0), BASE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(steady_growth_continues_to_the_end_of_the_log),
        cmocka_unit_test(a_burst_is_not_averaged_with_the_entries_before_it),
        cmocka_unit_test(without_growth_the_estimate_is_the_current_use),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
