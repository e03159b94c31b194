/* Frees the entries of invalidated tags. A tag does not list its entries, so one node runs
 * cache.find over the cache, a page per tick, and its script deletes each invalid entry.
 * Entries that it misses, as after a restart, go when they are read or expire. */
#include "redis/caches/caches_internal.h"

enum { DUE_SIZE_MAX = 65536, PAGE_KEYS = 500 };

void rk_cache_reclaim_note(struct rk_redis_caches *caches, struct rk_slice cache)
{
    struct rk_buf *due = &caches->reclaim.due;
    struct rk_reader names;
    if (!caches->io.leads(caches->io.context) || due->size > DUE_SIZE_MAX ||
        cache.size > RK_NAME_MAX)
        return;
    for (rk_reader_init(&names, rk_buf_slice(due)); rk_reader_left(&names) != 0;)
        if (rk_slice_is_equal(rk_read_blob(&names), cache)) return;
    rk_buf_blob(due, cache);
    if (due->is_failed) rk_buf_reset(due);
}

/* Takes the first cache off the list, so that another invalidation adds it again. */
static void pass_begin(struct rk_cache_reclaim *reclaim)
{
    struct rk_reader names;
    rk_reader_init(&names, rk_buf_slice(&reclaim->due));
    struct rk_slice cache = rk_read_blob(&names);
    if (cache.size != 0) memcpy(reclaim->cache, cache.data, cache.size);
    reclaim->cache_size = cache.size;
    size_t left = rk_reader_left(&names);
    memmove(reclaim->due.data, reclaim->due.data + reclaim->due.size - left, left);
    reclaim->due.size = left;
}

void rk_cache_reclaim_run(struct rk_redis_caches *caches, uint64_t now_ms)
{
    struct rk_cache_reclaim *reclaim = &caches->reclaim;
    struct rk_request request;
    if (reclaim->is_in_flight || now_ms < reclaim->next_ms || !caches->is_verified ||
        (reclaim->after_size == 0 && reclaim->due.size == 0))
        return;
    if (reclaim->after_size == 0) pass_begin(reclaim);
    rk_request_init(&request, RK_OP_CACHE_FIND);
    if (reclaim->cache_size != 0)
        request.cache = rk_slice_of(reclaim->cache, reclaim->cache_size);
    if (reclaim->after_size != 0)
        request.after = rk_slice_of(reclaim->after, reclaim->after_size);
    request.limit = PAGE_KEYS;
    request.traffic = RK_TRAFFIC_BULK;
    reclaim->is_in_flight = true;
    reclaim->next_ms = now_ms + RK_CACHES_TICK_MS / 2;
    rk_redis_caches_call(caches, RK_CACHE_RECLAIM_NUMBER, &request, RK_CACHE_SWEEP_STEP_MS);
}

void rk_cache_reclaim_found(struct rk_redis_caches *caches, const struct rk_reply *reply)
{
    struct rk_cache_reclaim *reclaim = &caches->reclaim;
    RK_ASSERT(reply->after.size <= sizeof(reclaim->after));
    reclaim->is_in_flight = false;
    reclaim->after_size = reply->after.size;
    if (reply->after.size != 0)
        memcpy(reclaim->after, reply->after.data, reply->after.size);
    if (reply->status != RK_OK)
        rk_cache_reclaim_note(caches, rk_slice_of(reclaim->cache, reclaim->cache_size));
}
