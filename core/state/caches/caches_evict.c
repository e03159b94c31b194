#include "base/alloc.h"
#include "base/assert.h"
#include "base/hash.h"
#include "state/caches/caches.h"

enum {
    GIVER_MIN =
        256 << 10 /* in a smaller cache a ghost table costs more than evictions free */
};

static struct rk_entry *entry_of_link(struct rk_list *link)
{
    return RK_CONTAINER(link, struct rk_entry, queue_link);
}

/* --- ghosts: which keys were evicted not long ago */

static struct rk_ghost ghost_of(const struct rk_entry *entry, uint32_t *place)
{
    uint64_t hash = rk_hash_seeded(rk_entry_key(entry), RK_OBJECT_ENTRY);
    *place = (uint32_t)(hash % RK_CACHE_GHOSTS);
    return (struct rk_ghost){(uint32_t)(hash >> 32), 0};
}

static bool is_ghost(const struct rk_cache *cache, const struct rk_entry *entry)
{
    if (cache->ghosts == NULL) return false;
    uint32_t place;
    struct rk_ghost ghost = ghost_of(entry, &place);
    const struct rk_ghost *known = &cache->ghosts[place];
    return known->at != 0 && known->fingerprint == ghost.fingerprint &&
           cache->evictions - known->at < RK_CACHE_GHOSTS;
}

static enum rk_status ghost_note(struct rk_machine *machine, struct rk_cache *cache,
                                 const struct rk_entry *entry)
{
    if (cache->ghosts == NULL) {
        cache->ghosts = rk_calloc(RK_CACHE_GHOSTS, sizeof(*cache->ghosts));
        if (cache->ghosts == NULL) return RK_ENOMEM;
        rk_cache_count(machine, cache);
    }
    if (++cache->evictions == 0) cache->evictions = 1;
    uint32_t place;
    struct rk_ghost ghost = ghost_of(entry, &place);
    ghost.at = cache->evictions;
    cache->ghosts[place] = ghost;
    return RK_OK;
}

/* --- queues */

static void enqueue(struct rk_cache *cache, struct rk_entry *entry,
                    enum rk_cache_queue queue)
{
    entry->queue = queue & 3u;
    entry->order = ++cache->order;
    rk_list_push_back(&cache->queues[queue], &entry->queue_link);
    cache->queue_bytes[queue] += entry->object.bytes;
}

static void dequeue(struct rk_cache *cache, struct rk_entry *entry)
{
    rk_cache_sweeps_unlink(cache, entry);
    rk_list_remove(&entry->queue_link);
    cache->queue_bytes[entry->queue] -= entry->object.bytes;
}

void rk_cache_admit(struct rk_cache *cache, struct rk_entry *entry)
{
    entry->frequency = 0;
    bool is_main = cache->policy == RK_CACHE_LRU || is_ghost(cache, entry);
    enqueue(cache, entry, is_main ? RK_CACHE_MAIN : RK_CACHE_SMALL);
}

void rk_cache_admit_counter(struct rk_entry *entry)
{
    dequeue(entry->cache, entry);
    enqueue(entry->cache, entry, RK_CACHE_COUNTERS);
}

enum rk_status rk_cache_note_use(struct rk_machine *machine, struct rk_entry *entry)
{
    struct rk_cache *cache = entry->cache;
    bool is_lru = cache->policy == RK_CACHE_LRU;
    if (!is_lru && entry->frequency == RK_CACHE_FREQUENCY_MAX) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &entry->object);
    if (status == RK_OK && is_lru) status = rk_object_touch(machine, &cache->object);
    if (status != RK_OK) return status;
    if (entry->frequency < RK_CACHE_FREQUENCY_MAX) entry->frequency++;
    if (is_lru) {
        dequeue(cache, entry);
        enqueue(cache, entry, (enum rk_cache_queue)entry->queue);
    }
    return RK_OK;
}

/* --- eviction */

