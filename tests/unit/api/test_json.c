/* JSON is read as jansson reads it: the same is refused, and the same comes out. */
#include "api/encoding/in.h"
#include "api/encoding/out.h"
#include "base/random.h"

#include <jansson.h>
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static const char *const seeds[] = {
    "{\"a\":[1,-2,3.5,1e3],\"b\":{\"c\":null,\"d\":true},\"e\":\"x\\u00e9\\ud83d\\ude00\"}",
    "[0,-0,0.0,-0.0,1.10,9223372036854775807,18446744073709551615,-9223372036854775808]",
    "[1E400,1e-400,0.1,123456789012345678.25,4.35,2.2250738585072011e-308,1."
    "7976931348623157e308]",
    "{\"\":\"\\\"\\\\\\/\\b\\f\\n\\r\\t\",\"\\u0061\":1,\"b\":2,\"c\":3}",
    " [ [ ] , { } , [ [ [ 1 ] ] ] , { \"k\" : [ false , true ] } ] ",
    "{\"a\":1,\"b\":2,\"c\":3,\"d\":4,\"e\":5,\"f\":6,\"g\":7,\"h\":8,\"i\":9,\"j\":10,"
    "\"k\":11,"
    "\"l\":12,\"m\":13,\"n\":14,\"o\":15}",
    "\"\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80\\u0000\"",
    "-12.5",
};

static void same(const struct rk_in *in, json_t *json);

static void same_items(const struct rk_in *in, json_t *json)
{
    struct rk_in_walk walk;
    struct rk_in item;
    struct rk_slice key;
    uint32_t count = 0;
    rk_in_walk_init(&walk, in);
    for (void *at = json_object_iter(json); rk_in_next(&walk, &key, &item); count++) {
        if (in->type == RK_IN_ARRAY) {
            same(&item, json_array_get(json, count));
            continue;
        }
        assert_true(rk_slice_is_equal(key, rk_slice_of_string(json_object_iter_key(at))));
        same(&item, json_object_iter_value(at));
        at = json_object_iter_next(json, at);
    }
    assert_int_equal(count, in->type == RK_IN_ARRAY ? json_array_size(json)
                                                    : json_object_size(json));
}

static void same(const struct rk_in *in, json_t *json)
{
    switch (json_typeof(json)) {
    case JSON_OBJECT: assert_int_equal(in->type, RK_IN_MAP); break;
    case JSON_ARRAY: assert_int_equal(in->type, RK_IN_ARRAY); break;
    case JSON_STRING:
        assert_int_equal(in->type, RK_IN_TEXT);
        assert_true(rk_slice_is_equal(
            in->text, rk_slice_of(json_string_value(json), json_string_length(json))));
        return;
    case JSON_INTEGER:
        assert_int_equal(in->type,
                         json_integer_value(json) < 0 ? RK_IN_NEGATIVE : RK_IN_UINT);
        assert_int_equal(in->number, json_integer_value(json));
        return;
    case JSON_REAL: {
        /* An integer, too, where one of the text is above 63 bits. */
        double real = in->type == RK_IN_REAL       ? in->real
                      : in->type == RK_IN_NEGATIVE ? (double)(int64_t)in->number
                                                   : (double)in->number;
        assert_true(real == json_real_value(json));
        assert_true(in->type != RK_IN_REAL ||
                    signbit(real) == signbit(json_real_value(json)));
        return;
    }
    case JSON_TRUE:
    case JSON_FALSE:
        assert_int_equal(in->type, RK_IN_BOOL);
        assert_int_equal(in->number, json_is_true(json));
        return;
    case JSON_NULL: assert_int_equal(in->type, RK_IN_NIL); return;
    }
    same_items(in, json);
}

