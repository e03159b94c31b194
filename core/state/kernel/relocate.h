/* relocate.h - helpers for the `relocate` hook of an object class.
 *
 * A hook asks for a copy, and then redirects every pointer to or into the original. The
 * original stays readable meanwhile. */
#ifndef RK_STATE_RELOCATE_H
#define RK_STATE_RELOCATE_H

#include "state/defrag.h"
#include "state/kernel/object.h"
#include "state/kernel/tree.h"

/* An object that more others point to stays. Its pages are small compared with theirs. */
enum { RK_RELOCATE_REFERRERS_MAX = 256 };

struct rk_relocation {
    struct rk_machine *machine;
    const struct rk_relocator *relocator;
    void *original; /* of the last copy */
    uint32_t steps;
};

/* These return the copy, or NULL if the block stays or is NULL. Each of the rk_relocate
 * functions frees the original of the previous one. */
void *rk_relocate(struct rk_relocation *move, void *block);
/* Also redirects the kernel's pointers. */
void *rk_relocate_object(struct rk_relocation *move, struct rk_object *object);

/* For memory with a single pointer to it. These return the pointer's new value. */
void *rk_relocate_bytes(struct rk_relocation *move, void *block);
void *rk_relocate_blob(struct rk_relocation *move, void *blob); /* a shared one stays */

/* Where a pointer into `from` points in its copy `to`. */
static inline void *rk_rebase(void *to, const void *from, const void *pointer)
{
    return pointer != NULL
               ? (uint8_t *)to + ((const uint8_t *)pointer - (const uint8_t *)from)
               : NULL;
}

/* These put a member of the copy in the place of the original's, if that has one. Keys and
 * names must be in the same block. */
void rk_relink_list(struct rk_list *to, const struct rk_list *from); /* a link or a head */
void rk_relink_map(struct rk_map *map, struct rk_map_node *to,
                   const struct rk_map_node *from);
void rk_relink_names(struct rk_names *names, struct rk_name_node *to,
                     struct rk_name_node *from);
void rk_relink_heap(struct rk_heap *heap, struct rk_heap_node *to,
                    const struct rk_heap_node *from);
/* `from` must be in the tree, whose shape depends on addresses. */
void rk_relink_tree(struct rk_tree *tree, struct rk_tree_node *to,
                    struct rk_tree_node *from, rk_tree_key_of key_of);
#endif
