#include "rukund/http/etags.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void knows_lists(void **state)
{
    static const char *const good[] = {
        "*",
        " * ",
        "\"5\"",
        "W/\"5\"",
        "\"5\", \"6\"",
        "\"5\",W/\"6\" ,\"x\"",
        ",\"5\",,",
        "\"\"",
        "\"a,b\"",
        "\"\xc3\xa4\"",
    };
    static const char *const bad[] = {
        "",         " ",       ",",          "5",        "\"5",
        "5\"",      "w/\"5\"", "\"5\"\"6\"", "\"5\" x",  "*, \"5\"",
        "\"5\", *", "W/5",     "\"5 6\"",    "W/ \"5\"", "\"5\";\"6\"",
    };
    (void)state;
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++)
        assert_int_equal(rk_etags_check(good[i]), RK_OK);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        assert_int_equal(rk_etags_check(bad[i]), RK_EINVAL);
}

static void matches_versions(void **state)
{
    static const struct {
        const char *list;
        uint64_t version;
        bool strong, weak;
    } rows[] = {
        {"*", 7, true, true},
        {"*", 0, false, false},
        {"\"7\"", 7, true, true},
        {"\"7\"", 70, false, false},
        {"\"70\"", 7, false, false},
        {"\"07\"", 7, false, false},
        {"W/\"7\"", 7, false, true},
        {"\"1\", \"7\"", 7, true, true},
        {"\"1\", W/\"7\"", 7, false, true},
        {"\"1\",\"2\"", 7, false, false},
        {"\"0\"", 0, true, true},
        {"\"9007199254740991\"", 9007199254740991, true, true},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        assert_int_equal(rk_etags_match(rows[i].list, rows[i].version, false),
                         rows[i].strong);
        assert_int_equal(rk_etags_match(rows[i].list, rows[i].version, true), rows[i].weak);
    }
}

static void knows_single_versions(void **state)
{
    static const char *const others[] = {"*",    "W/\"7\"",       "\"7\",\"8\"",
                                         "\"\"", "\"a version\"", "\"1234567890123456\""};
    uint64_t version = 0;
    (void)state;
    assert_true(rk_etags_single("\"7\"", &version));
    assert_int_equal(version, 7);
    assert_true(rk_etags_single("\"0\"", &version));
    assert_int_equal(version, 0);
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
        assert_false(rk_etags_single(others[i], &version));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(knows_lists),
        cmocka_unit_test(matches_versions),
        cmocka_unit_test(knows_single_versions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
