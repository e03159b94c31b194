#include "api/encoding/out.h"

#include "api/encoding/pack.h"

#include <stdio.h>
#include <stdlib.h>

void rk_out_map_begin(struct rk_out *out, struct rk_out_map *map, bool is_wide)
{
    *map = (struct rk_out_map){.header_at = out->buf->size};
    if (out->is_msgpack)
        rk_pack_map(out->buf, is_wide ? UINT16_MAX : 0);
    else
        rk_out_byte(out, '{');
}

void rk_out_map_end(struct rk_out *out, const struct rk_out_map *map)
{
    if (out->is_msgpack)
        rk_pack_set_count(out->buf, map->header_at, map->count);
    else
        rk_out_byte(out, '}');
}

void rk_out_key(struct rk_out *out, struct rk_out_map *map, const char *name, size_t size)
{
    if (out->is_msgpack) {
        rk_pack_text(out->buf, rk_slice_of(name, size));
    } else {
        if (map->count > 0) rk_out_byte(out, ',');
        rk_out_byte(out, '"');
        rk_out_bytes(out, name, size);
        rk_out_bytes(out, "\":", 2);
    }
    map->count++;
}

void rk_out_user_key(struct rk_out *out, struct rk_out_map *map, struct rk_slice name)
{
    if (!out->is_msgpack && map->count > 0) rk_out_byte(out, ',');
    rk_out_text(out, name);
    if (!out->is_msgpack) rk_out_byte(out, ':');
    map->count++;
}

void rk_out_list_begin(struct rk_out *out, uint32_t count)
{
    if (!out->is_msgpack)
        rk_out_byte(out, '[');
    else
        rk_pack_array(out->buf, count);
}

void rk_out_item(struct rk_out *out, uint32_t index)
{
    if (!out->is_msgpack && index > 0) rk_out_byte(out, ',');
}

void rk_out_list_end(struct rk_out *out)
{
    if (!out->is_msgpack) rk_out_byte(out, ']');
}

static void decimal(struct rk_out *out, bool is_negative, uint64_t value)
{
    char digits[24];
    size_t at = sizeof(digits);
    do {
        digits[--at] = (char)('0' + value % 10);
        value /= 10;
    } while (value > 0);
    if (is_negative) digits[--at] = '-';
    rk_out_bytes(out, digits + at, sizeof(digits) - at);
}

void rk_out_uint(struct rk_out *out, uint64_t value)
{
    if (!out->is_msgpack)
        decimal(out, false, value);
    else
        rk_pack_uint(out->buf, value);
}

void rk_out_int(struct rk_out *out, int64_t value)
{
    if (value >= 0)
        rk_out_uint(out, (uint64_t)value);
    else if (!out->is_msgpack)
        decimal(out, true, 0 - (uint64_t)value);
    else
        rk_pack_int(out->buf, value);
}

void rk_out_bool(struct rk_out *out, bool value)
{
    if (out->is_msgpack)
        rk_pack_bool(out->buf, value);
    else if (value)
        rk_out_bytes(out, "true", 4);
    else
        rk_out_bytes(out, "false", 5);
}

void rk_out_nil(struct rk_out *out)
{
    if (out->is_msgpack)
        rk_pack_nil(out->buf);
    else
        rk_out_bytes(out, "null", 4);
}

void rk_out_real(struct rk_out *out, double value)
{
    if (out->is_msgpack) {
        rk_pack_real(out->buf, value);
        return;
    }
    char text[RK_REAL_SIZE];
    rk_out_bytes(out, text, rk_real_print(text, value));
}

/* "12.5", "-0.25", "3.0": up to 15 digits come back from a double, unless one is to spare
 * or the number is so small that it is printed with an exponent. */
static bool is_short_real(struct rk_slice text)
{
    if (text.size > 0 && text.data[0] == '-')
        text = rk_slice_of(text.data + 1, text.size - 1);
    const uint8_t *point = memchr(text.data, '.', text.size);
    if (point == NULL || text.size > 16 || memchr(text.data, 'e', text.size) != NULL ||
        memchr(text.data, 'E', text.size) != NULL ||
        rk_slice_has_prefix(text, RK_SLICE_LITERAL("0.000")))
        return false;
    const uint8_t *last = text.data + text.size - 1;
    return *last != '0' || last == point + 1;
}

bool rk_out_real_is(double value, struct rk_slice text)
{
    char own[RK_REAL_SIZE];
    if (is_short_real(text)) return true;
    return rk_slice_is_equal(text, rk_slice_of(own, rk_real_print(own, value)));
}

void rk_out_text(struct rk_out *out, struct rk_slice text)
{
    if (out->is_msgpack) {
        rk_pack_text(out->buf, text);
        return;
    }
    rk_out_byte(out, '"');
    rk_buf_append_json_escaped(out->buf, text);
    rk_out_byte(out, '"');
}

void rk_out_strings(struct rk_out *out, const struct rk_strings *strings)
{
    rk_out_list_begin(out, strings->count);
    for (uint32_t i = 0; i < strings->count; i++) {
        rk_out_item(out, i);
        rk_out_text(out, strings->items[i]);
    }
    rk_out_list_end(out);
}

void rk_out_binary(struct rk_out *out, struct rk_slice bytes)
{
    if (!out->is_msgpack) {
        rk_out_byte(out, '"');
        rk_base64_write(out->buf, bytes);
        rk_out_byte(out, '"');
        return;
    }
    rk_pack_binary(out->buf, bytes);
}

static void key_with(struct rk_out *out, struct rk_out_map *map, const char *name,
                     size_t size, const char *end)
{
    char longer[48];
    int added =
        snprintf(longer, sizeof(longer), "%.*s%s", (int)(size < 32 ? size : 32), name, end);
    rk_out_key(out, map, longer, (size_t)added);
}

void rk_out_value(struct rk_out *out, struct rk_out_map *map, const char *name, size_t size,
                  struct rk_value value)
{
    const struct rk_out_map map_before = *map;
    size_t start = out->buf->size;
    if (value.encoding == RK_ENCODING_RAW && !out->is_msgpack)
        key_with(out, map, name, size, "_base64");
    else
        rk_out_key(out, map, name, size);
    char place[96] = "";
    out->is_rounded = false;
    enum rk_status status = rk_value_write(out, value, place, sizeof(place));
    if (status == RK_OK && out->is_rounded && !out->buf->is_failed) {
        out->buf->size = start;
        *map = map_before;
        key_with(out, map, name, size, "_json");
        status = rk_value_write_text(out, value.bytes);
        out->json_count++;
    }
    if (status == RK_OK || out->status != RK_OK) return;
    out->status = status;
    snprintf(out->place, sizeof(out->place), "%.*s%s", (int)(size < 30 ? size : 30), name,
             place);
}
