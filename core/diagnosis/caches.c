/* Findings about caches that cannot evict, and so reject writes at their limit, and about
 * caches that would fill a quota before they evict.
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

void rk_data_keep_quota(struct rk_scan *scan, const struct rk_quota_line *quota)
{
    bool is_half_used =
        (quota->bytes_max != 0 && quota->bytes > quota->bytes_max / 2) ||
        (quota->objects_max != 0 && quota->objects > quota->objects_max / 2);
    if (!is_half_used || quota->prefix.size > RK_NAME_MAX) return;
    if (scan->quota_count == SCAN_RANKED_MAX) {
        rk_data_skip(scan, SCAN_QUOTAS, "limit",
                     "too many are half used to compare them all with their caches");
        return;
    }
    struct scan_quota *kept = &scan->quotas[scan->quota_count++];
    kept->prefix.size = quota->prefix.size;
    if (quota->prefix.size > 0)
        memcpy(kept->prefix.bytes, quota->prefix.data, quota->prefix.size);
    kept->bytes_max = (double)quota->bytes_max;
    kept->objects_max = (double)quota->objects_max;
}

/* A quota never evicts, so a cache that grows into it stops all other writes under the
 * prefix. Only the cache's own limit makes it evict in time. */
static void check_share(struct rk_scan *scan, const json_t *cache,
                        const struct scan_quota *quota)
{
    static const char advice[] = "A quota never evicts, so this cache can stop tasks and "
                                 "logins under the prefix. Set "
                                 "its bytes_max well below the quota with cache.configure.";
    const char *name = document_text(cache, "cache");
    struct rk_slice prefix = scan_name_slice(&quota->prefix);
    if (!rk_slice_has_prefix(rk_slice_of_string(name), prefix)) return;
    double of_bytes =
        quota->bytes_max > 0 ? document_number(cache, "bytes") / quota->bytes_max : 0;
    double of_objects =
        quota->objects_max > 0 ? document_number(cache, "entries") / quota->objects_max : 0;
    double share = of_bytes > of_objects ? of_bytes : of_objects;
    if (share <= 0.5) return;
    char what[RK_FINDING_TEXT_SIZE];
    (void)snprintf(
        what, sizeof(what),
        "cache %s holds %.0f%% of the %s that the quota of prefix %.*s allows, and "
        "evicts only at its own bytes_max",
        name, share * 100, of_bytes > of_objects ? "bytes" : "objects", (int)prefix.size,
        (const char *)prefix.data);
    /* A full quota weighs more than 1. */
    rk_data_report(scan,
                   (struct finding){SCAN_QUOTAS, share / (1 + share), false, "cache",
                                    rk_slice_of_string(name), advice},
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
    for (size_t i = 0; i < json_array_size(caches); i++) {
        const json_t *cache = json_array_get(caches, i);
        check_cache(scan, cache);
        bool can_evict =
            !scan->is_on_redis && document_number(cache, "fullest_bytes_max") == 0;
        for (size_t at = 0; can_evict && at < scan->quota_count; at++)
            check_share(scan, cache, &scan->quotas[at]);
    }
    scan->row_count += json_array_size(caches);
    rk_buf_reset(&scan->after);
    rk_buf_append_string(&scan->after, document_text(page, "after"));
    json_decref(page);
}
