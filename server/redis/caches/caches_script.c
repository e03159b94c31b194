/* What the scripts of cache.* are given, and what they answer. */
#include "redis/caches/caches_internal.h"
#include "redis/keys/names.h"

#include <inttypes.h>
#include <stdio.h>

/* --- names --------------------------------------------------------------------------- */

struct rk_slice rk_cache_call_cache(const struct rk_cache_call *call)
{
    struct rk_slice cache = call->request.cache;
    return rk_slice_is_equal(cache, RK_SLICE_LITERAL("default")) ? RK_SLICE_EMPTY : cache;
}

struct rk_slice rk_caches_key(struct rk_redis_caches *caches, uint32_t at,
                              struct rk_slice cache, struct rk_slice key,
                              const char *suffix)
{
    struct rk_buf *out = &caches->keys[at];
    rk_buf_reset(out);
    rk_redis_cache_key(out, caches->prefix, cache, key);
    rk_buf_append_string(out, suffix);
    return rk_buf_slice(out);
}

bool rk_cache_suffix_strip(struct rk_slice *text, struct rk_slice suffix)
{
    if (text->size < suffix.size ||
        !rk_slice_is_equal(rk_slice_from(*text, text->size - suffix.size), suffix))
        return false;
    text->size -= suffix.size;
    return true;
}

struct rk_slice rk_cache_key_split(struct rk_redis_caches *caches, struct rk_slice text,
                                   struct rk_slice *cache, bool *is_entry)
{
    const struct rk_slice prefix = rk_slice_of_string(caches->prefix);
    const struct rk_slice head = RK_SLICE_LITERAL("cache:");
    if (!rk_slice_has_prefix(text, prefix) ||
        !rk_slice_has_prefix(rk_slice_from(text, prefix.size), head))
        return RK_SLICE_EMPTY;
    text = rk_slice_from(text, prefix.size + head.size);
    *is_entry = rk_cache_suffix_strip(&text, RK_SLICE_LITERAL("}"));
    if (!*is_entry && !rk_cache_suffix_strip(&text, RK_SLICE_LITERAL("}:fill")))
        return RK_SLICE_EMPTY;
    const uint8_t *brace = memchr(text.data, '{', text.size);
    if (brace == NULL) return RK_SLICE_EMPTY;
    struct rk_slice name = rk_slice_of(text.data, (size_t)(brace - text.data));
    const struct rk_slice key = rk_slice_from(text, name.size + 1);
    rk_buf_reset(&caches->keys[0]);
    rk_buf_reset(&caches->text);
    if ((name.size != 0 && !rk_cache_suffix_strip(&name, RK_SLICE_LITERAL(":"))) ||
        rk_redis_name_unescape(&caches->keys[0], name) != RK_OK ||
        rk_redis_name_unescape(&caches->text, key) != RK_OK)
        return RK_SLICE_EMPTY;
    *cache = rk_buf_slice(&caches->keys[0]);
    return rk_buf_slice(&caches->text);
}

void rk_caches_request_key(const struct rk_cache_call *call, uint32_t at, const char *kind)
{
    struct rk_buf *out = &call->caches->keys[at];
    rk_buf_reset(out);
    rk_buf_append_slice(out, rk_buf_slice(&call->caches->keys[0]));
    rk_buf_append_string(out, kind);
    rk_redis_name_escape(out, call->client);
    rk_buf_printf(out, "/%" PRIu64, call->seq);
}

struct rk_slice rk_cache_number(struct rk_cache_number *out, uint64_t value)
{
    int size = snprintf(out->text, sizeof(out->text), "%" PRIu64, value);
    return rk_slice_of(out->text, (size_t)size);
}

uint64_t rk_cache_call_keep_ms(const struct rk_cache_call *call)
{
    return call->client.size != 0 ? RK_CACHES_KEEP_MS : 0;
}

struct rk_slice rk_cache_check_flag(const struct rk_cache_part *part)
{
    const struct rk_cache_call *call = part->call;
    /* A write stores up to three keys: the entry, its fences and an idempotency record. */
    enum { KEY_COUNT = 3, KEY_OVERHEAD_SIZE = 200 };
    struct rk_slice key = rk_buf_slice(&call->caches->keys[0]);
    uint32_t at = call->request.entry_count != 0 ? (uint32_t)(part - call->parts) : 0;
    const struct rk_entry_in in = rk_request_entry(&call->request, at);
    uint64_t size = in.value.bytes.size + call->request.fence_name.size +
                    2 * part->tags.size + in.tags.count * (key.size + KEY_OVERHEAD_SIZE) +
                    call->client.size + KEY_COUNT * (key.size + KEY_OVERHEAD_SIZE);
    struct rk_redis_caches *caches = call->caches;
    if (rk_redis_take_headroom(caches->redis, key, size)) return RK_SLICE_EMPTY;
    caches->check[0] = '1';
    return rk_slice_of(caches->check,
                       1 + rk_redis_memory_reading(caches->check + 1, caches->redis, key,
                                                   RK_READING_WITH_PENDING));
}

struct rk_slice rk_caches_message(struct rk_redis_caches *caches, struct rk_slice cache,
                                  struct rk_slice key, bool is_deletion)
{
    struct rk_buf *out = &caches->text;
    rk_buf_reset(out);
    rk_buf_append_string(out, "{\"op\":\"invalidate\",\"key\":\"");
    rk_buf_append_json_escaped(out, key);
    if (cache.size != 0) {
        rk_buf_append_string(out, "\",\"cache\":\"");
        rk_buf_append_json_escaped(out, cache);
    }
    rk_buf_u8(out, '"');
    if (is_deletion) rk_buf_printf(out, ",\"deleted_in\":%" PRIu32, caches->database);
    rk_buf_append_string(out, ",\"version\":");
    return rk_buf_slice(out);
}

struct rk_slice rk_caches_tag_message(struct rk_redis_caches *caches, struct rk_slice cache,
                                      struct rk_slice tag)
{
    struct rk_buf *out = &caches->text;
    rk_buf_reset(out);
    rk_buf_append_string(out, "{\"op\":\"tag\",\"tag\":\"");
    rk_buf_append_json_escaped(out, tag);
    rk_buf_append_string(out, "\",\"cache\":\"");
    rk_buf_append_json_escaped(out, cache);
    rk_buf_append_string(out, "\",\"version\":");
    return rk_buf_slice(out);
}

/* --- answers of scripts -------------------------------------------------------------- */

static const struct redisReply *item_of(const struct redisReply *reply, size_t at)
{
    if (reply->type != REDIS_REPLY_ARRAY || at >= reply->elements) return NULL;
    return reply->element[at];
}

uint64_t rk_cache_reply_number(const struct redisReply *reply, size_t at)
{
    const struct redisReply *item = item_of(reply, at);
    if (item == NULL || item->type != REDIS_REPLY_INTEGER || item->integer < 0) return 0;
    return (uint64_t)item->integer;
}

struct rk_slice rk_cache_reply_text(const struct redisReply *reply, size_t at)
{
    const struct redisReply *item = item_of(reply, at);
    if (item == NULL || item->str == NULL) return RK_SLICE_EMPTY;
    return rk_slice_of(item->str, item->len);
}

bool rk_cache_reply_is(const struct redisReply *reply, const char *word)
{
    return rk_slice_is_equal(rk_cache_reply_text(reply, 0), rk_slice_of_string(word));
}
