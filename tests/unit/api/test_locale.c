/* JSON numbers do not depend on the locale of the program that hosts librukun. */
#include "api/api.h"
#include "base/containers/arena.h"

#include <locale.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static void assert_host_locale(void)
{
    char text[16];
    (void)snprintf(text, sizeof(text), "%.1f", 0.5);
    assert_string_equal(text, "0\u066b5");
}

/* The decimal point of this locale is not even one byte. */
static void test_numbers_survive_a_round_trip(void **state)
{
    struct rk_value json = {RK_SLICE_LITERAL("[0.5,4.35,1.5e+300,-2.5e-07]"),
                            RK_ENCODING_JSON};
    struct rk_value packed, back;
    struct rk_arena arena;
    (void)state;
    assert_non_null(setlocale(LC_ALL, "ps_AF"));
    assert_host_locale();
    rk_arena_init(&arena);
    assert_int_equal(rk_value_convert(&packed, json, RK_ENCODING_MSGPACK, &arena), RK_OK);
    assert_int_equal(rk_value_convert(&back, packed, RK_ENCODING_JSON, &arena), RK_OK);
    assert_true(rk_slice_is_equal(back.bytes, json.bytes));
    assert_host_locale();
    rk_arena_fini(&arena);
    assert_non_null(setlocale(LC_ALL, "C"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_numbers_survive_a_round_trip)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
