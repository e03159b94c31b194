/* What is found by its key only: windows and fences of topics, caches and their fences. */
#include "redis/migrate/export_internal.h"
#include "api/encoding/found.h"
#include "api/contracts/outbox.h"
#include "base/slot.h"
#include "redis/keys/names.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* A key under way; it is freed with its answer, or with the page. */
struct found {
    struct rk_export *export;
    struct found *next;
    enum rk_content_kind kind;
    struct rk_buf name, key; /* of the content */
    uint64_t pttl;           /* + 1; 0: no end */
    bool flag;               /* is_unique, is_named */
    /* Takes each item, if the key is a bucket of lua/lib/tables.lua. */
    rk_offline_heard *on_item;
    struct rk_slice bucket; /* borrowed from the page */
    uint64_t cursor;        /* of its HSCAN */
    /* An entry with tags is read again once they have all proved valid. */
    struct rk_slice entry;       /* its Redis key, borrowed from the page */
    struct rk_buf tags;          /* its field */
    struct rk_slice unchecked;   /* the rest of that */
    struct rk_redis_tag checked; /* the tag that is being read */
    bool is_invalid;
};

struct page {
    struct rk_export *export;
    struct found *first;
    uint64_t cursor;
};

/* --- answers -------------------------------------------------------------------------- */

static void on_window(void *context, const struct redisReply *reply)
{
    struct found *found = context;
    struct rk_slice value = rk_export_text(reply);
    const char *space = value.size != 0 ? memchr(value.data, ' ', value.size) : NULL;
    if (space == NULL) return; /* its time came */
    size_t at = (size_t)((const uint8_t *)space - value.data) + 1;
    const struct rk_content content = {
        .kind = RK_CONTENT_WINDOW,
        .name = rk_buf_slice(&found->name),
        .key = rk_buf_slice(&found->key),
        .window = {.expires_at = rk_export_number(reply), .is_unique = found->flag},
    };
    rk_export_give(found->export, &content, rk_slice_of(value.data + at, value.size - at));
}

static void on_topic_fence(void *context, const struct redisReply *reply)
{
    struct found *found = context;
    if (reply->type != REDIS_REPLY_STRING) return;
    const struct rk_content content = {
        .kind = RK_CONTENT_TOPIC_FENCE,
        .name = rk_buf_slice(&found->name),
        .key = rk_buf_slice(&found->key),
        .fence = {.highest = rk_export_number(reply), .is_named = found->flag},
    };
    rk_export_give(found->export, &content, RK_SLICE_EMPTY);
}

/* The key is the stream, a colon and the source. */
static void on_watermark(void *context, const struct redisReply *reply)
{
    struct found *found = context;
    struct rk_content content = {.kind = RK_CONTENT_WATERMARK,
                                 .name = rk_buf_slice(&found->name),
                                 .watermark.seq = rk_export_number(reply)};
    if (reply->type != REDIS_REPLY_STRING) return;
    content.watermark.expires_at = found->export->clock_us / 1000 + RK_WATERMARK_MS;
    if (rk_place_read(rk_buf_slice(&found->key), &content.watermark.stream, &content.key))
        rk_export_give(found->export, &content, RK_SLICE_EMPTY);
    else
        found->export->stats.broken++;
}

/* Passes each item on as if it had a key of its own. */
static void on_items(void *context, const struct redisReply *reply)
{
    struct found *found = context;
    found->cursor = 0;
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2) return;
    found->cursor = rk_export_number(reply->element[0]);
    const struct redisReply *items = reply->element[1];
    for (size_t i = 0; i + 1 < items->elements; i += 2) {
        struct rk_slice name = rk_export_text(items->element[i]);
        struct redisReply value = *items->element[i + 1];
        double expires_at;
        if (name.size == 0) continue; /* the cursor of the sweeps */
        if (rk_export_text(&value).size < sizeof(expires_at)) {
            found->export->stats.broken++;
            continue;
        }
        uint64_t bits = rk_take_u64((const uint8_t *)value.str);
        memcpy(&expires_at, &bits, sizeof(expires_at));
        if (expires_at * 1000 <= (double)found->export->clock_us) continue;
        value.str += sizeof(expires_at);
        value.len -= sizeof(expires_at);
        rk_buf_reset(&found->key);
        rk_buf_append_slice(&found->key, name);
        if (rk_buf_check(&found->key) != RK_OK) {
            (void)rk_export_memory(found->export);
            return;
        }
        found->on_item(found, &value);
    }
}

