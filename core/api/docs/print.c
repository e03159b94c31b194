/* The table in print: OpenAPI as JSON and as YAML. */
#include "api/docs/schema.h"

static int dump_append(const char *data, size_t size, void *out)
{
    rk_buf_append(out, data, size);
    return ((struct rk_buf *)out)->is_failed ? -1 : 0;
}

static void dump(struct rk_buf *out, const json_t *json, size_t flags)
{
    if (json_dump_callback(json, dump_append, out, flags) != 0) out->is_failed = true;
}

void rk_api_print_openapi(struct rk_buf *out)
{
    json_t *document = rk_schema_openapi();
    dump(out, document, JSON_COMPACT);
    json_decref(document);
}

static void indent(struct rk_buf *out, int depth)
{
    for (int i = 0; i < depth; i++)
        rk_buf_append_string(out, "  ");
}

static bool is_empty(const json_t *json)
{
    return (json_is_object(json) && json_object_size(json) == 0) ||
           (json_is_array(json) && json_array_size(json) == 0);
}

static void yaml_key(struct rk_buf *out, const char *key)
{
    bool is_plain = key[0] != '\0' && (key[0] < '0' || key[0] > '9');
    for (const char *at = key; *at != '\0'; at++) {
        char c = *at;
        bool is_word = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' ||
                       c == '/' || c == '-' || (c >= '0' && c <= '9');
        if (!is_word && !(c == '.' && at > key)) is_plain = false;
    }
    rk_buf_printf(out, is_plain ? "%s:" : "\"%s\":", key);
}

/* Block style; every string in double quotes, which YAML reads as JSON does. */
static void yaml(struct rk_buf *out, const json_t *json, int depth)
{
    if (is_empty(json) || (!json_is_object(json) && !json_is_array(json))) {
        rk_buf_append_string(out, " ");
        dump(out, json, JSON_ENCODE_ANY | JSON_COMPACT);
        rk_buf_append_string(out, "\n");
        return;
    }
    rk_buf_append_string(out, "\n");
    if (json_is_array(json)) {
        for (size_t i = 0; i < json_array_size(json); i++) {
            indent(out, depth);
            rk_buf_append_string(out, "-");
            yaml(out, json_array_get(json, i), depth + 1);
        }
        return;
    }
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)(uintptr_t)json, key, value)
    {
        indent(out, depth);
        yaml_key(out, key);
        yaml(out, value, depth + 1);
    }
}

void rk_api_print_yaml(struct rk_buf *out)
{
    json_t *document = rk_schema_openapi();
    rk_buf_append_string(out, "# Generated from the table of operations by rk_api_docs.");
    yaml(out, document, 0);
    json_decref(document);
}
