/* The keys of a large cache in byte order, so that an invalidation by prefix visits only
 * the entries that it removes.
 *
 * Most caches never need it, so its nodes are separate from the entries. The cache's first
 * such invalidation walks all entries in steps anyway, and adds them: see caches_sweep.c.
 * Only cache->indexing is replicated. A restore adds all entries at once, so the members
 * may differ between nodes until the index is complete. */
#include "base/alloc.h"
#include "base/assert.h"
#include "state/caches/caches.h"
#include "state/kernel/relocate.h"

enum rk_status rk_cache_index_add(struct rk_entry *entry)
{
    struct rk_cache *cache = entry->cache;
    if (cache->indexing == RK_INDEXING_NONE || entry->is_indexed) return RK_OK;
    struct rk_name_node *node = rk_calloc(1, sizeof(*node));
    if (node == NULL) return RK_ENOMEM;
    node->name = rk_entry_key(entry);
    rk_names_insert(&cache->index, node);
    cache->indexed_count++;
    entry->is_indexed = true;
    return RK_OK;
}

static struct rk_name_node *node_of(const struct rk_entry *entry)
{
    struct rk_name_node *node = rk_names_find(&entry->cache->index, rk_entry_key(entry));
    RK_ASSERT(node != NULL);
    return node;
}

void rk_cache_index_remove(struct rk_entry *entry)
{
    if (!entry->is_indexed) return;
    struct rk_name_node *node = node_of(entry);
    rk_names_remove(&entry->cache->index, node);
    rk_free(node);
    entry->cache->indexed_count--;
    entry->is_indexed = false;
}

struct rk_entry *rk_cache_index_next(const struct rk_cache *cache, struct rk_slice prefix,
                                     struct rk_slice after)
{
    RK_ASSERT(cache->indexing == RK_INDEXING_COMPLETE);
    RK_ASSERT(cache->indexed_count == cache->entries.count);
    const struct rk_name_node *node = rk_names_next(&cache->index, prefix, after);
    return node != NULL ? rk_entry_find(cache, node->name) : NULL;
}

void rk_cache_index_relocate(struct rk_relocation *move, struct rk_entry *entry)
{
    if (!entry->is_indexed || rk_entry_is_purged(entry)) return;
    struct rk_name_node *from = node_of(entry);
    from->name = rk_entry_key(entry);
    struct rk_name_node *to = rk_relocate(move, from);
    if (to == NULL) return;
    rk_names_remove(&entry->cache->index, from);
    rk_names_insert(&entry->cache->index, to);
}

void rk_cache_index_discard(struct rk_cache *cache)
{
    struct rk_name_node **end = &cache->index.root;
    while (*end != NULL)
        end = &(*end)->right;
    *end = cache->discarded;
    cache->discarded = cache->index.root;
    cache->index.root = NULL;
    cache->indexed_count = 0;
    cache->indexing = RK_INDEXING_NONE;
}

/* Rotations turn the tree into a list. They read no key, because the entries may be gone.
 */
void rk_cache_index_release(struct rk_cache *cache, uint64_t count)
{
    while (count > 0 && cache->discarded != NULL) {
        struct rk_name_node *node = cache->discarded;
        if (node->left != NULL) {
            cache->discarded = node->left;
            node->left = cache->discarded->right;
            cache->discarded->right = node;
        } else {
            cache->discarded = node->right;
            rk_free(node);
            count--;
        }
    }
}
