/* The time budget of an event loop iteration. */
#include "rukund/net/reactor.h"

#include <event2/event.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void count_begin(void *context)
{
    ++*(int *)context;
}

static void test_an_iteration_begins_once(void **state)
{
    int count = 0;
    struct rk_reactor reactor = {.begin = count_begin, .context = &count};
    (void)state;
    rk_reactor_touch(&reactor);
    rk_reactor_touch(&reactor);
    assert_int_equal(count, 1);
    reactor.is_open = false;
    rk_reactor_touch(&reactor);
    assert_int_equal(count, 2);
}

static void test_no_iteration_begins_during_teardown(void **state)
{
    int count = 0;
    struct rk_reactor reactor = {.begin = count_begin, .context = &count, .is_over = true};
    (void)state;
    rk_reactor_count(&reactor);
    assert_true(rk_reactor_may_take(&reactor, NULL, RK_PREFAULT_LEAST));
    assert_int_equal(count, 0);
}

static void test_input_ends_when_the_budget_is_spent(void **state)
{
    int count = 0;
    struct rk_reactor reactor = {
        .base = event_base_new(), .begin = count_begin, .context = &count};
    (void)state;
    rk_reactor_pace(&reactor, rk_clock_us()); /* idle time is not part of an iteration */
    assert_false(reactor.is_late);
    rk_reactor_touch(&reactor);
    rk_reactor_pace(&reactor, reactor.start_us + RK_REACTOR_INPUT_US - 1);
    assert_false(reactor.is_late);
    rk_reactor_pace(&reactor, reactor.start_us + RK_REACTOR_INPUT_US);
    assert_true(reactor.is_late);
    assert_true(event_base_got_break(reactor.base));
    event_base_free(reactor.base);
}

static void test_a_large_copy_is_postponed_for_a_limited_time(void **state)
{
    const struct rk_prefault_need need = {.size = RK_PREFAULT_LEAST, .count = 1};
    struct rk_reactor reactor = {.copy_wait_us = 3600000000, .copy_size = 1 << 20};
    struct rk_prefault prefault = {0};
    (void)state;
    assert_false(rk_reactor_prefault(&reactor, &prefault, need));
    reactor.copy_wait_us = 0;
    assert_true(rk_reactor_prefault(&reactor, &prefault, need));
    assert_int_equal(reactor.copy_size, (1 << 20) + need.size);
    rk_prefault_end(&prefault);
}

static void test_a_busy_host_delays_bulk_input_for_a_few_iterations(void **state)
{
    struct rk_reactor reactor = {0};
    (void)state;
    assert_int_equal(rk_reactor_bulk_max(&reactor, RK_INTAKE_ALL), UINT32_MAX);
    assert_false(reactor.is_bulk_limited);
    assert_int_equal(rk_reactor_bulk_max(&reactor, RK_INTAKE_SOME), 1);
    assert_true(reactor.is_bulk_limited);
    for (int i = 1; i <= 3 * (RK_REACTOR_BULK_SKIPS + 1); i++)
        assert_int_equal(rk_reactor_bulk_max(&reactor, RK_INTAKE_BUSY),
                         i % (RK_REACTOR_BULK_SKIPS + 1) == 0);
}

static void test_blocked_storage_delays_bulk_input_for_a_limited_time(void **state)
{
    struct rk_reactor reactor = {0};
    (void)state;
    for (int i = 1; i <= 30; i++) {
        reactor.start_us += RK_REACTOR_BULK_WAIT_US / 10;
        assert_int_equal(rk_reactor_bulk_max(&reactor, RK_INTAKE_BLOCKED), i % 10 == 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_iteration_begins_once),
        cmocka_unit_test(test_no_iteration_begins_during_teardown),
        cmocka_unit_test(test_input_ends_when_the_budget_is_spent),
        cmocka_unit_test(test_a_large_copy_is_postponed_for_a_limited_time),
        cmocka_unit_test(test_a_busy_host_delays_bulk_input_for_a_few_iterations),
        cmocka_unit_test(test_blocked_storage_delays_bulk_input_for_a_limited_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
