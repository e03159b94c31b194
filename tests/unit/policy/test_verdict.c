/* The timing of the health verdict, and the comparison of disks. */
#include "policy/verdict.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { UNIT_MS = 1000, STEP_MS = 100, MIB = 1 << 20 };

struct member {
    struct rk_detector detector;
    struct rk_condition condition;
    bool is_shared;
    uint32_t change_count;
};

/* Returns whether the member is impaired afterwards. */
static bool run(struct member *member, enum rk_symptom symptom, uint64_t duration_ms)
{
    const struct rk_observation seen = {symptom, member->is_shared, STEP_MS, UNIT_MS};
    for (uint64_t ms = 0; ms < duration_ms; ms += STEP_MS) {
        enum rk_symptom before = member->condition.impairment;
        rk_detect(&member->detector, &member->condition, &seen);
        member->change_count += member->condition.impairment != before;
    }
    return member->condition.impairment != RK_SYMPTOM_NONE;
}

static void test_detection_and_recovery_take_three_units(void **state)
{
    struct member member = {0};
    (void)state;
    assert_false(run(&member, RK_SYMPTOM_LAG, 2900));
    assert_true(member.condition.is_slow);
    assert_true(run(&member, RK_SYMPTOM_LAG, 100));
    assert_true(run(&member, RK_SYMPTOM_LAG, 600000));
    assert_true(run(&member, RK_SYMPTOM_NONE, 2900));
    assert_false(run(&member, RK_SYMPTOM_NONE, 100));
    assert_false(member.condition.is_slow);
}

static void test_one_long_stall_is_no_impairment(void **state)
{
    struct member member = {0};
    (void)state;
    rk_detect(&member.detector, &member.condition,
              &(struct rk_observation){RK_SYMPTOM_THROTTLED, false, 60000, UNIT_MS});
    assert_false(run(&member, RK_SYMPTOM_LAG, 1000));
}

static void test_a_recurring_fault_does_not_flap(void **state)
{
    struct member member = {0};
    (void)state;
    for (int i = 0; i < 100; i++) {
        assert_true(run(&member, RK_SYMPTOM_DISK_SLOW, 4000));
        (void)run(&member, RK_SYMPTOM_NONE, 10000);
    }
    assert_int_equal(member.change_count, 5);
    assert_false(run(&member, RK_SYMPTOM_NONE, 60000));
    assert_true(run(&member, RK_SYMPTOM_DISK_SLOW, 4000));
    assert_false(run(&member, RK_SYMPTOM_NONE, 3000));
}

static void test_a_shared_symptom_is_no_impairment(void **state)
{
    struct member member = {.is_shared = true};
    (void)state;
    assert_false(run(&member, RK_SYMPTOM_DISK_SLOW, 60000));
    member.is_shared = false;
    assert_false(run(&member, RK_SYMPTOM_DISK_SLOW, 900));
    assert_true(run(&member, RK_SYMPTOM_DISK_SLOW, 100));
}

static struct rk_condition disk(enum rk_host_level level, uint64_t free_mib)
{
    return (struct rk_condition){.usage = {.levels[RK_ROOM_DISK] = level,
                                           .figures[RK_FIGURE_DISK_FREE] = free_mib * MIB,
                                           .figures[RK_FIGURE_DISK_SIZE] = 800 * MIB}};
}

static void test_a_disk_that_will_soon_be_low_replaces_none(void **state)
{
    const struct rk_condition low = disk(RK_LEVEL_HIGH, 200),
                              close = disk(RK_LEVEL_CALM, 299),
                              far = disk(RK_LEVEL_CALM, 300),
                              larger = disk(RK_LEVEL_HIGH, 400),
                              full = disk(RK_LEVEL_FULL, 1);
    (void)state;
    assert_false(rk_can_replace(&close, &low, RK_NEED_MORE_DISK));
    assert_true(rk_can_replace(&far, &low, RK_NEED_MORE_DISK));
    assert_false(rk_can_replace(&larger, &low, RK_NEED_MORE_DISK));
    assert_true(rk_can_replace(&low, &full, RK_NEED_MORE_DISK));
    assert_false(rk_can_replace(&full, &full, RK_NEED_MORE_DISK));
}

static void test_a_low_disk_is_better_than_a_slow_one(void **state)
{
    const struct rk_condition low = {.impairment = RK_SYMPTOM_DISK_LOW,
                                     .is_catching_up = true};
    const struct rk_condition slow = {
        .impairment = RK_SYMPTOM_DISK_SLOW, .is_slow = true, .is_catching_up = true};
    (void)state;
    assert_true(rk_can_replace(&low, &slow, RK_NEED_SPEED));
    assert_false(rk_can_replace(&slow, &low, RK_NEED_SERVICE));
    assert_false(rk_can_replace(&low, &low, RK_NEED_SERVICE));
}

static void test_evictions_are_not_repeated_for_a_late_member(void **state)
{
    const struct rk_usage late = {.figures = {[RK_FIGURE_MEMORY_USED] = 780,
                                              [RK_FIGURE_MEMORY_BOUND] = 1000,
                                              [RK_FIGURE_STATE_BYTES] = 600}};
    struct rk_outlook outlook = {.limit_bytes = 1000};
    (void)state;
    rk_outlook_add(&outlook, "n2", &late, 540);
    assert_int_equal(outlook.used_bytes, 780);
    assert_int_equal(outlook.settled_bytes, 720);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_detection_and_recovery_take_three_units),
        cmocka_unit_test(test_one_long_stall_is_no_impairment),
        cmocka_unit_test(test_a_recurring_fault_does_not_flap),
        cmocka_unit_test(test_a_shared_symptom_is_no_impairment),
        cmocka_unit_test(test_a_disk_that_will_soon_be_low_replaces_none),
        cmocka_unit_test(test_a_low_disk_is_better_than_a_slow_one),
        cmocka_unit_test(test_evictions_are_not_repeated_for_a_late_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
