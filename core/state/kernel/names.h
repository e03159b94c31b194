/* names.h - an index of names in byte order, for lists with prefix, limit and after.
 *
 * A treap whose ranks are hashes of the names: insertion, removal and search take
 * O(log n) steps whatever the order of arrival, and nothing needs memory of its own. */
#ifndef RK_STATE_NAMES_H
#define RK_STATE_NAMES_H

#include "base/bytes.h"

/* Embedded in the object. The name is borrowed from it while it is in the index. */
struct rk_name_node {
    struct rk_name_node *left;
    struct rk_name_node *right;
    struct rk_slice name;
    uint64_t rank;
};

struct rk_names {
    struct rk_name_node *root;
};

/* node->name is set by the caller and is not in the index yet. */
void rk_names_insert(struct rk_names *names, struct rk_name_node *node);
void rk_names_remove(struct rk_names *names, struct rk_name_node *node); /* must be in it */
struct rk_name_node *rk_names_first(const struct rk_names *names);       /* or NULL */
struct rk_name_node *rk_names_find(const struct rk_names *names,
                                   struct rk_slice name); /* or NULL */
/* The first of a page: >= prefix and, if after is not empty, > after. NULL if there is
 * none, or the next one does not begin with prefix. Pass the last name as `after` for the
 * one that follows it. */
struct rk_name_node *rk_names_next(const struct rk_names *names, struct rk_slice prefix,
                                   struct rk_slice after);

/* Goes through the names in order without a search for each. The index may not change
 * meanwhile. */
enum { RK_NAMES_PATH = 64 };
struct rk_names_walk {
    const struct rk_names *names;
    struct rk_slice prefix;                   /* borrowed */
    struct rk_name_node *path[RK_NAMES_PATH]; /* what comes later, the next one on top */
    uint32_t depth;
    bool is_cut; /* more comes later than path could hold */
    struct rk_name_node *last;
};
/* As rk_names_next: the first one >= prefix and > after, then what follows it. */
void rk_names_walk_begin(struct rk_names_walk *walk, const struct rk_names *names,
                         struct rk_slice prefix, struct rk_slice after);
struct rk_name_node *rk_names_walk_next(struct rk_names_walk *walk); /* NULL at the end */
#endif
