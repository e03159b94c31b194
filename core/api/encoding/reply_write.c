/* Replies as JSON or msgpack, straight into the output buffer. */
#include "api/encoding/out.h"
#include "api/encoding/codec.h"
#include "api/encoding/reply_parts.h"
#include "base/assert.h"
#include "base/text/token.h"

#include <stdio.h>

static struct rk_slice mode_text(uint8_t mode)
{
    return mode == RK_MODE_SHARED ? RK_SLICE_LITERAL("shared")
                                  : RK_SLICE_LITERAL("exclusive");
}

static void write_headers(struct rk_out *out, const struct rk_headers *headers)
{
    struct rk_out_map map;
    rk_out_map_begin(out, &map, true);
    for (uint32_t i = 0; i < headers->count; i++) {
        if (!rk_header_is_readable(headers, i)) continue;
        rk_out_user_key(out, &map, headers->items[i].name);
        rk_out_text(out, headers->items[i].value);
    }
    rk_out_map_end(out, &map);
}

static void write_scalar(struct rk_out *out, const struct rk_part *part, const void *base)
{
    const void *at = rk_part_member(part, base);
    switch (part->kind) {
    case RK_PART_BOOL: rk_out_bool(out, *(const bool *)at); return;
    case RK_PART_U8: rk_out_uint(out, *(const uint8_t *)at); return;
    case RK_PART_U32: rk_out_uint(out, *(const uint32_t *)at); return;
    case RK_PART_I32: rk_out_int(out, *(const int32_t *)at); return;
    case RK_PART_U64: rk_out_uint(out, *(const uint64_t *)at); return;
    case RK_PART_I64: rk_out_int(out, *(const int64_t *)at); return;
    case RK_PART_TEXT: rk_out_text(out, *(const struct rk_slice *)at); return;
    case RK_PART_MODE: rk_out_text(out, mode_text(*(const uint8_t *)at)); return;
    case RK_PART_STRINGS: rk_out_strings(out, at); return;
    case RK_PART_HEADERS: write_headers(out, at); return;
    case RK_PART_IS_OK: rk_out_bool(out, *(const enum rk_status *)at == RK_OK); return;
    default:
        RK_ASSERT(part->kind == RK_PART_CODE);
        rk_out_text(out, rk_slice_of_string(rk_status_text(*(const enum rk_status *)at)));
    }
}

static void write_parts(struct rk_out *out, struct rk_out_map *map,
                        const struct rk_shape *shape, const struct rk_reply *reply,
                        const void *base);

static void write_value(struct rk_out *out, struct rk_out_map *map,
                        const struct rk_part *part, const struct rk_reply *reply,
                        struct rk_value value)
{
    const struct rk_out_map before = *map;
    size_t start = out->buf->size;
    bool has_fallback = out->status == RK_OK && value.encoding == RK_ENCODING_MSGPACK &&
                        rk_op_lists_msgpack(reply->op) &&
                        (reply->op != RK_OP_CACHE_GET || reply->is_bulk);
    rk_out_value(out, map, part->name, part->name_size, value);
    if (out->status != RK_ECONVERT || !has_fallback) return;
    out->status = RK_OK;
    out->buf->size = start;
    *map = before;
    rk_out_value(out, map, part->name, part->name_size,
                 (struct rk_value){value.bytes, RK_ENCODING_RAW});
    rk_out_key(out, map, "encoding", 8);
    rk_out_text(out, RK_SLICE_LITERAL("msgpack"));
}

/* A conversion that fails in a line names the line. */
static void name_line(struct rk_out *out, const char *list, uint32_t index)
{
    char inner[sizeof(out->place)];
    memcpy(inner, out->place, sizeof(inner));
    snprintf(out->place, sizeof(out->place), "%.20s[%u].%.80s", list, index, inner);
}

static void write_line(struct rk_out *out, const struct rk_part *part,
                       const struct rk_reply *reply, const void *items, uint32_t index)
{
    struct rk_out_map map;
    rk_out_item(out, index);
    rk_out_map_begin(out, &map, part->shape->count > 15);
    write_parts(out, &map, part->shape, reply,
                (const uint8_t *)items + (size_t)index * part->shape->item_size);
    rk_out_map_end(out, &map);
    if (out->status != RK_OK) name_line(out, part->name, index);
}

