#include "api/encoding/found.h"

#include "api/encoding/out.h"
#include "api/rights.h"

/* --- which --- */

static uint8_t lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c + 32) : c;
}

bool rk_name_contains(struct rk_slice name, struct rk_slice part)
{
    for (size_t at = 0; at + part.size <= name.size; at++) {
        size_t i = 0;
        while (i < part.size && lower(name.data[at + i]) == lower(part.data[i]))
            i++;
        if (i == part.size) return true;
    }
    return false;
}

uint64_t rk_topic_rank(enum rk_topic_sort sort, const struct rk_topic_stats *stats)
{
    switch (sort) {
    case RK_TOPIC_BY_NAME: break;
    case RK_TOPIC_BY_READY: return stats->ready;
    case RK_TOPIC_BY_IN_FLIGHT: return stats->in_flight;
    case RK_TOPIC_BY_DELAYED: return stats->delayed;
    case RK_TOPIC_BY_DEAD: return stats->dead;
    case RK_TOPIC_BY_BYTES: return stats->bytes;
    }
    return 0;
}

/* Whether the first one stands before the second. */
static bool is_before(uint64_t rank, struct rk_slice name, uint64_t other_rank,
                      struct rk_slice other_name)
{
    return rank != other_rank ? rank > other_rank : rk_slice_compare(name, other_name) < 0;
}

struct rk_topic_hit *rk_topic_search_take(struct rk_topic_search *search,
                                          struct rk_slice name, uint64_t rank)
{
    if (!rk_scope_has_topic(search->scope, name)) return NULL;
    search->matched++;
    if (search->below_name.size != 0 &&
        !is_before(search->below, search->below_name, rank, name))
        return NULL;
    uint32_t at = search->count;
    while (at > 0 &&
           is_before(rank, name, search->hits[at - 1].rank, search->hits[at - 1].name))
        at--;
    if (at == search->limit) return NULL;
    if (search->count < search->limit) search->count++;
    memmove(&search->hits[at + 1], &search->hits[at],
            (search->count - at - 1) * sizeof(search->hits[0]));
    search->hits[at] = (struct rk_topic_hit){.name = name, .rank = rank};
    return &search->hits[at];
}

bool rk_place_read(struct rk_slice text, uint64_t *number, struct rk_slice *name)
{
    size_t at = 0;
    *number = 0;
    for (; at < text.size && at < 20 && text.data[at] != ':'; at++) {
        if (text.data[at] < '0' || text.data[at] > '9') return false;
        *number = *number * 10 + (text.data[at] - '0');
    }
    if (at == 0 || at >= text.size || text.data[at] != ':') return false;
    *name = rk_slice_of(text.data + at + 1, text.size - at - 1);
    return true;
}

/* --- how it looks --- */

void rk_found_text(struct rk_buf *buf, struct rk_slice text)
{
    struct rk_out out = {.buf = buf};
    rk_out_text(&out, text);
}

static void put_number(struct rk_buf *out, const char *name, uint64_t value)
{
    rk_buf_printf(out, ",\"%s\":%" PRIu64, name, value);
}

void rk_place_print(struct rk_buf *out, const char *field, uint64_t number,
                    struct rk_slice name)
{
    struct rk_buf text;
    rk_buf_init(&text);
    rk_buf_printf(&text, "%" PRIu64 ":", number);
    rk_buf_append_slice(&text, name);
    rk_buf_printf(out, ",\"%s\":", field);
    rk_found_text(out, rk_buf_slice(&text));
    if (text.is_failed) out->is_failed = true;
    rk_buf_fini(&text);
}

void rk_topic_search_print(struct rk_buf *out, const struct rk_topic_search *search)
{
    rk_buf_append_string(out, "{\"topics\":[");
    for (uint32_t i = 0; i < search->count; i++) {
        const struct rk_topic_hit *hit = &search->hits[i];
        const struct rk_topic_stats *stats = &hit->stats;
        rk_buf_append_string(out, i == 0 ? "{\"topic\":" : ",{\"topic\":");
        rk_found_text(out, hit->name);
        put_number(out, "ready", stats->ready);
        put_number(out, "in_flight", stats->in_flight);
        put_number(out, "delayed", stats->delayed);
        put_number(out, "dead", stats->dead);
        put_number(out, "bytes", stats->bytes);
        if (search->has_usage) {
            put_number(out, "memory_bytes", hit->usage.memory_bytes);
            put_number(out, "disk_bytes", hit->usage.disk_bytes);
            put_number(out, "disk_messages", hit->usage.disk_messages);
        }
        if (stats->outbox != 0) {
            put_number(out, "outbox", stats->outbox);
            put_number(out, "outbox_bytes", stats->outbox_bytes);
        }
        put_number(out, "published", stats->published);
        put_number(out, "acked", stats->acked);
        put_number(out, "failed", stats->failed);
        rk_buf_printf(out, ",\"paused\":%s", stats->paused ? "true" : "false");
        rk_place_print(out, "below", hit->rank, hit->name);
        rk_buf_append_string(out, "}");
    }
    rk_buf_append_string(out, "]");
    put_number(out, "matched", search->matched);
}

void rk_cache_fullest_merge(struct rk_cache_fullest *fullest, struct rk_cache_fullest part)
{
    if (part.bytes_max == 0) return;
    if (fullest->bytes_max == 0 || (double)part.bytes / (double)part.bytes_max >
                                       (double)fullest->bytes / (double)fullest->bytes_max)
        *fullest = part;
}

void rk_cache_found_print(struct rk_buf *out, bool is_first, struct rk_slice name,
                          const struct rk_cache_stats *stats,
                          struct rk_cache_fullest fullest)
{
    rk_buf_append_string(out, is_first ? "{\"cache\":" : ",{\"cache\":");
    rk_found_text(out, name);
    put_number(out, "entries", stats->entries);
    put_number(out, "bytes", stats->bytes);
    put_number(out, "bytes_max", stats->bytes_max);
    put_number(out, "hits", stats->hits);
    put_number(out, "misses", stats->misses);
    put_number(out, "evicted", stats->evicted);
    put_number(out, "expired", stats->expired);
    if (fullest.bytes_max != 0) {
        put_number(out, "fullest_bytes", fullest.bytes);
        put_number(out, "fullest_bytes_max", fullest.bytes_max);
    }
    rk_buf_append_string(out, "}");
}

void rk_entry_found_print(struct rk_buf *out, bool is_first, const struct rk_entry_hit *hit)
{
    rk_buf_append_string(out, is_first ? "{\"key\":" : ",{\"key\":");
    rk_found_text(out, hit->key);
    put_number(out, "version", hit->version);
    put_number(out, "size", hit->size);
    if (hit->ttl_ms != 0) put_number(out, "ttl_ms", hit->ttl_ms);
    rk_buf_append_string(out, "}");
}
