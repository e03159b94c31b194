#include "base/alloc.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

/* POSIX cannot report the size of a block. Only rukund needs it, to count and reuse memory.
 * With a size of 0, every block goes straight back to the C library. */
#if defined(__linux__) && !defined(RK_PORTABLE)
#include <malloc.h>
#define block_size(block)       malloc_usable_size(block)
#define block_zero(block, size) explicit_bzero(block, size)
#else
#define block_size(block)       ((void)(block), (size_t)0)
#define block_zero(block, size) memset(block, 0, size)
#endif

/* The only mutable state of core outside its objects. It is a thread's own, so that no
 * thread waits for another here, and a test of one never disturbs another. */
static _Thread_local uint64_t alloc_count;
static _Thread_local int64_t fail_after = -1;
static _Thread_local bool is_fail_sticky;
static _Thread_local int64_t live_bytes;
static _Thread_local void *reserve;
static _Thread_local size_t reserve_size;

enum { SMALL_SIZE = 1024, WARM_SIZE = 256 << 10, WARM_MAX = 32, WARM_MS = 10000 };

static _Thread_local struct {
    void *block;
    size_t size;
    uint64_t since_ms;
} warm[WARM_MAX]; /* the longest there first */
static _Thread_local size_t warm_count, warm_bytes, warm_most;
static _Thread_local uint64_t warm_ms;

/* Large blocks that were freed after the turn's share: each points to the next. */
static _Thread_local void **surplus;
static _Thread_local int64_t share_left = INT64_MAX;

static void free_large(void *block)
{
    if (share_left > 0) {
        share_left -= (int64_t)block_size(block);
        free(block);
    } else {
        *(void **)block = surplus;
        surplus = block;
    }
}

static void free_surplus(size_t size)
{
    for (size_t done = 0; surplus != NULL && done < size;) {
        void **block = surplus;
        surplus = *block;
        done += block_size(block);
        free(block);
    }
}

static void *warm_remove(size_t at)
{
    void *block = warm[at].block;
    warm_bytes -= warm[at].size;
    warm_count--;
    memmove(&warm[at], &warm[at + 1], (warm_count - at) * sizeof(warm[0]));
    return block;
}

/* One that is large enough and not much larger: it may be held for long. */
static void *warm_take(size_t size)
{
    if (size < WARM_SIZE) return NULL;
    for (size_t i = warm_count; i-- > 0;)
        if (warm[i].size >= size && warm[i].size <= size + size / 4) return warm_remove(i);
    free_surplus(size); /* so the process does not grow while it has any */
    return NULL;
}

/* size: as block_size says, which looks at the block. */
static void warm_free(void *pointer, size_t size)
{
    if (size < WARM_SIZE) {
        free(pointer);
        return;
    }
    if (size > warm_most / 4) {
        free_large(pointer);
        return;
    }
    while (warm_count == WARM_MAX || warm_bytes + size > warm_most)
        free_large(warm_remove(0));
    warm[warm_count].block = pointer;
    warm[warm_count].size = size;
    warm[warm_count++].since_ms = warm_ms;
    warm_bytes += size;
}

/* What a block takes of the heap: the allocator's word before it, too. */
static int64_t cost(void *pointer)
{
    return pointer == NULL ? 0 : (int64_t)(block_size(pointer) + sizeof(size_t));
}

/* Whether another try may find what was kept back for it. */
static bool reserve_use(size_t size)
{
    if (warm_count > 0 || surplus != NULL) {
        free_surplus(SIZE_MAX);
        while (warm_count > 0)
            free(warm_remove(0));
        return true;
    }
    if (reserve == NULL || size > reserve_size) return false;
    free(reserve);
    reserve = NULL;
    return true;
}

/* Counts one allocation and tells whether a test wants it to fail. */
static bool must_fail(void)
{
    alloc_count++;
    if (__builtin_expect(fail_after < 0, 1)) return false;
    if (fail_after > 0) {
        fail_after--;
        return false;
    }
    if (!is_fail_sticky) fail_after = -1;
    return true;
}

