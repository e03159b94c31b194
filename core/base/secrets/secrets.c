#include "base/secrets/secrets.h"

#include <string.h>

#define DIGITS       "0123456789"
#define LOWERCASE    "abcdefghijklmnopqrstuvwxyz"
#define ALPHANUMERIC DIGITS LOWERCASE "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

enum {
    PASSWORD_MIN = 6,
    QUANTITY_MAX = 11,     /* a longer word is not a size or duration with a typing error */
    TOKEN_SECRET_MIN = 24, /* after the name and the dot */
    KEY_MIN = 32,
    PART_MAX = 11,      /* of a hyphenated name; the last part of a UUID is longer */
    TIMESTAMP_MAX = 16, /* 20260131T235959Z */
    NUMBERED_MAX = 7,   /* rukun01 */
    NUMBERED_LETTERS_MAX = 5,
    CONTEXT_MIN = 8, /* of a quote that has the end of a secret and what follows it */
    MIDDLE_MIN = 16, /* of a quote that has neither end of a secret */
};

static bool cover(char *from, const char *end)
{
    if (from >= end) return false;
    memset(from, '*', (size_t)(end - from));
    return true;
}

/* "user:password", or a password alone as redis-cli takes it. */
static bool cover_credentials(char *from, const char *end)
{
    char *colon = memchr(from, ':', (size_t)(end - from));
    return cover(colon != NULL ? colon + 1 : from, end);
}

static char *last_at(char *text, size_t size)
{
    while (size > 0 && text[size - 1] != '@')
        size--;
    return size > 0 ? text + size - 1 : NULL;
}

static bool cover_parameters(char *value)
{
    static const char name[] = "password=";
    bool has_secret = false;
    for (char *found = value; (found = strstr(found, name)) != NULL;) {
        found += sizeof(name) - 1;
        has_secret |= cover(found, found + strcspn(found, "&"));
    }
    return has_secret;
}

/* A Redis password often has a '/' or '?' that should have been percent-encoded. */
static bool cover_url(char *value, enum rk_secret_place place)
{
    char *scheme_end = strstr(value, "://");
    char *start = scheme_end != NULL ? scheme_end + 3 : value;
    const char *redis = strstr(value, "redis"), *valkey = strstr(value, "valkey");
    bool is_of_redis = scheme_end != NULL && ((redis != NULL && redis < scheme_end) ||
                                              (valkey != NULL && valkey < scheme_end));
    char *at = last_at(start, is_of_redis ? strlen(start) : strcspn(start, "/"));
    if (at == NULL) return false;
    bool has_port = strchr(at, ':') != NULL;
    if (scheme_end == NULL && place != RK_SECRET_IN_MISTAKE && !has_port) return false;
    return cover_credentials(start, at);
}

enum class { OTHER = 0, DIGIT = 1, LOWER = 2, UPPER = 4 };

static enum class class_of(char byte) {
    if (byte >= '0' && byte <= '9') return DIGIT;
    if (byte >= 'a' && byte <= 'z') return LOWER;
    return byte >= 'A' && byte <= 'Z' ? UPPER : OTHER;
}

/* Random text often changes between digits, lowercase and uppercase. Names rarely do. */
struct mix {
    unsigned classes;
    size_t change_count;
};

static struct mix mix_of(const char *word, size_t size)
{
    struct mix mix = {0, 0};
    for (size_t i = 0; i < size; i++) {
        enum class now = class_of(word[i]), before = i > 0 ? class_of(word[i - 1]) : OTHER;
        mix.classes |= (unsigned)now;
        mix.change_count += now != OTHER && before != OTHER && now != before;
    }
    return mix;
}

static bool is_name_part(const char *part, size_t size)
{
    if (strspn(part, DIGITS "TZ") >= size && strcspn(part, "TZ") < size)
        return size <= TIMESTAMP_MAX;
    return size <= PART_MAX && strspn(part, DIGITS LOWERCASE) >= size &&
           mix_of(part, size).change_count <= 3;
}

/* Such as "prod-eu1-nvme0n1" or "2026-01-31T23-59-59Z", but not hex digits in groups. */
static bool is_hyphenated_name(const char *word, size_t size)
{
    if (strcspn(word, "-_") >= size || strspn(word, DIGITS "abcdef-_") >= size)
        return false;
    for (size_t at = 0; at < size;) {
        size_t part_size = strcspn(word + at, "-_");
        if (part_size > size - at) part_size = size - at;
        if (!is_name_part(word + at, part_size)) return false;
        at += part_size + 1;
    }
    return true;
}

/* Such as "node01" or "redis7". */
static bool is_numbered_name(const char *word)
{
    size_t letter_count = strspn(word, LOWERCASE);
    size_t size = letter_count + strspn(word + letter_count, DIGITS);
    return word[size] == '\0' && size <= NUMBERED_MAX &&
           letter_count <= NUMBERED_LETTERS_MAX;
}

/* Numbers with units of time, which may be abbreviated: "1h30minutes5s". */
static bool is_duration(const char *word)
{
    static const char *const units[] = {"days", "hours", "hrs",  "minutes",
                                        "mins", "ms",    "secs", "seconds"};
    while (*word != '\0') {
        size_t digit_count = strspn(word, DIGITS);
        size_t letter_count = strspn(word + digit_count, LOWERCASE);
        bool is_unit = false;
        for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
            is_unit |= strncmp(units[i], word + digit_count, letter_count) == 0;
        if (digit_count == 0 || letter_count == 0 || !is_unit) return false;
        word += digit_count + letter_count;
    }
    return true;
}

