#include "host/feed.h"

#include "base/alloc.h"

enum {
    TEXT_COUNT = 8,
    TEXT_ALIGN = 16,
    MEMORY_DIVISOR = 16, /* for the feeds of all groups */
};

/* Every node records an event for most writes, so this form is a third of the size of a
 * struct rk_event. */
struct rk_feed_record {
    uint64_t index, fence, version;
    uint32_t ordinal;
    uint16_t sizes[TEXT_COUNT];
    uint16_t capacity; /* of texts */
    uint8_t kind;
    bool is_stored;
    uint8_t texts[];
};

static struct rk_feed_record **place_of(const struct rk_feed *feed, uint64_t number)
{
    return &feed->records[number % RK_FEED_EVENTS];
}

/* The caller owns the result. */
static struct rk_feed_record *take_first(struct rk_feed *feed)
{
    struct rk_feed_record *record = *place_of(feed, feed->first++);
    feed->bytes -= sizeof(*record) + record->capacity;
    feed->gone_index = record->index;
    feed->gone_ordinal = record->ordinal;
    return record;
}

void rk_feed_limit(struct rk_feed *feed, uint64_t memory_bytes, uint32_t data_group_count)
{
    feed->bytes_max = memory_bytes / MEMORY_DIVISOR / (data_group_count + 1);
}

void rk_feed_fini(struct rk_feed *feed)
{
    while (feed->first < feed->next)
        rk_free(take_first(feed));
    rk_free(feed->records);
    feed->records = NULL;
}

void rk_feed_jump(struct rk_feed *feed, uint64_t index)
{
    while (feed->first < feed->next)
        rk_free(take_first(feed));
    feed->gone_index = index;
    feed->gone_ordinal = UINT32_MAX;
    /* A number that no event has: who read up to here finds that something is missing. */
    feed->first = ++feed->next;
}

/* In a full feed, the oldest record is reused if it has about the right size. */
static struct rk_feed_record *record_new(struct rk_feed *feed, size_t size)
{
    size_t capacity = (size + TEXT_ALIGN - 1) / TEXT_ALIGN * TEXT_ALIGN;
    if (capacity > UINT16_MAX) return NULL;
    struct rk_feed_record *record =
        feed->next - feed->first == RK_FEED_EVENTS ? take_first(feed) : NULL;
    if (record != NULL && record->capacity == capacity) return record;
    rk_free(record);
    record = rk_malloc(sizeof(*record) + capacity);
    if (record != NULL) record->capacity = (uint16_t)capacity;
    return record;
}

void rk_feed_put(struct rk_feed *feed, const struct rk_event *event)
{
    const struct rk_slice texts[TEXT_COUNT] = {
        event->owner, event->session, event->resource, event->topic,
        event->cache, event->key,     event->prefix,   event->tag};
    size_t size = 0;
    for (int i = 0; i < TEXT_COUNT; i++)
        size += texts[i].size;
    if (feed->records == NULL)
        feed->records = rk_calloc(RK_FEED_EVENTS, sizeof(struct rk_feed_record *));
    struct rk_feed_record *record = feed->records != NULL ? record_new(feed, size) : NULL;
    if (record == NULL) {
        rk_feed_jump(feed, event->index);
        return;
    }
    record->index = event->index;
    record->fence = event->fence;
    record->version = event->version;
    record->ordinal = event->ordinal;
    record->kind = (uint8_t)event->kind;
    record->is_stored = event->is_stored;
    uint8_t *at = record->texts;
    for (int i = 0; i < TEXT_COUNT; i++) {
        record->sizes[i] = (uint16_t)texts[i].size;
        if (texts[i].size > 0) memcpy(at, texts[i].data, texts[i].size);
        at += texts[i].size;
    }
    feed->bytes += sizeof(*record) + record->capacity;
    while (feed->bytes_max != 0 && feed->bytes > feed->bytes_max &&
           feed->first < feed->next)
        rk_free(take_first(feed));
    *place_of(feed, feed->next++) = record;
    /* The record that is reused next is no longer in the CPU cache. */
    const struct rk_feed_record *oldest = *place_of(feed, feed->first);
    __builtin_prefetch(oldest, 1);
    __builtin_prefetch(oldest->texts, 1);
}

static bool is_behind(const struct rk_feed_record *event, uint64_t index, uint32_t ordinal)
{
    return event->index > index || (event->index == index && event->ordinal > ordinal);
}

bool rk_feed_find(const struct rk_feed *feed, uint64_t index, uint32_t ordinal,
                  uint64_t *number)
{
    uint64_t low = feed->first, high = feed->next;
    if (index < feed->gone_index ||
        (index == feed->gone_index && ordinal < feed->gone_ordinal))
        return false;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (is_behind(*place_of(feed, middle), index, ordinal))
            high = middle;
        else
            low = middle + 1;
    }
    *number = low;
    return true;
}

bool rk_feed_get(struct rk_event *out, const struct rk_feed *feed, uint64_t number)
{
    if (number < feed->first || number >= feed->next) return false;
    const struct rk_feed_record *record = *place_of(feed, number);
    *out = (struct rk_event){.kind = (enum rk_event_kind)record->kind,
                             .index = record->index,
                             .ordinal = record->ordinal,
                             .fence = record->fence,
                             .version = record->version,
                             .is_stored = record->is_stored};
    struct rk_slice *const texts[TEXT_COUNT] = {&out->owner,  &out->session, &out->resource,
                                                &out->topic,  &out->cache,   &out->key,
                                                &out->prefix, &out->tag};
    const uint8_t *at = record->texts;
    for (int i = 0; i < TEXT_COUNT; i++) {
        *texts[i] = rk_slice_of(at, record->sizes[i]);
        at += record->sizes[i];
    }
    return true;
}
