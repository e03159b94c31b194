#include "base/bytes.h"

#include "base/alloc.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    BUF_CAPACITY_MIN = 64,
    BUF_LARGE = 256 << 10,
    VARINT_SIZE_MAX = 10,
};

int rk_slice_compare(struct rk_slice a, struct rk_slice b)
{
    size_t common = a.size < b.size ? a.size : b.size;
    int order = common != 0 ? memcmp(a.data, b.data, common) : 0;
    if (order != 0) return order;
    return (a.size > b.size) - (a.size < b.size);
}

bool rk_slice_has_prefix(struct rk_slice slice, struct rk_slice prefix)
{
    if (slice.size < prefix.size) return false;
    return prefix.size == 0 || memcmp(slice.data, prefix.data, prefix.size) == 0;
}

void rk_buf_init(struct rk_buf *buf)
{
    *buf = (struct rk_buf){NULL, 0, 0, false};
}

void rk_buf_fini(struct rk_buf *buf)
{
    rk_free(buf->data);
    rk_buf_init(buf);
}

void rk_buf_reset(struct rk_buf *buf)
{
    buf->size = 0;
    buf->is_failed = false;
}

enum rk_status rk_buf_grow(struct rk_buf *buf, size_t extra)
{
    if (extra > SIZE_MAX / 2 - buf->size) return RK_ENOMEM;

    size_t capacity = buf->capacity < BUF_CAPACITY_MIN ? BUF_CAPACITY_MIN : buf->capacity;
    while (capacity < buf->size + extra)
        capacity *= 2;
    /* Copies of one large thing then fit into each other's blocks. */
    if (extra >= BUF_LARGE && extra >= buf->size) capacity = buf->size + extra + extra / 64;
    uint8_t *data = rk_realloc(buf->data, capacity);
    if (data == NULL) return RK_ENOMEM;
    buf->data = data;
    buf->capacity = capacity;
    return RK_OK;
}

void rk_buf_append(struct rk_buf *buf, const void *data, size_t size)
{
    if (size == 0) return;
    uint8_t *at = rk_buf_extend(buf, size);
    if (at != NULL) memcpy(at, data, size);
}

void rk_buf_append_slice(struct rk_buf *buf, struct rk_slice slice)
{
    rk_buf_append(buf, slice.data, slice.size);
}

void rk_buf_append_string(struct rk_buf *buf, const char *text)
{
    rk_buf_append(buf, text, strlen(text));
}

void rk_buf_printf(struct rk_buf *buf, const char *format, ...)
{
    char text[512]; /* most texts fit, and are formatted only once */
    va_list args;
    va_start(args, format);
    int size = vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    /* One byte more for the NUL that vsnprintf insists on; it is not part of the text. */
    if (size < 0 || buf->is_failed || rk_buf_reserve(buf, (size_t)size + 1) != RK_OK) {
        buf->is_failed = true;
        return;
    }
    if ((size_t)size < sizeof(text)) {
        memcpy(buf->data + buf->size, text, (size_t)size + 1);
    } else {
        va_start(args, format);
        vsnprintf((char *)buf->data + buf->size, (size_t)size + 1, format, args);
        va_end(args);
    }
    buf->size += (size_t)size;
}

void rk_buf_u16(struct rk_buf *buf, uint16_t value)
{
    uint8_t *at = rk_buf_extend(buf, 2);
    if (at != NULL) rk_put_u16(at, value);
}

void rk_buf_u32(struct rk_buf *buf, uint32_t value)
{
    uint8_t *at = rk_buf_extend(buf, 4);
    if (at != NULL) rk_put_u32(at, value);
}

void rk_buf_u64(struct rk_buf *buf, uint64_t value)
{
    uint8_t *at = rk_buf_extend(buf, 8);
    if (at != NULL) rk_put_u64(at, value);
}

