/* near.c - near caches: hits, reads that ask the cluster, and what this client does to the
 * keys itself. */
#include "cache/near.h"
#include "util/unwind.h"
#include "cache/cache.h"
#include "shared/options.h"

#include <string.h>

#include "base/alloc.h"
#include "net/envelope.h"

#define STALE_MIN_MS 100
#define STALE_MAX_MS 60000
#define BYTES_MIN    65536
#define DEFAULT_NAME "default"

static enum rk_status check(const rukun_near_opts *opts, rukun_error *err)
{
    if (opts->stale_ms < STALE_MIN_MS || opts->stale_ms > STALE_MAX_MS)
        return rk_error_set(err, RK_ERANGE, "stale_ms: %llu is out of range (%d to %d)",
                            (unsigned long long)opts->stale_ms, STALE_MIN_MS, STALE_MAX_MS);
    if (opts->bytes_max < BYTES_MIN)
        return rk_error_set(err, RK_ERANGE, "bytes_max: %llu is below the minimum of %d",
                            (unsigned long long)opts->bytes_max, BYTES_MIN);
    return RK_OK;
}

static void enter(struct rukun_near *near)
{
    struct rukun_client *client = near->client;
    pthread_mutex_lock(&client->lock);
    rk_list_push_back(&client->near->all, &near->link);
    atomic_fetch_add(&client->near->count, 1);
    client->near->version++;
    pthread_mutex_unlock(&client->lock);
    rk_client_wake(client);
}

rukun_status rukun_near_open(rukun_near **out, rukun_client *client, const char *cache,
                             const rukun_near_opts *given, rukun_error *err)
{
    if (out == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "out is NULL");
    *out = NULL;
    rukun_near_opts opts;
    rukun_near_opts_init(&opts);
    enum rk_status status = rk_client_check(client, err);
    if (status == RK_OK) status = RK_OPTIONS_TAKE(&opts, given, "opts", err);
    if (status == RK_OK) status = check(&opts, err);
    if (status != RK_OK) return (rukun_status)status;
    const char *name = cache != NULL && cache[0] != '\0' ? cache : DEFAULT_NAME;
    if (strlen(name) > RK_NAME_MAX)
        return (rukun_status)rk_error_set(err, RK_ERANGE, "cache: longer than %d bytes",
                                          RK_NAME_MAX);
    struct rukun_near *near = rk_calloc(1, sizeof(*near));
    if (near != NULL) near->cache = rk_memdup(name, strlen(name) + 1);
    if (near == NULL || near->cache == NULL ||
        rk_near_table_init(&near->table, opts.bytes_max) != RK_OK) {
        if (near != NULL) rk_free(near->cache);
        rk_free(near);
        return (rukun_status)rk_error_set(err, RK_ENOMEM, "out of memory");
    }
    atomic_init(&near->references, 1);
    near->client = client;
    near->stale_ms = opts.stale_ms;
    rk_client_retain(client);
    enter(near);
    *out = near;
    return RUKUN_OK;
}

void rk_near_release(struct rukun_near *near)
{
    if (atomic_fetch_sub(&near->references, 1) != 1) return;
    struct rukun_client *client = near->client;
    rk_near_table_fini(&near->table);
    rk_free(near->cache);
    rk_free(near);
    rk_client_release(client);
}

void rukun_near_free(rukun_near *near)
{
    if (near == NULL || rk_client_check(near->client, NULL) != RK_OK) return;
    struct rukun_client *client = near->client;
    pthread_mutex_lock(&client->lock);
    rk_list_remove(&near->link);
    atomic_fetch_sub(&client->near->count, 1);
    client->near->version++;
    pthread_mutex_unlock(&client->lock);
    rk_near_release(near); /* reads may be under way */
}

/* --- reads --------------------------------------------------------------------------- */

bool rk_near_begin(struct rukun_value **out, struct rk_near_read *read,
                   struct rukun_near *near, const char *key)
{
    struct rk_slice name = rk_slice_of_string(key);
    uint64_t now = rk_now_ms();
    bool is_live = rk_near_is_live(near, now);
    *out = NULL;
    if (is_live && rk_near_table_find(&near->table, name, now, out, &read->mark))
        return true;
    if (!is_live) {
        int closed = RK_NEAR_CLOSED;
        read->mark = rk_near_table_mark(&near->table, name);
        if (atomic_compare_exchange_strong(&near->client->near->barrier, &closed,
                                           RK_NEAR_NEEDED))
            rk_client_wake(near->client);
    }
    read->near = near;
    read->key = key;
    read->is_told = atomic_load(&near->is_told);
    atomic_fetch_add(&near->references, 1);
    return false;
}

