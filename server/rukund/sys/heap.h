/* heap.h - configures the allocator, and returns its free pages to the kernel.
 *
 * The allocator is jemalloc, or the C library's in a build without RK_JEMALLOC. See
 * docs/internals/decisions/storage.md. Loop thread only. */
#ifndef RK_RUKUND_HEAP_H
#define RK_RUKUND_HEAP_H

#include <stdbool.h>
#include <stdint.h>

/* Call it before the first thread starts. */
void rk_heap_prepare(void);
/* Makes the heap reserve address space in small steps, for a process that has little. */
void rk_heap_save_address_space(void);
/* Returns some of the pages that have been free for a few seconds. Call it often. */
void rk_heap_decay(uint64_t now_us);
/* Returns all free pages, unless they are known to take at most `keep_size` bytes. */
void rk_heap_purge(uint64_t now_us, uint64_t keep_size);
/* While set, the allocator returns pages to the kernel as soon as they are free. */
void rk_heap_set_eager(bool is_eager);

struct rk_heap_usage {
    uint64_t allocated_size;
    uint64_t fragmented_size; /* of the free blocks on pages that are in use */
};
/* Zero if the allocator does not report it. */
struct rk_heap_usage rk_heap_usage(void);
/* Returns this thread's cached blocks to their pages. */
void rk_heap_flush_cache(void);
/* The functions of a struct rk_relocator, which moves blocks out of sparse pages. */
void *rk_heap_copy_if_sparse(void *block);
void rk_heap_release(void *block);

#endif
