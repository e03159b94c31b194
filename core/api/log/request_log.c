/* The form of requests in logs and on peer links; the next comment
 * specifies it. Version 2 differs only in that its field sets have several words. It is
 * written only for a request with a field numbered 64 or higher, so older nodes can read
 * all others. Version 3 adds a second byte of parts to each message, and is likewise
 * written only for a request that needs it. */

#include "api/contracts/outbox.h"
#include "api/request_parts.h"

/* --- Request
 *
 * A request has the same encoding in a command and in a forwarded call.
 * `core/api/operations.def` and `fields.def` give the numbers of operations and fields.
 *
 * Type | Field:
 * - u8 | Version: 3 if a message has a tenant, topic or origin. Otherwise 2 if the
 *   request has a field numbered 64 or higher, and else 1.
 * - u8 | Operation number
 * - u8 | Flags. 1: the plural form was used. 2: some fields hold defaults.
 * - varint | Number of words, from version 2. It is at least 2 in version 2. Version 1
 *   has one word.
 * - varints | For each word: the fields that follow, then, with flag 2, those of them
 *   that hold a default. Field `n` is bit `n % 64` of word `n / 64`. If there are
 *   several words, the last has at least one field.
 * - values | The fields, in the order of their numbers
 *
 * Kind of field | Encoding:
 * - Text | blob
 * - Unsigned number, signed number | varint, zigzag varint
 * - Boolean, one of several words | u8
 * - Value | `u8 encoding, blob`
 * - List | `varint count`, then the items
 * - Message in a list | `u8 parts`, the value, then each optional part whose bit is set.
 *   Version 3 appends a second `u8 parts` and its parts: 1 `blob tenant`, 2 `blob
 *   topic`, 16 `blob job set`, 4 `blob source, varint stream, varint seq`, 8 a dead
 *   letter, 32 `unique.replace` with `varint delay_max_ms`.
 * - Next step of a job set | One message in the form of version 3
 * - Cache entry in a list | `blob key`, the value, `varint TTL, varint soft TTL`, the
 *   list of tags
 *
 * Defaults other than zero are stored, so changing a default does not change old
 * entries. A single `id`, `key` or `resource` is stored as a list of one item if the
 * operation has a plural form.
 *
 * A request is always written in the lowest version that can hold it, and every release
 * can read version 1. Each later field has a minimum machine version. A node accepts the
 * field from a client only once the affected groups have that version, so it never
 * reaches a node that cannot read it. A reader treats an unknown operation or field like
 * a newer format version. */

enum { FLAG_BULK = 1, FLAG_DEFAULTED = 2 };

enum {
    MESSAGE_PUBLISH_ID = 1,
    MESSAGE_UNIQUE = 2,
    MESSAGE_DELAY = 4,
    MESSAGE_DELIVER_AT = 8,
    MESSAGE_PRIORITY = 16,
    MESSAGE_GROUP = 32,
    MESSAGE_TTL = 64,
    MESSAGE_HEADERS = 128,
};

enum {
    MORE_TENANT = 1,
    MORE_TOPIC = 2,
    MORE_ORIGIN = 4,
    MORE_DEAD_LETTER = 8,
    MORE_JOBSET = 16,
    MORE_REPLACE = 32
};
enum { VERSION_MORE_PARTS = 3 };

static void put_value(struct rk_buf *out, const struct rk_value *value)
{
    rk_buf_u8(out, value->encoding);
    rk_buf_blob(out, value->bytes);
}

