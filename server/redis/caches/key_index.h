/* key_index.h - the keys of all caches in byte order, packed into blocks.
 *
 * The index may hold keys that no longer exist, but must never lack one that does. If it
 * outgrows its limit, it therefore gives up whole caches, starting with the largest.
 *
 * Additions and removals arrive from several sources, and only those of one source are in
 * order. A removal takes effect only if its source made every addition of the key. */
#ifndef RK_REDIS_KEY_INDEX_H
#define RK_REDIS_KEY_INDEX_H

#include "base/bytes.h"

enum {
    RK_KEY_INDEX_KEY_SIZE_MAX = 1024,
    RK_KEY_SOURCE_UNORDERED = 0, /* its removals have no effect */
};

struct rk_key_index;

struct rk_key_index *rk_key_index_new(uint64_t size_max); /* NULL: out of memory */
void rk_key_index_free(struct rk_key_index *index);       /* NULL is fine */
/* True if the key is new. Without memory, the index covers no cache from then on. */
bool rk_key_index_add(struct rk_key_index *index, struct rk_slice cache,
                      struct rk_slice key, uint16_t source);
void rk_key_index_remove(struct rk_key_index *index, struct rk_slice cache,
                         struct rk_slice key, uint16_t source);
/* False if the index has given up the cache. */
bool rk_key_index_covers(const struct rk_key_index *index, struct rk_slice cache);
bool rk_key_index_covers_all(const struct rk_key_index *index);
/* The first key that has the prefix and follows `after`, which may be empty. Empty if there
 * is none. Lent until the index changes. */
struct rk_slice rk_key_index_next(const struct rk_key_index *index, struct rk_slice cache,
                                  struct rk_slice prefix, struct rk_slice after);
/* The bytes that count toward size_max. */
uint64_t rk_key_index_size(const struct rk_key_index *index);
#endif