/* The oldest of a queue other than keep, or NULL. */
static struct rk_entry *oldest(const struct rk_cache *cache, enum rk_cache_queue queue,
                               const struct rk_entry *keep)
{
    struct rk_list *link = rk_list_first(&cache->queues[queue]);
    if (link == NULL) return NULL;
    if (entry_of_link(link) != keep) return entry_of_link(link);
    return link->next != &cache->queues[queue] ? entry_of_link(link->next) : NULL;
}

static bool needs_ghost(const struct rk_machine *machine, const struct rk_apply *apply,
                        const struct rk_entry *entry)
{
    const struct rk_cache *cache = entry->cache;
    if (entry->queue != RK_CACHE_SMALL || cache->policy != RK_CACHE_S3FIFO) return false;
    return machine->version < 6 || apply->request->op != RK_OP_EVICT ||
           cache->ghosts != NULL || rk_cache_bytes(cache) >= GIVER_MIN;
}

static enum rk_status evict(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_entry *entry)
{
    struct rk_cache *cache = entry->cache;
    if (needs_ghost(machine, apply, entry)) {
        enum rk_status status = ghost_note(machine, cache, entry);
        if (status != RK_OK) return status;
    }
    cache->evicted++;
    return rk_entry_remove(machine, apply, entry, entry->version);
}

static enum rk_status requeue(struct rk_machine *machine, struct rk_entry *entry,
                              uint8_t frequency)
{
    enum rk_status status = rk_object_touch(machine, &entry->object);
    if (status != RK_OK) return status;
    entry->frequency = frequency & 3u;
    dequeue(entry->cache, entry);
    enqueue(entry->cache, entry, RK_CACHE_MAIN);
    return RK_OK;
}

/* One step towards `bytes`: an entry goes, or moves to the end of main at the price of its
 * uses. Each use pays for one such move, so the steps are bounded by the uses. */
static enum rk_status step_s3fifo(struct rk_machine *machine, struct rk_apply *apply,
                                  struct rk_cache *cache, const struct rk_entry *keep,
                                  uint64_t bytes)
{
    struct rk_entry *small = oldest(cache, RK_CACHE_SMALL, keep);
    struct rk_entry *main_entry = oldest(cache, RK_CACHE_MAIN, keep);
    bool is_over = cache->queue_bytes[RK_CACHE_SMALL] > bytes / RK_CACHE_SMALL_DIVISOR;
    if (small != NULL && (is_over || main_entry == NULL)) {
        if (small->frequency > 0) return requeue(machine, small, 0);
        return evict(machine, apply, small);
    }
    if (main_entry->frequency > 0)
        return requeue(machine, main_entry, (uint8_t)(main_entry->frequency - 1));
    return evict(machine, apply, main_entry);
}

static enum rk_status step_lru(struct rk_machine *machine, struct rk_apply *apply,
                               struct rk_cache *cache, const struct rk_entry *keep)
{
    struct rk_entry *small = oldest(cache, RK_CACHE_SMALL, keep);
    struct rk_entry *main_entry = oldest(cache, RK_CACHE_MAIN, keep);
    bool is_small =
        main_entry == NULL || (small != NULL && small->order < main_entry->order);
    return evict(machine, apply, is_small ? small : main_entry);
}

static bool is_older(const struct rk_entry *entry, const struct rk_entry *other)
{
    return entry != NULL && (other == NULL || entry->order < other->order);
}

/* In at most *steps, which are counted down. */
static enum rk_status shrink_to(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_cache *cache, const struct rk_entry *keep,
                                uint64_t bytes, uint64_t *steps)
{
    for (; rk_cache_evicts(cache) && rk_cache_bytes(cache) > bytes && *steps > 0;
         (*steps)--) {
        const struct rk_entry *small = oldest(cache, RK_CACHE_SMALL, keep);
        const struct rk_entry *main_entry = oldest(cache, RK_CACHE_MAIN, keep);
        /* Such counters date from before the policy was chosen. */
        struct rk_entry *counter = rk_cache_has_default_policy(cache)
                                       ? NULL
                                       : oldest(cache, RK_CACHE_COUNTERS, keep);
        enum rk_status status;
        if (is_older(counter, small) && is_older(counter, main_entry))
            status = evict(machine, apply, counter);
        else if (small == NULL && main_entry == NULL)
            break;
        else if (cache->policy == RK_CACHE_LRU)
            status = step_lru(machine, apply, cache, keep);
        else
            status = step_s3fifo(machine, apply, cache, keep, bytes);
        if (status != RK_OK) return status;
    }
    rk_cache_rank(machine, cache);
    return RK_OK;
}

