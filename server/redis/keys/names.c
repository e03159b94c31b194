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

/* The text before the first `end`, which is taken off too. False: there is none. */
static bool take_until(struct rk_slice *out, struct rk_slice *text, uint8_t end)
{
    const uint8_t *at = text->size != 0 ? memchr(text->data, end, text->size) : NULL;
    if (at == NULL) return false;
    *out = rk_slice_of(text->data, (size_t)(at - text->data));
    *text = rk_slice_from(*text, out->size + 1);
    return true;
}

bool rk_redis_tag_take(struct rk_redis_tag *out, struct rk_slice *tags)
{
    return take_until(&out->generation, tags, '{') && take_until(&out->name, tags, '}');
}

void rk_redis_tags_print(struct rk_buf *out, const struct rk_slice *names, uint32_t count,
                         const char *generation)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t first = 0;
        while (!rk_slice_is_equal(names[first], names[i]))
            first++;
        if (first != i) continue;
        rk_buf_append_string(out, generation);
        rk_buf_u8(out, '{');
        rk_redis_name_escape(out, names[i]);
        rk_buf_u8(out, '}');
    }
}

void rk_redis_tag_key(struct rk_buf *out, struct rk_slice entry, struct rk_redis_tag tag)
{
    while (entry.size != 0 && entry.data[entry.size - 1] != '{')
        entry.size--;
    rk_buf_append_slice(out, entry);
    rk_buf_append_slice(out, tag.name);
    rk_buf_append_string(out, "}" RK_REDIS_TAG_SUFFIX);
}

enum rk_status rk_redis_tags_join(struct rk_buf *out, struct rk_slice tags)
{
    enum rk_status status = RK_OK;
    for (struct rk_redis_tag tag; status == RK_OK && rk_redis_tag_take(&tag, &tags);) {
        status = rk_redis_name_unescape(out, tag.name);
        rk_buf_u8(out, '\0');
    }
    return status;
}

uint32_t rk_redis_tags_split(struct rk_slice *out, uint32_t max, struct rk_slice joined)
{
    uint32_t count = 0;
    while (count < max && take_until(&out[count], &joined, '\0'))
        count++;
    return count;
}