static void put_message(struct rk_buf *out, const struct rk_message_in *message)
{
    uint8_t parts = 0;
    if (message->publish_id.size > 0) parts |= MESSAGE_PUBLISH_ID;
    if (message->unique_key.size > 0) parts |= MESSAGE_UNIQUE;
    if (message->delay_ms != 0) parts |= MESSAGE_DELAY;
    if (message->deliver_at != 0) parts |= MESSAGE_DELIVER_AT;
    if (message->priority != 0) parts |= MESSAGE_PRIORITY;
    if (message->group.size > 0) parts |= MESSAGE_GROUP;
    if (message->ttl_ms != 0) parts |= MESSAGE_TTL;
    if (message->headers.count > 0) parts |= MESSAGE_HEADERS;
    rk_buf_u8(out, parts);
    put_value(out, &message->data);
    if ((parts & MESSAGE_PUBLISH_ID) != 0) rk_buf_blob(out, message->publish_id);
    if ((parts & MESSAGE_UNIQUE) != 0) {
        rk_buf_blob(out, message->unique_key);
        rk_buf_u8(out, message->unique_scope);
    }
    if ((parts & MESSAGE_DELAY) != 0) rk_buf_varint(out, message->delay_ms);
    if ((parts & MESSAGE_DELIVER_AT) != 0) rk_buf_varint(out, message->deliver_at);
    if ((parts & MESSAGE_PRIORITY) != 0) rk_buf_u8(out, message->priority);
    if ((parts & MESSAGE_GROUP) != 0) rk_buf_blob(out, message->group);
    if ((parts & MESSAGE_TTL) != 0) rk_buf_varint(out, message->ttl_ms);
    if ((parts & MESSAGE_HEADERS) == 0) return;
    rk_buf_varint(out, message->headers.count);
    for (uint32_t i = 0; i < message->headers.count; i++) {
        rk_buf_blob(out, message->headers.items[i].name);
        rk_buf_blob(out, message->headers.items[i].value);
    }
}

static uint8_t more_parts_of(const struct rk_message_in *message)
{
    uint8_t parts = 0;
    if (message->tenant.size > 0) parts |= MORE_TENANT;
    if (message->topic.size > 0) parts |= MORE_TOPIC;
    if (message->jobset.size > 0) parts |= MORE_JOBSET;
    if (message->replaces) parts |= MORE_REPLACE;
    if (message->origin.source.size > 0)
        parts |= MORE_ORIGIN | (message->origin.is_dead_letter ? MORE_DEAD_LETTER : 0);
    return parts;
}

static bool has_more_parts(const struct rk_request *request)
{
    for (uint32_t i = 0; i < request->message_count; i++)
        if (more_parts_of(&request->messages[i]) != 0) return true;
    return false;
}

static void put_more_parts(struct rk_buf *out, const struct rk_message_in *message)
{
    uint8_t parts = more_parts_of(message);
    rk_buf_u8(out, parts);
    if ((parts & MORE_TENANT) != 0) rk_buf_blob(out, message->tenant);
    if ((parts & MORE_TOPIC) != 0) rk_buf_blob(out, message->topic);
    if ((parts & MORE_JOBSET) != 0) rk_buf_blob(out, message->jobset);
    if ((parts & MORE_REPLACE) != 0) rk_buf_varint(out, message->delay_max_ms);
    if ((parts & MORE_ORIGIN) == 0) return;
    rk_buf_blob(out, message->origin.source);
    rk_buf_varint(out, message->origin.stream);
    rk_buf_varint(out, message->origin.seq);
}

void rk_message_encode(struct rk_buf *out, const struct rk_message_in *message)
{
    put_message(out, message);
    put_more_parts(out, message);
}

/* At once, since growing by and by copies what is large several times. */
static void put_messages(struct rk_buf *out, const struct rk_request *request)
{
    size_t size = 0;
    for (uint32_t i = 0; i < request->message_count; i++)
        size += request->messages[i].data.bytes.size;
    if (size > 0 && rk_buf_reserve(out, size + size / 64) != RK_OK) out->is_failed = true;
    rk_buf_varint(out, request->message_count);
    bool has_more = has_more_parts(request);
    for (uint32_t i = 0; i < request->message_count; i++) {
        put_message(out, &request->messages[i]);
        if (has_more) put_more_parts(out, &request->messages[i]);
    }
}