/* A node that is cut off from the others has nothing newer than what this client knows. So
 * while the near cache cannot say how old that is a majority is asked. */
enum rk_status rk_near_call(struct rk_call **out, const struct rk_near_read *read,
                            rukun_error *err)
{
    struct rukun_near *near = read->near;
    return rk_get_call_as(out, near->client, near->cache, read->key,
                          !rk_near_is_live(near, rk_now_ms()), err);
}

enum rk_status rk_near_take(struct rukun_value **out, const struct rk_near_read *read,
                            struct rk_call *call, struct rk_arena *arena,
                            struct rk_reply *reply, rukun_error *err)
{
    /* On Redis, the event of a new TTL has an index just above the entry's version, which
     * can be below the position of a barrier. */
    uint64_t index =
        reply->found && call->barrier != 0 ? reply->version : reply->position_index;
    bool is_kept = read->is_told && reply->position_index != 0 &&
                   reply->position_count <= 1 && !reply->stale;
    enum rk_status status = RK_OK;
    if (reply->found) status = rk_value_take(out, call, arena, reply, err);
    if (status == RK_OK && is_kept)
        rk_near_table_put(&read->near->table, rk_slice_of_string(read->key), &read->mark,
                          *out, index);
    return status;
}

int rukun_near_find(rukun_value **found, rukun_near *near, const char *key)
{
    uint64_t now = rk_now_ms();
    if (found != NULL) *found = NULL;
    return found != NULL && near != NULL && key != NULL && rk_near_is_live(near, now) &&
           rk_near_table_find(&near->table, rk_slice_of_string(key), now, found, NULL);
}

static void read_end(void *near)
{
    rk_near_release(near);
}

rukun_status rukun_near_get(rukun_value **out, rukun_near *near, const char *key,
                            rukun_error *err)
{
    struct rk_near_read read;
    struct rk_call *call = NULL;
    if (out == NULL || near == NULL || key == NULL)
        return (rukun_status)rk_error_set(err, RK_EINVAL, "an argument is NULL");
    /* The board is zero in the child of a fork, so hits need no system call. */
    if (near->table.board[0] == 0 && rk_client_check(near->client, err) != RK_OK) {
        *out = NULL;
        return RUKUN_EFORK;
    }
    if (rk_near_begin(out, &read, near, key)) return RUKUN_OK;
    RK_GUARD(guard, read_end, near);
    struct rk_arena arena;
    struct rk_reply reply;
    rk_arena_init(&arena);
    enum rk_status status = rk_near_call(&call, &read, err);
    if (status == RK_OK) status = rk_call_wait(call, &arena, &reply, err);
    if (status == RK_OK) {
        status = rk_near_take(out, &read, call, &arena, &reply, err);
        if (*out == NULL) rk_call_free(call);
    }
    rk_arena_fini(&arena);
    return (rukun_status)status;
}

const uint64_t *rukun_near_board(const rukun_near *near, size_t *count)
{
    if (count != NULL) *count = near != NULL ? RK_NEAR_BOARD : 0;
    return near != NULL ? (const uint64_t *)(uintptr_t)near->table.board : NULL;
}

size_t rukun_near_place(const rukun_near *near, const char *key)
{
    return near != NULL && key != NULL ? rk_near_table_place(rk_slice_of_string(key)) : 0;
}

uint64_t rukun_value_until(const rukun_value *value)
{
    return value != NULL ? value->until_ms : 0;
}

void rukun_near_stats_take(rukun_near *near, rukun_near_stats *stats)
{
    struct rk_near_counts counts = {0};
    if (near == NULL || stats == NULL || stats->struct_size < sizeof(*stats)) return;
    if (rk_client_check(near->client, NULL) == RK_OK)
        rk_near_table_count(&near->table, &counts);
    stats->is_live = rk_near_is_live(near, rk_now_ms());
    stats->entries = counts.entries;
    stats->bytes = counts.size;
    stats->hits = counts.hits;
    stats->misses = counts.misses;
    stats->dropped = counts.dropped;
}

/* --- what else this client does ------------------------------------------------------ */

