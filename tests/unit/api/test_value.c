#include "body.h"

#include "api/encoding/out.h"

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

/* JSON text and msgpack that stand for each other, both ways. */
static void test_json_and_msgpack(void **state)
{
    static const struct {
        const char *json;
        const char *hex;
    } cases[] = {
        {"null", "c0"},
        {"true", "c3"},
        {"false", "c2"},
        {"0", "00"},
        {"127", "7f"},
        {"128", "cc80"},
        {"256", "cd0100"},
        {"65536", "ce00010000"},
        {"4294967296", "cf0000000100000000"},
        {"9223372036854775807", "cf7fffffffffffffff"},
        {"-1", "ff"},
        {"-32", "e0"},
        {"-33", "d0df"},
        {"-129", "d1ff7f"},
        {"-32769", "d2ffff7fff"},
        {"-2147483649", "d3ffffffff7fffffff"},
        {"-9223372036854775808", "d38000000000000000"},
        {"9223372036854775808", "cf8000000000000000"},
        {"18446744073709551615", "cfffffffffffffffff"},
        {"[18446744073709551615,-1,0,1.5]", "94cfffffffffffffffffff00cb3ff8000000000000"},
        {"1.5", "cb3ff8000000000000"},
        {"1.0", "cb3ff0000000000000"},
        {"0.1", "cb3fb999999999999a"},
        {"-0.0", "cb8000000000000000"},
        {"1e+300", "cb7e37e43c8800759c"},
        {"\"\"", "a0"},
        {"\"\xc3\xa9\\n\\\"\\\\\\u0001\"", "a6c3a90a225c01"},
        {"\"a\\u0000b\"", "a3610062"},
        {"[]", "90"},
        {"{}", "80"},
        {"[1,[2,{\"a\":null}]]", "9201920281a161c0"},
        {"{\"b\":1,\"a\":2}", "82a16201a16102"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rk_value json = {rk_slice_of_string(cases[i].json), RK_ENCODING_JSON};
        struct rk_value msgpack = {body_unhex(cases[i].hex, *state), RK_ENCODING_MSGPACK};
        struct rk_value out;
        assert_int_equal(rk_value_convert(&out, json, RK_ENCODING_MSGPACK, *state), RK_OK);
        assert_string_equal(body_hex(out.bytes, *state), cases[i].hex);
        assert_int_equal(rk_value_convert(&out, msgpack, RK_ENCODING_JSON, *state), RK_OK);
        if (!rk_slice_is_equal(out.bytes, json.bytes))
            fail_msg("%s became %.*s", cases[i].json, (int)out.bytes.size, out.bytes.data);
    }
}

static void test_one_way(void **state)
{
    static const struct {
        const char *hex;
        const char *json;
    } cases[] = {
        {"ca3fc00000", "1.5"}, /* float32 */
        {"d900", "\"\""},
        {"da0001"
         "61",
         "\"a\""},
        {"dc000101", "[1]"},
        {"df00000001a16101", "{\"a\":1}"},
        {"c403616263", "\"YWJj\""}, /* binary at the top: base64 */
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rk_value in = {body_unhex(cases[i].hex, *state), RK_ENCODING_MSGPACK}, out;
        assert_int_equal(rk_value_convert(&out, in, RK_ENCODING_JSON, *state), RK_OK);
        if (!rk_slice_is_equal(out.bytes, rk_slice_of_string(cases[i].json)))
            fail_msg("%s became %.*s", cases[i].hex, (int)out.bytes.size, out.bytes.data);
    }
}

static void test_no_such_form(void **state)
{
    static const struct {
        const char *hex;
        const char *place;
    } cases[] = {
        {"cb7ff8000000000000", ": JSON cannot represent NaN or infinity"},
        {"92c0cb7ff0000000000000", "[1]: JSON cannot represent NaN or infinity"},
        {"81a16191c40100", ".a[0]: JSON cannot represent nested binary data"},
        {"81a161d40100", ".a: JSON cannot represent a msgpack extension"},
        {"810102", ": JSON cannot represent a non-string key"},
        {"9181c0c0", "[0]: JSON cannot represent a non-string key"},
        {"a1ff", ": a string is not valid UTF-8"},
        {"81a1ff01", ": a key is not valid UTF-8"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rk_value in = {body_unhex(cases[i].hex, *state), RK_ENCODING_MSGPACK}, out;
        assert_int_equal(rk_value_convert(&out, in, RK_ENCODING_JSON, *state), RK_ECONVERT);
        struct rk_buf buf;
        rk_buf_init(&buf);
        struct rk_out writer = {.buf = &buf, .arena = *state};
        char place[96];
        assert_int_equal(rk_value_write(&writer, in, place, sizeof(place)), RK_ECONVERT);
        assert_string_equal(place, cases[i].place);
        rk_buf_fini(&buf);
    }
    struct rk_value json = {RK_SLICE_LITERAL("[1,"), RK_ENCODING_JSON}, out;
    assert_int_equal(rk_value_convert(&out, json, RK_ENCODING_MSGPACK, *state),
                     RK_ECONVERT);
}

static void test_long_paths_are_cut(void **state)
{
    struct rk_buf bytes;
    rk_buf_init(&bytes);
    for (int i = 0; i < 20; i++)
        rk_buf_append(&bytes, "\x81\xa8longname", 10);
    rk_buf_append(&bytes, "\xd4\x01\x00", 3);
    struct rk_buf buf;
    rk_buf_init(&buf);
    struct rk_out writer = {.buf = &buf, .arena = *state};
    char place[32];
    struct rk_value in = {rk_buf_slice(&bytes), RK_ENCODING_MSGPACK};
    assert_int_equal(rk_value_write(&writer, in, place, sizeof(place)), RK_ECONVERT);
    assert_true(strlen(place) < sizeof(place));
    rk_buf_fini(&buf);
    rk_buf_fini(&bytes);
}

static void test_raw(void **state)
{
    struct rk_value raw = {RK_SLICE_LITERAL("a\xff"), RK_ENCODING_RAW}, out;
    assert_int_equal(rk_value_convert(&out, raw, RK_ENCODING_MSGPACK, *state), RK_OK);
    assert_string_equal(body_hex(out.bytes, *state), "c40261ff");
    assert_int_equal(rk_value_convert(&out, out, RK_ENCODING_RAW, *state), RK_OK);
    assert_true(rk_slice_is_equal(out.bytes, raw.bytes));
    assert_int_equal(rk_value_convert(&out, raw, RK_ENCODING_JSON, *state), RK_OK);
    assert_memory_equal(out.bytes.data, "\"Yf8=\"", 6);
    struct rk_value json = {RK_SLICE_LITERAL("[1]"), RK_ENCODING_JSON};
    assert_int_equal(rk_value_convert(&out, json, RK_ENCODING_RAW, *state), RK_OK);
    assert_true(rk_slice_is_equal(out.bytes, json.bytes));
}

static void test_base64(void **state)
{
    static const char *const pairs[][2] = {{"", ""},
                                           {"f", "Zg=="},
                                           {"fo", "Zm8="},
                                           {"foo", "Zm9v"},
                                           {"foob", "Zm9vYg=="},
                                           {"fooba", "Zm9vYmE="},
                                           {"foobar", "Zm9vYmFy"}};
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        struct rk_buf buf;
        struct rk_slice back;
        rk_buf_init(&buf);
        rk_base64_write(&buf, rk_slice_of_string(pairs[i][0]));
        assert_true(rk_slice_is_equal(rk_buf_slice(&buf), rk_slice_of_string(pairs[i][1])));
        assert_int_equal(rk_base64_decode(&back, rk_buf_slice(&buf), *state), RK_OK);
        assert_true(rk_slice_is_equal(back, rk_slice_of_string(pairs[i][0])));
        rk_buf_fini(&buf);
    }
    static const char *const bad[] = {"Z",        "Zg",        "Zg=",          "Zg= ",
                                      "====",     "Z===",      "Zh==",         "Zm9=",
                                      "Zg==Zg==", "Z-8=",      "=g==",         "Zg=A",
                                      "Z=9v",     "    Zm9v",  "Zm9v\r\n\r\n", "Zm9v----",
                                      "    ",     "Zm9v\nZm9", "Zm9\xff"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct rk_slice back;
        assert_int_equal(rk_base64_decode(&back, rk_slice_of_string(bad[i]), *state),
                         RK_EINVAL);
    }
}

static void test_positions(void **state)
{
    static const char *const good[] = {"1:", "1f:0=5", "1:0=1,1=2,2=3,3=4",
                                       "ffffffffffffffff:0=0,8=18446744073709551615"};
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        struct rk_position position;
        struct rk_buf buf;
        rk_buf_init(&buf);
        assert_int_equal(rk_position_parse(&position, rk_slice_of_string(good[i]), *state),
                         RK_OK);
        rk_position_print(&buf, &position);
        assert_true(rk_slice_is_equal(rk_buf_slice(&buf), rk_slice_of_string(good[i])));
        rk_buf_fini(&buf);
    }
    struct rk_position none;
    assert_int_equal(rk_position_parse(&none, RK_SLICE_EMPTY, *state), RK_OK);
    assert_true(none.history == 0);
    static const char *const bad[] = {"0:0=1",
                                      ":0=1",
                                      "1",
                                      "1f:0",
                                      "1f:0=",
                                      "1f:0=1,",
                                      "1f:,0=1",
                                      "1f:0=1;",
                                      "1F:0=1",
                                      "1f:a=1",
                                      "1f:0=1 ",
                                      "10000000000000000:0=1",
                                      "1f:4294967296=1",
                                      "1f:0=18446744073709551616",
                                      "1f:=="};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct rk_position position;
        if (rk_position_parse(&position, rk_slice_of_string(bad[i]), *state) != RK_EINVAL)
            fail_msg("%s was taken", bad[i]);
    }
}

