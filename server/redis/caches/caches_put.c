/* cache.put: one script for each entry. In a Cluster, the tags of an entry and then the
 * fencing token of its hash tag take earlier steps. */
#include "redis/caches/caches_internal.h"
#include "api/delivery_id.h"
#include "base/slot.h"
#include "redis/keys/names.h"

#include <inttypes.h>

static struct rk_slice word_of(uint8_t encoding)
{
    static const char *const words[] = {"", "json", "msgpack", "raw"};
    return rk_slice_of_string(words[encoding]);
}

static struct rk_slice flag(bool is_set)
{
    return is_set ? RK_SLICE_LITERAL("1") : RK_SLICE_EMPTY;
}

bool rk_cache_token_time(const struct rk_cache_call *call, uint64_t *out)
{
    struct rk_fill_token token;
    struct rk_slice cache = rk_cache_call_cache(call);
    struct rk_slice key = call->parts[0].key;
    if (rk_fill_token_parse(&token, call->request.fill_token) != RK_OK) return false;
    *out = token.index;
    return token.history == call->caches->history &&
           token.key_hash == (uint32_t)rk_hash_seeded(key, rk_hash(cache));
}

void rk_cache_put_refused(struct rk_cache_call *call, const struct redisReply *reply)
{
    uint64_t number = rk_cache_reply_number(reply, 1);
    if (rk_cache_reply_is(reply, "fence")) {
        call->failure.fence = number;
        rk_cache_call_fail(call, RK_EFENCE, "fence", "fence %" PRIu64 " is below %" PRIu64,
                           call->request.fence, number);
    } else if (rk_cache_reply_is(reply, "untagged")) {
        rk_cache_call_fail(call, RK_EINVAL, "fence_name",
                           "fence_name needs a key with a hash tag");
    } else if (rk_cache_reply_is(reply, "exists")) {
        call->failure.version = number;
        rk_cache_call_fail(call, RK_EEXIST, "if_absent",
                           "the key has an entry of version %" PRIu64, number);
    } else if (rk_cache_reply_is(reply, "version")) {
        call->failure.version = number;
        rk_cache_call_fail(call, RK_EVERSION, "if_version",
                           "the version is %" PRIu64 ", not %" PRIu64, number,
                           call->request.if_version);
    } else if (rk_cache_reply_is(reply, "void_tag")) {
        rk_cache_call_fail(call, RK_EVOID, "fill_token",
                           "a tag was invalidated since the token was given");
    } else {
        rk_cache_call_fail(call, RK_EVOID, "fill_token",
                           "the key was changed or deleted since the token was given");
    }
}

static struct rk_entry_in entry_of(const struct rk_cache_part *part)
{
    const struct rk_cache_call *call = part->call;
    struct rk_entry_in in =
        rk_request_entry(&call->request, (uint32_t)(part - call->parts));
    if (in.ttl_ms == 0 && !RK_HAS(&call->request, TTL_MS))
        in.ttl_ms = rk_caches_setting_ttl(call->caches, rk_cache_call_cache(call));
    return in;
}

static void on_put(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    struct rk_cache_call *call = part->call;
    if (rk_cache_tags_intercept(part, result, rk_cache_put_send)) return;
    if (result->status != RK_EUNKNOWN) rk_cache_fence_end(call); /* or it may yet land */
    if (rk_cache_change_came(part, result)) {
        if (rk_cache_reply_is(result->reply, "ok")) {
            rk_cache_part_changed(part, rk_cache_reply_number(result->reply, 1));
            call->results[part - call->parts].version = part->position;
            if (result->reply->elements > 2)
                rk_cache_part_count(part, rk_cache_reply_number(result->reply, 2) != 0,
                                    entry_of(part).value.bytes.size);
        } else {
            rk_cache_put_refused(call, result->reply);
        }
    }
    rk_cache_call_check(call);
}

static struct rk_slice optional(struct rk_cache_number *out, bool is_given, uint64_t value)
{
    return is_given ? rk_cache_number(out, value) : RK_SLICE_EMPTY;
}

