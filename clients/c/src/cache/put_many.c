/* put_many.c - stores many entries of a cache with few requests. */
#include "cache/cache.h"

#include "base/alloc.h"
#include "util/unwind.h"

enum { BATCH_BYTES = 1 << 20 };

struct putting {
    rukun_client *client;
    const char *cache;
    const rukun_put_opts *opts;
    struct rk_request request; /* the fields that all entries share */
    struct rk_slice tag_names[RK_TAGS_MAX];
    struct rk_entry_in *entries;
    uint64_t *versions; /* of all entries */
};

static void putting_end(void *context)
{
    struct putting *putting = context;
    rk_free(putting->entries);
    rk_free(putting->versions);
}

static enum rk_status entries_take(struct putting *putting, const char *const *keys,
                                   const rukun_message *values, size_t count,
                                   rukun_error *err)
{
    const struct rk_request *shared = &putting->request;
    if (RK_HAS(shared, IF_VERSION) || RK_HAS(shared, IF_ABSENT) || RK_HAS(shared, FENCE) ||
        RK_HAS(shared, FENCE_NAME))
        return rk_error_set(err, RK_EINVAL,
                            "opts: a condition or fence needs rukun_cache_put");
    if (keys == NULL || values == NULL)
        return rk_error_set(err, RK_EINVAL, "keys or values is NULL");
    putting->entries = rk_calloc(count, sizeof(*putting->entries));
    putting->versions = rk_calloc(count, sizeof(*putting->versions));
    if (putting->entries == NULL || putting->versions == NULL)
        return rk_error_set(err, RK_ENOMEM, "out of memory");
    for (size_t i = 0; i < count; i++) {
        struct rk_entry_in *entry = &putting->entries[i];
        if (keys[i] == NULL) return rk_error_set(err, RK_EINVAL, "keys[%zu] is NULL", i);
        *entry = (struct rk_entry_in){.key = rk_slice_of_string(keys[i]),
                                      .ttl_ms = shared->ttl_ms,
                                      .soft_ttl_ms = shared->soft_ttl_ms,
                                      .tags = shared->tags};
        enum rk_status status = rk_put_value_take(&entry->value, &values[i], err);
        if (status != RK_OK) return status;
    }
    return RK_OK;
}

/* How many of the entries fit one request. */
static uint32_t batch_count(const struct rk_entry_in *entries, size_t left)
{
    size_t size = 0, tag_size = 0;
    uint32_t count = 0;
    for (uint32_t i = 0; i < entries->tags.count; i++)
        tag_size += entries->tags.items[i].size;
    for (; count < left && count < RK_BATCH_MAX; count++) {
        size += entries[count].key.size + entries[count].value.bytes.size + tag_size;
        if (size > BATCH_BYTES) break;
    }
    return count;
}

static enum rk_status put_batch(struct putting *putting, size_t first, uint32_t count,
                                rukun_error *err)
{
    struct rk_request request = {.op = RK_OP_CACHE_PUT, .forward = true, .is_bulk = true};
    struct rk_call *call = NULL;
    struct rk_arena arena;
    struct rk_reply reply;
    request.entries = putting->entries + first;
    request.entry_count = count;
    RK_SET(&request, ENTRIES);
    if (putting->cache != NULL && putting->cache[0] != '\0') {
        request.cache = rk_slice_of_string(putting->cache);
        RK_SET(&request, CACHE);
    }
    rk_arena_init(&arena);
    enum rk_status status =
        rk_call_run(&call, putting->client, &request, 0, &arena, &reply, err);
    for (uint32_t i = 0; status == RK_OK && i < count && i < reply.result_count; i++)
        putting->versions[first + i] = reply.results[i].version;
    rk_call_free(call);
    rk_arena_fini(&arena);
    return status;
}

/* An entry that no batch has stored gets its own request, whose error explains why. */
static enum rk_status put_all(struct putting *putting, const char *const *keys,
                              const rukun_message *values, size_t count, rukun_error *err)
{
    enum rk_status status = RK_OK;
    for (size_t at = 0; at < count && status == RK_OK;) {
        uint32_t batched = batch_count(putting->entries + at, count - at);
        if (batched > 1) status = put_batch(putting, at, batched, err);
        for (size_t end = at + (batched > 1 ? batched : 1); at < end; at++)
            if (status == RK_OK && putting->versions[at] == 0)
                status = (enum rk_status)rukun_cache_put(
                    putting->client, putting->cache, keys[at], &values[at], putting->opts,
                    &putting->versions[at], err);
    }
    return status;
}

rukun_status rukun_cache_put_many(rukun_client *client, const char *cache,
                                  const char *const *keys, const rukun_message *values,
                                  size_t count, const rukun_put_opts *opts,
                                  uint64_t *versions, rukun_error *err)
{
    struct putting putting = {.client = client, .cache = cache, .opts = opts};
    RK_GUARD(guard, putting_end, &putting);
    enum rk_status status = rk_client_check(client, err);
    if (status == RK_OK)
        status = rk_put_opts_take(&putting.request, putting.tag_names, opts, err);
    if (status == RK_OK && count != 0)
        status = entries_take(&putting, keys, values, count, err);
    if (status == RK_OK) status = put_all(&putting, keys, values, count, err);
    for (size_t i = 0; i < count; i++) {
        uint64_t version = putting.versions != NULL ? putting.versions[i] : 0;
        if (versions != NULL) versions[i] = version;
        if (version != 0 && status != RK_OK && err != NULL)
            err->outcome = RUKUN_OUTCOME_UNKNOWN;
    }
    return (rukun_status)status;
}
