/* The form of replies in dedup records, snapshots and on peer links.
 *
 * u8 version, u8 operation, zigzag status, varint parts, then the parts that are set, in
 * the order of rk_shape_reply_log. A bool has no bytes: that it is there says true. Lines
 * of lists have all their parts. The last part is another such set with its parts.
 *
 * In version 2, a list states how many parts its lines have, so that lines can grow. It is
 * written only if a line has a value that version 1 lacks. */

#include "api/reply_shapes_private.h"
#include "base/assert.h"

#include <stddef.h>
#include <stdio.h>

/* --- Response
 *
 * Idempotency records and forwarded calls store a response as `u8 version, u8 operation,
 * zigzag status, varint parts`, followed by the parts whose bits are set.
 * `core/api/reply_shapes_private.h` lists the parts. In version 2, each list starts with
 * the number of parts in its lines. A response is written as version 2 only if a line
 * has a value that version 1 lacks, such as the tenant of a delivery. Part 63 is a
 * second `varint parts` with its parts, and also needs version 2. */

enum { LOG_VERSION = 2, LINES_MAX = 65536 };

const struct rk_shape rk_shape_reply_log = {
    "reply", reply_log_parts, COUNT_OF(reply_log_parts), sizeof(struct rk_reply), 0};

static void *at_of(const struct rk_part *part, const void *base)
{
    return (void *)((uintptr_t)base + part->offset);
}

static uint32_t *count_of(const struct rk_part *part, const void *base)
{
    return (void *)((uintptr_t)base + part->count_offset);
}

static void *pointer_of(const struct rk_part *part, const void *base)
{
    void *pointer;
    memcpy(&pointer, at_of(part, base), sizeof(pointer));
    return pointer;
}

static uint64_t further_parts(const void *reply);

RK_TEMPLATE bool is_set(const struct rk_part *part, const void *base)
{
    const void *at = at_of(part, base);
    switch (part->kind) {
    case RK_PART_BOOL: return *(const bool *)at;
    case RK_PART_U8:
    case RK_PART_LINE: return *(const uint8_t *)at != 0;
    case RK_PART_U32: return *(const uint32_t *)at != 0;
    case RK_PART_U64:
    case RK_PART_I64: return *(const uint64_t *)at != 0;
    case RK_PART_TEXT: return ((const struct rk_slice *)at)->size > 0;
    case RK_PART_VALUE: return ((const struct rk_value *)at)->encoding != RK_ENCODING_NONE;
    case RK_PART_STRINGS: return ((const struct rk_strings *)at)->count > 0;
    case RK_PART_HEADERS: return ((const struct rk_headers *)at)->count > 0;
    case RK_PART_FURTHER: return further_parts(base) != 0;
    case RK_PART_LIST: return *count_of(part, base) > 0;
    default: RK_ASSERT(part->kind == RK_PART_INLINE); return pointer_of(part, base) != NULL;
    }
}

/* Bit i is set if part i is. */
RK_TEMPLATE uint64_t set_parts(const struct rk_part *parts, uint32_t count,
                               const void *base)
{
    uint64_t set = 0;
    RK_UNROLLED
    for (uint32_t i = 0; i < count; i++)
        if (__builtin_expect(is_set(&parts[i], base), false)) set |= UINT64_C(1) << i;
    return set;
}

static uint64_t further_parts(const void *reply)
{
    const struct rk_shape *shape = reply_log_parts[COUNT_OF(reply_log_parts) - 1].shape;
    return set_parts(shape->parts, shape->count, reply);
}

static void put_value(struct rk_buf *out, const struct rk_value *value)
{
    rk_buf_u8(out, value->encoding);
    if (value->encoding != RK_ENCODING_NONE) rk_buf_blob(out, value->bytes);
}

static void put_strings(struct rk_buf *out, const struct rk_strings *strings)
{
    rk_buf_varint(out, strings->count);
    for (uint32_t i = 0; i < strings->count; i++)
        rk_buf_blob(out, strings->items[i]);
}

static void put_headers(struct rk_buf *out, const struct rk_headers *headers)
{
    rk_buf_varint(out, headers->count);
    for (uint32_t i = 0; i < headers->count; i++) {
        rk_buf_blob(out, headers->items[i].name);
        rk_buf_blob(out, headers->items[i].value);
    }
}