/* The next field among those of the call. */
static bool next_field(struct rk_slice *at, struct rk_slice *name, struct rk_slice *value)
{
    struct rk_slice key;
    if (at->size == 0 || !rk_take_object(at, &key) || !rk_take_object(at, value))
        return false;
    *name = rk_text_of(key);
    return true;
}

static void note_keys(struct rukun_near *near, struct rk_slice keys, uint64_t index)
{
    struct rk_slice key;
    uint32_t count;
    if (!rk_take_header(&keys, RK_IN_ARRAY, &count)) {
        rk_near_table_change(&near->table, rk_text_of(keys), index);
        return;
    }
    while (keys.size > 0 && rk_take_object(&keys, &key))
        rk_near_table_change(&near->table, rk_text_of(key), index);
}

static void note_entries(struct rukun_near *near, struct rk_slice entries, uint64_t index)
{
    struct rk_slice entry, name, value;
    uint32_t count;
    if (!rk_take_header(&entries, RK_IN_ARRAY, &count)) return;
    while (entries.size > 0 && rk_take_object(&entries, &entry) &&
           rk_take_header(&entry, RK_IN_MAP, &count))
        while (next_field(&entry, &name, &value))
            if (rk_slice_is_equal(name, RK_SLICE_LITERAL("key")))
                rk_near_table_change(&near->table, rk_text_of(value), index);
}

static void note_tags(struct rukun_near *near, struct rk_slice tags)
{
    struct rk_slice tag;
    uint32_t count;
    if (!rk_take_header(&tags, RK_IN_ARRAY, &count)) return;
    while (tags.size > 0 && rk_take_object(&tags, &tag))
        rk_near_table_untag(&near->table, rk_text_of(tag));
}

/* Up to which index of their group the keys are known from the answer. */
static uint64_t index_of(const struct rk_call *call, const struct rk_reply *reply)
{
    bool is_sure =
        reply->status == RK_OK && reply->position_count <= 1 && reply->position_index != 0;
    if (!is_sure) return UINT64_MAX;
    /* An entry that did not change since is not put aside for being read here. */
    return call->op == RK_OP_CACHE_GET && reply->found ? reply->version
                                                       : reply->position_index;
}

void rk_near_note(struct rk_call *call, const struct rk_reply *reply)
{
    struct rukun_client *client = call->client;
    bool is_read = call->op == RK_OP_CACHE_GET;
    bool is_change = call->is_write && rk_op_info(call->op)->names == RK_NAMES_CACHE;
    if (atomic_load(&client->near->count) == 0 || (!is_read && !is_change) ||
        (is_read && reply->status != RK_OK) ||
        (reply->status != RK_OK && reply->outcome != RK_OUTCOME_UNKNOWN))
        return;
    struct rk_slice at = rk_buf_slice(&call->fields), name, value;
    struct rk_slice cache = RK_SLICE_LITERAL(DEFAULT_NAME), keys = RK_SLICE_EMPTY;
    struct rk_slice prefix = RK_SLICE_EMPTY, entries = RK_SLICE_EMPTY,
                    tags = RK_SLICE_EMPTY;
    while (next_field(&at, &name, &value)) {
        if (rk_slice_is_equal(name, RK_SLICE_LITERAL("cache"))) cache = rk_text_of(value);
        if (rk_slice_is_equal(name, RK_SLICE_LITERAL("prefix"))) prefix = rk_text_of(value);
        if (rk_slice_is_equal(name, RK_SLICE_LITERAL("entries"))) entries = value;
        if (rk_slice_is_equal(name, RK_SLICE_LITERAL("tags"))) tags = value;
        if (rk_slice_is_equal(name, RK_SLICE_LITERAL("key")) ||
            rk_slice_is_equal(name, RK_SLICE_LITERAL("keys")))
            keys = value;
    }
    pthread_mutex_lock(&client->lock);
    rk_list_each (link, &client->near->all) {
        struct rukun_near *near = RK_CONTAINER(link, struct rukun_near, link);
        if (!rk_slice_is_equal(cache, rk_slice_of_string(near->cache))) continue;
        if (keys.size > 0)
            note_keys(near, keys, index_of(call, reply));
        else if (entries.size > 0)
            note_entries(near, entries, index_of(call, reply));
        else if (tags.size > 0)
            note_tags(near, tags);
        else
            rk_near_table_clear(&near->table, prefix);
    }
    pthread_mutex_unlock(&client->lock);
}
