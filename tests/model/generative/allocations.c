/* Measures what one entry allocates. The linker sends the allocator's calls here (--wrap).
 */
#include "generative.h"

#include "base/alloc.h"

#include <inttypes.h>

static bool is_ignored;
static int64_t lowest;
static uint64_t highest_rise, rise_limit;

uint64_t allocations_watch(uint64_t limit)
{
    uint64_t rise = highest_rise;
    lowest = rk_alloc_live();
    highest_rise = 0;
    rise_limit = limit;
    return rise;
}

void allocations_ignore(bool is_on)
{
    is_ignored = is_on;
}

static void *measure(int64_t before, void *pointer)
{
    if (is_ignored) return pointer;
    if (before < lowest) lowest = before;
    int64_t rise = rk_alloc_live() - lowest;
    if (rise > (int64_t)highest_rise) highest_rise = (uint64_t)rise;
    if (rise_limit != 0 && highest_rise > rise_limit)
        fail("one entry allocates more than %" PRIu64 " MiB", rise_limit >> 20);
    return pointer;
}

#define WRAP(name, parameters, arguments)                                                  \
    void *__real_##name parameters;                                                        \
    void *__wrap_##name parameters;                                                        \
    void *__wrap_##name parameters                                                         \
    {                                                                                      \
        int64_t before = rk_alloc_live();                                                  \
        return measure(before, __real_##name arguments);                                   \
    }

WRAP(rk_malloc, (size_t size), (size))
WRAP(rk_calloc, (size_t count, size_t size), (count, size))
WRAP(rk_realloc, (void *pointer, size_t size), (pointer, size))
WRAP(rk_realloc_array, (void *pointer, size_t count, size_t size), (pointer, count, size))
WRAP(rk_memdup, (const void *data, size_t size), (data, size))
