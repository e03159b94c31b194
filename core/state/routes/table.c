/* Source topics and subscriptions as objects and as snapshot records. */
#include "state/routes/routes_internal.h"

#include "api/encoding/filter.h"
#include "base/alloc.h"
#include "base/assert.h"

enum { SOURCE_BYTES = 256, SUBSCRIPTION_BYTES = 192 }; /* logical sizes without names */

static struct rk_name_node *find_name(const struct rk_names *names, struct rk_slice name)
{
    struct rk_name_node *node = rk_names_next(names, name, RK_SLICE_EMPTY);
    return node != NULL && node->name.size == name.size ? node : NULL;
}

struct rk_route_source *rk_route_source_find(const struct rk_machine *machine,
                                             struct rk_slice topic)
{
    struct rk_name_node *node = find_name(&machine->route_table->sources, topic);
    return node == NULL ? NULL : RK_CONTAINER(node, struct rk_route_source, order);
}

struct rk_route_source *rk_route_source_add(struct rk_machine *machine,
                                            struct rk_slice topic, uint64_t id)
{
    struct rk_route_source *source = rk_calloc(1, sizeof(*source) + topic.size);
    if (source == NULL) return NULL;
    if (rk_object_enter(machine, &source->object, RK_OBJECT_ROUTE_SOURCE, id) != RK_OK) {
        rk_free(source);
        return NULL;
    }
    memcpy(source->name, topic.data, topic.size);
    source->order.name = rk_slice_of(source->name, topic.size);
    rk_names_insert(&machine->route_table->sources, &source->order);
    rk_object_count(machine, &source->object, SOURCE_BYTES + (uint32_t)topic.size);
    return source;
}

static void source_free(struct rk_object *object)
{
    struct rk_route_source *source = RK_CONTAINER(object, struct rk_route_source, object);
    rk_buf_fini(&source->dead_topic);
    rk_free(source);
}

void rk_route_source_remove(struct rk_machine *machine, struct rk_route_source *source)
{
    RK_ASSERT(rk_route_source_is_empty(source));
    rk_names_remove(&machine->route_table->sources, &source->order);
    rk_object_leave(machine, &source->object);
    source_free(&source->object);
}

static void index_dead_topic(struct rk_names *index, struct rk_route_source *source)
{
    source->by_dead_topic.name = rk_buf_slice(&source->dead_topic);
    struct rk_name_node *found = rk_names_find(index, source->by_dead_topic.name);
    rk_list_init(&source->same_dead_topic);
    if (found == NULL) {
        rk_names_insert(index, &source->by_dead_topic);
        return;
    }
    struct rk_route_source *first =
        RK_CONTAINER(found, struct rk_route_source, by_dead_topic);
    rk_list_push_back(&first->same_dead_topic, &source->same_dead_topic);
}

static void unindex_dead_topic(struct rk_names *index, struct rk_route_source *source)
{
    struct rk_route_source *next =
        RK_CONTAINER(source->same_dead_topic.next, struct rk_route_source, same_dead_topic);
    rk_list_remove(&source->same_dead_topic);
    if (rk_names_find(index, source->by_dead_topic.name) != &source->by_dead_topic) return;
    rk_names_remove(index, &source->by_dead_topic);
    if (next != source) rk_names_insert(index, &next->by_dead_topic);
}

enum rk_status rk_route_source_set_dead(struct rk_machine *machine,
                                        struct rk_route_source *source,
                                        struct rk_slice dead_topic)
{
    struct rk_names *index = &machine->route_table->dead_topics;
    if (source->dead_topic.size != 0) unindex_dead_topic(index, source);
    machine->route_table->edge_count -= source->dead_topic.size != 0;
    rk_buf_reset(&source->dead_topic);
    if (dead_topic.size != 0) rk_buf_append_slice(&source->dead_topic, dead_topic);
    if (source->dead_topic.size != 0) index_dead_topic(index, source);
    machine->route_table->edge_count += source->dead_topic.size != 0;
    rk_object_count(machine, &source->object,
                    (uint32_t)(SOURCE_BYTES + source->order.name.size + dead_topic.size));
    return rk_buf_check(&source->dead_topic);
}

struct rk_subscription *rk_subscription_find(const struct rk_route_source *source,
                                             struct rk_slice to)
{
    struct rk_name_node *node =
        source == NULL ? NULL : find_name(&source->subscriptions, to);
    return node == NULL ? NULL : RK_CONTAINER(node, struct rk_subscription, order);
}

