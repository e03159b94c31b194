/* The generated readers of msgpack requests. Each take_ function returns the position after
 * its item, or NULL to decline the request. */
#include "api/encoding/codec.h"

#include "api/request_rules_private.h"
#include "api/encoding/in.h"
#include "api/request_parts.h"

enum {
    FIXMAP = 0x80,
    FIXARRAY = 0x90,
    FIXSTR = 0xa0,
    UINT8 = 0xcc,
    UINT16,
    UINT32,
    UINT64,
    STR8 = 0xd9
};
enum { PAIRWISE_KEYS_MAX = 16 };

static const struct rk_field_info field_infos[RK_FIELD_END] = {
#define RK_FIELD(id, number, ...) FIELD_INFO(id, __VA_ARGS__)
#define RK_FIELD_PLAIN            FIELD_INFO
#include "api/fields.def"
};

struct input {
    const uint8_t *end;
    struct rk_request *request;
    struct rk_arena *arena;
    struct rk_place place; /* for the checks that are shared with the general reader */
    bool has_large_map;    /* the last value has keys that were not compared */
};

/* A scalar, or the header of a container. */
static const uint8_t *take_head(struct rk_in *out, const uint8_t *at, const uint8_t *end)
{
    if (rk_in_head(out, at, (size_t)(end - at)) != RK_OK) return NULL;
    return at + (out->type == RK_IN_MAP || out->type == RK_IN_ARRAY ? out->head_size
                                                                    : out->raw.size);
}

static const uint8_t *take_long_text(struct rk_slice *out, const uint8_t *at,
                                     const uint8_t *end)
{
    struct rk_in in;
    at = take_head(&in, at, end);
    if (at == NULL || in.type != RK_IN_TEXT) return NULL;
    *out = in.text;
    return at;
}

RK_TEMPLATE const uint8_t *take_text(struct rk_slice *out, const uint8_t *at,
                                     const uint8_t *end)
{
    if (at == end) return NULL;
    size_t size = *at ^ FIXSTR;
    if (size > 31) {
        if (*at != STR8 || end - at < 2) return take_long_text(out, at, end);
        size = *++at;
    }
    *out = rk_slice_of(at + 1, size);
    return size < (size_t)(end - at) ? at + 1 + size : NULL;
}

/* Sets the high bit of a byte if any byte is NUL or not ASCII. */
static inline uint64_t special_bytes(uint64_t bytes)
{
    return (bytes | (bytes - UINT64_C(0x0101010101010101))) & UINT64_C(0x8080808080808080);
}

static const uint8_t *take_name(struct rk_slice *out, const uint8_t *at, const uint8_t *end)
{
    at = take_text(out, at, end);
    if (at == NULL || out->size == 0) return NULL;
    uint64_t special = 1;
    if (out->size >= 8) {
        special = special_bytes(rk_take_u64(at - 8));
        for (const uint8_t *word = out->data; word < at - 8; word += 8)
            special |= special_bytes(rk_take_u64(word));
    } else if (out->size >= 4) {
        special =
            special_bytes((uint64_t)rk_take_u32(out->data) << 32 | rk_take_u32(at - 4));
    }
    return special == 0 || rk_slice_is_utf8(*out) ? at : NULL;
}

static const uint8_t *take_uint(uint64_t *out, const uint8_t *at, const uint8_t *end)
{
    if (at == end) return NULL;
    uint8_t code = *at++;
    *out = code;
    if (code < FIXMAP) return at;
    if (code < UINT8 || code > UINT64 || end - at < 1 << (code - UINT8)) return NULL;
    *out = code == UINT32   ? __builtin_bswap32(rk_take_u32(at))
           : code == UINT16 ? __builtin_bswap16(rk_take_u16(at))
           : code == UINT8  ? *at
                            : __builtin_bswap64(rk_take_u64(at));
    return at + (1 << (code - UINT8));
}

RK_TEMPLATE const uint8_t *take_count(uint32_t *out, enum rk_in_type type,
                                      const uint8_t *at, const uint8_t *end)
{
    struct rk_in in;
    if (at != end && (*at & 0xf0) == (type == RK_IN_MAP ? FIXMAP : FIXARRAY)) {
        *out = *at & 0x0f;
        return at + 1;
    }
    at = take_head(&in, at, end);
    *out = at != NULL && in.type == type ? in.count : 0;
    return at != NULL && in.type == type ? at : NULL;
}

