#include "state/search.h"

#include "base/slot.h"
#include "state/caches/caches.h"
#include "state/queues/queues.h"

static uint64_t rank_of(const struct rk_machine *machine, const struct rk_topic *topic,
                        enum rk_topic_sort sort)
{
    const struct rk_topic *dead = NULL;
    switch (sort) {
    case RK_TOPIC_BY_NAME: break;
    case RK_TOPIC_BY_READY: return topic->state_counts[RK_MESSAGE_READY];
    case RK_TOPIC_BY_IN_FLIGHT: return topic->state_counts[RK_MESSAGE_IN_FLIGHT];
    case RK_TOPIC_BY_DELAYED: return topic->state_counts[RK_MESSAGE_DELAYED];
    case RK_TOPIC_BY_DEAD:
        dead = topic->is_dead ? topic : rk_topic_dead(machine, topic);
        return dead != NULL ? dead->message_count : 0;
    case RK_TOPIC_BY_BYTES: return topic->bytes;
    }
    return 0;
}

static struct rk_topic_stats stats_of(const struct rk_machine *machine,
                                      const struct rk_topic *topic)
{
    return (struct rk_topic_stats){.ready = topic->state_counts[RK_MESSAGE_READY],
                                   .delayed = topic->state_counts[RK_MESSAGE_DELAYED],
                                   .in_flight = topic->state_counts[RK_MESSAGE_IN_FLIGHT],
                                   .dead = rank_of(machine, topic, RK_TOPIC_BY_DEAD),
                                   .bytes = topic->bytes,
                                   .published = topic->published,
                                   .acked = topic->acked,
                                   .failed = topic->failed,
                                   .paused = topic->is_paused};
}

static void take(const struct rk_machine *machine, struct rk_topic_search *search,
                 const struct rk_topic *topic)
{
    struct rk_topic_hit *hit = rk_topic_search_take(search, rk_topic_name(topic),
                                                    rank_of(machine, topic, search->sort));
    if (hit != NULL) hit->stats = stats_of(machine, topic);
}

/* Those of dead letters stand for themselves only where their topic is gone. */
static bool is_shown(const struct rk_machine *machine, const struct rk_topic *topic)
{
    return !topic->is_dead ||
           rk_topic_find(machine, rk_topic_base(rk_topic_name(topic))) == NULL;
}

bool rk_machine_topics_search(const struct rk_machine *machine,
                              struct rk_topic_search *search, struct rk_slice *after)
{
    bool is_by_name = search->sort == RK_TOPIC_BY_NAME;
    bool is_below = is_by_name && rk_slice_compare(*after, search->below_name) < 0;
    struct rk_names_walk walk;
    rk_names_walk_begin(&walk, &machine->queues->names, search->prefix,
                        is_below ? search->below_name : *after);
    uint32_t found = 0;
    for (struct rk_name_node *node; (node = rk_names_walk_next(&walk)) != NULL;) {
        if (search->looks == 0) return false;
        search->looks--;
        *after = node->name;
        const struct rk_topic *topic = RK_CONTAINER(node, struct rk_topic, name_node);
        if (!rk_name_contains(node->name, search->contains) || !is_shown(machine, topic))
            continue;
        take(machine, search, topic);
        /* Names come in their order: the next ones of this machine stand behind these. */
        if (is_by_name && ++found == search->limit) break;
    }
    return true;
}

struct rk_slice rk_machine_cache_next(const struct rk_machine *machine,
                                      struct rk_slice prefix, struct rk_slice after)
{
    const struct rk_name_node *node = rk_names_next(&machine->caches->names, prefix, after);
    return node != NULL ? node->name : RK_SLICE_EMPTY;
}

void rk_machine_cache_add(const struct rk_machine *machine, struct rk_slice name,
                          struct rk_cache_stats *sum)
{
    const struct rk_cache *cache = rk_cache_find(machine, name);
    if (cache == NULL) return;
    sum->entries += cache->entries.count;
    sum->bytes += cache->queue_bytes[RK_CACHE_SMALL] + cache->queue_bytes[RK_CACHE_MAIN];
    sum->bytes_max += cache->bytes_max;
    sum->hits += cache->hits;
    sum->misses += cache->misses;
    sum->evicted += cache->evicted;
    sum->expired += cache->expired;
}

struct scan {
    uint64_t now;
    void (*visit)(void *context, const struct rk_entry_hit *hit);
    void *context;
};

static void show_entry(void *context, struct rk_map_node *node)
{
    const struct scan *scan = context;
    const struct rk_entry *entry = RK_CONTAINER(node, struct rk_entry, node);
    if (rk_entry_is_expired(entry, scan->now)) return;
    const struct rk_entry_hit hit = {
        .key = rk_entry_key(entry),
        .version = entry->version,
        .size = entry->value_size,
        .ttl_ms = entry->expires_at != 0 ? entry->expires_at - scan->now : 0};
    scan->visit(scan->context, &hit);
}

uint64_t rk_machine_entries_scan(
    const struct rk_machine *machine, struct rk_slice cache, uint64_t now, uint64_t at,
    void (*visit)(void *context, const struct rk_entry_hit *hit), void *context)
{
    const struct rk_cache *found = rk_cache_find(machine, cache);
    struct scan scan = {now, visit, context};
    return found != NULL ? rk_map_scan(&found->entries, at, show_entry, &scan) : 0;
}
