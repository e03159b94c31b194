/* near_table.h - the copies that a near cache has, in bounded memory.
 *
 * Each copy knows up to which index of its group's history it is right. What the nodes tell
 * of a key, and what this process does to it, comes as an index, too; a copy from before it
 * goes, and one that is still on its way is not kept. Any thread; hits take one short lock
 * of a part of the keys. */
#ifndef RUKUN_NEAR_TABLE_H
#define RUKUN_NEAR_TABLE_H

#include "cache/value.h"

#include <stdatomic.h>

enum {
    RK_NEAR_SHARDS = 16,
    RK_NEAR_NOTES = 256,
    RK_NEAR_TAG_MARKS = 4096,
    RK_NEAR_ITEM_BYTES = 160,
    RK_NEAR_BOARD = 4097
};

/* A copy, or the knowledge that there is none. Unchanged once it is in the table. */
struct rk_near_item {
    struct rukun_value value; /* lent to callers, who free it like any other */
    struct rk_near_item *next;
    struct rk_list queue;
    uint64_t hash;
    uint64_t index;     /* right up to there, at least */
    uint64_t tag_clock; /* when its read began */
    uint32_t key_size, size;
    bool is_found;
    bool was_used;   /* since the hand passed: SIEVE (Zhang and others, NSDI 2024) */
    uint8_t bytes[]; /* key, value, tags */
};

/* The last change of a key with that hash. */
struct rk_near_note {
    uint64_t number, hash;
    uint64_t index;  /* UINT64_MAX: not known */
    uint64_t before; /* number of what stood in its place, of another key */
};

struct rk_near_shard {
    atomic_bool is_locked;
    uint64_t number; /* of the last note */
    uint64_t all;    /* of the last one that was about all keys */
    struct rk_near_item **buckets;
    uint32_t bucket_count, count;
    uint64_t size, size_max;
    struct rk_list queue, *hand;
    uint64_t hits, misses, dropped;
    struct rk_near_note notes[RK_NEAR_NOTES]; /* and so no two locks in one cache line */
};

struct rk_near_table {
    /* See rukun_near_board: until when hits are served, then a mark for each key's place.
     * It is zero in the child of a fork, so the child serves no hits. */
    atomic_uint_fast64_t *board;
    atomic_uint_fast64_t tag_clock; /* counts the invalidations of tags */
    atomic_uint_fast64_t tag_marks[RK_NEAR_TAG_MARKS]; /* that at the last one, by hash */
    struct rk_near_shard shards[RK_NEAR_SHARDS];
};

/* A read that is about to begin. */
struct rk_near_mark {
    uint64_t hash, number, tag_clock;
};

struct rk_near_counts {
    uint64_t entries, size, hits, misses, dropped;
};

/* RK_ENOMEM. */
enum rk_status rk_near_table_init(struct rk_near_table *table, uint64_t size_max);
void rk_near_table_fini(struct rk_near_table *table);

/* False: nothing is known, and *mark says where a read begins; NULL: none does. True with
 * *out NULL: there is no such key; else it is the caller's to free. */
bool rk_near_table_find(struct rk_near_table *table, struct rk_slice key, uint64_t now_ms,
                        struct rukun_value **out, struct rk_near_mark *mark);
struct rk_near_mark rk_near_table_mark(struct rk_near_table *table, struct rk_slice key);
/* What a read found that began at mark, right at `index`. value NULL: there is none. Left
 * out if the key was changed since, if a newer copy is there, or without memory. */
void rk_near_table_put(struct rk_near_table *table, struct rk_slice key,
                       const struct rk_near_mark *mark, const struct rukun_value *value,
                       uint64_t index);
/* The key was changed at index; UINT64_MAX: it may have been, and nobody knows when. Reads
 * that begin after this must be right at that index. */
void rk_near_table_change(struct rk_near_table *table, struct rk_slice key, uint64_t index);
/* The place of a key's mark, which rises after each change. */
size_t rk_near_table_place(struct rk_slice key);
/* Drops the copies whose keys begin with the prefix. No read in flight is kept, and all
 * marks rise, because the layers above may have copies that the table has not. */
void rk_near_table_clear(struct rk_near_table *table, struct rk_slice prefix);
/* No copy with this tag is found any more, nor one from a read in flight. All marks rise.
 * The callers exclude each other. */
void rk_near_table_untag(struct rk_near_table *table, struct rk_slice tag);
void rk_near_table_count(struct rk_near_table *table, struct rk_near_counts *out);

/* --- Near caches
 *
 * `clients/c/src/cache/near_table.c` stores each copy with the log index at which the
 * node read it. Invalidations and the client's own writes also have an index, and they
 * evict older copies. The result of a concurrent read is kept only if it reflects that
 * index. Reads carry the stream's position, so a lagging node cannot bring back an
 * invalidated value.
 *
 * A lock grant stops all hits until a confirmation arrives that was requested after it
 * (`barrier.c`). The next `cache.get` in each group carries no read position, so it
 * returns one that covers the grant. */

#endif