/* Skips the items of a container. Declines a key that is repeated or is not a string. */
static const uint8_t *take_items(struct input *input, const struct rk_in *container,
                                 const uint8_t *at, uint32_t depth)
{
    struct rk_slice keys[PAIRWISE_KEYS_MAX];
    const uint8_t *end = input->end;
    bool is_map = container->type == RK_IN_MAP;
    if (!is_map && container->type != RK_IN_ARRAY) return at;
    if (depth > RK_DEPTH_MAX) return NULL;
    input->has_large_map |= is_map && container->count > PAIRWISE_KEYS_MAX;
    for (uint32_t i = 0; i < container->count && at != NULL; i++) {
        struct rk_in item;
        if (is_map) {
            at = take_text(&keys[i % PAIRWISE_KEYS_MAX], at, end);
            for (uint32_t j = 0; at != NULL && j < i && !input->has_large_map; j++)
                if (rk_slice_is_equal(keys[i], keys[j])) return NULL;
        }
        if (at == NULL || at == end) return NULL;
        if (*at < FIXMAP)
            at++;
        else if ((*at & 0xe0) == FIXSTR)
            at = take_text(&item.text, at, end);
        else if ((at = take_head(&item, at, end)) != NULL)
            at = take_items(input, &item, at, depth + 1);
    }
    return at;
}

static const uint8_t *take_value(struct rk_value *out, struct input *input,
                                 const uint8_t *start, bool needs_unique_keys)
{
    struct rk_in in;
    const uint8_t *at = take_head(&in, start, input->end);
    input->has_large_map = false;
    if (at != NULL && in.type != RK_IN_TEXT) at = take_items(input, &in, at, 1);
    if (at == NULL) return NULL;
    out->bytes =
        in.type == RK_IN_BYTES ? in.text : rk_slice_of(start, (size_t)(at - start));
    out->encoding = in.type == RK_IN_BYTES ? RK_ENCODING_RAW : RK_ENCODING_MSGPACK;
    bool is_unchecked = needs_unique_keys && input->has_large_map;
    return !is_unchecked || rk_msgpack_check_keys(out->bytes) == RK_OK ? at : NULL;
}

static bool is_within(const struct rk_field_rule *rule, uint64_t number)
{
    return number >= rule->min && number <= rule->max;
}

static const uint8_t *take_names(struct rk_strings *out, struct input *input,
                                 const struct rk_field_rule *rule, const uint8_t *at)
{
    at = take_count(&out->count, RK_IN_ARRAY, at, input->end);
    if (at == NULL || !is_within(rule, out->count)) return NULL;
    out->items = rk_arena_alloc(input->arena, out->count * sizeof(*out->items));
    if (out->items == NULL) return NULL;
    for (uint32_t i = 0; i < out->count; i++) {
        at = take_name(&out->items[i], at, input->end);
        if (at == NULL || out->items[i].size > RK_NAME_MAX) return NULL;
    }
    return at;
}

static const uint8_t *take_headers(struct rk_headers *out, struct input *input,
                                   const struct rk_field_rule *rule, const uint8_t *at)
{
    at = take_count(&out->count, RK_IN_MAP, at, input->end);
    if (at == NULL || !is_within(rule, out->count)) return NULL;
    out->items = rk_arena_alloc(input->arena, out->count * sizeof(*out->items));
    if (out->items == NULL) return NULL;
    for (uint32_t i = 0; i < out->count && at != NULL; i++) {
        at = take_text(&out->items[i].name, at, input->end);
        if (at != NULL) at = take_text(&out->items[i].value, at, input->end);
    }
    return at != NULL && rk_check_headers(&input->place, rule, out) == RK_OK ? at : NULL;
}

/* A boolean, a small number or a word. */
static const uint8_t *take_byte(uint8_t *out, const struct input *input,
                                const struct rk_field_rule *rule, const uint8_t *at)
{
    const struct rk_field_info *info = rk_rule_info(rule);
    struct rk_in in;
    at = take_head(&in, at, input->end);
    if (at == NULL) return NULL;
    if (info->kind == RK_KIND_WORD) {
        if (in.type != RK_IN_TEXT) return NULL;
        in.number = (uint64_t)rk_field_word(info, in.text);
    } else if (in.type != (info->kind == RK_KIND_BOOL ? RK_IN_BOOL : RK_IN_UINT)) {
        return NULL;
    }
    *out = (uint8_t)in.number;
    return is_within(rule, in.number) ? at : NULL;
}

static const uint8_t *take_position(struct rk_position *out, const struct input *input,
                                    const uint8_t *at)
{
    struct rk_slice text;
    at = take_text(&text, at, input->end);
    return at != NULL && rk_position_parse(out, text, input->arena) == RK_OK ? at : NULL;
}

static const uint8_t *take_messages(struct input *input, const struct rk_field_rule *rule,
                                    const uint8_t *at);
static const uint8_t *take_entries(struct input *input, const struct rk_field_rule *rule,
                                   const uint8_t *at);

