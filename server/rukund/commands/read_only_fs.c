#include "rukund/commands/read_only_fs.h"

static enum rk_status open_file(struct rk_fs *fs, struct rk_file **out, const char *path,
                                unsigned flags)
{
    return rk_fs_posix()->open(fs, out, (flags & RK_FS_CREATE) != 0 ? "/dev/null" : path,
                               0);
}

static enum rk_status lock_file(struct rk_fs *fs, struct rk_file **out, const char *path)
{
    return open_file(fs, out, path, RK_FS_CREATE);
}

static enum rk_status skip_write(struct rk_file *file, uint64_t offset, const void *data,
                                 size_t size)
{
    (void)file, (void)offset, (void)data, (void)size;
    return RK_OK;
}

static enum rk_status skip_sync(struct rk_file *file)
{
    (void)file;
    return RK_OK;
}

static enum rk_status skip_truncate(struct rk_file *file, uint64_t size)
{
    (void)file, (void)size;
    return RK_OK;
}

static enum rk_status skip_path(struct rk_fs *fs, const char *path)
{
    (void)fs, (void)path;
    return RK_OK;
}

static enum rk_status skip_rename(struct rk_fs *fs, const char *from, const char *to)
{
    (void)fs, (void)from, (void)to;
    return RK_OK;
}

void rk_read_only_fs_init(struct rk_fs *fs)
{
    *fs = *rk_fs_posix();
    fs->open = open_file;
    fs->lock = lock_file;
    fs->pwrite = skip_write;
    fs->datasync = skip_sync;
    fs->truncate = skip_truncate;
    fs->sync_dir = fs->unlink = fs->mkdir = skip_path;
    fs->rename = skip_rename;
}