enum rk_status rk_cache_shrink(struct rk_machine *machine, struct rk_apply *apply,
                               struct rk_cache *cache, const struct rk_entry *keep)
{
    uint64_t steps = UINT64_MAX;
    return shrink_to(machine, apply, cache, keep, cache->bytes_max, &steps);
}

/* --- where memory is short */

enum rk_status rk_caches_evict(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_strings names = apply->request->keys;
    uint64_t steps = rk_machine_step(machine, RK_PURGE_SLICE);
    uint64_t each = apply->request->number / names.count;
    for (uint32_t i = 0; i < names.count; i++) {
        struct rk_cache *cache = rk_cache_find(machine, names.items[i]);
        if (cache == NULL) continue;
        uint64_t bytes = rk_cache_bytes(cache);
        enum rk_status status = rk_object_touch(machine, &cache->object);
        if (status == RK_OK)
            status = shrink_to(machine, apply, cache, NULL, bytes > each ? bytes - each : 0,
                               &steps);
        if (status != RK_OK) return status;
    }
    return RK_OK;
}

/* The largest of about one size: those of half of it have their turn when these are as
 * small. Returns how many. */
uint32_t rk_caches_to_evict(const struct rk_machine *machine,
                            struct rk_slice names[RK_EVICT_CACHES_MAX])
{
    const struct rk_ranks *ranks = &machine->caches->by_evictable;
    struct rk_rank *rank = rk_ranks_next(ranks, NULL);
    uint64_t least = machine->version >= 6 ? 1 : GIVER_MIN;
    uint32_t count = 0;
    for (uint8_t level = rank != NULL ? rank->level : 0;
         rank != NULL && count < RK_EVICT_CACHES_MAX; rank = rk_ranks_next(ranks, rank)) {
        const struct rk_cache *cache = RK_CONTAINER(rank, struct rk_cache, by_evictable);
        if (rank->level != level || rk_cache_bytes(cache) < least) break;
        names[count++] = rk_cache_name(cache);
    }
    return count;
}

/* --- recency */

enum rk_status rk_cache_touch_batch(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_cache *cache = rk_cache_find(machine, rk_cache_name_of(request));
    if (cache == NULL) return RK_OK;
    for (uint32_t i = 0; i < request->keys.count; i++) {
        struct rk_entry *entry = rk_entry_find(cache, request->keys.items[i]);
        if (entry == NULL || rk_entry_is_gone(entry, 0)) continue;
        enum rk_status status = rk_cache_note_use(machine, entry);
        if (status != RK_OK) return status;
    }
    return RK_OK;
}

bool rk_machine_touch_take(struct rk_machine *machine, struct rk_buf *out)
{
    struct rk_list *first = rk_list_first(&machine->caches->sampled);
    if (first == NULL) return false;
    struct rk_cache *cache = RK_CONTAINER(first, struct rk_cache, sampled_link);
    struct rk_slice keys[RK_CACHE_SAMPLES_MAX];
    uint32_t count = cache->sample_count;
    RK_ASSERT(count > 0);
    for (uint32_t i = 0; i < count; i++)
        keys[i] = rk_entry_key(rk_cache_sample_at(cache, i));
    rk_cache_samples_clear(cache);
    struct rk_request request = {
        .op = RK_OP_TOUCH,
        .cache = rk_cache_name(cache),
        .keys = {keys, count},
        .is_bulk = true,
    };
    RK_SET(&request, CACHE);
    RK_SET(&request, KEYS);
    rk_request_encode(out, &request);
    return true;
}
