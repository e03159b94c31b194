#include "base/text/token.h"

#include "base/text/encoding.h"

const char *rk_token_parse(struct rk_slice *out, struct rk_slice text)
{
    if (rk_encoding_is_utf16(text)) return "is UTF-16; save it as UTF-8";
    struct rk_slice token = rk_slice_trim(rk_encoding_skip_mark(text));
    bool has_more = rk_slice_has_prefix(token, RK_SLICE_LITERAL("RUKUN_TOKEN=")) ||
                    (token.size > 0 && strchr("#\"'`", token.data[0]) != NULL);
    for (size_t i = 0; i < token.size; i++) {
        uint8_t byte = token.data[i];
        if (byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n')
            has_more = true;
        else if (byte < ' ' || byte > '~')
            return "has a control or non-ASCII character; save only the token, as UTF-8";
    }
    if (has_more)
        return "must contain exactly one token, without comments, quotes or a prefix";
    *out = token;
    return NULL;
}

const char *rk_token_of_file(struct rk_slice *out, struct rk_slice file)
{
    if (file.size > RK_TOKEN_FILE_SIZE_MAX) return "is larger than 4096 bytes";
    const char *why = rk_token_parse(out, file);
    if (why != NULL) return why;
    if (out->size == 0) return "is empty";
    return out->size > RK_TOKEN_SIZE_MAX ? "has a token of more than 255 bytes" : NULL;
}

enum {
    SECRET_DIGITS = 52,
    CUT_SECRET_DIGITS = 32,
    STUB_DIGITS = 20,         /* as long as some words, so it needs a digit inside, too */
    OTHER_SECRET_DIGITS = 48, /* more than a SHA-1 in hex, which is common in names */
    DISTINCT_MIN = 10,
};

static bool is_base32(uint8_t byte)
{
    return (byte >= 'a' && byte <= 'z') || (byte >= '2' && byte <= '7');
}

static bool is_alphanumeric(uint8_t byte)
{
    return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') ||
           (byte >= '0' && byte <= '9');
}

/* run: letters and digits only. */
static bool is_secret(struct rk_slice run, bool follows_dot)
{
    bool seen[128] = {false};
    bool has_inner_digit = false;
    size_t distinct = 0, base32 = 0, longest = 0;
    for (size_t i = 0; i < run.size; i++) {
        distinct += seen[run.data[i]] ? 0 : 1;
        seen[run.data[i]] = true;
        base32 = is_base32(run.data[i]) ? base32 + 1 : 0;
        if (base32 > longest) longest = base32;
        has_inner_digit |= i > 0 && run.data[i - 1] <= '9' && run.data[i] > '9';
    }
    if (distinct < DISTINCT_MIN) return false;
    if (!follows_dot) return longest >= SECRET_DIGITS;
    return longest >= CUT_SECRET_DIGITS || run.size >= OTHER_SECRET_DIGITS ||
           (longest == run.size && has_inner_digit);
}

struct rk_slice rk_token_find_secret(struct rk_slice text)
{
    for (size_t at = 0, end = 0; at < text.size; at = end + 1) {
        end = at;
        while (end < text.size && is_alphanumeric(text.data[end]))
            end++;
        struct rk_slice run = rk_slice_of(text.data + at, end - at);
        if (run.size >= STUB_DIGITS && is_secret(run, at > 0 && text.data[at - 1] == '.'))
            return run;
    }
    return RK_SLICE_EMPTY;
}

bool rk_token_mask(void *text, size_t size)
{
    uint8_t *bytes = text;
    size_t at = 0;
    while (at < size) {
        struct rk_slice secret = rk_token_find_secret(rk_slice_of(bytes + at, size - at));
        if (secret.size == 0) break;
        at = (size_t)(secret.data - bytes);
        memset(bytes + at, '*', secret.size);
        at += secret.size;
    }
    return at > 0;
}
