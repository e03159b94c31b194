/* trim.h - gives the free pages of the heap back to the system, a few in each turn.
 *
 * glibc returns only the end of its heap by itself, and malloc_trim returns the rest in one
 * go under the heap's lock. So free blocks are allocated one by one, their pages are
 * dropped, and when none is left they are freed again. The loop's thread. */
#ifndef RK_RUKUND_TRIM_H
#define RK_RUKUND_TRIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Zeroed: not under way. */
struct rk_trim {
    struct rk_trim_block *blocks; /* owned */
    uint64_t size;                /* of them together */
    size_t block_size;            /* that is looked for; 0: none any more */
    uint64_t size_max;
    uintptr_t heap_end; /* as it was at the beginning */
    bool is_calm;
};

/* Where memory is not short, the heap's end also waits until its pages were dropped in
 * steps: glibc would return any amount in one go. */
void rk_trim_set_calm(struct rk_trim *trim, bool is_calm);
/* most: bytes that the heap can have free. */
void rk_trim_begin(struct rk_trim *trim, uint64_t most);
bool rk_trim_is_running(const struct rk_trim *trim);
/* Less than a millisecond of work. */
void rk_trim_step(struct rk_trim *trim);
/* Frees what it holds, now. */
void rk_trim_end(struct rk_trim *trim);
#endif
