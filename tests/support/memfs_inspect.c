/* Access to the files of a memfs that bypasses its operation count and its faults. */
#include "support/memfs_private.h"

#include "base/assert.h"

bool rk_memfs_content(const struct rk_memfs *memfs, const char *path, struct rk_slice *out)
{
    const struct name *name = rk_memfs_names_find(&memfs->names, path);
    if (name != NULL) *out = rk_slice_of(name->inode->data, (size_t)name->inode->size);
    return name != NULL;
}

static bool are_parents_durable(const struct rk_memfs *memfs, const char *path)
{
    char parent[RK_FS_PATH_MAX];
    for (const char *at = strchr(path, '/'); at != NULL; at = strchr(at + 1, '/')) {
        memcpy(parent, path, (size_t)(at - path));
        parent[at - path] = '\0';
        if (rk_memfs_names_find(&memfs->durable, parent) == NULL) return false;
    }
    return true;
}

static bool is_synced(const struct inode *inode)
{
    return inode != NULL && inode->saved_count == 0 && inode->durable_size == inode->size;
}

bool rk_memfs_durable_content(const struct rk_memfs *memfs, const char *path,
                              struct rk_slice *out)
{
    const struct name *name = rk_memfs_names_find(&memfs->durable, path);
    if (name == NULL || !is_synced(name->inode) || !are_parents_durable(memfs, path))
        return false;
    /* A power cut may keep any of the unsynced changes of the name. */
    for (uint32_t i = 0; i < memfs->step_count; i++)
        if (strcmp(memfs->steps[i].path, path) == 0 && !is_synced(memfs->steps[i].inode))
            return false;
    *out = rk_slice_of(name->inode->data, (size_t)name->inode->size);
    return true;
}

void rk_memfs_lose_file(struct rk_memfs *memfs, const char *path)
{
    RK_ASSERT(rk_memfs_step_add(memfs, path, NULL, false) == RK_OK);
    RK_ASSERT(rk_memfs_names_set(&memfs->durable, path, NULL) == RK_OK);
}
