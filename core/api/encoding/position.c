#include "api/table.h"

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
    for (; used < text->size; used++) {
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

/* Nearly every answer has a position: printf would cost as much as the rest of it. */
static inline void put_number(struct rk_buf *out, uint64_t value, uint32_t base,
                              char behind)
{
    char text[24];
    size_t at = sizeof(text);
    if (behind != '\0') text[--at] = behind;
    do {
        text[--at] = "0123456789abcdef"[value % base];
        value /= base;
    } while (value > 0);
    rk_buf_append(out, text + at, sizeof(text) - at);
}

void rk_position_print(struct rk_buf *out, const struct rk_position *position)
{
    if (position->history == 0) return;
    put_number(out, position->history, 16, ':');
    for (uint32_t i = 0; i < position->count; i++) {
        put_number(out, position->items[i].group, 10, '=');
        put_number(out, position->items[i].index, 10, i + 1 < position->count ? ',' : '\0');
    }
}
