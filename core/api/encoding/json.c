#include "api/encoding/json.h"

#include "api/api.h"
#include "base/alloc.h"
#include "base/hash.h"

#include <math.h>

struct level {
    uint32_t span;  /* of its array or object */
    size_t keys_at; /* bytes of keys before its own */
    bool is_object;
};

struct check {
    struct rk_json *json;
    const uint8_t *at, *end;
    struct rk_buf keys; /* u64 each: hashes of the keys of objects that are open */
    uint32_t depth;
    struct level levels[RK_DEPTH_MAX];
};

static void skip_space(struct check *check)
{
    const uint8_t *at = check->at;
    while (at < check->end && (*at == ' ' || *at == '\t' || *at == '\n' || *at == '\r'))
        at++;
    check->at = at;
}

static struct rk_json_span *span_of(const struct check *check, const struct level *level)
{
    struct rk_json_span *spans = (void *)check->json->spans.data;
    return &spans[level->span];
}

static enum rk_status check_string(struct check *check, bool *has_escapes)
{
    const uint8_t *at = rk_json_short_end(check->at + 1, check->end), *from = at;
    *has_escapes = false;
    for (;;) {
        at += rk_slice_plain_size(rk_slice_of(at, (size_t)(check->end - at)));
        if (at == check->end || (*at != '"' && *at != '\\')) return RK_EINVAL;
        if (*at == '"') break;
        size_t size = rk_json_escape_size(at, check->end);
        if (size == 0) return RK_EINVAL;
        *has_escapes = true;
        at += size;
    }
    if (!rk_slice_is_utf8(rk_slice_of(from, (size_t)(at - from)))) return RK_EINVAL;
    check->at = at + 1;
    struct rk_json *json = check->json;
    if (*has_escapes && json->decoded == NULL) json->decoded = rk_malloc(json->text.size);
    return *has_escapes && json->decoded == NULL ? RK_ENOMEM : RK_OK;
}

static enum rk_status check_key(struct check *check)
{
    bool has_escapes;
    skip_space(check);
    const uint8_t *start = check->at, *end;
    if (start == check->end || *start != '"') return RK_EINVAL;
    enum rk_status status = check_string(check, &has_escapes);
    if (status != RK_OK) return status;
    struct rk_slice key = rk_slice_of(start + 1, (size_t)(check->at - start) - 2);
    if (has_escapes) {
        key = rk_json_text(check->json, start, &end);
        if (memchr(key.data, 0, key.size) != NULL) return RK_EINVAL;
    }
    rk_buf_u64(&check->keys, rk_hash(key));
    skip_space(check);
    if (check->at == check->end || *check->at != ':') return RK_EINVAL;
    check->at++;
    return rk_buf_check(&check->keys);
}

static uint64_t hash_at(const uint8_t *keys, size_t index)
{
    return rk_take_u64(keys + 8 * index);
}

/* Different keys have different hashes, as good as always. */
static enum rk_status check_unique(const uint8_t *keys, size_t count)
{
    enum { FEW = 12 };
    if (count <= FEW) {
        for (size_t i = 1; i < count; i++)
            for (size_t k = 0; k < i; k++)
                if (hash_at(keys, i) == hash_at(keys, k)) return RK_EINVAL;
        return RK_OK;
    }
    size_t room = 32;
    while (room < 2 * count)
        room *= 2;
    uint64_t *seen = rk_calloc(room, sizeof(*seen));
    if (seen == NULL) return RK_ENOMEM;
    enum rk_status status = RK_OK;
    for (size_t i = 0; i < count && status == RK_OK; i++) {
        uint64_t hash = hash_at(keys, i) | 1; /* 0: free */
        size_t at = (size_t)(hash >> 20) & (room - 1);
        while (seen[at] != 0 && seen[at] != hash)
            at = (at + 1) & (room - 1);
        if (seen[at] == hash) status = RK_EINVAL;
        seen[at] = hash;
    }
    rk_free(seen);
    return status;
}

static enum rk_status open_level(struct check *check)
{
    struct rk_json *json = check->json;
    if (check->depth == RK_DEPTH_MAX) return RK_EINVAL;
    struct level *level = &check->levels[check->depth++];
    struct rk_json_span span = {.start = (uint32_t)(check->at - json->text.data)};
    *level = (struct level){(uint32_t)(json->spans.size / sizeof(span)), check->keys.size,
                            *check->at == '{'};
    rk_buf_append(&json->spans, &span, sizeof(span));
    check->at++;
    return rk_buf_check(&json->spans);
}

static enum rk_status close_level(struct check *check)
{
    const struct level *level = &check->levels[--check->depth];
    struct rk_json_span *span = span_of(check, level);
    check->at++;
    span->end = (uint32_t)(check->at - check->json->text.data);
    if (!level->is_object || check->keys.size == level->keys_at) return RK_OK;
    enum rk_status status = check_unique(check->keys.data + level->keys_at,
                                         (check->keys.size - level->keys_at) / 8);
    check->keys.size = level->keys_at;
    return status;
}

static enum rk_status check_word(struct check *check, const char *word)
{
    size_t size = strlen(word);
    if ((size_t)(check->end - check->at) < size || memcmp(check->at, word, size) != 0)
        return RK_EINVAL;
    check->at += size;
    return RK_OK;
}