static void on_count(void *context, const struct redisReply *reply)
{
    uint64_t *count = context;
    *count += rk_export_number(reply);
}

/* Redis keeps a fence with a name for each key, the embedded engine for the cache: the
 * highest of all keys counts there. */
static void on_cache_fences(void *context, const struct redisReply *reply)
{
    struct found *found = context;
    if (reply->type != REDIS_REPLY_ARRAY) return;
    for (size_t i = 0; i + 1 < reply->elements; i += 2) {
        struct rk_slice name = rk_export_text(reply->element[i]);
        const struct rk_content content = {
            .kind = RK_CONTENT_CACHE_FENCE,
            .name = rk_buf_slice(&found->name),
            .key = name.size != 0 ? name : rk_buf_slice(&found->key),
            .fence = {.highest = rk_export_number(reply->element[i + 1]),
                      .is_named = name.size != 0},
        };
        /* The key tells the group. */
        rk_export_give(found->export, &content, rk_buf_slice(&found->key));
    }
}

static uint8_t encoding_of(struct rk_slice word)
{
    if (rk_slice_is_equal(word, RK_SLICE_LITERAL("json"))) return 1;
    if (rk_slice_is_equal(word, RK_SLICE_LITERAL("msgpack"))) return 2;
    return rk_slice_is_equal(word, RK_SLICE_LITERAL("raw")) ? 3 : 0;
}

static void on_pttl(void *context, const struct redisReply *reply)
{
    struct found *found = context;
    found->pttl = reply->type == REDIS_REPLY_INTEGER && reply->integer >= 0
                      ? (uint64_t)reply->integer + 1
                      : 0;
}

static void on_entry(void *context, const struct redisReply *reply)
{
    struct found *found = context;
    struct rk_export *export = found->export;
    const struct redisReply *value = rk_export_field(reply, "value");
    struct rk_content content = {
        .kind = RK_CONTENT_ENTRY,
        .name = rk_buf_slice(&found->name),
        .key = rk_buf_slice(&found->key),
        .value = rk_export_text(value),
        .encoding = encoding_of(rk_export_text(rk_export_field(reply, "encoding"))),
        .entry = {.version = rk_export_number(rk_export_field(reply, "version")),
                  .soft_at =
                      (rk_export_number(rk_export_field(reply, "soft")) + 999) / 1000},
    };
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements == 0)
        return; /* its time came */
    if (value == NULL || content.encoding == 0) {
        export->stats.broken++;
        return;
    }
    if (found->pttl != 0) content.entry.expires_at = export->clock_us / 1000 + found->pttl;
    struct rk_slice tags = rk_export_text(rk_export_field(reply, "tags")),
                    names[RK_TAGS_MAX];
    if (tags.size != 0 && found->tags.size == 0) {
        rk_buf_append_slice(&found->tags, tags);
        found->unchecked = rk_buf_slice(&found->tags);
        if (rk_buf_check(&found->tags) != RK_OK) (void)rk_export_memory(export);
        return;
    }
    rk_buf_reset(&found->tags);
    if (rk_redis_tags_join(&found->tags, tags) != RK_OK) {
        export->stats.broken++;
    } else if (rk_buf_check(&found->tags) != RK_OK) {
        (void)rk_export_memory(export);
    } else {
        content.entry.tags = (struct rk_strings){
            names, rk_redis_tags_split(names, RK_TAGS_MAX, rk_buf_slice(&found->tags))};
        rk_export_give(export, &content, RK_SLICE_EMPTY);
    }
}

static void on_generation(void *context, const struct redisReply *reply)
{
    struct found *found = context;
    if (!rk_slice_is_equal(rk_export_text(reply), found->checked.generation))
        found->is_invalid = true;
}

