/* tree.h - an intrusive ordered set with two pointers per member (a treap).
 *
 * Operations take O(log n) expected time and cannot fail. A member's key must not change
 * while it is in the tree. The shape and the order of equal keys depend on addresses, so a
 * state machine must not act on either. The functions are inline so that `key_of` is. */
#ifndef RK_STATE_TREE_H
#define RK_STATE_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct rk_tree_node {
    struct rk_tree_node *left, *right;
};

/* Zeroed, it is empty. */
struct rk_tree {
    struct rk_tree_node *root;
};

/* Ordered by a, then b, then c. */
struct rk_tree_key {
    uint64_t a, b, c;
};

typedef struct rk_tree_key (*rk_tree_key_of)(const struct rk_tree_node *node);

/* Whether the node comes before a member with this key at this address. */
static inline bool rk_tree_is_before(const struct rk_tree_node *node,
                                     struct rk_tree_key key, uintptr_t address,
                                     rk_tree_key_of key_of)
{
    const struct rk_tree_key own = key_of(node);
    if (own.a != key.a) return own.a < key.a;
    if (own.b != key.b) return own.b < key.b;
    if (own.c != key.c) return own.c < key.c;
    return (uintptr_t)node < address;
}

static inline uint64_t rk_tree_priority(const struct rk_tree_node *node)
{
    uint64_t bits = (uintptr_t)node * UINT64_C(0x9e3779b97f4a7c15);
    return (bits ^ bits >> 32) * UINT64_C(0xd6e8feb86659fd93);
}

static inline void rk_tree_insert(struct rk_tree *tree, struct rk_tree_node *node,
                                  rk_tree_key_of key_of)
{
    const struct rk_tree_key key = key_of(node);
    const uint64_t priority = rk_tree_priority(node);
    struct rk_tree_node **at = &tree->root;
    while (*at != NULL && rk_tree_priority(*at) > priority)
        at = rk_tree_is_before(*at, key, (uintptr_t)node, key_of) ? &(*at)->right
                                                                  : &(*at)->left;
    struct rk_tree_node *rest = *at, **left = &node->left, **right = &node->right;
    *at = node;
    while (rest != NULL) {
        if (rk_tree_is_before(rest, key, (uintptr_t)node, key_of)) {
            *left = rest;
            left = &rest->right;
            rest = rest->right;
        } else {
            *right = rest;
            right = &rest->left;
            rest = rest->left;
        }
    }
    *left = *right = NULL;
}

/* Adds a member whose key is above all others. *finger is NULL, or a member that has no
 * higher key among its ancestors, so that the walk can start there instead of at the root.
 * The caller clears it when that member leaves, and when it calls rk_tree_insert. */
static inline void rk_tree_append(struct rk_tree *tree, struct rk_tree_node **finger,
                                  struct rk_tree_node *node)
{
    /* About one member in 16 becomes the finger. */
    const uint64_t priority = rk_tree_priority(node), high = UINT64_MAX / 16 * 15;
    bool is_below = *finger != NULL && rk_tree_priority(*finger) > priority;
    struct rk_tree_node **at = is_below ? &(*finger)->right : &tree->root;
    while (*at != NULL && rk_tree_priority(*at) > priority)
        at = &(*at)->right;
    node->left = *at;
    node->right = NULL;
    *at = node;
    if (!is_below || priority >= high) *finger = node;
}

/* The node must be in the tree. */
static inline void rk_tree_remove(struct rk_tree *tree, struct rk_tree_node *node,
                                  rk_tree_key_of key_of)
{
    const struct rk_tree_key key = key_of(node);
    struct rk_tree_node **at = &tree->root;
    while (*at != node)
        at = rk_tree_is_before(*at, key, (uintptr_t)node, key_of) ? &(*at)->right
                                                                  : &(*at)->left;
    struct rk_tree_node *left = node->left, *right = node->right;
    while (left != NULL && right != NULL) {
        if (rk_tree_priority(left) > rk_tree_priority(right)) {
            *at = left;
            at = &left->right;
            left = left->right;
        } else {
            *at = right;
            at = &right->left;
            right = right->left;
        }
    }
    *at = left != NULL ? left : right;
}

/* The functions below return NULL if there is no such member. */

static inline struct rk_tree_node *rk_tree_first(const struct rk_tree *tree)
{
    struct rk_tree_node *node = tree->root;
    while (node != NULL && node->left != NULL)
        node = node->left;
    return node;
}

static inline struct rk_tree_node *rk_tree_bound(const struct rk_tree *tree,
                                                 struct rk_tree_key key, uintptr_t address,
                                                 rk_tree_key_of key_of)
{
    struct rk_tree_node *found = NULL;
    for (struct rk_tree_node *node = tree->root; node != NULL;) {
        bool is_before = rk_tree_is_before(node, key, address, key_of);
        if (!is_before) found = node;
        node = is_before ? node->right : node->left;
    }
    return found;
}

/* The first member whose key is not below `key`. */
static inline struct rk_tree_node *
rk_tree_seek(const struct rk_tree *tree, struct rk_tree_key key, rk_tree_key_of key_of)
{
    return rk_tree_bound(tree, key, 0, key_of);
}

static inline struct rk_tree_node *rk_tree_next(const struct rk_tree *tree,
                                                const struct rk_tree_node *node,
                                                rk_tree_key_of key_of)
{
    return rk_tree_bound(tree, key_of(node), (uintptr_t)node + 1, key_of);
}

/* The last member whose key is below `key`. */
static inline struct rk_tree_node *
rk_tree_below(const struct rk_tree *tree, struct rk_tree_key key, rk_tree_key_of key_of)
{
    struct rk_tree_node *found = NULL;
    for (struct rk_tree_node *node = tree->root; node != NULL;) {
        bool is_before = rk_tree_is_before(node, key, 0, key_of);
        if (is_before) found = node;
        node = is_before ? node->right : node->left;
    }
    return found;
}
#endif
