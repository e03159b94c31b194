/* secrets.h - keeps a secret that was typed into the wrong setting out of messages.
 *
 * A program adds its settings and arguments to a struct rk_secrets, and masks its output
 * with that. A secret is then hidden even if a message quotes only a part of the value. */
#ifndef RK_BASE_SECRETS_H
#define RK_BASE_SECRETS_H

#include <stdbool.h>
#include <stddef.h>

enum { RK_SECRETS_SIZE = 16384 };

/* Where a value was typed. Each place also hides what those above it do. */
enum rk_secret_place {
    RK_SECRET_IN_NAME,    /* may be a hash or a UUID: hides URL passwords and PEM keys */
    RK_SECRET_IN_SETTING, /* also hides long random words */
    RK_SECRET_IN_MISTAKE, /* is invalid, or names no file: also hides short passwords */
};

/* All zero when empty. Both arrays hold the same NUL-terminated values. */
struct rk_secrets {
    char typed[RK_SECRETS_SIZE], covered[RK_SECRETS_SIZE];
    size_t size;
};

/* Overwrites the secrets in a value with asterisks. True if it has one. */
bool rk_secret_cover(char *value, enum rk_secret_place place);
/* Keeps the value if it has a secret. Bytes beyond the capacity are not kept. */
void rk_secrets_add(struct rk_secrets *secrets, const char *value,
                    enum rk_secret_place place);
/* Overwrites the secrets of the added values, wherever `text` quotes them. */
void rk_secrets_mask(const struct rk_secrets *secrets, void *text, size_t size);
#endif