static void on_settings(void *context, const struct redisReply *reply)
{
    struct rk_export *export = context;
    if (reply->type != REDIS_REPLY_ARRAY) return;
    for (size_t i = 0; i + 1 < reply->elements; i += 2) {
        const struct rk_content content = {
            .kind = RK_CONTENT_CACHE,
            .name = rk_export_text(reply->element[i]),
            .cache = {.ttl_ms = rk_export_number(reply->element[i + 1])},
        };
        /* The empty name is the marker of client/mirror.h. */
        if (content.name.size != 0) rk_export_give(export, &content, RK_SLICE_EMPTY);
    }
}

/* "bytes_max <cache>" and "policy <cache>", as import.c writes them. */
static void on_carried(void *context, const struct redisReply *reply)
{
    struct rk_export *export = context;
    if (reply->type != REDIS_REPLY_ARRAY) return;
    for (size_t i = 0; i + 1 < reply->elements; i += 2) {
        struct rk_slice field = rk_export_text(reply->element[i]);
        const uint8_t *space = field.size != 0 ? memchr(field.data, ' ', field.size) : NULL;
        if (space == NULL) continue;
        size_t at = (size_t)(space - field.data) + 1;
        struct rk_content content = {.kind = RK_CONTENT_CACHE,
                                     .name = rk_slice_of(field.data + at, field.size - at)};
        if (rk_slice_has_prefix(field, RK_SLICE_LITERAL("bytes_max ")))
            content.cache.bytes_max = rk_export_number(reply->element[i + 1]);
        else
            (void)rk_cache_policy_parse(&content.cache.policy,
                                        rk_export_text(reply->element[i + 1]));
        rk_export_give(export, &content, RK_SLICE_EMPTY);
    }
}

static void on_time(void *context, const struct redisReply *reply)
{
    struct rk_export *export = context;
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2) return;
    export->clock_us =
        rk_export_number(reply->element[0]) * 1000000 + rk_export_number(reply->element[1]);
}

/* --- keys ----------------------------------------------------------------------------- */

static struct found *found_new(struct page *page, enum rk_content_kind kind)
{
    struct found *found = rk_calloc(1, sizeof(*found));
    if (found == NULL) {
        (void)rk_export_memory(page->export);
        return NULL;
    }
    found->export = page->export;
    found->kind = kind;
    rk_buf_init(&found->name);
    rk_buf_init(&found->key);
    rk_buf_init(&found->tags);
    found->next = page->first;
    page->first = found;
    return found;
}

static bool begins(struct rk_slice *text, const char *with)
{
    size_t size = strlen(with);
    if (text->size < size || memcmp(text->data, with, size) != 0) return false;
    *text = rk_slice_of(text->data + size, text->size - size);
    return true;
}

static size_t find(struct rk_slice text, char byte)
{
    const uint8_t *at = text.size != 0 ? memchr(text.data, byte, text.size) : NULL;
    return at != NULL ? (size_t)(at - text.data) : text.size;
}

static void ask(struct found *found, const char *command, struct rk_slice key,
                rk_offline_heard *heard)
{
    const struct rk_slice args[] = {rk_slice_of_string(command), key};
    if (rk_buf_check(&found->name) != RK_OK || rk_buf_check(&found->key) != RK_OK)
        (void)rk_export_memory(found->export);
    else
        (void)rk_export_ask(found->export, args, 2, heard, found);
}

static void items_ask(struct found *found)
{
    char cursor[24];
    int size = snprintf(cursor, sizeof(cursor), "%" PRIu64, found->cursor);
    const struct rk_slice args[] = {RK_SLICE_LITERAL("HSCAN"), found->bucket,
                                    rk_slice_of(cursor, (size_t)size),
                                    RK_SLICE_LITERAL("COUNT"), RK_SLICE_LITERAL("1000")};
    if (rk_buf_check(&found->name) != RK_OK)
        (void)rk_export_memory(found->export);
    else
        (void)rk_export_ask(found->export, args, 5, on_items, found);
}

/* Reads the item that has this key, or the first items of a bucket. */
static void items_read(struct found *found, struct rk_slice key, bool is_bucket,
                       rk_offline_heard *heard)
{
    found->on_item = heard;
    found->bucket = key;
    if (is_bucket)
        items_ask(found);
    else
        ask(found, "GET", key, heard);
}

