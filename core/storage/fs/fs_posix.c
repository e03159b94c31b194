#include "storage/fs/fs.h"

#include "base/alloc.h"
#include "base/containers/list.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

struct posix_file {
    struct rk_file file;
    int descriptor;
    bool needs_name; /* see RK_FS_NAMED */
};

static _Thread_local int last_errno;

bool rk_fs_is_read_only(enum rk_status status)
{
    return status == RK_EIO && last_errno == EROFS;
}

/* EROFS is an I/O error, because ext4 and others become read-only when their disk fails. */
static enum rk_status status_of_errno(int number)
{
    last_errno = number;
    switch (number) {
    case ENOENT: return RK_ENOENT;
    case EEXIST: return RK_EEXIST;
    case ENOSPC:
    case EDQUOT:
    case EFBIG: return RK_EFULL;
    case EACCES:
    case EPERM: return RK_EDENIED;
    case EMFILE:
    case ENFILE:
    case ENOMEM: return RK_ENOMEM;
    default: return RK_EIO;
    }
}

static int descriptor_of(struct rk_file *file)
{
    return RK_CONTAINER(file, struct posix_file, file)->descriptor;
}

/* Asking for no timestamp keeps the kernel from updating them with each write. */
static bool has_no_name(int descriptor)
{
#ifdef STATX_NLINK
    struct statx links;
    if (statx(descriptor, "", AT_EMPTY_PATH, STATX_NLINK, &links) == 0)
        return (links.stx_mask & STATX_NLINK) != 0 && links.stx_nlink == 0;
#endif
    struct stat info;
    return fstat(descriptor, &info) == 0 && info.st_nlink == 0;
}

static enum rk_status file_new(struct rk_fs *fs, struct rk_file **out, int descriptor)
{
    struct posix_file *file = rk_malloc(sizeof(*file));
    if (file == NULL) {
        (void)close(descriptor);
        return RK_ENOMEM;
    }
    *file = (struct posix_file){.file = {.fs = fs}, .descriptor = descriptor};
    *out = &file->file;
    return RK_OK;
}

static enum rk_status os_open(struct rk_fs *fs, struct rk_file **out, const char *path,
                              unsigned flags)
{
    int bits = O_CLOEXEC | (flags & RK_FS_WRITE ? O_RDWR : O_RDONLY);
    if (flags & RK_FS_CREATE) bits |= O_CREAT;
    if (flags & RK_FS_EXCLUSIVE) bits |= O_EXCL;
    if (flags & RK_FS_TRUNCATE) bits |= O_TRUNC;
    int descriptor;
    do
        descriptor = open(path, bits, 0640);
    while (descriptor < 0 && errno == EINTR);
    if (descriptor < 0) return status_of_errno(errno);
    enum rk_status status = file_new(fs, out, descriptor);
    /* Some FUSE and network file systems report no links for any file. */
    if (status == RK_OK && (flags & RK_FS_NAMED) != 0)
        RK_CONTAINER(*out, struct posix_file, file)->needs_name = !has_no_name(descriptor);
    return status;
}

static void os_close(struct rk_file *file)
{
    if (file == NULL) return;
    struct posix_file *self = RK_CONTAINER(file, struct posix_file, file);
    (void)close(self->descriptor); /* what must be durable has been synced before */
    rk_free(self);
}

static enum rk_status os_pread(struct rk_file *file, size_t *out, uint64_t offset,
                               void *data, size_t size)
{
    size_t done = 0;
    while (done < size) {
        ssize_t count = pread(descriptor_of(file), (uint8_t *)data + done, size - done,
                              (off_t)(offset + done));
        if (count < 0 && errno == EINTR) continue;
        if (count < 0) return status_of_errno(errno);
        if (count == 0) break;
        done += (size_t)count;
    }
    *out = done;
    return RK_OK;
}

static enum rk_status os_pwrite(struct rk_file *file, uint64_t offset, const void *data,
                                size_t size)
{
    size_t done = 0;
    while (done < size) {
        ssize_t count = pwrite(descriptor_of(file), (const uint8_t *)data + done,
                               size - done, (off_t)(offset + done));
        if (count < 0 && errno == EINTR) continue;
        if (count < 0) return status_of_errno(errno);
        if (count == 0) return RK_EIO;
        done += (size_t)count;
    }
    return RK_OK;
}

/* Not repeated, whatever the error: after a failed sync the page may be lost and clean. */
static enum rk_status os_datasync(struct rk_file *file)
{
    const struct posix_file *self = RK_CONTAINER(file, struct posix_file, file);
    if (fdatasync(self->descriptor) != 0) return status_of_errno(errno);
    return self->needs_name && has_no_name(self->descriptor) ? RK_ENOENT : RK_OK;
}

/* An error of the device that it meets is told here and nowhere else. Whatever else goes
 * wrong, in a sandbox without the call for one, costs only what it was to save. */
static enum rk_status os_write_back(struct rk_file *file, uint64_t offset, uint64_t size)
{
    const unsigned how =
        SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    if (sync_file_range(descriptor_of(file), (off_t)offset, (off_t)size, how) == 0)
        return RK_OK;
    if (errno == ENOSYS || errno == EINVAL || errno == ESPIPE || errno == EOPNOTSUPP ||
        errno == EPERM) /* the system or a seccomp filter does not offer the call */
        return RK_OK;
    /* The call consumes a write-back error of any number, so no later sync reports it. */
    return status_of_errno(errno) == RK_EFULL ? RK_EFULL : RK_EIO;
}