/* Paths, labels of host names and machine IDs can be random too, and do not count. */
static bool is_random(const char *word, size_t size, bool follows_dot)
{
    struct mix mix = mix_of(word, size);
    if (mix.change_count < 3 || is_hyphenated_name(word, size)) return false;
    bool has_both_cases = (mix.classes & (LOWER | UPPER)) == (LOWER | UPPER);
    if (size >= KEY_MIN && has_both_cases && 3 * mix.change_count >= size) return true;
    if (memchr(word, '/', size) != NULL || word[size] == '.') return false;
    if (follows_dot) return size >= TOKEN_SECRET_MIN;
    bool is_machine_id = size == KEY_MIN && strspn(word, DIGITS "abcdef") == size;
    return size >= KEY_MIN && strspn(word, ALPHANUMERIC) == size && !is_machine_id;
}

static bool cover_random_words(char *value)
{
    bool has_secret = false;
    for (char *word = value; *word != '\0';) {
        size_t size = *word == '-' ? 0 : strspn(word, ALPHANUMERIC "+/_-");
        if (is_random(word, size, word > value && word[-1] == '.'))
            has_secret |= cover(word, word + size);
        word += size > 0 ? size : 1;
    }
    return has_secret;
}

/* A value that is no path, address or list, or the part after its last dot. */
static bool cover_password(char *value)
{
    char *dot = strrchr(value, '.'), *word = dot != NULL ? dot + 1 : value;
    size_t size = strlen(word);
    const char *equals = strchr(value, '=');
    bool is_padding = equals == NULL || equals[strspn(equals, "=")] == '\0';
    if (strpbrk(value, "/:, ") != NULL || !is_padding || size < PASSWORD_MIN) return false;
    struct mix mix = mix_of(word, size);
    bool is_quantity = strspn(word, DIGITS "-") > 0 && size <= QUANTITY_MAX;
    bool is_mixed =
        (mix.classes & DIGIT) != 0 ? mix.change_count > 0 : mix.change_count > 3;
    bool is_long = size >= TOKEN_SECRET_MIN && mix.classes != DIGIT;
    /* A passphrase is long and hyphenated too, but has at most one numbered word. */
    if (is_hyphenated_name(word, size) && (!is_long || mix.change_count > 1)) return false;
    if (is_numbered_name(word) || is_duration(word)) return false;
    return (is_long || (is_mixed && !is_quantity)) && cover(word, word + size);
}

bool rk_secret_cover(char *value, enum rk_secret_place place)
{
    char *pem = strstr(value, "PRIVATE KEY-----");
    if (pem != NULL) return cover(pem, pem + strlen(pem));
    bool has_secret = cover_parameters(value);
    has_secret |= cover_url(value, place);
    if (place == RK_SECRET_IN_MISTAKE && !has_secret) has_secret = cover_password(value);
    if (place != RK_SECRET_IN_NAME) has_secret |= cover_random_words(value);
    return has_secret;
}

void rk_secrets_add(struct rk_secrets *secrets, const char *value,
                    enum rk_secret_place place)
{
    if (secrets->size == RK_SECRETS_SIZE) return;
    char *typed = secrets->typed + secrets->size,
         *covered = secrets->covered + secrets->size;
    size_t size = strlen(value), size_max = RK_SECRETS_SIZE - secrets->size - 1;
    if (size > size_max) size = size_max;
    memcpy(covered, value, size);
    covered[size] = '\0';
    if (!rk_secret_cover(covered, place)) return;
    memcpy(typed, value, size);
    typed[size] = '\0';
    secrets->size += size + 1;
}

/* Whether `size` equal bytes from `at` on are a quote of a secret and no coincidence. */
static bool is_quote(const struct rk_secrets *secrets, size_t at, size_t size)
{
    const char *covered = secrets->covered;
    size_t hidden_count = 0;
    bool has_start = false;
    for (size_t i = at; i < at + size; i++) {
        hidden_count += covered[i] == '*';
        has_start |= covered[i] == '*' && (i == 0 || covered[i - 1] != '*');
    }
    if (hidden_count == 0) return false;
    if (covered[at + size] != '*' && size >= CONTEXT_MIN) return true;
    return hidden_count >= (has_start ? PASSWORD_MIN : MIDDLE_MIN);
}

void rk_secrets_mask(const struct rk_secrets *secrets, void *text, size_t size)
{
    char *bytes = text;
    for (size_t i = 0; i < size && secrets->size > 0; i++) {
        size_t best_at = 0, best_size = 0;
        for (size_t at = 0; at < secrets->size; at++) {
            const char *typed = secrets->typed + at;
            size_t same = 0;
            while (i + same < size && typed[same] != '\0' && typed[same] == bytes[i + same])
                same++;
            if (same <= best_size || !is_quote(secrets, at, same)) continue;
            best_at = at;
            best_size = same;
        }
        memcpy(bytes + i, secrets->covered + best_at, best_size);
        if (best_size > 0) i += best_size - 1;
    }
}
