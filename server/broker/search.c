/* queue.peek with `search`: the messages whose payload or failure reason contains a text.
 *
 * The module filters ordinary pages of the engine. Each page is a request of its own, so
 * other clients wait for at most one of them, and a pause follows it. A response covers a
 * limited number of messages, and `after` continues the search even if nothing has matched
 * yet. */
#include "broker/held.h"

#include "api/encoding/in.h"
#include "api/encoding/out.h"

enum {
    LIMIT_DEFAULT = 100,
    PAUSE_MS = 1,
    STEP_COUNT_MAX = 64,      /* messages in one page of the engine */
    STEP_SIZE = 16 << 10,     /* bytes of payloads and headers that such a page aims at */
    EXAMINED_MAX = 10000,     /* messages for one response */
    SEARCHED_MAX = 8 << 20,   /* bytes after which no further page is read */
    CONVERTED_MAX = 64 << 10, /* a larger msgpack payload is not searched as JSON text */
    FOUND_MAX = 1 << 20,      /* likewise, of the matches */
};

struct search {
    struct rk_held held; /* first */
    struct rk_slice text;
    uint32_t limit;
    bool is_pausing;
    size_t searched_size, found_size;
    struct rk_reply found; /* in the arena of `held` */
};

static uint8_t lower(uint8_t byte)
{
    return byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte + 'a' - 'A') : byte;
}

/* Knuth-Morris-Pratt, so that repetitive payloads take linear time too. fallback[i] is the
 * size of the longest proper prefix of the text that also ends at its byte i. */
struct pattern {
    uint8_t bytes[RK_NAME_MAX];
    uint16_t fallback[RK_NAME_MAX];
    size_t size;
    bool is_number, has_point;
};

static size_t advance(const struct pattern *pattern, size_t matched, uint8_t byte)
{
    while (matched > 0 && pattern->bytes[matched] != byte)
        matched = pattern->fallback[matched - 1];
    return matched + (pattern->bytes[matched] == byte);
}

static void pattern_init(struct pattern *out, struct rk_slice text)
{
    RK_ASSERT(text.size > 0 && text.size <= RK_NAME_MAX);
    out->size = text.size;
    out->is_number = true;
    out->has_point = memchr(text.data, '.', text.size) != NULL;
    for (size_t i = 0; i < text.size; i++) {
        out->is_number &= strchr("0123456789-.", text.data[i]) != NULL;
        out->bytes[i] = lower(text.data[i]);
        out->fallback[i] =
            i == 0 ? 0 : (uint16_t)advance(out, out->fallback[i - 1], out->bytes[i]);
    }
}

static bool contains(struct rk_slice bytes, const struct pattern *pattern)
{
    size_t matched = 0;
    for (size_t i = 0; i < bytes.size && matched < pattern->size; i++)
        matched = advance(pattern, matched, lower(bytes.data[i]));
    return matched == pattern->size;
}

static bool integer_contains(uint64_t magnitude, bool is_negative,
                             const struct pattern *pattern)
{
    uint8_t text[21], *end = text + sizeof(text), *at = end;
    do
        *--at = (uint8_t)('0' + magnitude % 10);
    while ((magnitude /= 10) != 0);
    if (is_negative) *--at = '-';
    return contains(rk_slice_of(at, (size_t)(end - at)), pattern);
}

/* Printing a fraction is slow, so a search for digits alone sees only the integer part. */
static bool number_contains(const struct rk_in *item, const struct pattern *pattern)
{
    char text[RK_REAL_SIZE];
    if (item->type == RK_IN_UINT) return integer_contains(item->number, false, pattern);
    if (item->type == RK_IN_NEGATIVE) return integer_contains(-item->number, true, pattern);
    double magnitude = item->real < 0 ? -item->real : item->real;
    if (item->type != RK_IN_REAL || !(magnitude < 0x1p63)) return false;
    if (!pattern->has_point)
        return integer_contains((uint64_t)magnitude, item->real < 0, pattern);
    return contains(rk_slice_of(text, rk_real_print(text, item->real)), pattern);
}