/* item: the message or entry that is being read. */
RK_TEMPLATE void *member_of(const struct rk_field_rule *rule, struct rk_request *request,
                            void *item)
{
    void *owner = rk_field_owner(rule->field) == RK_OWNER_REQUEST ? (void *)request : item;
    return (uint8_t *)owner + field_infos[rule->field].offset;
}

RK_TEMPLATE const uint8_t *take_field(void *out, struct input *input,
                                      const struct rk_field_rule *rule, const uint8_t *at)
{
    uint64_t measure;
    /* These need checks that the table does not describe. */
    if (rule->field == RK_FIELD_DELIVER_AT || rule->field == RK_FIELD_PUBLISH) return NULL;
    switch (field_infos[rule->field].kind) {
    case RK_KIND_TEXT:
        if (field_infos[rule->field].words != NULL) return NULL;
        at = take_name(out, at, input->end);
        measure = ((const struct rk_slice *)out)->size;
        break;
    case RK_KIND_U64:
        at = take_uint(out, at, input->end);
        measure = *(const uint64_t *)out;
        break;
    case RK_KIND_VALUE:
        at = take_value(out, input, at,
                        rule->field == RK_FIELD_DATA || rule->field == RK_FIELD_NEW_DATA);
        measure = ((const struct rk_value *)out)->bytes.size;
        break;
    case RK_KIND_BOOL:
    case RK_KIND_U8:
    case RK_KIND_WORD: return take_byte(out, input, rule, at);
    case RK_KIND_POSITION: return take_position(out, input, at);
    case RK_KIND_STRINGS: return take_names(out, input, rule, at);
    case RK_KIND_HEADERS: return take_headers(out, input, rule, at);
    case RK_KIND_MESSAGES: return take_messages(input, rule, at);
    case RK_KIND_ENTRIES: return take_entries(input, rule, at);
    default: return NULL;
    }
    return is_within(rule, measure) ? at : NULL;
}

/* Takes the field with that key. False: the list has none, or it was seen before. */
RK_TEMPLATE bool match(const uint8_t **at, uint64_t *seen, struct input *input,
                       struct rk_rules list, struct rk_slice key, void *item)
{
    /* The loop has one exit, because the compiler does not unroll the code behind an exit.
     */
    bool is_found = false;
    RK_UNROLLED
    for (uint32_t i = 0; i < list.count; i++) {
        const struct rk_field_rule *rule = &list.rules[i];
        const struct rk_field_info *info = &field_infos[rule->field];
        if (is_found || key.size != info->name_size ||
            memcmp(key.data, info->name, info->name_size) != 0 || (*seen >> i & 1) != 0)
            continue;
        is_found = true;
        *seen |= UINT64_C(1) << i;
        if (rk_field_is_tracked(rule->field))
            rk_fields_add(input->request->given, rule->field);
        *at = take_field(member_of(rule, input->request, item), input, rule, *at);
    }
    return is_found;
}

/* Fills in defaults. False: a required field is missing, or alternatives are combined. */
RK_TEMPLATE bool complete(struct rk_rules list, uint64_t seen, struct rk_request *request,
                          void *item)
{
    uint64_t required = 0, alternatives = 0, single = 0, plural = 0;
    RK_UNROLLED
    for (uint32_t i = 0; i < list.count; i++) {
        const struct rk_field_rule *rule = &list.rules[i];
        uint64_t bit = UINT64_C(1) << i;
        if ((rule->flags & RK_RULE_REQUIRED) != 0) required |= bit;
        if ((rule->flags & RK_RULE_ONE_OF) != 0) alternatives |= bit;
        if (rk_field_owner(rule->field) == RK_OWNER_MESSAGE) single |= bit;
        if (rule->field == RK_FIELD_MESSAGES) plural = bit;
        if (rule->fallback == 0 || (seen & bit) != 0) continue;
        if (field_infos[rule->field].kind == RK_KIND_U64)
            *(uint64_t *)member_of(rule, request, item) = rule->fallback;
        else
            required |= bit;
    }
    uint64_t chosen = seen & alternatives;
    return (seen & required) == required &&
           ((seen & plural) == 0 || (seen & single) == 0) &&
           (alternatives == 0 || (chosen != 0 && (chosen & (chosen - 1)) == 0));
}

#define LIST(rules) ((struct rk_rules){rules, COUNT_OF(rules)})

RK_TEMPLATE const uint8_t *take_object(struct input *input, struct rk_rules own,
                                       struct rk_rules common, void *item,
                                       const uint8_t *at)
{
    const uint8_t *end = input->end;
    uint64_t own_seen = 0, common_seen = 0;
    uint32_t count;
    for (at = take_count(&count, RK_IN_MAP, at, end); at != NULL && count > 0; count--) {
        if (at == end) return NULL;
        struct rk_slice key = rk_slice_of(at + 1, *at ^ FIXSTR);
        if (key.size > 31 || key.size >= (size_t)(end - at)) return NULL;
        at = key.data + key.size;
        if (!match(&at, &common_seen, input, common, key, item) &&
            !match(&at, &own_seen, input, own, key, item))
            return NULL;
    }
    return complete(own, own_seen, input->request, item) ? at : NULL;
}

