/* token_file.h - reads an access token from a file that any editor may have written. */
#ifndef RUKUN_TOKEN_FILE_H
#define RUKUN_TOKEN_FILE_H

#include "base/bytes.h"

enum { RK_TOKEN_FILE_WHY_SIZE = 200 };

/* The file that RUKUN_TOKEN_FILE names, or NULL if there is none or RUKUN_TOKEN is set. */
const char *rk_token_file_of_environment(void);
/* Appends the token to *out. Returns false if the file has none, and `why` says why. */
bool rk_token_file_read(struct rk_buf *out, const char *path,
                        char why[RK_TOKEN_FILE_WHY_SIZE]);
#endif