void rk_cache_put_send(struct rk_cache_part *part)
{
    struct rk_cache_call *call = part->call;
    const struct rk_request *request = &call->request;
    struct rk_redis_caches *caches = call->caches;
    const struct rk_entry_in in = entry_of(part);
    struct rk_slice cache = rk_cache_call_cache(call);
    struct rk_cache_number numbers[7];
    uint32_t key_count = 3;
    (void)rk_caches_key(caches, 0, cache, part->key, "");
    (void)rk_caches_key(caches, 1, cache, part->key, ":fill");
    (void)rk_caches_key(caches, 2, cache, part->key, ":fences");
    if (rk_cache_tag_key(call).size != 0 && call->fenced.id == 0)
        (void)rk_caches_key(caches, key_count++, cache, rk_cache_tag_key(call), ":fences");
    rk_caches_request_key(call, key_count++, ":request:");
    struct rk_slice args[RK_PUT_END] = {
        [RK_PUT_VALUE] = in.value.bytes,
        [RK_PUT_ENCODING] = word_of(in.value.encoding),
        [RK_PUT_TTL_MS] = rk_cache_number(&numbers[0], in.ttl_ms),
        [RK_PUT_SOFT_TTL_MS] = rk_cache_number(&numbers[1], in.soft_ttl_ms),
        [RK_PUT_IF_VERSION] =
            optional(&numbers[2], RK_HAS(request, IF_VERSION), request->if_version),
        [RK_PUT_IF_ABSENT] = flag(request->if_absent),
        [RK_PUT_TOKEN] = optional(&numbers[3], part->token != 0, part->token),
        [RK_PUT_FENCE] = optional(&numbers[4], RK_HAS(request, FENCE), request->fence),
        [RK_PUT_FENCE_NAME] = request->fence_name,
        [RK_PUT_HAS_TAG] = flag(rk_tag_of_name(part->key).size != 0),
        [RK_PUT_TAG_FENCE] =
            optional(&numbers[5], call->fenced.highest != 0, call->fenced.highest),
        [RK_PUT_TAGS] = part->tags,
        [RK_PUT_INVALIDATED_US] =
            optional(&numbers[6], part->invalidated_us != 0, part->invalidated_us),
    };
    (void)rk_cache_change_eval(part, &caches->put, key_count, args, RK_PUT_END, on_put);
}

static void fence_and_send(struct rk_cache_part *part)
{
    struct rk_cache_call *call = part->call;
    if (rk_cache_tag_key(call).size != 0 && rk_redis_has_slots(call->caches->redis))
        rk_cache_fence_begin(call);
    else
        rk_cache_put_send(part);
}

static void part_start(struct rk_cache_part *part)
{
    struct rk_cache_call *call = part->call;
    struct rk_buf *text = &call->caches->text;
    const struct rk_entry_in in = entry_of(part);
    call->results[part - call->parts].id = part->key;
    if (in.tags.count != 0) {
        rk_buf_reset(text);
        rk_redis_tags_print(text, in.tags.items, in.tags.count, "0");
        part->tags = rk_arena_copy(&call->arena, rk_buf_slice(text));
        if (text->is_failed || part->tags.size == 0) {
            rk_cache_call_fail(call, RK_ENOMEM, NULL, "out of memory");
            return;
        }
    }
    if (in.tags.count != 0 && rk_redis_has_slots(call->caches->redis))
        rk_cache_tags_keep(part, in.ttl_ms, fence_and_send);
    else
        fence_and_send(part);
}

static void check_token(struct rk_cache_call *call)
{
    struct rk_fill_token unused;
    if (rk_cache_token_time(call, &call->parts[0].token)) return;
    bool is_token = rk_fill_token_parse(&unused, call->request.fill_token) == RK_OK;
    rk_cache_call_fail(call, is_token ? RK_EVOID : RK_ERANGE, "fill_token",
                       is_token ? "the key was changed or deleted since the token was given"
                                : "this is no fill token");
}

void rk_cache_put_start(struct rk_cache_call *call)
{
    if (rk_request_needs_cache_ttl(&call->request) &&
        rk_caches_setting_ttl(call->caches, rk_cache_call_cache(call)) == 0)
        rk_cache_call_fail(call, RK_EINVAL, "ttl_ms", "a tagged entry needs a TTL");
    if (RK_HAS(&call->request, FILL_TOKEN)) check_token(call);
    for (uint32_t i = 0; i < call->part_count && call->failure.status == RK_OK; i++)
        part_start(&call->parts[i]);
    rk_cache_call_check(call);
}
