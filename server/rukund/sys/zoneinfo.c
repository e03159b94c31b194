#include "rukund/sys/zoneinfo.h"

#include "cron/zone.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static enum rk_status read_file(struct rk_buf *out, int fd)
{
    struct stat info;
    if (fstat(fd, &info) != 0) return RK_EIO;
    if (!S_ISREG(info.st_mode)) return RK_ENOENT;
    if (info.st_size == 0 || info.st_size > RK_ZONE_FILE_MAX) return RK_EPROTO;
    uint8_t *data = rk_buf_extend(out, (size_t)info.st_size);
    if (data == NULL) return RK_ENOMEM;
    return read(fd, data, (size_t)info.st_size) == info.st_size ? RK_OK : RK_EIO;
}

enum rk_status rk_zoneinfo_read(struct rk_buf *out, const char *name)
{
    const char *path = getenv("TZDIR");
    if (path == NULL || path[0] == '\0') path = "/usr/share/zoneinfo";
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return errno == ENOENT || errno == ENOTDIR ? RK_EUNAVAILABLE : RK_EIO;
    enum rk_status status = RK_EIO;
    int fd = openat(directory, name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0) {
        status = read_file(out, fd);
        (void)close(fd);
    } else if (errno == ENOENT || errno == ENOTDIR) {
        /* Every installation of the zone data has UTC. */
        status = faccessat(directory, "UTC", F_OK, 0) == 0 ? RK_ENOENT : RK_EUNAVAILABLE;
    }
    (void)close(directory);
    return status;
}
