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
static void assert_covers(enum rk_secret_place place, const char *pattern)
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
    assert_int_equal(rk_secret_cover(value, place), strchr(expected, '*') != NULL);
    assert_string_equal(value, expected);
}

static void test_passwords_of_urls_are_covered_everywhere(void **state)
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
        assert_covers(RK_SECRET_IN_NAME, patterns[i]);
}

static void test_random_words_are_covered_in_settings(void **state)
{
    static const char *const patterns[] = {
        "[" HEX_32 HEX_32 "]",
        "--key=root.[" HEX_32 "]",
        "n1=root.[550e8400-e29b-41d4-a716-446655440000]:7600",
        "[/k3Jx+Qm9ZpA7vLw2/Rt8YbN4cHs6DfG1eUo5iXq0Tw]=",
        HEX_32,
        "550e8400-e29b-41d4-a716-446655440000",
        "rukun-7d9f8c6b5d-x2x4z",
        "a" HEX_32 "-1234.eu-west-1.elb.amazonaws.com:7400",
        "/var/lib/docker/volumes/" HEX_32 HEX_32 "/_data",
        "hunter2",
    };
    (void)state;
    for (size_t i = 0; i < sizeof(patterns) / sizeof(patterns[0]); i++)
        assert_covers(RK_SECRET_IN_SETTING, patterns[i]);
}

static void test_short_passwords_are_covered_in_mistakes(void **state)
{
    static const char *const patterns[] = {
        "[hunter2]",    "root.[correct-horse-battery-staple]",
        ":[pw]@host",   "rediss",
        "Embedded",     "1024MiBs",
        "admin.token",  "certs/node12",
        "node12:76000", "99999999999999999999999999",
    };
    (void)state;
    for (size_t i = 0; i < sizeof(patterns) / sizeof(patterns[0]); i++)
        assert_covers(RK_SECRET_IN_MISTAKE, patterns[i]);
}

static void test_ordinary_names_are_not_covered(void **state)
{
    static const char *const names[] = {
        "rukun.prod-eu1-az2-node3-data01",
        "/mnt/disks/rukun.prod-eu1-az2-node3-nvme0n1",
        "prod.eu-west-1a-k8s-v2-blue01x",
        "backup.2026-12-29T14-00-00Z-prod1",
        "rukun.20261229T140000Z-node1-full",
        "node01",
        "redis7",
        "tls1_3",
        "1h30minutes5s",
    };
    (void)state;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        assert_covers(RK_SECRET_IN_SETTING, names[i]);
        assert_covers(RK_SECRET_IN_MISTAKE, names[i]);
    }
}

static void test_secrets_that_resemble_names_are_covered(void **state)
{
    (void)state;
    assert_covers(RK_SECRET_IN_SETTING, "root.[9f86-d081-884c-7d65-9a2f-eaa0-c55a-d015]");
    assert_covers(RK_SECRET_IN_SETTING, "root.[k3Jx-Qm9ZpA7v_Lw2Rt8Yb-N4cHs6Df]");
    assert_covers(RK_SECRET_IN_SETTING, "root.[prod-" HEX_32 "]");
    assert_covers(RK_SECRET_IN_MISTAKE, "[correct-horse-battery-staple9]");
    assert_covers(RK_SECRET_IN_MISTAKE, "[admin123]");
    assert_covers(RK_SECRET_IN_MISTAKE, "[1h30minutes5x]");
    assert_covers(RK_SECRET_IN_MISTAKE, "redis://:[node01]@host");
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
    rk_secrets_add(&secrets, "redis://hostile-takeover@db", RK_SECRET_IN_NAME);
    rk_secrets_add(&secrets, "redis://:pw@db", RK_SECRET_IN_NAME);
    rk_secrets_add(&secrets, "no secret here", RK_SECRET_IN_NAME);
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
    rk_secrets_add(&secrets, value, RK_SECRET_IN_NAME);
    rk_secrets_add(&secrets, value, RK_SECRET_IN_NAME);
    assert_int_equal(secrets.size, RK_SECRETS_SIZE);
    assert_masks(&secrets, "PRIVATE KEY-----kk.", "******************.");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_passwords_of_urls_are_covered_everywhere),
        cmocka_unit_test(test_random_words_are_covered_in_settings),
        cmocka_unit_test(test_short_passwords_are_covered_in_mistakes),
        cmocka_unit_test(test_ordinary_names_are_not_covered),
        cmocka_unit_test(test_secrets_that_resemble_names_are_covered),
        cmocka_unit_test(test_partial_quotes_are_masked_and_coincidences_are_not),
        cmocka_unit_test(test_a_value_beyond_the_capacity_is_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
