/* What caches hold and how they are read: each node counts its own calls by cache and tells
 * Redis once a second, which adds them up: cache.top, cache.list, cache.stats, /metrics. */
#include "redis/caches/caches_internal.h"

#include "api/contracts/cache_policy.h"
#include "api/encoding/found.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    COUNTS_MAX =
        4096, /* caches with numbers of their own at a node; others have them in common */
    NOTE_MS = 1000,
    NOTE_CACHES = 128, /* in one script */
    DEADLINE_MS = 5000,
    OLD_MS = 15000, /* what is older is not told any more */
    LIST_LOOKS = 200,
    ENTRY_BYTES = 320, /* as core/state counts an entry beside key and value */
};

uint64_t rk_cache_entry_cost(size_t key_size, size_t value_size)
{
    return ENTRY_BYTES + (key_size + 15) / 16 * 16 + (value_size + 15) / 16 * 16;
}

/* --- counting ------------------------------------------------------------------------ */

/* Of the default cache the name is "default" here, as in answers. */
static struct rk_slice listed_name(struct rk_slice cache)
{
    return cache.size != 0 ? cache : RK_SLICE_LITERAL("default");
}

static struct rk_cache_tally *count_of(struct rk_redis_caches *caches, struct rk_slice name)
{
    struct rk_cache_figures *figures = &caches->figures;
    struct rk_map_node *node = rk_map_find(&figures->counts, name);
    if (node != NULL) return RK_CONTAINER(node, struct rk_cache_tally, node);
    struct rk_cache_tally *count = NULL;
    if (figures->counts.count < COUNTS_MAX)
        count = rk_calloc(1, sizeof(*count) + name.size);
    if (count == NULL) return &figures->others;
    memcpy(count + 1, name.data, name.size);
    count->node.key = rk_slice_of(count + 1, name.size);
    rk_list_init(&count->changed);
    if (rk_map_insert(&figures->counts, &count->node) == RK_OK) return count;
    rk_free(count);
    return &figures->others;
}

void rk_cache_tally(struct rk_redis_caches *caches, struct rk_slice cache,
                    const struct rk_cache_change *change)
{
    struct rk_cache_tally *count = count_of(caches, listed_name(cache));
    struct rk_cache_change *sum = &count->unsaid;
    count->hits += change->hits;
    count->misses += change->misses;
    count->fills += change->fills;
    sum->entries += change->entries;
    sum->bytes += change->bytes;
    sum->hits += change->hits;
    sum->misses += change->misses;
    sum->fills += change->fills;
    sum->is_made = sum->is_made || change->is_made;
    if (!rk_list_is_linked(&count->changed))
        rk_list_push_back(&caches->figures.changed, &count->changed);
}

/* --- the script ---------------------------------------------------------------------- */

static void print_number(struct rk_redis_caches *caches, struct rk_slice *out,
                         int64_t value)
{
    char text[24];
    int size = snprintf(text, sizeof(text), "%" PRId64, value);
    *out = rk_arena_copy(&caches->figures.args, rk_slice_of(text, (size_t)size));
}

static uint64_t eval(struct rk_redis_caches *caches, const struct rk_slice *args,
                     uint32_t count, rk_redis_done *done, uint32_t deadline_ms,
                     void *context)
{
    struct rk_redis_eval eval = {
        .script = &caches->figures.script,
        .keys = caches->figures.keys,
        .key_count = RK_CACHE_FIGURES_KEYS,
        .args = args,
        .arg_count = count,
        .ask = {.done = done, .context = context, .deadline_ms = deadline_ms},
    };
    return rk_redis_eval(caches->redis, &eval);
}

uint64_t rk_cache_figures_eval(struct rk_redis_caches *caches, const struct rk_slice *args,
                               uint32_t count, rk_redis_done *done, void *context)
{
    return eval(caches, args, count, done, DEADLINE_MS, context);
}

