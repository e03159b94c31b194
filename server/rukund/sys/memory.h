/* memory.h - how near this process is to the end of its memory.
 *
 * Counted is what the kernel says that it holds, against each limit in its own measure:
 * resident memory against --memory-bytes or a share of what control group and machine give,
 * address space and data against the process's limits. See rk_memory_used for the part
 * of it that counts as available. */
#ifndef RK_RUKUND_MEMORY_H
#define RK_RUKUND_MEMORY_H

#include "host/host.h"

enum rk_memory_kind {
    RK_MEMORY_RESIDENT,
    RK_MEMORY_SPACE,
    RK_MEMORY_DATA,
    RK_MEMORY_KINDS
};

struct rk_memory {
    uint64_t configured;              /* --memory-bytes */
    uint64_t limits[RK_MEMORY_KINDS]; /* UINT64_MAX: none */
    uint64_t limit;                   /* the lowest of them */
    uint64_t bases[RK_MEMORY_KINDS];  /* program, libraries, stacks */
    uint64_t used, bound;             /* of the one that is nearest to its end */
    enum rk_host_level level;
    int statm; /* -1: the kernel does not say */
    uint64_t looked_us;
    uint64_t short_until_us; /* an allocation needed what was kept back */
    size_t reserve_size;
};

/* Settings of the allocator: before any thread begins. */
void rk_memory_prepare(void);
/* Before any data are loaded. configured: --memory-bytes. */
void rk_memory_open(struct rk_memory *memory, uint64_t configured);
void rk_memory_close(struct rk_memory *memory);
/* Takes a result of rk_memory_group_limit. True: `limit` has changed. */
bool rk_memory_set_group_limit(struct rk_memory *memory, uint64_t group_limit);
/* Looks, if the last time was some milliseconds ago. live: bytes in use by all threads, see
 * rk_alloc_live. True: the level is another one now. The loop's thread. */
bool rk_memory_look(struct rk_memory *memory, uint64_t now_us, int64_t live);
/* The use that counts against a limit. `held` is what the kernel reports, and `needed` the
 * part of it that is allocated. Resident memory at or above the limit counts in full. */
uint64_t rk_memory_used(enum rk_memory_kind kind, uint64_t held, uint64_t needed,
                        uint64_t limit);
/* Whether the node has memory for one more connection, or one more waiting request. `total`
 * estimates the memory of all of that kind, and `unmeasured` the part that they have yet to
 * allocate. A few are always admitted, so that clients can delete data on a full node. */
bool rk_memory_admits(const struct rk_memory *memory, uint64_t total, uint64_t unmeasured);
#endif
