#include "state/figures.h"

#include "base/slot.h"
#include "state/caches/caches.h"
#include "state/locks/locks.h"
#include "state/queues/queues.h"

const uint64_t rk_spread_bounds_ms[RK_SPREAD_BUCKETS] = {
    1, 5, 10, 50, 100, 500, 1000, 5000, 10000, 30000, 60000, 300000, 1800000, 7200000,
};

void rk_spread_add(struct rk_spread *spread, uint64_t took_ms)
{
    int bucket = 0;
    while (bucket < RK_SPREAD_BUCKETS && took_ms > rk_spread_bounds_ms[bucket])
        bucket++;
    spread->counts[bucket]++;
    spread->sum_ms += took_ms;
}

void rk_machine_counted(struct rk_machine *machine, uint64_t index)
{
    machine->counted_index = index;
}

static uint32_t limit_of(const struct rk_request *request)
{
    return request->limit != 0 ? (uint32_t)request->limit : 100;
}

/* --- topics: those that change leave the totals, and come back when somebody asks */

enum {
    CHANGED_MAX = 1024, /* topics that are not in the totals for now, and caches */
    BACKLOG_UNIT = 16,  /* a queue that moves holds some messages, now these, now those */
    LOOKS = 16,         /* for the oldest, in each place: what came back stands before it */
};

/* sign: 1, or -1 as it wraps. */
static void totals_add(struct rk_topic_stats *sum, const struct rk_topic *topic,
                       uint64_t sign)
{
    sum->ready += topic->is_dead ? 0 : sign * topic->state_counts[RK_MESSAGE_READY];
    sum->dead += topic->is_dead ? sign * topic->message_count : 0;
    sum->delayed += sign * topic->state_counts[RK_MESSAGE_DELAYED];
    sum->in_flight += sign * topic->state_counts[RK_MESSAGE_IN_FLIGHT];
    sum->bytes += sign * topic->bytes;
    sum->published += topic->is_dead ? 0 : sign * topic->published;
    sum->delivered += sign * topic->delivered;
    sum->acked += sign * topic->acked;
    sum->failed += sign * topic->failed;
    sum->expired += sign * topic->expired;
}

void rk_topic_uncount(struct rk_machine *machine, struct rk_topic *topic)
{
    struct rk_queues *queues = machine->queues;
    if (rk_list_is_linked(&topic->changed)) return;
    totals_add(&queues->totals, topic, UINT64_MAX);
    rk_list_push_back(&queues->changed, &topic->changed);
    queues->changed_count++;
}

static void count_again(struct rk_queues *queues, struct rk_topic *topic)
{
    uint64_t unit = topic->is_dead ? 1 : BACKLOG_UNIT;
    totals_add(&queues->totals, topic, 1);
    rk_ranks_put(&queues->by_size, &topic->by_size, topic->message_count / unit);
    rk_ranks_put(&queues->by_traffic, &topic->by_traffic,
                 topic->is_dead ? 0 : 1 + topic->published);
    rk_list_remove(&topic->changed);
    queues->changed_count--;
}

static void count_down_to(struct rk_queues *queues, uint32_t most)
{
    while (queues->changed_count > most)
        count_again(queues, RK_CONTAINER(queues->changed.next, struct rk_topic, changed));
}

void rk_figures_count_some(struct rk_machine *machine)
{
    count_down_to(machine->queues, CHANGED_MAX);
    rk_caches_count_down(machine, CHANGED_MAX);
}

void rk_topic_forget_figures(struct rk_machine *machine, struct rk_topic *topic)
{
    rk_topic_uncount(machine, topic);
    rk_list_remove(&topic->changed);
    machine->queues->changed_count--;
    rk_ranks_remove(&topic->by_size);
    rk_ranks_remove(&topic->by_traffic);
    machine->queues->live_count -= !topic->is_dead;
}

void rk_machine_topic_totals(struct rk_machine *machine, struct rk_topic_stats *out,
                             uint64_t *count)
{
    const struct rk_gone *gone = &machine->gone;
    count_down_to(machine->queues, 0);
    *out = machine->queues->totals;
    out->published += gone->published;
    out->delivered += gone->delivered;
    out->acked += gone->acked;
    out->failed += gone->failed;
    out->expired += gone->expired;
    *count = machine->queues->live_count;
}

static uint64_t since(const struct rk_message *message, uint64_t now, uint64_t most)
{
    uint64_t waited_ms = now > message->ready_ms ? now - message->ready_ms : 0;
    return waited_ms > most ? waited_ms : most;
}