static void add_line(struct rk_redis_caches *caches, struct rk_cache_tally *count,
                     struct rk_slice *args)
{
    const struct rk_cache_change *unsaid = &count->unsaid;
    args[RK_TALLY_NAME] = count->node.key;
    print_number(caches, &args[RK_TALLY_ENTRIES], unsaid->entries);
    print_number(caches, &args[RK_TALLY_BYTES], unsaid->bytes);
    print_number(caches, &args[RK_TALLY_HITS], (int64_t)unsaid->hits);
    print_number(caches, &args[RK_TALLY_MISSES], (int64_t)unsaid->misses);
    print_number(caches, &args[RK_TALLY_FILLS], (int64_t)unsaid->fills);
    args[RK_TALLY_IS_MADE] =
        unsaid->is_made ? RK_SLICE_LITERAL("1") : RK_SLICE_LITERAL("0");
    count->unsaid = (struct rk_cache_change){0};
}

/* Commands for one key leave in the order in which they are given: what is read after this
 * has it. What an outage swallows of the entries is put right when they are counted. */
static void note(struct rk_redis_caches *caches)
{
    struct rk_cache_figures *figures = &caches->figures;
    struct rk_slice args[RK_INDEX_END + NOTE_CACHES * RK_TALLY_END];
    while (!rk_list_is_empty(&figures->changed)) {
        uint32_t count = RK_INDEX_END;
        args[RK_INDEX_OP] = RK_SLICE_LITERAL("note");
        rk_arena_reset(&figures->args);
        while (!rk_list_is_empty(&figures->changed) &&
               count + RK_TALLY_END <= sizeof(args) / sizeof(args[0])) {
            struct rk_list *link = figures->changed.next;
            rk_list_remove(link);
            add_line(caches, RK_CONTAINER(link, struct rk_cache_tally, changed),
                     &args[count]);
            count += RK_TALLY_END;
        }
        (void)rk_cache_figures_eval(caches, args, count, NULL, NULL);
    }
}

/* --- what it answers ----------------------------------------------------------------- */

bool rk_cache_figures_line(const struct redisReply *reply, size_t at,
                           struct rk_cache_line *out)
{
    uint64_t numbers[5];
    struct rk_slice text = rk_cache_reply_text(reply, at + 1);
    const char *from = (const char *)text.data;
    *out = (struct rk_cache_line){.name = rk_cache_reply_text(reply, at)};
    if (text.size == 0) return false;
    for (size_t i = 0; i < 5; i++) {
        char *end;
        numbers[i] = strtoull(from, &end, 10); /* texts of replies end with NUL */
        from = end;
    }
    out->stats = (struct rk_cache_stats){.entries = numbers[0],
                                         .bytes = numbers[1],
                                         .hits = numbers[2],
                                         .misses = numbers[3]};
    out->fills = numbers[4];
    return true;
}

static void answer_top(struct rk_cache_call *call, const struct redisReply *reply)
{
    struct rk_reply out = {.is_bulk = true};
    size_t count = reply->elements / 2;
    out.caches = rk_arena_calloc(&call->arena, count + 1, sizeof(*out.caches));
    if (out.caches == NULL) {
        rk_cache_call_fail(call, RK_ENOMEM, NULL, "out of memory");
        rk_cache_call_check(call);
        return;
    }
    for (size_t i = 0; i < count; i++)
        if (rk_cache_figures_line(reply, 1 + 2 * i, &out.caches[out.cache_count]))
            out.cache_count++;
    out.cache_count = rk_cache_lines_sort(out.caches, out.cache_count, count);
    rk_cache_call_answer(call, &out);
}

/* The keys of a cache spread over all masters, and no cache in Redis evicts. */
static struct rk_cache_fullest fullest_master(const struct rk_redis *redis)
{
    struct rk_cache_fullest fullest = {0};
    for (uint32_t i = 1; i <= rk_redis_node_count(redis); i++) {
        const struct rk_redis_server *master = rk_redis_master(redis, i);
        if (master != NULL)
            rk_cache_fullest_merge(&fullest,
                                   (struct rk_cache_fullest){master->memory_used,
                                                             rk_redis_cache_limit(master)});
    }
    return fullest;
}

