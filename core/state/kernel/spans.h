/* spans.h - inside core/state: an index of number ranges that may overlap.
 *
 * Spans are ordered by scope, by the power of two of their length, and by their start. A
 * search therefore looks at little more than the spans that it finds. */
#ifndef RK_STATE_SPANS_H
#define RK_STATE_SPANS_H

#include "state/kernel/tree.h"

struct rk_span {
    struct rk_tree_node node;
    uint64_t first;
    uint32_t scope;
    uint8_t level; /* last - first is below 2^level */
};

struct rk_span_search {
    const struct rk_tree *tree;
    uint32_t scope;
    uint64_t low, high; /* inclusive; high may be lowered between two calls */
};

/* Adds first to last, inclusive. Both are below 2^63. */
void rk_span_insert(struct rk_tree *tree, struct rk_span *span, uint32_t scope,
                    uint64_t first, uint64_t last);
void rk_span_remove(struct rk_tree *tree, struct rk_span *span);
/* Puts the copy `to` in the place of `from`. */
void rk_span_relink(struct rk_tree *tree, struct rk_span *to, struct rk_span *from);
/* The candidate that follows `after`, or the first one with NULL. NULL at the end. Every
 * span of the scope that overlaps the search is a candidate, and some that end before it.
 */
struct rk_span *rk_span_next(const struct rk_span_search *search,
                             const struct rk_span *after);
#endif
