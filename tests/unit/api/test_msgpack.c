/* Compares the in-place reader with msgpack-c on seeded random input, and pins the bytes
 * that the writer produces. */
#include "api/encoding/in.h"
#include "api/encoding/pack.h"
#include "api/encoding/unpack.h"
#include "base/random.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { SEEDS = 20000 };

static void append_random(struct rk_buf *out, struct rk_random *random, uint64_t size)
{
    while (size-- > 0)
        rk_buf_u8(out, (uint8_t)rk_random_next(random));
}

/* Any first byte, so that every encoding occurs, including those that are not the shortest.
 */
static void generate(struct rk_buf *out, struct rk_random *random, int depth)
{
    /* From 0xc0: the size of the length field, and of the content that it does not count.
     */
    static const char lengths[] = "00001241240000000000000001242424";
    static const uint8_t fixed[32] = {0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 4, 8, 1,
                                      2, 4, 8, 1, 2, 4, 8, 2, 3, 5, 9, 17};
    uint8_t code = (uint8_t)rk_random_next(random);
    if (rk_random_below(random, 2) == 0) code = 0xc0 | (code & 0x1f);
    bool is_container = (code & 0xe0) == 0x80 || (code >= 0xdc && code <= 0xdf);
    if (code == 0xc1 || (is_container && depth == 0)) code = 0xc0;
    rk_buf_u8(out, code);
    uint64_t size = (code & 0xe0) == 0xa0 ? code & 0x1f : 0;
    uint64_t items = (code & 0xe0) == 0x80 ? code & 0x0f : 0;
    if ((code & 0xe0) == 0xc0) {
        int width = lengths[code - 0xc0] - '0';
        uint64_t limit = code >= 0xdc ? 20 : width > 1 ? 600 : width == 1 ? 256 : 1;
        uint64_t length = rk_random_below(random, limit);
        while (width-- > 0)
            rk_buf_u8(out, (uint8_t)(length >> 8 * width));
        items = code >= 0xdc ? length : 0;
        size = code >= 0xdc ? 0 : length + fixed[code - 0xc0];
    }
    append_random(out, random, size);
    for (items *= (code & 0xf0) == 0x80 || code >= 0xde ? 2 : 1; items > 0; items--)
        generate(out, random, depth - 1);
}

static void compare(const struct rk_in *in, const msgpack_object *object);

static void compare_items(const struct rk_in *in, const msgpack_object *object)
{
    bool is_map = in->type == RK_IN_MAP;
    struct rk_in_walk walk;
    struct rk_in item;
    struct rk_slice key;
    assert_int_equal(in->count, is_map ? object->via.map.size : object->via.array.size);
    rk_in_walk_init(&walk, in);
    for (uint32_t i = 0; i < in->count; i++) {
        assert_true(rk_in_next(&walk, &key, &item));
        compare(&item, is_map ? &object->via.map.ptr[i].val : &object->via.array.ptr[i]);
        if (!is_map) continue;
        const msgpack_object *other = &object->via.map.ptr[i].key;
        assert_int_equal(walk.is_bad_key, other->type != MSGPACK_OBJECT_STR);
        if (!walk.is_bad_key)
            compare(&(struct rk_in){.type = RK_IN_TEXT, .text = key}, other);
    }
    assert_false(rk_in_next(&walk, &key, &item));
    assert_ptr_equal(walk.at, in->raw.data + in->raw.size);
}

static void compare(const struct rk_in *in, const msgpack_object *object)
{
    static const uint8_t types[] = {
        [MSGPACK_OBJECT_NIL] = RK_IN_NIL,
        [MSGPACK_OBJECT_BOOLEAN] = RK_IN_BOOL,
        [MSGPACK_OBJECT_POSITIVE_INTEGER] = RK_IN_UINT,
        [MSGPACK_OBJECT_NEGATIVE_INTEGER] = RK_IN_NEGATIVE,
        [MSGPACK_OBJECT_FLOAT32] = RK_IN_REAL,
        [MSGPACK_OBJECT_FLOAT64] = RK_IN_REAL,
        [MSGPACK_OBJECT_STR] = RK_IN_TEXT,
        [MSGPACK_OBJECT_BIN] = RK_IN_BYTES,
        [MSGPACK_OBJECT_EXT] = RK_IN_EXT,
        [MSGPACK_OBJECT_ARRAY] = RK_IN_ARRAY,
        [MSGPACK_OBJECT_MAP] = RK_IN_MAP,
    };
    struct rk_slice text;
    assert_int_equal(in->type, types[object->type]);
    switch (in->type) {
    case RK_IN_NIL: break;
    case RK_IN_BOOL: assert_int_equal(in->number, object->via.boolean); break;
    case RK_IN_UINT: assert_int_equal(in->number, object->via.u64); break;
    case RK_IN_NEGATIVE: assert_int_equal(in->number, object->via.i64); break;
    case RK_IN_REAL:
        assert_true(isnan(in->real) ? isnan(object->via.f64) : in->real == object->via.f64);
        break;
    case RK_IN_TEXT:
    case RK_IN_BYTES:
        assert_true(rk_unpack_text(&text, object) && rk_slice_is_equal(text, in->text));
        break;
    case RK_IN_EXT: /* its text begins with the type */
        assert_ptr_equal(in->text.data + 1, object->via.ext.ptr);
        assert_int_equal(in->text.size - 1, object->via.ext.size);
        break;
    default: compare_items(in, object);
    }
}

