/* The routes and outboxes of each topic, and their counters. */
#include "state/outbox/outboxes.h"

#include "base/alloc.h"
#include "state/outbox.h"

_Static_assert(sizeof(struct rk_source) <= RK_SOURCE_BYTES, "logical bytes follow memory");

void rk_outboxes_init(struct rk_outboxes *outboxes)
{
    rk_list_init(&outboxes->used_watermarks);
    rk_list_init(&outboxes->news);
    rk_list_init(&outboxes->unconverted);
}

struct rk_source *rk_source_find(const struct rk_machine *machine, struct rk_slice topic)
{
    struct rk_name_node *node = rk_names_find(&machine->outboxes->sources, topic);
    return node != NULL ? RK_CONTAINER(node, struct rk_source, name_node) : NULL;
}

static void source_count(struct rk_machine *machine, struct rk_source *source)
{
    size_t size = RK_SOURCE_BYTES + source->name_node.name.size + source->encoded.size;
    if (source->encoded.size != 0) size += RK_ROUTES_BYTES;
    rk_object_count(machine, &source->object, (uint32_t)size);
}

static enum rk_status source_enter(struct rk_source **out, struct rk_machine *machine,
                                   struct rk_slice topic, uint64_t id)
{
    struct rk_source *source = rk_calloc(1, sizeof(*source) + topic.size);
    if (source == NULL) return RK_ENOMEM;
    if (rk_object_enter(machine, &source->object, RK_OBJECT_SOURCE, id) != RK_OK) {
        rk_free(source);
        return RK_ENOMEM;
    }
    if (topic.size != 0) memcpy(source->name, topic.data, topic.size);
    source->name_node.name = rk_slice_of(source->name, topic.size);
    source->all = machine->outboxes;
    rk_names_insert(&machine->outboxes->sources, &source->name_node);
    source_count(machine, source);
    *out = source;
    return RK_OK;
}

enum rk_status rk_source_ensure(struct rk_source **out, struct rk_machine *machine,
                                struct rk_slice topic)
{
    *out = rk_source_find(machine, topic);
    if (*out != NULL) return rk_object_touch(machine, &(*out)->object);
    return source_enter(out, machine, topic, 0);
}

enum rk_status rk_source_set_routes(struct rk_machine *machine, struct rk_source *source,
                                    uint64_t version, struct rk_slice encoded)
{
    if (encoded.size == 0) return RK_EPROTO;
    struct rk_arena arena;
    struct rk_routes routes;
    rk_arena_init(&arena);
    uint8_t *bytes = rk_memdup(encoded.data, encoded.size);
    struct rk_slice copy = rk_slice_of(bytes, encoded.size);
    enum rk_status status =
        bytes != NULL ? rk_routes_decode(&routes, copy, &arena) : RK_ENOMEM;
    if (status != RK_OK) {
        rk_arena_fini(&arena);
        rk_free(bytes);
        return status;
    }
    rk_arena_fini(&source->arena);
    rk_free(source->encoded_bytes);
    source->encoded_bytes = bytes;
    source->arena = arena;
    source->routes = routes;
    source->encoded = copy;
    source->version = version;
    source_count(machine, source);
    return RK_OK;
}

bool rk_source_is_used(const struct rk_source *source)
{
    return source != NULL && (source->outboxes.root != NULL || source->routes.count != 0 ||
                              source->routes.dead_topic.size != 0);
}

void rk_source_watch(struct rk_machine *machine, struct rk_source *source)
{
    if (!rk_source_is_used(source))
        rk_timer_start_at(machine, &source->object, machine->time_ms + RK_NAMES_IDLE_MS);
}

void rk_source_count_unrouted(struct rk_machine *machine, struct rk_source *source,
                              uint64_t count)
{
    source->unrouted += count;
    machine->outboxes->unrouted += count;
}

void rk_source_reset_unrouted(struct rk_machine *machine, struct rk_source *source)
{
    machine->gone.unrouted += source->unrouted;
    machine->outboxes->unrouted -= source->unrouted;
    source->unrouted = 0;
}

struct rk_origin rk_source_next_origin(const struct rk_machine *machine,
                                       const struct rk_source *source)
{
    uint64_t by_time = machine->time_ms * 1000;
    return (struct rk_origin){.stream = machine->history,
                              .seq = source->seq < by_time ? by_time : source->seq + 1};
}

struct rk_outbox *rk_outbox_find(const struct rk_source *source, struct rk_slice to)
{
    struct rk_name_node *node =
        source != NULL ? rk_names_find(&source->outboxes, to) : NULL;
    return node != NULL ? RK_CONTAINER(node, struct rk_outbox, name_node) : NULL;
}

