#include "support/memory_store.h"

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/hash.h"

#include <stdlib.h>

static void end_loan(struct memory_store *store)
{
    if (store->lent == NULL) return;
    /* A compiler may drop a plain memset before free. */
    void *(*volatile overwrite)(void *, int, size_t) = memset;
    overwrite(store->lent, 0xdd, store->lent_size);
    free(store->lent);
    store->lent = NULL;
}

static uint8_t *copy_of(const uint8_t *data, size_t size)
{
    uint8_t *copy = malloc(size);
    RK_ASSERT(copy != NULL);
    return memcpy(copy, data, size);
}

/* Loads the page if it withholds it. */
static bool withhold(struct memory_store *store, const struct rk_page_id *page)
{
    if (store->withhold_percent == 0) return false;
    for (uint32_t i = 0; i < store->loaded_count; i++)
        if (store->loaded[i].segment.number == page->segment.number &&
            store->loaded[i].offset == page->offset)
            return false;
    if (rk_random_below(&store->random, 100) >= store->withhold_percent) return false;
    memory_store_evict(store, MEMORY_STORE_LOADED_MAX - 1);
    store->loaded[store->loaded_count++] = *page;
    store->miss_count++;
    return true;
}

static const uint8_t *on_page(void *context, const struct rk_page_id *page)
{
    struct memory_store *store = context;
    const struct stored_segment *segment = memory_store_find(store, &page->segment);
    end_loan(store);
    if (segment == NULL || page->size == 0 ||
        (uint64_t)page->offset + page->size > segment->id.size || withhold(store, page))
        return NULL;
    const uint8_t *data = segment->image + page->offset;
    if (rk_crc32c(0, data, page->size) != page->crc) return NULL;
    store->read_count++;
    store->removed_read_count += segment->is_removed;
    store->lent_size = page->size;
    return store->lent = copy_of(data, page->size);
}

static void on_prefetch(void *context, const struct rk_page_id *page)
{
    struct memory_store *store = context;
    const struct stored_segment *segment = memory_store_find(store, &page->segment);
    end_loan(store);
    store->prefetch_count++;
    store->removed_read_count += segment == NULL || segment->is_removed;
}

static enum rk_status on_created(void *context, const struct rk_segment_id *id,
                                 const uint8_t *image)
{
    struct memory_store *store = context;
    struct stored_segment *known = memory_store_find(store, id);
    end_loan(store);
    RK_ASSERT(id->size <= RK_SEGMENT_SIZE_MAX);
    RK_ASSERT(rk_hash(rk_slice_of(image, id->size)) == id->digest);
    if (known != NULL) {
        known->is_removed = false;
        return RK_OK;
    }
    struct stored_segment *segments =
        realloc(store->segments, (store->segment_count + 1) * sizeof(*segments));
    RK_ASSERT(segments != NULL);
    segments[store->segment_count++] =
        (struct stored_segment){.id = *id, .image = copy_of(image, id->size)};
    store->segments = segments;
    return RK_OK;
}

static void on_removed(void *context, const struct rk_segment_id *id, uint64_t index)
{
    struct stored_segment *segment = memory_store_find(context, id);
    (void)index;
    end_loan(context);
    if (segment != NULL) segment->is_removed = true;
}

void memory_store_fini(struct memory_store *store)
{
    end_loan(store);
    for (size_t i = 0; i < store->segment_count; i++)
        free(store->segments[i].image);
    free(store->segments);
    *store = (struct memory_store){0};
}

void memory_store_attach(struct memory_store *store, struct rk_machine *machine)
{
    const struct rk_segment_store callbacks = {store, on_page, on_prefetch, on_created,
                                               on_removed};
    rk_machine_set_store(machine, &callbacks);
}

void memory_store_evict(struct memory_store *store, uint32_t keep)
{
    if (store->loaded_count <= keep) return;
    memmove(store->loaded, store->loaded + store->loaded_count - keep,
            keep * sizeof(*store->loaded));
    store->loaded_count = keep;
}

struct stored_segment *memory_store_find(const struct memory_store *store,
                                         const struct rk_segment_id *id)
{
    for (size_t i = store->segment_count; i > 0; i--)
        if (rk_segment_id_is_equal(&store->segments[i - 1].id, id))
            return &store->segments[i - 1];
    return NULL;
}