static void write_lines(struct rk_out *out, const struct rk_part *part,
                        const struct rk_reply *reply, const void *items, uint32_t count)
{
    rk_out_list_begin(out, count);
    if (out->lines_at != NULL) *out->lines_at = out->buf->size;
    for (uint32_t i = 0; i < count && out->status == RK_OK && out->lines_at == NULL; i++)
        write_line(out, part, reply, items, i);
    rk_out_list_end(out);
}

/* The single form of consume: the message's own parts, or that there is none. */
static void write_first(struct rk_out *out, struct rk_out_map *map,
                        const struct rk_part *part, const struct rk_reply *reply)
{
    if (rk_part_count(part, reply) > 0) {
        write_parts(out, map, part->shape, reply, rk_part_pointer(part, reply));
        return;
    }
    rk_out_key(out, map, "message", 7);
    rk_out_nil(out);
}

static void write_parts(struct rk_out *out, struct rk_out_map *map,
                        const struct rk_shape *shape, const struct rk_reply *reply,
                        const void *base)
{
    for (uint32_t i = 0; i < shape->count; i++) {
        const struct rk_part *part = &shape->parts[i];
        if (!rk_part_is_shown(part, reply, base)) continue;
        switch (part->kind) {
        case RK_PART_FIRST: write_first(out, map, part, reply); break;
        case RK_PART_INLINE:
            write_parts(out, map, part->shape, reply, rk_part_pointer(part, base));
            break;
        case RK_PART_VALUE:
            if (out->lines_at != NULL) {
                *out->lines_at = out->buf->size;
                map->count++;
                break;
            }
            write_value(out, map, part, reply,
                        *(const struct rk_value *)rk_part_member(part, base));
            break;
        case RK_PART_LIST:
            rk_out_key(out, map, part->name, part->name_size);
            write_lines(out, part, reply, rk_part_pointer(part, base),
                        rk_part_count(part, base));
            break;
        default:
            rk_out_key(out, map, part->name, part->name_size);
            write_scalar(out, part, base);
        }
    }
}

static void member_text(struct rk_out *out, struct rk_out_map *map, const char *name,
                        struct rk_slice text)
{
    rk_out_key(out, map, name, strlen(name));
    rk_out_text(out, text);
}

/* An error text may quote bytes of the request, or be cut within a character. Each byte
 * that is not part of a UTF-8 character becomes a question mark. */
static void member_quoting(struct rk_out *out, struct rk_out_map *map, const char *name,
                           struct rk_slice text)
{
    uint8_t valid[sizeof(((struct rk_reply *)NULL)->text)];
    if (!rk_slice_is_utf8(text)) {
        if (text.size > sizeof(valid)) text.size = sizeof(valid);
        memcpy(valid, text.data, text.size);
        for (size_t at = 0, size; at < text.size; at += size) {
            size = valid[at] < 0xc0 ? 1 : valid[at] < 0xe0 ? 2 : valid[at] < 0xf0 ? 3 : 4;
            if (size <= text.size - at && rk_slice_is_utf8(rk_slice_of(valid + at, size)))
                continue;
            valid[at] = '?';
            size = 1;
        }
        text.data = valid;
    }
    member_text(out, map, name, text);
}

static void member_bool(struct rk_out *out, struct rk_out_map *map, const char *name,
                        bool value)
{
    rk_out_key(out, map, name, strlen(name));
    rk_out_bool(out, value);
}

static void member_uint(struct rk_out *out, struct rk_out_map *map, const char *name,
                        uint64_t value)
{
    rk_out_key(out, map, name, strlen(name));
    rk_out_uint(out, value);
}

static void member_list(struct rk_out *out, struct rk_out_map *map, const char *name,
                        const struct rk_shape *shape, const void *items, uint32_t count,
                        const struct rk_reply *reply)
{
    const struct rk_part part = {.name = name, .shape = shape};
    rk_out_key(out, map, name, strlen(name));
    write_lines(out, &part, reply, items, count);
}

