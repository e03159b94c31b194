/* Routes, and the request and response formats that carry the fields of the job system. */
#include "api/contracts/outbox.h"
#include "body.h"

#define TEXT RK_SLICE_LITERAL

static void test_request_bytes(void **state)
{
    static const struct {
        enum rk_op op;
        uint32_t machine_version;
        const char *json;
        const char *hex;
    } golden[] = {
        {RK_OP_QUEUE_PUBLISH, 1, "{\"data\":1,\"topic\":\"t\"}",
         "011e00880201740100010131"},
        {RK_OP_QUEUE_PUBLISH, 8, "{\"data\":1,\"tenant\":\"a\",\"topic\":\"t\"}",
         "031e0001880201740100010131010161"},
        {RK_OP_QUEUE_ACK, 8, "{\"id\":\"d\",\"publish\":[{\"topic\":\"u\",\"data\":1}]}",
         "0320000240040101640100010131020175"},
        {RK_OP_QUEUE_CONFIGURE, 1, "{\"topic\":\"t\",\"deliveries_max\":1}",
         "0128008880808080808008017401"},
        {RK_OP_QUEUE_CONFIGURE, 8, "{\"topic\":\"t\",\"deliveries_max\":0}",
         "0128008880808080808008017400"},
    };
    for (size_t i = 0; i < sizeof(golden) / sizeof(golden[0]); i++) {
        struct rk_request request, back;
        struct rk_buf log;
        rk_buf_init(&log);
        assert_int_equal(rk_request_from_json(&request, golden[i].op,
                                              rk_slice_of_string(golden[i].json), *state,
                                              NULL),
                         RK_OK);
        assert_int_equal(rk_request_version(&request), golden[i].machine_version);
        rk_request_encode(&log, &request);
        assert_string_equal(body_hex(rk_buf_slice(&log), *state), golden[i].hex);
        assert_int_equal(rk_request_decode(&back, rk_buf_slice(&log), *state), RK_OK);
        assert_string_equal(body_print(&back, *state), golden[i].json);
        rk_buf_fini(&log);
    }
    struct rk_request request; /* Version 3 without a message that needs it. */
    assert_int_equal(rk_request_decode(&request,
                                       body_unhex("031e000188020174010001013100", *state),
                                       *state),
                     RK_EPROTO);
}

static void test_response_grows_only_when_needed(void **state)
{
    struct rk_delivery_out line = {.id = TEXT("d"), .attempt = 1};
    const struct rk_reply reply = {
        .op = RK_OP_QUEUE_CONSUME, .messages = &line, .message_count = 1};
    struct rk_reply back;
    struct rk_buf log;
    rk_buf_init(&log);
    rk_reply_encode(&log, &reply);
    assert_string_equal(body_hex(rk_buf_slice(&log), *state),
                        "011f00800801016400000100000000");
    line.tenant = TEXT("a");
    rk_buf_reset(&log);
    rk_reply_encode(&log, &reply);
    assert_string_equal(body_hex(rk_buf_slice(&log), *state),
                        "021f0080080901016400000100000000"
                        "0161");
    assert_int_equal(rk_reply_decode(&back, rk_buf_slice(&log), *state), RK_OK);
    assert_true(rk_slice_is_equal(back.messages[0].tenant, TEXT("a")));
    log.data[5] = 99; /* More parts than a line has. */
    assert_int_equal(rk_reply_decode(&back, rk_buf_slice(&log), *state), RK_EPROTO);
    rk_buf_fini(&log);
}

static void test_routes_round_trip_and_match(void **state)
{
    struct rk_slice regions[] = {TEXT("eu"), TEXT("us")}, prefix = TEXT("order.");
    struct rk_condition conditions[] = {{TEXT("region"), RK_CONDITION_ONE_OF, {regions, 2}},
                                        {TEXT("type"), RK_CONDITION_PREFIX, {&prefix, 1}},
                                        {TEXT("trace"), RK_CONDITION_EXISTS, {NULL, 0}},
                                        {TEXT("test"), RK_CONDITION_ABSENT, {NULL, 0}}};
    struct rk_route route = {TEXT("to"), conditions, 4};
    struct rk_routes back;
    struct rk_buf bytes;
    rk_buf_init(&bytes);
    rk_routes_encode(&bytes, &(struct rk_routes){TEXT("failed"), &route, 1});
    for (size_t size = 0; size < bytes.size; size++)
        assert_int_equal(rk_routes_decode(&back, rk_slice_of(bytes.data, size), *state),
                         RK_EPROTO);
    assert_int_equal(rk_routes_decode(&back, rk_buf_slice(&bytes), *state), RK_OK);
    assert_true(rk_slice_is_equal(back.dead_topic, TEXT("failed")));

    struct rk_header headers[] = {{TEXT("region"), TEXT("us")},
                                  {TEXT("type"), TEXT("order.paid")},
                                  {TEXT("trace"), TEXT("")},
                                  {TEXT("test"), TEXT("")}};
    for (uint32_t count = 0; count <= 4; count++)
        assert_int_equal(
            rk_route_matches(back.items, (struct rk_headers){headers, count}, false),
            count == 3);
    headers[0].value = TEXT("use");
    assert_false(rk_route_matches(back.items, (struct rk_headers){headers, 3}, false));
    rk_buf_fini(&bytes);
}

int main(void)
{
    struct rk_arena arena;
    rk_arena_init(&arena);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate(test_request_bytes, &arena),
        cmocka_unit_test_prestate(test_response_grows_only_when_needed, &arena),
        cmocka_unit_test_prestate(test_routes_round_trip_and_match, &arena),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    rk_arena_fini(&arena);
    return failed;
}
