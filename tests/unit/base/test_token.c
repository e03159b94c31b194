#include "base/text/token.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* tests/support/harness/token_files.py has the table for the SDKs, the CLI and rukund. */
static void test_a_setting_may_be_empty_but_not_a_file(void **state)
{
    struct rk_slice token;
    (void)state;
    assert_null(rk_token_parse(&token, RK_SLICE_LITERAL("\xef\xbb\xbf \r\n")));
    assert_int_equal(token.size, 0);
    assert_null(rk_token_parse(&token, RK_SLICE_EMPTY));
    assert_string_equal(rk_token_of_file(&token, RK_SLICE_EMPTY), "is empty");
}

static void test_a_secret_may_have_any_visible_character(void **state)
{
    struct rk_slice token;
    (void)state;
    assert_null(rk_token_of_file(&token, RK_SLICE_LITERAL("\ta.!#\"'`~=\n")));
    assert_true(rk_slice_is_equal(token, RK_SLICE_LITERAL("a.!#\"'`~=")));
    assert_non_null(rk_token_of_file(&token, RK_SLICE_LITERAL("a.b\x7f")));
    assert_non_null(rk_token_of_file(&token, RK_SLICE_LITERAL("\0a.b")));
}

#define SECRET "7o4ayad2favjteasiak45nrdy7ck4nrf2yoy6wcdbae5pkto76fq"
#define HEX    "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"

static void test_masks(void **state)
{
    static const struct {
        const char *before, *masked, *after;
    } rows[] = {
        {"no token root.", SECRET, " here"},
        {"", SECRET, ""},
        {"name=\"root.", HEX, "\""},
        {"cut.", "7o4ayad2favjteasiak45n", ": unknown"},
        {"digest " HEX, "", ""},
        {"job.9f86d081884c7d659a2feaa0c55ad015a3bf4f1b", "", ""},
        {"com.example.internationalization", "", ""},
        {"a.xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx", "", ""},
        {"", "", ""},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char text[400], expected[400];
        size_t at = strlen(rows[i].before), size = strlen(rows[i].masked);
        size_t half = (size_t)snprintf(text, 200, "%s%s%s ", rows[i].before, rows[i].masked,
                                       rows[i].after);
        memcpy(text + half, text, half); /* every secret is masked, not just the first */
        memcpy(expected, text, 2 * half);
        memset(expected + at, '*', size);
        memset(expected + half + at, '*', size);
        assert_int_equal(rk_token_mask(text, 2 * half), size > 0);
        assert_memory_equal(text, expected, 2 * half);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_setting_may_be_empty_but_not_a_file),
        cmocka_unit_test(test_a_secret_may_have_any_visible_character),
        cmocka_unit_test(test_masks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
