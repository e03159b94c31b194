/* batch.c - reads many keys of a cache with one request. */
#include "cache/cache.h"
#include "cache/value.h"

#include "base/alloc.h"

struct rukun_values {
    struct rk_call *call; /* its response has the bytes of the values */
    struct rk_arena arena;
    size_t count;
    struct rukun_value items[]; /* `encoding` is 0 for a key without a value */
};

enum rk_status rk_get_many_call(struct rk_call **out, struct rukun_client *client,
                                const char *cache, const char *const *keys, size_t count,
                                bool must_confirm, rukun_error *err)
{
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return status;
    if (keys == NULL) return rk_error_set(err, RK_EINVAL, "keys is NULL");
    if (count == 0 || count > UINT32_MAX)
        return rk_error_set(err, RK_ERANGE, "keys: %zu is out of range (1 to %d)", count,
                            RK_BATCH_MAX);
    struct rk_slice *names = rk_calloc(count, sizeof(*names));
    if (names == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    for (size_t i = 0; i < count && status == RK_OK; i++) {
        if (keys[i] != NULL)
            names[i] = rk_slice_of_string(keys[i]);
        else
            status = rk_error_set(err, RK_EINVAL,
                                  "keys[%zu]: expected a string without NUL characters", i);
    }
    struct rk_request request = {.op = RK_OP_CACHE_GET, .forward = true, .is_bulk = true};
    request.keys = (struct rk_strings){names, (uint32_t)count};
    RK_SET(&request, KEYS);
    if (must_confirm) {
        request.consistency = RK_CONSISTENCY_LINEARIZABLE;
        RK_SET(&request, CONSISTENCY);
    }
    if (cache != NULL && cache[0] != '\0') {
        request.cache = rk_slice_of_string(cache);
        RK_SET(&request, CACHE);
    }
    if (status == RK_OK) status = rk_call_new(out, client, &request, 0, err);
    rk_free(names);
    return status;
}

enum rk_status rk_values_take(rukun_values **out, struct rk_call *call,
                              struct rk_arena *arena, struct rk_reply *reply,
                              rukun_error *err)
{
    rukun_values *values =
        rk_calloc(1, sizeof(*values) + reply->entry_count * sizeof(values->items[0]));
    enum rk_status status = values != NULL ? RK_OK : RK_ENOMEM;
    for (uint32_t i = 0; i < reply->entry_count && status == RK_OK; i++) {
        struct rk_entry_out *entry = &reply->entries[i];
        if (!entry->found) continue;
        status = rk_tags_join(&values->items[i].tags, entry->tags, arena);
        if (status == RK_OK) status = rk_cache_value(call->client, &entry->value, arena);
        if (status == RK_OK) status = rk_call_terminate(call, &entry->value.bytes, arena);
        values->items[i].data = entry->value.bytes;
        values->items[i].encoding = (rukun_encoding)entry->value.encoding;
        values->items[i].version = entry->version;
        values->items[i].is_stale = entry->stale;
    }
    if (status != RK_OK) {
        rk_free(values);
        return rk_error_set(err, RK_ENOMEM, "out of memory");
    }
    values->call = call;
    values->count = reply->entry_count;
    values->arena = *arena; /* moved */
    rk_arena_init(arena);
    *out = values;
    return RK_OK;
}

static rukun_status get_many(rukun_values **out, rukun_client *client, const char *cache,
                             const char *const *keys, size_t count, bool must_confirm,
                             rukun_error *err)
{
    if (out == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "out is NULL");
    *out = NULL;
    struct rk_call *call = NULL;
    enum rk_status status =
        rk_get_many_call(&call, client, cache, keys, count, must_confirm, err);
    if (status != RK_OK) return (rukun_status)status;
    struct rk_arena arena;
    struct rk_reply reply;
    rk_arena_init(&arena);
    status = rk_call_wait(call, &arena, &reply, err);
    if (status == RK_OK) {
        status = rk_values_take(out, call, &arena, &reply, err);
        if (status != RK_OK) rk_call_free(call);
    }
    rk_arena_fini(&arena);
    return (rukun_status)status;
}

rukun_status rukun_cache_get_many(rukun_values **out, rukun_client *client,
                                  const char *cache, const char *const *keys, size_t count,
                                  rukun_error *err)
{
    return get_many(out, client, cache, keys, count, false, err);
}

rukun_status rukun_cache_get_many_latest(rukun_values **out, rukun_client *client,
                                         const char *cache, const char *const *keys,
                                         size_t count, rukun_error *err)
{
    return get_many(out, client, cache, keys, count, true, err);
}

const rukun_value *rukun_values_at(const rukun_values *values, size_t index)
{
    if (values == NULL || index >= values->count) return NULL;
    return values->items[index].encoding != 0 ? &values->items[index] : NULL;
}

void rukun_values_free(rukun_values *values)
{
    if (values == NULL) return;
    rk_call_free(values->call);
    rk_arena_fini(&values->arena);
    rk_free(values);
}