/* Returns whether the readers accept the input. */
static bool read_with_both(struct rk_slice bytes)
{
    struct rk_api_error error;
    struct rk_in in;
    msgpack_unpacked tree;
    enum rk_status status = rk_unpack(&tree, bytes);
    assert_int_equal(rk_in_open_msgpack(&in, bytes, &error), status);
    if (status == RK_OK) compare(&in, &tree.data);
    msgpack_unpacked_destroy(&tree);
    return status == RK_OK;
}

static void test_the_readers_agree(void **state)
{
    uint32_t accepted = 0;
    struct rk_buf bytes;
    (void)state;
    rk_buf_init(&bytes);
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct rk_random random;
        rk_random_init(&random, seed);
        rk_buf_reset(&bytes);
        generate(&bytes, &random, 4);
        assert_true(read_with_both(rk_buf_slice(&bytes)));
        size_t at = rk_random_below(&random, bytes.size);
        assert_false(read_with_both(rk_slice_of(bytes.data, at)));
        bytes.data[at] = (uint8_t)rk_random_next(&random);
        accepted += read_with_both(rk_buf_slice(&bytes));
    }
    assert_in_range(accepted, SEEDS / 10, SEEDS - SEEDS / 10);
    rk_buf_fini(&bytes);
}

static enum rk_status unpack(struct rk_slice bytes)
{
    msgpack_unpacked tree;
    enum rk_status status = rk_unpack(&tree, bytes);
    if (status != RK_OK) assert_null(tree.zone); /* msgpack-c has not seen the input */
    msgpack_unpacked_destroy(&tree);
    return status;
}

static void test_limits_are_checked_before_unpacking(void **state)
{
    struct rk_buf bytes;
    (void)state;
    assert_int_equal(unpack(RK_SLICE_LITERAL("\xdd\x0f\xff\xff\xff")), RK_EINVAL);
    assert_int_equal(unpack(RK_SLICE_LITERAL("\xdf\xff\xff\xff\xff\x01")), RK_EINVAL);
    rk_buf_init(&bytes);
    for (uint32_t excess = 0; excess <= 1; excess++) {
        rk_buf_reset(&bytes);
        for (uint32_t i = 0; i < RK_UNPACK_DEPTH_MAX + excess; i++)
            rk_pack_array(&bytes, 1);
        rk_pack_nil(&bytes);
        assert_int_equal(unpack(rk_buf_slice(&bytes)), excess ? RK_EINVAL : RK_OK);
        rk_buf_reset(&bytes);
        rk_pack_array(&bytes, RK_UNPACK_ITEMS_MAX - 1 + excess);
        for (uint32_t i = 1; i < RK_UNPACK_ITEMS_MAX + excess; i++)
            rk_pack_nil(&bytes);
        assert_int_equal(unpack(rk_buf_slice(&bytes)), excess ? RK_EINVAL : RK_OK);
    }
    rk_buf_fini(&bytes);
}

/* Stored values and their hashes depend on these bytes, whatever msgpack-c's version. */
static void test_converted_json_keeps_its_bytes(void **state)
{
    const struct rk_slice rows[][2] = {
#define ROW(json, packed) {RK_SLICE_LITERAL(json), RK_SLICE_LITERAL(packed)}
        ROW("[127,128,255,256]", "\x94\x7f\xcc\x80\xcc\xff\xcd\x01\x00"),
        ROW("[65535,65536]", "\x92\xcd\xff\xff\xce\x00\x01\x00\x00"),
        ROW("4294967296", "\xcf\x00\x00\x00\x01\x00\x00\x00\x00"),
        ROW("[-32,-33,-128,-129]", "\x94\xe0\xd0\xdf\xd0\x80\xd1\xff\x7f"),
        ROW("[-32768,-32769]", "\x92\xd1\x80\x00\xd2\xff\xff\x7f\xff"),
        ROW("[-2147483648,-2147483649]",
            "\x92\xd2\x80\x00\x00\x00\xd3\xff\xff\xff\xff\x7f\xff\xff\xff"),
        ROW("2.0", "\xcb\x40\x00\x00\x00\x00\x00\x00\x00"),
        ROW("{\"\":[null,false,true]}", "\x81\xa0\x93\xc0\xc2\xc3"),
        ROW("\"ghijklmnopqrstuvghijklmnopqrstuv\"",
            "\xd9 ghijklmnopqrstuvghijklmnopqrstuv"),
        ROW("{\"g\":1,\"h\":1,\"i\":1,\"j\":1,\"k\":1,\"l\":1,\"m\":1,\"n\":1,"
            "\"o\":1,\"p\":1,\"q\":1,\"r\":1,\"s\":1,\"t\":1,\"u\":1,\"v\":1}",
            "\xdf\0\0\0\x10\xa1g\1\xa1h\1\xa1i\1\xa1j\1\xa1k\1\xa1l\1\xa1m\1\xa1n\1"
            "\xa1o\1\xa1p\1\xa1q\1\xa1r\1\xa1s\1\xa1t\1\xa1u\1\xa1v\1"),
    };
    struct rk_arena arena;
    (void)state;
    rk_arena_init(&arena);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct rk_value packed, json = {rows[i][0], RK_ENCODING_JSON};
        assert_int_equal(rk_value_convert(&packed, json, RK_ENCODING_MSGPACK, &arena),
                         RK_OK);
        assert_int_equal(packed.bytes.size, rows[i][1].size);
        assert_memory_equal(packed.bytes.data, rows[i][1].data, rows[i][1].size);
    }
    rk_arena_fini(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_readers_agree),
        cmocka_unit_test(test_limits_are_checked_before_unpacking),
        cmocka_unit_test(test_converted_json_keeps_its_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
