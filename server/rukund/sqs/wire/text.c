#include "rukund/sqs/wire/text.h"

static const char REPLACEMENT[] = "\xef\xbf\xbd";

/* The size of the non-ASCII character at `at`, or 0 if it is not well-formed. */
static size_t character_size(const uint8_t *at, size_t left)
{
    size_t size = at[0] < 0xe0 ? 2 : at[0] < 0xf0 ? 3 : 4;
    return size <= left && rk_slice_is_utf8(rk_slice_of(at, size)) ? size : 0;
}

bool rk_sqs_text_is_utf8(struct rk_slice text)
{
    const uint8_t *nul;
    while (text.size > 0 && (nul = memchr(text.data, 0, text.size)) != NULL) {
        size_t size = (size_t)(nul - text.data);
        if (!rk_slice_is_utf8(rk_slice_of(text.data, size))) return false;
        text = rk_slice_of(nul + 1, text.size - size - 1);
    }
    return rk_slice_is_utf8(text);
}

/* NULL if the ASCII character stands for itself. */
static const char *xml_escape(uint8_t byte)
{
    static const char *const escapes['>' + 1] = {
        ['&'] = "&amp;",  ['<'] = "&lt;",   ['>'] = "&gt;",
        ['"'] = "&quot;", ['\r'] = "&#xD;", /* a parser would turn a literal one into a line
                                               feed */
    };
    if (byte > '>' || byte == '\n' || byte == '\t') return NULL;
    return byte < ' ' && byte != '\r' ? REPLACEMENT : escapes[byte];
}

void rk_sqs_text_to_xml(struct rk_buf *out, struct rk_slice text)
{
    size_t copied = 0;
    for (size_t at = 0, size; at < text.size; at += size) {
        const uint8_t *next = text.data + at;
        const char *escape = NULL;
        size = next[0] < 0x80 ? 1 : character_size(next, text.size - at);
        if (size == 1)
            escape = xml_escape(next[0]);
        else if (size == 0 || (next[0] == 0xef && next[1] == 0xbf && next[2] >= 0xbe))
            escape = REPLACEMENT; /* also for U+FFFE and U+FFFF */
        if (escape == NULL) continue;
        if (size == 0) size = 1;
        rk_buf_append(out, text.data + copied, at - copied);
        rk_buf_append_string(out, escape);
        copied = at + size;
    }
    if (copied < text.size) rk_buf_append(out, text.data + copied, text.size - copied);
}

void rk_sqs_text_to_json(struct rk_buf *out, struct rk_slice text)
{
    size_t copied = 0;
    rk_buf_u8(out, '"');
    for (size_t at = rk_slice_is_utf8(text) ? text.size : 0, size; at < text.size;
         at += size) {
        size = text.data[at] < 0x80 ? 1 : character_size(text.data + at, text.size - at);
        if (size > 0) continue;
        rk_buf_append_json_escaped(out, rk_slice_of(text.data + copied, at - copied));
        rk_buf_append_string(out, REPLACEMENT);
        size = 1;
        copied = at + 1;
    }
    if (copied < text.size) rk_buf_append_json_escaped(out, rk_slice_from(text, copied));
    rk_buf_u8(out, '"');
}