static uint32_t line_count_of(const struct rk_part *part, const void *base)
{
    return part->kind == RK_PART_LIST ? *count_of(part, base) : 1;
}

static uint32_t delivery_parts_needed(const struct rk_reply *reply)
{
    const struct rk_shape *shape = &shape_log_delivery;
    uint32_t first = shape->count - shape->added_count;
    uint64_t added = 0;
    for (uint32_t i = 0; i < reply->message_count; i++)
        added |= set_parts(shape->parts + first, shape->added_count, &reply->messages[i]);
    return first + (added != 0 ? 64 - (uint32_t)__builtin_clzll(added) : 0);
}

/* How many parts of each line must be written so that no value is lost. */
static uint32_t parts_needed(const struct rk_part *part, const void *base)
{
    const struct rk_shape *shape = part->shape;
    const uint8_t *items = pointer_of(part, base);
    uint32_t needed = shape->count - shape->added_count;
    if (shape == &shape_log_delivery) return delivery_parts_needed(base);
    for (uint32_t i = 0; needed < shape->count && i < line_count_of(part, base); i++)
        for (uint32_t j = needed; j < shape->count; j++)
            if (is_set(&shape->parts[j], items + (size_t)i * shape->item_size))
                needed = j + 1;
    return needed;
}

static uint8_t version_needed(const struct rk_reply *reply, uint64_t parts)
{
    for (; parts != 0; parts &= parts - 1) {
        const struct rk_part *part = &rk_shape_reply_log.parts[__builtin_ctzll(parts)];
        if (part->kind == RK_PART_FURTHER) return 2;
        if (part->shape != NULL &&
            parts_needed(part, reply) > part->shape->count - part->shape->added_count)
            return 2;
    }
    return 1;
}

RK_TEMPLATE void put_scalar(struct rk_buf *out, const struct rk_part *part,
                            const void *base, bool is_line)
{
    const void *at = at_of(part, base);
    switch (part->kind) {
    case RK_PART_BOOL:
        if (is_line) rk_buf_u8(out, *(const bool *)at);
        return;
    case RK_PART_U8:
    case RK_PART_MODE: rk_buf_u8(out, *(const uint8_t *)at); return;
    case RK_PART_U32: rk_buf_varint(out, *(const uint32_t *)at); return;
    case RK_PART_I32: rk_buf_zigzag(out, *(const int32_t *)at); return;
    case RK_PART_U64: rk_buf_varint(out, *(const uint64_t *)at); return;
    case RK_PART_I64: rk_buf_zigzag(out, *(const int64_t *)at); return;
    case RK_PART_TEXT: rk_buf_blob(out, *(const struct rk_slice *)at); return;
    case RK_PART_LINE: rk_buf_blob(out, rk_slice_of_string(at)); return;
    case RK_PART_VALUE: put_value(out, at); return;
    case RK_PART_STRINGS: put_strings(out, at); return;
    case RK_PART_HEADERS: put_headers(out, at); return;
    case RK_PART_STATUS: rk_buf_zigzag(out, *(const enum rk_status *)at); return;
    default: RK_ASSERT(false);
    }
}

static void put_delivery(struct rk_buf *out, const void *line, uint32_t part_count)
{
    RK_UNROLLED
    for (uint32_t i = 0; i < COUNT_OF(parts_log_delivery); i++)
        if (i < part_count) put_scalar(out, &parts_log_delivery[i], line, true);
}

static void put_parts(struct rk_buf *out, uint8_t version, const struct rk_shape *shape,
                      uint64_t parts, const void *reply);

static void put_nested(struct rk_buf *out, uint8_t version, const struct rk_part *part,
                       const void *base)
{
    if (part->kind == RK_PART_FURTHER) {
        put_parts(out, version, part->shape, further_parts(base), base);
        return;
    }
    RK_ASSERT(part->kind == RK_PART_LIST || part->kind == RK_PART_INLINE);
    uint32_t lines = line_count_of(part, base);
    uint32_t part_count = part->shape->count - part->shape->added_count;
    if (version > 1) {
        part_count = parts_needed(part, base);
        rk_buf_varint(out, part_count);
    }
    if (part->kind == RK_PART_LIST) rk_buf_varint(out, lines);
    const uint8_t *line = pointer_of(part, base);
    for (; lines > 0; lines--, line += part->shape->item_size) {
        if (part->shape == &shape_log_delivery)
            put_delivery(out, line, part_count);
        else
            for (uint32_t i = 0; i < part_count; i++)
                put_scalar(out, &part->shape->parts[i], line, true);
    }
}

