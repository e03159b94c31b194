/* token_file.h - reads an access token from a file. */
#ifndef RUKUN_TOKEN_FILE_H
#define RUKUN_TOKEN_FILE_H

#include "base/text/token.h"

enum { RK_TOKEN_FILE_WHY_SIZE = 230 };

/* The file that RUKUN_TOKEN_FILE names, or NULL if there is none or RUKUN_TOKEN is set. */
const char *rk_token_file_of_environment(void);
/* Returns false unless the file has exactly one token. `why` then names the file. */
bool rk_token_file_read(char out[RK_TOKEN_SIZE_MAX + 1], const char *path,
                        char why[RK_TOKEN_FILE_WHY_SIZE]);
#endif
