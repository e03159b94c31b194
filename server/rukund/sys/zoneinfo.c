#include "rukund/sys/zoneinfo.h"

#include "cron/zone.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LINE_SIZE = 256, LINKS_MAX = 4 };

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

/* Replaces the name with its target if tzdata.zi has a line "L TARGET NAME". */
static bool follow_link(char name[LINE_SIZE], int directory)
{
    int fd = openat(directory, "tzdata.zi", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    FILE *file = fd >= 0 ? fdopen(fd, "r") : NULL;
    if (file == NULL) {
        if (fd >= 0) (void)close(fd);
        return false;
    }
    char line[LINE_SIZE];
    bool is_found = false;
    while (!is_found && fgets(line, sizeof(line), file) != NULL) {
        if (strncmp(line, "L ", 2) != 0) continue;
        char *rest = line + 2;
        const char *target = strsep(&rest, " "), *alias = strsep(&rest, " \n");
        is_found = alias != NULL && strcmp(alias, name) == 0 &&
                   rk_zone_name_is_valid(rk_slice_of_string(target));
        if (is_found) memcpy(name, target, strlen(target) + 1);
    }
    (void)fclose(file);
    return is_found;
}

/* Debian 13 has no files for older names such as US/Eastern, but still lists them. */
static int open_zone(int directory, const char *name)
{
    char path[LINE_SIZE];
    (void)snprintf(path, sizeof(path), "%s", name);
    for (int links = 0;; links++) {
        int fd = openat(directory, path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        if (fd >= 0 || errno != ENOENT) return fd;
        if (links == LINKS_MAX || !follow_link(path, directory)) break;
    }
    errno = ENOENT;
    return -1;
}

enum rk_status rk_zoneinfo_read(struct rk_buf *out, const char *name)
{
    const char *path = getenv("TZDIR");
    if (path == NULL || path[0] == '\0') path = "/usr/share/zoneinfo";
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return errno == ENOENT || errno == ENOTDIR ? RK_EUNAVAILABLE : RK_EIO;
    enum rk_status status = RK_EIO;
    int fd = open_zone(directory, name);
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
