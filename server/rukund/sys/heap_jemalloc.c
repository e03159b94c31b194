#include "rukund/sys/heap.h"

#include <jemalloc/jemalloc.h>
#include <stdbool.h>
#include <sys/resource.h>
#include <unistd.h>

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

void rk_heap_prepare(void) {}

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
    size_t pages = 0, size = sizeof(pages);
    if (mallctl("epoch", NULL, NULL, &epoch, sizeof(epoch)) != 0 ||
        mallctl("stats.arenas.0.pdirty", &pages, &size, NULL, 0) != 0)
        return UINT64_MAX;
    return (uint64_t)pages * (uint64_t)sysconf(_SC_PAGESIZE);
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
