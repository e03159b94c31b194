/* queue.top, queue.stats of all topics and queue.find, from the lines of queues_figures.c.
 */
#include "redis/queues/queues_internal.h"

#include "api/encoding/found.h"

#include <stdlib.h>

enum { FIND_LOOKS = 2000, /* names in one call: about a millisecond of Redis */ SUMS = 11 };
enum { LINE = 13, MORE = 3 /* numbers that follow either, unless they are 0 */ };
enum {
    SETS = 2,
    CONTROLS = 2
}; /* numbers after those, and in a line after the size of its jobs */

/* --- lines --------------------------------------------------------------------------- */

/* As many numbers as there are, up to `most`, of a text that ends with NUL. */
static uint32_t numbers_read(const struct redisReply *reply, size_t at, uint64_t *out,
                             uint32_t most)
{
    if (at >= reply->elements || reply->element[at]->type != REDIS_REPLY_STRING) return 0;
    const char *text = reply->element[at]->str;
    for (uint32_t i = 0; i < most; i++) {
        char *end;
        if (*text < '0' || *text > '9') return i;
        out[i] = strtoull(text, &end, 10);
        text = *end == ' ' ? end + 1 : end;
    }
    return most;
}

/* A topic's line and the line of sums have their counters in the same places. */
static struct rk_topic_stats stats_of(const uint64_t numbers[SUMS],
                                      const uint64_t more[MORE], const uint64_t sets[SETS],
                                      const uint64_t controls[CONTROLS])
{
    return (struct rk_topic_stats){
        .ready = numbers[1],
        .delayed = numbers[2],
        .in_flight = numbers[3],
        .dead = numbers[4],
        .bytes = numbers[5],
        .published = numbers[6],
        .delivered = numbers[7],
        .acked = numbers[8],
        .failed = numbers[9],
        .expired = numbers[10],
        .outbox = more[0],
        .outbox_bytes = more[1],
        .unrouted = more[2],
        .jobsets_open = sets[0],
        .jobsets_running = sets[1],
        .plans = controls[0],
        .pauses = controls[1],
    };
}

bool rk_figures_line(const struct redisReply *reply, size_t at, struct rk_topic_line *out)
{
    enum { SETS_END = LINE + MORE + 1 + SETS + 3 };
    uint64_t numbers[SETS_END + CONTROLS] = {0};
    uint64_t now_ms = rk_answer_number(reply, RK_FIGURES_TIME_US) / 1000;
    memset(out, 0, sizeof(*out));
    if (numbers_read(reply, at, numbers, SETS_END + CONTROLS) < LINE) return false;
    out->stats =
        stats_of(numbers, numbers + LINE, numbers + LINE + MORE + 1, numbers + SETS_END);
    out->stats.paused = numbers[11] != 0;
    if (numbers[12] != 0 && numbers[12] < now_ms) out->oldest_ms = now_ms - numbers[12];
    return true;
}

uint64_t rk_figures_sums(const struct redisReply *reply, struct rk_topic_stats *out)
{
    uint64_t sums[SUMS + MORE + SETS + CONTROLS] = {0};
    memset(out, 0, sizeof(*out));
    if (numbers_read(reply, RK_FIGURES_SUMS, sums, SUMS + MORE + SETS + CONTROLS) < SUMS)
        return 0;
    *out = stats_of(sums, sums + SUMS, sums + SUMS + MORE, sums + SUMS + MORE + SETS);
    return sums[0];
}

static void unreadable(struct rk_ask *call)
{
    rk_ask_fail(call, RK_EIO, NULL, "cannot read topic statistics from Redis");
}

/* --- top and stats ------------------------------------------------------------------- */

static void topped(struct rk_ask *call, const struct redisReply *reply)
{
    struct rk_reply out = {0};
    struct rk_topic_stats sums;
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements < RK_FIGURES_END) {
        unreadable(call);
        return;
    }
    if (call->request.op == RK_OP_QUEUE_STATS) {
        (void)rk_figures_sums(reply, &sums);
        out.topic_stats = &sums;
        rk_ask_answer(call, &out);
        return;
    }
    size_t count = rk_answer_rest(reply, RK_FIGURES_END) / 2;
    out.is_bulk = true;
    out.topics = rk_arena_calloc(&call->arena, count + 1, sizeof(*out.topics));
    if (out.topics == NULL) {
        rk_ask_fail(call, RK_ENOMEM, NULL, "out of memory");
        return;
    }
    for (size_t i = 0; i < count; i++) {
        struct rk_topic_line *line = &out.topics[out.topic_count];
        if (!rk_figures_line(reply, RK_FIGURES_END + 2 * i + 1, line)) continue;
        line->name = rk_topic_base(rk_answer_text(reply->element[RK_FIGURES_END + 2 * i]));
        out.topic_count++;
    }
    out.topic_count = rk_topic_lines_sort(out.topics, out.topic_count, count);
    rk_ask_answer(call, &out);
}

