/* tags.c - the tags of cache entries. */
#include "cache/cache.h"
#include "cache/value.h"

#include <string.h>

enum rk_status rk_tags_take(struct rk_request *request, struct rk_slice *names,
                            const char *const *tags, rukun_error *err)
{
    uint32_t count = 0;
    for (; tags[count] != NULL && count < RK_TAGS_MAX; count++)
        names[count] = rk_slice_of_string(tags[count]);
    if (tags[count] != NULL || (count == 0 && request->op == RK_OP_CACHE_INVALIDATE))
        return rk_error_set(err, RK_ERANGE, "tags: expected 1 to %d tags", RK_TAGS_MAX);
    if (count == 0) return RK_OK;
    request->tags = (struct rk_strings){names, count};
    RK_SET(request, TAGS);
    return RK_OK;
}

enum rk_status rk_tags_join(struct rk_slice *out, struct rk_strings tags,
                            struct rk_arena *arena)
{
    size_t size = tags.count;
    if (tags.count == 0) return RK_OK;
    for (uint32_t i = 0; i < tags.count; i++)
        size += tags.items[i].size;
    uint8_t *at = rk_arena_calloc(arena, size, 1);
    if (at == NULL) return RK_ENOMEM;
    *out = rk_slice_of(at, size);
    for (uint32_t i = 0; i < tags.count; at += tags.items[i++].size + 1)
        if (tags.items[i].size != 0) memcpy(at, tags.items[i].data, tags.items[i].size);
    return RK_OK;
}

const char *rukun_value_tag(const rukun_value *value, size_t index)
{
    for (size_t at = 0; value != NULL && at < value->tags.size; index--) {
        const char *tag = (const char *)value->tags.data + at;
        if (index == 0) return tag;
        at += strlen(tag) + 1;
    }
    return NULL;
}

enum rk_status rk_invalidate_tags_call(struct rk_call **out, rukun_client *client,
                                       const char *cache, const char *const *tags,
                                       rukun_error *err)
{
    struct rk_request request = {.op = RK_OP_CACHE_INVALIDATE, .forward = true};
    struct rk_slice names[RK_TAGS_MAX];
    if (tags == NULL) return rk_error_set(err, RK_EINVAL, "tags is NULL");
    if (cache != NULL && cache[0] != '\0') {
        request.cache = rk_slice_of_string(cache);
        RK_SET(&request, CACHE);
    }
    enum rk_status status = rk_client_check(client, err);
    if (status == RK_OK) status = rk_tags_take(&request, names, tags, err);
    return status == RK_OK ? rk_call_new(out, client, &request, 0, err) : status;
}

rukun_status rukun_cache_invalidate_tags(rukun_client *client, const char *cache,
                                         const char *const *tags, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_invalidate_tags_call(&call, client, cache, tags, err);
    return (rukun_status)(status == RK_OK ? rk_call_wait_status(call, err) : status);
}
