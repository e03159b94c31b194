/* A seeded fuzzer for the generated codecs. It builds requests from the rules of each
 * operation, with values at their limits, and then damages them. */
#include "codec_check.h"
#include "sample_reply.h"

#include "api/encoding/pack.h"
#include "base/random.h"

#include <inttypes.h>

#define OPERATION(id) RK_OP_##id,
static const enum rk_op operations[] = {RK_CODEC_OPERATIONS(OPERATION)};
enum { OPERATION_COUNT = sizeof(operations) / sizeof(operations[0]), ROUNDS = 6000 };

static struct rk_random generator;

static uint32_t below(uint64_t bound)
{
    return (uint32_t)rk_random_below(&generator, bound);
}

static uint64_t near_limits(uint64_t min, uint64_t max)
{
    const uint64_t edges[] = {min - (min != 0), min, max, max + 1};
    return below(12) == 0 ? edges[below(4)]
                          : min + below(max - min < 40 ? max - min + 1 : 40);
}

static void pack_name(struct rk_buf *out, size_t size)
{
    char text[RK_NAME_MAX + 1];
    if (size > sizeof(text)) size = sizeof(text);
    memset(text, (int)('a' + below(26)), size);
    if (size > 1 && below(20) == 0)
        memcpy(text + below(size - 1), &"\xc3\xa9\0a"[below(3)], 2);
    rk_pack_text(out, rk_slice_of(text, size));
}

static void pack_value(struct rk_buf *out, uint32_t depth)
{
    uint32_t count = below(depth == 0 ? 24 : 4);
    switch (below(depth < 2 ? 9 : 5)) {
    case 0: rk_pack_int(out, (int64_t)rk_random_next(&generator) >> below(64)); return;
    case 1: rk_pack_real(out, 1.5); return;
    case 2: rk_pack_binary(out, RK_SLICE_LITERAL("\0\1")); return;
    case 3: rk_pack_nil(out); return;
    case 4: pack_name(out, below(300)); return;
    case 5:
        for (count = RK_DEPTH_MAX - 3 + below(4); count > 0; count--)
            rk_pack_array(out, 1);
        rk_pack_array(out, 0);
        return;
    case 6:
        for (rk_pack_array(out, count); count > 0; count--)
            pack_value(out, depth + 1);
        return;
    default:
        for (rk_pack_map(out, count); count > 0; count--) {
            pack_name(out, 1 + below(8));
            pack_value(out, depth + 1 + below(3));
        }
    }
}

static void pack_object(struct rk_buf *out, struct rk_rules own, struct rk_rules common);

static void pack_field(struct rk_buf *out, const struct rk_field_rule *rule)
{
    const struct rk_field_info *info = rk_rule_info(rule);
    uint32_t count = below(4);
    rk_pack_string(out, info->name);
    switch (below(60) == 0 ? RK_KIND_VALUE : info->kind) {
    case RK_KIND_TEXT: pack_name(out, near_limits(rule->min, rule->max)); return;
    case RK_KIND_U8:
    case RK_KIND_U64: rk_pack_uint(out, near_limits(rule->min, rule->max)); return;
    case RK_KIND_BOOL: rk_pack_bool(out, count < 2); return;
    case RK_KIND_WORD: rk_pack_string(out, info->words[below(2)]); return;
    case RK_KIND_POSITION: rk_pack_string(out, count == 0 ? "" : "f00d:1=22,3=4"); return;
    case RK_KIND_STRINGS:
        for (rk_pack_array(out, count); count > 0; count--)
            pack_name(out, near_limits(1, RK_NAME_MAX));
        return;
    case RK_KIND_HEADERS:
        rk_pack_map(out, count);
        for (count *= 2; count > 0; count--)
            pack_name(out, below(4));
        return;
    case RK_KIND_MESSAGES:
    case RK_KIND_ENTRIES:
    case RK_KIND_RESOURCES:
        for (rk_pack_array(out, count); count > 0; count--)
            pack_object(out, rk_item_rules(rule), (struct rk_rules){NULL, 0});
        return;
    default: pack_value(out, 0);
    }
}

static void pack_object(struct rk_buf *out, struct rk_rules own, struct rk_rules common)
{
    size_t head = out->size;
    uint32_t count = 0, total = own.count + common.count, first = below(total);
    rk_pack_map(out, below(2) == 0 ? 0 : UINT16_MAX);
    for (uint32_t i = 0; i < total && count < 14; i++) {
        uint32_t at = (first + i) % total;
        const struct rk_field_rule *rule =
            at < own.count ? &own.rules[at] : &common.rules[at - own.count];
        uint32_t percent = rule->flags == RK_RULE_REQUIRED ? 97
                           : rule->field == RK_FIELD_VALUE ? 80
                           : rule->flags != 0              ? 50
                                                           : 12;
        if (below(100) >= percent) continue;
        for (int times = below(80) == 0 ? 2 : 1; times > 0; times--, count++)
            pack_field(out, rule);
    }
    rk_pack_set_count(out, head, count);
}