void *rk_malloc(size_t size)
{
    if (must_fail()) return NULL;
    if (size == 0) size = 1;
    void *pointer = warm_take(size);
    if (pointer == NULL) pointer = malloc(size);
    while (pointer == NULL && reserve_use(size))
        pointer = malloc(size);
    live_bytes += cost(pointer);
    return pointer;
}

void *rk_malloc_aligned(size_t alignment, size_t size)
{
    void *pointer = NULL;
    if (must_fail() || posix_memalign(&pointer, alignment, size) != 0) return NULL;
    live_bytes += cost(pointer);
    return pointer;
}

void *rk_malloc_spare(size_t size)
{
    void *pointer = warm_take(size);
    if (pointer == NULL && size <= warm_most / 4) pointer = malloc(size);
    live_bytes += cost(pointer);
    return pointer;
}

/* The calloc of glibc 2.36 passes by the thread's cache of small blocks and locks the heap.
 * Of malloc and memset a compiler would make calloc again. */
static void *zeroed(size_t size)
{
    if (size > SMALL_SIZE) return calloc(1, size);
    void *pointer = malloc(size);
    if (pointer != NULL) block_zero(pointer, size);
    return pointer;
}

void *rk_calloc(size_t count, size_t size)
{
    size_t total;
    if (must_fail() || __builtin_mul_overflow(count, size, &total)) return NULL;
    if (total == 0) total = 1;
    void *pointer = zeroed(total);
    while (pointer == NULL && reserve_use(total))
        pointer = zeroed(total);
    live_bytes += cost(pointer);
    return pointer;
}

void *rk_realloc(void *pointer, size_t size)
{
    if (must_fail()) return NULL;
    if (size == 0) size = 1;
    int64_t before = cost(pointer);
    void *moved = pointer == NULL || before < (int64_t)size ? warm_take(size) : NULL;
    if (moved != NULL) {
        if (pointer != NULL) memcpy(moved, pointer, block_size(pointer));
        if (pointer != NULL) warm_free(pointer, block_size(pointer));
    } else {
        moved = realloc(pointer, size);
    }
    while (moved == NULL && reserve_use(size))
        moved = realloc(pointer, size);
    if (moved != NULL) live_bytes += cost(moved) - before;
    return moved;
}

void *rk_realloc_array(void *pointer, size_t count, size_t size)
{
    size_t total;
    if (__builtin_mul_overflow(count, size, &total)) return NULL;
    return rk_realloc(pointer, total);
}

void *rk_memdup(const void *data, size_t size)
{
    void *copy = rk_malloc(size);
    if (copy != NULL && size != 0) memcpy(copy, data, size);
    return copy;
}

char *rk_strdup(const char *text)
{
    return rk_memdup(text, strlen(text) + 1);
}

void rk_free(void *pointer)
{
    if (pointer == NULL) return;
    size_t size = block_size(pointer);
    live_bytes -= (int64_t)(size + sizeof(size_t));
    warm_free(pointer, size);
}

void rk_alloc_keep_warm(size_t most)
{
    warm_most = most;
    while (warm_bytes > most)
        free_large(warm_remove(0));
}

void rk_alloc_cool(uint64_t now_ms)
{
    warm_ms = now_ms;
    if (warm_count > 0 && now_ms - warm[0].since_ms >= WARM_MS) free(warm_remove(0));
}

bool rk_alloc_turn(size_t share)
{
    share_left = surplus != NULL ? 0 : (int64_t)share;
    free_surplus(share);
    return share_left == 0;
}

int64_t rk_alloc_live(void)
{
    return live_bytes;
}

bool rk_alloc_has_reserve(void)
{
    return reserve != NULL;
}

bool rk_alloc_reserve(size_t size)
{
    free(reserve);
    reserve = size != 0 ? malloc(size) : NULL;
    reserve_size = size;
    return reserve != NULL;
}

void rk_alloc_fail(int64_t after, int is_sticky)
{
    fail_after = after < 0 ? -1 : after;
    is_fail_sticky = is_sticky != 0;
}

uint64_t rk_alloc_take_count(void)
{
    uint64_t count = alloc_count;
    alloc_count = 0;
    return count;
}