struct rk_subscription *rk_subscription_add(struct rk_machine *machine,
                                            struct rk_route_source *source,
                                            const struct rk_subscription_line *line,
                                            uint64_t id)
{
    struct rk_slice filter = line->filter.bytes;
    size_t size = line->to.size + filter.size;
    struct rk_subscription *added = rk_calloc(1, sizeof(*added) + size);
    if (added == NULL) return NULL;
    if (rk_object_enter(machine, &added->object, RK_OBJECT_SUBSCRIPTION, id) != RK_OK) {
        rk_free(added);
        return NULL;
    }
    memcpy(added->bytes, line->to.data, line->to.size);
    if (filter.size != 0) memcpy(added->bytes + line->to.size, filter.data, filter.size);
    added->order.name = rk_slice_of(added->bytes, line->to.size);
    added->filter.bytes = rk_slice_of(added->bytes + line->to.size, filter.size);
    added->filter.encoding = line->filter.encoding;
    added->created_at = line->created_at;
    added->source = source;
    rk_names_insert(&source->subscriptions, &added->order);
    source->subscription_count++;
    machine->route_table->edge_count++;
    rk_object_count(machine, &added->object, SUBSCRIPTION_BYTES + (uint32_t)size);
    return added;
}

void rk_subscription_remove(struct rk_machine *machine,
                            struct rk_subscription *subscription)
{
    rk_names_remove(&subscription->source->subscriptions, &subscription->order);
    subscription->source->subscription_count--;
    machine->route_table->edge_count--;
    rk_object_leave(machine, &subscription->object);
    rk_free(subscription);
}

static void source_encode(const struct rk_machine *machine, const struct rk_object *object,
                          struct rk_buf *out)
{
    const struct rk_route_source *source =
        RK_CONTAINER_CONST(object, struct rk_route_source, object);
    (void)machine;
    rk_buf_blob(out, source->order.name);
    rk_buf_varint(out, source->version);
    rk_buf_blob(out, rk_buf_slice(&source->dead_topic));
}

static enum rk_status source_restore(struct rk_machine *machine, struct rk_reader *body,
                                     uint64_t id, struct rk_object **out)
{
    struct rk_slice topic = rk_read_blob(body);
    uint64_t version = rk_read_varint(body);
    struct rk_slice dead_topic = rk_read_blob(body);
    if (body->is_failed || topic.size == 0 || topic.size > RK_NAME_MAX ||
        dead_topic.size > RK_NAME_MAX || rk_route_source_find(machine, topic) != NULL)
        return RK_EPROTO;
    struct rk_route_source *source = rk_route_source_add(machine, topic, id);
    if (source == NULL) return RK_ENOMEM;
    source->version = version;
    *out = &source->object;
    return rk_route_source_set_dead(machine, source, dead_topic);
}

static void subscription_encode(const struct rk_machine *machine,
                                const struct rk_object *object, struct rk_buf *out)
{
    const struct rk_subscription *subscription =
        RK_CONTAINER_CONST(object, struct rk_subscription, object);
    (void)machine;
    rk_buf_varint(out, subscription->source->object.id);
    rk_buf_blob(out, subscription->order.name);
    rk_buf_varint(out, subscription->created_at);
    rk_buf_u8(out, subscription->filter.encoding);
    rk_buf_blob(out, subscription->filter.bytes);
}

static enum rk_status subscription_restore(struct rk_machine *machine,
                                           struct rk_reader *body, uint64_t id,
                                           struct rk_object **out)
{
    struct rk_subscription_line line = {0};
    struct rk_route route;
    struct rk_api_error error;
    struct rk_route_source *source =
        (void *)rk_object_find(machine, RK_OBJECT_ROUTE_SOURCE, rk_read_varint(body));
    line.to = rk_read_blob(body);
    line.created_at = rk_read_varint(body);
    line.filter.encoding = rk_read_u8(body);
    line.filter.bytes = rk_read_blob(body);
    if (body->is_failed || source == NULL || line.to.size == 0 ||
        line.to.size > RK_NAME_MAX ||
        source->subscription_count == RK_TOPIC_SUBSCRIPTIONS_MAX ||
        rk_subscription_find(source, line.to) != NULL)
        return RK_EPROTO;
    rk_arena_reset(&machine->arena);
    enum rk_status status = rk_filter_parse(&route, line.filter, &machine->arena, &error);
    if (status != RK_OK) return status == RK_ENOMEM ? status : RK_EPROTO;
    struct rk_subscription *subscription = rk_subscription_add(machine, source, &line, id);
    if (subscription == NULL) return RK_ENOMEM;
    *out = &subscription->object;
    return RK_OK;
}

const struct rk_object_class rk_route_table_classes[] = {
    {RK_OBJECT_ROUTE_SOURCE, "route_source", source_encode, source_restore,
     .free = source_free},
    {RK_OBJECT_SUBSCRIPTION, "subscription", subscription_encode, subscription_restore,
     .free = NULL},
    {0},
};
