#include "base/secrets/secrets.h"

#include <string.h>
#include <unistd.h>

enum {
    START_MIN = 6,   /* of a quote that has only the start of a secret */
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
static bool cover_url(char *value)
{
    char *scheme_end = strstr(value, "://");
    char *start = scheme_end != NULL ? scheme_end + 3 : value;
    const char *redis = strstr(value, "redis"), *valkey = strstr(value, "valkey");
    bool is_of_redis = scheme_end != NULL && ((redis != NULL && redis < scheme_end) ||
                                              (valkey != NULL && valkey < scheme_end));
    char *at = last_at(start, is_of_redis ? strlen(start) : strcspn(start, "/"));
    if (at == NULL) return false;
    bool has_port = strchr(at, ':') != NULL;
    if (scheme_end == NULL && !has_port) return false;
    return cover_credentials(start, at);
}

bool rk_secret_cover(char *value)
{
    char *pem = strstr(value, "PRIVATE KEY-----");
    if (pem != NULL) return cover(pem, pem + strlen(pem));
    bool has_secret = cover_parameters(value);
    return cover_url(value) || has_secret;
}

void rk_secrets_add(struct rk_secrets *secrets, const char *value)
{
    if (secrets->size == RK_SECRETS_SIZE) return;
    char *typed = secrets->typed + secrets->size,
         *covered = secrets->covered + secrets->size;
    size_t size = strlen(value), size_max = RK_SECRETS_SIZE - secrets->size - 1;
    if (size > size_max) size = size_max;
    memcpy(covered, value, size);
    covered[size] = '\0';
    if (!rk_secret_cover(covered)) return;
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
    return hidden_count >= (has_start ? START_MIN : MIDDLE_MIN);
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

bool rk_path_may_be_secret(const char *path)
{
    enum { SECRET_SIZE_MIN = 16 };
    return path[0] != '/' && path[0] != '.' && strlen(path) >= SECRET_SIZE_MIN &&
           access(path, F_OK) != 0;
}
