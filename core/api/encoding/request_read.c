/* Bodies of clients into a request, by the table. */
#include "api/encoding/codec.h"
#include "api/encoding/in.h"
#include "api/encoding/out.h"
#include "api/request_parts.h"

#include <stdio.h>

enum { LISTS = 2 };

struct read {
    struct rk_request *out;
    struct rk_arena *arena;
    struct rk_place place;
    struct rk_message_in *single; /* queue.publish: what the call says of its one message */
    uint64_t seen; /* rules of the object being read, by place in its lists */
};

static enum rk_status no_memory(const struct read *read)
{
    return rk_fault(&read->place, RK_ENOMEM, "", "out of memory while reading the request");
}

static enum rk_status wrong_type(const struct read *read, const char *name,
                                 const char *wanted, const struct rk_in *in)
{
    return rk_fault(&read->place, RK_EINVAL, name, "must be %s, not %s", wanted,
                    rk_in_type_text(in->type));
}

/* The tree of JSON goes away after reading, the bytes of msgpack stay. */
static enum rk_status read_text(struct read *read, const char *name, const struct rk_in *in,
                                struct rk_slice *out)
{
    if (in->type != RK_IN_TEXT) return wrong_type(read, name, "a string", in);
    if (in->text.size == 0) {
        *out = RK_SLICE_LITERAL("");
        return RK_OK;
    }
    if (in->json == NULL) {
        *out = in->text;
        return RK_OK;
    }
    *out = rk_arena_copy(read->arena, in->text);
    return out->data == NULL ? no_memory(read) : RK_OK;
}

/* 60000.0 is a whole number as well: languages and tables that know only reals write it so.
 */
static bool is_whole(const struct rk_in *in, int64_t *out)
{
    const double most = RK_EXACT_MAX;
    if (in->type != RK_IN_REAL || !(in->real >= -most && in->real <= most)) return false;
    *out = (int64_t)in->real;
    return (double)*out == in->real;
}

/* Encoders that print few digits, such as lua-cjson, round a large number. A rounded token
 * can equal that of another holder. */
static bool may_be_rounded(const struct rk_field_rule *rule, const struct rk_in *in)
{
    enum { FLOAT32_SIZE = 5, FLOAT32_EXACT_MAX = 1 << 24 };
    if (rule->field != RK_FIELD_FENCE && rule->field != RK_FIELD_IF_VERSION) return false;
    if (in->json == NULL)
        return in->raw.size == FLOAT32_SIZE && in->real >= FLOAT32_EXACT_MAX;
    size_t digit_count = 0; /* significant ones, before the exponent */
    for (size_t i = 0; i < in->raw.size && (in->raw.data[i] | 0x20) != 'e'; i++)
        digit_count += in->raw.data[i] >= (digit_count == 0 ? '1' : '0');
    double limit = 1;
    while (digit_count-- > 0 && limit <= in->real)
        limit *= 10;
    return in->real >= limit;
}

static enum rk_status read_number(struct read *read, const struct rk_field_rule *rule,
                                  const struct rk_in *in, void *base)
{
    const struct rk_field_info *info = rk_rule_info(rule);
    uint64_t number = in->number;
    bool is_negative = in->type == RK_IN_NEGATIVE;
    int64_t whole;
    if (is_whole(in, &whole)) {
        if (may_be_rounded(rule, in))
            return rk_fault(&read->place, RK_EINVAL, info->name,
                            "may have been rounded; send an integer with all its digits");
        number = (uint64_t)whole;
        is_negative = whole < 0;
    } else if (in->type != RK_IN_UINT && !is_negative) {
        return wrong_type(read, info->name, "an integer", in);
    }
    enum rk_status status = rk_check_number(&read->place, rule, is_negative, number);
    if (status == RK_OK) rk_field_set_number(info, base, number);
    return status;
}

static enum rk_status read_word(struct read *read, const struct rk_field_info *info,
                                const struct rk_in *in, void *base)
{
    if (in->type != RK_IN_TEXT) return wrong_type(read, info->name, "a string", in);
    int word = rk_field_word(info, in->text);
    if (word < 0) return rk_fault_words(&read->place, info, in->text);
    rk_field_set_number(info, base, (uint64_t)word);
    return RK_OK;
}

