#include "rukund/trim.h"

#include "base/alloc.h"

#include <sys/mman.h>
#include <unistd.h>

enum {
    BLOCK_MAX = 512 << 10, /* below what the allocator maps by itself */
    BLOCK_MIN = 32 << 10,  /* the page with a block's head stays */
    STEP_SIZE = 2 << 20,
    STEP_FREES = 512,
};

struct rk_trim_block {
    struct rk_trim_block *next;
    size_t size;
};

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
    for (; most > 0 && trim->blocks != NULL; most--) {
        struct rk_trim_block *block = trim->blocks;
        trim->blocks = block->next;
        trim->size -= block->size;
        rk_free(block);
    }
}

void rk_trim_step(struct rk_trim *trim)
{
    if (trim->block_size == 0) free_blocks(trim, STEP_FREES);
    for (size_t done = 0; trim->block_size != 0 && done < STEP_SIZE;
         done += trim->block_size)
        if (!take_block(trim))
            trim->block_size = trim->block_size > BLOCK_MIN ? trim->block_size / 4 : 0;
}

void rk_trim_end(struct rk_trim *trim)
{
    trim->block_size = 0;
    free_blocks(trim, SIZE_MAX);
}
