/* cache.c - the calls of caches. */
#include "cache/cache.h"
#include "cache/value.h"
#include "shared/options.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"

static enum rk_status begin(struct rk_request *request, enum rk_op op, rukun_client *client,
                            const char *cache, const char *key, rukun_error *err)
{
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return status;
    if (key == NULL) return rk_error_set(err, RK_EINVAL, "key is NULL");
    memset(request, 0, sizeof(*request));
    request->op = op;
    request->forward = true;
    request->key = rk_slice_of_string(key);
    RK_SET(request, KEY);
    if (cache != NULL && cache[0] != '\0') {
        request->cache = rk_slice_of_string(cache);
        RK_SET(request, CACHE);
    }
    return RK_OK;
}

/* A zeroed option means any version, whereas the request's 0 means no entry. */
static void version_require(struct rk_request *request, uint64_t if_version)
{
    if (if_version == 0) return;
    request->if_version = if_version == RUKUN_VERSION_ABSENT ? 0 : if_version;
    RK_SET(request, IF_VERSION);
}

enum rk_status rk_put_opts_take(struct rk_request *request, struct rk_slice *tag_names,
                                const rukun_put_opts *given, rukun_error *err)
{
    rukun_put_opts own, *opts = &own;
    rukun_put_opts_init(opts);
    enum rk_status status = RK_OPTIONS_TAKE(opts, given, "opts", err);
    if (status != RK_OK) return status;
#define TAKE(member, NAME)                                                                 \
    if (opts->member != 0) {                                                               \
        request->member = opts->member;                                                    \
        RK_SET(request, NAME);                                                             \
    }
    TAKE(ttl_ms, TTL_MS)
    TAKE(soft_ttl_ms, SOFT_TTL_MS)
    TAKE(fence, FENCE)
#undef TAKE
    version_require(request, opts->if_version);
    if (opts->if_absent) {
        request->if_absent = true;
        RK_SET(request, IF_ABSENT);
    }
    if (opts->fence_name != NULL) {
        request->fence_name = rk_slice_of_string(opts->fence_name);
        RK_SET(request, FENCE_NAME);
    }
    return opts->tags != NULL ? rk_tags_take(request, tag_names, opts->tags, err) : RK_OK;
}

enum rk_status rk_put_value_take(struct rk_value *out, const rukun_message *value,
                                 rukun_error *err)
{
    if (value == NULL || (value->data == NULL && value->size != 0))
        return rk_error_set(err, RK_EINVAL, "value is NULL");
    if (value->encoding < RUKUN_JSON || value->encoding > RUKUN_RAW)
        return rk_error_set(
            err, RK_ERANGE,
            "encoding: must be RUKUN_JSON, RUKUN_MSGPACK or RUKUN_RAW, got %d",
            (int)value->encoding);
    *out =
        (struct rk_value){rk_slice_of(value->data, value->size), (uint8_t)value->encoding};
    return RK_OK;
}

enum rk_status rk_put_call(struct rk_call **out, struct rukun_client *client,
                           const char *cache, const char *key, const rukun_message *value,
                           const rukun_put_opts *opts, rukun_error *err)
{
    struct rk_request request;
    struct rk_slice tag_names[RK_TAGS_MAX];
    enum rk_status status = begin(&request, RK_OP_CACHE_PUT, client, cache, key, err);
    if (status == RK_OK) status = rk_put_value_take(&request.value, value, err);
    if (status != RK_OK) return status;
    RK_SET(&request, VALUE);
    if (opts != NULL) status = rk_put_opts_take(&request, tag_names, opts, err);
    return status == RK_OK ? rk_call_new(out, client, &request, 0, err) : status;
}

rukun_status rukun_cache_put(rukun_client *client, const char *cache, const char *key,
                             const rukun_message *value, const rukun_put_opts *opts,
                             uint64_t *version, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_put_call(&call, client, cache, key, value, opts, err);
    struct rk_reply reply;
    if (status == RK_OK) status = rk_call_wait_numbers(call, &reply, err);
    if (status == RK_OK && version != NULL) *version = reply.version;
    return (rukun_status)status;
}

enum rk_status rk_get_call(struct rk_call **out, struct rukun_client *client,
                           const char *cache, const char *key, rukun_error *err)
{
    return rk_get_call_as(out, client, cache, key, false, err);
}

enum rk_status rk_get_call_as(struct rk_call **out, struct rukun_client *client,
                              const char *cache, const char *key, bool must_confirm,
                              rukun_error *err)
{
    struct rk_request request;
    enum rk_status status = begin(&request, RK_OP_CACHE_GET, client, cache, key, err);
    if (status != RK_OK) return status;
    request.keys.items = &request.key;
    request.keys.count = 1;
    if (must_confirm) {
        request.consistency = RK_CONSISTENCY_LINEARIZABLE;
        RK_SET(&request, CONSISTENCY);
    }
    return rk_call_new(out, client, &request, 0, err);
}

/* How long the answer stays true by itself, counted from when it was asked for. */
static uint64_t until(const struct rk_call *call, const struct rk_reply *reply)
{
    uint64_t left = reply->ttl_ms != 0 ? reply->ttl_ms : UINT64_MAX;
    if (reply->lease_ms != 0 && reply->lease_ms < left) left = reply->lease_ms;
    return left < UINT64_MAX - call->started_ms ? call->started_ms + left : UINT64_MAX;
}

