/* The fallback for sanitizer builds and for systems without jemalloc. */
#include "rukund/sys/heap.h"

#include "base/alloc.h"
#include "rukund/sys/clock.h"

#include <malloc.h>

enum {
    MMAP_SIZE = 1 << 20, /* larger blocks go back to the kernel when they are freed */
    DECAY_US = 5000000,
    TRIM_RESTS = 20, /* the pause after a trim, as a multiple of its duration */
};

static uint64_t trimmed_us, rest_until_us;

/* Each further arena would take 64 MiB of address space. */
void rk_heap_prepare(void)
{
#ifdef __GLIBC__
    (void)mallopt(M_ARENA_MAX, 1);
    (void)mallopt(M_MMAP_THRESHOLD, MMAP_SIZE);
    (void)mallopt(M_MXFAST, 0);
#endif
}

void rk_heap_save_address_space(void) {}

void rk_heap_decay(uint64_t now_us)
{
    if (now_us - trimmed_us >= DECAY_US) rk_heap_purge(now_us, 0);
}

/* malloc_trim visits every free block, so it gets only a small share of the time. */
void rk_heap_purge(uint64_t now_us, uint64_t keep_size)
{
    (void)keep_size;
    if (now_us < rest_until_us) return;
    uint64_t start_us = rk_clock_us();
#ifdef __GLIBC__
    (void)malloc_trim(0);
#endif
    trimmed_us = now_us;
    rest_until_us = now_us + TRIM_RESTS * (rk_clock_us() - start_us);
}

/* glibc has no such mode. */
void rk_heap_set_eager(bool is_eager)
{
    (void)is_eager;
}

/* The C library does not report how full a page is, so nothing is moved. */
struct rk_heap_usage rk_heap_usage(void)
{
    return (struct rk_heap_usage){0};
}

void rk_heap_flush_cache(void) {}

void *rk_heap_copy_if_sparse(void *block)
{
    (void)block;
    return NULL;
}

void rk_heap_release(void *block)
{
    rk_free(block);
}
