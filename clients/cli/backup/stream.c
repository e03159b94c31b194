#include "cli/backup/stream.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    LINKS_MAX = 40,
    MEMORY_COPY_MAX = 256 << 20,
    DRAIN_MS = 10000, /* a reader may also wait for this process to exit */
    DRAIN_STEP_MS = 5,
};

static bool is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

/* The descriptor that a path such as /dev/stdout or /dev/fd/3 leads to, or -1. Such a path
 * may look like a regular file. */
static int descriptor_of(const char *path)
{
    char at[PATH_MAX], target[PATH_MAX];
    struct stat own, directory;
    if (strcmp(path, "-") == 0) return STDOUT_FILENO;
    int size = snprintf(at, sizeof(at), "%s%s", path[0] == '/' ? "" : "./", path);
    if (size < 0 || size >= PATH_MAX || stat("/proc/self/fd", &own) != 0) return -1;
    for (int i = 0; i < LINKS_MAX; i++) {
        char *name = strrchr(at, '/') + 1, *end;
        long number = strtol(name, &end, 10);
        (void)snprintf(target, sizeof(target), "%.*s", (int)(name - at), at);
        if (stat(target, &directory) == 0 && is_same_file(&directory, &own))
            return end != name && *end == '\0' && number <= INT_MAX ? (int)number : -1;
        ssize_t length = readlink(at, target, sizeof(target) - 1);
        if (length <= 0) return -1;
        if (target[0] == '/') name = at;
        if (length >= at + sizeof(at) - name) return -1;
        memcpy(name, target, (size_t)length);
        name[length] = '\0';
    }
    return -1;
}

bool backup_stream_is_one(const char *path)
{
    struct stat state;
    return descriptor_of(path) >= 0 || (stat(path, &state) == 0 && !S_ISREG(state.st_mode));
}

static bool is_open_as(const struct stat *state, int fd)
{
    struct stat other;
    return fstat(fd, &other) == 0 && is_same_file(state, &other);
}

/* Child processes inherit the result. */
static bool divert_messages(const struct stat *stream)
{
    if (is_open_as(stream, STDERR_FILENO)) {
        int null = open("/dev/null", O_WRONLY | O_CLOEXEC);
        if (null < 0 || dup2(null, STDERR_FILENO) < 0) return false;
        (void)close(null);
    }
    return !is_open_as(stream, STDOUT_FILENO) || dup2(STDERR_FILENO, STDOUT_FILENO) >= 0;
}

/* A backup is often streamed to keep it off the disk, so that needs an explicit TMPDIR. The
 * descriptor is inherited by `rukund verify`. */
static void open_copy(struct backup_stream *stream)
{
    const char *directory = getenv("TMPDIR");
    char path[PATH_MAX];
    if (directory == NULL || directory[0] == '\0') {
        stream->copy_fd = memfd_create("rukun-backup", 0);
        stream->copy_size_max = MEMORY_COPY_MAX;
    } else {
        (void)snprintf(path, sizeof(path), "%s/rukun-backup-XXXXXX", directory);
        stream->copy_fd = mkstemp(path);
        if (stream->copy_fd >= 0) (void)unlink(path);
        stream->copy_size_max = UINT64_MAX;
    }
    stream->no_copy_reason = "cannot write a temporary copy (check TMPDIR)";
}

const char *backup_stream_open(struct backup_stream *out, const char *path)
{
    struct stat state, null;
    int given = descriptor_of(path);
    *out = (struct backup_stream){.copy_fd = -1};
    out->fd = given >= 0 ? fcntl(given, F_DUPFD_CLOEXEC, STDERR_FILENO + 1)
                         : open(path, O_WRONLY | O_NOCTTY | O_CLOEXEC);
    if (out->fd < 0 || fstat(out->fd, &state) != 0) return strerror(errno);
    if (isatty(out->fd))
        return "cannot write a backup to a terminal; name a file, or use a pipe";
    bool is_null = S_ISCHR(state.st_mode) && stat("/dev/null", &null) == 0 &&
                   state.st_rdev == null.st_rdev;
    if (is_null) out->doubt = "the backup was discarded, and is not recorded";
    if (!is_null && !divert_messages(&state)) return strerror(errno);
    open_copy(out);
    return NULL;
}

/* Returns an errno. An inherited descriptor may be non-blocking. */
static int write_all(int fd, struct rk_slice bytes)
{
    while (bytes.size > 0) {
        ssize_t done = write(fd, bytes.data, bytes.size);
        if (done > 0)
            bytes = rk_slice_from(bytes, (size_t)done);
        else if (done == 0)
            return ENOSPC;
        else if (errno == EAGAIN)
            (void)poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
        else if (errno != EINTR)
            return errno;
    }
    return 0;
}

bool backup_stream_write(void *context, struct rk_slice bytes)
{
    struct backup_stream *stream = context;
    stream->error = write_all(stream->fd, bytes);
    stream->copy_size += bytes.size;
    if (stream->copy_fd < 0) return stream->error == 0;
    bool is_too_large = stream->copy_size > stream->copy_size_max;
    if (is_too_large)
        stream->no_copy_reason =
            "a stream above 256 MiB needs TMPDIR, a directory for a temporary copy";
    if (is_too_large || write_all(stream->copy_fd, bytes) != 0) {
        (void)close(stream->copy_fd);
        stream->copy_fd = -1;
    }
    return stream->error == 0;
}

/* The last bytes fit into a pipe's buffer even if its reader then exits without them.
 * Returns 0 once they are read, EPIPE if they never will be, or ETIMEDOUT. */
static int await_reader(int fd)
{
    struct stat state;
    if (fstat(fd, &state) != 0 || !S_ISFIFO(state.st_mode)) return 0;
    bool is_closed = false;
    for (int waited_ms = 0; waited_ms < DRAIN_MS; waited_ms += DRAIN_STEP_MS) {
        int unread = 0;
        if (ioctl(fd, FIONREAD, &unread) != 0 || unread == 0) return 0;
        if (is_closed) return EPIPE;
        is_closed = poll(&(struct pollfd){.fd = fd}, 1, DRAIN_STEP_MS) > 0;
    }
    return ETIMEDOUT;
}

const char *backup_stream_close(struct backup_stream *stream)
{
    int error = await_reader(stream->fd);
    if (error == ETIMEDOUT) {
        stream->doubt = "the reader has not taken the whole backup, so it is not recorded";
        error = 0;
    }
    if (error == 0 && fsync(stream->fd) != 0 && errno != EINVAL && errno != EROFS)
        error = errno; /* those two mean that it cannot be synced */
    if (close(stream->fd) != 0 && error == 0) error = errno;
    stream->fd = -1;
    return error != 0 ? strerror(error) : NULL;
}

void backup_stream_fini(struct backup_stream *stream)
{
    if (stream->fd >= 0) (void)close(stream->fd);
    if (stream->copy_fd >= 0) (void)close(stream->copy_fd);
    stream->fd = stream->copy_fd = -1;
}