static void answer_list(struct rk_cache_call *call, const struct redisReply *reply)
{
    const struct rk_request *request = &call->request;
    struct rk_buf *out = &call->caches->text;
    size_t count = reply->elements / 2, i = 0;
    uint64_t shown = 0;
    struct rk_cache_fullest fullest = fullest_master(call->caches->redis);
    rk_buf_reset(out);
    rk_buf_append_string(out, "{\"caches\":[");
    for (; i < count && i < LIST_LOOKS && shown < request->limit; i++) {
        struct rk_cache_line line;
        if (rk_cache_figures_line(reply, 1 + 2 * i, &line) &&
            rk_name_contains(line.name, request->contains))
            rk_cache_found_print(out, shown++ == 0, line.name, &line.stats, fullest);
    }
    rk_buf_append_string(out, "]");
    if (i < count) {
        rk_buf_append_string(out, ",\"after\":");
        rk_found_text(out, rk_cache_reply_text(reply, 1 + 2 * (i - 1)));
    }
    rk_buf_append_string(out, "}");
    if (out->is_failed) {
        rk_cache_call_fail(call, RK_ENOMEM, NULL, "out of memory for the response");
        rk_cache_call_check(call);
        return;
    }
    struct rk_reply answer = {.document = {rk_buf_slice(out), RK_ENCODING_JSON}};
    rk_cache_call_answer(call, &answer);
}

static void on_figures(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    struct rk_cache_call *call = part->call;
    struct rk_cache_line line;
    if (!rk_cache_part_came(part, result)) {
        rk_cache_call_check(call);
        return;
    }
    switch (call->request.op) {
    case RK_OP_CACHE_TOP: answer_top(call, result->reply); break;
    case RK_OP_CACHE_LIST: answer_list(call, result->reply); break;
    default: {
        (void)rk_cache_figures_line(result->reply, 1, &line);
        struct rk_reply out = {.cache_stats = &line.stats};
        if (call->request.cache.size != 0 &&
            rk_caches_unverified_master(call->caches) == NULL)
            out.policy = rk_cache_policy_name(RK_CACHE_NO_EVICTION);
        rk_cache_call_answer(call, &out);
        return;
    }
    }
}

void rk_cache_figures_start(struct rk_cache_call *call)
{
    struct rk_redis_caches *caches = call->caches;
    const struct rk_request *request = &call->request;
    struct rk_cache_part *part = &call->parts[0];
    struct rk_slice args[RK_PAGE_END];
    uint32_t count = RK_TOP_END;
    uint64_t now = rk_redis_caches_now();
    note(caches);
    rk_arena_reset(&caches->figures.args);
    if (request->op == RK_OP_CACHE_TOP) {
        args[RK_INDEX_OP] = RK_SLICE_LITERAL("top");
        print_number(caches, &args[RK_TOP_LIMIT],
                     request->limit != 0 ? (int64_t)request->limit : 100);
    } else if (request->op == RK_OP_CACHE_LIST) {
        args[RK_INDEX_OP] = RK_SLICE_LITERAL("page");
        args[RK_PAGE_PREFIX] = request->prefix;
        args[RK_PAGE_AFTER] = request->after;
        print_number(caches, &args[RK_PAGE_LIMIT], LIST_LOOKS);
        count = RK_PAGE_END;
    } else {
        args[RK_INDEX_OP] = RK_SLICE_LITERAL("line");
        args[RK_ONE_CACHE_NAME] = request->cache;
        count = RK_ONE_CACHE_END;
    }
    part->eval =
        eval(caches, args, count, on_figures,
             call->deadline_ms > now ? (uint32_t)(call->deadline_ms - now) : 1, part);
    if (part->eval == 0)
        rk_cache_call_fail(call, RK_EBUSY, NULL,
                           "too many Redis commands are in flight; retry later");
    else
        call->open_count++;
    rk_cache_call_check(call);
}

void rk_cache_figures_drop(struct rk_redis_caches *caches, struct rk_slice cache)
{
    const struct rk_slice args[] = {
        [RK_INDEX_OP] = RK_SLICE_LITERAL("drop"), [RK_ONE_CACHE_NAME] = listed_name(cache)};
    note(caches);
    (void)rk_cache_figures_eval(caches, args, RK_ONE_CACHE_END, NULL, NULL);
}

/* --- for /metrics -------------------------------------------------------------------- */

static void on_collected(void *context, const struct rk_redis_result *result)
{
    struct rk_redis_caches *caches = context;
    struct rk_cache_figures *figures = &caches->figures;
    figures->top_id = 0;
    if (result->status != RK_OK || result->reply->type != REDIS_REPLY_ARRAY) return;
    size_t count = result->reply->elements / 2;
    rk_arena_reset(&figures->kept);
    figures->line_count = 0;
    figures->lines = rk_arena_calloc(&figures->kept, count + 1, sizeof(*figures->lines));
    figures->at_ms = figures->lines != NULL ? rk_redis_caches_now() : 0;
    for (size_t i = 0; i < count && figures->lines != NULL; i++) {
        struct rk_cache_line *line = &figures->lines[figures->line_count];
        if (!rk_cache_figures_line(result->reply, 1 + 2 * i, line)) continue;
        line->name = rk_arena_copy(&figures->kept, line->name);
        if (line->name.size != 0) figures->line_count++;
    }
}