static void put_strings(struct rk_buf *out, const struct rk_strings *strings)
{
    rk_buf_varint(out, strings->count);
    for (uint32_t i = 0; i < strings->count; i++)
        rk_buf_blob(out, strings->items[i]);
}

static void put_entries(struct rk_buf *out, const struct rk_request *request)
{
    enum { USUAL_PARTS_SIZE = 12 };
    size_t size = 0;
    for (uint32_t i = 0; i < request->entry_count; i++)
        size += request->entries[i].key.size + request->entries[i].value.bytes.size +
                USUAL_PARTS_SIZE;
    if (rk_buf_reserve(out, size) != RK_OK) out->is_failed = true;
    rk_buf_varint(out, request->entry_count);
    for (uint32_t i = 0; i < request->entry_count; i++) {
        const struct rk_entry_in *entry = &request->entries[i];
        rk_buf_blob(out, entry->key);
        put_value(out, &entry->value);
        rk_buf_varint(out, entry->ttl_ms);
        rk_buf_varint(out, entry->soft_ttl_ms);
        put_strings(out, &entry->tags);
    }
}

static void put_list(struct rk_buf *out, const struct rk_field_info *info,
                     const struct rk_request *request)
{
    const struct rk_strings *strings =
        (const void *)((const uint8_t *)request + info->offset);
    switch (info->kind) {
    case RK_KIND_MESSAGES: put_messages(out, request); return;
    case RK_KIND_ENTRIES: put_entries(out, request); return;
    case RK_KIND_RESOURCES:
        rk_buf_varint(out, request->resource_count);
        for (uint32_t i = 0; i < request->resource_count; i++) {
            rk_buf_blob(out, request->resources[i].resource);
            rk_buf_u8(out, request->resources[i].mode);
        }
        return;
    case RK_KIND_DUE:
        rk_buf_varint(out, request->due_count);
        for (uint32_t i = 0; i < request->due_count; i++) {
            rk_buf_u8(out, request->due[i].kind);
            rk_buf_varint(out, request->due[i].id);
            rk_buf_varint(out, request->due[i].generation);
        }
        return;
    default: put_strings(out, strings);
    }
}

static void put_field(struct rk_buf *out, const struct rk_field_info *info,
                      const struct rk_request *request)
{
    const void *at = (const uint8_t *)request + info->offset;
    switch (info->kind) {
    case RK_KIND_TEXT: rk_buf_blob(out, *(const struct rk_slice *)at); return;
    case RK_KIND_VALUE: put_value(out, at); return;
    case RK_KIND_U64: rk_buf_varint(out, rk_field_number(info, request)); return;
    case RK_KIND_I64:
    case RK_KIND_I32: rk_buf_zigzag(out, (int64_t)rk_field_number(info, request)); return;
    case RK_KIND_U8:
    case RK_KIND_BOOL:
    case RK_KIND_WORD: rk_buf_u8(out, (uint8_t)rk_field_number(info, request)); return;
    case RK_KIND_MESSAGE:
        rk_message_encode(out, *(struct rk_message_in *const *)at);
        return;
    default: put_list(out, info, request);
    }
}

/* The single forms that `fields` holds in the plural. */
static uint64_t singles_of(uint64_t fields)
{
    uint64_t singles = 0;
    if ((fields & RK_FIELD_BIT_IDS) != 0) singles |= RK_FIELD_BIT_ID;
    if ((fields & RK_FIELD_BIT_KEYS) != 0) singles |= RK_FIELD_BIT_KEY;
    if ((fields & RK_FIELD_BIT_RESOURCES) != 0) singles |= RK_FIELD_BIT_RESOURCE;
    return singles;
}

/* Fields that no client can send: the node that takes a request sets them. `number` of
 * lock.acquire is the scope of its owner, in groups of machine version 6 or later. Clients
 * send the message of schedule.set as separate fields. `number` of limit.take identifies
 * the token. `rules` of queue.redrive has the prefixes of the topics that it may write to,
 * since version 16. `number` marks each group's share of a cache.put for which
 * rk_request_needs_cache_ttl holds, so that all groups reject it alike. */