/* This also works for a payload that has no JSON form. */
static bool has_number(struct rk_slice msgpack, const struct pattern *pattern)
{
    struct rk_in item = {0};
    for (size_t at = 0; at < msgpack.size &&
                        rk_in_head(&item, msgpack.data + at, msgpack.size - at) == RK_OK;
         at += item.type >= RK_IN_ARRAY ? item.head_size : item.raw.size)
        if (number_contains(&item, pattern)) return true;
    return false;
}

/* msgpack stores numbers in binary, and JSON may escape any character of a string. The
 * other encoding shows them as a user types them. */
static bool payload_contains(struct rk_value value, const struct pattern *pattern)
{
    if (contains(value.bytes, pattern)) return true;
    bool is_msgpack = value.encoding == RK_ENCODING_MSGPACK;
    if (pattern->is_number) return is_msgpack && has_number(value.bytes, pattern);
    bool has_escapes = value.encoding == RK_ENCODING_JSON &&
                       memchr(value.bytes.data, '\\', value.bytes.size) != NULL;
    if (!has_escapes && (!is_msgpack || value.bytes.size > CONVERTED_MAX)) return false;
    struct rk_value other;
    struct rk_arena arena;
    rk_arena_init(&arena);
    bool is_found = rk_value_convert(&other, value,
                                     has_escapes ? RK_ENCODING_MSGPACK : RK_ENCODING_JSON,
                                     &arena) == RK_OK &&
                    contains(other.bytes, pattern);
    rk_arena_fini(&arena);
    return is_found;
}

/* An ID, a key, a tenant or a group matches only as a whole, or short texts would match by
 * chance.
 */
static bool matches(const struct rk_delivery_out *message, struct rk_slice text,
                    const struct pattern *pattern)
{
    for (uint32_t i = 0; i < message->headers.count; i++) {
        const struct rk_header *header = &message->headers.items[i];
        if (rk_slice_is_equal(header->name, RK_HEADER_REASON) &&
            contains(header->value, pattern))
            return true;
        if (rk_slice_is_equal(header->name, RK_SLICE_LITERAL("rukun-source-id")) &&
            rk_slice_is_equal(header->value, text))
            return true;
    }
    return rk_slice_is_equal(message->message_id, text) ||
           rk_slice_is_equal(message->unique_key, text) ||
           rk_slice_is_equal(message->tenant, text) ||
           rk_slice_is_equal(message->group, text) ||
           payload_contains(message->message, pattern);
}

/* Replaces the borrowed lines from `first` on, and `after`, with copies. */
static enum rk_status keep(struct search *search, uint32_t first, struct rk_slice after)
{
    struct rk_reply *found = &search->found;
    struct rk_reply part = {.op = RK_OP_QUEUE_PEEK,
                            .messages = found->messages + first,
                            .message_count = found->message_count - first,
                            .after = after};
    struct rk_buf bytes;
    rk_buf_init(&bytes);
    rk_reply_encode(&bytes, &part);
    struct rk_slice copy = rk_buf_check(&bytes) == RK_OK
                               ? rk_arena_copy(&search->held.arena, rk_buf_slice(&bytes))
                               : RK_SLICE_EMPTY;
    rk_buf_fini(&bytes);
    if (copy.size == 0 || rk_reply_decode(&part, copy, &search->held.arena) != RK_OK)
        return RK_ENOMEM;
    for (uint32_t i = 0; i < part.message_count; i++)
        found->messages[first + i] = part.messages[i];
    found->after = part.after;
    search->found_size += copy.size;
    return RK_OK;
}

static enum rk_status filter(struct search *search, const struct rk_reply *page)
{
    struct rk_reply *found = &search->found;
    struct pattern pattern;
    pattern_init(&pattern, search->text);
    uint32_t first = found->message_count, at = 0;
    for (; at < page->message_count && found->message_count < search->limit; at++) {
        const struct rk_delivery_out *message = &page->messages[at];
        search->searched_size += message->message.bytes.size;
        for (uint32_t i = 0; i < message->headers.count; i++)
            search->searched_size += message->headers.items[i].value.size;
        if (matches(message, search->text, &pattern))
            found->messages[found->message_count++] = *message;
    }
    found->count += at;
    found->position_group = page->position_group;
    found->position_index = page->position_index;
    found->position_history = page->position_history;
    return keep(search, first,
                at < page->message_count ? page->messages[at - 1].message_id : page->after);
}

