/* The headers of a message as headers of HTTP, and back.
 *
 * A name of a message is any text. HTTP has tokens, whatever their case, and values of
 * visible ASCII. What fits goes as Rukun-Header-<name>, all else into one header
 * Rukun-Headers, percent-encoded as a query is: a%20name=value&another=value. */
#include "rukund/http/http_internal.h"

#include <strings.h>

enum {
    SHORT_MAX = 512, /* a value up to here goes out whatever the others take */
    /* Clients take 16 KiB of headers, some less than that of a line. */
    LONG_SIZE_MAX = 8192
};

static bool is_token(struct rk_slice name)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t byte = name.data[i];
        if (byte <= 0x20 || byte >= 0x7f || strchr("\"(),/:;<=>?@[\\]{}", byte) != NULL)
            return false;
    }
    return name.size > 0;
}

static bool is_plain(struct rk_slice value)
{
    for (size_t i = 0; i < value.size; i++)
        if (value.data[i] < 0x20 || value.data[i] >= 0x7f) return false;
    return value.size == 0 || (value.data[0] != ' ' && value.data[value.size - 1] != ' ');
}

/* Whether an earlier header has the name but for its case. */
static bool is_repeated(struct rk_headers headers, uint32_t at)
{
    struct rk_slice name = headers.items[at].name;
    for (uint32_t i = 0; i < at; i++) {
        struct rk_slice other = headers.items[i].name;
        if (other.size == name.size &&
            strncasecmp((const char *)other.data, (const char *)name.data, name.size) == 0)
            return true;
    }
    return false;
}

static void encode(struct rk_buf *out, struct rk_slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        bool is_letter = (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
        if (is_letter || (byte >= '0' && byte <= '9') ||
            (byte != 0 && strchr("-._~", byte) != NULL)) {
            rk_buf_u8(out, byte);
        } else {
            char escape[3] = {'%'};
            rk_hex_encode(escape + 1, &byte, 1, RK_HEX_UPPER);
            rk_buf_append(out, escape, sizeof(escape));
        }
    }
}

static void add_plain(struct http_request *in, struct rk_header header)
{
    struct rk_buf *lines = &in->connection->response_headers;
    rk_buf_append_string(lines, HTTP_MESSAGE_HEADER);
    rk_buf_append_slice(lines, header.name);
    rk_buf_append_string(lines, ": ");
    rk_buf_append_slice(lines, header.value);
    rk_buf_append_string(lines, "\r\n");
}

void rk_http_add_message_headers(struct http_request *in, struct rk_headers headers)
{
    struct rk_buf others;
    size_t size = 0;
    uint64_t left_out = 0;
    rk_buf_init(&others);
    for (uint32_t i = 0; i < headers.count; i++) {
        struct rk_header header = headers.items[i];
        bool fits =
            is_token(header.name) && is_plain(header.value) && !is_repeated(headers, i);
        bool is_short = fits && header.value.size <= SHORT_MAX;
        size_t before = others.size;
        size_t cost = header.name.size + header.value.size;
        if (!fits) {
            if (before > 0) rk_buf_u8(&others, '&');
            encode(&others, header.name);
            rk_buf_u8(&others, '=');
            encode(&others, header.value);
            cost = others.size - before;
        }
        bool has_room = is_short || size + cost <= LONG_SIZE_MAX;
        if (!has_room) others.size = before;
        if (has_room && fits) add_plain(in, header);
        if (!has_room)
            left_out++;
        else if (!is_short)
            size += cost;
    }
    rk_buf_u8(&others, 0);
    if (others.size > 1 && !others.is_failed)
        rk_http_add_header(in, "Rukun-Headers", (const char *)others.data);
    if (left_out > 0) rk_http_add_number(in, "Rukun-Headers-Left-Out", left_out, false);
    rk_buf_fini(&others);
}

bool rk_http_message_headers(struct http_raw *raw, struct rk_headers *out)
{
    struct http_request *in = raw->in;
    struct rk_arena *arena = in->http->services->arena;
    const char *encoded = rk_http_field(in, NULL, "Rukun-Headers");
    struct http_parameters others = {0};
    uint32_t count = 0;
    in->has_message_headers = true;
    if (encoded != NULL && !rk_http_parameters(arena, &others, encoded)) {
        rk_http_problem(in, RK_EINVAL, "Rukun-Headers",
                        "Rukun-Headers: expected percent-encoded name=value&name=value");
        return false;
    }
    rk_http_each_header (header, in)
        count++;
    out->items = rk_arena_calloc(arena, count + others.count + 1, sizeof(*out->items));
    if (out->items == NULL) {
        rk_http_problem(in, RK_ENOMEM, NULL,
                        "out of memory while reading the request; retry later");
        return false;
    }
    rk_http_each_header (header, in) {
        if (strncasecmp(header->name, HTTP_MESSAGE_HEADER, HTTP_MESSAGE_HEADER_SIZE) != 0)
            continue;
        out->items[out->count].name =
            rk_slice_of_string(header->name + HTTP_MESSAGE_HEADER_SIZE);
        out->items[out->count++].value = rk_slice_of_string(header->value);
    }
    for (uint32_t i = 0; i < others.count; i++)
        out->items[out->count++] = others.items[i];
    return true;
}
