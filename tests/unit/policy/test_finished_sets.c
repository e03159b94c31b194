/* What finished job sets give up for a write that does not fit. */
#include "policy/finished_sets.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void test_sets_give_way_only_beyond_half(void **state)
{
    (void)state;
    static const struct {
        struct rk_finished_sets held;
        uint64_t wanted;
        struct rk_set_eviction step;
    } cases[] = {
        {{500, 0}, 900, {0, true}},     {{0, 500}, 900, {0, true}},
        {{250, 250}, 900, {0, true}},   {{501, 0}, 900, {1, true}},
        {{900, 0}, 0, {0, true}},       {{900, 0}, 30, {30, true}},
        {{900, 0}, 900, {400, true}},   {{400, 500}, 900, {400, true}},
        {{400, 520}, 900, {20, false}}, {{0, 900}, 30, {30, false}},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rk_set_eviction step =
            rk_set_eviction_of(cases[i].held, 1000, cases[i].wanted);
        assert_int_equal(step.bytes, cases[i].step.bytes);
        assert_int_equal(step.retain, cases[i].step.retain);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sets_give_way_only_beyond_half)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