static uint64_t node_fields(enum rk_op op)
{
    if (op == RK_OP_QUEUE_REDRIVE) return RK_FIELD_BIT_RULES;
    if (op == RK_OP_SCHEDULE_SET) return RK_FIELD_BIT_MESSAGES;
    return op == RK_OP_LOCK_ACQUIRE || op == RK_OP_LIMIT_TAKE || op == RK_OP_CACHE_PUT
               ? RK_FIELD_BIT_NUMBER
               : 0;
}

void rk_request_encode(struct rk_buf *out, const struct rk_request *request)
{
    uint64_t fields[RK_FIELD_WORDS] = {request->present & node_fields(request->op)};
    rk_op_add_carried(fields, request);
    if (!request->is_bulk) fields[0] &= ~singles_of(fields[0]);
    uint32_t word_count = 1;
    uint8_t flags = request->is_bulk ? FLAG_BULK : 0;
    for (uint32_t i = 0; i < RK_FIELD_WORDS; i++) {
        if (fields[i] != 0) word_count = i + 1;
        if ((fields[i] & ~request->given[i]) != 0) flags |= FLAG_DEFAULTED;
    }

    uint8_t version = word_count == 1 ? 1 : 2;
    if (has_more_parts(request)) version = VERSION_MORE_PARTS;
    rk_buf_u8(out, version);
    rk_buf_u8(out, (uint8_t)request->op);
    rk_buf_u8(out, flags);
    if (version > 1) rk_buf_varint(out, word_count);
    for (uint32_t i = 0; i < word_count; i++) {
        rk_buf_varint(out, fields[i]);
        if ((flags & FLAG_DEFAULTED) != 0)
            rk_buf_varint(out, fields[i] & ~request->given[i]);
    }
    for (uint32_t i = 0; i < word_count; i++)
        for (uint64_t left = fields[i]; left != 0; left &= left - 1)
            put_field(out, &rk_field_infos[64 * i + __builtin_ctzll(left)], request);
}

/* How many items follow: each takes at least a byte, so the bytes left bound them. */
static bool take_count(struct rk_reader *reader, struct rk_arena *arena, size_t item_size,
                       uint32_t *count, void **items)
{
    uint64_t claimed = rk_read_varint(reader);
    *count = 0;
    *items = NULL;
    if (claimed > rk_reader_left(reader) || claimed > RK_DUE_MAX) reader->is_failed = true;
    if (reader->is_failed || claimed == 0) return true;
    *items = rk_arena_calloc(arena, claimed, item_size);
    if (*items == NULL) return false;
    *count = (uint32_t)claimed;
    return true;
}

static struct rk_value take_value(struct rk_reader *reader)
{
    struct rk_value value = {.encoding = rk_read_u8(reader)};
    value.bytes = rk_read_blob(reader);
    if (value.encoding == RK_ENCODING_NONE || value.encoding > RK_ENCODING_RAW)
        reader->is_failed = true;
    return value;
}

static uint8_t take_below(struct rk_reader *reader, uint8_t bound)
{
    uint8_t value = rk_read_u8(reader);
    if (value < bound) return value;
    reader->is_failed = true;
    return 0;
}