static uint64_t oldest_ms(const struct rk_topic *topic, uint64_t now)
{
    uint64_t most = 0;
    for (int i = 0; i < RK_PRIORITY_COUNT; i++) {
        const struct rk_list *link = topic->fifo[i].next;
        for (int k = 0; k < LOOKS && link != &topic->fifo[i]; k++, link = link->next)
            most =
                since(RK_CONTAINER_CONST(link, struct rk_message, ready_link), now, most);
    }
    for (uint32_t i = 0; i < topic->returned.count && i < LOOKS; i++)
        most = since(RK_CONTAINER_CONST(rk_heap_at(&topic->returned, i), struct rk_message,
                                        ready_node),
                     now, most);
    return most;
}

static void topic_show(const struct rk_machine *machine, const struct rk_topic *topic,
                       uint64_t now, struct rk_topic_line *out)
{
    out->name = rk_topic_name(topic);
    rk_topic_stats_of(machine, topic, &out->stats);
    out->oldest_ms = oldest_ms(topic, now);
}

/* For dead letters their topic; one that is gone without them is shown by its name. */
static struct rk_topic *shown_for(const struct rk_machine *machine, struct rk_topic *topic)
{
    if (!topic->is_dead) return topic;
    struct rk_topic *base = rk_topic_find(machine, rk_topic_base(rk_topic_name(topic)));
    return base != NULL ? base : topic;
}

static uint32_t take(const struct rk_machine *machine, struct rk_topic *topic, uint64_t now,
                     struct rk_topic_line *out)
{
    topic = shown_for(machine, topic);
    if (topic->shown_in == machine->queues->shown_count) return 0;
    topic->shown_in = machine->queues->shown_count;
    topic_show(machine, topic, now, out);
    out->name = rk_topic_base(out->name);
    return 1;
}

uint32_t rk_machine_largest_topics(struct rk_machine *machine, uint64_t now, uint32_t max,
                                   struct rk_topic_line *out)
{
    struct rk_queues *queues = machine->queues;
    uint32_t count = 0;
    count_down_to(queues, 0);
    queues->shown_count++;
    struct rk_rank *rank = rk_ranks_next(&queues->by_size, NULL);
    for (; rank != NULL && count < max; rank = rk_ranks_next(&queues->by_size, rank))
        count +=
            take(machine, RK_CONTAINER(rank, struct rk_topic, by_size), now, &out[count]);
    rank = rk_ranks_next(&queues->by_traffic, NULL);
    for (; rank != NULL && count < max; rank = rk_ranks_next(&queues->by_traffic, rank))
        count += take(machine, RK_CONTAINER(rank, struct rk_topic, by_traffic), now,
                      &out[count]);
    return count;
}

uint32_t rk_machine_topics_page(struct rk_machine *machine, uint64_t now,
                                struct rk_slice prefix, struct rk_slice after, uint32_t max,
                                struct rk_topic_line *out)
{
    const struct rk_names *names = &machine->queues->names;
    uint32_t count = 0;
    struct rk_name_node *node = rk_names_next(names, prefix, after);
    for (; node != NULL && count < max; node = rk_names_next(names, prefix, node->name))
        topic_show(machine, RK_CONTAINER(node, struct rk_topic, name_node), now,
                   &out[count++]);
    return count;
}

enum rk_status rk_queue_top(struct rk_machine *machine, const struct rk_request *request,
                            uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    uint32_t limit = limit_of(request);
    reply->is_bulk = true;
    reply->topics = rk_arena_calloc(arena, limit, sizeof(*reply->topics));
    if (reply->topics == NULL) return RK_ENOMEM;
    reply->topic_count = rk_machine_largest_topics(machine, now, limit, reply->topics);
    return RK_OK;
}

enum rk_status rk_queue_table(struct rk_machine *machine, const struct rk_request *request,
                              uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    uint32_t limit = limit_of(request);
    reply->is_bulk = true;
    reply->topics = rk_arena_calloc(arena, limit + 1, sizeof(*reply->topics));
    if (reply->topics == NULL) return RK_ENOMEM;
    reply->topic_count = rk_machine_topics_page(machine, now, request->prefix,
                                                request->after, limit + 1, reply->topics);
    if (reply->topic_count <= limit) return RK_OK;
    reply->topic_count = limit;
    reply->after = reply->topics[limit - 1].name;
    return RK_OK;
}

/* --- caches: likewise */

static void cache_totals_add(struct rk_cache_stats *sum, const struct rk_cache *cache,
                             uint64_t sign)
{
    struct rk_cache_stats own = {0};
    rk_cache_stats_add(&own, cache);
    sum->entries += sign * own.entries;
    sum->bytes += sign * own.bytes;
    sum->bytes_max += sign * own.bytes_max;
    sum->hits += sign * own.hits;
    sum->misses += sign * own.misses;
    sum->evicted += sign * own.evicted;
    sum->expired += sign * own.expired;
}

static uint64_t evictable_bytes(const struct rk_cache *cache)
{
    return rk_cache_evicts(cache) ? rk_cache_bytes(cache) : 0;
}

