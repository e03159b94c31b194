#include "api/contracts/outbox.h"

static void put_condition(struct rk_buf *out, const struct rk_condition *condition)
{
    rk_buf_blob(out, condition->header);
    rk_buf_u8(out, condition->kind);
    rk_buf_varint(out, condition->values.count);
    for (uint32_t i = 0; i < condition->values.count; i++)
        rk_buf_blob(out, condition->values.items[i]);
}

void rk_routes_encode(struct rk_buf *out, const struct rk_routes *routes)
{
    rk_buf_blob(out, routes->dead_topic);
    rk_buf_varint(out, routes->count);
    for (uint32_t i = 0; i < routes->count; i++) {
        const struct rk_route *route = &routes->items[i];
        rk_buf_blob(out, route->to);
        rk_buf_varint(out, route->condition_count);
        for (uint32_t j = 0; j < route->condition_count; j++)
            put_condition(out, &route->conditions[j]);
    }
}

struct decoder {
    struct rk_reader reader;
    struct rk_arena *arena;
    bool is_out_of_memory;
};

/* Each item takes at least one byte, which limits the allocation. */
static void *take_items(struct decoder *decoder, size_t item_size, uint32_t *count)
{
    uint64_t stated = rk_read_varint(&decoder->reader);
    *count = 0;
    if (stated > rk_reader_left(&decoder->reader)) decoder->reader.is_failed = true;
    if (stated == 0 || decoder->reader.is_failed) return NULL;
    void *items = rk_arena_calloc(decoder->arena, stated, item_size);
    if (items != NULL)
        *count = (uint32_t)stated;
    else
        decoder->is_out_of_memory = decoder->reader.is_failed = true;
    return items;
}

static void take_condition(struct rk_condition *out, struct decoder *decoder)
{
    out->header = rk_read_blob(&decoder->reader);
    out->kind = rk_read_u8(&decoder->reader);
    if (out->kind > RK_CONDITION_ABSENT) decoder->reader.is_failed = true;
    out->values.items = take_items(decoder, sizeof(*out->values.items), &out->values.count);
    for (uint32_t i = 0; i < out->values.count; i++)
        out->values.items[i] = rk_read_blob(&decoder->reader);
}

static void take_route(struct rk_route *out, struct decoder *decoder)
{
    out->to = rk_read_blob(&decoder->reader);
    if (out->to.size == 0 || out->to.size > RK_NAME_MAX) decoder->reader.is_failed = true;
    out->conditions = take_items(decoder, sizeof(*out->conditions), &out->condition_count);
    for (uint32_t i = 0; i < out->condition_count; i++)
        take_condition(&out->conditions[i], decoder);
}

enum rk_status rk_routes_decode(struct rk_routes *out, struct rk_slice bytes,
                                struct rk_arena *arena)
{
    struct decoder decoder = {.arena = arena};
    rk_reader_init(&decoder.reader, bytes);
    out->dead_topic = rk_read_blob(&decoder.reader);
    if (out->dead_topic.size > RK_NAME_MAX) decoder.reader.is_failed = true;
    out->items = take_items(&decoder, sizeof(*out->items), &out->count);
    for (uint32_t i = 0; i < out->count; i++)
        take_route(&out->items[i], &decoder);
    return decoder.is_out_of_memory ? RK_ENOMEM : rk_reader_check(&decoder.reader, true);
}

/* Of several in another case, the lowest name counts, so their order does not matter. */
static const struct rk_header *find_header(struct rk_headers headers, struct rk_slice name,
                                           bool ignores_case)
{
    const struct rk_header *found = NULL;
    for (uint32_t i = 0; i < headers.count; i++) {
        const struct rk_header *header = &headers.items[i];
        if (rk_slice_is_equal(header->name, name)) return header;
        if (ignores_case && rk_header_name_is(header->name, name) &&
            (found == NULL || rk_slice_compare(header->name, found->name) < 0))
            found = header;
    }
    return found;
}

static bool meets(const struct rk_condition *condition, struct rk_headers headers,
                  bool ignores_case)
{
    const struct rk_header *header = find_header(
        headers, condition->header, ignores_case && condition->kind != RK_CONDITION_ABSENT);
    if (header == NULL) return condition->kind == RK_CONDITION_ABSENT;
    for (uint32_t i = 0; i < condition->values.count; i++) {
        struct rk_slice value = condition->values.items[i];
        if (condition->kind == RK_CONDITION_PREFIX
                ? rk_slice_has_prefix(header->value, value)
                : rk_slice_is_equal(header->value, value))
            return true;
    }
    return condition->kind == RK_CONDITION_EXISTS;
}

bool rk_route_matches(const struct rk_route *route, struct rk_headers headers,
                      bool ignores_case)
{
    for (uint32_t i = 0; i < route->condition_count; i++)
        if (!meets(&route->conditions[i], headers, ignores_case)) return false;
    return true;
}

bool rk_destinations_are_listed(struct rk_headers headers)
{
    return headers.count != 0 &&
           rk_slice_is_equal(headers.items[headers.count - 1].name,
                             RK_SLICE_LITERAL(RK_HEADER_DESTINATIONS));
}

void rk_destinations_add(struct rk_buf *list, struct rk_slice topic)
{
    rk_buf_printf(list, "%zu:", topic.size);
    rk_buf_append_slice(list, topic);
}

bool rk_destinations_have(struct rk_slice list, struct rk_slice topic)
{
    for (size_t at = 0, size; at < list.size; at += size) {
        size_t start = at;
        for (size = 0; at < list.size && at < start + 3; at++) {
            if (list.data[at] < '0' || list.data[at] > '9') break;
            size = size * 10 + (size_t)(list.data[at] - '0');
        }
        if (at == start || at + size >= list.size || list.data[at++] != ':') return false;
        if (rk_slice_is_equal(rk_slice_of(list.data + at, size), topic)) return true;
    }
    return false;
}

void rk_outbox_age(struct rk_message_in *message, uint64_t now)
{
    uint64_t appended_ms = message->origin.seq / 1000;
    if (message->ttl_ms == 0 || now <= appended_ms) return;
    uint64_t waited_ms = now - appended_ms;
    message->ttl_ms =
        waited_ms < message->ttl_ms ? message->ttl_ms - waited_ms : RK_OUTBOX_TTL_EXPIRED;
}
