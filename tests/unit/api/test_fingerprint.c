/* What a request's fingerprint covers, and that it never changes. */
#include "api/log/fingerprint.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static uint32_t fingerprint_of(enum rk_op op, const char *json)
{
    struct rk_api_error error;
    struct rk_request request;
    struct rk_arena arena;
    uint32_t fingerprint = 0;
    rk_arena_init(&arena);
    assert_int_equal(
        rk_request_from_json(&request, op, rk_slice_of_string(json), &arena, &error),
        RK_OK);
    assert_int_equal(rk_request_fingerprint(&fingerprint, &request, &arena), RK_OK);
    rk_arena_fini(&arena);
    return fingerprint;
}

static uint32_t of_data(const char *data)
{
    char json[128];
    (void)snprintf(json, sizeof(json), "{\"topic\":\"t\",\"data\":%s}", data);
    return fingerprint_of(RK_OP_QUEUE_PUBLISH, json);
}

static void test_values_count_by_their_meaning(void **state)
{
    static const char *const different[] = {"null",
                                            "false",
                                            "0",
                                            "1",
                                            "-1",
                                            "\"\"",
                                            "\"1\"",
                                            "[]",
                                            "{}",
                                            "[[],1]",
                                            "[[1]]",
                                            "[1,[]]",
                                            "0.1",
                                            "0.10000000000000000001",
                                            "{\"a\":1,\"b\":2}",
                                            "{\"a\":2,\"b\":1}"};
    (void)state;
    for (size_t i = 0; i < sizeof(different) / sizeof(different[0]); i++)
        for (size_t j = 0; j < i; j++)
            assert_int_not_equal(of_data(different[i]), of_data(different[j]));
    assert_int_equal(of_data("{\"a\":\"\\u0078\", \"b\":-1.0}"),
                     of_data("{\"b\":-1,\"a\":\"x\"}"));
}

/* A retry can reach a node of another release. */
static void test_stored_fingerprints_stay_valid(void **state)
{
    (void)state;
    assert_int_equal(of_data("{\"a\":[1,2.5,\"x\",null,true]}"), 0x13933fca);
    assert_int_equal(fingerprint_of(RK_OP_LOCK_ACQUIRE,
                                    "{\"resource\":\"r\",\"owner\":\"o\",\"wait_ms\":5}"),
                     0xcee807c6);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values_count_by_their_meaning),
        cmocka_unit_test(test_stored_fingerprints_stay_valid)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
