#include "rukund/sys/trim.h"

#include "base/alloc.h"

#include <malloc.h>
#include <sys/mman.h>
#include <unistd.h>

enum {
    BLOCK_MAX = 240 << 10, /* below those that are kept warm */
    BLOCK_MIN = 32 << 10,  /* the page with a block's head stays */
    STEP_SIZE = 2 << 20,
    STEP_FREES = 512,
    END_SIZE = 4 << 20, /* free at the end of the heap, before that shrinks */
};

struct rk_trim_block {
    struct rk_trim_block *next;
    size_t size;
};

static void let_shrink(bool may_shrink)
{
#ifdef __GLIBC__
    (void)mallopt(M_TRIM_THRESHOLD, may_shrink ? END_SIZE : -1);
#else
    (void)may_shrink;
#endif
}

void rk_trim_set_calm(struct rk_trim *trim, bool is_calm)
{
    trim->is_calm = is_calm;
    let_shrink(!is_calm);
}

void rk_trim_begin(struct rk_trim *trim, uint64_t most)
{
    trim->block_size = BLOCK_MAX;
    trim->size_max = most;
    trim->heap_end = (uintptr_t)sbrk(0);
}

bool rk_trim_is_running(const struct rk_trim *trim)
{
    return trim->block_size != 0 || trim->blocks != NULL;
}

/* False: the heap had no free block of that size. */
static bool take_block(struct rk_trim *trim)
{
    size_t size = trim->block_size, page = (size_t)sysconf(_SC_PAGESIZE);
    struct rk_trim_block *block = trim->size < trim->size_max ? rk_malloc(size) : NULL;
    if (block == NULL || (uintptr_t)block + size > trim->heap_end) {
        rk_free(block);
        return false;
    }
    *block = (struct rk_trim_block){trim->blocks, size};
    trim->blocks = block;
    trim->size += size;
    size_t head = page - (uintptr_t)block % page;
    if (head < size)
        (void)madvise((char *)block + head, (size - head) / page * page, MADV_DONTNEED);
    return true;
}

static void free_blocks(struct rk_trim *trim, size_t most)
{
    if (trim->blocks == NULL) return;
    let_shrink(true);
    for (; most > 0 && trim->blocks != NULL; most--) {
        struct rk_trim_block *block = trim->blocks;
        trim->blocks = block->next;
        trim->size -= block->size;
        rk_free(block);
    }
    let_shrink(!trim->is_calm);
}

void rk_trim_step(struct rk_trim *trim)
{
    if (trim->block_size == 0) free_blocks(trim, STEP_FREES);
    for (size_t done = 0; trim->block_size != 0 && done < STEP_SIZE;
         done += trim->block_size)
        if (!take_block(trim))
            trim->block_size = trim->block_size > BLOCK_MIN ? trim->block_size / 8 : 0;
}

void rk_trim_end(struct rk_trim *trim)
{
    trim->block_size = 0;
    free_blocks(trim, SIZE_MAX);
}