static bool compare(const char *text, size_t size)
{
    const size_t flags = JSON_REJECT_DUPLICATES | JSON_DECODE_ANY | JSON_ALLOW_NUL;
    struct rk_api_error error;
    struct rk_in in;
    struct rk_json json;
    json_error_t fault;
    enum rk_status status = rk_in_open_json(&in, &json, rk_slice_of(text, size), &error);
    json_t *tree = json_loadb(text, size, flags, &fault);
    /* Those above 63 bits are reals to it, and those above 64 none to us. */
    if (tree == NULL && json_error_code(&fault) == json_error_numeric_overflow &&
        (status == RK_OK || strstr(error.text, "does not fit in 64 bits") == NULL))
        tree = json_loadb(text, size, flags | JSON_DECODE_INT_AS_REAL, &fault);
    if ((status == RK_OK) != (tree != NULL))
        fail_msg("%s, but jansson: %s: %.*s", status == RK_OK ? "read" : error.text,
                 tree != NULL ? "read" : fault.text, (int)size, text);
    if (status == RK_OK) same(&in, tree);
    json_decref(tree);
    rk_json_close(&json);
    return status == RK_OK;
}

static void test_as_jansson(void **state)
{
    (void)state;
    enum { ROUNDS = 60000, CHANGES = 3, ROOM = 256 };
    static const char bytes[] = "{}[],:\"\\0123456789-+.eEutfn \n\x01\x80\xc3\xff"
                                "ad8";
    struct rk_random random;
    uint32_t read = 0;
    rk_random_init(&random, 8);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        char text[ROOM];
        const char *seed = seeds[round % (sizeof(seeds) / sizeof(seeds[0]))];
        size_t size = strlen(seed);
        memcpy(text, seed, size + 1);
        for (uint64_t i = rk_random_below(&random, CHANGES + 1); i > 0; i--) {
            size_t at = rk_random_below(&random, size);
            char byte = bytes[rk_random_below(&random, sizeof(bytes) - 1)];
            if (rk_random_below(&random, 2) == 0) { /* in place, else between */
                text[at] = byte;
                continue;
            }
            memmove(text + at + 1, text + at, size - at);
            text[at] = byte;
            size++;
        }
        read += compare(text, size);
    }
    assert_in_range(read, ROUNDS / 5, ROUNDS / 5 * 4);
}

static void test_long_numbers(void **state)
{
    (void)state;
    static char text[2000];
    for (size_t size = 60; size < 900; size += 13) {
        (void)snprintf(text, sizeof(text), "[0.%0*d,%0*d.5,1%0*d.0]", (int)size, 7, 1, 3,
                       (int)size / 2, 1);
        (void)compare(text, strlen(text));
        (void)snprintf(text, sizeof(text), "1%0*d.0", (int)size, 1);
        assert_int_equal(compare(text, strlen(text)), size < 309);
    }
}

/* As printf and strtod would have it. */
static void check_real(double value)
{
    char text[RK_REAL_SIZE + 1], wanted[RK_REAL_SIZE + 3];
    for (int digits = 15; digits <= 17; digits++) {
        (void)snprintf(wanted, sizeof(wanted), "%.*g", digits, value);
        if (strtod(wanted, NULL) == value) break;
    }
    size_t size = strlen(wanted);
    if (strpbrk(wanted, ".e") == NULL) memcpy(wanted + size, ".0", 3);
    text[rk_real_print(text, value)] = '\0';
    assert_string_equal(text, wanted);
}

static void test_reals(void **state)
{
    (void)state;
    static const double some[] = {0.0,
                                  -0.0,
                                  1.0,
                                  -1.5,
                                  0.1,
                                  1e-4,
                                  9.9e-5,
                                  1e15,
                                  999999999999999.9,
                                  0.5,
                                  1e14,
                                  5e-324,
                                  1e300,
                                  0.3,
                                  2.5,
                                  100.0,
                                  1e22,
                                  9007199254740993.0,
                                  4.35,
                                  0.30000000000000004,
                                  9.999999999999999,
                                  99.99999999999999};
    struct rk_random random;
    rk_random_init(&random, 9);
    for (size_t i = 0; i < sizeof(some) / sizeof(some[0]); i++)
        check_real(some[i]);
    for (int i = 0; i < 200000; i++) {
        uint64_t bits = rk_random_next(&random);
        double value = (double)(int64_t)bits;
        int places = (int)rk_random_below(&random, 24);
        if (i % 4 == 0) value = (double)(bits >> (8 + places * 2));
        for (; places > 0; places--)
            value /= 10;
        check_real(value);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_as_jansson),
        cmocka_unit_test(test_long_numbers),
        cmocka_unit_test(test_reals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