enum rk_status rk_cache_value(const struct rukun_client *client, struct rk_value *value,
                              struct rk_arena *arena)
{
    return client->converts_cache_values ? rk_call_value(client, value, arena) : RK_OK;
}

enum rk_status rk_value_take(rukun_value **out, struct rk_call *call,
                             struct rk_arena *arena, struct rk_reply *reply,
                             rukun_error *err)
{
    rukun_value *value = rk_calloc(1, sizeof(*value));
    if (value == NULL || rk_tags_join(&value->tags, reply->tags, arena) != RK_OK ||
        rk_cache_value(call->client, &reply->value, arena) != RK_OK ||
        rk_call_terminate(call, &reply->value.bytes, arena) != RK_OK) {
        rk_free(value);
        return rk_error_set(err, RK_ENOMEM, "out of memory");
    }
    atomic_init(&value->references, 1);
    value->call = call;
    value->arena = *arena; /* moved */
    rk_arena_init(arena);
    value->data = reply->value.bytes;
    value->encoding = (rukun_encoding)reply->value.encoding;
    value->version = reply->version;
    value->ttl_ms = reply->ttl_ms;
    value->is_stale = reply->stale;
    value->until_ms = until(call, reply);
    *out = value;
    return RK_OK;
}

static rukun_status get(rukun_value **out, rukun_client *client, const char *cache,
                        const char *key, bool must_confirm, rukun_error *err)
{
    if (out == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "out is NULL");
    *out = NULL;
    struct rk_call *call = NULL;
    enum rk_status status = rk_get_call_as(&call, client, cache, key, must_confirm, err);
    if (status != RK_OK) return (rukun_status)status;
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    status = rk_call_wait(call, &arena, &reply, err);
    if (status == RK_OK) {
        if (reply.found) status = rk_value_take(out, call, &arena, &reply, err);
        if (*out == NULL) rk_call_free(call);
    }
    rk_arena_fini(&arena);
    return (rukun_status)status;
}

rukun_status rukun_cache_get(rukun_value **out, rukun_client *client, const char *cache,
                             const char *key, rukun_error *err)
{
    return get(out, client, cache, key, false, err);
}

rukun_status rukun_cache_get_latest(rukun_value **out, rukun_client *client,
                                    const char *cache, const char *key, rukun_error *err)
{
    return get(out, client, cache, key, true, err);
}

const void *rukun_value_data(const rukun_value *value, size_t *size)
{
    if (size != NULL) *size = value != NULL ? value->data.size : 0;
    return value != NULL && value->data.data != NULL ? (const void *)value->data.data : "";
}

rukun_encoding rukun_value_encoding(const rukun_value *value)
{
    return value != NULL ? value->encoding : RUKUN_RAW;
}

uint64_t rukun_value_version(const rukun_value *value)
{
    return value != NULL ? value->version : RUKUN_VERSION_ABSENT;
}

int rukun_value_is_stale(const rukun_value *value)
{
    return value != NULL && value->is_stale;
}

uint64_t rukun_value_ttl_ms(const rukun_value *value)
{
    return value != NULL ? value->ttl_ms : 0;
}

void rukun_value_free(rukun_value *value)
{
    if (value == NULL ||
        atomic_fetch_sub_explicit(&value->references, 1, memory_order_acq_rel) != 1)
        return;
    rk_call_free(value->call);
    rk_arena_fini(&value->arena);
    rk_free(value);
}

enum rk_status rk_delete_call(struct rk_call **out, struct rukun_client *client,
                              const char *cache, const char *key, uint64_t if_version,
                              rukun_error *err)
{
    struct rk_request request;
    enum rk_status status = begin(&request, RK_OP_CACHE_DELETE, client, cache, key, err);
    if (status != RK_OK) return status;
    request.keys.items = &request.key;
    request.keys.count = 1;
    version_require(&request, if_version);
    return rk_call_new(out, client, &request, 0, err);
}

rukun_status rukun_cache_delete(rukun_client *client, const char *cache, const char *key,
                                uint64_t if_version, int *deleted, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_delete_call(&call, client, cache, key, if_version, err);
    struct rk_reply reply;
    if (status == RK_OK) status = rk_call_wait_numbers(call, &reply, err);
    if (status == RK_OK && deleted != NULL) *deleted = reply.deleted;
    return (rukun_status)status;
}

enum rk_status rk_add_call(struct rk_call **out, struct rukun_client *client,
                           const char *cache, const char *key, int64_t delta,
                           int64_t initial, uint64_t ttl_ms, rukun_error *err)
{
    struct rk_request request;
    enum rk_status status = begin(&request, RK_OP_CACHE_ADD, client, cache, key, err);
    if (status != RK_OK) return status;
    request.delta = delta;
    RK_SET(&request, DELTA);
    request.initial = initial;
    RK_SET(&request, INITIAL);
    if (ttl_ms != 0) {
        request.ttl_ms = ttl_ms;
        RK_SET(&request, TTL_MS);
    }
    return rk_call_new(out, client, &request, 0, err);
}

rukun_status rukun_cache_add(rukun_client *client, const char *cache, const char *key,
                             int64_t delta, int64_t initial, uint64_t ttl_ms,
                             int64_t *value, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status =
        rk_add_call(&call, client, cache, key, delta, initial, ttl_ms, err);
    struct rk_reply reply;
    if (status == RK_OK) status = rk_call_wait_numbers(call, &reply, err);
    if (status == RK_OK && value != NULL) *value = reply.number_value;
    return (rukun_status)status;
}
