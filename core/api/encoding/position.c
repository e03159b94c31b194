#include "api/table.h"

enum { DECIMAL_SIZE_MAX = 20 };

/* The value of each digit plus one. Other bytes have 0. */
static const uint8_t digit_values[256] = {
    ['0'] = 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, ['a'] = 11, 12, 13, 14, 15, 16,
};

/* Digits of base 10 or 16 into *out. False: none, or over 64 bits. */
static inline __attribute__((always_inline)) bool take_number(struct rk_slice *text,
                                                              uint32_t base, uint64_t *out)
{
    size_t used = 0;
    uint64_t value = 0;
    /* Sixteen digits cannot overflow. */
#pragma GCC unroll 16
    for (; used < 16; used++) {
        uint32_t digit = used < text->size ? digit_values[text->data[used]] - 1u : base;
        if (digit >= base) break;
        value = value * base + digit;
    }
    for (; used >= 16 && used < text->size; used++) {
        uint8_t c = text->data[used];
        uint32_t digit = digit_values[c] - 1u;
        if (digit >= base) break;
        if (value > UINT64_MAX / base ||
            __builtin_add_overflow(value * base, digit, &value))
            return false;
    }
    *text = rk_slice_of(text->data + used, text->size - used);
    *out = value;
    return used > 0;
}

static bool take_byte(struct rk_slice *text, uint8_t byte)
{
    if (text->size == 0 || text->data[0] != byte) return false;
    *text = rk_slice_of(text->data + 1, text->size - 1);
    return true;
}

enum rk_status rk_position_parse(struct rk_position *out, struct rk_slice text,
                                 struct rk_arena *arena)
{
    *out = (struct rk_position){0};
    if (text.size == 0) return RK_OK;
    if (text.size > RK_POSITION_TEXT_MAX) return RK_EINVAL;
    struct rk_position position = {0};
    if (!take_number(&text, 16, &position.history) || position.history == 0 ||
        !take_byte(&text, ':'))
        return RK_EINVAL;
    size_t capacity = (text.size + 1) / (sizeof("0=0,") - 1);
    if (capacity > RK_POSITION_ITEMS_MAX) capacity = RK_POSITION_ITEMS_MAX;
    if (capacity > 0) {
        position.items = rk_arena_alloc(arena, capacity * sizeof(*position.items));
        if (position.items == NULL) return RK_ENOMEM;
    }
    while (text.size > 0) {
        uint64_t group, index;
        if (position.count > 0 && !take_byte(&text, ',')) return RK_EINVAL;
        if (position.count == capacity || !take_number(&text, 10, &group) ||
            group > UINT32_MAX || !take_byte(&text, '=') || !take_number(&text, 10, &index))
            return RK_EINVAL;
        position.items[position.count++] =
            (struct rk_position_item){(uint32_t)group, index};
    }
    *out = position;
    return RK_OK;
}

/* Nearly every response has a position, and printf would cost as much as the rest of it. */
static uint8_t *put_decimal(uint8_t *at, uint64_t value)
{
    uint8_t text[2 * DECIMAL_SIZE_MAX] = {0}, *first = text + DECIMAL_SIZE_MAX;
    do
        *--first = (uint8_t)('0' + value % 10);
    while ((value /= 10) != 0);
    memcpy(at, first, DECIMAL_SIZE_MAX);
    return at + (text + DECIMAL_SIZE_MAX - first);
}

/* Spreads the nibbles over eight bytes, and converts all of them at once. */
static void put_eight_hex(uint8_t *at, uint32_t value)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    uint64_t bytes = value;
    bytes = (bytes | bytes << 16) & UINT64_C(0x0000ffff0000ffff);
    bytes = (bytes | bytes << 8) & UINT64_C(0x00ff00ff00ff00ff);
    bytes = (bytes | bytes << 4) & 0x0f * ones;
    uint64_t letters = (bytes + 6 * ones) >> 4 & ones;
    rk_put_u64(at, __builtin_bswap64(bytes + '0' * ones + ('a' - '0' - 10) * letters));
}

void rk_position_print(struct rk_buf *out, const struct rk_position *position)
{
    if (position->history == 0) return;
    uint8_t *at =
        rk_buf_extend(out, (DECIMAL_SIZE_MAX + 1) * (1 + 2 * (size_t)position->count));
    if (at == NULL) return;
    int zeros = __builtin_clzll(position->history) / 4;
    uint64_t digits = position->history << 4 * zeros;
    put_eight_hex(at, (uint32_t)(digits >> 32));
    put_eight_hex(at + 8, (uint32_t)digits);
    at += 16 - zeros;
    *at++ = ':';
    for (uint32_t i = 0; i < position->count; i++) {
        if (i > 0) *at++ = ',';
        at = put_decimal(at, position->items[i].group);
        *at++ = '=';
        at = put_decimal(at, position->items[i].index);
    }
    out->size = (size_t)(at - out->data);
}