/* What a refusal of a lock says beside the status. */
static void write_refusal(struct rk_out *out, struct rk_out_map *map,
                          const struct rk_reply *reply)
{
    bool is_refused = reply->status == RK_EHELD || reply->status == RK_ETIMEOUT ||
                      reply->status == RK_EDEADLOCK;
    if (reply->op == RK_OP_LOCK_ACQUIRE && is_refused)
        member_bool(out, map, "granted", false);
    if (reply->status == RK_EHELD || reply->holder_count > 0)
        member_list(out, map, "holders", &rk_shape_problem_holder, reply->holders,
                    reply->holder_count, reply);
    if (reply->status == RK_EDEADLOCK || reply->edge_count > 0)
        member_list(out, map, "cycle", &rk_shape_edge, reply->edges, reply->edge_count,
                    reply);
}

/* RFC 9457. */
static void write_problem(struct rk_out *out, const struct rk_reply *reply)
{
    const struct rk_status_info *info = rk_status_info(reply->status);
    struct rk_out_map map;
    char type[64];
    snprintf(type, sizeof(type), "urn:rukun:%s", info->wire);
    rk_out_map_begin(out, &map, true);
    member_text(out, &map, "type", rk_slice_of_string(type));
    member_text(out, &map, "title", rk_slice_of_string(info->title));
    member_uint(out, &map, "status", info->http);
    member_text(out, &map, "code", rk_slice_of_string(info->wire));
    member_bool(out, &map, "retryable", info->is_retryable);
    bool is_unknown = reply->outcome == RK_OUTCOME_UNKNOWN || reply->status == RK_EUNKNOWN;
    member_text(out, &map, "outcome",
                is_unknown ? RK_SLICE_LITERAL("unknown") : RK_SLICE_LITERAL("not_done"));
    write_refusal(out, &map, reply);
    /* Both can repeat input, such as a token that was typed in the wrong place. */
    char detail[sizeof(reply->text)];
    memcpy(detail, reply->text, sizeof(detail));
    (void)rk_token_mask(detail, strlen(detail));
    if (detail[0] != '\0') member_quoting(out, &map, "detail", rk_slice_of_string(detail));
    if (reply->field.size > 0 && rk_token_find_secret(reply->field).size == 0)
        member_quoting(out, &map, "field", reply->field);
    if (reply->version != 0) member_uint(out, &map, "version", reply->version);
    if (reply->leader.size > 0) member_text(out, &map, "leader", reply->leader);
    if (reply->retry_after_ms != 0)
        member_uint(out, &map, "retry_after_ms", reply->retry_after_ms);
    rk_out_map_end(out, &map);
}

static void write_answer(struct rk_out *out, const struct rk_reply *reply)
{
    const struct rk_shape *shape = rk_reply_shape(reply->op);
    struct rk_out_map map;
    if (shape->count == 1 && shape->parts[0].kind == RK_PART_DOCUMENT) {
        char place[96] = "";
        out->status = rk_value_write(out, reply->document, place, sizeof(place));
        snprintf(out->place, sizeof(out->place), "document%s", place);
        return;
    }
    rk_out_map_begin(out, &map, true);
    write_parts(out, &map, shape, reply, reply);
    rk_out_map_end(out, &map);
}

/* A value that has no such form: a problem takes the place of what began at `start`. */
static enum rk_status check_answer(struct rk_out *out, enum rk_op op, size_t start)
{
    struct rk_buf *buf = out->buf;
    if (rk_buf_check(buf) != RK_OK || out->status == RK_OK) return rk_buf_check(buf);
    if (out->status != RK_ECONVERT) return out->status;

    /* Nothing of it can have been done by a read; a write is done all the same. */
    buf->size = start;
    out->status = RK_OK;
    struct rk_reply refusal = {.op = op, .status = RK_ECONVERT};
    const char *end = strchr(out->place, ':');
    size_t size = end == NULL ? strlen(out->place) : (size_t)(end - out->place);
    refusal.field = rk_slice_of(out->place, size);
    snprintf(refusal.text, sizeof(refusal.text), "%s; request the response as %s instead",
             out->place, out->is_msgpack ? "JSON" : "msgpack");
    if (op == RK_OP_QUEUE_CONSUME) {
        size_t used = strlen(refusal.text);
        refusal.outcome = RK_OUTCOME_UNKNOWN;
        snprintf(refusal.text + used, sizeof(refusal.text) - used,
                 "; the messages stay in flight until their visibility timeout");
    }
    write_problem(out, &refusal);
    return rk_buf_check(buf) == RK_OK ? RK_ECONVERT : RK_ENOMEM;
}

