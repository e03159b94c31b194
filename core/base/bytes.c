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

/* The reading half of bytes.h. Every read goes through take(), which checks the bounds. */

void rk_reader_init(struct rk_reader *reader, struct rk_slice input)
{
    reader->at = input.data;
    reader->end = input.size != 0 ? input.data + input.size : input.data;
    reader->is_failed = false;
}

/* The next size bytes, or NULL with the reader failed and nothing left in it. */
static const uint8_t *take(struct rk_reader *reader, size_t size)
{
    if (reader->is_failed || rk_reader_left(reader) < size) {
        reader->is_failed = true;
        reader->at = reader->end;
        return NULL;
    }
    const uint8_t *at = reader->at;
    reader->at = size != 0 ? at + size : at;
    return at;
}

static void fail(struct rk_reader *reader)
{
    reader->is_failed = true;
    reader->at = reader->end;
}

uint8_t rk_read_past(struct rk_reader *reader)
{
    fail(reader);
    return 0;
}

uint16_t rk_read_u16(struct rk_reader *reader)
{
    const uint8_t *at = take(reader, 2);
    return at != NULL ? rk_take_u16(at) : 0;
}

uint32_t rk_read_u32(struct rk_reader *reader)
{
    const uint8_t *at = take(reader, 4);
    return at != NULL ? rk_take_u32(at) : 0;
}

uint64_t rk_read_u64(struct rk_reader *reader)
{
    const uint8_t *at = take(reader, 8);
    return at != NULL ? rk_take_u64(at) : 0;
}

uint64_t rk_read_varint_long(struct rk_reader *reader)
{
    const uint8_t *at = reader->at;
    size_t left = reader->is_failed ? 0 : rk_reader_left(reader);
    uint64_t value = 0;
#pragma GCC unroll 10
    for (unsigned i = 0; i < VARINT_SIZE_MAX; i++) {
        if (i == left) break;
        uint64_t byte = at[i];
        value += byte << 7 * i;
        if (byte >= 0x80) {
            value -= UINT64_C(0x80) << 7 * i;
            continue;
        }
        /* The tenth byte holds one bit; a last byte of zero is an overlong form. */
        if ((i == VARINT_SIZE_MAX - 1 && byte > 1) || (i > 0 && byte == 0)) break;
        reader->at = at + i + 1;
        return value;
    }
    fail(reader);
    return 0;
}

int64_t rk_read_zigzag(struct rk_reader *reader)
{
    uint64_t value = rk_read_varint(reader);
    uint64_t sign = (value & 1) != 0 ? UINT64_MAX : 0;
    return (int64_t)((value >> 1) ^ sign);
}

struct rk_slice rk_read_blob(struct rk_reader *reader)
{
    uint64_t size = rk_read_varint(reader);
    if (size > rk_reader_left(reader)) {
        fail(reader);
        return RK_SLICE_EMPTY;
    }
    return rk_read_bytes(reader, (size_t)size);
}

struct rk_slice rk_read_bytes(struct rk_reader *reader, size_t size)
{
    const uint8_t *at = take(reader, size);
    return at != NULL ? rk_slice_of(at, size) : RK_SLICE_EMPTY;
}

enum rk_status rk_reader_check(const struct rk_reader *reader, bool must_end)
{
    if (reader->is_failed) return RK_EPROTO;
    if (must_end && reader->at != reader->end) return RK_EPROTO;
    return RK_OK;
}

/* The size of the well-formed sequence at `at`, 0 if there is none. The ranges are those
 * of RFC 3629 section 4: no overlong forms, no surrogates, nothing above U+10FFFF. */
static size_t sequence_size(const uint8_t *at, size_t left)
{
    uint8_t first = at[0];
    size_t size;
    uint8_t low = 0x80, high = 0xbf; /* bounds of the second byte */
    if (first >= 0xc2 && first <= 0xdf) {
        size = 2;
    } else if (first >= 0xe0 && first <= 0xef) {
        size = 3;
        if (first == 0xe0) low = 0xa0;
        if (first == 0xed) high = 0x9f;
    } else if (first >= 0xf0 && first <= 0xf4) {
        size = 4;
        if (first == 0xf0) low = 0x90;
        if (first == 0xf4) high = 0x8f;
    } else {
        return 0;
    }
    if (left < size || at[1] < low || at[1] > high) return 0;
    for (size_t i = 2; i < size; i++)
        if ((at[i] & 0xc0) != 0x80) return 0;
    return size;
}