/* On a copy of exactly that size, so that a sanitizer sees a read past its end. */
static bool check_copy(enum rk_op op, const struct rk_buf *body, size_t size)
{
    struct rk_arena arena = {0};
    void *copy = memcpy(rk_malloc(size), body->data, size);
    bool is_read = codec_check_request(op, rk_slice_of(copy, size), &arena);
    rk_free(copy);
    rk_arena_fini(&arena);
    return is_read;
}

static void test_requests_are_read_alike(void **state)
{
    (void)state;
    for (size_t i = 0; i < OPERATION_COUNT; i++) {
        const struct rk_op_info *info = rk_op_info(operations[i]);
        uint32_t accepted = 0;
        for (int round = 0; round < ROUNDS; round++) {
            struct rk_buf body = {0};
            pack_object(&body, (struct rk_rules){info->rules, info->rule_count},
                        rk_rules_call);
            accepted += check_copy(info->op, &body, body.size);
            assert_false(check_copy(info->op, &body, below(body.size)));
            body.data[below(body.size)] ^= (uint8_t)(1 + below(255));
            (void)check_copy(info->op, &body, body.size);
            rk_buf_fini(&body);
        }
        assert_in_range(accepted, ROUNDS / 20, ROUNDS - ROUNDS / 20);
    }
}

static void test_a_structured_payload_needs_no_general_reader(void **state)
{
    struct rk_arena arena = {0};
    json_t *json =
        json_pack("{s:s, s:{s:[i,f,{s:n}], s:s}, s:{s:s}}", "topic", "mail", "data",
                  "items", -7, 0.5, "note", "to", "ann", "headers", "trace", "1");
    (void)state;
    assert_true(codec_check_request(
        RK_OP_QUEUE_PUBLISH, body_encode(json, RK_ENCODING_MSGPACK, &arena), &arena));
    json_decref(json);
    rk_arena_fini(&arena);
}

static void test_responses_are_written_alike(void **state)
{
    struct rk_arena arena = {0};
    (void)state;
    for (size_t i = 0; i < 2 * (size_t)OPERATION_COUNT; i++) {
        uint32_t written = 0;
        for (size_t capacity = 0; capacity < 1500; capacity++) {
            struct rk_reply reply;
            const struct rk_value value = {RK_SLICE_LITERAL("\x01"), (uint8_t)below(4)};
            sample_reply_fill(&reply, operations[i / 2]);
            reply.is_bulk = i % 2 != 0;
            reply.found = below(2) != 0;
            reply.fence = reply.version = rk_random_next(&generator) >> below(64);
            reply.value = value;
            reply.result_count = below(reply.result_count + 1);
            for (uint32_t line = 0; line < reply.message_count; line++)
                reply.messages[line].message = value;
            for (uint32_t line = 0; line < reply.entry_count; line++)
                reply.entries[line].value = value;
            written += codec_check_reply(&reply, capacity, &arena);
        }
        assert_true(written > 50);
    }
    rk_arena_fini(&arena);
}

static void test_positions_are_printed_as_by_printf(void **state)
{
    struct rk_arena arena = {0};
    (void)state;
    for (int round = 0; round < ROUNDS; round++) {
        struct rk_position_item item = {below(70), rk_random_next(&generator) >> below(64)};
        struct rk_position position = {rk_random_next(&generator) >> below(64) | 1, &item,
                                       1},
                           parsed;
        struct rk_buf text = {0};
        char expected[80];
        (void)snprintf(expected, sizeof(expected), "%" PRIx64 ":%u=%" PRIu64,
                       position.history, item.group, item.index);
        rk_position_print(&text, &position);
        assert_true(rk_slice_is_equal(rk_buf_slice(&text), rk_slice_of_string(expected)));
        assert_int_equal(rk_position_parse(&parsed, rk_buf_slice(&text), &arena), RK_OK);
        assert_true(parsed.history == position.history &&
                    parsed.items[0].index == item.index);
        rk_buf_fini(&text);
    }
    rk_arena_fini(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_requests_are_read_alike),
        cmocka_unit_test(test_a_structured_payload_needs_no_general_reader),
        cmocka_unit_test(test_responses_are_written_alike),
        cmocka_unit_test(test_positions_are_printed_as_by_printf),
    };
    rk_random_init(&generator, 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