/* Binary at the top of a value is raw bytes; anything else stays msgpack. */
static void read_value(const struct rk_in *in, struct rk_value *out)
{
    if (in->json != NULL)
        *out = (struct rk_value){in->raw, RK_ENCODING_JSON};
    else if (in->type == RK_IN_BYTES)
        *out = (struct rk_value){in->text, RK_ENCODING_RAW};
    else
        *out = (struct rk_value){in->raw, RK_ENCODING_MSGPACK};
}

/* JSON with a duplicate key is rejected. In msgpack it would reach consumers as such JSON.
 */
static enum rk_status read_data(struct read *read, const struct rk_in *in,
                                struct rk_value *out)
{
    read_value(in, out);
    enum rk_status status =
        out->encoding == RK_ENCODING_MSGPACK ? rk_msgpack_check_keys(out->bytes) : RK_OK;
    if (status == RK_OK) return RK_OK;
    if (status == RK_ENOMEM) return no_memory(read);
    return rk_fault(&read->place, RK_EINVAL, "data",
                    "a map has a duplicate key; keys must be unique");
}

static enum rk_status read_base64(struct read *read, const struct rk_field_info *info,
                                  const struct rk_in *in, struct rk_value *out)
{
    if (in->type != RK_IN_TEXT) return wrong_type(read, info->name, "a base64 string", in);
    struct rk_slice bytes;
    enum rk_status status = rk_base64_decode(&bytes, in->text, read->arena);
    if (status == RK_ENOMEM) return no_memory(read);
    if (status != RK_OK)
        return rk_fault(&read->place, RK_EINVAL, info->name,
                        "%s_base64 is not valid base64", info->name);
    *out = (struct rk_value){bytes, RK_ENCODING_RAW};
    return RK_OK;
}

/* A JSON text in a string: its numbers keep the digits that msgpack has no form for. */
static enum rk_status read_json(struct read *read, const struct rk_field_info *info,
                                const struct rk_in *in, struct rk_value *out)
{
    if (in->type != RK_IN_TEXT)
        return wrong_type(read, info->name, "a string that contains JSON", in);
    struct rk_api_error problem;
    *out = (struct rk_value){in->text, RK_ENCODING_JSON};
    enum rk_status status = rk_value_check(*out, &problem);
    if (status == RK_ENOMEM) return no_memory(read);
    if (status != RK_OK)
        return rk_fault(&read->place, status, info->name, "%.200s", problem.text);
    return RK_OK;
}

/* Before a list is allocated: an array, of a length within the rule. */
static enum rk_status check_list(struct read *read, const struct rk_field_rule *rule,
                                 const struct rk_in *in)
{
    const char *name = rk_rule_info(rule)->name;
    if (in->type != RK_IN_ARRAY) return wrong_type(read, name, "an array", in);
    if (in->count >= rule->min && in->count <= rule->max) return RK_OK;
    return rk_fault(&read->place, RK_ERANGE, name,
                    "%u items given, but the allowed range is %llu to %llu", in->count,
                    (unsigned long long)rule->min, (unsigned long long)rule->max);
}

static enum rk_status read_strings(struct read *read, const struct rk_field_rule *rule,
                                   const struct rk_in *in, struct rk_strings *out)
{
    enum rk_status status = check_list(read, rule, in);
    if (status != RK_OK) return status;
    out->items = rk_arena_calloc(read->arena, in->count, sizeof(*out->items));
    if (out->items == NULL) return no_memory(read);
    struct rk_in_walk walk;
    struct rk_in item;
    struct rk_slice key;
    rk_in_walk_init(&walk, in);
    while (status == RK_OK && rk_in_next(&walk, &key, &item)) {
        char name[40];
        if (item.type != RK_IN_TEXT)
            snprintf(name, sizeof(name), "%s[%u]", rk_rule_info(rule)->name, out->count);
        status = read_text(read, name, &item, &out->items[out->count]);
        out->count++;
    }
    return status;
}

