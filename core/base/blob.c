#include "base/blob.h"

#include "base/alloc.h"
#include "base/assert.h"

struct blob {
    uint32_t holders; /* atomic */
    uint32_t is_left; /* atomic */
    uint8_t bytes[];
};

static struct blob *blob_of(const uint8_t *bytes)
{
    return (struct blob *)((uintptr_t)bytes - offsetof(struct blob, bytes));
}

void *rk_blob_alloc(size_t size)
{
    struct blob *blob = rk_malloc(sizeof(*blob) + size);
    if (blob == NULL) return NULL;
    blob->holders = 1;
    blob->is_left = 0;
    return blob->bytes;
}

uint8_t *rk_blob_new(struct rk_slice bytes)
{
    uint8_t *blob = rk_blob_alloc(bytes.size);
    if (blob != NULL && bytes.size > 0) memcpy(blob, bytes.data, bytes.size);
    return blob;
}

void rk_blob_hold(const void *blob)
{
    uint32_t before = __atomic_fetch_add(&blob_of(blob)->holders, 1, __ATOMIC_RELAXED);
    RK_ASSERT(before != 0 && before != UINT32_MAX);
}

void rk_blob_drop(const void *blob)
{
    if (blob == NULL) return;
    uint32_t before = __atomic_fetch_sub(&blob_of(blob)->holders, 1, __ATOMIC_ACQ_REL);
    RK_ASSERT(before != 0);
    if (before == 1) rk_free(blob_of(blob));
}

void rk_blob_leave(const uint8_t *blob)
{
    if (blob != NULL) __atomic_store_n(&blob_of(blob)->is_left, 1, __ATOMIC_RELAXED);
    rk_blob_drop(blob);
}

bool rk_blob_is_left(const uint8_t *blob)
{
    return __atomic_load_n(&blob_of(blob)->is_left, __ATOMIC_RELAXED) != 0;
}
