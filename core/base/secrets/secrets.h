/* secrets.h - keeps the passwords of URLs, and PEM keys, out of messages.
 *
 * A program adds its settings and arguments to a struct rk_secrets, and masks its output
 * with that. A secret is then hidden even if a message quotes only a part of the value. */
#ifndef RK_BASE_SECRETS_H
#define RK_BASE_SECRETS_H

#include <stdbool.h>
#include <stddef.h>

enum { RK_SECRETS_SIZE = 16384 };

/* All zero when empty. Both arrays hold the same NUL-terminated values. */
struct rk_secrets {
    char typed[RK_SECRETS_SIZE], covered[RK_SECRETS_SIZE];
    size_t size;
};

/* Overwrites the secrets in a value with asterisks. True if it has one. */
bool rk_secret_cover(char *value);
/* Whether the path of a secret file may be the secret itself, and must not be printed. */
bool rk_path_may_be_secret(const char *path);
/* Keeps the value if it has a secret. Bytes beyond the capacity are not kept. */
void rk_secrets_add(struct rk_secrets *secrets, const char *value);
/* Overwrites the secrets of the added values, wherever `text` quotes them. */
void rk_secrets_mask(const struct rk_secrets *secrets, void *text, size_t size);
#endif
