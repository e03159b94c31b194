#include "storage/wal/wal_end.h"

#include "storage/wal/wal_format.h"

static enum rk_status open_in(struct rk_file **out, struct rk_fs *fs, const char *dir,
                              const char *name, unsigned flags)
{
    char path[RK_FS_PATH_MAX];
    enum rk_status status = rk_fs_join(path, dir, name);
    return status == RK_OK ? fs->open(fs, out, path, flags) : status;
}

enum rk_status rk_wal_end_sync(struct rk_fs *fs, const char *dir, bool has_new_name)
{
    struct rk_file *file = NULL;
    enum rk_status status = open_in(&file, fs, dir, RK_WAL_NEWEST, RK_FS_WRITE);
    if (status != RK_OK) return status;
    status = fs->datasync(file);
    fs->close(file);
    return status == RK_OK && has_new_name ? fs->sync_dir(fs, dir) : status;
}

/* The file is empty, so that a full disk can still take it. */
static enum rk_status mark(struct rk_fs *fs, const char *dir, const char *name)
{
    struct rk_file *file = NULL;
    enum rk_status status = open_in(&file, fs, dir, name, RK_FS_WRITE | RK_FS_CREATE);
    if (status != RK_OK) return status;
    fs->close(file);
    return fs->sync_dir(fs, dir);
}

enum rk_status rk_wal_mark_duplicate(struct rk_fs *fs, const char *dir)
{
    return mark(fs, dir, RK_WAL_DUPLICATE);
}

bool rk_wal_is_marked_duplicate(struct rk_fs *fs, const char *dir)
{
    struct rk_file *file = NULL;
    if (open_in(&file, fs, dir, RK_WAL_DUPLICATE, 0) != RK_OK) return false;
    fs->close(file);
    return true;
}

enum rk_status rk_wal_mark_outdated(struct rk_fs *fs, const char *dir)
{
    return mark(fs, dir, RK_WAL_OUTDATED);
}

enum rk_status rk_wal_unmark_outdated(struct rk_fs *fs, const char *dir)
{
    char path[RK_FS_PATH_MAX];
    enum rk_status status = rk_fs_join(path, dir, RK_WAL_OUTDATED);
    if (status == RK_OK) status = fs->unlink(fs, path);
    return status == RK_ENOENT ? RK_OK : status;
}

bool rk_wal_end_is_copy(struct rk_fs *fs, const char *dir, const struct rk_wal_end *end)
{
    struct rk_file *file = NULL;
    struct rk_fs_identity now;
    if (open_in(&file, fs, dir, RK_WAL_NEWEST, 0) != RK_OK) return false;
    enum rk_status status = fs->identify(file, &now);
    fs->close(file);
    if (status != RK_OK || end->segment == 0) return false;
    /* Older releases recorded no identity, but archives keep the modification time. */
    if (end->inode == 0) return now.created_ns > now.modified_ns;
    return now.inode != end->inode || now.created_ns != end->created_ns;
}
