#include "rukund/rpc/rpc_events.h"

#include "rukund/rpc/rpc_message.h"
#include "rukund/runtime/services.h"

#include <inttypes.h>
#include <stdio.h>

enum rk_status rk_rpc_read_stream(uint32_t *out, const msgpack_object *params)
{
    const msgpack_object *value = rk_unpack_find(params, "stream");
    uint64_t number = 0;
    if (value != NULL && (!rk_unpack_uint(&number, value) || number >= RK_RPC_STREAMS))
        return RK_EINVAL;
    *out = (uint32_t)number;
    return RK_OK;
}

static enum rk_status read_texts(struct rk_strings *out, const msgpack_object *array,
                                 struct rk_arena *arena)
{
    if (array->type != MSGPACK_OBJECT_ARRAY || array->via.array.size > UINT16_MAX)
        return RK_EINVAL;
    out->count = array->via.array.size;
    out->items = rk_arena_calloc(arena, out->count + 1, sizeof(*out->items));
    if (out->items == NULL) return RK_ENOMEM;
    for (uint32_t i = 0; i < out->count; i++)
        if (!rk_unpack_text(&out->items[i], &array->via.array.ptr[i])) return RK_EINVAL;
    return RK_OK;
}

enum rk_status rk_rpc_read_wish(struct rk_event_wish *out, const msgpack_object *params,
                                struct rk_arena *arena, const char **field)
{
    const msgpack_object *value;
    struct rk_slice text = RK_SLICE_EMPTY;
    uint64_t ordinal = UINT32_MAX;
    *out = (struct rk_event_wish){.ordinal = UINT32_MAX};
    const struct {
        const char *name;
        struct rk_slice *text;
        struct rk_strings *texts;
    } fields[] = {
        {"session", &out->session, NULL}, {"owner", &out->owner, NULL},
        {"position", &text, NULL},        {"caches", NULL, &out->caches},
        {"topics", NULL, &out->topics},
    };
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        *field = fields[i].name;
        value = rk_unpack_find(params, *field);
        if (value == NULL) continue;
        enum rk_status status = fields[i].text == NULL
                                    ? read_texts(fields[i].texts, value, arena)
                                : rk_unpack_text(fields[i].text, value) ? RK_OK
                                                                        : RK_EINVAL;
        if (status != RK_OK) return status;
    }
    *field = "position";
    if (rk_position_parse(&out->after, text, arena) != RK_OK) return RK_EINVAL;
    *field = "ordinal";
    value = rk_unpack_find(params, *field);
    if (value != NULL && (!rk_unpack_uint(&ordinal, value) || ordinal > UINT32_MAX))
        return RK_EINVAL;
    out->ordinal = (uint32_t)ordinal;
    return RK_OK;
}

static void write_text(struct rk_buf *out, const char *name, struct rk_slice text)
{
    rk_pack_string(out, name);
    rk_pack_text(out, text);
}

static void write_uint(struct rk_buf *out, const char *name, uint64_t value)
{
    rk_pack_string(out, name);
    rk_pack_uint(out, value);
}

static void write_bool(struct rk_buf *out, const char *name, bool value)
{
    rk_pack_string(out, name);
    rk_pack_bool(out, value);
}

/* Up to where the stream was told all. */
static void write_place(struct rk_buf *out, const struct rk_events *events,
                        const struct rk_rpc_stream *stream)
{
    struct rk_position_item items[RK_HOST_GROUPS_MAX + 1];
    struct rk_position place;
    struct rk_buf text;
    rk_buf_init(&text);
    rk_events_place(events, &stream->listener, items, &place);
    rk_position_print(&text, &place);
    if (text.is_failed) out->is_failed = true;
    write_text(out, "position", rk_buf_slice(&text));
    rk_buf_fini(&text);
}