/* Returns the position after it. */
static inline uint8_t *put_varint(uint8_t *at, uint64_t value)
{
    for (; value >= 0x80; value >>= 7)
        *at++ = (uint8_t)(value | 0x80);
    *at = (uint8_t)value;
    return at + 1;
}

/* With growth in a function of its own, the usual case saves no registers. */
__attribute__((noinline)) static void grow_for_varint(struct rk_buf *buf, uint64_t value)
{
    uint8_t *at = rk_buf_extend(buf, rk_varint_size(value));
    if (at != NULL) put_varint(at, value);
}

void rk_buf_varint_long(struct rk_buf *buf, uint64_t value)
{
    uint8_t *data = buf->data;
    if (buf->is_failed || buf->capacity - buf->size < VARINT_SIZE_MAX)
        grow_for_varint(buf, value);
    else
        buf->size = (size_t)(put_varint(data + buf->size, value) - data);
}

void rk_buf_zigzag(struct rk_buf *buf, int64_t value)
{
    uint64_t sign = value < 0 ? UINT64_MAX : 0;
    rk_buf_varint(buf, ((uint64_t)value << 1) ^ sign);
}

static inline void put_blob(struct rk_buf *buf, struct rk_slice slice)
{
    uint8_t *data = buf->data, *at = put_varint(data + buf->size, slice.size);
    buf->size = (size_t)(at - data) + slice.size;
    if (slice.size != 0) memcpy(at, slice.data, slice.size);
}

__attribute__((noinline)) static void grow_for_blob(struct rk_buf *buf,
                                                    struct rk_slice slice)
{
    /* Both or neither: a size without its bytes would be worse than nothing. */
    if (buf->is_failed || slice.size > SIZE_MAX / 2 ||
        rk_buf_reserve(buf, slice.size + VARINT_SIZE_MAX) != RK_OK)
        buf->is_failed = true;
    else
        put_blob(buf, slice);
}

void rk_buf_blob(struct rk_buf *buf, struct rk_slice slice)
{
    if (buf->is_failed || slice.size > SIZE_MAX / 2 ||
        buf->capacity - buf->size < slice.size + VARINT_SIZE_MAX)
        grow_for_blob(buf, slice);
    else
        put_blob(buf, slice);
}

enum rk_status rk_buf_check(const struct rk_buf *buf)
{
    return buf->is_failed ? RK_ENOMEM : RK_OK;
}

char *rk_hex_encode(char *out, const uint8_t *data, size_t size, enum rk_hex_case letters)
{
    const char *digits = letters == RK_HEX_UPPER ? "0123456789ABCDEF" : "0123456789abcdef";
    for (size_t i = 0; i < size; i++) {
        *out++ = digits[data[i] >> 4];
        *out++ = digits[data[i] & 15];
    }
    return out;
}

static int hex_value(uint8_t digit, enum rk_hex_case letters)
{
    if (digit >= '0' && digit <= '9') return digit - '0';
    if (digit >= 'a' && digit <= 'f' && letters != RK_HEX_UPPER) return digit - 'a' + 10;
    if (digit >= 'A' && digit <= 'F' && letters != RK_HEX_LOWER) return digit - 'A' + 10;
    return -1;
}

bool rk_hex_decode(uint8_t *out, size_t size, struct rk_slice text,
                   enum rk_hex_case letters)
{
    if (text.size / 2 < size) return false;
    for (size_t i = 0; i < size; i++) {
        int high = hex_value(text.data[2 * i], letters);
        int low = hex_value(text.data[2 * i + 1], letters);
        if (high < 0 || low < 0) return false;
        out[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

static bool is_space(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

struct rk_slice rk_slice_trim(struct rk_slice slice)
{
    while (slice.size > 0 && is_space(slice.data[0]))
        slice = rk_slice_from(slice, 1);
    while (slice.size > 0 && is_space(slice.data[slice.size - 1]))
        slice.size--;
    return slice;
}
