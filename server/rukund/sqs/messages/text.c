#include "rukund/sqs/messages/text.h"

enum { QUOTE_MAX = 256, TOKEN_MAX = 128 };

int rk_sqs_quote_size(struct rk_slice text)
{
    if (text.size <= QUOTE_MAX) return (int)text.size;
    int size = QUOTE_MAX;
    while (size > 0 && (text.data[size] & 0xc0) == 0x80)
        size--;
    return size;
}

/* 1 for a forbidden control character, and 0x80 for a byte that is not ASCII. */
static uint8_t marks_of(uint8_t byte)
{
    return ((byte < ' ') & (byte != '\t') & (byte != '\n') & (byte != '\r')) |
           (byte & 0x80);
}

bool rk_sqs_is_text(struct rk_slice text)
{
    enum { BLOCK = 256 }; /* at -O2, GCC vectorizes only loops of a constant length */
    uint8_t marks = 0;
    size_t at = 0;
    for (; text.size - at >= BLOCK; at += BLOCK)
        for (size_t i = 0; i < BLOCK; i++)
            marks |= marks_of(text.data[at + i]);
    for (; at < text.size; at++)
        marks |= marks_of(text.data[at]);
    if ((marks & 1) != 0) return false;
    if (marks == 0) return true;
    if (!rk_slice_is_utf8(text)) return false;
    for (size_t i = 0; i + 2 < text.size; i++) /* U+FFFE and U+FFFF */
        if (text.data[i] == 0xef && text.data[i + 1] == 0xbf && text.data[i + 2] >= 0xbe)
            return false;
    return true;
}

bool rk_sqs_is_token(struct rk_slice text)
{
    if (text.size == 0 || text.size > TOKEN_MAX) return false;
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] <= ' ' || text.data[i] > '~') return false;
    return true;
}

struct rk_slice rk_sqs_member(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);
    return rk_slice_of(json_string_value(value), json_string_length(value));
}

bool rk_sqs_add_member(json_t *object, const char *name, struct rk_slice text)
{
    json_t *value =
        json_stringn_nocheck(text.size != 0 ? (const char *)text.data : "", text.size);
    return json_object_set_new_nocheck(object, name, value) == 0;
}