static enum rk_status os_size(struct rk_file *file, uint64_t *out)
{
    struct stat info;
    if (fstat(descriptor_of(file), &info) != 0) return status_of_errno(errno);
    *out = (uint64_t)info.st_size;
    return RK_OK;
}

static uint64_t nanoseconds_of(int64_t seconds, int64_t nanoseconds)
{
    return (uint64_t)seconds * 1000000000 + (uint64_t)nanoseconds;
}

static enum rk_status os_identify(struct rk_file *file, struct rk_fs_identity *out)
{
    struct stat info;
    if (fstat(descriptor_of(file), &info) != 0) return status_of_errno(errno);
    *out = (struct rk_fs_identity){
        .inode = info.st_ino,
        .modified_ns = nanoseconds_of(info.st_mtim.tv_sec, info.st_mtim.tv_nsec)};
#ifdef STATX_BTIME
    struct statx more;
    if (statx(descriptor_of(file), "", AT_EMPTY_PATH, STATX_BTIME, &more) == 0 &&
        (more.stx_mask & STATX_BTIME) != 0)
        out->created_ns = nanoseconds_of(more.stx_btime.tv_sec, more.stx_btime.tv_nsec);
#endif
    return RK_OK;
}

static enum rk_status os_truncate(struct rk_file *file, uint64_t size)
{
    int result;
    do
        result = ftruncate(descriptor_of(file), (off_t)size);
    while (result != 0 && errno == EINTR);
    return result == 0 ? RK_OK : status_of_errno(errno);
}

static enum rk_status os_sync_dir(struct rk_fs *fs, const char *path)
{
    (void)fs;
    int descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (descriptor < 0) return status_of_errno(errno);
    /* EINVAL: a file system that has no sync of folders. */
    bool is_synced = fsync(descriptor) == 0 || errno == EINVAL;
    enum rk_status status = is_synced ? RK_OK : status_of_errno(errno);
    (void)close(descriptor);
    return status;
}

static enum rk_status os_rename(struct rk_fs *fs, const char *from, const char *to)
{
    (void)fs;
    return rename(from, to) == 0 ? RK_OK : status_of_errno(errno);
}

static enum rk_status os_unlink(struct rk_fs *fs, const char *path)
{
    (void)fs;
    return unlink(path) == 0 ? RK_OK : status_of_errno(errno);
}

static enum rk_status os_mkdir(struct rk_fs *fs, const char *path)
{
    (void)fs;
    return mkdir(path, 0750) == 0 ? RK_OK : status_of_errno(errno);
}

static enum rk_status os_list(struct rk_fs *fs, const char *path, rk_fs_list_each each,
                              void *context)
{
    (void)fs;
    DIR *dir = opendir(path);
    if (dir == NULL) return status_of_errno(errno);
    enum rk_status status = RK_OK;
    while (status == RK_OK) {
        errno = 0;
        struct dirent *entry = readdir(dir);
        if (entry == NULL) {
            if (errno != 0) status = status_of_errno(errno);
            break;
        }
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            status = each(context, entry->d_name);
    }
    (void)closedir(dir);
    return status;
}

static enum rk_status os_space(struct rk_fs *fs, struct rk_fs_space *out, const char *path)
{
    (void)fs;
    struct statvfs info;
    if (statvfs(path, &info) != 0) return status_of_errno(errno);
    out->total_bytes = (uint64_t)info.f_blocks * info.f_frsize;
    out->free_bytes = (uint64_t)info.f_bavail * info.f_frsize;
    /* Btrfs and others that create inodes on demand report none. */
    out->counts_inodes = info.f_files != 0;
    out->lacks_inodes = out->counts_inodes && info.f_favail < RK_FS_INODES_FEW &&
                        (uint64_t)info.f_favail * RK_FS_INODE_BYTES < out->free_bytes;
    if (out->lacks_inodes) out->free_bytes = (uint64_t)info.f_favail * RK_FS_INODE_BYTES;
    return RK_OK;
}

static enum rk_status os_lock(struct rk_fs *fs, struct rk_file **out, const char *path)
{
    int descriptor = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    if (descriptor < 0) return status_of_errno(errno);
    if (flock(descriptor, LOCK_EX | LOCK_NB) != 0) {
        enum rk_status status = errno == EWOULDBLOCK ? RK_EBUSY : status_of_errno(errno);
        (void)close(descriptor);
        return status;
    }
    return file_new(fs, out, descriptor);
}

struct rk_fs *rk_fs_posix(void)
{
    static const struct rk_fs posix = {
        .open = os_open,
        .close = os_close,
        .pread = os_pread,
        .pwrite = os_pwrite,
        .datasync = os_datasync,
        .write_back = os_write_back,
        .size = os_size,
        .identify = os_identify,
        .truncate = os_truncate,
        .sync_dir = os_sync_dir,
        .rename = os_rename,
        .unlink = os_unlink,
        .mkdir = os_mkdir,
        .list = os_list,
        .space = os_space,
        .lock = os_lock,
    };
    /* Callers hold it like any other table; nobody writes to a table. */
    return (struct rk_fs *)(uintptr_t)&posix;
}