static bool take_message(struct rk_reader *reader, struct rk_message_in *out,
                         struct rk_arena *arena)
{
    uint8_t parts = rk_read_u8(reader);
    out->data = take_value(reader);
    if ((parts & MESSAGE_PUBLISH_ID) != 0) out->publish_id = rk_read_blob(reader);
    if ((parts & MESSAGE_UNIQUE) != 0) {
        out->unique_key = rk_read_blob(reader);
        out->unique_scope = take_below(reader, RK_UNIQUE_WINDOW + 1);
    }
    if ((parts & MESSAGE_DELAY) != 0) out->delay_ms = rk_read_varint(reader);
    if ((parts & MESSAGE_DELIVER_AT) != 0) out->deliver_at = rk_read_varint(reader);
    if ((parts & MESSAGE_PRIORITY) != 0) out->priority = take_below(reader, 10);
    if ((parts & MESSAGE_GROUP) != 0) out->group = rk_read_blob(reader);
    if ((parts & MESSAGE_TTL) != 0) out->ttl_ms = rk_read_varint(reader);
    if ((parts & MESSAGE_HEADERS) == 0) return true;
    void *items;
    if (!take_count(reader, arena, sizeof(struct rk_header), &out->headers.count, &items))
        return false;
    out->headers.items = items;
    for (uint32_t i = 0; i < out->headers.count; i++) {
        out->headers.items[i].name = rk_read_blob(reader);
        out->headers.items[i].value = rk_read_blob(reader);
    }
    return true;
}

static void take_more_parts(struct rk_reader *reader, struct rk_message_in *out)
{
    uint8_t parts = rk_read_u8(reader);
    if ((parts & MORE_TENANT) != 0) out->tenant = rk_read_blob(reader);
    if ((parts & MORE_TOPIC) != 0) out->topic = rk_read_blob(reader);
    if ((parts & MORE_JOBSET) != 0) out->jobset = rk_read_blob(reader);
    out->replaces = (parts & MORE_REPLACE) != 0 && out->unique_scope == RK_UNIQUE_ACKED;
    if (out->replaces) out->delay_max_ms = rk_read_varint(reader);
    if ((parts & MORE_ORIGIN) != 0) {
        out->origin.source = rk_read_blob(reader);
        out->origin.stream = rk_read_varint(reader);
        out->origin.seq = rk_read_varint(reader);
        out->origin.is_dead_letter = (parts & MORE_DEAD_LETTER) != 0;
    }
    if (parts != more_parts_of(out)) reader->is_failed = true;
}

enum rk_status rk_message_decode(struct rk_message_in *out, struct rk_reader *reader,
                                 struct rk_arena *arena)
{
    memset(out, 0, sizeof(*out));
    if (!take_message(reader, out, arena)) return RK_ENOMEM;
    take_more_parts(reader, out);
    return reader->is_failed ? RK_EPROTO : RK_OK;
}

static bool take_messages(struct rk_reader *reader, uint8_t version, struct rk_request *out,
                          struct rk_arena *arena)
{
    void *items;
    if (!take_count(reader, arena, sizeof(*out->messages), &out->message_count, &items))
        return false;
    out->messages = items;
    for (uint32_t i = 0; i < out->message_count && !reader->is_failed; i++) {
        if (!take_message(reader, &out->messages[i], arena)) return false;
        if (version >= VERSION_MORE_PARTS) take_more_parts(reader, &out->messages[i]);
    }
    return true;
}

static bool take_strings(struct rk_reader *reader, struct rk_strings *out,
                         struct rk_arena *arena)
{
    void *items;
    if (!take_count(reader, arena, sizeof(*out->items), &out->count, &items)) return false;
    out->items = items;
    for (uint32_t i = 0; i < out->count; i++)
        out->items[i] = rk_read_blob(reader);
    return true;
}

static bool take_entries(struct rk_reader *reader, struct rk_request *out,
                         struct rk_arena *arena)
{
    void *items;
    if (!take_count(reader, arena, sizeof(*out->entries), &out->entry_count, &items))
        return false;
    out->entries = items;
    for (uint32_t i = 0; i < out->entry_count && !reader->is_failed; i++) {
        struct rk_entry_in *entry = &out->entries[i];
        entry->key = rk_read_blob(reader);
        entry->value = take_value(reader);
        entry->ttl_ms = rk_read_varint(reader);
        entry->soft_ttl_ms = rk_read_varint(reader);
        if (!take_strings(reader, &entry->tags, arena)) return false;
        if (entry->tags.count > RK_TAGS_MAX) reader->is_failed = true;
    }
    return true;
}