static enum rk_status write_reply(struct rk_out out, const struct rk_reply *reply)
{
    size_t start = out.buf->size;
    if (reply->status != RK_OK)
        write_problem(&out, reply);
    else
        write_answer(&out, reply);
    return check_answer(&out, reply->op, start);
}

static struct rk_out out_of(struct rk_buf *buf, enum rk_reply_form form)
{
    return (struct rk_out){.buf = buf,
                           .is_msgpack = form != RK_REPLY_JSON,
                           .has_json = form == RK_REPLY_MSGPACK_EXACT};
}

enum rk_status rk_reply_frame_write(struct rk_buf *out, size_t *lines_at,
                                    const struct rk_reply *reply, enum rk_reply_form form)
{
    struct rk_out writer = out_of(out, form);
    RK_ASSERT(reply->status == RK_OK && rk_reply_line_count(reply) > 0);
    writer.lines_at = lines_at;
    return write_reply(writer, reply);
}

/* The list whose lines have values; NULL: there is one value. */
static const struct rk_part *lines_of(const struct rk_reply *reply)
{
    const struct rk_shape *shape = rk_reply_shape(reply->op);
    for (uint32_t i = 0; i < shape->count; i++)
        if (shape->parts[i].kind == RK_PART_LIST &&
            rk_part_is_shown(&shape->parts[i], reply, reply))
            return &shape->parts[i];
    return NULL;
}

uint32_t rk_reply_line_count(const struct rk_reply *reply)
{
    if (reply->status != RK_OK) return 0;
    if (reply->op == RK_OP_QUEUE_CONSUME || reply->op == RK_OP_QUEUE_PEEK)
        return reply->message_count;
    if (reply->op != RK_OP_CACHE_GET) return 0;
    return reply->is_bulk ? reply->entry_count : reply->found;
}

struct rk_value rk_reply_line_value(const struct rk_reply *reply, uint32_t line)
{
    if (reply->op != RK_OP_CACHE_GET) return reply->messages[line].message;
    return reply->is_bulk ? reply->entries[line].value : reply->value;
}

enum rk_status rk_reply_line_write(struct rk_buf *out, const struct rk_reply *reply,
                                   uint32_t line, enum rk_reply_form form)
{
    const struct rk_part *part = lines_of(reply);
    struct rk_out writer = out_of(out, form);
    size_t start = out->size;
    RK_ASSERT(line < rk_reply_line_count(reply));
    if (part != NULL) {
        write_line(&writer, part, reply, rk_part_pointer(part, reply), line);
    } else {
        bool is_entry = reply->op == RK_OP_CACHE_GET;
        struct rk_out_map map = {.count = 1}; /* something stands before it */
        rk_out_value(&writer, &map, is_entry ? "value" : "message", is_entry ? 5 : 7,
                     rk_reply_line_value(reply, line));
    }
    return check_answer(&writer, reply->op, start);
}

enum rk_status rk_reply_to_json(struct rk_buf *out, const struct rk_reply *reply,
                                struct rk_arena *arena)
{
    return write_reply((struct rk_out){.buf = out, .arena = arena}, reply);
}

enum rk_status rk_general_write_reply(struct rk_buf *out, const struct rk_reply *reply,
                                      struct rk_arena *arena)
{
    return write_reply((struct rk_out){.buf = out, .arena = arena, .is_msgpack = true},
                       reply);
}

enum rk_status rk_reply_to_msgpack(struct rk_buf *out, const struct rk_reply *reply,
                                   struct rk_arena *arena)
{
    return rk_codec_write_reply(out, reply) ? RK_OK
                                            : rk_general_write_reply(out, reply, arena);
}

enum rk_status rk_reply_to_msgpack_exact(struct rk_buf *out, const struct rk_reply *reply,
                                         struct rk_arena *arena)
{
    if (rk_codec_write_reply(out, reply)) return RK_OK;
    return write_reply(
        (struct rk_out){.buf = out, .arena = arena, .is_msgpack = true, .has_json = true},
        reply);
}
