#include "sample_reply.h"

static int set_up(void **state)
{
    struct rk_arena *arena = calloc(1, sizeof(*arena));
    rk_arena_init(arena);
    *state = arena;
    return 0;
}

static int tear_down(void **state)
{
    rk_arena_fini(*state);
    free(*state);
    return 0;
}

#define TEXT RK_SLICE_LITERAL

/* The answers of the table of calls, to the byte. */
static void test_answers_as_documented(void **state)
{
    struct rk_delivery_out message = {.id = TEXT("d1"),
                                      .message_id = TEXT("m1"),
                                      .message = {TEXT("{\"x\":1}"), RK_ENCODING_JSON},
                                      .attempt = 1};
    struct rk_slice ids[] = {TEXT("m1"), TEXT("m2")};
    struct rk_result results[] = {{.id = TEXT("d1")},
                                  {.id = TEXT("d2"), .status = RK_ESTALE}};
    const struct {
        struct rk_reply reply;
        const char *json;
    } cases[] = {
        {{.op = RK_OP_LOCK_ACQUIRE, .granted = true, .fence = 7, .lease_ms = 30000},
         "{\"granted\":true,\"fence\":7,\"lease_ms\":30000}"},
        {{.op = RK_OP_LOCK_RELEASE, .released = true}, "{\"released\":true}"},
        {{.op = RK_OP_LOCK_RENEW, .renewed = true, .lease_ms = 5},
         "{\"renewed\":true,\"lease_ms\":5}"},
        {{.op = RK_OP_LOCK_CHECK}, "{\"held\":false}"},
        {{.op = RK_OP_LOCK_INFO, .resource = TEXT("r")},
         "{\"resource\":\"r\",\"holders\":[],\"waiters\":[]}"},
        {{.op = RK_OP_LOCK_CANCEL, .cancelled = true}, "{\"cancelled\":true}"},
        {{.op = RK_OP_LOCK_CANCEL, .granted = true, .fence = 9},
         "{\"cancelled\":false,\"granted\":true,\"fence\":9}"},
        {{.op = RK_OP_SESSION_OPEN, .session = TEXT("s1"), .ttl_ms = 10000},
         "{\"session\":\"s1\",\"ttl_ms\":10000}"},
        {{.op = RK_OP_QUEUE_PUBLISH, .ok = true, .id = TEXT("m1")},
         "{\"ok\":true,\"id\":\"m1\"}"},
        {{.op = RK_OP_QUEUE_PUBLISH, .ok = true, .is_bulk = true, .ids = {ids, 2}},
         "{\"ok\":true,\"ids\":[\"m1\",\"m2\"]}"},
        {{.op = RK_OP_QUEUE_CONSUME, .messages = &message, .message_count = 1},
         "{\"id\":\"d1\",\"message_id\":\"m1\",\"message\":{\"x\":1},\"attempt\":1}"},
        {{.op = RK_OP_QUEUE_CONSUME}, "{\"message\":null}"},
        {{.op = RK_OP_QUEUE_CONSUME, .is_bulk = true}, "{\"messages\":[]}"},
        {{.op = RK_OP_QUEUE_CONSUME,
          .is_bulk = true,
          .messages = &message,
          .message_count = 1},
         "{\"messages\":[{\"id\":\"d1\",\"message_id\":\"m1\",\"message\":{\"x\":1},"
         "\"attempt\":1}]}"},
        {{.op = RK_OP_QUEUE_ACK, .ack = true}, "{\"ack\":true}"},
        {{.op = RK_OP_QUEUE_ACK, .is_bulk = true, .results = results, .result_count = 2},
         "{\"ack\":false,\"results\":[{\"id\":\"d1\",\"ack\":true},{\"id\":\"d2\",\"ack\":"
         "false,"
         "\"code\":\"stale_delivery\"}]}"},
        {{.op = RK_OP_CACHE_PUT, .ok = true, .version = 5}, "{\"ok\":true,\"version\":5}"},
        {{.op = RK_OP_CACHE_GET,
          .found = true,
          .value = {TEXT("[1]"), RK_ENCODING_JSON},
          .version = 5},
         "{\"found\":true,\"value\":[1],\"version\":5}"},
        {{.op = RK_OP_CACHE_GET, .version = 5}, "{\"found\":false}"},
        {{.op = RK_OP_CACHE_GET, .fill_token = TEXT("f1")},
         "{\"found\":false,\"fill_token\":\"f1\"}"},
        {{.op = RK_OP_CACHE_GET,
          .found = true,
          .value = {TEXT("\x01\x02"), RK_ENCODING_RAW},
          .version = 6},
         "{\"found\":true,\"value_base64\":\"AQI=\",\"version\":6}"},
        {{.op = RK_OP_CACHE_DELETE, .deleted = true, .version = 8},
         "{\"deleted\":true,\"version\":8}"},
        {{.op = RK_OP_CACHE_ADD, .number_value = -4, .version = 8},
         "{\"value\":-4,\"version\":8}"},
        {{.op = RK_OP_LOCK_LIST}, "{\"locks\":[]}"},
        {{.op = RK_OP_CLUSTER_INFO, .document = {TEXT("{\"a\":1}"), RK_ENCODING_JSON}},
         "{\"a\":1}"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_string_equal(sample_reply_json(&cases[i].reply, *state), cases[i].json);
}

static void test_problem_documents(void **state)
{
    struct rk_holder bob = {.owner = TEXT("bob"), .fence = 4, .session = TEXT("s")};
    struct rk_wait_edge edges[] = {{TEXT("a"), TEXT("r1"), TEXT("b")},
                                   {TEXT("b"), TEXT("r2"), TEXT("a")}};
    const struct {
        struct rk_reply reply;
        const char *json;
    } cases[] = {
        {{.op = RK_OP_LOCK_ACQUIRE,
          .status = RK_EHELD,
          .holders = &bob,
          .holder_count = 1,
          .retry_after_ms = 1200},
         "{\"type\":\"urn:rukun:held\",\"title\":\"lock is "
         "held\",\"status\":409,\"code\":\"held\","
         "\"retryable\":true,\"outcome\":\"not_done\",\"granted\":false,\"holders\":[{"
         "\"owner\":\"bob\",\"mode\":\"exclusive\"}],\"retry_after_ms\":1200}"},
        {{.op = RK_OP_LOCK_RENEW, .status = RK_EHELD},
         "{\"type\":\"urn:rukun:held\",\"title\":\"lock is "
         "held\",\"status\":409,\"code\":\"held\","
         "\"retryable\":true,\"outcome\":\"not_done\",\"holders\":[]}"},
        {{.op = RK_OP_LOCK_ACQUIRE,
          .status = RK_EDEADLOCK,
          .edges = edges,
          .edge_count = 2,
          .text = "a waits for r1"},
         "{\"type\":\"urn:rukun:deadlock\",\"title\":\"deadlock detected\","
         "\"status\":409,\"code\":\"deadlock\",\"retryable\":true,\"outcome\":\"not_done\","
         "\"granted\":false,\"cycle\":[{\"owner\":\"a\",\"resource\":\"r1\",\"by\":\"b\"},"
         "{\"owner\":\"b\",\"resource\":\"r2\",\"by\":\"a\"}],\"detail\":\"a waits for "
         "r1\"}"},
        {{.op = RK_OP_CACHE_PUT,
          .status = RK_ERANGE,
          .field = TEXT("ttl_ms"),
          .text = "too \"big\""},
         "{\"type\":\"urn:rukun:out_of_bounds\",\"title\":\"value out of "
         "range\",\"status\":422,"
         "\"code\":\"out_of_bounds\",\"retryable\":false,\"outcome\":\"not_done\","
         "\"detail\":\"too \\\"big\\\"\",\"field\":\"ttl_ms\"}"},
        {{.op = RK_OP_CACHE_PUT, .status = RK_EUNKNOWN, .leader = TEXT("n1:7400")},
         "{\"type\":\"urn:rukun:unknown_outcome\",\"title\":\"outcome "
         "unknown\",\"status\":504,"
         "\"code\":\"unknown_outcome\",\"retryable\":true,\"outcome\":\"unknown\","
         "\"leader\":\"n1:7400\"}"},
        {{.op = RK_OP_CACHE_PUT, .status = RK_EVERSION, .version = 12},
         "{\"type\":\"urn:rukun:version_mismatch\",\"title\":\"version "
         "mismatch\",\"status\":412,"
         "\"code\":\"version_mismatch\",\"retryable\":false,\"outcome\":\"not_done\","
         "\"version\":12}"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct rk_reply *reply = &cases[i].reply;
        assert_string_equal(sample_reply_json(reply, *state), cases[i].json);
        struct rk_reply back;
        struct rk_slice bytes = sample_reply_msgpack(reply, *state);
        assert_int_equal(rk_reply_from_msgpack(&back, reply->op, true, bytes, *state),
                         RK_OK);
        assert_int_equal(back.status, reply->status);
        back.op = reply->op;
        assert_string_equal(sample_reply_json(&back, *state), cases[i].json);
        assert_int_equal(rk_reply_from_json(&back, reply->op, true,
                                            rk_slice_of_string(cases[i].json), *state),
                         RK_OK);
        assert_string_equal(sample_reply_json(&back, *state), cases[i].json);
    }
}

/* Everything that an operation shows comes back in both encodings and both forms. */
static void test_round_trips(void **state)
{
    struct rk_arena *arena = *state;
    body_each_op(info)
    {
        for (int form = 0; form < 2; form++) {
            struct rk_reply reply, back;
            sample_reply_fill(&reply, info->op);
            reply.is_bulk = form == 1;
            reply.durability = TEXT("fsync"); /* has no log form, so no sample has it */
            const char *json = sample_reply_json(&reply, arena);
            enum rk_status status =
                rk_reply_from_json(&back, info->op, false, rk_slice_of_string(json), arena);
            assert_int_equal(status, RK_OK);
            assert_string_equal(sample_reply_json(&back, arena), json);

            struct rk_slice bytes = sample_reply_msgpack(&reply, arena);
            status = rk_reply_from_msgpack(&back, info->op, false, bytes, arena);
            assert_int_equal(status, RK_OK);
            struct rk_slice again = sample_reply_msgpack(&back, arena);
            assert_true(rk_slice_is_equal(again, bytes));
            for (size_t size = 0; size < bytes.size; size++)
                assert_int_equal(rk_reply_from_msgpack(&back, info->op, false,
                                                       rk_slice_of(bytes.data, size),
                                                       arena),
                                 RK_EPROTO);
        }
    }
}

static void test_a_newer_node_may_say_more(void **state)
{
    struct rk_reply reply;
    static const char json[] =
        "{\"more\":{\"a\":[1]},\"granted\":true,\"fence\":7,\"lease_ms\":1}";
    assert_int_equal(rk_reply_from_json(&reply, RK_OP_LOCK_ACQUIRE, false,
                                        rk_slice_of_string(json), *state),
                     RK_OK);
    assert_true(reply.granted);
    assert_int_equal(reply.fence, 7);
    assert_int_equal(rk_reply_from_json(&reply, RK_OP_LOCK_ACQUIRE, true,
                                        RK_SLICE_LITERAL("{\"code\":\"brand_new\"}"),
                                        *state),
                     RK_OK);
    assert_int_equal(reply.status, RK_EPROTO);
}

static void test_the_position_of_an_answer(void **state)
{
    struct rk_reply reply;
    static const char json[] = "{\"held\":true,\"position\":\"1f:3=70000\"}";
    assert_int_equal(rk_reply_from_json(&reply, RK_OP_LOCK_CHECK, false,
                                        rk_slice_of_string(json), *state),
                     RK_OK);
    assert_int_equal(reply.position_history, 0x1f);
    assert_int_equal(reply.position_group, 3);
    assert_int_equal(reply.position_index, 70000);
    assert_int_equal(rk_reply_from_json(&reply, RK_OP_LOCK_CHECK, false,
                                        TEXT("{\"position\":\"x\"}"), *state),
                     RK_EPROTO);
}

/* A msgpack fixmap holds at most 15 pairs. */
static void test_a_list_item_with_16_fields(void **state)
{
    struct rk_header header = {TEXT("a"), TEXT("b")};
    struct rk_schedule_line line = {.every_ms = 100,
                                    .data = {TEXT("1"), RK_ENCODING_JSON},
                                    .headers = {&header, 1},
                                    .group = TEXT("g"),
                                    .tenant = TEXT("t"),
                                    .priority = 1,
                                    .ttl_ms = 1,
                                    .next_at = 2,
                                    .last_at = 1,
                                    .fired = 7};
    struct rk_reply reply = {
        .op = RK_OP_SCHEDULE_LIST, .schedules = &line, .schedule_count = 1};
    struct rk_buf out;
    rk_buf_init(&out);
    assert_int_equal(rk_reply_to_msgpack(&out, &reply, *state), RK_OK);
    assert_int_equal(rk_reply_from_msgpack(&reply, RK_OP_SCHEDULE_LIST, false,
                                           rk_buf_slice(&out), *state),
                     RK_OK);
    assert_int_equal(reply.schedules[0].fired, 7);
    rk_buf_fini(&out);
}

static void test_replies_of_the_wrong_type(void **state)
{
    static const char *const bodies[] = {
        "[]",
        "1",
        "{\"granted\":1}",
        "{\"fence\":\"a\"}",
        "{\"fence\":-1}",
        "{\"lease_ms\":1.5}",
        "x",
    };
    struct rk_reply reply;
    for (size_t i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++)
        assert_int_equal(rk_reply_from_json(&reply, RK_OP_LOCK_ACQUIRE, false,
                                            rk_slice_of_string(bodies[i]), *state),
                         RK_EPROTO);
    assert_int_equal(
        rk_reply_from_json(&reply, RK_OP_LOCK_ACQUIRE, true, TEXT("{}"), *state),
        RK_EPROTO);
}

/* {"a":[nan]} in msgpack read as JSON: 406 that names the place, in the plural form the
 * line too. */
static void test_what_cannot_be_converted(void **state)
{
    struct rk_value nan = {TEXT("\x81\xa1"
                                "a\x91\xcb\x7f\xf8\0\0\0\0\0\0"),
                           RK_ENCODING_MSGPACK};
    const struct rk_reply reply = {.op = RK_OP_CACHE_GET, .found = true, .value = nan};
    struct rk_buf buf;
    rk_buf_init(&buf);
    rk_buf_append_string(&buf, "before");
    assert_int_equal(rk_reply_to_json(&buf, &reply, *state), RK_ECONVERT);
    struct rk_reply back;
    struct rk_slice body = rk_slice_of(buf.data + 6, buf.size - 6);
    assert_int_equal(rk_reply_from_json(&back, RK_OP_CACHE_GET, true, body, *state), RK_OK);
    assert_int_equal(back.status, RK_ECONVERT);
    assert_true(rk_slice_is_equal(back.field, RK_SLICE_LITERAL("value.a[0]")));
    assert_non_null(strstr(back.text, "JSON cannot represent NaN or infinity"));
    assert_memory_equal(buf.data, "before", 6);
    rk_buf_fini(&buf);
    (void)sample_reply_msgpack(&reply, *state);
}

static void test_no_memory(void **state)
{
    struct rk_arena *arena = *state;
    struct rk_reply reply;
    sample_reply_fill(&reply, RK_OP_LOCK_INFO);
    for (int is_msgpack = 0; is_msgpack < 2; is_msgpack++) {
        enum rk_status status = RK_ENOMEM;
        for (int after = 0; status == RK_ENOMEM; after++) {
            struct rk_buf buf;
            rk_buf_init(&buf);
            rk_alloc_fail(after, 1);
            status = is_msgpack ? rk_reply_to_msgpack(&buf, &reply, arena)
                                : rk_reply_to_json(&buf, &reply, arena);
            rk_alloc_fail(-1, 0);
            rk_buf_fini(&buf);
        }
        assert_int_equal(status, RK_OK);
    }
}

/* Older versions stored such headers, and errors quote what a client sent. */
static void test_output_is_utf8_without_duplicate_keys(void **state)
{
    struct rk_header headers[] = {{TEXT("a"), TEXT("1")},
                                  {TEXT("traceparent"), TEXT("caf\xe9")},
                                  {TEXT("a"), TEXT("2")}};
    struct rk_delivery_out message = {.headers = {headers, 3}};
    const struct {
        struct rk_reply reply;
        const char *part;
    } cases[] = {
        {{.op = RK_OP_QUEUE_CONSUME, .messages = &message, .message_count = 1},
         "\"headers\":{\"a\":\"1\"}"},
        {{.status = RK_EINVAL, .text = "\xff \xc3\xa9 \xe2\x82", .field = TEXT("\xc3")},
         "\"detail\":\"? \xc3\xa9 ??\",\"field\":\"?\""},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rk_buf out;
        rk_buf_init(&out);
        assert_int_equal(rk_reply_to_json(&out, &cases[i].reply, *state), RK_OK);
        rk_buf_u8(&out, 0);
        assert_non_null(strstr((const char *)out.data, cases[i].part));
        rk_buf_fini(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_answers_as_documented, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_problem_documents, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_round_trips, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_newer_node_may_say_more, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_the_position_of_an_answer, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_list_item_with_16_fields, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_replies_of_the_wrong_type, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_what_cannot_be_converted, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_output_is_utf8_without_duplicate_keys, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_no_memory, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
