/* put_many.c - stores many entries of a cache with few requests. */
#include "cache/cache.h"

#include "base/alloc.h"
#include "util/unwind.h"

enum { BATCH_BYTES = 1 << 20 };

struct putting {
    rukun_client *client;
    const char *cache;
    const char *const *keys;
    const rukun_message *values;
    size_t count;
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

static enum rk_status entries_take(struct putting *putting, rukun_error *err)
{
    const char *const *keys = putting->keys;
    const rukun_message *values = putting->values;
    size_t count = putting->count;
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

static enum rk_status putting_begin(struct putting *putting, rukun_error *err)
{
    enum rk_status status = rk_client_check(putting->client, err);
    if (status == RK_OK)
        status =
            rk_put_opts_take(&putting->request, putting->tag_names, putting->opts, err);
    return status == RK_OK && putting->count != 0 ? entries_take(putting, err) : status;
}

/* How many entries from `first` on share a request; at least one. */
static uint32_t batch_size(const struct putting *putting, size_t first)
{
    const struct rk_entry_in *entries = putting->entries + first;
    size_t size = 0, tag_size = 0;
    uint32_t count = 0;
    for (uint32_t i = 0; i < entries->tags.count; i++)
        tag_size += entries->tags.items[i].size;
    for (; count < putting->count - first && count < RK_BATCH_MAX; count++) {
        size += entries[count].key.size + entries[count].value.bytes.size + tag_size;
        if (size > BATCH_BYTES) break;
    }
    return count > 1 ? count : 1;
}

static enum rk_status batch_call(struct rk_call **out, const struct putting *putting,
                                 size_t first, uint32_t count, rukun_error *err)
{
    if (count == 1)
        return rk_put_call(out, putting->client, putting->cache, putting->keys[first],
                           &putting->values[first], putting->opts, err);
    struct rk_request request = {.op = RK_OP_CACHE_PUT, .forward = true, .is_bulk = true};
    request.entries = putting->entries + first;
    request.entry_count = count;
    RK_SET(&request, ENTRIES);
    if (putting->cache != NULL && putting->cache[0] != '\0') {
        request.cache = rk_slice_of_string(putting->cache);
        RK_SET(&request, CACHE);
    }
    return rk_call_new(out, putting->client, &request, 0, err);
}

static void versions_take(uint64_t *versions, uint32_t count, const struct rk_reply *reply)
{
    if (count == 1) versions[0] = reply->version;
    for (uint32_t i = 0; count > 1 && i < count && i < reply->result_count; i++)
        versions[i] = reply->results[i].version;
}

/* An error has an unknown outcome if some entry is stored. */
static enum rk_status ended(enum rk_status status, const uint64_t *versions, size_t count,
                            rukun_error *err)
{
    for (size_t i = 0; status != RK_OK && versions != NULL && i < count; i++)
        if (versions[i] != 0) rk_error_set_unknown(err);
    return status;
}

/* --- blocking */

static enum rk_status put_batch(struct putting *putting, size_t first, uint32_t count,
                                rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = batch_call(&call, putting, first, count, err);
    if (status != RK_OK) return status;
    struct rk_arena arena;
    struct rk_reply reply;
    rk_arena_init(&arena);
    status = rk_call_wait(call, &arena, &reply, err);
    if (status == RK_OK) {
        versions_take(putting->versions + first, count, &reply);
        rk_call_free(call);
    }
    rk_arena_fini(&arena);
    return status;
}

/* An entry that no batch has stored gets its own request, whose error explains why. */
static enum rk_status put_all(struct putting *putting, rukun_error *err)
{
    enum rk_status status = RK_OK;
    for (size_t at = 0; at < putting->count && status == RK_OK;) {
        uint32_t size = batch_size(putting, at);
        if (size > 1) status = put_batch(putting, at, size, err);
        for (size_t end = at + size; at < end; at++)
            if (status == RK_OK && putting->versions[at] == 0)
                status = put_batch(putting, at, 1, err);
    }
    return status;
}

rukun_status rukun_cache_put_many(rukun_client *client, const char *cache,
                                  const char *const *keys, const rukun_message *values,
                                  size_t count, const rukun_put_opts *opts,
                                  uint64_t *versions, rukun_error *err)
{
    struct putting putting = {.client = client,
                              .cache = cache,
                              .keys = keys,
                              .values = values,
                              .count = count,
                              .opts = opts};
    RK_GUARD(guard, putting_end, &putting);
    enum rk_status status = putting_begin(&putting, err);
    if (status == RK_OK) status = put_all(&putting, err);
    for (size_t i = 0; versions != NULL && i < count; i++)
        versions[i] = putting.versions != NULL ? putting.versions[i] : 0;
    return (rukun_status)ended(status, putting.versions, count, err);
}

/* --- non-blocking */

static enum rk_status calls_fill(struct rk_puts *puts, const struct putting *putting,
                                 rukun_error *err)
{
    size_t count = 0;
    for (size_t at = 0; at < putting->count; at += batch_size(putting, at))
        count++;
    puts->calls = rk_calloc(count + 1, sizeof(struct rk_call *));
    puts->sizes = rk_calloc(count + 1, sizeof(*puts->sizes));
    if (puts->calls == NULL || puts->sizes == NULL)
        return rk_error_set(err, RK_ENOMEM, "out of memory");
    enum rk_status status = RK_OK;
    for (size_t at = 0; status == RK_OK && at < putting->count; puts->call_count++) {
        uint32_t size = puts->sizes[puts->call_count] = batch_size(putting, at);
        status = batch_call(&puts->calls[puts->call_count], putting, at, size, err);
        at += size;
    }
    return status;
}

enum rk_status rk_puts_new(struct rk_puts **out, rukun_client *client, const char *cache,
                           const char *const *keys, const rukun_message *values,
                           size_t count, const rukun_put_opts *opts, rukun_error *err)
{
    struct rk_puts *puts = *out = rk_calloc(1, sizeof(*puts));
    if (puts == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    struct putting putting = {.client = client,
                              .cache = cache,
                              .keys = keys,
                              .values = values,
                              .count = count,
                              .opts = opts};
    enum rk_status status = putting_begin(&putting, err);
    if (status == RK_OK) status = calls_fill(puts, &putting, err);
    puts->count = count;
    puts->versions = putting.versions;
    rk_free(putting.entries);
    return status;
}

/* A rejected entry is not sent again, because it would overtake later writes to its key. */
static enum rk_status batch_finish(struct rk_puts *puts, size_t index, size_t first,
                                   rukun_error *err)
{
    struct rk_arena arena;
    struct rk_reply reply;
    rk_arena_init(&arena);
    enum rk_status status = rk_call_result(puts->calls[index], &arena, &reply, err);
    if (status == RK_OK) versions_take(puts->versions + first, puts->sizes[index], &reply);
    for (uint32_t i = 0; status == RK_OK && i < puts->sizes[index]; i++) {
        if (puts->versions[first + i] != 0) continue;
        bool has_reason = i < reply.result_count && reply.results[i].status != RK_OK;
        status = has_reason ? reply.results[i].status : RK_EPROTO;
        (void)rk_error_set(err, status, "keys[%zu] was not stored: %s", first + i,
                           rk_status_info(status)->title);
    }
    rk_arena_fini(&arena);
    return status;
}

enum rk_status rk_puts_finish(struct rk_puts *puts, rukun_error *err)
{
    enum rk_status status = RK_OK;
    for (size_t i = 0, first = 0; i < puts->call_count; first += puts->sizes[i++]) {
        rukun_error own;
        enum rk_status own_status = batch_finish(puts, i, first, &own);
        if (own_status == RK_OK) continue;
        if (status == RK_OK) rk_error_copy(err, &own);
        if (status == RK_OK) status = own_status;
        if (own.outcome == RUKUN_OUTCOME_UNKNOWN) rk_error_set_unknown(err);
    }
    while (puts->call_count > 0)
        rk_call_free(puts->calls[--puts->call_count]);
    return ended(status, puts->versions, puts->count, err);
}

void rk_puts_free(struct rk_puts *puts)
{
    if (puts == NULL) return;
    for (size_t i = 0; i < puts->call_count; i++)
        rk_call_free(puts->calls[i]);
    rk_free(puts->calls);
    rk_free(puts->sizes);
    rk_free(puts->versions);
    rk_free(puts);
}
