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

static bool is_forbidden_control(uint8_t byte)
{
    return byte < ' ' && byte != '\t' && byte != '\n' && byte != '\r';
}

bool rk_sqs_is_text(struct rk_slice text)
{
    /* This loop has no branch, so the compiler can vectorize it. */
    uint8_t controls = 0, high_bits = 0;
    for (size_t i = 0; i < text.size; i++) {
        controls |= text.data[i] < ' ';
        high_bits |= text.data[i];
    }
    for (size_t i = 0; controls != 0 && i < text.size; i++)
        if (is_forbidden_control(text.data[i])) return false;
    if (high_bits < 0x80) return true;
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
