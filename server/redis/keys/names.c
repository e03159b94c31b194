#include "redis/keys/names.h"

static bool is_special(uint8_t byte)
{
    return byte == '%' || byte == ':' || byte == '{' || byte == '}';
}

static void escape_byte(struct rk_buf *out, uint8_t byte)
{
    char text[3] = {'%'};
    rk_hex_encode(text + 1, &byte, 1, RK_HEX_UPPER);
    rk_buf_append(out, text, sizeof(text));
}

void rk_redis_name_escape(struct rk_buf *out, struct rk_slice name)
{
    for (size_t i = 0; i < name.size; i++) {
        if (is_special(name.data[i]))
            escape_byte(out, name.data[i]);
        else
            rk_buf_u8(out, name.data[i]);
    }
}

void rk_redis_name_pattern(struct rk_buf *out, struct rk_slice name)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t byte = name.data[i];
        if (is_special(byte)) {
            escape_byte(out, byte);
            continue;
        }
        if (strchr("*?[]\\", byte) != NULL && byte != '\0') rk_buf_u8(out, '\\');
        rk_buf_u8(out, byte);
    }
}

enum rk_status rk_redis_name_unescape(struct rk_buf *out, struct rk_slice text)
{
    size_t before = out->size;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (is_special(byte)) {
            if (byte != '%' ||
                !rk_hex_decode(&byte, 1, rk_slice_from(text, i + 1), RK_HEX_UPPER) ||
                !is_special(byte)) {
                out->size = before;
                return RK_EINVAL;
            }
            i += 2;
        }
        rk_buf_u8(out, byte);
    }
    return RK_OK;
}

void rk_redis_cache_key(struct rk_buf *out, const char *prefix, struct rk_slice cache,
                        struct rk_slice key)
{
    rk_buf_append_string(out, prefix);
    rk_buf_append_string(out, "cache:");
    if (cache.size != 0) {
        rk_redis_name_escape(out, cache);
        rk_buf_u8(out, ':');
    }
    rk_buf_u8(out, '{');
    rk_redis_name_escape(out, key);
    rk_buf_u8(out, '}');
}
