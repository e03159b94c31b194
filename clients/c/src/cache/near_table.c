#include "cache/near_table.h"

#include <sched.h>
#include <string.h>

#include "base/alloc.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "util/platform.h"

enum { SPINS = 200, BUCKETS_FIRST = 64 };

/* What stands under it takes less than a system call would. */
static void lock(struct rk_near_shard *shard)
{
    uint32_t spins = 0;
    while (atomic_exchange_explicit(&shard->is_locked, true, memory_order_acquire))
        if (++spins % SPINS == 0) (void)sched_yield();
}

static void unlock(struct rk_near_shard *shard)
{
    atomic_store_explicit(&shard->is_locked, false, memory_order_release);
}

static struct rk_near_shard *shard_of(struct rk_near_table *table, uint64_t hash)
{
    return &table->shards[hash >> 60];
}

static struct rk_near_note *note_of(struct rk_near_shard *shard, uint64_t hash)
{
    return &shard->notes[(hash >> 32) % RK_NEAR_NOTES];
}

static size_t mark_of(uint64_t hash)
{
    return 1 + (hash >> 16) % (RK_NEAR_BOARD - 1);
}

size_t rk_near_table_place(struct rk_slice key)
{
    return mark_of(rk_hash(key));
}

static struct rk_near_item **place_of(const struct rk_near_shard *shard, uint64_t hash,
                                      struct rk_slice key)
{
    struct rk_near_item **place = &shard->buckets[hash & (shard->bucket_count - 1)];
    while (*place != NULL && ((*place)->hash != hash || (*place)->key_size != key.size ||
                              memcmp((*place)->bytes, key.data, key.size) != 0))
        place = &(*place)->next;
    return place;
}

enum rk_status rk_near_table_init(struct rk_near_table *table, uint64_t size_max)
{
    memset(table, 0, sizeof(*table));
    table->board = rk_process_memory_new(RK_NEAR_BOARD * sizeof(*table->board));
    if (table->board == NULL) return RK_ENOMEM;
    for (int i = 0; i < RK_NEAR_SHARDS; i++) {
        struct rk_near_shard *shard = &table->shards[i];
        rk_list_init(&shard->queue);
        shard->hand = &shard->queue;
        shard->size_max = size_max / RK_NEAR_SHARDS;
        shard->bucket_count = BUCKETS_FIRST;
        shard->buckets = rk_calloc(BUCKETS_FIRST, sizeof(struct rk_near_item *));
        if (shard->buckets != NULL) continue;
        rk_near_table_fini(table);
        return RK_ENOMEM;
    }
    return RK_OK;
}

/* Out of the table; its memory stays for as long as a caller has it. */
static void item_drop(struct rk_near_shard *shard, struct rk_near_item **place)
{
    struct rk_near_item *item = *place;
    *place = item->next;
    if (shard->hand == &item->queue) shard->hand = item->queue.prev;
    rk_list_remove(&item->queue);
    shard->count--;
    shard->size -= item->size;
    rukun_value_free(&item->value);
}

static void clear(struct rk_near_shard *shard, struct rk_slice prefix)
{
    for (uint32_t i = 0; i < shard->bucket_count; i++) {
        struct rk_near_item **place = &shard->buckets[i];
        while (*place != NULL) {
            if (rk_slice_has_prefix(rk_slice_of((*place)->bytes, (*place)->key_size),
                                    prefix))
                item_drop(shard, place);
            else
                place = &(*place)->next;
        }
    }
}

void rk_near_table_fini(struct rk_near_table *table)
{
    rk_process_memory_free(table->board, RK_NEAR_BOARD * sizeof(*table->board));
    table->board = NULL;
    for (int i = 0; i < RK_NEAR_SHARDS; i++) {
        struct rk_near_shard *shard = &table->shards[i];
        if (shard->buckets == NULL) continue;
        clear(shard, RK_SLICE_EMPTY);
        rk_free(shard->buckets);
        shard->buckets = NULL;
    }
}

static atomic_uint_fast64_t *tag_mark(struct rk_near_table *table, struct rk_slice tag)
{
    return &table->tag_marks[rk_hash(tag) % RK_NEAR_TAG_MARKS];
}

