/* cache.find: the keys of a cache by a part of them, a search in steps. A call goes through
 * some pages of SCAN and says where to go on: number of the master and cursor. */
#include "redis/caches/caches_internal.h"

#include "api/encoding/found.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { LOOKS = 5000, PAGE_KEYS = 500, VERSION = 0, SIZE = 1, TTL = 2, TAGS = 3 };

static void find_answer(struct rk_cache_call *call)
{
    struct rk_buf *out = &call->caches->text;
    uint32_t shown = 0;
    rk_buf_reset(out);
    rk_buf_append_string(out, "{\"keys\":[");
    for (uint32_t i = 0; i < call->part_count; i++) {
        const struct rk_cache_part *part = &call->parts[i];
        if (part->position == 0) continue; /* it went meanwhile */
        const struct rk_entry_hit hit = {
            .key = part->key,
            .version = part->position,
            .size = part->token,
            .ttl_ms = part->busy_ms,
        };
        rk_entry_found_print(out, shown++ == 0, &hit);
    }
    rk_buf_append_string(out, "]");
    char after[RK_CACHE_CURSOR_SIZE] = "";
    if (call->scan_node <= rk_redis_node_count(call->caches->redis)) {
        (void)snprintf(after, sizeof(after), "%" PRIu32 ":%" PRIu64, call->scan_node,
                       call->cursor);
        rk_buf_printf(out, ",\"after\":\"%s\"", after);
    }
    rk_buf_append_string(out, "}");
    if (out->is_failed) {
        rk_cache_call_fail(call, RK_ENOMEM, NULL, "out of memory for the response");
        rk_cache_call_check(call);
        return;
    }
    struct rk_reply reply = {.document = {rk_buf_slice(out), RK_ENCODING_JSON},
                             .after = rk_slice_of_string(after),
                             .count = rk_cache_is_reclaim(call) ? call->removed : 0};
    rk_cache_call_answer(call, &reply);
}

/* --- what is known of a key ---------------------------------------------------------- */

static void show(struct rk_cache_part *part);

static void on_shown(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    if (rk_cache_tags_intercept(part, result, show)) return;
    if (rk_cache_part_came(part, result)) {
        part->position = rk_cache_reply_number(result->reply, VERSION);
        part->call->removed += part->position == 0;
        part->token = rk_cache_reply_number(result->reply, SIZE);
        part->busy_ms = rk_cache_reply_number(result->reply, TTL);
        if (rk_cache_is_reclaim(part->call))
            rk_cache_reclaim_mark(part, rk_cache_reply_text(result->reply, TAGS));
    }
    rk_cache_call_check(part->call);
}

static void show(struct rk_cache_part *part)
{
    struct rk_redis_caches *caches = part->call->caches;
    const struct rk_slice args[] = {[RK_SHOW_ENTRY_VERDICT] = rk_cache_verdict(part)};
    (void)rk_caches_key(caches, 0, rk_cache_part_cache(part), part->key, "");
    (void)rk_caches_key(caches, 1, rk_cache_part_cache(part), part->key, ":fill");
    (void)rk_cache_part_eval(part, &caches->show, 2, args, RK_SHOW_ENTRY_END, on_shown);
}

/* --- which keys there are ------------------------------------------------------------ */

static bool matches(struct rk_cache_part *out, struct rk_slice text)
{
    bool is_entry = false;
    out->key = rk_cache_scan_key(out->call, text, &is_entry);
    return out->key.size != 0 && is_entry &&
           rk_name_contains(out->key, out->call->request.contains);
}

static bool take_key(struct rk_cache_call *call, struct rk_slice text)
{
    struct rk_cache_part part = {.call = call};
    if (!(rk_cache_is_reclaim(call) ? rk_cache_reclaim_selects : matches)(&part, text))
        return true;
    struct rk_cache_part *parts =
        rk_realloc_array(call->batch, call->part_count + 1, sizeof(*parts));
    if (parts == NULL) return false;
    call->batch = call->parts = parts;
    part.key = rk_arena_copy(&call->arena, part.key);
    parts[call->part_count++] = part;
    return part.key.size != 0;
}

static void on_page(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_call *call = context;
    const struct redisReply *found = rk_cache_scanned(call, result);
    bool is_whole = true;
    for (size_t i = 0; found != NULL && is_whole && i < found->elements; i++)
        is_whole = take_key(call, rk_cache_reply_text(found, i));
    if (!is_whole) rk_cache_call_fail(call, RK_ENOMEM, NULL, "out of memory");
    rk_cache_call_check(call);
}

void rk_cache_find_done(struct rk_cache_call *call)
{
    uint32_t count = rk_redis_node_count(call->caches->redis);
    if (call->has_shown) {
        find_answer(call);
        return;
    }
    if (call->scan_node <= count && call->scan_round * PAGE_KEYS < LOOKS &&
        call->part_count < call->request.limit) {
        call->scan_round++;
        rk_cache_scan_ask(call, PAGE_KEYS, on_page);
    } else {
        call->has_shown = true;
        for (uint32_t i = 0; i < call->part_count && call->failure.status == RK_OK; i++)
            (call->parts[i].is_tag ? rk_cache_reclaim_tag : show)(&call->parts[i]);
    }
    if (call->open_count == 0) rk_cache_call_check(call);
}

void rk_cache_find_start(struct rk_cache_call *call)
{
    struct rk_slice cursor = RK_SLICE_EMPTY;
    uint64_t node = 1;
    bool is_place = call->request.after.size == 0 ||
                    (rk_place_read(call->request.after, &node, &cursor) && node != 0 &&
                     node <= RK_REDIS_NODES_MAX);
    call->part_count = 0;
    for (size_t i = 0; is_place && i < cursor.size; i++) {
        is_place = cursor.data[i] >= '0' && cursor.data[i] <= '9' && cursor.size < 21;
        call->cursor = call->cursor * 10 + (cursor.data[i] - '0');
    }
    call->scan_node = (uint32_t)node;
    if (!is_place)
        rk_cache_call_fail(call, RK_EINVAL, NULL,
                           "invalid cursor: pass \"after\" and \"below\" exactly as the "
                           "previous response returned them");
    else if (rk_redis_node_count(call->caches->redis) == 0)
        rk_cache_call_fail(call, RK_EUNAVAILABLE, NULL, "Redis: %s",
                           rk_redis_reason(call->caches->redis));
    rk_cache_call_check(call);
}