static void put_parts(struct rk_buf *out, uint8_t version, const struct rk_shape *shape,
                      uint64_t parts, const void *reply)
{
    for (rk_buf_varint(out, parts); parts != 0; parts &= parts - 1) {
        const struct rk_part *part = &shape->parts[__builtin_ctzll(parts)];
        if (part->shape != NULL)
            put_nested(out, version, part, reply);
        else
            put_scalar(out, part, reply, false);
    }
}

void rk_reply_encode(struct rk_buf *out, const struct rk_reply *reply)
{
    const struct rk_topic_stats *stats = reply->topic_stats;
    if (stats != NULL && stats->settings.keep_ms != reply->logged_keep_ms) {
        struct rk_reply logged = *reply;
        logged.logged_keep_ms = stats->settings.keep_ms;
        rk_reply_encode(out, &logged);
        return;
    }
    const struct rk_shape *shape = &rk_shape_reply_log;
    uint64_t parts = set_parts(reply_log_parts, COUNT_OF(reply_log_parts), reply);
    uint8_t version = version_needed(reply, parts);
    rk_buf_u8(out, version);
    rk_buf_u8(out, (uint8_t)reply->op);
    rk_buf_zigzag(out, reply->status);
    put_parts(out, version, shape, parts, reply);
}

static void *take_items(struct rk_reader *reader, struct rk_arena *arena, size_t item_size,
                        uint32_t *count, bool *is_full)
{
    uint64_t claimed = rk_read_varint(reader);
    if (claimed > rk_reader_left(reader) || claimed > LINES_MAX) reader->is_failed = true;
    *count = 0;
    if (reader->is_failed || claimed == 0) return NULL;
    void *items = rk_arena_calloc(arena, claimed, item_size);
    if (items == NULL)
        *is_full = true;
    else
        *count = (uint32_t)claimed;
    return items;
}

static struct rk_value take_value(struct rk_reader *reader)
{
    struct rk_value value = {.encoding = rk_read_u8(reader)};
    if (value.encoding != RK_ENCODING_NONE) value.bytes = rk_read_blob(reader);
    if (value.encoding > RK_ENCODING_RAW) reader->is_failed = true;
    return value;
}

static uint64_t take_below(struct rk_reader *reader, uint64_t value, uint64_t bound)
{
    if (value < bound) return value;
    reader->is_failed = true;
    return 0;
}

static void take_line(struct rk_reader *reader, char *to)
{
    struct rk_slice text = rk_read_blob(reader);
    const size_t size = sizeof(((struct rk_reply *)0)->text);
    text.size = (size_t)take_below(reader, text.size, size);
    if (text.size > 0) memcpy(to, text.data, text.size);
    to[text.size] = '\0';
}

static int64_t take_int(struct rk_reader *reader, int64_t min, int64_t max)
{
    int64_t value = rk_read_zigzag(reader);
    if (value >= min && value <= max) return value;
    reader->is_failed = true;
    return 0;
}

struct take {
    struct rk_reader *reader;
    struct rk_arena *arena;
    uint8_t version;
    bool is_full; /* no memory */
};

static void take_lists(struct take *take, const struct rk_part *part, void *base);

