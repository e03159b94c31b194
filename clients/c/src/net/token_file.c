#include "net/token_file.h"

#include "base/secrets/secrets.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

const char *rk_token_file_of_environment(void)
{
    const char *token = getenv("RUKUN_TOKEN"), *path = getenv("RUKUN_TOKEN_FILE");
    if (token != NULL && rk_slice_trim(rk_slice_of_string(token)).size > 0) return NULL;
    return path != NULL && path[0] != '\0' ? path : NULL;
}

bool rk_token_file_read(char out[RK_TOKEN_SIZE_MAX + 1], const char *path,
                        char why[RK_TOKEN_FILE_WHY_SIZE])
{
    uint8_t bytes[RK_TOKEN_FILE_SIZE_MAX + 1];
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t size = fd >= 0 ? read(fd, bytes, sizeof(bytes)) : -1;
    int error = errno;
    if (fd >= 0) (void)close(fd);
    if (size < 0) {
        (void)snprintf(why, RK_TOKEN_FILE_WHY_SIZE,
                       "cannot read the token file \"%.130s\": %.50s",
                       rk_path_may_be_secret(path) ? "***" : path, strerror(error));
        return false;
    }
    struct rk_slice token;
    const char *cause = rk_token_of_file(&token, rk_slice_of(bytes, (size_t)size));
    if (cause != NULL) {
        (void)snprintf(why, RK_TOKEN_FILE_WHY_SIZE, "the token file \"%.130s\" %s", path,
                       cause);
        return false;
    }
    memcpy(out, token.data, token.size);
    out[token.size] = '\0';
    return true;
}
