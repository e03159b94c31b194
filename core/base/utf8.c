#include "base/bytes.h"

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
    enum { NEAR = 16 }; /* JSON inside a string has a quote every few bytes */
    size_t at = 0;
    for (; slice.size - at >= 8; at += 8) {
        uint64_t bytes = rk_take_u64(slice.data + at);
        uint64_t found = find_below(bytes, ' ') | find_below(bytes ^ EACH_BYTE('"'), 1) |
                         find_below(bytes ^ EACH_BYTE('\\'), 1);
        /* Only the marks after the first one can be false. */
        if (found != 0) return at + (size_t)__builtin_ctzll(found) / 8;
        if (at != NEAR) continue;
        while (slice.size - at >= 8 + BLOCK && is_plain_block(slice.data + at + 8))
            at += BLOCK;
    }
    while (at < slice.size && slice.data[at] >= ' ' && slice.data[at] != '"' &&
           slice.data[at] != '\\')
        at++;
    return at;
}

void rk_buf_append_json_escaped(struct rk_buf *buf, struct rk_slice text)
{
    static const char letters['\\' + 1] = {
        ['"'] = '"',  ['\\'] = '\\', ['\b'] = 'b', ['\f'] = 'f',
        ['\n'] = 'n', ['\r'] = 'r',  ['\t'] = 't'};
    while (text.size > 0) {
        size_t plain_size = rk_slice_plain_size(text);
        if (plain_size == text.size) break;
        uint8_t byte = text.data[plain_size];
        uint8_t *out = rk_buf_extend(buf, plain_size + (letters[byte] != 0 ? 2 : 6));
        if (out == NULL) return;
        memcpy(out, text.data, plain_size);
        out += plain_size;
        out[0] = '\\';
        out[1] = (uint8_t)letters[byte];
        if (letters[byte] == 0) {
            memcpy(out + 1, "u00", 3);
            rk_hex_encode((char *)out + 4, &byte, 1, RK_HEX_LOWER);
        }
        text = rk_slice_from(text, plain_size + 1);
    }
    rk_buf_append_slice(buf, text);
}
