/* Finds the keys of invalidations without a scan for each, in an index that the node keeps.
 *
 * One scan of all cache keys loads the index, and serves the requests that arrived before
 * it began. Notifications then add every later entry and fill token. While none can have
 * been lost, the index is `live`, and also serves later requests. For each of those,
 * caches_barrier.c first makes sure that the node has heard all earlier writes. Otherwise
 * they share the next scan.
 *
 * No notification reports an expiry, so an index in use is regularly replaced by a new one.
 * An unused one is freed instead. */
#include "redis/caches/caches_internal.h"
#include "redis/client/shards.h"

enum { LIFETIME_MS = 600000, TAP_POLL_MS = 1 };

_Static_assert((int)RK_KEY_INDEX_KEY_SIZE_MAX >= (int)RK_NAME_MAX, "every key fits");

static struct rk_cache_call *waiter_of(struct rk_list *link)
{
    return RK_CONTAINER(link, struct rk_cache_call, link);
}

static void waiters_move(struct rk_list *to, struct rk_list *from)
{
    rk_list_each_safe (link, from) {
        rk_list_remove(link);
        rk_list_push_back(to, link);
    }
}

/* Through the timer, because a call may respond and end as soon as it runs. With
 * RK_KEYS_AWAITED, each one asks for the index again. */
static void release(struct rk_list *waiters, enum rk_cache_key_source source)
{
    while (!rk_list_is_empty(waiters)) {
        struct rk_cache_call *call = waiter_of(waiters->next);
        rk_list_remove(&call->link);
        call->clear.source = source;
        rk_cache_call_wake_at(call, 0);
    }
}

void rk_caches_index_init(struct rk_redis_caches *caches)
{
    struct rk_caches_index *index = &caches->index;
    rk_list_init(&index->waiting);
    rk_list_init(&index->at_barrier);
    rk_list_init(&index->at_load);
    rk_list_init(&index->scanning);
    index->run_ms = UINT64_MAX;
}

void rk_caches_index_gap(struct rk_redis_caches *caches)
{
    struct rk_caches_index *index = &caches->index;
    if (!index->is_live && !index->is_next_live) return;
    index->is_live = index->is_next_live = false;
    rk_cache_barrier_cancel(caches);
    (void)rk_redis_channels_tap(caches->redis, NULL);
    release(&index->at_barrier, RK_KEYS_AWAITED);
    release(&index->waiting, RK_KEYS_AWAITED);
}

void rk_caches_index_discard(struct rk_redis_caches *caches)
{
    struct rk_caches_index *index = &caches->index;
    rk_caches_index_gap(caches);
    rk_key_index_free(index->current);
    rk_key_index_free(index->next);
    index->current = index->next = NULL;
    index->is_loading = false;
    index->run_ms = UINT64_MAX;
    rk_redis_caches_drop(caches, RK_CACHE_LOAD_NUMBER);
    release(&index->at_load, RK_KEYS_SCANNED);
    release(&index->waiting, RK_KEYS_AWAITED);
}

/* Older nodes do not announce fill tokens, and a proxy for several shards does not keep
 * notifications in order. */
static bool can_be_live(const struct rk_redis_caches *caches)
{
    const struct rk_redis *redis = caches->redis;
    if (caches->io.has_key_index == NULL || !caches->io.has_key_index(caches->io.context) ||
        !caches->is_verified || !caches->is_live || !rk_redis_is_whole(redis))
        return false;
    return rk_redis_is_cluster(redis) ? rk_redis_hears_all(redis)
                                      : !rk_redis_has_slots(redis);
}

static void check_live(struct rk_redis_caches *caches)
{
    if (caches->index.masters_seen != rk_redis_masters_seen(caches->redis) ||
        !can_be_live(caches))
        rk_caches_index_gap(caches);
}

static void barrier_start(struct rk_redis_caches *caches)
{
    struct rk_caches_index *index = &caches->index;
    if (!index->is_live || index->barrier.open_count != 0) return;
    waiters_move(&index->at_barrier, &index->waiting);
    if (!rk_cache_barrier_send(caches)) rk_caches_index_gap(caches);
}