static void test_integers_above_64_bits_are_named(void **state)
{
    (void)state;
    static const struct {
        const char *json;
        const char *says;
    } cases[] = {
        {"18446744073709551616", "line 1, column 1: 18446744073709551616 is"},
        {"{\"a\":1.5,\n\"\u00fc\": [1, -9223372036854775809]}",
         "line 2, column 10: -9223372036854775809 is"},
        {"[\"18446744073709551616\",18446744073709551616.5,1e30,18446744073709551617]",
         "column 53: 18446744073709551617 is"},
        {"[18446744073709551615,1e999]", "real number overflow"},
        {"[18446744073709551615", "']' expected"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rk_api_error error;
        struct rk_value value = {rk_slice_of_string(cases[i].json), RK_ENCODING_JSON};
        assert_int_equal(rk_value_check(value, &error), RK_EINVAL);
        if (strstr(error.text, cases[i].says) == NULL) fail_msg("%s", error.text);
    }
}

/* What the client writes, a node reads, keeps and writes, and the client reads. */
static void test_digits_travel(void **state)
{
    static const struct {
        const char *json;
        const char *back; /* NULL: it went as msgpack, and is the same in JSON */
    } cases[] = {
        {"1.10", "1.10"},
        {"6063e25", "6063e25"},
        {" [ 1.5, 2.50,\n\"a \\\" 1.50 \" ]\n", "[1.5,2.50,\"a \\\" 1.50 \"]"},
        {"{\"a\":-0}", "{\"a\":-0}"},
        {"1E5", "1E5"},
        {"1e5", "1e5"},
        {"0.00001", "0.00001"},
        {"0.1234567890123456789", "0.1234567890123456789"},
        {"123456789012345678.0", "123456789012345678.0"},
        {"[1.5,0.1,-2.25,3.0,100.0,-0.0,0.001]", NULL},
        {"[1e+300,0.30000000000000004,123456789.12345679,1e-05]", NULL},
        {"{\"a\":[1,\"1.10\",null]}", NULL},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rk_request request, read;
        struct rk_buf buf;
        struct rk_api_error error;
        rk_buf_init(&buf);
        rk_request_init(&request, RK_OP_CACHE_PUT);
        request.key = RK_SLICE_LITERAL("k");
        request.value =
            (struct rk_value){rk_slice_of_string(cases[i].json), RK_ENCODING_JSON};
        assert_int_equal(rk_request_check(&request, &error), RK_OK);
        assert_int_equal(rk_request_to_msgpack_exact(&buf, &request),
                         cases[i].back != NULL);
        assert_int_equal(rk_request_from_msgpack(&read, RK_OP_CACHE_PUT, rk_buf_slice(&buf),
                                                 *state, &error),
                         RK_OK);
        assert_int_equal(read.value.encoding,
                         cases[i].back != NULL ? RK_ENCODING_JSON : RK_ENCODING_MSGPACK);

        struct rk_reply reply = {.op = RK_OP_CACHE_GET, .found = true, .value = read.value};
        struct rk_reply back;
        struct rk_buf answer;
        rk_buf_init(&answer);
        assert_int_equal(rk_reply_to_msgpack_exact(&answer, &reply, *state), RK_OK);
        assert_int_equal(rk_reply_from_msgpack(&back, RK_OP_CACHE_GET, false,
                                               rk_buf_slice(&answer), *state),
                         RK_OK);
        struct rk_value json;
        assert_int_equal(rk_value_convert(&json, back.value, RK_ENCODING_JSON, *state),
                         RK_OK);
        const char *wanted = cases[i].back != NULL ? cases[i].back : cases[i].json;
        if (!rk_slice_is_equal(json.bytes, rk_slice_of_string(wanted)))
            fail_msg("%s became %.*s", cases[i].json, (int)json.bytes.size,
                     json.bytes.data);
        rk_buf_fini(&buf);
        rk_buf_fini(&answer);
    }
}

static void test_json_in_msgpack_is_checked(void **state)
{
    static const struct {
        const char *hex; /* {key: "k", value_json: ...} */
        const char *says;
    } cases[] = {
        {"82a36b6579a16baa76616c75655f6a736f6ea25b31", "']' expected"},
        {"82a36b6579a16baa76616c75655f6a736f6e05", "a string that contains JSON"},
        {"83a36b6579a16ba576616c756501aa76616c75655f6a736f6ea131", "given twice"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rk_request request;
        struct rk_api_error error;
        assert_int_equal(rk_request_from_msgpack(&request, RK_OP_CACHE_PUT,
                                                 body_unhex(cases[i].hex, *state), *state,
                                                 &error),
                         RK_EINVAL);
        if (strstr(error.text, cases[i].says) == NULL) fail_msg("%s", error.text);
        assert_string_equal(error.field, "value");
    }
}

/* Long texts do not go through jansson: what it would find in them is found all the same.
 */
static void test_long_texts(void **state)
{
    enum { SIZE = 3000 };
    static const struct {
        const char *json; /* $ stands for SIZE bytes */
        const char *msgpack;
    } cases[] = {
        {"\"$\"", "\xda\x0b\xb8$"},
        {"\"$\xc3\xa9\"", "\xda\x0b\xba$\xc3\xa9"},
        {"\"$\\n\"", "\xda\x0b\xb9$\n"},
        {"\"\\\\$\"", "\xda\x0b\xb9\\$"},
        {" [ \"$\" , 1,\"$\", \"\" ] ", "\x94\xda\x0b\xb8$\x01\xda\x0b\xb8$\xa0"},
        {"{\"a\":\"$\",\"$\":2}", "\x82\xa1"
                                  "a\xda\x0b\xb8$\xda\x0b\xb8$\x02"},
        {"{\"$\" : 1, \"$b\" : 2}", "\x82\xda\x0b\xb8$\x01\xda\x0b\xb9$b\x02"},
        {"{\"$\":1,\"$\":2}", NULL},
        {"\"$\xff\"", NULL},
        {"\"$\x01\"", NULL},
        {"\"$", NULL},
        {"\"$\"\"$\"", NULL},
        {"[\"$\":1]", NULL},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rk_buf texts[2];
        for (int k = 0; k < 2; k++) {
            const char *at = k == 0 ? cases[i].json : cases[i].msgpack;
            rk_buf_init(&texts[k]);
            for (; at != NULL && *at != '\0'; at++)
                if (*at == '$')
                    memset(rk_buf_extend(&texts[k], SIZE), 'x', SIZE);
                else
                    rk_buf_u8(&texts[k], (uint8_t)*at);
        }
        struct rk_value in = {rk_buf_slice(&texts[0]), RK_ENCODING_JSON}, out;
        bool is_good = cases[i].msgpack != NULL;
        if (rk_value_convert(&out, in, RK_ENCODING_MSGPACK, *state) !=
            (is_good ? RK_OK : RK_ECONVERT))
            fail_msg("%s", cases[i].json);
        if (is_good && !rk_slice_is_equal(out.bytes, rk_buf_slice(&texts[1])))
            fail_msg("%s became something else", cases[i].json);
        rk_buf_fini(&texts[0]);
        rk_buf_fini(&texts[1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_json_and_msgpack, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_one_way, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_no_such_form, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_long_paths_are_cut, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_long_texts, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_integers_above_64_bits_are_named, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_digits_travel, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_json_in_msgpack_is_checked, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_raw, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_base64, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_positions, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
