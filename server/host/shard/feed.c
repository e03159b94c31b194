#include "host/feed.h"

#include "base/alloc.h"

enum { CACHE_LINE = 64 };

static struct rk_event **place_of(const struct rk_feed *feed, uint64_t number)
{
    return &feed->events[number % RK_FEED_EVENTS];
}

static void drop_first(struct rk_feed *feed)
{
    struct rk_event **place = place_of(feed, feed->first);
    feed->gone_index = (*place)->index;
    feed->gone_ordinal = (*place)->ordinal;
    rk_free(*place);
    *place = NULL;
    feed->first++;
}

void rk_feed_fini(struct rk_feed *feed)
{
    while (feed->first < feed->next)
        drop_first(feed);
    rk_free(feed->events);
    feed->events = NULL;
}

void rk_feed_jump(struct rk_feed *feed, uint64_t index)
{
    while (feed->first < feed->next)
        drop_first(feed);
    feed->gone_index = index;
    feed->gone_ordinal = UINT32_MAX;
    /* A number that no event has: who read up to here finds that something is missing. */
    feed->first = ++feed->next;
}

static struct rk_slice keep(uint8_t **room, struct rk_slice text)
{
    struct rk_slice kept = rk_slice_of(*room, text.size);
    if (text.size > 0) memcpy(*room, text.data, text.size);
    *room += text.size;
    return kept;
}

static struct rk_event *copy_of(const struct rk_event *event)
{
    size_t size = event->owner.size + event->session.size + event->resource.size +
                  event->topic.size + event->cache.size + event->key.size;
    struct rk_event *copy = rk_malloc(sizeof(*copy) + size);
    if (copy == NULL) return NULL;
    uint8_t *room = (uint8_t *)(copy + 1);
    *copy = *event;
    copy->owner = keep(&room, event->owner);
    copy->session = keep(&room, event->session);
    copy->resource = keep(&room, event->resource);
    copy->topic = keep(&room, event->topic);
    copy->cache = keep(&room, event->cache);
    copy->key = keep(&room, event->key);
    copy->bytes = RK_SLICE_EMPTY;
    return copy;
}

void rk_feed_put(struct rk_feed *feed, const struct rk_event *event)
{
    if (feed->events == NULL)
        feed->events = rk_calloc(RK_FEED_EVENTS, sizeof(struct rk_event *));
    struct rk_event *copy = feed->events != NULL ? copy_of(event) : NULL;
    if (copy == NULL) {
        rk_feed_jump(feed, event->index);
        return;
    }
    if (feed->next - feed->first == RK_FEED_EVENTS) drop_first(feed);
    *place_of(feed, feed->next++) = copy;
    /* The next one to go is long out of the processor's cache. */
    const uint8_t *oldest = (const uint8_t *)*place_of(feed, feed->first);
    for (size_t at = 0; at < sizeof(*event); at += CACHE_LINE)
        __builtin_prefetch(oldest + at, 1);
}

static bool is_behind(const struct rk_event *event, uint64_t index, uint32_t ordinal)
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

const struct rk_event *rk_feed_at(const struct rk_feed *feed, uint64_t number)
{
    return number >= feed->first && number < feed->next ? *place_of(feed, number) : NULL;
}
