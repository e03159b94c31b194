/* relocator.h - moves every block, and overwrites the original to expose stale pointers. */
#ifndef RK_TESTS_RELOCATOR_H
#define RK_TESTS_RELOCATOR_H

#include "base/alloc.h"
#include "state/defrag.h"

#include <malloc.h>
#include <string.h>

/* Like jemalloc's, it leaves large blocks alone. */
static inline void *test_copy(void *block)
{
    size_t size = malloc_usable_size(block);
    return size < 16384 ? rk_memdup(block, size) : NULL;
}

static inline void test_release(void *block)
{
    memset(block, 0xdb, malloc_usable_size(block));
    rk_free(block);
}

static inline void relocate_some(struct rk_machine *machine)
{
    static const struct rk_relocator relocator = {test_copy, test_release};
    (void)rk_machine_defragment(machine, &relocator, 32);
}
#endif