static void begin_answer(struct rk_buf *out, uint64_t id)
{
    rk_pack_array(out, 4);
    rk_pack_uint(out, 1);
    rk_pack_uint(out, id);
    rk_pack_nil(out);
}

void rk_rpc_write_start(struct rk_buf *out, uint64_t id, const struct rk_events *events,
                        const struct rk_rpc_stream *stream,
                        const struct rk_event_start *start)
{
    begin_answer(out, id);
    rk_pack_map(out, 3);
    write_place(out, events, stream);
    write_uint(out, "fence", start->fence);
    write_bool(out, "gap", start->is_gap);
}

void rk_rpc_write_complete(struct rk_buf *out, uint64_t id, const struct rk_events *events,
                           const struct rk_rpc_stream *stream, uint64_t age_us)
{
    begin_answer(out, id);
    rk_pack_map(out, 2);
    write_place(out, events, stream);
    write_uint(out, "age_us", age_us);
}

static void write_gap(struct rk_buf *out, const struct rk_events *events,
                      const struct rk_rpc_stream *stream, uint32_t group)
{
    struct rk_event_start now;
    rk_events_now(events, &now);
    rk_pack_map(out, (group == 0 ? 3u : 2u) + (stream->number != 0 ? 1u : 0u));
    write_text(out, "kind", RK_SLICE_LITERAL("gap"));
    write_place(out, events, stream);
    if (group == 0) write_uint(out, "fence", now.fence);
}

static void write_lock(struct rk_buf *out, const struct rk_event *event)
{
    if (event->session.size > 0) write_text(out, "session", event->session);
    if (event->kind != RK_EVENT_LOCK_LOST) return;
    write_text(out, "resource", event->resource);
    write_text(out, "owner", event->owner);
    write_uint(out, "fence", event->fence);
}

static void write_key(struct rk_buf *out, const struct rk_event *event)
{
    write_text(out, "cache", event->cache);
    if (event->key.size > 0) write_text(out, "key", event->key);
    if (event->prefix.size > 0) write_text(out, "prefix", event->prefix);
    if (event->tag.size > 0) write_text(out, "tag", event->tag);
    write_uint(out, "version", event->version);
    write_bool(out, "stored", event->is_stored);
}

/* How many fields the kinds have beside kind, position and ordinal. */
static uint32_t field_count(const struct rk_event *event)
{
    switch (event->kind) {
    case RK_EVENT_LOCK_LOST: return event->session.size > 0 ? 4 : 3;
    case RK_EVENT_INVALIDATE:
        return 3u + (event->key.size > 0) + (event->prefix.size > 0) +
               (event->tag.size > 0);
    default: return 1;
    }
}

void rk_rpc_write_event(struct rk_buf *out, const struct rk_events *events,
                        const struct rk_rpc_stream *stream, const struct rk_told *told)
{
    const struct rk_event *event = told->event;
    char position[64];
    rk_pack_array(out, 3);
    rk_pack_uint(out, RK_RPC_NOTIFICATION);
    rk_pack_text(out, RK_SLICE_LITERAL("event"));
    rk_pack_array(out, 1);
    if (event == NULL) {
        write_gap(out, events, stream, told->group);
    } else {
        rk_pack_map(out, 3 + field_count(event) + (stream->number != 0 ? 1u : 0u));
        (void)snprintf(position, sizeof(position), "%" PRIx64 ":%u=%" PRIu64,
                       rk_host_history(events->services->host), told->group, event->index);
        write_text(out, "kind", rk_slice_of_string(rk_event_name(event->kind)));
        write_text(out, "position", rk_slice_of_string(position));
        write_uint(out, "ordinal", event->ordinal);
        if (event->kind == RK_EVENT_INVALIDATE)
            write_key(out, event);
        else if (event->kind == RK_EVENT_TOPIC_READY)
            write_text(out, "topic", event->topic);
        else
            write_lock(out, event);
    }
    if (stream->number != 0) write_uint(out, "stream", stream->number);
}
