/* Which parts of a value count as secrets, and how quotes of them are masked. */
#include "base/secrets/secrets.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define HEX_32 "9f86d081884c7d659a2feaa0c55ad015"

/* In `pattern`, brackets surround the parts that must be covered. */
static void assert_covers(const char *pattern)
{
    char value[256] = "", expected[256] = "";
    bool is_inside = false;
    for (size_t size = 0; *pattern != '\0'; pattern++) {
        if (*pattern == '[' || *pattern == ']') {
            is_inside = *pattern == '[';
            continue;
        }
        value[size] = *pattern;
        expected[size++] = (char)(is_inside ? '*' : *pattern);
    }
    assert_int_equal(rk_secret_cover(value), strchr(expected, '*') != NULL);
    assert_string_equal(value, expected);
}

static void test_passwords_of_urls_are_covered(void **state)
{
    static const char *const patterns[] = {
        "redis://ada:[pw]@host:6379/1",
        "redis://[pw]@host",
        "rediss://:[a/b?c#d@e]@host",
        "--to=valkey://[a/b]@host",
        "redis+sentinel://h/m?sentinel-password=[a@b c]&wait=1",
        "ada:[pw]@host:6379",
        "-----BEGIN EC [PRIVATE KEY-----\\nMHcCAQEE]",
        "redis://host:6379?prefix=a",
        "https://example.com/@ada",
        "ada@example.com",
        (HEX_32 HEX_32),
    };
    (void)state;
    for (size_t i = 0; i < sizeof(patterns) / sizeof(patterns[0]); i++)
        assert_covers(patterns[i]);
}

static void assert_masks(const struct rk_secrets *secrets, const char *text,
                         const char *expected)
{
    char copy[256];
    (void)snprintf(copy, sizeof(copy), "%s", text);
    rk_secrets_mask(secrets, copy, strlen(copy));
    assert_string_equal(copy, expected);
}

static void test_partial_quotes_are_masked_and_coincidences_are_not(void **state)
{
    static struct rk_secrets secrets;
    (void)state;
    rk_secrets_add(&secrets, "redis://hostile-takeover@db");
    rk_secrets_add(&secrets, "redis://:pw@db");
    rk_secrets_add(&secrets, "no secret here");
    assert_masks(&secrets, "got \"redis://hostile-ta\"", "got \"redis://**********\"");
    assert_masks(&secrets, "unexpected keover@db", "unexpected ******@db");
    assert_masks(&secrets, "redis://:pw@db, redis://:pw@db",
                 "redis://:**@db, redis://:**@db");
    assert_masks(&secrets, "use redis://host:6379", "use redis://host:6379");
    assert_masks(&secrets, "pw: no secret here", "pw: no secret here");
}

static void test_a_value_beyond_the_capacity_is_cut(void **state)
{
    static struct rk_secrets secrets;
    static char value[2 * RK_SECRETS_SIZE] = "PRIVATE KEY-----";
    (void)state;
    memset(value + strlen(value), 'k', sizeof(value) - strlen(value) - 1);
    rk_secrets_add(&secrets, value);
    rk_secrets_add(&secrets, value);
    assert_int_equal(secrets.size, RK_SECRETS_SIZE);
    assert_masks(&secrets, "PRIVATE KEY-----kk.", "******************.");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_passwords_of_urls_are_covered),
        cmocka_unit_test(test_partial_quotes_are_masked_and_coincidences_are_not),
        cmocka_unit_test(test_a_value_beyond_the_capacity_is_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
