#include "broker/schedules/backoff.h"

#include "base/alloc.h"

enum { DELAY_MIN_MS = 125, DELAY_MAX_MS = 2000, FORGET_MS = 10000 };

struct entry {
    struct rk_map_node node;
    struct rk_list link;
    uint64_t until, delay_ms, size;
    uint8_t topic[];
};

static struct entry *find(const struct rk_backoff *backoff, struct rk_slice topic)
{
    struct rk_map_node *node = rk_map_find(&backoff->by_topic, topic);
    return node == NULL ? NULL : RK_CONTAINER(node, struct entry, node);
}

static struct entry *add(struct rk_backoff *backoff, struct rk_slice topic)
{
    struct entry *entry = rk_calloc(1, sizeof(*entry) + topic.size);
    if (entry == NULL) return NULL;
    memcpy(entry->topic, topic.data, topic.size);
    entry->node.key = rk_slice_of(entry->topic, topic.size);
    entry->delay_ms = DELAY_MIN_MS;
    rk_list_init(&entry->link);
    if (rk_map_insert(&backoff->by_topic, &entry->node) == RK_OK) return entry;
    rk_free(entry);
    return NULL;
}

static void entry_free(struct rk_backoff *backoff, struct entry *entry)
{
    rk_map_remove(&backoff->by_topic, &entry->node);
    rk_list_remove(&entry->link);
    rk_free(entry);
}

void rk_backoff_init(struct rk_backoff *backoff)
{
    rk_map_init(&backoff->by_topic);
    rk_list_init(&backoff->all);
}

void rk_backoff_fini(struct rk_backoff *backoff)
{
    rk_backoff_expire(backoff, UINT64_MAX);
    rk_map_fini(&backoff->by_topic);
}

uint64_t rk_backoff_until(const struct rk_backoff *backoff, struct rk_slice topic)
{
    const struct entry *entry = find(backoff, topic);
    return entry != NULL ? entry->until : 0;
}

uint64_t rk_backoff_extend(struct rk_backoff *backoff, struct rk_slice topic, uint64_t now)
{
    struct entry *entry = find(backoff, topic);
    if (entry == NULL) entry = add(backoff, topic);
    if (entry == NULL) return now + DELAY_MAX_MS;
    if (entry->until > now) return entry->until;
    entry->until = now + entry->delay_ms;
    if (entry->delay_ms < DELAY_MAX_MS) entry->delay_ms *= 2;
    rk_list_remove(&entry->link);
    rk_list_push_back(&backoff->all, &entry->link);
    return entry->until;
}

uint64_t rk_backoff_size(const struct rk_backoff *backoff, struct rk_slice topic)
{
    const struct entry *entry = find(backoff, topic);
    return entry != NULL ? entry->size : 0;
}

void rk_backoff_set_size(struct rk_backoff *backoff, struct rk_slice topic, uint64_t size)
{
    struct entry *entry = find(backoff, topic);
    if (entry != NULL) entry->size = size;
}

void rk_backoff_clear(struct rk_backoff *backoff, struct rk_slice topic)
{
    struct entry *entry = find(backoff, topic);
    if (entry != NULL) entry_free(backoff, entry);
}

void rk_backoff_expire(struct rk_backoff *backoff, uint64_t now)
{
    rk_list_each_safe (link, &backoff->all) {
        struct entry *entry = RK_CONTAINER(link, struct entry, link);
        if (entry->until + FORGET_MS > now) return;
        entry_free(backoff, entry);
    }
}
