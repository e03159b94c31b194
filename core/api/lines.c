/* What a node computes from the lines of responses. */
#include "api/reply.h"

#include "base/hash.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static uint64_t backlog_of(const struct rk_topic_stats *stats)
{
    return stats->ready + stats->delayed + stats->in_flight + stats->dead + stats->outbox;
}

static int compare(uint64_t a, uint64_t b)
{
    return a > b ? -1 : a < b;
}

static int topic_compare(const void *a, const void *b)
{
    const struct rk_topic_line *left = a, *right = b;
    int order = compare(backlog_of(&left->stats), backlog_of(&right->stats));
    if (order == 0) order = compare(left->stats.published, right->stats.published);
    return order != 0 ? order : rk_slice_compare(left->name, right->name);
}

static int cache_by_name(const void *a, const void *b)
{
    const struct rk_cache_line *left = a, *right = b;
    return rk_slice_compare(left->name, right->name);
}

static int cache_compare(const void *a, const void *b)
{
    const struct rk_cache_line *left = a, *right = b;
    int order = compare(left->stats.bytes, right->stats.bytes);
    return order != 0 ? order : cache_by_name(a, b);
}

uint32_t rk_topic_lines_sort(struct rk_topic_line *lines, uint32_t count, uint64_t most)
{
    if (count != 0) qsort(lines, count, sizeof(*lines), topic_compare);
    return count > most ? (uint32_t)most : count;
}

void rk_topic_stats_merge(struct rk_topic_stats *sum, const struct rk_topic_stats *part)
{
    sum->ready += part->ready;
    sum->delayed += part->delayed;
    sum->in_flight += part->in_flight;
    sum->dead += part->dead;
    sum->bytes += part->bytes;
    sum->published += part->published;
    sum->delivered += part->delivered;
    sum->acked += part->acked;
    sum->failed += part->failed;
    sum->expired += part->expired;
    sum->outbox += part->outbox;
    sum->outbox_bytes += part->outbox_bytes;
    sum->unrouted += part->unrouted;
    sum->jobsets_open += part->jobsets_open;
    sum->jobsets_running += part->jobsets_running;
    sum->plans += part->plans;
    sum->pauses += part->pauses;
}

void rk_cache_stats_merge(struct rk_cache_stats *sum, const struct rk_cache_stats *part)
{
    sum->entries += part->entries;
    sum->bytes += part->bytes;
    sum->bytes_max += part->bytes_max;
    sum->hits += part->hits;
    sum->misses += part->misses;
    sum->evicted += part->evicted;
    sum->expired += part->expired;
}

uint32_t rk_cache_lines_sort(struct rk_cache_line *lines, uint32_t count, uint64_t most)
{
    uint32_t kept = 0;
    if (count == 0) return 0;
    qsort(lines, count, sizeof(*lines), cache_by_name);
    for (uint32_t i = 0; i < count; i++) {
        if (kept != 0 && rk_slice_is_equal(lines[kept - 1].name, lines[i].name)) {
            rk_cache_stats_merge(&lines[kept - 1].stats, &lines[i].stats);
            lines[kept - 1].fills += lines[i].fills;
        } else {
            lines[kept++] = lines[i];
        }
    }
    qsort(lines, kept, sizeof(*lines), cache_compare);
    return kept > most ? (uint32_t)most : kept;
}

struct rk_slice rk_job_revision(char out[RK_REVISION_SIZE], const struct rk_job_out *job)
{
    uint64_t hash =
        rk_hash_mix(rk_hash_seeded(job->state, job->attempts),
                    rk_hash_seeded(job->progress.bytes, job->progress.encoding));
    (void)snprintf(out, RK_REVISION_SIZE, "%016" PRIx64, hash);
    return rk_slice_of_string(out);
}
