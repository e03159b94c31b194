/* Applies a fencing token to all keys of a hash tag where those keys are in several slots.
 *
 * No script can then check the tag's token and store the entry in one step. A put first
 * raises the tag's token and registers itself as in flight, and unregisters when it is
 * done. A put with a higher token finds the registered ones, and raises the token of each
 * of their keys before it goes on. An older put has therefore either landed before the
 * newer one, or is rejected. */
#include "redis/caches/caches_internal.h"

#include "base/slot.h"

#include <inttypes.h>
#include <stdio.h>

enum { HIGHEST, OLDER_PUT, OLDER_KEY, REPLY_END }; /* the response to `begin` */

struct numbers {
    char fence[24], id[24];
};

struct rk_slice rk_cache_tag_key(const struct rk_cache_call *call)
{
    struct rk_slice tag = rk_tag_of_name(call->parts[0].key);
    if (!RK_HAS(&call->request, FENCE) || !RK_HAS(&call->request, FENCE_NAME) ||
        tag.size == 0)
        return RK_SLICE_EMPTY;
    return rk_slice_of(tag.data - 1, tag.size + 2);
}

static void args_fill(struct rk_slice args[RK_RAISE_END], struct numbers *numbers,
                      const struct rk_cache_call *call, const char *operation)
{
    (void)snprintf(numbers->fence, sizeof(numbers->fence), "%" PRIu64, call->request.fence);
    (void)snprintf(numbers->id, sizeof(numbers->id), "%" PRIx64, call->fenced.id);
    args[RK_RAISE_OP] = rk_slice_of_string(operation);
    args[RK_RAISE_FENCE] = rk_slice_of_string(numbers->fence);
    args[RK_RAISE_NAME] = call->request.fence_name;
    args[RK_RAISE_ID] = rk_slice_of_string(numbers->id);
    args[RK_RAISE_KEY] = call->parts[0].key;
    args[RK_RAISE_FENCED_PUT] = call->fenced.older_put;
}

static void step_send(struct rk_cache_call *call, const char *operation,
                      struct rk_slice key, rk_redis_done *done)
{
    struct rk_redis_caches *caches = call->caches;
    struct rk_slice args[RK_RAISE_END];
    struct numbers numbers;
    args_fill(args, &numbers, call, operation);
    (void)rk_caches_key(caches, 0, rk_cache_call_cache(call), key, ":fences");
    (void)rk_caches_key(caches, 1, rk_cache_call_cache(call), key, ":puts");
    (void)rk_cache_part_eval(&call->parts[0], &caches->fence, 2, args, RK_RAISE_END, done);
}

static void on_begun(void *context, const struct rk_redis_result *result);

static void on_older_fenced(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    struct rk_cache_call *call = part->call;
    if (rk_cache_part_came(part, result))
        step_send(call, "begin", rk_cache_tag_key(call), on_begun);
    rk_cache_call_check(call);
}

/* Even a stale token goes on, because only the put's script recognizes a retry. */
static void on_begun(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    struct rk_cache_call *call = part->call;
    if (!rk_cache_part_came(part, result)) {
        rk_cache_call_check(call);
    } else if (result->reply->elements < REPLY_END) {
        call->fenced.highest = rk_cache_reply_number(result->reply, HIGHEST);
        rk_cache_put_send(part);
        rk_cache_call_check(call);
    } else {
        call->fenced.older_put =
            rk_arena_copy(&call->arena, rk_cache_reply_text(result->reply, OLDER_PUT));
        if (call->fenced.older_put.size == 0)
            rk_cache_call_fail(call, RK_ENOMEM, NULL, "out of memory");
        else
            step_send(call, "raise", rk_cache_reply_text(result->reply, OLDER_KEY),
                      on_older_fenced);
        rk_cache_call_check(call);
    }
}

void rk_cache_fence_begin(struct rk_cache_call *call)
{
    RK_ASSERT(rk_cache_tag_key(call).size != 0 && call->fenced.id == 0);
    call->fenced.id = ++call->caches->last_reader;
    step_send(call, "begin", rk_cache_tag_key(call), on_begun);
}

/* If this fails, the next holder removes the registration, or it expires. */
void rk_cache_fence_end(struct rk_cache_call *call)
{
    struct rk_redis_caches *caches = call->caches;
    struct rk_slice args[RK_RAISE_END];
    struct numbers numbers;
    if (call->fenced.id == 0) return;
    args_fill(args, &numbers, call, "end");
    const struct rk_slice keys[] = {rk_caches_key(caches, 0, rk_cache_call_cache(call),
                                                  rk_cache_tag_key(call), ":fences"),
                                    rk_caches_key(caches, 1, rk_cache_call_cache(call),
                                                  rk_cache_tag_key(call), ":puts")};
    if (caches->keys[0].is_failed || caches->keys[1].is_failed) return;
    (void)rk_redis_eval(caches->redis,
                        &(struct rk_redis_eval){.script = &caches->fence,
                                                .keys = keys,
                                                .key_count = 2,
                                                .args = args,
                                                .arg_count = RK_RAISE_END,
                                                .ask = {.may_repeat = true}});
}