/* False: no memory. */
static bool take_list(struct rk_reader *reader, const struct rk_field_info *info,
                      struct rk_request *out, struct rk_arena *arena)
{
    void *items;
    struct rk_strings *strings = (void *)((uint8_t *)out + info->offset);
    switch (info->kind) {
    case RK_KIND_RESOURCES:
        if (!take_count(reader, arena, sizeof(*out->resources), &out->resource_count,
                        &items))
            return false;
        out->resources = items;
        for (uint32_t i = 0; i < out->resource_count; i++) {
            out->resources[i].resource = rk_read_blob(reader);
            out->resources[i].mode = take_below(reader, RK_MODE_SHARED + 1);
        }
        return true;
    case RK_KIND_DUE:
        if (!take_count(reader, arena, sizeof(*out->due), &out->due_count, &items))
            return false;
        out->due = items;
        for (uint32_t i = 0; i < out->due_count; i++) {
            out->due[i].kind = rk_read_u8(reader);
            out->due[i].id = rk_read_varint(reader);
            out->due[i].generation = rk_read_varint(reader);
        }
        return true;
    case RK_KIND_ENTRIES: return take_entries(reader, out, arena);
    default: return take_strings(reader, strings, arena);
    }
}

static uint8_t word_bound(const struct rk_field_info *info)
{
    uint8_t bound = 0;
    while (info->words[bound] != NULL)
        bound++;
    return bound;
}

static bool take_field(struct rk_reader *reader, uint8_t version,
                       const struct rk_field_info *info, struct rk_request *out,
                       struct rk_arena *arena)
{
    void *at = (uint8_t *)out + info->offset;
    switch (info->kind) {
    case RK_KIND_TEXT: *(struct rk_slice *)at = rk_read_blob(reader); return true;
    case RK_KIND_VALUE: *(struct rk_value *)at = take_value(reader); return true;
    case RK_KIND_U64: rk_field_set_number(info, out, rk_read_varint(reader)); return true;
    case RK_KIND_I64:
        rk_field_set_number(info, out, (uint64_t)rk_read_zigzag(reader));
        return true;
    case RK_KIND_I32: {
        int64_t value = rk_read_zigzag(reader);
        if (value < INT32_MIN || value > INT32_MAX) reader->is_failed = true;
        rk_field_set_number(info, out, reader->is_failed ? 0 : (uint64_t)value);
        return true;
    }
    case RK_KIND_BOOL: rk_field_set_number(info, out, take_below(reader, 2)); return true;
    case RK_KIND_WORD:
        rk_field_set_number(info, out, take_below(reader, word_bound(info)));
        return true;
    case RK_KIND_U8: rk_field_set_number(info, out, rk_read_u8(reader)); return true;
    case RK_KIND_MESSAGES: return take_messages(reader, version, out, arena);
    case RK_KIND_MESSAGE: {
        struct rk_message_in **message = at;
        *message = rk_arena_alloc(arena, sizeof(**message));
        return *message != NULL && rk_message_decode(*message, reader, arena) != RK_ENOMEM;
    }
    default: return take_list(reader, info, out, arena);
    }
}

static void restore_single(struct rk_request *out)
{
    if (out->is_bulk) return;
    if (out->ids.count == 1) out->id = out->ids.items[0];
    if (out->keys.count == 1) out->key = out->keys.items[0];
    if (out->resource_count == 1) out->resource = out->resources[0].resource;
    if (out->resource_count == 1) out->mode = out->resources[0].mode;
    out->present |= singles_of(out->present);
}

static enum rk_status check_fields(enum rk_op op, const uint64_t fields[RK_FIELD_WORDS])
{
    uint64_t from_client[RK_FIELD_WORDS];
    memcpy(from_client, fields, sizeof(from_client));
    from_client[0] &= ~node_fields(op);
    return rk_op_check_fields(op, from_client);
}

