#include "redis/caches/key_index.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/containers/list.h"
#include "base/containers/map.h"

enum {
    BLOCK_SIZE_MAX = 4096,
    CACHE_OVERHEAD_SIZE = 160, /* its structure, map slot, block list and first block */
    EXCLUSIONS_MAX = 16,       /* each one walks all caches */
};

/* Precedes each key in a block, without alignment. */
struct header {
    uint16_t key_size, source;
};

_Static_assert(BLOCK_SIZE_MAX >= 3 * (sizeof(struct header) + RK_KEY_INDEX_KEY_SIZE_MAX),
               "each half of a split block holds a key");

/* Never empty. */
struct block {
    uint8_t *data;
    uint32_t size;
};

struct cache {
    struct rk_map_node node;
    struct block *blocks;
    uint32_t block_count;
    uint64_t size; /* of the blocks */
    bool is_excluded;
    uint8_t name[];
};

struct rk_key_index {
    struct rk_map caches;
    uint64_t size, size_max;
    uint32_t exclusion_count;
    bool is_abandoned; /* it covers no cache */
};

/* Where a key is, or belongs. The offset can be the end of the block. */
struct place {
    uint32_t block, offset;
    bool is_found;
};

static struct header header_at(const struct block *block, uint32_t offset)
{
    struct header header;
    memcpy(&header, block->data + offset, sizeof(header));
    return header;
}

static struct rk_slice key_at(const struct block *block, uint32_t offset)
{
    return rk_slice_of(block->data + offset + sizeof(struct header),
                       header_at(block, offset).key_size);
}

static uint32_t record_size(struct rk_slice key)
{
    return (uint32_t)(sizeof(struct header) + key.size);
}

static struct place place_of(const struct cache *cache, struct rk_slice key)
{
    struct place place = {0};
    if (cache->block_count == 0) return place;
    for (uint32_t end = cache->block_count; end - place.block > 1;) {
        uint32_t middle = place.block + (end - place.block) / 2;
        if (rk_slice_compare(key_at(&cache->blocks[middle], 0), key) <= 0)
            place.block = middle;
        else
            end = middle;
    }
    for (const struct block *block = &cache->blocks[place.block];
         place.offset < block->size;) {
        struct rk_slice stored = key_at(block, place.offset);
        int order = rk_slice_compare(stored, key);
        place.is_found = order == 0;
        if (order >= 0) break;
        place.offset += record_size(stored);
    }
    return place;
}

/* --- caches --------------------------------------------------------------------------- */

static struct cache *cache_find(const struct rk_key_index *index, struct rk_slice name)
{
    struct rk_map_node *node = rk_map_find(&index->caches, name);
    return node != NULL ? RK_CONTAINER(node, struct cache, node) : NULL;
}

static struct cache *cache_new(struct rk_key_index *index, struct rk_slice name)
{
    struct cache *cache = rk_calloc(1, sizeof(*cache) + name.size);
    if (cache == NULL) return NULL;
    if (name.size != 0) memcpy(cache->name, name.data, name.size);
    cache->node.key = rk_slice_of(cache->name, name.size);
    if (rk_map_insert(&index->caches, &cache->node) != RK_OK) {
        rk_free(cache);
        return NULL;
    }
    index->size += CACHE_OVERHEAD_SIZE + name.size;
    return cache;
}

static void cache_clear(struct rk_key_index *index, struct cache *cache)
{
    for (uint32_t i = 0; i < cache->block_count; i++)
        rk_free(cache->blocks[i].data);
    rk_free(cache->blocks);
    index->size -= cache->size;
    cache->blocks = NULL;
    cache->block_count = 0;
    cache->size = 0;
}

/* The caller removes it from the map. */
static void cache_free(struct rk_key_index *index, struct cache *cache)
{
    cache_clear(index, cache);
    index->size -= CACHE_OVERHEAD_SIZE + cache->node.key.size;
    rk_free(cache);
}

static void abandon(struct rk_key_index *index)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &index->caches, &cursor)
        cache_free(index, RK_CONTAINER(node, struct cache, node));
    rk_map_fini(&index->caches);
    rk_map_init(&index->caches);
    RK_ASSERT(index->size == 0);
    index->is_abandoned = true;
}

static void exclude_largest(struct rk_key_index *index)
{
    struct cache *largest = NULL;
    struct rk_map_cursor cursor;
    rk_map_each (node, &index->caches, &cursor) {
        struct cache *cache = RK_CONTAINER(node, struct cache, node);
        if (largest == NULL || cache->size > largest->size) largest = cache;
    }
    RK_ASSERT(largest != NULL);
    cache_clear(index, largest);
    largest->is_excluded = true;
    if (++index->exclusion_count > EXCLUSIONS_MAX) abandon(index);
}

/* --- blocks --------------------------------------------------------------------------- */

/* Inserts a block with a copy of the records. False: out of memory. */
static bool block_insert(struct cache *cache, uint32_t at, struct rk_slice records)
{
    struct block *blocks =
        rk_realloc(cache->blocks, (cache->block_count + 1) * sizeof(*blocks));
    if (blocks == NULL) return false;
    cache->blocks = blocks;
    uint8_t *data = rk_malloc(records.size);
    if (data == NULL) return false;
    memcpy(data, records.data, records.size);
    memmove(blocks + at + 1, blocks + at, (cache->block_count++ - at) * sizeof(*blocks));
    blocks[at] = (struct block){data, (uint32_t)records.size};
    return true;
}

static void block_shrink(struct block *block, uint32_t size)
{
    RK_ASSERT(size != 0 && size < block->size);
    uint8_t *data = rk_realloc(block->data, size);
    if (data != NULL) block->data = data;
    block->size = size;
}