void rk_cache_uncount(struct rk_machine *machine, struct rk_cache *cache)
{
    struct rk_caches *caches = machine->caches;
    if (rk_list_is_linked(&cache->changed)) return;
    cache_totals_add(&caches->totals, cache, UINT64_MAX);
    caches->evictable_bytes -= evictable_bytes(cache);
    rk_list_push_back(&caches->changed, &cache->changed);
    caches->changed_count++;
}

void rk_caches_count_down(struct rk_machine *machine, uint32_t most)
{
    struct rk_caches *caches = machine->caches;
    for (; caches->changed_count > most; caches->changed_count--) {
        struct rk_cache *cache =
            RK_CONTAINER(caches->changed.next, struct rk_cache, changed);
        cache_totals_add(&caches->totals, cache, 1);
        caches->evictable_bytes += evictable_bytes(cache);
        rk_ranks_put(&caches->by_evictable, &cache->by_evictable, evictable_bytes(cache));
        rk_list_remove(&cache->changed);
    }
}

uint64_t rk_machine_evictable_bytes(struct rk_machine *machine)
{
    rk_caches_count_down(machine, 0);
    return machine->caches->evictable_bytes;
}

void rk_figures_uncount(struct rk_machine *machine, struct rk_object *object)
{
    if (object->kind == RK_OBJECT_TOPIC) rk_topic_uncount(machine, (void *)object);
    if (object->kind == RK_OBJECT_CACHE) rk_cache_uncount(machine, (void *)object);
    if (object->kind == RK_OBJECT_ENTRY)
        rk_cache_uncount(machine, RK_CONTAINER(object, struct rk_entry, object)->cache);
}

enum rk_status rk_cache_top(struct rk_machine *machine, const struct rk_request *request,
                            uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    uint32_t limit = limit_of(request);
    reply->is_bulk = true;
    reply->caches = rk_arena_calloc(arena, limit, sizeof(*reply->caches));
    if (reply->caches == NULL) return RK_ENOMEM;
    reply->cache_count = rk_machine_largest_caches(machine, limit, reply->caches);
    return RK_OK;
}

static void cache_show(const struct rk_cache *cache, struct rk_cache_line *out)
{
    *out = (struct rk_cache_line){.name = rk_cache_name(cache), .fills = cache->fills};
    rk_cache_stats_add(&out->stats, cache);
}

uint32_t rk_machine_largest_caches(struct rk_machine *machine, uint32_t max,
                                   struct rk_cache_line *out)
{
    const struct rk_ranks *ranks = &machine->caches->by_size;
    uint32_t count = 0;
    struct rk_rank *rank = rk_ranks_next(ranks, NULL);
    for (; rank != NULL && count < max; rank = rk_ranks_next(ranks, rank))
        cache_show(RK_CONTAINER(rank, struct rk_cache, by_size), &out[count++]);
    return count;
}

bool rk_machine_cache_figures(const struct rk_machine *machine, struct rk_slice name,
                              struct rk_cache_line *out)
{
    const struct rk_cache *cache = rk_cache_find(machine, name);
    if (cache != NULL) cache_show(cache, out);
    return cache != NULL;
}

void rk_machine_cache_totals(struct rk_machine *machine, struct rk_cache_stats *out)
{
    rk_caches_count_down(machine, 0);
    *out = machine->caches->totals;
    out->hits += machine->caches->hits;
    out->misses += machine->caches->misses;
    out->evicted += machine->gone.cache_evicted;
    out->expired += machine->gone.cache_expired;
}

/* --- locks */

uint32_t rk_machine_waited_locks(struct rk_machine *machine, uint32_t max,
                                 struct rk_listed *out)
{
    const struct rk_ranks *ranks = &machine->locks->by_waiters;
    uint32_t count = 0;
    struct rk_rank *rank = rk_ranks_next(ranks, NULL);
    for (; rank != NULL && count < max; rank = rk_ranks_next(ranks, rank)) {
        const struct rk_lock *lock = RK_CONTAINER(rank, struct rk_lock, by_waiters);
        out[count++] = rk_lock_line(lock);
    }
    return count;
}

void rk_machine_lock_totals(const struct rk_machine *machine, struct rk_lock_totals *out)
{
    *out = machine->locks->totals;
}

enum rk_status rk_lock_top(struct rk_machine *machine, const struct rk_request *request,
                           uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    uint32_t limit = limit_of(request);
    reply->is_bulk = true;
    reply->listed = rk_arena_calloc(arena, limit, sizeof(*reply->listed));
    if (reply->listed == NULL) return RK_ENOMEM;
    reply->listed_count = rk_machine_waited_locks(machine, limit, reply->listed);
    return RK_OK;
}
