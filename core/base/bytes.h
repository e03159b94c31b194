/* bytes.h - borrowed slices, growing buffers, and the fixed-width and varint codec
 * used by every format of wire and disk. Integers are little-endian; varints LEB128. */
#ifndef RK_BASE_BYTES_H
#define RK_BASE_BYTES_H

#include "base/status.h"

#include <stddef.h>
#include <string.h>

/* Converts an integer of that many bits between host order and little-endian. */
#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
#define RK_LITTLE_ENDIAN(bits, value) (value)
#else
#define RK_LITTLE_ENDIAN(bits, value) __builtin_bswap##bits(value)
#endif

/* Borrowed bytes. data may be NULL only when size is 0. */
struct rk_slice {
    const uint8_t *data;
    size_t size;
};

#define RK_SLICE_EMPTY ((struct rk_slice){NULL, 0})
#define RK_SLICE_LITERAL(text)                                                             \
    ((struct rk_slice){(const uint8_t *)(text), sizeof(text) - 1})

static inline struct rk_slice rk_slice_of(const void *data, size_t size)
{
    return (struct rk_slice){(const uint8_t *)data, size};
}

static inline struct rk_slice rk_slice_of_string(const char *text)
{
    return (struct rk_slice){(const uint8_t *)text, strlen(text)};
}