static bool has_invalid_tag(struct rk_near_table *table, const struct rk_near_item *item)
{
    struct rk_slice tags = item->value.tags;
    for (size_t at = 0; at < tags.size;) {
        struct rk_slice tag = rk_slice_of_string((const char *)tags.data + at);
        if (atomic_load(tag_mark(table, tag)) > item->tag_clock) return true;
        at += tag.size + 1;
    }
    return false;
}

bool rk_near_table_find(struct rk_near_table *table, struct rk_slice key, uint64_t now_ms,
                        struct rukun_value **out, struct rk_near_mark *mark)
{
    uint64_t hash = rk_hash(key);
    struct rk_near_shard *shard = shard_of(table, hash);
    *out = NULL;
    lock(shard);
    struct rk_near_item **place = place_of(shard, hash, key), *item = *place;
    if (item != NULL && has_invalid_tag(table, item)) {
        item_drop(shard, place);
        shard->dropped++;
        item = NULL;
    }
    bool is_hit = item != NULL && now_ms < item->value.until_ms;
    if (is_hit) {
        item->was_used = true;
        shard->hits++;
        if (item->is_found) {
            atomic_fetch_add_explicit(&item->value.references, 1, memory_order_relaxed);
            *out = &item->value;
        }
    } else if (mark != NULL) {
        shard->misses++;
        *mark = (struct rk_near_mark){hash, shard->number, atomic_load(&table->tag_clock)};
    }
    unlock(shard);
    return is_hit;
}

struct rk_near_mark rk_near_table_mark(struct rk_near_table *table, struct rk_slice key)
{
    uint64_t hash = rk_hash(key);
    struct rk_near_shard *shard = shard_of(table, hash);
    lock(shard);
    struct rk_near_mark mark = {hash, shard->number, atomic_load(&table->tag_clock)};
    unlock(shard);
    return mark;
}

/* --- keeping ------------------------------------------------------------------------- */

static void grow(struct rk_near_shard *shard)
{
    uint32_t count = shard->bucket_count * 2;
    struct rk_near_item **buckets = rk_calloc(count, sizeof(struct rk_near_item *));
    if (buckets == NULL) return; /* longer chains do as well */
    for (uint32_t i = 0; i < shard->bucket_count; i++) {
        struct rk_near_item *item = shard->buckets[i];
        while (item != NULL) {
            struct rk_near_item *next = item->next;
            struct rk_near_item **place = &buckets[item->hash & (count - 1)];
            item->next = *place;
            *place = item;
            item = next;
        }
    }
    rk_free(shard->buckets);
    shard->buckets = buckets;
    shard->bucket_count = count;
}

static void evict(struct rk_near_shard *shard)
{
    while (shard->size > shard->size_max) {
        if (shard->hand == &shard->queue) shard->hand = shard->queue.prev;
        struct rk_near_item *item = RK_CONTAINER(shard->hand, struct rk_near_item, queue);
        if (item->was_used) {
            item->was_used = false;
            shard->hand = item->queue.prev;
            continue;
        }
        struct rk_slice key = rk_slice_of(item->bytes, item->key_size);
        item_drop(shard, place_of(shard, item->hash, key));
    }
}

/* Whether what is right at `index` is so still. */
static bool is_current(struct rk_near_shard *shard, const struct rk_near_mark *mark,
                       uint64_t index)
{
    const struct rk_near_note *note = note_of(shard, mark->hash);
    if (shard->all > mark->number && !RK_MUTANT(near_gap_ignored)) return false;
    if (RK_MUTANT(near_overtaken_kept)) return true;
    if (note->number <= mark->number) return true;
    /* It was told of a change that the read has seen already: this client's own, say. */
    return note->hash == mark->hash && note->before <= mark->number && note->index <= index;
}

static struct rk_near_item *item_new(struct rk_slice key, uint64_t hash,
                                     const struct rukun_value *value)
{
    size_t data_size = value != NULL ? value->data.size : 0;
    size_t tags_size = value != NULL ? value->tags.size : 0;
    struct rk_near_item *item =
        rk_malloc(sizeof(*item) + key.size + data_size + 1 + tags_size);
    if (item == NULL) return NULL;
    memset(item, 0, sizeof(*item));
    atomic_init(&item->value.references, 1);
    rk_arena_init(&item->value.arena);
    item->hash = hash;
    item->key_size = (uint32_t)key.size;
    item->size = (uint32_t)(RK_NEAR_ITEM_BYTES + key.size + data_size + tags_size);
    item->is_found = value != NULL;
    item->value.until_ms = value != NULL ? value->until_ms : UINT64_MAX;
    memcpy(item->bytes, key.data, key.size);
    if (value == NULL) return item;
    if (data_size > 0) memcpy(item->bytes + key.size, value->data.data, data_size);
    item->bytes[key.size + data_size] = '\0';
    item->value.data = rk_slice_of(item->bytes + key.size, data_size);
    if (tags_size > 0)
        item->value.tags = rk_slice_of(
            memcpy(item->bytes + key.size + data_size + 1, value->tags.data, tags_size),
            tags_size);
    item->value.encoding = value->encoding;
    item->value.version = value->version;
    return item;
}

