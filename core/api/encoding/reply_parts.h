/* reply_parts.h - which fields a response shows, for the general and generated writers. */
#ifndef RK_API_REPLY_PARTS_H
#define RK_API_REPLY_PARTS_H

#include "api/table.h"

RK_TEMPLATE const void *rk_part_member(const struct rk_part *part, const void *base)
{
    return (const uint8_t *)base + part->offset;
}

RK_TEMPLATE uint32_t rk_part_count(const struct rk_part *part, const void *base)
{
    return *(const uint32_t *)(const void *)((const uint8_t *)base + part->count_offset);
}

RK_TEMPLATE const void *rk_part_pointer(const struct rk_part *part, const void *base)
{
    const void *pointer;
    memcpy(&pointer, rk_part_member(part, base), sizeof(pointer));
    return pointer;
}

RK_TEMPLATE bool rk_part_is_set(const struct rk_part *part, const void *base)
{
    const void *at = rk_part_member(part, base);
    switch (part->kind) {
    case RK_PART_BOOL: return *(const bool *)at;
    case RK_PART_U8:
    case RK_PART_MODE: return *(const uint8_t *)at != 0;
    case RK_PART_U32:
    case RK_PART_I32:
    case RK_PART_IS_OK:
    case RK_PART_CODE: return *(const uint32_t *)at != 0;
    case RK_PART_U64:
    case RK_PART_I64: return *(const uint64_t *)at != 0;
    case RK_PART_TEXT: return ((const struct rk_slice *)at)->size > 0;
    case RK_PART_VALUE: return ((const struct rk_value *)at)->encoding != RK_ENCODING_NONE;
    case RK_PART_STRINGS: return ((const struct rk_strings *)at)->count > 0;
    case RK_PART_HEADERS: return ((const struct rk_headers *)at)->count > 0;
    case RK_PART_LIST:
    case RK_PART_FIRST: return rk_part_count(part, base) > 0;
    case RK_PART_INLINE: return rk_part_pointer(part, base) != NULL;
    default: return true;
    }
}

RK_TEMPLATE bool rk_part_is_shown(const struct rk_part *part, const struct rk_reply *reply,
                                  const void *base)
{
    switch (part->when) {
    case RK_WHEN_ALWAYS: return true;
    case RK_WHEN_SET: return rk_part_is_set(part, base);
    case RK_WHEN_SINGLE: return !reply->is_bulk;
    case RK_WHEN_BULK: return reply->is_bulk;
    case RK_WHEN_FOUND: return reply->found && !reply->is_bulk;
    case RK_WHEN_IF_HELD: return reply->holder_count > 0;
    case RK_WHEN_LINE_FOUND: return ((const struct rk_entry_out *)base)->found;
    default: return true;
    }
}

/* In JSON, these listings show a value without a JSON form as "<name>_base64", with
 * "encoding": "msgpack". A consume does not, because a worker would take it for raw bytes.
 * Nor does a cache.get of one key, which fails instead. */
static inline bool rk_op_lists_msgpack(enum rk_op op)
{
    return op == RK_OP_QUEUE_PEEK || op == RK_OP_QUEUE_FINISHED ||
           op == RK_OP_JOBSET_RESULTS || op == RK_OP_SCHEDULE_LIST || op == RK_OP_CACHE_GET;
}

/* Older versions stored headers that no decoder accepts. One of them would make a whole
 * batch unreadable. */
static inline bool rk_header_is_readable(const struct rk_headers *headers, uint32_t at)
{
    const struct rk_header *header = &headers->items[at];
    for (uint32_t i = 0; i < at; i++)
        if (rk_slice_is_equal(headers->items[i].name, header->name)) return false;
    return rk_slice_is_utf8(header->name) && rk_slice_is_utf8(header->value);
}
#endif
