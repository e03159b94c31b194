/* The generated writers of msgpack responses. Each put_ function returns the position after
 * its item, or NULL to decline the response.
 *
 * The limit is SLACK bytes before the end of the buffer. It is checked once per field and
 * for each text, and the slack covers the keys, numbers and headers in between. */
#include "api/encoding/codec.h"

#include "api/encoding/reply_parts.h"
#include "api/reply_shapes_private.h"

#include <msgpack.h>

enum { SLACK = 64, FIXMAP = 0x80, FIXSTR = 0xa0, FALSE_CODE = 0xc2, MAP16 = 0xde };

static inline int advance(void *context, const char *data, size_t size)
{
    uint8_t **at = context;
    memcpy(*at, data, size);
    *at += size;
    return 0;
}

#define FLAT       __attribute__((flatten))
#define PACKER(at) (&(msgpack_packer){&(at), advance})

FLAT static uint8_t *put_uint(uint8_t *at, uint64_t value)
{
    (void)msgpack_pack_uint64(PACKER(at), value);
    return at;
}

FLAT static uint8_t *put_array(uint8_t *at, uint32_t count)
{
    (void)msgpack_pack_array(PACKER(at), count);
    return at;
}

static inline uint8_t *put_bytes(uint8_t *at, const uint8_t *limit, struct rk_slice bytes)
{
    if ((ptrdiff_t)bytes.size > limit - at) return NULL;
    if (bytes.size != 0) memcpy(at, bytes.data, bytes.size);
    return at + bytes.size;
}

FLAT static uint8_t *put_text(uint8_t *at, const uint8_t *limit, struct rk_slice text)
{
    (void)msgpack_pack_str(PACKER(at), text.size);
    return put_bytes(at, limit, text);
}

FLAT static uint8_t *put_value(uint8_t *at, const uint8_t *limit,
                               const struct rk_value *value)
{
    if (value->encoding == RK_ENCODING_RAW)
        (void)msgpack_pack_bin(PACKER(at), value->bytes.size);
    else if (value->encoding != RK_ENCODING_MSGPACK)
        return NULL;
    return put_bytes(at, limit, value->bytes);
}

static uint8_t *put_strings(uint8_t *at, const uint8_t *limit,
                            const struct rk_strings *strings)
{
    at = put_array(at, strings->count);
    for (uint32_t i = 0; i < strings->count && at != NULL; i++)
        at = put_text(at, limit, strings->items[i]);
    return at;
}

static uint8_t *put_wide_map(uint8_t *at, uint32_t count)
{
    *at = MAP16;
    rk_put_u16(at + 1, __builtin_bswap16((uint16_t)count));
    return at + 3;
}

static uint8_t *put_headers(uint8_t *at, const uint8_t *limit,
                            const struct rk_headers *headers)
{
    at = put_wide_map(at, headers->count);
    for (uint32_t i = 0; i < headers->count && at != NULL; i++) {
        if (!rk_header_is_readable(headers, i)) return NULL;
        at = put_text(at, limit, headers->items[i].name);
        if (at != NULL) at = put_text(at, limit, headers->items[i].value);
    }
    return at;
}

RK_TEMPLATE uint8_t *put_key(uint8_t *at, const uint8_t *limit, const char *name,
                             uint8_t size)
{
    if (at > limit || size > 31) return NULL;
    *at = FIXSTR | size;
    memcpy(at + 1, name, size);
    return at + 1 + size;
}

RK_TEMPLATE uint8_t *put_field(uint8_t *at, const uint8_t *limit,
                               const struct rk_part *part, const void *base)
{
    const void *member = rk_part_member(part, base);
    at = put_key(at, limit, part->name, part->name_size);
    if (at == NULL) return NULL;
    switch (part->kind) {
    case RK_PART_BOOL: *at = FALSE_CODE | *(const bool *)member; return at + 1;
    case RK_PART_IS_OK:
        *at = FALSE_CODE | (*(const enum rk_status *)member == RK_OK);
        return at + 1;
    case RK_PART_U8: return put_uint(at, *(const uint8_t *)member);
    case RK_PART_U32: return put_uint(at, *(const uint32_t *)member);
    case RK_PART_U64: return put_uint(at, *(const uint64_t *)member);
    case RK_PART_TEXT: return put_text(at, limit, *(const struct rk_slice *)member);
    case RK_PART_VALUE: return put_value(at, limit, member);
    case RK_PART_STRINGS: return put_strings(at, limit, member);
    case RK_PART_HEADERS: return put_headers(at, limit, member);
    default: return NULL;
    }
}