struct rk_outbox *rk_outbox_ensure(struct rk_source *source, struct rk_slice to)
{
    struct rk_outbox *outbox = rk_outbox_find(source, to);
    if (outbox != NULL) return outbox;
    outbox = rk_calloc(1, sizeof(*outbox) + to.size);
    if (outbox == NULL) return NULL;
    memcpy(outbox->to, to.data, to.size);
    outbox->name_node.name = rk_slice_of(outbox->to, to.size);
    outbox->source = source;
    rk_list_init(&outbox->entries);
    rk_names_insert(&source->outboxes, &outbox->name_node);
    return outbox;
}

void rk_outbox_count(struct rk_outbox *outbox, uint64_t count, uint64_t bytes)
{
    struct rk_source *source = outbox->source;
    outbox->entry_count += count;
    outbox->bytes += bytes;
    source->entry_count += count;
    source->bytes += bytes;
    source->all->entry_count += count;
    source->all->bytes += bytes;
}

void rk_outbox_announce(struct rk_outbox *outbox)
{
    if (!rk_list_is_linked(&outbox->news))
        rk_list_push_back(&outbox->source->all->news, &outbox->news);
}

enum rk_status rk_outbox_release(struct rk_machine *machine, struct rk_outbox *outbox)
{
    struct rk_source *source = outbox->source;
    if (outbox->queue != NULL || !rk_list_is_empty(&outbox->entries)) return RK_OK;
    rk_list_remove(&outbox->news);
    rk_names_remove(&source->outboxes, &outbox->name_node);
    rk_free(outbox);
    enum rk_status status = rk_object_touch(machine, &source->object);
    if (status == RK_OK) rk_source_watch(machine, source);
    return status;
}

uint64_t rk_machine_routes_version(const struct rk_machine *machine, struct rk_slice topic)
{
    const struct rk_source *source = rk_source_find(machine, topic);
    return source != NULL ? source->version : 0;
}

static void source_free(struct rk_object *object)
{
    struct rk_source *source = RK_CONTAINER(object, struct rk_source, object);
    struct rk_name_node *node;
    while ((node = source->outboxes.root) != NULL) {
        rk_names_remove(&source->outboxes, node);
        rk_free(RK_CONTAINER(node, struct rk_outbox, name_node));
    }
    rk_arena_fini(&source->arena);
    rk_free(source->encoded_bytes);
    rk_free(source);
}

static enum rk_status source_due(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_object *object)
{
    struct rk_source *source = RK_CONTAINER(object, struct rk_source, object);
    if (rk_source_is_used(source)) return RK_OK;
    /* After a restore on a slower clock, seq can be far ahead of the time. */
    if (source->seq / 1000 >= apply->now) {
        rk_source_watch(machine, source);
        return RK_OK;
    }
    rk_source_reset_unrouted(machine, source);
    rk_names_remove(&machine->outboxes->sources, &source->name_node);
    rk_object_leave(machine, object);
    source_free(object);
    return RK_OK;
}

static void source_encode(const struct rk_machine *machine, const struct rk_object *object,
                          struct rk_buf *out)
{
    (void)machine;
    const struct rk_source *source = (const void *)object;
    rk_buf_blob(out, source->name_node.name);
    rk_buf_varint(out, source->version);
    rk_buf_varint(out, source->seq);
    rk_buf_varint(out, source->unrouted);
    rk_buf_blob(out, source->encoded);
}

static enum rk_status source_restore(struct rk_machine *machine, struct rk_reader *body,
                                     uint64_t id, struct rk_object **out)
{
    struct rk_slice topic = rk_read_blob(body);
    uint64_t version = rk_read_varint(body);
    uint64_t seq = rk_read_varint(body);
    uint64_t unrouted = rk_read_varint(body);
    struct rk_slice encoded = rk_read_blob(body);
    if (rk_reader_check(body, true) != RK_OK || rk_source_find(machine, topic) != NULL)
        return RK_EPROTO;
    struct rk_source *source;
    enum rk_status status = source_enter(&source, machine, topic, id);
    if (status != RK_OK) return status;
    source->version = version;
    source->seq = seq;
    rk_source_count_unrouted(machine, source, unrouted);
    *out = &source->object;
    return encoded.size != 0 ? rk_source_set_routes(machine, source, version, encoded)
                             : RK_OK;
}

const struct rk_object_class rk_source_classes[] = {
    {RK_OBJECT_SOURCE, "outbox source", source_encode, source_restore, .due = source_due,
     .free = source_free},
    {0},
};
