#include "api/delivery_id.h"

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/slot.h"

enum {
    CHECK_SIZE = 3,
    BODY_MAX = 1 + 3 + 10 + 10 + 5 + CHECK_SIZE,
    TEXT_MAX = 1 + (BODY_MAX * 8 + 4) / 5,
    GROUPS_MAX = (BODY_MAX + 4) / 5,
    PARTS_MAX = 4,
};

_Static_assert(1 + 8 * GROUPS_MAX < (int)RK_DELIVERY_ID_SIZE, "the longest text fits");

static const char digits[] = "abcdefghijklmnopqrstuvwxyz234567";

/* The check covers the kind, which therefore precedes the body. The body is converted in
 * groups of five bytes and eight digits, and is padded with zeros to a whole group. */
struct binary {
    uint8_t kind;
    uint8_t body[5 * GROUPS_MAX + 3]; /* a group is accessed as eight bytes */
};

/* The value of each digit plus one. Other bytes have 0. */
static const uint8_t digit_values[256] = {
    ['a'] = 1, 2,  3,  4,  5,  6,  7,  8,  9,  10, 11,         12, 13, 14, 15, 16,
    17,        18, 19, 20, 21, 22, 23, 24, 25, 26, ['2'] = 27, 28, 29, 30, 31, 32,
};

static uint32_t check_of(const struct binary *binary, size_t size)
{
    return rk_crc32c(0, binary, 1 + size) & 0xffffff;
}

static size_t put_varint(uint8_t *out, uint64_t value)
{
    size_t size = 0;
    for (; value >= 0x80; value >>= 7)
        out[size++] = (uint8_t)(value | 0x80);
    out[size++] = (uint8_t)value;
    return size;
}

static size_t print(char *out, char kind, const uint64_t *parts, size_t part_count)
{
    struct binary binary = {.kind = (uint8_t)kind, .body = {RK_DELIVERY_ID_VERSION}};
    size_t size = 1;
    for (size_t i = 0; i < part_count; i++)
        size += put_varint(binary.body + size, parts[i]);
    RK_ASSERT(size + CHECK_SIZE <= BODY_MAX);
    rk_put_u32(binary.body + size, check_of(&binary, size));
    size += CHECK_SIZE;

    out[0] = kind;
    for (size_t group = 0; 5 * group < size; group++) {
        uint64_t bits = __builtin_bswap64(rk_take_u64(binary.body + 5 * group));
#pragma GCC unroll 8
        for (size_t i = 0; i < 8; i++)
            out[1 + 8 * group + i] = digits[bits >> (59 - 5 * i) & 31];
    }
    size_t text_size = 1 + (size * 8 + 4) / 5;
    out[text_size] = '\0';
    return text_size;
}

/* Returns the size of the body, or 0 if the text is not the only way to write one. */
static size_t decode_text(struct binary *out, struct rk_slice text)
{
    uint8_t padded[8 * GROUPS_MAX];
    if (text.size < 2 || text.size > TEXT_MAX) return 0;
    size_t digit_count = text.size - 1, size = digit_count * 5 / 8;
    memset(padded, digits[0], sizeof(padded));
    memcpy(padded, text.data + 1, digit_count);
    out->kind = text.data[0];
    for (size_t group = 0; 8 * group < digit_count; group++) {
        /* A byte that is no digit sets the highest bits. */
        uint64_t bits = 0;
#pragma GCC unroll 8
        for (size_t i = 0; i < 8; i++)
            bits = bits << 5 | (digit_values[padded[8 * group + i]] - UINT64_C(1));
        if (bits >> 40 != 0) return 0;
        rk_put_u64(out->body + 5 * group, __builtin_bswap64(bits << 24));
    }
    return digit_count * 5 % 8 < 5 && out->body[size] == 0 ? size : 0;
}

static enum rk_status parse(uint64_t *parts, size_t part_count, char kind,
                            struct rk_slice text)
{
    struct binary binary;
    if (text.size == 0 || text.data[0] != (uint8_t)kind) return RK_ERANGE;
    size_t size = decode_text(&binary, text);
    if (size <= CHECK_SIZE) return RK_ERANGE;
    size -= CHECK_SIZE;
    if (rk_take_u32(binary.body + size) != check_of(&binary, size)) return RK_ERANGE;

    struct rk_reader reader;
    rk_reader_init(&reader, rk_slice_of(binary.body, size));
    if (rk_read_u8(&reader) != RK_DELIVERY_ID_VERSION) return RK_ERANGE;
    for (size_t i = 0; i < part_count; i++)
        parts[i] = rk_read_varint(&reader);
    return rk_reader_check(&reader, true) == RK_OK ? RK_OK : RK_ERANGE;
}

size_t rk_delivery_id_print(char *out, const struct rk_delivery_id *id)
{
    uint64_t parts[PARTS_MAX] = {id->slot, id->history, id->message, id->attempt};
    bool is_message = id->attempt == 0;
    return print(out, is_message ? 'm' : 'd', parts, is_message ? 3 : 4);
}

enum rk_status rk_delivery_id_parse(struct rk_delivery_id *out, struct rk_slice text)
{
    uint64_t parts[PARTS_MAX] = {0};
    bool is_message = text.size != 0 && text.data[0] == 'm';
    enum rk_status status =
        is_message ? parse(parts, 3, 'm', text) : parse(parts, 4, 'd', text);
    if (status != RK_OK) return status;
    if (parts[0] >= RK_SLOT_COUNT || parts[3] > UINT32_MAX) return RK_ERANGE;
    if (is_message != (parts[3] == 0)) return RK_ERANGE;
    *out = (struct rk_delivery_id){
        .slot = (uint16_t)parts[0],
        .history = parts[1],
        .message = parts[2],
        .attempt = (uint32_t)parts[3],
    };
    return RK_OK;
}

size_t rk_fill_token_print(char *out, const struct rk_fill_token *token)
{
    uint64_t parts[PARTS_MAX] = {token->key_hash, token->history, token->index};
    return print(out, 'f', parts, 3);
}

enum rk_status rk_fill_token_parse(struct rk_fill_token *out, struct rk_slice text)
{
    uint64_t parts[PARTS_MAX] = {0};
    enum rk_status status = parse(parts, 3, 'f', text);
    if (status != RK_OK) return status;
    if (parts[0] > UINT32_MAX) return RK_ERANGE;
    *out = (struct rk_fill_token){(uint32_t)parts[0], parts[1], parts[2]};
    return RK_OK;
}