/* Writes the fields of one list item, and adds their number to *count. */
typedef uint8_t *line_writer(uint8_t *at, const uint8_t *limit,
                             const struct rk_reply *reply, const void *line,
                             uint32_t *count);

#define LINE_WRITER(name)                                                                  \
    static uint8_t *put_##name(uint8_t *at, const uint8_t *limit,                          \
                               const struct rk_reply *reply, const void *line,             \
                               uint32_t *count)                                            \
    {                                                                                      \
        RK_UNROLLED                                                                        \
        for (uint32_t i = 0; i < COUNT_OF(parts_##name); i++) {                            \
            if (at == NULL || !rk_part_is_shown(&parts_##name[i], reply, line)) continue;  \
            at = put_field(at, limit, &parts_##name[i], line);                             \
            ++*count;                                                                      \
        }                                                                                  \
        return at;                                                                         \
    }
LINE_WRITER(delivery)
LINE_WRITER(ack_line)
LINE_WRITER(entry)
LINE_WRITER(put_line)

static uint8_t *put_lines(uint8_t *at, const uint8_t *limit, const struct rk_part *part,
                          const struct rk_reply *reply, uint32_t *count)
{
    const struct rk_shape *shape = part->shape;
    line_writer *put = shape == &shape_delivery   ? put_delivery
                       : shape == &shape_ack_line ? put_ack_line
                       : shape == &shape_entry    ? put_entry
                       : shape == &shape_put_line ? put_put_line
                                                  : NULL;
    const uint8_t *line = rk_part_pointer(part, reply);
    uint32_t left = rk_part_count(part, reply);
    if (put == NULL) return NULL;
    if (part->kind == RK_PART_FIRST)
        return left != 0 ? put(at, limit, reply, line, count) : NULL;
    at = put_key(at, limit, part->name, part->name_size);
    if (at == NULL) return NULL;
    ++*count;
    for (at = put_array(at, left); left > 0 && at != NULL;
         left--, line += shape->item_size) {
        uint8_t *head = at;
        uint32_t field_count = 0;
        bool is_wide = shape->count > 15;
        if (at > limit) return NULL;
        at = put(at + (is_wide ? 3 : 1), limit, reply, line, &field_count);
        if (is_wide)
            (void)put_wide_map(head, field_count);
        else
            *head = (uint8_t)(FIXMAP | field_count);
    }
    return at;
}

RK_TEMPLATE uint8_t *put_reply(uint8_t *head, const uint8_t *limit,
                               const struct rk_part *parts, uint32_t part_count,
                               const struct rk_reply *reply)
{
    uint8_t *at = head + 3;
    uint32_t count = 0;
    RK_UNROLLED
    for (uint32_t i = 0; i < part_count; i++) {
        if (at == NULL || !rk_part_is_shown(&parts[i], reply, reply)) continue;
        if (parts[i].shape != NULL) {
            at = put_lines(at, limit, &parts[i], reply, &count);
        } else {
            at = put_field(at, limit, &parts[i], reply);
            count++;
        }
    }
    (void)put_wide_map(head, count);
    return at;
}

bool rk_codec_write_reply(struct rk_buf *out, const struct rk_reply *reply)
{
    if (reply->status != RK_OK || out->is_failed || out->capacity - out->size < SLACK)
        return false;
    uint8_t *at = out->data + out->size;
    const uint8_t *limit = out->data + out->capacity - SLACK;
#define CASE(id)                                                                           \
    case RK_OP_##id:                                                                       \
        at = put_reply(at, limit, reply_##id, COUNT_OF(reply_##id), reply);                \
        break;
    switch (reply->op) {
        RK_CODEC_OPERATIONS(CASE)
    default: return false;
    }
    if (at != NULL) out->size = (size_t)(at - out->data);
    return at != NULL;
}
