#include "redis/caches/lru.h"

#include "api/request.h"
#include "base/alloc.h"
#include "base/hash.h"
#include "redis/keys/names.h"

struct entry {
    struct rk_map_node node;
    struct rk_list link; /* in order */
    struct rk_lru_copy copy;
    uint64_t bytes;
    uint64_t tag_clock; /* before it was read */
    uint8_t *value;     /* owned */
    uint8_t name[];     /* and the tags */
};

/* A cache and a key in one: names hold no NUL. */
enum { NAME_MAX_SIZE = 2 * 512 + 1 };

static struct rk_slice join(uint8_t out[NAME_MAX_SIZE], struct rk_slice cache,
                            struct rk_slice key)
{
    if (cache.size + key.size + 1 > NAME_MAX_SIZE) return RK_SLICE_EMPTY;
    if (cache.size != 0) memcpy(out, cache.data, cache.size);
    out[cache.size] = '\0';
    if (key.size != 0) memcpy(out + cache.size + 1, key.data, key.size);
    return rk_slice_of(out, cache.size + 1 + key.size);
}

static uint32_t place_of(struct rk_slice name)
{
    return (uint32_t)(rk_hash(name) % RK_LRU_MARKS);
}

enum rk_status rk_lru_init(struct rk_lru *lru, uint64_t bytes_max)
{
    memset(lru, 0, sizeof(*lru));
    rk_map_init(&lru->copies);
    rk_list_init(&lru->order);
    lru->stats.bytes_max = bytes_max;
    lru->marks = rk_calloc(RK_LRU_MARKS, sizeof(*lru->marks));
    if (lru->marks == NULL) return RK_ENOMEM;
    lru->tag_marks = rk_calloc(RK_LRU_MARKS, sizeof(*lru->tag_marks));
    if (lru->tag_marks != NULL) return RK_OK;
    rk_lru_fini(lru);
    return RK_ENOMEM;
}

static void drop(struct rk_lru *lru, struct entry *entry)
{
    rk_map_remove(&lru->copies, &entry->node);
    rk_list_remove(&entry->link);
    lru->stats.bytes -= entry->bytes;
    lru->stats.entries--;
    rk_free(entry->value);
    rk_free(entry);
}

static void drop_all(struct rk_lru *lru)
{
    rk_list_each_safe (link, &lru->order)
        drop(lru, RK_CONTAINER(link, struct entry, link));
}

void rk_lru_fini(struct rk_lru *lru)
{
    if (lru->marks == NULL) return;
    drop_all(lru);
    rk_map_fini(&lru->copies);
    rk_free(lru->marks);
    rk_free(lru->tag_marks);
    lru->marks = NULL;
}

static void evict(struct rk_lru *lru)
{
    while (lru->stats.bytes > lru->stats.bytes_max) {
        struct entry *oldest = RK_CONTAINER(lru->order.next, struct entry, link);
        lru->stats.evicted++;
        drop(lru, oldest);
    }
}

void rk_lru_resize(struct rk_lru *lru, uint64_t bytes_max)
{
    lru->stats.bytes_max = bytes_max;
    evict(lru);
}

static struct entry *find(const struct rk_lru *lru, struct rk_slice name)
{
    struct rk_map_node *node = rk_map_find(&lru->copies, name);
    return node != NULL ? RK_CONTAINER(node, struct entry, node) : NULL;
}

static uint64_t *tag_mark(const struct rk_lru *lru, struct rk_slice cache,
                          struct rk_slice tag)
{
    return &lru->tag_marks[rk_hash_seeded(tag, rk_hash(cache)) % RK_LRU_MARKS];
}

static bool has_invalid_tag(const struct rk_lru *lru, struct rk_slice cache,
                            const struct entry *entry)
{
    struct rk_slice tags[RK_TAGS_MAX];
    if (entry->copy.tags.size == 0 || entry->tag_clock == lru->tag_clock) return false;
    for (uint32_t i = rk_redis_tags_split(tags, RK_TAGS_MAX, entry->copy.tags); i-- > 0;)
        if (*tag_mark(lru, cache, tags[i]) > entry->tag_clock) return true;
    return false;
}