static void items_count(struct rk_export *export, struct rk_slice key, bool is_bucket,
                        uint64_t *count)
{
    const struct rk_slice args[] = {RK_SLICE_LITERAL("HLEN"), key};
    if (is_bucket)
        (void)rk_export_ask(export, args, 2, on_count, count);
    else
        ++*count;
}

/* lua/jobsets/markers.lua has the layout of a page. Its head is shorter than a marker. */
static void on_markers(void *context, const struct redisReply *pages)
{
    enum { MARKER_SIZE = 16 };
    uint64_t *count = context;
    for (size_t i = 0; pages->type == REDIS_REPLY_ARRAY && i < pages->elements; i++)
        *count += rk_export_text(pages->element[i]).size / MARKER_SIZE;
}

static void markers_count(struct rk_export *export, struct rk_slice key)
{
    const struct rk_slice args[] = {RK_SLICE_LITERAL("ZRANGE"), key, RK_SLICE_LITERAL("0"),
                                    RK_SLICE_LITERAL("-1")};
    (void)rk_export_ask(export, args, 4, on_markers, &export->stats.markers);
}

/* `q:{...}`, more of the name where that has a tag, `:dead` where it holds dead letters:
 * so far goes the name of the topic's ready list. */
static size_t base_size(struct rk_slice key, size_t prefix_size)
{
    size_t size = prefix_size;
    struct rk_slice rest = rk_slice_of(key.data + size, key.size - size);
    size += find(rest, '}');
    rest = rk_slice_of(key.data + size, key.size - size);
    size += find(rest, ':');
    rest = rk_slice_of(key.data + size, key.size - size);
    while (begins(&rest, ":dead") && (rest.size == 0 || rest.data[0] == ':'))
        size += strlen(":dead");
    return size;
}

/* The key names the topic, which need not exist. */
static void of_watermark(struct page *page, struct rk_slice key, size_t base_size,
                         struct rk_slice rest, bool is_bucket)
{
    struct found *found = found_new(page, RK_CONTENT_WATERMARK);
    if (found == NULL) return;
    size_t start = page->export->prefix_size + strlen("q:{");
    struct rk_slice base = rk_slice_of(key.data + start, base_size - start);
    size_t close = find(base, '}'), end = find(base, ':');
    if (close >= end) {
        page->export->stats.broken++;
        return;
    }
    /* A name with a tag follows the tag. */
    struct rk_slice name = end > close + 1
                               ? rk_slice_of(base.data + close + 1, end - close - 1)
                               : rk_slice_of(base.data, close);
    if (rk_redis_name_unescape(&found->name, name) != RK_OK) {
        page->export->stats.broken++;
        return;
    }
    for (; end < base.size; end += RK_TOPIC_DEAD_SUFFIX.size)
        rk_buf_append_slice(&found->name, RK_TOPIC_DEAD_SUFFIX);
    rk_buf_append_slice(&found->key, rest);
    items_read(found, key, is_bucket, on_watermark);
}

static void of_topic(struct page *page, struct rk_slice key)
{
    struct rk_export *export = page->export;
    size_t size = base_size(key, export->prefix_size);
    struct rk_slice rest = rk_slice_of(key.data + size, key.size - size);
    bool is_bucket = begins(&rest, ":table");
    if (begins(&rest, ":mark:")) {
        of_watermark(page, key, size, rest, is_bucket);
        return;
    }
    bool is_id = begins(&rest, ":id:");
    bool is_window = !is_id && begins(&rest, ":window:");
    bool is_fence = !is_id && !is_window && begins(&rest, ":fence");
    if (!is_id && !is_window && !is_fence) {
        if (begins(&rest, ":client:"))
            items_count(export, key, is_bucket, &export->stats.answers);
        else if (begins(&rest, ":job:"))
            items_count(export, key, is_bucket, &export->stats.jobs);
        else if (begins(&rest, ":running"))
            items_count(export, key, true, &export->stats.jobs);
        else if (begins(&rest, ":sets:markers"))
            markers_count(export, key);
        return;
    }
    struct rk_map_node *node = rk_map_find(&export->by_key, rk_slice_of(key.data, size));
    if (node == NULL) return;
    struct found *found =
        found_new(page, is_fence ? RK_CONTENT_TOPIC_FENCE : RK_CONTENT_WINDOW);
    if (found == NULL) return;
    struct rk_slice name = RK_CONTAINER(node, struct rk_export_topic, node)->name;
    found->flag = is_window || (is_fence && begins(&rest, ":"));
    rk_buf_append(&found->name, name.data, name.size);
    rk_buf_append(&found->key, rest.data, rest.size);
    items_read(found, key, is_bucket, is_fence ? on_topic_fence : on_window);
}