/* False: there is none. */
static bool skip_digits(struct check *check)
{
    const uint8_t *from = check->at;
    while (check->at < check->end && *check->at >= '0' && *check->at <= '9')
        check->at++;
    return check->at > from;
}

static bool skip_one(struct check *check, uint8_t a, uint8_t b)
{
    if (check->at == check->end || (*check->at != a && *check->at != b)) return false;
    check->at++;
    return true;
}

/* Room for its digits, and whether a double holds it. */
static enum rk_status check_real(struct check *check, struct rk_slice number)
{
    struct rk_json *json = check->json;
    if (number.size > RK_JSON_DIGITS && number.size > json->digits_size) {
        rk_free(json->digits);
        json->digits = rk_malloc(number.size + 1);
        json->digits_size = number.size;
        if (json->digits == NULL) return RK_ENOMEM;
    }
    return isfinite(rk_json_real(json, number)) ? RK_OK : RK_EINVAL;
}

static enum rk_status check_number(struct check *check)
{
    const uint8_t *start = check->at;
    bool is_negative = skip_one(check, '-', '-');
    const uint8_t *first = check->at;
    if (!skip_digits(check) || (*first == '0' && check->at > first + 1)) return RK_EINVAL;
    struct rk_slice digits = rk_slice_of(first, (size_t)(check->at - first));
    bool has_point = skip_one(check, '.', '.');
    if (has_point && !skip_digits(check)) return RK_EINVAL;
    bool has_exponent = skip_one(check, 'e', 'E');
    if (has_exponent) {
        (void)skip_one(check, '+', '-');
        if (!skip_digits(check)) return RK_EINVAL;
    }
    struct rk_slice number = rk_slice_of(start, (size_t)(check->at - start));
    uint64_t ignored;
    if (!has_point && !has_exponent)
        return digits.size < 19 || rk_json_integer(digits, is_negative, &ignored)
                   ? RK_OK
                   : RK_EINVAL;
    return has_exponent || number.size > RK_JSON_DIGITS ? check_real(check, number) : RK_OK;
}

/* A scalar, or the beginning of an array or object; *has_more: its first item is next. */
static enum rk_status check_value(struct check *check, bool *has_more)
{
    bool ignored;
    *has_more = false;
    skip_space(check);
    if (check->at == check->end) return RK_EINVAL;
    uint8_t byte = *check->at;
    switch (byte) {
    case '"': return check_string(check, &ignored);
    case 't': return check_word(check, "true");
    case 'f': return check_word(check, "false");
    case 'n': return check_word(check, "null");
    case '{':
    case '[': break;
    default: return check_number(check);
    }
    enum rk_status status = open_level(check);
    if (status != RK_OK) return status;
    skip_space(check);
    if (check->at < check->end && *check->at == byte + 2) return close_level(check);
    *has_more = true;
    return RK_OK;
}

/* Ends what ends here; *is_done: that was all. */
static enum rk_status check_after(struct check *check, bool *is_done)
{
    for (;;) {
        skip_space(check);
        *is_done = check->depth == 0;
        if (*is_done) return check->at == check->end ? RK_OK : RK_EINVAL;
        if (check->at == check->end) return RK_EINVAL;
        const struct level *level = &check->levels[check->depth - 1];
        if (*check->at == ',') {
            check->at++;
            return RK_OK;
        }
        if (*check->at != (level->is_object ? '}' : ']')) return RK_EINVAL;
        enum rk_status status = close_level(check);
        if (status != RK_OK) return status;
    }
}

static enum rk_status check_text(struct check *check)
{
    enum rk_status status = RK_OK;
    bool is_done = false;
    while (status == RK_OK && !is_done) {
        bool has_more;
        if (check->depth > 0) {
            const struct level *level = &check->levels[check->depth - 1];
            span_of(check, level)->count++;
            if (level->is_object) status = check_key(check);
        }
        if (status == RK_OK) status = check_value(check, &has_more);
        if (status == RK_OK && !has_more) status = check_after(check, &is_done);
    }
    return status;
}

enum rk_status rk_json_open(struct rk_json *out, struct rk_slice text)
{
    *out = (struct rk_json){.text = text};
    rk_buf_init(&out->spans);
    if (text.size > UINT32_MAX) return RK_EINVAL;
    struct check check;
    check.json = out;
    check.at = text.data;
    check.end = text.size != 0 ? text.data + text.size : text.data;
    check.depth = 0;
    rk_buf_init(&check.keys);
    enum rk_status status = check_text(&check);
    rk_buf_fini(&check.keys);
    return status;
}

void rk_json_close(struct rk_json *json)
{
    rk_buf_fini(&json->spans);
    rk_free(json->decoded);
    rk_free(json->digits);
}

struct rk_json_span rk_json_span_at(const struct rk_json *json, const uint8_t *at)
{
    const struct rk_json_span *spans = (const void *)json->spans.data;
    size_t low = 0, high = json->spans.size / sizeof(*spans);
    uint32_t start = (uint32_t)(at - json->text.data);
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (spans[middle].start <= start)
            low = middle;
        else
            high = middle;
    }
    return spans[low];
}
