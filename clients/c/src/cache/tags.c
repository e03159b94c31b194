/* tags.c - the tags of cache entries. */
#include "cache/cache.h"
#include "cache/value.h"
#include "jobs/steps.h"

#include <string.h>

enum rk_status rk_tags_take(struct rk_request *request, struct rk_slice *names,
                            const char *const *tags, rukun_error *err)
{
    uint32_t count = 0;
    for (; tags[count] != NULL && count < RK_TAGS_MAX; count++)
        names[count] = rk_slice_of_string(tags[count]);
    if (tags[count] != NULL)
        return rk_error_set(err, RK_ERANGE, "tags: an entry can have at most %d",
                            RK_TAGS_MAX);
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

struct invalidation {
    struct rk_request request;
    struct rk_strings rest; /* the tags that have yet to be sent */
};

static enum rk_status invalidate_next(struct rk_steps *steps, enum rk_status status,
                                      const struct rk_reply *reply)
{
    struct invalidation *state = steps->state;
    struct rk_strings *rest = &state->rest;
    if (status != RK_OK || rest->count == 0) return status;
    steps->has_effect = reply != NULL;
    uint32_t count = rest->count < RK_TAGS_MAX ? rest->count : RK_TAGS_MAX;
    state->request.tags = (struct rk_strings){rest->items, count};
    rest->items += count;
    rest->count -= count;
    return rk_steps_send(steps, &state->request, invalidate_next);
}

/* All tags are checked first, so that an invalid one changes nothing. */
static enum rk_status tags_keep(struct rk_strings *out, struct rk_steps *steps,
                                const char *const *tags)
{
    while (tags[out->count] != NULL)
        out->count++;
    out->items = rk_arena_calloc(&steps->arena, out->count + 1, sizeof(*out->items));
    enum rk_status status = out->items != NULL ? RK_OK : rk_steps_no_memory(steps);
    for (uint32_t i = 0; status == RK_OK && i < out->count; i++) {
        struct rk_slice tag = out->items[i] = rk_slice_of_string(tags[i]);
        if (tag.size == 0 || tag.size > RK_NAME_MAX || !rk_slice_is_utf8(tag))
            return rk_error_set(&steps->err, rk_slice_is_utf8(tag) ? RK_ERANGE : RK_EINVAL,
                                "tags[%u]: expected 1 to %d bytes of UTF-8", i,
                                RK_NAME_MAX);
        status = rk_steps_keep(steps, &out->items[i]);
    }
    return status;
}

enum rk_status rk_invalidate_tags_begin(struct rk_steps *steps, const char *cache,
                                        const char *const *tags)
{
    if (tags == NULL) return rk_error_set(&steps->err, RK_EINVAL, "tags is NULL");
    enum rk_status status = rk_client_check(steps->client, &steps->err);
    if (status != RK_OK) return status;
    struct invalidation *state = rk_steps_state(steps, sizeof(*state));
    if (state == NULL) return rk_steps_no_memory(steps);
    state->request = (struct rk_request){.op = RK_OP_CACHE_INVALIDATE, .forward = true};
    RK_SET(&state->request, TAGS);
    if (cache != NULL && cache[0] != '\0') {
        state->request.cache = rk_slice_of_string(cache);
        RK_SET(&state->request, CACHE);
    }
    status = rk_steps_keep(steps, &state->request.cache);
    if (status == RK_OK) status = tags_keep(&state->rest, steps, tags);
    return invalidate_next(steps, status, NULL);
}

rukun_status rukun_cache_invalidate_tags(rukun_client *client, const char *cache,
                                         const char *const *tags, rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    return rk_steps_run(&steps, rk_invalidate_tags_begin(&steps, cache, tags), err);
}