/* `{key}` or `name:{key}`, and what belongs to it. */
static void of_cache(struct page *page, struct rk_slice key, struct rk_slice rest)
{
    struct rk_export *export = page->export;
    size_t open = find(rest, '{');
    size_t close = find(rest, '}');
    if (close >= rest.size || open > close) return; /* cache:settings */
    struct rk_slice after = rk_slice_of(rest.data + close + 1, rest.size - close - 1);
    bool is_fences = rk_slice_is_equal(after, RK_SLICE_LITERAL(":fences"));
    bool is_bucket = begins(&after, ":table");
    if (begins(&after, ":request:") || begins(&after, ":client:"))
        items_count(export, key, is_bucket, &export->stats.answers);
    if (!is_fences && after.size != 0) return;
    struct found *found =
        found_new(page, is_fences ? RK_CONTENT_CACHE_FENCE : RK_CONTENT_ENTRY);
    if (found == NULL) return;
    struct rk_slice name =
        open > 0 ? rk_slice_of(rest.data, open - 1) : RK_SLICE_LITERAL("default");
    if (rk_redis_name_unescape(&found->name, name) != RK_OK ||
        rk_redis_name_unescape(
            &found->key, rk_slice_of(rest.data + open + 1, close - open - 1)) != RK_OK) {
        export->stats.broken++;
        return;
    }
    found->entry = key;
    if (!is_fences) ask(found, "PTTL", key, on_pttl);
    ask(found, "HGETALL", key, is_fences ? on_cache_fences : on_entry);
}

static void key_take(struct page *page, struct rk_slice key)
{
    size_t prefix_size = page->export->prefix_size;
    if (key.size < prefix_size) return;
    struct rk_slice rest = rk_slice_of(key.data + prefix_size, key.size - prefix_size);
    if (begins(&rest, "q:{"))
        of_topic(page, key);
    else if (begins(&rest, "cache:"))
        of_cache(page, key, rest);
}

/* --- the walk ------------------------------------------------------------------------- */

static void on_page(void *context, const struct redisReply *reply)
{
    struct page *page = context;
    page->cursor = 0;
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2) return;
    page->cursor = rk_export_number(reply->element[0]);
    const struct redisReply *keys = reply->element[1];
    struct rk_export *export = page->export;
    rk_buf_reset(&export->text);
    for (size_t i = 0; i < keys->elements; i++)
        rk_buf_blob(&export->text, rk_export_text(keys->element[i]));
}

/* False: none is left to read. */
static bool next_tag_ask(struct found *found)
{
    struct rk_export *export = found->export;
    if (found->is_invalid || !rk_redis_tag_take(&found->checked, &found->unchecked))
        return false;
    rk_buf_reset(&export->key);
    rk_redis_tag_key(&export->key, found->entry, found->checked);
    const struct rk_slice args[] = {RK_SLICE_LITERAL("HGET"), rk_buf_slice(&export->key),
                                    RK_SLICE_LITERAL("generation")};
    if (rk_buf_check(&export->key) != RK_OK)
        (void)rk_export_memory(export);
    else
        (void)rk_export_ask(export, args, 3, on_generation, found);
    return true;
}

static enum rk_status tagged_entries_read(struct page *page)
{
    enum rk_status status = RK_OK;
    for (bool has_asked = true; status == RK_OK && has_asked;) {
        has_asked = false;
        for (struct found *found = page->first; found != NULL; found = found->next)
            has_asked |= next_tag_ask(found);
        status = rk_offline_drain(page->export->offline);
    }
    if (status != RK_OK) return status;
    for (struct found *found = page->first; found != NULL; found = found->next)
        if (found->tags.size != 0 && !found->is_invalid)
            ask(found, "HGETALL", found->entry, on_entry);
    return rk_offline_drain(page->export->offline);
}