static enum rk_status read_headers(struct read *read, const struct rk_field_rule *rule,
                                   const struct rk_in *in, struct rk_headers *out)
{
    const char *name = rk_rule_info(rule)->name;
    if (in->type != RK_IN_MAP) return wrong_type(read, name, "an object", in);
    if (in->count > rule->max)
        return rk_fault(&read->place, RK_ERANGE, name,
                        "%u headers given, but at most %llu are allowed", in->count,
                        (unsigned long long)rule->max);
    out->items = rk_arena_calloc(read->arena, in->count, sizeof(*out->items));
    if (out->items == NULL && in->count > 0) return no_memory(read);
    struct rk_in_walk walk;
    struct rk_in item, key_in = {.type = RK_IN_TEXT, .json = in->json};
    enum rk_status status = RK_OK;
    rk_in_walk_init(&walk, in);
    while (status == RK_OK && rk_in_next(&walk, &key_in.text, &item)) {
        if (walk.is_bad_key)
            return rk_fault(&read->place, RK_EINVAL, name, "header names must be strings");
        if (item.type != RK_IN_TEXT)
            return rk_fault(&read->place, RK_EINVAL, name, "header values must be strings");
        struct rk_header *header = &out->items[out->count++];
        status = read_text(read, name, &key_in, &header->name);
        if (status == RK_OK) status = read_text(read, name, &item, &header->value);
    }
    return status;
}

static enum rk_status read_object(struct read *read, const struct rk_in *in,
                                  const struct rk_rules lists[static LISTS], void *item);

/* The items of messages, resources or entries. */
static enum rk_status read_items(struct read *read, const struct rk_field_rule *rule,
                                 const struct rk_in *in)
{
    enum rk_field_kind kind = rk_rule_info(rule)->kind;
    size_t item_size = rk_request_items(read->out, kind).item_size;
    const struct rk_rules lists[LISTS] = {rk_item_rules(rule)};
    enum rk_status status = check_list(read, rule, in);
    if (status != RK_OK) return status;
    uint8_t *items = rk_arena_calloc(read->arena, in->count, item_size);
    if (items == NULL) return no_memory(read);

    uint64_t outer_seen = read->seen;
    struct rk_place outer = read->place;
    read->place.list = rk_rule_info(rule)->name;
    struct rk_in_walk walk;
    struct rk_in item;
    struct rk_slice key;
    rk_in_walk_init(&walk, in);
    while (status == RK_OK && rk_in_next(&walk, &key, &item)) {
        read->place.index = walk.index - 1;
        status = read_object(read, &item, lists, items + item_size * read->place.index);
    }
    read->place = outer;
    read->seen = outer_seen;
    if (kind == RK_KIND_MESSAGES) {
        read->out->messages = (struct rk_message_in *)(void *)items;
        read->out->message_count = in->count;
    } else if (kind == RK_KIND_ENTRIES) {
        read->out->entries = (struct rk_entry_in *)(void *)items;
        read->out->entry_count = in->count;
    } else {
        read->out->resources = (struct rk_resource_in *)(void *)items;
        read->out->resource_count = in->count;
    }
    return status;
}

static enum rk_status read_unique(struct read *read, const struct rk_in *in, void *message)
{
    const struct rk_rules lists[LISTS] = {rk_rules_unique};
    uint64_t outer_seen = read->seen;
    read->place.sub = "unique";
    enum rk_status status = read_object(read, in, lists, message);
    if (status == RK_OK && ((struct rk_message_in *)message)->unique_key.data == NULL)
        status = rk_fault(&read->place, RK_EINVAL, "key", "required field is missing");
    read->place.sub = NULL;
    read->seen = outer_seen;
    return status;
}

static enum rk_status read_message(struct read *read, const struct rk_field_rule *rule,
                                   const struct rk_in *in, struct rk_message_in **out)
{
    const struct rk_rules lists[LISTS] = {rk_item_rules(rule)};
    uint64_t outer_seen = read->seen;
    *out = rk_arena_calloc(read->arena, 1, sizeof(**out));
    if (*out == NULL) return no_memory(read);
    read->place.object = rk_rule_info(rule)->name;
    enum rk_status status = read_object(read, in, lists, *out);
    read->place.object = NULL;
    read->seen = outer_seen;
    return status;
}

