/* alloc.h - allocation that tests can make fail.
 *
 * All of Rukun's own C code allocates through these; NULL means RK_ENOMEM. Sizes are
 * checked for overflow. Thread-safe. */
#ifndef RK_BASE_ALLOC_H
#define RK_BASE_ALLOC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

void *rk_malloc(size_t size);
void *rk_malloc_aligned(size_t alignment, size_t size); /* never takes the reserve */
void *rk_calloc(size_t count, size_t size);
void *rk_realloc(void *pointer, size_t size);
void *rk_realloc_array(void *pointer, size_t count, size_t size);
void *rk_memdup(const void *data, size_t size); /* also for size 0: a one-byte block */
char *rk_strdup(const char *text);
void rk_free(void *pointer); /* NULL is fine */

/* Bytes that this thread has taken, less those that it has freed, as the allocator counts
 * them. Below 0 for one that frees what others took: only the sum of all threads says what
 * is in use. */
int64_t rk_alloc_live(void);
/* Keeps so many bytes back for this thread: an allocation that finds no memory gives them
 * up and tries again. Nothing is written to them, so they cost address space alone. True:
 * they are there. To be kept anew after they were used; 0: none any more. */
bool rk_alloc_reserve(size_t size);
bool rk_alloc_has_reserve(void);

/* Large blocks go back to the system when they are freed, and a new one costs several times
 * what is then written to it, page by page. So this thread keeps up to `most` bytes of
 * those that it frees for its next ones; 0: none, as before the first call. */
void rk_alloc_keep_warm(size_t most);
/* For memory that one can do without. NULL also where it would take the reserve, or is too
 * large to be kept warm. */
void *rk_malloc_spare(size_t size);
/* Frees one that nobody wanted for ten seconds, if there is one. Often, on any clock. */
void rk_alloc_cool(uint64_t now_ms);
/* To give pages back takes time, too. From one call to the next, about `share` bytes of
 * large blocks are freed, and the rest later. True: some had waited; call again soon. */
bool rk_alloc_turn(size_t share);

/* For tests: the allocation number `after` from now (0 = the next) fails, and every
 * later one too if `is_sticky`. after < 0 switches failures off. This thread only. */
void rk_alloc_fail(int64_t after, int is_sticky);
/* For tests: how many allocations this thread made since the last call. */
uint64_t rk_alloc_take_count(void);
#endif
