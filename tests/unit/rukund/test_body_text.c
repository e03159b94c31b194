#include "rukund/http/body_text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define TEXT(literal) literal, sizeof(literal) - 1

static void test_forms(void **state)
{
    static const struct {
        const char *saved;
        size_t size;
        const char *read; /* NULL: refused */
        const char *name;
    } rows[] = {
        {TEXT(""), "", "UTF-8"},
        {TEXT("{}"), "{}", "UTF-8"},
        {TEXT("\xef\xbb\xbf{}"), "{}", "UTF-8"},
        {TEXT("\xef\xbb\xbf"), "", "UTF-8"},
        {TEXT("\xff\xfe{\0}\0"), "{}", "UTF-16"},
        {TEXT("\0{\0}"), "{}", "UTF-16"},
        {TEXT("\xff\xfe"), "", "UTF-16"},
        {TEXT("\xff\xfe{"), NULL, "UTF-16"},
        {TEXT("\xff\xfe\0\0{\0\0\0"), NULL, "UTF-32"},
    };
    struct rk_arena arena;
    (void)state;
    rk_arena_init(&arena);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct rk_slice text = rk_slice_of(rows[i].saved, rows[i].size);
        const char *name;
        enum rk_status status = rk_body_text(&text, &name, &arena);
        assert_string_equal(name, rows[i].name);
        assert_int_equal(status, rows[i].read != NULL ? RK_OK : RK_EINVAL);
        if (status == RK_OK)
            assert_true(rk_slice_is_equal(text, rk_slice_of_string(rows[i].read)));
    }
    rk_arena_fini(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_forms)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
