/* The OpenAPI document: its frame, and the operations from their table. */
#include "api/encoding/reply_parts.h"
#include "api/docs/schema.h"

#include "api/http_limits.h"
#include "api/docs/operation_docs.h"

#include <stdio.h>

static const struct rk_field_note notes[] = {
#define RK_FIELD_NOTE(op_, field_, ...)                                                    \
    {.op = RK_OP_##op_, .field = RK_FIELD_##field_, __VA_ARGS__},
#include "api/docs/field_notes.def"
};

struct rk_field_note rk_field_note(enum rk_op op, const struct rk_field_rule *rule)
{
    struct rk_field_note note = {0};
    for (size_t i = 0; i < sizeof(notes) / sizeof(notes[0]); i++)
        if (notes[i].field == rule->field &&
            (notes[i].op == op || notes[i].op == RK_OP_NONE))
            note = notes[i];
    return note;
}

static json_t *request_schema(enum rk_op op, struct rk_rules list);

/* A string with bounds in bytes: JSON Schema counts characters, so only the upper one,
 * which can be no more, and the lower one, which is 0 or 1, are said. */
static json_t *text_schema(uint64_t min, uint64_t max)
{
    return json_pack("{s:s, s:I, s:I}", "type", "string", "minLength", (json_int_t)min,
                     "maxLength", (json_int_t)max);
}

static json_t *words_schema(const char *const *words)
{
    json_t *list = json_array();
    for (size_t i = 0; words[i] != NULL; i++)
        if (words[i][0] != '\0') json_array_append_new(list, json_string(words[i]));
    return json_pack("{s:s, s:o}", "type", "string", "enum", list);
}

/* Without the format, generators choose 32 bits, which a fencing token exceeds. */
static json_t *integer_schema(void)
{
    return json_pack("{s:s, s:s}", "type", "integer", "format", "int64");
}

static json_t *range_schema(uint64_t min, uint64_t max)
{
    json_t *schema = integer_schema();
    json_object_set_new(schema, "minimum", json_integer((json_int_t)min));
    json_object_set_new(schema, "maximum", json_integer((json_int_t)max));
    return schema;
}

static json_t *list_schema(const struct rk_field_rule *rule, json_t *items)
{
    return json_pack("{s:s, s:I, s:I, s:o}", "type", "array", "minItems",
                     (json_int_t)rule->min, "maxItems", (json_int_t)rule->max, "items",
                     items);
}

static json_t *field_schema(enum rk_op op, const struct rk_field_rule *rule)
{
    const struct rk_field_info *info = rk_rule_info(rule);
    struct rk_field_note note = rk_field_note(op, rule);
    switch (info->kind) {
    case RK_KIND_POSITION: return json_pack("{s:s}", "type", "string");
    case RK_KIND_TEXT:
        return info->words != NULL ? words_schema(info->words)
                                   : text_schema(rule->min, rule->max);
    case RK_KIND_WORD: return words_schema(info->words);
    case RK_KIND_BOOL: return json_pack("{s:s}", "type", "boolean");
    case RK_KIND_VALUE: return json_object();
    case RK_KIND_STRINGS: return list_schema(rule, text_schema(1, RK_NAME_MAX));
    case RK_KIND_ENTRIES:
    case RK_KIND_MESSAGES:
        return list_schema(rule, request_schema(op, rk_item_rules(rule)));
    case RK_KIND_RESOURCES: return list_schema(rule, request_schema(op, rk_rules_resource));
    case RK_KIND_MESSAGE: return request_schema(op, rk_item_rules(rule));
    case RK_KIND_UNIQUE: return request_schema(op, rk_rules_unique);
    case RK_KIND_HEADERS:
        return json_pack("{s:s, s:I, s:o, s:o}", "type", "object", "maxProperties",
                         (json_int_t)rule->max, "propertyNames",
                         text_schema(1, RK_NAME_MAX), "additionalProperties",
                         text_schema(0, RK_HEADER_VALUE_MAX));
    default: return range_schema(rule->min, note.http_max != 0 ? note.http_max : rule->max);
    }
}

json_t *rk_schema_default(enum rk_op op, const struct rk_field_rule *rule)
{
    const struct rk_field_info *info = rk_rule_info(rule);
    if ((rule->flags & RK_RULE_REQUIRED) != 0 || rk_field_note(op, rule).has_no_default)
        return NULL;
    switch (info->kind) {
    case RK_KIND_WORD:
        return info->words[rule->fallback][0] == '\0'
                   ? NULL
                   : json_string(info->words[rule->fallback]);
    case RK_KIND_BOOL: return json_boolean(rule->fallback != 0);
    case RK_KIND_U64:
    case RK_KIND_U8:
        /* A default below the bound says: not given. */
        if (rule->fallback < rule->min || rule->fallback == 0) return NULL;
        return json_integer((json_int_t)rule->fallback);
    default: return NULL;
    }
}

/* The description also states what JSON Schema cannot: a default that is not a plain value,
 * and the encoded size of a value. */
static json_t *field_description(enum rk_op op, const struct rk_field_rule *rule)
{
    const struct rk_doc *doc = rk_doc_of_request_field(op, rule->field);
    if (doc->kind == RK_DOC_END) return NULL;
    struct rk_doc_relations relations = rk_doc_relations(rule);
    if (doc->default_text != NULL)
        return json_sprintf("%s%s Default: %s.", doc->text, relations.text,
                            doc->default_text);
    if (rk_rule_info(rule)->kind != RK_KIND_VALUE)
        return json_sprintf("%s%s", doc->text, relations.text);
    return json_sprintf("%s At most %llu bytes, or the node's --max-value-bytes (1 MiB by "
                        "default) if that is less.",
                        doc->text, (unsigned long long)rule->max);
}

static json_t *described(enum rk_op op, const struct rk_field_rule *rule)
{
    struct rk_field_note note = rk_field_note(op, rule);
    json_t *schema = field_schema(op, rule), *fallback = rk_schema_default(op, rule);
    if (note.pattern != NULL)
        json_object_set_new(schema, "pattern", json_string(note.pattern));
    json_object_set_new(schema, "description", field_description(op, rule));
    if (fallback != NULL) json_object_set_new(schema, "default", fallback);
    return schema;
}

json_t *rk_schema_field(enum rk_op op, enum rk_field field)
{
    const struct rk_op_info *info = rk_op_info(op);
    for (uint32_t i = 0; i < info->rule_count; i++)
        if (info->rules[i].field == field) return described(op, &info->rules[i]);
    return NULL;
}

/* JSON has no bytes, so a value that is raw bytes has another name there. */
static void add_base64(json_t *properties, const char *name)
{
    char longer[48];
    snprintf(longer, sizeof(longer), "%s_base64", name);
    json_object_set_new(properties, longer,
                        json_pack("{s:s, s:s, s:s++}", "type", "string", "contentEncoding",
                                  "base64", "description", "Raw bytes in place of `", name,
                                  "`. JSON only."));
}

static void add_encoding(json_t *properties, const char *name)
{
    json_object_set_new(properties, "encoding",
                        json_pack("{s:s, s:s++}", "type", "string", "description",
                                  "`msgpack` if `", name,
                                  "_base64` holds a msgpack value that has no JSON form. "
                                  "JSON only."));
}

/* In msgpack a value may be given as JSON text, which keeps all digits of its numbers. */
static void add_json_text(json_t *properties, const char *name)
{
    char longer[48];
    snprintf(longer, sizeof(longer), "%s_json", name);
    json_object_set_new(properties, longer,
                        json_pack("{s:s, s:s++}", "type", "string", "description",
                                  "JSON text in place of `", name, "`. msgpack only."));
}

/* Appends a schema that requires the field, for each of the names that it can have. */
static void add_names(json_t *names, const struct rk_field_info *info)
{
    json_array_append_new(names, json_pack("{s:[s]}", "required", info->name));
    if (info->alias_size > 0)
        json_array_append_new(names, json_pack("{s:[s]}", "required", info->alias));
    if (info->kind != RK_KIND_VALUE) return;
    json_array_append_new(names, json_pack("{s:[s+]}", "required", info->name, "_base64"));
    json_array_append_new(names, json_pack("{s:[s+]}", "required", info->name, "_json"));
}

static void add_rules(json_t *properties, json_t *required, json_t *all_of, json_t *one_of,
                      enum rk_op op, struct rk_rules list)
{
    for (uint32_t i = 0; i < list.count; i++) {
        const struct rk_field_rule *rule = &list.rules[i];
        const struct rk_field_info *info = rk_rule_info(rule);
        json_object_set_new(properties, info->name, described(op, rule));
        if (info->alias_size > 0 && json_object_get(properties, info->alias) == NULL) {
            json_object_set_new(properties, info->alias,
                                json_pack("{s:s++}", "description", "Alias of `",
                                          info->name, "`, with the same type and limits."));
        }
        if (info->kind == RK_KIND_VALUE) {
            add_base64(properties, info->name);
            add_json_text(properties, info->name);
        }
        bool is_plain = info->alias_size == 0 && info->kind != RK_KIND_VALUE;
        bool is_put_value = op == RK_OP_CACHE_PUT && rule->field == RK_FIELD_VALUE;
        if ((rule->flags & RK_RULE_REQUIRED) != 0 && is_plain) {
            json_array_append_new(required, json_string(info->name));
        } else if ((rule->flags & RK_RULE_REQUIRED) != 0 || is_put_value) {
            json_t *names = json_array();
            add_names(names, info);
            if (is_put_value) add_names(names, rk_field_info(RK_FIELD_ENTRIES));
            json_array_append_new(all_of, json_pack("{s:o}", "oneOf", names));
        }
        if ((rule->flags & RK_RULE_ONE_OF) != 0) add_names(one_of, info);
    }
}

static void describe_choice(json_t *schema, struct rk_rules list)
{
    const char *names[2] = {NULL, NULL};
    uint32_t count = 0;
    char text[96];
    for (uint32_t i = 0; i < list.count && count < 2; i++)
        if ((list.rules[i].flags & RK_RULE_ONE_OF) != 0)
            names[count++] = rk_rule_info(&list.rules[i])->name;
    if (count < 2) return;
    (void)snprintf(text, sizeof(text), "Pass exactly one of `%s` and `%s`.", names[0],
                   names[1]);
    json_object_set_new(schema, "description", json_string(text));
}

static json_t *request_schema(enum rk_op op, struct rk_rules list)
{
    json_t *properties = json_object(), *required = json_array();
    json_t *all_of = json_array(), *one_of = json_array();
    add_rules(properties, required, all_of, one_of, op, list);
    json_t *schema = json_pack("{s:s, s:o, s:b}", "type", "object", "properties",
                               properties, "additionalProperties", 0);
    if (json_array_size(required) > 0) json_object_set(schema, "required", required);
    describe_choice(schema, list);
    if (json_array_size(one_of) > 0)
        json_array_append_new(all_of, json_pack("{s:O}", "oneOf", one_of));
    if (json_array_size(all_of) > 0) json_object_set(schema, "allOf", all_of);
    json_decref(required);
    json_decref(all_of);
    json_decref(one_of);
    return schema;
}

enum { PATH_SIZE = 48 }; /* of a response field, such as "holders[].owner" */

static json_t *part_schema(const struct rk_part *part, enum rk_op op, const char *path)
{
    switch (part->kind) {
    case RK_PART_BOOL:
    case RK_PART_IS_OK: return json_pack("{s:s}", "type", "boolean");
    case RK_PART_TEXT:
    case RK_PART_CODE: return json_pack("{s:s}", "type", "string");
    case RK_PART_MODE:
        return json_pack("{s:s, s:[s, s]}", "type", "string", "enum", "exclusive",
                         "shared");
    case RK_PART_VALUE: return json_object();
    case RK_PART_STRINGS:
        return json_pack("{s:s, s:{s:s}}", "type", "array", "items", "type", "string");
    case RK_PART_HEADERS:
        return json_pack("{s:s, s:{s:s}}", "type", "object", "additionalProperties", "type",
                         "string");
    case RK_PART_LIST: {
        char prefix[PATH_SIZE + sizeof("[].")];
        (void)snprintf(prefix, sizeof(prefix), "%s[].", path);
        return json_pack("{s:s, s:o}", "type", "array", "items",
                         rk_schema_shape(part->shape, op, prefix));
    }
    default: return integer_schema();
    }
}

/* Appends to a list keyword of the schema, and creates it for the first item. */
static void append_to(json_t *schema, const char *keyword, json_t *item)
{
    if (json_object_get(schema, keyword) == NULL)
        json_object_set_new(schema, keyword, json_array());
    json_array_append_new(json_object_get(schema, keyword), item);
}

/* is_present: every such object has the members of this shape. */
static void add_parts(json_t *schema, const struct rk_shape *shape, enum rk_op op,
                      const char *prefix, bool is_present)
{
    json_t *properties = json_object_get(schema, "properties");
    for (uint32_t i = 0; i < shape->count; i++) {
        const struct rk_part *part = &shape->parts[i];
        if (part->kind == RK_PART_INLINE || part->kind == RK_PART_FIRST) {
            add_parts(schema, part->shape, op, prefix,
                      is_present && part->kind == RK_PART_INLINE);
            continue;
        }
        char path[PATH_SIZE];
        (void)snprintf(path, sizeof(path), "%s%s", prefix, part->name);
        json_t *member = part_schema(part, op, path);
        json_object_set_new(member, "description",
                            json_string(rk_doc_of_response_field(op, path)->text));
        json_object_set_new(properties, part->name, member);
        if (part->kind == RK_PART_VALUE) add_base64(properties, part->name);
        if (part->kind == RK_PART_VALUE && rk_op_lists_msgpack(op) &&
            (op != RK_OP_CACHE_GET || prefix[0] != '\0'))
            add_encoding(properties, part->name);
        if (!is_present || part->when != RK_WHEN_ALWAYS) continue;
        if (part->kind == RK_PART_VALUE)
            append_to(schema, "allOf",
                      json_pack("{s:[{s:[s]}, {s:[s+]}]}", "oneOf", "required", part->name,
                                "required", part->name, "_base64"));
        else
            append_to(schema, "required", json_string(part->name));
    }
}

json_t *rk_schema_shape(const struct rk_shape *shape, enum rk_op op, const char *prefix)
{
    json_t *schema = json_pack("{s:s, s:{}}", "type", "object", "properties");
    add_parts(schema, shape, op, prefix, true);
    return schema;
}

json_t *rk_schema_reference(const char *kind, const char *name)
{
    return json_pack("{s:s+++}", "$ref", "#/components/", kind, "/", name);
}

json_t *rk_schema_content(const char *name)
{
    return json_pack("{s:{s:o}, s:{s:o}}", "application/json", "schema",
                     rk_schema_reference("schemas", name), "application/vnd.msgpack",
                     "schema", rk_schema_reference("schemas", name));
}

static void add_header(json_t *all, const char *name, json_t *schema, const char *doc)
{
    json_object_set_new(all, name,
                        json_pack("{s:s, s:s, s:s, s:o}", "name", name, "in", "header",
                                  "description", doc, "schema", schema));
}

static json_t *parameter_components(void)
{
    static const char *const switches[] = {"on", "off", "true", "false", NULL};
    json_t *all = json_object();
    add_header(
        all, "Idempotency-Key", text_schema(1, RK_NAME_MAX),
        "Request ID: `<client>/<seq>` or any text. A retry with the same key gets the "
        "first response and has no effect.");
    add_header(all, "Rukun-Deadline-Ms", range_schema(1, RK_DEADLINE_MAX_MS),
               "The node gives up this many milliseconds after it received the request.");
    add_header(all, "Rukun-Position", text_schema(0, RK_POSITION_TEXT_MAX),
               "Read position from an earlier response. A read returns nothing older.");
    add_header(all, "Rukun-Forward", words_schema(switches),
               "With off or false, a follower returns 421 and the leader's address instead "
               "of forwarding the request.");
    add_header(all, "traceparent", json_pack("{s:s}", "type", "string"),
               "W3C Trace Context. Becomes a message header. Ignored if invalid.");
    add_header(
        all, "tracestate", json_pack("{s:s}", "type", "string"),
        "W3C Trace Context. Becomes a message header. Ignored if it or traceparent is "
        "invalid.");
    return all;
}

void rk_schema_add_call_parameters(json_t *parameters, enum rk_op op)
{
    static const char *const names[] = {"Idempotency-Key", "Rukun-Deadline-Ms",
                                        "Rukun-Position", "Rukun-Forward"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        json_array_append_new(parameters, rk_schema_reference("parameters", names[i]));
    if (op != RK_OP_QUEUE_PUBLISH) return;
    json_array_append_new(parameters, rk_schema_reference("parameters", "traceparent"));
    json_array_append_new(parameters, rk_schema_reference("parameters", "tracestate"));
}

static json_t *response_header(const char *type, const char *doc)
{
    return json_pack("{s:s, s:{s:s}}", "description", doc, "schema", "type", type);
}

static json_t *position_header(void)
{
    return response_header("string", "Read position of this response.");
}

static json_t *operation_description(const struct rk_op_info *info)
{
    struct rk_buf text;
    rk_buf_init(&text);
    rk_buf_printf(&text, "%s\n\n", rk_doc_of_operation(info->op)->text);
    rk_doc_print_permission(&text, info);
    json_t *description = rk_buf_check(&text) == RK_OK
                              ? json_stringn((const char *)text.data, text.size)
                              : NULL;
    rk_buf_fini(&text);
    return description;
}

static json_t *content_with_example(const char *name, enum rk_op op, enum rk_doc_kind kind)
{
    json_t *content = rk_schema_content(name);
    json_object_set_new(json_object_get(content, "application/json"), "example",
                        json_loads(rk_doc_of_example(op, kind)->text, 0, NULL));
    return content;
}

static json_t *operation_schema(const struct rk_op_info *info, const char *reply)
{
    json_t *parameters = json_array();
    rk_schema_add_call_parameters(parameters, info->op);
    json_t *success = json_pack("{s:s, s:{s:o}, s:o}", "description", "Success.", "headers",
                                "Rukun-Position", position_header(), "content",
                                content_with_example(reply, info->op, RK_DOC_RESPONSE));
    json_t *post = json_pack(
        "{s:s, s:s, s:o, s:[s#], s:o, s:{s:b, s:o}, s:{s:o, s:o}}", "operationId",
        info->name, "summary", rk_doc_of_operation(info->op)->summary, "description",
        operation_description(info), "tags", info->name, (int)info->area_size, "parameters",
        parameters, "requestBody", "required", 1, "content",
        content_with_example(info->name, info->op, RK_DOC_REQUEST), "responses", "200",
        success, "default", rk_schema_reference("responses", "Problem"));
    return json_pack("{s:o}", "post", post);
}

/* The operation's own fields, then those of every call. They are copied, not referenced:
 * generators mistake a schema whose allOf is a single reference for an alias of it. */
static json_t *body_schema(const struct rk_op_info *info, const json_t *call)
{
    json_t *schema =
        request_schema(info->op, (struct rk_rules){info->rules, info->rule_count});
    json_object_update_missing(json_object_get(schema, "properties"),
                               json_object_get(call, "properties"));
    return schema;
}

static json_t *problem_response(void)
{
    return json_pack(
        "{s:s, s:{s:o, s:o, s:o}, s:{s:{s:o}, s:{s:o}}}", "description",
        "An error. `outcome` says whether the request may have taken effect.", "headers",
        "Retry-After", response_header("integer", "Seconds to wait before a retry."),
        "WWW-Authenticate", response_header("string", "`Bearer`, with status 401."),
        "Rukun-Position", position_header(), "content", "application/problem+json",
        "schema", rk_schema_reference("schemas", "Problem"), "application/problem+msgpack",
        "schema", rk_schema_reference("schemas", "Problem"));
}

static json_t *security_schemes(void)
{
    return json_pack("{s:{s:s, s:s, s:s}, s:{s:s, s:s}}", "token", "type", "http", "scheme",
                     "bearer", "description",
                     "A token, NAME.SECRET, from token.create or --admin-token-file.",
                     "certificate", "type", "mutualTLS", "description",
                     "A client certificate whose common name is the name of a token.");
}

static const char introduction[] =
    "Distributed locks, queues and caches. Any node serves any request. Every path is also "
    "served under /v1. Credentials are required once the cluster has a token. String "
    "length limits count bytes of UTF-8, and names must not contain NUL. A request body "
    "is limited by the node's --max-body-bytes, 8 MiB by default. Later versions may add "
    "fields to responses.";

json_t *rk_schema_openapi(void)
{
    json_t *paths = json_object(), *schemas = json_object();
    json_t *call = request_schema(RK_OP_NONE, rk_rules_call);
    json_object_del(call, "additionalProperties");
    json_object_set_new(call, "description",
                        json_string("The fields that every operation accepts."));
    json_object_set(schemas, "Call", call);
    json_object_set_new(schemas, "Problem", rk_schema_problem());
    for (int op = 0; op < RK_OP_MAX; op++) {
        const struct rk_op_info *info = rk_op_info((enum rk_op)op);
        if (info == NULL || info->is_internal) continue;
        const struct rk_shape *shape = rk_reply_shape(info->op);
        char reply[48];
        snprintf(reply, sizeof(reply), "%s.reply", info->name);
        json_object_set_new(paths, info->path, operation_schema(info, reply));
        json_object_set_new(schemas, info->name, body_schema(info, call));
        if (shape->parts[0].kind != RK_PART_DOCUMENT)
            json_object_set_new(schemas, reply, rk_schema_shape(shape, info->op, ""));
    }
    json_decref(call);
    rk_schema_add_documents(schemas);
    rk_schema_add_routes(paths);
    return json_pack(
        "{s:s, s:{s:s, s:s, s:s}, s:[{s:[]}, {s:[]}, {}], s:o, s:{s:o, s:o, s:{s:o}, s:o}}",
        "openapi", "3.1.0", "info", "title", "Rukun", "version", "1", "description",
        introduction, "security", "token", "certificate", "paths", paths, "components",
        "schemas", schemas, "parameters", parameter_components(), "responses", "Problem",
        problem_response(), "securitySchemes", security_schemes());
}
