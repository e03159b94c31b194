#include "rukund/sys/heap.h"

#include "rukund/sys/bare_blobs.h"

#include <jemalloc/jemalloc.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

enum { GROWTH_SIZE = 64 << 20, SMALL_SPACE_GIB = 2 };

/* Threads free each other's blocks, so they share one arena, also for huge blocks. */
#define ONE_ARENA "narenas:1,oversize_threshold:0"
/* An idle thread keeps its cache, so that holds small blocks only. A large free extent is
 * split before new pages are touched. */
#define REUSE "lg_tcache_max:13,lg_extent_max_active_fit:16"
/* A huge page stays resident for one block, and so does a page after MADV_FREE. */
#define RETURN  "thp:never,muzzy_decay_ms:0,dirty_decay_ms:5000"
#define OPTIONS ONE_ARENA "," REUSE "," RETURN

/* jemalloc reads this before main. The environment variable MALLOC_CONF overrides it. */
__attribute__((visibility("default"))) const char *malloc_conf = OPTIONS;

static bool is_small(int resource)
{
    struct rlimit limit;
    return getrlimit(resource, &limit) == 0 && limit.rlim_cur <= (rlim_t)SMALL_SPACE_GIB
                                                                     << 30;
}

/* jemalloc normally keeps the address space of free pages, and fragments of it can use up a
 * small limit. Unmapping them would exceed the kernel's number of mappings in a large heap.
 */
static void choose_options(void)
{
    if (is_small(RLIMIT_AS) || is_small(RLIMIT_DATA)) malloc_conf = OPTIONS ",retain:false";
}

/* Unlike a constructor, this runs before those of shared libraries, which allocate. */
__attribute__((section(".preinit_array"),
               used)) static void (*const preinit)(void) = choose_options;

/* The parsed name of the query for a block's slab. Length 0: jemalloc lacks it. */
static size_t query[3], query_length = sizeof(query) / sizeof(query[0]);
static unsigned class_count; /* of the size classes that use slabs */

void rk_heap_prepare(void)
{
    size_t size = sizeof(class_count);
    (void)mallctl("arenas.nbins", &class_count, &size, NULL, 0);
    if (mallctlnametomib("experimental.utilization.query", query, &query_length) != 0)
        query_length = 0;
    rk_bare_blobs_enable();
}

void rk_heap_save_address_space(void)
{
    size_t size = GROWTH_SIZE;
    (void)mallctl("arena.0.retain_grow_limit", NULL, NULL, &size, sizeof(size));
}

/* jemalloc only looks at the clock while the process allocates. */
void rk_heap_decay(uint64_t now_us)
{
    (void)now_us;
    (void)mallctl("arena.0.decay", NULL, NULL, NULL, 0);
}

static uint64_t dirty_size(void)
{
    uint64_t epoch = 1;
    /* jemalloc's page size is fixed when it is built, and may exceed the kernel's. */
    size_t pages = 0, page_size = 0, size = sizeof(pages);
    if (mallctl("epoch", NULL, NULL, &epoch, sizeof(epoch)) != 0 ||
        mallctl("stats.arenas.0.pdirty", &pages, &size, NULL, 0) != 0 ||
        mallctl("arenas.page", &page_size, &size, NULL, 0) != 0)
        return UINT64_MAX;
    return (uint64_t)pages * page_size;
}

void rk_heap_purge(uint64_t now_us, uint64_t keep_size)
{
    (void)now_us;
    if (dirty_size() > keep_size) (void)mallctl("arena.0.purge", NULL, NULL, NULL, 0);
}

void rk_heap_set_eager(bool is_eager)
{
    ssize_t decay_ms = 0;
    size_t size = sizeof(decay_ms);
    if (!is_eager && mallctl("opt.dirty_decay_ms", &decay_ms, &size, NULL, 0) != 0) return;
    (void)mallctl("arena.0.dirty_decay_ms", NULL, NULL, &decay_ms, sizeof(decay_ms));
}

static bool class_read(void *out, size_t size, const char *table, unsigned class,
                       const char *field)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "%s.%u.%s", table, class, field);
    return mallctl(name, out, &size, NULL, 0) == 0;
}

/* stats.active would include the untouched page that follows each large block. */
struct rk_heap_usage rk_heap_usage(void)
{
    static const char layouts[] = "arenas.bin", counts[] = "stats.arenas.0.bins";
    uint64_t epoch = 1, slab_total = 0;
    size_t allocated = 0, small = 0, slab_size = 0, slabs = 0, size = sizeof(size_t);
    if (mallctl("epoch", NULL, NULL, &epoch, sizeof(epoch)) != 0 ||
        mallctl("stats.allocated", &allocated, &size, NULL, 0) != 0 ||
        mallctl("stats.arenas.0.small.allocated", &small, &size, NULL, 0) != 0)
        return (struct rk_heap_usage){0};
    for (unsigned i = 0; i < class_count; i++)
        if (class_read(&slab_size, size, layouts, i, "slab_size") &&
            class_read(&slabs, size, counts, i, "curslabs"))
            slab_total += (uint64_t)slabs * slab_size;
    return (struct rk_heap_usage){allocated, slab_total > small ? slab_total - small : 0};
}

void rk_heap_flush_cache(void)
{
    (void)mallctl("thread.tcache.flush", NULL, NULL, NULL, 0);
}

/* A slab is a run of pages with blocks of one size class. It is worth emptying if the other
 * slabs have space for its blocks, and it has at least half of their average share of free
 * ones. Comparing with the whole average would stall on evenly filled slabs. */
static bool is_sparse(void *block)
{
    struct {
        void *filling; /* the slab that the next allocation comes from */
        size_t free_count, count, size;
        size_t class_free_count, class_count;
    } slab;
    size_t size = sizeof(slab);
    if (query_length == 0 ||
        mallctlbymib(query, query_length, &slab, &size, &block, sizeof(block)) != 0)
        return false;
    return slab.free_count != 0 && slab.class_free_count >= slab.count &&
           (uintptr_t)block - (uintptr_t)slab.filling >= slab.size &&
           2 * (uint64_t)slab.free_count * slab.class_count >=
               (uint64_t)slab.class_free_count * slab.count;
}

/* Both bypass the thread's cache, which would return the blocks that were just vacated. The
 * sizes are equal, so rk_alloc_live stays correct. */
void *rk_heap_copy_if_sparse(void *block)
{
    if (!is_sparse(block)) return NULL;
    size_t size = sallocx(block, 0);
    void *copy = mallocx(size, MALLOCX_TCACHE_NONE);
    return copy != NULL ? memcpy(copy, block, size) : NULL;
}

void rk_heap_release(void *block)
{
    dallocx(block, MALLOCX_TCACHE_NONE);
}
