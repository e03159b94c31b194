/* Finds the end of a msgpack object without decoding it. */
#include "api/api.h"

/* size: its own bytes, without the items that it contains. */
struct item {
    uint64_t size;
    uint64_t child_count;
    bool is_container;
};

/* The codes from 0xc0 to 0xdf. */
static const struct {
    uint8_t size;        /* without what the length counts; 0: the code is reserved */
    uint8_t length_size; /* the length follows the code */
    uint8_t per_length;  /* items for each unit of the length; 0: it counts bytes */
} codes[32] = {
    {1, 0, 0}, {0, 0, 0}, {1, 0, 0}, {1, 0, 0},              /* nil, reserved, bool */
    {2, 1, 0}, {3, 2, 0}, {5, 4, 0},                         /* bin */
    {3, 1, 0}, {4, 2, 0}, {6, 4, 0},                         /* ext */
    {5, 0, 0}, {9, 0, 0},                                    /* float */
    {2, 0, 0}, {3, 0, 0}, {5, 0, 0}, {9, 0, 0},              /* uint */
    {2, 0, 0}, {3, 0, 0}, {5, 0, 0}, {9, 0, 0},              /* int */
    {3, 0, 0}, {4, 0, 0}, {6, 0, 0}, {10, 0, 0}, {18, 0, 0}, /* fixext */
    {2, 1, 0}, {3, 2, 0}, {5, 4, 0},                         /* str */
    {3, 2, 1}, {5, 4, 1}, {3, 2, 2}, {5, 4, 2},              /* array, map */
};

/* The sizes of the most frequent items, by their first byte. Other items have 0. */
#define TIMES_4(n, step) (n), (n) + (step), (n) + 2 * (step), (n) + 3 * (step)
#define TIMES_16(n, step)                                                                  \
    TIMES_4(n, step), TIMES_4((n) + 4 * (step), step), TIMES_4((n) + 8 * (step), step),    \
        TIMES_4((n) + 12 * (step), step)
#define TIMES_32(n, step) TIMES_16(n, step), TIMES_16((n) + 16 * (step), step)
static const uint8_t scalar_sizes[256] = {
    TIMES_32(1, 0),
    TIMES_32(1, 0),
    TIMES_32(1, 0),
    TIMES_32(1, 0),          /* positive fixint */
    [0xa0] = TIMES_32(1, 1), /* fixstr */
    [0xcc] = 2,
    [0xcd] = 3,
    [0xce] = 5,
    [0xcf] = 9, /* uint */
};

/* Reads only the header, so the size may exceed `left`, which is not 0. RK_EBUSY: the
 * header is incomplete. RK_EINVAL: the code is reserved. */
static inline __attribute__((always_inline)) enum rk_status
item_read(struct item *out, const uint8_t *at, size_t left)
{
    uint8_t code = *at;
    *out = (struct item){.size = 1};
    if ((code & 0xe0) == 0xa0) {
        out->size += code & 0x1fu;
    } else if ((code & 0xe0) == 0x80) {
        out->child_count = code < 0x90 ? 2u * (code & 0x0f) : code & 0x0fu;
        out->is_container = true;
    } else if ((code & 0xe0) == 0xc0) {
        unsigned length_size = codes[code & 0x1f].length_size;
        out->size = codes[code & 0x1f].size;
        if (length_size == 0) return out->size != 0 ? RK_OK : RK_EINVAL;
        if (left <= length_size) return RK_EBUSY;
        uint64_t length = at[1];
        for (unsigned i = 2; i <= length_size; i++)
            length = length << 8 | at[i];
        out->child_count = length * codes[code & 0x1f].per_length;
        out->is_container = codes[code & 0x1f].per_length != 0;
        if (!out->is_container) out->size += length;
    }
    return RK_OK;
}

/* Every item has at least one byte, so `at + items` never falls. Both loops therefore
 * compare it with their limit only when they stop. */
enum rk_status rk_msgpack_scan(struct rk_msgpack_scan *scan, struct rk_slice in, size_t max)
{
    size_t at = scan->at, end = in.size < max ? in.size : max;
    uint64_t items = scan->items == 0 && at == 0 ? 1 : scan->items;
    uint32_t seen = scan->seen;
    enum rk_status status = RK_EBUSY;
    for (; items > 0 && at < end; seen++) {
        size_t size = scalar_sizes[in.data[at]];
        if (__builtin_expect(size - 1 < end - at, true)) {
            at += size;
            items--;
            continue;
        }
        struct item item;
        enum rk_status head = item_read(&item, in.data + at, in.size - at);
        if (head != RK_OK) {
            status = head;
            break;
        }
        if (item.size > end - at) {
            if (item.size > max - at) status = RK_ESIZE;
            break;
        }
        at += (size_t)item.size;
        items += item.child_count - 1;
    }
    *scan = (struct rk_msgpack_scan){.at = at, .items = items, .seen = seen};
    if (items == 0) return RK_OK;
    return items > max || at > max - items ? RK_ESIZE : status;
}

static enum rk_status measure(struct rk_slice bytes, size_t *size, uint32_t *deepest)
{
    /* An open container ends when `items` falls to its entry here. */
    uint64_t ends[RK_DEPTH_MAX + RK_FRAME_DEPTH];
    uint64_t items = 1; /* still to come */
    uint32_t depth = 0;
    size_t at = 0;
    *deepest = 0;
    for (; items > 0 && at < bytes.size; items--) {
        struct item item;
        enum rk_status status = item_read(&item, bytes.data + at, bytes.size - at);
        if (status == RK_EINVAL) return status;
        if (status != RK_OK || item.size > bytes.size - at) break;
        at += (size_t)item.size;
        if (!item.is_container) continue;
        while (depth > 0 && items <= ends[depth - 1])
            depth--;
        if (depth == RK_DEPTH_MAX + RK_FRAME_DEPTH) return RK_ERANGE;
        ends[depth++] = items - 1;
        if (depth > *deepest) *deepest = depth;
        items += item.child_count;
    }
    if (at + items > RK_ANSWER_MAX) return RK_EINVAL;
    if (items > 0) return RK_EBUSY;
    *size = at;
    return RK_OK;
}

enum rk_status rk_msgpack_measure(struct rk_slice bytes, size_t *size)
{
    uint32_t deepest;
    return measure(bytes, size, &deepest);
}

uint32_t rk_msgpack_depth(struct rk_slice bytes)
{
    size_t size = 0;
    uint32_t deepest;
    enum rk_status status = measure(bytes, &size, &deepest);
    return status == RK_OK && size == bytes.size ? deepest : UINT32_MAX;
}