/* --- loading -------------------------------------------------------------------------- */

/* False: out of memory. */
static bool load_prepare(struct rk_redis_caches *caches)
{
    struct rk_caches_index *index = &caches->index;
    RK_ASSERT(index->next == NULL && !index->is_loading);
    index->next = rk_key_index_new(index->size_max);
    if (index->next == NULL) return false;
    check_live(caches);
    index->masters_seen = rk_redis_masters_seen(caches->redis);
    index->loaded_page_count = 0;
    index->is_used = false;
    index->run_ms = 0;
    index->is_next_live = can_be_live(caches);
    if (index->is_next_live && !rk_redis_channels_tap(caches->redis, &caches->bus))
        rk_caches_index_gap(caches);
    rk_caches_timer_set(caches);
    return true;
}

static void load_start(struct rk_redis_caches *caches)
{
    struct rk_caches_index *index = &caches->index;
    struct rk_request request;
    rk_request_init(&request, RK_OP_CACHE_INVALIDATE);
    if (index->is_live)
        request.traffic = RK_TRAFFIC_BULK;
    else
        waiters_move(&index->at_load, &index->waiting);
    index->is_loading = true;
    rk_redis_caches_call(caches, RK_CACHE_LOAD_NUMBER, &request, RK_CACHE_SWEEP_STEP_MS);
}

static bool is_indexable(struct rk_slice key)
{
    return key.size != 0 && key.size <= RK_KEY_INDEX_KEY_SIZE_MAX;
}

/* They may store a rule instead of waiting for the rest of the scan. */
static void wake_impatient(struct rk_list *waiters)
{
    uint64_t now = rk_redis_caches_now();
    rk_list_each (link, waiters) {
        struct rk_cache_call *call = waiter_of(link);
        if (now >= call->clear.scan_until_ms) rk_cache_call_wake_at(call, 0);
    }
}

uint64_t rk_caches_index_load(struct rk_redis_caches *caches,
                              const struct redisReply *found, uint32_t master)
{
    struct rk_caches_index *index = &caches->index;
    uint64_t added_count = 0;
    RK_ASSERT(index->is_loading);
    index->loaded_page_count++;
    for (size_t i = 0; i < found->elements; i++) {
        struct rk_slice cache;
        bool is_entry;
        struct rk_slice key =
            rk_cache_key_split(caches, rk_cache_reply_text(found, i), &cache, &is_entry);
        if (is_indexable(key))
            added_count += rk_key_index_add(index->next, cache, key, (uint16_t)master);
    }
    wake_impatient(&index->at_load);
    if (!index->is_live) wake_impatient(&index->waiting);
    return added_count;
}

void rk_caches_index_loaded(struct rk_redis_caches *caches, enum rk_status status)
{
    struct rk_caches_index *index = &caches->index;
    RK_ASSERT(index->is_loading);
    if (status != RK_OK) {
        rk_caches_index_discard(caches);
        return;
    }
    rk_key_index_free(index->current);
    index->current = index->next;
    index->is_live = index->is_next_live;
    index->next = NULL;
    index->is_next_live = index->is_loading = index->takes_removals = false;
    index->page_count = index->loaded_page_count;
    index->run_ms = rk_redis_caches_now() + LIFETIME_MS;
    release(&index->at_load, RK_KEYS_INDEXED);
    barrier_start(caches);
    if (!index->is_live) release(&index->waiting, RK_KEYS_AWAITED);
}

void rk_caches_index_run(struct rk_redis_caches *caches, uint64_t now_ms)
{
    struct rk_caches_index *index = &caches->index;
    if (index->current == NULL && index->next == NULL) return;
    if (rk_cache_barrier_is_overdue(caches, now_ms)) rk_caches_index_gap(caches);
    check_live(caches);
    if (now_ms < index->run_ms) return;
    index->run_ms = UINT64_MAX;
    if (index->next == NULL) {
        if (!index->is_live || !index->is_used || !load_prepare(caches))
            rk_caches_index_discard(caches);
    } else if (!index->is_next_live || rk_redis_channels_are_tapped(caches->redis)) {
        load_start(caches);
    } else {
        index->run_ms = now_ms + TAP_POLL_MS;
    }
}

