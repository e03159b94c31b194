/* Reads files that hold secrets, and detects changes to them. */
#include "pem/pem.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static enum rk_status refuse(char why[RK_PEM_WHY_MAX], const char *reason)
{
    (void)snprintf(why, RK_PEM_WHY_MAX, "%s", reason);
    return RK_EINVAL;
}

void rk_pem_look(struct rk_pem_seen *out, const char *path)
{
    struct stat state;
    memset(out, 0, sizeof(*out));
    if (path[0] == '\0' || stat(path, &state) != 0) return;
    out->inode = state.st_ino;
    out->size = state.st_size;
#ifdef __APPLE__
    out->changed = state.st_mtimespec;
#else
    out->changed = state.st_mtim;
#endif
}

const char *rk_pem_shown_path(const char *path)
{
    return access(path, F_OK) == 0 || errno == EACCES ? path : "(path not shown)";
}

enum rk_status rk_pem_load(struct rk_buf *out, const char *path, char why[RK_PEM_WHY_MAX])
{
    struct stat state;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT && path[0] != '\0' && strchr("~\"'", path[0]) != NULL)
        return refuse(why,
                      "No such file; ~ and quotes are not expanded, so give the full path");
    if (fd < 0) return refuse(why, strerror(errno));
    enum rk_status status = RK_OK;
    if (fstat(fd, &state) == 0 && S_ISDIR(state.st_mode))
        status = refuse(why, "is a directory; give the path of a file");
    while (status == RK_OK) {
        status = rk_buf_reserve(out, 4096);
        ssize_t size = status == RK_OK ? read(fd, out->data + out->size, 4096) : 0;
        if (size == 0) break;
        if (size < 0 && errno == EINTR) continue;
        if (size < 0) status = refuse(why, strerror(errno));
        if (size > 0) out->size += (size_t)size;
        if (out->size > RK_PEM_FILE_MAX) status = refuse(why, "is larger than 16 MiB");
    }
    (void)close(fd);
    return status;
}

enum rk_status rk_pem_read(struct rk_pem *out, const char *path, char why[RK_PEM_WHY_MAX])
{
    struct rk_buf file;
    rk_buf_init(&file);
    enum rk_status status = rk_pem_load(&file, path, why);
    if (status == RK_OK) status = rk_pem_parse(out, rk_buf_slice(&file), why);
    if (file.data != NULL) OPENSSL_cleanse(file.data, file.size);
    rk_buf_fini(&file);
    if (status != RK_OK) rk_pem_fini(out);
    return status;
}