uint32_t rk_redis_caches_figures(struct rk_redis_caches *caches, uint32_t most,
                                 struct rk_cache_line *out)
{
    struct rk_cache_figures *figures = &caches->figures;
    uint32_t count = 0;
    bool is_told = caches->io.leads(caches->io.context);
    figures->most = most;
    if (figures->at_ms == 0 || rk_redis_caches_now() > figures->at_ms + OLD_MS) return 0;
    for (; count < figures->line_count && count < most; count++) {
        const struct rk_cache_line *line = &figures->lines[count];
        out[count] = (struct rk_cache_line){.name = line->name};
        if (is_told) {
            out[count].stats.entries = line->stats.entries;
            out[count].stats.bytes = line->stats.bytes;
        }
        const struct rk_map_node *node = rk_map_find(&figures->counts, line->name);
        if (node == NULL) continue;
        const struct rk_cache_tally *own =
            RK_CONTAINER_CONST(node, struct rk_cache_tally, node);
        out[count].stats.hits = own->hits;
        out[count].stats.misses = own->misses;
        out[count].fills = own->fills;
    }
    return count;
}

/* --- life ---------------------------------------------------------------------------- */

void rk_cache_figures_run(struct rk_redis_caches *caches, uint64_t now_ms)
{
    struct rk_cache_figures *figures = &caches->figures;
    if (now_ms < figures->next_ms || !caches->is_verified ||
        rk_redis_server_of(caches->redis, figures->keys[0]) == NULL)
        return;
    figures->next_ms = now_ms + NOTE_MS;
    note(caches);
    if (figures->top_id != 0) return;
    struct rk_slice args[RK_TOP_END] = {[RK_INDEX_OP] = RK_SLICE_LITERAL("top")};
    rk_arena_reset(&figures->args);
    print_number(caches, &args[RK_TOP_LIMIT], figures->most != 0 ? figures->most : 1);
    figures->top_id = rk_cache_figures_eval(caches, args, RK_TOP_END, on_collected, caches);
}

enum rk_status rk_cache_figures_open(struct rk_redis_caches *caches)
{
    struct rk_cache_figures *figures = &caches->figures;
    static const char *const ends[RK_CACHE_FIGURES_KEYS] = {
        "{cache:names}", "{cache:names}:lines", "{cache:names}:size", "{cache:names}:none"};
    size_t at[RK_CACHE_FIGURES_KEYS + 1] = {0};
    for (int i = 0; i < RK_CACHE_FIGURES_KEYS; i++) {
        rk_buf_printf(&figures->key_texts, "%s%s", caches->prefix, ends[i]);
        at[i + 1] = figures->key_texts.size;
    }
    for (int i = 0; i < RK_CACHE_FIGURES_KEYS; i++)
        figures->keys[i] = rk_slice_of(figures->key_texts.data + at[i], at[i + 1] - at[i]);
    figures->most = 100;
    return rk_buf_check(&figures->key_texts);
}

void rk_cache_figures_init(struct rk_redis_caches *caches)
{
    struct rk_cache_figures *figures = &caches->figures;
    rk_map_init(&figures->counts);
    rk_list_init(&figures->changed);
    rk_list_init(&figures->others.changed);
    rk_arena_init(&figures->args);
    rk_arena_init(&figures->kept);
    rk_buf_init(&figures->key_texts);
}

void rk_cache_figures_close(struct rk_redis_caches *caches)
{
    struct rk_cache_figures *figures = &caches->figures;
    struct rk_map_cursor cursor;
    if (figures->top_id != 0) rk_redis_forget(caches->redis, figures->top_id);
    rk_map_each (node, &figures->counts, &cursor)
        rk_free(RK_CONTAINER(node, struct rk_cache_tally, node));
    rk_map_fini(&figures->counts);
    rk_arena_fini(&figures->args);
    rk_arena_fini(&figures->kept);
    rk_buf_fini(&figures->key_texts);
}
