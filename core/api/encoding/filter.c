#include "api/encoding/filter.h"

#include "api/encoding/in.h"
#include "api/fault.h"

struct parser {
    struct rk_arena *arena;
    struct rk_place place;
    char header[RK_FAULT_QUOTE_SIZE]; /* the current one, quoted for errors */
};

static enum rk_status copy_text(struct rk_slice *out, struct parser *parser,
                                struct rk_slice text)
{
    *out = rk_arena_copy(parser->arena, text);
    return out->size == text.size ? RK_OK : RK_ENOMEM;
}

static enum rk_status add_value(struct rk_strings *out, struct parser *parser,
                                const struct rk_in *value)
{
    if (value->type != RK_IN_TEXT)
        return rk_fault(&parser->place, RK_EINVAL, "filter",
                        "header %s: expected a string, got %s; header values are strings",
                        parser->header, rk_in_type_text((enum rk_in_type)value->type));
    return copy_text(&out->items[out->count++], parser, value->text);
}

static enum rk_status parse_value(struct rk_strings *out, struct parser *parser,
                                  const struct rk_in *value)
{
    out->items = rk_arena_calloc(parser->arena, 1, sizeof(*out->items));
    return out->items == NULL ? RK_ENOMEM : add_value(out, parser, value);
}

static enum rk_status parse_list(struct rk_strings *out, struct parser *parser,
                                 const struct rk_in *list)
{
    struct rk_in_walk walk;
    struct rk_slice key;
    struct rk_in item;
    if (list->type != RK_IN_ARRAY)
        return rk_fault(&parser->place, RK_EINVAL, "filter",
                        "header %s: one_of takes a list of strings, got %s", parser->header,
                        rk_in_type_text((enum rk_in_type)list->type));
    if (list->count == 0)
        return rk_fault(&parser->place, RK_EINVAL, "filter",
                        "header %s: an empty list matches no message; add a value",
                        parser->header);
    out->items = rk_arena_calloc(parser->arena, list->count, sizeof(*out->items));
    enum rk_status status = out->items == NULL ? RK_ENOMEM : RK_OK;
    rk_in_walk_init(&walk, list);
    while (status == RK_OK && rk_in_next(&walk, &key, &item))
        status = add_value(out, parser, &item);
    return status;
}

static enum rk_status parse_operator(struct rk_condition *out, struct parser *parser,
                                     const struct rk_in *map)
{
    struct rk_in_walk walk;
    struct rk_slice name;
    struct rk_in operand;
    char quoted[RK_FAULT_QUOTE_SIZE];
    rk_in_walk_init(&walk, map);
    if (map->count != 1 || !rk_in_next(&walk, &name, &operand))
        return rk_fault(&parser->place, RK_EINVAL, "filter",
                        "header %s has %u operators; use exactly one of equals, one_of, "
                        "prefix and exists",
                        parser->header, map->count);
    if (rk_slice_is_equal(name, RK_SLICE_LITERAL("equals")))
        return parse_value(&out->values, parser, &operand);
    if (rk_slice_is_equal(name, RK_SLICE_LITERAL("one_of")))
        return parse_list(&out->values, parser, &operand);
    if (rk_slice_is_equal(name, RK_SLICE_LITERAL("prefix"))) {
        out->kind = RK_CONDITION_PREFIX;
        return parse_value(&out->values, parser, &operand);
    }
    if (!rk_slice_is_equal(name, RK_SLICE_LITERAL("exists")))
        return rk_fault(
            &parser->place, RK_EINVAL, "filter",
            "header %s: unknown operator %s; use equals, one_of, prefix or exists",
            parser->header, rk_fault_quote(quoted, name));
    if (operand.type != RK_IN_BOOL)
        return rk_fault(&parser->place, RK_EINVAL, "filter",
                        "header %s: exists takes true or false, got %s", parser->header,
                        rk_in_type_text((enum rk_in_type)operand.type));
    out->kind = operand.number != 0 ? RK_CONDITION_EXISTS : RK_CONDITION_ABSENT;
    return RK_OK;
}

static enum rk_status parse_condition(struct rk_condition *out, struct parser *parser,
                                      struct rk_slice header, const struct rk_in *value)
{
    if (header.size == 0 || header.size > RK_NAME_MAX || !rk_slice_is_utf8(header))
        return rk_fault(&parser->place, RK_EINVAL, "filter",
                        "a header name must be a string of 1 to %d bytes", RK_NAME_MAX);
    (void)rk_fault_quote(parser->header, header);
    if (copy_text(&out->header, parser, header) != RK_OK) return RK_ENOMEM;
    out->kind = RK_CONDITION_ONE_OF;
    if (value->type == RK_IN_MAP) return parse_operator(out, parser, value);
    return value->type == RK_IN_ARRAY ? parse_list(&out->values, parser, value)
                                      : parse_value(&out->values, parser, value);
}

static enum rk_status parse_filter(struct rk_route *out, struct parser *parser,
                                   const struct rk_in *filter)
{
    struct rk_in_walk walk;
    struct rk_slice header;
    struct rk_in value;
    if (filter->type == RK_IN_NIL) return RK_OK;
    if (filter->type != RK_IN_MAP)
        return rk_fault(&parser->place, RK_EINVAL, "filter",
                        "expected an object such as {\"region\": \"eu\"}, got %s",
                        rk_in_type_text((enum rk_in_type)filter->type));
    if (filter->count > RK_HEADERS_MAX)
        return rk_fault(&parser->place, RK_ERANGE, "filter",
                        "%u headers exceed the limit of %d", filter->count, RK_HEADERS_MAX);
    out->conditions =
        rk_arena_calloc(parser->arena, filter->count + 1, sizeof(*out->conditions));
    enum rk_status status = out->conditions == NULL ? RK_ENOMEM : RK_OK;
    rk_in_walk_init(&walk, filter);
    while (status == RK_OK && rk_in_next(&walk, &header, &value))
        status = parse_condition(&out->conditions[out->condition_count++], parser, header,
                                 &value);
    return status;
}

enum rk_status rk_filter_parse(struct rk_route *out, struct rk_value filter,
                               struct rk_arena *arena, struct rk_api_error *error)
{
    struct parser parser = {.arena = arena, .place = {.error = error}};
    struct rk_json json;
    struct rk_in in = {.type = RK_IN_BYTES};
    enum rk_status status = RK_OK;
    out->conditions = NULL;
    out->condition_count = 0;
    if (filter.encoding == RK_ENCODING_NONE) return RK_OK;
    if (filter.bytes.size > RK_FILTER_MAX)
        return rk_fault(&parser.place, RK_ERANGE, "filter",
                        "%zu bytes exceed the limit of %d", filter.bytes.size,
                        RK_FILTER_MAX);
    if (filter.encoding == RK_ENCODING_JSON)
        status = rk_in_open_json(&in, &json, filter.bytes, error);
    if (filter.encoding == RK_ENCODING_MSGPACK)
        status = rk_in_open_msgpack(&in, filter.bytes, error);
    if (status == RK_OK) status = parse_filter(out, &parser, &in);
    if (filter.encoding == RK_ENCODING_JSON) rk_json_close(&json);
    return status;
}