void rk_caches_index_expire(struct rk_redis_caches *caches)
{
    struct rk_caches_index *index = &caches->index;
    if (index->is_live && index->next == NULL) (void)load_prepare(caches);
}

/* --- notifications -------------------------------------------------------------------- */

/* A late deletion may precede a put that the node has not heard yet. The requests of the
 * load have waited for no barrier, so nothing is removed until one has passed. */
void rk_caches_index_change(struct rk_redis_caches *caches, struct rk_slice cache,
                            struct rk_slice key, bool is_deleted, uint16_t source)
{
    struct rk_caches_index *index = &caches->index;
    if (!is_indexable(key)) return;
    if (is_deleted) {
        if (index->is_live && index->takes_removals)
            rk_key_index_remove(index->current, cache, key, source);
        return;
    }
    if (index->is_live) (void)rk_key_index_add(index->current, cache, key, source);
    if (index->is_next_live) (void)rk_key_index_add(index->next, cache, key, source);
}

void rk_caches_index_passed(struct rk_redis_caches *caches)
{
    struct rk_caches_index *index = &caches->index;
    check_live(caches);
    index->takes_removals = true;
    release(&index->at_barrier, RK_KEYS_INDEXED);
    if (!rk_list_is_empty(&index->waiting)) barrier_start(caches);
}

/* --- requests ------------------------------------------------------------------------- */

const struct rk_key_index *rk_caches_index_of(const struct rk_cache_call *call)
{
    const struct rk_key_index *keys = call->caches->index.current;
    return keys != NULL && rk_key_index_covers(keys, rk_cache_call_cache(call)) ? keys
                                                                                : NULL;
}

/* A request's own scan is faster than a load, and needs no memory. It is the better choice
 * for a lone request, unless further ones can be expected to use the index. */
static bool should_scan(const struct rk_cache_call *call, uint64_t now_ms)
{
    const struct rk_caches_index *index = &call->caches->index;
    if (index->current != NULL && rk_caches_index_of(call) == NULL) return true;
    if (!rk_list_is_empty(&index->scanning)) return false;
    if (index->is_live) return now_ms >= call->clear.barrier_until_ms;
    bool is_repeat = index->asked_ms != 0 && now_ms < index->asked_ms + LIFETIME_MS;
    return index->next == NULL && !(is_repeat && can_be_live(call->caches));
}

bool rk_caches_index_wait(struct rk_cache_call *call, uint64_t now_ms)
{
    struct rk_redis_caches *caches = call->caches;
    struct rk_caches_index *index = &caches->index;
    struct rk_cache_clear *clear = &call->clear;
    bool scans = should_scan(call, now_ms);
    index->asked_ms = now_ms;
    if (scans || (!index->is_live && index->next == NULL && !load_prepare(caches))) {
        rk_list_remove(&call->link);
        return false;
    }
    index->is_used |= index->is_live;
    if (!rk_list_is_linked(&call->link)) rk_list_push_back(&index->waiting, &call->link);
    if (!index->is_live && clear->scan_until_ms < clear->load_until_ms)
        clear->scan_until_ms = clear->load_until_ms;
    rk_cache_call_sleep(call, index->is_live && now_ms < clear->barrier_until_ms
                                  ? clear->barrier_until_ms
                                  : call->deadline_ms);
    barrier_start(caches);
    return true;
}

uint64_t rk_caches_index_size(const struct rk_redis_caches *caches)
{
    const struct rk_caches_index *index = &caches->index;
    return (index->current != NULL ? rk_key_index_size(index->current) : 0) +
           (index->next != NULL ? rk_key_index_size(index->next) : 0);
}
