/* Percent-decoding of plus signs, NULs and malformed escapes. */
#include "base/text/percent.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define CHECK(text, plus, status, expected)                                                \
    check(RK_SLICE_LITERAL(text), plus, status, RK_SLICE_LITERAL(expected))

static void check(struct rk_slice text, enum rk_plus plus, enum rk_status status,
                  struct rk_slice expected)
{
    struct rk_arena arena;
    struct rk_slice out;
    rk_arena_init(&arena);
    assert_int_equal(rk_percent_decode(&out, text, plus, &arena), status);
    assert_int_equal(out.size, expected.size);
    assert_memory_equal(out.data, expected.data, out.size + 1);
    rk_arena_fini(&arena);
}

static void test_valid_texts(void **state)
{
    (void)state;
    CHECK("", RK_PLUS_IS_SPACE, RK_OK, "");
    CHECK("a+%2b%2B", RK_PLUS_IS_SPACE, RK_OK, "a ++");
    CHECK("a+?b+c", RK_PLUS_IS_LITERAL, RK_OK, "a+?b+c");
    CHECK("%2541%00%ff", RK_PLUS_IS_LITERAL, RK_OK, "%41\0\xff");
}

static void test_malformed_texts(void **state)
{
    (void)state;
    CHECK("%41%", RK_PLUS_IS_LITERAL, RK_EINVAL, "A%");
    CHECK("%4", RK_PLUS_IS_LITERAL, RK_EINVAL, "%4");
    CHECK("%%41", RK_PLUS_IS_LITERAL, RK_EINVAL, "%A");
    CHECK("%-1%4g", RK_PLUS_IS_LITERAL, RK_EINVAL, "%-1%4g");
    CHECK("%\0x", RK_PLUS_IS_LITERAL, RK_EINVAL, "%\0x");
    check(rk_slice_of("%41", 2), RK_PLUS_IS_LITERAL, RK_EINVAL, RK_SLICE_LITERAL("%4"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_valid_texts),
        cmocka_unit_test(test_malformed_texts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
