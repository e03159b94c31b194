/* memory_store.h - a segment store for tests, which keeps every segment in memory.
 *
 * It uses the C library's allocator, so rk_alloc_live and rk_alloc_fail do not see it. It
 * lends a copy of each page and destroys that copy in the next callback. Several machines
 * that follow one log may share a store. */
#ifndef RK_TESTS_MEMORY_STORE_H
#define RK_TESTS_MEMORY_STORE_H

#include "base/random.h"
#include "state/backlog.h"

struct stored_segment {
    struct rk_segment_id id;
    uint8_t *image;
    bool is_removed; /* the image stays, for machines restored from older snapshots */
};

enum { MEMORY_STORE_LOADED_MAX = 2 * RK_QUERY_PAGES_MAX };

/* All zero is an empty store that withholds nothing. */
struct memory_store {
    struct stored_segment *segments;
    size_t segment_count;
    /* The chance that a page which is not loaded is withheld. That loads it. */
    uint32_t withhold_percent;
    struct rk_random random;
    struct rk_page_id loaded[MEMORY_STORE_LOADED_MAX];
    uint32_t loaded_count;
    uint64_t read_count, miss_count, prefetch_count;
    uint64_t removed_read_count; /* reads and prefetches of removed segments */
    uint8_t *lent;
    size_t lent_size;
};

void memory_store_fini(struct memory_store *store);
void memory_store_attach(struct memory_store *store, struct rk_machine *machine);
/* Unloads all pages but the `keep` that were loaded last. */
void memory_store_evict(struct memory_store *store, uint32_t keep);
/* NULL if the store never had the segment. */
struct stored_segment *memory_store_find(const struct memory_store *store,
                                         const struct rk_segment_id *id);
#endif