void rk_near_table_put(struct rk_near_table *table, struct rk_slice key,
                       const struct rk_near_mark *mark, const struct rukun_value *value,
                       uint64_t index)
{
    struct rk_near_shard *shard = shard_of(table, mark->hash);
    size_t size = key.size + (value != NULL ? value->data.size + value->tags.size : 0);
    if (size > shard->size_max / 4) return; /* one must not take the place of all others */
    struct rk_near_item *item = item_new(key, mark->hash, value);
    if (item == NULL) return;
    item->index = index;
    item->tag_clock = mark->tag_clock;
    lock(shard);
    struct rk_near_item **place = place_of(shard, mark->hash, key);
    bool is_kept =
        is_current(shard, mark, index) &&
        (*place == NULL || (*place)->index <= index || RK_MUTANT(near_goes_back));
    if (is_kept) {
        if (*place != NULL) item_drop(shard, place);
        if (shard->count >= shard->bucket_count) grow(shard);
        place = &shard->buckets[mark->hash & (shard->bucket_count - 1)];
        item->next = *place;
        *place = item;
        rk_list_push_front(&shard->queue, &item->queue);
        shard->count++;
        shard->size += item->size;
        evict(shard);
    }
    unlock(shard);
    if (!is_kept) rk_free(item);
}

/* --- changes ------------------------------------------------------------------------- */

void rk_near_table_change(struct rk_near_table *table, struct rk_slice key, uint64_t index)
{
    uint64_t hash = rk_hash(key);
    struct rk_near_shard *shard = shard_of(table, hash);
    lock(shard);
    struct rk_near_note *note = note_of(shard, hash);
    bool is_same = note->hash == hash && note->index != UINT64_MAX;
    /* Else it is told once more, or what is known from an answer is told, too. */
    bool is_news = !is_same || note->index < index;
    if (is_news)
        *note = (struct rk_near_note){.number = ++shard->number,
                                      .hash = hash,
                                      .index = index,
                                      .before = is_same ? note->before : note->number};
    struct rk_near_item **place = place_of(shard, hash, key);
    if (*place != NULL && (*place)->index < index) {
        item_drop(shard, place);
        shard->dropped++;
    }
    /* Last: who reads the new mark finds nothing from before. */
    if (is_news) atomic_fetch_add(&table->board[mark_of(hash)], 1);
    unlock(shard);
}

static void raise_marks(struct rk_near_table *table)
{
    for (int i = 1; i < RK_NEAR_BOARD; i++)
        atomic_fetch_add(&table->board[i], 1);
}

void rk_near_table_clear(struct rk_near_table *table, struct rk_slice prefix)
{
    for (int i = 0; i < RK_NEAR_SHARDS; i++) {
        struct rk_near_shard *shard = &table->shards[i];
        lock(shard);
        shard->all = ++shard->number;
        uint32_t count = shard->count;
        clear(shard, prefix);
        shard->dropped += count - shard->count;
        memset(shard->notes, 0, sizeof(shard->notes));
        unlock(shard);
    }
    raise_marks(table);
}

void rk_near_table_untag(struct rk_near_table *table, struct rk_slice tag)
{
    atomic_store(tag_mark(table, tag), atomic_fetch_add(&table->tag_clock, 1) + 1);
    raise_marks(table);
}

void rk_near_table_count(struct rk_near_table *table, struct rk_near_counts *out)
{
    *out = (struct rk_near_counts){0};
    for (int i = 0; i < RK_NEAR_SHARDS; i++) {
        struct rk_near_shard *shard = &table->shards[i];
        lock(shard);
        out->entries += shard->count;
        out->size += shard->size;
        out->hits += shard->hits;
        out->misses += shard->misses;
        out->dropped += shard->dropped;
        unlock(shard);
    }
}
