/* token.h - reads access tokens from settings and files, and masks them in messages. */
#ifndef RK_BASE_TOKEN_H
#define RK_BASE_TOKEN_H

#include "base/bytes.h"

enum { RK_TOKEN_SIZE_MAX = 255, RK_TOKEN_FILE_SIZE_MAX = 4096 };

/* Sets *out to the text without a UTF-8 byte order mark and surrounding white space, which
 * may be empty. Returns NULL, or why that is no token, as the end of a sentence that starts
 * with the setting or file. The reason never quotes the text. The Go, TypeScript and
 * OpenResty clients apply the same rules. */
const char *rk_token_parse(struct rk_slice *out, struct rk_slice text);
/* The same for a file, whose token must have 1 to RK_TOKEN_SIZE_MAX bytes. */
const char *rk_token_of_file(struct rk_slice *out, struct rk_slice file);

/* The first part of `text` that looks like the secret of a token, or an empty slice. That
 * is a secret as nodes make it (52 base32 digits, or at least 20 after a dot, since
 * messages cut values short), or at least 48 letters and digits after a dot, as in
 * "root.$(openssl rand -hex 32)". Runs with few distinct characters are not random, and do
 * not count. */
struct rk_slice rk_token_find_secret(struct rk_slice text);
/* Overwrites every such part with asterisks. True if there was one. */
bool rk_token_mask(void *text, size_t size);
#endif