static enum rk_status read_position(struct read *read, const char *name,
                                    const struct rk_in *in, struct rk_position *out)
{
    if (in->type != RK_IN_TEXT) return wrong_type(read, name, "a string", in);
    enum rk_status status = rk_position_parse(out, in->text, read->arena);
    if (status == RK_ENOMEM) return no_memory(read);
    if (status == RK_OK) return RK_OK;
    char quoted[RK_FAULT_QUOTE_SIZE];
    return rk_fault(&read->place, RK_EINVAL, name,
                    "%s is not a read position; pass it exactly as a response returned it "
                    "(<history>:<group>=<index>,...)",
                    rk_fault_quote(quoted, in->text));
}

static enum rk_status read_field(struct read *read, const struct rk_field_rule *rule,
                                 const struct rk_in *in, void *base)
{
    const struct rk_field_info *info = rk_rule_info(rule);
    void *at = (uint8_t *)base + info->offset;
    switch (info->kind) {
    case RK_KIND_TEXT: return read_text(read, info->name, in, at);
    case RK_KIND_BOOL:
        if (in->type != RK_IN_BOOL)
            return wrong_type(read, info->name, "true or false", in);
        *(bool *)at = in->number != 0;
        return RK_OK;
    case RK_KIND_WORD: return read_word(read, info, in, base);
    case RK_KIND_VALUE:
        if (rule->field == RK_FIELD_DATA || rule->field == RK_FIELD_NEW_DATA)
            return read_data(read, in, at);
        read_value(in, at);
        return RK_OK;
    case RK_KIND_STRINGS: return read_strings(read, rule, in, at);
    case RK_KIND_HEADERS: return read_headers(read, rule, in, at);
    case RK_KIND_MESSAGES:
    case RK_KIND_ENTRIES:
    case RK_KIND_RESOURCES: return read_items(read, rule, in);
    case RK_KIND_MESSAGE: return read_message(read, rule, in, at);
    case RK_KIND_UNIQUE: return read_unique(read, in, base);
    case RK_KIND_POSITION: return read_position(read, info->name, in, at);
    default: return read_number(read, rule, in, base);
    }
}

static bool is_named(struct rk_slice key, const char *name, size_t size)
{
    return key.size == size && size > 0 && key.data[0] == (uint8_t)name[0] &&
           memcmp(key.data, name, size) == 0;
}

/* A value may come as text that stands for it: in JSON "value_base64" is that of the field
 * "value", in msgpack "value_json". */
static bool is_text_name(const struct rk_field_info *info, struct rk_slice key,
                         bool is_json)
{
    struct rk_slice end = is_json ? RK_SLICE_LITERAL("_base64") : RK_SLICE_LITERAL("_json");
    return info->kind == RK_KIND_VALUE && key.size == info->name_size + end.size &&
           memcmp(key.data, info->name, info->name_size) == 0 &&
           memcmp(key.data + info->name_size, end.data, end.size) == 0;
}

static const struct rk_field_rule *find_by_name(struct rk_rules list, struct rk_slice key)
{
    const struct rk_field_rule *rule = list.rules;
    for (uint32_t left = list.count; left > 0; left--, rule++)
        if (is_named(key, rk_rule_info(rule)->name, rk_rule_info(rule)->name_size))
            return rule;
    return NULL;
}

/* Nearly every key is a field's main name, so those are compared first. The second list is
 * short and has the request ID. No name is in both lists. */