const struct rk_lru_copy *rk_lru_find(struct rk_lru *lru, struct rk_slice cache,
                                      struct rk_slice key, uint64_t after_us,
                                      uint64_t now_ms)
{
    uint8_t text[NAME_MAX_SIZE];
    struct entry *entry = find(lru, join(text, cache, key));
    if (entry != NULL && now_ms >= entry->copy.expires_ms) {
        lru->stats.expired++;
        drop(lru, entry);
        entry = NULL;
    } else if (entry != NULL && has_invalid_tag(lru, cache, entry)) {
        lru->stats.invalidated++;
        drop(lru, entry);
        entry = NULL;
    }
    if (entry == NULL || entry->copy.read_us <= after_us) {
        lru->stats.misses++;
        return NULL;
    }
    lru->stats.hits++;
    rk_list_remove(&entry->link);
    rk_list_push_back(&lru->order, &entry->link);
    return &entry->copy;
}

struct rk_lru_ticket rk_lru_ticket(const struct rk_lru *lru, struct rk_slice cache,
                                   struct rk_slice key)
{
    uint8_t text[NAME_MAX_SIZE];
    uint32_t place = place_of(join(text, cache, key));
    return (struct rk_lru_ticket){lru->epoch, lru->tag_clock, place, lru->marks[place]};
}

static struct entry *entry_new(struct rk_slice name, const struct rk_lru_copy *copy)
{
    struct entry *entry = rk_calloc(1, sizeof(*entry) + name.size + copy->tags.size);
    if (entry == NULL) return NULL;
    entry->value = rk_memdup(copy->value.data, copy->value.size);
    if (entry->value == NULL) {
        rk_free(entry);
        return NULL;
    }
    memcpy(entry->name, name.data, name.size);
    entry->node.key = rk_slice_of(entry->name, name.size);
    entry->copy = *copy;
    if (copy->tags.size != 0)
        entry->copy.tags.data =
            memcpy(entry->name + name.size, copy->tags.data, copy->tags.size);
    entry->copy.value = rk_slice_of(entry->value, copy->value.size);
    return entry;
}

void rk_lru_keep(struct rk_lru *lru, struct rk_lru_ticket ticket, struct rk_slice cache,
                 struct rk_slice key, const struct rk_lru_copy *copy)
{
    uint8_t text[NAME_MAX_SIZE];
    struct rk_slice name = join(text, cache, key);
    uint64_t bytes = RK_LRU_ENTRY_BYTES + name.size + copy->value.size + copy->tags.size;
    if (ticket.epoch != lru->epoch || lru->marks[ticket.place] != ticket.mark) return;
    if (name.size == 0 || bytes > lru->stats.bytes_max / RK_LRU_ITEM_DIVISOR) return;
    struct entry *old = find(lru, name);
    if (old != NULL && old->copy.read_us >= copy->read_us) return;
    if (old != NULL) drop(lru, old);

    struct entry *entry = entry_new(name, copy);
    if (entry == NULL) return;
    if (rk_map_insert(&lru->copies, &entry->node) != RK_OK) {
        rk_free(entry->value);
        rk_free(entry);
        return;
    }
    entry->bytes = bytes;
    entry->tag_clock = ticket.tag_clock;
    rk_list_push_back(&lru->order, &entry->link);
    lru->stats.bytes += bytes;
    lru->stats.entries++;
    evict(lru);
}

void rk_lru_invalidate(struct rk_lru *lru, struct rk_slice cache, struct rk_slice key,
                       uint64_t version)
{
    uint8_t text[NAME_MAX_SIZE];
    struct rk_slice name = join(text, cache, key);
    lru->marks[place_of(name)]++;
    struct entry *entry = find(lru, name);
    if (entry == NULL || entry->copy.version > version) return;
    lru->stats.invalidated++;
    drop(lru, entry);
}

void rk_lru_invalidate_tag(struct rk_lru *lru, struct rk_slice cache, struct rk_slice tag)
{
    *tag_mark(lru, cache, tag) = ++lru->tag_clock;
}

void rk_lru_clear(struct rk_lru *lru, struct rk_slice cache, struct rk_slice prefix)
{
    uint8_t text[NAME_MAX_SIZE];
    struct rk_slice start = join(text, cache, prefix);
    lru->epoch++;
    rk_list_each_safe (link, &lru->order) {
        struct entry *entry = RK_CONTAINER(link, struct entry, link);
        if (!rk_slice_has_prefix(entry->node.key, start)) continue;
        lru->stats.invalidated++;
        drop(lru, entry);
    }
}

void rk_lru_empty(struct rk_lru *lru)
{
    lru->epoch++;
    if (lru->stats.entries != 0) lru->stats.emptied++;
    drop_all(lru);
}