static enum rk_status page_read(struct page *page)
{
    struct rk_export *export = page->export;
    char cursor[24];
    int size = snprintf(cursor, sizeof(cursor), "%" PRIu64, page->cursor);
    const struct rk_slice time[] = {RK_SLICE_LITERAL("TIME")};
    rk_buf_reset(&export->key);
    for (size_t i = 0; i < export->prefix_size; i++) {
        if (strchr("*?[]\\", export->prefix[i]) != NULL) rk_buf_u8(&export->key, '\\');
        rk_buf_u8(&export->key, (uint8_t) export->prefix[i]);
    }
    rk_buf_u8(&export->key, '*');
    const struct rk_slice args[] = {
        RK_SLICE_LITERAL("SCAN"),  rk_slice_of(cursor, (size_t)size),
        RK_SLICE_LITERAL("MATCH"), rk_buf_slice(&export->key),
        RK_SLICE_LITERAL("COUNT"), RK_SLICE_LITERAL("256")};
    const struct rk_redis_command scan = {
        .args = args, .arg_count = 6, .ask = {.node = export->node}};
    if (rk_buf_check(&export->key) != RK_OK) return rk_export_memory(export);
    enum rk_status status = rk_export_ask(export, time, 1, on_time, export);
    if (status == RK_OK) status = rk_offline_send(export->offline, &scan, on_page, page);
    if (status == RK_OK) status = rk_offline_drain(export->offline);
    if (status == RK_OK && rk_buf_check(&export->text) != RK_OK)
        return rk_export_memory(export);
    struct rk_reader reader;
    rk_reader_init(&reader, rk_buf_slice(&export->text));
    while (export->offline->status == RK_OK && rk_reader_left(&reader) > 0)
        key_take(page, rk_read_blob(&reader));
    status = rk_offline_drain(export->offline);
    for (struct found *found = page->first; found != NULL; found = found->next)
        while (status == RK_OK && found->cursor != 0) {
            items_ask(found);
            status = rk_offline_drain(export->offline);
        }
    return status == RK_OK ? tagged_entries_read(page) : status;
}

static void page_free(struct page *page)
{
    while (page->first != NULL) {
        struct found *found = page->first;
        page->first = found->next;
        rk_buf_fini(&found->name);
        rk_buf_fini(&found->key);
        rk_buf_fini(&found->tags);
        rk_free(found);
    }
}

static enum rk_status settings_read(struct rk_export *export, const char *name,
                                    rk_offline_heard *heard)
{
    rk_buf_reset(&export->key);
    rk_buf_printf(&export->key, "%s%s", export->prefix, name);
    const struct rk_slice args[] = {RK_SLICE_LITERAL("HGETALL"),
                                    rk_buf_slice(&export->key)};
    if (rk_buf_check(&export->key) != RK_OK) return rk_export_memory(export);
    enum rk_status status = rk_export_ask(export, args, 2, heard, export);
    return status == RK_OK ? rk_offline_drain(export->offline) : status;
}

static void on_clears(void *context, const struct redisReply *reply)
{
    struct rk_export *export = context;
    if (reply->type == REDIS_REPLY_ARRAY && reply->elements != 0)
        (void)rk_offline_fail(
            export->offline, RK_EBUSY,
            "the entries of a cleared cache are not all deleted yet; run the "
            "nodes until the key %s" RK_REDIS_CLEAR_TASKS " is gone",
            export->prefix);
}

enum rk_status rk_export_scan(struct rk_export *export)
{
    enum rk_status status = settings_read(export, RK_REDIS_CLEAR_TASKS, on_clears);
    if (status == RK_OK) status = settings_read(export, "cache:settings", on_settings);
    if (status == RK_OK) status = settings_read(export, "cache:carried", on_carried);
    uint32_t count = rk_redis_node_count(export->offline->redis);
    for (export->node = 1; status == RK_OK && export->node <= count; export->node++) {
        struct page page = {.export = export};
        do {
            status = page_read(&page);
            page_free(&page);
        } while (status == RK_OK && page.cursor != 0);
    }
    return status;
}
