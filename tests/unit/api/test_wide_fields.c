/* Version 2 of the request log format, with the fields of the test table in wide/. */
#include "body.h"

/* Field 127 is the top bit of word 1. */
#define TOP_BIT "80808080808080808001"

static const struct {
    enum rk_op op;
    uint32_t machine_version;
    const char *json;
    const char *hex;
} golden[] = {
    {RK_OP_TEST_WIDE, 1, "{\"topic\":\"t\"}", "01fe00080174"},
    {RK_OP_TEST_WIDE, 8, "{\"topic\":\"t\",\"wide_count\":0}",
     "02fe000208" TOP_BIT "017400"},
    {RK_OP_TEST_WIDE, 8, "{\"topic\":\"t\",\"wide_text\":\"x\"}", "02fe000308000101740178"},
    {RK_OP_TEST_WIDE, 9,
     "{\"topic\":\"t\",\"wide_count\":5,\"wide_text\":\"x\",\"wide_list\":[\"a\"]}",
     "02fe000508" TOP_BIT "0100808080808080040174050178010161"},
    {RK_OP_TEST_NEW, 8, "{\"wide_text\":\"x\"}",
     "02ff02030000" TOP_BIT TOP_BIT "0100070178"},
};

static void test_golden_bytes_and_round_trips(void **state)
{
    for (size_t i = 0; i < sizeof(golden) / sizeof(golden[0]); i++) {
        struct rk_request request, back;
        struct rk_buf log, packed;
        rk_buf_init(&log);
        rk_buf_init(&packed);
        assert_int_equal(rk_request_from_json(&request, golden[i].op,
                                              rk_slice_of_string(golden[i].json), *state,
                                              NULL),
                         RK_OK);
        assert_int_equal(rk_request_version(&request), golden[i].machine_version);
        rk_request_encode(&log, &request);
        assert_string_equal(body_hex(rk_buf_slice(&log), *state), golden[i].hex);

        assert_int_equal(rk_request_decode(&back, rk_buf_slice(&log), *state), RK_OK);
        assert_memory_equal(back.given, request.given, sizeof(back.given));
        assert_int_equal(back.retry_ms, request.retry_ms);
        assert_string_equal(body_print(&back, *state), golden[i].json);

        rk_request_to_msgpack(&packed, &request);
        assert_int_equal(rk_request_from_msgpack(&back, golden[i].op, rk_buf_slice(&packed),
                                                 *state, NULL),
                         RK_OK);
        assert_string_equal(body_print(&back, *state), golden[i].json);
        for (size_t size = 0; size < log.size; size++)
            assert_int_equal(rk_request_decode(&back, rk_slice_of(log.data, size), *state),
                             RK_EPROTO);
        rk_buf_fini(&log);
        rk_buf_fini(&packed);
    }
}

/* The encoder logs a value that has no presence bit, so the version check must see it too.
 */
static void test_requests_built_in_c(void **state)
{
    (void)state;
    struct rk_request request;
    rk_request_init(&request, RK_OP_TEST_WIDE);
    RK_SET(&request, WIDE_TEXT);
    assert_true(RK_HAS(&request, WIDE_TEXT));
    assert_false(RK_HAS(&request, RESOURCE)); /* the same bit of another word */
    assert_int_equal(rk_request_version(&request), 8);
    RK_UNSET(&request, WIDE_TEXT);
    assert_int_equal(rk_request_version(&request), 1);
    request.retry_ms = 1;
    assert_int_equal(rk_request_version(&request), 8);
}

static void test_malformed_and_newer_requests(void **state)
{
    static const struct {
        const char *hex;
        enum rk_status status;
    } cases[] = {
        {"02fe00000174", RK_EPROTO},             /* no words */
        {"02fe0001080174", RK_EPROTO},           /* one word */
        {"02fe000208000174", RK_EPROTO},         /* an empty last word */
        {"02fe040308000101740178", RK_EPROTO},   /* an unknown flag */
        {"02fe00030800010174017800", RK_EPROTO}, /* a trailing byte */
        {"02fe02030800000101000174"
         "0178",
         RK_EPROTO}, /* a default of an absent field */
        {"02fe02020800" TOP_BIT TOP_BIT "017400", RK_EPROTO}, /* a default of zero */
        {"02ff000200" TOP_BIT "07", RK_EPROTO},      /* the required field 128 is missing */
        {"01ff0000", RK_EPROTO},                     /* likewise */
        {"02fe00020801017400", RK_EUNSUPPORTED},     /* the unknown field 64 */
        {"0229000308000101740178", RK_EUNSUPPORTED}, /* field 128 in queue.pause */
        {"02fe0006080000000001017400", RK_EUNSUPPORTED}, /* an unknown word */
        {"02fe00ffffffffffffffffff01", RK_EUNSUPPORTED},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rk_request request;
        enum rk_status status =
            rk_request_decode(&request, body_unhex(cases[i].hex, *state), *state);
        if (status != cases[i].status)
            fail_msg("%s: %s", cases[i].hex, rk_status_text(status));
    }
}

static int set_up(void **state)
{
    static struct rk_arena arena;
    rk_arena_init(&arena);
    *state = &arena;
    return 0;
}

static int tear_down(void **state)
{
    rk_arena_fini(*state);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_golden_bytes_and_round_trips),
        cmocka_unit_test(test_requests_built_in_c),
        cmocka_unit_test(test_malformed_and_newer_requests),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