static inline bool rk_slice_is_equal(struct rk_slice a, struct rk_slice b)
{
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

/* The bytes from `offset` on, which must not exceed the size. */
static inline struct rk_slice rk_slice_from(struct rk_slice slice, size_t offset)
{
    return (struct rk_slice){slice.data + offset, slice.size - offset};
}

/* memcmp order, shorter first on a common prefix: <0, 0, >0. */
int rk_slice_compare(struct rk_slice a, struct rk_slice b);
bool rk_slice_has_prefix(struct rk_slice slice, struct rk_slice prefix);

/* A growing buffer. A failed append leaves it unchanged except for `is_failed`, which
 * stays set until rk_buf_reset, so a run of appends needs one check at its end. */
struct rk_buf {
    uint8_t *data; /* owned */
    size_t size;
    size_t capacity;
    bool is_failed;
};

void rk_buf_init(struct rk_buf *buf);
void rk_buf_fini(struct rk_buf *buf);
void rk_buf_reset(struct rk_buf *buf); /* size 0, memory kept */
RK_MUST_CHECK enum rk_status rk_buf_grow(struct rk_buf *buf, size_t extra);
RK_MUST_CHECK static inline enum rk_status rk_buf_reserve(struct rk_buf *buf, size_t extra)
{
    bool has_room = buf->data != NULL && buf->capacity - buf->size >= extra;
    return has_room ? RK_OK : rk_buf_grow(buf, extra);
}
void rk_buf_append(struct rk_buf *buf, const void *data, size_t size);
void rk_buf_append_slice(struct rk_buf *buf, struct rk_slice slice);
void rk_buf_append_string(struct rk_buf *buf, const char *text);
__attribute__((format(printf, 2, 3))) void rk_buf_printf(struct rk_buf *buf,
                                                         const char *format, ...);
/* size more bytes at the end, not initialised; NULL (and is_failed) without memory. */
static inline uint8_t *rk_buf_extend(struct rk_buf *buf, size_t size)
{
    if (buf->is_failed || rk_buf_reserve(buf, size) != RK_OK) {
        buf->is_failed = true;
        return NULL;
    }
    uint8_t *at = buf->data + buf->size;
    buf->size += size;
    return at;
}
static inline void rk_buf_u8(struct rk_buf *buf, uint8_t value)
{
    uint8_t *at = buf->size < buf->capacity && !buf->is_failed ? buf->data + buf->size++
                                                               : rk_buf_extend(buf, 1);
    if (at != NULL) *at = value;
}
void rk_buf_u16(struct rk_buf *buf, uint16_t value);
void rk_buf_u32(struct rk_buf *buf, uint32_t value);
void rk_buf_u64(struct rk_buf *buf, uint64_t value);
void rk_buf_varint_long(struct rk_buf *buf, uint64_t value);
static inline void rk_buf_varint(struct rk_buf *buf, uint64_t value)
{
    if (value < 0x80)
        rk_buf_u8(buf, (uint8_t)value);
    else
        rk_buf_varint_long(buf, value);
}
void rk_buf_zigzag(struct rk_buf *buf, int64_t value);
void rk_buf_blob(struct rk_buf *buf, struct rk_slice slice); /* varint size, bytes */
/* RK_ENOMEM if an append failed since the last reset. */
RK_MUST_CHECK enum rk_status rk_buf_check(const struct rk_buf *buf);
static inline struct rk_slice rk_buf_slice(const struct rk_buf *buf)
{
    return (struct rk_slice){buf->data, buf->size};
}

static inline size_t rk_varint_size(uint64_t value)
{
    size_t size = 1;
    for (; value >= 0x80; value >>= 7)
        size++;
    return size;
}

static inline void rk_put_u16(uint8_t *out, uint16_t value)
{
    value = RK_LITTLE_ENDIAN(16, value);
    memcpy(out, &value, sizeof(value));
}
static inline void rk_put_u32(uint8_t *out, uint32_t value)
{
    value = RK_LITTLE_ENDIAN(32, value);
    memcpy(out, &value, sizeof(value));
}
static inline void rk_put_u64(uint8_t *out, uint64_t value)
{
    value = RK_LITTLE_ENDIAN(64, value);
    memcpy(out, &value, sizeof(value));
}
static inline uint16_t rk_take_u16(const uint8_t *in)
{
    uint16_t value;
    memcpy(&value, in, sizeof(value));
    return RK_LITTLE_ENDIAN(16, value);
}
static inline uint32_t rk_take_u32(const uint8_t *in)
{
    uint32_t value;
    memcpy(&value, in, sizeof(value));
    return RK_LITTLE_ENDIAN(32, value);
}
static inline uint64_t rk_take_u64(const uint8_t *in)
{
    uint64_t value;
    memcpy(&value, in, sizeof(value));
    return RK_LITTLE_ENDIAN(64, value);
}

/* Reads input of unknown origin. After a read past the end, is_failed is set and all
 * later reads give zero or empty slices: one check at the end is enough. Slices point
 * into the input. */
struct rk_reader {
    const uint8_t *at;
    const uint8_t *end;
    bool is_failed;
};

void rk_reader_init(struct rk_reader *reader, struct rk_slice input);
static inline size_t rk_reader_left(const struct rk_reader *reader)
{
    return (size_t)(reader->end - reader->at);
}
uint8_t rk_read_past(struct rk_reader *reader); /* fails: 0 */
static inline uint8_t rk_read_u8(struct rk_reader *reader)
{
    bool has_one = !reader->is_failed && reader->at != reader->end;
    return has_one ? *reader->at++ : rk_read_past(reader);
}
uint16_t rk_read_u16(struct rk_reader *reader);
uint32_t rk_read_u32(struct rk_reader *reader);
uint64_t rk_read_u64(struct rk_reader *reader);
uint64_t rk_read_varint_long(struct rk_reader *reader);
static inline uint64_t rk_read_varint(struct rk_reader *reader) /* over 64 bits or overlong:
                                                                 * failed */
{
    bool is_short = !reader->is_failed && reader->at != reader->end && *reader->at < 0x80;
    return is_short ? *reader->at++ : rk_read_varint_long(reader);
}
int64_t rk_read_zigzag(struct rk_reader *reader);
struct rk_slice rk_read_blob(struct rk_reader *reader);
struct rk_slice rk_read_bytes(struct rk_reader *reader, size_t size);
/* RK_EPROTO after a failed read, or with bytes left over when must_end. */
RK_MUST_CHECK enum rk_status rk_reader_check(const struct rk_reader *reader, bool must_end);

enum rk_hex_case { RK_HEX_LOWER, RK_HEX_UPPER, RK_HEX_ANY /* to decode */ };
/* Writes 2 * size digits without a NUL, and returns the position after them. */
char *rk_hex_encode(char *out, const uint8_t *data, size_t size, enum rk_hex_case letters);
/* Decodes `size` bytes. False: the text does not begin with 2 * size digits of that case,
 * and the contents of `out` are unspecified. */
bool rk_hex_decode(uint8_t *out, size_t size, struct rk_slice text,
                   enum rk_hex_case letters);

/* True for well-formed UTF-8 without NUL (RFC 3629). */
bool rk_slice_is_utf8(struct rk_slice slice);
/* Without the spaces, tabs and line ends at both ends. */
struct rk_slice rk_slice_trim(struct rk_slice slice);
/* How many bytes of it, from its beginning, JSON strings hold as they are: up to the first
 * quote, backslash or control character. */
size_t rk_slice_plain_size(struct rk_slice slice);
/* Appends the content of a JSON string, without the quotes. Bytes above 127 are copied. The
 * keys of job set members are hashes of this form, so it must not change. */
void rk_buf_append_json_escaped(struct rk_buf *buf, struct rk_slice text);
#endif