/* Reads the flags and the field sets. RK_EUNSUPPORTED: they have more words than ours. */
static enum rk_status take_sets(struct rk_reader *reader, uint8_t version,
                                struct rk_request *out, uint64_t fields[RK_FIELD_WORDS])
{
    uint8_t flags = rk_read_u8(reader);
    uint64_t word_count = version == 1 ? 1 : rk_read_varint(reader);
    if (flags > (FLAG_BULK | FLAG_DEFAULTED) || word_count < (version == 2 ? 2U : 1U))
        return RK_EPROTO;
    if (word_count > RK_FIELD_WORDS) return RK_EUNSUPPORTED;
    out->is_bulk = (flags & FLAG_BULK) != 0;
    for (uint32_t i = 0; i < word_count; i++) {
        fields[i] = rk_read_varint(reader);
        uint64_t defaulted = (flags & FLAG_DEFAULTED) != 0 ? rk_read_varint(reader) : 0;
        if ((defaulted & ~fields[i]) != 0) return RK_EPROTO;
        out->given[i] = fields[i] & ~defaulted;
    }
    return reader->is_failed || (word_count > 1 && fields[word_count - 1] == 0) ? RK_EPROTO
                                                                                : RK_OK;
}

enum rk_op rk_request_op(struct rk_slice bytes)
{
    return bytes.size >= 2 ? (enum rk_op)bytes.data[1] : RK_OP_NONE;
}

/* Inlining everything keeps the reader in registers. */
__attribute__((flatten)) enum rk_status
rk_request_decode(struct rk_request *out, struct rk_slice bytes, struct rk_arena *arena)
{
    struct rk_reader reader;
    rk_reader_init(&reader, bytes);
    uint8_t version = rk_read_u8(&reader);
    uint8_t op = rk_read_u8(&reader);
    if (reader.is_failed || version == 0) return RK_EPROTO;
    const struct rk_op_info *info = rk_op_info((enum rk_op)op);
    if (version > RK_REQUEST_LOG_VERSION || info == NULL) return RK_EUNSUPPORTED;
    rk_request_init(out, (enum rk_op)op);

    uint64_t fields[RK_FIELD_WORDS] = {0};
    enum rk_status status = take_sets(&reader, version, out, fields);
    if (status == RK_OK) status = check_fields(info->op, fields);
    if (status != RK_OK) return status;
    for (uint32_t i = 0; i < RK_FIELD_WORDS; i++) {
        for (uint64_t left = fields[i]; left != 0 && !reader.is_failed; left &= left - 1) {
            const struct rk_field_info *field =
                &rk_field_infos[64 * i + __builtin_ctzll(left)];
            if (!take_field(&reader, version, field, out, arena)) return RK_ENOMEM;
            /* What was not given and has no value either is not written. */
            if (!rk_fields_have(out->given, field->field) &&
                !rk_field_is_valued(field, out))
                reader.is_failed = true;
        }
    }
    status = rk_reader_check(&reader, true);
    if (status == RK_OK && version == VERSION_MORE_PARTS && !has_more_parts(out))
        status = RK_EPROTO;
    if (status == RK_OK && op == RK_OP_CACHE_PUT &&
        ((out->entry_count == 0 && !rk_fields_have(fields, RK_FIELD_VALUE)) ||
         out->tags.count > RK_TAGS_MAX))
        status = RK_EPROTO;
    if (status != RK_OK) return status;
    restore_single(out);
    if (info->names != RK_NAMES_IDS || out->ids.count != 0 || out->id.size == 0)
        return RK_OK;
    /* An operation without a batch form is served like the others that name messages. */
    out->ids = (struct rk_strings){rk_arena_alloc(arena, sizeof(out->id)), 1};
    if (out->ids.items == NULL) return RK_ENOMEM;
    out->ids.items[0] = out->id;
    RK_SET(out, IDS);
    return RK_OK;
}