/* --- find ---------------------------------------------------------------------------- */

static void search_names(struct rk_ask *call, const struct redisReply *reply, size_t count,
                         struct rk_topic_search *search)
{
    struct rk_store *store = call->store;
    for (size_t i = 0; i < count; i++) {
        size_t at = RK_FIGURES_END + 2 * i;
        struct rk_topic_line line;
        struct rk_slice name = rk_answer_text(reply->element[at]);
        struct rk_slice text = rk_answer_text(reply->element[at + 1]);
        if (!rk_name_contains(name, search->contains) ||
            rk_slice_is_equal(text, RK_SLICE_LITERAL("-")))
            continue;
        bool is_known = rk_figures_line(reply, at + 1, &line);
        struct rk_topic_hit *hit =
            rk_topic_search_take(search, name, rk_topic_rank(search->sort, &line.stats));
        if (hit != NULL) hit->stats = line.stats;
        /* Nobody noted it yet: the next look has its numbers. */
        if (hit != NULL && !is_known) rk_topic_changed(store, rk_topic_make(store, name));
    }
}

static void found(struct rk_ask *call, const struct redisReply *reply)
{
    struct rk_topic_search *search = call->gathered;
    struct rk_reply out;
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements < RK_FIGURES_END) {
        unreadable(call);
        return;
    }
    size_t count = rk_answer_rest(reply, RK_FIGURES_END) / 2;
    bool has_more = count > FIND_LOOKS;
    if (has_more) count = FIND_LOOKS;
    search_names(call, reply, count, search);
    /* Names come in their order: the next ones stand behind these. */
    if (search->sort == RK_TOPIC_BY_NAME && search->count == search->limit)
        has_more = false;
    struct rk_buf *text = &call->store->scratch;
    rk_buf_reset(text);
    rk_topic_search_print(text, search);
    if (has_more)
        rk_place_print(text, "after", 1,
                       rk_answer_text(reply->element[RK_FIGURES_END + 2 * (count - 1)]));
    rk_buf_append_string(text, "}");
    if (text->is_failed) {
        rk_ask_fail(call, RK_ENOMEM, NULL, "out of memory for the response");
        return;
    }
    memset(&out, 0, sizeof(out));
    out.document = (struct rk_value){rk_buf_slice(text), RK_ENCODING_JSON};
    rk_ask_answer(call, &out);
}

static void find(struct rk_ask *call)
{
    const struct rk_request *request = &call->request;
    struct rk_store *store = call->store;
    struct rk_topic_search *search = rk_arena_calloc(&call->arena, 1, sizeof(*search));
    struct rk_slice after = RK_SLICE_EMPTY;
    uint64_t number = 1;
    if (search != NULL)
        search->hits =
            rk_arena_calloc(&call->arena, request->limit + 1, sizeof(*search->hits));
    if (search == NULL || search->hits == NULL) {
        rk_ask_fail(call, RK_ENOMEM, NULL, "out of memory");
        return;
    }
    search->contains = request->contains;
    search->scope = request->scope;
    search->sort = (enum rk_topic_sort)request->sort;
    search->limit = (uint32_t)request->limit;
    if ((request->after.size != 0 &&
         (!rk_place_read(request->after, &number, &after) || number != 1)) ||
        (request->below.size != 0 &&
         !rk_place_read(request->below, &search->below, &search->below_name))) {
        rk_ask_fail(call, RK_EINVAL, NULL,
                    "invalid cursor: pass \"after\" and \"below\" exactly as the previous "
                    "response returned them");
        return;
    }
    if (search->sort == RK_TOPIC_BY_NAME && rk_slice_compare(after, search->below_name) < 0)
        after = search->below_name;
    call->gathered = search;
    rk_arena_reset(&store->args);
    struct rk_slice args[] = {[RK_INDEX_OP] = RK_SLICE_LITERAL("find"),
                              [RK_PAGE_PREFIX] = request->prefix,
                              [RK_PAGE_AFTER] = after,
                              [RK_PAGE_LIMIT] = rk_store_text(store, FIND_LOOKS)};
    rk_figures_eval(call, args, RK_PAGE_END, found);
}

void rk_figures_top(struct rk_ask *call, uint64_t limit, rk_ask_heard *answered)
{
    rk_arena_reset(&call->store->args);
    struct rk_slice args[] = {[RK_INDEX_OP] = RK_SLICE_LITERAL("top"),
                              [RK_TOP_LIMIT] = rk_store_text(call->store, limit)};
    rk_figures_eval(call, args, RK_TOP_END, answered);
}

void rk_figures_read(struct rk_ask *call)
{
    const struct rk_request *request = &call->request;
    if (request->op == RK_OP_QUEUE_FIND) {
        find(call);
        return;
    }
    uint64_t most = request->op == RK_OP_QUEUE_STATS ? 1
                    : request->limit != 0            ? request->limit
                                                     : 100;
    rk_figures_top(call, most, topped);
}