static void take_part(struct take *take, const struct rk_part *part, void *base,
                      bool is_line)
{
    struct rk_reader *reader = take->reader;
    void *at = at_of(part, base);
    switch (part->kind) {
    case RK_PART_BOOL:
        *(bool *)at = is_line ? take_below(reader, rk_read_u8(reader), 2) != 0 : true;
        return;
    case RK_PART_U8: *(uint8_t *)at = rk_read_u8(reader); return;
    case RK_PART_MODE:
        *(uint8_t *)at =
            (uint8_t)take_below(reader, rk_read_u8(reader), RK_MODE_SHARED + 1);
        return;
    case RK_PART_U32:
        *(uint32_t *)at =
            (uint32_t)take_below(reader, rk_read_varint(reader), (uint64_t)UINT32_MAX + 1);
        return;
    case RK_PART_I32:
        *(int32_t *)at = (int32_t)take_int(reader, INT32_MIN, INT32_MAX);
        return;
    case RK_PART_U64: *(uint64_t *)at = rk_read_varint(reader); return;
    case RK_PART_I64: *(int64_t *)at = rk_read_zigzag(reader); return;
    case RK_PART_TEXT: *(struct rk_slice *)at = rk_read_blob(reader); return;
    case RK_PART_LINE: take_line(reader, at); return;
    case RK_PART_VALUE: *(struct rk_value *)at = take_value(reader); return;
    case RK_PART_STATUS:
        *(enum rk_status *)at = (enum rk_status)take_int(reader, -1000, 0);
        return;
    case RK_PART_FURTHER: {
        uint64_t parts = rk_read_varint(reader);
        if (parts == 0 || parts >> part->shape->count != 0) reader->is_failed = true;
        for (; parts != 0 && !reader->is_failed; parts &= parts - 1)
            take_part(take, &part->shape->parts[__builtin_ctzll(parts)], base, false);
        return;
    }
    default: take_lists(take, part, base);
    }
}

static void take_lists(struct take *take, const struct rk_part *part, void *base)
{
    struct rk_reader *reader = take->reader;
    void *at = at_of(part, base);
    if (part->kind == RK_PART_STRINGS) {
        struct rk_strings *strings = at;
        strings->items = take_items(reader, take->arena, sizeof(*strings->items),
                                    &strings->count, &take->is_full);
        for (uint32_t i = 0; i < strings->count; i++)
            strings->items[i] = rk_read_blob(reader);
        return;
    }
    if (part->kind == RK_PART_HEADERS) {
        struct rk_headers *headers = at;
        headers->items = take_items(reader, take->arena, sizeof(*headers->items),
                                    &headers->count, &take->is_full);
        for (uint32_t i = 0; i < headers->count; i++) {
            headers->items[i].name = rk_read_blob(reader);
            headers->items[i].value = rk_read_blob(reader);
        }
        return;
    }
    uint64_t part_count = part->shape->count - part->shape->added_count;
    if (take->version > 1) {
        uint64_t stated = rk_read_varint(reader);
        if (stated < part_count || stated > part->shape->count) reader->is_failed = true;
        part_count = stated;
    }
    uint32_t count = 1;
    uint8_t *items;
    if (part->kind == RK_PART_LIST) {
        items =
            take_items(reader, take->arena, part->shape->item_size, &count, &take->is_full);
        *count_of(part, base) = count;
    } else {
        items = rk_arena_calloc(take->arena, 1, part->shape->item_size);
        take->is_full |= items == NULL;
        if (items == NULL) count = 0;
    }
    memcpy(at, &items, sizeof(items));
    for (uint32_t i = 0; i < count && !reader->is_failed && !take->is_full; i++)
        for (uint32_t j = 0; j < part_count; j++)
            take_part(take, &part->shape->parts[j],
                      items + (size_t)i * part->shape->item_size, true);
}

enum rk_status rk_reply_decode(struct rk_reply *out, struct rk_slice bytes,
                               struct rk_arena *arena)
{
    const struct rk_shape *shape = &rk_shape_reply_log;
    struct rk_reader reader;
    rk_reader_init(&reader, bytes);
    uint8_t version = rk_read_u8(&reader);
    uint8_t op = rk_read_u8(&reader);
    if (reader.is_failed || version == 0) return RK_EPROTO;
    if (version > LOG_VERSION || (op != RK_OP_NONE && rk_op_info((enum rk_op)op) == NULL))
        return RK_EUNSUPPORTED;
    memset(out, 0, sizeof(*out));
    out->op = (enum rk_op)op;
    out->status = (enum rk_status)take_int(&reader, -1000, 0);
    uint64_t parts = rk_read_varint(&reader);
    if (reader.is_failed) return RK_EPROTO;
    struct take take = {.reader = &reader, .arena = arena, .version = version};
    for (; parts != 0 && !reader.is_failed; parts &= parts - 1)
        take_part(&take, &shape->parts[__builtin_ctzll(parts)], out, false);
    if (take.is_full) return RK_ENOMEM;
    struct rk_topic_stats *stats = (void *)(uintptr_t)out->topic_stats; /* in the arena */
    if (stats != NULL) stats->settings.keep_ms = out->logged_keep_ms;
    return rk_reader_check(&reader, true);
}