static const struct rk_field_rule *find_rule(const struct rk_rules lists[static LISTS],
                                             struct rk_slice key, bool is_json,
                                             uint32_t *place, bool *is_text)
{
    *is_text = false;
    for (uint32_t i = LISTS; i-- > 0;) {
        const struct rk_field_rule *rule = find_by_name(lists[i], key);
        if (rule == NULL) continue;
        *place = (uint32_t)(rule - lists[i].rules) + (i > 0 ? lists[0].count : 0);
        return rule;
    }
    for (uint32_t i = 0, first = 0; i < LISTS; first += lists[i++].count) {
        for (uint32_t j = 0; j < lists[i].count; j++) {
            const struct rk_field_info *info = rk_rule_info(&lists[i].rules[j]);
            *is_text = is_text_name(info, key, is_json);
            if (!*is_text && !is_named(key, info->alias, info->alias_size)) continue;
            *place = first + j;
            return &lists[i].rules[j];
        }
    }
    return NULL;
}

/* Reads one object. item: the message or resource that the fields of such belong to. */
static enum rk_status read_object(struct read *read, const struct rk_in *in,
                                  const struct rk_rules lists[static LISTS], void *item)
{
    if (in->type != RK_IN_MAP) return wrong_type(read, "", "an object", in);
    read->seen = 0;
    struct rk_in_walk walk;
    struct rk_in value;
    struct rk_slice key;
    rk_in_walk_init(&walk, in);
    while (rk_in_next(&walk, &key, &value)) {
        if (walk.is_bad_key)
            return rk_fault(&read->place, RK_EINVAL, "", "field names must be strings");
        uint32_t place;
        bool is_text;
        const struct rk_field_rule *rule =
            find_rule(lists, key, in->json != NULL, &place, &is_text);
        if (rule == NULL) return rk_fault_unknown(&read->place, key, lists, LISTS);
        const struct rk_field_info *info = rk_rule_info(rule);
        if ((read->seen >> place & 1) != 0)
            return rk_fault(&read->place, RK_EINVAL, info->name,
                            "given twice; pass it once, under one of its names");
        read->seen |= UINT64_C(1) << place;

        bool is_item = rk_field_owner(rule->field) != RK_OWNER_REQUEST;
        void *base = is_item ? item : read->out;
        void *at = (uint8_t *)base + info->offset;
        enum rk_status status = !is_text           ? read_field(read, rule, &value, base)
                                : in->json != NULL ? read_base64(read, info, &value, at)
                                                   : read_json(read, info, &value, at);
        if (status != RK_OK) return status;
        if (rk_field_is_tracked(rule->field)) rk_fields_add(read->out->given, rule->field);
    }
    return RK_OK;
}

/* The single form of queue.publish becomes messages[0]; beside `messages` it is an error.
 */
static enum rk_status take_single(struct read *read, const struct rk_op_info *info)
{
    for (uint32_t i = 0; read->out->is_bulk && i < info->rule_count; i++) {
        bool is_seen = (read->seen >> i & 1) != 0;
        if (is_seen && rk_field_owner(info->rules[i].field) == RK_OWNER_MESSAGE)
            return rk_fault(
                &read->place, RK_EINVAL, rk_rule_info(&info->rules[i])->name,
                "cannot be combined with messages; set it in each item of messages");
    }
    if (read->out->is_bulk) return RK_OK;
    if (read->single->data.encoding == RK_ENCODING_NONE && info->op == RK_OP_SCHEDULE_SET)
        read->single->data = (struct rk_value){RK_SLICE_LITERAL("null"), RK_ENCODING_JSON};
    if (read->single->data.encoding == RK_ENCODING_NONE)
        return rk_fault(&read->place, RK_EINVAL, "data",
                        "required field is missing; pass data or messages");
    read->out->messages = read->single;
    read->out->message_count = 1;
    RK_SET(read->out, MESSAGES);
    return RK_OK;
}

/* The plural forms that the single ones stand for, in the arena, so that the request may
 * be moved. */
