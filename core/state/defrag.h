/* defrag.h - moves a machine's objects to other addresses, so that sparse pages become
 * free.
 *
 * This is local to a node. It changes no record, response or byte count. */
#ifndef RK_STATE_DEFRAG_H
#define RK_STATE_DEFRAG_H

#include <stdbool.h>
#include <stdint.h>

struct rk_machine;

/* The allocator's part. Blocks are those of base/alloc.h. */
struct rk_relocator {
    /* Returns a copy of the whole block in a better place, or NULL if it should stay. */
    void *(*copy)(void *block);
    /* Frees a block that was copied. */
    void (*release)(void *block);
};

/* Continues a pass over all objects with about `steps` allocations, or begins one. Like an
 * apply, it invalidates what the machine has lent. Returns false at the end of the pass,
 * and while an entry is suspended. */
bool rk_machine_defragment(struct rk_machine *machine, const struct rk_relocator *relocator,
                           uint32_t steps);
#endif