static const uint8_t *take_messages(struct input *input, const struct rk_field_rule *rule,
                                    const uint8_t *at)
{
    struct rk_request *out = input->request;
    at = take_count(&out->message_count, RK_IN_ARRAY, at, input->end);
    if (at == NULL || !is_within(rule, out->message_count)) return NULL;
    out->messages =
        rk_arena_calloc(input->arena, out->message_count, sizeof(*out->messages));
    if (out->messages == NULL) return NULL;
    for (uint32_t i = 0; i < out->message_count && at != NULL; i++)
        at = take_object(input, LIST(message_rules), (struct rk_rules){NULL, 0},
                         &out->messages[i], at);
    return at;
}

static const uint8_t *take_entries(struct input *input, const struct rk_field_rule *rule,
                                   const uint8_t *at)
{
    struct rk_request *out = input->request;
    at = take_count(&out->entry_count, RK_IN_ARRAY, at, input->end);
    if (at == NULL || !is_within(rule, out->entry_count)) return NULL;
    out->entries = rk_arena_calloc(input->arena, out->entry_count, sizeof(*out->entries));
    if (out->entries == NULL) return NULL;
    for (uint32_t i = 0; i < out->entry_count && at != NULL; i++)
        at = take_object(input, LIST(entry_rules), (struct rk_rules){NULL, 0},
                         &out->entries[i], at);
    return at;
}

static bool list_one(struct rk_strings *out, struct rk_slice item, struct rk_arena *arena)
{
    *out = (struct rk_strings){rk_arena_alloc(arena, sizeof(item)), 1};
    if (out->items != NULL) *out->items = item;
    return out->items != NULL;
}

/* Stores the single form as a list too, in the arena, so that the request can be moved. */
RK_TEMPLATE bool add_plural(struct input *input, struct rk_rules list,
                            struct rk_message_in *message)
{
    struct rk_request *out = input->request;
    uint64_t plural = 0;
    RK_UNROLLED
    for (uint32_t i = 0; i < list.count; i++)
        if (list.rules[i].field < 64) plural |= UINT64_C(1) << list.rules[i].field % 64;
    plural &= RK_PLURAL_FIELDS;
    out->present |= plural;
    if (plural == RK_FIELD_BIT_IDS) return list_one(&out->ids, out->id, input->arena);
    if (plural == RK_FIELD_BIT_KEYS) return list_one(&out->keys, out->key, input->arena);
    if (plural == RK_FIELD_BIT_MESSAGES) {
        out->messages = message;
        out->message_count = 1;
    } else if (plural == RK_FIELD_BIT_RESOURCES) {
        out->resources = rk_arena_alloc(input->arena, sizeof(*out->resources));
        if (out->resources == NULL) return false;
        *out->resources = (struct rk_resource_in){out->resource, out->mode};
        out->resource_count = 1;
    }
    return true;
}

RK_TEMPLATE bool read_request(struct input *input, enum rk_op op, struct rk_rules list,
                              const uint8_t *at)
{
    struct rk_request *out = input->request;
    struct rk_message_in *message = NULL;
    if (rk_op_has_single_message(op)) {
        message = rk_arena_calloc(input->arena, 1, sizeof(*message));
        if (message == NULL) return false;
    }
    rk_request_init(out, op);
    if (take_object(input, list, LIST(call_rules), message, at) != input->end) return false;
    out->is_bulk = rk_request_has_plural(out);
    return (out->is_bulk || add_plural(input, list, message)) &&
           rk_check_together(&input->place, out) == RK_OK;
}

#define READER(id)                                                                         \
    __attribute__((noinline)) static bool read_##id(struct input *input,                   \
                                                    const uint8_t *at)                     \
    {                                                                                      \
        _Static_assert(COUNT_OF(rules_##id) <= 64, "each rule has a bit");                 \
        return read_request(input, RK_OP_##id, LIST(rules_##id), at);                      \
    }
RK_CODEC_OPERATIONS(READER)

bool rk_codec_read_request(struct rk_request *out, enum rk_op op, struct rk_slice body,
                           struct rk_arena *arena)
{
    struct rk_api_error ignored;
    if (body.size == 0 || body.size > RK_MSGPACK_MAX) return false;
    struct input input = {
        body.data + body.size, out, arena, {.error = &ignored, .is_read = true}, false};
#define CASE(id)                                                                           \
    case RK_OP_##id: return read_##id(&input, body.data);
    switch (op) {
        RK_CODEC_OPERATIONS(CASE)
    default: return false;
    }
}