#define EACH_BYTE(byte) (UINT64_C(0x0101010101010101) * (byte))

/* Not 0 if one of the eight bytes is below bound (1 to 128). A byte above it may be marked,
 * too, but only behind one that is. */
static uint64_t find_below(uint64_t bytes, uint8_t bound)
{
    return (bytes - EACH_BYTE(bound)) & ~bytes & EACH_BYTE(0x80);
}

static uint64_t take_eight(const uint8_t *at)
{
    uint64_t bytes;
    memcpy(&bytes, at, sizeof(bytes));
    return bytes;
}

/* Values of megabytes are looked at by these: 64 bytes at once. */
typedef uint8_t rk_bytes16 __attribute__((vector_size(16)));
typedef int8_t rk_signs16 __attribute__((vector_size(16)));
enum { BLOCK = 64 };

static rk_bytes16 take_sixteen(const uint8_t *at)
{
    rk_bytes16 bytes;
    memcpy(&bytes, at, sizeof(bytes));
    return bytes;
}

static rk_bytes16 fill_sixteen(uint8_t byte)
{
    return (rk_bytes16){0} + byte;
}

static bool has_any(rk_signs16 found)
{
    uint64_t halves[2];
    memcpy(halves, &found, sizeof(halves));
    return (halves[0] | halves[1]) != 0;
}

static bool is_ascii_block(const uint8_t *at)
{
    rk_signs16 found = {0};
    for (size_t i = 0; i < BLOCK; i += 16) {
        rk_bytes16 bytes = take_sixteen(at + i);
        found |= (rk_signs16)bytes < (rk_signs16){0};
        found |= bytes == fill_sixteen(0);
    }
    return !has_any(found);
}

static bool is_plain_block(const uint8_t *at)
{
    rk_signs16 found = {0};
    for (size_t i = 0; i < BLOCK; i += 16) {
        rk_bytes16 bytes = take_sixteen(at + i);
        found |= bytes < fill_sixteen(' ');
        found |= bytes == fill_sixteen('"');
        found |= bytes == fill_sixteen('\\');
    }
    return !has_any(found);
}

/* The size of its beginning that is ASCII without NUL. */
static size_t ascii_size(struct rk_slice slice)
{
    size_t at = 0;
    while (slice.size - at >= BLOCK && is_ascii_block(slice.data + at))
        at += BLOCK;
    for (; slice.size - at >= 8; at += 8) {
        uint64_t bytes = take_eight(slice.data + at);
        if (((bytes | (bytes - EACH_BYTE(1))) & EACH_BYTE(0x80)) != 0) break;
    }
    while (at < slice.size && (int8_t)slice.data[at] > 0)
        at++;
    return at;
}

bool rk_slice_is_utf8(struct rk_slice slice)
{
    while (slice.size > 0) {
        size_t size = slice.data[0] < 0x80 ? ascii_size(slice)
                                           : sequence_size(slice.data, slice.size);
        if (size == 0) return false;
        slice = rk_slice_from(slice, size);
    }
    return true;
}

size_t rk_slice_plain_size(struct rk_slice slice)
{
    size_t at = 0;
    while (slice.size - at >= BLOCK && is_plain_block(slice.data + at))
        at += BLOCK;
    for (; slice.size - at >= 8; at += 8) {
        uint64_t bytes = take_eight(slice.data + at);
        if ((find_below(bytes, ' ') | find_below(bytes ^ EACH_BYTE('"'), 1) |
             find_below(bytes ^ EACH_BYTE('\\'), 1)) != 0)
            break;
    }
    while (at < slice.size && slice.data[at] >= ' ' && slice.data[at] != '"' &&
           slice.data[at] != '\\')
        at++;
    return at;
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
