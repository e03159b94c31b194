/* prefault.h - the page faults of a large copy, taken beforehand and in steps.
 *
 * A new megabyte costs up to 3 ms, a copy into a used one a twentieth of that. So blocks
 * are allocated, touched piece by piece and freed: the allocator gives them to the copy
 * that follows. Where it does not, or has no memory, only time is lost. */
#ifndef RK_BASE_PREFAULT_H
#define RK_BASE_PREFAULT_H

#include "base/bytes.h"

enum { RK_PREFAULT_LEAST = 256 << 10 }; /* bytes of a copy that is worth it */

struct rk_prefault_need {
    size_t size;
    size_t count;          /* blocks of that size, */
    bool has_parts;        /* as much again for many small ones, */
    struct rk_buf *behind; /* and at the end of this one; or NULL */
};

/* Zeroed: not begun. */
struct rk_prefault {
    struct rk_prefault_block *blocks; /* owned; the newest first */
    size_t block_count;
    size_t touched;              /* bytes of the newest */
    const struct rk_buf *behind; /* as last needed */
    size_t behind_touched;
    uint64_t since_us; /* for who takes the steps */
};

/* Touches one more piece. False: all is touched, or memory is short. */
bool rk_prefault_step(struct rk_prefault *prefault, struct rk_prefault_need need);
/* Frees the blocks, on the thread that is about to copy. It is as zeroed then. */
void rk_prefault_end(struct rk_prefault *prefault);
#endif
