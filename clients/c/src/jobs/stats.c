/* stats.c - the counters of topics and caches, and the invalidation of a cache. */
#include "jobs/jobs.h"

#include <string.h>

static void cache_request(struct rk_request *out, enum rk_op op, const char *cache)
{
    *out = (struct rk_request){.op = op, .forward = true};
    out->cache = rk_slice_of_string(cache != NULL && cache[0] != '\0' ? cache : "default");
    RK_SET(out, CACHE);
}

/* Both public structs begin with struct_size. An older program has a shorter one. */
static void stats_copy(void *out, void *own, size_t own_size)
{
    uint32_t size;
    memcpy(&size, out, sizeof(size));
    memcpy(own, &size, sizeof(size));
    memcpy(out, own, rk_sooner(size, own_size));
}

static void topic_stats_take(void *out, const struct rk_reply *reply)
{
    const struct rk_topic_stats *from = reply->topic_stats;
    rukun_queue_statistics own = {.ready = from->ready,
                                  .delayed = from->delayed,
                                  .in_flight = from->in_flight,
                                  .dead = from->dead,
                                  .bytes = from->bytes,
                                  .published = from->published,
                                  .delivered = from->delivered,
                                  .acked = from->acked,
                                  .failed = from->failed,
                                  .expired = from->expired,
                                  .plans = from->plans,
                                  .pauses = from->pauses};
    stats_copy(out, &own, sizeof(own));
}

static void cache_stats_take(void *out, const struct rk_reply *reply)
{
    const struct rk_cache_stats *from = reply->cache_stats;
    rukun_cache_statistics own = {.entries = from->entries,
                                  .bytes = from->bytes,
                                  .bytes_max = from->bytes_max,
                                  .hits = from->hits,
                                  .misses = from->misses,
                                  .evicted = from->evicted,
                                  .expired = from->expired};
    stats_copy(out, &own, sizeof(own));
}

static rukun_status read_stats(uint32_t *struct_size, rukun_client *client,
                               struct rk_request *request, rukun_error *err)
{
    if (struct_size == NULL || *struct_size < sizeof(uint64_t))
        return (rukun_status)rk_error_set(err, RK_EINVAL,
                                          "stats is NULL, or its _init was not called");
    struct rk_call *call = NULL;
    enum rk_status status = rk_request_call(&call, client, request, err);
    if (status != RK_OK) return (rukun_status)status;
    struct rk_reply reply;
    struct rk_arena arena;
    rk_arena_init(&arena);
    status = rk_call_wait(call, &arena, &reply, err);
    if (status == RK_OK) {
        if (reply.topic_stats != NULL)
            topic_stats_take(struct_size, &reply);
        else if (reply.cache_stats != NULL)
            cache_stats_take(struct_size, &reply);
        else
            status = rk_error_set(err, RK_EPROTO, "the response has no statistics");
        rk_call_free(call);
    }
    rk_arena_fini(&arena);
    return (rukun_status)status;
}

rukun_status rukun_queue_stats(rukun_client *client, const char *topic,
                               rukun_queue_statistics *stats, rukun_error *err)
{
    struct rk_request request;
    rk_request_about(&request, RK_OP_QUEUE_STATS, topic);
    return read_stats(stats != NULL ? &stats->struct_size : NULL, client, &request, err);
}

rukun_status rukun_cache_stats(rukun_client *client, const char *cache,
                               rukun_cache_statistics *stats, rukun_error *err)
{
    struct rk_request request;
    cache_request(&request, RK_OP_CACHE_STATS, cache);
    return read_stats(stats != NULL ? &stats->struct_size : NULL, client, &request, err);
}

enum rk_status rk_invalidate_call(struct rk_call **out, rukun_client *client,
                                  const char *cache, const char *prefix, rukun_error *err)
{
    struct rk_request request;
    cache_request(&request, RK_OP_CACHE_INVALIDATE, cache);
    RK_SET_TEXT(&request, PREFIX, prefix, prefix);
    return rk_request_call(out, client, &request, err);
}

rukun_status rukun_cache_invalidate(rukun_client *client, const char *cache,
                                    const char *prefix, uint64_t *count, rukun_error *err)
{
    struct rk_call *call = NULL;
    struct rk_scalars response;
    enum rk_status built = rk_invalidate_call(&call, client, cache, prefix, err);
    rukun_status status = rk_wait_scalars(&response, built, call, err);
    if (count != NULL) *count = response.count;
    return status;
}
