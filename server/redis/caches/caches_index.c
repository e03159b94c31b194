/* Finds the keys of an invalidation without a scan, in an index that the node keeps.
 *
 * The first invalidation starts a scan of all cache keys, and notifications add every later
 * entry and fill token. Before a request uses the index, caches_barrier.c makes sure that
 * the node has heard all earlier writes. Whenever a notification may have been lost, the
 * index is discarded, and the waiting requests scan by themselves.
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

/* Through the timer, because a call may respond and end as soon as it runs. */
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
    rk_list_init(&caches->index.waiting);
    rk_list_init(&caches->index.served);
    caches->index.run_ms = UINT64_MAX;
}

void rk_caches_index_discard(struct rk_redis_caches *caches)
{
    struct rk_caches_index *index = &caches->index;
    if (index->current == NULL && index->next == NULL) return;
    rk_key_index_free(index->current);
    rk_key_index_free(index->next);
    index->current = index->next = NULL;
    index->is_loading = false;
    index->run_ms = UINT64_MAX;
    rk_redis_caches_drop(caches, RK_CACHE_LOAD_NUMBER);
    rk_cache_barrier_cancel(caches);
    (void)rk_redis_channels_tap(caches->redis, NULL);
    release(&index->served, RK_KEYS_SCANNED);
    release(&index->waiting, RK_KEYS_SCANNED);
}

/* Older nodes do not announce fill tokens, and a proxy for several shards does not keep
 * notifications in order. */
static bool is_possible(const struct rk_redis_caches *caches)
{
    const struct rk_redis *redis = caches->redis;
    if (caches->io.has_key_index == NULL || !caches->io.has_key_index(caches->io.context) ||
        !caches->is_verified || !caches->bus.is_up || !rk_redis_is_whole(redis))
        return false;
    return rk_redis_is_cluster(redis) ? rk_redis_hears_all(redis)
                                      : !rk_redis_has_slots(redis);
}

static void discard_if_incomplete(struct rk_redis_caches *caches)
{
    if (caches->index.masters_seen != rk_redis_masters_seen(caches->redis) ||
        !is_possible(caches))
        rk_caches_index_discard(caches);
}

/* --- loading -------------------------------------------------------------------------- */

static void load_prepare(struct rk_redis_caches *caches)
{
    struct rk_caches_index *index = &caches->index;
    RK_ASSERT(index->next == NULL && !index->is_loading);
    index->next = rk_key_index_new(index->size_max);
    if (index->next == NULL) return;
    index->masters_seen = rk_redis_masters_seen(caches->redis);
    index->loaded_page_count = 0;
    index->is_used = false;
    index->run_ms = 0;
    if (!rk_redis_channels_tap(caches->redis, &caches->bus))
        rk_caches_index_discard(caches);
    rk_caches_timer_set(caches);
}

static void load_start(struct rk_redis_caches *caches)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_CACHE_INVALIDATE);
    if (caches->index.current != NULL) request.traffic = RK_TRAFFIC_BULK;
    caches->index.is_loading = true;
    rk_redis_caches_call(caches, RK_CACHE_LOAD_NUMBER, &request, RK_CACHE_SWEEP_STEP_MS);
}

static bool is_indexable(struct rk_slice key)
{
    return key.size != 0 && key.size <= RK_KEY_INDEX_KEY_SIZE_MAX;
}

/* They may store a rule instead of waiting for the rest of the scan. */
static void wake_impatient(struct rk_caches_index *index)
{
    uint64_t now = rk_redis_caches_now();
    rk_list_each (link, &index->waiting) {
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
    if (index->current == NULL) wake_impatient(index);
    return added_count;
}

static void serve_waiters(struct rk_redis_caches *caches)
{
    struct rk_caches_index *index = &caches->index;
    if (index->current == NULL || index->barrier.open_count != 0 ||
        rk_list_is_empty(&index->waiting))
        return;
    rk_list_each_safe (link, &index->waiting) {
        rk_list_remove(link);
        rk_list_push_back(&index->served, link);
    }
    if (!rk_cache_barrier_send(caches)) rk_caches_index_discard(caches);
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
    index->next = NULL;
    index->is_loading = false;
    index->page_count = index->loaded_page_count;
    index->run_ms = rk_redis_caches_now() + LIFETIME_MS;
    serve_waiters(caches);
}

void rk_caches_index_run(struct rk_redis_caches *caches, uint64_t now_ms)
{
    struct rk_caches_index *index = &caches->index;
    if (index->current == NULL && index->next == NULL) return;
    if (rk_cache_barrier_is_overdue(caches, now_ms)) rk_caches_index_discard(caches);
    discard_if_incomplete(caches);
    if (now_ms < index->run_ms) return;
    index->run_ms = UINT64_MAX;
    if (index->next == NULL) {
        if (index->is_used) load_prepare(caches);
        if (index->next == NULL) rk_caches_index_discard(caches);
    } else if (rk_redis_channels_are_tapped(caches->redis)) {
        load_start(caches);
    } else {
        index->run_ms = now_ms + TAP_POLL_MS;
    }
}

/* --- notifications -------------------------------------------------------------------- */

void rk_caches_index_change(struct rk_redis_caches *caches, struct rk_slice cache,
                            struct rk_slice key, bool is_deleted, uint16_t source)
{
    struct rk_key_index *const both[] = {caches->index.current, caches->index.next};
    for (size_t i = 0; i < 2 && is_indexable(key); i++) {
        if (both[i] == NULL) continue;
        if (is_deleted)
            rk_key_index_remove(both[i], cache, key, source);
        else
            (void)rk_key_index_add(both[i], cache, key, source);
    }
}

void rk_caches_index_passed(struct rk_redis_caches *caches)
{
    discard_if_incomplete(caches);
    release(&caches->index.served, RK_KEYS_INDEXED);
    serve_waiters(caches);
}

/* --- requests ------------------------------------------------------------------------- */

const struct rk_key_index *rk_caches_index_of(const struct rk_cache_call *call)
{
    const struct rk_key_index *keys = call->caches->index.current;
    return keys != NULL && rk_key_index_covers(keys, rk_cache_call_cache(call)) ? keys
                                                                                : NULL;
}

bool rk_caches_index_wait(struct rk_cache_call *call)
{
    struct rk_redis_caches *caches = call->caches;
    struct rk_caches_index *index = &caches->index;
    if (index->current == NULL && index->next == NULL && is_possible(caches))
        load_prepare(caches);
    const struct rk_key_index *keys = index->current != NULL ? index->current : index->next;
    if (keys == NULL || !rk_key_index_covers(keys, rk_cache_call_cache(call))) {
        rk_list_remove(&call->link);
        return false;
    }
    index->is_used |= index->current != NULL;
    if (!rk_list_is_linked(&call->link)) rk_list_push_back(&index->waiting, &call->link);
    rk_cache_call_sleep(call, call->deadline_ms);
    serve_waiters(caches);
    return true;
}

uint64_t rk_caches_index_size(const struct rk_redis_caches *caches)
{
    const struct rk_caches_index *index = &caches->index;
    return (index->current != NULL ? rk_key_index_size(index->current) : 0) +
           (index->next != NULL ? rk_key_index_size(index->next) : 0);
}
