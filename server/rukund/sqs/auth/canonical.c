#include "rukund/sqs/auth/canonical.h"

#include "base/text/percent.h"

#include <stdlib.h>

struct rk_slice rk_canonical_split(struct rk_slice *text, char separator)
{
    if (text->size == 0) return *text;
    const uint8_t *end = memchr(text->data, separator, text->size);
    struct rk_slice head =
        rk_slice_of(text->data, end != NULL ? (size_t)(end - text->data) : text->size);
    size_t used = head.size + (end != NULL ? 1 : 0);
    *text = rk_slice_of(text->data + used, text->size - used);
    return head;
}

/* Writes one or three bytes and returns their number. */
static size_t encode_byte(uint8_t out[3], uint8_t byte)
{
    if ((byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') ||
        (byte >= '0' && byte <= '9') || byte == '-' || byte == '_' || byte == '.' ||
        byte == '~') {
        out[0] = byte;
        return 1;
    }
    out[0] = '%';
    rk_hex_encode((char *)out + 1, &byte, 1, RK_HEX_UPPER);
    return 3;
}

/* Writes the canonical form to *space, which has 3 bytes for each one of the text, and
 * advances it. A malformed escape is signed as it is. Returns false without memory. */
static bool recode(struct rk_slice *encoded, struct rk_slice *decoded, uint8_t **space,
                   struct rk_slice text, struct rk_arena *arena)
{
    if (rk_percent_decode(decoded, text, RK_PLUS_IS_SPACE, arena) == RK_ENOMEM)
        return false;
    size_t size = 0;
    for (size_t i = 0; i < decoded->size; i++)
        size += encode_byte(*space + size, decoded->data[i]);
    *encoded = rk_slice_of(*space, size);
    *space += size;
    return true;
}

static int compare_parameters(const void *left, const void *right)
{
    const struct rk_canonical_parameter *a = left, *b = right;
    int order = rk_slice_compare(a->name, b->name);
    return order != 0 ? order : rk_slice_compare(a->value, b->value);
}

enum rk_status rk_canonical_query_parse(struct rk_canonical_query *out, const char *query,
                                        struct rk_arena *arena)
{
    *out = (struct rk_canonical_query){NULL, 0};
    if (query == NULL || query[0] == '\0') return RK_OK;
    struct rk_slice rest = rk_slice_of_string(query), name;
    size_t count_max = 1;
    for (size_t i = 1; i < rest.size; i++)
        if (query[i - 1] == '&' && query[i] != '&') count_max++;
    uint8_t *space = rk_arena_alloc(arena, 3 * rest.size);
    out->items = rk_arena_calloc(arena, count_max, sizeof(*out->items));
    if (space == NULL || out->items == NULL) return RK_ENOMEM;
    while (rest.size > 0) {
        struct rk_slice pair = rk_canonical_split(&rest, '&');
        if (pair.size == 0) continue;
        struct rk_canonical_parameter *item = &out->items[out->count++];
        if (!recode(&item->name, &name, &space, rk_canonical_split(&pair, '='), arena) ||
            !recode(&item->value, &item->decoded, &space, pair, arena))
            return RK_ENOMEM;
    }
    qsort(out->items, out->count, sizeof(*out->items), compare_parameters);
    return RK_OK;
}

/* Removes empty and dot segments, and encodes the already encoded path a second time. */
static void print_path(struct rk_buf *out, const char *path)
{
    struct rk_slice rest = rk_slice_of_string(path);
    bool ends_with_slash = rest.size > 0 && rest.data[rest.size - 1] == '/';
    size_t start = out->size;
    while (rest.size > 0) {
        struct rk_slice segment = rk_canonical_split(&rest, '/');
        if (rk_slice_is_equal(segment, RK_SLICE_LITERAL(".."))) {
            while (out->size > start && out->data[--out->size] != '/')
                continue;
        } else if (segment.size > 0 && !rk_slice_is_equal(segment, RK_SLICE_LITERAL("."))) {
            uint8_t bytes[3];
            rk_buf_u8(out, '/');
            for (size_t i = 0; i < segment.size; i++)
                rk_buf_append(out, bytes, encode_byte(bytes, segment.data[i]));
        }
    }
    if (ends_with_slash || out->size == start) rk_buf_u8(out, '/');
}

static void print_query(struct rk_buf *out, const struct rk_canonical_query *query)
{
    size_t start = out->size;
    for (size_t i = 0; i < query->count; i++) {
        const struct rk_canonical_parameter *item = &query->items[i];
        if (rk_slice_is_equal(item->name, RK_SLICE_LITERAL("X-Amz-Signature"))) continue;
        if (out->size > start) rk_buf_u8(out, '&');
        rk_buf_append_slice(out, item->name);
        rk_buf_u8(out, '=');
        rk_buf_append_slice(out, item->value);
    }
}

/* Each run of whitespace becomes one space. The parser has trimmed the ends. */
static void print_value(struct rk_buf *out, const char *value)
{
    while (*value != '\0') {
        size_t size = strcspn(value, " \t");
        rk_buf_append(out, value, size);
        value += size + strspn(value + size, " \t");
        if (*value != '\0') rk_buf_u8(out, ' ');
    }
}

static void print_header(struct rk_buf *out, const struct rk_http_parser *request,
                         struct rk_slice name)
{
    const struct rk_http_header *header = NULL;
    bool is_first = true;
    rk_buf_append_slice(out, name);
    rk_buf_u8(out, ':');
    while ((header = rk_http_parser_next(request, header)) != NULL) {
        if (header->name_size != name.size ||
            strncasecmp(header->name, (const char *)name.data, name.size) != 0)
            continue;
        if (!is_first) rk_buf_u8(out, ',');
        is_first = false;
        print_value(out, header->value);
    }
    rk_buf_u8(out, '\n');
}

void rk_canonical_print(struct rk_buf *out, const struct rk_http_parser *request,
                        const struct rk_canonical_query *query,
                        struct rk_slice signed_headers)
{
    rk_buf_append_string(out, llhttp_method_name(request->method));
    rk_buf_u8(out, '\n');
    print_path(out, request->path);
    rk_buf_u8(out, '\n');
    print_query(out, query);
    rk_buf_u8(out, '\n');
    for (struct rk_slice rest = signed_headers; rest.size > 0;)
        print_header(out, request, rk_canonical_split(&rest, ';'));
    rk_buf_u8(out, '\n');
    rk_buf_append_slice(out, signed_headers);
    rk_buf_u8(out, '\n');
}
