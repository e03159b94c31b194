/* Findings about caches that cannot evict, and so reject writes at their limit.
 *
 * The limit applies to each data group or Redis master separately, so the fullest one
 * decides. cache.list reports it. */
#include "diagnosis/scan_internal.h"

#include "base/assert.h"

#include <stdio.h>

enum { HIGH_PERCENT = 80 };

bool rk_data_next_cache_prefix(struct rk_scan *scan)
{
    const struct rk_scan_options *options = &scan->options;
    struct scan_name *prefix = &scan->cache_prefix;
    if (options->next_cache_prefix == NULL) return false;
    struct rk_slice next =
        options->next_cache_prefix(options->context, scan_name_slice(prefix));
    if (next.size == 0) return false;
    RK_ASSERT(next.size <= sizeof(prefix->bytes));
    RK_ASSERT(rk_slice_compare(next, scan_name_slice(prefix)) > 0);
    memcpy(prefix->bytes, next.data, next.size);
    prefix->size = next.size;
    return true;
}

/* Writes that would exceed the limit are rejected, so the size may never reach it. The
 * cache counts as full if another entry of the average size does not fit. */
static void check_cache(struct rk_scan *scan, const json_t *cache)
{
    static const char advice[] =
        "A full cache rejects new entries, such as task results. Delete entries, shorten "
        "their TTL, or raise its bytes_max with cache.configure.";
    static const char redis_advice[] =
        "A full cache rejects new entries, such as task results. Consume messages, delete "
        "entries, shorten their TTL, or raise the maxmemory of Redis.";
    char what[RK_FINDING_TEXT_SIZE], used[RK_FIGURE_TEXT_SIZE], limit[RK_FIGURE_TEXT_SIZE];
    const char *name = document_text(cache, "cache");
    double used_size = document_number(cache, "fullest_bytes");
    double max_size = document_number(cache, "fullest_bytes_max");
    double own_size = document_number(cache, "bytes");
    double entry_count = document_number(cache, "entries");
    if (max_size == 0 || entry_count == 0 || used_size * 100 < max_size * HIGH_PERCENT)
        return;
    bool is_full = used_size + own_size / entry_count > max_size;
    const char *where = scan->is_on_redis ? " in Redis, where all data counts"
                        : max_size < document_number(cache, "bytes_max")
                            ? " in its fullest data group"
                            : "";
    (void)snprintf(what, sizeof(what),
                   "cache %s cannot evict and is %s: %s of %s are used%s", name,
                   is_full ? "full" : "nearly full", rk_bytes_text(used, used_size),
                   rk_bytes_text(limit, max_size), where);
    /* In Redis, all caches are equally full, so the largest come first. */
    double share = scan->is_on_redis ? own_size / (own_size + max_size)
                                     : used_size / (used_size + max_size);
    rk_data_report(scan,
                   (struct finding){SCAN_CACHES, is_full + share, is_full, "cache",
                                    rk_slice_of_string(name),
                                    scan->is_on_redis ? redis_advice : advice},
                   what);
}

void rk_data_check_caches(struct rk_scan *scan, const struct rk_reply *reply)
{
    RK_ASSERT(reply->op == RK_OP_CACHE_LIST && reply->status == RK_OK);
    struct rk_slice text = reply->document.bytes;
    json_t *page = json_loadb((const char *)text.data, text.size, 0, NULL);
    const json_t *caches = json_object_get(page, "caches");
    if (!json_is_array(caches))
        rk_data_skip(scan, SCAN_CACHES, "unavailable",
                     "the response to cache.list cannot be read");
    for (size_t i = 0; i < json_array_size(caches); i++)
        check_cache(scan, json_array_get(caches, i));
    scan->row_count += json_array_size(caches);
    rk_buf_reset(&scan->after);
    rk_buf_append_string(&scan->after, document_text(page, "after"));
    json_decref(page);
}