static bool continues(const struct search *search)
{
    const struct rk_held *held = &search->held;
    uint64_t elapsed_ms = rk_broker_now(held->set->broker) - held->started_ms;
    return search->found.after.size != 0 && search->found.message_count < search->limit &&
           search->found.count < EXAMINED_MAX && search->searched_size < SEARCHED_MAX &&
           search->found_size < FOUND_MAX &&
           (held->request.deadline_ms == 0 || elapsed_ms < held->request.deadline_ms / 2);
}

/* Goes by the average size of the messages so far. */
static uint64_t step_limit(const struct search *search)
{
    uint64_t examined = search->found.count;
    uint64_t limit = STEP_SIZE * examined / (search->searched_size + 1) + 1;
    if (limit > STEP_COUNT_MAX) limit = STEP_COUNT_MAX;
    return limit < EXAMINED_MAX - examined ? limit : EXAMINED_MAX - examined;
}

static void on_page(void *context, const struct rk_reply *reply)
{
    struct search *search = context;
    struct rk_request *request = &search->held.request;
    /* A later error waits for the client's next request, so that the matches arrive. */
    if (reply->status != RK_OK) {
        rk_held_respond(&search->held,
                        search->found.after.size == 0 ? reply : &search->found);
        return;
    }
    if (filter(search, reply) != RK_OK) {
        rk_held_fail(&search->held);
    } else if (continues(search)) {
        request->after = search->found.after;
        RK_SET(request, AFTER);
        request->limit = step_limit(search);
        search->is_pausing = true;
        struct rk_held_set *set = search->held.set;
        if (set->wake_ms == 0) set->wake_ms = rk_broker_now(set->broker) + PAUSE_MS;
    } else {
        rk_held_respond(&search->held, &search->found);
    }
}

static bool intercept(void *state, uint64_t number, const struct rk_request *request)
{
    if (request->search.size == 0) return false;
    struct search *search = rk_held_new(state, number, request, sizeof(*search));
    if (search == NULL) return true;
    struct rk_request *step = &search->held.request;
    search->text = step->search;
    search->limit = request->limit != 0 ? (uint32_t)request->limit : LIMIT_DEFAULT;
    search->found = (struct rk_reply){
        .op = RK_OP_QUEUE_PEEK,
        .is_bulk = true,
        .messages = rk_arena_calloc(&search->held.arena, search->limit,
                                    sizeof(*search->found.messages)),
    };
    step->search = (struct rk_slice){NULL, 0};
    RK_UNSET(step, SEARCH);
    step->limit = step_limit(search);
    RK_SET(step, LIMIT);
    if (search->found.messages != NULL)
        rk_held_send(&search->held, step, on_page);
    else
        rk_held_fail(&search->held);
    return true;
}

/* wake_ms is 0 while no search pauses. */
static uint64_t tick(void *state)
{
    struct rk_held_set *set = state;
    struct rk_map_cursor cursor;
    if (set->wake_ms == 0) return UINT64_MAX;
    if (rk_broker_now(set->broker) < set->wake_ms) return set->wake_ms;
    set->wake_ms = 0;
    rk_map_each (node, &set->open, &cursor) {
        struct search *search = RK_CONTAINER(node, struct search, held.node);
        if (!search->is_pausing) continue;
        search->is_pausing = false;
        rk_held_send(&search->held, &search->held.request, on_page);
    }
    return UINT64_MAX;
}

const struct rk_broker_module rk_search_module = {
    .open = rk_held_open,
    .close = rk_held_close,
    .operations = RK_BROKER_OPERATIONS(RK_OP_QUEUE_PEEK),
    .intercept = intercept,
    .dropped = rk_held_dropped,
    .tick = tick,
};
