#include "api/docs/markdown.h"

enum { COLUMNS = 100 };

void rk_markdown_paragraph(struct rk_buf *out, struct rk_slice text)
{
    size_t column = 0;
    for (size_t at = 0; at < text.size;) {
        size_t end = at;
        while (end < text.size && text.data[end] != ' ' && text.data[end] != '\n')
            end++;
        if (column > 0) {
            bool fits = column + 1 + end - at <= COLUMNS;
            rk_buf_u8(out, fits ? ' ' : '\n');
            column = fits ? column + 1 : 0;
        }
        rk_buf_append(out, text.data + at, end - at);
        column += end - at;
        if (end < text.size && text.data[end] == '\n') {
            rk_buf_u8(out, '\n');
            column = 0;
        }
        at = end + 1;
    }
    rk_buf_append_string(out, "\n\n");
}

/* `used` is the width of the key that precedes the value on its line. */
static void print_json(struct rk_buf *out, const json_t *json, int depth, size_t used)
{
    char line[2 * COLUMNS];
    size_t size = json_dumpb(json, line, sizeof(line), JSON_ENCODE_ANY);
    bool is_object = json_is_object(json), can_split = is_object || json_is_array(json);
    if (size == 0 || (!can_split && size > sizeof(line))) {
        out->is_failed = true;
        return;
    }
    if (!can_split || 2 * (size_t)depth + used + size < COLUMNS) {
        rk_buf_append(out, line, size);
        return;
    }
    json_t *iterable = (json_t *)(uintptr_t)json;
    void *member = json_object_iter(iterable);
    size_t count = is_object ? json_object_size(json) : json_array_size(json);
    rk_buf_u8(out, is_object ? '{' : '[');
    for (size_t i = 0; i < count; i++) {
        rk_buf_printf(out, "%s\n%*s", i == 0 ? "" : ",", 2 * depth + 2, "");
        if (!is_object) {
            print_json(out, json_array_get(json, i), depth + 1, 0);
            continue;
        }
        const char *key = json_object_iter_key(member);
        rk_buf_printf(out, "\"%s\": ", key);
        print_json(out, json_object_iter_value(member), depth + 1, strlen(key) + 4);
        member = json_object_iter_next(iterable, member);
    }
    rk_buf_printf(out, "\n%*s%c", 2 * depth, "", is_object ? '}' : ']');
}

void rk_markdown_json(struct rk_buf *out, const json_t *json)
{
    print_json(out, json, 0, 0);
}