static enum rk_status make_plural(struct read *read)
{
    struct rk_request *out = read->out;
    const struct rk_op_info *info = rk_op_info(out->op);
    bool has_ids = info->names == RK_NAMES_IDS, has_keys = false;
    bool has_single = out->id.data != NULL || out->key.data != NULL;
    for (uint32_t i = 0; has_single && !has_ids && !has_keys && i < info->rule_count; i++) {
        has_ids |= info->rules[i].field == RK_FIELD_IDS;
        has_keys |= info->rules[i].field == RK_FIELD_KEYS;
    }
    struct rk_slice single = has_ids ? out->id : out->key;
    struct rk_strings *plural = has_ids ? &out->ids : &out->keys;
    if ((has_ids || has_keys) && !out->is_bulk && single.data != NULL) {
        plural->items = rk_arena_alloc(read->arena, sizeof(single));
        if (plural->items == NULL) return no_memory(read);
        plural->items[0] = single;
        plural->count = 1;
    }
    if (out->op == RK_OP_LOCK_ACQUIRE && !out->is_bulk && out->resource.data != NULL) {
        out->resources = rk_arena_alloc(read->arena, sizeof(*out->resources));
        if (out->resources == NULL) return no_memory(read);
        out->resources[0] = (struct rk_resource_in){out->resource, out->mode};
        out->resource_count = 1;
    }
    return RK_OK;
}

static enum rk_status read_body(struct rk_request *out, enum rk_op op,
                                const struct rk_in *in, struct rk_arena *arena,
                                struct rk_api_error *error)
{
    const struct rk_op_info *info = rk_op_info(op);
    struct read read = {
        .out = out, .arena = arena, .place = {.error = error, .is_read = true}};
    struct rk_message_in *single = NULL;
    if (rk_op_has_single_message(op)) {
        single = rk_arena_calloc(arena, 1, sizeof(*single));
        if (single == NULL) return no_memory(&read);
        read.single = single;
    }
    struct rk_rules lists[LISTS] = {{info->rules, info->rule_count}, rk_rules_call};
    /* There client and seq name the call to cancel. */
    if (op == RK_OP_LOCK_CANCEL)
        lists[1] = (struct rk_rules){lists[1].rules + 2, lists[1].count - 2};
    enum rk_status status = read_object(&read, in, lists, single);
    if (status != RK_OK) return status;

    out->is_bulk = rk_request_has_plural(out);
    if (single != NULL) status = take_single(&read, info);
    if (status == RK_OK) status = make_plural(&read);
    return status == RK_OK ? rk_request_check_at(&read.place, out) : status;
}

static const struct rk_op_info *begin(struct rk_request *out, enum rk_op op,
                                      struct rk_api_error *error)
{
    rk_request_init(out, op);
    const struct rk_op_info *info = rk_op_info(op);
    if (info != NULL && !info->is_internal) return info;
    struct rk_place place = {.error = error};
    (void)rk_fault(&place, RK_EINVAL, "op", "unknown operation %d", (int)op);
    return NULL;
}

enum rk_status rk_general_read_request(struct rk_request *out, enum rk_op op,
                                       struct rk_slice body, struct rk_arena *arena,
                                       struct rk_api_error *error)
{
    static const uint8_t empty[] = {0x80};
    struct rk_api_error ignored;
    if (error == NULL) error = &ignored;
    if (begin(out, op, error) == NULL) return RK_EINVAL;
    if (body.size == 0) body = rk_slice_of(empty, 1);
    struct rk_in in;
    enum rk_status status = rk_in_open_msgpack(&in, body, error);
    return status == RK_OK ? read_body(out, op, &in, arena, error) : status;
}

enum rk_status rk_request_from_msgpack(struct rk_request *out, enum rk_op op,
                                       struct rk_slice body, struct rk_arena *arena,
                                       struct rk_api_error *error)
{
    if (rk_codec_read_request(out, op, body, arena)) return RK_OK;
    return rk_general_read_request(out, op, body, arena, error);
}

enum rk_status rk_request_from_json(struct rk_request *out, enum rk_op op,
                                    struct rk_slice body, struct rk_arena *arena,
                                    struct rk_api_error *error)
{
    struct rk_api_error ignored;
    if (error == NULL) error = &ignored;
    if (begin(out, op, error) == NULL) return RK_EINVAL;
    if (body.size == 0) body = RK_SLICE_LITERAL("{}");
    struct rk_in in;
    struct rk_json root;
    enum rk_status status = rk_in_open_json(&in, &root, body, error);
    if (status == RK_OK) status = read_body(out, op, &in, arena, error);
    rk_json_close(&root);
    return status;
}
