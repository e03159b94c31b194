/* Strings of a JSON text: their escapes and what they stand for. */
#include "api/encoding/json.h"

/* What a backslash and one character stand for; 0: nothing. */
static const uint8_t unescaped[256] = {
    ['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
    ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t'};

/* Of backslash, u and four digits; -1: it is something else. */
static int32_t unit_at(const uint8_t *at, const uint8_t *end)
{
    uint8_t unit[2];
    if (end - at < 6 || at[0] != '\\' || at[1] != 'u') return -1;
    if (!rk_hex_decode(unit, 2, rk_slice_of(at + 2, 4), RK_HEX_ANY)) return -1;
    return unit[0] << 8 | unit[1];
}

static bool is_high(int32_t unit)
{
    return unit >= 0xd800 && unit < 0xdc00;
}

static bool is_low(int32_t unit)
{
    return unit >= 0xdc00 && unit < 0xe000;
}

size_t rk_json_escape_size(const uint8_t *at, const uint8_t *end)
{
    if (end - at < 2) return 0;
    if (at[1] != 'u') return unescaped[at[1]] != 0 ? 2 : 0;
    int32_t unit = unit_at(at, end);
    if (unit < 0 || is_low(unit)) return 0;
    if (!is_high(unit)) return 6;
    return is_low(unit_at(at + 6, end)) ? 12 : 0;
}

static size_t put_utf8(uint8_t *out, uint32_t code)
{
    if (code < 0x80) {
        out[0] = (uint8_t)code;
        return 1;
    }
    size_t size = code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    static const uint8_t heads[] = {0, 0, 0xc0, 0xe0, 0xf0};
    for (size_t i = size - 1; i > 0; i--) {
        out[i] = (uint8_t)(0x80 | (code & 0x3f));
        code >>= 6;
    }
    out[0] = (uint8_t)(heads[size] | code);
    return size;
}

/* No escape is shorter than what it stands for. */
static size_t put_escaped(uint8_t *out, const uint8_t *at, size_t size)
{
    if (size == 2) {
        out[0] = unescaped[at[1]];
        return 1;
    }
    uint32_t code = (uint32_t)unit_at(at, at + 6);
    if (size == 12)
        code = 0x10000 + ((code - 0xd800) << 10) +
               ((uint32_t)unit_at(at + 6, at + 12) - 0xdc00);
    return put_utf8(out, code);
}

struct rk_slice rk_json_text(const struct rk_json *json, const uint8_t *at,
                             const uint8_t **end)
{
    const uint8_t *last = json->text.data + json->text.size;
    const uint8_t *from = ++at;
    uint8_t *out = NULL;
    at = rk_json_short_end(at, last);
    size_t size = (size_t)(at - from);
    if (size > 0) {
        *end = at + 1;
        return rk_slice_of(from, size);
    }
    for (;;) {
        size_t plain = rk_slice_plain_size(rk_slice_of(at, (size_t)(last - at)));
        if (out != NULL) memcpy(out + size, at, plain);
        size += plain;
        at += plain;
        if (at == last || *at != '\\') break;
        if (out == NULL) {
            out = json->decoded + (from - json->text.data);
            memcpy(out, from, size);
        }
        size_t escape = rk_json_escape_size(at, last);
        size += put_escaped(out + size, at, escape);
        at += escape;
    }
    *end = at < last ? at + 1 : last;
    return rk_slice_of(out != NULL ? out : from, size);
}