static bool block_split(struct cache *cache, uint32_t at)
{
    const struct block block = cache->blocks[at];
    uint32_t half = 0;
    while (half < block.size / 2)
        half += record_size(key_at(&block, half));
    if (!block_insert(cache, at + 1, rk_slice_of(block.data + half, block.size - half)))
        return false;
    block_shrink(&cache->blocks[at], half);
    return true;
}

/* False: out of memory. */
static bool record_insert(struct cache *cache, struct place place, struct rk_slice record)
{
    if (cache->block_count == 0) return block_insert(cache, 0, record);
    struct block *block = &cache->blocks[place.block];
    uint8_t *data = rk_realloc(block->data, block->size + record.size);
    if (data == NULL) return false;
    memmove(data + place.offset + record.size, data + place.offset,
            block->size - place.offset);
    memcpy(data + place.offset, record.data, record.size);
    *block = (struct block){data, block->size + (uint32_t)record.size};
    return block->size <= BLOCK_SIZE_MAX || block_split(cache, place.block);
}

static void record_remove(struct cache *cache, struct place place, uint32_t size)
{
    struct block *block = &cache->blocks[place.block];
    if (block->size == size) {
        rk_free(block->data);
        memmove(block, block + 1, (--cache->block_count - place.block) * sizeof(*block));
        return;
    }
    memmove(block->data + place.offset, block->data + place.offset + size,
            block->size - place.offset - size);
    block_shrink(block, block->size - size);
}

/* --- the index ------------------------------------------------------------------------ */

struct rk_key_index *rk_key_index_new(uint64_t size_max)
{
    struct rk_key_index *index = rk_calloc(1, sizeof(*index));
    if (index == NULL) return NULL;
    rk_map_init(&index->caches);
    index->size_max = size_max;
    return index;
}

void rk_key_index_free(struct rk_key_index *index)
{
    if (index == NULL) return;
    abandon(index);
    rk_map_fini(&index->caches);
    rk_free(index);
}

/* False: out of memory. */
static bool key_insert(struct rk_key_index *index, struct cache *cache, struct place place,
                       struct rk_slice key, uint16_t source)
{
    const struct header header = {(uint16_t)key.size, source};
    uint8_t record[sizeof(header) + RK_KEY_INDEX_KEY_SIZE_MAX];
    memcpy(record, &header, sizeof(header));
    memcpy(record + sizeof(header), key.data, key.size);
    cache->size += record_size(key);
    index->size += record_size(key);
    return record_insert(cache, place, rk_slice_of(record, record_size(key)));
}

bool rk_key_index_add(struct rk_key_index *index, struct rk_slice name, struct rk_slice key,
                      uint16_t source)
{
    RK_ASSERT(key.size != 0 && key.size <= RK_KEY_INDEX_KEY_SIZE_MAX);
    if (index->is_abandoned) return false;
    struct cache *cache = cache_find(index, name);
    if (cache == NULL) cache = cache_new(index, name);
    if (cache == NULL) abandon(index);
    if (cache == NULL || cache->is_excluded) return false;
    const struct place place = place_of(cache, key);
    if (place.is_found) {
        const struct block *block = &cache->blocks[place.block];
        const struct header mixed = {(uint16_t)key.size, RK_KEY_SOURCE_UNORDERED};
        if (header_at(block, place.offset).source != source)
            memcpy(block->data + place.offset, &mixed, sizeof(mixed));
        return false;
    }
    if (!key_insert(index, cache, place, key, source)) abandon(index);
    while (index->size > index->size_max)
        exclude_largest(index);
    return true;
}

void rk_key_index_remove(struct rk_key_index *index, struct rk_slice name,
                         struct rk_slice key, uint16_t source)
{
    struct cache *cache = cache_find(index, name);
    if (cache == NULL || source == RK_KEY_SOURCE_UNORDERED) return;
    const struct place place = place_of(cache, key);
    if (!place.is_found ||
        header_at(&cache->blocks[place.block], place.offset).source != source)
        return;
    cache->size -= record_size(key);
    index->size -= record_size(key);
    record_remove(cache, place, record_size(key));
    if (cache->block_count != 0) return;
    rk_map_remove(&index->caches, &cache->node);
    cache_free(index, cache);
}

bool rk_key_index_covers(const struct rk_key_index *index, struct rk_slice name)
{
    const struct cache *cache = cache_find(index, name);
    return !index->is_abandoned && (cache == NULL || !cache->is_excluded);
}

bool rk_key_index_covers_all(const struct rk_key_index *index)
{
    return !index->is_abandoned && index->exclusion_count == 0;
}

struct rk_slice rk_key_index_next(const struct rk_key_index *index, struct rk_slice name,
                                  struct rk_slice prefix, struct rk_slice after)
{
    const struct cache *cache = cache_find(index, name);
    RK_ASSERT(after.size == 0 || rk_slice_has_prefix(after, prefix));
    if (cache == NULL || cache->block_count == 0) return RK_SLICE_EMPTY;
    struct place place = place_of(cache, after.size != 0 ? after : prefix);
    if (place.is_found && after.size != 0) place.offset += record_size(after);
    if (place.offset == cache->blocks[place.block].size)
        place = (struct place){.block = place.block + 1};
    if (place.block == cache->block_count) return RK_SLICE_EMPTY;
    struct rk_slice key = key_at(&cache->blocks[place.block], place.offset);
    return rk_slice_has_prefix(key, prefix) ? key : RK_SLICE_EMPTY;
}

uint64_t rk_key_index_size(const struct rk_key_index *index)
{
    return index->size;
}
